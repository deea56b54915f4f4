//! Which servers may be the writer.

use crate::cluster::{Cluster, Member};
use crate::diagnosis::Findings;
use crate::health::{Kind, Symptom};
use crate::supervision::Limits;

/// For how long a server that gave up the role does not take it again. Closing its sessions can hide the symptom.
const HOLD_DOWN_MS: u64 = 10_000;

/// Whether one server offers to be the writer.
#[derive(Debug, Clone, Default)]
pub struct Candidacy {
    held_down_until_ms: u64,
}

/// The decision for a serving server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Offer {
    /// It may be the writer.
    Made,
    /// It is the writer, and gives the role up for this reason.
    GivenUp(Symptom),
    /// Another server is a better choice.
    Withheld,
}

impl Candidacy {
    /// Decides for the server of `name`. Whatever is wrong with it, it offers itself unless another server can commit.
    pub fn decide(
        &mut self,
        now_ms: u64,
        (cluster, name): (&Cluster, &str),
        findings: &Findings,
        limits: Limits,
    ) -> Offer {
        if !cluster.has_replacement(name) {
            return Offer::Made;
        }
        let is_held_down = now_ms < self.held_down_until_ms;
        let mut impairments = (findings.symptoms.iter()).filter(|(it, _)| it.kind.impairs());
        if cluster.writer.as_deref() != Some(name) {
            return match is_held_down || impairments.next().is_some() {
                true => Offer::Withheld,
                false => Offer::Made,
            };
        }
        let is_due = |(symptom, lasted_ms): &&(Symptom, u64)| {
            symptom.kind.is_certain() || *lasted_ms >= limits.commit_ms_for(findings)
        };
        // The first one is the cause of the others.
        let cause = impairments.clone().next();
        match impairments.find(is_due).and(cause) {
            Some((symptom, _)) if cluster.is_writer_managed => {
                self.held_down_until_ms = now_ms + HOLD_DOWN_MS;
                match is_held_down {
                    true => Offer::Withheld,
                    false => Offer::GivenUp(symptom.clone()),
                }
            }
            _ if is_held_down => Offer::Withheld,
            _ => Offer::Made,
        }
    }
}

impl Cluster {
    /// Another server than that of `name` can commit.
    pub(crate) fn has_replacement(&self, name: &str) -> bool {
        let is_fit = |it: &Member| it.is_serving() && it.health.impairment().is_none();
        self.servers.iter().any(|it| it.name != name && is_fit(it))
    }

    /// What a planned change of the writer to `target` must wait for, by the answers to the inspection `id` and by the symptoms.
    #[must_use]
    pub fn switchover_obstacle(&self, target: &str, id: &str) -> Option<String> {
        let target = self.member(target)?;
        // The writer first: it has the client's session.
        let writer = self.writer.iter().filter_map(|name| self.member(name));
        let inspected = writer.clone().chain([target]).find_map(|member| {
            let (what, session) = member.health.answer_to(id)?.obstacle.as_ref()?;
            Some(format!("{what} on {}: {session}", member.name))
        });
        let holds_all = writer.chain(&self.servers).find_map(|member| {
            let kinds = [Kind::SchemaChange, Kind::FlowControl].into_iter();
            let symptom = kinds.filter_map(|kind| member.health.find(kind)).next()?;
            Some(symptom.problem(&member.name).why)
        });
        let impairment = target.health.impairment();
        (inspected.or(holds_all)).or(impairment.map(|it| it.problem(&target.name).why))
    }
}
