//! What histories and node states mean, read from `Observed` before anything is decided.

use quorate_model::cib::Cib;
use quorate_model::status::{NodeState, OperationHistory, ResourceHistory};
use quorate_scheduler::Options;
use quorate_scheduler::observe::{
    BanCause, Lapse, Observed, Presence, Recovery, Unclean, UnitState, observe,
};
use quorate_scheduler::resolve::{Catalog, NodeId, Role, UnitId, resolve};

const NOW: i64 = 2_000;
const A: NodeId = NodeId(0);
const B: NodeId = NodeId(1);
const P: UnitId = UnitId(0);
const DEVICE: &str = "primitive power stonith:fence_x\n";

/// Results in order, each as `OPERATION[=RC][/EXPECTED][@TIME]`. `probe` is the one-time monitor, and migrations go from a to b.
fn history(id: &str, results: &str) -> ResourceHistory {
    let results = (1..).zip(results.split_whitespace()).map(|(call, text)| {
        let (text, time) = text.split_once('@').unwrap_or((text, "1000"));
        let default = if text.starts_with("probe") { "7" } else { "0" };
        let (text, expected) = text.split_once('/').unwrap_or((text, default));
        let (name, rc) = text.split_once('=').unwrap_or((text, expected));
        OperationHistory {
            id: format!("{id}_{call}").into(),
            operation: if name == "probe" { "monitor" } else { name }.into(),
            interval_ms: if name == "monitor" { 10_000 } else { 0 },
            call_id: call,
            rc: rc.parse().expect("an exit code"),
            transition_key: Some(format!("1:1:{expected}:x").into()),
            last_rc_change: time.parse().ok(),
            extra: vec![
                ("migrate_source".into(), "a".into()),
                ("migrate_target".into(), "b".into()),
            ],
            ..OperationHistory::default()
        }
    });
    ResourceHistory {
        id: id.into(),
        class: "ocf".into(),
        provider: Some("x".into()),
        agent: "D".into(),
        operations: results.collect::<Vec<_>>().into(),
        ..ResourceHistory::default()
    }
}

/// Two members that are up, with the given histories.
fn cluster(configuration: &str, histories: [&[(&str, &str)]; 2]) -> Cib {
    let (document, problems) =
        quorate_model::crm::parse(&format!("node a\nnode b\n{configuration}"));
    assert!(problems.is_empty(), "{problems:?}");
    let mut cib = Cib {
        configuration: document.into_configuration(),
        attributes: vec![("have-quorum".to_owned(), "1".to_owned())],
        ..Cib::default()
    };
    for (name, histories) in ["a", "b"].into_iter().zip(histories) {
        let mut state = NodeState {
            id: name.to_owned(),
            uname: name.to_owned(),
            resources: histories.iter().map(|it| history(it.0, it.1)).collect(),
            ..NodeState::default()
        };
        set_state(&mut state, "true online member member");
        cib.status.nodes.push(state);
    }
    cib
}

/// Sets `in_ccm`, `crmd`, `join` and `expected`.
fn set_state(state: &mut NodeState, words: &str) {
    let fields = [
        &mut state.in_cluster,
        &mut state.crmd,
        &mut state.join,
        &mut state.expected,
    ];
    for (field, word) in fields.into_iter().zip(words.split(' ')) {
        *field = Some(word.to_owned());
    }
}

fn read(cib: &Cib) -> (Catalog, Observed) {
    let options = Options {
        now: NOW,
        ..Options::default()
    };
    let catalog = resolve(&cib.configuration, NOW);
    let (catalog, observed) = observe(&catalog, cib, &options);
    (catalog.into_owned(), observed)
}

/// The state of a primitive with these settings and histories, in a cluster that can fence.
fn primitive(settings: &str, on_a: &str, on_b: &str) -> Observed {
    let configuration = format!("primitive p ocf:x:D {settings}\n{DEVICE}");
    read(&cluster(&configuration, [&[("p", on_a)], &[("p", on_b)]])).1
}

fn nodes(state: &UnitState) -> Vec<NodeId> {
    state.active.iter().map(|it| it.0).collect()
}

#[test]
fn each_result_leaves_a_role_a_recovery_and_a_ban() {
    use Recovery::{None as Nothing, Restart};
    use Role::{Promoted, Started, Stopped};
    // The last column: whether the ban holds on all nodes.
    for (results, role, recovery, ban) in [
        ("probe", Stopped, Nothing, None),
        ("probe=0", Started, Nothing, None),
        ("probe=1", Started, Restart, None),
        ("probe=5", Stopped, Nothing, Some(false)),
        ("start monitor=190", Started, Nothing, None),
        ("start monitor=7", Started, Restart, None),
        ("start monitor=7 monitor", Started, Nothing, None),
        ("start monitor=7 stop", Stopped, Nothing, None),
        ("start monitor=9", Promoted, Restart, None),
        ("start=4", Started, Restart, Some(false)),
        ("start=6 stop", Stopped, Nothing, Some(true)),
        ("start notify=1", Started, Nothing, None),
    ] {
        let observed = primitive("", results, "probe");
        let state = observed.unit(P);
        let found = (
            state.role,
            state.recovery,
            state.bans.first().map(|it| it.everywhere),
        );
        assert_eq!(found, (role, recovery, ban), "{results}");
    }
}

#[test]
fn on_fail_decides_what_a_failure_does() {
    let after = |policy, results| {
        primitive(
            &format!("op monitor interval=10 on-fail={policy}"),
            results,
            "probe",
        )
    };
    let ignored = after("ignore", "start monitor=1");
    assert!(ignored.unit(P).failure_ignored && !ignored.unit(P).failed);
    assert!(!after("block", "start monitor=1").unit(P).managed);
    assert!(after("block", "start monitor=1 stop").unit(P).managed);
    let paused = after("ignore enabled=false", "start monitor=1");
    assert!(paused.unit(P).failure_ignored && !paused.unit(P).failed);
    // These outlast the stop.
    let results = "start monitor=1 stop";
    assert_eq!(after("standby", results).node(A).standby_on_fail, Some(P));
    assert_eq!(
        after("fence", results).node(A).unclean,
        Some(Unclean::Failed(P))
    );
    assert_eq!(
        after("stop", results).unit(P).bans[0].cause,
        BanCause::OnFailStop
    );
}

#[test]
fn only_an_unexpected_absence_is_fenced() {
    use Presence::{Offline, Online, Pending};
    for (words, results, presence, unclean) in [
        (
            "false offline down member",
            "probe",
            Offline,
            Some(Unclean::Lost),
        ),
        (
            "true offline member member",
            "probe",
            Online,
            Some(Unclean::DaemonLost),
        ),
        ("true online pending down", "probe", Pending, None),
        ("false offline down down", "start stop", Offline, None),
        (
            "false offline down down",
            "start",
            Offline,
            Some(Unclean::StillActive(P)),
        ),
    ] {
        let mut cib = cluster(
            &format!("primitive p ocf:x:D\n{DEVICE}"),
            [&[("p", results)], &[]],
        );
        set_state(&mut cib.status.nodes[0], words);
        let state = read(&cib).1.nodes.remove(0);
        assert_eq!(
            (state.presence, state.unclean),
            (presence, unclean),
            "{words}"
        );
        assert_eq!(state.is_fenced, unclean.is_some(), "{words}");
        // Without quorum, only a member of the partition can be fenced.
        cib.attributes.clear();
        let is_fenced = read(&cib).1.node(A).is_fenced;
        assert_eq!(
            is_fenced,
            unclean.is_some() && presence == Online,
            "{words}"
        );
    }
}

#[test]
fn a_migration_is_read_from_both_ends() {
    let sent = "start migrate_to@1100";
    let begun = primitive("", sent, "probe");
    assert_eq!(begun.unit(P).migration, Some((A, B)));
    assert!(!begun.unit(P).is_multiple);
    let arrived = primitive("", sent, "migrate_from@1200");
    assert_eq!(
        (nodes(arrived.unit(P)), &arrived.unit(P).left_behind),
        (vec![B], &vec![A])
    );
    let gone = primitive("", sent, "probe@1200");
    assert_eq!((nodes(gone.unit(P)), gone.unit(P).failed), (vec![A], true));
    // The target may hold a part of it until it has been stopped there, whatever the source has done since.
    for (on_a, on_b, active) in [
        ("start migrate_to=1@1100", "probe", vec![B, A]),
        ("start migrate_to=1@1100 stop@1200", "probe", vec![B]),
        ("start migrate_to=1@1100", "probe stop@1100", vec![A]),
    ] {
        let observed = primitive("", on_a, on_b);
        let state = observed.unit(P);
        assert_eq!(
            (nodes(state), state.recovery),
            (active, Recovery::Restart),
            "{on_a}, {on_b}"
        );
    }
}

#[test]
fn an_expired_failure_lifts_its_ban_but_a_dead_resource_is_still_restarted() {
    let counted = |timeout: &str| {
        let configuration = format!(
            "primitive p ocf:x:D op monitor interval=10 meta migration-threshold=1 failure-timeout={timeout}\n{DEVICE}"
        );
        let mut cib = cluster(&configuration, [&[("p", "start monitor=7")], &[]]);
        let xml = r#"<cib><status><node_state id="a"><transient_attributes id="a"><instance_attributes id="t">
            <nvpair id="c" name="fail-count-p#monitor_10000" value="1"/>
            <nvpair id="l" name="last-failure-p#monitor_10000" value="1000"/>
            </instance_attributes></transient_attributes></node_state></status></cib>"#;
        let mut counts = quorate_model::xml::read::read(xml).expect("a CIB");
        cib.status.nodes[0].transient = counts.status.nodes.remove(0).transient;
        cib
    };
    let fresh = read(&counted("1500")).1;
    assert_eq!(fresh.unit(P).bans[0].cause, BanCause::Threshold(P, 1));
    assert_eq!(fresh.recheck_at, Some(2_501));
    let observed = read(&counted("500")).1;
    assert_eq!(observed.to_clear, [(P, A, Lapse::Expired)]);
    assert_eq!(
        (observed.unit(P).bans.len(), observed.unit(P).recovery),
        (0, Recovery::Restart)
    );
}

#[test]
fn copies_of_an_anonymous_clone_get_instances_and_the_surplus_gets_orphans() {
    let configuration = format!(
        "primitive p ocf:x:D\nprimitive q ocf:x:D\ngroup g p q\nclone c g meta clone-max=1\n{DEVICE}"
    );
    let on_a = [("p:7", "start stop"), ("q", "start")];
    let on_b = [("q:3", "start"), ("p", "start"), ("old", "start")];
    let (catalog, observed) = read(&cluster(&configuration, [&on_a, &on_b]));
    let units = catalog.units.iter().zip(&observed.units);
    let active =
        units.filter_map(|(unit, state)| Some((unit.name.as_str(), state.node()?, unit.is_orphan)));
    let expected = [
        ("q:0", A, false),
        ("old", B, true),
        ("p:1", B, true),
        ("q:1", B, true),
    ];
    assert_eq!(active.collect::<Vec<_>>(), expected);
    let instance = catalog.unit_named("q:1").expect("an instance");
    assert_eq!(
        observed.record(instance, B).map(|it| it.name.as_str()),
        Some("q:3")
    );
}

#[test]
fn a_connection_waits_for_its_interval_and_for_the_fencing() {
    let configuration =
        format!("primitive r ocf:pacemaker:remote params reconnect_interval=100\n{DEVICE}");
    for (failed_at, fenced_at, waits) in [
        (1_950, 1_960, true),
        (1_000, 0, true),
        (1_000, 1_010, false),
    ] {
        let results = format!("start monitor=1@{failed_at} stop@{failed_at}");
        let mut cib = cluster(&configuration, [&[("r", &results)], &[]]);
        cib.status.nodes[0].resources[0].operations[1].id = "r_last_failure_0".into();
        cib.status.nodes.push(NodeState {
            id: "r".to_owned(),
            uname: "r".to_owned(),
            extra: vec![("node_fenced".to_owned(), fenced_at.to_string())],
            ..NodeState::default()
        });
        let observed = read(&cib).1;
        let is_banned = observed
            .unit(P)
            .bans
            .iter()
            .any(|it| it.cause == BanCause::Reconnect);
        assert_eq!(is_banned, waits, "{failed_at}, {fenced_at}");
        assert_eq!(observed.to_clear.is_empty(), waits);
        assert_eq!(observed.node(NodeId(2)).is_fenced, fenced_at == 0);
    }
}
