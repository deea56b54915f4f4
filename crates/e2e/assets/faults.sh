# shellcheck shell=bash disable=SC2016
# The faults that happen inside a lab host. `fault_NAME` injects one, and `repair_NAME` ends its cause, also after a reboot.
# What was deleted, edited or stopped is left to the site and its advice.

# A process that the soak has drawn may have ended since.
signal() {
    local found
    found=$(ids "$2")
    [ -n "$found" ] || [[ $2 == */* ]] || { echo "no process is $2" >&2; return 1; }
    xargs -r kill "-$1" <<<"$found" || true
}

# The cluster does not manage these units.
start_system_unit() { case $1 in ssh* | dbus* | systemd-* | cron* | *getty*) systemctl start "${1%/*}" ;; esac; }

fault_kill() { signal KILL "$1"; }
repair_kill() { start_system_unit "$1"; }
fault_hang() { signal STOP "$1"; }
repair_hang() { ps -eo pid=,stat= | awk '$2 ~ /T/ { print $1 }' | xargs -r kill -CONT; }
fault_starve() { systemd-run -qG -u fault-starve -E "IDS=$(ids "$1" | xargs)" sh -c 'while kill -STOP $$IDS; sleep 0.95; kill -CONT $$IDS; do sleep 0.05; done'; }
repair_starve() { systemctl stop fault-starve; repair_hang; }
fault_stop() { systemctl stop --no-block "$1"; }
repair_stop() { start_system_unit "$1"; }

fault_crash-loop() {
    for tenths in 9 4 7 5 8 6 9 4 7 5 8 6; do signal KILL daemon; sleep "0.$tenths"; done >/dev/null 2>&1 &
}

fault_overload() {
    touch /run/fault-overload
    for _ in $(seq $((4 * $(nproc)))); do sh -c 'while [ -e /run/fault-overload ]; do :; done' >/dev/null 2>&1 & done
}
repair_overload() { rm -f /run/fault-overload; }

fault_destroy() {
    systemctl --quiet disable quorate && signal KILL daemon && rm -rf /var/lib/quorate /etc/quorate && sync
}

fault_restore-state() {
    systemctl stop quorate && rm -rf /var/lib/quorate && mv "$1" /var/lib/quorate && { systemctl start quorate || true; }
}

fault_block() {
    local rules="iif != lo tcp dport $1 drop; iif != lo tcp sport $1 drop"
    [ "$1" != address ] || rules="iif != lo ip daddr ${address:?} drop"
    nft "table inet fault_$1 { chain arriving { type filter hook prerouting priority -150; $rules; }; }"
}
repair_block() { nft "table inet fault_$1; delete table inet fault_$1"; }

fault_firewall() {
    nft 'table inet fault_firewall { chain input { type filter hook input priority 0
        iifname != service accept; ct state established,related accept; tcp dport 22 accept; meta l4proto { icmp, ipv6-icmp } accept; drop; }; }'
}
repair_firewall() { nft 'table inet fault_firewall; delete table inet fault_firewall'; }

# Two halves are more specific than the network's own route.
bmc_routes() { for half in 0 128; do ip route "$1" blackhole "$(ip -o -4 address show bmc | grep -oP 'inet \K\d+\.\d+\.\d+').$half/25"; done; }
fault_lose-bmcs() { bmc_routes add; }
repair_lose-bmcs() { bmc_routes delete; }

fault_fill() {
    if [ "$(stat -fc %T "$1")" = tmpfs ]; then mount -o "remount,size=$(($(df --output=used "$1" | tail -1) + 1024))k" "$(df --output=target "$1" | tail -1)"; fi
    local free
    free=$(df --output=avail "$1" | tail -1)
    [ "$free" -lt 8000000 ] || { echo "$1 is not on a disk of the lab" >&2; return 1; }
    fallocate -l "${free}K" "$1/.filler" || true
    head -c 1G /dev/zero >>"$1/.filler" || true
}
repair_fill() {
    rm -f "$1/.filler"
    [ "$(stat -fc %T "$1")" != tmpfs ] || mount -o remount,size=10% "$(df --output=target "$1" | tail -1)"
}

fault_use-inodes() {
    [ "$(df --output=iavail "$1" | tail -1)" -lt 2000000 ] || { echo "$1 is not on a disk of the lab" >&2; return 1; }
    mkdir "$1/.inodes" && cd "$1/.inodes" && perl -e 'for (1..2e6) { open(my $file, ">", $_) or last }'
}
repair_use-inodes() { rm -rf "$1/.inodes"; }

# The crash empties the buffer pool, which would hide the page.
fault_damage-page() {
    local file
    file=$(find /var/lib/mysql -name '*.ibd' ! -path '*/mysql/mysql/*' -printf '%s %p\n' | sort -n | tail -1 | cut -d' ' -f2-)
    signal STOP mariadbd && head -c 512 /dev/urandom | dd of="$file" bs=512 seek=$((3 * 32 + 8)) conv=notrunc,fsync status=none && signal KILL mariadbd
}
repair_damage-page() { timeout 60 sh -c 'until mariadb -e "DO 1"; do sleep 1; done; mariadb-check --all-databases' >/dev/null 2>&1; }
fault_delete-logs() { rm /var/lib/mysql/binlog.[0-9]* && signal KILL mariadbd; }

fault_read-only() { mount -o bind,ro "$1/" "$1/" && touch /dev/shm/fault-mounted; }
repair_read-only() { rm /dev/shm/fault-mounted && mount -o remount,bind,rw "$1/" && umount -l "$1/"; }
fault_empty() { find "$1/" -xdev -mindepth 1 -delete || true; }
fault_edit() { echo 'edited by { hand' >>"$1"; }
fault_delete() { rm "$1"; }

# shellcheck disable=SC1091
sbd_disk() { . /etc/default/sbd && blockdev "$1" "$SBD_DEVICE"; }
fault_protect-sbd() { sbd_disk --setro; }
repair_protect-sbd() { sbd_disk --setrw; }

# prepend AGENT MARK LINE. After a power cut, an unsynced agent would be an empty file, which succeeds in everything.
prepend() {
    local agent=/usr/lib/ocf/resource.d/heartbeat/$1
    grep -qF "$2" "$agent" || sed -i "1a $3" "$agent"
    sync && touch "$2"
}
fault_trap() {
    local agent action instead mark
    read -r agent action instead <<<"$1"
    mark=/run/trapped-$action-${instead// /-}
    prepend "$agent" "$mark" "[ \"\$1\" != $action ] || ! rm $mark 2>/dev/null || $instead"
}
fault_hang-agents() {
    for agent in Filesystem IPaddr2 mysql; do prepend $agent /run/agents-hang 'while [ -e /run/agents-hang ]; do sleep 0.2; done'; done
}
repair_hang-agents() { rm -f /run/agents-hang; }

# The hosts share the machine's clock, so a library tells the daemon another time. Without arguments, it gets the true time again.
daemon_environment() {
    local directory=/run/systemd/system/quorate.service.d before
    before=$(ids daemon)
    mkdir -p $directory && printf '[Service]\nEnvironment=%s\n' "$*" >$directory/clock.conf
    [ $# != 0 ] || rm $directory/clock.conf
    systemctl daemon-reload && systemctl reload quorate || return
    until [ "$(ids daemon)" != "$before" ] && [ "$(quorate tool crm_node --quorum 2>&1)" = 1 ]; do sleep 0.1; done
}
fault_clock-ahead() {
    local library=/usr/lib/x86_64-linux-gnu/faketime/libfaketime.so.1
    [ -e $library ] && daemon_environment LD_PRELOAD=$library FAKETIME=+3601s && grep -qa FAKETIME "/proc/$(ids daemon)/environ"
}
repair_clock-ahead() { daemon_environment; }

# A turn of 7 s leaves a clock less far off than a restart takes, so it never goes back.
fault_drift() {
    cc -O2 -shared -fPIC "-DDRIFT_PPM=$1" -DTURN_S=7 '-DRECORD="/run/drift.record"' -o /run/drift.so -x c - -ldl <<<"${clock_source:?}" &&
        daemon_environment LD_PRELOAD=/run/drift.so
}
# A daemon whose clock did not run both fast and slow has shown nothing.
repair_drift() {
    daemon_environment
    awk -v ppm="$1" 'NR > 1 && $1 > truth { rate = ($2 - told) / ($1 - truth) * 1e6 - 1e6; one += (rate - ppm) ^ 2 <= 1; other += (rate + ppm) ^ 2 <= 1 }
        { truth = $1; told = $2 } END { exit !(one && other) }' /run/drift.record || { echo "the clock did not drift both ways" >&2; exit 1; }
    rm /run/drift.record
}

# The tools are those next to the running broker.
fault_pause-broker() {
    setpriv --reuid rabbitmq --regid rabbitmq --init-groups sh -ec '
        export HOME=/var/lib/rabbitmq $(tr "\0" "\n" </proc/$(pidof beam.smp)/environ | grep ^PATH=); cd
        rabbitmqctl -q -n rabbit@$(hostname -s) stop_app'
}
