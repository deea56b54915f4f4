# Runs early in every boot of a lab's virtual machine. `settings` has what differs between machines.
set -eu
. /boot/lab/settings
modprobe virtio_net
echo "$NETWORK" | ip -batch -
[ -e /etc/hostname ] && exit

# The first boot.
echo "$HOSTS" >/etc/hosts
echo "InitiatorName=$INITIATOR" >/etc/iscsi/initiatorname.iscsi
for portal in $PORTALS; do
	node=/etc/iscsi/nodes/$TARGET/$portal,3260,1
	mkdir -p "$node"
	printf '%s\n' "node.name = $TARGET" "node.tpgt = 1" "node.startup = automatic" "iface.transport_name = tcp" \
		"node.conn[0].address = $portal" "node.conn[0].port = 3260" >"$node/default"
done
uname -n >/etc/hostname
sync
