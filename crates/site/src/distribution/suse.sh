# shellcheck shell=dash

is_installed() {
    rpm -q --whatprovides "$@" >/dev/null
}

installed_versions() {
    rpm -q --queryformat 'installed %{NAME} %{VERSION}\n' "$@" | sed -n 's/^installed //p'
}

available_versions() {
    zypper --non-interactive --quiet install --dry-run "$@" >/dev/null
}

is_packaged() {
    rpm -qf "$1" >/dev/null 2>&1
}

install_packages() {
    forbid_starts
    zypper --non-interactive install "$@"
}

forbid_starts() {
    export DISABLE_RESTART_ON_UPDATE=yes
}

refresh_package_lists() {
    zypper --non-interactive refresh
}

list_updates() {
    local plan
    plan=$(zypper --non-interactive --no-refresh list-updates)
    printf '%s\n' "$plan" | awk -F ' *[|] *' '$1 == "v" { print $3, $4, $5 }'
}

install_updates() {
    forbid_starts
    zypper --non-interactive --no-refresh update && sync
}

is_pristine() {
    rpm -qf "$1" >/dev/null && ! rpm -Vf "$1" | grep -qF " $1"
}

initramfs_path() {
    echo "/boot/initrd-$(uname -r)"
}

rebuild_initramfs() {
    dracut --force
}

package_lock_holder() {
    local pid
    pid=$(read_if_present /run/zypp.pid)
    [ -z "$pid" ] || [ ! -d "/proc/$pid" ] || echo "$(cat "/proc/$pid/comm") (process $pid)"
}

has_automatic_updates() {
    systemctl -q is-enabled os-update.timer
}
