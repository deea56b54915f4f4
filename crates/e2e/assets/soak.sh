# shellcheck shell=bash
# What the soak finds on a lab host, and what it does to it.

# PID UNIT/PROGRAM of each long-running process. A namespace's first process ignores signals.
table() {
    ps -eo pid=,etimes=,unit:60=,args= | awk '$1 > 1 && $2 > 3 && $3 ~ /service$/ && $3 !~ /^(soak|user@)/ {
        name = $4; sub(/.*\//, "", name); if (name ~ /^(quorate|exe)/) name = name "-" $5
        gsub(/[^A-Za-z0-9._-]/, "", name); print $1, $3 "/" name }'
}

ids() { table | awk -v name="$1" '$2 == name { print $1 }'; }
processes() { table | cut -d' ' -f2 | sort -u; }
units() { processes | cut -d/ -f1 | sort -u; }

# Those in which the site's processes work, or have files or sockets.
directories() {
    {
        for id in $(table | cut -d' ' -f1); do readlink "/proc/$id/cwd" "/proc/$id"/fd/*; done
        awk '{ print $8 }' /proc/net/unix
        ls -d /var/*/quorate*
    } 2>/dev/null | grep -oE '^/(var/(lib|log|backups|cache)|run)/[a-z-]+' | grep -vE 'systemd|dbus|udev|private|lab|user|ssh|host' | sort -u |
        while read -r path; do [ ! -d "$path" ] || echo "$path"; done
}

files() {
    { grep -rlI 'quorate up' /etc /usr/lib/python3/dist-packages/quorate*; find /etc/quorate /etc/ssl/quorate -type f; } 2>/dev/null | grep -v '\.before\|\.previous' | sort -u
}

killed() { ids "$1" | xargs -r kill -KILL; }
hung() { ids "$1" | xargs -r kill -STOP; }
# It runs for a twentieth of the time.
starved() { systemd-run -qG -u soak-starve -E "IDS=$(ids "$1" | xargs)" sh -c 'while kill -STOP $$IDS; sleep 0.95; kill -CONT $$IDS; do sleep 0.05; done'; }
stopped() { systemctl stop --no-block "$1"; }

drop() { nft "table inet soak { chain $1 { type filter hook $1 priority -300; $2 drop; }; }"; }
deaf() { drop input "iifname $1"; }
mute() { drop output "oifname $1"; }
lossy() { drop input "iifname $1 numgen random mod 100 < 20"; }

full() {
    if [ "$(stat -fc %T "$1")" = tmpfs ]; then mount -o "remount,size=$(($(df --output=used "$1" | tail -1) + 1024))k" "$(df --output=target "$1" | tail -1)"; fi
    local free
    free=$(df --output=avail "$1" | tail -1)
    [ "$free" -lt 8000000 ] || { echo "$1 is not on a disk of the lab" >&2; return 1; }
    fallocate -l "${free}K" "$1/.soak" || true
    head -c 1G /dev/zero >>"$1/.soak" || true
}

# Files that are open stay writable.
read-only() { mount -o bind,ro "$1/" "$1/" && touch /dev/shm/soak-mounted; }
emptied() { find "$1/" -xdev -mindepth 1 -delete || true; }
edited() { echo 'edited by { hand' >>"$1"; }
deleted() { rm "$1"; }

# repair HOW TARGET: ends a cause that is outside the site. What was deleted, edited or stopped is left to the site and its advice.
repair() {
    case $1 in
    hung | starved) systemctl stop soak-starve; ps -eo pid=,stat= | awk '$2 ~ /T/ { print $1 }' | xargs -r kill -CONT ;;
    deaf | mute | lossy) nft delete table inet soak ;;
    full) rm -f "$2/.soak"; [ "$(stat -fc %T "$2")" != tmpfs ] || mount -o remount,size=10% "$(df --output=target "$2" | tail -1)" ;;
    read-only) rm /dev/shm/soak-mounted && mount -o remount,bind,rw "$2/" && umount -l "$2/" ;;
    killed | stopped) case $2 in ssh* | dbus* | systemd-* | cron* | *getty*) systemctl start "${2%/*}" ;; esac ;;
    esac
    return 0
}

# VALUE NAME of what could grow.
sizes() {
    table | while read -r id name; do
        set -- "/proc/$id"/fd/*
        echo "$# open files of $name"
        awk -v name="$name" '/^RssAnon/ { print $2, "KiB of memory of", name }' "/proc/$id/status"
    done
    du -sk /var/log /run/log /var/lib/quorate | sed 's/\t/ KiB in /'
    echo "$(find /var/lib/rabbitmq -path '*/quorum/*' -name config | wc -l) queues"
    echo "$(pgrep -x haproxy | tail -n +3 | wc -l) former HAProxy workers"
} 2>/dev/null

# Fails if this server cannot open one of its tables.
open_tables() {
    local damaged
    damaged=$(mariadb -Ne "SELECT table_schema, table_name, table_comment FROM information_schema.tables WHERE table_type <> 'VIEW' AND engine IS NULL") || return
    ! grep . <<<"$damaged" >&2
}

# Prints how a restore differs from this server's data at the same transaction.
compare_restore() {
    set -e
    cd /var/tmp
    local names point
    names=$(mariadb -Ne 'SHOW DATABASES' | grep -vxE 'mysql|sys|.*_schema|#.*')
    # shellcheck disable=SC2086
    dump() { mariadb-dump "$@" --force --single-transaction --hex-blob --skip-extended-insert --no-create-info --skip-triggers --databases $names || true; }
    dump --master-data=2 --gtid >live.sql
    point=$(grep -a 'gtid_slave_pos=' live.sql | grep -oE '\b0-[0-9]+-[0-9]+' | tail -1)
    # The archive may not have reached that point yet.
    until quorate database restore --into compared --to "$point" >restore.log 2>&1; do
        [ $SECONDS -lt 60 ] || { tail -n 5 restore.log >&2; return 1; }
        sleep 3
    done
    dump -S compared/scratch.sock >restored.sql
    kill -9 "$(cat compared/scratch.pid)"
    grep -aq ^INSERT live.sql
    diff -a <(grep -a '^INSERT\|^(' live.sql | sort) <(grep -a '^INSERT\|^(' restored.sql | sort) | cut -c-200 | head -5
}

"$@"
