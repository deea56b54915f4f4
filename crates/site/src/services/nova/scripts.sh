# shellcheck shell=dash

# create_nova_tables HOST: the cells' URLs are templates that Nova fills from its settings, so they follow a change of password.
# With `none:`, the cell uses the brokers from the settings.
create_nova_tables() {
    local server="{scheme}://{username}:{password}@$1"
    quietly as_user nova nova-manage api_db sync
    quietly as_user nova nova-manage cell_v2 map_cell0 --database_connection "$server/nova_cell0?{query}"
    quietly as_user nova nova-manage db sync
    # It exits with 2 if the cell exists.
    quietly allow_exit 2 as_user nova nova-manage cell_v2 create_cell --name cell1 \
        --database_connection "$server/nova?{query}" --transport-url none:///cell1
}
