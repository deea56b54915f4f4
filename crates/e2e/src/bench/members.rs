//! `cargo xtask bench members`: what real daemons cost their leader, encryption and sockets included. `sim load` has the rest:
//! managers and plans of clusters that no machine can hold.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::Args;
use serde_json::json;

use super::daemons::{Daemons, daemon_cpu_seconds};
use crate::program::{Profile, build};

/// Processor time of a leader with many members without a vote, all of them daemons on this machine.
#[derive(Debug, Args)]
pub struct Members {
    /// How many of them, one cluster after the other.
    #[arg(long, value_name = "N", value_delimiter = ',', default_values_t = [10, 30, 60], value_parser = clap::value_parser!(u8).range(..250))]
    remote: Vec<u8>,
    /// Seconds in which the leader's processor time is counted.
    #[arg(long, value_name = "N", default_value_t = 20)]
    seconds: u64,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    /// Measure this program instead of building a release.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
}

impl Members {
    pub(super) fn measure(&self) -> Result<(), String> {
        let program = match &self.program {
            Some(program) => program.clone(),
            None => build(Profile::Release)?,
        };
        let mut rows = Vec::new();
        for &remote in &self.remote {
            let percent = self.load(&program, remote)?;
            rows.push(json!({ "remote": remote, "leader_percent": percent }));
            if !self.json {
                println!(
                    "{remote:>4} remote members: the leader needs {percent:.2} % of a core at rest"
                );
            }
        }
        if self.json {
            println!("{}", json!({ "members": rows }));
        }
        Ok(())
    }

    /// Hundredths of a core that the leader needs while nothing happens.
    fn load(&self, program: &Path, remote: u8) -> Result<f64, String> {
        let daemons = Daemons::start(program, remote + 1, &["--no-vote"])?;
        let leader = &daemons.nodes[0];
        // Whoever has just come is told what there is.
        std::thread::sleep(Duration::from_secs(3));
        let (begun, before) = (Instant::now(), daemon_cpu_seconds(leader)?);
        std::thread::sleep(Duration::from_secs(self.seconds));
        let spent = daemon_cpu_seconds(leader)? - before;
        Ok(spent / begun.elapsed().as_secs_f64() * 100.0)
    }
}
