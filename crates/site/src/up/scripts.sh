# shellcheck shell=dash

print_release() {
    # shellcheck source=/dev/null
    . /etc/os-release
    echo "$ID-${VERSION_ID:-}"
}

# describe_host PROGRAM NAME...: prints one fact a line, with the addresses of each NAME.
describe_host() {
    local name unit
    echo "release $(print_release)"
    echo "user $(id -u)"
    echo "machine $(uname -m)"
    [ ! -d /run/systemd/system ] || echo systemd yes
    ! is_packaged "$1" || echo packaged yes
    shift
    if command -v ip >/dev/null; then
        ip -o address | awk '{ print "interface", $4 }'
    else
        for name in $(hostname -I); do echo "interface $name"; done
    fi
    for name; do getent ahosts "$name" | awk -v name="$name" '{ print "name:" name, $1 }'; done
    for unit in pacemaker corosync; do
        if systemctl -q is-active $unit || systemctl -q is-enabled $unit 2>/dev/null; then echo manager $unit; fi
    done
    ! has_automatic_updates >/dev/null 2>&1 || echo updates automatic
    ! systemctl -q is-active firewalld || echo firewall firewalld
    sed -n 's/^\(cluster\|name\) *= *"\(.*\)".*/\1 \2/p' /etc/quorate/node.toml 2>/dev/null || true
}

# has_quorate_with PROGRAM FILE VERB...
has_quorate_with() {
    local program="$1" verb
    [ -x "$1" ] && [ -x "$2" ] || return 1
    shift 2
    for verb; do "$program" "$verb" --help || return 1; done
}

missing_packages() {
    local package
    ! is_installed "$@" || return 0
    for package; do is_installed "$package" || echo "$package"; done
}

# write_text PATH MODE TEXT
write_text() {
    mkdir -p "$(dirname "$1")"
    printf %s "$3" >"$1"
    chmod "$2" "$1"
}

# install_program UPLOADED PROGRAM
install_program() {
    getent group quorate >/dev/null || groupadd --system quorate
    systemctl daemon-reload
    chmod 755 "$1"
    "$1" --version
    sync -f "$1"
    mv "$1" "$2"
    rm -f "$2".part*
}

# Returns when the daemon runs the installed executable.
reload_daemon() {
    local former
    former=$(systemctl show --value -p MainPID quorate)
    systemctl reload quorate
    while [ "$former" != 0 ] && kill -0 "$former" 2>/dev/null; do sleep 0.1; done
}

# Prints the units that systemd starts at boot or runs. Once the host is a member, a running unit is the cluster's.
units_outside_the_cluster() {
    local unit
    for unit; do
        [ "$(systemctl show --value -p UnitFileState "$unit")" != enabled ] || echo enabled "$unit"
        is_member || ! systemctl -q is-active "$unit" || echo running "$unit"
    done
}

# override_wants check|write PATTERN UNIT...: a packaged unit that wants one of the cluster's units, which PATTERN matches, would start it behind the cluster's back. A drop-in cannot
# remove a dependency, so such a unit gets a copy without it. A copy that the operator has made is left alone.
override_wants() {
    local mode="$1" head="# Copied from the package by quorate up, without its Wants= for the cluster's services." names="mysql|mysqld|$2" unit packaged copy text
    shift 2
    for unit; do
        packaged=/usr/lib/systemd/system/$unit.service copy=/etc/systemd/system/$unit.service
        grep -qsE "^Wants=(.* )?($names)\.service" "$packaged" || continue
        if [ -e "$copy" ] && [ "$(head -n 1 "$copy")" != "$head" ]; then continue; fi
        text=$(echo "$head"; sed -E "/^Wants=/{:again; s/([= ])($names)\.service ?/\1/; t again}" "$packaged")
        [ "$(cat "$copy" 2>/dev/null)" != "$text" ] || continue
        [ "$mode" = write ] || return 1
        printf '%s\n' "$text" >"$copy"
    done
    [ "$mode" = check ] || systemctl daemon-reload
}

# link_program PROGRAM DIRECTORY: makes the directory anew, and prints a word if the host has the program to link there.
link_program() {
    rm -rf "$2"
    install -d -m 700 "$2"
    [ ! -x "$1" ] || { ln -s "$1" "$2"; echo linked; }
}

# set_drain_time DEFAULT SECONDS
set_drain_time() {
    sed -i "s/^drain_s = $1\$/drain_s = $2/" /etc/quorate/node.toml
    sync /etc/quorate/node.toml /etc/quorate
}

has_other_drain_time() {
    ! grep -qsx "drain_s = $1" /etc/quorate/node.toml
}

# retire_host NAME CLUSTER: its data stays. The name may by now lead to another machine.
retire_host() {
    local unit
    grep -qxF "name = \"$1\"" /etc/quorate/node.toml
    grep -qxF "cluster = \"$2\"" /etc/quorate/node.toml
    for unit in quorate-watch quorate; do
        is_unit_off $unit || systemctl -q disable --now --no-block $unit
    done
}

# print_capacity DIRECTORY: the cores, and the GB of memory and of the directory's file system. A container's limit of memory counts.
print_capacity() {
    local directory="$1"
    while [ ! -d "$directory" ]; do directory=$(dirname "$directory"); done
    nproc
    awk -v limit="$(read_if_present /sys/fs/cgroup/memory.max)" '$1 == "MemTotal:" {
        bytes = $2 * 1024; if (limit + 0 > 0 && limit + 0 < bytes) bytes = limit; printf "%.0f\n", bytes / 2 ^ 30 }' /proc/meminfo
    df -BG --output=size "$directory" | tr -dc 0-9
}

# round_trip_us ADDRESS: the best of five TCP handshakes. A closed port answers without a line in a log; a firewall may admit only ssh.
round_trip_us() {
    local port best
    for port in 1 22; do
        # shellcheck disable=SC2016
        best=$(timeout 1.5 bash -c 'for try in 1 2 3 4 5; do
            began=${EPOCHREALTIME/./}
            : </dev/tcp/"$0"/"$1"
            echo $((${EPOCHREALTIME/./} - began))
        done' "$1" $port 2>&1 | awk '/^[0-9]+$/ { if (best == "" || $1 < best) best = $1; next } !/refused/ { exit } END { print best }')
        [ -z "$best" ] || break
    done
    echo "$best"
}

missing_paths() {
    local path
    for path; do [ -e "$path" ] || echo "$path"; done
}
