//! The causes of a cluster's problems, as its owner is told of them.

use quorate_core::state::{ClusterState, Presence};
use quorate_problem::{Area, Code, Fix, Folded, Problem, Role, Severity, Subject, fix};

use crate::incidents::{self, Outcome};
use crate::picture::{NodeLine, Picture};
use crate::services::{Network, Serving};

/// For this long after an operator's action, a missing server is taken for its result.
const AFTER_ACTION_MS: i64 = 20_000;
/// The key of every problem that stops a cluster's decisions.
pub const CLUSTER: &str = "cluster";

/// One problem, with what follows from it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Cause {
    /// It stays while one fault goes through several problems, as a lost host does.
    pub key: String,
    /// The problem's code.
    pub code: String,
    /// What has the problem.
    pub what: String,
    /// The facts.
    pub why: String,
    /// What to do.
    pub fix: Fix,
    /// What follows from it, one line each.
    pub consequences: Vec<String>,
    /// Their keys.
    pub consequence_keys: Vec<String>,
    /// What clients notice.
    pub effect: String,
    /// Clients cannot work, or the cluster cannot recover.
    pub is_critical: bool,
    /// No other host can see it.
    pub is_local: bool,
    /// How far an operator has asked for it.
    pub intent: Intent,
}

/// How far an operator has asked for a problem.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Intent {
    /// Not at all.
    #[default]
    None,
    /// It follows an action, and should end by itself.
    Passing,
    /// A daemon has stopped, and its host still runs. In a reboot, that lasts only seconds.
    Doubtful,
    /// It lasts as long as a standby or a maintenance.
    Lasting,
}

fn key(problem: &Problem, own: &str) -> String {
    let code = problem.code.as_str();
    match (problem.code.role(), &problem.node) {
        (Role::StopsCluster, _) => CLUSTER.to_owned(),
        (Role::Separate, _) if problem.code.area() == Area::Daemon => format!("{code} on {own}"),
        (Role::Separate, node) => format!(
            "{code} {} {}",
            problem.subject,
            node.as_deref().unwrap_or_default()
        ),
        (_, Some(node)) => format!("node {node}"),
        (_, None) if problem.code.area() == Area::Upkeep => format!("{code} {}", problem.subject),
        (_, None) => problem.subject.to_string(),
    }
}

/// One sentence for each service.
fn effect(picture: &Picture) -> String {
    if !picture.has_quorum {
        return format!(
            "{} has no quorum, and no client is known to be served.",
            picture.seen_from
        );
    }
    let services = picture
        .services
        .iter()
        .filter(|line| line.day.is_some() || line.spare_hosts.is_some());
    let sentence = |line: &crate::services::ServiceLine| match (line.state, line.spare_hosts) {
        (Serving::Served, Some(0)) => format!(
            "Clients of {} are served, but one more fault can stop it.",
            line.name
        ),
        (Serving::Served, _) => format!("Clients of {} are served.", line.name),
        (Serving::Unknown, _) => format!(
            "It is not known whether clients of {} are served.",
            line.name
        ),
        (Serving::NotServed | Serving::Stopped, _) => {
            format!("Clients of {} are NOT SERVED.", line.name)
        }
    };
    Vec::from_iter(services.map(sentence)).join(" ")
}

/// `status` has no problem for a host that is off and holds up nothing.
fn of_offline(node: &NodeLine) -> Problem {
    let fix = fix!("power it on, and run {}", Repair "systemctl start quorate" on node.name);
    Problem::new(
        Code::ReportMissing,
        Subject::Node(node.name.clone()),
        format!("it is offline: {}", node.reason),
        fix,
    )
}

/// All causes that this host can see.
pub fn all(state: &ClusterState, picture: &Picture, network: &Network<'_>) -> Vec<Cause> {
    let latest = incidents::all(state)
        .pop()
        .filter(|incident| !incident.is_failure);
    let follows_action = latest.is_some_and(|action| {
        action.outcome == Outcome::InProgress
            || picture.at_ms - action.at_ms.saturating_add_unsigned(action.took_ms)
                < AFTER_ACTION_MS
    });
    let is_set_aside = |node: &NodeLine| {
        node.modes.is_standby && !node.modes.is_standby_on_fail || node.modes.is_maintenance
    };
    let has_left = |node: &NodeLine| {
        let status = state.nodes.get(node.name.as_str());
        status.is_some_and(|status| status.presence == Presence::Left)
    };
    let is_stopped = picture
        .services
        .iter()
        .any(|line| line.state == Serving::Stopped);
    let cause = |folded: Folded<'_>| {
        let (problem, is_critical) = (folded.cause, folded.severity() == Severity::Critical);
        let node = picture
            .nodes
            .iter()
            .find(|node| problem.node.as_ref() == Some(&node.name));
        let is_symptom = problem.code.role() == Role::Symptom;
        let intent = match node {
            _ if is_symptom && is_stopped => Intent::Lasting,
            _ if is_critical || problem.code.role() == Role::Separate => Intent::None,
            Some(node) if is_set_aside(node) => Intent::Lasting,
            Some(node) if has_left(node) && network.answers(&node.name) => Intent::Doubtful,
            Some(node) if has_left(node) || node.modes.is_shutting_down => Intent::Passing,
            _ if is_symptom && picture.is_maintenance => Intent::Lasting,
            Some(node) if is_symptom && follows_action && node.is_online => Intent::Passing,
            _ => Intent::None,
        };
        Cause {
            key: key(problem, &picture.seen_from),
            code: problem.code.as_str().to_owned(),
            what: problem.subject.to_string(),
            why: crate::operation::in_words(&problem.why),
            fix: problem.fix.clone(),
            consequences: folded.consequence_lines(),
            consequence_keys: folded
                .consequences
                .iter()
                .map(|effect| key(effect, &picture.seen_from))
                .collect(),
            effect: effect(picture),
            is_critical,
            is_local: problem.code.area() == Area::Daemon
                && problem.code.role() != Role::StopsCluster,
            intent,
        }
    };
    let offline = Vec::from_iter(
        picture
            .nodes
            .iter()
            .filter(|node| !node.is_online && picture.has_quorum)
            .map(of_offline),
    );
    let mut all = Vec::from_iter(
        quorate_problem::fold(&picture.blocked)
            .into_iter()
            .chain(quorate_problem::fold(&offline))
            .map(cause),
    );
    // Of several with one key, the most severe counts, and then the first.
    all.sort_by(|one, other| (&one.key, !one.is_critical).cmp(&(&other.key, !other.is_critical)));
    all.dedup_by(|later, first| later.key == first.key);
    all
}
