# shellcheck shell=dash

# copy_progress DATA: the size of the data, unless the copy fails.
copy_progress() {
    ! quorate --json status | grep -q -e standby-stopped -e other-site-unreachable && { du -sm "$1" || true; }
}
