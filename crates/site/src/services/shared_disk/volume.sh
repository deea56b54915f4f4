# shellcheck shell=dash

# are_devices_known PARTITION...: where LVM uses a devices file, it sees no other disk, whatever its filter says.
are_devices_known() {
    local device
    [ -e /etc/lvm/devices/system.devices ] && lvmconfig --typeconfig full devices/use_devicesfile | grep -q '=1' || return 0
    for device; do grep -qF "DEVNAME=$device " /etc/lvm/devices/system.devices || return 1; done
}

add_devices() {
    local device
    for device; do lvmdevices --adddev "$device"; done
}

# is_in_volume_group GROUP DISK
is_in_volume_group() {
    [ "$(pvs --noheadings -o vg_name "$2" | tr -d ' ')" = "$1" ]
}

# add_to_volume_group GROUP DISK
add_to_volume_group() {
    if vgs "$1" >/dev/null 2>&1; then vgextend "$1" "$2"; else vgcreate --setautoactivation n "$1" "$2"; fi
}

make_file_system() {
    mkfs.ext4 -q -F "$1" && e2fsck -fn "$1"
}

mount_volume() {
    local device="$1" directory="$2"
    mountpoint -q "$directory" || mount "$device" "$directory"
    if [ "$(findmnt -n -o MAJ:MIN "$directory" | tr -d ' ')" != "$(lsblk -dno MAJ:MIN "$device" | tr -d ' ')" ]; then
        echo "something else is mounted on $directory"
        exit 1
    fi
}

create_first_database() {
    local directory="$1" data="$2"
    if [ ! -d "$data" ]; then
        rm -rf "$data.new"
        install -d -o mysql -g mysql "$data.new"
        quietly mariadb-install-db --user=mysql --datadir="$data.new" --skip-test-db
        sync -f "$directory"
        mv "$data.new" "$data"
    fi
}
