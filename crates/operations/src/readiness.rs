//! Whether a node may be taken down on purpose: by `reboot`, `standby`, a drill or `fence check --reset`. It has no I/O.

use std::fmt;

use quorate_client::configure::{Current, Impact};
use quorate_client::error::{Error, ErrorCode, Exit};
use quorate_core::api::admin::LocalView;
use quorate_core::base::ids::NodeName;
use quorate_core::state::facts::{self, Quorum};
use quorate_core::state::{ClusterState, devices};
use quorate_galera::Phase;
use quorate_model::crm::MASK;
use quorate_model::services::replicas::Objection;
use quorate_problem::Problem;
use quorate_scheduler::plan::{Action, ActionKind};
use quorate_status::picture::{NodeState, Picture};
use quorate_status::services::{Reports, votes};

type Verdict = Result<(), Obstacle>;

/// Why a node may not be taken down now.
#[derive(Debug, Clone, PartialEq)]
#[allow(missing_docs)]
pub enum Obstacle {
    Maintenance,
    NoQuorum,
    /// Nothing could fail over to it. An online one does not vote yet.
    Unavailable {
        node: String,
        state: NodeState,
    },
    Problem(Box<Problem>),
    Failed {
        resource: String,
        node: String,
    },
    /// An action runs or is due.
    Busy {
        action: String,
    },
    NotAnswering {
        resource: String,
        node: String,
    },
    NotSynced {
        node: String,
    },
    /// The service needs the node's copy. Without one, the cluster needs its vote.
    Needed {
        service: Option<String>,
        objection: Objection,
    },
    /// No other node can run them.
    NoSubstitute {
        resources: Vec<String>,
    },
}

impl fmt::Display for Obstacle {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&match self {
            Self::Maintenance => {
                "the cluster is in maintenance: nothing would be fenced, started or stopped"
                    .to_owned()
            }
            Self::NoQuorum => "the cluster has no quorum".to_owned(),
            Self::Unavailable { node, state } => {
                let state = match state {
                    NodeState::Online => "still catching up and does not vote yet",
                    NodeState::Standby => "in standby",
                    NodeState::Maintenance => "in maintenance",
                    NodeState::Pending => "joining",
                    other => &other.to_string(),
                };
                format!("{node} is {state}, so nothing could fail over to it")
            }
            Self::Problem(problem) => problem.to_string(),
            Self::Failed { resource, node } => format!("{resource} has failed on {node}"),
            Self::Busy { action } => format!("an action is pending: {action}"),
            Self::NotAnswering { resource, node } => {
                format!("{resource} does not answer on {node} yet")
            }
            Self::NotSynced { node } => format!("the Galera server on {node} is not synced"),
            Self::Needed { service, objection } => format!(
                "{} {objection}",
                service.as_deref().unwrap_or("the cluster")
            ),
            Self::NoSubstitute { resources } => {
                format!("no other node can run {}", resources.join(", "))
            }
        })
    }
}

impl Obstacle {
    /// What the operator can do about it.
    pub fn help(&self) -> String {
        const WAIT: &str = "wait for it to finish: quorate status --watch";
        match self {
            Self::Maintenance => "run `quorate maintenance off` first".to_owned(),
            Self::NoQuorum => "`quorate status` shows the next step".to_owned(),
            Self::Unavailable { node, state } => match state {
                NodeState::Online | NodeState::Pending => WAIT.to_owned(),
                NodeState::Standby => format!("run `quorate online {node}`"),
                NodeState::Maintenance => format!("run `quorate maintenance off {node}`"),
                _ => format!("start the node; if it is permanently gone, run `quorate remove {node}`"),
            },
            Self::Problem(problem) => problem.fix.text.clone(),
            Self::Failed { resource, .. } => format!("find the cause with `quorate explain {resource}`, fix it, then run `quorate cleanup {resource}`"),
            Self::Busy { .. } | Self::NotAnswering { .. } | Self::NotSynced { .. } => WAIT.to_owned(),
            Self::Needed { service: Some(_), .. } => "start its other members first; `quorate up` removes one that is gone".to_owned(),
            Self::Needed { .. } => "start the other voting nodes; two servers need a witness (`quorate join --witness`), or a fence device each".to_owned(),
            Self::NoSubstitute { .. } => "let another node run it, or stop it first with `quorate stop`".to_owned(),
        }
    }

    pub(crate) fn against_fault(self) -> Error {
        let reason = format!("refusing to inject a fault: {self}");
        Error::new(ErrorCode::DrillImpossible, reason, self.help()).exit(Exit::Attention)
    }
}

/// Fails unless the cluster and all its services are complete, and can do without the node.
pub fn may_stop(current: &Current, node: &NodeName) -> Verdict {
    let picture = Picture::new(&current.state, &current.local);
    has_all_services(current, &picture)?;
    for (service, replicas) in &picture.replicas {
        if let Some(objection) = replicas.objection(&[&node.0]) {
            let service = Some(service.clone());
            return Err(Obstacle::Needed { service, objection });
        }
    }
    keeps_quorum(&current.state, &picture, &node.0)?;
    let (_, obstacle) = standby_effect(current, node);
    obstacle.map_or(Ok(()), Err)
}

/// Fails while the cluster has a problem or work to do, because a resource might then have nowhere to go.
pub(crate) fn is_healthy(state: &ClusterState, local: &LocalView, picture: &Picture) -> Verdict {
    if picture.is_maintenance {
        return Err(Obstacle::Maintenance);
    }
    let mut nodes = picture.nodes.iter();
    if let Some(line) = nodes.find(|line| line.state != NodeState::Online || line.is_learner) {
        let (node, state) = (line.name.clone(), line.state);
        return Err(Obstacle::Unavailable { node, state });
    }
    if let Some(problem) = picture.main_problem() {
        return Err(Obstacle::Problem(Box::new(problem.clone())));
    }
    for instance in picture.resources.iter().flat_map(|line| &line.active) {
        let (resource, node) = (instance.id.clone(), instance.node.clone());
        if instance.is_failed {
            return Err(Obstacle::Failed { resource, node });
        }
        if let Some(pending) = &instance.pending {
            let action = format!("{resource} is {pending} on {node}");
            return Err(Obstacle::Busy { action });
        }
    }
    if !picture.has_quorum {
        return Err(Obstacle::NoQuorum);
    }
    left_to_do(state, local).map_or(Ok(()), |action| Err(Obstacle::Busy { action }))
}

/// Also fails until each started instance answers its probe, and each Galera server is synced.
pub(crate) fn has_all_services(current: &Current, picture: &Picture) -> Verdict {
    is_healthy(&current.state, &current.local, picture)?;
    let reports = Reports::of(&current.state, &current.local);
    for (host, received) in &reports.all {
        for service in &received.report.services {
            let mut holders = current.state.holders_of(&service.resource);
            let is_started = service.is_hosted && holders.any(|(node, _)| node.0 == *host);
            if is_started && !reports.answering(&service.name).contains(host) {
                let (resource, node) = (service.resource.clone(), (*host).to_owned());
                return Err(Obstacle::NotAnswering { resource, node });
            }
        }
    }
    let settled = [Phase::Synced, Phase::Arbitrating, Phase::Stopped];
    let mut members = picture.galera.iter().flat_map(|galera| &galera.members);
    let node = members
        .find(|member| !settled.contains(&member.state))
        .map(|member| member.node.clone());
    node.map_or(Ok(()), |node| Err(Obstacle::NotSynced { node }))
}

pub(crate) fn keeps_quorum(state: &ClusterState, picture: &Picture, node: &str) -> Verdict {
    match votes(state, picture).objection(&[node]) {
        Some(objection) => Err(Obstacle::Needed {
            service: None,
            objection,
        }),
        None => Ok(()),
    }
}

/// What standby would do, as lines for the operator, and what would then be left without a node or its majority.
pub fn standby_effect(current: &Current, node: &NodeName) -> (String, Option<Obstacle>) {
    let mut state = current.state.clone();
    if let Some(status) = state.nodes.get_mut(node) {
        status.permanent.insert("standby".into(), "on".into());
    }
    let mut impact = Impact::after(current, state);
    let (mut text, mut resources) = (impact.text(), impact.ended);
    // In a pair, standby always stops the device that fences the other server.
    let devices = devices::all(&current.state.configuration);
    resources.retain(|name| devices.iter().all(|device| device.id != *name));
    if !resources.is_empty() {
        let names = resources.join(", ");
        text += &format!("With {node} in standby, no node can run {names}.\n");
        return (text, Some(Obstacle::NoSubstitute { resources }));
    }
    let needed = |(service, objection)| Obstacle::Needed {
        service: Some(service),
        objection,
    };
    (text, impact.objections.pop_first().map(needed))
}

/// The first start, stop, promotion or fencing that is due. A service that is about to come back is down.
pub(crate) fn left_to_do(state: &ClusterState, local: &LocalView) -> Option<String> {
    // If passwords are masked, each resource that has one would seem to need a restart.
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

#[cfg(test)]
mod tests {
    use quorate_fixtures::{bad_day, cluster};

    use super::*;

    fn refusal((state, local): &(ClusterState, LocalView)) -> String {
        let refused =
            is_healthy(state, local, &Picture::new(state, local)).map_err(Obstacle::against_fault);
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
            keeps_quorum(&state, &Picture::new(&state, &local), "n1").is_ok()
        };
        assert!(spared(&state), "two of three are a majority");
        state.members.remove(&NodeName::from("w"));
        assert!(!spared(&state), "no device");
        state.document.text += "primitive st-n1 stonith:external/ipmi params hostname=n1\n";
        assert!(spared(&state));
        state.document.text += "property stonith-enabled=false\n";
        assert!(!spared(&state), "nobody is fenced");
    }

    #[test]
    fn a_needed_vote_is_never_taken() {
        let verdict = |change: fn(&mut ClusterState)| {
            let (mut state, local) = cluster();
            state.document.text += "rsc_defaults is-managed=false\n";
            change(&mut state);
            let state = ClusterState::decode(&state.encode()).unwrap();
            let text = state.document.text.clone();
            may_stop(&Current { text, state, local }, &"n1".into())
        };
        assert_eq!(verdict(|_| {}), Ok(()));
        let without_witness = verdict(|state| {
            state.members.remove(&NodeName::from("w"));
            state.nodes.remove(&NodeName::from("w"));
            state.document.text += "property stonith-enabled=false\n";
        });
        assert!(matches!(
            without_witness,
            Err(Obstacle::Needed {
                service: None,
                objection: Objection::Majority { .. }
            })
        ));
        let with_standby = verdict(|state| {
            let other = state.nodes.get_mut(&NodeName::from("n2")).unwrap();
            other.permanent.insert("standby".into(), "on".into());
        });
        assert_eq!(
            with_standby,
            Err(Obstacle::Unavailable {
                node: "n2".into(),
                state: NodeState::Standby
            })
        );
    }
}
