//! The exhaustive searches: each with all rules, and without the one that it is for.

use stateright::{Checker, HasDiscoveries, Model as _};

use super::*;

/// What no interleaving may break.
const SAFETY: [&str; 3] = [
    "one leader a term, nothing committed is lost",
    "committed entries agree",
    "one owner",
];

/// Searches everything.
#[track_caller]
fn finds_nothing(model: Model) -> impl Checker<Model> {
    let checker = model.checker().spawn_bfs().join();
    for property in SAFETY {
        checker.assert_no_discovery(property);
    }
    if model.r3 {
        checker.assert_no_discovery("only a lost peer is fenced");
    }
    let states = checker.unique_state_count();
    println!("{states} states");
    assert!(states > 5_000, "{states} states: the search is too small");
    checker
}

/// Searches until something is broken: the shortest way.
#[track_caller]
fn finds_something(model: Model) {
    let checker = model
        .checker()
        .finish_when(HasDiscoveries::AnyFailures)
        .spawn_bfs()
        .join();
    is_broken(&checker);
}

#[track_caller]
fn is_broken(checker: &impl Checker<Model>) {
    let found = SAFETY
        .iter()
        .find_map(|property| Some((property, checker.discovery(property)?)));
    let (property, path) = found.expect("without the rule nothing was broken");
    let steps = path.into_actions();
    println!("{property}, after {} steps: {steps:?}", steps.len());
}

#[test]
fn a_pair_holds_all_that_it_promises() {
    finds_nothing(Model {
        terms_max: 3,
        ..Model::ALL_RULES
    });
}

#[test]
fn the_survivor_of_a_pair_goes_on() {
    let checker = Model::ALL_RULES
        .checker()
        .finish_when(HasDiscoveries::AllOf(
            ["the resource moves to the survivor"].into_iter().collect(),
        ))
        .spawn_bfs()
        .join();
    checker.assert_any_discovery("the resource moves to the survivor");
}

/// Three voters, and no log says anything else. The witness is removed, the two servers lose each other, any machine loses its power,
/// and who is left of the pair has the other one powered off and goes on alone.
const THREE_BECOME_ONE: Model = Model {
    witness: true,
    proposals: &[Proposal::RemoveWitness, Proposal::Pair],
    terms_max: 3,
    entries_max: 5,
    crashes: 1,
    cuts: 1,
    cables: 1,
    ..Model::ALL_RULES
};

#[test]
fn from_three_voters_to_a_survivor_that_leads_alone_nothing_is_lost() {
    finds_nothing(THREE_BECOME_ONE).assert_any_discovery("a survivor leads alone");
}

/// The other one is elected by the witness, which has not heard that it is none any more.
#[test]
fn without_r2_the_witness_that_leaves_makes_another_leader() {
    finds_something(Model {
        r2: false,
        ..THREE_BECOME_ONE
    });
}

/// R2 rests on a rule of the library. Without it the other one, which knows of the removal, would be elected by the witness
/// that was off meanwhile.
#[test]
fn without_the_librarys_rule_so_does_one_that_comes_back() {
    finds_something(Model {
        applies_first: false,
        ..THREE_BECOME_ONE
    });
}

/// The removal of the witness is committed, and one of the three lacks it: a witness since it is off. Another one may lose its
/// power beside that, until a vote is replaced.
const WITNESS_LEAVES_AND_ONE_DIES: Model = Model {
    starts_without_witness: true,
    entries_max: 4,
    ..THREE_BECOME_ONE
};

#[test]
fn nor_when_another_one_dies_while_the_witness_is_off() {
    finds_nothing(WITNESS_LEAVES_AND_ONE_DIES).assert_any_discovery("a vote is replaced");
}

/// Two machines lose their power, one after the other or both at once.
const TWO_CRASHES: Model = Model {
    terms_max: 2,
    entries_max: 4,
    crashes: 2,
    cuts: 0,
    ..Model::ALL_RULES
};

#[test]
fn what_is_committed_outlives_two_crashes() {
    finds_nothing(TWO_CRASHES);
}

#[test]
fn without_r1_what_was_committed_is_lost() {
    finds_something(Model {
        r1: false,
        ..TWO_CRASHES
    });
}

#[test]
fn without_r2_a_node_that_lacks_entries_goes_on() {
    finds_something(Model {
        r2: false,
        ..Model::ALL_RULES
    });
}

/// R3 is for who is well: a peer that is off is off, whether it had been lost or not. So nothing is lost without it, and nothing
/// has two owners; but machines are powered off that could have been asked.
#[test]
fn without_r3_a_healthy_peer_is_powered_off_and_nothing_is_lost() {
    let model = Model {
        r3: false,
        terms_max: 3,
        entries_max: 3,
        ..Model::ALL_RULES
    };
    finds_nothing(model);
    let name = "only a lost peer is fenced";
    let only = HasDiscoveries::AllOf([name].into_iter().collect());
    let checker = model.checker().finish_when(only).spawn_bfs().join();
    checker.assert_any_discovery(name);
}

#[test]
fn without_r4_both_go_on() {
    finds_something(Model {
        r4: false,
        ..Model::ALL_RULES
    });
}

/// Two losses: what was asked for in the first ends the peer when that is over, and may count in the second.
const TWO_EPISODES: Model = Model {
    terms_max: 3,
    entries_max: 3,
    crashes: 0,
    cuts: 2,
    ..Model::ALL_RULES
};

#[test]
fn what_an_earlier_episode_ended_may_stand_in_for_a_vote() {
    finds_nothing(TWO_EPISODES);
}

#[test]
fn but_not_for_that_of_the_next_boot() {
    finds_something(Model {
        forgets_what_ended: false,
        ..TWO_EPISODES
    });
}

#[test]
fn without_r5_one_term_has_two_leaders() {
    finds_something(Model {
        r5: false,
        ..Model::ALL_RULES
    });
}

/// B was fenced and is back.
const RETURNED: Model = Model {
    starts_after_a_return: true,
    terms_max: 5,
    entries_max: 8,
    crashes: 0,
    cuts: 0,
    ..Model::ALL_RULES
};

#[test]
fn who_was_fenced_once_may_run_something_again() {
    finds_nothing(RETURNED);
}

#[test]
fn without_r6_it_counts_as_off_for_ever() {
    finds_something(Model {
        r6: false,
        ..RETURNED
    });
}

#[test]
fn without_r7_a_started_node_goes_on_with_an_old_log() {
    finds_something(Model {
        r7: false,
        ..Model::ALL_RULES
    });
}

/// One of two servers with a witness runs something, and is cut off.
const A_HOLDER: Model = Model {
    witness: true,
    terms_max: 2,
    entries_max: 4,
    crashes: 0,
    starts_with_a_holder: true,
    ..Model::ALL_RULES
};

#[test]
fn what_one_of_three_runs_has_one_owner() {
    finds_nothing(A_HOLDER);
}

/// Any of the three loses its power meanwhile.
#[test]
fn nor_has_it_two_when_one_of_them_dies() {
    finds_nothing(Model {
        entries_max: 3,
        crashes: 1,
        ..A_HOLDER
    });
}

#[test]
fn without_r8_a_resource_has_two_owners() {
    finds_something(Model {
        r8: false,
        ..A_HOLDER
    });
}

/// A daemon of the pair is started anew, before or while the two have lost each other.
const A_RESTART: Model = Model {
    terms_max: 4,
    entries_max: 4,
    crashes: 0,
    restarts: 1,
    ..Model::ALL_RULES
};

#[test]
fn a_pair_outlives_the_restart_of_a_daemon() {
    finds_nothing(A_RESTART).assert_any_discovery("a survivor leads alone");
}

#[test]
fn without_r7_the_restarted_one_goes_on_with_an_old_log() {
    finds_something(Model {
        r7: false,
        ..A_RESTART
    });
}

#[test]
fn what_a_daemon_had_started_must_be_known_to_outlive_it() {
    finds_something(Model {
        outlives_daemon: false,
        ..A_RESTART
    });
}

#[test]
fn the_witness_may_leave_while_a_daemon_is_restarted() {
    let model = Model {
        crashes: 0,
        restarts: 1,
        ..THREE_BECOME_ONE
    };
    finds_nothing(model).assert_any_discovery("a survivor leads alone");
}
