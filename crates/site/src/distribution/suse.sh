# shellcheck shell=dash

is_installed() {
    rpm -q --whatprovides "$1" >/dev/null
}

is_packaged() {
    rpm -qf "$1" >/dev/null 2>&1
}

install_packages() {
    zypper --non-interactive install "$@"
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
