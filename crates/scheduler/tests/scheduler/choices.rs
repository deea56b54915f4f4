//! Where resources go when several constraints meet, and the score sheets that say why.

use quorate_model::cib::Cib;
use quorate_model::status::OperationHistory;
use quorate_scheduler::Options;
use quorate_scheduler::converge::{advance, all_up, is_empty, settle};
use quorate_scheduler::decision::Situation;
use quorate_scheduler::event::{Event, apply};
use quorate_scheduler::place::{Cause, place, place_with_sheets};
use quorate_scheduler::plan::ActionKind;
use quorate_scheduler::resolve::{Role, resolve};

use crate::cluster::NOW;

fn options() -> Options {
    Options {
        now: NOW,
        ..Options::default()
    }
}

/// Replaces the configuration. Each word of `primitives` is a primitive without settings.
fn configure(cib: Cib, primitives: &str, text: &str) -> Cib {
    let primitives = primitives.split_whitespace();
    let primitives: String = primitives
        .map(|id| format!("primitive {id} ocf:x:D\n"))
        .collect();
    let text = format!("property stonith-enabled=false\n{primitives}{text}");
    let (document, problems) = quorate_model::crm::parse(&text);
    assert!(problems.is_empty(), "{problems:?}");
    Cib {
        configuration: document.into_configuration(),
        ..cib
    }
}

fn fresh(primitives: &str, text: &str) -> Cib {
    all_up(configure(Cib::default(), primitives, text))
}

/// Carries out one plan, and checks that the next is empty.
fn carried_out(cib: &Cib) -> Cib {
    let after = advance(cib, &options()).1;
    let next = advance(&after, &options()).0;
    assert!(is_empty(&next), "{:#?}", next.actions);
    after
}

/// What runs where, as `db@a`; a promoted instance is `db@a!`.
fn running(cib: &Cib) -> String {
    let (catalog, options) = (resolve(&cib.configuration, NOW), options());
    let Situation {
        catalog, observed, ..
    } = Situation::new(&catalog, cib, &options);
    let mut words = Vec::new();
    for (unit, state) in catalog.units.iter().zip(&observed.units) {
        for (node, role) in &state.active {
            let mark = if *role == Role::Promoted { "!" } else { "" };
            words.push(format!(
                "{}@{}{mark}",
                unit.spec.id,
                catalog.node(*node).name
            ));
        }
    }
    words.sort();
    words.join(" ")
}

fn result(primitives: &str, text: &str) -> String {
    running(&carried_out(&fresh(primitives, text)))
}

#[test]
fn a_ban_on_a_group_holds_for_what_a_member_is_colocated_with() {
    let text = "node a\nnode b\ngroup g first second\ncolocation c inf: second base\n\
                location near base 50: a\nlocation ban g -inf: a\n";
    assert_eq!(result("base first second", text), "base@b first@b second@b");
}

#[test]
fn a_primary_goes_where_its_dependents_fit_too() {
    let text = |capacity: u32| {
        format!(
            "property placement-strategy=utilization\nnode a utilization cpu=3\nnode b utilization cpu={capacity}\n\
             primitive base ocf:x:D utilization cpu=2\nprimitive top ocf:x:D utilization cpu=3\ncolocation c inf: top base\n"
        )
    };
    assert_eq!(result("", &text(5)), "base@b top@b");
    // Where both fit nowhere, the primary takes the largest node.
    assert_eq!(result("", &text(4)), "base@b");
    assert_eq!(result("", &text(2)), "base@a");
}

#[test]
fn a_dependent_moves_its_primary_only_if_it_has_influence() {
    let text = |critical: bool, ban: &str| {
        format!(
            "node a\nnode b\nprimitive top ocf:x:D meta critical={critical}\ncolocation c inf: top base\n{ban}"
        )
    };
    for (critical, expected) in [(true, "base@b top@b"), (false, "base@a")] {
        let before = carried_out(&fresh("base", &text(critical, "")));
        assert_eq!(running(&before), "base@a top@a");
        let banned = configure(
            before,
            "base",
            &text(critical, "location ban top -inf: a\n"),
        );
        assert_eq!(running(&carried_out(&banned)), expected);
    }
}

#[test]
fn a_dependent_votes_once_however_many_chains_lead_to_it() {
    let (mut ids, mut text) = ("p0".to_owned(), "node a\nnode b\n".to_owned());
    for at in 0..40 {
        let next = at + 1;
        ids += &format!(" l{at} r{at} p{next}");
        for side in [format!("l{at}"), format!("r{at}")] {
            text += &format!("colocation down-{side} inf: {side} p{at}\n");
            text += &format!("colocation up-{side} inf: p{next} {side}\n");
        }
    }
    for circle in ["", "colocation circle inf: p0 p40\n"] {
        for (score, node) in [(9, "@a"), (11, "@b")] {
            let text =
                format!("{text}{circle}location near p0 10: a\nlocation far p40 {score}: b\n");
            assert_eq!(result(&ids, &text).matches(node).count(), 121, "{circle}");
        }
    }
}

#[test]
fn of_two_conflicting_dependents_the_higher_priority_wins() {
    for (priority, expected) in [(1, "base@b x@b"), (-1, "base@a y@a")] {
        let text = format!(
            "node a\nnode b\nprimitive x ocf:x:D meta priority={priority}\ncolocation cx inf: x base\n\
             colocation cy inf: y base\nlocation lx x -inf: a\nlocation ly y -inf: b\n"
        );
        assert_eq!(result("base y", &text), expected);
    }
}

#[test]
fn a_primary_yields_only_the_last_node_of_a_dependent_that_avoids_it() {
    let text = "node a\nnode b\nnode c\ncolocation apart -inf: top base\nlocation l base 10: a\nlocation ban top -inf: c\n";
    assert_eq!(result("base top", text), "base@a top@b");
    let text = format!("{text}location too top -inf: b\n");
    assert_eq!(result("base top", &text), "base@b top@a");
}

#[test]
fn the_stickiness_of_all_members_outweighs_a_negative_score_on_the_last_node() {
    let text = "node a\ngroup g p q r\nrsc_defaults resource-stickiness=100\n";
    assert_rests(&released_from("p q r", text, "", "location l g -250: a\n"));
}

const PROMOTABLE: &str = "node a\nnode b\nclone dbs db meta promotable=true\ncolocation c inf: app dbs:Promoted\n\
                          location pa dbs role=Promoted inf: a\nlocation pb dbs role=Promoted 10: b\n";

#[test]
fn the_promoted_role_leaves_a_node_that_its_dependent_cannot_use() {
    assert_eq!(result("db app", PROMOTABLE), "app@a db@a! db@b");
    let banned = format!("{PROMOTABLE}location ban app -inf: a\n");
    assert_eq!(result("db app", &banned), "app@b db@a db@b!");
    let nowhere = format!("{banned}location too app -inf: b\n");
    assert_eq!(result("db app", &nowhere), "db@a! db@b");
}

/// Once `member` runs, its group chooses before `single` and needs the whole node.
#[test]
fn a_plan_goes_straight_to_the_placement_that_lasts() {
    let text = |group: &str| {
        format!(
            "property placement-strategy=utilization\nnode a utilization cpu=2\n{group}\
             primitive single ocf:x:D utilization cpu=1\n"
        )
    };
    let group = "primitive member ocf:x:D utilization cpu=1\nprimitive other ocf:x:D utilization cpu=1\ngroup g member other\n";
    let before = carried_out(&fresh("", &text("")));
    let after = carried_out(&configure(before, "", &text(group)));
    assert_eq!(running(&after), "member@a other@a");
}

#[test]
fn a_long_chain_of_colocations_needs_no_deep_stack() {
    let ids: Vec<_> = (0..5_000).map(|it| format!("p{it}")).collect();
    let links = ids
        .windows(2)
        .map(|it| format!("colocation c{0} inf: {0} {1}\n", it[0], it[1]));
    let text = format!(
        "node a\nnode b\nlocation l p0 1: b\n{}",
        links.collect::<String>()
    );
    let (cib, options) = (fresh(&ids.join(" "), &text), options());
    let catalog = resolve(&cib.configuration, NOW);
    let desired = place(&catalog, &Situation::new(&catalog, &cib, &options).observed);
    assert!(
        desired
            .units
            .iter()
            .all(|it| it.node == catalog.node_named("b"))
    );
}

#[test]
fn the_chosen_node_has_the_highest_total_of_its_sheet() {
    let text = format!(
        "{PROMOTABLE}node c\nlocation ban app -inf: a\ngroup g first second\ncolocation apart -20: g app\n\
         location l g 7: c\nrsc_defaults resource-stickiness=5\n"
    );
    let mut cib = carried_out(&fresh("db app first second", &text));
    apply(
        &mut cib,
        &Event::parse("node c standby").expect("an event"),
        NOW,
    )
    .expect("a node");
    let (catalog, options) = (resolve(&cib.configuration, NOW), options());
    let observed = Situation::new(&catalog, &cib, &options).observed;
    let desired = place_with_sheets(&catalog, &observed);
    assert_eq!(desired.units, place(&catalog, &observed).units);
    for (target, sheets) in desired.units.iter().zip(&desired.sheets) {
        let best = catalog.node_ids().map(|node| sheets.node.total(node)).max();
        assert_eq!(
            target.node.map(|it| sheets.node.total(it)),
            best.filter(|it| *it >= 0)
        );
        if let (Some(node), Some(promotion)) = (target.node, &sheets.promotion) {
            assert_eq!(promotion.total(node) >= 0, target.role == Role::Promoted);
        }
    }
    let first = catalog.unit_named("first").expect("a unit");
    assert_eq!(desired.unit(first).node, catalog.node_named("a"));
    assert_eq!(desired.unit(first).cause, Some(Cause::Unavailable));
}

/// Brings a cluster to rest with some `pins`, and takes them away.
fn released_from(primitives: &str, text: &str, pins: &str, added: &str) -> Cib {
    let pinned = settle(&fresh(primitives, &format!("{text}{pins}")), &options()).cib;
    configure(pinned, primitives, &format!("{text}{added}"))
}

fn assert_rests(cib: &Cib) {
    let plan = advance(cib, &options()).0;
    assert!(is_empty(&plan), "{:#?}", plan.actions);
}

/// The recorded results of a resource on all nodes.
fn results<'a>(cib: &'a mut Cib, id: &'a str) -> impl Iterator<Item = &'a mut OperationHistory> {
    let histories = cib.status.nodes.iter_mut().flat_map(|it| &mut it.resources);
    let histories = histories.filter(move |it| it.id.split(':').next() == Some(id));
    histories.flat_map(|it| it.operations.iter_mut())
}

const BUNDLE: &str = "node a utilization cpu=1\nprimitive inner ocf:x:D utilization cpu=2 op monitor interval=10s\n\
                      bundle box docker image=x network control-port=9999 primitive inner\n";

#[test]
fn a_container_is_not_stopped_for_the_utilization_of_its_primitive() {
    let text = format!("property placement-strategy=utilization\n{BUNDLE}");
    let cib = settle(&fresh("", &text), &options()).cib;
    assert_eq!(running(&cib), "box-0@a box-docker-0@a");
}

#[test]
fn a_replica_keeps_a_primitive_that_has_recovered_from_a_hard_error() {
    let mut cib = settle(&fresh("", BUNDLE), &options()).cib;
    let start = results(&mut cib, "inner").find(|it| it.operation == "start");
    let failure = OperationHistory {
        id: "inner_last_failure_0".into(),
        call_id: 0,
        rc: 3,
        transition_magic: None,
        ..start.expect("a start").clone()
    };
    let guest = cib.status.nodes.iter_mut().flat_map(|it| &mut it.resources);
    for history in guest.filter(|it| it.id.starts_with("inner")) {
        history.operations.push(failure.clone());
    }
    assert_rests(&cib);
}

#[test]
fn no_monitor_is_cancelled_while_a_start_is_in_progress() {
    let monitored = "node a\nprimitive p ocf:x:D op monitor interval=10s\n";
    let mut cib = configure(carried_out(&fresh("", monitored)), "p", "node a\n");
    assert!(!is_empty(&advance(&cib, &options()).0));
    for start in results(&mut cib, "p").filter(|it| it.operation == "start") {
        (start.call_id, start.rc, start.status) = (-1, 193, -1);
    }
    let plan = advance(&cib, &options()).0;
    assert!(plan.actions.iter().all(|it| it.kind != ActionKind::Cancel));
}

#[test]
fn a_paired_instance_does_not_move_for_a_dependent() {
    let text = "node a\nnode b\nclone bases base\nclone tops top meta clone-max=1 interleave=true\n\
                colocation pair inf: tops bases\ncolocation apart -inf: other tops\nlocation l other -30: b\n";
    let pins = "location pin tops -inf: b\n";
    let cib = released_from("base top other", text, pins, "");
    assert_eq!(running(&carried_out(&cib)), "base@a base@b top@a");
    let cib = released_from("base top other", text, pins, "location go tops inf: b\n");
    assert_eq!(running(&carried_out(&cib)), "base@a base@b other@a top@b");
}

#[test]
fn a_preference_that_rounds_to_nothing_moves_nothing() {
    let text = "node a\nnode b\nprimitive top ocf:x:D meta resource-stickiness=100\nlocation l top 100: a\n";
    let pins = "location pin base inf: a\n";
    let cib = released_from(
        "base",
        text,
        pins,
        "colocation apart -60: top base\nprimitive far ocf:x:D meta priority=1\nlocation f far inf: b\n",
    );
    assert_eq!(running(&carried_out(&cib)), "base@a far@b top@a");
}

#[test]
fn a_clone_that_can_be_paired_nowhere_moves_nothing() {
    let text = "node a\nnode b\nclone firsts first meta clone-max=1\nclone thens then meta interleave=true\n\
                order o Mandatory: firsts thens\ncolocation apart -inf: thens firsts\n\
                colocation near 1000: thens base\nlocation l thens 500: b\n";
    let pins = "location pin base inf: b\nlocation too firsts inf: a\n";
    let cib = released_from("base first then", text, pins, "");
    assert_eq!(running(&cib), "base@b first@a");
    assert_rests(&cib);
}

/// Which instances the group can avoid depends on their numbers, and those change once more of them run.
#[test]
fn the_look_ahead_numbers_instances_as_the_next_decision_will() {
    let text = "node n1 utilization cpu=9\nnode n2 utilization cpu=8\nnode n3 utilization cpu=2\nnode n4 utilization cpu=3\n\
                primitive ga ocf:x:D utilization cpu=1\nprimitive gb ocf:x:D utilization cpu=1\n\
                primitive gc ocf:x:D utilization cpu=1\ngroup g ga gb gc\nprimitive p ocf:x:D\n\
                primitive c ocf:x:D utilization cpu=2\nclone cs c meta interleave=true\n";
    let pins = "location pg g inf: n4\nlocation pp p inf: n1\nlocation c1 cs -inf: n1\n\
                location c2 cs -inf: n2\nlocation c3 cs -inf: n3\n";
    let added = "property placement-strategy=utilization\nlocation lc cs 20: n2\nlocation lp p -inf: n2\n\
                 colocation gcs -60: g cs\ncolocation gp -60: g p\n";
    let cib = released_from("", text, pins, added);
    assert_eq!(running(&cib), "c@n4 ga@n4 gb@n4 gc@n4 p@n1");
    assert!(running(&carried_out(&cib)).starts_with("c@n1 c@n2 c@n3"));
}

#[test]
fn operation_defaults_cannot_disable_a_monitor_or_give_it_a_role() {
    let text = "node a\nprimitive p ocf:x:D op monitor interval=10s\n";
    for setting in ["enabled=false", "role=Promoted"] {
        let mut cib = carried_out(&fresh("", &format!("{text}op_defaults {setting}\n")));
        assert!(
            results(&mut cib, "p").any(|it| it.interval_ms == 10_000),
            "{setting}"
        );
    }
}
