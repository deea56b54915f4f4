//! `cargo xtask bench zones`: what the distance between zones costs a commit, and the outage for each way into a site without a virtual address.

use std::path::{Path, PathBuf};
use std::time::Instant;

use quorate_lab::{Lab, LabError};
use serde_json::json;

use super::median;
use crate::case::{Case, SiteKind};
use crate::driver::{self, Request};
use crate::galera::{Services, Site, rented};
use crate::program::{Profile, build};
use crate::wait::{describe, failure};

const ROUND_TRIPS_MS: [u16; 4] = [0, 2, 10, 30];
const COMMITS: u32 = 300;
const CLIENTS: u32 = 16;

/// A site in three zones.
#[derive(Debug, clap::Args)]
pub struct Zones {
    /// How often each figure is measured.
    #[arg(long, default_value_t = 3)]
    runs: usize,
    /// Put this program onto the hosts instead of building a release.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
}

impl Zones {
    /// Prints one line of JSON for each result.
    pub fn measure(&self) -> Result<(), String> {
        let program = self
            .program
            .clone()
            .map_or_else(|| build(Profile::Release), Ok)?;
        let plan = SiteKind::Rented.plan();
        let cases = ["writer-lost", "writer-isolated", "standby"]
            .map(|name| Case::find(SiteKind::Rented, name));
        let cases = Result::<Vec<_>, _>::from_iter(cases)?;
        let request = Request::new("bench-zones", &*plan, &cases, Some(&program))?;
        ROUND_TRIPS_MS
            .into_iter()
            .try_for_each(|round_trip_ms| self.commits(&program, round_trip_ms))
            .map_err(describe)?;

        let turns = cases.iter().cycle().take(cases.len() * self.runs).cloned();
        let played = driver::play(&*plan, &request, turns, &mut |event| {
            eprintln!("{}", event.text());
        })
        .map_err(describe)?;
        for case in &cases {
            let own = played
                .results
                .iter()
                .filter(|result| result.name == case.name);
            let balanced = Vec::from_iter(own.clone().map(|result| result.outage_s));
            let listed = Vec::from_iter(own.map(|result| &result.figures["listed_outage_s"]));
            println!(
                "{}",
                json!({"case": case.name, "balancer_s": balanced, "list_s": listed})
            );
        }
        played.stuck.map_or(Ok(()), |error| Err(describe(error)))
    }

    /// The clients use the writer's socket, so that only the replication crosses a network.
    fn commits(&self, program: &Path, round_trip_ms: u16) -> Result<(), LabError> {
        let lab = Lab::up(&rented::hosts(
            "bench-zones",
            Services::Database,
            round_trip_ms / 2,
        ))?;
        let site = Site::open(&lab, program)?;
        rented::write(&site, Services::Database, 1000, &[])?;
        site.workstation.build()?;
        crate::saved::wait_healthy(&lab)?;
        let is_writer = |host: &&quorate_lab::Host| {
            host.shell("mariadb -Ne 'SELECT @@read_only + 0'")
                .is_ok_and(|answer| answer.trim() == "0")
        };
        let writer = lab
            .hosts()
            .iter()
            .find(is_writer)
            .ok_or_else(|| failure("no server is the writer"))?;
        writer.shell("mariadb demo -e 'CREATE TABLE commits (id SERIAL PRIMARY KEY)'")?;
        let seconds = |clients: u32| {
            let one = format!(
                "yes 'INSERT INTO commits () VALUES ();' | head -n {COMMITS} | mariadb demo"
            );
            let time = |_| {
                let began = Instant::now();
                writer
                    .shell(&format!(
                        "for client in $(seq {clients}); do {one} & done; wait"
                    ))
                    .map(|_| began.elapsed().as_secs_f64())
            };
            Result::<Vec<_>, _>::from_iter((0..self.runs).map(time))
                .map(|all| median(all).unwrap_or_default())
        };
        let (alone_s, together_s) = (seconds(1)?, seconds(CLIENTS)?);
        println!(
            "{}",
            json!({"round_trip_ms": round_trip_ms, "commit_ms": 1000.0 * alone_s / f64::from(COMMITS), "commits_per_s_of_16": f64::from(CLIENTS * COMMITS) / together_s})
        );
        Ok(())
    }
}
