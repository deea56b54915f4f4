# shellcheck shell=dash

# Prints the servers whose program has been replaced since they started.
outdated_servers() {
    local name pid
    for name in mariadbd garbd haproxy beam.smp memcached uwsgi; do
        # The newest, because HAProxy's former workers keep their sessions after a reload.
        pid=$(pgrep -nx $name) || continue
        case $(readlink "/proc/$pid/exe") in *' (deleted)') echo $name ;; esac
    done
}

runs_outdated_daemon() {
    readlink "/proc/$(systemctl show --value -p MainPID quorate)/exe" | grep -q ' (deleted)$'
}

# Prints the newest installed kernel, if the host runs an earlier one.
waiting_kernel() {
    local newest
    newest=$(find /boot -maxdepth 1 -name 'vmlinuz-*' -printf '%f\n' 2>/dev/null | sort -V | tail -n 1)
    [ -z "$newest" ] || [ "$newest" = "vmlinuz-$(uname -r)" ] || echo "$newest"
}

# start_client PROGRAM OPTIONS ARGUMENT...: it ends by itself if `up` is interrupted.
start_client() {
    stop_client
    install -d -m 700 /run/quorate-upgrade
    printf %s "$1" >/run/quorate-upgrade/client.sh
    printf %s "$2" >/run/quorate-upgrade/client.cnf
    shift 2
    systemd-run -q --collect --unit quorate-upgrade-client -p WorkingDirectory=/run/quorate-upgrade -p RuntimeMaxSec=6h sh client.sh "$@"
}

client_report() {
    systemctl -q is-active quorate-upgrade-client && cat /run/quorate-upgrade/report 2>/dev/null || echo '0 it does not run'
}

stop_client() {
    systemctl stop quorate-upgrade-client 2>/dev/null || true
    rm -rf /run/quorate-upgrade
}
