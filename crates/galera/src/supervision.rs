//! What a member does next with its own server.

use std::fmt;

use crate::cluster::{Cluster, Host, Member};
use crate::confirmation::ConfirmedView;
use crate::diagnosis::Findings;
use crate::election::{Data, Outcome, data_of};
use crate::health::Kind;
use crate::position::Position;
use crate::record::Phase;

/// How long servers outside the primary component get to form it again, if none serves.
const MERGE_MS: u64 = 10_000;
/// How long a server gets to return to a primary component that exists.
const REJOIN_MS: u64 = 60_000;
/// How long a server may leave queries unanswered.
const SILENT_MS: u64 = 60_000;
/// The same, if the other servers have already dropped it.
const SILENT_AND_DROPPED_MS: u64 = 2_000;
/// How long a deadlock of schema changes must be seen. Only the end of the process resolves it.
const DEADLOCKED_MS: u64 = 2_000;
/// How long a server gets to catch up after the sessions that held locks were closed.
const CATCH_UP_MS: u64 = 5_000;
/// The longest pause of all writes that a server may cause before it is acted on, if it could also lag behind.
const PAUSE_MS_MAX: u64 = 2_000;
/// What a full state transfer is assumed to need: this time, and one more millisecond for so many bytes.
const COPY_MS_MIN: u64 = 30_000;
const COPIED_BYTES_A_MS: u64 = 50_000;
/// By then the other servers have reported whether their files were deleted or damaged too.
const FILES_LOST_MS: u64 = 5_000;

/// The resource's timeouts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// How long a starting server may leave its files unchanged.
    pub transfer_ms: u64,
    /// How long a server may be unable to commit while another one can.
    pub commit_ms: u64,
    /// How long a server may hold the others in flow control without committing.
    pub flow_control_ms: u64,
    /// The agent sets the limit of flow control, so a server can fall behind without holding up the others.
    pub permits_lag: bool,
}

impl Limits {
    /// A schema change commits nothing until its end, and can keep a disk very busy.
    pub(crate) fn commit_ms_for(self, findings: &Findings) -> u64 {
        match findings.lasted_ms(Kind::SchemaChange) {
            Some(_) => self.commit_ms.max(SILENT_MS),
            None => self.commit_ms,
        }
    }
}

/// How to start a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Launch {
    /// As a new primary component.
    Bootstrap,
    /// As a member of the existing one.
    Join {
        /// Its files must be replaced by a full state transfer.
        discards_files: bool,
        /// The servers that can send a transfer without blocking the writer.
        donors: Vec<String>,
    },
}

/// What a member knows about its running server.
#[derive(Debug, Clone, Default)]
pub struct Observation {
    /// Its phase.
    pub phase: Phase,
    /// For how long it has been in that phase.
    pub phase_ms: u64,
    /// For how long it has not answered a query. It is 0 before its first answer.
    pub silent_ms: u64,
    /// For how long a starting server has not changed its files.
    pub idle_ms: u64,
    /// The last primary view that it has reported: each member's name and UUID, sorted. It can be out of date.
    pub view: Vec<(String, String)>,
    /// The last view that was confirmed.
    pub confirmed: Option<ConfirmedView>,
    /// Its position when it last served.
    pub position: Option<Position>,
    /// The UUIDs on its eviction list.
    pub evicted: Vec<String>,
    /// The UUIDs in its view that no supervisor has started.
    pub unsupervised: Vec<String>,
    /// Its socket is closed or missing, as during a shutdown. That is no sign of a hang.
    pub is_closed: bool,
    /// The other members have voted it out, because it could not apply a transaction.
    pub is_inconsistent: bool,
    /// A full state transfer is requested for it.
    pub needs_copy: bool,
    /// The size of its files. It is measured only while the server is behind.
    pub data_bytes: Option<u64>,
    /// There is room to keep its files beside a new copy. This is measured only while they are damaged.
    pub can_keep_files: bool,
    /// Its symptoms.
    pub findings: Findings,
}

impl Observation {
    pub(crate) fn view_names(&self) -> Vec<String> {
        self.view.iter().map(|(name, _)| name.clone()).collect()
    }
}

/// What to do with a running server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Nothing.
    Continue,
    /// Evict the member with this UUID.
    Evict(String),
    /// Empty the eviction list. While it has entries, a joining member suspends all writes for the suspect timeout.
    ForgetEvictions,
    /// Declare it the primary component.
    BecomePrimary,
    /// Shut it down, so that it can take part in an election or join again.
    Restart,
    /// Make it read-only, because it is not the writer.
    MakeReadOnly,
    /// Close these sessions, each given with its description. Their locks hold the cluster in flow control.
    CloseSessions(Vec<(u64, String)>),
    /// Close the session of a backup that has paused the writer, and waits for a client that may need the writer to continue.
    EndBackup(u64),
    /// Shut it down, because it holds the cluster in flow control. It then joins again.
    TakeOut,
    /// Shut it down, because it works on deleted files. It then joins again.
    ReplaceFiles,
    /// Shut it down, because its data differs from the others'. It then gets a full state transfer.
    ReplaceData,
    /// Shut it down, and move its files aside, because they are corrupt. It then gets a full state transfer.
    ReplaceDamaged,
    /// Kill it, because its network holds up the others. It joins again when that is good.
    Leave,
    /// Request a full state transfer, because it is further behind than that takes.
    RequestCopy,
    /// Kill it. The resource has failed.
    Fail(Trouble),
}

/// Why a server is killed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trouble {
    /// It does not answer.
    Hung,
    /// Two schema changes wait for each other.
    Deadlocked,
    /// Its disk finishes no write.
    DiskHung,
    /// Its start or state transfer makes no progress.
    TransferStalled,
    /// No server is left that could send it data.
    DonorLost,
}

impl fmt::Display for Trouble {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Hung => "the server does not answer queries",
            Self::Deadlocked => "two schema changes have deadlocked the server",
            Self::DiskHung => "the data disk has finished no write within commit_timeout",
            Self::TransferStalled => {
                "the starting server has not changed its files within transfer_timeout"
            }
            Self::DonorLost => "no server is left to send a state transfer",
        })
    }
}

impl Cluster {
    fn others<'c>(&'c self, name: &'c str) -> impl Iterator<Item = &'c Member> + Clone {
        self.servers
            .iter()
            .filter(move |server| server.name != name)
    }

    fn serving<'c>(&'c self, except: &'c str) -> impl Iterator<Item = &'c Member> + Clone {
        self.others(except)
            .filter(|server| server.phase().is_serving())
    }

    /// A primary component exists, and has finished removing this member's former process.
    fn admits(&self, name: &str) -> bool {
        let mut serving = self.serving(name).peekable();
        serving.peek().is_some()
            && serving.all(|server| !server.record.view.iter().any(|it| it == name))
    }

    /// Whether the member's host is to blame for a bad service network.
    #[must_use]
    pub fn has_bad_network(&self, name: &str) -> bool {
        self.member(name)
            .is_some_and(|member| member.health.find(Kind::BadNetwork).is_some())
    }

    /// Whether another server is known to serve, with data that can be copied.
    #[must_use]
    pub fn has_sound_copy_besides(&self, name: &str) -> bool {
        self.has_quorum
            && self
                .others(name)
                .any(|server| server.is_serving() && server.health.is_sound())
    }

    /// Whether the cluster may act on this member.
    #[must_use]
    pub fn is_managed(&self, name: &str) -> bool {
        self.member(name).is_none_or(|member| member.is_managed)
    }

    /// The UUIDs in `view` that no supervisor has started: each has appeared while its member's record said that it does not run.
    #[must_use]
    pub fn unsupervised(&self, view: &[(String, String)], before: &Observation) -> Vec<String> {
        let is_by_hand = |entry: &&(String, String)| {
            (self.member(&entry.0)).is_some_and(|it| !it.phase().is_running())
                && (before.unsupervised.contains(&entry.1) || !before.view.contains(entry))
        };
        let found = view.iter().filter(is_by_hand);
        found.map(|(_, uuid)| uuid.clone()).collect()
    }

    /// Whether a waiting server starts now. It must record its new phase, and get the same answer again, before it does: of two servers
    /// that decide at once, at least one then sees the other.
    #[must_use]
    pub fn launch(&self, name: &str) -> Option<Launch> {
        let is_starting =
            |server: &Member| matches!(server.phase(), Phase::Joining | Phase::Bootstrapping);
        if !self.has_quorum || !self.is_managed(name) || self.others(name).any(is_starting) {
            return None;
        }
        if self.election().outcome == Outcome::Winner(name.to_owned()) {
            return Some(Launch::Bootstrap);
        }
        let next = self.servers.iter().find(|server| server.wants_to_join())?;
        let is_writer = |server: &Member| {
            self.last_writer
                .as_ref()
                .is_some_and(|it| it.name == server.name)
        };
        (next.name == name && self.admits(name)).then(|| Launch::Join {
            discards_files: data_of(next, &self.history()) == Data::Diverged,
            donors: {
                let sound = self.serving(name).filter(|server| server.health.is_sound());
                // Galera would choose among all, so the writer is named if a damaged server could be chosen instead.
                let spares_writer = sound.clone().count() == self.serving(name).count();
                let (writer, others): (Vec<_>, Vec<_>) =
                    sound.partition(|server| is_writer(server));
                let all = others
                    .into_iter()
                    .chain(writer.into_iter().filter(|_| !spares_writer));
                all.map(|server| server.name.clone()).collect()
            },
        })
    }

    /// Whether the arbitrator runs. `started_in` is the epoch in which its process started: it cannot join a later one.
    #[must_use]
    pub fn needs_arbitrator(&self, name: &str, started_in: Option<u64>) -> bool {
        match started_in {
            _ if !self.is_managed(name) => started_in.is_some(),
            // A single server may need its vote.
            _ if self.has_bad_network(name)
                && (started_in.is_none() || self.serving(name).count() >= 2) =>
            {
                false
            }
            Some(epoch) => {
                epoch == self.history().epoch
                    && self.servers.iter().any(|it| it.phase().is_running())
            }
            // Members that join at the same time can pause all writes for the suspect timeout.
            None => {
                let is_joining = |it: &Member| it.phase() == Phase::Joining || it.wants_to_join();
                self.has_quorum && self.admits(name) && !self.servers.iter().any(is_joining)
            }
        }
    }

    /// What to do with the running server of `name`.
    #[must_use]
    pub fn step(&self, name: &str, server: &Observation, limits: Limits) -> Step {
        let is_serving = server.phase.is_serving();
        if !self.is_managed(name) {
            // An eviction from before the maintenance would otherwise obstruct the operator.
            return match self.eviction(name, server) {
                Some(step @ Step::ForgetEvictions) if is_serving => step,
                _ => Step::Continue,
            };
        }
        if self.has_bad_network(name) && self.has_sound_copy_besides(name) {
            return Step::Leave;
        }
        if let Some(step) = self.step_when_stuck(name, server, limits) {
            return step;
        }
        if let Some(session) = server.findings.blocked_backup {
            return Step::EndBackup(session);
        }
        match server.phase {
            Phase::Joining | Phase::Bootstrapping if server.idle_ms >= limits.transfer_ms => {
                Step::Fail(Trouble::TransferStalled)
            }
            // Without quorum the log may be out of date, and the other side of a partition may be acting on a newer one.
            _ if !self.has_quorum => Step::Continue,
            Phase::Joining if server.idle_ms >= MERGE_MS && self.serving(name).next().is_none() => {
                Step::Fail(Trouble::DonorLost)
            }
            // It cannot return to the primary component.
            Phase::NonPrimary if server.is_inconsistent && self.serving(name).next().is_some() => {
                Step::ReplaceData
            }
            Phase::NonPrimary => self.step_outside(name, server),
            Phase::Synced | Phase::Donor => {
                let is_writable = server.findings.lasted_ms(Kind::Writable).is_some();
                let read_only =
                    (is_writable && self.is_writer_managed).then_some(Step::MakeReadOnly);
                self.eviction(name, server)
                    .or_else(|| self.end_flow_control(name, server, limits))
                    .or_else(|| self.replace_files(name, server))
                    .or_else(|| self.copy_instead_of_applying(name, server, limits))
                    .or(read_only)
                    .unwrap_or(Step::Continue)
            }
            _ => Step::Continue,
        }
    }

    /// The step for a server that does not answer, or whose disk hangs.
    fn step_when_stuck(&self, name: &str, server: &Observation, limits: Limits) -> Option<Step> {
        let is_dropped = self.has_quorum && self.admits(name);
        if is_dropped && server.silent_ms >= SILENT_AND_DROPPED_MS {
            return Some(match server.is_closed {
                true => Step::Restart,
                false => Step::Fail(Trouble::Hung),
            });
        }
        if server.findings.deadlocked_ms >= DEADLOCKED_MS {
            return Some(Step::Fail(Trouble::Deadlocked));
        }
        // A restart does not repair a disk. It helps only if the others can continue, for which they need a majority.
        if let Some(lasted_ms) = server.findings.lasted_ms(Kind::DiskHung) {
            let helps = self.has_quorum && self.has_replacement(name) && server.view.len() > 2;
            let is_due = lasted_ms >= limits.commit_ms_for(&server.findings);
            return (helps && is_due).then_some(Step::Fail(Trouble::DiskHung));
        }
        (server.silent_ms >= SILENT_MS && !server.is_closed).then_some(Step::Fail(Trouble::Hung))
    }

    fn eviction(&self, name: &str, server: &Observation) -> Option<Step> {
        let is_evicting = (server.view.iter()).any(|(_, uuid)| server.evicted.contains(uuid));
        match self.member_to_evict(name, server) {
            _ if is_evicting => None,
            Some(uuid) => Some(Step::Evict(uuid.to_owned())),
            None => (!server.evicted.is_empty()).then_some(Step::ForgetEvictions),
        }
    }

    /// Neither `wsrep_desync` nor a higher `gcs.fc_limit` ends flow control while the applier is blocked. Leaving the cluster does.
    fn end_flow_control(&self, name: &str, server: &Observation, limits: Limits) -> Option<Step> {
        let findings = &server.findings;
        // A server that does not answer cannot report that it is the cause.
        let is_felt = (self.others(name)).any(|it| it.health.find(Kind::Throttled).is_some());
        let silent_ms = findings.lasted_ms(Kind::Silent).filter(|_| is_felt);
        let (held_ms, limit_ms) = match findings.lasted_ms(Kind::FlowControl).or(silent_ms) {
            // When it joins again, it applies the transaction while the others write.
            Some(held_ms) if limits.permits_lag && limits.flow_control_ms != u64::MAX => {
                (held_ms, limits.flow_control_ms.min(PAUSE_MS_MAX))
            }
            // A large transaction ends by itself, and a restart would have to apply it again. But all writes wait for it.
            Some(held_ms) if findings.is_applying => {
                (held_ms, limits.flow_control_ms.saturating_mul(8))
            }
            Some(held_ms) => (held_ms, limits.flow_control_ms),
            // Its applier is blocked. No write waits, but the server cannot take over.
            None if limits.permits_lag => {
                (findings.lasted_ms(Kind::Stalled)?, limits.flow_control_ms)
            }
            None => return None,
        };
        let overdue_ms = (held_ms.min(findings.no_commit_ms)).checked_sub(limit_ms)?;
        // The writer gives up its role first.
        if !self.is_spare(name) {
            None
        } else if overdue_ms < CATCH_UP_MS {
            Some(Step::CloseSessions(findings.lock_holders.clone()))
        } else {
            Some(Step::TakeOut)
        }
    }

    /// Whether clients are served without this server: it is not the writer, and another one is fit.
    fn is_spare(&self, name: &str) -> bool {
        self.writer.as_deref() != Some(name) && self.has_replacement(name)
    }

    /// The last server keeps running: its open files may be the only copy.
    fn replace_files(&self, name: &str, server: &Observation) -> Option<Step> {
        let is_spare = self.is_spare(name);
        if is_spare && server.needs_copy {
            return Some(Step::ReplaceData);
        }
        let damaged_ms = server.findings.lasted_ms(Kind::Damaged);
        if is_spare && server.can_keep_files && damaged_ms >= Some(FILES_LOST_MS) {
            return Some(Step::ReplaceDamaged);
        }
        (is_spare && server.findings.lasted_ms(Kind::FilesLost)? >= FILES_LOST_MS)
            .then_some(Step::ReplaceFiles)
    }

    /// Nothing tells how long a transaction will still take. In a table without a key, that grows with the square of the rows.
    fn copy_instead_of_applying(
        &self,
        name: &str,
        server: &Observation,
        limits: Limits,
    ) -> Option<Step> {
        let findings = &server.findings;
        let copy_ms = COPY_MS_MIN + server.data_bytes? / COPIED_BYTES_A_MS;
        let is_slow = findings.lasted_ms(Kind::Behind)? >= copy_ms
            && findings.no_commit_ms >= CATCH_UP_MS
            && findings.lasted_ms(Kind::SchemaChange).is_none();
        let is_spare = self.is_spare(name);
        (limits.permits_lag && is_slow && is_spare && server.phase == Phase::Synced)
            .then_some(Step::RequestCopy)
    }

    fn step_outside(&self, name: &str, server: &Observation) -> Step {
        let mut running = self.others(name).filter(|it| it.phase().is_running());
        if running.clone().next().is_none() {
            return self.step_alone(name, server);
        }
        // Its fencing is awaited.
        if running.any(|it| it.host != Host::Online) {
            return Step::Continue;
        }
        let patience_ms = if self.serving(name).next().is_some() {
            REJOIN_MS
        } else {
            MERGE_MS
        };
        if server.phase_ms >= patience_ms {
            Step::Restart
        } else {
            Step::Continue
        }
    }
}
