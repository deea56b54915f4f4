//! Applying an entry to the replicated state: deterministic, total, without side effects.
//!
//! An entry that does not fit the state (another revision, an older term, another boot) changes nothing but
//! the index; that is decided here, by the log's order, and nowhere else.

mod hands;
mod histories;
mod losses;
mod members;
mod migrations;
mod nodes;
pub(crate) mod owed;
mod probes;
mod results;
pub(crate) mod unheard;

pub use members::apply_members;
pub(crate) use members::{is_repeated, token_problem};
pub use results::{add_score, rc_and_status, record_history};
pub(crate) use results::{is_failure, results, undegraded};

use std::collections::BTreeSet;

use crate::api::reason::{ChangeEvent, Refusal};
use crate::api::start::Genesis;
use crate::base::bounds::push_bounded;
use crate::base::ids::{Incarnation, Lineage, LogIndex, NodeName, Term, base};
use crate::base::seeded::{self, Bug};
use crate::state::entry::{AttributeChange, Entry, Intent};
use crate::state::running::ask_for_restart;
use crate::state::{
    CHANGES_MAX, ChangeRecord, ClusterState, Holder, INCIDENTS_MAX, Incident, LEDGER_MAX, Member,
    MemberRole, MoveRecord, NodeStatus, Presence, TOKENS_MAX, TransitionRecord,
};
use crate::state::{devices, leases, promises, services};
use losses::{Loss, node_lost, timeouts_end};
use members::{admit, keep, retire};
use nodes::{Joined, device_is_back, devices_changed, fencing, node_expired, node_left, node_up};
pub(crate) use nodes::{failing, make_room};

/// What an entry changed, for those who wait for it.
#[derive(Debug, Clone, PartialEq)]
pub enum Change {
    /// The configuration or the moves.
    Configuration,
    /// Members came, went or changed their part.
    Members,
    /// A node's presence.
    Node(NodeName),
    /// These intents stand.
    Intents(Vec<String>),
    /// Intents of an older term: they do not stand.
    IntentsVoid(Vec<String>),
    /// Results of a node's session are in, up to this report.
    Results(NodeName, Incarnation, u64),
    /// An attribute, a ticket, the history.
    Status,
    /// A fencing ended.
    Fencing(NodeName),
    /// Bookkeeping: nothing to be decided anew.
    Record,
    /// The entry did not fit and changed nothing: why.
    Void(Refusal),
}

/// Applies one entry's bytes. `term` is the entry's own.
pub fn apply(state: &mut ClusterState, index: LogIndex, term: Term, bytes: &[u8]) -> Vec<Change> {
    if index <= state.applied {
        return Vec::new();
    }
    state.applied = index;
    let plain = state.level.read(bytes);
    if plain.len() < bytes.len() {
        state.rehearsed += 1;
    }
    match Entry::decode(plain) {
        Ok(entry) => {
            let changes = apply_entry(state, index, term, entry);
            if changes
                .iter()
                .any(|it| matches!(it, Change::Configuration | Change::Node(_)))
            {
                leases::set_terms(state);
            }
            changes
        }
        Err(error) => {
            state.broken = Some(format!("log entry {index} cannot be decoded: {error}"));
            vec![Change::Record]
        }
    }
}

fn apply_entry(state: &mut ClusterState, index: LogIndex, term: Term, entry: Entry) -> Vec<Change> {
    match entry {
        Entry::Configure {
            text,
            based_on,
            who,
            wall_ms,
        } => configure(state, index, text, based_on, who, wall_ms),
        Entry::NodeUp {
            node,
            incarnation,
            watchdog_ms,
            wall_ms,
            detection_ms,
        } => {
            let joined = Joined {
                incarnation,
                watchdog_ms,
                wall_ms,
                detection_ms,
            };
            node_up(state, node, &joined)
        }
        Entry::NodeLost {
            node,
            incarnation,
            reason,
            wall_ms,
            is_doubted,
            applied,
            staying,
        } => {
            let loss = Loss {
                reason,
                wall_ms,
                is_doubted,
                applied,
                staying,
            };
            node_lost(state, node, incarnation, loss)
        }
        Entry::NodeLeft {
            node,
            incarnation,
            wall_ms,
        } => node_left(state, node, incarnation, wall_ms),
        Entry::NodeExpired {
            node,
            boot,
            wall_ms,
        } => node_expired(state, node, boot, wall_ms),
        Entry::Fencing(record) => fencing(state, record),
        Entry::Intents { term: of, intents } => intents_stand(state, index, term, of, intents),
        Entry::Results {
            node,
            incarnation,
            reports,
        } => {
            if state.node(&node).is_some_and(NodeStatus::is_released) {
                leases::restore(state, &node);
            }
            let changes = results(state, node.clone(), incarnation, reports);
            leases::update_revoked(state, &node);
            changes
        }
        Entry::Guarded { node, terms, error } => {
            leases::guarded(state, &node, terms, error);
            vec![Change::Record]
        }
        Entry::LeaseEnded {
            node,
            lost_at,
            voters,
            wall_ms,
        } => match leases::end(state, &node, lost_at, &voters, wall_ms) {
            true => vec![Change::Node(node)],
            false => void(Refusal::Stale),
        },
        Entry::Attributes {
            changes,
            who,
            what,
            wall_ms,
        } => {
            let mut matters = !what.is_empty();
            let rests = changes.iter().filter(|change| change.name == "maintenance");
            let resting: Vec<NodeName> = rests.map(|change| change.node.clone()).collect();
            let may_end_rest = !resting.is_empty();
            let to_hands = may_end_rest.then(|| hands::LeftToHands::of(state));
            let is_report = |change: &AttributeChange| devices::reported::is_report(&change.name);
            let guarded = changes
                .iter()
                .any(is_report)
                .then(|| unheard::guarded(state));
            for change in changes {
                let ends_rest = change.name == "maintenance"
                    && !change
                        .value
                        .as_deref()
                        .is_some_and(crate::state::document::is_true);
                let is_news = attribute(state, change);
                matters |= is_news;
                if is_news && ends_rest {
                    unheard::maintenance_ended(state);
                }
            }
            if let Some(to_hands) = to_hands {
                to_hands.look_at_what_is_back(state);
                promises::loosen(state, |node| resting.contains(node));
                leases::set_terms(state);
            }
            unheard::note_undeviced(state, index, &guarded.unwrap_or_default());
            note(state, who, what, wall_ms);
            vec![if matters {
                Change::Status
            } else {
                Change::Record
            }]
        }
        Entry::Forget { what, who, wall_ms } => forget(state, index, &what, who, wall_ms),
        Entry::Moves {
            changes,
            who,
            wall_ms,
        } => {
            for (id, change) in changes {
                let what = match change {
                    Some(record) => {
                        let what = moved(&record).stored();
                        state.moves.insert(id, record);
                        what
                    }
                    None => {
                        let before = state.moves.remove(&id);
                        before.map_or(id, |record| cleared(record).stored())
                    }
                };
                note(state, who.clone(), what, wall_ms);
            }
            vec![Change::Configuration]
        }
        Entry::Ticket {
            ticket,
            is_granted,
            who,
            wall_ms,
        } => {
            let record = state.tickets.entry(ticket.clone()).or_default();
            record.granted = is_granted;
            if is_granted {
                record.last_granted = Some(wall_ms / 1_000);
                unheard::granted(state, index, &ticket);
            }
            let event = match is_granted {
                true => ChangeEvent::TicketGranted { ticket },
                false => ChangeEvent::TicketRevoked { ticket },
            };
            note(state, who, event.stored(), wall_ms);
            vec![Change::Status]
        }
        Entry::Token {
            hash,
            expires_wall_ms,
            wall_ms,
        } => {
            state.tokens.retain(|_, end| *end > wall_ms);
            if state.tokens.len() >= TOKENS_MAX {
                return void(Refusal::TooManyTokens);
            }
            state.tokens.insert(hash, expires_wall_ms);
            vec![Change::Record]
        }
        Entry::Admit {
            node,
            token_hash,
            wall_ms,
        } => admit(state, &node, &token_hash, wall_ms),
        Entry::Notified(told) => {
            for notice in told {
                owed::heard(state, notice);
            }
            vec![Change::Record]
        }
        Entry::Retire { node } => retire(state, index, &node),
        Entry::Keep { node, retired_at } => keep(state, &node, retired_at),
        Entry::Rights {
            operator,
            is_revoked,
            who,
            wall_ms,
        } => {
            let event = if is_revoked {
                state.revoked.insert(operator.clone());
                ChangeEvent::Revoked { operator }
            } else {
                state.revoked.remove(&operator);
                ChangeEvent::Restored { operator }
            };
            note(state, who, event.stored(), wall_ms);
            vec![Change::Record]
        }
        Entry::Promise { node, offer } => {
            promises::accept(state, &node, offer);
            vec![Change::Record]
        }
        Entry::Record {
            node,
            record,
            wall_ms,
        } => {
            services::apply(state, &node, *record, wall_ms);
            vec![Change::Record]
        }
        Entry::Transition(record) => transition(state, record),
        Entry::Incident(incident) => note_incident(state, incident),
        Entry::Restart { what, who, wall_ms } => {
            ask_for_restart(state, &what, &who);
            let places = places(&what);
            note(
                state,
                who,
                ChangeEvent::Restart { places }.stored(),
                wall_ms,
            );
            vec![Change::Status]
        }
    }
}

fn moved(record: &MoveRecord) -> ChangeEvent {
    let (resource, node) = (record.resource.clone(), record.node.clone());
    match record.score.starts_with('-') {
        true => ChangeEvent::Banned { resource, node },
        false => ChangeEvent::Moved { resource, node },
    }
}

fn cleared(record: MoveRecord) -> ChangeEvent {
    let (resource, node) = (record.resource, record.node);
    match record.score.starts_with('-') {
        true => ChangeEvent::BanCleared { resource, node },
        false => ChangeEvent::MoveCleared { resource, node },
    }
}

/// Resources with their nodes, in words. The text is part of the replicated state and must not change.
fn places(what: &[(NodeName, String)]) -> String {
    let places = what
        .iter()
        .map(|(node, resource)| format!("{resource} on {node}"));
    places.collect::<Vec<_>>().join(", ")
}

fn void(why: Refusal) -> Vec<Change> {
    vec![Change::Void(why)]
}

/// The state a cluster begins with; every founder derives the same.
#[must_use]
pub fn genesis(cluster: &str, lineage: Lineage, genesis: &Genesis) -> ClusterState {
    let mut state = ClusterState {
        cluster: cluster.to_owned(),
        lineage,
        ..ClusterState::default()
    };
    state.document.text.clone_from(&genesis.configuration);
    state.document.revision = 1;
    state.document.who = "init".to_owned();
    state.configuration = crate::state::document::derive(&state.document.text);
    state.next_transition = 1;
    for founder in &genesis.founders {
        let mut member = Member::new(founder);
        if !founder.is_remote {
            member.role = MemberRole::Voter;
        }
        state.members.insert(founder.name.clone(), member);
        state.nodes.entry(founder.name.clone()).or_default();
    }
    state
}

fn note(state: &mut ClusterState, who: String, what: String, wall_ms: i64) {
    if !what.is_empty() {
        let record = ChangeRecord {
            code: None,
            who,
            what,
            wall_ms,
            index: state.applied,
        };
        push_bounded(&mut state.changes, CHANGES_MAX, record);
    }
}

fn configure(
    state: &mut ClusterState,
    index: LogIndex,
    text: String,
    based_on: u64,
    who: String,
    wall_ms: i64,
) -> Vec<Change> {
    if based_on != state.document.revision {
        return void(Refusal::Stale);
    }
    let was_resting = crate::state::facts::is_in_maintenance(state);
    let was_fenced = crate::state::facts::is_fencing_enabled(state);
    let failing = failing(state);
    let guarded = unheard::guarded(state);
    let to_hands = hands::LeftToHands::of(state);
    let before = std::mem::replace(
        &mut state.configuration,
        crate::state::document::derive(&text),
    );
    probes::name_orphans(state, &before);
    unheard::ended(state, index, &before, was_fenced);
    unheard::note_undeviced(state, index, &guarded);
    timeouts_end(state, before, wall_ms);
    promises::loosen(state, |_| true);
    if was_resting && !crate::state::facts::is_in_maintenance(state) {
        // Hands have been at work meanwhile.
        probes::after_maintenance(state, nodes::online(state));
        unheard::maintenance_ended(state);
    } else {
        to_hands.look_at_what_is_back(state);
    }
    state.document.text = text;
    state.document.revision += 1;
    state.document.who.clone_from(&who);
    state.document.wall_ms = wall_ms;
    let what = ChangeEvent::Configured {
        revision: state.document.revision,
    }
    .stored();
    note(state, who, what, wall_ms);
    let mut changes = vec![Change::Configuration];
    changes.extend(devices_changed(state, failing));
    changes
}

fn intents_stand(
    state: &mut ClusterState,
    index: LogIndex,
    term: Term,
    of: Term,
    intents: Vec<Intent>,
) -> Vec<Change> {
    let mut stand = Vec::new();
    let mut void = Vec::new();
    for intent in intents {
        // Never two owners: decided here, by the log's order, whatever the leader believed.
        let is_online = state.node(&intent.node).is_some_and(|node| {
            node.presence == Presence::Online
                && node.incarnation.boot == intent.boot
                && node.retired_at.is_none()
        });
        let is_held = intent.is_exclusive
            && state
                .holders_of(&intent.resource)
                .any(|(node, _)| *node != intent.node && Some(node) != intent.source.as_ref())
            && !seeded::has(Bug::StartBeforeStop)
            && !seeded::has(Bug::FencingNotAwaited)
            && !seeded::has(Bug::LostIsGone);
        if of != term || !is_online || is_held || migrations::may_have_arrived(state, &intent) {
            void.push(intent.action);
            continue;
        }
        let brought = migrations::brings(state, &intent);
        migrations::monitors_end(state, &intent);
        let nodes = state.holders.entry(intent.resource).or_default();
        nodes.insert(
            intent.node,
            Holder {
                boot: intent.boot,
                action: intent.action.clone(),
                term,
                index,
                is_open: true,
                source: intent.source.map(Box::new),
                brought,
                is_source_done: intent.is_source_done,
                may_be_promoted: intent.may_be_promoted,
            },
        );
        stand.push(intent.action);
    }
    let mut changes = Vec::new();
    if !stand.is_empty() {
        changes.push(Change::Intents(stand));
    }
    if !void.is_empty() {
        changes.push(Change::IntentsVoid(void));
    }
    changes
}

/// Applies a change; whether a decision can depend on it.
pub(super) fn attribute(state: &mut ClusterState, change: AttributeChange) -> bool {
    let matters = !change.is_private && may_matter(state, &change.name);
    let Some(status) = state.nodes.get_mut(&change.node) else {
        return false;
    };
    if change.is_permanent || change.is_private {
        status.retain_sections(|it| {
            it.is_durable() != change.is_permanent || it.attribute() != change.name
        });
    }
    let map = match (change.is_permanent, change.is_private) {
        (true, _) => &mut status.permanent,
        (_, true) => &mut status.private,
        _ => &mut status.transient,
    };
    let (before, is_forgiven) = match change.value.clone() {
        Some(value) => (map.insert(change.name, value), false),
        None => {
            let before = map.remove(&change.name);
            (before, results::forgive(status, &change.name))
        }
    };
    matters && (before != change.value || is_forgiven)
}

/// Names that the scheduler or the controller reads, and any that the configuration speaks of (in a rule, say).
/// Agents keep notes in attributes; a note that nobody reads must not void a transition.
fn may_matter(state: &ClusterState, name: &str) -> bool {
    const READ: [&str; 8] = [
        "#",
        "fail-count-",
        "last-failure-",
        "maintenance",
        "master-",
        "shutdown",
        "standby",
        "terminate",
    ];
    READ.iter().any(|begin| name.starts_with(begin))
        || name.ends_with("-score")
        || state.document.text.contains(name)
}

fn forget(
    state: &mut ClusterState,
    index: LogIndex,
    what: &[(NodeName, Option<String>)],
    who: String,
    wall_ms: i64,
) -> Vec<Change> {
    let mut changes = vec![Change::Status];
    let configured = histories::configured(state);
    for (node, resource) in what {
        if let Some(resource) = resource {
            changes.extend(device_is_back(state, resource));
        }
        unheard::cleaned(state, index, node);
        probes::after_cleanup(state, node, resource.as_deref(), &configured);
        let Some(status) = state.nodes.get_mut(node) else {
            continue;
        };
        match resource {
            None => {
                status
                    .transient
                    .retain(|name, _| !is_failure_attribute(name));
            }
            Some(resource) => {
                let belongs = |name: &str| {
                    name.strip_prefix("fail-count-")
                        .or_else(|| name.strip_prefix("last-failure-"))
                        .and_then(|rest| rest.split('#').next())
                        == Some(resource)
                };
                status.transient.retain(|name, _| !belongs(name));
            }
        }
    }
    let names: Vec<String> = what
        .iter()
        .map(|(node, resource)| match resource {
            Some(resource) => format!("{resource} on {node}"),
            None => format!("all on {node}"),
        })
        .collect();
    if !who.is_empty() {
        let places = names.join(", ");
        note(
            state,
            who,
            ChangeEvent::Cleanup { places }.stored(),
            wall_ms,
        );
    }
    changes
}

/// Fail counts and the times of the last failures.
#[must_use]
pub fn is_failure_attribute(name: &str) -> bool {
    name.starts_with("fail-count-") || name.starts_with("last-failure-")
}

/// The attributes that count the failures of a resource, or of its instance, on a node. That of its last failure is always named,
/// also when it is taken back already: the failure itself is forgotten with it, and may not have been over then.
#[must_use]
pub fn failures_of(status: &NodeStatus, resource: &str) -> BTreeSet<String> {
    let base = base(resource);
    let is_its = |name: &&String| {
        let owner = name
            .trim_start_matches("fail-count-")
            .trim_start_matches("last-failure-")
            .split('#')
            .next();
        is_failure_attribute(name) && (owner == Some(base) || owner == Some(resource))
    };
    let last = [base, resource].into_iter().filter_map(|id| {
        let operations = &status.resources.get(id)?.operations;
        let failure = operations.get(&format!("{id}_last_failure_0"))?;
        let (operation, interval) = (&failure.operation, failure.interval_ms);
        Some(format!("fail-count-{id}#{operation}_{interval}"))
    });
    let counted = status.transient.keys().filter(is_its).cloned();
    counted.chain(last).collect()
}

/// The state as it would be if a resource's failures on a node were taken back.
pub fn without_failures(state: &mut ClusterState, node: &NodeName, resource: &str) {
    let Some(status) = state.node(node) else {
        return;
    };
    for name in failures_of(status, resource) {
        attribute(state, AttributeChange::taken_back(node, name));
    }
}

fn transition(state: &mut ClusterState, record: TransitionRecord) -> Vec<Change> {
    state.next_transition = state.next_transition.max(record.number + 1);
    if let Some(known) = state
        .ledger
        .iter_mut()
        .rev()
        .find(|known| known.number == record.number)
    {
        known.end = record.end;
        known.end_wall_ms = record.end_wall_ms;
        return vec![Change::Record];
    }
    push_bounded(&mut state.ledger, LEDGER_MAX, record);
    vec![Change::Record]
}

fn note_incident(state: &mut ClusterState, incident: Incident) -> Vec<Change> {
    let is_same = |known: &&mut Incident| {
        known.what == incident.what && known.began_wall_ms == incident.began_wall_ms
    };
    if let Some(known) = state.incidents.iter_mut().rev().find(is_same) {
        known.milestones.extend(incident.milestones);
        return vec![Change::Record];
    }
    push_bounded(&mut state.incidents, INCIDENTS_MAX, incident);
    vec![Change::Record]
}
