//! The production core in the simulated world.

use quorate_sim::brain::Production;
use quorate_sim::network::NetworkRates;
use quorate_sim::scenario::{Devices, Scenario, Shapes};
use quorate_sim::trace::Trace;
use quorate_sim::world::run;

#[test]
fn clusters_without_faults_start_everything_and_fence_nobody() {
    for machines in [2, 3, 4] {
        let scenario = Scenario {
            steps: Vec::new(),
            network: NetworkRates::default(),
            ..Scenario::draw(1, Shapes::Machines(machines))
        };
        let outcome = run(&scenario, &Production, Trace::default());
        assert_eq!(outcome.violation, None, "{machines} machines");
    }
}

#[test]
fn the_same_seed_is_the_same_run_byte_for_byte() {
    for seed in [3, 20] {
        let scenario = Scenario::draw(seed, Shapes::Any);
        let one = run(&scenario, &Production, Trace::kept())
            .trace
            .into_lines();
        let two = run(&scenario, &Production, Trace::kept())
            .trace
            .into_lines();
        assert!(one == two, "seed {seed}");
    }
}

/// Its clock read zero for seconds after it went on, so that its daemon missed nobody and the world blamed the cluster.
#[test]
fn a_machine_that_is_stopped_while_it_boots_has_a_clock_afterwards() {
    let scenario = Scenario::draw(1_798_314_866_565, Shapes::Any);
    let outcome = run(&scenario, &Production, Trace::default());
    assert_eq!(outcome.violation, None);
}

fn passes_with_bmcs(seed: u64) {
    let mut scenario = Scenario::draw(seed, Shapes::Any);
    if scenario.shape.devices.devices == Devices::Sbd {
        scenario.shape.devices.devices = Devices::Bmc;
    }
    assert_eq!(
        run(&scenario, &Production, Trace::default()).violation,
        None
    );
}

#[test]
fn a_device_that_was_stopped_during_a_fencing_powers_the_peer_on_again() {
    passes_with_bmcs(1_798_555_947_939);
}

#[test]
fn a_machine_is_powered_on_again_after_the_late_off_of_a_dead_leader() {
    passes_with_bmcs(1_798_559_451_856);
}

#[test]
fn a_leaders_own_fencing_is_recorded_although_its_daemon_restarted_meanwhile() {
    passes_with_bmcs(1_798_559_454_440);
}

#[test]
fn an_outlet_in_doubt_is_switched_on_after_a_later_fencing_was_cancelled() {
    passes_with_bmcs(7_304_612);
}

#[test]
fn a_leader_is_elected_soon_after_a_lost_voter_returns() {
    passes_with_bmcs(1_798_563_253_789);
}

#[test]
fn an_instance_on_a_node_in_maintenance_needs_no_notification() {
    passes_with_bmcs(1_798_563_262_524);
}

#[test]
fn a_member_that_has_no_vote_yet_does_not_keep_the_last_voter_from_continuing() {
    passes_with_bmcs(1_798_563_267_359);
}

#[test]
fn a_power_off_is_read_back_although_the_target_responded_just_before_it() {
    passes_with_bmcs(910_400_397);
}

#[test]
fn a_flipped_bit_in_the_logs_format_version_is_reported_as_damage() {
    let scenario = Scenario::draw(910_400_836, Shapes::Any);
    let outcome = run(&scenario, &Production, Trace::default());
    assert_eq!(outcome.violation, None);
}

#[test]
fn all_nodes_set_the_same_lease_terms_when_voters_leave() {
    let scenario = Scenario::draw(1_798_740_771_544, Shapes::Any);
    assert_eq!(
        run(&scenario, &Production, Trace::default()).violation,
        None
    );
}
