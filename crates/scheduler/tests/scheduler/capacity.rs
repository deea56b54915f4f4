//! Placement by capacity (`placement-strategy` other than `default`).

use crate::common::{Made, config, options};
use proptest::prelude::*;
use quorate_scheduler::schedule;

/// Nodes by what they can carry, one of them in standby; a few resources that need some of it, and instances that pair
/// up: these rank the nodes for themselves.
fn cluster(nodes: &[(u32, u32)], in_standby: usize, resources: usize) -> Made {
    let node = |(n, (cpu, memory)): (usize, &(u32, u32))| {
        let state = if n == in_standby { "on" } else { "off" };
        format!("node n{n:02} utilization cpu={cpu} memory={memory} attributes standby={state}")
    };
    let mut statements: Vec<String> = nodes.iter().enumerate().map(node).collect();
    statements.extend(
        (0..resources)
            .map(|r| format!("primitive r{r} ocf:heartbeat:Dummy utilization cpu=1 memory=2")),
    );
    statements.extend(
        [
            "primitive a ocf:heartbeat:Dummy",
            "primitive b ocf:heartbeat:Dummy",
            "clone as a",
            "clone bs b meta interleave=true",
            "colocation k 100: bs as",
            "property placement-strategy=balanced stonith-enabled=false",
        ]
        .map(str::to_owned),
    );
    Made {
        statements,
        events: Vec::new(),
    }
}

/// How many instances have a place.
fn placed(made: &Made) -> usize {
    let plan = schedule(&made.fresh(), &options());
    plan.placements.iter().filter(|p| p.next.is_some()).count()
}

#[test]
fn capacities_that_do_not_compare_in_one_order_are_ranked() {
    // The second kind is worth as much as each of the others, of which the third is worth more than the first.
    let mut nodes = vec![(16, 64); 6];
    nodes.extend([(8, 128); 6]);
    nodes.extend([(32, 64); 12]);
    assert_eq!(placed(&cluster(&nodes, 2, 1)), 1 + 2 * 23);
}

proptest! {
    #![proptest_config(config(32))]

    #[test]
    fn any_capacities_are_ranked(
        nodes in prop::collection::vec((1..5u32, 1..5u32), 21..40),
        in_standby in 0..21usize,
        resources in 1..4usize,
    ) {
        let nodes: Vec<_> = nodes.iter().map(|(cpu, memory)| (cpu * 8, memory * 16)).collect();
        let made = cluster(&nodes, in_standby, resources);
        prop_assert_eq!(placed(&made), resources + 2 * (nodes.len() - 1));
    }
}
