# shellcheck shell=bash
# Sets up a single controller from Debian's packages, with their own units. Arguments: its address, and Glance's directory.
set -eu
address=$1 store=$2
cd /

printf '[mysqld]\nbind_address = %s\nskip_name_resolve\ninnodb_flush_log_at_trx_commit = 0\n' "$address" >/etc/mysql/mariadb.conf.d/99-cloud.cnf
systemctl start mariadb rabbitmq-server
rabbitmqctl add_user openstack old
rabbitmqctl set_permissions openstack '.*' '.*' '.*'

login() {
    printf '[%s]\nauth_type = password\nauth_url = http://%s:5000/v3\nusername = admin\npassword = old\nproject_name = admin\n' "$1" "$address"
    printf 'user_domain_name = Default\nproject_domain_name = Default\nregion_name = regionOne\n'
}

# database SERVICE NAME SECTION
database() {
    mariadb -e "CREATE DATABASE $2 CHARACTER SET utf8; GRANT ALL ON $2.* TO $1 IDENTIFIED BY 'old'"
    printf '[%s]\nconnection = mysql+pymysql://%s:old@%s/%s\n' "$3" "$1" "$address" "$2"
}

as() {
    install -d -o "$1" "/var/log/$1" "/var/lock/$1"
    runuser -u "$1" -- "${@:2}"
}

{
    printf '[DEFAULT]\ntransport_url = rabbit://openstack:old@%s/\n' "$address"
    for section in keystone_authtoken placement neutron nova; do login $section; done
} | tee -a /root/common.conf /etc/{nova/nova,glance/glance-api,placement/placement,neutron/neutron}.conf >/dev/null
database keystone keystonedb database >>/etc/keystone/keystone.conf
database placement placement placement_database >>/etc/placement/placement.conf
database neutron neutron database >>/etc/neutron/neutron.conf
{
    database glance glance database
    printf '[DEFAULT]\nworkers = 1\n[paste_deploy]\nflavor = keystone\n[glance_store]\nfilesystem_store_datadir = %s\n' "$store"
} >>/etc/glance/glance-api.conf
{
    database nova nova_cell0 unused
    database nova nova_api api_database
    database nova nova database
    printf '[conductor]\nworkers = 1\n[scheduler]\nworkers = 1\ndiscover_hosts_in_cells_interval = 5\n'
} >>/etc/nova/nova.conf
chown glance "$store"
sed -i 's/^processes.*/processes = 1/; s/^plugins.*/plugins = python3/; /^apparmor/d' /etc/{keystone,nova,placement,neutron,glance}/*.ini

(
    as neutron neutron-db-manage upgrade head
    as glance glance-manage db_sync
    as placement placement-manage db sync
) &
as keystone keystone-manage db_sync
for keys in fernet credential; do as keystone keystone-manage ${keys}_setup --keystone-user keystone --keystone-group keystone; done
as keystone keystone-manage bootstrap --bootstrap-password old --bootstrap-region-id regionOne --bootstrap-{public,internal}-url="http://$address:5000/v3"
systemctl start keystone
as nova nova-manage api_db sync
as nova nova-manage cell_v2 map_cell0
as nova nova-manage db sync
as nova nova-manage cell_v2 create_cell --name cell1
wait $!
