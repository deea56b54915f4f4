# shellcheck shell=dash

# On a new host it is the package's own server that runs, which `up` stops.
runs_shared_database() {
    is_member && pidof mariadbd mysqld
}

# log_in_as_root SOCKET PASSWORD: as another user, because root would be let in without a password.
log_in_as_root() {
    export MYSQL_PWD="$2"
    setpriv --reuid 65534 --regid 65534 --clear-groups mariadb --no-defaults --skip-ssl --socket="$1" --user=root -e 'SHOW DATABASES'
}

# has_database_directories MOUNT_POINT LOG
has_database_directories() {
    [ -d "$1" ] && [ -d "$(dirname "$2")" ]
}

create_database_directories() {
    mkdir -p "$1"
    [ -d "$(dirname "$2")" ] || install -d -o mysql -g mysql "$(dirname "$2")"
}

mysql_ids() {
    echo "$(id -u mysql):$(id -g mysql)"
}

other_holders_of_id() {
    { getent passwd "$1"; getent group "$1"; } | cut -d: -f1 | grep -vx mysql || true
}

# The files first: after an interruption the old IDs must still be known.
change_mysql_ids() {
    local path
    if pgrep -u mysql >/dev/null; then echo 'a process runs as mysql'; exit 1; fi
    for path in /var/lib/mysql /var/log/mysql /run/mysqld /run/mysql /etc/mysql /usr/lib/mysql /usr/lib64/mysql; do
        [ ! -e $path ] || { chown -hR --from=mysql "$1" $path/; chown -hR --from=:mysql ":$1" $path/; }
    done
    groupmod -g "$1" mysql
    usermod -u "$1" -g "$1" mysql
}

# confining_profiles MOUNT_POINT DATA: prints the AppArmor profiles that do not allow the data directory.
confining_profiles() {
    local name
    [ -d /sys/kernel/security/apparmor ] || return 0
    for name in mariadbd usr.sbin.mariadbd usr.sbin.mysqld; do
        if grep -qs '^[[:space:]]*[^#[:space:]]' /etc/apparmor.d/$name && [ ! -e /etc/apparmor.d/disable/$name ]; then
            grep -qsF -e "$2.restore/** rw" -e "$1/** rw" /etc/apparmor.d/$name /etc/apparmor.d/local/$name || echo $name
        fi
    done
}

# The first database and a restored one are built beside the data directory.
extend_profiles() {
    local name
    for name in $(confining_profiles "$@"); do
        grep -q "include.*<local/$name>" "/etc/apparmor.d/$name" || { echo "/etc/apparmor.d/$name does not include <local/$name>"; exit 1; }
        mkdir -p /etc/apparmor.d/local
        printf '%s\n' '' "$2/ rw," "$2/** rwkl," "$2.new/ rw," "$2.new/** rwkl," "$2.restore/ rw," "$2.restore/** rwkl," >>"/etc/apparmor.d/local/$name"
        apparmor_parser -r "/etc/apparmor.d/$name"
    done
}

# is_multipath_current MARK DEVICE...
is_multipath_current() {
    ! is_marked "$1" && shift && ls "$@" && is_enabled_and_active multipathd
}

# set_up_multipath MARK WWID...
set_up_multipath() {
    local outdated="$1" wwid
    shift
    systemctl -q enable --now multipathd
    for wwid; do multipath -a "$wwid"; done
    multipathd reconfigure
    unmark "$outdated"
}

read_disks() {
    local device
    for device; do dd if="$device" of=/dev/null bs=64k count=1 iflag=direct status=none; done
}

# The filter of lvm.conf alone, without lvmlocal.conf.
own_lvm_filter() {
    local directory
    grep -qs '^[[:space:]]*global_filter' /etc/lvm/lvm.conf || return 0
    directory=$(mktemp -d)
    cp /etc/lvm/lvm.conf "$directory"
    LVM_SYSTEM_DIR=$directory lvmconfig devices/global_filter
    rm -r "$directory"
}

# hidden_volumes PATH TEXT GROUP SETTINGS: prints the physical volumes of other groups that new settings would hide.
hidden_volumes() {
    command -v pvs >/dev/null && ! printf %s "$2" | cmp -s - "$1" || return 0
    pvs --noheadings -o pv_name -S "vg_name != $3" | grep -vxF "$(pvs --noheadings -o pv_name -S "vg_name != $3" --config "$4")" || true
}

# is_initramfs_newer FILE
is_initramfs_newer() {
    [ ! -e "$(initramfs_path)" ] || [ "$(initramfs_path)" -nt "$1" ]
}

clear_mount_point() {
    mountpoint -q "$1" || set_aside "$1"
}
