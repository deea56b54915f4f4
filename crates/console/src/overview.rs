//! The cluster at one moment, worded for a live display.

use quorate_core::api::admin::LocalView;
use quorate_core::state::ClusterState;
use quorate_status::history::{self, Happening};
use quorate_status::picture::{Failure, NodeLine, Picture, ResourceLine};
use quorate_status::{failed, resources, text};
use serde::Serialize;

/// How many events are sent, and how many lines of each. `quorate history` has all.
const EVENTS_MAX: usize = 60;
const DETAILS_MAX: usize = 40;

/// How urgent something is. Displays also say it in words or with a symbol, never by colour alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Health {
    Idle,
    Good,
    Warning,
    Bad,
}

/// Something that an operator should know first.
#[derive(Debug, Clone, Serialize)]
pub struct Attention {
    pub health: Health,
    pub code: &'static str,
    pub what: String,
    pub why: String,
    pub fix: String,
}

#[derive(Debug, Clone, Serialize)]
pub struct Node {
    pub name: String,
    pub health: Health,
    pub state: String,
    pub remarks: String,
    pub is_standby: bool,
    pub is_maintenance: bool,
    /// The number of resource instances on it.
    pub instances: usize,
}

#[derive(Debug, Clone, Serialize)]
pub struct Resource {
    pub id: String,
    pub health: Health,
    /// How deep it is in groups and clones.
    pub depth: usize,
    /// Its agent, or `group`, `clone` or `bundle`.
    pub kind: String,
    pub state: String,
    pub remarks: String,
    /// A move or ban applies to it.
    pub is_moved: bool,
}

/// The transition that is running.
#[derive(Debug, Clone, Serialize)]
pub struct Transition {
    pub done: u64,
    pub total: u64,
    pub running: Vec<String>,
}

#[derive(Debug, Clone, Serialize)]
pub struct Overview {
    pub cluster: String,
    pub at_ms: i64,
    pub seen_from: String,
    pub leader: Option<String>,
    pub has_quorum: bool,
    pub is_maintenance: bool,
    /// The configuration's revision.
    pub revision: u64,
    pub attention: Vec<Attention>,
    pub transition: Option<Transition>,
    pub nodes: Vec<Node>,
    pub resources: Vec<Resource>,
    pub failures: Vec<Failure>,
    /// Newest first.
    pub failovers: Vec<Happening>,
    /// Newest first.
    pub events: Vec<Happening>,
}

impl Overview {
    pub fn new(state: &ClusterState, local: &LocalView) -> Self {
        let picture = Picture::new(state, local);
        let newest_first = history::all(state).into_iter().rev();
        let (failovers, mut events): (Vec<_>, Vec<_>) =
            newest_first.partition(|event| event.kind == history::Kind::Incident);
        events.truncate(EVENTS_MAX);
        for event in &mut events {
            event.about.clear();
            if event.details.len() > DETAILS_MAX {
                let more = event.details.drain(DETAILS_MAX..).count();
                event
                    .details
                    .push(format!("{more} more; see `quorate history`"));
            }
        }
        let transition = local
            .transition
            .as_ref()
            .filter(|it| !it.running.is_empty() || it.done < it.total);
        let lines = picture.resources.iter().chain(&picture.orphans);
        Self {
            attention: attention(&picture),
            transition: transition.map(|it| Transition {
                done: it.done,
                total: it.total,
                running: it.running.clone(),
            }),
            nodes: picture
                .nodes
                .iter()
                .map(|line| node(&picture, line))
                .collect(),
            resources: lines.map(|line| resource(&picture, line)).collect(),
            failovers,
            events,
            revision: state.document.revision,
            cluster: picture.cluster,
            at_ms: picture.at_ms,
            seen_from: picture.seen_from,
            leader: picture.leader,
            has_quorum: picture.has_quorum,
            is_maintenance: picture.is_maintenance,
            failures: picture.failures,
        }
    }
}

fn attention(picture: &Picture) -> Vec<Attention> {
    let mut all = Vec::new();
    let mut add = |health, code, what: &str, why: &str, fix: &str| {
        let [what, why, fix] = [what, why, fix].map(str::to_owned);
        all.push(Attention {
            health,
            code,
            what,
            why,
            fix,
        });
    };
    for blocked in &picture.blocked {
        add(
            Health::Bad,
            blocked.code,
            &blocked.what,
            &blocked.why,
            &blocked.way_out,
        );
    }
    for node in &picture.nodes {
        let what = format!("node {}", node.name);
        if picture.blocked.iter().any(|blocked| blocked.what == what) {
            continue;
        }
        if node.is_unclean {
            add(
                Health::Bad,
                node.code,
                &what,
                &node.reason,
                "its resources fail over once it is fenced",
            );
        } else if !node.is_online {
            add(
                Health::Warning,
                node.code,
                &what,
                &node.reason,
                "power it on, and run `systemctl start quorate` there",
            );
        } else if !node.links_down.is_empty() {
            add(
                Health::Warning,
                "link-down",
                &what,
                "a heartbeat link is down",
                "check its cables, switch and firewall",
            );
        }
    }
    let newest = |failure: &&Failure| {
        let mut same = picture
            .failures
            .iter()
            .rev()
            .filter(|other| other.resource == failure.resource);
        same.next().is_some_and(|last| std::ptr::eq(last, *failure))
    };
    for failure in picture.failures.iter().filter(newest) {
        let lines = failed::lines(std::slice::from_ref(failure), picture.at_ms);
        let fix = format!(
            "correct the cause, then run `quorate cleanup {}`",
            failure.resource
        );
        add(
            Health::Warning,
            "operation-failed",
            &failure.resource,
            &lines[0],
            &fix,
        );
    }
    for (applies, code, why, fix) in [
        (
            picture.is_maintenance,
            "maintenance",
            "in maintenance: nothing is recovered or fenced",
            "`quorate maintenance off`",
        ),
        (
            picture.controls.is_stopping_all,
            "stop-all-resources",
            "all resources are kept stopped",
            "`quorate property stop-all-resources=false`",
        ),
        (
            picture.is_unprotected,
            "fencing-disabled",
            "fencing is disabled, so a resource can run on two nodes",
            "add fence devices, and set `stonith-enabled=true`",
        ),
    ] {
        if applies {
            add(Health::Warning, code, "the cluster", why, fix);
        }
    }
    all.sort_by_key(|item| std::cmp::Reverse(item.health));
    all
}

fn node(picture: &Picture, line: &NodeLine) -> Node {
    let instances = picture
        .resources
        .iter()
        .flat_map(|resource| &resource.active);
    let is_limited =
        line.modes.is_standby || line.modes.is_maintenance || !line.links_down.is_empty();
    Node {
        name: line.name.clone(),
        health: match (line.is_online, is_limited) {
            (false, _) => Health::Bad,
            (true, true) => Health::Warning,
            (true, false) => Health::Good,
        },
        state: line.state.to_string(),
        // The reason for being offline is among the things that need attention.
        remarks: text::remarks(
            &NodeLine {
                reason: String::new(),
                since_ms: 0,
                ..line.clone()
            },
            picture,
        ),
        is_standby: line.modes.is_standby,
        is_maintenance: line.modes.is_maintenance,
        instances: instances.filter(|active| active.node == line.name).count(),
    }
}

fn resource(picture: &Picture, line: &ResourceLine) -> Resource {
    let is_primitive = line.kind == resources::Kind::Primitive;
    let management = line
        .active
        .first()
        .map_or(line.management, |active| active.management);
    let mut remarks = text::words(line, management);
    let moves = picture
        .moves
        .iter()
        .filter(|one| resources::is_instance(&one.resource, &line.id));
    let moves: Vec<String> = moves
        .map(|one| {
            format!(
                "{} {}",
                if one.is_ban {
                    "banned from"
                } else {
                    "moved to"
                },
                one.node
            )
        })
        .collect();
    let is_moved = !moves.is_empty();
    remarks.extend(moves);
    let states = line.active.iter().map(|active| {
        let note = match (active.is_uncertain, active.shows_as_failed()) {
            (true, _) => " (UNCLEAN)",
            (false, true) => " (FAILED)",
            (false, false) if active.is_stale => " (last known state)",
            (false, false) => "",
        };
        format!("{} on {}{note}", active.doing(), active.node)
    });
    let is_bad = line
        .active
        .iter()
        .any(|active| active.is_uncertain || active.shows_as_failed())
        || picture
            .blocked
            .iter()
            .any(|blocked| blocked.what == line.id);
    let start = format!("{}_start_0 on ", line.id);
    let starting = picture
        .running
        .iter()
        .find_map(|action| action.strip_prefix(&start));
    let is_unusual = starting.is_some()
        || !management.is_managed
        || line.active.iter().any(|active| active.pending.is_some());
    Resource {
        id: line.id.clone(),
        health: match (is_bad, is_unusual, line.active.is_empty()) {
            (true, ..) => Health::Bad,
            (_, true, _) => Health::Warning,
            (.., true) => Health::Idle,
            _ => Health::Good,
        },
        depth: line.depth,
        kind: if is_primitive {
            line.spec.clone()
        } else {
            line.kind.to_string()
        },
        state: match is_primitive && line.active.is_empty() {
            true => starting.map_or("Stopped".to_owned(), |node| format!("Starting on {node}")),
            false => Vec::from_iter(states).join(", "),
        },
        remarks: remarks.join(", "),
        is_moved,
    }
}
