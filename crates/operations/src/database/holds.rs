//! Performs the steps of a restore or a repair that concern the cluster.

use std::io::Write;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use quorate_client::connection;
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Result};
use quorate_core::state::ClusterState;
use quorate_galera::{Cluster, Host, Member, Phase};
use quorate_status::backup::{ARCHIVE_RESOURCE, JOBS_RESOURCE};
use quorate_status::galera::roster::{Roster, standing};

use super::steps::{self, Failure, Goal, Hold, Stage, Step};
use crate::ticker::Ticker;

/// How long the cluster gets for one stop or start. It is above the resources' own timeouts.
const PATIENCE: Duration = Duration::from_secs(900);

pub struct Holds<'a> {
    pub context: &'a Context,
    /// The beginning of the constraints' IDs.
    pub prefix: &'static str,
    /// `None` for a single server on shared disks.
    pub galera: Option<Roster>,
    /// This host.
    pub node: String,
}

fn has_stopped(state: &ClusterState, roster: &Roster, server: &Member) -> bool {
    server.phase() == Phase::Stopped
        && !state
            .held_by(&server.name.as_str().into())
            .any(|id| id.split(':').next() == Some(&roster.id))
}

impl Holds<'_> {
    pub fn cluster(&self) -> Result<Option<Cluster>> {
        let (state, local) = connection::fetch(self.context)?;
        let cluster = |it: &Roster| it.cluster(&state, &standing(&state, &local), local.has_quorum);
        Ok(self.galera.as_ref().map(cluster))
    }

    /// Runs a verb of this program.
    pub fn quorate(&self, words: &[&str], input: &str) -> Result<()> {
        let run = || {
            let mut command = Command::new(std::env::current_exe()?);
            command
                .arg("--socket")
                .arg(&self.context.socket)
                .arg("--yes")
                .args(words);
            let mut child = command
                .stdin(Stdio::piped())
                .stdout(Stdio::null())
                .stderr(Stdio::piped())
                .spawn()?;
            child
                .stdin
                .take()
                .map(|mut it| it.write_all(input.as_bytes()))
                .transpose()?;
            child.wait_with_output()
        };
        let cause = match run() {
            // With 6, the change is made, and something else needs attention.
            Ok(output) if matches!(output.status.code(), Some(0 | 6)) => return Ok(()),
            Ok(output) => String::from_utf8_lossy(&output.stderr).trim().to_owned(),
            Err(error) => error.to_string(),
        };
        Err(Error::new(
            ErrorCode::ProgramFailed,
            format!("`quorate {}` failed: {cause}", words.join(" ")),
            "",
        ))
    }

    pub fn wait(
        &self,
        ticker: &Ticker,
        what: &str,
        is_done: impl Fn(&ClusterState, &Cluster) -> bool,
    ) -> Result<()> {
        ticker.stage(format!("waiting until {what}"));
        let began = Instant::now();
        while began.elapsed() < PATIENCE {
            let (state, local) = connection::fetch(self.context)?;
            let cluster = self
                .galera
                .as_ref()
                .map(|it| it.cluster(&state, &standing(&state, &local), local.has_quorum));
            if local.has_quorum && is_done(&state, &cluster.unwrap_or_default()) {
                return Ok(());
            }
            std::thread::sleep(Duration::from_millis(200));
        }
        Err(Error::new(
            ErrorCode::Refused,
            format!("timed out while waiting until {what}"),
            "`quorate status` shows why",
        ))
    }

    fn id(&self, hold: Hold) -> String {
        let name = match hold {
            Hold::Writer => "writer",
            Hold::Others => "others",
            Hold::Own => "own",
            Hold::BackupJobs => "jobs",
            Hold::Archiver => "archive",
        };
        format!("{}-{name}", self.prefix)
    }

    /// The statement of this constraint, if it is in place.
    pub fn placed<'s>(&self, state: &'s ClusterState, hold: Hold) -> Option<&'s str> {
        let beginning = format!("location {} ", self.id(hold));
        let mut lines = state.document.text.lines();
        lines.find(|line| line.starts_with(&beginning))
    }

    /// The resource that a constraint holds, and the hosts unless it is all. `None` if there is nothing to hold.
    fn subject(&self, state: &ClusterState, hold: Hold) -> Option<(String, Option<Vec<String>>)> {
        let roster = self.galera.as_ref()?;
        let everywhere = |resource: &str| Some((resource.to_owned(), None));
        let mut hosts = roster.servers.clone();
        match hold {
            Hold::Writer => return everywhere(roster.writer_resource(state)?),
            Hold::BackupJobs => return everywhere(JOBS_RESOURCE),
            Hold::Archiver => return everywhere(ARCHIVE_RESOURCE),
            Hold::Others => hosts.retain(|host| *host != self.node),
            Hold::Own => hosts.retain(|host| *host == self.node),
        }
        (!hosts.is_empty()).then(|| (format!("cl-{}", roster.id), Some(hosts)))
    }

    fn place(&self, hold: Hold) -> Result<()> {
        let (state, _) = connection::fetch(self.context)?;
        let (Some((resource, hosts)), None) =
            (self.subject(&state, hold), self.placed(&state, hold))
        else {
            return Ok(());
        };
        let rule = match hosts {
            Some(hosts) => format!("#uname eq {}", hosts.join(" or #uname eq ")),
            None => "defined #uname".to_owned(),
        };
        let statement = format!("location {} {resource} rule -inf: {rule}", self.id(hold));
        self.quorate(&["configure"], &statement)
    }

    fn release(&self, holds: &[Hold]) -> Result<()> {
        let (state, _) = connection::fetch(self.context)?;
        let placed = holds
            .iter()
            .filter(|hold| self.placed(&state, **hold).is_some());
        match Vec::from_iter(placed.map(|hold| self.id(*hold))).join(" ") {
            ids if ids.is_empty() => Ok(()),
            ids => self.quorate(&["configure"], &format!("delete {ids}")),
        }
    }

    fn is_reached(&self, goal: Goal, state: &ClusterState, cluster: &Cluster) -> bool {
        let mut servers = cluster.servers.iter();
        match goal {
            Goal::Stopped(hold) => match (self.subject(state, hold), &self.galera) {
                (Some((resource, None)), _) => state.holders_of(&resource).next().is_none(),
                (Some((_, Some(hosts))), Some(roster)) => servers.all(|server| {
                    !hosts.contains(&server.name) || has_stopped(state, roster, server)
                }),
                _ => true,
            },
            Goal::WriterChosen => cluster.writer.is_some() || !cluster.needs_writer,
            Goal::AllSynced => servers.all(|server| {
                server.phase() == Phase::Synced || server.is_standby || server.host != Host::Online
            }),
        }
    }

    /// Runs a procedure. `work` performs its own steps.
    pub fn carry_out<W>(
        &self,
        stages: &[Stage<W>],
        ticker: &Ticker,
        mut work: impl FnMut(&W) -> Result<()>,
    ) -> std::result::Result<(), Failure> {
        steps::carry_out(stages, |step| match step {
            Step::Place(hold) => self.place(*hold),
            Step::Release(holds) => self.release(holds),
            Step::Work(own) => work(own),
            Step::Await(goal) => {
                let what = match goal {
                    Goal::Stopped(Hold::Writer) => "the writer has stopped",
                    Goal::Stopped(Hold::Others) => "the other servers have stopped",
                    Goal::Stopped(Hold::Own) => "this server has stopped",
                    Goal::Stopped(Hold::BackupJobs | Hold::Archiver) => "the backups have paused",
                    Goal::WriterChosen => "a server is the writer",
                    Goal::AllSynced => "the other servers have the data",
                };
                self.wait(ticker, what, |state, cluster| {
                    self.is_reached(*goal, state, cluster)
                })
            }
        })
    }
}
