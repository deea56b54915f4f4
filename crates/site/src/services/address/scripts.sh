# shellcheck shell=dash

# is_off_link ADDRESS: no interface of this host is on its network.
is_off_link() {
    local routes
    routes=$(ip -o "-$(case $1 in *:*) echo 6 ;; *) echo 4 ;; esac)" route show match "$1") || return 1
    ! printf '%s\n' "$routes" | grep -v '^default\| via ' | grep -q ' dev '
}

# call_agent PATH ACTION INSTANCE NODE SECONDS VARIABLE=VALUE...
call_agent() {
    local path="$1" action="$2" instance="$3" node="$4" seconds="$5" log code=0
    shift 5
    mkdir -p /run/resource-agents
    # An agent's background processes would keep a pipe open.
    log=$(mktemp /run/quorate-XXXXXX)
    env "$@" OCF_ROOT=/usr/lib/ocf OCF_RESOURCE_INSTANCE="$instance" OCF_RESKEY_CRM_meta_on_node="$node" \
        OCF_RESKEY_CRM_meta_timeout="${seconds}000" timeout --foreground "$seconds" "$path" "$action" >"$log" 2>&1 || code=$?
    cat "$log"
    rm -f "$log"
    return $code
}

# answers ADDRESS PORT: a machine has the address. It may refuse the connection.
answers() {
    local error
    # shellcheck disable=SC2016
    error=$(timeout 1 bash -c ': </dev/tcp/"$0"/"$1"' "$1" "$2" 2>&1) || case $error in *'Connection refused'*) ;; *) return 1 ;; esac
}
