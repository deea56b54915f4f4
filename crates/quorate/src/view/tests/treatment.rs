//! Whatever changes how the cluster treats a resource or node is visible, and equals what Pacemaker's `crm_mon` reports.

use std::process::Command;

use quorate_core::api::admin::LocalView;
use quorate_core::state::facts::{self, Quorum};
use quorate_core::state::{
    ClusterState, MoveRecord, OpRecord, Presence, ResourceRecord, TicketRecord,
};

use super::super::picture::Picture;
use super::super::text;
use super::{NOW, bad_day, cluster, crm_mon, op, zoneless};
use crate::compat::fixed;

const CONFIGURATION: &str = "\
primitive plain ocf:heartbeat:Dummy op monitor interval=10s meta migration-threshold=1
primitive unmanaged ocf:heartbeat:Dummy meta is-managed=false
primitive resting ocf:heartbeat:Dummy meta maintenance=true
primitive off ocf:heartbeat:Dummy meta target-role=Stopped
primitive ignored ocf:heartbeat:Dummy op monitor interval=10s on-fail=ignore
primitive blocked ocf:heartbeat:Dummy op monitor interval=10s on-fail=block
primitive evicts ocf:heartbeat:Dummy op monitor interval=10s on-fail=standby
primitive g1 ocf:heartbeat:Dummy
primitive g2 ocf:heartbeat:Dummy
group g g1 g2 meta is-managed=false
primitive db ocf:pacemaker:Stateful
clone db-c db meta promotable=true target-role=Unpromoted
primitive u ocf:heartbeat:Dummy
clone u-c u meta globally-unique=true clone-max=3 maintenance=true
primitive x1 ocf:heartbeat:Dummy
primitive x2 ocf:heartbeat:Dummy
group x x1 x2
clone x-c x
primitive abroad ocf:heartbeat:Dummy
rsc_ticket needs-far far: abroad
location avoids g -5: n2
location drbd-fence-by-handler-r0 db-c rule role=Promoted -inf: #uname ne n1
";

fn record(id: &str, monitor_rc: i32) -> ResourceRecord {
    let result = |name: &str, call, rc, interval_ms| OpRecord {
        key: format!("{id}_{name}_{interval_ms}"),
        transition_key: "1:1:0:00000000-0000-0000-0000-000000000000".into(),
        ..op(name, call, rc, interval_ms)
    };
    let mut record = ResourceRecord {
        class: "ocf".into(),
        provider: Some(if id == "db" { "pacemaker" } else { "heartbeat" }.into()),
        agent: if id == "db" { "Stateful" } else { "Dummy" }.into(),
        ..ResourceRecord::default()
    };
    let operations = &mut record.operations;
    operations.insert(format!("{id}_last_0"), result("start", 2, 0, 0).into());
    if monitor_rc != 0 {
        let failure = OpRecord {
            exit_reason: "it broke".into(),
            ..result("monitor", 4, monitor_rc, 10_000)
        };
        operations.insert(format!("{id}_last_failure_0"), failure.into());
    }
    record
}

/// Two servers with one case of each kind, and further statements.
pub(super) fn eventful(more: &str) -> (ClusterState, LocalView) {
    let (mut state, mut local) = cluster();
    state.document.text = format!("{CONFIGURATION}{more}");
    state.members.remove("w");
    state.nodes.remove("w");
    local.peers.pop();
    let on_n1 = [
        "plain", "ignored", "blocked", "g1", "g2", "db", "u:0", "x1", "x2", "removed",
    ];
    let on_n2 = ["unmanaged", "resting", "evicts", "db", "u:2"];
    for (name, ids) in [("n1", &on_n1[..]), ("n2", &on_n2[..])] {
        let node = state.nodes.get_mut(name).unwrap();
        node.resources.clear();
        for &id in ids {
            let has_failed = ["plain", "ignored", "blocked", "evicts"].contains(&id);
            node.resources
                .insert(id.into(), record(id, i32::from(has_failed)).into());
            if has_failed {
                let at = (NOW / 1000 - 60).to_string();
                node.transient
                    .insert(format!("fail-count-{id}#monitor_10000"), "1".into());
                node.transient
                    .insert(format!("last-failure-{id}#monitor_10000"), at);
            }
        }
    }
    let ban = MoveRecord {
        resource: "off".into(),
        node: "n1".into(),
        score: "-INFINITY".into(),
        expires_wall_ms: None,
        who: "eve@n1".into(),
    };
    state.moves.insert("cli-ban-off-on-n1".into(), ban);
    let granted = TicketRecord {
        granted: true,
        ..TicketRecord::default()
    };
    state.tickets.insert("near".into(), granted);
    (ClusterState::decode(&state.encode()).unwrap(), local)
}

fn status((state, local): &(ClusterState, LocalView)) -> String {
    zoneless(&text::status(&Picture::new(state, local)))
}

#[test]
fn status_shows_every_treatment() {
    insta::assert_snapshot!(status(&eventful("")));
}

#[test]
fn crm_mon_shows_every_treatment() {
    insta::assert_snapshot!(crm_mon(
        &eventful("property stonith-enabled=false\n"),
        "-rcL -U times"
    ));
}

#[test]
fn a_setting_shows_wherever_it_is_inherited_from() {
    for (statement, expected) in [
        ("rsc_defaults is-managed=false", "n1 (unmanaged)"),
        (
            "rsc_defaults maintenance=true",
            "n1 (unmanaged, maintenance)",
        ),
        ("rsc_defaults target-role=stopped", "n1 (disabled)"),
        (
            "rsc_defaults rule date gt 2020-01-01 is-managed=false",
            "n1 (unmanaged)",
        ),
        (
            "rsc_defaults rule date lt 2020-01-01 is-managed=false",
            "n1",
        ),
        (
            "property maintenance-mode=yes",
            "n1 (unmanaged, maintenance)",
        ),
        (
            "node n1 attributes maintenance=on",
            "n1 (unmanaged, maintenance)",
        ),
        ("node n2 attributes maintenance=on", "n1"),
    ] {
        let view = eventful(&format!("{statement}\n"));
        let text = status(&view);
        let line = text
            .lines()
            .find(|line| line.trim_start().starts_with("x1 "));
        assert!(line.unwrap().ends_with(expected), "{statement}\n{text}");
        let json = serde_json::to_value(Picture::new(&view.0, &view.1)).unwrap();
        let mut resources = json["resources"].as_array().unwrap().iter();
        let instance = &resources.find(|line| line["id"] == "x1").unwrap()["active"][0];
        assert_eq!(
            instance["is_managed"],
            !expected.contains("unmanaged"),
            "{statement}"
        );
        assert_eq!(
            instance["is_maintenance"],
            expected.contains("maintenance"),
            "{statement}"
        );
    }
}

#[test]
fn an_offline_node_shows_its_modes() {
    let mut view = eventful(
        "node n2 attributes standby=on maintenance=true\nproperty stop-all-resources=true\n",
    );
    let n2 = view.0.nodes.get_mut("n2").unwrap();
    n2.presence = Presence::Left;
    n2.resources.clear();
    let text = status(&view);
    assert!(
        text.contains("OFFLINE            standby, maintenance"),
        "{text}"
    );
    assert!(text.contains("STOPPED: stop-all-resources=true"), "{text}");
    let text = crm_mon(&view, "-1");
    assert!(
        text.contains("Node n2: OFFLINE (standby, maintenance)"),
        "{text}"
    );
    assert!(text.contains("Resource management is DISABLED"), "{text}");
    assert_eq!(crm_mon(&view, "-s"), "CLUSTER WARN: offline node: n2\n");
}

#[test]
fn a_failed_fencing_is_listed_until_its_node_is_fenced() {
    let mut view = bad_day();
    let failed = "reboot of n1 failed (Connection timed out)";
    assert!(crm_mon(&view, "-1").contains(&format!("Failed Fencing Actions:\n  * {failed}")));
    view.0.nodes.get_mut("n1").unwrap().presence = Presence::Fenced;
    assert!(!crm_mon(&view, "-1").contains(failed));
    assert!(crm_mon(&view, "-m").contains(&format!("Fencing History:\n  * {failed}")));
}

#[test]
fn a_fencing_that_the_transition_waits_for_is_pending() {
    let mut view = bad_day();
    view.0.ledger[0].end.clear();
    assert!(!crm_mon(&view, "-1").contains("pending"), "it has a result");
    view.0.fencing.clear();
    assert!(crm_mon(&view, "-1").contains("Pending Fencing Actions:\n  * reboot of n1 pending"));
}

#[test]
fn crm_mon_narrows_to_a_node_or_resource() {
    let view = eventful("tag two g1 unmanaged\n");
    let ids = |options: &str| {
        let text = crm_mon(&view, &format!("-I none,resources {options}"));
        let lines = text.lines().filter_map(|line| line.split_once("\t("));
        let ids = lines.map(|(id, _)| id.trim_start_matches([' ', '*']));
        ids.collect::<Vec<_>>().join(" ")
    };
    assert_eq!(ids("--resource=g"), "g1 g2");
    assert_eq!(ids("--resource=two"), "unmanaged g1");
    assert_eq!(ids("--node=n2"), "unmanaged resting evicts db u:2");
    assert_eq!(ids("--node=n1 --resource=u-c"), "u:0");
}

/// The start tags, sorted, without what depends on the program or the clock.
fn comparable(xml: &str) -> Vec<String> {
    let skipped = ["<pacemaker-result", "<stack", "<current_dc", "<last_", "</"];
    let lines = xml.lines().map(str::trim);
    let lines = lines.filter(|line| !skipped.iter().any(|start| line.starts_with(start)));
    let mut tags: Vec<String> = lines
        .map(|line| {
            let attributes = line
                .trim_end_matches(['/', '>'])
                .split_inclusive("\" ")
                .map(str::trim);
            let varying = ["feature_set=", "last-", "is_dc=", "queued=", "orphan="];
            let kept = attributes.filter(|text| !varying.iter().any(|name| text.starts_with(name)));
            kept.collect::<Vec<_>>().join(" ")
        })
        .collect();
    tags.sort();
    tags
}

#[test]
fn the_xml_equals_pacemakers() {
    let version = Command::new("/usr/sbin/crm_mon").arg("--version").output();
    if !version.is_ok_and(|version| version.stdout.starts_with(b"Pacemaker 2.1.5\n")) {
        eprintln!("SKIPPED: needs crm_mon of Pacemaker 2.1.5 (pacemaker-cli-utils)");
        return;
    }
    for more in [
        "",
        "node n1 attributes maintenance=true rack=7\n",
        "node n1 attributes standby=on\nrsc_defaults target-role=Stopped\n",
        "rsc_defaults is-managed=false\n",
        "property maintenance-mode=true stonith-enabled=false no-quorum-policy=freeze\n",
        "property stop-all-resources=true symmetric-cluster=false stonith-timeout=2min\n",
        "property node-health-strategy=migrate-on-red\nnode n1 attributes \"#health-disk\"=red\n",
    ] {
        let view = eventful(more);
        let file = tempfile::NamedTempFile::new().unwrap();
        // The fixture's history lacks digests, and Pacemaker reads fail counts by the CIB's feature set.
        let cib = quorate_model::xml::write::cib(&facts::cib(&view.0, Quorum::Has, NOW));
        let (_, content) = cib.split_once("<configuration").unwrap();
        let root = r#"<cib validate-with="none" crm_feature_set="3.16.1" have-quorum="1">"#;
        std::fs::write(&file, format!("{root}<configuration{content}")).unwrap();
        let mut real = Command::new("/usr/sbin/crm_mon");
        let real = real
            .arg("--output-as=xml")
            .env("CIB_file", file.path())
            .output()
            .unwrap();
        // Pacemaker names a ban after its rule, and Quorate after its constraint.
        let real = comparable(&String::from_utf8_lossy(&real.stdout).replace("r0-rule", "r0"));
        let own = comparable(&fixed::crm_mon(&view, "--output-as=xml"));
        let only = |a: &[String], b: &[String]| -> Vec<String> {
            a.iter().filter(|tag| !b.contains(tag)).cloned().collect()
        };
        assert!(
            own == real,
            "{more}only Quorate: {:#?}\nonly Pacemaker: {:#?}",
            only(&own, &real),
            only(&real, &own)
        );
    }
}

#[test]
fn what_an_offline_node_may_have_left_running_is_not_just_called_stopped() {
    let (mut state, local) = eventful("");
    let holder = [("n2".into(), quorate_core::state::Holder::default())];
    state.holders.insert("unmanaged".into(), holder.into());
    state.nodes.get_mut("n2").unwrap().presence = Presence::Left;
    let text = status(&(state, local));
    let line = text.lines().find(|line| line.starts_with("  unmanaged "));
    assert!(
        line.is_some_and(|line| line.ends_with("(unmanaged, may still be running on n2)")),
        "{text}"
    );
}
