#!/bin/sh
# The power supply of a lab host: what ipmi_sim calls as its chassis control program.
#
#   host-power HOST get|check KEY...         power state, one "KEY:VALUE" a line
#   host-power HOST set KEY VALUE...         power 0|1, reset 1, shutdown 1
#   host-power HOST slow STILL BETWEEN       (by itself) lets the host's own disk stand still, again and again; seconds
#   host-power HOST hang                     (by itself) lets the host's own disk end no write until it loses its power
#   host-power HOST break                    lets the host's own disk fail every write until it boots again
#   host-power HOST boot|live                (by itself) from power on to power off; from boot to reboot
#
# It shares no code with the cluster manager, so that fencing through it proves something. A power cut here
# is what it is for a machine: the cables fall silent first, the disks stop between two writes (no journal
# flush), and only then is everything in the host killed. "off" is answered when the last process and the
# last mount are gone, so that nothing of the dead host can still reach the shared disk.
set -u
PATH=/usr/sbin:/usr/bin:/sbin:/bin
self=$(readlink -f "$0")
lab=${self%/*}
host=$1
what=$2
shift 2
dir=$lab/$host
. "$lab/lab.env"
. "$dir/host.env"
cgroup=$CGROUP/$host

log() { echo "$(date +%s.%N) $*" >>"$dir/power.log"; }

powered() { grep -qs '^populated 1' "$cgroup/cgroup.events"; }

# This host's loop devices for the given image, one a line. They are found by its inode, because the kernel reports only the path below the
# mount point once the host's mount namespace has ended. The end of the path tells the hosts' links to the shared image apart.
loops() { losetup --noheadings --raw --output NAME,BACK-FILE --associated "$1" | grep -F "/$host/${1##*/}" | cut -d' ' -f1; }

# Waits (5 s at most) until the image given is attached nowhere: a mount that still lives holds its device.
wait_detached() {
	for loop in $(loops "$1"); do losetup -d "$loop" 2>/dev/null; done
	tries=0
	while [ -n "$(loops "$1")" ]; do
		tries=$((tries + 1))
		[ $tries -lt 500 ] || { log "the image $1 is still attached"; return 1; }
		sleep 0.01
	done
}

cut_cables() {
	for port in $PORTS; do echo "link set $port down"; done | ip -n "$NETNS" -force -batch - 2>/dev/null
}

remove_cables() {
	# Mostly they are gone with the host's namespace already.
	for port in $PORTS; do echo "link del $port"; done | ip -n "$NETNS" -force -batch - 2>/dev/null
	return 0
}

# Stops every file system that the host has on one of these images between two writes: EXT4_IOC_SHUTDOWN without
# flushing the journal. The next mount replays it, as after a real loss of power.
stop_disks() {
	perl -e '
		my ($pids, @images) = @ARGV;
		my %device;
		for my $file (glob "/sys/block/loop*/loop/backing_file") {
			open(my $in, "<", $file) or next;
			my $backing = <$in>; chomp $backing; $backing =~ s/ \(deleted\)$//;
			grep { $_ eq $backing } @images or next;
			open(my $number, "<", $file =~ s{/loop/backing_file$}{/dev}r) or next;
			my $id = <$number>; chomp $id; $device{$id} = 1;
		}
		my %done;
		for my $pid (split " ", $pids) {
			open(my $mounts, "<", "/proc/$pid/mountinfo") or next;
			while (<$mounts>) {
				my ($id, $point) = (split " ")[2, 4];
				next if !$device{$id} || $done{$id};
				$point =~ s/\\([0-7]{3})/chr oct $1/ge;
				sysopen(my $dir, "/proc/$pid/root$point", 0) or next;
				my $without_journal = pack("L", 2);
				ioctl($dir, 0x8004587D, $without_journal) and $done{$id} = 1;
			}
		}' "$(cat "$dir/supervisor.pid" "$dir/init.pid" 2>/dev/null | tr '\n' ' ')" "$@"
}

off() {
	powered || return 0
	cut_cables
	stop_disks "$DISK" "$SHARED"
	echo 1 >"$cgroup/cgroup.kill"
	tries=0
	while powered; do
		tries=$((tries + 1))
		[ $tries -lt 500 ] || { log "the host is still running after the kill"; return 1; }
		sleep 0.01
	done
	# A host that died frozen boots again thawed.
	echo 0 >"$cgroup/cgroup.freeze"
	rm -f "$dir/init.pid" "$dir/supervisor.pid"
	wait_detached "$DISK" || return 1
	wait_detached "$SHARED" || return 1
	remove_cables
}

on() {
	powered && return 0
	rm -f "$dir/init.pid" "$dir/supervisor.pid"
	mkdir -p "$cgroup/life"
	[ -z "$CGROUP_V1" ] || mkdir -p "$CGROUP_V1/$host"
	# The caller reads our output to its end: the host must not inherit it.
	setsid unshare --mount --propagation private "$self" "$host" boot </dev/null >>"$dir/console.log" 2>&1 9>&- &
	tries=0
	until powered; do
		tries=$((tries + 1))
		[ $tries -lt 500 ] || { log "the host does not power on"; return 1; }
		sleep 0.01
	done
}

# From power on to power off: as long as the operating system asks for a reboot (exit code 133), boot again.
boot() {
	echo $$ >"$cgroup/life/cgroup.procs"
	[ -z "$CGROUP_V1" ] || echo $$ >"$CGROUP_V1/$host/cgroup.procs"
	echo $$ >"$dir/supervisor.pid"
	mkdir -p /run/systemd "$dir/disk" "$dir/root"
	mount -t tmpfs tmpfs /run/systemd
	while :; do
		log "boot"
		mount -o loop "$DISK" "$dir/disk" || exit 1
		# An overlay becomes read-only if it cannot create its work directory, so a full disk must have room for that.
		rm -f "$dir/disk/reserve" && sync -f "$dir/disk"
		mount -t overlay overlay -o "lowerdir=${ROOT:-/},upperdir=$dir/disk/upper,workdir=$dir/disk/work" "$dir/root" || exit 1
		fallocate -l 256K "$dir/disk/reserve" 2>/dev/null || true
		# Its own path to the shared image, so that its device can be told from the other hosts'.
		shared=$(losetup --find --show "$SHARED") || exit 1
		# A device node of the host's own, not a bind mount: the Filesystem agent unmounts whatever is mounted
		# from its device or on it.
		mkdir -p "$dir/root/etc/tmpfiles.d"
		echo "b /dev/shared 0660 root disk - $(cat "/sys/block/${shared#/dev/}/dev")" \
			>"$dir/root/etc/tmpfiles.d/quorate-lab.conf"
		unshare --net "$self" "$host" live
		code=$?
		log "the host ended with $code"
		rm -f "$dir/init.pid"
		remove_cables
		umount "$dir/root"
		umount "$dir/disk"
		losetup -d "$shared"
		[ $code = 133 ] || break
	done
}

# A real server takes minutes from power on to its first packet. While the lab has the file "slow-boots", so does a host that its BMC
# has switched on: for at most 75 s, and only as long as no other host is down, because a cluster may then need it.
stay_silent() {
	[ -z "${QUORATE_LAB_SWITCH:-}" ] && [ -e "$lab/slow-boots" ] || return 0
	echo $$ >"$cgroup/life/cgroup.procs"
	echo "$host" >>"$lab/slow-boots"
	until_s=$(($(date +%s) + 75))
	while [ -e "$lab/slow-boots" ] && [ "$(date +%s)" -lt $until_s ] && ! grep -qsvxF "$host" "$lab/slow-boots"; do
		for other in "$lab"/*/host.env; do
			other=${other%/host.env}
			grep -qs '^populated 1' "$CGROUP/${other##*/}/cgroup.events" || return 0
		done
		sleep 0.2
	done
}

# One boot, in a network namespace that nothing but its processes keeps alive.
live() {
	remove_cables
	ip -batch "$dir/cables.host" && ip -n "$NETNS" -batch "$dir/cables.lab" || exit 1
	# A cable that was pulled stays pulled over a boot.
	for port in $PORTS; do
		[ ! -e "$dir/pulled.$port" ] || ip -n "$NETNS" link set "$port" down
		# It may have been plugged in just now, when there was nothing to plug.
		[ -e "$dir/pulled.$port" ] || ip -n "$NETNS" link set "$port" up
		# Hosts that are kept apart are so after a boot, too.
		[ ! -e "$dir/apart.$port" ] || ip -n "$NETNS" link set "$port" type bridge_slave isolated on
		# A bad cable's frames are carried by hand.
		[ ! -e "$dir/worn.$port" ] || ip -n "$NETNS" link set "$port" nomaster
	done
	mkdir -p "$lab/shared-directory"
	set --
	if [ -n "${MIRROR:-}" ]; then
		set -- --bind-ro="$MIRROR:/srv/mirror" --bind-ro="$lab/updates:/srv/updates"
		# systemd 256 and later refuse the first version of cgroups.
		export SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1
	fi
	systemd-nspawn "$@" --bind="$lab/shared-directory:/srv/shared" --quiet --boot --directory="$dir/root" --machine="$HOSTNAME" --hostname="$HOSTNAME" \
		--uuid="$MACHINE_ID" --register=no --keep-unit --console=pipe --network-namespace-path=/proc/self/ns/net \
		--resolv-conf=off --timezone=off --link-journal=no --capability=CAP_NET_ADMIN,CAP_IPC_LOCK,CAP_SYS_RESOURCE &
	nspawn=$!
	# The host's init is the child of nspawn that is number 1 in its own process namespace.
	while [ -d /proc/$nspawn ] && [ ! -s "$dir/init.pid" ]; do
		for child in $(cat /proc/$nspawn/task/$nspawn/children); do
			if grep -q '^NSpid:.*[[:space:]]1$' "/proc/$child/status" 2>/dev/null &&
				[ "$(cat "/proc/$child/comm")" = systemd ]; then
				echo "$child" >"$dir/init.new" && mv "$dir/init.new" "$dir/init.pid"
			fi
		done
		sleep 0.02
	done
	wait $nspawn
}

# Where the host's own disk is mounted, as long as it has power.
own_mount() { echo "/proc/$(cat "$dir/supervisor.pid" 2>/dev/null || echo none)/root$dir/disk"; }

# Freezes the file system that descriptor 8 is on, if that is the host's own disk. Between two boots nothing is mounted there, and the
# bare directory is on the machine's.
freeze_own() {
	device=$(stat -L -c %d /proc/self/fd/8) || return
	device=$((device >> 8 & 0xfff)):$((device & 0xff | device >> 12 & 0xfff00))
	[ "$(cat "/sys/dev/block/$device/loop/backing_file" 2>/dev/null)" = "$DISK" ] && fsfreeze --freeze /proc/self/fd/8
}

# A disk that takes nothing for $1 seconds, and goes on for $2, again and again as long as it is wanted. Whoever was killed in a pause would leave a file
# system for which its writers wait for ever: this runs in no cgroup of the lab, and holds the mount only for a pause.
slow() {
	while [ -e "$dir/slow" ]; do
		mount=$(own_mount)
		if [ -d "$mount" ]; then
			{
				if freeze_own; then
					sleep "$1"
					fsfreeze --unfreeze /proc/self/fd/8
				fi
			} 8<"$mount"
		fi
		sleep "$2"
	done
}

# The same without an end. Who waits for a frozen file system cannot be killed, so it is let go as soon as the supervisor is dead, who writes
# nothing there: by a power cut, which has stopped the disk before, or since the lab is taken down.
hang() {
	mount=$(own_mount)
	{
		freeze_own || return
		echo hangs
		exec >/dev/null 2>&1
		while [ -e "$dir/slow" ] && [ -d "$mount" ]; do sleep 0.05; done
		fsfreeze --unfreeze /proc/self/fd/8
	} 8<"$mount"
}

# How the BMC behaves. The lab's own hand at the switch (QUORATE_LAB_SWITCH) is always obeyed.
mode() {
	[ -z "${QUORATE_LAB_SWITCH:-}" ] || { echo honest; return; }
	cat "$dir/bmc/mode" 2>/dev/null || echo honest
}

get() {
	case $1 in
	power)
		if [ "$(mode)" = liar ] && [ -e "$dir/bmc/claimed" ]; then
			echo "power:$(cat "$dir/bmc/claimed")"
		elif powered; then echo power:1; else echo power:0; fi ;;
	boot) echo boot:none ;;
	*) echo "$1:0" ;;
	esac
}

shut_down() { [ -s "$dir/init.pid" ] && kill -RTMIN+4 "$(cat "$dir/init.pid")"; }

change() {
	case $(mode) in
	liar) [ "$1" = power ] && echo "$2" >"$dir/bmc/claimed"; return 0 ;;
	stuck) return 0 ;;
	broken) return 1 ;;
	slow) sleep 3 ;;
	sluggish)
		if [ "$1-$2" = power-0 ]; then
			{ sleep 10; QUORATE_LAB_SWITCH=late "$self" "$host" set power 0; } 9>&- >/dev/null 2>&1 &
			return 0
		fi ;;
	late)
		# By itself, like the lab's own hand: whoever asked has heard "no" by then.
		{ sleep 2; QUORATE_LAB_SWITCH=late "$self" "$host" set "$1" "$2"; } 9>&- >/dev/null 2>&1 &
		return 1 ;;
	esac
	case $1-$2 in
	power-1) on ;;
	power-0) off ;;
	reset-*) off && on ;;
	shutdown-*) shut_down ;;
	*) return 0 ;;
	esac
}

[ ! -e "$lab/vm-boot" ] || . "$lab/vm-boot"

case $what in
boot) echo "lab: power on"; stay_silent; boot ;;
live) live ;;
slow)
	trap "" HUP INT TERM
	trap 'rm -f "$dir/slow.there"' EXIT
	slow "$@" ;;
hang)
	# Whoever asked may be gone before he is told.
	trap "" HUP INT TERM PIPE
	trap 'rm -f "$dir/slow.there"' EXIT
	exec 2>&1
	hang ;;
break) stop_disks "$DISK" ;;
get) log "get $*"; for key; do get "$key"; done ;;
check) ;;
set)
	log "set $* (${QUORATE_LAB_SWITCH:-bmc}, $(mode))"
	# Whoever switches a host on by hand waits for it.
	[ -z "${QUORATE_LAB_SWITCH:-}" ] || [ "$*" = "power 0" ] || ! grep -qsxF "$host" "$lab/slow-boots" || rm -f "$lab/slow-boots"
	exec 9>"$dir/power.lock"
	flock 9
	while [ $# -ge 2 ]; do
		change "$1" "$2" || exit 1
		shift 2
	done
	log "done" ;;
*) echo "host-power: unknown operation $what" >&2; exit 2 ;;
esac
