#!/bin/sh
# An OCF agent that logs its calls, and does what the test has scripted for the next call of a kind.
dir=/run/logger
state=$dir/$OCF_RESOURCE_INSTANCE.role
mkdir -p $dir

if [ "$1" = meta-data ]; then
    cat <<END
<?xml version="1.0"?>
<resource-agent name="logger" version="1.0">
<version>1.1</version>
<longdesc lang="en">Logs its calls.</longdesc>
<shortdesc lang="en">Logs its calls</shortdesc>
<parameters/>
<actions>
$(for it in start stop promote demote notify meta-data validate-all; do echo "<action name=\"$it\" timeout=\"20s\"/>"; done)
<action name="monitor" timeout="20s" interval="2s"/>
</actions>
</resource-agent>
END
    exit 0
fi

# score VALUE [NODE]. The pause lets the cluster manager see the score before it sees the end of the call.
score() {
    crm_attribute --node "${2:-$(uname -n)}" --name master-db --lifetime forever --update "$1"
    sleep 1
}

case $1:${OCF_RESKEY_CRM_meta_interval:-0} in
    validate-all:*) exit 0 ;;
    monitor:0) call=probe ;;
    notify:*) call=$OCF_RESKEY_CRM_meta_notify_type-$OCF_RESKEY_CRM_meta_notify_operation ;;
    *) call=$1 ;;
esac
role=$(cat "$state" 2> /dev/null)
[ "$call:$role" != monitor:promoted ] || call=monitor-promoted
began=$(date +%s%N)

rc=
script=$dir/$OCF_RESOURCE_INSTANCE.$call
if [ -e "$script" ]; then
    text=$(cat "$script")
    rm "$script"
    eval "$text"
fi

[ -n "$rc" ] || case $1 in
    start | demote) echo started > "$state" ;;
    promote) echo promoted > "$state" ;;
    stop) rm -f "$state" ;;
    monitor) case $role in promoted) rc=8 ;; started) ;; *) rc=7 ;; esac ;;
esac

# How often a healthy instance is monitored depends on the clock.
case $1:${rc:-0}:$call in monitor:[08]:monitor*) exit "${rc:-0}" ;; esac
lists=$(env | sed -n 's/^OCF_RESKEY_CRM_meta_notify_\(.*_\(uname\|resource\)=\)/\1/p' | tr '\n' '|')
echo "$began|$(date +%s%N)|$OCF_RESOURCE_INSTANCE|$call|${rc:-0}|$lists" >> $dir/calls
exit "${rc:-0}"
