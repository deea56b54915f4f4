//! What users read, kept as snapshots.

pub(crate) mod schema;
mod treatment;

use std::collections::BTreeMap;

use quorate_core::api::admin::{LocalView, PeerView};
use quorate_core::api::evidence::FenceOutcome;
use quorate_core::base::ids::{LogIndex, NodeName, RaftId};
use quorate_core::state::{
    ChangeRecord, ClusterState, FenceRecord, Incident, Member, MemberRole, MoveRecord, NodeStatus,
    OpRecord, Presence, ResourceRecord, TicketRecord, TransitionRecord,
};

use super::picture::Picture;
use super::report::{Report, Selection};
use super::{crm_mon_xml, history, text};

const NOW: i64 = 1_800_000_000_000;

const TEXT: &str = "\
node n1
node n2
primitive db-fs-p ocf:heartbeat:Filesystem params device=/dev/sdb1 directory=/db fstype=ext4
primitive db-ip-p ocf:heartbeat:IPaddr2 params ip=10.0.0.10
primitive db-mysql-p ocf:heartbeat:mysql op monitor interval=20s
group db-g db-fs-p db-ip-p db-mysql-p
primitive ping-p ocf:pacemaker:ping
clone ping-c ping-p
primitive old-p ocf:heartbeat:Dummy meta target-role=Stopped
";

fn op(name: &str, call: i64, rc: i32, interval_ms: u64) -> OpRecord {
    OpRecord {
        key: format!("x_{name}_{interval_ms}"),
        operation: name.into(),
        call_id: call,
        rc,
        interval_ms,
        changed_wall_ms: NOW - 60_000,
        took_ms: 40,
        ..OpRecord::default()
    }
}

pub(crate) fn started(class: &str) -> ResourceRecord {
    ResourceRecord {
        class: class.into(),
        operations: BTreeMap::from([
            ("last".into(), op("start", 2, 0, 0).into()),
            ("monitor".into(), op("monitor", 3, 0, 20_000).into()),
        ]),
        ..ResourceRecord::default()
    }
}

fn node(presence: Presence) -> NodeStatus {
    NodeStatus {
        presence,
        has_history: true,
        // The configuration has no fence device.
        watchdog_ms: Some(10_000),
        since_wall_ms: NOW - 12_000,
        ..NodeStatus::default()
    }
}

pub(crate) fn cluster() -> (ClusterState, LocalView) {
    let mut state = ClusterState {
        cluster: "wiki".into(),
        ..ClusterState::default()
    };
    state.document.text = TEXT.into();
    for (name, id, is_witness) in [("n1", 1, false), ("n2", 2, false), ("w", 3, true)] {
        let member = Member {
            raft_id: RaftId(id),
            role: MemberRole::Voter,
            is_witness,
            ..Member::default()
        };
        state.members.insert(name.into(), member);
        state.nodes.insert(name.into(), node(Presence::Online));
    }
    let n1 = state.nodes.get_mut(&NodeName::from("n1")).unwrap();
    for id in ["db-fs-p", "db-ip-p", "db-mysql-p", "ping-p"] {
        n1.resources.insert(id.into(), started("ocf").into());
    }
    let n2 = state.nodes.get_mut(&NodeName::from("n2")).unwrap();
    n2.resources.insert("ping-p".into(), started("ocf").into());
    let peer = |name: &str, raft_id| PeerView {
        name: name.into(),
        raft_id: RaftId(raft_id),
        has_contact: true,
        links: vec![Some(20), Some(30)],
    };
    let local = LocalView {
        name: "n1".into(),
        leader: Some("n1".into()),
        has_quorum: true,
        peers: vec![peer("n2", 2), peer("w", 3)],
        wall_ms: NOW,
        ..LocalView::default()
    };
    // Through the encoding, which derives the configuration.
    (ClusterState::decode(&state.encode()).unwrap(), local)
}

pub(crate) fn bad_day() -> (ClusterState, LocalView) {
    let (mut state, mut local) = cluster();
    let n1 = state.nodes.get_mut(&NodeName::from("n1")).unwrap();
    *n1 = NodeStatus {
        presence: Presence::Lost,
        reason: "no answer on any link".into(),
        fence_failures: 3,
        had_device: true,
        ..n1.clone()
    };
    let failed = OpRecord {
        key: "db-mysql-p_monitor_20000".into(),
        exit_reason: "mysqld is not running".into(),
        ..op("monitor", 9, 7, 20_000)
    };
    let record = n1.resources.get_mut("db-mysql-p").unwrap();
    record
        .operations
        .insert("db-mysql-p_last_failure_0".into(), failed.into());
    state.fencing.push_back(FenceRecord {
        target: "n1".into(),
        boot: quorate_core::base::ids::Boot(7),
        action: "reboot".into(),
        devices: vec!["ipmi-n1".into()],
        by: "n2".into(),
        reason: "node n1 was lost".into(),
        outcome: FenceOutcome::Failed("Connection timed out".into()),
        wall_ms: NOW - 3000,
        took_ms: 8000,
        is_ordered: false,
    });
    state.ledger.push_back(TransitionRecord {
        number: 4,
        leader: "n2".into(),
        trigger: "n1 was lost".into(),
        wall_ms: NOW - 11_000,
        actions: vec![(
            "stonith-n1-reboot".into(),
            "n1".into(),
            "node n1 was lost".into(),
        )],
        blocked: vec![(
            "db-g".into(),
            "n1 may still run it".into(),
            "quorate fence confirm n1".into(),
        )],
        end: "failed".into(),
        end_wall_ms: NOW - 3000,
    });
    state.incidents.push_back(Incident {
        what: "n1 was lost".into(),
        node: "n1".into(),
        began_wall_ms: NOW - 12_000,
        milestones: vec![("detected".into(), 1010)],
    });
    state.moves.insert(
        "cli-ban-db-g-on-n2".into(),
        MoveRecord {
            resource: "db-g".into(),
            node: "n2".into(),
            score: "-INFINITY".into(),
            expires_wall_ms: Some(NOW + 600_000),
            who: "eve@n1".into(),
        },
    );
    local.name = "n2".into();
    local.leader = Some("n2".into());
    local.peers[0].name = "n1".into();
    local.peers[0].has_contact = false;
    local.peers[1].links = vec![Some(20), None];
    (state, local)
}

fn picture((state, local): (ClusterState, LocalView)) -> Picture {
    Picture::new(&state, &local)
}

/// Times are printed in the host's time zone; snapshots are not.
fn zoneless(text: &str) -> String {
    let date = super::when::date(NOW);
    text.replace(&date, "DATE")
}

/// What `crm_mon` prints for these arguments, with the fixtures' times as `DATE`.
fn crm_mon(view: &(ClusterState, LocalView), line: &str) -> String {
    let text = crate::compat::fixed::crm_mon(view, line);
    let times = [0, NOW, NOW - 3000, NOW - 60_000].into_iter();
    let forms = times.flat_map(|at| {
        [super::when::iso, super::when::date, super::when::ctime].map(|form| form(at))
    });
    forms.fold(text, |text, time| text.replace(&time, "DATE"))
}

#[test]
fn status_of_a_good_day() {
    let picture = picture(cluster());
    assert!(!picture.needs_attention());
    insta::assert_snapshot!(zoneless(&text::status(&picture)));
}

#[test]
fn status_of_a_bad_day() {
    let picture = picture(bad_day());
    assert!(picture.needs_attention());
    insta::assert_snapshot!(zoneless(&text::status(&picture)));
}

/// A fence device that failed wherever it may run is nothing that waits in a list of failures: the next fencing fails.
#[test]
fn what_was_given_up_everywhere_is_said_first_with_the_way_out() {
    let (mut state, local) = cluster();
    let device = "primitive fence-n1 stonith:external/ipmi params hostname=n1\n";
    state.document.text = format!("{TEXT}{device}");
    let failed = OpRecord {
        key: "fence-n1_start_0".into(),
        exit_reason: "the password is wrong".into(),
        ..op("start", 9, 1, 0)
    };
    let mut record = ResourceRecord {
        class: "stonith".into(),
        ..ResourceRecord::default()
    };
    // After a start that failed the manager stops what may be left of it.
    record
        .operations
        .insert("fence-n1_last_0".into(), op("stop", 10, 0, 0).into());
    record
        .operations
        .insert("fence-n1_last_failure_0".into(), failed.into());
    let n2 = state.nodes.get_mut(&NodeName::from("n2")).unwrap();
    n2.resources.insert("fence-n1".into(), record.into());
    let state = ClusterState::decode(&state.encode()).unwrap();
    let picture = Picture::new(&state, &local);
    assert!(picture.needs_attention());
    let said = text::status(&picture);
    assert!(
        said.starts_with(
            "BLOCKED\n  fence-n1: failed on n2 (the password is wrong) and is not running on any node; fencing with this device may \
             fail\n    -> test the device with `quorate fence check`"
        ),
        "{said}"
    );
    // What is stopped on purpose is not blocked.
    let mut stopped = state;
    stopped.document.text = stopped
        .document
        .text
        .replace("hostname=n1", "hostname=n1 meta target-role=Stopped");
    let stopped = ClusterState::decode(&stopped.encode()).unwrap();
    assert!(!Picture::new(&stopped, &local).needs_attention());
}

/// The cluster of the other tests with its database on no node, and a line of configuration more.
fn down(line: &str) -> Picture {
    let (mut state, local) = cluster();
    let others = match line.contains("node n2") {
        true => TEXT.replace("node n2\n", ""),
        false => TEXT.to_owned(),
    };
    state.document.text = format!("{others}property stonith-enabled=false\n{line}");
    let n1 = state.nodes.get_mut(&NodeName::from("n1")).unwrap();
    for id in ["db-fs-p", "db-ip-p", "db-mysql-p"] {
        n1.resources.remove(id);
    }
    Picture::new(&ClusterState::decode(&state.encode()).unwrap(), &local)
}

/// Monitoring saw nothing wrong with a database that ran nowhere.
#[test]
fn a_service_that_no_node_may_run_needs_attention() {
    let forbidden = "location a db-g -inf: n1\nlocation b db-g -inf: n2\n";
    let picture = down(forbidden);
    assert!(picture.needs_attention());
    let blocked: Vec<_> = picture.blocked.iter().map(|b| b.what.as_str()).collect();
    assert_eq!(blocked, ["db-fs-p"], "what goes with it is not told again");
    let said = text::status(&picture);
    let said: String = said
        .lines()
        .take(3)
        .map(|line| format!("{line}\n"))
        .collect();
    insta::assert_snapshot!(said, @r"
    BLOCKED
      db-fs-p: not running: no node may run it (n1: location constraint a applies; n2: location constraint b applies)
        -> quorate explain db-fs-p
    ");
}

#[test]
fn what_is_down_on_purpose_or_about_to_start_needs_none() {
    let forbidden = "location a db-g -inf: n1\nlocation b db-g -inf: n2\n";
    for line in [
        "",
        "property maintenance-mode=true\n",
        "property stop-all-resources=true\n",
        "rsc_defaults target-role=Stopped\n",
        "rsc_defaults is-managed=false\n",
        "rsc_ticket here site: db-g\n",
        "location hours db-g rule -inf: date gt 2020-01-01\n",
    ] {
        let also_forbidden = if line.is_empty() { "" } else { forbidden };
        let also_forbidden = if line.contains("hours") {
            ""
        } else {
            also_forbidden
        };
        let picture = down(&format!("{line}{also_forbidden}"));
        assert!(!picture.needs_attention(), "{line}: {:?}", picture.blocked);
    }
    // Its hours keep it from one node, and the other one is no help either.
    let by_day = "location day db-g rule -inf: #uname eq n1 and date gt 2020-01-01\n";
    assert!(!down(&format!("{by_day}location b db-g -inf: n2\n")).needs_attention());
    assert!(down(&format!("{by_day}node n2 attributes standby=on\n")).needs_attention());
    // What goes with something that is stopped.
    let member = "primitive web ocf:heartbeat:apache\ncolocation web-with-old inf: web old-p\n";
    let blocked = down(member).blocked;
    assert!(blocked.iter().all(|b| b.what != "web"), "{blocked:?}");
}

/// Its recovery takes a moment, and `status` said that it waits for an operator; it said so for ever of what was stopped on purpose.
#[test]
fn what_has_failed_and_is_about_to_start_again_is_not_blocked() {
    for line in ["", "rsc_defaults target-role=Stopped\n"] {
        let (mut state, local) = cluster();
        let others = match line.contains("node n2") {
            true => TEXT.replace("node n2\n", ""),
            false => TEXT.to_owned(),
        };
        state.document.text = format!("{others}property stonith-enabled=false\n{line}");
        let failed = OpRecord {
            key: "db-mysql-p_monitor_20000".into(),
            ..op("monitor", 9, 7, 20_000)
        };
        let n1 = state.nodes.get_mut(&NodeName::from("n1")).unwrap();
        let record = n1.resources.get_mut("db-mysql-p").unwrap();
        record
            .operations
            .insert("last".into(), op("stop", 10, 0, 0).into());
        record.operations.remove("monitor");
        record
            .operations
            .insert("db-mysql-p_last_failure_0".into(), failed.into());
        let picture = Picture::new(&ClusterState::decode(&state.encode()).unwrap(), &local);
        let down = picture.resources.iter().find(|r| r.id == "db-mysql-p");
        assert!(down.unwrap().active.is_empty());
        assert!(!picture.needs_attention(), "{:?}", picture.blocked);
    }
}

#[test]
fn a_fence_device_that_hangs_is_no_reason_to_say_nothing() {
    let (mut state, local) = bad_day();
    let n1 = NodeName::from("n1");
    let boot = quorate_core::base::ids::Boot(7);
    let holder = quorate_core::state::Holder {
        boot,
        action: "start".into(),
        term: quorate_core::base::ids::Term(1),
        index: quorate_core::base::ids::LogIndex(1),
        is_open: false,
        source: None,
        brought: None,
        is_source_done: false,
        may_be_promoted: false,
    };
    let holders = state.holders.entry("db-fs-p".into()).or_default();
    holders.insert(n1.clone(), holder);
    let mut said = |lost_ms: i64| {
        let status = state.nodes.get_mut(&n1).unwrap();
        status.fence_failures = 0;
        status.since_wall_ms = NOW - lost_ms;
        let all = picture((state.clone(), local.clone())).blocked;
        all.into_iter().find(|blocked| blocked.what == "node n1")
    };
    assert!(said(2_000).is_none(), "fencing takes its time");
    let blocked = said(21_000).expect("a reason");
    assert_eq!(blocked.code, "fencing-slow");
    assert!(blocked.why.starts_with("lost 21 s ago"), "{}", blocked.why);
    assert!(blocked.way_out.contains("quorate fence confirm n1"));
}

#[test]
fn the_wait_for_a_watchdog_is_shown_with_its_length_and_needs_no_operator() {
    let (mut state, local) = bad_day();
    let n1 = state.nodes.get_mut(&NodeName::from("n1")).unwrap();
    (n1.had_device, n1.fence_failures, n1.detection_ms) = (false, 0, 1_000);
    n1.since_wall_ms = NOW - 5_000;
    let blocked = Picture::new(&state, &local).blocked;
    let wait = blocked.iter().find(|it| it.what == "node n1").unwrap();
    assert_eq!(wait.code, "waiting-for-watchdog");
    assert_eq!(
        wait.why,
        "lost 5 s ago; waiting 13 s for its watchdog to reset it (about 8 s left)"
    );
    assert!(!wait.way_out.contains("fence"));
    let has_event =
        |state: &ClusterState, code| history::all(state).iter().any(|it| it.code == code);
    assert!(has_event(&state, "waiting-for-watchdog"));
    state.nodes.get_mut(&NodeName::from("n1")).unwrap().presence = Presence::Expired;
    assert!(has_event(&state, "fencing-confirmed-watchdog"));
    state
        .nodes
        .get_mut(&NodeName::from("n1"))
        .unwrap()
        .watchdog_ms = None;
    let n1 = NodeName::from("n1");
    assert!(quorate_core::state::devices::gap(&state, &n1).is_some());
    let blocked = Picture::new(&state, &local).blocked;
    assert!(blocked.iter().all(|it| it.what != "node n1"), "{blocked:?}");
}

#[test]
fn who_is_hardly_fenced_any_more_is_no_riddle() {
    let (mut state, local) = bad_day();
    let n1 = state.nodes.get_mut(&NodeName::from("n1")).unwrap();
    n1.fence_failures = 10;
    let said = text::status(&picture((state, local)));
    let why = "fencing failed 10 times (last error: Connection timed out); it is now retried only every 15 min";
    assert!(said.contains(why), "{said}");
}

#[test]
fn without_a_majority_the_first_thing_said_is_how_to_go_on() {
    let (state, mut local) = cluster();
    local.has_quorum = false;
    local.leader = None;
    for peer in &mut local.peers {
        peer.has_contact = false;
    }
    let said = text::status(&picture((state, local)));
    assert!(
        said.starts_with(
            "BLOCKED\n  the whole cluster: no quorum: 1 of 3 voting nodes reachable (unreachable: n2, w);"
        ),
        "{said}"
    );
    assert!(
        said.contains("quorate recover --lost n2 --lost w"),
        "{said}"
    );
    // Since when a node is silent is not yet known: its start was long ago.
    assert!(said.contains("not responding on any link\n"), "{said}");
}

#[test]
fn what_failed_alike_on_several_nodes_is_said_once() {
    let (mut state, local) = cluster();
    let failed = OpRecord {
        key: "old-p_start_0".into(),
        exit_reason: "no such disk".into(),
        ..op("start", 9, 1, 0)
    };
    for name in ["n1", "n2"] {
        let mut record = ResourceRecord::default();
        record
            .operations
            .insert("old-p_last_failure_0".into(), failed.clone().into());
        let node = state.nodes.get_mut(&NodeName::from(name)).unwrap();
        node.resources.insert("old-p".into(), record.into());
    }
    let said = text::status(&picture((state, local)));
    assert!(
        said.contains("  old-p_start_0 on n1, n2, 1 min ago: error (1): no such disk\n"),
        "{said}"
    );
    assert_eq!(said.matches("no such disk").count(), 1, "{said}");
}

#[test]
fn a_host_in_maintenance_is_named_at_the_top() {
    let (mut state, local) = cluster();
    let n2 = state.nodes.get_mut(&NodeName::from("n2")).unwrap();
    n2.permanent.insert("maintenance".into(), "true".into());
    let said = text::status(&picture((state, local)));
    let line = said.lines().nth(1).unwrap();
    assert!(
        line.starts_with("MAINTENANCE")
            && line.contains("on n2 (to end it: quorate maintenance off n2)"),
        "{said}"
    );
}

#[test]
fn crm_mon_by_node() {
    insta::assert_snapshot!(crm_mon(&cluster(), "-nr"));
}

#[test]
fn crm_mon_in_numbers() {
    insta::assert_snapshot!(crm_mon(&cluster(), "-brD"));
}

/// What is not shown unless one asks for it, of a cluster that has some of each.
#[test]
fn crm_mon_shows_what_it_is_asked_for() {
    let (mut state, local) = bad_day();
    state.document.text += "location off-w db-g -inf: w\nlocation likes-n1 ping-c 100: n1\n";
    state = ClusterState::decode(&state.encode()).unwrap();
    let n2 = state.nodes.get_mut(&NodeName::from("n2")).unwrap();
    for (name, value) in [
        ("galera-last-committed", "42"),
        ("fail-count-ping-p#monitor_20000", "2"),
        ("last-failure-ping-p#monitor_20000", "1799999940"),
        ("#host-facts", "{}"),
    ] {
        n2.transient.insert(name.into(), value.into());
    }
    n2.permanent.insert("rack".into(), "7".into());
    state.tickets.insert(
        "site".into(),
        TicketRecord {
            granted: true,
            last_granted: Some(NOW / 1000),
        },
    );
    let text = crm_mon(&(state, local), "--exclude=all -Atfc -m1 -L");
    insta::assert_snapshot!(text);
}

#[test]
fn crm_mon_names_a_lost_node_unclean() {
    let text = crm_mon(&bad_day(), "-n");
    assert!(text.contains("Node n1: UNCLEAN (offline)"), "{text}");
    assert!(
        text.contains("db-mysql-p_monitor_20000 on n1 'not running' (7): call=9"),
        "{text}"
    );
}

#[test]
fn crm_mon_as_xml_is_well_formed_and_one_resource_a_line() {
    let xml = crm_mon(&cluster(), "--output-as=xml");
    let line = xml.lines().find(|l| l.contains("id=\"db-ip-p\"")).unwrap();
    let places: Vec<usize> = [" id=", " role=", " active=", " orphaned=", " failed="]
        .iter()
        .map(|a| line.find(a).unwrap())
        .collect();
    assert!(places.is_sorted(), "{line}");
    insta::assert_snapshot!(xml);
}

#[test]
fn history_tells_reasons() {
    let (state, _) = bad_day();
    let text = history::text(&history::all(&state));
    assert!(text.contains("detected after 1.010 s"), "{text}");
    assert!(
        text.contains("stonith-n1-reboot on n1: node n1 was lost"),
        "{text}"
    );
    assert!(text.contains("FAILED: Connection timed out"), "{text}");
    let mut steps = history::all(&state).into_iter().flat_map(|h| h.milestones);
    assert!(steps.any(|step| step.name == "detected" && step.after_ms == 1_010));
}

#[test]
fn history_leaves_out_looks_hosts_notes_and_what_was_not_asked_for() {
    let (mut state, _) = bad_day();
    state.changes.push_back(ChangeRecord {
        who: "quorate@n1".into(),
        what: "#host-facts={} on n1".into(),
        wall_ms: NOW,
        index: LogIndex(1),
    });
    let action = |key: &str| (key.to_owned(), "n1".to_owned(), "because".to_owned());
    state.ledger.push_back(TransitionRecord {
        number: 5,
        leader: "n2".into(),
        trigger: "the status changed".into(),
        wall_ms: NOW,
        actions: ["db_monitor_0", "db_start_0", "db-fs_start_0", "db_stop_0"]
            .map(action)
            .to_vec(),
        blocked: Vec::new(),
        end: "replaced: something else happened".into(),
        end_wall_ms: NOW + 5,
    });
    let all = history::text(&history::all(&state));
    assert!(
        !all.contains("host-facts") && !all.contains("db_monitor_0"),
        "{all}"
    );
    assert!(all.contains("replaced after 5 ms"), "{all}");
    // What is taken away comes first.
    assert!(all.find("db_stop_0") < all.find("db_start_0"), "{all}");
    let of_db = history::text(&history::about(history::all(&state), &["db".to_owned()]));
    assert!(
        of_db.contains("db_start_0") && !of_db.contains("db-fs_start_0"),
        "{of_db}"
    );
}

/// Nobody has written down how it ended.
#[test]
fn a_transition_whose_leader_died_does_not_run_for_ever() {
    let (mut state, _) = bad_day();
    let begun = |number| TransitionRecord {
        number,
        leader: "n1".into(),
        trigger: "the status changed".into(),
        wall_ms: NOW,
        actions: Vec::new(),
        blocked: Vec::new(),
        end: String::new(),
        end_wall_ms: 0,
    };
    state.ledger.extend([begun(5), begun(6)]);
    let all = history::text(&history::all(&state));
    let said = |number: u64| {
        let mut lines = all.lines();
        let words = format!("transition {number} by n1 (the status changed): ");
        let line = lines.find_map(|line| line.split_once(&words));
        line.map(|(_, end)| end.to_owned()).unwrap()
    };
    assert_eq!(said(5), "interrupted by a change of leader");
    assert_eq!(said(6), "in progress");
}

/// Galera's agent greps for the name without a number, in a line that says Promoted, active and not failed.
#[test]
fn copies_that_are_alike_go_by_one_name_in_xml() {
    let (state, local) = cluster();
    let selection = Selection {
        sections: [super::report::Section::Resources].into(),
        ..Selection::default()
    };
    let xml = |is_unique| {
        let mut report = Report::new(&state, &local, &selection);
        let mut lines = report.picture.resources.iter_mut();
        let copy = lines.find(|r| r.id == "ping-p").unwrap();
        copy.active[0].id = "ping-p:0".to_owned();
        copy.active[0].role = "Promoted".to_owned();
        copy.is_unique = is_unique;
        crm_mon_xml::draw(&report)
    };
    let promoted = |xml: String| {
        xml.lines()
            .find(|l| l.contains("Promoted"))
            .unwrap()
            .to_owned()
    };
    let line = promoted(xml(false));
    assert!(line.contains("resource id=\"ping-p\""), "{line}");
    let line = promoted(xml(true));
    assert!(line.contains("resource id=\"ping-p:0\""), "{line}");
}

/// The galera agent's `two_node_mode` counts these: two members, and both clean, or the survivor must not bootstrap.
#[test]
fn galera_counts_the_members_of_a_pair() {
    let counted = |presence| {
        let (mut state, local) = cluster();
        state.members.remove(&NodeName::from("w"));
        state.nodes.remove(&NodeName::from("w"));
        state.nodes.insert(NodeName::from("n2"), node(presence));
        let xml = crm_mon(&(state, local), "-1X");
        let nodes = xml.lines().filter(|line| line.contains("<node name="));
        let members: Vec<&str> = nodes.filter(|l| l.contains("type=\"member\"")).collect();
        let clean = members.iter().filter(|l| l.contains("unclean=\"false\""));
        (members.len(), clean.count())
    };
    assert_eq!(counted(Presence::Online), (2, 2));
    assert_eq!(counted(Presence::Lost), (2, 1));
    assert_eq!(counted(Presence::Fenced), (2, 2));
}

/// The agent's pattern would also find the wish (`target_role="Master"`), and no database would be bootstrapped.
#[test]
fn a_wish_to_be_promoted_is_no_promotion_in_xml() {
    let (mut state, local) = cluster();
    state.document.text += "primitive db galera\nms ms-db db meta target-role=Master\n";
    state = ClusterState::decode(&state.encode()).unwrap();
    let n1 = state.nodes.get_mut(&NodeName::from("n1")).unwrap();
    n1.resources.insert("db".into(), started("ocf").into());
    let xml = crm_mon(&(state, local), "-1X");
    let line = xml.lines().find(|l| l.contains("resource id=\"db\""));
    let line = line.expect("the database is there");
    assert!(line.contains("role=\"Unpromoted\""), "{line}");
    let mut resources = xml.lines().filter(|line| line.contains("resource"));
    assert!(
        !resources.any(|line| line.contains("Master") || line.contains("role=\"Promoted")),
        "{xml}"
    );
}

/// Against Pacemaker's own schema, where that is installed.
#[test]
fn crm_mon_as_xml_keeps_to_the_schema() {
    for view in [cluster(), bad_day(), treatment::eventful("")] {
        for options in [
            "",
            "-n",
            "-D",
            "--node=n2",
            "--resource=db-ip-p",
            "--exclude=all",
        ] {
            for format in ["-X", "--output-as=xml"] {
                schema::assert_valid(&crm_mon(&view, &format!("{format} {options}")));
            }
        }
    }
}
