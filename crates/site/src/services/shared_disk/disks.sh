# shellcheck shell=dash

# find_disk WWID: sets $disk. Before multipath is set up, that is one of the disk's paths.
find_disk() {
    local link
    for disk in "/dev/disk/by-id/dm-uuid-mpath-$1" "/dev/disk/by-id/nvme-$1" "/dev/disk/by-id/scsi-$1"; do
        [ ! -e "$disk" ] || return 0
    done
    echo "no disk has the WWID $1. This host has:"
    for link in /dev/disk/by-id/scsi-[0-9]* /dev/disk/by-id/nvme-eui.*; do
        case $link in
            *-part* | *\*) ;;
            *) echo "  ${link#/dev/disk/by-id/*-} $(lsblk -dno SIZE "$link")" ;;
        esac
    done
    exit 1
}

# survey_disk WWID OFFSET PARTITION
survey_disk() {
    local signatures name
    find_disk "$1"
    blockdev --flushbufs "$disk"
    # This fails on a disk that cannot be read, which the other commands would take for an empty one.
    dd if="$disk" of=/dev/null bs=64k count=17 status=none
    signatures=$(wipefs --no-act --noheadings -O TYPE "$disk")
    for name in $signatures $(blkid -p -O "$2" -o value -s TYPE "$disk" || true); do echo signature "$name"; done
    if [ "$(head -c 8 "$disk" | tr -d '\0')" = SBD_SBD_ ]; then
        echo signature SBD
        sbd -d "$disk" dump 2>/dev/null | awk -F: '/watchdog/ { print "sbd", $2 }'
    fi
    partx -gro NAME "$disk" 2>/dev/null | sed 's/^/partition /'
    [ ! -e "$3" ] || echo "group $(pvs --foreign --noheadings -o vg_name "$3" 2>/dev/null)"
}

# partition_disk DISK LABEL OFFSET
partition_disk() {
    parted -s "$1" mklabel gpt mkpart "$2" "$3B" 100%
    udevadm settle
}

# Makes the host's partition devices match the disks.
reread_partitions() {
    local device
    for device; do
        blockdev --flushbufs "$device"
        kpartx -u -p -part "$device"
        udevadm settle
    done
}

# is_disk_in_use DISK IS_FOR_SBD
is_disk_in_use() {
    lsblk -nro TYPE,MOUNTPOINT "$1" | grep -qvx -e 'mpath ' -e 'part ' || { [ "$2" = true ] && pgrep -x sbd; }
}

# The zeros cover SBD's header, and whatever begins where the partition will.
erase_disk() {
    wipefs -q --all "$1"
    dd if=/dev/zero of="$1" bs=1M count=4 oflag=direct conv=fsync status=none
}

# reserved_disks KEY DISK...: prints those on which the key is registered.
reserved_disks() {
    local key="$1" device
    shift
    for device; do
        if sg_persist -n -i -k -d "$device" 2>/dev/null | grep -q "0x$key"; then echo "$device"; fi
    done
}

# clear_reservations KEY DISK...
clear_reservations() {
    local device
    for device in $(reserved_disks "$@"); do sg_persist -n -o --clear -K "$1" -d "$device"; done
}
