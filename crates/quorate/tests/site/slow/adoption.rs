//! `quorate import` and `quorate up --adopt` on the real Pacemaker.

use std::path::Path;

use quorate_e2e::Scenario;
use quorate_e2e::cluster::Peer;
use quorate_e2e::scenario::mysql::{Fencing, MysqlScenario, SERVERS, configuration};
use quorate_e2e::{Workstation, database};
use quorate_lab::Host;

use serde_json::Value;

use super::lab;
use crate::site::PROGRAM;

#[test]
fn a_running_pacemaker_cluster_is_adopted_without_a_restart_and_survives_failed_attempts() {
    if !Path::new("/usr/sbin/pacemakerd").exists() {
        eprintln!("SKIPPED: the peer is not installed");
        return;
    }
    let Some(lab) = lab("test-adopt", &SERVERS) else {
        return;
    };
    let servers = SERVERS.map(|name| lab.host(name).unwrap());
    database::prepare(&servers).unwrap();
    let text = configuration(&servers, Fencing::FenceIpmilan);
    let pacemaker = Peer::form(&lab, &SERVERS, 5000, &text).unwrap();
    let scenario = MysqlScenario::start(&lab, &pacemaker).unwrap();
    scenario.settle().unwrap();
    let processes = || servers.map(|host| host.process("mariadbd mysqld"));
    let (before, rows_before) = (processes(), scenario.acknowledged());
    let active = before.iter().position(Option::is_some).unwrap();

    let workstation = Workstation::open(&lab, Path::new(PROGRAM)).unwrap();
    assert!(workstation.import(SERVERS[0]).status().unwrap().success());
    assert!(
        workstation.changes(&["--yes"]).is_err(),
        "it ran beside Pacemaker"
    );
    mistakes_are_refused_before_any_change(&workstation, &servers);
    late_failures_put_pacemaker_back(&workstation, &servers, active);
    assert_eq!(processes(), before, "the database was restarted");
    assert!(
        workstation
            .up(&["--adopt", "--yes"])
            .status()
            .unwrap()
            .success()
    );
    assert_eq!(workstation.changes(&[]).unwrap(), Vec::<Value>::new());
    assert_eq!(processes(), before, "the database was restarted");
    let written = scenario.acknowledged() - rows_before;
    eprintln!("{written} rows were written during the adoption");
    assert!(written > 0);

    let standby = format!(
        "quorate standby --yes {} && quorate tool crm_resource --wait",
        SERVERS[active]
    );
    servers[0].shell(&standby).unwrap();
    assert_eq!(
        processes().map(|id| id.is_some()),
        [active == 1, active == 0]
    );
}

/// Runs an adoption that must fail and mention `reason`. Pacemaker must then be in control, and Quorate must be gone.
#[track_caller]
fn fails(workstation: &Workstation, servers: &[&Host], reason: &str) -> String {
    let output = workstation.up(&["--adopt", "--yes"]).output().unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    eprintln!("{text}");
    assert!(!output.status.success() && text.contains(reason));
    for host in servers {
        host.shell(
            "set -ex; for unit in corosync pacemaker; do systemctl is-active $unit; systemctl is-enabled $unit; done
             cibadmin --query >/run/cib.xml; if grep maintenance-mode /run/cib.xml; then exit 1; fi
             if systemctl is-active quorate || systemctl is-enabled quorate; then exit 1; fi
             test ! -e /etc/quorate/node.toml",
        )
        .unwrap();
    }
    text
}

fn mistakes_are_refused_before_any_change(workstation: &Workstation, servers: &[&Host]) {
    let imported = workstation.read("site.crm").unwrap();
    // Only the hosts know these.
    for (statement, reason) in [
        ("primitive x ocf:heartbeat:Absent", "missing-agent"),
        ("primitive x Dummy params stat=1", "unknown-parameter"),
        ("primitive x systemd:ssh", "started-by-init"),
    ] {
        workstation
            .write("site.crm", &format!("{imported}{statement}\n"))
            .unwrap();
        fails(workstation, servers, reason);
    }
    workstation.write("site.crm", &imported).unwrap();
    let crm = |words: &str| {
        servers[0]
            .shell(&format!("crm --force configure {words}"))
            .unwrap()
    };
    crm(&format!(
        "location added-later fs-ip-mysql-g 1: {}",
        SERVERS[1]
    ));
    fails(workstation, servers, "+location added-later");
    crm("delete added-later");
    for host in servers {
        host.shell("test ! -e /usr/sbin/quorate && test -z \"$(ls -d /var/lib/quorate-site /var/lib/quorate-check)\"")
            .unwrap();
    }
}

fn late_failures_put_pacemaker_back(workstation: &Workstation, servers: &[&Host], active: usize) {
    let is_undone = |reason| assert!(fails(workstation, servers, reason).contains("was undone"));

    // The second daemon does not start.
    let drop_in = "/etc/systemd/system/quorate.service.d";
    let script = format!(
        "mkdir -p {drop_in}; printf '[Service]\\nExecStartPre=/bin/false\\n' >{drop_in}/broken.conf"
    );
    servers[1].shell(&script).unwrap();
    is_undone("step `member` failed");
    servers[1]
        .shell(&format!("rm -r {drop_in}; systemctl daemon-reload"))
        .unwrap();

    // Taking over would move the database.
    let imported = workstation.read("site.crm").unwrap();
    let ban = format!(
        "{imported}location away fs-ip-mysql-g -inf: {}\n",
        SERVERS[active]
    );
    workstation.write("site.crm", &ban).unwrap();
    is_undone("would interrupt");
    workstation.write("site.crm", &imported).unwrap();

    // A file cannot be written when Quorate already manages the resources.
    let obstacle = "/var/lib/quorate-site/cluster.crm.new";
    servers[1].shell(&format!("mkdir -p {obstacle}")).unwrap();
    is_undone("cluster.crm.new");
    servers[1].shell(&format!("rmdir {obstacle}")).unwrap();
}
