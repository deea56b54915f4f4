# shellcheck shell=dash
# Arguments: the database's socket, and Memcached's port. It empties this host's Memcached whenever Keystone's tables change.

# The times have whole seconds, so the answer keeps changing for a moment. That also removes what a slow request has stored late.
# The last column fails on a server that is cut off from the others.
query="SELECT SUM(UNIX_TIMESTAMP(update_time)), IF(MAX(update_time) > NOW() - INTERVAL 2 SECOND, UUID(), ''),
    (SELECT 1 FROM keystone.project LIMIT 1) FROM information_schema.tables WHERE table_schema = 'keystone';"

flush() {
    echo flush_all | socat -u - "TCP:127.0.0.1:$1" 2>/dev/null
}

while :; do
    while echo "$query"; do sleep 0.2; done 2>/dev/null |
        mariadb --no-defaults --socket="$1" --user=root --batch --skip-column-names --unbuffered --skip-reconnect 2>/dev/null |
        while read -r answer; do
            [ "$answer" = "${known-}" ] || ! flush "$2" || known=$answer
        done
    # Without the local server, nothing stays for longer than this.
    flush "$2"
    sleep 1
done
