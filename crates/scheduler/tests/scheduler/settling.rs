//! Every configuration either settles, or has constraints that [`conflict::find`] names.

use proptest::prelude::*;

use quorate_scheduler::conflict::{self, Conflict};

use crate::common::{config, options};
use crate::played::{any_small_cluster, come_to_rest};

fn conflict_in(text: &str) -> Option<Conflict> {
    let configuration = quorate_model::crm::parse(text).0.into_configuration();

    conflict::find(&configuration, &options())
}

/// The application runs beside the promoted instance, and away from what the clone is ordered after.
fn application_and_base(nodes: usize, apart: &str) -> String {
    let nodes: String = (1..=nodes).map(|it| format!("node n{it}\n")).collect();
    format!(
        "property stonith-enabled=false\n{nodes}\
         primitive base ocf:x:D\nprimitive app ocf:x:D\nprimitive db ocf:x:D\nclone dbs db meta promotable=true\n\
         order db-after-base Mandatory: base dbs\norder app-after-db Mandatory: dbs:promote app:start\n\
         colocation app-with-db inf: app dbs:Promoted\ncolocation apart {apart}: app base\n"
    )
}

#[test]
fn an_application_kept_away_from_what_its_database_needs_settles() {
    for nodes in 2..5 {
        for apart in ["-inf", "-20"] {
            let text = application_and_base(nodes, apart);
            for at_once in [1, 2, usize::MAX] {
                come_to_rest(&text, at_once).unwrap_or_else(|told| panic!("{told}"));
            }
            assert_eq!(conflict_in(&text), None, "{text}");
        }
    }
}

#[test]
fn constraints_that_undo_each_other_through_a_promotion_score_are_named() {
    let common = "property stonith-enabled=false\nnode n1\nnode n2\n\
        primitive base ocf:x:D\nprimitive db ocf:x:D\nclone dbs db meta promotable=true\nlocation harmless base 5: n1\n";
    let named = |constraints: &str| {
        let conflict = conflict_in(&format!("{common}{constraints}"));
        conflict.map(|it| it.constraints).unwrap_or_default()
    };
    let pair = "colocation beside inf: dbs base\nlocation away base rule -inf: defined master-db\n";
    assert_eq!(named(pair), ["beside", "away"]);
    let alone = "location away dbs rule -inf: defined master-db\n";
    assert_eq!(named(alone), ["away"]);
}

proptest! {
    #![proptest_config(config(256))]

    #[test]
    fn a_cluster_settles_or_its_conflict_is_named(
        small in any_small_cluster(),
        at_once in prop::sample::select(vec![1, 2, usize::MAX]),
    ) {
        if let Err(told) = come_to_rest(&small.text, at_once) {
            let named = conflict_in(&small.text).map(|it| it.constraints).unwrap_or_default();
            prop_assert!(!named.is_empty(), "{}", told);
        }
    }
}
