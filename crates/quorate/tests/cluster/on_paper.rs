//! `check --faults` and `explain` on a configuration file.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

fn quorate(root: &Path, words: &[&str], configuration: &str) -> Command {
    let file = root.join("cluster.crm");
    let nodes = "node a\nnode b\nnode c\nproperty stonith-enabled=false\nrsc_defaults resource-stickiness=100\n";
    std::fs::write(&file, format!("{nodes}{configuration}")).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.args(words).arg(file);
    command
}

const SHARE: &str = "\
primitive mirror ocf:pacemaker:Stateful op monitor interval=10s role=Promoted op monitor interval=11s role=Unpromoted
primitive share ocf:heartbeat:Dummy op monitor interval=10s
colocation share-at-primary inf: share mirror-c:Promoted
order primary-first Mandatory: mirror-c:promote share:start
";

#[test]
fn instances_are_assumed_promotable_and_the_report_says_so() {
    let root = tempfile::tempdir().unwrap();
    for clone in [
        "clone mirror-c mirror meta promotable=true notify=true",
        "ms mirror-c mirror",
        "clone mirror-c mirror meta promotable=true globally-unique=true",
        "primitive log ocf:pacemaker:Stateful\ngroup g mirror log\nms mirror-c g",
    ] {
        for words in [&["check", "--faults"][..], &["--json", "check", "--faults"]] {
            let output = quorate(root.path(), words, &format!("{SHARE}{clone}\n"))
                .output()
                .unwrap();
            let report = String::from_utf8_lossy(&output.stdout);
            assert_eq!(output.status.code(), Some(0), "{clone}: {report}");
            assert!(
                report.contains("mirror-c is assumed to be promotable"),
                "{report}"
            );
        }
    }
}

#[test]
fn a_clone_that_may_not_be_promoted_is_still_reported() {
    let root = tempfile::tempdir().unwrap();
    let text = format!("{SHARE}ms mirror-c mirror meta target-role=Unpromoted\n");
    let output = quorate(root.path(), &["check", "--faults"], &text)
        .output()
        .unwrap();
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(report.contains("share is not running"), "{report}");
}

mod slow {
    use super::*;

    /// Runs the command until a line of its standard error, which is a pipe, has these words. Returns whether one had.
    fn shows_progress(words: &[&str], primitives: usize, progress: &str) -> bool {
        let root = tempfile::tempdir().unwrap();
        let primitive = |n| format!("primitive r{n} ocf:heartbeat:Dummy op monitor interval=10s\n");
        let text: String = (0..primitives).map(primitive).collect();
        let mut command = quorate(root.path(), words, &text);
        let mut child = command
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
        let is_shown = lines.any(|line| line.unwrap().contains(progress));
        child.kill().unwrap();
        child.wait().unwrap();
        is_shown
    }

    #[test]
    fn large_configurations_show_progress() {
        assert!(shows_progress(
            &["check", "--faults"],
            1_000,
            " of 1009 done"
        ));
        assert!(shows_progress(&["explain", "r1", "--cib"], 10_000, " s] "));
    }
}
