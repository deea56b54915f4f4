use quorate_client::action::Action;
use quorate_core::state::Presence;
use quorate_fixtures::{bad_day, cluster};
use quorate_status::site::Alarm;

use super::*;

fn overview((state, local): &(ClusterState, LocalView)) -> Overview {
    Overview::new(state, local, &Readings::default(), false)
}

fn row<'o>(overview: &'o Overview, id: &str) -> &'o Resource {
    overview.resources.iter().find(|it| it.id == id).unwrap()
}

#[test]
fn a_group_has_a_state_and_one_lost_instance_colours_only_its_cell() {
    let good = overview(&cluster());
    let group = row(&good, "db-g");
    assert_eq!(
        (group.health, &*group.summary, group.cells.len()),
        (Health::Good, "Running", 1)
    );
    let bad = overview(&bad_day());
    assert_eq!(row(&bad, "db-g").health, Health::Bad);
    for id in ["ping-c", "ping-p"] {
        let cells = Vec::from_iter(row(&bad, id).cells.iter().map(|it| it.health));
        assert_eq!(
            (row(&bad, id).health, cells),
            (Health::Warning, vec![Health::Bad, Health::Good])
        );
    }
}

#[test]
fn a_committed_start_shows_as_starting() {
    let (mut state, local) = cluster();
    let holder = quorate_core::state::Holder {
        is_open: true,
        ..Default::default()
    };
    state
        .holders
        .entry("old-p".into())
        .or_default()
        .insert("n2".into(), holder);
    assert_eq!(
        row(&overview(&(state, local)), "old-p").state,
        "Starting on n2"
    );
}

#[test]
fn a_fix_is_offered_once_and_without_quorum_only_a_confirmation_is() {
    let (state, mut local) = bad_day();
    let actions = |local: &LocalView| {
        let all = Overview::new(&state, local, &Readings::default(), false).attention;
        Vec::from_iter(all.into_iter().flat_map(|it| it.offers).map(|it| it.action))
    };
    let is_confirmation = |it: &Action| matches!(it, Action::Confirm { node, .. } if node == "n1");
    assert_eq!(
        actions(&local)
            .iter()
            .filter(|it| is_confirmation(it))
            .count(),
        1
    );
    assert!(actions(&local).contains(&Action::Cleanup {
        resource: "db-mysql-p".into()
    }));
    local.has_quorum = false;
    assert!(matches!(&actions(&local)[..], [only] if is_confirmation(only)));
}

#[test]
fn nodes_with_the_same_problem_share_an_entry() {
    let (mut state, local) = cluster();
    for name in ["n2", "w"] {
        let node = state.nodes.get_mut(&NodeName::from(name)).unwrap();
        (node.presence, node.reason) = (Presence::Left, "was shut down".into());
    }
    let alarm = |node: &str, kind: &str| Alarm {
        node: node.into(),
        kind: kind.into(),
    };
    let alarms = vec![
        alarm("n1", "disk"),
        alarm("n2", "disk"),
        alarm("w", "memory"),
    ];
    let readings = Readings {
        alarms: Some(Ok(alarms)),
        ..Readings::default()
    };
    let all = Overview::new(&state, &local, &readings, false).attention;
    let of = |code| Vec::from_iter(all.iter().filter(|it| it.code == code).map(|it| &*it.what));
    assert_eq!(of("node-shut-down"), ["nodes n2, w"]);
    assert_eq!(of("rabbitmq-alarm"), ["nodes n1, n2", "node w"]);
}
