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
