//! Problems of quorum, of the local daemon, and of fencing.

use quorate_core::api::admin::LocalView;
use quorate_core::api::evidence::FenceOutcome;
use quorate_core::base::ids::NodeName;
use quorate_core::state::{ClusterState, MemberRole, NodeStatus, Presence, devices, facts};
use quorate_problem::{Code, Fix, Problem, Subject, fix};

/// A fencing that takes this long is shown, although it may still succeed.
const FENCING_IS_SLOW_MS: i64 = 10_000;

/// All of them, the widest first.
pub(crate) fn of_nodes(state: &ClusterState, local: &LocalView) -> Vec<Problem> {
    let mut all = Vec::from_iter(state.broken.iter().map(|error| {
        let why = format!("scheduling has stopped because a log entry cannot be applied: {error}");
        let fix =
            "upgrade the nodes that run an older version; resources keep running in the meantime";
        Problem::new(Code::LogNotApplied, Subject::Cluster, why, fix).critical_if(true)
    }));
    all.extend(no_quorum(state, local));
    for (position, (why, advice)) in local.waits.iter().enumerate() {
        let code = local.wait_codes.get(position);
        let code = code.and_then(|name| Code::named(name));
        let fix = Fix {
            text: advice.clone(),
            commands: (local.wait_commands.get(position).cloned()).unwrap_or_default(),
        };
        all.push(critical(
            code.unwrap_or(Code::NodeWaiting),
            &local.name,
            why,
            fix,
        ));
    }
    for (name, node) in &state.nodes {
        if node.presence == Presence::Online && node.unfence_failures > 0 {
            let attempts = attempts(state, name, node.unfence_failures);
            let why = format!(
                "unfencing failed {attempts}; resources that require unfencing cannot start on this node"
            );
            let fix = fix!("fix the fence device, then run {}", Repair "quorate cleanup");
            all.push(critical(Code::UnfencingFailed, &name.0, why, fix));
        }
        if let Some(error) = node.lease.as_ref().and_then(|lease| lease.error.as_ref()) {
            let why = format!(
                "it cannot enforce its lease ({error}), so its loss would wait for fencing"
            );
            let fix = fix!("check that {} works as root; install nftables if it is missing", Inspect "nft list ruleset" on name);
            all.push(critical(Code::LeaseUnguarded, &name.0, why, fix));
        }
        let mut refused = local
            .peers
            .iter()
            .filter(|peer| peer.is_stale && !peer.has_contact);
        if refused.any(|peer| peer.name == *name) {
            let why =
                "it is refused, because it runs from an old copy of its disk, such as a snapshot";
            let fix = match state.service_address(&name.0) {
                Some(_) => {
                    fix!("run {}, which offers to treat it as reinstalled", Repair "quorate up")
                }
                None => {
                    fix!("run {}, then {}, and join it again", Repair "quorate remove {name}", Repair "quorate leave --wipe" on name)
                }
            };
            all.push(Problem::new(
                Code::NodeOutdated,
                Subject::Node(name.0.clone()),
                why,
                fix,
            ));
        }
        if node.presence == Presence::Lost {
            all.extend(lost(state, local, name, node));
        }
    }
    for (name, gap) in devices::gaps(state) {
        // The record of a node's watchdog ends when the watchdog has reset it, and begins again when it rejoins.
        if state.node(name).map(|node| node.presence) != Some(Presence::Expired) {
            let code = Code::named(gap.code().as_str()).unwrap_or(Code::NoFenceDevice);
            all.push(critical(code, &name.0, gap.to_string(), gap.fix()));
        }
    }
    all
}

fn critical(code: Code, node: &str, why: impl Into<String>, fix: impl Into<Fix>) -> Problem {
    Problem::new(code, Subject::Node(node.to_owned()), why, fix).critical_if(true)
}

/// Whether a lost node's lease has ended, and it holds nothing that needs fencing.
pub(crate) fn holds_up_nothing(state: &ClusterState, name: &NodeName) -> bool {
    state.node(name).is_some_and(NodeStatus::is_released) && state.held_by(name).next().is_none()
}

fn lost(
    state: &ClusterState,
    local: &LocalView,
    name: &NodeName,
    node: &NodeStatus,
) -> Option<Problem> {
    let (lost_ms, failures) = (local.wall_ms - node.since_wall_ms, node.fence_failures);
    let held = Vec::from_iter(state.held_by(name));
    let still_held = match held.join(", ").as_str() {
        "" => String::new(),
        held => format!("; {held} may still be running there and cannot be recovered"),
    };
    let (attempts, is_released) = (
        attempts(state, name, failures),
        holds_up_nothing(state, name),
    );
    let (code, why, fix) = if let Some(wait_ms) = crate::watchdog::wait_ms(state, name) {
        // Only a leader counts the time.
        local.has_quorum.then_some(())?;
        let managed = held.into_iter().filter(|id| !node.left_alone.contains(*id));
        let lost_ms = u64::try_from(lost_ms).unwrap_or(0);
        (
            Code::WaitingForWatchdog,
            watchdog_wait(lost_ms, wait_ms, &Vec::from_iter(managed)),
            "no action is needed: the cluster continues when the wait ends".into(),
        )
    } else if !node.distrusted.is_empty() && failures > 0 {
        let devices = node.distrusted.join(", ");
        (
            Code::FencingFailed,
            format!(
                "it kept running although {devices} reported it as off, so it cannot rejoin before a reset{still_held}"
            ),
            fix!("run {}, or power it off and run {}; then check which machine the device switches",
                Repair "systemctl reboot -ff" on name, LastResort "quorate fence confirm {name}"),
        )
    } else if is_released {
        let (code, fencing) = match failures {
            0 => (Code::LeaseEnded, "not fenced".to_owned()),
            _ => (Code::FencingFailed, format!("fencing failed {attempts}")),
        };
        (
            code,
            format!("lost, and {fencing}; its lease has ended, so leased resources run without it"),
            fix!("restore its power or network, and it rejoins by itself; if it stays off, run {}", LastResort "quorate fence confirm {name}"),
        )
    } else if failures > 0 {
        (
            Code::FencingFailed,
            format!("lost, and fencing failed {attempts}{still_held}"),
            fix!("fix the fence device and run {}; or power the node off manually, verify that it is off, and run {}",
                Repair "quorate fence {name}", LastResort "quorate fence confirm {name}"),
        )
    } else if lost_ms >= FENCING_IS_SLOW_MS && !held.is_empty() && facts::is_fencing_enabled(state)
    {
        // A fence device that hangs reports nothing for a minute, and services are down meanwhile.
        (
            Code::FencingSlow,
            format!(
                "lost {} s ago, and fencing is not confirmed yet{still_held}",
                lost_ms / 1_000
            ),
            fix!("{} shows each fencing attempt; if you have verified that the node is off, run {}",
                Inspect "quorate history {name}", LastResort "quorate fence confirm {name}"),
        )
    } else {
        return None;
    };
    Some(Problem::new(code, Subject::Node(name.0.clone()), why, fix).critical_if(!is_released))
}

fn watchdog_wait(lost_ms: u64, wait_ms: u64, held: &[&str]) -> String {
    let left = match wait_ms.saturating_sub(lost_ms).div_ceil(1_000) {
        0 => "a new leader starts this wait again".to_owned(),
        left_s => format!("about {left_s} s left"),
    };
    let then = match held {
        [] => String::new(),
        held => format!("; recovery of {} follows", held.join(", ")),
    };
    let (lost_s, wait_s) = (lost_ms / 1_000, wait_ms.div_ceil(1_000));
    format!("lost {lost_s} s ago; waiting {wait_s} s for its watchdog to reset it ({left}){then}")
}

/// How often fencing or unfencing has failed, with the last error, and with the next attempt once the quick retries are used up.
fn attempts(state: &ClusterState, name: &NodeName, count: u32) -> String {
    let mut text = match count {
        1 => "once".to_owned(),
        count => format!("{count} times"),
    };
    let mut newest_first = state.fencing.iter().rev();
    text.extend(newest_first.find_map(|record| match &record.outcome {
        FenceOutcome::Failed(error) if record.target == *name => {
            Some(format!(" (last error: {error})"))
        }
        _ => None,
    }));
    let retries = devices::retries(state);
    if count > 0 && retries.are_spent(count) {
        text += &format!("; {}", retries.told(count));
    }
    text
}

fn no_quorum(state: &ClusterState, local: &LocalView) -> Option<Problem> {
    let is_silent = |name: &&str| {
        let peer = local.peers.iter().find(|peer| peer.name.0 == *name);
        *name != local.name && !peer.is_some_and(|peer| peer.has_contact)
    };
    let voters = state
        .members
        .iter()
        .filter(|(_, member)| member.role == MemberRole::Voter);
    let (silent, answering): (Vec<_>, Vec<_>) =
        voters.map(|(name, _)| name.0.as_str()).partition(is_silent);
    let (count, reachable) = (silent.len() + answering.len(), answering.len());
    // With two voters, the daemon reports what it waits for.
    if local.has_quorum || count < 3 || reachable > count / 2 {
        return None;
    }
    let silent = silent.join(", ");
    let why = format!(
        "no quorum: {reachable} of {count} voting nodes reachable (unreachable: {silent}); no resource can be started or moved"
    );
    let names = state.members.keys().map(|name| name.0.as_str());
    let lost = Vec::from_iter(names.filter(is_silent)).join(" --lost ");
    let start =
        "start the unreachable nodes or their daemons; only if they are permanently gone, run";
    let fix = match state.members.get(local.name.as_str()) {
        Some(own) if own.is_witness || own.is_remote => fix!(
            "{start} `quorate recover` on a server (if no server is left: `quorate backup` here, then `quorate init` and `quorate restore` on a new one)"
        ),
        _ => fix!("{start} {}", LastResort "quorate recover --lost {lost}" on local.name),
    };
    Some(Problem::new(Code::NoQuorum, Subject::Cluster, why, fix).critical_if(true))
}
