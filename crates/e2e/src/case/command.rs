//! `cargo xtask cases`: lists the cases and what they can say, and runs them for `cargo xtask e2e`.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use clap::ValueEnum;
use quorate_testing::results::{Listed, Outcome};

use super::{Case, SiteKind, Tier, step};
use crate::driver::{self, Event, Request};
use crate::fault::Fault;
use crate::wait::describe;

/// Lists the cases. `cargo xtask e2e SITE/CASE` runs one.
#[derive(Debug, clap::Args)]
pub struct Cases {
    /// Only those of this site.
    #[arg(value_enum)]
    site: Option<SiteKind>,
    /// List the faults instead.
    #[arg(long)]
    faults: bool,
    /// List the kinds of steps and the roles of hosts instead.
    #[arg(long)]
    steps: bool,
    /// Print them for `cargo xtask e2e`.
    #[arg(long, hide = true)]
    json: bool,
    /// Run these, and record each result under its key.
    #[arg(long, hide = true, requires = "site", value_name = "CASE=KEY", num_args = 1..)]
    run: Vec<String>,
}

impl Cases {
    /// Whether every case that ran has passed.
    pub fn run(&self) -> Result<bool, String> {
        if let Some(site) = self.site.filter(|_| !self.run.is_empty()) {
            return run_all(site, &self.run);
        }
        if self.faults || self.steps {
            let steps = [step::USAGE, &[("", "")], step::ROLES].concat();
            for (usage, about) in if self.faults { Fault::KINDS } else { &steps } {
                println!("{usage:32} {about}");
            }
            return Ok(true);
        }
        let sites = SiteKind::value_variants().iter().copied();
        for site in sites.filter(|site| self.site.is_none_or(|wanted| wanted == *site)) {
            for case in Case::of(site)? {
                let listed = Listed {
                    name: format!("{site}/{}", case.name),
                    is_in_gate: case.sites[&site] == Tier::Gate,
                    definition: definition(Case::find(site, &case.name)?),
                    about: case.about,
                };
                let tier = if listed.is_in_gate { "gate" } else { "all" };
                match self.json {
                    true => println!("{}", serde_json::json!(listed)),
                    false => println!("{:42} {tier:4} {}", listed.name, listed.about),
                }
            }
        }
        Ok(true)
    }
}

/// What of a case can change its result.
fn definition(mut case: Case) -> String {
    case.about.clear();
    case.sites.clear();
    format!("{case:?}")
}

/// Runs the cases on one site. After a failure it continues on a new one, so that one finding does not cause the next.
fn run_all(site: SiteKind, wanted: &[String]) -> Result<bool, String> {
    let mut left = VecDeque::new();
    for argument in wanted {
        let (name, key) = argument.split_once('=').unwrap_or((argument, ""));
        left.push_back((Case::find(site, name)?, key));
    }
    let record = |name: &str, key: &str, has_passed, took: Duration| {
        let verdict = if has_passed { "ok  " } else { "FAIL" };
        println!("{verdict} {:4} s  {name}", took.as_secs());
        let outcome = Outcome {
            has_passed,
            seconds: took.as_secs(),
            key: key.to_owned(),
        };
        outcome.record(name)
    };
    let mut have_all_passed = true;
    while !left.is_empty() {
        let (plan, mut began) = (site.plan(), Instant::now());
        let (cases, mut ended) = (
            Vec::from_iter(left.iter().map(|it| it.0.clone())),
            Vec::new(),
        );
        let request = Request {
            stops_at_a_problem: true,
            ..Request::new("e2e", &*plan, &cases, None)?
        };
        let mut finish = |has_passed: bool, took| {
            let (case, key) = left.pop_front().expect("each case ends once");
            have_all_passed &= has_passed;
            ended.push(record(
                &format!("{site}/{}", case.name),
                key,
                has_passed,
                took,
            ));
        };
        // The checks of the whole run count for its last case.
        let mut last: Option<(bool, Duration)> = None;
        let mut set_up = Ok(());
        let played = driver::play(&*plan, &request, cases.iter().cloned(), &mut |event| {
            eprintln!("{}", event.text());
            match event {
                Event::Begins(..) => match last.take() {
                    Some((has_passed, took)) => finish(has_passed, took),
                    None => set_up = record(&site.to_string(), "", true, began.elapsed()),
                },
                Event::Ended(result) => last = Some((result.problems.is_empty(), began.elapsed())),
                Event::Failed(..) => last = Some((false, began.elapsed())),
                Event::Progress(_) | Event::Diagnosis(_) => return,
            }
            began = Instant::now();
        });
        let stuck = played.map_err(describe)?.stuck;
        let (has_passed, took) = last.ok_or("no case has run")?;
        finish(has_passed && stuck.is_none(), took);
        stuck
            .into_iter()
            .for_each(|error| eprintln!("error: {}", describe(error)));
        ended
            .into_iter()
            .chain([set_up])
            .collect::<Result<(), _>>()?;
        if !have_all_passed && std::env::var_os("QUORATE_LAB_KEEP").is_some() {
            break;
        }
    }
    Ok(have_all_passed)
}
