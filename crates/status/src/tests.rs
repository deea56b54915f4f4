//! What users read, kept as snapshots.

mod treatment;

use jiff::tz::TimeZone;
use quorate_core::api::admin::LocalView;
use quorate_core::base::ids::{LogIndex, NodeName};
use quorate_core::state::{
    ChangeRecord, ClusterState, OpRecord, Presence, ResourceRecord, TransitionRecord,
};
use quorate_fixtures::{NOW, TEXT, bad_day, cluster, op};

use super::picture::Picture;
use super::{history, text};

fn picture((state, local): (ClusterState, LocalView)) -> Picture {
    Picture::new(&state, &local)
}

/// The snapshots have `DATE` for the fixtures' time.
fn zoneless(text: &str) -> String {
    let date = super::when::date(NOW, &TimeZone::UTC);
    text.replace(&date, "DATE")
}

#[test]
fn status_of_a_good_day() {
    let picture = picture(cluster());
    assert!(!picture.needs_attention());
    insta::assert_snapshot!(zoneless(&text::status(&picture, &TimeZone::UTC)));
}

#[test]
fn status_of_a_bad_day() {
    let picture = picture(bad_day());
    assert!(picture.needs_attention());
    insta::assert_snapshot!(zoneless(&text::status(&picture, &TimeZone::UTC)));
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
    let said = text::status(&picture, &TimeZone::UTC);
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
    let blocked: Vec<_> = picture
        .blocked
        .iter()
        .map(|b| b.subject.to_string())
        .collect();
    assert_eq!(blocked, ["db-fs-p"], "what goes with it is not told again");
    let said = text::status(&picture, &TimeZone::UTC);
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
    assert!(
        blocked.iter().all(|b| b.subject.to_string() != "web"),
        "{blocked:?}"
    );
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
        all.into_iter()
            .find(|blocked| blocked.subject.to_string() == "node n1")
    };
    assert!(said(2_000).is_none(), "fencing takes its time");
    let blocked = said(21_000).expect("a reason");
    assert_eq!(blocked.code.as_str(), "fencing-slow");
    assert!(blocked.why.starts_with("lost 21 s ago"), "{}", blocked.why);
    assert!(blocked.fix.text.contains("quorate fence confirm n1"));
}

#[test]
fn the_wait_for_a_watchdog_is_shown_with_its_length_and_needs_no_operator() {
    let (mut state, local) = bad_day();
    let n1 = state.nodes.get_mut(&NodeName::from("n1")).unwrap();
    (n1.had_device, n1.fence_failures, n1.detection_ms) = (false, 0, 1_000);
    n1.since_wall_ms = NOW - 5_000;
    let blocked = Picture::new(&state, &local).blocked;
    let wait = blocked
        .iter()
        .find(|it| it.subject.to_string() == "node n1")
        .unwrap();
    assert_eq!(wait.code.as_str(), "waiting-for-watchdog");
    assert_eq!(
        wait.why,
        "lost 5 s ago; waiting 13 s for its watchdog to reset it (about 8 s left)"
    );
    assert!(!wait.fix.text.contains("fence"));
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
    assert!(
        blocked.iter().all(|it| it.subject.to_string() != "node n1"),
        "{blocked:?}"
    );
}

#[test]
fn who_is_hardly_fenced_any_more_is_no_riddle() {
    let (mut state, local) = bad_day();
    let n1 = state.nodes.get_mut(&NodeName::from("n1")).unwrap();
    n1.fence_failures = 10;
    let said = text::status(&picture((state, local)), &TimeZone::UTC);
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
    let said = text::status(&picture((state, local)), &TimeZone::UTC);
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
    let said = text::status(&picture((state, local)), &TimeZone::UTC);
    assert!(
        said.contains("  the start of old-p on n1, n2, 1 min ago: no such disk (error)\n"),
        "{said}"
    );
    assert_eq!(said.matches("no such disk").count(), 1, "{said}");
}

#[test]
fn a_host_in_maintenance_is_named_at_the_top() {
    let (mut state, local) = cluster();
    let n2 = state.nodes.get_mut(&NodeName::from("n2")).unwrap();
    n2.permanent.insert("maintenance".into(), "true".into());
    let said = text::status(&picture((state, local)), &TimeZone::UTC);
    let line = said.lines().nth(1).unwrap();
    assert!(
        line.starts_with("MAINTENANCE")
            && line.contains("on n2 (to end it: quorate maintenance off n2)"),
        "{said}"
    );
}

#[test]
fn history_tells_reasons() {
    let (state, _) = bad_day();
    let text = history::text(&history::all(&state), &TimeZone::UTC);
    assert!(text.contains("detected after 1.010 s"), "{text}");
    assert!(
        text.contains("the fencing of n1: node n1 was lost"),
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
        code: None,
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
    let all = history::text(&history::all(&state), &TimeZone::UTC);
    assert!(
        !all.contains("host-facts") && !all.contains("probe"),
        "{all}"
    );
    assert!(all.contains("replaced after 5 ms"), "{all}");
    // What is taken away comes first.
    assert!(
        all.find("stop of db on").unwrap() < all.find("start of db on").unwrap(),
        "{all}"
    );
    let of_db = history::text(
        &history::about(history::all(&state), &["db".to_owned()]),
        &TimeZone::UTC,
    );
    assert!(
        of_db.contains("start of db on") && !of_db.contains("db-fs"),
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
    let all = history::text(&history::all(&state), &TimeZone::UTC);
    let said = |number: u64| {
        let mut lines = all.lines();
        let words = format!("transition {number} by n1 (the status changed): ");
        let line = lines.find_map(|line| line.split_once(&words));
        line.map(|(_, end)| end.to_owned()).unwrap()
    };
    assert_eq!(said(5), "interrupted by a change of leader");
    assert_eq!(said(6), "in progress");
}
