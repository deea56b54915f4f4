# A daemon that dies and is started again, one that is stopped in good order, one that hangs.
. /guest/common.sh

begin
tell "its time: $(cat $device/timeout) s"
systemctl kill --signal=KILL --kill-who=main quorate
sleep $longer
tell "killed and started again: $(cat $device/state), $(systemctl is-active quorate)"
systemctl stop quorate
tell "stopped in good order: $(cat $device/state)"
sleep $longer
tell "goes on"
systemctl start quorate
tell "started: $(cat $device/state)"
systemctl kill --signal=STOP quorate
tell "frozen"
exec sleep infinity
