//! The searches. Each one is exhaustive within its bounds.

use stateright::{Checker, HasDiscoveries, Model};

use crate::decisions::{Decisions, Mistake};
use crate::properties::{
    BOUND_IS_USED, ONLY_COPY_IS_OFF, SAFETY, STALE_PAIR, SURVIVES_CRASH, SURVIVES_LEASE,
    SURVIVES_THIRD, SURVIVOR_DECLARES,
};
use crate::steps::Fault::{Crash, Cut, HeldApplier, LeaseEnds, Outage, Pause, StaleLog, Standby};
use crate::steps::{Fault, Site};
use crate::world::{ARBITRATOR, Nodes};

const TWO: &[usize] = &[0, 1];
const TWO_AND_ARBITRATOR: &[usize] = &[0, 1, ARBITRATOR];
const THREE: &[usize] = &[0, 1, 2];
const THREE_AND_ARBITRATOR: &[usize] = &[0, 1, 2, ARBITRATOR];

const ALL_FAULTS: &[Fault] = &[
    Crash,
    Outage,
    Standby,
    Cut,
    LeaseEnds,
    Pause,
    HeldApplier,
    StaleLog,
];

/// A search that takes more steps has no end, and would use up the memory.
const STEPS_MAX: usize = 30_000_000;

/// A site that writes one row, and suffers up to `faults_max` of these faults.
fn site(members: &[usize], faults_max: u8, faults: &'static [Fault]) -> Site {
    Site {
        members: Nodes::of(members.iter().copied()),
        is_settled: false,
        faults,
        faults_max,
        rows_max: 1,
        decisions: Decisions::default(),
    }
}

fn settled(members: &[usize], faults_max: u8, faults: &'static [Fault]) -> Site {
    Site {
        is_settled: true,
        ..site(members, faults_max, faults)
    }
}

fn search(site: Site) -> impl Checker<Site> {
    let checker = site.checker().target_state_count(STEPS_MAX);
    let checker = checker.finish_when(HasDiscoveries::AnyFailures);
    let checker = checker.spawn_bfs().join();
    println!("{} states", checker.unique_state_count());
    assert!(checker.state_count() < STEPS_MAX, "the search was cut off");
    checker
}

/// The shortest way to a loss, if there is one.
fn loss(checker: &impl Checker<Site>) -> Option<String> {
    SAFETY.into_iter().find_map(|property| {
        let events = checker.discovery(property)?.into_actions();
        Some(format!("not true: {property}, after {events:#?}"))
    })
}

fn loses_nothing(site: Site, reaches: &[&'static str]) {
    let checker = search(site);
    if let Some(loss) = loss(&checker) {
        panic!("{loss}");
    }
    for situation in reaches {
        assert!(checker.discovery(situation).is_some(), "never: {situation}");
    }
}

fn loses_a_row(mistakes: &'static [Mistake], mut site: Site) {
    site.decisions = Decisions::with(mistakes);
    let loss = loss(&search(site));
    println!("{}", loss.expect("the search finds the mistake"));
}

#[test]
fn two_servers_lose_nothing_by_any_fault() {
    let reaches = [
        SURVIVES_CRASH,
        SURVIVES_LEASE,
        SURVIVOR_DECLARES,
        ONLY_COPY_IS_OFF,
    ];
    loses_nothing(site(TWO, 1, ALL_FAULTS), &reaches);
}

#[test]
fn a_paused_server_does_not_continue_without_the_others_rows() {
    loses_nothing(
        settled(TWO, 2, &[Crash, Pause]),
        &[STALE_PAIR, SURVIVES_CRASH],
    );
}

#[test]
fn version_1_1_declares_a_server_primary_that_has_missed_the_arbitrator() {
    let site = site(TWO_AND_ARBITRATOR, 2, &[Crash, Cut]);
    loses_a_row(&[Mistake::SurvivorTrustsPolledView], site);
}

#[test]
fn version_1_1_declares_a_paused_server_primary() {
    loses_a_row(
        &[Mistake::SurvivorTrustsPolledView],
        settled(TWO, 2, &[Crash, Pause]),
    );
}

#[test]
fn version_1_1_makes_a_paused_server_primary_by_an_eviction() {
    loses_a_row(
        &[Mistake::EvictsEveryDeadMember],
        settled(TWO, 2, &[Crash, Pause]),
    );
}

#[test]
fn version_1_1_gives_the_last_writer_a_bound_from_a_stale_view() {
    loses_a_row(
        &[Mistake::BoundsTrustPolledView],
        site(TWO, 3, &[Crash, HeldApplier]),
    );
}

#[test]
fn version_1_1_lets_a_server_write_whose_lease_has_ended() {
    loses_a_row(&[Mistake::OwnLeaseIgnored], site(TWO, 2, &[LeaseEnds]));
}

#[test]
fn an_accepted_loss_is_a_loss() {
    loses_a_row(&[Mistake::LossAccepted], site(TWO, 1, &[Outage]));
}

/// The label `models`.
mod long {
    use super::*;

    #[test]
    fn two_servers_with_any_two_faults() {
        loses_nothing(site(TWO, 2, ALL_FAULTS), &[STALE_PAIR, BOUND_IS_USED]);
    }

    #[test]
    fn two_servers_with_three_ended_leases_or_stops() {
        loses_nothing(
            site(TWO, 3, &[LeaseEnds, Standby]),
            &[STALE_PAIR, BOUND_IS_USED],
        );
    }

    #[test]
    fn two_servers_and_a_late_arbitrator_with_two_cuts_or_crashes() {
        loses_nothing(
            site(TWO_AND_ARBITRATOR, 2, &[Crash, Cut]),
            &[STALE_PAIR, SURVIVOR_DECLARES],
        );
    }

    #[test]
    fn two_servers_and_a_late_arbitrator_with_any_fault() {
        loses_nothing(
            site(TWO_AND_ARBITRATOR, 1, ALL_FAULTS),
            &[SURVIVES_LEASE, ONLY_COPY_IS_OFF],
        );
    }

    #[test]
    fn two_servers_and_the_arbitrator_with_two_stops_or_crashes() {
        loses_nothing(
            settled(TWO_AND_ARBITRATOR, 2, &[Standby, Crash]),
            &[SURVIVES_THIRD],
        );
    }

    #[test]
    fn three_servers_with_two_cuts_or_crashes() {
        loses_nothing(settled(THREE, 2, &[Crash, Cut]), &[SURVIVES_CRASH]);
    }

    #[test]
    fn three_servers_and_the_arbitrator_with_any_fault() {
        loses_nothing(
            settled(THREE_AND_ARBITRATOR, 1, ALL_FAULTS),
            &[ONLY_COPY_IS_OFF],
        );
    }
}
