#!/bin/sh
# A resource agent that logs its starts. Its state ends with the node's boot.
run=${QUORATE_SOCKET%/socket}
node=${run%/run}
case $1 in
meta-data) echo '<resource-agent name="logged"><parameters><parameter name="key"/></parameters></resource-agent>' ;;
start) touch "$run/$OCF_RESOURCE_INSTANCE.state"
    echo "start ${node##*/}${OCF_RESKEY_key:+ key=$OCF_RESKEY_key}" >>"${node%/*}/calls" ;;
stop) rm -f "$run/$OCF_RESOURCE_INSTANCE.state" ;;
monitor) [ -e "$run/$OCF_RESOURCE_INSTANCE.state" ] || exit 7 ;;
esac
