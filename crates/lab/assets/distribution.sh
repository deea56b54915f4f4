#!/bin/sh
# Builds what the hosts of another distribution boot from. It runs in a mount namespace of its own.
#
#   bare NEW SUITE                a root file system with systemd and sshd, whose only package sources are the lab's
#   mirror ROOT MIRROR PACKAGE... downloads the packages and their dependencies into a flat repository
#   installed NEW ROOT MIRROR PACKAGE...   a copy of the root with those packages, and their services disabled
set -eu
PATH=$PATH:/usr/sbin:/sbin
export DEBIAN_FRONTEND=noninteractive

bare() {
	mmdebstrap --mode=root --variant=minbase --include='systemd-sysv libpam-systemd dbus openssh-server iproute2 procps netbase iptables' \
		--dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' \
		--dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt=force-unsafe-io "$2" "$1"
	mv "$1/etc/apt/sources.list" "$1/etc/apt/upstream.list"
	printf 'deb [trusted=yes] file:/srv/%s ./\n' mirror updates >"$1/etc/apt/sources.list"
	mkdir -p "$1/srv/mirror" "$1/srv/updates" "$1/srv/shared"
	: >"$1/srv/updates/Packages"
	rm -f "$1"/etc/ssh/ssh_host_* "$1/var/lib/dbus/machine-id"
	systemctl -q --root="$1" disable ssh.service apt-daily.timer apt-daily-upgrade.timer
}

mirror() {
	root=$1 mirror=$2
	shift 2
	mkdir -p "$mirror/partial"
	for directory in var/lib/apt/lists var/cache/apt tmp; do mount -t tmpfs tmpfs "$root/$directory"; done
	mkdir "$root/var/cache/apt/archives"
	mount --bind "$mirror" "$root/var/cache/apt/archives"
	mount --bind /dev "$root/dev"
	for file in resolv.conf hosts; do touch "$root/etc/$file" && mount --bind "/etc/$file" "$root/etc/$file"; done
	echo "I: downloading the packages for the hosts"
	for command in update "install --download-only --no-install-recommends $*"; do
		# shellcheck disable=SC2086
		chroot "$root" apt-get -qq -y -o Dir::Etc::SourceList=upstream.list -o APT::Sandbox::User=root $command
	done
	cd "$mirror"
	apt-ftparchive --db index.db packages . >Packages.new
	mv Packages.new Packages
	printf '%s\n' "$@" >>contents
}

installed() {
	new=$1 root=$2
	cp -a "$2" "$new"
	mount --bind "$3" "$new/srv/mirror"
	mount --bind /dev "$new/dev"
	mount -t proc proc "$new/proc"
	shift 3
	printf '#!/bin/sh\nexit 101\n' >"$new/usr/sbin/policy-rc.d"
	chmod 755 "$new/usr/sbin/policy-rc.d"
	# Java's packages put links there, although the root has no manual pages.
	mkdir -p "$new/usr/share/man/man1"
	echo "I: installing the packages"
	chroot "$new" apt-get -qq update
	chroot "$new" apt-get -qq -y --no-install-recommends install "$@"
	rm "$new/usr/sbin/policy-rc.d"
	cd "$new"
	for link in etc/systemd/system/*.wants/* etc/rc?.d/S*; do
		[ -L "$root/$link" ] || rm -f "$link"
	done
}

"$@"
