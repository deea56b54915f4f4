//! `quorate import`, and what `check` and `up` refuse before they contact a host.

use std::fs;
use std::process::Output;

use super::{blueprint, quorate};

const PAIR: [&str; 2] = ["alpha", "beta"];
const TRIO: [&str; 3] = ["alpha", "beta", "gamma"];
const POWER: &str = "primitive power stonith:fence_apc params ip=192.0.2.9 username=u pcmk_host_list=\"alpha beta gamma\"\n";
const SCSI: &str =
    "primitive disk stonith:fence_scsi params devices=/dev/sdz meta provides=unfencing\n";

fn printed(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned()
}

/// Imports a cluster that runs one resource and has these statements.
fn import(nodes: &[&str], statements: &str) -> (tempfile::TempDir, Output) {
    let directory = tempfile::tempdir().unwrap();
    let list = nodes.iter().fold(String::new(), |list, name| {
        list + "node { name: " + name + " }\n"
    });
    let two_node = u8::from(nodes.len() == 2);
    let corosync = format!(
        "totem {{ version: 2 }}\nnodelist {{\n{list}}}\nquorum {{ two_node: {two_node} }}\n"
    );
    fs::write(directory.path().join("corosync.conf"), corosync).unwrap();
    let text = format!("primitive app ocf:heartbeat:Dummy op monitor interval=10s\n{statements}\n");
    fs::write(directory.path().join("old.crm"), text).unwrap();
    let output = quorate(
        directory.path(),
        "import --corosync corosync.conf --cib old.crm",
    );
    (directory, output)
}

#[test]
fn a_cluster_that_would_lose_fencing_or_a_resource_is_refused_by_import_check_and_up() {
    for (nodes, statements, reason) in [
        (
            &PAIR[..],
            "primitive disk stonith:external/sbd",
            "external/sbd",
        ),
        (
            &PAIR,
            "primitive cloud stonith:external/ec2 params tag=demo",
            "pcmk_trust_success=true",
        ),
        (&TRIO, SCSI, "without `key`"),
        (&TRIO, &format!("{POWER}{SCSI}"), "cannot unfence"),
        (
            &PAIR,
            "property have-watchdog=true stonith-watchdog-timeout=10s",
            "add a witness",
        ),
        (&TRIO, "primitive dump stonith:fence_kdump", "fence `alpha`"),
        (
            &TRIO,
            "primitive vm stonith:fence_virsh params plug=guest1",
            "fence `alpha`",
        ),
        (
            &TRIO,
            &format!("{POWER}primitive job upstart:cron"),
            "`job` cannot start",
        ),
        (
            &TRIO,
            &format!("{POWER}location l app 5: delta"),
            "unknown node `delta`",
        ),
    ] {
        let (directory, imported) = import(nodes, statements);
        // With `false` for ssh, contacting a host would end with another code.
        let later = [
            "check --no-host site.toml",
            "up --adopt --via false site.toml",
        ];
        for output in later
            .map(|line| quorate(directory.path(), line))
            .iter()
            .chain([&imported])
        {
            let text = printed(output);
            assert!(
                output.status.code() == Some(3) && text.contains(reason),
                "{statements}\n{text}"
            );
        }
    }
    let (_, output) = import(&PAIR, "property stonith-enabled=false");
    assert_eq!(output.status.code(), Some(3), "{}", printed(&output));
}

#[test]
fn what_leaves_fencing_intact_is_listed_and_accepted() {
    for (nodes, statements, listed) in [
        (
            &PAIR[..],
            "node alpha\nnode beta\nnode old\nlocation l app 5: old",
            "node old",
        ),
        (
            &TRIO,
            "property stonith-watchdog-timeout=10s",
            "stonith-watchdog-timeout",
        ),
        (
            &TRIO,
            "primitive dump stonith:fence_kdump\nfencing_topology dump power",
            "Next: quorate up",
        ),
    ] {
        let (directory, output) = import(nodes, &format!("{POWER}{statements}"));
        let text = printed(&output);
        assert!(output.status.success() && text.contains(listed), "{text}");
        let checked = quorate(directory.path(), "check --no-host site.toml");
        assert!(checked.status.success(), "{}", printed(&checked));
    }
}

#[test]
fn sbd_and_trusted_devices_move_as_they_are() {
    let plugin =
        "primitive disk stonith:external/sbd params sbd_device=\"/dev/a;/dev/b\" pcmk_delay_max=9";
    let cloud = "primitive cloud stonith:external/ec2 params pcmk_trust_success=true";
    let diskless = "property have-watchdog=true stonith-watchdog-timeout=10s";
    for (nodes, statements, file, wanted) in [
        (&PAIR[..], plugin, "site.toml", "\nsbd = true"),
        (&PAIR, plugin, "site.crm", "stonith:fence_sbd"),
        (&PAIR, plugin, "site.crm", "/dev/a,/dev/b"),
        (&PAIR, cloud, "site.crm", cloud),
        (
            &TRIO,
            diskless,
            "site.toml",
            "\nwatchdog = \"/dev/watchdog\"",
        ),
    ] {
        let (directory, output) = import(nodes, statements);
        let checked = quorate(directory.path(), "check --no-host site.toml");
        assert!(output.status.success(), "{}", printed(&output));
        assert!(checked.status.success(), "{}", printed(&checked));
        let text = fs::read_to_string(directory.path().join(file)).unwrap();
        assert!(text.contains(wanted), "{text}");
    }
}

#[test]
fn the_printed_changes_let_a_pair_move() {
    let (directory, output) = import(&PAIR, "primitive cloud stonith:external/ec2");
    let (here, text) = (directory.path(), printed(&output));
    let command = text.lines().find_map(|it| it.split_once("as a witness: "));
    let command = command.expect(&text).1.replace("ADDRESS", "192.0.2.3");
    let mut shell = std::process::Command::new("sh");
    assert!(
        shell
            .args(["-c", &command])
            .current_dir(here)
            .status()
            .unwrap()
            .success()
    );
    assert!(quorate(here, "check --no-host site.toml").status.success());

    let (directory, _) = import(&PAIR, "primitive disk stonith:external/sbd");
    let here = directory.path();
    fs::write(
        here.join("sbd"),
        "#SBD_DEVICE=/dev/old\r\nSBD_DEVICE=\"/dev/a\" # ours\r\n",
    )
    .unwrap();
    let line = "import --corosync corosync.conf --cib old.crm --sbd sbd --output second.toml";
    assert!(quorate(here, line).status.success());
    let text = fs::read_to_string(here.join("second.crm")).unwrap();
    assert!(text.contains("/dev/a") && !text.contains("ours"), "{text}");
}

#[test]
fn a_sites_own_statements_are_checked_together_with_the_generated_ones() {
    let directory = blueprint();
    let here = directory.path();
    let site = fs::read_to_string(here.join("site.toml")).unwrap();
    fs::write(
        here.join("site.toml"),
        format!("configuration = \"own.crm\"\n{site}"),
    )
    .unwrap();
    for (statement, code) in [
        ("location l address 5: c2", 0),
        ("location l adress 5: c2", 3),
        ("location l address 5: c9", 3),
        ("primitive address Dummy", 3),
        ("property no-quorum-policy=sometimes", 3),
    ] {
        fs::write(here.join("own.crm"), statement).unwrap();
        let output = quorate(here, "check --no-host site.toml");
        assert_eq!(
            output.status.code(),
            Some(code),
            "{statement}\n{}",
            printed(&output)
        );
    }
    assert_eq!(
        quorate(here, "up --via false site.toml").status.code(),
        Some(3)
    );
}

#[test]
fn blueprint_lets_ssh_reach_a_host_as_the_operator_has_named_it() {
    let directory = tempfile::tempdir().unwrap();
    let line = "blueprint mariadb --servers localhost,db2=10.0.0.2,db3=10.0.0.3 --fence none --ssh-user admin";
    let output = quorate(directory.path(), line);
    assert!(output.status.success(), "{}", printed(&output));
    let text = fs::read_to_string(directory.path().join("site.toml")).unwrap();
    for destination in ["admin@localhost", "admin@10.0.0.2"] {
        assert!(text.contains(&format!("ssh = \"{destination}\"")), "{text}");
    }
}

#[test]
fn blueprint_refuses_one_bmc_for_all_hosts_and_warns_of_a_distant_address() {
    let directory = tempfile::tempdir().unwrap();
    let here = directory.path();
    fs::write(here.join("bmc"), "secret\n").unwrap();
    let line = "blueprint openstack --controllers c1=10.0.0.1,c2=10.0.0.2,c3=10.0.0.3 --vip 10.9.0.100 --bmc-password-file bmc";
    let refused = quorate(here, &format!("{line} --bmc 10.0.9.1"));
    assert!(printed(&refused).contains("same BMC") && !here.join("site.toml").exists());
    for line in [line, "check --no-host site.toml"] {
        let output = quorate(here, line);
        assert!(output.status.success() && printed(&output).contains("outside the hosts' network"));
    }
}
