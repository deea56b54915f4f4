//! A resource is looked at and stopped with what it was started with.

use super::*;
use crate::state::marks::OF_NOBODY;

/// `Filesystem stop` that is told another directory unmounts nothing and says that all is well.
#[test]
fn a_resource_is_stopped_as_it_was_started() {
    for (rc, is_restarted) in [(0, false), (0, true), (1, true)] {
        let mut memory = BTreeMap::new();
        let mut executor = restarted(&[]);
        let start = at("/old", order("3.1.1", "start"));
        ended(&mut executor, start, rc, &mut memory);
        if is_restarted {
            memory.retain(|key, _| !key.starts_with("order/"));
            executor = restarted_with(memory.clone());
        }
        // It is configured no longer: the leader knows no parameters.
        let stop = ended(&mut executor, order("3.2.1", "stop"), 0, &mut memory);
        assert_eq!((stop.class.as_str(), place_of(&stop)), ("ocf", "/old"));
        let start = at("/new", order("3.3.1", "start"));
        ended(&mut executor, start, 0, &mut memory);
        let stop = at("/newer", order("3.4.1", "stop"));
        let stop = ended(&mut executor, stop, 0, &mut memory);
        assert_eq!(place_of(&stop), "/new");
        memory.retain(|key, _| !key.starts_with("order/"));
        assert_eq!(memory, BTreeMap::new(), "what has stopped is forgotten");
    }
}

#[test]
fn a_reload_that_worked_changes_what_a_resource_runs_with() {
    for (rc, place) in [(0, "/new"), (1, "/old")] {
        let mut memory = BTreeMap::new();
        let mut executor = restarted(&[]);
        let start = at("/old", order("3.1.1", "start"));
        ended(&mut executor, start, 0, &mut memory);
        let reload = at("/new", order("3.2.1", "reload-agent"));
        let reload = ended(&mut executor, reload, rc, &mut memory);
        assert_eq!(place_of(&reload), "/new");
        let demote = at("/newer", order("3.3.1", "demote"));
        let demote = ended(&mut executor, demote, 0, &mut memory);
        assert_eq!(place_of(&demote), place);
    }
}

/// Seed 1798135612460: a reload took over some parameters and hung, and those of before were configured once more. What a look had found then
/// passed for what was configured.
#[test]
fn after_a_failed_reload_nobody_knows_what_a_resource_runs_with() {
    for (rc, is_known) in [(0, true), (1, false), (5, true)] {
        let mut memory = BTreeMap::new();
        let mut executor = restarted(&[]);
        let start = at("/there", order("3.1.1", "start"));
        ended(&mut executor, start, 0, &mut memory);
        let reload = at("/there", order("3.2.1", "reload-agent"));
        ended(&mut executor, reload, rc, &mut memory);
        memory.retain(|key, _| !key.starts_with("order/"));
        let mut executor = restarted_with(memory);
        let look = Order {
            kind: OrderKind::Look,
            ..at("/there", order("3.3.1", "monitor"))
        };
        let mut out = Outbox::default();
        executor.order(look, Lease::Valid, NOW, &mut out);
        let (run, _) = runs(&out).remove(0);
        let mut found = result(Outcome::Exited(0));
        found.digests = Some(Digests {
            all: "of these".to_owned(),
            ..Digests::default()
        });
        executor.done(run, found, NOW, &mut out);
        let told = &executor.pending.back().expect("a result").result;
        let digest = &told.digests.as_ref().expect("as it was given").all;
        assert_eq!(digest == "of these", is_known, "{rc}");
    }
}

/// Seed 1798306484337: it had taken over the new ones and hung, and those of before were configured once more.
#[test]
fn nor_after_a_reload_whose_exit_code_is_lost() {
    let mut executor = restarted(&[at("/new", order("3.1.1", "reload-agent"))]);
    let mut out = Outbox::default();
    executor.resolve_left(NOW, &mut out);
    let look = Order {
        kind: OrderKind::Look,
        ..at("/old", order("3.2.1", "monitor"))
    };
    executor.order(look, Lease::Valid, NOW, &mut out);
    for place in 0..2 {
        let (run, _) = runs(&out).remove(place);
        let mut found = result(Outcome::Exited(0));
        found.digests = Some(Digests::default());
        executor.done(run, found, NOW, &mut out);
        let told = &executor.pending.back().expect("a result").result;
        assert_eq!(told.outcome, Outcome::Exited(0));
        assert_eq!(told.digests.as_ref().expect("given").all, OF_NOBODY);
    }
}

#[test]
fn a_probe_looks_where_a_resource_was_started_first() {
    let look = |name: &str| Order {
        kind: OrderKind::Look,
        ..at("/new", order(name, "monitor"))
    };
    let mut memory = BTreeMap::new();
    let mut executor = restarted(&[]);
    // Found running before its configuration changed.
    let found = Order {
        kind: OrderKind::Look,
        ..at("/old", order("3.1.1", "monitor"))
    };
    ended(&mut executor, found, 0, &mut memory);
    let seen = ended(&mut executor, look("3.2.1"), 0, &mut memory);
    assert_eq!(place_of(&seen), "/old");
    // Somebody has stopped it: it may have been started by hand as it is configured now.
    let seen = ended(&mut executor, look("3.3.1"), 7, &mut memory);
    assert_eq!(place_of(&seen), "/new");
    assert_eq!(executor.pending.len(), 3, "one answer to each");
    let stop = at("/new", order("3.4.1", "stop"));
    let stop = ended(&mut executor, stop, 0, &mut memory);
    assert_eq!(place_of(&stop), "/new");
}

/// Seed 1798141305766: a package was missing for a while, and then the resource passed for one that had been started as it is configured now.
#[test]
fn a_look_without_the_agent_says_nothing_of_what_runs() {
    let look = |name: &str| Order {
        kind: OrderKind::Look,
        ..at("/new", order(name, "monitor"))
    };
    let mut executor = restarted(&[]);
    let mut memory = BTreeMap::new();
    let start = at("/old", order("3.1.1", "start"));
    ended(&mut executor, start, 0, &mut memory);
    for (name, rc) in [("3.2.1", 5), ("3.3.1", 0)] {
        let seen = ended(&mut executor, look(name), rc, &mut memory);
        assert_eq!(place_of(&seen), "/old", "{name}");
    }
    // Another agent may find what the one that is missing cannot. That it finds nothing says nothing: the database ran on, and was started on
    // a second node.
    let others = [([5, 5], 5), ([5, 7], 5), ([5, 1], 5), ([5, 0], 0)];
    for (number, (codes, told)) in (4..).zip(others) {
        let mut elsewhere = look(&format!("3.{number}.1"));
        elsewhere.call.agent = "other".to_owned();
        let seen = ended_with(&mut executor, elsewhere, &codes, &mut memory);
        assert_eq!(place_of(&seen), "/new");
        let report = executor.pending.back().expect("a result");
        assert_eq!(report.result.outcome, Outcome::Exited(told), "{codes:?}");
        assert_eq!(report.agent == "other", told == 0, "{codes:?}");
    }
    let stop = ended(&mut executor, order("3.9.1", "stop"), 0, &mut memory);
    assert_eq!((stop.agent.as_str(), place_of(&stop)), ("other", "/new"));
}
