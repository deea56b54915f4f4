//! The tests' runner, and what comes of a run: how many passed, and which ones found nothing to test with.
//!
//! A test that needs something which is not there prints `SKIPPED: why` and returns (`quorate_testing::skip`). The runner takes that for
//! a success and hides the output. Here the output is read, and the test is counted as skipped.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Stdio;

use quorate_testing::{Data, SKIPPED};

use crate::verify::{cargo, tool};

/// Where nextest writes the output of every test (`.config/nextest.toml`).
const REPORT: &str = "target/nextest/default/junit.xml";

/// Words of the reasons for which a test may be skipped where everything is installed (`cargo xtask install`): all others say that the machine
/// lost something.
const EXPECTED: [&str; 5] = [
    // Both bring parts of Pacemaker along; who compares with it installs them (`cargo xtask install --peer`).
    "crmsh is not installed",
    "the peer is not installed",
    // It takes as long as many others together, and has a command of its own.
    "cargo xtask soak --document",
    // An update of the distribution is no fault of a change; `cargo xtask agent-tools` writes the page anew.
    "other packages than the page's",
    // Debian 12 has no S3 server.
    "QUORATE_S3_RCLONE",
];

/// What came of it.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Told {
    /// Tests that passed, without those that were skipped in whole or in part.
    pub passed: usize,
    /// Tests that failed.
    pub failed: usize,
    /// Why something was not tested, and which tests say so.
    pub skipped: BTreeMap<String, Vec<String>>,
    /// The same of those that should have found something to test with: they count as failed.
    pub lost: BTreeMap<String, Vec<String>>,
}

impl Told {
    /// Notes one thing that held or not.
    pub fn count(&mut self, is_good: bool) {
        if is_good {
            self.passed += 1;
        } else {
            self.failed += 1;
        }
    }

    /// Takes it for a failure when a test was skipped for a reason that is not among the expected ones.
    pub fn allow_expected_only(&mut self) {
        // Third-party data is no part of this repository.
        let absences = [Data::Documents, Data::Conformance].map(Data::absence);
        let is_expected = |why: &String| {
            absences.contains(why) || EXPECTED.iter().any(|words| why.contains(words))
        };
        let skipped = std::mem::take(&mut self.skipped).into_iter();
        (self.skipped, self.lost) = skipped.partition(|(why, _)| is_expected(why));
        self.failed += tests_of(&self.lost).len();
    }

    /// The number of tests that were skipped, and are not counted as failed for that.
    fn skipped_count(&self) -> usize {
        let lost = tests_of(&self.lost);
        tests_of(&self.skipped).difference(&lost).count()
    }

    /// Looks for a test's word that it was skipped, and returns whether this line is one.
    fn hear(&mut self, test: &str, line: &str) -> bool {
        let Some(why) = line.trim().strip_prefix(SKIPPED) else {
            return false;
        };
        // Some name themselves.
        let own = test.rsplit("::").next().unwrap_or(test);
        let why = why
            .strip_prefix(own)
            .map_or(why, |rest| rest.trim_start_matches(": "));
        let tests = self.skipped.entry(why.to_owned()).or_default();
        if !tests.iter().any(|known| known == test) {
            tests.push(test.to_owned());
        }
        true
    }
}

/// One test may have several reasons.
fn tests_of(reasons: &BTreeMap<String, Vec<String>>) -> BTreeSet<&String> {
    reasons.values().flatten().collect()
}

/// Runs all tests, whatever fails, except those whose names contain one of `excluded`.
pub fn run(excluded: &[&str]) -> Told {
    let skips: Vec<&str> = excluded.iter().flat_map(|name| ["--skip", name]).collect();
    let Some(mut nextest) = tool("nextest") else {
        eprintln!(
            "cargo-nextest is not there and could not be installed: cargo's own runner runs the tests, one at a time"
        );
        return plainly(&skips);
    };
    // That of an earlier run would pass for this one's.
    let _ = std::fs::remove_file(REPORT);
    nextest
        .args(["run", "--workspace", "--no-fail-fast", "--"])
        .args(skips);
    let is_good = nextest
        .stdin(Stdio::null())
        .status()
        .is_ok_and(|status| status.success());
    let report = std::fs::read_to_string(Path::new(REPORT)).unwrap_or_default();
    let mut told = read(&report).unwrap_or_else(|error| {
        eprintln!("{REPORT}: {error}");
        Told::default()
    });
    // What does not even build has no report.
    if !is_good && told.failed == 0 || is_good && told.passed == 0 {
        told.failed += 1;
    }
    told
}

/// Reads nextest's report.
fn read(report: &str) -> Result<Told, roxmltree::Error> {
    let document = roxmltree::Document::parse(report)?;
    let mut told = Told::default();
    let cases = document
        .descendants()
        .filter(|node| node.has_tag_name("testcase"));
    for case in cases {
        let children = || case.children().filter(roxmltree::Node::is_element);
        if children().any(|child| matches!(child.tag_name().name(), "failure" | "error")) {
            told.failed += 1;
            continue;
        }
        let name = case.attribute("name").unwrap_or_default();
        let output = children().filter(|child| child.tag_name().name().starts_with("system-"));
        let lines = output.filter_map(|child| child.text()).flat_map(str::lines);
        if lines.filter(|line| told.hear(name, line)).count() == 0 {
            told.passed += 1;
        }
    }
    Ok(told)
}

/// With cargo's own runner.
fn plainly(skips: &[&str]) -> Told {
    let mut tests = cargo(&["test", "--workspace", "--tests", "--no-fail-fast", "--"]);
    tests
        .args(["--test-threads=1", "--show-output"])
        .args(skips);
    let mut listener = Listener::default();
    let run = tests.stdin(Stdio::null()).stdout(Stdio::piped()).spawn();
    let is_good = run.is_ok_and(|mut run| {
        let output = run.stdout.take().map(BufReader::new);
        for line in output
            .into_iter()
            .flat_map(BufRead::lines)
            .map_while(Result::ok)
        {
            if listener.hear(&line) {
                println!("{line}");
            }
        }
        run.wait().is_ok_and(|status| status.success())
    });
    let mut told = listener.told;
    if !is_good && told.failed == 0 {
        told.failed += 1;
    }
    told
}

/// Follows the output of cargo's runner.
#[derive(Default)]
struct Listener {
    told: Told,
    /// The output of what passed is being repeated: nobody wants to see it.
    is_quiet: bool,
    /// Whose output it is.
    test: String,
    /// The skipped tests of the running executable, which its result counts as passed.
    skipped: BTreeSet<String>,
}

impl Listener {
    /// Takes a line; whether it is to be seen.
    fn hear(&mut self, line: &str) -> bool {
        if line == "successes:" {
            self.is_quiet = true;
        } else if line == "failures:" || line.starts_with("test result: ") {
            self.is_quiet = false;
        }
        if let Some(counts) = line.strip_prefix("test result: ") {
            let count = |what: &str| {
                let parts = counts.split(['.', ';']).map(str::trim);
                let number = parts.filter_map(|part| part.strip_suffix(what)).next();
                number
                    .and_then(|number| number.trim().parse().ok())
                    .unwrap_or(0)
            };
            let passed: usize = count(" passed");
            self.told.passed += passed.saturating_sub(std::mem::take(&mut self.skipped).len());
            self.told.failed += count(" failed");
        }
        let name = line.strip_prefix("---- ");
        if let Some(name) = name.and_then(|rest| rest.strip_suffix(" stdout ----")) {
            name.clone_into(&mut self.test);
        } else if self.is_quiet && self.told.hear(&self.test, line) {
            self.skipped.insert(self.test.clone());
        }
        !self.is_quiet
    }
}

/// Says what was not tested, and ends with the count.
pub fn close(told: &Told) {
    for (why, tests) in &told.skipped {
        println!("SKIPPED: {why}: {}", tests.join(", "));
    }
    for (why, tests) in &told.lost {
        println!(
            "FAILED, for want of something to test with: {why}: {}",
            tests.join(", ")
        );
    }
    if !told.lost.is_empty() {
        println!(
            "Have it installed (crates/xtask/src/install.rs), or say why it need not be there (`EXPECTED` in crates/xtask/src/runner.rs)."
        );
    }
    println!("{} skipped", told.skipped_count());
    println!("{} passed, {} failed", told.passed, told.failed);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn skipped_for(why: &str, tests: &[&str]) -> (String, Vec<String>) {
        let tests = tests.iter().map(|test| (*test).to_owned());
        (why.to_owned(), tests.collect())
    }

    #[test]
    fn nextests_report_tells_who_found_nothing_to_test_with() {
        let report = r#"<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="nextest-run" tests="4" failures="1" errors="0">
  <testsuite name="quorate-lab::hosts" tests="4">
    <testcase name="power" classname="x" time="0.1"><system-out>running 1 test
SKIPPED: not root
</system-out><system-err></system-err></testcase>
    <testcase name="of::cables" classname="x" time="0.1">
      <system-err>SKIPPED: cables: not root
</system-err></testcase>
    <testcase name="good" classname="x" time="0.1"><system-out>a word of SKIPPED: things</system-out></testcase>
    <testcase name="bad" classname="x" time="0.1"><failure type="test failure">panicked</failure></testcase>
  </testsuite>
</testsuites>"#;
        let told = read(report).unwrap();
        assert_eq!((told.passed, told.skipped_count(), told.failed), (1, 2, 1));
        assert_eq!(
            Vec::from_iter(told.skipped),
            [skipped_for("not root", &["power", "of::cables"])]
        );
        assert!(read("").is_err());
    }

    #[test]
    fn a_test_that_lost_what_it_tests_with_has_failed() {
        let mut told = Told {
            passed: 10,
            failed: 1,
            ..Told::default()
        };
        let peer = "SKIPPED: the peer is not installed (apt-get install pacemaker-cli-utils)";
        told.hear("compares", peer);
        told.hear("cables", "SKIPPED: cables: not root");
        told.hear("agents", "SKIPPED: not root");
        told.hear("agents", "SKIPPED: /usr/sbin/mariadbd is not there");
        told.hear("reads", &format!("{SKIPPED}{}", Data::Documents.absence()));
        told.allow_expected_only();
        assert_eq!((told.passed, told.skipped_count(), told.failed), (10, 2, 3));
        let skipped: Vec<&String> = told.skipped.values().flatten().collect();
        assert_eq!(skipped, ["reads", "compares"]);
        let lost = [
            skipped_for("/usr/sbin/mariadbd is not there", &["agents"]),
            skipped_for("not root", &["cables", "agents"]),
        ];
        assert_eq!(Vec::from_iter(told.lost), lost);
    }

    #[test]
    fn cargos_own_runner_is_followed() {
        let output = "\
running 3 tests
test a ... ok
test b ... FAILED

successes:

---- a stdout ----
SKIPPED: no agents here
more words

successes:
    a

failures:

---- b stdout ----
panicked

failures:
    b

test result: FAILED. 2 passed; 1 failed; 0 ignored; 0 measured; 0 filtered out; finished in 0.00s
test result: ok. 12 passed; 0 failed; 0 ignored; 0 measured; 0 filtered out; finished in 0.00s";
        let mut listener = Listener::default();
        let seen: Vec<&str> = output.lines().filter(|line| listener.hear(line)).collect();
        assert!(
            seen.contains(&"panicked") && !seen.contains(&"more words"),
            "{seen:?}"
        );
        assert_eq!((listener.told.passed, listener.told.failed), (13, 1));
        assert_eq!(
            Vec::from_iter(listener.told.skipped),
            [skipped_for("no agents here", &["a"])]
        );
    }
}
