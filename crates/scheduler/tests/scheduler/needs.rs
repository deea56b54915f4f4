//! While a plan is carried out, nothing is taken away under what needs it. The simulator's checker of orders asks the same of whole
//! clusters; here it is asked of the policy alone, which gets through a hundred times as many configurations.

use crate::common::config;
use crate::played::{Known, Need, Small, carry_out, come_to_rest, decide, ready, small_cluster};
use proptest::prelude::*;
use proptest::sample::Index;

/// What an operator does to a resource, or to a node.
#[derive(Debug, Clone, Copy)]
enum Change {
    Parameters,
    Standby,
    Ban,
}

/// The nodes on which it runs, or is promoted.
fn places<'a>(known: &'a Known, resource: &str, is_promoted: bool) -> Vec<&'a str> {
    let is_up = |operation| match operation {
        "promote" => true,
        "start" | "demote" => !is_promoted,
        _ => false,
    };
    let up = known
        .iter()
        .filter(|((_, name), did)| name == resource && is_up(did.operation));
    up.map(|((node, _), _)| node.as_str()).collect()
}

fn is_met(need: &Need, known: &Known) -> bool {
    let firsts = places(known, &need.first, need.is_promoted);
    let mut thens = places(known, &need.then, false).into_iter();
    match (need.is_there, need.is_promoted) {
        (true, _) => thens.all(|node| firsts.contains(&node)),
        (false, false) => thens.len() == 0 || !firsts.is_empty(),
        // What only follows a promotion runs on while the role moves, as with Pacemaker.
        (false, true) => true,
    }
}

/// The configuration after a change of a resource on a node.
fn changed(
    text: &str,
    change: Change,
    (node, resource): &(String, String),
    known: &mut Known,
) -> String {
    match change {
        Change::Parameters => {
            let its = known.iter_mut().filter(|((_, name), _)| name == resource);
            its.for_each(|(_, did)| did.is_outdated = true);
            text.to_owned()
        }
        Change::Standby => text.replace(
            &format!("node {node}\n"),
            &format!("node {node} attributes standby=on\n"),
        ),
        Change::Ban => format!("{text}location ban{} {resource} -inf: {node}\n", text.len()),
    }
}

/// Carries out the plan after the changes, each time the action that `turns` picks of those that are ready. What was done, if a need
/// is not met then.
fn keeps_its_needs(
    small: &Small,
    changes: &[(Change, Index)],
    turns: &[usize],
) -> Result<(), String> {
    let mut known = come_to_rest(&small.text, usize::MAX)?;
    let mut text = small.text.clone();
    let keys: Vec<(String, String)> = known.keys().cloned().collect();
    let mut told = String::new();
    for (change, which) in changes {
        told += &format!("{change:?} {:?}\n", which.get(&keys));
        text = changed(&text, *change, which.get(&keys), &mut known);
    }
    let (plan, mut done) = (decide(&text, &known), Vec::new());
    for turn in turns.iter().cycle() {
        let ready = ready(&plan, &done);
        let Some(&at) = ready.get(turn % ready.len().max(1)) else {
            break;
        };
        told += &carry_out(&plan.actions[at], &mut known);
        done.push(at);
        if let Some(need) = small.needs.iter().find(|need| !is_met(need, &known)) {
            return Err(format!("{text}{told}and {need:?} is not met"));
        }
    }
    Ok(())
}

fn changes() -> impl Strategy<Value = Vec<(Change, Index)>> {
    let change = prop::sample::select(vec![Change::Parameters, Change::Standby, Change::Ban]);
    prop::collection::vec((change, any::<Index>()), 1..3)
}

proptest! {
    #![proptest_config(config(256))]

    #[test]
    fn nothing_is_taken_away_under_what_needs_it(
        small in small_cluster(),
        changes in changes(),
        turns in prop::collection::vec(0..12_usize, 1..6),
    ) {
        let kept = keeps_its_needs(&small, &changes, &turns);
        prop_assert!(kept.is_ok(), "{}", kept.err().unwrap_or_default());
    }
}
