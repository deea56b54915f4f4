# shellcheck shell=dash

reload_haproxy() {
    if systemctl -q is-active haproxy; then systemctl reload haproxy; fi
}

load_haproxy_profile() {
    [ ! -d /sys/kernel/security/apparmor ] || [ ! -e /etc/apparmor.d/usr.sbin.haproxy ] || apparmor_parser -r /etc/apparmor.d/usr.sbin.haproxy
}

# verify_haproxy LUA FILE: with the new Lua script. HAProxy cannot check settings that name a file which is not written yet.
verify_haproxy() {
    local path
    command -v haproxy >/dev/null || return 0
    # shellcheck disable=SC2013
    for path in $(grep -oE '/etc/(ssl|haproxy)/[^ ]*' "$2"); do [ -e "$path" ] || return 0; done
    with_file "$1" verify_haproxy_with "$2"
}

verify_haproxy_with() {
    with_file "$(sed "s|/etc/haproxy/haproxy-hold.lua|$2|" "$1")
" haproxy -c -f
}

# verify_public_certificate FILE: clients accept it today, and HAProxy can load it.
verify_public_certificate() {
    openssl verify -partial_chain -purpose sslserver -trusted "$1" "$1" &&
        with_file "frontend public
    timeout client 1s
    bind 127.0.0.1:443 ssl crt $1
" haproxy -c -f
}
