//! Recurring monitors: when they look, and when they end.

use super::*;

/// `start-delay`: a service that needs a while after its start is not looked at before, and nobody waits for the look.
#[test]
fn the_first_look_waits_for_its_delay() {
    let mut executor = restarted(&[]);
    let mut out = Outbox::default();
    let mut monitor = order("3.1.1", "monitor");
    monitor.kind = OrderKind::Recurring;
    monitor.key = "db_monitor_10000".to_owned();
    monitor.call.interval_ms = 10_000;
    monitor.call.meta = vec![("start_delay".to_owned(), "30000".to_owned())];
    executor.order(monitor, Lease::Valid, NOW, &mut out);
    assert_eq!(executor.kept_result("3.1.1"), Some(true));
    let at = |ms| Now {
        mono: NOW.mono.plus(ms),
        ..NOW
    };
    // A process that it leaves behind while it starts ends: no reason to look.
    executor.process_exited("db", at(5_000), &mut out);
    executor.tick(at(29_999), &mut out);
    assert_eq!(runs(&out), []);
    executor.tick(at(30_000), &mut out);
    let (run, action) = runs(&out).remove(0);
    assert_eq!(action, "monitor");
    executor.done(run, result(Outcome::Exited(7)), at(30_100), &mut out);
    let report = executor.pending.back().unwrap();
    assert_eq!(report.result.outcome, Outcome::Exited(7));
    // A look by itself has no name; this one is no news where all is well.
    assert_eq!(report.action, "3.1.1.look");
}

/// A failure expired, and the plan had the monitor run again, every other second: each time it was put off once more, and said that
/// all was well. A broker that was not in its cluster stayed out of it for ever.
#[test]
fn a_monitor_that_is_asked_for_again_is_not_put_off_again() {
    let at = |ms| Now {
        mono: NOW.mono.plus(ms),
        ..NOW
    };
    let monitor = |name: &str| {
        let mut monitor = order(name, "monitor");
        monitor.kind = OrderKind::Recurring;
        monitor.call.interval_ms = 10_000;
        monitor.call.meta = vec![("start_delay".to_owned(), "30000".to_owned())];
        monitor
    };
    let mut executor = restarted(&[]);
    for second in 0..30 {
        let mut out = Outbox::default();
        let name = format!("3.{}.1", second + 1);
        executor.order(monitor(&name), Lease::Valid, at(second * 1_000), &mut out);
        assert_eq!(runs(&out), []);
    }
    let mut out = Outbox::default();
    executor.tick(at(30_000), &mut out);
    let (run, _) = runs(&out).remove(0);
    executor.done(run, result(Outcome::Exited(7)), at(30_100), &mut out);
    // Who asks now wants to know, and is told when it is known.
    let mut out = Outbox::default();
    executor.order(monitor("3.40.1"), Lease::Valid, at(31_000), &mut out);
    assert_eq!(runs(&out).len(), 1);
    assert_eq!(executor.kept_result("3.40.1"), None);
}

/// An agent's monitor may take half a minute: one that became due during a notification must not hold up the next.
#[test]
fn a_monitor_lets_the_next_notification_pass_but_not_when_the_process_died() {
    let at = |ms: u64| Now {
        mono: Millis(ms),
        wall_ms: 5_000,
    };
    for has_died in [false, true] {
        let mut executor = restarted(&[]);
        let mut out = Outbox::default();
        let mut monitor = order("3.1.1", "monitor");
        monitor.kind = OrderKind::Recurring;
        monitor.call.interval_ms = 10_000;
        executor.order(monitor, Lease::Valid, at(1_000), &mut out);
        let (run, _) = runs(&out).remove(0);
        executor.done(run, result(Outcome::Exited(0)), at(1_100), &mut out);
        let mut out = Outbox::default();
        executor.order(order("3.2.1", "notify"), Lease::Valid, at(5_000), &mut out);
        let (run, _) = runs(&out).remove(0);
        if has_died {
            executor.process_exited("db", at(12_000), &mut out);
        }
        let mut out = Outbox::default();
        executor.done(run, result(Outcome::Exited(0)), at(20_000), &mut out);
        executor.order(order("3.3.1", "notify"), Lease::Valid, at(20_050), &mut out);
        let begun: Vec<String> = runs(&out).into_iter().map(|(_, action)| action).collect();
        assert_eq!(begun, [if has_died { "monitor" } else { "notify" }]);
        if !has_died {
            let (run, _) = runs(&out).remove(0);
            executor.done(run, result(Outcome::Exited(0)), at(20_100), &mut out);
            let mut out = Outbox::default();
            executor.tick(at(21_099), &mut out);
            assert_eq!(runs(&out), []);
            executor.tick(at(21_100), &mut out);
            assert_eq!(runs(&out).len(), 1, "it is put off, not forgotten");
        }
    }
}

/// It would find another role, and count that as a failure of the service: a database that had just been promoted was restarted for
/// the answer "promoted" (`demo --galera`).
#[test]
fn a_change_of_the_role_ends_the_monitor_of_the_other_one() {
    for (change, left) in [
        ("demote", "db/db_monitor_11000"),
        ("promote", "db/db_monitor_10000"),
    ] {
        let mut executor = restarted(&[]);
        let mut out = Outbox::default();
        for (rc, interval_ms) in [(8, 10_000), (0, 11_000)] {
            let mut monitor = order(&format!("3.1.{rc}"), "monitor");
            monitor.kind = OrderKind::Recurring;
            monitor.key = format!("db_monitor_{interval_ms}");
            monitor.expected_rc = rc;
            monitor.call.interval_ms = interval_ms;
            executor.order(monitor, Lease::Valid, NOW, &mut out);
        }
        executor.order(order("3.2.1", change), Lease::Valid, NOW, &mut out);
        let (look, _) = runs(&out).remove(0);
        executor.done(look, result(Outcome::Exited(8)), NOW, &mut out);
        let monitors: Vec<&String> = executor.recurring.keys().collect();
        assert_eq!(monitors, [left]);
    }
}

/// It came by the slower of two links, and found the database promoted that it was to watch as a replica.
#[test]
fn a_monitor_from_before_the_last_change_is_not_begun() {
    let mut executor = restarted(&[]);
    let mut out = Outbox::default();
    let monitor = |name: &str| {
        let mut monitor = order(name, "monitor");
        monitor.kind = OrderKind::Recurring;
        monitor.key = "db_monitor_11000".to_owned();
        monitor.call.interval_ms = 11_000;
        monitor
    };
    executor.order(order("3.2.1", "promote"), Lease::Valid, NOW, &mut out);
    executor.order(monitor("3.1.5"), Lease::Valid, NOW, &mut out);
    assert!(executor.recurring.is_empty());
    executor.order(monitor("3.2.2"), Lease::Valid, NOW, &mut out);
    assert_eq!(executor.recurring.len(), 1);
}

#[test]
fn a_degraded_service_has_not_failed() {
    for (rc, failure) in [(190, FailureWeight::None), (1, FailureWeight::One)] {
        let mut executor = restarted(&[]);
        let mut monitor = order("3.1.1", "monitor");
        monitor.kind = OrderKind::Recurring;
        monitor.failure = FailureWeight::One;
        monitor.call.interval_ms = 10_000;
        ended(&mut executor, monitor, rc, &mut BTreeMap::new());
        assert_eq!(executor.pending.back().unwrap().failure, failure);
    }
}
