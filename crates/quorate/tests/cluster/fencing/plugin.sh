#!/bin/sh
# A cluster-glue plugin that logs its calls. Like a BMC's, it controls one machine and ignores the target.
root=${QUORATE_SOCKET%/*/run/socket}
case $1 in
getinfo-xml) echo '<parameters><parameter name="machine"/><parameter name="port"/></parameters>' ;;
gethosts) cat "$root/machine-$machine" ;;
status) ;;
*) echo "plugin-$machine $1 $2" >>"$root/calls" ;;
esac
