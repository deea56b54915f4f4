# shellcheck shell=dash

reload_haproxy() {
    if systemctl -q is-active haproxy; then systemctl reload haproxy; fi
}

# tell_haproxy SOCKET COMMAND: prints nothing if HAProxy is not running.
tell_haproxy() {
    if systemctl -q is-active haproxy; then echo "$2" | socat - "$1"; fi
}

load_haproxy_profile() {
    [ ! -d /sys/kernel/security/apparmor ] || [ ! -e /etc/apparmor.d/usr.sbin.haproxy ] || apparmor_parser -r /etc/apparmor.d/usr.sbin.haproxy
}
