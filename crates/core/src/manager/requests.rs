//! Requests of local clients and of nodes that do not lead: checks, proposals, answers.

mod effects;
mod forwarded;
mod histories;
mod joins;
mod maintenance;
mod moves;
mod names;
mod placement;
mod power;
mod preview;
mod rights;
mod room;
mod running;
mod standby;

pub use preview::preview;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_model::cib::SetKind;
use quorate_model::crm::mask_parameter;
use quorate_model::diag::{self, Source};

use crate::api::admin::{Access, FenceAction, Lifetime, OnErrors, Request, Response, Switch};
use crate::api::members::MemberChange;
use crate::api::reason::{ChangeEvent, Refusal};
use crate::base::bounds::TEXT_BYTES_MAX;
use crate::base::bounds::push_bounded;
use crate::base::cbor;
use crate::base::ids::{ClientId, LogIndex, Millis, NodeName, Session};
use crate::manager::outbox::{Outbox, Purpose};
use crate::manager::world::World;
use crate::state::apply::add_score;
use crate::state::dampening;
use crate::state::entry::{AttributeChange, Entry};
use crate::state::facts;
use crate::state::running::known;
use crate::state::services::RECORD_BYTES_MAX;
use histories::{cleanup, reprobe};
use maintenance::maintenance;
use moves::{MoveKind, clear, moves};
use power::{confirm, fence, removable};
use rights::rights;
use running::{restart, run};

/// Requests that wait for their answer.
const WAITING_MAX: usize = 1_024;

/// Who gets the answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    /// A local client.
    Client(ClientId),
    /// Another node, under its own number.
    Node(NodeName, u64),
}

/// The requests under way.
#[derive(Debug, Default)]
pub struct Requests {
    next: u64,
    waiting: BTreeMap<u64, Origin>,
    /// Clients that watch.
    pub watchers: BTreeSet<ClientId>,
    /// Configurations under way: what a conflict is answered with.
    applies: BTreeSet<u64>,
    /// This node's own removals under way: whoever is removed gets no answer from the leader.
    leaves: BTreeSet<u64>,
    /// What the leader was asked for, and until when its answer is awaited: it may die, and messages get lost.
    forwarded: BTreeMap<u64, Millis>,
    /// Those of them that ask for another leader: that one leads is their answer.
    transfers: BTreeSet<u64>,
    /// What other nodes have passed on, newest last: one that comes again was carried out already.
    taken: VecDeque<(NodeName, u64)>,
}

/// What the node itself has to do for a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Wanted {
    /// Nothing more.
    Nothing,
    /// The state, once.
    State(ClientId),
    /// Drain and stop.
    Shutdown(u64),
    /// Read power states.
    FenceCheck(u64, NodeName),
    /// Without quorum: an operator wants this node powered off.
    PairFence(u64, NodeName, FenceAction, String),
    /// Without quorum: force, with these voters confirmed off by whom.
    Force(u64, Vec<NodeName>, String),
}

impl Requests {
    /// For a life of the daemon: its requests have numbers that those of no earlier one had.
    #[must_use]
    pub fn of(session: Session) -> Self {
        Self {
            next: session.0 >> 1,
            ..Self::default()
        }
    }

    /// Whether this was not passed on by that node before. A late copy would undo what was done since.
    pub fn is_new(&mut self, from: &NodeName, id: u64) -> bool {
        if self
            .taken
            .iter()
            .any(|(node, known)| (node, *known) == (from, id))
        {
            return false;
        }
        push_bounded(&mut self.taken, WAITING_MAX, (from.clone(), id));
        true
    }

    /// Keeps a request's origin; its number.
    pub fn open(&mut self, origin: Origin) -> Option<u64> {
        if self.waiting.len() >= WAITING_MAX {
            return None;
        }
        self.next += 1;
        self.waiting.insert(self.next, origin);
        Some(self.next)
    }

    /// The origin of an answered request.
    pub fn close(&mut self, id: u64) -> Option<Origin> {
        self.applies.remove(&id);
        self.leaves.remove(&id);
        self.forwarded.remove(&id);
        self.transfers.remove(&id);
        self.waiting.remove(&id)
    }

    /// The answer to something that turned out void: a configuration gives a conflict.
    #[must_use]
    pub fn void(&self, id: u64, why: Refusal, world: &World<'_>) -> Response {
        if self.applies.contains(&id) {
            return conflict(world);
        }
        why.into()
    }

    /// This node was removed: the answers to those who asked for it.
    pub fn removed(&mut self) -> Vec<(u64, Response)> {
        let leaves = std::mem::take(&mut self.leaves);
        let answer = |id| (id, done("this node was removed from the cluster"));
        leaves.into_iter().map(answer).collect()
    }

    /// A local client is gone.
    pub fn client_gone(&mut self, client: ClientId) {
        self.watchers.remove(&client);
        self.waiting
            .retain(|_, origin| *origin != Origin::Client(client));
    }

    /// A request arrived that is not looked into.
    pub fn refuse(&mut self, origin: Origin, refusal: Response, out: &mut Outbox) {
        out.answers
            .extend(self.open(origin).map(|id| (id, refusal)));
    }

    /// A request arrived.
    pub fn request(
        &mut self,
        origin: Origin,
        request: Request,
        world: &World<'_>,
        has_leader: bool,
        out: &mut Outbox,
    ) -> Wanted {
        if let (Origin::Client(client), Request::State | Request::Watch) = (&origin, &request) {
            if request == Request::Watch && self.watchers.len() < WAITING_MAX {
                self.watchers.insert(*client);
            }
            return Wanted::State(*client);
        }
        let is_passed_on = matches!(origin, Origin::Node(..));
        let Some(id) = self.open(origin) else {
            return Wanted::Nothing;
        };
        if is_passed_on && !forwarded::may_answer(world) {
            out.answer(id, Refusal::NoLeader);
            return Wanted::Nothing;
        }
        if let Request::Shutdown = request {
            return Wanted::Shutdown(id);
        }
        if let Request::FenceCheck { node } = request {
            return Wanted::FenceCheck(id, node);
        }
        if let Request::Attribute {
            node,
            name,
            access: Access::Get,
            lifetime,
            ..
        } = &request
        {
            let value = attribute(world, node, name, *lifetime);
            out.answer(id, Response::Value(value));
            return Wanted::Nothing;
        }
        if let Request::Recover { lost, who } = request {
            if has_leader {
                out.answer(id, Refusal::HasQuorum);
                return Wanted::Nothing;
            }
            return Wanted::Force(id, lost, who);
        }
        if !has_leader {
            let answer = match request {
                Request::Fence {
                    node, action, who, ..
                } if action != FenceAction::On => {
                    return Wanted::PairFence(id, node, action, who);
                }
                // That would be a recovery by force, without what `recover` looks at, says and asks.
                Request::ConfirmFenced { node, .. } => Refusal::ConfirmWithoutQuorum { node },
                _ => Refusal::NoLeader,
            };
            out.answer(id, answer);
            return Wanted::Nothing;
        }
        if let Request::Remove { node, .. } = &request
            && node == world.name
        {
            self.leaves.insert(id);
        }
        // Before it is passed on: an older leader could not decode it.
        if let Request::Record { record, .. } = &request
            && world.state.level < record.level()
        {
            let wanted = record.level();
            out.answer(id, Refusal::VersionUnsupported { wanted });
            return Wanted::Nothing;
        }
        let is_for_leader = matches!(
            request,
            Request::Admit { .. }
                | Request::Remove { .. }
                | Request::Transfer { .. }
                | Request::Fence { .. }
                | Request::Level { .. }
        ) || matches!(&request, Request::Record { record, .. } if record.needs_leaders_clock());
        // Only the leader hears whether a remote member answers. Of who was removed this node knows by itself.
        let is_of_member = matches!(&request, Request::ConfirmFenced { node, .. }
            if facts::member_named(world.state, &node.0).is_some());
        if (is_for_leader || is_of_member) && world.leads.is_none() {
            self.forward(id, request, world, out);
            return Wanted::Nothing;
        }
        // What this node has applied may be old: that nothing is left to do only the leader can say.
        let again = (world.leads.is_none() && may_be_so_already(&request)).then(|| request.clone());
        match (self.proposal(id, request, world, out), again) {
            (Ok(Some((text, entry))), _) => {
                out.propose(Purpose::Answer { request: id, text }, entry);
            }
            (Ok(None), _) => {}
            (Err(response), Some(request)) if matches!(*response, Response::Done { .. }) => {
                self.forward(id, request, world, out);
            }
            (Err(response), _) => out.answers.push((id, *response)),
        }
        Wanted::Nothing
    }

    /// What to say when the entry is in; none where the answer comes later. An error is the answer, also that nothing is left
    /// to do.
    fn proposal(
        &mut self,
        id: u64,
        request: Request,
        world: &World<'_>,
        out: &mut Outbox,
    ) -> Result<Option<(String, Entry)>, Box<Response>> {
        let wall_ms = world.now.wall_ms;
        let proposal = match request {
            Request::Apply {
                text,
                based_on,
                errors,
                who,
            } => {
                let entry = configure(world, text, based_on, errors, who)?;
                self.applies.insert(id);
                ("the configuration was applied".to_owned(), entry)
            }
            Request::Attribute {
                node,
                name,
                access,
                lifetime,
                who,
            } => {
                let node = member(world, &node)?;
                let before = match (lifetime, world.state.node(&node)) {
                    (Lifetime::Reboot, Some(status)) => {
                        dampening::latest(status, &name).map(str::to_owned)
                    }
                    _ => attribute(world, &node, &name, lifetime),
                };
                let value = match access {
                    Access::Set(value) => Some(value),
                    Access::Add(add) => Some(add_score(before.as_deref(), add)),
                    Access::Delete | Access::Get => None,
                };
                if before == value {
                    return Err(Box::new(done("nothing changed")));
                }
                let status = world.state.node(&node);
                let is_set = status.is_some_and(|status| status.permanent.contains_key(&name));
                if value.is_none() && lifetime == Lifetime::Forever && !is_set {
                    return Err(Refusal::AttributeConfigured { name, node }.into());
                }
                if let Some(value) = &value {
                    maintenance::lasts(&node, (&name, value), lifetime)?;
                    room::for_attribute(world.state, &node, &name, value)?;
                }
                let shown = value.as_ref().map(|value| mask_parameter(&name, value));
                let event = ChangeEvent::Attribute {
                    name: name.clone(),
                    value: shown.unwrap_or_else(|| "-".to_owned()),
                    node: node.clone(),
                };
                // What agents and hosts note for themselves is no operator's change.
                let is_note = lifetime != Lifetime::Forever || name.starts_with('#');
                let recorded = if is_note {
                    String::new()
                } else {
                    event.stored()
                };
                let entry = match lifetime {
                    Lifetime::Reboot => Entry::Attributes {
                        changes: dampening::changes(world.state, &node, &name, value.as_deref()),
                        who,
                        what: recorded,
                        wall_ms,
                    },
                    _ => attributes(world, vec![(node, name, value, lifetime)], who, recorded),
                };
                (event.to_string(), entry)
            }
            Request::Standby {
                node,
                switch,
                lifetime,
                who,
            } => standby::standby(world, &node, switch, lifetime, who)?,
            Request::Maintenance { node, switch, who } => {
                match maintenance(world, node, switch, who)? {
                    (told, Some(entry)) => (told, entry),
                    (told, None) => return Err(Box::new(done(&told))),
                }
            }
            Request::Move {
                resource,
                node,
                expires_ms,
                who,
            } => moves(world, &resource, node, expires_ms, who, MoveKind::Prefer)?,
            Request::Ban {
                resource,
                node,
                expires_ms,
                who,
            } => moves(world, &resource, node, expires_ms, who, MoveKind::Ban)?,
            Request::Clear {
                resource,
                node,
                who,
            } => clear(world, &resource, node.as_ref(), who)?,
            Request::Cleanup {
                resource,
                node,
                who,
            } => {
                let nothing = || done("there are no failures to clean up");
                cleanup(world, resource.as_deref(), node, who)?
                    .ok_or_else(|| Box::new(nothing()))?
            }
            Request::Reprobe { node, who } => reprobe(world, node, who)?,
            Request::Run {
                resource,
                switch,
                who,
            } => run(world, &resource, switch, who)?,
            Request::Restart {
                resource,
                node,
                who,
            } => restart(world, &resource, node, who)?,
            Request::ConfirmFenced { node, who, boot } => {
                forwarded::still_runs(world, &node, boot)?;
                confirm(world, &node, &who)?
            }
            Request::Token {
                hash,
                expires_wall_ms,
                ..
            } => joins::token(world, hash, expires_wall_ms)?,
            Request::Ticket {
                ticket,
                switch,
                who,
            } => {
                room::for_ticket(world.state, &ticket)?;
                let is_granted = switch == Switch::On;
                let what = format!(
                    "ticket {ticket} {}",
                    if is_granted { "granted" } else { "revoked" }
                );
                (
                    what,
                    Entry::Ticket {
                        ticket,
                        is_granted,
                        who,
                        wall_ms,
                    },
                )
            }
            Request::Rights {
                operator,
                switch,
                who,
            } => rights(world, operator, switch, who)?,
            Request::Record { node, record } => {
                let (bytes, most) = (cbor::encode(&record).len(), RECORD_BYTES_MAX);
                if bytes > most {
                    return Err(Refusal::TooLarge {
                        what: "record",
                        bytes,
                        most,
                    }
                    .into());
                }
                let node = member(world, &node)?;
                (
                    "recorded".to_owned(),
                    Entry::Record {
                        node,
                        record,
                        wall_ms,
                    },
                )
            }
            Request::Admit { node, token_hash } => joins::admit(world, node, token_hash)?,
            Request::Remove {
                node,
                admitted_wall_ms,
                ..
            } => {
                let node = member(world, &node)?;
                forwarded::still_means(world, &node, admitted_wall_ms)?;
                removable(world, &node)?;
                if let Some(offline) = world.missed_without(&node).first() {
                    return Err(Refusal::RemovalLosesQuorum {
                        offline: (*offline).clone(),
                        node,
                    }
                    .into());
                }
                // Committed, it makes the leader change the members; a start that is on its way into the log makes it void.
                (format!("removing {node}"), Entry::Retire { node })
            }
            Request::Level { hold, .. } => {
                out.members.push((Some(id), MemberChange::Level { hold }));
                return Ok(None);
            }
            Request::Transfer { node } => {
                let node = member(world, &node)?;
                out.transfer = Some(node.clone());
                out.answer(
                    id,
                    done(&format!("requested a leadership transfer to {node}")),
                );
                return Ok(None);
            }
            Request::Fence {
                node,
                action,
                who,
                boot,
            } => {
                forwarded::still_runs(world, &node, boot)?;
                fence(id, world, &node, action, &who, out)?;
                return Ok(None);
            }
            Request::State
            | Request::Watch
            | Request::Shutdown
            | Request::FenceCheck { .. }
            | Request::Recover { .. } => {
                return Err(Refusal::LocalOnly.into());
            }
        };
        Ok(Some(proposal))
    }
}

/// Requests that are answered without an entry where nothing is left to do.
fn may_be_so_already(request: &Request) -> bool {
    matches!(
        request,
        Request::Attribute { .. }
            | Request::Maintenance { .. }
            | Request::Cleanup { .. }
            | Request::Run { .. }
    )
}

fn done(text: &str) -> Response {
    Response::Done {
        text: text.to_owned(),
        index: LogIndex(0),
    }
}

fn conflict(world: &World<'_>) -> Response {
    let document = &world.state.document;
    Response::Conflict {
        revision: document.revision,
        text: document.text.clone(),
        who: document.who.clone(),
    }
}

pub(crate) fn member(world: &World<'_>, node: &NodeName) -> Result<NodeName, Box<Response>> {
    if let Some(name) = facts::member_named(world.state, &node.0) {
        return Ok(name.clone());
    }
    let names: Vec<&str> = world
        .state
        .members
        .keys()
        .map(|name| name.0.as_str())
        .collect();
    Err(Refusal::UnknownNode {
        node: node.clone(),
        members: names.join(", "),
    }
    .into())
}

fn attribute(world: &World<'_>, node: &NodeName, name: &str, lifetime: Lifetime) -> Option<String> {
    let node = facts::member_named(world.state, &node.0)?;
    let status = world.state.node(node)?;
    match lifetime {
        Lifetime::Reboot => status.transient.get(name).cloned(),
        Lifetime::Private => status.private.get(name).cloned(),
        Lifetime::Forever => status
            .permanent
            .get(name)
            .cloned()
            .or_else(|| configured(world, node, name)),
    }
}

/// What the configuration says in the node's own statement.
fn configured(world: &World<'_>, node: &NodeName, name: &str) -> Option<String> {
    let mut nodes = world.state.configuration.nodes.iter();
    let statement = nodes.find(|statement| statement.uname.eq_ignore_ascii_case(&node.0))?;
    let sets = statement.sets.iter();
    sets.filter(|set| set.kind == SetKind::Instance)
        .find_map(|set| crate::state::document::value(set, name))
        .map(str::to_owned)
}

fn attributes(
    world: &World<'_>,
    changes: Vec<(NodeName, String, Option<String>, Lifetime)>,
    who: String,
    what: String,
) -> Entry {
    let changes = changes
        .into_iter()
        .map(|(node, name, value, lifetime)| AttributeChange {
            node,
            name,
            value,
            is_permanent: lifetime == Lifetime::Forever,
            is_private: lifetime == Lifetime::Private,
        })
        .collect();
    Entry::Attributes {
        changes,
        who,
        what,
        wall_ms: world.now.wall_ms,
    }
}

fn configure(
    world: &World<'_>,
    text: String,
    based_on: Option<u64>,
    errors: OnErrors,
    who: String,
) -> Result<Entry, Box<Response>> {
    if text.len() > TEXT_BYTES_MAX {
        return Err(Refusal::TooLarge {
            what: "configuration",
            bytes: text.len(),
            most: TEXT_BYTES_MAX,
        }
        .into());
    }
    let revision = world.state.document.revision;
    if based_on.is_some_and(|based_on| based_on != revision) {
        return Err(Box::new(conflict(world)));
    }
    if errors == OnErrors::Refuse && !text.trim_start().starts_with('<') {
        let (_, diagnostics) = quorate_model::crm::parse(&text);
        if diag::has_errors(&diagnostics) {
            let source = Source {
                name: "configuration",
                text: &text,
            };
            return Err(Refusal::InvalidConfiguration {
                diagnostics: diag::render_all(&diagnostics, source, false),
            }
            .into());
        }
    }
    room::for_elections(world, &text)?;
    room::for_histories(world.state, &text)?;
    names::stay(world.state, &text)?;
    Ok(Entry::Configure {
        text,
        based_on: revision,
        who,
        wall_ms: world.now.wall_ms,
    })
}

fn known_resource(world: &World<'_>, resource: &str) -> Result<(), Box<Response>> {
    known(&world.state.configuration, resource).map_err(Into::into)
}
