# shellcheck shell=dash
# Functions for every script. Scripts run as root in /, with `set -eu`.

# holds COMMAND...: prints a word if the command succeeds.
holds() {
    if "$@" >/dev/null 2>&1; then echo yes; fi
}

# output_of COMMAND...: everything that the command prints, also if it fails.
output_of() {
    "$@" 2>&1 || true
}

# quietly COMMAND...: prints the output only if the command fails. The command survives the loss of the connection.
quietly() {
    local output
    output=$("$@" 2>&1) || { printf '%s\n' "$output"; exit 1; }
}

# allow_exit CODE COMMAND...
allow_exit() {
    local allowed="$1"
    shift
    "$@" || [ $? = "$allowed" ]
}

# with_input TEXT COMMAND...
with_input() {
    local input="$1"
    shift
    printf %s "$input" | "$@"
}

# as_user USER COMMAND...: for a service's own tools, which write to its log directory.
as_user() {
    local user="$1"
    shift
    install -d -o "$user" -g "$user" -m 750 "/var/log/$user" && setpriv --reuid "$user" --regid "$user" --init-groups "$@"
}

# mark NAME: records a fact durably.
mark() {
    install -d -m 700 "$STATE"
    : >"$STATE/$1"
    sync "$STATE/$1" "$STATE"
}

# mark_if NAME COMMAND...
mark_if() {
    local name="$1"
    shift
    if "$@" >/dev/null; then mark "$name"; fi
}

is_marked() {
    [ -e "$STATE/$1" ]
}

unmark() {
    rm -f "$STATE/$1"
}

# save_state NAME TEXT
save_state() {
    install -d -m 700 "$STATE"
    printf %s "$2" >"$STATE/$1.new"
    sync "$STATE/$1.new"
    mv "$STATE/$1.new" "$STATE/$1"
}

# read_state NAME: prints nothing if there is none.
read_state() {
    read_if_present "$STATE/$1"
}

# list_states PATTERN: the names of those that are not empty.
list_states() {
    [ ! -d "$STATE" ] || find "$STATE" -maxdepth 1 -name "$1" -size +0 -printf '%f\n' | sort
}

read_if_present() {
    cat "$1" 2>/dev/null || true
}

# Whether the host has joined a cluster.
is_member() {
    [ -e /etc/quorate/node.toml ]
}

is_enabled_and_active() {
    systemctl -q is-enabled "$1" && systemctl -q is-active "$1"
}

is_unit_off() {
    ! systemctl -q is-enabled "$1" 2>/dev/null && ! systemctl -q is-active "$1"
}

has_content() {
    [ -d "$1" ] && [ -n "$(ls -A "$1")" ]
}

# set_aside DIRECTORY: moves its content into a new directory beside it.
set_aside() {
    local aside
    if has_content "$1"; then
        aside=$(mktemp -d "$1.before-quorate.XXXX")
        find "$1" -mindepth 1 -maxdepth 1 ! -name lost+found -exec mv -t "$aside" {} +
    fi
}

# is_unit_current UNIT MARK
is_unit_current() {
    ! is_marked "$2" && is_enabled_and_active "$1"
}

start_own_unit() {
    systemctl -q enable "$1"
    systemctl restart "$1"
    unmark "$2"
}

# with_file TEXT COMMAND...: the command gets the path of a private file with the text as its last argument.
with_file() {
    local file code=0
    file=$(mktemp /run/quorate-XXXXXX)
    printf %s "$1" >"$file"
    shift
    "$@" "$file" || code=$?
    rm -f "$file"
    return $code
}

# The units that run with outdated files.
due_restarts() {
    [ ! -d "$STATE" ] || find "$STATE" -maxdepth 1 -name 'restart.*' -printf '%f\n' | cut -d. -f2-
}
