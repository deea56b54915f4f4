#!/bin/sh
# A fence agent that logs its calls. The last part of its name selects its metadata.
kind=${0##*_}
if [ "$2" = metadata ]; then
    parameters='<parameter name="plug"/><parameter name="password"/>'
    case $kind in
    fabric) actions='<action name="on" automatic="1"/><action name="status"/>' ;;
    probe) actions='<action name="on"/><action name="reboot"/>' parameters= ;;
    *) actions='<action name="on"/><action name="reboot"/><action name="status"/>'
        parameters="$parameters<parameter name=\"port\"><content default=\"161\"/></parameter>" ;;
    esac
    echo "<resource-agent name=\"${0##*/}\"><parameters>$parameters</parameters>"
    echo "<actions>$actions<action name=\"off\"/><action name=\"monitor\"/></actions></resource-agent>"
    exit 0
fi
root=${QUORATE_SOCKET%/*/run/socket}
while IFS='=' read -r name value; do
    case $name in
    action) action=$value ;;
    plug) plug=$value ;;
    port) [ "$kind" = fabric ] && plug=$value ;;
    password) password=" password=$value" ;;
    esac
done
[ "$PCMK_service" = pacemaker-fenced ] || exit 1
case $action in
monitor) exit 0 ;;
status) [ -e "$root/off-$kind-$plug" ] && exit 2 || exit 0 ;;
esac
echo "$kind $action${plug:+ $plug}$password" >>"$root/calls"
[ -e "$root/fail-$kind" ] && exit 1
case $action in
off) touch "$root/off-$kind-$plug" ;;
on) rm -f "$root/off-$kind-$plug" ;;
esac
