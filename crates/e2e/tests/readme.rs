//! The guide "MySQL on a shared disk", typed line by line on three hosts with the Debian package; then what
//! an upgrade, a stop and a daemon that stays away do to the database.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use quorate_lab::{BMC_PASSWORD, Host, Lab, LabOptions, VIRTUAL_ADDRESS};
use serde_json::Value;

use crate::common;

const HOSTS: [&str; 3] = ["alpha", "beta", "gamma"];
/// A later version.
const NEXT: &str = "99.0";
/// Names of the database's process.
const DATABASE: &str = "mariadbd mysqld";

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Types a line at a terminal of the host and says yes to whatever it asks.
fn type_line(host: &Host, line: &str) -> String {
    eprintln!("{}# {line}", host.name());
    let mut shell = host
        .command([
            "script",
            "--quiet",
            "--return",
            "--command",
            &format!("cd /root; {line}"),
            "/dev/null",
        ])
        .unwrap()
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::inherit())
        .spawn()
        .unwrap();
    // Kept open until the end: a terminal that hangs up is no answer.
    let mut keyboard = shell.stdin.take().unwrap();
    keyboard.write_all(b"yes\n").unwrap();
    let output = shell.wait_with_output().unwrap();
    drop(keyboard);
    let said = String::from_utf8_lossy(&output.stdout).replace('\r', "");
    eprintln!("{said}");
    assert!(
        output.status.success(),
        "`{line}` on {} ended with {}:\n{said}",
        host.name(),
        output.status
    );
    said
}

/// The tour's lines: on which host, and what is typed there.
fn tour() -> Vec<(String, String)> {
    let readme = std::fs::read_to_string(root().join("docs/guides/shared-disk-mysql.md")).unwrap();
    let (_, section) = readme
        .split_once("\n## By hand, without LVM\n")
        .expect("the tour is there");
    let section = section.split("\n## ").next().unwrap_or_default();
    let lines = section
        .lines()
        .filter_map(|line| line.strip_prefix("    ")?.split_once("# "));
    lines
        .filter(|(host, _)| HOSTS.contains(host) || *host == "all")
        .map(|(host, line)| (host.to_owned(), line.trim().to_owned()))
        .collect()
}

/// What a newcomer has in place of the README's own addresses, disk and password.
fn own(line: &str, token: &str) -> String {
    line.replace("10.0.1.", "10.78.1.")
        .replace("10.0.2.", "10.78.2.")
        .replace("/dev/sdb", "/dev/shared")
        .replace("'PASSWORD'", BMC_PASSWORD)
        .replace("TOKEN", token)
        // A busy test machine does not keep its usual speed.
        .replace("drill power-loss", "drill power-loss --budget 600")
}

/// The editor of somebody who writes his own names and addresses into the example.
fn editor(lab: &Lab) -> String {
    let board = |name: &str| lab.host(name).unwrap().bmc_address();
    format!(
        "#!/bin/sh\nexec sed -i -e 's/server1/alpha/g; s/server2/beta/g; s/192[.]0[.]2[.]10/{VIRTUAL_ADDRESS}/g' \
         -e 's/198[.]51[.]100[.]1/{}/; s/198[.]51[.]100[.]2/{}/; s/userid=\"admin\"/userid=\"root\"/' \
         -e 's/\"lanplus\"/\"lan\"/; s,/dev/disk/by-label/db,/dev/shared,' \"$1\"\n",
        board("alpha"),
        board("beta"),
    )
}

fn status(host: &Host) -> Value {
    let output = host.output(["quorate", "--json", "status"]).unwrap();
    serde_json::from_slice(&output.stdout).unwrap_or_default()
}

/// Waits until the status that `host` shows is as wanted.
fn until(host: &Host, what: &str, wanted: impl Fn(&Value) -> bool) -> Value {
    let deadline = Instant::now() + Duration::from_secs(90);
    loop {
        let status = status(host);
        if wanted(&status) {
            return status;
        }
        assert!(Instant::now() < deadline, "waited for {what}: {status:#}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

fn node<'a>(status: &'a Value, name: &str) -> &'a str {
    let nodes = status["nodes"].as_array().map_or(&[][..], Vec::as_slice);
    let found = nodes.iter().find(|node| node["name"] == name);
    found
        .and_then(|node| node["state"].as_str())
        .unwrap_or_default()
}

#[test]
fn a_newcomer_gets_through_by_copying_the_lines() {
    let Some(program) = common::built("debug/quorate") else {
        eprintln!(
            "SKIPPED: a_newcomer_gets_through_by_copying_the_lines: build the program first (cargo build -p quorate)"
        );
        return;
    };
    let [first, next] = ["1.0", NEXT].map(|version| common::package(&program, version));
    let mut options = LabOptions::new("test-readme", &HOSTS);
    options.install = vec![
        ("/root/quorate_1.0_amd64.deb".into(), first),
        ("/root/next.deb".into(), next),
    ];
    let lab = match Lab::up(&options) {
        Err(error) if error.is_about_the_machine() => {
            eprintln!("SKIPPED: a_newcomer_gets_through_by_copying_the_lines: {error}");
            return;
        }
        other => other.expect("the lab comes up"),
    };
    let all = HOSTS.map(|name| lab.host(name).unwrap());
    for host in all {
        host.write("/usr/local/bin/editor", &editor(&lab)).unwrap();
        host.shell("chmod +x /usr/local/bin/editor; wipefs --quiet --all /dev/shared")
            .unwrap();
    }

    let lines = tour();
    assert!(lines.len() > 15, "{lines:?}");
    let mut token = String::new();
    for (name, line) in &lines {
        let line = own(line, &token);
        if line.contains("drill") {
            // What a newcomer installed minutes ago is on his disks; here it is seconds old.
            all.iter()
                .for_each(|host| drop(host.run(["sync"]).unwrap()));
        }
        for host in all
            .into_iter()
            .filter(|host| name == "all" || host.name() == name)
        {
            let said = type_line(host, &line);
            if let Some(line) = said.lines().find(|line| line.starts_with("quorate1-")) {
                token = line.trim().to_owned();
            }
        }
    }
    let said = type_line(all[2], "quorate --json fence check --reset");
    assert_eq!(said.matches("back_after_s").count(), 2, "{said}");
    an_upgrade_moves_nothing(all);
    let active = a_stop_drains(all);
    a_daemon_that_stays_away_is_fenced(active, all);
}

/// Who has the database, and its process.
fn active(all: [&Host; 3]) -> (&Host, String) {
    let host = all
        .into_iter()
        .find(|host| host.has_shared_mounted())
        .expect("somebody has it");
    (host, host.process(DATABASE).expect("it runs"))
}

/// How often the hosts' power was switched through their boards.
fn switched(all: [&Host; 3]) -> usize {
    let log = all.into_iter().flat_map(Host::power_log);
    log.filter(|(_, what)| what.starts_with("set ") && what.contains("(bmc"))
        .count()
}

fn is_whole(status: &Value) -> bool {
    let is_idle = status["running"].as_array().is_none_or(Vec::is_empty);
    is_idle && HOSTS.iter().all(|name| node(status, name) == "online")
}

fn an_upgrade_moves_nothing(all: [&Host; 3]) {
    let watcher = all[2];
    until(watcher, "a whole cluster", is_whole);
    let (before, times) = (active(all), switched(all));
    for host in all {
        let daemon = host
            .run([
                "systemctl",
                "show",
                "--value",
                "--property=MainPID",
                "quorate",
            ])
            .unwrap();
        type_line(host, "apt-get install ./next.deb");
        // On Debian, only root has /usr/sbin in PATH.
        type_line(host, "env PATH=/usr/bin:/bin quorate --version");
        assert!(
            host.run(["dpkg-query", "--show", "quorate"])
                .unwrap()
                .contains(NEXT)
        );
        // The old daemon ends, the new one is started: by systemd, after the installation.
        let deadline = Instant::now() + Duration::from_secs(60);
        loop {
            let now = host
                .run([
                    "systemctl",
                    "show",
                    "--value",
                    "--property=MainPID",
                    "quorate",
                ])
                .unwrap();
            if now.trim() != "0" && now != daemon {
                break;
            }
            assert!(
                Instant::now() < deadline,
                "the new daemon runs on {}",
                host.name()
            );
            std::thread::sleep(Duration::from_millis(50));
        }
        until(host, "the upgraded node and the others", is_whole);
    }
    let after = active(all);
    assert_eq!(
        (before.0.name(), before.1),
        (after.0.name(), after.1),
        "the same process on the same host"
    );
    assert_eq!(switched(all), times, "nobody was fenced");
}

/// Gives the host that has the database afterwards.
fn a_stop_drains(all: [&Host; 3]) -> &Host {
    let ((before, _), times) = (active(all), switched(all));
    before.run(["systemctl", "stop", "quorate"]).unwrap();
    assert!(
        !before.has_shared_mounted(),
        "it was emptied before the daemon ended"
    );
    let watcher = all[2];
    until(watcher, "the database elsewhere", |status| {
        node(status, before.name()) == "OFFLINE"
            && all.iter().any(|host| host.process(DATABASE).is_some())
    });
    before.run(["systemctl", "start", "quorate"]).unwrap();
    until(watcher, "a whole cluster", is_whole);
    assert_eq!(switched(all), times, "nobody was fenced");
    active(all).0
}

fn a_daemon_that_stays_away_is_fenced(victim: &Host, all: [&Host; 3]) {
    let times = switched(all);
    // Until the host boots again nothing starts it.
    victim
        .shell(
            "mkdir -p /run/systemd/system/quorate.service.d
             printf '[Unit]\\nConditionPathExists=/nowhere\\n' >/run/systemd/system/quorate.service.d/away.conf
             systemctl daemon-reload; systemctl kill --kill-whom=main --signal=KILL quorate",
        )
        .unwrap();
    let watcher = all[2];
    until(watcher, "the fencing, and a whole cluster", |status| {
        switched(all) > times && is_whole(status)
    });
    assert_ne!(active(all).0.name(), victim.name());
    let history = watcher.run(["quorate", "history", victim.name()]).unwrap();
    assert!(
        history.contains(&quorate_core::api::reason::LossDetail::Daemon.to_string()),
        "{history}"
    );
}
