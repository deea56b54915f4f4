//! Runs the `console` blocks of the guides on lab hosts. With `UPDATE_DOCS=1`, it records their output in the pages.
//!
//! A command begins with `HOST# `, with `admin$ ` for the operator's workstation, or with `lab$ ` for this machine. A block whose first line has
//! `file=PATH` is written to every host. The pages of one test share a lab, so each must leave it healthy.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use quorate_e2e::Workstation;
use quorate_lab::{Lab, LabOptions};

use super::control_plane::blueprint;
use super::{lab_of, openstack_lab};
use crate::site::PROGRAM;

/// The last line of a command that does not exit with 0.
const EXIT: &str = "(exit code ";
/// A pipe that `head` has closed.
const CLOSED_PIPE: i32 = 141;
/// With `pipefail`, a command that fails before a pipe is not recorded as an example.
const SHELL: [&str; 4] = ["bash", "-o", "pipefail", "-c"];

fn is_recording() -> bool {
    std::env::var_os("UPDATE_DOCS").is_some()
}

struct Recorder<'a> {
    lab: &'a Lab,
    workstation: Option<&'a Workstation>,
}

impl Recorder<'_> {
    /// What runs a line, if it is a command.
    fn command(&self, line: &str) -> Option<Command> {
        let (prompt, text) = line.split_once(' ')?;
        let script = format!("exec 2>&1; {text}");
        let mut command = match prompt {
            "lab$" => {
                let mut shell = Command::new(SHELL[0]);
                shell.args(&SHELL[1..]);
                shell.arg(format!("quorate() {{ {PROGRAM} \"$@\"; }}; {script}"));
                shell.env("QUORATE_LAB", self.lab.name());
                shell.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
                shell
            }
            "admin$" => {
                let config = Workstation::SSH_CONFIG;
                let own = format!(
                    r#"quorate() {{ [ $1 != up ] || set -- "$@" --ssh-config {config}; {PROGRAM} "$@"; }}"#
                );
                let script = format!("{own}; {script}");
                self.workstation?
                    .command(SHELL.into_iter().chain([&*script]))
            }
            _ => {
                let host = self.lab.host(prompt.strip_suffix('#')?).ok()?;
                let script = format!("cd; {script}");
                host.command(SHELL.into_iter().chain([&*script])).unwrap()
            }
        };
        command.stdin(Stdio::null());
        Some(command)
    }

    /// Waits as a reader would: until every node is back and the cluster is idle.
    fn settle(&self) {
        let is_idle = "[ ! -e /etc/quorate/node.toml ] || { ! quorate --json status | grep -q '\"is_online\": *false' && quorate tool crm_resource --wait; }";
        let deadline = Instant::now() + Duration::from_secs(300);
        std::thread::sleep(Duration::from_secs(1));
        while !self
            .lab
            .hosts()
            .iter()
            .all(|host| host.shell(is_idle).is_ok())
        {
            assert!(Instant::now() < deadline, "the cluster does not settle");
            std::thread::sleep(Duration::from_secs(1));
        }
    }

    /// The body of a block with fresh output.
    fn replay(&self, body: &str, page_so_far: &str) -> String {
        let mut fresh = String::new();
        for (index, line) in body.lines().enumerate() {
            let line = &*with_printed_gtid(line, &format!("{page_so_far}{fresh}"));
            let Some(mut command) = self.command(line) else {
                continue;
            };
            let output = command.output().unwrap();
            let text = String::from_utf8_lossy(&output.stdout)
                .replace(PROGRAM, "quorate")
                .replace(&format!(" --name {}", self.lab.name()), "");
            eprintln!("{line}\n{text}");
            let stated = body
                .lines()
                .skip(index + 1)
                .take_while(|it| self.command(it).is_none())
                .find(|it| it.starts_with(EXIT));
            let exit = output
                .status
                .code()
                .or(Some(-1))
                .filter(|it| ![0, CLOSED_PIPE].contains(it))
                .map(|it| format!("{EXIT}{it})"));
            // A recording accepts a configuration with errors, and a cluster that needs attention.
            assert!(
                exit.as_deref() == stated
                    || is_recording() && matches!(output.status.code(), Some(0 | 3 | 6)),
                "{line}: {exit:?}, but the guide has {stated:?}"
            );
            fresh.extend(
                [line]
                    .into_iter()
                    .chain(text.lines())
                    .chain(exit.as_deref())
                    .flat_map(|it| [it.trim_end(), "\n"]),
            );
            self.settle();
        }
        assert!(!fresh.is_empty(), "no command in {body}");
        fresh
    }

    /// `page` is relative to the directory of the guides.
    fn record(&self, page: &str) {
        let path =
            Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../../docs/guides/{page}.md"));
        let text = std::fs::read_to_string(&path).unwrap();
        let mut parts = Vec::from_iter(text.split("```").map(str::to_owned));
        let mut recorded = String::new();
        for block in parts.iter_mut().skip(1).step_by(2) {
            let (kind, body) = block.split_once('\n').unwrap();
            if let Some((_, file)) = kind.split_once("file=") {
                (self.lab.hosts().iter()).for_each(|host| host.write(file, body).unwrap());
            } else if kind == "console" {
                *block = format!("console\n{}", self.replay(body, &recorded));
                recorded += block;
            }
        }
        if is_recording() {
            std::fs::write(path, parts.join("```")).unwrap();
        }
    }
}

/// A GTID differs from run to run, so a command that ends with `--to GTID` gets the last one that was printed, as a reader would copy it.
fn with_printed_gtid(line: &str, printed: &str) -> String {
    const OPTION: &str = " --to ";
    match (line.rsplit_once(OPTION), printed.rsplit_once(OPTION)) {
        (Some((command, _)), Some((_, rest))) => {
            format!("{command}{OPTION}{}", rest.lines().next().unwrap())
        }
        _ => line.to_owned(),
    }
}

/// Hosts as `quorate lab up` leaves them.
fn example_lab(name: &str, hosts: &[&str]) -> Option<Lab> {
    let mut options = LabOptions::new(name, hosts);
    options.install = vec![("/usr/sbin/quorate".into(), PROGRAM.into())];
    let lab = lab_of(&options)?;
    quorate_lab::example::install(&lab).unwrap();
    Some(lab)
}

#[test]
fn the_examples_for_two_nodes_work() {
    let Some(lab) = example_lab("test-pair-examples", &["alpha", "beta"]) else {
        return;
    };
    let recorder = Recorder {
        lab: &lab,
        workstation: None,
    };
    for page in ["quick-start", "two-nodes", "drbd"] {
        recorder.record(page);
    }
}

#[test]
fn the_examples_for_a_cluster_work() {
    let Some(lab) = example_lab("test-examples", &["alpha", "beta", "gamma"]) else {
        return;
    };
    let recorder = Recorder {
        lab: &lab,
        workstation: None,
    };
    let page = include_str!("../../../../../docs/guides/quick-start.md")
        .split("\n## ")
        .find(|section| section.starts_with("Three nodes\n"))
        .expect("the quick start has this section")
        .lines();
    for line in page.filter(|it| it.starts_with("    quorate lab exec ")) {
        let mut command = recorder.command(&format!("lab$ {line}")).unwrap();
        assert!(command.status().unwrap().success(), "{line}");
    }
    for page in [
        "own-service",
        "operations",
        "troubleshooting",
        "fencing",
        "drills",
        "monitoring",
        "remote-access",
        "nodes",
        "upgrades",
        "promotable-clones",
        "watchdog",
        "migrating",
    ] {
        recorder.record(page);
    }
}

#[test]
fn the_examples_for_a_site_work() {
    let Some(lab) = openstack_lab("debian-13", "test-site-examples", &["c1", "c2", "t1"]) else {
        return;
    };
    let workstation = blueprint(&lab);
    for table in ["[services.placement]", "[services.nova]"] {
        workstation.remove_table(table).unwrap();
    }
    workstation.provide_packages().unwrap();
    // The guide to backups adds it to the running site.
    workstation.remove_table("[backup]").unwrap();
    let recorder = Recorder {
        lab: &lab,
        workstation: Some(&workstation),
    };
    recorder.record("openstack");
    let judge = super::judge(&lab);
    for page in [
        "../reference/galera",
        "security",
        "services",
        "../reference/backups",
        "clouds",
    ] {
        recorder.record(page);
    }
    judge.approve(lab.name());
}

#[test]
fn the_examples_for_a_database_work() {
    let hosts = ["db1", "db2", "t1"];
    let options = quorate_e2e::saved::bare_hosts("test-database-examples", &hosts);
    let Some(lab) = lab_of(&options) else {
        return;
    };
    let [first, second, third] = hosts.map(|name| lab.host(name).unwrap());
    let workstation = Workstation::open(&lab, PROGRAM.as_ref()).unwrap();
    workstation
        .blueprint("mariadb", &[first, second], Some(third))
        .unwrap();
    let text = workstation.read("site.toml").unwrap();
    let (kept, _) = text.split_once("[services.app]").unwrap();
    workstation
        .write("site.toml", &format!("{kept}[services.demo]\n"))
        .unwrap();
    workstation.build().unwrap();
    let judge = super::judge(&lab);
    let _inbox = quorate_e2e::inbox::Inbox::open(&workstation).unwrap();
    let recorder = Recorder {
        lab: &lab,
        workstation: Some(&workstation),
    };
    for page in [
        "database",
        "connecting",
        "notifications",
        "database-work",
        "backups",
        "when-it-breaks",
    ] {
        recorder.record(page);
    }
    judge.approve(lab.name());
}
