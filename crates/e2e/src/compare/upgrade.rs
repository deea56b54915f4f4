//! `cargo xtask upgrade`: wherever a released program plans nothing, this scheduler must plan nothing either.
//!
//! The released program is a black box. It carries out its own plans on paper until none is left; the state that results is
//! what an upgrade would find. Its `simulate` lacks the rules of a running cluster, so `explain`, which has them, must find
//! nothing to do either.

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

use quorate_model::cib::Cib;
use quorate_scheduler::pacemaker::decision_time;
use quorate_scheduler::plan::ActionKind;
use quorate_scheduler::{Options, schedule};

use super::{NOW, element, happen, make, range};
use crate::dice::Dice;

/// A cluster that needs more transitions than this counts as one that never settles.
const TRANSITIONS_MAX: usize = 8;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Upgrade {
    /// The released `quorate` program.
    #[arg(value_name = "PROGRAM")]
    released: PathBuf,
    /// First and last seed of the generated clusters.
    #[arg(long, default_value = "1..10000", value_parser = range)]
    seeds: (u64, u64),
    /// Write the states in which something would move to this directory.
    #[arg(long, value_name = "DIRECTORY")]
    keep: Option<PathBuf>,
    /// Store the settled states in this directory, and reuse those that are there.
    #[arg(long, value_name = "DIRECTORY")]
    states: Option<PathBuf>,
}

/// Counts of the states that were examined.
#[derive(Debug, Default)]
struct Tally {
    settled: usize,
    moved: usize,
    skipped: usize,
}

impl Upgrade {
    /// Examines the recorded cases, if they are there, and the generated clusters.
    pub fn run(self) -> ExitCode {
        let scratch = std::env::temp_dir().join(format!("quorate-upgrade-{}", std::process::id()));
        let mut tally = Tally::default();
        let result =
            std::fs::create_dir_all(&scratch).and_then(|()| self.examine_all(&scratch, &mut tally));
        let _ = std::fs::remove_dir_all(&scratch);
        if let Err(error) = result {
            eprintln!("error: {error}");
            return ExitCode::FAILURE;
        }
        println!(
            "{} settled states, {} with a plan after the upgrade; {} that the released program refuses or never settles",
            tally.settled, tally.moved, tally.skipped
        );
        match tally.moved == 0 && tally.settled > 0 {
            true => ExitCode::SUCCESS,
            false => ExitCode::FAILURE,
        }
    }

    fn examine_all(&self, scratch: &Path, tally: &mut Tally) -> std::io::Result<()> {
        for file in quorate_testing::recorded_cibs().unwrap_or_default() {
            let name = file.file_stem().unwrap_or_default().to_string_lossy();
            self.examine(&name, std::fs::read_to_string(&file)?, scratch, tally)?;
        }
        for seed in self.seeds.0..=self.seeds.1 {
            let mut dice = Dice::new(seed);
            let mut cib = make::Maker::new(&mut dice).cib();
            cib.set("execution-date", NOW);
            happen::attributes(&mut cib, &mut dice);
            let settled = self.examine(&format!("{seed:05}-0"), cib.text(), scratch, tally)?;
            if let Some(mut cib) = settled.as_deref().and_then(element) {
                happen::happen(&mut cib, &mut dice);
                self.examine(&format!("{seed:05}-1"), cib.text(), scratch, tally)?;
            }
        }
        Ok(())
    }

    /// Lets the released program settle a CIB, plans on the result, and returns it.
    fn examine(
        &self,
        name: &str,
        text: String,
        scratch: &Path,
        tally: &mut Tally,
    ) -> std::io::Result<Option<String>> {
        let settled = self.settle_once(name, text, scratch)?;
        let read = |text: String| Some((quorate_model::xml::read::read(&text).ok()?, text));
        let Some((cib, text)) = settled.and_then(read) else {
            tally.skipped += 1;
            return Ok(None);
        };
        let steps = planned(&cib);
        if !steps.is_empty() && self.would_act(&cib, &text, scratch)? {
            tally.skipped += 1;
            return Ok(Some(text));
        }
        tally.settled += 1;
        if !steps.is_empty() {
            tally.moved += 1;
            println!("{name}: {}", steps.join(", "));
            if let Some(directory) = &self.keep {
                std::fs::create_dir_all(directory)?;
                std::fs::write(directory.join(format!("{name}.xml")), &text)?;
            }
        }
        Ok(Some(text))
    }

    /// [`Upgrade::settle`], through `--states`. An empty file stands for a cluster that does not settle.
    fn settle_once(
        &self,
        name: &str,
        text: String,
        scratch: &Path,
    ) -> std::io::Result<Option<String>> {
        let Some(directory) = &self.states else {
            return self.settle(text, scratch);
        };
        let file = directory.join(format!("{name}.xml"));
        if let Ok(known) = std::fs::read_to_string(&file) {
            return Ok(Some(known).filter(|it| !it.is_empty()));
        }
        let settled = self.settle(text, scratch)?;
        std::fs::create_dir_all(directory)?;
        std::fs::write(file, settled.as_deref().unwrap_or_default())?;
        Ok(settled)
    }

    /// Whether a cluster that runs the released program would do something to a primitive in this state.
    fn would_act(&self, cib: &Cib, text: &str, scratch: &Path) -> std::io::Result<bool> {
        let file = scratch.join("before");
        std::fs::write(&file, text)?;
        for primitive in cib.configuration.primitives() {
            let mut command = Command::new(&self.released);
            command.args(["--json", "explain", "--quick", &primitive.id, "--cib"]);
            let output = command.arg(&file).output()?;
            let answer: serde_json::Value =
                serde_json::from_slice(&output.stdout).unwrap_or_default();
            if answer["next"].as_array().is_some_and(|it| !it.is_empty()) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The first state for which the released program plans no action.
    fn settle(&self, mut text: String, scratch: &Path) -> std::io::Result<Option<String>> {
        let [before, after, graph] = ["before", "after", "graph"].map(|name| scratch.join(name));
        for _ in 0..TRANSITIONS_MAX {
            std::fs::write(&before, &text)?;
            let mut command = Command::new(&self.released);
            command.args(["simulate", "--quiet", "--cib"]).arg(&before);
            command.arg("--save-output").arg(&after);
            command.arg("--graph").arg(&graph);
            if !text.contains("execution-date=") {
                command.args(["--time", &quorate_scheduler::time::text(NOW)]);
            }
            let status = command.stdout(Stdio::null()).stderr(Stdio::null()).status();
            if !status?.success() {
                return Ok(None);
            }
            let actions = std::fs::read_to_string(&graph)?;
            if !actions.contains("<rsc_op") && !actions.contains("<crm_event") {
                return Ok(Some(text));
            }
            text = std::fs::read_to_string(&after)?;
        }
        Ok(None)
    }
}

/// The actions that this scheduler plans in a running cluster.
fn planned(cib: &Cib) -> Vec<String> {
    let options = Options {
        now: decision_time(cib, None, NOW).unwrap_or(NOW),
        ..Options::default()
    };
    let actions = schedule(cib, &options).actions.into_iter();
    actions
        .filter(|action| action.kind != ActionKind::Pseudo)
        .map(|action| format!("{} on {}", action.key, action.node.unwrap_or_default()))
        .collect()
}
