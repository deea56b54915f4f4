//! Chooses the server that bootstraps after a full outage.

use std::collections::BTreeSet;
use std::fmt;

use quorate_problem::Code;

use crate::cluster::{Cluster, Host, Member};
use crate::position::Position;
use crate::record::{History, Phase};

/// What a stopped server's files are worth.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Data {
    /// They hold the cluster's history up to this transaction.
    At(i64),
    /// The server has not reported a position since it last ran.
    Unknown,
    /// They are missing or may be inconsistent.
    Zero,
    /// They belong to another cluster.
    Foreign,
    /// They hold transactions that the cluster has discarded.
    Diverged,
}

/// Why no server may bootstrap.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Obstacle {
    /// No waiting server has usable files.
    NoData,
    /// The servers report different UUIDs, and the log does not say which one is the cluster's.
    SeveralHistories,
    /// A server is in maintenance, so an operator may have started it by hand.
    InMaintenance {
        /// That server.
        server: String,
    },
    /// A server may hold transactions that the best waiting one lacks.
    MayBeAhead {
        /// That server.
        server: String,
        /// The last transaction of the best waiting server.
        after: i64,
        /// The last transaction that could be lost, if it is known.
        up_to: Option<i64>,
    },
}

/// The result of an election.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// A server runs, or may run.
    Running,
    /// This server bootstraps.
    Winner(String),
    /// The cluster waits for a server or for an operator.
    Blocked(Vec<Obstacle>),
}

/// An election, with what it rests on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Election {
    /// For each server, in the cluster's order.
    pub data: Vec<Data>,
    /// The waiting server with the most transactions.
    pub best: Option<String>,
    /// The result.
    pub outcome: Outcome,
}

impl Cluster {
    /// Decides which server bootstraps.
    #[must_use]
    pub fn election(&self) -> Election {
        let history = self.history();
        let data: Vec<Data> = self
            .servers
            .iter()
            .map(|server| data_of(server, &history))
            .collect();
        let waiting = self
            .servers
            .iter()
            .zip(&data)
            .filter(|(it, _)| it.phase() == Phase::Waiting);
        let candidates = waiting.filter_map(|(server, data)| match data {
            Data::At(seqno) => Some((server, *seqno)),
            _ => None,
        });
        // Among equals, the first one.
        let best = candidates.rev().max_by_key(|(_, seqno)| *seqno);
        let is_forced =
            |it: &&Member| it.forced_in == Some(history.epoch) && it.phase() == Phase::Waiting;
        let may_run_by_hand = |it: &&Member| {
            !it.is_managed && it.host == Host::Online && it.phase() == Phase::Stopped
        };
        let outcome = if self
            .servers
            .iter()
            .any(|server| server.phase().is_running())
        {
            Outcome::Running
        } else if let Some(forced) = self.servers.iter().find(is_forced) {
            Outcome::Winner(forced.name.clone())
        } else if let Some(server) = self.servers.iter().find(may_run_by_hand) {
            let server = server.name.clone();
            Outcome::Blocked(vec![Obstacle::InMaintenance { server }])
        } else if history.uuid.is_empty() && self.reported_uuids().len() > 1 {
            Outcome::Blocked(vec![Obstacle::SeveralHistories])
        } else if let Some((winner, seqno)) = best {
            let all = self.servers.iter().zip(&data);
            let obstacles: Vec<_> = all
                .filter_map(|(server, data)| self.ahead_of(seqno, server, *data, &history))
                .collect();
            if obstacles.is_empty() {
                Outcome::Winner(winner.name.clone())
            } else {
                Outcome::Blocked(obstacles)
            }
        } else {
            Outcome::Blocked(vec![Obstacle::NoData])
        };
        Election {
            best: best.map(|(server, _)| server.name.clone()),
            data,
            outcome,
        }
    }

    /// The waiting server that holds the most of the cluster's transactions, and the last of them. Files that Galera does not accept
    /// count too, by what InnoDB has recovered.
    pub(crate) fn most_complete(&self) -> Option<(&Member, i64)> {
        let history = self.history();
        let rank = |server: &Member| match data_of(server, &history) {
            Data::At(seqno) => Some((seqno, true)),
            Data::Zero => match data_at(server.health.recovered.as_ref()?, server, &history) {
                Data::At(seqno) => Some((seqno, false)),
                _ => None,
            },
            _ => None,
        };
        let waiting = self
            .servers
            .iter()
            .filter(|it| it.phase() == Phase::Waiting);
        let ranked = waiting.filter_map(|server| Some((server, rank(server)?)));
        let best = ranked.rev().max_by_key(|(_, rank)| *rank);
        best.map(|(server, (seqno, _))| (server, seqno))
    }

    fn reported_uuids(&self) -> BTreeSet<&str> {
        let positions = self
            .servers
            .iter()
            .filter_map(|server| server.record.position.as_ref());
        positions
            .filter(|it| !it.is_zero())
            .map(|it| it.uuid.as_str())
            .collect()
    }

    fn ahead_of(
        &self,
        seqno: i64,
        server: &Member,
        data: Data,
        history: &History,
    ) -> Option<Obstacle> {
        let bound = history.bound_of(server).map(|bound| bound.seqno);
        // A server that is only paused can still record its bootstrap, with the same epoch as the winner's.
        let may_bootstrap =
            server.record.phase == Phase::Bootstrapping && server.downtime.is_none();
        let up_to = match data {
            Data::At(own) => Some(own),
            Data::Unknown if may_bootstrap => None,
            Data::Unknown => bound,
            // Waiting does not repair such files. It is worthwhile only if they can hold the sole copy of an acknowledged transaction.
            Data::Zero | Data::Foreign | Data::Diverged => {
                let writer = self
                    .last_writer
                    .as_ref()
                    .filter(|writer| writer.name == server.name)?;
                [bound, writer.stopped_at].into_iter().flatten().min()
            }
        };
        up_to
            .is_none_or(|last| last > seqno)
            .then(|| Obstacle::MayBeAhead {
                server: server.name.clone(),
                after: seqno,
                up_to,
            })
    }
}

pub(crate) fn data_of(server: &Member, history: &History) -> Data {
    let position = server.record.position.as_ref();
    position.map_or(Data::Unknown, |it| data_at(it, server, history))
}

fn data_at(position: &Position, server: &Member, history: &History) -> Data {
    let fork = history.bound_of(server).filter(|bound| bound.is_fork);
    if position.is_zero() {
        Data::Zero
    } else if !history.uuid.is_empty() && position.uuid != history.uuid {
        Data::Foreign
    } else if fork.is_some_and(|fork| position.seqno > fork.seqno) {
        Data::Diverged
    } else {
        Data::At(position.seqno)
    }
}

impl Obstacle {
    /// The stable code.
    #[must_use]
    pub fn code(&self) -> Code {
        match self {
            Self::NoData => Code::GaleraNoData,
            Self::SeveralHistories => Code::GaleraSeveralHistories,
            Self::InMaintenance { .. } => Code::GaleraInMaintenance,
            Self::MayBeAhead { .. } => Code::GaleraMayBeAhead,
        }
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoData => write!(out, "no waiting server has usable data"),
            Self::SeveralHistories => write!(out, "the servers report different state UUIDs"),
            Self::InMaintenance { server } => write!(
                out,
                "{server} is in maintenance, and its server may have been started by hand"
            ),
            Self::MayBeAhead {
                server,
                after,
                up_to: Some(last),
            } => write!(
                out,
                "transactions {} to {last} may exist only on {server}",
                after + 1
            ),
            Self::MayBeAhead {
                server,
                after,
                up_to: None,
            } => write!(out, "transactions after {after} may exist only on {server}"),
        }
    }
}
