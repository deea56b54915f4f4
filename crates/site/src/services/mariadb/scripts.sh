# shellcheck shell=dash

# verify_server_options FILE: the server reads it as at a start, with an empty data directory.
verify_server_options() {
    local empty errors code=0
    command -v mariadbd >/dev/null || return 0
    empty=$(mktemp -d)
    chown mysql "$empty"
    errors=$(mariadbd --defaults-file="$1" --datadir="$empty" --wsrep-on=OFF --help --verbose 2>&1 >/dev/null) || code=$?
    rm -rf "$empty"
    [ $code = 0 ] || printf '%s\n' "$errors" | grep -vF -e '[Warning]' -e '[Note]'
    return $code
}
