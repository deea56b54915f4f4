//! What decision 0053 promises, by a real kernel with a (virtual) watchdog card, under a real service manager: who is killed for good or hangs
//! is reset; who is started again at once, or was stopped in good order, is not.

use crate::common;
mod guest;

use quorate_lab::{Lab, LabOptions};
use quorate_testing::skip;

#[test]
fn a_real_watchdog_resets_who_dies_or_hangs_and_nobody_else() {
    let Some(program) = &common::program() else {
        return skip("build the program first (cargo build -p quorate)");
    };
    let mut options = LabOptions::new("test-watchdog", &["facts", "life"]);
    options.is_vm = true;
    let lab = match Lab::up(&options) {
        Err(error) if error.is_about_the_machine() => return skip(error),
        other => other.unwrap(),
    };
    // Both wait most of the time.
    let [facts, life] = std::thread::scope(|scope| {
        [
            ("facts", include_str!("facts.sh")),
            ("life", include_str!("life.sh")),
        ]
        .map(|(name, script)| {
            let host = lab.host(name).unwrap();
            scope.spawn(move || guest::run_until_reset(host, program, script))
        })
        .map(|thread| thread.join().unwrap())
    });
    assert_eq!(
        facts.told,
        [
            "not opened: inactive",
            "opened: active, fed",
            "left alone: active",
            "written to: active, fed",
            "its time set: active, fed",
            "one more process has it: active",
            "closed by one of two: active",
            "closed by the last: active, fed",
            "opened while active: active",
            "closed after V: inactive, fed",
            "armed by the daemon: active",
            "killed for good",
        ],
        "{}",
        facts.console
    );
    assert!(facts.was_reset_by_watchdog, "{}", facts.console);
    assert_eq!(
        life.told,
        [
            "armed by the daemon: active",
            "its time: 16 s",
            "killed and started again: active, active",
            "stopped in good order: inactive",
            "goes on",
            "started: active",
            "frozen",
        ],
        "{}",
        life.console
    );
    assert!(life.was_reset_by_watchdog, "{}", life.console);
    assert!(
        !life.console.contains("Cannot store more"),
        "the service manager is handed what it keeps already: {}",
        life.console
    );
}
