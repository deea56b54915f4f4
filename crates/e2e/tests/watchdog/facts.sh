# What decision 0053 takes for granted of a kernel, then a daemon that dies for good.
. /guest/common.sh

# Reading the status ends it: `fed` means since the line before.
look() {
    fed=
    [ $(($(cat $device/status) & 0x8000)) = 0 ] || fed=", fed"
    tell "$1: $(cat $device/state)$fed"
}
set_time() {
    # WDIOC_SETTIMEOUT
    LC_ALL=C perl -e 'my $time = pack("i", 40); open(my $device, ">&=", 3) or die $!; ioctl($device, 0xc0045706, $time) or die $!'
}

look "not opened"
exec 3>/dev/watchdog
look "opened"
look "left alone"
printf . >&3
look "written to"
set_time
look "its time set"
sleep 1000 &
look "one more process has it"
exec 3>&-
look "closed by one of two"
kill $!
wait $! 2>/dev/null
look "closed by the last"
exec 3>/dev/watchdog
look "opened while active"
printf V >&3
exec 3>&-
look "closed after V"

mkdir -p /run/systemd/system/quorate.service.d
printf '[Service]\nRestart=no\n' >/run/systemd/system/quorate.service.d/dies-for-good.conf
begin
systemctl kill --signal=KILL --kill-who=main quorate
tell "killed for good"
exec sleep infinity
