# shellcheck shell=dash
# Stops a daemon of OpenStack, which first finishes its calls. Arguments: the brokers' port, and the daemon's process.
#
# A stopping worker stays subscribed, and no longer reads. Resetting such a connection gives its calls to the other workers.
port=$1 main=$2 before=

# The local ends of the daemon's connections that have more unread data than heartbeats.
unread() {
    ss -Htnp state established "dport = :$port" | awk -v own="pid=($(pgrep -d '|' -s "$main"))," '$1 > 300 && $0 ~ own { print $3 }'
}

kill "$main" 2>/dev/null || exit 0
while sleep 0.5 && kill -0 "$main" 2>/dev/null; do
    now=$(unread)
    printf '%s\n' "$before" "$now" | sort | uniq -d | grep . | xargs -rn1 ss -HKtn "dport = :$port" src
    before=$now
done
