//! What decision 0053 promises, by a real kernel with a (virtual) watchdog card, under a real service manager: who is killed for good or hangs
//! is reset; who is started again at once, or was stopped in good order, is not.

mod machine;

use machine::{Machine, Parts};

/// Without an emulator or a kernel these tests say loudly that they proved nothing.
fn parts(name: &str) -> Option<Parts> {
    Parts::find()
        .inspect_err(|why| eprintln!("SKIPPED: {name}: {why}"))
        .ok()
}

#[test]
fn a_real_watchdog_resets_who_dies_or_hangs_and_nobody_else() {
    let Some(parts) = parts("a_real_watchdog_resets_who_dies_or_hangs_and_nobody_else") else {
        return;
    };
    // Both wait most of the time.
    let [facts, life] = ["facts", "life"].map(|script| Machine::start(&parts, script));
    let (facts, life) = (facts.ended(), life.ended());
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
