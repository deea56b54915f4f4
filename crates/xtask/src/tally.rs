//! The count of a run: what passed, what failed, and what was skipped and why.
//!
//! A test that lacks something prints `SKIPPED: why` and returns (`quorate_testing::skip`). It is not counted as passed.

use std::collections::{BTreeMap, BTreeSet};

use quorate_testing::{Data, SKIPPED};

/// Words of the reasons for which a test may be skipped in a strict run.
const EXPECTED: [&str; 3] = [
    // An update of the distribution is no fault of a change; `cargo xtask agent-tools` writes the page again.
    "other packages than the page's",
    // Debian 12 has no MySQL and no S3 server.
    "QUORATE_MYSQL",
    "QUORATE_S3_RCLONE",
];

#[derive(Debug, Default)]
pub struct Tally {
    passed: usize,
    failed_steps: usize,
    failed: BTreeSet<String>,
    /// Tests by the reason for which they were skipped, in whole or in part.
    skipped: BTreeMap<String, BTreeSet<String>>,
}

impl Tally {
    /// Counts a step that reports its own failure.
    pub fn count(&mut self, has_passed: bool) {
        match has_passed {
            true => self.passed += 1,
            false => self.failed_steps += 1,
        }
    }

    pub fn fail(&mut self, test: &str) {
        self.failed.insert(test.to_owned());
    }

    pub fn skip(&mut self, test: &str, why: &str) {
        self.skipped
            .entry(why.to_owned())
            .or_default()
            .insert(test.to_owned());
    }

    /// Counts a test that has exited with 0. Returns whether it passed, and was not skipped.
    pub fn succeed(&mut self, test: &str, output: &str) -> bool {
        let reasons = Vec::from_iter(
            output
                .lines()
                .filter_map(|it| it.trim().strip_prefix(SKIPPED)),
        );
        for why in &reasons {
            self.skip(test, why);
        }
        self.passed += usize::from(reasons.is_empty());
        reasons.is_empty()
    }

    /// Fails the tests that were skipped for a reason that is not expected.
    pub fn be_strict(&mut self) {
        // Third-party data is not part of this repository.
        let absences = [Data::Documents, Data::Conformance].map(Data::absence);
        for (why, tests) in &self.skipped {
            if !absences.contains(why) && !EXPECTED.iter().any(|words| why.contains(words)) {
                self.failed.extend(tests.iter().cloned());
            }
        }
    }

    /// The numbers of passed, skipped and failed tests.
    fn totals(&self) -> [usize; 3] {
        let skipped = self
            .skipped
            .values()
            .flatten()
            .filter(|it| !self.failed.contains(*it));
        [
            self.passed,
            BTreeSet::from_iter(skipped).len(),
            self.failed.len() + self.failed_steps,
        ]
    }

    /// Prints the summary, which ends with the count. Returns whether nothing failed.
    pub fn close(&self) -> bool {
        for (why, tests) in &self.skipped {
            println!(
                "{SKIPPED}{why}: {}",
                Vec::from_iter(tests.iter().cloned()).join(", ")
            );
        }
        for test in &self.failed {
            println!("FAILED: {test}");
        }
        let [passed, skipped, failed] = self.totals();
        println!("{skipped} skipped\n{passed} passed, {failed} failed");
        failed == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_skipped_test_has_not_passed_and_fails_a_strict_run() {
        let mut tally = Tally::default();
        assert!(tally.succeed("good", "a mention of SKIPPED: things"));
        assert!(!tally.succeed(
            "agents",
            "running\nSKIPPED: not root\nSKIPPED: no mariadbd\n"
        ));
        tally.succeed("reads", &format!("{SKIPPED}{}", Data::Documents.absence()));
        tally.fail("bad");
        assert_eq!(tally.totals(), [1, 2, 1]);
        tally.be_strict();
        assert_eq!(tally.totals(), [1, 1, 2]);
    }
}
