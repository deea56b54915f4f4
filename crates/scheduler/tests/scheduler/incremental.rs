//! A plan that reuses earlier work equals the plan that is made from scratch.

use proptest::prelude::*;
use proptest::test_runner::TestRunner;
use quorate_model::cib::Cib;
use quorate_scheduler::converge::{advance, all_up, settle};
use quorate_scheduler::event::{Event, apply};
use quorate_scheduler::{Memory, Options, schedule, time};

use crate::common::{Made, NOW, config, made, made_rich, options};

/// Adds resources that stay where they are, before and after the drawn ones, so that there is something to leave out.
fn with_bystanders(mut made: Made, count: usize) -> Made {
    for n in 0..count {
        let at = if n % 2 == 0 { 0 } else { made.statements.len() };
        let text = format!("primitive idle{n} ocf:x:D meta resource-stickiness=1");
        made.statements.insert(at, text);
    }
    made
}

/// The cluster from its first start to its recovery from the events, and from a failure of each primitive in turn.
fn states(made: &Made, options: &Options) -> Vec<Cib> {
    let (fresh, struck) = (made.fresh(), made.struck());
    let settled = settle(&fresh, options).cib;
    let recovered = settle(&struck, options).cib;
    let mut states = vec![fresh, settled.clone(), struck, recovered, settled.clone()];
    let drawn = settled.configuration.primitives();
    for primitive in drawn.filter(|it| !it.id.starts_with("idle") || it.id == "idle1") {
        let event = Event::parse(&format!("monitor of {} fails", primitive.id));
        let mut failed = settled.clone();
        if apply(&mut failed, &event.expect("an event"), NOW).is_ok() {
            let next = advance(&failed, options).1;
            states.extend([failed, next]);
        }
    }
    states
}

/// Compares the plans for each state, and requires that some of them left components out.
fn compare(clusters: impl Strategy<Value = Made>) {
    let partial = std::cell::Cell::new(0);
    let inputs = (clusters, 0..24_usize);
    let result = TestRunner::new(config(48)).run(&inputs, |(made, bystanders)| {
        let made = with_bystanders(made, bystanders);
        let mut options = options();
        let memory = Memory::partial_from(0);
        for (n, cib) in states(&made, &options).iter().enumerate() {
            // Failures expire after a minute.
            options.now += 9;
            let (reused, is_partial) = memory.schedule_and_tell(cib, &options);
            partial.set(partial.get() + usize::from(is_partial));
            let full = schedule(cib, &options);
            prop_assert_eq!(reused, full, "state {}\n{}", n, made.text());
        }
        Ok(())
    });
    result.unwrap_or_else(|error| panic!("{error}"));
    assert!(partial.get() >= 48, "{} partial plans", partial.get());
}

#[test]
fn a_random_cluster_gets_the_same_plans() {
    compare(made());
}

#[test]
fn so_does_one_with_every_construct() {
    compare(made_rich());
}

#[test]
fn a_rule_that_reads_a_fail_count_sees_the_failure_of_another_component() {
    let text = "node a\nnode b\nproperty stonith-enabled=false\nrsc_defaults resource-stickiness=1\n\
        primitive p ocf:x:D op monitor interval=10s\nprimitive q ocf:x:D\nprimitive r ocf:x:D\n\
        location on-a r 5: a\nlocation away r rule -inf: defined fail-count-p#monitor_10000\n";
    let fresh = all_up(Cib {
        configuration: quorate_model::crm::parse(text).0.into_configuration(),
        ..Cib::default()
    });
    let (memory, mut cib) = (Memory::partial_from(0), settle(&fresh, &options()).cib);
    let node_of_r = |cib: &Cib| memory.schedule(cib, &options()).placements[2].next.clone();
    assert_eq!(node_of_r(&cib).as_deref(), Some("a"));
    let event = Event::parse("monitor of p fails").expect("an event");
    apply(&mut cib, &event, NOW).expect("p runs");
    assert_eq!(node_of_r(&cib).as_deref(), Some("b"));
}

#[test]
fn a_rule_takes_effect_at_its_time_in_both_directions() {
    let text = "node a\nnode b\nproperty stonith-enabled=false\nprimitive p ocf:x:D\n\
        location l p rule -inf: #uname eq a and date gt 2030-01-01\n";
    let cib = all_up(Cib {
        configuration: quorate_model::crm::parse(text).0.into_configuration(),
        ..Cib::default()
    });
    let (memory, change) = (
        Memory::default(),
        time::parse("2030-01-01").expect("a date"),
    );
    for (offset, node) in [(-9, "a"), (0, "a"), (1, "b"), (9, "b"), (-9, "a")] {
        let options = Options {
            now: change + offset,
            ..Options::default()
        };
        let plan = memory.schedule(&cib, &options);
        assert_eq!(plan.placements[0].next.as_deref(), Some(node), "{offset}");
        assert_eq!(plan, schedule(&cib, &options));
    }
}
