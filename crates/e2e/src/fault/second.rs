//! What else happens while a first fault still heals: an operator's word at a bad moment, or another fault.

use std::time::{Duration, Instant};

use quorate_lab::{BmcMode, Host, LabError, Link};

use super::machine::keep_apart;
use super::services::{DATABASE, kill_database};
use super::{Done, Fault, Scene};

/// The database's group.
const GROUP: &str = "fs-ip-mysql-g";
/// How long to wait for a process that can be killed.
const PROCESS_MAX: Duration = Duration::from_secs(20);
/// How long power, a board or a switch is away the second time. It comes back by itself, as after a storm.
const AWAY: Duration = Duration::from_secs(4);

impl Scene<'_> {
    /// The server that the first fault hit.
    pub(super) fn hit(&self) -> &Host {
        match self.first {
            Fault::StandbyLoss => self.other,
            _ => self.active,
        }
    }

    /// The server that it did not.
    pub(super) fn spared(&self) -> &Host {
        match self.first {
            Fault::StandbyLoss => self.active,
            _ => self.other,
        }
    }
}

pub(super) fn move_database(on: &Scene<'_>) -> Done {
    on.cluster
        .tell(&["quorate", "move", GROUP, on.other.name()])
}

pub(super) fn clear_move(on: &Scene<'_>) -> Done {
    on.cluster.tell(&["quorate", "clear", GROUP])
}

pub(super) fn all_online(on: &Scene<'_>) -> Done {
    let mut servers = on.cluster.servers().into_iter();
    servers.try_for_each(|host| on.cluster.online(host))
}

/// The leader's, if there is one.
pub(super) fn kill_daemon(on: &Scene<'_>) -> Done {
    let (leader, live) = (on.cluster.leader(), on.cluster.live());
    let is_leader = |host: &&&Host| Some(host.name()) == leader.as_deref();
    let host = live.iter().find(is_leader).or(live.first());
    host.map_or(Ok(()), |host| on.cluster.kill_daemon(host))
}

/// Afterwards the power is back everywhere.
pub(super) fn lose_other_server(on: &Scene<'_>) -> Done {
    let all_on = || on.lab.hosts().iter().try_for_each(Host::power_on);
    for_a_while(|| on.spared().power_off(), all_on)
}

pub(super) fn lose_witness(on: &Scene<'_>) -> Done {
    on.witness(|witness| for_a_while(|| witness.power_off(), || witness.power_on()))
}

pub(super) fn partition(on: &Scene<'_>) -> Done {
    let other = on.spared();
    on.witness(|witness| for_a_while(|| keep_apart(other, witness), || reunite(other, witness)))
}

pub(super) fn silence_bmc(on: &Scene<'_>) -> Done {
    for_a_while(
        || on.hit().set_bmc_mode(BmcMode::Unreachable),
        || on.hit().set_bmc_mode(BmcMode::Honest),
    )
}

/// Something goes, and is back when its time is over: the fault lasts that long, whatever the cluster makes of it.
fn for_a_while(goes: impl FnOnce() -> Done, comes_back: impl FnOnce() -> Done) -> Done {
    goes()?;
    std::thread::sleep(AWAY);
    comes_back()
}

/// Ends `keep_apart`.
fn reunite(one: &Host, other: &Host) -> Done {
    [Link::Link1, Link::Link2].into_iter().try_for_each(|link| {
        one.plug(link)?;
        other.plug(link)
    })
}

/// As soon as there is one.
pub(super) fn kill_next_database(on: &Scene<'_>) -> Done {
    let deadline = Instant::now() + PROCESS_MAX;
    while Instant::now() < deadline {
        // It may have ended by itself, or with its host.
        let is_killed = |host: &Host| host.runs(DATABASE) && kill_database(host).is_ok();
        if on.cluster.live().into_iter().any(is_killed) {
            return Ok(());
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    Err(LabError::Client {
        what: format!(
            "found no database process to kill within {} s",
            PROCESS_MAX.as_secs()
        ),
    })
}
