//! `cargo xtask bench galera`: how long writes stand still on the database site, beside Pacemaker and keepalived.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::Args;
use quorate_lab::LabError;
use serde_json::{Value, json};

use super::{hardware, median};
use crate::case::{Case, SiteKind};
use crate::driver::{self, Hosts, Plan, Request};
use crate::galera::keepalived::Timers;
use crate::galera::{Setup, stock};
use crate::program::{Profile, build};
use crate::scenario::galera::GaleraPlan;
use crate::wait::describe;

/// The cases whose peer is Pacemaker with Debian's agents, as far as those can run them.
const SCENARIOS: [&str; 5] = [
    "host-killed",
    "server-killed",
    "standby",
    "both-killed",
    "switchover",
];
/// Those whose peer is keepalived.
const HARDWARE: [&str; 5] = [
    "power-cord",
    "frozen-slow-bmc",
    "service-cable",
    "lossy-link",
    "large-packets-lost",
];

/// Outages of Galera's clients.
#[derive(Debug, Args)]
pub struct Galera {
    /// In turns with Pacemaker and Corosync on the same hosts, with the same detection time; for the hardware faults, with keepalived.
    #[arg(long)]
    peer: bool,
    /// Only the cases that keepalived can run, `server-killed` among them. The only peer is tuned keepalived.
    #[arg(long, conflicts_with = "short_timers")]
    tuned: bool,
    /// Print JSON; progress goes to standard error.
    #[arg(long)]
    json: bool,
    /// How often each case is measured.
    #[arg(long, default_value_t = 3)]
    runs: usize,
    /// Milliseconds without an answer after which a node counts as lost, for all.
    #[arg(long, default_value_t = 1000)]
    detection_ms: u64,
    /// Lower Galera's timers under Pacemaker: a member counts as lost after 1 s instead of 5.
    #[arg(long, requires = "peer")]
    short_timers: bool,
    /// Only these cases.
    #[arg(long = "scenario", value_name = "NAME", value_parser = [&SCENARIOS[..], &HARDWARE].concat())]
    scenarios: Vec<String>,
    /// The lab's name: two at a time need two.
    #[arg(long, default_value = "bench-galera")]
    name: String,
    /// Put this program onto the hosts instead of building a release.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
}

/// Outages and losses of one case on one side.
#[derive(Debug, Clone, Default)]
pub(super) struct Sample {
    pub outages: Vec<f64>,
    pub lost_rows: usize,
}

/// By case and side.
pub(super) type Samples = BTreeMap<(String, &'static str), Sample>;

impl Galera {
    /// Measures.
    pub fn measure(&self) -> Result<(), String> {
        let program = self
            .program
            .clone()
            .map_or_else(|| build(Profile::Release), Ok)?;
        let request = |site: SiteKind| -> Result<_, String> {
            Ok(Request {
                detection_ms: self.detection_ms,
                is_peer: site == SiteKind::DebianGalera,
                ..Request::new(&self.name, &*site.plan(), &[], Some(&program))?
            })
        };
        let mut samples = Samples::new();
        let note = |side: &str, done: Result<(), LabError>| {
            done.unwrap_or_else(|error| {
                eprintln!(
                    "  the rest of a turn of {side} is lost: {}",
                    describe(error)
                );
            });
        };
        let killed = self.tuned.then_some("server-killed");
        let names = Vec::from_iter(HARDWARE.into_iter().chain(killed));
        let cases = self.cases(SiteKind::Database, &names)?;
        let cases = Vec::from_iter(cases.iter().cycle().take(cases.len() * self.runs));
        for side in [
            ("quorate", None),
            ("keepalived-tuned", Some(Timers::Tuned(self.detection_ms))),
            ("keepalived", Some(Timers::Default)),
        ] {
            let is_chosen = match side.1 {
                None => true,
                Some(Timers::Tuned(_)) => self.peer,
                Some(Timers::Default) => self.peer && !self.tuned,
            };
            if is_chosen && !cases.is_empty() {
                note(
                    side.0,
                    hardware::measure(&request(SiteKind::Database)?, side, &cases, &mut samples),
                );
            }
        }
        let sides = [
            ("quorate", SiteKind::Database),
            ("peer", SiteKind::DebianGalera),
        ];
        for &(side, site) in (0..self.runs).flat_map(|_| &sides[..=usize::from(self.peer)]) {
            let cases = self.cases(site, &SCENARIOS)?;
            if !cases.is_empty() && !self.tuned {
                site.plan().install(self.peer)?;
                let request = Request {
                    hosts: Hosts::New,
                    // Pacemaker's hosts have this machine's packages, and both sides must run the same MariaDB.
                    distribution: self.peer.then(quorate_lab::own_distribution),
                    ..request(site)?
                };
                note(
                    side,
                    turn(&*self.plan(site), side, &request, cases, &mut samples),
                );
            }
        }
        self.print(&samples);
        Ok(())
    }

    fn plan(&self, site: SiteKind) -> Box<dyn Plan> {
        if site != SiteKind::DebianGalera || !self.short_timers {
            return site.plan();
        }
        let options = stock::Options {
            sst: stock::Sst::Rsync,
            entry: stock::Entry::Proxy,
            timers: stock::Timers::Short,
        };
        Box::new(GaleraPlan {
            site,
            setup: Setup::Stock(options),
        })
    }

    fn cases(&self, site: SiteKind, names: &[&str]) -> Result<Vec<Case>, String> {
        let mut cases = Case::of(site)?;
        cases.retain(|case| {
            names.contains(&&*case.name)
                && (self.scenarios.is_empty() || self.scenarios.contains(&case.name))
        });
        Ok(cases)
    }

    fn print(&self, samples: &Samples) {
        let mut rows = Vec::<Value>::new();
        let mut table = format!(
            "{:<18} {:<16} {:>7} {:>7} {:>7} {:>10}",
            "case", "", "min s", "median", "max", "rows lost"
        );
        for ((name, side), Sample { outages, lost_rows }) in samples {
            let [least, most] = [f64::min, f64::max]
                .map(|pick| outages.iter().copied().reduce(pick).unwrap_or_default());
            let middle = median(outages.clone()).unwrap_or_default();
            table += &format!(
                "\n{name:<18} {side:<16} {least:>7.2} {middle:>7.2} {most:>7.2} {lost_rows:>10}"
            );
            rows.push(json!({"name": name, "side": side, "min_s": least, "median_s": middle, "max_s": most, "lost_rows": lost_rows, "runs": outages.len()}));
        }
        match self.json {
            true => println!("{}", json!({"scenarios": rows})),
            false => println!("{table}"),
        }
    }
}

/// A fresh lab, and every case once.
fn turn(
    plan: &dyn Plan,
    side: &'static str,
    request: &Request,
    cases: Vec<Case>,
    samples: &mut Samples,
) -> Result<(), LabError> {
    let played = driver::play(plan, request, cases.into_iter(), &mut |_| ())?;
    for result in played.results {
        eprintln!(
            "  {side}, {}: {} {}",
            result.name,
            result.line(),
            result.problems.join("; ")
        );
        let sample = samples.entry((result.name, side)).or_default();
        sample.outages.push(result.outage_s);
        sample.lost_rows += result.lost_rows;
    }
    played.stuck.map_or(Ok(()), Err)
}
