# shellcheck shell=dash

# reaches_a_broker UNIT PORT: a daemon that exits and restarts in a loop is "active" too.
reaches_a_broker() {
    local pid
    for pid in $(ss -Htnp state established "dport = :$2" | grep -o 'pid=[0-9]*' | cut -c5-); do cat "/proc/$pid/cgroup" || true; done |
        grep -q "/$1.service\$" || { echo "$1 is not connected to a broker"; exit 1; }
}
