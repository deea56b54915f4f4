//! Protocol level 1 has no promises. A cluster that runs at it, during an upgrade, must pass the same tests of lost nodes without fencing.

use super::*;

macro_rules! at_first_level {
    ($($module:ident::$test:ident,)*) => {$(
        #[test]
        fn $test() {
            LEVEL.set(Level::FIRST);
            super::$module::$test();
        }
    )*};
}

at_first_level! {
    unfenced::who_hears_a_leader_that_does_not_hear_it_stops_what_it_runs,
    unfenced::what_was_cut_off_in_maintenance_starts_nowhere_else_until_somebody_vouches,
    unfenced::a_watchdog_resets_nobody_in_maintenance,
    unfenced::what_was_left_alone_on_a_lost_node_starts_nowhere_else_though_the_rest_does,
    unfenced::whose_rest_ended_while_it_was_silent_leaves_alone_what_it_did_before,
    unfenced::a_shorter_detection_time_holds_for_nobody_who_was_cut_off_before,
    unfenced::a_lost_node_may_go_by_its_own_detection_time,
    unfenced::the_end_of_a_maintenance_is_kept_where_nobody_fences,
    staying::what_a_rule_leaves_alone_stays,
    staying::what_a_rule_left_alone_stays_although_the_rule_is_taken_back_unheard,
    staying::what_has_failed_to_stop_stays,
    staying::what_an_operator_does_before_the_loss_is_noticed_releases_nothing,
    staying::a_maintenance_after_the_loss_needs_nobody_to_vouch,
    staying::what_was_being_taken_up_is_recovered,
    unheard::who_was_lost_while_fencing_was_on_is_not_taken_to_stop,
    unheard::a_maintenance_after_its_loss_keeps_no_node_from_stopping,
    unheard::nor_does_one_of_which_the_same_snapshot_tells_as_of_the_loss,
    unheard::a_daemon_that_restarts_from_such_a_snapshot_still_stops_its_resources,
    unheard::what_a_lost_ticket_has_frozen_stays_although_that_ends_unheard,
    unheard::a_shorter_timeout_holds_for_nobody_who_has_not_heard_of_it,
    unheard::nor_does_it_feed_its_watchdog,
}
