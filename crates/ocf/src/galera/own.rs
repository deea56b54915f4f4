//! What this member publishes in the cluster's log, and the latest state of the cluster.

use quorate_core::api::admin::Lifetime;
use quorate_core::api::network::Withdrawal;
use quorate_core::base::ids::LogIndex;
use quorate_core::state::NodeStatus;
use quorate_galera::{Cluster, Health, Kind, Record, Symptom};
use quorate_status::galera::roster::{Roster, WriterMark, standing};
use quorate_status::sections::{self, Update};
use quorate_status::services::Reports;

use super::log;
use crate::call::Outcome;
use crate::daemon::{self, Snapshot};

pub(super) struct OwnRecord {
    pub roster: Roster,
    pub name: String,
    /// What the log should say.
    pub record: Record,
    pub health: Health,
    /// It may be the writer while it serves.
    pub offers_to_write: bool,
    snapshot: Snapshot,
    /// What follows from the snapshot.
    cluster: Cluster,
    /// A request has failed, and may still be applied.
    is_in_doubt: bool,
}

impl OwnRecord {
    pub fn load(roster: Roster) -> Outcome<Self> {
        let snapshot = daemon::current_state()?;
        let name = snapshot.1.name.clone();
        let member = roster.member(&snapshot.0, &name);
        let mut own = Self {
            roster,
            name,
            record: Record {
                boot: snapshot.1.incarnation.boot.0,
                ..member.record
            },
            health: member.health,
            offers_to_write: true,
            snapshot,
            cluster: Cluster::default(),
            is_in_doubt: false,
        };
        own.derive();
        Ok(own)
    }

    /// Takes a newer state, or notes that the daemon is unreachable.
    pub fn update(&mut self, snapshot: Option<Snapshot>) {
        match snapshot {
            Some(snapshot) if snapshot.0.applied >= self.snapshot.0.applied => self.take(snapshot),
            Some((_, local)) => self.snapshot.1 = local,
            None => self.snapshot.1.has_quorum = false,
        }
    }

    fn take(&mut self, snapshot: Snapshot) {
        let is_new = snapshot.0.applied != self.snapshot.0.applied;
        self.snapshot = snapshot;
        if is_new {
            self.derive();
        }
    }

    fn derive(&mut self) {
        let (state, local) = &self.snapshot;
        self.roster.follow(state);
        self.cluster = (self.roster).cluster(state, &standing(state, local), local.has_quorum);
    }

    pub fn cluster(&self) -> Cluster {
        Cluster {
            has_quorum: self.snapshot.1.has_quorum,
            ..self.cluster.clone()
        }
    }

    /// A full state transfer was requested, and the server has not served since.
    pub fn needs_copy(&self) -> bool {
        sections::RECOPY.of(&self.roster.id).on(self.node()) == Some(self.record.term)
    }

    pub fn request_copy(&self) -> Outcome {
        let request = sections::RECOPY.of(&self.roster.id);
        self.send(&request.set(Some(&self.record.term))).map(drop)
    }

    /// What `quorate watch` has decided about this host.
    pub fn withdrawal(&self) -> Option<Symptom> {
        let reports = Reports::at(
            &self.snapshot.0,
            &self.snapshot.1,
            quorate_node::clock::wall_ms(),
        );
        let kind = match reports.from(&self.name)?.withdrawal? {
            Withdrawal::BadNetwork => Kind::BadNetwork,
            Withdrawal::Trial => Kind::Withdrawn,
        };
        Some(Symptom::new(kind, ""))
    }

    /// Backups use a damaged copy only if it is the last one, so that new transactions are still archived.
    fn is_source(&self) -> bool {
        self.health.is_sound()
            || self.health.is_readable() && !self.cluster().has_sound_copy_besides(&self.name)
    }

    /// Where a member listens.
    pub fn host_of(&self, member: &str) -> String {
        quorate_status::site::service_host(&self.snapshot.0, member)
    }

    /// The name of the `galera-writer` resource.
    pub fn writer_resource(&self) -> Option<&str> {
        self.roster.writer_resource(&self.snapshot.0)
    }

    /// Records the last transaction of this server's time as the writer.
    pub fn end_writing(&self, seqno: i64) -> Outcome {
        let mark = self.roster.writer_mark(&self.snapshot.0, &self.name);
        mark.map_or(Ok(()), |mark| {
            log::set_writer_mark(
                &self.roster,
                &self.snapshot,
                &WriterMark {
                    stopped_at: Some(seqno),
                    ..mark
                },
            )
        })
    }

    /// Makes the log agree with `record`. Afterwards the state includes the change.
    pub fn publish(&mut self) -> Outcome {
        if self.is_in_doubt {
            self.take(daemon::current_state()?);
        }
        self.is_in_doubt = true;
        // In this order: a server may become the writer only after its term is recorded.
        self.commit(&sections::MEMBER.of(&self.roster.id).set(Some(&self.record)))?;
        for (name, holds) in [
            (self.roster.synced_attribute(), self.offers_to_write),
            (self.roster.readable_attribute(), self.is_source()),
        ] {
            let value = u8::from(self.record.phase.is_serving() && holds).to_string();
            if self.node().and_then(|it| it.transient.get(&name)) != Some(&value) {
                self.catch_up(daemon::set(&self.name, &name, &value, Lifetime::Reboot)?)?;
            }
        }
        self.commit(&sections::HEALTH.of(&self.roster.id).set(Some(&self.health)))?;
        self.is_in_doubt = false;
        Ok(())
    }

    /// Publishes a section without waiting for the state to include it.
    pub fn send(&self, update: &Update) -> Outcome<LogIndex> {
        daemon::publish(&self.snapshot, update)
    }

    fn node(&self) -> Option<&NodeStatus> {
        self.snapshot.0.nodes.get(self.name.as_str())
    }

    fn commit(&mut self, update: &Update) -> Outcome {
        if update.is_on(self.node()) {
            return Ok(());
        }
        self.catch_up(self.send(update)?)
    }

    fn catch_up(&mut self, index: LogIndex) -> Outcome {
        self.take(daemon::state_when(|(state, _)| state.applied >= index)?);
        Ok(())
    }
}
