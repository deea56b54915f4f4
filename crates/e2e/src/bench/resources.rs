//! `cargo xtask bench resources`: how the CPU time of real daemons grows with the number of resources.

use std::fmt::Write;
use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::json;

use super::daemons::{Daemons, daemon_cpu_seconds};
use crate::program::{Profile, build};

/// CPU time of three daemons that start many `Dummy` resources, and then move a third of them.
#[derive(Debug, Args)]
pub struct Resources {
    /// How many resources, one cluster after the other.
    #[arg(long, value_name = "N", value_delimiter = ',', default_values_t = [100, 1_000])]
    count: Vec<u32>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    /// Measure this program instead of building a release.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
}

impl Resources {
    pub(super) fn measure(&self) -> Result<(), String> {
        let program = match &self.program {
            Some(program) => program.clone(),
            None => build(Profile::Release)?,
        };
        let mut rows = Vec::new();
        for &count in &self.count {
            let [start, standby] = cpu_seconds(&program, count)?;
            rows.push(json!({ "resources": count, "start_s": start, "standby_s": standby }));
            if !self.json {
                println!(
                    "{count:>5} resources: {start:.2} s of CPU to start them, {standby:.2} s for a standby"
                );
            }
        }
        if self.json {
            println!("{}", json!({ "resources": rows }));
        }
        Ok(())
    }
}

/// What all daemons together spend on the start, and on the standby of one node.
fn cpu_seconds(program: &Path, count: u32) -> Result<[f64; 2], String> {
    let daemons = Daemons::start(program, 3, &[])?;
    let directory = daemons.directory().display();
    let mut text =
        "property stonith-enabled=false\nrsc_defaults resource-stickiness=1\n".to_owned();
    for number in 0..count {
        let _ = writeln!(
            text,
            "primitive r{number} ocf:heartbeat:Dummy params state={directory}/r{number}.state op monitor interval=1h"
        );
    }
    let file = format!("{directory}/resources.crm");
    std::fs::write(&file, text).map_err(|error| format!("{file}: {error}"))?;
    let used = || -> Result<f64, String> { daemons.nodes.iter().map(daemon_cpu_seconds).sum() };
    let cost = |words: &[&str]| {
        let (node, before) = (&daemons.nodes[0], used()?);
        node.ask(words, "")?;
        node.ask(
            &["tool", "crm_resource", "--wait", "--timeout", "1800s"],
            "",
        )?;
        Ok::<_, String>(used()? - before)
    };
    Ok([
        cost(&["apply", &file, "--yes", "--force"])?,
        cost(&["standby", "n2", "--yes"])?,
    ])
}
