//! Faults of the cluster manager's daemons, their clocks and their state, and of the agents that they call.

use quorate_lab::Host;

use super::services::kill_database;
use super::{Done, LASTING, Scene};
use crate::cluster::wait_settled;

/// The agents of the demo's address and of its database.
pub(super) const ADDRESS_AGENT: &str = "IPaddr2";
const DATABASE_AGENT: &str = "mysql";

/// Seconds for which all agents hang: a monitor times out, and the stop that follows does not.
const STORAGE_AWAY_S: u32 = 45;

/// The hosts share the machine's clock; a library tells one process another time.
const WRONG_CLOCK: &str = "\
    library=/usr/lib/x86_64-linux-gnu/faketime/libfaketime.so.1; dir=/run/systemd/system/quorate.service.d
    [ -e $library ] && mkdir -p $dir || exit
    printf '[Service]\\nEnvironment=LD_PRELOAD=%s FAKETIME=+3601s\\n' $library >$dir/clock.conf
    systemctl daemon-reload && systemctl reload quorate || exit
    until grep -qs FAKETIME /proc/$(systemctl show -P MainPID quorate)/environ; do sleep 0.1; done";
/// Ends that.
const RIGHT_CLOCK: &str = "\
    rm /run/systemd/system/quorate.service.d/clock.conf
    systemctl daemon-reload && systemctl reload quorate || exit
    while grep -qs FAKETIME /proc/$(systemctl show -P MainPID quorate)/environ; do sleep 0.1; done";
/// Seconds for either.
const CLOCK_MAX_S: &str = "30";

/// Twelve deaths in some eight seconds, at uneven distances. It ends by itself, or with the host.
const CRASH_LOOP: &str = "\
    for tenths in 9 4 7 5 8 6 9 4 7 5 8 6; do
        systemctl kill --kill-whom=main --signal=KILL quorate; sleep 0.$tenths
    done >/dev/null 2>&1 &";

/// A backup of the member's state, taken while its daemon is down.
const KEEP_DISK: &str = "\
    systemctl stop quorate && cp -a /var/lib/quorate /root/earlier && systemctl start quorate";
/// It is put back later, and the daemon must say that the others refuse it for that.
const EARLIER_DISK: &str = "\
    systemctl stop quorate && rm -rf /var/lib/quorate && mv /root/earlier /var/lib/quorate || exit
    systemctl start quorate
    until quorate --json status | grep -q rejected-stale-disk; do sleep 0.1; done";
/// Seconds for that.
const REFUSAL_MAX_S: &str = "30";

pub(super) fn standby(on: &Scene<'_>) -> Done {
    on.cluster.standby(on.active)
}

/// It runs on the last host, and returns when the site is whole.
pub(super) fn reboot_by_command(on: &Scene<'_>) -> Done {
    let operator = on.host(on.lab.hosts().len() - 1);
    (on.workstation).map_or(Ok(()), |it| it.share_access(operator))?;
    let command = ["quorate", "--yes", "reboot", "--timeout", "400"];
    (operator.run(command.into_iter().chain([on.active.name()]))).map(drop)
}

pub(super) fn online(on: &Scene<'_>) -> Done {
    on.cluster.online(on.active)
}

pub(super) fn kill_leader(on: &Scene<'_>) -> Done {
    let leader = on.cluster.leader();
    let host = leader.and_then(|name| on.lab.host(&name).ok());
    on.cluster.kill_daemon(host.unwrap_or(on.active))
}

pub(super) fn crash_loop(on: &Scene<'_>) -> Done {
    on.active.shell(CRASH_LOOP).map(drop)
}

pub(super) fn freeze_daemon(on: &Scene<'_>) -> Done {
    let stop = "systemctl kill --kill-whom=main --signal=STOP quorate";
    on.active.shell(stop).map(drop)
}

pub(super) fn set_clock_ahead(on: &Scene<'_>) -> Done {
    on.active
        .run(["timeout", CLOCK_MAX_S, "sh", "-c", WRONG_CLOCK])?;
    on.reconfigure()
}

pub(super) fn set_clock_right(on: &Scene<'_>) -> Done {
    on.active
        .run(["timeout", CLOCK_MAX_S, "sh", "-c", RIGHT_CLOCK])
        .map(drop)
}

/// The witness comes back with an earlier state of its disk, and is replaced.
pub(super) fn restore_old_disk(on: &Scene<'_>) -> Done {
    on.witness(|witness| {
        witness.shell(KEEP_DISK)?;
        wait_settled(on.cluster, LASTING)?;
        on.reconfigure()?;
        witness.run(["timeout", REFUSAL_MAX_S, "sh", "-c", EARLIER_DISK])?;
        on.cluster.replace(witness)
    })
}

/// The database dies, and its agent's next start does that instead.
pub(super) fn break_start(on: &Scene<'_>, instead: &str) -> Done {
    trap(on.active, DATABASE_AGENT, "start", instead)?;
    kill_database(on.active)
}

/// The active server is put in standby, and the stop of the address does that instead.
pub(super) fn break_stop(on: &Scene<'_>, instead: &str) -> Done {
    trap(on.active, ADDRESS_AGENT, "stop", instead)?;
    standby(on)
}

/// All calls of the service's agents wait, as for a storage that answers no more, until it answers again. A boot forgets it.
pub(super) fn hang_agents(on: &Scene<'_>) -> Done {
    let mark = "/run/agents-hang";
    let agents = "/usr/lib/ocf/resource.d/heartbeat";
    // Synced, as in `trap`.
    let script = format!(
        "for agent in Filesystem {ADDRESS_AGENT} {DATABASE_AGENT}; do\n\
         grep -q {mark} {agents}/$agent || sed -i '1a while [ -e {mark} ]; do sleep 0.2; done' {agents}/$agent\n\
         done\n\
         sync; touch {mark}\n\
         (sleep {STORAGE_AWAY_S}; rm -f {mark}) >/dev/null 2>&1 &"
    );
    on.active.shell(&script).map(drop)
}

/// The next time that an agent is called with this action on the host, it does that instead. A boot forgets it.
pub(super) fn trap(host: &Host, agent: &str, action: &str, instead: &str) -> Done {
    // The call takes the mark away. Synced: after a power cut the changed agent would be an empty file, and an empty script
    // succeeds in everything.
    let agent = format!("/usr/lib/ocf/resource.d/heartbeat/{agent}");
    let mark = format!("/run/trapped-{action}-{}", instead.replace(' ', "-"));
    host.shell(&format!(
        "grep -q {mark} {agent} || \
         sed -i '1a [ \"$1\" != {action} ] || ! rm {mark} 2>/dev/null || {instead}' {agent}\n\
         sync; touch {mark}"
    ))
    .map(drop)
}
