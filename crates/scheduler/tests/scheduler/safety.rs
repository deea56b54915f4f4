//! Where the scheduler is stricter than Pacemaker. Two nodes without fencing.

use quorate_model::cib::Cib;
use quorate_model::xml::read::read;
use quorate_scheduler::plan::{ActionKind, Plan};
use quorate_scheduler::{Options, schedule};

/// What an instance did last: its name, the operation with its result (`failed`: a monitor that should have found it running), and more
/// attributes.
type Known<'a> = (&'a str, &'a str, u32, &'a str);

fn running(nodes: &[(&str, &[Known<'_>])]) -> Cib {
    let mut text = String::new();
    for (node, histories) in nodes {
        text += &format!(
            r#"<node_state id="{node}" uname="{node}" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="{node}"><lrm_resources>"#
        );
        for (call, (id, operation, rc, more)) in histories.iter().enumerate() {
            let (name, interval) = match (*operation, rc) {
                ("migrate_to", _) => ("migrate_to_0", 0),
                ("monitor", 8) => ("monitor_4000", 4000),
                ("failed", _) => ("last_failure_0", 4000),
                _ => ("last_0", 0),
            };
            let (operation, expected) = match *operation {
                "failed" => ("monitor", 0),
                operation @ ("stop" | "migrate_from") => (operation, 0),
                operation => (operation, *rc),
            };
            let digest = match more.contains("op-digest") {
                true => "",
                false => r#"op-digest="""#,
            };
            text += &format!(
                r#"<lrm_resource id="{id}" class="ocf" provider="x" type="D"><lrm_rsc_op id="{id}_{name}" operation_key="{id}_{operation}_{interval}"
                operation="{operation}" call-id="{call}" rc-code="{rc}" op-status="0" interval="{interval}" {digest} transition-key="1:1:{expected}:x"
                transition-magic="0:{rc};1:1:{expected}:x" {more}/></lrm_resource>"#
            );
        }
        text += &format!(
            r#"</lrm_resources></lrm><transient_attributes id="{node}"><instance_attributes id="{node}-t"><nvpair id="{node}-m"
            name="master-db" value="10"/></instance_attributes></transient_attributes></node_state>"#
        );
    }
    let text = format!(
        r#"<cib have-quorum="1" validate-with="pacemaker-3.7"><configuration/><status>{text}</status></cib>"#
    );
    read(&text).expect("a CIB")
}

fn plan(configuration: &str, nodes: &[(&str, &[Known<'_>])]) -> Plan {
    let fencing = match configuration.contains("stonith-enabled") {
        true => "",
        false => "property stonith-enabled=false\n",
    };
    let mut text = format!("{fencing}{configuration}");
    for (node, _) in nodes {
        if !configuration.contains(&format!("node {node}")) {
            text += &format!("node {node}\n");
        }
    }
    let (document, problems) = quorate_model::crm::parse(&text);
    assert!(problems.is_empty(), "{problems:?}");
    let cib = Cib {
        configuration: document.into_configuration(),
        ..running(nodes)
    };
    let options = Options {
        now: 1_000_000,
        ..Options::default()
    };
    schedule(&cib, &options)
}

fn show(plan: &Plan) -> String {
    let mut text = String::new();
    for (n, a) in plan.actions.iter().enumerate() {
        let inputs: Vec<u32> = a.inputs.iter().map(|i| i.0).collect();
        text += &format!(
            "{n} {} {} {inputs:?}: {}\n",
            a.key,
            a.node.as_deref().unwrap_or_default(),
            a.reason.text
        );
    }
    text
}

/// The places of what the plan does to a resource on a node.
fn places(plan: &Plan, kind: ActionKind, id: &str, node: &str) -> Vec<usize> {
    let is_it = |place: &usize| {
        let action = &plan.actions[*place];
        let base = action
            .resource
            .as_ref()
            .and_then(|r| r.id.split(':').next());
        (action.kind, base, action.node.as_deref()) == (kind, Some(id), Some(node))
    };
    (0..plan.actions.len()).filter(is_it).collect()
}

/// Whether the one comes before the other, directly or not.
fn before(plan: &Plan, first: usize, then: usize) -> bool {
    let mut inputs = plan.actions[then].inputs.iter().map(|id| id.0 as usize);
    inputs.any(|input| input == first || before(plan, first, input))
}

/// Whether its members run is not known yet: were `p` stopped at once, they might run without it.
#[test]
fn a_stop_waits_for_the_probes_of_a_group_that_needs_it() {
    let plan = plan(
        "primitive p ocf:x:D meta target-role=Stopped\nprimitive q ocf:x:D\ngroup g q\norder o Mandatory: p g\n",
        &[("a", &[("p", "start", 0, "")]), ("b", &[])],
    );
    let stop = places(&plan, ActionKind::Stop, "p", "a")[0];
    for node in ["a", "b"] {
        let probe = places(&plan, ActionKind::Probe, "q", node)[0];
        assert!(before(&plan, probe, stop), "{node}");
    }
}

/// To be unfenced the node has to stop `p` first, and nothing can be probed there before: the plan went round in a circle, and all that it
/// had stopped stayed down.
#[test]
fn no_stop_waits_for_what_is_probed_after_an_unfencing() {
    let plan = plan(
        "property stonith-enabled=true\nprimitive gate stonith:fence_scsi params pcmk_host_list=\"a b\" meta provides=unfencing\n\
         primitive p ocf:x:D\nprimitive q ocf:x:D\ngroup g q\norder o Mandatory: p g\n",
        &[("a", &[("p", "start", 0, "")]), ("b", &[])],
    );
    assert!(
        plan.blocked
            .iter()
            .all(|b| b.reason.code != quorate_scheduler::plan::Code::OrderCycle),
        "{:?}",
        plan.blocked
    );
    assert!(
        !places(&plan, ActionKind::Stop, "p", "a").is_empty(),
        "{}",
        show(&plan)
    );
}

/// Simulator seed 1798125533253: what needed the promoted instance ran on while that was stopped and started under it.
#[test]
fn what_needs_a_promoted_instance_is_restarted_with_it() {
    let plan = plan(
        "primitive app ocf:x:D\nprimitive base ocf:x:D\nprimitive db ocf:x:D op monitor interval=4 role=Promoted\n\
         clone dbs db meta promotable=true promoted-max=2 notify=true\n\
         location there base inf: a\n\
         order db-after-base Mandatory: base dbs\n\
         order app-after-db Mandatory: dbs:promote app:start\ncolocation app-with-db inf: app dbs:Promoted\n",
        &[
            (
                "a",
                &[
                    ("base", "monitor", 7, ""),
                    ("app", "monitor", 7, ""),
                    ("db", "monitor", 7, ""),
                ],
            ),
            (
                "b",
                &[
                    ("base", "start", 0, ""),
                    ("app", "start", 0, ""),
                    ("db", "monitor", 8, ""),
                ],
            ),
        ],
    );
    let place = |kind, id| places(&plan, kind, id, "b")[0];
    let demotion = place(ActionKind::Demote, "db");
    assert!(before(&plan, place(ActionKind::Stop, "app"), demotion));
    let promotion = place(ActionKind::Promote, "db");
    assert!(before(&plan, demotion, promotion));
    let starts = ["a", "b"].map(|node| places(&plan, ActionKind::Start, "app", node));
    assert!(before(&plan, promotion, starts.concat()[0]));
}

/// Simulator seed 1798309539289: the same, where the clone was asked what it does before its instance was known to be restarted.
#[test]
fn and_so_it_is_in_whatever_order_they_are_written_down() {
    let statements = [
        "primitive base ocf:x:D\n",
        "primitive db ocf:x:D op monitor interval=4 role=Promoted\nclone dbs db meta promotable=true\n",
        "primitive app ocf:x:D\n",
    ];
    let constraints = "order db-after-base Mandatory: base dbs\n\
        order app-after-db Mandatory: dbs:promote app:start\ncolocation app-with-db inf: app dbs:Promoted\n";
    let known = [
        ("base", "start", 0, r#"op-digest="outdated""#),
        ("app", "start", 0, ""),
        ("db", "monitor", 8, ""),
    ];
    for order in [
        [0, 1, 2],
        [0, 2, 1],
        [1, 0, 2],
        [1, 2, 0],
        [2, 0, 1],
        [2, 1, 0],
    ] {
        let resources = order.map(|at| statements[at]).concat();
        let plan = plan(&format!("{resources}{constraints}"), &[("a", &known)]);
        let demotion = places(&plan, ActionKind::Demote, "db", "a")[0];
        let stops = places(&plan, ActionKind::Stop, "app", "a");
        let is_first = stops.iter().any(|stop| before(&plan, *stop, demotion));
        assert!(is_first, "{resources}{}", show(&plan));
    }
}

/// Simulator seed 1798126665177: the guest had arrived, and its storage was stopped under it.
#[test]
fn a_migration_that_cannot_be_ended_is_given_up_on_both_nodes() {
    let migrated = r#"migrate_source="b" migrate_target="a""#;
    let plan = plan(
        "primitive storage ocf:x:D op monitor interval=10\nprimitive guest ocf:x:D meta allow-migrate=true\n\
         order o Mandatory: storage guest\nlocation there guest inf: a\nlocation here storage inf: a\n",
        &[
            (
                "a",
                &[("storage", "monitor", 7, ""), ("guest", "monitor", 0, "")],
            ),
            (
                "b",
                &[
                    ("storage", "start", 0, ""),
                    ("guest", "migrate_to", 0, migrated),
                ],
            ),
        ],
    );
    let storage = places(&plan, ActionKind::Stop, "storage", "b")[0];
    for node in ["a", "b"] {
        let guest = places(&plan, ActionKind::Stop, "guest", node);
        assert!(
            guest
                .first()
                .is_some_and(|stop| before(&plan, *stop, storage)),
            "{node}: {}",
            show(&plan)
        );
    }
}

/// The storage beside the guest is untouched; what it needed at home is not what it needs now.
#[test]
fn a_guest_that_has_arrived_runs_on_while_storage_is_restarted_elsewhere() {
    let migrated = r#"migrate_source="b" migrate_target="a""#;
    let plan = plan(
        "primitive storage ocf:x:D op monitor interval=4\nprimitive guest ocf:x:D meta allow-migrate=true\n\
         clone storages storage\norder o Mandatory: storages guest\nlocation there guest inf: a\n",
        &[
            (
                "a",
                &[("storage", "start", 0, ""), ("guest", "monitor", 0, "")],
            ),
            (
                "b",
                &[
                    ("storage", "failed", 7, ""),
                    ("guest", "migrate_to", 0, migrated),
                ],
            ),
        ],
    );
    assert!(!places(&plan, ActionKind::Stop, "storage", "b").is_empty());
    assert!(
        places(&plan, ActionKind::Stop, "guest", "a").is_empty(),
        "{}",
        show(&plan)
    );
}

/// Simulator seed 1798153249800: it ran on beside the only instance while that moved away. As long as another one stays it may.
#[test]
fn what_follows_a_clone_is_restarted_when_no_instance_stays() {
    let (runs, never) = (("web", "start", 0, ""), ("web", "monitor", 7, ""));
    for (copies, on_b, is_restarted) in [(1, never, true), (2, runs, false)] {
        let plan = plan(
            &format!(
                "primitive app ocf:x:D\nprimitive web ocf:x:D\nclone webs web meta clone-max={copies}\n\
                 location here app inf: a\nlocation away webs -inf: a\norder o Mandatory: webs app\n"
            ),
            &[
                ("a", &[("app", "start", 0, ""), runs]),
                ("b", &[("app", "monitor", 7, ""), on_b]),
            ],
        );
        let web = places(&plan, ActionKind::Stop, "web", "a")[0];
        let stops = places(&plan, ActionKind::Stop, "app", "a");
        let is_first = stops.first().is_some_and(|app| before(&plan, *app, web));
        assert_eq!(is_first, is_restarted, "{}", show(&plan));
        let starts = places(&plan, ActionKind::Start, "app", "a");
        assert_eq!(starts.len(), usize::from(is_restarted), "{}", show(&plan));
    }
}

/// Simulator seed 1798223204023: `base` may run nowhere, so that neither the group nor `helper` starts. The clone did, without `helper`.
#[test]
fn what_follows_a_resource_that_a_colocation_holds_up_waits_too() {
    let stopped = ["base", "db", "helper", "web"].map(|id| (id, "monitor", 7, ""));
    let plan = plan(
        "primitive db ocf:x:D\ngroup service db\nprimitive base ocf:x:D\nprimitive helper ocf:x:D\nprimitive web ocf:x:D\nclone webs web\n\
         location nowhere base -inf: a\norder o1 Mandatory: base service\ncolocation c inf: helper service\norder o2 Mandatory: helper webs\n",
        &[("a", &stopped)],
    );
    let mut actions = plan.actions.iter();
    let starts = actions.any(|action| action.kind == ActionKind::Start);
    assert!(!starts, "{}", show(&plan));
}

/// Simulator seed 1025: the storage is a clone, and is restarted everywhere.
#[test]
fn a_migration_is_given_up_when_all_instances_under_it_are_restarted() {
    let migrated = r#"migrate_source="b" migrate_target="a""#;
    let plan = plan(
        "primitive base ocf:x:D op monitor interval=4\nprimitive storage ocf:x:D\nprimitive guest ocf:x:D meta allow-migrate=true\n\
         clone storages storage\norder o1 Mandatory: base storages\norder o2 Mandatory: storages guest\n\
         colocation c inf: guest storages\nlocation there guest inf: a\nlocation here base inf: a\n",
        &[
            (
                "a",
                &[
                    ("base", "failed", 7, ""),
                    ("storage", "start", 0, ""),
                    ("guest", "monitor", 0, ""),
                ],
            ),
            (
                "b",
                &[
                    ("base", "monitor", 7, ""),
                    ("storage", "start", 0, ""),
                    ("guest", "migrate_to", 0, migrated),
                ],
            ),
        ],
    );
    let storage = places(&plan, ActionKind::Stop, "storage", "a")[0];
    let guest = places(&plan, ActionKind::Stop, "guest", "a");
    let is_first = |stop: &usize| before(&plan, *stop, storage);
    assert!(guest.first().is_some_and(is_first), "{}", show(&plan));
}

/// Simulator seed 318: the database had failed to stop, and what its group needs was stopped under it.
#[test]
fn nothing_is_stopped_under_what_cannot_be_stopped() {
    let above = [
        "group service fs db\norder o Mandatory: base service\n",
        "order o1 Mandatory: base fs\norder o2 Mandatory: fs db\n",
    ];
    for above in above {
        for (last, rc, is_stopped) in [("stop", 1, false), ("start", 0, true)] {
            let text = "node a attributes standby=on\nprimitive base ocf:x:D\nprimitive fs ocf:x:D\nprimitive db ocf:x:D\n";
            let runs = [
                ("base", "start", 0, ""),
                ("fs", "start", 0, ""),
                ("db", last, rc, ""),
            ];
            let never = runs.map(|(id, ..)| (id, "monitor", 7, ""));
            let plan = plan(&format!("{text}{above}"), &[("a", &runs), ("b", &never)]);
            let stops = places(&plan, ActionKind::Stop, "base", "a");
            assert_eq!(!stops.is_empty(), is_stopped, "{above}{}", show(&plan));
        }
    }
}

/// Simulator seed 1798237337280: its stop had to come before the group's, and its migration after the group's start. Nothing was done any more.
#[test]
fn what_can_only_be_restarted_under_a_guest_does_not_wait_for_its_migration() {
    let text = "primitive fs ocf:x:D\nprimitive guest ocf:x:D meta allow-migrate=true\n\
                group base fs\norder o Mandatory: base guest\nlocation here base inf: a\nlocation there guest 100: b\n";
    for more in ["", r#"op-digest="changed""#] {
        let here = [("fs", "start", 0, more), ("guest", "start", 0, more)];
        let never = here.map(|(id, ..)| (id, "monitor", 7, ""));
        let plan = plan(text, &[("a", &here), ("b", &never)]);
        assert_eq!(plan.blocked, [], "{}", show(&plan));
        let migrates = !places(&plan, ActionKind::MigrateTo, "guest", "a").is_empty();
        assert_eq!(migrates, more.is_empty(), "{}", show(&plan));
    }
}

/// Simulator seed 1798238859603: an operator had it restarted, and what needs it ran on meanwhile on another node.
#[test]
fn what_follows_a_clone_is_restarted_with_its_only_instance() {
    let text = "primitive web ocf:x:D\nprimitive app ocf:x:D\nclone webs web meta clone-max=1\norder o Mandatory: webs app\n\
                location here webs inf: a\nlocation there app inf: b\n";
    for more in ["", r#"op-digest="changed""#] {
        let here = [("web", "start", 0, more), ("app", "monitor", 7, "")];
        let there = [("web", "monitor", 7, ""), ("app", "start", 0, "")];
        let plan = plan(text, &[("a", &here), ("b", &there)]);
        let stops = places(&plan, ActionKind::Stop, "app", "b");
        assert_eq!(stops.is_empty(), more.is_empty(), "{}", show(&plan));
    }
}

/// Simulator seed 1798237284280: the role was taken from under what could not be stopped, and given to another instance.
#[test]
fn nothing_is_demoted_under_what_cannot_be_stopped() {
    let text = "node a attributes standby=on\nprimitive store ocf:x:D\nprimitive fs ocf:x:D\nprimitive db ocf:x:D\n\
                clone stores store meta promotable=true\nlocation top stores role=Promoted 10: b\n\
                order o1 Mandatory: stores:promote fs:start\ncolocation c inf: fs stores:Promoted\norder o2 Mandatory: fs db\n\
                primitive vip ocf:x:D\norder o3 Mandatory: vip:start stores:promote\nprimitive low ocf:x:D\n\
                clone lows low meta promotable=true\nlocation base lows role=Promoted 10: b\norder o4 Mandatory: lows:promote stores:promote\n";
    for (last, rc, is_moved) in [("stop", 1, false), ("start", 0, true)] {
        let here = [
            ("store", "promote", 0, ""),
            ("low", "promote", 0, ""),
            ("vip", "start", 0, ""),
            ("fs", "start", 0, ""),
            ("db", last, rc, ""),
        ];
        let mut there = here.map(|(id, ..)| (id, "monitor", 7, ""));
        there[0] = ("store", "start", 0, "");
        there[1] = ("low", "start", 0, "");
        let plan = plan(text, &[("a", &here), ("b", &there)]);
        let steps = [
            (ActionKind::Demote, "a"),
            (ActionKind::Stop, "a"),
            (ActionKind::Promote, "b"),
        ];
        for (kind, node) in steps {
            for id in ["store", "low"] {
                let is_planned = !places(&plan, kind, id, node).is_empty();
                assert_eq!(is_planned, is_moved, "{kind:?} {id}\n{}", show(&plan));
            }
        }
        let stops = places(&plan, ActionKind::Stop, "vip", "a");
        assert_eq!(!stops.is_empty(), is_moved, "{}", show(&plan));
    }
}

/// Simulator seed 1798226010695: both nodes had stopped it within the second of the failure, and what did not run was sent on its way again.
#[test]
fn after_a_failed_arrival_what_its_source_has_stopped_is_started() {
    let migrated = r#"migrate_source="b" migrate_target="a""#;
    let plan = plan(
        "primitive guest ocf:x:D meta allow-migrate=true\nlocation there guest inf: a\n",
        &[
            ("a", &[("guest", "migrate_from", 1, migrated)]),
            ("b", &[("guest", "stop", 0, "")]),
        ],
    );
    for kind in [ActionKind::MigrateTo, ActionKind::Stop] {
        assert_eq!(places(&plan, kind, "guest", "b"), [0; 0], "{}", show(&plan));
    }
    let starts = ["a", "b"].map(|node| places(&plan, ActionKind::Start, "guest", node));
    assert_eq!(starts.concat().len(), 1, "{plan:?}");
}

/// Simulator seed 1798253212771: the probes of the address had failed on both, one of them in maintenance, so that it was not recovered. The
/// database was started on top of it, where no disk was.
#[test]
fn nothing_starts_on_top_of_what_has_failed_and_is_left_alone() {
    let text = "node b attributes maintenance=on\nprimitive vip ocf:x:D\nprimitive db ocf:x:D\ngroup all vip db\n";
    for (last, rc, starts) in [("failed", 1, 0), ("start", 0, 1)] {
        let here = [("vip", last, rc, ""), ("db", "monitor", 7, "")];
        let there = [("vip", "failed", 1, ""), ("db", "monitor", 7, "")];
        let there = if starts == 0 {
            there
        } else {
            there.map(|(id, ..)| (id, "monitor", 7, ""))
        };
        let plan = plan(text, &[("a", &here), ("b", &there)]);
        assert_eq!(
            places(&plan, ActionKind::Start, "db", "a").len(),
            starts,
            "{}",
            show(&plan)
        );
    }
}

/// Seed 1798263064305: the last member of a group died on a node in maintenance.
#[test]
fn nor_on_top_of_a_group_of_which_that_is_a_member() {
    let text = "node b attributes maintenance=on\nprimitive vip ocf:x:D\nprimitive db ocf:x:D\ngroup all vip db\n\
                primitive app ocf:x:D\norder o Mandatory: all app\n";
    for (last, rc, starts) in [("failed", 1, 0), ("failed", 7, 0), ("start", 0, 1)] {
        let here = ["vip", "db", "app"].map(|id| (id, "monitor", 7, ""));
        let there = [
            ("vip", "start", 0, ""),
            ("db", last, rc, ""),
            ("app", "monitor", 7, ""),
        ];
        let plan = plan(text, &[("a", &here), ("b", &there)]);
        let planned = places(&plan, ActionKind::Start, "app", "a").len();
        assert_eq!(planned, starts, "{last} {rc}: {}", show(&plan));
    }
}

/// Each instance waits for the one on its node: the point at which that instance of the group begins was blocked, and its members were not.
#[test]
fn nor_is_an_instance_of_an_interleaved_group_started_on_top_of_it() {
    let text = "primitive base ocf:x:D meta is-managed=false\nclone bases base\n\
                primitive one ocf:x:D\nprimitive two ocf:x:D\ngroup both one two\nclone all both meta interleave=true\n\
                order o Mandatory: bases all\n";
    for (last, rc, starts) in [("failed", 1, 0), ("start", 0, 1)] {
        let with = |base| [base, ("one", "monitor", 7, ""), ("two", "monitor", 7, "")];
        let (here, there) = (with(("base", last, rc, "")), with(("base", "start", 0, "")));
        let plan = plan(text, &[("a", &here), ("b", &there)]);
        let on = |node| places(&plan, ActionKind::Start, "one", node).len();
        assert_eq!((on("a"), on("b")), (starts, 1), "{}", show(&plan));
    }
}

/// Seed 1798263066355.
#[test]
fn nor_is_anything_promoted_on_top_of_it() {
    let text = "node b attributes maintenance=on\nprimitive vip ocf:x:D\nprimitive db ocf:x:D\nclone dbs db meta promotable=true\n\
                order o Mandatory: vip:start dbs:promote\n";
    for (last, rc, promotions) in [("failed", 7, 0), ("start", 0, 1)] {
        let here = [("vip", "monitor", 7, ""), ("db", "start", 0, "")];
        let there = [("vip", last, rc, ""), ("db", "monitor", 7, "")];
        let plan = plan(text, &[("a", &here), ("b", &there)]);
        let planned = plan
            .actions
            .iter()
            .filter(|it| it.kind == ActionKind::Promote);
        assert_eq!(planned.count(), promotions, "{last}: {}", show(&plan));
    }
}

/// Seed 1798278303658: it has left a node in maintenance by a live migration, and was stopped where it arrived.
#[test]
fn nor_on_top_of_what_has_left_and_runs_nowhere() {
    let sent = r#"migrate_source="b" migrate_target="a" last-rc-change="5""#;
    for (needy, known) in [("app", 0..2), ("all", 0..2), ("all", 1..2)] {
        let text = format!(
            "node b attributes maintenance=on\nprimitive guest ocf:x:D meta allow-migrate=true\n\
             primitive app ocf:x:D\ngroup all app\norder o Mandatory: guest {needy}\n"
        );
        let here = ["guest", "app"].map(|id| (id, "monitor", 7, r#"last-rc-change="9""#));
        let there = [("guest", "migrate_to", 0, sent), ("app", "monitor", 7, "")];
        let plan = plan(&text, &[("a", &here[known]), ("b", &there)]);
        let planned = places(&plan, ActionKind::Start, "app", "a");
        assert!(planned.is_empty(), "{needy}: {}", show(&plan));
    }
}

/// Found by `needs.rs`: the app was started anew where the instance beside it was stopped.
#[test]
fn what_is_colocated_with_an_interleaved_clone_leaves_with_its_instance() {
    let both = [("base", "start", 0, ""), ("db", "start", 0, "")];
    let with = |app| [both[0], both[1], app];
    let plan = plan(
        "primitive base ocf:x:D\nclone bases base\nprimitive db ocf:x:D\nclone dbs db meta interleave=true\n\
         primitive app ocf:x:D meta resource-stickiness=100\nlocation away bases -inf: a\norder db-after-base Mandatory: bases dbs\n\
         order app-after-db Mandatory: dbs app\ncolocation app-with-db inf: app dbs\n",
        &[
            ("a", &with(("app", "start", 0, ""))),
            ("b", &with(("app", "monitor", 7, ""))),
        ],
    );
    let starts = ["a", "b"].map(|node| places(&plan, ActionKind::Start, "app", node).len());
    assert_eq!(starts, [0, 1], "{}", show(&plan));
}

#[test]
fn what_follows_a_group_is_restarted_with_its_last_member() {
    let plan = plan(
        "primitive base ocf:x:D\nprimitive m1 ocf:x:D\nprimitive m2 ocf:x:D\ngroup g m1 m2\nprimitive app ocf:x:D\n\
         order member-after-base Mandatory: base m2\norder app-after-group Mandatory: g app\n",
        &[(
            "a",
            &[
                ("base", "start", 0, r#"op-digest="outdated""#),
                ("m1", "start", 0, ""),
                ("m2", "start", 0, ""),
                ("app", "start", 0, ""),
            ],
        )],
    );
    let stops = ["m1", "m2", "app"].map(|id| places(&plan, ActionKind::Stop, id, "a").len());
    assert_eq!(stops, [0, 1, 1], "{}", show(&plan));
}

/// The database would rather be on `a`, and cannot: the app is not kept from `b` for that.
#[test]
fn a_chain_of_interleaved_clones_starts_where_its_first_one_can() {
    let absent = ["base", "db", "app"].map(|id| (id, "monitor", 7, ""));
    let plan = plan(
        "primitive base ocf:x:D\nclone bases base\nprimitive db ocf:x:D\nclone dbs db meta interleave=true clone-max=1\n\
         primitive app ocf:x:D\nclone apps app meta interleave=true\nlocation away bases -inf: a\nlocation rather dbs 100: a\n\
         order db-after-base Mandatory: bases dbs\norder app-after-db Mandatory: dbs apps\n",
        &[("a", &absent), ("b", &absent)],
    );
    for id in ["base", "db", "app"] {
        let starts = ["a", "b"].map(|node| places(&plan, ActionKind::Start, id, node).len());
        assert_eq!(starts, [0, 1], "{id}\n{}", show(&plan));
    }
}

#[test]
fn an_interleaved_clone_starts_beside_the_only_instance_of_one_that_is_written_down_later() {
    let absent = ["base", "db"].map(|id| (id, "monitor", 7, ""));
    let plan = plan(
        "primitive db ocf:x:D\nclone dbs db meta interleave=true\nprimitive base ocf:x:D\nclone bases base meta clone-max=1\n\
         order db-after-base Mandatory: bases dbs\n",
        &[("a", &absent), ("b", &absent)],
    );
    let starts = |id| ["a", "b"].map(|node| places(&plan, ActionKind::Start, id, node).len());
    assert_eq!(starts("db"), starts("base"), "{}", show(&plan));
    assert_ne!(starts("db"), [0, 0]);
}

/// Simulator seed 1798316686320: the instances were told of nothing, in one transition after the other.
#[test]
fn nobody_is_told_of_a_stop_that_cannot_be_done() {
    let plan = plan(
        "node a attributes standby=on\nprimitive db ocf:x:D\nclone dbs db meta promotable=true notify=true\nprimitive app ocf:x:D\n\
         order app-after-db Mandatory: dbs:promote app:start\ncolocation app-with-db inf: app dbs:Promoted\n",
        &[
            ("a", &[("db", "promote", 0, ""), ("app", "stop", 1, "")]),
            ("b", &[("db", "start", 0, ""), ("app", "monitor", 7, "")]),
        ],
    );
    let mut kinds = plan.actions.iter().map(|action| action.kind);
    assert!(
        kinds.all(|kind| kind == ActionKind::Pseudo),
        "{}",
        show(&plan)
    );
}

#[test]
fn and_that_one_keeps_its_colocation_with_the_interleaved_one() {
    let absent = ["base", "db"].map(|id| (id, "monitor", 7, ""));
    let plan = plan(
        "primitive db ocf:x:D\nclone dbs db meta interleave=true\nprimitive base ocf:x:D\nclone bases base meta clone-max=1\n\
         order db-after-base Mandatory: bases dbs\ncolocation base-with-db inf: bases dbs\nlocation away dbs -inf: c\nlocation rather bases 100: c\n",
        &[("a", &absent), ("b", &absent), ("c", &absent)],
    );
    let starts = |id| ["a", "b", "c"].map(|node| places(&plan, ActionKind::Start, id, node).len());
    assert_eq!(starts("db"), starts("base"), "{}", show(&plan));
    assert_ne!(starts("db"), [0, 0, 0]);
}

/// The first node to be unfenced reserves the disks, and the writes of one that has no key yet fail.
#[test]
fn what_runs_on_a_node_without_a_key_stops_before_any_node_is_unfenced() {
    let plan = plan(
        "property stonith-enabled=true\nprimitive gate stonith:fence_scsi params pcmk_host_list=\"a b\" meta provides=unfencing\n\
         primitive p ocf:x:D\n",
        &[("a", &[("p", "start", 0, "")]), ("b", &[])],
    );
    let stop = places(&plan, ActionKind::Stop, "p", "a")[0];
    let is_unfencing = |place: &usize| plan.actions[*place].kind == ActionKind::Unfence;
    let unfencings: Vec<usize> = (0..plan.actions.len()).filter(is_unfencing).collect();
    assert_eq!(unfencings.len(), 2, "{}", show(&plan));
    for unfencing in unfencings {
        assert!(before(&plan, stop, unfencing), "{}", show(&plan));
    }
}
