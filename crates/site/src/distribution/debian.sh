# shellcheck shell=dash

is_installed() {
    local states
    states=$(dpkg-query -W -f '${Status}\n' "$@" 2>/dev/null) && ! echo "$states" | grep -qvx 'install ok installed'
}

# Prints each installed one of the packages with its version.
installed_versions() {
    dpkg-query -W -f '${db:Status-Status} ${Package} ${Version}\n' "$@" 2>/dev/null | sed -n 's/^installed //p'
}

# Prints the same for what would be installed. A new host has no lists of packages yet, so temporary ones are fetched.
available_versions() {
    local plan lists code=0
    if ! plan=$(apt-get --simulate install --no-install-recommends "$@" 2>/dev/null); then
        lists=$(mktemp -d /var/tmp/quorate-lists.XXXXXX)
        chmod 755 "$lists"
        set -- -o Dir::State::Lists="$lists" -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= "$@"
        apt-get "$1" "$2" "$3" "$4" "$5" "$6" -qq update >&2 && plan=$(apt-get --simulate install --no-install-recommends "$@") || code=$?
        rm -rf "$lists"
    fi
    printf '%s\n' "$plan" | sed -n 's/^Inst \([^ ]*\) \(\[[^]]*\] \)\{0,1\}(\([^ ]*\) .*/\1 \3/p'
    return $code
}

# Whether a file belongs to a package.
is_packaged() {
    dpkg-query -S "$1" >/dev/null 2>&1
}

# Installs packages without starting their services.
install_packages() {
    forbid_starts
    dpkg --configure -a && apt-get -o DPkg::Lock::Timeout=300 update -q && apt-get -o DPkg::Lock::Timeout=300 install -q -y --no-install-recommends "$@"
}

# Until the script ends, no package starts or restarts a service.
forbid_starts() {
    if [ ! -e /usr/sbin/policy-rc.d ] || grep -q 'quorate up' /usr/sbin/policy-rc.d; then
        printf '#!/bin/sh\n# Temporary: written by quorate up.\nexit 101\n' >/usr/sbin/policy-rc.d
        chmod 755 /usr/sbin/policy-rc.d
        trap 'rm -f /usr/sbin/policy-rc.d' EXIT
    fi
    export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
}

refresh_package_lists() {
    apt-get -o DPkg::Lock::Timeout=300 update -q --error-on=any
}

# Prints the name, the installed version and the new version of each package that has an update.
list_updates() {
    local plan
    plan=$(apt-get --simulate upgrade --with-new-pkgs --no-install-recommends)
    printf '%s\n' "$plan" | sed -n 's/^Inst \([^ ]*\) \[\([^]]*\)\] (\([^ ]*\) .*/\1 \2 \3/p'
}

# Edited configuration files stay, and so do those of the site.
install_updates() {
    forbid_starts
    dpkg --force-confold --configure -a &&
        apt-get -o DPkg::Lock::Timeout=300 -o Dpkg::Options::=--force-confold upgrade -q -y --with-new-pkgs --no-install-recommends && sync
}

# Whether a file is as its package installed it. Two packages copy theirs from /usr/share.
is_pristine() {
    dpkg-query -W -f '${Conffiles}\n' | grep -qF " $1 $(md5sum <"$1" | cut -c-32)" ||
        cmp -s "$1" /usr/share/memcached/memcached.conf.default || cmp -s "$1" /usr/share/rabbitmq/rabbitmq-env.conf
}

initramfs_path() {
    echo "/boot/initrd.img-$(uname -r)"
}

rebuild_initramfs() {
    update-initramfs -u -k "$(uname -r)"
}

# Prints the process that holds a lock of the package manager, if one does.
package_lock_holder() {
    lslocks -rn -o PATH,COMMAND,PID | awk '$1 ~ "^/var/(lib|cache)/(dpkg|apt)/" { print $2 " (process " $3 ")"; exit }'
}

has_automatic_updates() {
    command -v unattended-upgrade && apt-config dump APT::Periodic::Unattended-Upgrade | grep -q '"[^0"]'
}
