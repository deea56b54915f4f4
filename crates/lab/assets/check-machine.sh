#!/bin/sh
# Fails, and prints why, if this machine cannot run lab hosts. It needs no package beyond Debian's essential ones.
refuse() {
	echo "$1"
	exit 1
}

[ "$(id -u)" = 0 ] || refuse "lab hosts need root"
[ -e /dev/loop-control ] || refuse "loop devices are not available, as in a container without privileges"
unshare --net --mount --pid --fork true 2>/dev/null || refuse "namespaces cannot be created, as in a container without privileges"
for hierarchy in /sys/fs/cgroup /sys/fs/cgroup/unified; do
	[ -e $hierarchy/cgroup.controllers ] || continue
	mkdir "$hierarchy/quorate-probe-$$" 2>/dev/null || refuse "cgroups cannot be created, as in a container without privileges"
	rmdir "$hierarchy/quorate-probe-$$"
	exit
done
refuse "no cgroup v2 hierarchy is mounted under /sys/fs/cgroup"
