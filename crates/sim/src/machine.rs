//! The part of a machine that is not judged: its daemon, its disk, its tmpfs, its BMC.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;

use quorate_core::api::batch::{Batch, Saved, StoreOp};
use quorate_core::api::event::{AgentCall, AgentResult, Event, FoundRun, Outcome};
use quorate_core::api::start::Identity;
use quorate_core::base::ids::{Boot, NodeName, RunId, Session};
use quorate_core::base::level::Level;

use crate::brain::Brain;
use crate::disk::Disk;
use crate::rng::digest;
use crate::scenario::{BmcManner, Device};
use crate::storage::Storage;
use crate::time::{Clock, Time};
use crate::truth::Host;

/// A run of an agent in the world.
#[derive(Debug, Clone)]
pub struct Run {
    /// Its name in the daemon's report.
    pub run: RunId,
    /// What runs.
    pub call: AgentCall,
    /// When it began.
    pub began: Time,
    /// How it will end.
    pub outcome: Outcome,
    /// It does its work (even where it reports otherwise).
    pub works: bool,
    /// A fault makes it go wrong.
    pub is_troubled: bool,
    /// The life of the daemon that began it.
    pub born_in: u64,
    /// The life of the daemon that waits for it.
    pub awaited_by: u64,
}

/// The running daemon.
pub struct Daemon {
    /// The terms of the last guard that it has asked for.
    pub guarded: Option<quorate_core::base::ids::LogIndex>,
    /// What decides.
    pub brain: Box<dyn Brain>,
    /// Batches that wait for the one that is being written.
    pub waiting: VecDeque<Batch>,
    /// What is being written.
    pub writing: Rc<Vec<Batch>>,
    /// The time of the tick that is planned.
    pub planned: Time,
    /// With whom it has connections: others are refused.
    pub peers: BTreeSet<NodeName>,
}

/// What a machine has beside the truth about it.
#[derive(Default)]
pub struct Rack {
    /// Its disk, and the daemon's store on it.
    pub storage: Storage,
    /// Who it is in the cluster, where it joined later.
    pub identity: Option<Identity>,
    /// Its disk is empty; an operator has it admitted.
    pub joins: bool,
    /// Its clock.
    pub clock: Clock,
    /// That has stood still since then.
    pub stopped_clock: Option<Time>,
    /// Number of its boot.
    pub boot: Boot,
    /// When that began.
    pub booted_at: Time,
    /// Counts power cycles: what was planned for an earlier one does not happen.
    pub powers: u64,
    /// Counts starts of the daemon.
    pub lives: u64,
    /// The daemon's session.
    pub session: Session,
    /// The daemon.
    pub daemon: Option<Daemon>,
    /// What the daemon remembers in tmpfs.
    pub tmpfs: BTreeMap<String, Vec<u8>>,
    /// Named runs of this boot, newest last, with their results: what the shell's journal in tmpfs holds.
    pub journal: Vec<(AgentCall, Option<AgentResult>)>,
    /// Runs of agents.
    pub runs: BTreeMap<u64, Run>,
    /// What happens when it is no longer paused.
    pub held: Vec<Held>,
    /// What is wrong with its BMC.
    pub bmc: Vec<BmcManner>,
    /// Which of its two outlets are switched off.
    pub outlets_off: [bool; 2],
    /// Which of its two feeds have no power.
    pub dead_feeds: [bool; 2],
    /// Since when it is off because it was fenced.
    pub fenced: Option<Time>,
    /// How often the other machines' daemons had begun and ended in all when it or one of its outlets was last switched off: whoever
    /// wanted that remembers to have it switched on again, if none has ended since.
    pub fencer_life: Option<u64>,
    /// Who asked for that; nobody any more where an operator has wiped that one's disk since.
    pub fencer: Option<Host>,
    /// Since then these devices were asked to switch it on again, and answer.
    pub asked_on: BTreeSet<Device>,
    /// An operator had a part in its being off, or has destroyed whoever knew of it.
    pub is_helped: bool,
    /// When the last fence device answers that was asked for something about it.
    pub devices_until: Time,
    /// An operator has pulled its plugs.
    pub is_unplugged: bool,
    /// Its last questions, by what must come back, and when it sent them.
    pub questions: VecDeque<(u64, Time)>,
    /// In which lineage and term it was last heard to lead.
    pub led: Option<(u64, u64)>,
    /// It cannot reach BMCs.
    pub cut_from_bmcs: u32,
    /// Its disk is slow.
    pub slow: u32,
    /// Its disk ends no write, nor lets a daemon start, before it has booted anew.
    pub hangs: bool,
    /// Its disk takes seconds.
    pub stalls: u32,
    /// The write under way does.
    pub is_write_stalled: bool,
    /// It is busy with other things.
    pub load: u32,
    /// It stays off (or its daemon stays down) until the quiet phase.
    pub stays_down: bool,
    /// Reset when this passes.
    pub watchdog: Option<Time>,
    /// It is no founder, and was not asked to join yet.
    pub is_spare: bool,
    /// It is being taken out of the cluster.
    pub retires: bool,
    /// An earlier image of its disk.
    pub kept: Option<Disk>,
    /// It has a disk that is not its last one.
    pub is_disk_foreign: bool,
    /// It has come back with an old disk, another's or an empty one at some time.
    pub had_wrong_disk: bool,
    /// An operator has taken it for lost for good.
    pub is_given_up: bool,
    /// The log as its disk has it: digests of its entries, by place.
    pub log: DiskLog,
    /// The level that the installed version speaks.
    pub speaks: Level,
}

/// What a disk says of the log.
#[derive(Debug, Default)]
pub struct DiskLog {
    entries: BTreeMap<u64, u64>,
    /// Entries up to here were told to be committed.
    told: u64,
}

impl DiskLog {
    /// What a daemon finds at its start.
    #[must_use]
    pub fn read(saved: &Saved) -> Self {
        let entries = saved.entries.iter().map(|entry| digest(entry));
        Self {
            entries: (saved.first..).zip(entries).collect(),
            told: 0,
        }
    }

    /// A batch is durable.
    pub fn write(&mut self, batch: &Batch) {
        for operation in &batch.operations {
            match operation {
                StoreOp::Append { first, entries } => {
                    drop(self.entries.split_off(first));
                    // What was committed may be written again, as it was.
                    self.told = self.told.min(first.saturating_sub(1));
                    let digests = entries.iter().map(|entry| digest(entry));
                    self.entries.extend((*first..).zip(digests));
                }
                StoreOp::Compact { upto } => {
                    self.entries = self.entries.split_off(&(upto + 1));
                }
                StoreOp::ClearLog => self.entries.clear(),
                StoreOp::Put { .. } | StoreOp::Form(_) => {}
            }
        }
    }

    /// The place of the last entry; 0 where there is none.
    #[must_use]
    pub fn last(&self) -> u64 {
        self.entries.keys().next_back().copied().unwrap_or(0)
    }

    /// The entries that are committed by now and were not before, with their digests.
    pub fn committed(&mut self, commit: u64) -> Vec<(u64, u64)> {
        let news = (self.told + 1)..=commit.max(self.told + 1);
        let found = self.entries.range(news).map(|(at, what)| (*at, *what));
        let found = found.filter(|(at, _)| *at <= commit).collect();
        self.told = self.told.max(commit);
        found
    }
}

/// Runs that a restarted daemon finds have numbers from here on.
const FOUND_FROM: u64 = 1 << 63;

/// Entries of a journal at most.
const JOURNAL_MAX: usize = 512;

impl Rack {
    /// Its daemon knows that one, and takes frames from it.
    #[must_use]
    pub fn is_peer(&self, name: &NodeName) -> bool {
        let daemon = self.daemon.as_ref();
        daemon.is_some_and(|daemon| daemon.peers.contains(name))
    }

    /// Nothing feeds it.
    #[must_use]
    pub fn is_dark(&self) -> bool {
        let is_dead = |side: usize| self.outlets_off[side] || self.dead_feeds[side];
        self.is_unplugged || is_dead(0) && is_dead(1)
    }

    /// Each outlet that is off was asked to switch it on again; where it is off by its BMC, that was.
    #[must_use]
    pub fn is_asked_on(&self) -> bool {
        let is_asked = |side: usize| self.asked_on.contains(&Device::Outlet(side));
        match self.outlets_off {
            [false, false] => !self.asked_on.is_empty(),
            off => (0..off.len()).all(|side| !off[side] || is_asked(side)),
        }
    }

    /// What the journal gives to a daemon that starts: what ended, and what goes on and is watched again.
    pub fn found_runs(&mut self, life: u64) -> Vec<FoundRun> {
        let mut found = Vec::new();
        for (call, result) in &self.journal {
            let goes_on = self.runs.values().any(|run| run.call.name == call.name);
            if !goes_on {
                found.push((call.clone(), Some(result.clone().unwrap_or_else(lost))));
            }
        }
        let mut numbered: Vec<FoundRun> = found
            .into_iter()
            .enumerate()
            .map(|(number, (call, result))| FoundRun {
                run: RunId(FOUND_FROM + number as u64),
                call,
                result,
            })
            .collect();
        for run in self.runs.values_mut() {
            run.awaited_by = life;
            run.run = RunId(FOUND_FROM + numbered.len() as u64);
            numbered.push(FoundRun {
                run: run.run,
                call: run.call.clone(),
                result: None,
            });
        }
        numbered
    }

    /// A named run begins.
    pub fn journal_begins(&mut self, call: &AgentCall) {
        if !call.name.is_empty() {
            self.journal.push((call.clone(), None));
            let excess = self.journal.len().saturating_sub(JOURNAL_MAX);
            self.journal.drain(..excess);
        }
    }

    /// A named run ended.
    pub fn journal_ends(&mut self, call: &AgentCall, result: &AgentResult) {
        let entry = self
            .journal
            .iter_mut()
            .rev()
            .find(|(known, _)| !call.name.is_empty() && known.name == call.name);
        if let Some((_, kept)) = entry {
            *kept = Some(result.clone());
        }
    }
}

fn lost() -> AgentResult {
    AgentResult {
        outcome: Outcome::Lost,
        exit_reason: String::new(),
        output: String::new(),
        took_ms: 0,
        digests: None,
    }
}

/// What reached a machine while it was paused.
#[derive(Debug)]
pub enum Held {
    /// An event for its daemon.
    Event(u64, Event),
    /// The end of an agent's run.
    RunEnds(u64),
    /// A write that was under way.
    Written(u64, Result<quorate_core::base::ids::BatchId, String>),
}
