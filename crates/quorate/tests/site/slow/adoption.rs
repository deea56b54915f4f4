//! `quorate import` and `quorate up --adopt` on the real Pacemaker.

use std::path::Path;

use quorate_lab::demo::{Fencing, Peer, SERVERS, Scenario, configuration};
use quorate_lab::{Workstation, database};

use serde_json::Value;

use super::lab;
use crate::PROGRAM;

#[test]
fn a_running_pacemaker_cluster_is_adopted_without_a_restart() {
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
    let scenario = Scenario::start(&lab, &pacemaker).unwrap();
    scenario.settle().unwrap();
    let processes = || servers.map(|host| host.process("mariadbd mysqld"));
    let (before, rows_before) = (processes(), scenario.acknowledged());
    let active = before.iter().position(Option::is_some).unwrap();

    let workstation = Workstation::open(&lab, Path::new(PROGRAM)).unwrap();
    let import = [
        "import",
        "--from",
        SERVERS[0],
        "--ssh-config",
        Workstation::SSH_CONFIG,
    ];
    assert!(workstation.quorate(&import).status().unwrap().success());
    assert!(
        workstation.changes(&["--yes"]).is_err(),
        "it ran beside Pacemaker"
    );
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
