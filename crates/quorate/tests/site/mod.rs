//! `quorate blueprint`, `render`, `import` and `up`, as an operator runs them.

mod example;
mod import;
mod slow;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Output};

use serde_json::Value;

const PROGRAM: &str = env!("CARGO_BIN_EXE_quorate");

fn quorate(directory: &Path, line: &str) -> Output {
    let mut command = Command::new(PROGRAM);
    command.args(line.split(' ')).current_dir(directory);
    command.output().unwrap()
}

fn blueprint() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("bmc"), "it's \"$ecret\"\r\n").unwrap();
    let line = "blueprint openstack --controllers c1=10.0.0.1,c2=10.0.0.2 --tiebreaker t1=10.0.0.3 --vip 10.0.0.100 --bmc-password-file bmc";
    assert!(quorate(directory.path(), line).status.success());
    assert_eq!(
        quorate(directory.path(), line).status.code(),
        Some(1),
        "it overwrote the files"
    );
    directory
}

#[test]
fn rendered_files_keep_secrets_private_and_check_finds_mistakes_in_them() {
    let directory = blueprint();
    let here = directory.path();
    assert!(quorate(here, "render site.toml out").status.success());
    let password = "out/c2/etc/quorate/bmc/c1";
    assert_eq!(
        fs::read_to_string(here.join(password)).unwrap(),
        "it's \"$ecret\""
    );
    for file in ["site.secrets.toml", password] {
        let mode = here.join(file).metadata().unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }
    let good =
        fs::read_to_string(here.join("out/c1/etc/nova/nova.conf.d/50-quorate.conf")).unwrap();
    let bad = good
        .replace("5671/openstack", "5671/other")
        .replace("@10.0.0.100/nova?", "@10.0.0.1/nova?");
    fs::write(here.join("nova.conf"), bad).unwrap();
    let output = quorate(here, "--json check --no-host out/cluster.crm nova.conf");
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let findings = report["files"][1]["diagnostics"].as_array().unwrap();
    for code in ["wrong-vhost", "database-not-at-address"] {
        assert!(
            findings.iter().any(|finding| finding["code"] == code),
            "{report}"
        );
    }
}

#[test]
fn a_wrong_site_file_is_refused_before_any_host_is_contacted() {
    let directory = blueprint();
    let here = directory.path();
    let contact = here.join("contact");
    fs::write(&contact, "#!/bin/sh\ntouch contacted\nexit 1\n").unwrap();
    fs::set_permissions(&contact, fs::Permissions::from_mode(0o755)).unwrap();
    let good = fs::read_to_string(here.join("site.toml")).unwrap();
    let saved_on_windows = format!("\u{feff}{}", good.replace('\n', "\r\n"));
    for (text, code) in [(good.replace("vhost", "vhots"), 3), (saved_on_windows, 1)] {
        fs::write(here.join("site.toml"), text).unwrap();
        assert_eq!(
            quorate(here, "up site.toml --via ./contact").status.code(),
            Some(code)
        );
        assert_eq!(here.join("contacted").exists(), code == 1);
    }
}

#[test]
fn the_shared_disk_blueprint_passes_check_and_format_names_only_its_disks() {
    let directory = tempfile::tempdir().unwrap();
    let here = directory.path();
    fs::write(here.join("bmc"), "secret\n").unwrap();
    let line = "blueprint shared-disk-mysql --servers s1=10.0.0.1,s2=10.0.0.2 --witness w=10.0.0.3 --vip 10.0.0.100 --bmc-password-file bmc";
    assert_eq!(quorate(here, line).status.code(), Some(2));
    assert!(
        quorate(here, &format!("{line} --disks 3600a"))
            .status
            .success()
    );
    assert!(quorate(here, "check site.toml").status.success());
    assert!(quorate(here, "render site.toml out").status.success());
    assert!(
        here.join("out/s2/etc/multipath/conf.d/quorate.conf")
            .exists()
    );
    // Before any host is contacted: `false` would fail with another code.
    let refused = quorate(here, "up site.toml --via false --format 3600b");
    assert_eq!(refused.status.code(), Some(3));
}

#[test]
fn each_kind_of_fencing_is_refused_with_placeholders_and_fits_its_agent_without_them() {
    if !Path::new("/usr/sbin/fence_redfish").exists() {
        eprintln!("SKIPPED: fence-agents is not installed");
        return;
    }
    for kind in "ipmi redfish libvirt proxmox vmware aws azure gce sbd".split(' ') {
        let directory = tempfile::tempdir().unwrap();
        let here = directory.path();
        fs::write(here.join("password"), "secret\n").unwrap();
        let mut line = format!(
            "blueprint openstack --controllers c1=10.0.0.1,c2=10.0.0.2,c3=10.0.0.3 --vip 10.0.0.100 --fence {kind} --distribution {}",
            quorate_lab::own_distribution()
        );
        if ["ipmi", "redfish", "proxmox", "vmware"].contains(&kind) {
            line += " --fence-password-file password";
        }
        assert!(quorate(here, &line).status.success(), "{kind}");
        let text = fs::read_to_string(here.join("site.toml")).unwrap();
        let is_accepted = quorate(here, "check site.toml").status.success();
        assert_eq!(is_accepted, !text.contains('<'), "{kind}");
        let filled = text.replace(['<', '>'], "");
        for (text, is_good) in [
            (
                filled.replacen("parameters = { ", "parameters = { colour = 1, ", 1),
                false,
            ),
            (filled, true),
        ] {
            fs::write(here.join("site.toml"), text).unwrap();
            let output = quorate(here, "check site.toml");
            assert_eq!(output.status.success(), is_good, "{kind}: {output:?}");
        }
    }
}

#[test]
fn the_shared_disk_blueprint_has_no_lint() {
    let directory = tempfile::tempdir().unwrap();
    let here = directory.path();
    fs::write(here.join("bmc"), "secret").unwrap();
    let line = "blueprint shared-disk-mysql --servers a=10.0.0.1,b=10.0.0.2 --witness w=10.0.0.3 --vip 10.0.0.9 --disks 3600a --bmc-password-file bmc";
    assert!(quorate(here, line).status.success());
    let checked = quorate(here, "check --no-host site.toml");
    let remarks = String::from_utf8_lossy(&checked.stderr);
    assert!(
        checked.status.success() && !remarks.contains("]: "),
        "{remarks}"
    );
}

#[test]
fn check_shows_the_generated_lints_and_simulates_a_sites_faults() {
    let directory = blueprint();
    let here = directory.path();
    let remarks = String::from_utf8(quorate(here, "check --no-host site.toml").stderr).unwrap();
    let findings = remarks
        .lines()
        .filter_map(|it| Some(it.split_once("]: ")?.0));
    assert_eq!(Vec::from_iter(findings), [""; 0]);

    let outcomes = |fault: &str| {
        let matrix: Value =
            serde_json::from_slice(&quorate(here, "--json check --faults site.toml").stdout)
                .unwrap();
        let cases = matrix["single"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|it| it["faults"][0].as_str().unwrap().starts_with(fault));
        let address = cases
            .flat_map(|it| it["services"].as_array().unwrap())
            .filter(|it| it["service"] == "address");
        let mut all = Vec::from_iter(address.map(|it| it["outcome"].as_str().unwrap().to_owned()));
        all.sort();
        all
    };
    assert_eq!(outcomes("service link of c"), ["away", "untouched"]);
    assert_eq!(outcomes("haproxy hangs"), ["away", "untouched"]);
    fs::write(here.join("own.crm"), "location pinned address inf: c1\n").unwrap();
    let site = fs::read_to_string(here.join("site.toml")).unwrap();
    fs::write(
        here.join("site.toml"),
        format!("configuration = \"own.crm\"\n{site}"),
    )
    .unwrap();
    assert_eq!(outcomes("service link of c"), ["lost", "untouched"]);
}
