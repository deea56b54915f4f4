//! The tools that monitoring and fencing scripts call. The expected output is that of Pacemaker 2.1.5 and Corosync 3.1.7.

use quorate_core::api::evidence::{Evidence, FenceOutcome};
use quorate_core::base::ids::Boot;
use quorate_core::state::{FenceRecord, Presence};

use super::super::{attrd_updater, corosync, crmadmin, stonith_admin};
use super::{Played, call, check, played};
use crate::tests::schema;

#[test]
fn crmadmin_reports_the_leader_and_the_members() {
    let idle = "Controller on n1 in state S_IDLE: ok\n";
    check(crmadmin::run, "-t 1800ms -S n1", idle, 0);
    check(crmadmin::run, "-qS N2", "S_NOT_DC\n", 0);
    check(crmadmin::run, "-D", "Designated Controller is: n1\n", 0);
    check(crmadmin::run, "-Dq", "n1\n", 0);
    check(crmadmin::run, "-N -q", "n1\nn2\nn3\n", 0);
    let exports = "export n1=1\nexport n2=2\nexport n3=3\n";
    check(crmadmin::run, "-N -B", exports, 0);
    check(crmadmin::run, "--nodes=remote", "No nodes configured\n", 0);
    check(crmadmin::run, "-P -q", "running\n", 0);
    check(crmadmin::run, "", "", 64);
    check(crmadmin::run, "-D -t soon", "", 64);
}

/// DRBD's fence handler takes `ok` as proof that the peer is alive.
#[test]
fn crmadmin_fails_for_a_node_that_does_not_respond() {
    check(crmadmin::run, "-S n3", "", 124);
    check(crmadmin::run, "-S nobody", "", 124);
}

#[test]
fn crmadmin_xml_is_valid() {
    for (line, expected) in [
        (
            "-S n1",
            r#"<crmd node_name="n1" state="S_IDLE" result="ok"/>"#,
        ),
        ("-D", r#"<dc node_name="n1"/>"#),
        ("-N", r#"<node type="member" name="n3" id="3"/>"#),
        ("-P", r#"state="running""#),
        (
            "-S <\u{1b}>",
            r#"<status code="124" message="Timeout occurred">"#,
        ),
    ] {
        let line = format!("{line} --output-as=xml");
        let said = call(&mut played(), crmadmin::run, &line);
        assert!(said.out.contains(expected), "{line}: {}", said.out);
        schema::assert_valid(&said.out);
    }
}

/// n2 was confirmed off and spoke again. n3 was fenced at the second attempt, 3 s ago.
fn fenced() -> Played {
    let mut cluster = played();
    cluster.configure(
        "primitive a stonith:fence_dummy params pcmk_host_list=\"n2 n3\"\n\
         primitive b stonith:fence_dummy meta target-role=Stopped\n"
            .into(),
    );
    let off = FenceOutcome::Confirmed(Evidence::PowerOff);
    for (target, outcome) in [
        ("n3", FenceOutcome::Failed("no route to <bmc>".into())),
        ("n3", off.clone()),
        ("n2", off),
        ("n2", FenceOutcome::Refuted),
    ] {
        cluster.state.fencing.push_back(FenceRecord {
            target: target.into(),
            boot: Boot(1),
            action: "off".into(),
            devices: vec!["a".into()],
            by: "n1".into(),
            reason: String::new(),
            outcome,
            wall_ms: 1_799_999_997_000,
            took_ms: 10,
            is_ordered: false,
        });
    }
    cluster.state.nodes.get_mut("n3").unwrap().presence = Presence::Fenced;
    cluster
}

#[test]
fn stonith_admin_answers_queries() {
    for (line, expected, code) in [
        ("-L", "a\n1 fence device found\n", 0),
        ("-l n1", "0 fence devices found\n", 0),
        ("-ql N3", "a\n", 0),
        ("-s a", "n2\nn3\n2 fence targets found\n", 0),
        ("-s b", "", 105),
        ("-M -a no-such-agent", "", 105),
        ("-M -a fence_no_such_agent", "", 105),
        ("-qH n3", "1799999997\n", 0),
        ("-H n2", "0 events found\n", 0),
        ("-h n2", "Node n2 has never been fenced\n", 0),
        ("-F n3 --tolerance 5s --tag drbd", "", 0),
        ("-F n1", "", 105),
        ("-B nobody", "", 105),
        ("-F n1 -U n1", "", 64),
        ("-F n1 --delay=-1", "", 64),
        ("-H n3 --cleanup", "", 64),
    ] {
        let said = call(&mut fenced(), stonith_admin::run, line);
        assert_eq!(
            (said.out.as_str(), said.code),
            (expected, code),
            "{line}: {}",
            said.err
        );
    }
    let all = call(&mut fenced(), stonith_admin::run, "-VH *").out;
    let events: Vec<&str> = all
        .lines()
        .filter_map(|line| line.split(':').next())
        .collect();
    assert_eq!(
        events,
        [
            "turning off of n2 failed (the node was still running afterwards)",
            "turning off of n3 successful",
            "turning off of n3 failed (no route to <bmc>)",
            "3 events found"
        ]
    );
}

#[test]
fn stonith_admin_xml_is_valid() {
    for (line, expected) in [
        (
            "-VH *",
            r#"status="failed" exit-reason="no route to &lt;bmc&gt;""#,
        ),
        ("-H n1", r#"<list name="fencing history" count="0"/>"#),
        ("-nh 3", r#"<last-fenced target="n3""#),
        ("-h n1", r#"code="0""#),
        ("-L", r#"<item name="device">a</item>"#),
        ("-s a", r#"count="2""#),
        ("-F nobody", "<error>unknown node `nobody`"),
    ] {
        let said = call(
            &mut fenced(),
            stonith_admin::run,
            &format!("{line} --output-as=xml"),
        );
        assert!(said.out.contains(expected), "{line}: {}", said.out);
        schema::assert_valid(&said.out);
    }
}

#[test]
fn quorumtool_counts_the_members_in_contact() {
    let said = call(&mut played(), corosync::quorumtool, "-s -p");
    let lines = said.out.lines().filter(|line| !line.starts_with("Date:"));
    let text: Vec<&str> = lines.map(str::trim_end).collect();
    insta::assert_snapshot!(text.join("\n"), @r"
    Quorum information
    ------------------
    Quorum provider:  quorate
    Nodes:            2
    Node ID:          1
    Ring ID:          1.0
    Quorate:          Yes

    Votequorum information
    ----------------------
    Expected votes:   3
    Highest expected: 3
    Total votes:      2
    Quorum:           2
    Flags:            Quorate

    Membership information
    ----------------------
        Nodeid      Votes    Qdevice Name
             1          1         NR n1 (local)
             2          1         NR n2
    ");
    let refused = call(&mut played(), corosync::quorumtool, "-e 1");
    assert!(
        refused.code != 0 && refused.err.contains("quorate recover"),
        "{refused:?}"
    );
}

#[test]
fn attrd_updater_xml_is_valid() {
    for (line, expected) in [
        (
            "-n rabbit-master -QA",
            r#"<attribute name="rabbit-master" value="true" host="n1"/>"#,
        ),
        ("-n unset -Q", r#"<status code="78""#),
        ("-n x -U 1", r#"<status code="0""#),
    ] {
        let line = format!("{line} --output-as=xml");
        let said = call(&mut played(), attrd_updater::run, &line);
        assert!(said.out.contains(expected), "{line}: {}", said.out);
        schema::assert_valid(&said.out);
    }
}
