# shellcheck shell=dash

# verify_server_options FILE: the server reads it as at a start, with an empty data directory.
verify_server_options() {
    local options empty errors code=0
    command -v mariadbd >/dev/null || return 0
    # A copy, because the package's AppArmor profile lets the server read /tmp, but not /run.
    options=$(mktemp -p /tmp)
    cat "$1" >"$options"
    empty=$(mktemp -d -p /tmp)
    chown mysql "$empty"
    errors=$(mariadbd --defaults-file="$options" --datadir="$empty" --wsrep-on=OFF --help --verbose 2>&1 >/dev/null) || code=$?
    rm -rf "$options" "$empty"
    [ $code = 0 ] || printf '%s\n' "$errors" | grep -vF -e '[Warning]' -e '[Note]'
    return $code
}

# option_files_beside FILE
option_files_beside() {
    local file
    for file in "${1%/*}"/*.cnf; do [ ! -f "$file" ] || echo "$file"; done
}

# as_administrator FILE SOCKET_OPTION PROGRAM...: with Quorate's account. Before that exists, as root with root's own option files, or without any.
as_administrator() {
    local file="$1" socket="$2" program="$3" login
    shift 3
    for login in "--defaults-file=$file" --user=root --no-defaults; do
        ! mariadb "$login" "$socket" -e 'DO 1' </dev/null >/dev/null 2>&1 || break
    done
    "$program" "$login" "$socket" "$@"
}

# The log quotes statements that have failed, with their passwords.
end_of_server_log() {
    tail -n 15 "$1" | sed -E 's/(query:|sql:|identified ).*/\1 .../I'
}

# dump_databases PREFIX FILE SOCKET_OPTION DATABASE...: only a complete dump gets its name.
dump_databases() {
    local prefix="$1" file="$2" socket="$3"
    shift 3
    install -d -m 700 "$(dirname "$prefix")"
    as_administrator "$file" "$socket" mariadb-dump --single-transaction --routines --events --hex-blob --result-file="$prefix.new" --databases "$@"
    sync "$prefix.new"
    mv "$prefix.new" "$prefix-$(date -u +%Y%m%dT%H%M%SZ).sql"
}

# time_zones_version: that of the host's tzdata, such as 2025b.
time_zones_version() {
    sed -n '1s/^# version \([0-9a-z]*\).*/\1/p' /usr/share/zoneinfo/tzdata.zi | grep .
}

# load_time_zones FILE SOCKET_OPTION
load_time_zones() {
    local statements code=0
    statements=$(mktemp)
    mariadb-tzinfo-to-sql /usr/share/zoneinfo >"$statements" 2>/dev/null &&
        as_administrator "$1" "$2" mariadb mysql <"$statements" || code=$?
    rm -f "$statements"
    return $code
}
