# shellcheck shell=dash

# create_nova_tables CELL0_URL CELL1_URL TRANSPORT
create_nova_tables() {
    quietly as_user nova nova-manage api_db sync
    quietly as_user nova nova-manage cell_v2 map_cell0 --database_connection "$1"
    quietly as_user nova nova-manage db sync
    # It exits with 2 if the cell exists.
    quietly allow_exit 2 as_user nova nova-manage cell_v2 create_cell --name cell1 --database_connection "$2" --transport-url "$3"
}
