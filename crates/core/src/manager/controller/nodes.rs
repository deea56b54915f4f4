//! Who is there: inventories, losses, and whether the facts are settled enough to plan on.

use std::collections::BTreeSet;

use crate::api::event::LogLevel;
use crate::api::message::{Message, NodeInventory};
use crate::api::reason::{IncidentEvent, LogLine, NodeEvent, Trigger, Wait};
use crate::base::ids::{Incarnation, Millis, NodeName};
use crate::base::seeded::{self, Bug};
use crate::manager::outbox::{Outbox, Purpose, To};
use crate::manager::world::World;
use crate::state::entry::Entry;
use crate::state::facts;
use crate::state::{ClusterState, Incident, Presence};
use crate::state::{cut_off, document, leases};

use super::{Controller, Loss, OpenIncident, RETRY_MS, STARTUP_MS};

impl Controller {
    /// A node told what runs there.
    pub fn inventory(
        &mut self,
        node: &NodeName,
        inventory: NodeInventory,
        world: &World<'_>,
        out: &mut Outbox,
    ) {
        if inventory.term != self.term || world.answers(node) != Some(inventory.incarnation) {
            return;
        }
        self.note_capacity(node, &inventory, world);
        let own_prefix = format!("{}.", self.term);
        // An inventory that was on its way for long may still name what has ended since.
        let has_ended = |action: &str| {
            let status = world.state.node(node);
            self.ended.contains(action)
                || status.is_some_and(|status| status.recent.iter().any(|known| known == action))
        };
        let foreign: BTreeSet<String> = inventory
            .running
            .iter()
            .filter(|name| !name.starts_with(&own_prefix) && !has_ended(name))
            .cloned()
            .collect();
        if foreign.is_empty() {
            self.foreign.remove(node);
        } else if self.foreign.insert(node.clone(), foreign.clone()) != Some(foreign) {
            // Not begun for this leader: what was planned did not know of it.
            self.replan(&Trigger::ForeignAction { node: node.clone() });
        }
        let status = world.state.node(node);
        let is_known = status.is_some_and(|status| {
            status.presence == Presence::Online && status.incarnation == inventory.incarnation
        });
        if !is_known && self.may_propose(node, world) {
            let was_lost = status.is_some_and(|status| status.presence == Presence::Lost);
            if was_lost && !self.open_incidents.contains_key(node) {
                self.doubted.taken_back.insert(node.clone());
                self.doubted.inherited.remove(node);
            }
            out.propose(
                Purpose::Record,
                Entry::NodeUp {
                    node: node.clone(),
                    incarnation: inventory.incarnation,
                    watchdog_ms: inventory.watchdog_ms,
                    wall_ms: world.now.wall_ms,
                    detection_ms: inventory.detection_ms,
                },
            );
        }
        self.reports(node, inventory.incarnation, inventory.reports, world, out);
        if self.joined.insert(node.clone(), inventory.incarnation) != Some(inventory.incarnation) {
            self.disturb(&Trigger::Node {
                node: node.clone(),
                event: NodeEvent::Joined,
            });
        }
    }

    pub(super) fn may_propose(&mut self, node: &NodeName, world: &World<'_>) -> bool {
        let now = world.now.mono;
        let is_recent = self
            .proposed
            .get(node)
            .is_some_and(|at| now.since(*at) < 2_000);
        if !is_recent {
            self.proposed.insert(node.clone(), now);
        }
        !is_recent
    }

    /// Asks those that answer for their inventory, writes down who is lost.
    pub(super) fn care_for_nodes(&mut self, world: &World<'_>, out: &mut Outbox) {
        // Who was removed tells of no end any more.
        self.foreign
            .retain(|name, _| world.state.members.contains_key(name));
        let now = world.now.mono;
        for (name, member) in &world.state.members {
            if member.raft_id.0 == 0 {
                continue;
            }
            let status = world.state.node(name);
            let presence = status.map_or(Presence::Unseen, |node| node.presence);
            if let Some(incarnation) = world.answers(name) {
                if is_undead(world.state, name, incarnation) {
                    self.joined.remove(name);
                    continue;
                }
                self.lost_at.remove(name);
                let is_in = self.joined.get(name) == Some(&incarnation);
                let is_logged = status.is_some_and(|node| node.incarnation == incarnation);
                let is_known = presence == Presence::Online && is_logged;
                let has_left = presence == Presence::Left && is_logged;
                let is_due = self
                    .asked
                    .get(name)
                    .is_none_or(|at| now.since(*at) >= RETRY_MS);
                // What it still does for an older leader may end without a word: an order that waited longer than the lease.
                let is_busy = self.foreign.contains_key(name);
                let is_incomplete = is_busy || self.lacks_cores(name, world);
                if (!is_in || !is_known || is_incomplete) && !has_left && is_due {
                    self.asked.insert(name.clone(), now);
                    let ask = Message::AskInventory {
                        term: self.term,
                        revision: world.state.document.revision,
                    };
                    out.send(To::Node(name.clone()), ask);
                }
                continue;
            }
            self.joined.remove(name);
            self.asked.remove(name);
            self.foreign.remove(name);
            if !facts::takes_part(world.state, name) && presence != Presence::Online {
                continue;
            }
            self.care_for_absent(name, presence, world, out);
        }
    }

    /// Whoever was about to be removed, and is a member still with no change under way, may be used again.
    pub(super) fn keep_members(&mut self, world: &World<'_>, out: &mut Outbox) {
        let now = world.now.mono;
        let is_recent = self.kept.is_some_and(|at| now.since(at) < RETRY_MS);
        if world.is_changing_members || is_recent {
            return;
        }
        for (name, status) in &world.state.nodes {
            if let Some(retired_at) = status.retired_at {
                self.kept = Some(now);
                let node = name.clone();
                out.propose(Purpose::Record, Entry::Keep { node, retired_at });
            }
        }
    }

    pub(super) fn care_for_absent(
        &mut self,
        name: &NodeName,
        presence: Presence,
        world: &World<'_>,
        out: &mut Outbox,
    ) {
        if !world.may_judge() {
            return;
        }
        let now = world.now.mono;
        let contact = world.contacts.get(name);
        let was_met = self.was_met(name, world);
        let incarnation = world
            .state
            .node(name)
            .map(|node| node.incarnation)
            .unwrap_or_default();
        if is_rival(world, name) {
            return;
        }
        let presence = if doubts(world, name) {
            Presence::Online
        } else {
            presence
        };
        match presence {
            Presence::Online
                if contact.is_some_and(|contact| contact.may_return(now, world.detection_ms)) => {}
            Presence::Online | Presence::Unseen => {
                let grace = match leases::resources(world.state).is_empty() {
                    true => startup_ms(world.state),
                    false => startup_ms(world.state).min(STARTUP_MS),
                };
                let is_late = now.since(self.began) >= grace;

                if (was_met || is_late)
                    && !is_excused(world, presence)
                    && self.may_propose(name, world)
                {
                    self.lost(name, incarnation, was_met, world, out);
                }
            }
            Presence::Lost => {
                if !self.open_incidents.contains_key(name) {
                    self.doubted.inherited.insert(name.clone());
                }
                let loss = self.lost_at.entry(name.clone()).or_insert(Loss {
                    since: now,
                    stop_ms: 0,
                    revision: None,
                });
                let wait = gone_after(world, name, loss);
                let is_over = wait.is_some_and(|wait| now.since(loss.since) >= wait);
                if is_over && self.may_propose(name, world) {
                    out.propose(
                        Purpose::Record,
                        Entry::NodeExpired {
                            node: name.clone(),
                            boot: incarnation.boot,
                            wall_ms: world.now.wall_ms,
                        },
                    );
                }
            }
            _ => {}
        }
    }

    /// Whether this node has heard of it, and knows since then whether it is there. Remote members are asked by the leader alone: what a
    /// new one remembers of their silence may be from the last time that it led.
    pub(super) fn was_met(&self, name: &NodeName, world: &World<'_>) -> bool {
        let is_remote = world.state.is_remote(name);
        let has_listened = world.now.mono.since(self.began) >= world.detection_ms;
        let contact = world.contacts.get(name);
        contact.is_some_and(|contact| {
            let is_news = !is_remote || has_listened || contact.noticed >= self.began;
            contact.incarnation.is_some() && is_news
        })
    }

    pub(super) fn lost(
        &mut self,
        name: &NodeName,
        incarnation: Incarnation,
        was_met: bool,
        world: &World<'_>,
        out: &mut Outbox,
    ) {
        let contact = world.contacts.get(name).filter(|_| was_met);
        let since = contact.map_or(world.now.mono, |contact| contact.lost_since);
        let event = contact.map_or(NodeEvent::Unseen, |contact| contact.loss(world.now.mono));
        // Of a contact that ended every node's log knows already.
        if !was_met {
            out.log(LogLevel::Warn, LogLine::peer_lost(name, &event).to_string());
        }
        out.propose(
            Purpose::Record,
            Entry::NodeLost {
                node: name.clone(),
                incarnation,
                reason: event.stored(),
                wall_ms: world.now.wall_ms,
                is_doubted: doubts(world, name),
                applied: contact.and_then(|contact| contact.applied),
                staying: staying(world, name),
            },
        );
        let ago = i64::try_from(world.now.mono.since(since)).unwrap_or(0);
        let open = OpenIncident {
            what: IncidentEvent::NodeLost { node: name.clone() }.stored(),
            began: since,
            began_wall_ms: world.now.wall_ms - ago,
        };
        self.open_incidents.insert(name.clone(), open);
        // A leader that was elected because of this loss had noticed it before.
        let noticed = contact.map_or(world.now.mono, |contact| contact.noticed.max(since));
        self.milestone(name, "detected", noticed, out);
    }

    pub(super) fn milestone(&self, node: &NodeName, name: &str, at: Millis, out: &mut Outbox) {
        let Some(open) = self.open_incidents.get(node) else {
            return;
        };
        out.propose(
            Purpose::Ledger,
            Entry::Incident(Incident {
                what: open.what.clone(),
                node: node.clone(),
                began_wall_ms: open.began_wall_ms,
                milestones: vec![(name.to_owned(), at.since(open.began))],
            }),
        );
    }

    /// Why it is too early to plan, if it is.
    pub(super) fn unsettled(&self, world: &World<'_>) -> Option<Wait> {
        if world.is_outstanding {
            return Some(Wait::Committing);
        }
        if let Some(node) = world.former_members.first() {
            return Some(Wait::FormerMember { node: node.clone() });
        }
        for (name, member) in &world.state.members {
            if member.raft_id.0 == 0 {
                continue;
            }
            let Some(node) = world.state.node(name) else {
                continue;
            };
            match (world.answers(name), node.presence) {
                (Some(incarnation), _) if is_undead(world.state, name, incarnation) => {}
                (Some(incarnation), Presence::Online | Presence::Lost) => {
                    if self.joined.get(name) != Some(&incarnation) {
                        return Some(Wait::NoInventory { node: name.clone() });
                    }
                    // Of an earlier boot it may have been certified.
                    if node.presence == Presence::Lost {
                        return Some(Wait::Rejoining { node: name.clone() });
                    }
                    if node.incarnation != incarnation && node.presence == Presence::Online {
                        return Some(Wait::Restarted { node: name.clone() });
                    }
                }
                // It speaks, so it is about to join; to fence it now (a first leader: itself) would be wrong.
                (Some(_), Presence::Unseen) => return Some(Wait::Joining { node: name.clone() }),
                (Some(_), _) => {}
                (None, _) if is_rival(world, name) => {
                    return Some(Wait::Rival { node: name.clone() });
                }
                (None, _) if doubts(world, name) => {
                    return Some(Wait::UnseenSinceStart { node: name.clone() });
                }
                (None, Presence::Online | Presence::Unseen)
                    if facts::takes_part(world.state, name)
                        && !is_excused(world, node.presence) =>
                {
                    return Some(Wait::Unseen { node: name.clone() });
                }
                (None, Presence::Lost)
                    if !facts::is_fencing_enabled(world.state)
                        && !facts::runs_on(world.state, node)
                        && world.state.held_by(name).next().is_some() =>
                {
                    return Some(Wait::SelfStop { node: name.clone() });
                }
                (None, _) => {}
            }
        }
        let node = self.foreign.keys().next()?;
        Some(Wait::FormerActions { node: node.clone() })
    }
}

/// How long a node that has never answered may take to boot (`dc-deadtime`).
pub(super) fn startup_ms(state: &ClusterState) -> u64 {
    state
        .option("dc-deadtime")
        .and_then(document::milliseconds)
        .unwrap_or(STARTUP_MS)
}

/// How long after its loss a node runs nothing any more, though no device says so; `None`: that cannot be known.
///
/// With fencing disabled by the operator: when it has had the time to stop what it held. With fencing and no device that
/// can fence it: when its lease has ended and its watchdog, armed before its first start, has reset it. Who was cut off in
/// maintenance does neither. A pair's vote is never replaced by that: it wants a majority without the node.
fn gone_after(world: &World<'_>, name: &NodeName, loss: &mut Loss) -> Option<u64> {
    let status = world.state.node(name)?;
    if status.runs_on {
        return None;
    }
    // It goes by what it heard last.
    let detection_ms = world.detection_ms.max(status.detection_ms);
    if !facts::is_fencing_enabled(world.state) {
        if facts::runs_on(world.state, status) {
            return None;
        }
        // The node may still receive longer timeouts.
        let revision = world.state.document.revision;
        if loss.revision.replace(revision) != Some(revision) {
            let stop_ms = cut_off::stop_ms(world.state, name, world.now.wall_ms);
            loss.stop_ms = loss.stop_ms.max(stop_ms);
        }
        return Some(cut_off::stopped_after_ms(detection_ms, loss.stop_ms));
    }
    let wait_ms = cut_off::reset_after_ms(world.state, name, detection_ms)?;
    if seeded::has(Bug::WatchdogNotAwaited) {
        return Some(0);
    }
    Some(wait_ms)
}

/// What runs on there when that time is over. A watchdog or a device makes an end of all that is not to be left alone.
fn staying(world: &World<'_>, name: &NodeName) -> Vec<String> {
    if facts::is_fencing_enabled(world.state) || world.state.held_by(name).next().is_none() {
        return Vec::new();
    }
    // It takes a daemon to stop something. One whose drain took too long has ended for good.
    let status = world.state.node(name);
    let was_leaving = status.is_some_and(|it| it.transient.contains_key("shutdown"));
    let is_gone = world
        .contacts
        .get(name)
        .is_some_and(|it| it.refused.is_some());
    if was_leaving || is_gone {
        return world.state.held_by(name).map(str::to_owned).collect();
    }
    // The promise says what else stays. But a stop may have failed since the node made it.
    let may_fail =
        status.is_some_and(|it| it.resources.values().any(|it| cut_off::cannot_stop(it)));
    if world.state.has_promises() && !may_fail {
        return Vec::new();
    }
    let staying = cut_off::staying(world.state, name, world.detection_ms, world.now.wall_ms);
    let staying = Vec::from_iter(staying.resources);
    if !staying.is_empty() && seeded::has(Bug::StayingReleased) {
        return Vec::new();
    }
    staying
}

/// Of two lineages neither has more right than the other, whatever majority it has. An operator had one of them go on: to power that off would
/// end the service that he started there, and to start anything beside it would destroy it. He decides between them.
pub(super) fn is_rival(world: &World<'_>, name: &NodeName) -> bool {
    let contact = world.contacts.get(name);
    contact.is_some_and(|contact| contact.is_foreign) && !seeded::has(Bug::RivalFenced)
}

/// Design rule R6: a certificate proves that one boot is dead, not that the machine is off now. A lone voter
/// that has booted and has not met a node takes it for unclean, whatever the log says; what it says of this boot's time holds.
pub(super) fn doubts(world: &World<'_>, name: &NodeName) -> bool {
    let own = world.state.node(world.name);
    let own = own.filter(|own| own.incarnation.boot == world.incarnation.boot);
    let was_met = world
        .contacts
        .get(name)
        .is_some_and(|contact| contact.incarnation.is_some());
    !was_met
        && world.state.voters().all(|(name, _)| name == world.name)
        && name != world.name
        && !seeded::has(Bug::OffForGood)
        && world.state.node(name).is_some_and(|node| {
            let was_there = node.incarnation != Incarnation::default();
            let is_news = own.is_some_and(|own| node.ended_at > own.booted_at);
            was_there
                && !is_news
                && matches!(
                    node.presence,
                    Presence::Fenced | Presence::Left | Presence::Expired
                )
        })
}

/// It answers although its power-off was confirmed: it is not taken in again in this life.
pub(super) fn is_undead(state: &ClusterState, name: &NodeName, incarnation: Incarnation) -> bool {
    state.node(name).is_some_and(|node| {
        let is_certified = node
            .certificate
            .as_ref()
            .is_some_and(|certificate| certificate.boot == incarnation.boot);
        is_certified || (node.incarnation.boot == incarnation.boot && !node.distrusted.is_empty())
    })
}

/// A node that was never seen is neither awaited nor fenced (`startup-fencing=false`).
fn is_excused(world: &World<'_>, presence: Presence) -> bool {
    let is_off = |text| !document::is_true(text);
    presence == Presence::Unseen && world.state.option("startup-fencing").is_some_and(is_off)
}
