# shellcheck shell=bash
# What the soak finds on a lab host. It follows host.sh.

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

# Decides that the writer's events of unknown state are disabled.
disable_idle_events() {
    mariadb -Ne "SELECT CONCAT('ALTER DEFINER = ', definer, ' EVENT ', db, '.', name, ' DISABLE;') FROM mysql.event WHERE status = 'SLAVESIDE_DISABLED'" | mariadb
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
