//! What if: events in an operator's words, applied to configuration and status on paper.

mod failure;

pub(crate) use failure::fail;

use crate::Options;
use crate::decision::Situation;
use crate::resolve::{Catalog, NodeKind, resolve};
use crate::source::{Source, constraint_id, without};
use quorate_model::cib::{AttributeSet, Cib, Pair, SetKind};
use quorate_model::diag::nearest;
use quorate_model::status::NodeState;

/// Something that may happen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// A node changes.
    Node(String, NodeChange),
    /// An operation of a resource fails, on a node or wherever it runs.
    Fails {
        /// The resource (primitive).
        resource: String,
        /// `monitor`, `start`, `stop`, `promote`, `demote`.
        operation: String,
        /// Where; else wherever it is active.
        node: Option<String>,
    },
    /// Quorum is there or not.
    Quorum(bool),
    /// A ticket is granted or revoked.
    Ticket(String, bool),
    /// A node attribute is set.
    Attribute {
        /// The node.
        node: String,
        /// The attribute.
        name: String,
        /// Its value.
        value: String,
    },
    /// A constraint is removed.
    Without(String),
    /// A cluster option is set.
    Property(String, String),
}

/// How a node changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeChange {
    /// It is lost without a word.
    Down,
    /// It is back, freshly booted.
    Up,
    /// It is put in standby, or not.
    Standby(bool),
    /// It is put in maintenance, or not.
    Maintenance(bool),
}

/// Why an event makes no sense.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{what}")]
pub struct EventError {
    /// What is wrong.
    pub what: String,
    /// What would be right.
    pub help: String,
}

/// Forms of events, for help texts.
pub const FORMS: &str = "`node N down|up|standby|online|maintenance|ready`, `[monitor|start|stop|promote|demote of] R fails [on N]`, \
     `quorum lost|back`, `ticket T granted|revoked`, `attribute A=V on N`, `without CONSTRAINT`, `property A=V`";

impl Event {
    /// Reads an event.
    ///
    /// # Errors
    /// When it has none of the known forms.
    pub fn parse(text: &str) -> Result<Event, EventError> {
        let words: Vec<&str> = text.split_whitespace().collect();
        let owned = |s: &str| s.to_owned();
        let failing = |operation: &str, resource: &str, node: Option<&str>| Event::Fails {
            resource: owned(resource),
            operation: owned(operation),
            node: node.map(owned),
        };
        Ok(match words.as_slice() {
            ["node", node, change] | ["node", node, "is" | "goes" | "in" | "comes", change] => {
                let change = match *change {
                    "down" | "lost" | "dead" | "fails" | "dies" => NodeChange::Down,
                    "up" | "back" | "joins" => NodeChange::Up,
                    "standby" => NodeChange::Standby(true),
                    "online" => NodeChange::Standby(false),
                    "maintenance" => NodeChange::Maintenance(true),
                    "ready" => NodeChange::Maintenance(false),
                    _ => return Err(unknown(text)),
                };
                Event::Node(owned(node), change)
            }
            [
                operation @ ("monitor" | "start" | "stop" | "promote" | "demote"),
                "of",
                r,
                "fails",
            ] => failing(operation, r, None),
            [
                operation @ ("monitor" | "start" | "stop" | "promote" | "demote"),
                "of",
                r,
                "fails",
                "on",
                n,
            ] => failing(operation, r, Some(n)),
            [r, "fails"] => failing("monitor", r, None),
            [r, "fails", "on", n] => failing("monitor", r, Some(n)),
            ["quorum", "lost"] | ["no", "quorum"] => Event::Quorum(false),
            ["quorum", "back"] | ["quorum"] => Event::Quorum(true),
            ["ticket", t, "granted"] => Event::Ticket(owned(t), true),
            ["ticket", t, "revoked" | "lost"] => Event::Ticket(owned(t), false),
            ["attribute", pair, "on", node] => {
                let (name, value) = pair.split_once('=').ok_or_else(|| unknown(text))?;
                Event::Attribute {
                    node: owned(node),
                    name: owned(name),
                    value: owned(value),
                }
            }
            ["without", id] => Event::Without(owned(id)),
            ["property", pair] => {
                let (name, value) = pair.split_once('=').ok_or_else(|| unknown(text))?;
                Event::Property(owned(name), owned(value))
            }
            _ => return Err(unknown(text)),
        })
    }
}

fn unknown(text: &str) -> EventError {
    EventError {
        what: format!("unknown event `{text}`"),
        help: format!("the forms are {FORMS}"),
    }
}

/// Applies an event; what follows from it for quorum is [`judge_quorum`]'s to say.
///
/// # Errors
/// When the event names something that is not there, or something that is impossible now.
pub fn apply(cib: &mut Cib, event: &Event, now: i64) -> Result<(), EventError> {
    match event {
        Event::Node(node, change) => change_node(cib, node, *change),
        Event::Fails {
            resource,
            operation,
            node,
        } => {
            let catalog = resolve(&cib.configuration, now);
            let options = crate::Options {
                now,
                ..Default::default()
            };
            let before = cib.clone();
            let before = crate::decision::Situation::new(&catalog, &before, &options);
            fail(&before, cib, resource, operation, node.as_deref())
        }
        Event::Quorum(has) => {
            set_root(cib, "have-quorum", if *has { "1" } else { "0" });
            Ok(())
        }
        Event::Ticket(id, granted) => {
            cib.status.tickets.retain(|t| t.id != *id);
            cib.status.tickets.push(quorate_model::status::TicketState {
                id: id.clone(),
                granted: Some(granted.to_string()),
                last_granted: granted.then(|| now.to_string()),
                ..Default::default()
            });
            Ok(())
        }
        Event::Attribute { node, name, value } => {
            let (id, name_of_node) = known_node(cib, node)?;
            set_transient(cib, &id, &name_of_node, name, value);
            Ok(())
        }
        Event::Without(id) => {
            let changed =
                without(&cib.configuration, &Source::Constraint(id.clone())).ok_or_else(|| {
                    let ids: Vec<&str> = cib
                        .configuration
                        .constraints
                        .iter()
                        .map(constraint_id)
                        .collect();
                    missing("constraint", id, ids.into_iter())
                })?;
            cib.configuration = changed;
            Ok(())
        }
        Event::Property(name, value) => {
            set_property(cib, name, value);
            Ok(())
        }
    }
}

pub(crate) fn missing<'a>(
    what: &str,
    name: &str,
    known: impl Iterator<Item = &'a str> + Clone,
) -> EventError {
    let list: Vec<&str> = known.clone().take(20).collect();
    let help = match nearest(name, known) {
        Some(near) => format!("did you mean `{near}`?"),
        None => format!("there are: {}", list.join(", ")),
    };
    EventError {
        what: format!("there is no {what} `{name}`"),
        help,
    }
}

/// Id and name of a node as the configuration has them.
pub(crate) fn known_node(cib: &Cib, name: &str) -> Result<(String, String), EventError> {
    cib.configuration
        .nodes
        .iter()
        .find(|n| n.uname.eq_ignore_ascii_case(name))
        .map(|n| (n.id.clone(), n.uname.clone()))
        .ok_or_else(|| {
            missing(
                "node",
                name,
                cib.configuration.nodes.iter().map(|n| n.uname.as_str()),
            )
        })
}

fn change_node(cib: &mut Cib, node: &str, change: NodeChange) -> Result<(), EventError> {
    let (id, name) = known_node(cib, node)?;
    match change {
        NodeChange::Down => {
            let state = state_of(cib, &id, &name);
            state.in_cluster = Some("false".to_owned());
            state.crmd = Some("offline".to_owned());
            state.join = Some("down".to_owned());
            state.expected = Some("member".to_owned());
            let leased = state
                .extra
                .iter()
                .filter(|it| it.0 == quorate_model::lease::NODE_ATTRIBUTE);
            let leased = Vec::from_iter(leased.flat_map(|it| it.1.split_whitespace()));
            state
                .resources
                .retain(|it| !leased.contains(&it.id.split(':').next().unwrap_or_default()));
        }
        NodeChange::Up => {
            let state = state_of(cib, &id, &name);
            state.in_cluster = Some("true".to_owned());
            state.crmd = Some("online".to_owned());
            state.join = Some("member".to_owned());
            state.expected = Some("member".to_owned());
            state.transient.clear();
            state.resources.clear();
            state.has_history = true;
        }
        NodeChange::Standby(on) => set_node_attribute(cib, &name, "standby", on),
        NodeChange::Maintenance(on) => set_node_attribute(cib, &name, "maintenance", on),
    }
    Ok(())
}

fn set_node_attribute(cib: &mut Cib, name: &str, attribute: &str, on: bool) {
    for node in cib
        .configuration
        .nodes
        .iter_mut()
        .filter(|n| n.uname == name)
    {
        for set in &mut node.sets {
            set.pairs.retain(|pair| pair.name != attribute);
        }
        let set_id = format!("what-if-{name}");
        node.sets.push(one_pair(
            SetKind::Instance,
            &set_id,
            attribute,
            if on { "true" } else { "false" },
        ));
    }
    for state in cib.status.nodes.iter_mut().filter(|s| s.uname == name) {
        for set in &mut state.transient {
            set.pairs.retain(|pair| pair.name != attribute);
        }
    }
}

fn one_pair(kind: SetKind, id: &str, name: &str, value: &str) -> AttributeSet {
    AttributeSet {
        kind,
        id: id.to_owned(),
        id_ref: None,
        score: None,
        rule: None,
        pairs: vec![Pair {
            id: Some(format!("{id}-{name}")),
            id_ref: None,
            name: name.to_owned(),
            value: Some(value.to_owned()),
        }],
        extra: Vec::new(),
    }
}

pub(crate) fn set_transient(cib: &mut Cib, id: &str, node: &str, name: &str, value: &str) {
    let state = state_of(cib, id, node);
    for set in &mut state.transient {
        set.pairs.retain(|pair| pair.name != name);
    }
    state.transient.push(one_pair(
        SetKind::Instance,
        &format!("what-if-{id}"),
        name,
        value,
    ));
}

pub(crate) fn set_property(cib: &mut Cib, name: &str, value: &str) {
    for set in &mut cib.configuration.options {
        set.pairs.retain(|pair| pair.name != name);
    }
    cib.configuration
        .options
        .push(one_pair(SetKind::Cluster, "what-if", name, value));
}

pub(crate) fn set_root(cib: &mut Cib, name: &str, value: &str) {
    cib.attributes.retain(|(n, _)| n != name);
    cib.attributes.push((name.to_owned(), value.to_owned()));
}

/// The status entry of a node. A new one is online.
pub(crate) fn state_of<'c>(cib: &'c mut Cib, id: &str, name: &str) -> &'c mut NodeState {
    let nodes = &mut cib.status.nodes;
    let known = nodes.iter().position(|it| it.id == id || it.uname == name);
    let at = known.unwrap_or_else(|| {
        nodes.push(NodeState {
            id: id.to_owned(),
            uname: name.to_owned(),
            in_cluster: Some("true".to_owned()),
            crmd: Some("online".to_owned()),
            join: Some("member".to_owned()),
            expected: Some("member".to_owned()),
            ..NodeState::default()
        });
        nodes.len() - 1
    });
    &mut nodes[at]
}

/// Sets `have-quorum` by the number of voters that are up: the member nodes, and `others_up` of `others` witnesses. Of two
/// voters the survivor continues if it can fence the other one.
pub fn judge_quorum(cib: &mut Cib, now: i64, others: usize, others_up: usize) {
    let catalog = resolve(&cib.configuration, now);
    let can_fence = catalog.cluster.fencing && catalog.cluster.has_fence_device;
    count_votes(&catalog, cib, now, (others_up, others), can_fence);
}

/// The same for a resolved configuration. `witnesses` has the number that are up and their total.
pub(crate) fn count_votes(
    catalog: &Catalog,
    cib: &mut Cib,
    now: i64,
    witnesses: (usize, usize),
    can_fence: bool,
) {
    let options = Options {
        now,
        ..Options::default()
    };
    let observed = Situation::new(catalog, cib, &options).observed;
    let members = catalog
        .node_ids()
        .filter(|it| catalog.node(*it).kind == NodeKind::Member);
    let all = members.clone().count() + witnesses.1;
    let up = members
        .filter(|it| observed.node(*it).is_reachable())
        .count()
        + witnesses.0;
    let has_quorum = up * 2 > all || ((up, all) == (1, 2) && can_fence);
    set_root(cib, "have-quorum", if has_quorum { "1" } else { "0" });
}
