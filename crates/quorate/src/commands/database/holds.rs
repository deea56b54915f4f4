//! Location constraints that keep database servers stopped while a command works on their data. They outlast an interruption.

use std::io::Write;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use quorate_client::connection;
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Result};
use quorate_core::state::ClusterState;
use quorate_galera::{Cluster, Member, Phase};
use quorate_status::galera::roster::{Roster, standing};

use crate::cli::ticker::Ticker;

/// How long the cluster gets for one stop or start. It is above the resources' own timeouts.
const PATIENCE: Duration = Duration::from_secs(900);

pub struct Holds<'a> {
    pub context: &'a Context,
    /// The beginning of the constraints' IDs.
    pub prefix: &'static str,
    /// `None` for a single server on shared disks.
    pub galera: Option<Roster>,
}

pub fn has_stopped(state: &ClusterState, roster: &Roster, server: &Member) -> bool {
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

    /// Keeps a resource off some nodes, or off all.
    pub fn hold(&self, name: &str, resource: &str, rule: &str) -> Result<()> {
        let statement = format!(
            "location {}-{name} {resource} rule -inf: {rule}",
            self.prefix
        );
        match self.is_held(name)? {
            true => Ok(()),
            false => self.quorate(&["configure"], &statement),
        }
    }

    pub fn release(&self, names: &[&str]) -> Result<()> {
        let mut ids = Vec::new();
        for name in names {
            ids.extend(
                self.is_held(name)?
                    .then(|| format!("{}-{name}", self.prefix)),
            );
        }
        match ids.is_empty() {
            true => Ok(()),
            false => self.quorate(&["configure"], &format!("delete {}", ids.join(" "))),
        }
    }

    pub fn is_held(&self, name: &str) -> Result<bool> {
        let text = connection::fetch(self.context)?.0.document.text;
        Ok(text.contains(&format!("location {}-{name} ", self.prefix)))
    }

    /// Stops all servers but that of `node`, with the constraint `others`.
    pub fn stop_others(&self, roster: &Roster, node: &str, ticker: &Ticker) -> Result<()> {
        let others = Vec::from_iter(
            roster
                .servers
                .iter()
                .filter(|it| *it != node)
                .map(|it| format!("#uname eq {it}")),
        );
        if !others.is_empty() {
            self.hold("others", &format!("cl-{}", roster.id), &others.join(" or "))?;
        }
        self.wait(
            ticker,
            "the other servers have stopped",
            |state, cluster| {
                cluster
                    .servers
                    .iter()
                    .all(|it| it.name == node || has_stopped(state, roster, it))
            },
        )
    }
}
