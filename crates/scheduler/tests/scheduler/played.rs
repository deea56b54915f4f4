//! Small clusters whose plans are carried out, action by action, by agents that never fail.

use crate::cluster::{Cluster, NOW, history, op, pair};
use proptest::prelude::*;
use quorate_model::cib::{Cib, Configuration};
use quorate_scheduler::plan::{Action, ActionKind, Plan};
use quorate_scheduler::{Options, schedule};
use std::collections::BTreeMap;

/// Decisions until a small cluster is at rest, where each is followed by one action.
const ROUNDS_MAX: usize = 150;

/// What a resource did last on a node.
#[derive(Debug, Clone, Copy)]
pub struct Did {
    pub operation: &'static str,
    /// Its parameters have changed since.
    pub is_outdated: bool,
}

/// By node and resource.
pub type Known = BTreeMap<(String, String), Did>;

/// Agents of promotable resources want their role only where they run.
fn cib(configuration: &Configuration, known: &Known) -> Cib {
    let mut cluster = Cluster::new();
    for node in &configuration.nodes {
        let here = known.iter().filter(|((at, _), _)| *at == node.uname);
        let (mut histories, mut scores) = (Vec::new(), String::new());
        for ((_, resource), did) in here {
            let rc = if did.operation == "monitor" { 7 } else { 0 };
            let mut result = op(resource, did.operation, 0, 1, rc);
            if did.is_outdated {
                result = result.replace(r#"op-digest="""#, r#"op-digest="outdated""#);
            }
            histories.push(history(resource, &result));
            let name = format!("master-{resource}");
            match did.operation {
                "promote" => scores += &pair(&name, "10"),
                "start" | "demote" => scores += &pair(&name, "5"),
                _ => {}
            }
        }
        let scores = format!(r#"<instance_attributes id="scores">{scores}</instance_attributes>"#);
        cluster = cluster.node(&node.uname, "", &scores, &histories);
    }
    let status = cluster.cib();
    let mut configuration = configuration.clone();
    for node in &mut configuration.nodes {
        node.id = format!("id-{}", node.uname);
    }
    Cib {
        configuration,
        ..status
    }
}

/// The plan for a cluster of which that much is known.
pub fn decide(text: &str, known: &Known) -> Plan {
    let (document, problems) = quorate_model::crm::parse(text);
    assert!(problems.is_empty(), "{text}{problems:?}");
    let options = Options {
        now: NOW,
        ..Options::default()
    };
    schedule(&cib(&document.into_configuration(), known), &options)
}

/// It makes a difference to what is known.
fn does_anything(action: &Action) -> bool {
    !matches!(action.kind, ActionKind::Pseudo | ActionKind::Notify)
}

/// Whether an action waits for none that does anything, but for those that are done.
fn is_ready(plan: &Plan, action: &Action, done: &[usize]) -> bool {
    action.inputs.iter().all(|id| {
        let at = id.0 as usize;
        let input = &plan.actions[at];
        done.contains(&at) || !does_anything(input) && is_ready(plan, input, done)
    })
}

/// The places of the actions that can be done next.
pub fn ready(plan: &Plan, done: &[usize]) -> Vec<usize> {
    let is_next = |at: &usize| {
        let action = &plan.actions[*at];
        does_anything(action) && !done.contains(at) && is_ready(plan, action, done)
    };
    (0..plan.actions.len()).filter(is_next).collect()
}

/// Does it, and gives a line that tells of it.
pub fn carry_out(action: &Action, known: &mut Known) -> String {
    let operation = match action.kind {
        ActionKind::Probe => "monitor",
        ActionKind::Start => "start",
        ActionKind::Stop => "stop",
        ActionKind::Promote => "promote",
        ActionKind::Demote => "demote",
        other => panic!("{other:?}"),
    };
    let resource = action.resource.as_ref().expect("of a resource");
    let name = resource.id.split(':').next().unwrap_or_default();
    let node = action.node.clone().expect("on a node");
    let told = format!("{operation} {name} on {node}\n");
    let did = Did {
        operation,
        is_outdated: false,
    };
    known.insert((node, name.to_owned()), did);
    told
}

/// Decides and does what can be done at once, so many actions at most, again and again. What was done, where that never ends.
pub fn come_to_rest(text: &str, at_once: usize) -> Result<Known, String> {
    let (mut known, mut told) = (Known::new(), text.to_owned());
    for round in 0..ROUNDS_MAX {
        let plan = decide(text, &known);
        let ready = ready(&plan, &[]);
        if ready.is_empty() {
            return Ok(known);
        }
        for at in ready.into_iter().take(at_once) {
            told += &format!("{round}: {}", carry_out(&plan.actions[at], &mut known));
        }
    }
    Err(told)
}

/// A mandatory order between two resources, by the primitives at their ends.
#[derive(Debug, Clone)]
pub struct Need {
    pub first: String,
    /// The first has to be promoted.
    pub is_promoted: bool,
    pub then: String,
    /// On the same node.
    pub is_there: bool,
}

/// A configuration, and what it demands.
#[derive(Debug, Clone)]
pub struct Small {
    pub text: String,
    pub needs: Vec<Need>,
}

/// Nodes, and resources of which later ones need earlier ones, defined in any order. Configurations with a promotable clone
/// have no finite or negative colocations.
pub fn small_cluster() -> impl Strategy<Value = Small> {
    cluster_with(&["100", "-20", "-inf"])
}

/// The same with every kind of colocation. One with a promoted instance counts only while an agent wants the role.
pub fn any_small_cluster() -> impl Strategy<Value = Small> {
    cluster_with(&[])
}

fn cluster_with(not_with_roles: &'static [&'static str]) -> impl Strategy<Value = Small> {
    let kind = prop::sample::select(vec!["plain", "plain", "group", "clone", "promotable"]);
    let kind = (
        kind,
        prop::sample::select(vec![
            "",
            "",
            "notify=true",
            "interleave=true",
            "ordered=true",
        ]),
    );
    let resources = prop::collection::vec(kind, 2..6).prop_map(|kinds| {
        let kinds = kinds.into_iter().enumerate();
        kinds.collect::<Vec<(usize, (&str, &str))>>()
    });
    let ties = prop::collection::vec(
        (
            any::<prop::sample::Index>(),
            any::<prop::sample::Index>(),
            prop::sample::select(vec!["order", "inf", "100", "-20", "-inf", "both", "member"]),
        ),
        0..5,
    );
    let shuffled = resources.prop_shuffle();
    (2..5_usize, shuffled, ties).prop_map(move |(nodes, resources, ties)| {
        let mut text = "property stonith-enabled=false\n".to_owned();
        for node in 1..=nodes {
            text += &format!("node n{node}\n");
        }
        for (ix, (kind, meta)) in &resources {
            text += &format!("primitive p{ix} ocf:x:D\n");
            text += &match *kind {
                "plain" => String::new(),
                "group" => format!("primitive q{ix} ocf:x:D\ngroup r{ix} p{ix} q{ix}\n"),
                "clone" => format!("clone r{ix} p{ix} meta promotable=false {meta}\n"),
                _ => format!("clone r{ix} p{ix} meta promotable=true {meta}\n"),
            };
        }
        let mut needs = Vec::new();
        let has_roles = resources.iter().any(|(_, (kind, _))| *kind == "promotable");
        let kind_of = |ix: usize| resources.iter().find(|(x, _)| *x == ix).map(|(_, k)| k.0);
        for (number, (a, b, tie)) in ties.iter().enumerate() {
            let (a, b) = (a.index(resources.len()), b.index(resources.len()));
            let (needed, other) = (a.min(b), a.max(b));
            if needed == other || has_roles && not_with_roles.contains(tie) {
                continue;
            }
            let name = |ix: usize| match kind_of(ix) {
                Some("plain") => format!("p{ix}"),
                _ => format!("r{ix}"),
            };
            let (action, role) = match kind_of(needed) {
                Some("promotable") => (":promote", ":Promoted"),
                _ => ("", ""),
            };
            let last = if kind_of(needed) == Some("group") {
                'q'
            } else {
                'p'
            };
            // Of a group, its second member alone.
            let is_member = *tie == "member" && kind_of(other) == Some("group");
            let tie = if *tie == "member" { "order" } else { tie };
            let then = format!("{}{other}", if is_member { 'q' } else { 'p' });
            let other = if is_member { then.clone() } else { name(other) };
            let need = Need {
                first: format!("{last}{needed}"),
                is_promoted: !role.is_empty(),
                then,
                is_there: tie == "both",
            };
            let needed = name(needed);
            if matches!(tie, "order" | "both") {
                needs.push(need);
                let start = if action.is_empty() { "" } else { ":start" };
                text += &format!("order o{number} Mandatory: {needed}{action} {other}{start}\n");
            }
            if tie != "order" {
                let score = if tie == "both" { "inf" } else { tie };
                text += &format!("colocation c{number} {score}: {other} {needed}{role}\n");
            }
        }
        Small { text, needs }
    })
}
