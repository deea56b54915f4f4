//! A Galera cluster's data in the replicated log. All of it is node attributes, named after the `galera` resource:
//!
//! | attribute | lifetime | value |
//! |---|---|---|
//! | `#ID-member` | permanent | the member's [`Record`] |
//! | `#ID-writer` | permanent | a [`WriterMark`] |
//! | `ID-accept-loss` | permanent | the epoch in which an operator has chosen this server |
//! | `ID-synced` | until a reboot | 1 while the server can be the writer |
//! | `ID-seqno` | private | its last transaction, for display |

use quorate_core::api::admin::Lifetime;
use quorate_core::api::evidence::Evidence;
use quorate_core::state::{ClusterState, NodeStatus, Presence};
use quorate_galera::{Cluster, Host, LastWriter, Member, Record};
use quorate_model::cib::{Primitive, SetKind};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::ocf::call::{Call, Failure, Outcome};
use crate::ocf::daemon::{self, Snapshot};

/// That a server is or was the writer.
#[derive(Debug, Serialize, Deserialize)]
pub struct WriterMark {
    /// An index of the log when it began. The greatest one is the most recent writer's.
    pub since: u64,
    pub stopped_at: Option<i64>,
}

/// A `galera` resource and its nodes.
#[derive(Debug, Clone)]
pub struct Roster {
    pub id: String,
    pub servers: Vec<String>,
    pub arbitrator: Option<String>,
}

/// The primitives that use one of Quorate's agents.
fn primitives<'s>(state: &'s ClusterState, agent: &str) -> Vec<&'s Primitive> {
    let mut found = Vec::new();
    quorate_scheduler::source::each_primitive(&state.configuration, &mut |primitive| {
        if primitive.provider.as_deref() == Some("quorate")
            && primitive.agent.as_deref() == Some(agent)
        {
            found.push(primitive);
        }
    });
    found
}

fn parameter<'p>(primitive: &'p Primitive, name: &str) -> &'p str {
    let sets = primitive
        .sets
        .iter()
        .filter(|set| set.kind == SetKind::Instance);
    let pair = sets
        .flat_map(|set| &set.pairs)
        .find(|pair| pair.name == name);
    pair.and_then(|pair| pair.value.as_deref())
        .unwrap_or_default()
}

fn permanent<T: DeserializeOwned>(node: Option<&NodeStatus>, name: &str) -> Option<T> {
    serde_json::from_str(node?.permanent.get(name)?).ok()
}

impl Roster {
    fn new(id: &str, servers: &str, arbitrator: &str) -> Self {
        Self {
            id: id.to_owned(),
            servers: servers
                .split([' ', ','])
                .filter(|it| !it.is_empty())
                .map(str::to_owned)
                .collect(),
            arbitrator: Some(arbitrator.to_owned()).filter(|it| !it.is_empty()),
        }
    }

    pub(super) fn of_call(call: &Call) -> Self {
        Self::new(
            &call.resource,
            &call.get("servers"),
            &call.get("arbitrator"),
        )
    }

    /// Those that are configured.
    pub fn all(state: &ClusterState) -> Vec<Self> {
        let roster = |it: &Primitive| {
            Self::new(
                &it.id,
                parameter(it, "servers"),
                parameter(it, "arbitrator"),
            )
        };
        primitives(state, super::AGENT.name)
            .into_iter()
            .map(roster)
            .collect()
    }

    pub(in crate::ocf) fn named(state: &ClusterState, id: &str) -> Outcome<Self> {
        let found = Self::all(state).into_iter().find(|roster| roster.id == id);
        found.ok_or_else(|| {
            Failure::error(format!("`{id}` is not a primitive of ocf:quorate:galera"))
        })
    }

    /// Takes the list of servers from the configuration, so that all members decide on the same one. A deleted resource keeps its list.
    fn follow(&mut self, state: &ClusterState) {
        let configured = Self::named(state, &self.id).ok();
        if let Some(configured) = configured.filter(|it| !it.servers.is_empty()) {
            self.servers = configured.servers;
        }
    }

    /// The name of its `galera-writer` resource.
    pub fn writer_resource<'s>(&self, state: &'s ClusterState) -> Option<&'s str> {
        let mut all = primitives(state, crate::ocf::writer::AGENT.name).into_iter();
        all.find(|it| parameter(it, "galera") == self.id)
            .map(|it| it.id.as_str())
    }

    /// The node on which the writer has started.
    pub fn writer(&self, state: &ClusterState) -> Option<String> {
        let mut holders = state.holders_of(self.writer_resource(state)?);
        let (node, holder) = holders.next()?;
        (!holder.is_open && holders.next().is_none()).then(|| node.0.clone())
    }

    pub fn accept_loss_attribute(&self) -> String {
        format!("{}-accept-loss", self.id)
    }

    fn writer_attribute(&self) -> String {
        format!("#{}-writer", self.id)
    }

    pub(in crate::ocf) fn set_writer_mark(&self, node: &str, mark: &WriterMark) -> Outcome {
        let value = serde_json::to_string(mark).map_err(Failure::error)?;
        daemon::set(node, &self.writer_attribute(), &value, Lifetime::Forever).map(drop)
    }

    fn writer_mark(&self, state: &ClusterState, node: &str) -> Option<WriterMark> {
        permanent(state.node(&node.into()), &self.writer_attribute())
    }

    fn record_attribute(&self) -> String {
        format!("#{}-member", self.id)
    }

    fn synced_attribute(&self) -> String {
        format!("{}-synced", self.id)
    }

    pub(super) fn seqno_attribute(&self) -> String {
        format!("{}-seqno", self.id)
    }

    /// The last transaction that a running server has reported.
    pub fn seqno(&self, state: &ClusterState, node: &str) -> Option<i64> {
        state
            .node(&node.into())?
            .private
            .get(&self.seqno_attribute())?
            .parse()
            .ok()
    }

    fn member(&self, state: &ClusterState, name: &str) -> Member {
        let node = state.node(&name.into());
        let evidence = node
            .and_then(|node| node.certificate.as_ref())
            .map(|it| it.evidence);
        Member {
            name: name.to_owned(),
            record: permanent(node, &self.record_attribute()).unwrap_or_default(),
            host: match node.map(|node| node.presence) {
                Some(Presence::Online) => Host::Online,
                Some(Presence::Fenced) if evidence.is_some_and(|it| it != Evidence::Device) => {
                    Host::Fenced
                }
                Some(Presence::Fenced) => Host::Isolated,
                _ => Host::Offline,
            },
            boot: state.boot(&name.into()).0,
            forced_in: permanent(node, &self.accept_loss_attribute()),
        }
    }

    pub fn cluster(&self, state: &ClusterState, has_quorum: bool) -> Cluster {
        let marks = self
            .servers
            .iter()
            .filter_map(|name| Some((name, self.writer_mark(state, name)?)));
        let last = marks.max_by_key(|(_, mark)| mark.since);
        Cluster {
            servers: self
                .servers
                .iter()
                .map(|name| self.member(state, name))
                .collect(),
            arbitrator: self
                .arbitrator
                .as_ref()
                .map(|name| self.member(state, name)),
            last_writer: last.map(|(name, mark)| LastWriter {
                name: name.clone(),
                stopped_at: mark.stopped_at,
            }),
            has_quorum,
        }
    }
}

/// This node's record, and the latest state of the cluster.
pub(super) struct OwnRecord {
    pub roster: Roster,
    pub name: String,
    /// What the log should say.
    pub record: Record,
    snapshot: Snapshot,
    /// A request has failed, and may still be applied.
    is_in_doubt: bool,
}

impl OwnRecord {
    pub fn load(mut roster: Roster) -> Outcome<Self> {
        let snapshot = daemon::current_state()?;
        roster.follow(&snapshot.0);
        let name = snapshot.1.name.clone();
        let record = Record {
            boot: snapshot.1.incarnation.boot.0,
            ..roster.member(&snapshot.0, &name).record
        };
        Ok(Self {
            roster,
            name,
            record,
            snapshot,
            is_in_doubt: false,
        })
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
        self.roster.follow(&snapshot.0);
        self.snapshot = snapshot;
    }

    pub fn cluster(&self) -> Cluster {
        self.roster
            .cluster(&self.snapshot.0, self.snapshot.1.has_quorum)
    }

    /// Records the last transaction of this server's time as the writer.
    pub fn end_writing(&self, seqno: i64) -> Outcome {
        let mark = self.roster.writer_mark(&self.snapshot.0, &self.name);
        mark.map_or(Ok(()), |mark| {
            self.roster.set_writer_mark(
                &self.name,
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
        let record = serde_json::to_string(&self.record).map_err(Failure::error)?;
        let synced = u8::from(self.record.phase.is_serving()).to_string();
        // In this order: a server may become the writer only after its term is recorded.
        for (name, value, lifetime) in [
            (self.roster.record_attribute(), record, Lifetime::Forever),
            (self.roster.synced_attribute(), synced, Lifetime::Reboot),
        ] {
            let node = self.snapshot.0.node(&self.name.as_str().into());
            let known = node.and_then(|node| {
                node.permanent
                    .get(&name)
                    .or_else(|| node.transient.get(&name))
            });
            if known != Some(&value) {
                let index = daemon::set(&self.name, &name, &value, lifetime)?;
                self.take(daemon::state_when(|(state, _)| state.applied >= index)?);
            }
        }
        self.is_in_doubt = false;
        Ok(())
    }
}
