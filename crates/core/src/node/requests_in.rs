//! Requests: what the node answers by itself, its own view, watchers, alerts.

use std::collections::BTreeSet;

use crate::api::admin::{LocalView, PeerView, Request, Response};
use crate::api::event::Effect;
use crate::api::evidence::FenceOutcome;
use crate::api::reason::{NodeEvent, Refusal, Wait};
use crate::api::start::{Founder, Identity};
use crate::base::ids::{ClientId, Lineage, LogIndex, NodeName};
#[cfg(not(test))]
use crate::engine::Engine;
use crate::engine::{Blocked, EngineInput};
use crate::manager::executor::Lease;
use crate::manager::outbox::Outbox;
use crate::manager::requests::{Origin, Wanted};
use crate::state::FenceRecord;
use crate::state::apply::rc_and_status;
use crate::state::entry::Entry;
use crate::state::failures::is_found_running;

use super::Node;
#[cfg(test)]
use super::tests::fake::Engine;

/// Watchers see changes at most so often.
const SHOW_MS: u64 = 100;

impl Node {
    /// A request of a client or of another node.
    pub(super) fn request(&mut self, origin: Origin, request: Request, out: &mut Outbox) {
        if let Request::Remove { node, .. } = &request
            && let Some(refusal) = self
                .why_it_cannot_leave(node)
                .or_else(|| self.why_it_must_stay(node))
        {
            return self.requests.refuse(origin, refusal, out);
        }
        let mut requests = std::mem::take(&mut self.requests);
        let has_leader = self.leader.is_some();
        let wanted = requests.request(origin, request, &self.world(), has_leader, out);
        self.requests = requests;
        match wanted {
            Wanted::Nothing => {}
            Wanted::State(client) => {
                let response = self.shown_state();
                out.effect(Effect::Reply { client, response });
            }
            Wanted::Shutdown(id) => self.begin_drain(Some(id), out),
            Wanted::FenceCheck(id, node) => self.check_power(id, &node, out),
            Wanted::PairFence(id, node, action, who) => {
                if let Err(refusal) = self.order_pair_fencing(id, &node, action, who) {
                    out.answer(id, *refusal);
                }
            }
            Wanted::Force(id, lost, who) => match self.force(&lost, &who) {
                // Answered when this node leads: before that its disk may fail, and nothing was done.
                Ok(text) => {
                    // The operator's word holds for this boot.
                    self.former_members.set_checked(true, out);
                    self.forced.push((id, text));
                }
                Err(refusal) => out.answers.push((id, *refusal)),
            },
        }
    }

    /// Once a node's lease has ended, the leader no longer counts its leased resources, although they may still run.
    /// After its removal nothing would stop them, so the node checks that itself.
    fn why_it_cannot_leave(&self, node: &NodeName) -> Option<Response> {
        if *node != self.name || self.service_lease().is_none() {
            return None;
        }
        let held = Vec::from_iter(self.held_here());
        let (node, resources) = (node.clone(), held.join(", "));
        (!held.is_empty()).then(|| Refusal::HasResources { node, resources }.into())
    }

    /// While another machine is being switched off, who goes may be the only one to know of that, or be needed for a quorum afterwards.
    pub(super) fn why_it_must_stay(&self, node: &NodeName) -> Option<Response> {
        self.controller.as_ref()?;
        let target = self.fencing.switches_off_another(node)?;
        Some(
            Refusal::RemovalDuringFencing {
                node: node.clone(),
                target: target.clone(),
            }
            .into(),
        )
    }

    fn shown_state(&self) -> Response {
        Response::State {
            state: self.state.encode_for_clients(),
            local: self.local_view(),
        }
    }

    /// What this node sees by itself.
    #[must_use]
    pub fn local_view(&self) -> LocalView {
        let now = self.now.mono;
        let peers = self
            .state
            .members
            .iter()
            .filter(|(name, member)| **name != self.name && self.watches(name, member))
            .map(|(name, member)| {
                let contact = self.contacts.get(name);
                let links = contact.map_or_else(Vec::new, |contact| {
                    let lost = now.since(contact.lost_since);
                    contact
                        .links
                        .values()
                        .map(|is_up| Some(if *is_up { 0 } else { lost.max(1) }))
                        .collect()
                });
                PeerView {
                    name: name.clone(),
                    raft_id: member.raft_id,
                    has_contact: contact.is_some_and(|contact| contact.is_up),
                    links,
                    is_stale: self
                        .engine
                        .as_ref()
                        .is_some_and(|engine| engine.is_stale(name)),
                }
            })
            .collect();
        let waits = self.waits();
        LocalView {
            name: self.name.0.clone(),
            incarnation: self.incarnation,
            leader: self.leader.clone(),
            term: self.term,
            has_quorum: self.leader.is_some(),
            has_lease: self.lease() == Lease::Valid,
            peers,
            transition: self.transition(),
            waits: waits
                .iter()
                .map(|wait| (wait.to_string(), wait.help()))
                .collect(),
            wait_codes: waits
                .iter()
                .map(|wait| wait.code().as_str().to_owned())
                .collect(),
            wait_commands: waits.iter().map(|wait| wait.fix().commands).collect(),
            wall_ms: self.now.wall_ms,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            removed: self
                .blocked
                .iter()
                .filter_map(Blocked::departing)
                .chain(&self.former_members.awaited)
                .cloned()
                .collect(),
            last_entry: self
                .engine
                .as_ref()
                .map(Engine::last_entry)
                .unwrap_or_default(),
            timings: crate::base::timing::Timings {
                commits: self.commits,
                round_trips: self
                    .engine
                    .as_ref()
                    .map(Engine::round_trips)
                    .unwrap_or_default(),
            },
            certificate_ends_s: None,
            unrecorded: match self.is_cut_off() {
                true => self.executor.pending_results().cloned().collect(),
                false => Vec::new(),
            },
        }
    }

    /// Whether this node's results cannot reach the log.
    pub(super) fn is_cut_off(&self) -> bool {
        self.leader.is_none() || self.lease() != Lease::Valid
    }

    /// Whether this node knows by itself if a member answers: remote members and the leader probe each other, and
    /// nobody else does.
    fn watches(&self, name: &NodeName, member: &crate::state::Member) -> bool {
        if self.state.is_remote(&self.name) {
            return self.leader.as_ref() == Some(name);
        }
        !member.is_remote || self.controller.is_some()
    }

    fn waits(&self) -> Vec<Wait> {
        let is_held_back = self.is_fencing_held_back();
        // All others have to be off for that.
        let others = self.state.members.keys();
        let others = others.filter(|name| **name != self.name);
        let lost: String = others.map(|name| format!(" --lost {name}")).collect();
        let recover = match self.state.members.len() > 2 {
            true => "if it is permanently powered off, power off the other nodes too and run",
            false => "if it is permanently powered off, run",
        };
        let said = |blocked| said(blocked, is_held_back, recover, &lost);
        let mut waits: Vec<Wait> = self.blocked.iter().map(said).collect();
        if let Some(controller) = &self.controller {
            waits.extend(controller.waits.clone());
            let blocked = controller.blocked.iter().cloned();
            waits.extend(blocked.map(|(what, why, advice)| Wait::Resource { what, why, advice }));
        }
        if let Some(error) = self.state.broken.clone() {
            waits.push(Wait::UnreadableEntry { error });
        }
        waits
    }

    pub(super) fn show_soon(&mut self) {
        if self.show_at.is_none() && !self.requests.watchers.is_empty() {
            self.show_at = Some(self.now.mono.plus(SHOW_MS));
        }
    }

    /// Shows watchers what changed.
    pub(super) fn show(&mut self, out: &mut Outbox) {
        let is_due = self.show_at.is_some_and(|at| at <= self.now.mono);
        if !is_due {
            return;
        }
        self.show_at = None;

        let watchers: Vec<ClientId> = self.requests.watchers.iter().copied().collect();
        let response = self.shown_state();
        for client in watchers {
            let response = response.clone();
            out.effect(Effect::Reply { client, response });
        }
    }

    /// Without quorum: the operator vouches that these are off, this node goes on alone (design rule R7). What to tell
    /// him when it does.
    fn force(&mut self, named: &[NodeName], who: &str) -> Result<String, Box<Response>> {
        let mut lost = BTreeSet::new();
        for name in named {
            lost.insert(crate::manager::requests::member(&self.world(), name)?);
        }
        self.may_force(&lost)?;
        let old = self.state.lineage.0;
        let mixed =
            old ^ self.now.wall_ms.unsigned_abs().rotate_left(17) ^ self.incarnation.session.0;
        let lineage = Lineage(mixed.max(1));
        self.engine_step(EngineInput::Force {
            lineage,
            off: lost.iter().cloned().collect(),
        });
        if self.engine.as_ref().map(Engine::lineage) != Some(lineage) {
            return Err(Refusal::RecoverFailed.into());
        }
        for node in &lost {
            let (boot, wall_ms) = (self.state.boot(node), self.now.wall_ms);
            let record = FenceRecord::confirmed_by_operator(node, boot, who, &self.name, wall_ms);
            self.unlogged.keep(record);
        }
        let names: Vec<&str> = lost.iter().map(|name| name.0.as_str()).collect();
        let (names, verb) = match names.as_slice() {
            [one] => ((*one).to_owned(), "is"),
            many => (many.join(", "), "are"),
        };
        Ok(format!(
            "{names} {verb} recorded as powered off; this node continues alone"
        ))
    }

    /// Whether nobody else can be alive if these are off.
    fn may_force(&self, lost: &BTreeSet<NodeName>) -> Result<(), Box<Response>> {
        if self.state.is_remote(&self.name) {
            return Err(Refusal::RecoverOnRemote.into());
        }
        if self.state.is_witness(&self.name) {
            return Err(Refusal::RecoverOnWitness.into());
        }
        let mut contacts = self.contacts.iter();
        if let Some((name, _)) = contacts.find(|(name, it)| it.is_foreign && lost.contains(*name)) {
            return Err(Refusal::RecoverRival { node: name.clone() }.into());
        }
        let answering = self.state.members.keys().find(|name| self.is_up(name));
        if let Some(name) = answering {
            let node = name.clone();
            return Err(match lost.contains(name) {
                true => Refusal::RecoverLostResponds { node }.into(),
                false => Refusal::RecoverOtherResponds { node }.into(),
            });
        }
        // Another voter may live on the other side of a cut, and lead there. Anybody else may have been given since what is to be
        // started here: this node's log may be old.
        let unnamed: Vec<&str> = self
            .state
            .members
            .keys()
            .filter(|name| **name != self.name && !lost.contains(*name))
            .map(|name| name.0.as_str())
            .collect();
        if !unnamed.is_empty() {
            return Err(Refusal::RecoverUnconfirmed {
                nodes: unnamed.join(", "),
            }
            .into());
        }
        if lost.is_empty() || lost.contains(&self.name) {
            return Err(Refusal::RecoverWrongNodes.into());
        }
        Ok(())
    }

    /// A change of the members is in: whoever asked is told.
    pub(super) fn members_changed(&mut self, request: u64, index: LogIndex, out: &mut Outbox) {
        let response = match self.admissions.remove(&request) {
            Some(name) if self.state.members.contains_key(&name) => {
                Response::Admitted(self.identity_of(&name))
            }
            _ => Response::Done {
                text: "the membership was changed".to_owned(),
                index,
            },
        };
        out.answer(request, response);
    }

    fn identity_of(&self, name: &NodeName) -> Identity {
        let founder = |(name, member): (&NodeName, &crate::state::Member)| Founder {
            name: name.clone(),
            raft_id: member.raft_id,
            addresses: member.addresses.clone(),
            fingerprint: member.fingerprint.clone(),
            is_witness: member.is_witness,
            is_remote: member.is_remote,
        };
        Identity {
            cluster: self.state.cluster.clone(),
            // A forced recovery begins a new one without the log's knowledge.
            lineage: self
                .engine
                .as_ref()
                .map_or(self.state.lineage, Engine::lineage),
            raft_id: self.state.members[name].raft_id,
            genesis: None,
            contacts: self.state.members.iter().map(founder).collect(),
        }
    }

    /// Alerts for what an entry says; the leader raises them.
    pub(super) fn alerts(&self, payload: &[u8], out: &mut Outbox) {
        if self.controller.is_none() {
            return;
        }
        let Ok(entry) = Entry::decode(self.state.level.read(payload)) else {
            return;
        };
        match entry {
            Entry::NodeUp { node, .. } => self.alert("node", &node, "member", Vec::new(), out),
            Entry::NodeLost { node, reason, .. } => {
                // Programs compare the word; the reason is for people.
                let more = vec![("CRM_alert_reason", NodeEvent::read(&reason).to_string())];
                self.alert("node", &node, "lost", more, out);
            }
            Entry::NodeLeft { node, .. } => self.alert("node", &node, "left", Vec::new(), out),
            Entry::Fencing(record) => {
                let text = match &record.outcome {
                    FenceOutcome::Confirmed(_) => "OK".to_owned(),
                    FenceOutcome::Failed(why) => format!("failed: {why}"),
                    FenceOutcome::Refuted => "responded after it was fenced".to_owned(),
                };
                let task = vec![("CRM_alert_task", record.action.clone())];
                self.alert("fencing", &record.target, &text, task, out);
            }
            Entry::Results { node, reports, .. } => {
                for report in reports.iter().filter(|report| report.class != "stonith") {
                    let (rc, status) = rc_and_status(report.result.outcome);
                    let is_good = status == 0 && rc == report.expected_rc
                        || is_found_running(&report.operation, report.interval_ms, (rc, status));
                    let more = vec![
                        ("CRM_alert_rsc", report.resource.clone()),
                        ("CRM_alert_task", report.operation.clone()),
                        ("CRM_alert_interval", report.interval_ms.to_string()),
                        ("CRM_alert_rc", rc.to_string()),
                        ("CRM_alert_target_rc", report.expected_rc.to_string()),
                        ("CRM_alert_status", status.to_string()),
                    ];
                    let text = match report.result.exit_reason.as_str() {
                        "" if is_good => "complete".to_owned(),
                        "" => format!("exit code {rc}"),
                        reason => reason.to_owned(),
                    };
                    self.alert("resource", &node, &text, more, out);
                }
            }
            _ => {}
        }
    }

    fn alert(
        &self,
        kind: &str,
        node: &NodeName,
        text: &str,
        more: Vec<(&str, String)>,
        out: &mut Outbox,
    ) {
        let mut variables = vec![
            ("CRM_alert_kind".to_owned(), kind.to_owned()),
            ("CRM_alert_node".to_owned(), node.0.clone()),
            ("CRM_alert_desc".to_owned(), text.to_owned()),
            (
                "CRM_alert_timestamp_epoch".to_owned(),
                (self.now.wall_ms / 1_000).to_string(),
            ),
        ];
        variables.extend(
            more.into_iter()
                .map(|(name, value)| (name.to_owned(), value)),
        );
        let configured = &self.state.configuration.alerts;
        if configured.is_empty() {
            out.effect(Effect::Alert(variables));
            return;
        }
        for alert in configured {
            let recipients: Vec<String> = if alert.recipients.is_empty() {
                vec![String::new()]
            } else {
                alert
                    .recipients
                    .iter()
                    .map(|recipient| recipient.value.clone())
                    .collect()
            };
            for recipient in recipients {
                let mut variables = variables.clone();
                variables.push(("CRM_alert_path".to_owned(), alert.path.clone()));
                variables.push(("CRM_alert_recipient".to_owned(), recipient));
                out.effect(Effect::Alert(variables));
            }
        }
    }
}

/// What keeps a node from taking part, and the way out. `is_held_back`: a device could fence the peer, and the operator
/// has the cluster keep its hands off. `gone`: what to do where the peer does not come back.
fn said(blocked: &Blocked, is_held_back: bool, recover: &str, lost: &str) -> Wait {
    let (recover, lost) = (recover.to_owned(), lost.to_owned());
    match blocked.clone() {
        Blocked::WaitingForPeer { peer } => Wait::PeerNotSeen {
            peer,
            recover,
            lost,
        },
        Blocked::NotEligible { peer, why } if is_held_back => {
            Wait::PeerLostFencingSuspended { peer, why }
        }
        Blocked::NotEligible { peer, why } => Wait::PeerLost {
            peer,
            why,
            recover,
            lost,
        },
        Blocked::Departing { peer } => Wait::RemovalUnconfirmed { peer },
        Blocked::DiskHangs { node } => Wait::DiskHung { node },
        Blocked::FencingPeer { peer, failures: 0 } => Wait::FencingPeer { peer },
        Blocked::FencingPeer { peer, failures } => Wait::FencingPeerFailed {
            peer,
            failures,
            next: "another attempt is running, so wait for it before you retry".to_owned(),
            recover,
            lost,
        },
        Blocked::FencingFailed {
            peer,
            failures,
            next,
        } => Wait::FencingPeerFailed {
            peer,
            failures,
            next,
            recover,
            lost,
        },
        Blocked::OtherLineage { peer } => Wait::OtherLineage { peer },
        Blocked::Refused { why } => why,
    }
}
