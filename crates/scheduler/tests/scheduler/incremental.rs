//! A plan that reuses earlier work equals the plan that is made from scratch.

use proptest::prelude::*;
use quorate_model::cib::Cib;
use quorate_scheduler::converge::{all_up, settle};
use quorate_scheduler::{Memory, Options, schedule, time};

use crate::common::{Made, config, made, made_rich, options};

fn same_plans(made: &Made) -> Result<(), TestCaseError> {
    let options = Options {
        own_rules: true,
        ..options()
    };
    let (memory, struck) = (Memory::default(), made.struck());
    let settled = settle(&made.fresh(), &options).cib;
    let recovered = settle(&struck, &options).cib;
    for cib in [&made.fresh(), &settled, &struck, &recovered, &settled] {
        let (reused, full) = (memory.schedule(cib, &options), schedule(cib, &options));
        prop_assert_eq!(reused, full, "{}{:?}", made.text(), made.events);
    }
    Ok(())
}

proptest! {
    #![proptest_config(config(64))]

    #[test]
    fn a_random_cluster_gets_the_same_plans(made in made()) {
        same_plans(&made)?;
    }

    #[test]
    fn so_does_one_with_every_construct(made in made_rich()) {
        same_plans(&made)?;
    }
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
