//! `check` on fencing configurations as operators have them, with the installed agents.

use std::path::Path;
use std::process::Command;

/// Findings that every one of these small files has.
const COMMON: [&str; 7] = [
    "no-stickiness",
    "no-monitor",
    "single-fence-path",
    "password-in-clear",
    "fence-device-at-home",
    "fencing-off",
    "other-manager",
];

/// The other findings' codes after each `(old, new)` was replaced in the file, and the whole output.
fn check(name: &str, edits: &[(&str, &str)]) -> (Vec<String>, String) {
    let path = format!(
        "{}/tests/check/fencing_files/{name}.crm",
        env!("CARGO_MANIFEST_DIR")
    );
    let mut text = std::fs::read_to_string(path).unwrap();
    for (old, new) in edits {
        assert!(text.contains(old), "{name} has no `{old}`");
        text = text.replace(old, new);
    }
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("site.crm");
    std::fs::write(&file, text).unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_quorate"))
        .arg("check")
        .arg(file)
        .env("QUORATE_SOCKET", directory.path().join("none"))
        .output()
        .unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let code = |line: &str| Some(line.split_once("]: ")?.0.to_owned() + "]");
    let mut codes: Vec<String> = printed.lines().filter_map(code).collect();
    codes.retain(|code| !COMMON.iter().any(|common| code.contains(common)));
    (codes, printed)
}

fn has_agents() -> bool {
    let needed = ["/usr/sbin/fence_brocade", "/usr/sbin/stonith"];
    let has = needed.iter().all(|path| Path::new(path).exists());
    if !has {
        eprintln!("SKIPPED: this test needs the packages fence-agents and cluster-glue");
    }
    has
}

const PAIR: &str = "error[pair-without-power-fencing]";
const UNCOVERED: &str = "warning[node-without-fencing]";

#[test]
fn each_file_has_its_finding() {
    if !has_agents() {
        return;
    }
    for (name, expected, words) in [
        ("fabric-fencing", vec![], ""),
        (
            "legacy-action-off",
            vec!["note[deprecated-fence-action]"],
            "pcmk_reboot_action=off",
        ),
        ("plugin-names-its-node", vec![], ""),
        ("port-is-not-a-node", vec![], ""),
        ("heuristics-level", vec![], ""),
        (
            "two-nodes-fabric-only",
            vec![PAIR],
            "quorate join --witness",
        ),
        ("fence-new-names", vec![], ""),
        ("external-sbd", vec!["error[sbd-unsupported]"], "fence_sbd"),
        (
            "cib-secret",
            vec!["warning[missing-secret]"],
            "/var/lib/pacemaker/lrm/secrets/st/password",
        ),
    ] {
        let (codes, printed) = check(name, &[]);
        assert_eq!(codes, expected, "{printed}");
        assert!(printed.contains(words), "{printed}");
    }
    assert!(!check("cib-secret", &[]).1.contains("password-in-clear"));
}

#[test]
fn variations() {
    if !has_agents() {
        return;
    }
    let pair = "two-nodes-fabric-only";
    let pdu = "primitive pdu stonith:fence_apc params ip=127.0.0.1 username=u pcmk_host_map=";
    let (both, one) = (
        format!("{pdu}\"n1:1;n2:2\"\nproperty"),
        format!("{pdu}n1:1\nproperty"),
    );
    let in_level = format!("fencing_topology pdu,st\n{both}");
    let unused = format!("fencing_topology st\n{both}");
    let bmc = [
        ("fence_apc", "fence_ilo"),
        (" pcmk_host_map=\"n1:1;n2:2;n3:3\"", ""),
    ];
    let alone = "warning[heuristic-alone]";
    for (name, edits, expected) in [
        (pair, &[("property", both.as_str())][..], vec![]),
        (pair, &[("property", &in_level)], vec![]),
        (pair, &[("property", &one)], vec![PAIR]),
        (pair, &[("property", &unused)], vec![PAIR]),
        (
            pair,
            &[("node n2", "node n2\nnode n3"), ("n2:2", "n2:2;n3:3")],
            vec![],
        ),
        ("port-is-not-a-node", &[("node n3\n", "")], vec![PAIR]),
        (
            "plugin-names-its-node",
            &[("nodename=n2", "nodename=x")],
            vec![UNCOVERED],
        ),
        (
            "heuristics-level",
            &[("fencing_topology h,st", "")],
            vec![alone],
        ),
        ("heuristics-level", &[("h,st", "h st")], vec![alone]),
        ("heuristics-level", &[(";n3:3", "")], vec![UNCOVERED]),
        (
            "heuristics-level",
            &bmc,
            vec!["warning[fence-target-ignored]"],
        ),
        (
            "fence-new-names",
            &[("username=fencer", "login=fencer")],
            vec![],
        ),
        (
            "fence-new-names",
            &[("username=fencer", "")],
            vec!["error[missing-parameter]"],
        ),
    ] {
        let (codes, printed) = check(name, edits);
        assert_eq!(codes, expected, "{edits:?}\n{printed}");
    }
}

#[test]
fn what_needs_corosync_is_an_error() {
    let filesystem = "Filesystem params device=/dev/null directory=/mnt fstype=";
    for (agent, is_error) in [
        ("ocf:pacemaker:controld", true),
        ("systemd:dlm", true),
        ("ocf:heartbeat:lvmlockd", true),
        ("systemd:lvmlockd", false),
        (&format!("{filesystem}gfs2"), true),
        (&format!("{filesystem}ocfs2"), true),
        (
            &format!("{filesystem}gfs2 options=\"lockproto=lock_nolock\""),
            false,
        ),
        (&format!("{filesystem}xfs"), false),
    ] {
        let edits = [("ocf:pacemaker:controld", agent)];
        let (codes, printed) = check("needs-corosync-and-ticket", &edits);
        let found = codes.iter().any(|code| code == "error[needs-corosync]");
        assert_eq!(found, is_error, "{printed}");
    }
}
