# shellcheck shell=dash

# reaches_a_broker UNIT PORT: a daemon that exits and restarts in a loop is "active" too.
reaches_a_broker() {
    local pid
    for pid in $(ss -Htnp state established "dport = :$2" | grep -o 'pid=[0-9]*' | cut -c5-); do cat "/proc/$pid/cgroup" || true; done |
        grep -q "/$1.service\$" || { echo "$1 is not connected to a broker"; exit 1; }
}

# stays_active UNIT: the unit has run for ten seconds.
stays_active() {
    local since
    since=$(date -d "$(systemctl show --value -p ActiveEnterTimestamp "$1")" +%s)
    { systemctl -q is-active "$1" && [ $(($(date +%s) - since)) -ge 10 ]; } || { echo "$1 does not keep running"; exit 1; }
}

# is_owned_by USER FILE: checked as that user, because a file server may not trust root.
is_owned_by() {
    setpriv --reuid "$1" --regid "$1" --init-groups test -O "$2"
}

# claim_store USER DIRECTORY FILE
claim_store() {
    as_user "$1" test -w "$2" || chown "$1:" "$2"
    as_user "$1" touch "$3"
}
