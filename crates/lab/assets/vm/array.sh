# The lab's disk array: the kernel's iSCSI target, with this script as process 1. It exports one LUN for each serial number, on every portal.
# It reports each write to the first LUN, with its initiator and its result, on a serial port. No host of the cluster can reach that record.
set -eu
. /boot/lab/settings
modprobe -a virtio_net virtio_console target_core_iblock iscsi_target_mod
echo "$NETWORK" | ip -batch -
mountpoint -q /sys/kernel/config || mount -t configfs none /sys/kernel/config
mount -t tracefs none /sys/kernel/tracing

cd /sys/kernel/config/target
group=iscsi/$TARGET/tpgt_1
mkdir -p "$group"
number=0
set -- /dev/vd[c-z]
for serial in $SERIALS; do
	device=core/iblock_0/lun$number
	mkdir -p $device "$group/lun/lun_$number"
	echo "udev_path=$1" >$device/control
	echo 1 >$device/enable
	echo "$serial" >$device/wwn/vpd_unit_serial
	ln -s "$PWD/$device" "$group/lun/lun_$number/disk"
	number=$((number + 1))
	shift
done
echo 0 >"$group/attrib/authentication"
echo 0 >"$group/attrib/demo_mode_write_protect"
echo 1 >"$group/attrib/generate_node_acls"
echo 1 >"$group/attrib/cache_dynamic_acls"
for portal in $PORTALS; do mkdir "$group/np/$portal:3260"; done

# WRITE(6), (10), (12) and (16), WRITE SAME(10) and (16), UNMAP, COMPARE AND WRITE.
writes='opcode == 0x0a || opcode == 0x2a || opcode == 0xaa || opcode == 0x8a || opcode == 0x41 || opcode == 0x93 || opcode == 0x42 || opcode == 0x89'
event=/sys/kernel/tracing/events/target/target_cmd_complete
echo 8192 >/sys/kernel/tracing/buffer_size_kb
echo "unpacked_lun == 0 && ($writes)" >$event/filter
echo 1 >$event/enable
echo 1 >"$group/enable"
{
	echo ready
	exec cat /sys/kernel/tracing/trace_pipe
} >"$(echo /dev/vport*p1)"
