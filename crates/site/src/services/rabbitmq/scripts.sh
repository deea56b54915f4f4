# shellcheck shell=dash

# broker_listens ADDRESS:PORT: HAProxy has the same port at the virtual address.
broker_listens() {
    ss -Hltn "src $1" | grep -q . || { echo 'the broker is not running'; return 1; }
}

runs_without_tls() {
    pgrep -af '^[^ ]*beam.smp .* -s rabbit ' | grep -qvE 'inet6?_tls'
}

has_no_broker_data() {
    ! has_content "$1"
}

# cookie_in_use MARK FILE: prints the cookie if the host's broker belongs to a site.
cookie_in_use() {
    if is_marked "$1"; then read_if_present "$2"; fi
}

# forget_broker PREFIX NODE
forget_broker() {
    broker_tool "$1" rabbitmq-queues -q shrink "$2"
    broker_tool "$1" rabbitmqctl -q forget_cluster_node "$2"
}

# mark_replicas NAME VERSION: the mark replaces its other versions.
mark_replicas() {
    rm -f "$STATE/$1".*
    mark "$1.$2"
}

# tell_running_broker PREFIX FILE EXPRESSION: the Erlang expression has the file's path as `Path`.
tell_running_broker() {
    pgrep -f '^[^ ]*beam.smp .* -s rabbit ' >/dev/null || return 0
    chown rabbitmq "$2"
    broker_tool "$1" rabbitmqctl -q eval "Path = \"$2\", $3, ok."
}

load_broker_addresses() {
    tell_running_broker "$@" '{ok, Terms} = file:consult(Path), inet_db:clear_hosts(), [inet_db:add_host(Ip, Names) || {host, Ip, Names} <- Terms]'
}

# broker_has_cookie PREFIX FILE
broker_has_cookie() (
    RABBITMQ_ERLANG_COOKIE=$(cat "$2")
    export RABBITMQ_ERLANG_COOKIE
    broker_tool "$1" rabbitmqctl -q eval ok.
)

# If only the cookie's file was changed, the tool cannot log in with that file, and the broker needs no change.
load_broker_cookie() {
    tell_running_broker "$@" '{ok, Cookie} = file:read_file(Path), erlang:set_cookie(node(), binary_to_atom(Cookie))' ||
        broker_has_cookie "$@"
}

# stored_brokers DIRECTORY: the members that a broker has on its disk.
stored_brokers() {
    grep -ohs 'rabbit@[A-Za-z0-9-]*' "$1/cluster_nodes.config" || true
}

has_quorum_queues() {
    find "$1" -path '*/quorum/*' -name config | grep -q .
}

# link_broker_data LINK DIRECTORY NODE: LINK leads through a second link in DIRECTORY, so it stays broken when a running broker
# creates its directories again.
link_broker_data() {
    ln -sfn "$3" "$2/quorate-member"
    test -d "$2/quorate-member"
    sync "$2"
    mkdir -p "${1%/*}"
    ln -sfn "$2/quorate-member" "$1"
}

is_broken_link() {
    [ -L "$1" ] && [ ! -e "$1" ]
}

# stop_broker_without_data LINK UNIT: it has nothing to flush, so it is killed. In a clean stop, a broker that takes itself for the only
# member clears the in-memory tables of queues and exchanges, which all brokers share. One without its files may do that.
stop_broker_without_data() {
    is_broken_link "$1" || return 0
    systemctl kill --signal=KILL "$2" || true
    systemctl stop "$2"
}

# unlink_broker_data LINK MARK: allows the broker to start empty. It will need new replicas.
unlink_broker_data() {
    rm -f "$STATE/$2".* "$1"
}
