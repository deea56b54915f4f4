# shellcheck shell=dash

# tell_haproxy SOCKET COMMAND: prints nothing if HAProxy is not running.
tell_haproxy() {
    if systemctl -q is-active haproxy; then echo "$2" | socat - "$1"; fi
}

has_shortcut() {
    nft list chain inet quorate_shortcut direct 2>/dev/null | grep -q " dnat "
}
