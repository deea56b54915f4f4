//! Answers a client's requests from a CIB file.
//!
//! The daemon's own code checks each request and turns it into a log entry. The entry is then written into the file's
//! elements, so that everything else in the file stays as it is.

use std::collections::BTreeMap;

use quorate_core::api::admin::{LocalView, Request, Response};
use quorate_core::base::ids::{ClientId, Incarnation, Millis, NodeName, Now, Term};
use quorate_core::manager::outbox::{Outbox, Purpose};
use quorate_core::manager::requests::{Origin, Requests};
use quorate_core::manager::world::World;
use quorate_core::state::ClusterState;
use quorate_core::state::document::{as_crm, derive};
use quorate_core::state::entry::{AttributeChange, Entry};
use quorate_model::xml::{self, Element};

use super::{CibFile, state};
use crate::error::{Error, ErrorCode, Result};
use crate::host::host_name;
use crate::{clock, live_cib};

impl CibFile {
    /// The response that a daemon with this CIB would give.
    pub fn answer(&self, request: &Request) -> Result<Response> {
        let cib = xml::read::read(&self.text()?).map_err(|e| self.unreadable(&e))?;
        let name = std::env::var("OCF_RESKEY_CRM_meta_on_node").unwrap_or_else(|_| host_name());
        let (state, local) = state::of(cib, name, clock::now().saturating_mul(1_000));
        match request {
            Request::State | Request::Watch => Ok(Response::State {
                state: state.encode(),
                local,
            }),
            Request::Apply { .. }
            | Request::Attribute { .. }
            | Request::Standby { .. }
            | Request::Maintenance { .. }
            | Request::Move { .. }
            | Request::Ban { .. }
            | Request::Clear { .. }
            | Request::Run { .. }
            | Request::Ticket { .. } => self.change(&state, &local, request),
            _ => Err(self.needs_cluster()),
        }
    }

    /// The refusal of something that only a running cluster can do.
    pub fn needs_cluster(&self) -> Error {
        Error::new(
            ErrorCode::Unsupported,
            format!(
                "this command requires a running cluster, but {} selects the file {}",
                self.variable,
                self.path.display()
            ),
            format!("unset {} to use the cluster", self.variable),
        )
    }

    fn change(
        &self,
        state: &ClusterState,
        local: &LocalView,
        request: &Request,
    ) -> Result<Response> {
        let mut out = decide(state, local, request);
        if let Some((_, response)) = out.answers.pop() {
            return Ok(response);
        }
        let Some((Purpose::Answer { text, .. }, entry)) = out.proposals.pop() else {
            return Err(self.needs_cluster());
        };
        let before = self.tree()?;
        let mut after = before.clone();
        record(&mut after, state, entry).ok_or_else(|| self.needs_cluster())?;
        self.write(&before, after)?;
        Ok(Response::Done {
            text: format!("{text} (in {} only)", self.path.display()),
            index: Default::default(),
        })
    }
}

/// What a leader with this state does with the request.
fn decide(state: &ClusterState, local: &LocalView, request: &Request) -> Outbox {
    let world = World {
        name: &NodeName(local.name.clone()),
        incarnation: Incarnation::default(),
        state,
        contacts: &BTreeMap::new(),
        now: Now {
            mono: Millis::default(),
            wall_ms: local.wall_ms,
        },
        is_outstanding: false,
        is_calm: true,
        plans_are_long: false,
        heard: Millis::default(),
        lease_until: None,
        detection_ms: 0,
        usual_detection_ms: 0,
        leads: Some(Term::default()),
        blocked: &[],
        former_members: &[],
        is_changing_members: false,
    };
    let mut out = Outbox::default();
    let origin = Origin::Client(ClientId(0));
    Requests::default().request(origin, request.clone(), &world, true, &mut out);
    out
}

/// Writes an entry into a CIB. Returns `None` if a CIB has no place for it.
fn record(cib: &mut Element, state: &ClusterState, entry: Entry) -> Option<()> {
    match entry {
        Entry::Configure { text, .. } => {
            let tree = |text: &str| Element::parse(&xml::write::configuration(&derive(text))).ok();
            let (before, after) = (tree(&as_crm(&state.document.text))?, tree(&text)?);
            configure(
                cib.section("configuration"),
                before.child("configuration")?,
                after.child("configuration")?,
            );
        }
        Entry::Attributes { changes, .. } => {
            for change in &changes {
                attribute(cib, change)?;
            }
        }
        Entry::Moves { changes, .. } => {
            let constraints = &mut cib.section("configuration").section("constraints").children;
            for (id, record) in changes {
                constraints.retain(|constraint| constraint.id() != Some(&id));
                if let Some(record) = record {
                    let constraint = live_cib::move_constraint(&id, &record);
                    constraints.push(Element::parse(&xml::write::constraint(&constraint)).ok()?);
                }
            }
        }
        Entry::Ticket {
            ticket,
            is_granted,
            wall_ms,
            ..
        } => {
            let tickets = cib.section("status").section("tickets");
            let new = Element::new("ticket_state").with("id", &ticket);
            let element = tickets.child_or(|known| known.id() == Some(&ticket), new);
            element.set("granted", is_granted.to_string());
            if is_granted {
                element.set("last-granted", (wall_ms / 1_000).to_string());
            }
        }
        _ => return None,
    }
    Some(())
}

/// Takes over the objects that differ between `before` and `after`. The others keep the file's own spelling and ids.
fn configure(file: &mut Element, before: &Element, after: &Element) {
    let empty = Element::default();
    let sections = before.children.iter().chain(&after.children);
    let names: std::collections::BTreeSet<&str> = sections.map(|one| one.name.as_str()).collect();
    for name in names {
        let [before, after] = [before, after].map(|side| side.child(name).unwrap_or(&empty));
        if before.children == after.children {
            continue;
        }
        let section = file.section(name);
        let own = section.clone();
        let [own_objects, old, new] = [&own, before, after].map(|side| {
            let objects = side.children.iter().map(|object| (object.key(), object));
            objects.collect::<BTreeMap<_, _>>()
        });
        let chosen = after.children.iter().map(|object| {
            let is_unchanged = old.get(&object.key()) == Some(&object);
            let kept = own_objects.get(&object.key()).filter(|_| is_unchanged);
            kept.copied().unwrap_or(object)
        });
        // Moves and bans are not part of the text.
        let moves = own.children.iter().filter(|object| {
            let key = object.key();
            name == "constraints" && !old.contains_key(&key) && !new.contains_key(&key)
        });
        section.children = chosen.chain(moves).cloned().collect();
    }
    // The schema does not allow an empty topology.
    file.children
        .retain(|section| !(section.name == "fencing-topology" && section.children.is_empty()));
}

fn attribute(cib: &mut Element, change: &AttributeChange) -> Option<()> {
    if change.is_private {
        return None;
    }
    let is_node = |element: &Element| element.attribute("uname") == Some(&change.node.0);
    let nodes = &mut cib.section("configuration").section("nodes").children;
    let node = nodes.iter_mut().find(|node| is_node(node))?;
    let id = node.id()?.to_owned();
    let (owner, set_id) = if change.is_permanent {
        (node, format!("nodes-{id}"))
    } else {
        let status = cib.section("status");
        let named = |name| Element::new(name).with("id", &id);
        if change.value.is_none() && !status.children.iter().any(is_node) {
            return Some(());
        }
        let state = status.child_or(is_node, named("node_state").with("uname", &change.node.0));
        let is_transient = |child: &Element| child.name == "transient_attributes";
        let transient = state.child_or(is_transient, named("transient_attributes"));
        (transient, format!("status-{id}"))
    };
    let is_plain = |set: &Element| set.name == "instance_attributes" && set.child("rule").is_none();
    let is_pair = |pair: &Element| pair.attribute("name") == Some(&change.name);
    let Some(value) = &change.value else {
        let sets = owner.children.iter_mut().filter(|set| is_plain(set));
        sets.for_each(|set| set.children.retain(|pair| !is_pair(pair)));
        return Some(());
    };
    let has_it = |set: &Element| is_plain(set) && set.children.iter().any(is_pair);
    let exists = owner.children.iter().any(has_it);
    let is_target = |set: &Element| if exists { has_it(set) } else { is_plain(set) };
    let set = owner.child_or(
        is_target,
        Element::new("instance_attributes").with("id", set_id),
    );
    let id = format!("{}-{}", set.id()?, change.name);
    let id = id.replace(|c: char| !c.is_alphanumeric() && !"-_".contains(c), ".");
    let new = Element::new("nvpair")
        .with("id", id)
        .with("name", &change.name);
    set.child_or(is_pair, new).set("value", value);
    Some(())
}
