# shellcheck shell=dash
# `quorate renew` runs one of these functions when a certificate has changed. Each succeeds if its service does not run with TLS.
set -eu

# reload_database SOCKET: this covers Galera's replication too. With TLS, the client would refuse a certificate that is not valid.
reload_database() {
    pidof mariadbd mysqld >/dev/null || return 0
    mariadb --defaults-file=/etc/quorate/database.cnf --socket="$1" -e 'FLUSH LOCAL SSL' ||
        mariadb --no-defaults --socket="$1" --user=root --skip-ssl -e 'FLUSH LOCAL SSL'
}

# reload_arbitrator RESOURCE HOST: garbd must restart, and its vote is spare only while all servers are synced.
reload_arbitrator() {
    local tries=60
    pgrep -f '^[^ ]*garbd .*socket.ssl_cert' >/dev/null || return 0
    until quorate galera --resource "$1" synced >/dev/null 2>&1; do
        tries=$((tries - 1))
        [ $tries -gt 0 ] || { echo 'the arbitrator restarts only while all servers are synced' >&2; exit 1; }
        sleep 1
    done
    quorate --yes restart "$1" --node "$2"
}

# reload_broker ADDRESS CERTIFICATE PERIOD: Erlang checks its files every PERIOD seconds. It has no command for the links between brokers.
reload_broker() {
    local tries=30 wanted
    wanted=$(openssl x509 -noout -serial -in "$2")
    while pgrep -f '^[^ ]*beam.smp .* -s rabbit .*inet6?_tls' >/dev/null; do
        sleep $(($3 + 1))
        [ "$(timeout 5 openssl s_client -connect "$1" </dev/null 2>/dev/null | openssl x509 -noout -serial 2>/dev/null)" != "$wanted" ] || return 0
        tries=$((tries - 1))
        [ $tries -gt 0 ] || { echo "$1 does not present the new certificate" >&2; exit 1; }
    done
}

# The site's CAs and the system's. Only HTTPS clients use this file.
bundle_authorities() {
    cd /etc/ssl/quorate
    cat ca.pem >"https.$$"
    cat ../certs/ca-certificates.crt ../ca-bundle.pem >>"https.$$" 2>/dev/null || true
    chmod 644 "https.$$"
    mv "https.$$" https.pem
}

# reload_proxy SOCKET: returns when a new worker answers. HAProxy 2.6 can crash if its CAs are replaced through the socket.
reload_proxy() {
    local tries=100 former
    bundle_authorities
    systemctl -q is-active haproxy || return 0
    former=$(proxy_worker "$1")
    systemctl reload haproxy
    until proxy_worker "$1" | grep -qvxF "$former"; do
        tries=$((tries - 1))
        [ $tries -gt 0 ] || { echo 'HAProxy has not reloaded' >&2; exit 1; }
        sleep 0.2
    done
}

proxy_worker() {
    echo 'show info' | socat - "$1" 2>/dev/null | sed -n 's/^Pid: //p'
}
