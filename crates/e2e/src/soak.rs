//! `cargo xtask soak`: faults and an operator's actions, drawn for as long as it is told.

mod site;

use std::path::PathBuf;
use std::time::{Duration, Instant, UNIX_EPOCH};

use clap::Args;

use crate::case::{Case, SiteKind};
use crate::demo::report;
use crate::dice::Dice;
use crate::driver::{self, Request};
use crate::wait::describe;

/// Random faults on lab hosts, until the time is over.
#[derive(Debug, Args)]
pub struct Soak {
    /// On database, keystone and openstack, any fault and any action can be drawn. The other sites draw from their cases.
    #[arg(long, value_enum, default_value_t = SiteKind::Database)]
    site: SiteKind,
    /// How long new faults are begun.
    #[arg(long, default_value_t = 10, value_name = "N")]
    minutes: u64,
    /// And how many at most.
    #[arg(long, value_name = "N")]
    faults: Option<usize>,
    /// Draws the same faults in the same order again; a new one each time where it is not given.
    #[arg(long)]
    seed: Option<u64>,
    /// Repeat the events in this file instead.
    #[arg(long, value_name = "FILE")]
    replay: Option<PathBuf>,
    /// Find the fewest of those events that lead to a violation.
    #[arg(long, requires = "replay")]
    shorten: bool,
    /// Print the results as JSON; progress goes to standard error.
    #[arg(long)]
    json: bool,
    /// The lab's name: two at a time need two.
    #[arg(long, default_value = "soak")]
    name: String,
    /// Put this program onto the hosts instead of building it.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
}

impl Soak {
    /// Whether it has found nothing.
    pub fn run(&self) -> Result<bool, String> {
        let seed =
            (self.seed).unwrap_or(UNIX_EPOCH.elapsed().unwrap_or_default().as_secs() % 1_000_000);
        if !matches!(
            self.site,
            SiteKind::Database | SiteKind::Keystone | SiteKind::Openstack
        ) {
            return self.draw_cases(seed);
        }
        let request = Request::new(&self.name, &*self.site.plan(), &[], self.program.as_deref())?;
        site::Run {
            options: self,
            program: &request.program,
            seed,
        }
        .run()
        .map_err(describe)
    }

    fn say(&self, text: &str) {
        if self.json {
            eprintln!("{text}");
        } else {
            println!("{text}");
        }
    }

    /// Each case comes once, in any order, before one comes again.
    fn draw_cases(&self, seed: u64) -> Result<bool, String> {
        if self.replay.is_some() || matches!(self.site, SiteKind::Vm | SiteKind::VmPair) {
            return Err(format!(
                "on {}, run the cases by name with `cargo xtask e2e`",
                self.site
            ));
        }
        let (plan, all) = (self.site.plan(), Case::of(self.site)?);
        let request = Request {
            stops_at_a_problem: true,
            ..Request::new(&self.name, &*plan, &all, self.program.as_deref())?
        };
        self.say(&format!("`--seed {seed}` draws the same cases again"));
        let (mut dice, mut deck, mut began) = (Dice::new(seed), Vec::new(), None);
        let cases = std::iter::from_fn(|| {
            if deck.is_empty() {
                deck.clone_from(&all);
            }
            let case = deck.swap_remove(dice.below(deck.len()));
            let has_time = began.get_or_insert_with(Instant::now).elapsed()
                < Duration::from_secs(60 * self.minutes);
            has_time
                .then(|| Case::draw(self.site, &case.name, &mut dice).expect("it was read before"))
        });
        let cases = cases.take(self.faults.unwrap_or(usize::MAX));
        let played = driver::play(&*plan, &request, cases, &mut |event| {
            self.say(&event.text());
        })
        .map_err(describe)?;
        match self.json {
            true => println!("{}", report::json(&played)),
            false => println!("\n{}", report::table(&played)),
        }
        Ok(played.has_passed())
    }
}
