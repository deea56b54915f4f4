# shellcheck shell=dash

# source_address DESTINATION: the address from which this host connects there.
source_address() {
    ip -o route get "$1" 2>/dev/null | sed -n 's/.* src \([^ ]*\).*/\1/p'
}

# is_firewall_current UNIT MARK
is_firewall_current() {
    ! is_marked "$2" && is_enabled_and_active "$1" && nft list table inet quorate_site
}

# load_firewall UNIT MARK
load_firewall() {
    systemctl -q enable "$1"
    systemctl reload-or-restart "$1"
    unmark "$2"
}

# is_renewal_scheduled UNIT
is_renewal_scheduled() {
    systemctl -q is-enabled "$1.service" && is_enabled_and_active "$1.timer"
}

schedule_renewal() {
    systemctl -q enable "$1.service" "$1.timer"
    systemctl start "$1.timer"
}
