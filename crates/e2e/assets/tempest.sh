# shellcheck shell=bash
# Runs Tempest against a site. Arguments: the virtual address, the administrator's password, and a pattern for the tests.
set -eu
mkdir -p /root/tempest
cd /root/tempest
cat >tempest.conf <<END
[DEFAULT]
log_file = tempest.log
[oslo_concurrency]
lock_path = $PWD
[auth]
admin_username = admin
admin_password = $2
admin_project_name = admin
admin_domain_name = Default
create_isolated_networks = false
[identity]
uri_v3 = https://$1:5000/v3
v3_endpoint_type = public
ca_certificates_file = /etc/ssl/quorate/ca.pem
[image]
http_image =
http_qcow2_image =
disk_formats = raw
container_formats = bare
[compute]
flavor_ref = 1
flavor_ref_alt = 2
max_microversion = latest
[validation]
run_validation = false
[service_available]
cinder = false
swift = false
horizon = false
neutron = true
END
printf '[DEFAULT]\ntest_path = %s/tempest/api\ntop_dir = %s\ngroup_regex = ([^.]*[.])*\n' /usr/lib/python3/dist-packages{,} >.stestr.conf
# These have the URL of a host outside the lab.
outside='test_domain_configuration|test_endpoints|test_image_task|ImageLocations|web_download'
# Keystone's schema lets an update change only a credential's blob, and this Tempest also sends its type and project.
unfit='test_credentials_create_get_update_delete'
# With one store, Glance has nothing to copy and starts no task. The test waits for one.
unfit+='|test_image_copy_image_import'
# It takes a snapshot of a running server, which needs a hypervisor.
unfit+='|test_nova_image_snapshot_dependency'
TEMPEST_CONFIG_DIR=$PWD PYTHONWARNINGS=ignore stestr run --concurrency 3 --exclude-regex "$outside|$unfit" "$3"
