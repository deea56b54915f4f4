device=/sys/class/watchdog/watchdog0
seconds=16
# Than the device waits.
longer=20

tell() { echo "TOLD $*"; }

# A cluster of one node whose daemon has armed the device.
begin() {
    quorate init --name n1 --address 127.0.0.1:5407 >/dev/null || tell "init failed"
    settings=$(cat /etc/quorate/node.toml)
    {
        printf 'watchdog = "/dev/watchdog"\nwatchdog_s = %s\nwatchdog_counts = true\n' $seconds
        echo "$settings"
    } >/etc/quorate/node.toml
    systemctl start quorate
    tell "armed by the daemon: $(cat $device/state)"
}
