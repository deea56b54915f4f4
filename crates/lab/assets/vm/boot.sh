# Read by host-power in a lab of virtual machines: how such a host lives from power on to power off.

boot() {
	echo $$ >"$cgroup/life/cgroup.procs"
	[ -z "$CGROUP_V1" ] || echo $$ >"$CGROUP_V1/$host/cgroup.procs"
	cd "$dir" || exit 1
	remove_cables
	for port in $PORTS; do
		ip -n "$NETNS" tuntap add "$port" mode tap && ip -n "$NETNS" link set "$port" master "${port#*-}" || exit 1
		# A cable that was pulled stays pulled over a boot.
		[ -e "pulled.$port" ] || ip -n "$NETNS" link set "$port" up
	done
	while :; do
		log "boot"
		echo "lab: boot"
		# A connection to the previous boot would hang.
		ssh -F "$lab/ssh_config" -O exit "$host" 2>/dev/null
		# As a boot loader does, from the machine's own disk.
		debugfs -R "dump $INITRD initrd" boot.img 2>/dev/null
		rm -f monitor && mkfifo monitor && exec 7<>monitor
		echo '{"execute": "qmp_capabilities"}' >&7
		# One argument a line.
		set --
		while IFS= read -r argument; do set -- "$@" "$argument"; done <qemu.arguments
		nsenter --net="/run/netns/$NETNS" qemu-system-x86_64 "$@" <&7 >events
		! grep -q '"WATCHDOG"' events || log "watchdog"
		grep -q '"guest-reset"' events || break
	done
	log "the host ended"
	remove_cables
}

# The emulator's end is the power cut. A command that waits for the machine ends with its connection.
stop_disks() { ssh -F "$lab/ssh_config" -O exit "$host" 2>/dev/null; }

shut_down() { powered && echo '{"execute": "system_powerdown"}' >"$dir/monitor"; }
