//! All members' records, with what Quorate knows about their hosts.

use crate::confirmation::ConfirmedView;
use crate::health::{Health, Kind};
use crate::record::{Bound, History, Phase, Record};

/// The state of a member's host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Host {
    /// It is a member of the cluster.
    Online,
    /// It is unreachable or has left. Its server may still run.
    Offline,
    /// It was fenced, but not by switching off its power. Its server may still run.
    Isolated,
    /// It was fenced, and its processes are gone. Or its lease has ended: it then has no clients, and its server is stopped before it rejoins.
    Fenced,
}

/// One period in which the resource is stopped on a node. If two states of the log show the same one, the member has not run in between.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Downtime {
    /// The last entry with which the node has booted, left or been fenced.
    pub last_entry: u64,
    /// The number of the resource's last operation on the node.
    pub last_call: i64,
}

/// A server or the arbitrator.
#[derive(Debug, Clone)]
pub struct Member {
    /// The node's name, which is also its `wsrep_node_name`.
    pub name: String,
    /// Its record.
    pub record: Record,
    /// Its host.
    pub host: Host,
    /// The host's current boot.
    pub boot: u64,
    /// Its downtime, unless a process of it may exist or may start.
    pub downtime: Option<Downtime>,
    /// The epoch in which an operator has told it to bootstrap, whatever is lost.
    pub forced_in: Option<u64>,
    /// What it reports about its server.
    pub health: Health,
    /// The cluster may act on it: neither the resource nor its node is in maintenance.
    pub is_managed: bool,
    /// Its node is in standby.
    pub is_standby: bool,
}

impl Member {
    /// Its phase, corrected for what has happened to its host since.
    #[must_use]
    pub fn phase(&self) -> Phase {
        let is_gone = self.is_fenced() || self.boot != self.record.boot;
        let cannot_start = self.record.phase == Phase::Waiting && self.host != Host::Online;
        if is_gone || cannot_start {
            Phase::Stopped
        } else {
            self.record.phase
        }
    }

    /// The others may continue without it. If its server still runs, that must not become the writer.
    #[must_use]
    pub fn is_fenced(&self) -> bool {
        self.host == Host::Fenced
    }

    /// It waits for its turn, and nothing on its host keeps it out.
    pub(crate) fn wants_to_join(&self) -> bool {
        self.phase() == Phase::Waiting
            && self.is_managed
            && self.health.find(Kind::BadNetwork).is_none()
    }

    /// It is an up-to-date server on a host that responds.
    #[must_use]
    pub fn is_serving(&self) -> bool {
        self.host == Host::Online && self.phase().is_serving()
    }
}

/// The server that was the writer most recently.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LastWriter {
    /// Its name.
    pub name: String,
    /// Its last transaction, if it has stopped writing in an orderly way.
    pub stopped_at: Option<i64>,
}

/// A Galera cluster at one index of the log.
#[derive(Debug, Clone, Default)]
pub struct Cluster {
    /// The members with data, in the configured order.
    pub servers: Vec<Member>,
    /// The member that only votes.
    pub arbitrator: Option<Member>,
    /// The most recent writer.
    pub last_writer: Option<LastWriter>,
    /// The node that reads the log has quorum.
    pub has_quorum: bool,
    /// The resource is configured to be stopped.
    pub is_disabled: bool,
    /// The node on which the `galera-writer` resource has started.
    pub writer: Option<String>,
    /// That resource is configured to run.
    pub needs_writer: bool,
    /// The cluster may act on that resource.
    pub is_writer_managed: bool,
    /// The nodes whose HAProxy gives the writer no clients, each with the status that it reports.
    pub closed_routes: Vec<(String, String)>,
    /// The latest requests of switchovers for an inspection, each with the server that is to become the writer.
    pub inspections: Vec<(String, String)>,
}

impl Cluster {
    /// The servers and the arbitrator.
    pub fn members(&self) -> impl Iterator<Item = &Member> {
        self.servers.iter().chain(&self.arbitrator)
    }

    /// The member with this name.
    #[must_use]
    pub fn member(&self, name: &str) -> Option<&Member> {
        self.members().find(|member| member.name == name)
    }

    /// The latest history.
    #[must_use]
    pub fn history(&self) -> History {
        self.servers
            .iter()
            .fold(History::default(), |known, server| {
                known.merged(&server.record.history)
            })
    }

    /// The history as a serving member records it: with a bound for each server that its confirmed view has left behind.
    pub(crate) fn history_in_view(&self, confirmed: Option<&ConfirmedView>) -> History {
        let mut history = self.history();
        let Some(confirmed) = confirmed else {
            return history;
        };
        for server in &self.servers {
            // Only an absent server gets one: a server that is only cut off can return without a new term.
            let (absence, term) = (confirmed.absence_of(&server.name), server.record.term);
            if absence.is_some_and(|it| it.term == term) && history.bound_of(server).is_none() {
                let bound = Bound {
                    term,
                    seqno: confirmed.seqno,
                    is_fork: false,
                };
                history.behind.insert(server.name.clone(), bound);
            }
        }
        history
    }

    /// The history that begins when `winner` bootstraps at `seqno`. The caller fills in the UUID.
    pub(crate) fn history_after_bootstrap(&self, winner: &str, seqno: i64) -> History {
        let before = self.history();
        let bound = |server: &Member| {
            let earlier = before.bound_of(server).filter(|bound| bound.is_fork);
            let is_within = server
                .record
                .position
                .as_ref()
                .is_some_and(|it| it.seqno <= seqno);
            let bound = Bound {
                term: server.record.term,
                seqno: earlier.map_or(seqno, |fork| fork.seqno.min(seqno)),
                is_fork: earlier.is_some() || !is_within,
            };
            (server.name.clone(), bound)
        };
        let others = self.servers.iter().filter(|server| server.name != winner);
        History {
            epoch: before.epoch + 1,
            uuid: before.uuid.clone(),
            behind: others.map(bound).collect(),
        }
    }
}

impl History {
    /// The server's bound, if it still holds. A term that began in an earlier epoch does not end it: that record was delayed, and
    /// is about a primary component that the cluster has given up.
    pub(crate) fn bound_of(&self, server: &Member) -> Option<Bound> {
        let is_outdated = server.record.history.epoch < self.epoch;
        self.behind
            .get(&server.name)
            .copied()
            .filter(|bound| bound.term == server.record.term || is_outdated)
    }
}
