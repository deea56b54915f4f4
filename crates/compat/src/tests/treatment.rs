//! Whatever changes how the cluster treats a resource or node is visible, and equals what Pacemaker's `crm_mon` reports.

use std::process::Command;

use quorate_client::clock;
use quorate_core::state::Presence;
use quorate_core::state::facts::{self, Quorum};
use quorate_fixtures::{NOW, bad_day, eventful};
use quorate_status::picture::Picture;
use quorate_status::text;

use super::crm_mon::crm_mon;
use crate::fixed;

#[test]
fn crm_mon_shows_every_treatment() {
    insta::assert_snapshot!(crm_mon(
        &eventful("property stonith-enabled=false\n"),
        "-rcL -U times"
    ));
}

#[test]
fn an_offline_node_shows_its_modes() {
    let mut view = eventful(
        "node n2 attributes standby=on maintenance=true\nproperty stop-all-resources=true\n",
    );
    let n2 = view.0.nodes.get_mut("n2").unwrap();
    n2.presence = Presence::Left;
    n2.resources.clear();
    let text = text::status(&Picture::new(&view.0, &view.1), &clock::zone());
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
