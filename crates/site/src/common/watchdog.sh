# shellcheck shell=dash

# watchdog_lines [-v]: the lines of node.toml that concern the watchdog, or the others.
watchdog_lines() {
    grep "$@" '^watchdog\(_counts\)\? *=' /etc/quorate/node.toml
}

# sbd_state UNIT MARK
sbd_state() {
    systemctl is-active "$1" || true
    systemctl is-enabled "$1" 2>&1 || true
    ! is_marked "$2" || echo outdated
}

require_watchdog() {
    [ -c "$1" ] || { echo "$1 does not exist; load the driver of the watchdog"; exit 1; }
}

# set_watchdog LINES UNIT MARK USES_SBD
set_watchdog() {
    local settings=/etc/quorate/node.toml
    cp -p $settings $settings.new
    { printf %s "$1"; watchdog_lines -v; } >$settings.new
    sync $settings.new
    mv $settings.new $settings
    unmark "$3"
    if [ "$4" = true ]; then
        systemctl start "$2"
        systemctl -q enable "$2"
    else
        ! systemctl -q is-enabled "$2" 2>/dev/null || systemctl -q disable "$2"
    fi
    systemctl reload-or-restart quorate
}

watchdog_can_pause() {
    systemd-detect-virt -q --vm || grep -qs 'Software Watchdog' /sys/class/watchdog/watchdog0/identity
}
