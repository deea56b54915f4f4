//! Most of a large cluster's history says that a probe did not find a resource, and is passed over in a few steps. The
//! plan is the one that is made when each of these entries is read as others are.

use crate::common::{config, made, made_rich, options};
use proptest::prelude::*;
use quorate_model::cib::Cib;
use quorate_model::status::OperationHistory;
use quorate_scheduler::converge::settle;
use quorate_scheduler::schedule;

/// The same status, in which no entry is short: a notification was heard, too, which says nothing of the resource.
fn at_length(cib: &Cib) -> (Cib, usize) {
    let mut long = cib.clone();
    let mut changed = 0;
    let entries = long.status.nodes.iter_mut().flat_map(|n| &mut n.resources);
    for entry in entries.filter(|entry| entry.operations.found_nothing()) {
        let heard = OperationHistory {
            id: format!("{}_notify_0", entry.id).into(),
            operation: "notify".into(),
            call_id: entry.operations[0].call_id - 1,
            ..OperationHistory::default()
        };
        entry.operations.insert(0, heard);
        assert!(!entry.operations.found_nothing());
        changed += 1;
    }
    (long, changed)
}

#[test]
fn some_entries_are_short() {
    let text = "<cib><status><node_state id='1'><lrm><lrm_resources><lrm_resource id='a'>\
        <lrm_rsc_op id='a_last_0' operation='monitor' rc-code='7' op-status='0' interval='0' call-id='5'/>\
        </lrm_resource></lrm_resources></lrm></node_state></status></cib>";
    let cib = quorate_model::xml::read::read(text).expect("a CIB");
    assert_eq!(at_length(&cib).1, 1);
}

proptest! {
    #![proptest_config(config(128))]

    #[test]
    fn a_random_cluster_gets_the_same_plan(made in made()) {
        let settled = settle(&made.fresh(), &options()).cib;
        for cib in [settled, made.struck()] {
            let (long, _) = at_length(&cib);
            prop_assert_eq!(schedule(&cib, &options()), schedule(&long, &options()), "{}", made.text());
        }
    }

    #[test]
    fn so_does_one_with_every_construct(made in made_rich()) {
        let settled = settle(&made.fresh(), &options()).cib;
        for cib in [settled, made.struck()] {
            let (long, _) = at_length(&cib);
            prop_assert_eq!(schedule(&cib, &options()), schedule(&long, &options()), "{}", made.text());
        }
    }
}
