//! The Salt state and the Ansible role, run by the real tools.

use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;

use quorate_e2e::Workstation;
use quorate_lab::{Host, Lab, Link};
use serde_json::{Value, json};

use super::{has, lab};
use crate::site::PROGRAM;

const CONTRIB: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../contrib");
const SALT: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/../salt/bin/salt-call");
const ANSIBLE: &str = "/usr/bin/ansible-playbook";
const HOSTS: [&str; 3] = ["a", "b", "c"];

#[derive(Debug, PartialEq)]
enum Outcome {
    Unchanged,
    Changed,
    Failed,
}

/// Three servers with IPMI fencing and one resource.
fn write_site(lab: &Lab) -> Workstation {
    let workstation = Workstation::open(lab, Path::new(PROGRAM)).unwrap();
    let mut text = "name = 'contrib'\ndetection_ms = 3000\nconfiguration = 'own.crm'\nsecrets = 'secrets.toml'\n\
        fencing = { agent = 'fence_ipmilan', user = 'root', parameters = { lanplus = true, cipher = 3 } }\n[hosts]\n"
        .to_owned();
    for host in lab.hosts() {
        let (name, address, bmc) = (host.name(), host.address(Link::Service), host.bmc_address());
        let _ = writeln!(
            text,
            "{name} = {{ role = 'server', address = '{address}', bmc = '{bmc}' }}"
        );
    }
    workstation.write("site.toml", &text).unwrap();
    workstation
        .write("own.crm", "primitive one ocf:heartbeat:Dummy\n")
        .unwrap();
    let secret = format!("fencing = '{}'\n", quorate_lab::BMC_PASSWORD);
    workstation.write("secrets.toml", &secret).unwrap();
    assert!(
        workstation
            .command(["chmod", "600", "secrets.toml"])
            .status()
            .unwrap()
            .success()
    );
    workstation
}

/// `apply` runs the tool, as a dry run if its argument is true.
fn reports_truthfully(lab: &Lab, workstation: &Workstation, apply: impl Fn(bool) -> Outcome) {
    let host = &lab.hosts()[0];
    let has_resource = |id: &str| host.run(["quorate", "explain", id]).is_ok();
    assert_eq!(apply(true), Outcome::Changed);
    assert!(host.shell("test -e /etc/quorate/node.toml").is_err());
    assert_eq!(apply(false), Outcome::Changed);
    assert!(has_resource("one"));
    assert_eq!(
        [apply(false), apply(true)],
        [Outcome::Unchanged, Outcome::Unchanged]
    );
    // Ending a service needs `--yes`.
    workstation.edit("own.crm", "one", "two").unwrap();
    assert_eq!(apply(false), Outcome::Failed);
    assert!(has_resource("one"));
    workstation
        .edit("own.crm", "two", "one ocf:heartbeat:Dummy\nprimitive two")
        .unwrap();
    assert_eq!(apply(true), Outcome::Changed);
    assert!(!has_resource("two"));
    assert_eq!(apply(false), Outcome::Changed);
    assert!(has_resource("two"));
    workstation
        .edit("site.toml", "'server'", "'servant'")
        .unwrap();
    assert_eq!(apply(false), Outcome::Failed);
}

#[test]
fn the_salt_state_reports_changes_truthfully_also_through_sudo() {
    let Some(lab) = has(&[SALT, "/usr/bin/sudo"])
        .then(|| lab("test-salt", &HOSTS))
        .flatten()
    else {
        return;
    };
    let workstation = write_site(&lab);
    for host in lab.hosts() {
        let script = "set -e; useradd -m -d /var/lib/deploy -p '*' deploy; cp -r /root/.ssh ~deploy; chown -R deploy ~deploy/.ssh";
        host.shell(script).unwrap();
    }
    workstation
        .edit(Workstation::SSH_CONFIG, "User root", "User deploy")
        .unwrap();
    assert!(workstation.changes(&[]).is_err(), "it worked without root");
    for host in lab.hosts() {
        host.shell("echo 'deploy ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/deploy")
            .unwrap();
    }
    let options = json!([
        "--sudo",
        "--ssh-config",
        workstation.path(Workstation::SSH_CONFIG)
    ]);
    let site = workstation.path("site.toml").display().to_string();
    let state = json!({site: {"quorate.up": [{"options": options}, {"program": PROGRAM}]}});
    workstation.write("site.sls", &state.to_string()).unwrap();
    let roots = json!({"base": [workstation.path(""), format!("{CONTRIB}/salt")]});
    let minion = json!({"id": "workstation", "root_dir": workstation.path("salt"), "file_client": "local", "file_roots": roots});
    workstation.write("minion", &minion.to_string()).unwrap();
    reports_truthfully(&lab, &workstation, |is_test| {
        let mut command =
            workstation.command([SALT, "--config-dir=.", "--out=json", "state.apply", "site"]);
        let output = command
            .args([format!("test={is_test}"), "sync_mods=states".into()])
            .output()
            .unwrap();
        let report: Value =
            serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
        eprintln!("{report}");
        let result = report["local"]
            .as_object()
            .unwrap()
            .values()
            .next()
            .unwrap();
        match (result["result"].as_bool(), result["changes"] == json!({})) {
            (Some(false), _) => Outcome::Failed,
            (Some(true), true) => Outcome::Unchanged,
            (result, is_empty) => {
                assert!(!is_empty && result.is_none() == is_test);
                Outcome::Changed
            }
        }
    });
}

/// Removes a package from a host, and makes a local repository with it the host's only source.
fn offer_for_installation(host: &Host, package: &str) {
    let mut download = Command::new("apt-get");
    let directory = tempfile::tempdir().unwrap();
    assert!(
        download
            .args(["download", "-qq", package])
            .current_dir(&directory)
            .status()
            .unwrap()
            .success()
    );
    let file = directory
        .path()
        .read_dir()
        .unwrap()
        .next()
        .unwrap()
        .unwrap()
        .path();
    let script = format!(
        "set -e; mkdir /var/lib/repository; cd /var/lib/repository; cat >p.deb
        {{ dpkg-deb -f p.deb; echo Filename: ./p.deb; echo Size: $(wc -c <p.deb); echo SHA256: $(sha256sum <p.deb | cut -c-64); }} >Packages
        rm -f /etc/apt/sources.list.d/*; echo 'deb [trusted=yes] file:/var/lib/repository ./' >/etc/apt/sources.list
        dpkg --remove --force-depends {package}"
    );
    let output = host
        .command(["sh", "-c", &script])
        .unwrap()
        .stdin(std::fs::File::open(file).unwrap())
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[test]
fn the_ansible_role_reports_changes_truthfully_and_a_missing_package_is_installed() {
    let Some(lab) = has(&[ANSIBLE])
        .then(|| lab("test-ansible", &HOSTS))
        .flatten()
    else {
        return;
    };
    let workstation = write_site(&lab);
    let bare = &lab.hosts()[1];
    offer_for_installation(bare, "ipmitool");
    assert!(bare.run(["ipmitool", "-V"]).is_err());
    let variables = json!({"quorate_up_program": PROGRAM, "quorate_up_options": ["--ssh-config", Workstation::SSH_CONFIG]});
    let role = format!("{CONTRIB}/ansible/roles/quorate_up");
    let play =
        json!([{"hosts": "localhost", "gather_facts": false, "vars": variables, "roles": [role]}]);
    workstation.write("play.yml", &play.to_string()).unwrap();
    reports_truthfully(&lab, &workstation, |is_check| {
        let mut command = workstation.command([ANSIBLE, "play.yml"]);
        command
            .env("LC_ALL", "C.UTF-8")
            .env("HOME", workstation.path(""));
        let output = command
            .args(is_check.then_some("--check"))
            .output()
            .unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        eprintln!("{text}{}", String::from_utf8_lossy(&output.stderr));
        match (output.status.success(), text.contains("changed=0")) {
            (false, _) => Outcome::Failed,
            (true, true) => Outcome::Unchanged,
            (true, false) => Outcome::Changed,
        }
    });
    bare.run(["ipmitool", "-V"]).unwrap();
}
