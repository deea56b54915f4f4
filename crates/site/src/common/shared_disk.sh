# shellcheck shell=dash

# system_ids GROUP: prints the host's name and, if the group exists, its name and system ID.
system_ids() {
    uname -n
    vgs --foreign --noheadings -o vg_name,systemid "$1" 2>/dev/null || true
}

# volume_inventory GROUP VOLUME
volume_inventory() {
    vgs --foreign --noheadings --units b --nosuffix -o vg_extent_size,vg_extent_count "$1"
    lvs --foreign --noheadings --units b --nosuffix -o lv_size,lv_tags "$2" 2>/dev/null || echo 0
}
