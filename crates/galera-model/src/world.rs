//! The model's state: the cluster's log, and what really exists on each node.

use std::sync::Arc;

use quorate_galera::{
    Cluster, ConfirmedView, Downtime, Health, Host, LastWriter, Member, Phase, Position, Record,
    RecordKeeper,
};

/// The nodes, by their index. The last one has the arbitrator, and the others a server.
pub const NAMES: [&str; 4] = ["a", "b", "c", "t"];
pub const ARBITRATOR: usize = 3;
/// The most rows that a search can write.
pub const ROWS_MAX: usize = 2;

/// A set of nodes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Nodes(u8);

impl Nodes {
    pub fn of(nodes: impl IntoIterator<Item = usize>) -> Self {
        Self(nodes.into_iter().fold(0, |bits, node| bits | 1 << node))
    }

    pub fn has(self, node: usize) -> bool {
        self.0 & 1 << node != 0
    }

    pub fn iter(self) -> impl Iterator<Item = usize> {
        (0..NAMES.len()).filter(move |node| self.has(*node))
    }

    pub fn servers(self) -> impl Iterator<Item = usize> {
        self.iter().filter(|node| *node != ARBITRATOR)
    }

    pub fn count(self) -> u32 {
        self.0.count_ones()
    }

    pub fn with(self, node: usize) -> Self {
        Self(self.0 | 1 << node)
    }

    pub fn without(self, others: Self) -> Self {
        Self(self.0 & !others.0)
    }

    pub fn names(self) -> impl Iterator<Item = String> {
        self.iter().map(|node| NAMES[node].to_owned())
    }
}

/// A copy of the database. Each row takes one seqno.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Data {
    pub seqno: u8,
    /// The seqno of each row that it has.
    pub rows: [Option<u8>; ROWS_MAX],
}

impl Data {
    pub fn has_rows(self, count: usize) -> bool {
        self.rows[..count].iter().all(Option::is_some)
    }
}

pub fn position(seqno: Option<u8>) -> Position {
    seqno.map_or_else(Position::zero, |seqno| Position {
        uuid: "cluster".to_owned(),
        seqno: seqno.into(),
    })
}

/// What the log has about one member.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Entry {
    pub record: Record,
    /// It was powered off or its lease has ended, and its instance has not been stopped since.
    pub is_fenced: bool,
    pub downtime: Option<Downtime>,
}

/// The cluster's log at one index.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Log {
    /// `None` for a node that the site does not have.
    pub entries: [Option<Arc<Entry>>; NAMES.len()],
    pub last_writer: Option<usize>,
    pub writer_stopped_at: Option<i64>,
}

impl Log {
    pub fn entry(&self, node: usize) -> &Entry {
        self.entries[node].as_ref().expect("a member")
    }

    pub fn entry_mut(&mut self, node: usize) -> &mut Entry {
        Arc::make_mut(self.entries[node].as_mut().expect("a member"))
    }

    pub fn members(&self) -> Nodes {
        Nodes::of((0..NAMES.len()).filter(|node| self.entries[*node].is_some()))
    }

    /// Every node acts as if it had quorum, which permits more than any real set of voters does.
    pub fn cluster(&self) -> Cluster {
        let member = |node: usize| {
            let entry = self.entry(node);
            Member {
                name: NAMES[node].to_owned(),
                record: entry.record.clone(),
                host: match entry.is_fenced {
                    true => Host::Fenced,
                    false => Host::Online,
                },
                boot: 0,
                downtime: entry.downtime,
                forced_in: None,
                health: Health::default(),
                is_managed: true,
                is_standby: false,
            }
        };
        Cluster {
            servers: self.members().servers().map(member).collect(),
            arbitrator: (self.members().has(ARBITRATOR)).then(|| member(ARBITRATOR)),
            last_writer: self.last_writer.map(|node| LastWriter {
                name: NAMES[node].to_owned(),
                stopped_at: self.writer_stopped_at,
            }),
            has_quorum: true,
            ..Cluster::default()
        }
    }
}

/// Where a process stands in Galera's group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Standing {
    /// It has not been a member yet.
    Connecting,
    /// It is in the primary component with this view.
    Primary(Nodes),
    /// It is outside, and this was its last primary view.
    Outside(Nodes),
}

/// What a server answers to a poll.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Answer {
    Nothing,
    Synced { view: Nodes, seqno: u8 },
    NonPrimary,
}

/// MariaDB or `garbd`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Process {
    pub standing: Standing,
    /// What it has received. A crash loses the part that is not in its files.
    pub received: Option<Data>,
    /// Its applier is held up, so its files and this answer do not change.
    pub held_answer: Option<Answer>,
    /// It may have been the writer when its lease ended, and has been in the primary component since.
    pub keeps_clients: bool,
    /// Its eviction list. It matters only outside the primary component.
    pub evicts: Nodes,
    /// The others do not take it back.
    pub is_evicted: bool,
    /// It has continued without a majority of its view.
    pub is_survivor: bool,
}

impl Process {
    pub fn view(&self) -> Option<Nodes> {
        match self.standing {
            Standing::Primary(view) => Some(view),
            _ => None,
        }
    }

    pub fn answer(&self) -> Answer {
        self.held_answer.unwrap_or(match self.standing {
            Standing::Connecting => Answer::Nothing,
            Standing::Primary(view) => Answer::Synced {
                view,
                seqno: self.received.map_or(0, |data| data.seqno),
            },
            Standing::Outside(_) => Answer::NonPrimary,
        })
    }
}

/// What a supervisor remembers about its running server.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Memory {
    pub phase: Phase,
    pub view: Nodes,
    pub unsupervised: Vec<String>,
    pub confirmed: Option<ConfirmedView>,
    pub keeper: RecordKeeper,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub enum Supervisor {
    /// The resource is stopped, or the host is off.
    #[default]
    Stopped,
    Waiting,
    Running(Arc<Memory>),
    Arbitrating {
        started_in: u64,
    },
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Node {
    /// `None` for the arbitrator, and after the files were discarded.
    pub files: Option<Data>,
    pub process: Option<Process>,
    pub supervisor: Supervisor,
    /// The earlier state of the log on which the supervisor decides. A change of its record brings it up to date.
    pub stale_log: Option<Arc<Log>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct World {
    pub log: Log,
    pub nodes: [Node; NAMES.len()],
    /// The number of rows whose commit a client has seen.
    pub acknowledged: usize,
    pub faults: u8,
    /// A server has continued without a majority, and without one of those rows.
    pub has_stale_survivor: bool,
}

impl World {
    /// The log as the supervisor on `node` knows it.
    pub fn log_on(&self, node: usize) -> &Log {
        self.nodes[node].stale_log.as_deref().unwrap_or(&self.log)
    }

    pub fn process_mut(&mut self, node: usize) -> &mut Process {
        self.nodes[node].process.as_mut().expect("it runs")
    }

    pub fn view_of(&self, node: usize) -> Option<Nodes> {
        self.nodes[node].process.as_ref()?.view()
    }

    /// Whether the server on `node` has received every acknowledged row.
    pub fn has_all_rows(&self, node: usize) -> bool {
        let received = self.nodes[node].process.and_then(|it| it.received);
        received.unwrap_or_default().has_rows(self.acknowledged)
    }
}
