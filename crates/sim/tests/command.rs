//! The simulator's command line.
#![allow(
    clippy::disallowed_types,
    reason = "the simulator is run from outside, as a user does"
)]

use std::process::{Command, Output};

fn sim(arguments: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate-sim"));
    command.args(arguments.split(' ')).output().unwrap()
}

fn report(arguments: &str) -> serde_json::Value {
    serde_json::from_slice(&sim(&format!("--json {arguments}")).stdout).unwrap()
}

#[test]
fn the_report_has_what_scripts_read() {
    let report = report("--seeds 0..2 --nodes 1");
    assert_eq!(
        (&report["seeds"], &report["violations"]),
        (&2.into(), &0.into())
    );
    for figure in ["simulated_hours", "simulated_hours_per_s"] {
        assert!(report[figure].as_f64().unwrap() > 0.0, "{report}");
    }
    assert!(report["seeded_bugs"].is_array(), "{report}");
}

#[test]
fn only_the_seeds_that_draw_what_is_asked_for_are_run() {
    let seeds = "--seeds 0..6 --nodes 1..3";
    let draws = String::from_utf8(sim(&format!("draws {seeds}")).stdout).unwrap();
    let wanted = draws
        .lines()
        .filter(|line| line.contains("PowerLoss"))
        .count();
    assert!((1..6).contains(&wanted), "{draws}");
    assert_eq!(
        report(&format!("{seeds} --with PowerLoss"))["seeds"],
        wanted
    );
}

/// A search that ran nothing must not pass for one that found nothing.
#[test]
fn what_would_search_nothing_is_refused() {
    for (arguments, words) in [
        ("--seeds 0..9 --with Earthquake", "none of these seeds"),
        (
            "--seeds 0..9 --with Earthquake --bugs",
            "none of these seeds",
        ),
        ("--seeds 5..5", "the range is empty"),
        ("--nodes 10", "1 to 9 machines"),
        ("--nodes 18446744073709551615", "1 to 9 machines"),
        ("--fresh 0", "is not in 1.."),
    ] {
        let output = sim(arguments);
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{arguments}: {said}");
        assert!(said.contains(words), "{arguments}: {said}");
    }
}
