//! Whether a cluster is well enough to be broken on purpose, by a drill or by `fence check --reset`, or to reboot a node.

use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_core::api::admin::LocalView;
use quorate_core::state::devices;
use quorate_core::state::facts::{self, Quorum};
use quorate_core::state::{ClusterState, MemberRole};
use quorate_model::crm::MASK;
use quorate_scheduler::plan::{Action, ActionKind};
use quorate_status::picture::{NodeLine, NodeState, Picture};

pub(super) type Verdict = std::result::Result<(), Obstacle>;

/// Why no node may be taken down now.
pub(super) struct Obstacle {
    pub why: String,
    pub way_out: String,
}

impl Obstacle {
    pub fn new(why: &str, way_out: &str) -> Self {
        let (why, way_out) = (why.to_owned(), way_out.to_owned());
        Self { why, way_out }
    }

    fn against_fault(self) -> Error {
        let why = format!("refusing to inject a fault: {}", self.why);
        Error::new(ErrorCode::DrillImpossible, why, self.way_out).exit(Exit::Attention)
    }
}

/// Refuses while anything is not as it should be: what breaks then may have nowhere to go.
pub(super) fn must_be_well(
    state: &ClusterState,
    local: &LocalView,
    picture: &Picture,
) -> Result<()> {
    is_well(state, local, picture).map_err(Obstacle::against_fault)
}

pub(super) fn is_well(state: &ClusterState, local: &LocalView, picture: &Picture) -> Verdict {
    if picture.is_maintenance {
        return refuse(
            "the cluster is in maintenance: nothing would be fenced, started or stopped",
            "run `quorate maintenance off` first",
        );
    }
    if let Some((why, way_out)) = picture.nodes.iter().find_map(absent) {
        return refuse(&why, &way_out);
    }
    if let Some(blocked) = picture.blocked.first() {
        return refuse(
            &format!("{}: {}", blocked.what, blocked.why),
            &blocked.way_out,
        );
    }
    let active = picture.resources.iter().flat_map(|line| &line.active);
    for one in active {
        let (id, node) = (&one.id, &one.node);
        if one.is_failed {
            return refuse(
                &format!("{id} has failed on {node}"),
                &format!(
                    "find the cause with `quorate explain {id}`, fix it, then run `quorate \
                     cleanup {id}`"
                ),
            );
        }
        if let Some(pending) = &one.pending {
            return refuse(
                &format!("an action is in progress: {id} is {pending} on {node}"),
                "wait for it to finish: quorate status --watch",
            );
        }
    }
    if !picture.has_quorum {
        return refuse(
            "the cluster has no quorum",
            "`quorate status` shows the next step",
        );
    }
    if let Some(action) = left_to_do(state, local) {
        return refuse(
            &format!("an action is pending: {action}"),
            "wait for it to finish: quorate status --watch",
        );
    }
    Ok(())
}

/// The first start, stop, promotion or fencing that is due. A service that is about to come back is down.
pub(super) fn left_to_do(state: &ClusterState, local: &LocalView) -> Option<String> {
    // With masks in the place of passwords all that has one looks as if it had to be started anew.
    if state.document.text.contains(MASK) {
        return None;
    }
    let cib = facts::cib(state, Quorum::Has, local.wall_ms);
    let plan = quorate_scheduler::schedule(
        &cib,
        &quorate_status::inputs::options(local.wall_ms / 1_000),
    );
    let changes_something = |action: &&Action| {
        matches!(
            action.kind,
            ActionKind::Start
                | ActionKind::Stop
                | ActionKind::Promote
                | ActionKind::Demote
                | ActionKind::MigrateTo
                | ActionKind::Fence
        )
    };
    let action = plan.actions.iter().find(changes_something)?;
    let place = action.node.as_ref().map(|node| format!(" on {node}"));
    Some(format!("{}{}", action.key, place.unwrap_or_default()))
}

/// A node that could take nothing over, and what to do.
fn absent(node: &NodeLine) -> Option<(String, String)> {
    let name = &node.name;
    let (why, way_out) = match node.state {
        NodeState::Online if node.is_learner => (
            "is still catching up and does not vote yet".to_owned(),
            "wait until it has caught up: quorate status --watch".to_owned(),
        ),
        NodeState::Online => return None,
        NodeState::Standby => (
            "is in standby".to_owned(),
            format!("run `quorate online {name}`"),
        ),
        NodeState::Maintenance => (
            "is in maintenance".to_owned(),
            format!("run `quorate maintenance off {name}`"),
        ),
        NodeState::Pending => (
            "is joining".to_owned(),
            "wait until it is online: quorate status --watch".to_owned(),
        ),
        state => (
            format!("is {state}"),
            format!("start the node; if it is permanently gone, run `quorate remove {name}`"),
        ),
    };
    Some((
        format!("{name} {why}, so nothing could fail over to it"),
        way_out,
    ))
}

/// Refuses where the others would have no quorum without this node.
pub(super) fn must_be_spared(state: &ClusterState, picture: &Picture, node: &str) -> Result<()> {
    is_spared(state, picture, node).map_err(Obstacle::against_fault)
}

pub(super) fn is_spared(state: &ClusterState, picture: &Picture, node: &str) -> Verdict {
    let voters: Vec<&str> = state
        .members
        .iter()
        .filter(|(_, member)| member.role == MemberRole::Voter)
        .map(|(name, _)| name.0.as_str())
        .collect();
    if !voters.contains(&node) {
        return Ok(());
    }
    let answers = |name: &str| {
        picture
            .nodes
            .iter()
            .any(|known| known.name == name && known.is_online)
    };
    let left = voters
        .iter()
        .filter(|name| **name != node && answers(name))
        .count();
    if left > voters.len() / 2 {
        return Ok(());
    }
    // Of two the survivor goes on when the other one is known to be off.
    let is_fenced =
        facts::is_fencing_enabled(state) && !devices::levels(state, &node.into()).is_empty();
    if voters.len() == 2 && left == 1 && is_fenced {
        return Ok(());
    }
    refuse(
        &format!(
            "without {node} the cluster would lose quorum: {left} of {} voting nodes would remain",
            voters.len()
        ),
        match voters.len() {
            0..=2 => "add a witness (`quorate join --witness`), or a fence device for each server",
            _ => "start the other voting nodes first; `quorate status` lists them",
        },
    )
}

fn refuse(why: &str, way_out: &str) -> Verdict {
    Err(Obstacle::new(why, way_out))
}

#[cfg(test)]
mod tests {
    use quorate_core::base::ids::NodeName;
    use quorate_fixtures::{bad_day, cluster};

    use super::*;

    fn refusal((state, local): &(ClusterState, LocalView)) -> String {
        let refused = must_be_well(state, local, &Picture::new(state, local));
        refused.map_or_else(
            |error| format!("{}\n  -> {}", error.reason, error.help),
            |()| "well".to_owned(),
        )
    }

    /// Nobody would have taken over what the drill took down.
    #[test]
    fn each_reason_is_told_with_what_to_do() {
        // The fixture's histories are too sparse for a plan without actions, unless its resources are unmanaged.
        let (mut idle, local) = cluster();
        idle.document.text += "rsc_defaults is-managed=false\n";
        let idle = ClusterState::decode(&idle.encode()).unwrap();
        assert_eq!(refusal(&(idle, local)), "well");
        let mut all = Vec::new();
        let mut tell = |name: &str, change: &dyn Fn(&mut ClusterState)| {
            let (mut state, local) = cluster();
            change(&mut state);
            let state = ClusterState::decode(&state.encode()).unwrap();
            all.push(format!("{name}: {}", refusal(&(state, local))));
        };
        let set = |state: &mut ClusterState, name: &str| {
            let n2 = state.nodes.get_mut(&NodeName::from("n2")).unwrap();
            n2.permanent.insert(name.into(), "on".into());
        };
        tell("all at rest", &|state| {
            state.document.text += "property maintenance-mode=true\n";
        });
        tell("standby", &|state| set(state, "standby"));
        tell("a node at rest", &|state| set(state, "maintenance"));
        tell("standby by its line", &|state| {
            state.document.text = state
                .document
                .text
                .replace("node n2\n", "node n2 attributes standby=on\n");
        });
        let stop = |state: &mut ClusterState| {
            let n1 = state.nodes.get_mut(&NodeName::from("n1")).unwrap();
            n1.resources.remove("db-mysql-p");
            state.document.text += "property stonith-enabled=false\n";
        };
        tell("a service that is about to start", &stop);
        tell("a service that no node may run", &|state| {
            stop(state);
            state.document.text +=
                "location a db-mysql-p -inf: n1\nlocation b db-mysql-p -inf: n2\n";
        });
        all.push(format!("lost: {}", refusal(&bad_day())));
        insta::assert_snapshot!(all.join("\n"), @r"
        all at rest: refusing to inject a fault: the cluster is in maintenance: nothing would be fenced, started or stopped
          -> run `quorate maintenance off` first
        standby: refusing to inject a fault: n2 is in standby, so nothing could fail over to it
          -> run `quorate online n2`
        a node at rest: refusing to inject a fault: n2 is in maintenance, so nothing could fail over to it
          -> run `quorate maintenance off n2`
        standby by its line: refusing to inject a fault: n2 is in standby, so nothing could fail over to it
          -> run `quorate online n2`
        a service that is about to start: refusing to inject a fault: an action is pending: db-ip-p_stop_0 on n1
          -> wait for it to finish: quorate status --watch
        a service that no node may run: refusing to inject a fault: db-mysql-p: not running: no node may run it (n1: location constraint a applies; n2: location constraint b applies)
          -> quorate explain db-mysql-p
        lost: refusing to inject a fault: n1 is UNCLEAN (offline), so nothing could fail over to it
          -> start the node; if it is permanently gone, run `quorate remove n1`
        ");
    }

    #[test]
    fn of_two_servers_one_is_spared_only_where_it_can_be_fenced() {
        let (mut state, local) = cluster();
        let spared = |state: &ClusterState| {
            let state = ClusterState::decode(&state.encode()).unwrap();
            must_be_spared(&state, &Picture::new(&state, &local), "n1").is_ok()
        };
        assert!(spared(&state), "two of three are a majority");
        state.members.remove(&NodeName::from("w"));
        assert!(!spared(&state), "no device");
        state.document.text += "primitive st-n1 stonith:external/ipmi params hostname=n1\n";
        assert!(spared(&state));
        state.document.text += "property stonith-enabled=false\n";
        assert!(!spared(&state), "nobody is fenced");
    }
}
