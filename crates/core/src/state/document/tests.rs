//! The core reads some of the configuration by itself. Where it reads something else than the scheduler, one of them fences and the other one
//! does not wait for it.

use proptest::prelude::*;
use quorate_scheduler::plan::ActionKind;

use crate::api::start::{Founder, Genesis};
use crate::base::ids::{Lineage, RaftId};
use crate::state::facts::{self, Quorum};
use crate::state::{ClusterState, NodeStatus, Presence};

/// One statement that switches fencing on or off.
fn statement() -> impl Strategy<Value = String> {
    let set = prop::sample::select(vec![
        "",
        "one: ",
        "two: ",
        "three: 5: ",
        "four: -5: ",
        "five: rule date gt 1960-01-01 ",
    ]);
    let name = prop::sample::select(vec!["stonith-enabled", "fencing-enabled"]);
    (set, name, any::<bool>()).prop_map(|(set, name, on)| format!("property {set}{name}={on}\n"))
}

fn of_two(text: &str) -> ClusterState {
    let founder = |(name, id): (&str, u64)| Founder {
        name: name.into(),
        raft_id: RaftId(id),
        addresses: Vec::new(),
        fingerprint: String::new(),
        is_witness: false,
        is_remote: false,
    };
    let begin = Genesis {
        founders: [("n1", 1), ("n2", 2)].map(founder).into(),
        configuration: text.to_owned(),
    };
    crate::state::apply::genesis("test", Lineage(1), &begin)
}

proptest! {
    #[test]
    fn plans_fence_where_the_core_waits_for_it(statements in prop::collection::vec(statement(), 0..4)) {
        let text = format!("node n1\nnode n2\nprimitive st stonith:fence_apc\n{}", statements.concat());
        let mut state = of_two(&text);
        for (node, presence) in [("n1", Presence::Online), ("n2", Presence::Lost)] {
            state.nodes.insert(node.into(), NodeStatus { presence, ..NodeStatus::default() });
        }
        let cib = facts::cib(&state, Quorum::Has, 0);
        let plan = quorate_scheduler::schedule(&cib, &quorate_scheduler::Options::default());
        let fences = plan.actions.iter().any(|it| matches!(it.kind, ActionKind::Fence));
        prop_assert_eq!(fences, facts::is_fencing_enabled(&state), "{}", text);
    }
}

#[test]
fn an_option_has_both_its_names_and_times_all_their_forms() {
    let state = of_two("property fencing-action=off stonith-timeout=PT3M\n");
    assert_eq!(state.option("stonith-action"), Some("off"));
    assert_eq!(crate::state::devices::timeout_ms(&state), 180_000);
}
