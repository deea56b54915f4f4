//! Resources that the cluster cannot start, stop or recover.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use quorate_core::api::admin::LocalView;
use quorate_core::api::reason::Wait;
use quorate_core::base::ids::NodeName;
use quorate_core::base::ids::base;
use quorate_core::state::ClusterState;
use quorate_core::state::facts::{self, Quorum};
use quorate_core::state::{Presence, devices};
use quorate_problem::{Code, Fix, Problem, Subject, fix};

use crate::picture::{Failure, ResourceLine};
use crate::resources::{Kind, is_instance};

/// Adds them to the problems of the nodes. Each resource gets at most one.
pub(crate) fn add_resources(
    all: &mut Vec<Problem>,
    state: &ClusterState,
    local: &LocalView,
    resources: &[ResourceLine],
    failures: &[Failure],
) {
    // Planning takes time, so it is done only while something is blocked or down.
    let cib = LazyCell::new(|| facts::cib(state, Quorum::Has, local.wall_ms));
    let options = crate::inputs::options(local.wall_ms / 1_000);
    let plan = LazyCell::new(|| quorate_scheduler::schedule(&cib, &options));
    let is_listed =
        |all: &[Problem], id: &str| all.iter().any(|known| known.resource() == Some(id));
    for (what, why, advice) in state
        .ledger
        .back()
        .into_iter()
        .flat_map(|last| &last.blocked)
    {
        // The log has only the text of the advice. The same plan, made here, has its commands.
        let mut planned = plan.blocked.iter().map(|blocked| &blocked.way_out);
        let fix = planned.find(|fix| fix.text == *advice).cloned();
        let fix = fix.unwrap_or_else(|| Fix::from(advice.clone()));
        let subject = match state.nodes.contains_key(what.as_str()) {
            true => Subject::Node(what.clone()),
            false => Subject::Resource(what.clone()),
        };
        // The leader also reports it as a wait of its own.
        let [what, why, advice] = [what, why, advice].map(String::clone);
        let wait = Wait::Resource {
            what: what.clone(),
            why: why.clone(),
            advice,
        }
        .to_string();
        let leaders = all.extract_if(.., |known| {
            known.code == Code::ActionBlocked && known.why == wait
        });
        let code = leaders.last().map_or(Code::PlanBlocked, |wait| wait.code);
        if !is_listed(all, &what) {
            all.push(Problem::new(code, subject, why, fix).critical_if(true));
        }
    }
    let is_down = |line: &&ResourceLine| {
        line.active.is_empty() && !line.is_disabled && !is_listed(all, &line.id)
    };
    let (devices, services): (Vec<_>, Vec<_>) = resources
        .iter()
        .filter(|line| line.kind == Kind::Primitive)
        .filter(is_down)
        .partition(|line| line.is_fence_device);
    all.extend(
        devices
            .iter()
            .filter_map(|line| failed_device(state, &line.id, failures)),
    );
    // A cluster that cannot decide has that problem already.
    if !services.is_empty() && local.has_quorum && state.broken.is_none() {
        let mut unplaced = quorate_scheduler::nowhere::services(&cib, &options);
        unplaced.retain(|service| services.iter().any(|line| line.id == service.what));
        all.extend(unplaced.into_iter().map(|service| {
            let why = format!("not running: {}", service.reason.text);
            Problem::new(
                Code::NoEligibleNode,
                Subject::Resource(service.what),
                why,
                service.way_out,
            )
            .critical_if(true)
        }));
    }
    for problem in all
        .iter_mut()
        .filter(|it| it.code != Code::FenceDeviceFailed)
    {
        add_exit_reason(problem, failures);
    }
}

/// A fence device that has failed is not tried again for a quarter of an hour.
///
/// A device for one node is a problem of that node. It is no surprise while the node is away, since a BMC loses power with its host.
fn failed_device(state: &ClusterState, id: &str, failures: &[Failure]) -> Option<Problem> {
    let own = failures
        .iter()
        .filter(|failure| is_instance(&failure.resource, id));
    let last = own.clone().next_back()?;
    let error = match last.exit_reason.as_str() {
        "" => last.result.to_string(),
        reason => reason.to_owned(),
    };
    let why = format!(
        "failed on {} ({error}) and is not running on any node; fencing with this device may fail",
        nodes_of(own)
    );
    let fix = fix!("test the device with {}, fix it, then run {}", Inspect "quorate fence check", Repair "quorate cleanup {id}");
    let device = devices::of(state)
        .into_iter()
        .find(|device| device.id == id);
    let is_target = |node: &&NodeName| device.as_ref().is_some_and(|device| device.can_fence(node));
    let only_target = match Vec::from_iter(state.nodes.keys().filter(is_target))[..] {
        [node] => Some(node),
        _ => None,
    };
    let problem = Problem::new(
        Code::FenceDeviceFailed,
        Subject::Resource(id.to_owned()),
        why,
        fix,
    );
    Some(Problem {
        node: only_target.map(ToString::to_string),
        ..problem.critical_if(
            only_target.is_none_or(|node| state.nodes[node].presence == Presence::Online),
        )
    })
}

/// Begins a resource's problem with the latest reason that its agent gave. `failures` are sorted by time.
fn add_exit_reason(problem: &mut Problem, failures: &[Failure]) {
    let latest = failures.iter().rfind(|failure| {
        problem.resource().map(base) == Some(base(&failure.resource))
            && !failure.exit_reason.is_empty()
    });
    // The scheduler may have quoted it already.
    if let Some(latest) = latest.filter(|latest| !problem.why.contains(&latest.exit_reason)) {
        let (reason, operation) = (&latest.exit_reason, latest.operation());
        let alike = failures
            .iter()
            .filter(|other| other.key == latest.key && other.exit_reason == *reason);
        problem.why = format!(
            "{reason} (from {operation} on {}); {}",
            nodes_of(alike),
            problem.why
        );
    }
}

fn nodes_of<'a>(failures: impl Iterator<Item = &'a Failure>) -> String {
    let nodes = BTreeSet::from_iter(failures.map(|failure| failure.node.as_str()));
    Vec::from_iter(nodes).join(", ")
}
