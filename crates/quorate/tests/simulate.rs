//! `quorate` under the name `crm_simulate` says what the installed `crm_simulate` says: the same options, the same
//! events, the same text.

use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

const PEER: &str = "crm_simulate";

/// What each is run with, on a cluster at its first start and on the running one.
const OPTIONS: &[&str] = &[
    "",
    "-S",
    "-R",
    "-S -t 2026-01-01T12:00:00Z",
    "-f n1",
    "-R -u n3",
    "-R -u n4",
    "-S -u n4",
    "-S -d n1",
    "-S -f n1",
    "-S -f n1 -f n2",
    "-S -d n1 -u n1",
    "-S -q 0 -w 1",
    "-S -g T",
    "-S -g T -b T",
    "-S -g T -b T -e T",
    "-S -g T -r T",
    "-S -i db_monitor_10000@n1=7",
    "-S -i db_start_0@n2=1",
    "-S -F db_start_0@n1=1",
    "-S -d n1 -F db_start_0@n2=1",
    "-R -A",
    "-S -A -d n2",
    "-R -c",
    "-S -c -i db_monitor_10000@n1=1",
    "-S -c -F db_start_0@n1=1",
    "-s",
    "-S -s",
    "-S -s -A -f n1",
    "-S -s -Q",
    "-U",
    "-S -U -Q",
    "-S -Q",
];

fn run(command: &mut Command, file: &Path, options: &str) -> String {
    let output = command
        .arg("-x")
        .arg(file)
        .args(options.split_whitespace())
        .env("TZ", "UTC")
        .output()
        .expect("it runs");
    assert!(
        output.status.success(),
        "{options}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8_lossy(&output.stdout).into_owned()
}

fn ours(file: &Path, options: &str) -> String {
    run(
        Command::new(env!("CARGO_BIN_EXE_quorate")).arg0(PEER),
        file,
        options,
    )
}

/// The text without what may differ between versions and runs.
fn comparable(text: &str) -> Vec<String> {
    text.lines()
        .map(str::trim_end)
        .filter(|line| !line.is_empty())
        // The peer writes an injected result without a digest, takes that for changed parameters, and forgets the
        // failure at once. To us a missing digest says nothing (docs/reference/scheduler.md).
        .filter(|line| !line.contains("clear_failcount for"))
        // Instances without a place are worded otherwise since.
        .filter(|line| !line.ends_with("score on none: 0") && !line.contains("score (inactive)"))
        .map(|line| {
            // Scores name the function that printed them.
            let line = match line.split_once(": ") {
                Some((function, rest)) if function.starts_with("pcmk__") => rest,
                _ => line,
            };
            // Injected results are of this second.
            let times = ["last-failure-", "last-failure='", "last-rc-change='"];
            let end = times.iter().filter_map(|time| line.find(time)).min();
            line[..end.unwrap_or(line.len())].to_owned()
        })
        .collect()
}

/// What an answer says, without pseudo actions, reasons, alignment and the numbers of instances.
#[derive(Default)]
struct Answer {
    /// Headings, states and the summary, in order.
    lines: Vec<String>,
    /// The executed actions, sorted: independent ones may run in any order.
    executed: Vec<String>,
    scores: Vec<String>,
}

impl Answer {
    fn of(lines: &[String]) -> Self {
        let mut answer = Answer::default();
        for line in lines.iter().filter(|line| !line.contains("Pseudo action:")) {
            let (line, reason) = line.split_once(" due to ").unwrap_or((line, ""));
            let words = line
                .split_whitespace()
                .map(|word| match word.split_once(':') {
                    Some((id, number)) if number.parse::<u32>().is_ok() => id,
                    _ => word,
                });
            let blocked = reason.ends_with("(blocked)").then_some("blocked");
            let line = words.chain(blocked).collect::<Vec<_>>().join(" ");
            if line.contains(" action: ") || line.starts_with("* Fenc") {
                answer.executed.push(line);
            } else if line.contains(" score on ") {
                answer.scores.push(line);
            } else if !line.starts_with("Pretending action ") {
                answer.lines.push(line);
            }
        }
        answer.executed.sort();
        // The summary lists instances by number, and the instance on a lost node has the last number here.
        let is_change = |line: &String| {
            matches!(
                line.trim_start_matches("* ").split(' ').next(),
                Some("Stop" | "Promote")
            )
        };
        for changes in answer
            .lines
            .chunk_by_mut(|a, b| is_change(a) && is_change(b))
        {
            changes.sort();
        }
        answer
    }

    /// Pacemaker also prints intermediate scores. Which independent actions precede an injected failure is arbitrary.
    fn agrees_with(&self, theirs: &Answer, options: &str) -> bool {
        // A node that is unavailable or taken by another instance is always -INFINITY here.
        let is_confirmed = |line: &String| {
            theirs.scores.contains(line)
                || (line.contains(" allocation ") && line.ends_with("-INFINITY"))
        };
        self.lines == theirs.lines
            && (self.executed == theirs.executed || options.contains("-F"))
            && self.scores.is_empty() == theirs.scores.is_empty()
            && self.scores.iter().all(is_confirmed)
    }
}

#[test]
fn the_installed_crm_simulate_says_the_same() {
    let version = Command::new(PEER).arg("--version").output();
    if !version.is_ok_and(|output| String::from_utf8_lossy(&output.stdout).contains("Pacemaker")) {
        println!("SKIPPED: the peer is not installed (apt-get install pacemaker-cli-utils)");
        return;
    }
    let folder = tempfile::tempdir().expect("a temporary folder");
    let fresh = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/simulate.xml");
    let running = folder.path().join("running.xml");
    let written = format!("-S -Q -O {}", running.display());
    run(&mut Command::new(PEER), &fresh, &written);
    let mut different = Vec::new();
    for file in [&fresh, &running] {
        for options in OPTIONS {
            let theirs = comparable(&run(&mut Command::new(PEER), file, options));
            let ours = comparable(&ours(file, options));
            if !Answer::of(&ours).agrees_with(&Answer::of(&theirs), options) {
                let (theirs, ours) = (theirs.join("\n"), ours.join("\n"));
                let name = file.file_name().unwrap_or_default().display();
                different.push(format!(
                    "{name} {options}\n--- theirs\n{theirs}\n--- ours\n{ours}\n"
                ));
            }
        }
    }
    let count = OPTIONS.len() * 2;
    println!("{} of {count} runs say the same", count - different.len());
    assert!(different.is_empty(), "{}", different.join("\n"));
}
