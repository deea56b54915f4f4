# shellcheck shell=bash disable=SC2154
# What a case's commands, the faults and the soak can use on a lab host. The runner sets $address, $began and the roles.

# PID UNIT/PROGRAM of each long-running process. A namespace's first process ignores signals.
table() {
    ps -eo pid=,etimes=,unit:60=,args= | awk '$1 > 1 && $2 > 3 && $3 ~ /service$/ && $3 !~ /^(fault|user@)/ {
        name = $4; sub(/.*\//, "", name); if (name ~ /^(quorate|exe)/) name = name "-" $5
        gsub(/[^A-Za-z0-9._-]/, "", name); print $1, $3 "/" name }'
}

# ids PROCESS: a program's name, a unit, UNIT/PROGRAM, `daemon` (the cluster manager's) or `supervisor` (the Galera agent's).
ids() {
    case $1 in
    daemon) pgrep -x pacemaker-contr || systemctl show -P MainPID quorate | grep -vx 0 ;;
    supervisor) pgrep -f 'ocf-agent galera supervis[e]' ;;
    mariadbd) pgrep -x 'mariadbd|mysqld' ;;
    */*) table | awk -v name="$1" '$2 == name { print $1 }' ;;
    *.service) ps -eo pid=,unit:60= | awk -v unit="$1" '$2 == unit { print $1 }' ;;
    *) pgrep -x "$1" ;;
    esac
}

# Prints `old` or `new`: whether the oldest of these processes was started before the case's steps began.
age() {
    for id in $(ids "$1"); do cut -d')' -f2 "/proc/$id/stat" | cut -d' ' -f21; done 2>/dev/null | sort -n | head -n 1 |
        awk -v up="$(cut -d' ' -f1 /proc/uptime)" -v now="$(date +%s.%N)" -v began="$began" '{ print now - up + $1 / 100 < began ? "old" : "new" }'
}
restarted() { [ "$(age "$1")" = new ]; }
kept() { [ "$(age "$1")" = old ]; }

has_address() { ip -o address show to "$address" | grep -q .; }

# The history since the steps began, as JSON.
recent_history() { quorate --json history -n 500 --since "$(($(date +%s) - ${began%.*} + 1))s"; }

# refuses TEXT COMMAND...: the command fails, and says that.
refuses() {
    local output
    ! output=$("${@:2}" 2>&1) && grep -F "$1" <<<"$output"
}

# component SIZE [STATUS]: what this Galera server is a member of.
component() {
    [ "$(mariadb --defaults-file=/etc/quorate/database.cnf -Ne "SHOW STATUS WHERE Variable_name IN ('wsrep_cluster_size', 'wsrep_cluster_status')" |
        cut -f2 | xargs)" = "$1 ${2:-Primary}" ]
}

# How often this Galera server has formed a primary component without a majority, or was told to.
declarations() { grep -cE 'pc.bootstrap=YES|re-bootstrapping prim' /var/log/mysql/error.log || true; }

leader() { quorate --json status | grep -oP '"leader": *"\K[^"]+' | head -n 1; }

# Fails while this host leads, and then makes the cluster elect again.
yields() {
    [ "$(leader)" != "$(hostname)" ] || { systemctl reload quorate && sleep 6 && return 1; }
    [ -n "$(leader)" ]
}

# leads SERVER: whether it leads, with all nodes online. Any other leader restarts its daemon, which hands the lead to a server.
# Use it during maintenance, so that nothing moves. Elections would not do: the voter that joined last rarely wins one.
leads() {
    quorate status | grep -q '3 of 3 nodes online' || return
    case $(leader) in
    "$1") ;;
    "$(hostname)") systemctl restart quorate && false ;;
    *) false ;;
    esac
}

# Replaces the operator's AppArmor profile with one that has only what a server needs as its package sets it up.
confine_mariadb() {
    apparmor_parser -R /etc/apparmor.d/usr.sbin.mariadbd && mv /etc/apparmor.d/usr.sbin.mariadbd /root || return
    printf '%s\n' 'include <tunables/global>' 'profile mariadbd /usr/sbin/mariadbd flags=(attach_disconnected) {' \
        'include <abstractions/base>' 'include <abstractions/nameservice>' 'include <abstractions/user-tmp>' 'include <abstractions/openssl>' \
        'capability,' '/usr/sbin/mariadbd mr,' '/ r,' '/{etc/mysql,usr/share,proc,sys}/{,**} r,' '/etc/hosts.* r,' '/proc/*/task/*/comm rw,' \
        '/{var/lib/mysql,var/log/mysql,run/mysqld}/{,**} rwk,' 'include if exists <local/mariadbd>' '}' >/etc/apparmor.d/mariadbd &&
        apparmor_parser -r /etc/apparmor.d/mariadbd
}

# Takes that back.
release_mariadb() {
    apparmor_parser -R /etc/apparmor.d/mariadbd && rm /etc/apparmor.d/mariadbd &&
        mv /root/usr.sbin.mariadbd /etc/apparmor.d && apparmor_parser -r /etc/apparmor.d/usr.sbin.mariadbd
}
