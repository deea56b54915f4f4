//! `quorate up` builds Galera behind HAProxy on hosts that have only sshd and the distribution's packages. It then survives a host.

mod common;

use std::path::Path;
use std::time::{Duration, Instant};

use quorate_e2e::galera::{CONTROLLERS, Site, TIEBREAKER};
use quorate_lab::{LAB_ADDRESS, Lab, LabOptions, Link, VIRTUAL_ADDRESS};
use quorate_testing::skip;
use serde_json::Value;

/// Hosts have this machine's packages, and cannot install others.
const NEEDED: [&str; 6] = [
    "/usr/bin/garbd",
    "/usr/bin/mariabackup",
    "/usr/bin/memcached",
    "/usr/sbin/haproxy",
    "/usr/sbin/rabbitmq-server",
    "/usr/sbin/sshd",
];

#[test]
fn up_builds_galera_that_a_second_run_leaves_alone_and_that_survives_a_host() {
    if let Some(path) = NEEDED.iter().find(|path| !Path::new(path).exists()) {
        return skip(format!("{path} is not installed (cargo xtask install)"));
    }
    let Some(program) = common::program() else {
        return skip("build the program first (cargo build -p quorate)");
    };
    let hosts = [CONTROLLERS[0], CONTROLLERS[1], TIEBREAKER];
    let lab = match Lab::up(&LabOptions::new("test-galera-site", &hosts)) {
        Err(error) if error.is_about_the_machine() => return skip(error),
        other => other.unwrap(),
    };
    let site = Site::write(&lab, &program, 3000).unwrap();
    (site.workstation.edit("site.toml", "firewall = false\n", "")).unwrap();
    site.up().unwrap();

    site.sql("INSERT INTO rows_written (n) VALUES (7)").unwrap();
    let servers = CONTROLLERS.map(|name| lab.host(name).unwrap());
    for server in servers {
        let query = "SET wsrep_sync_wait = 1; SELECT n FROM demo.rows_written";
        assert_eq!(server.run(["mariadb", "-NBe", query]).unwrap(), "7\n");
    }

    // The lab's namespace also has the BMCs' addresses, which are not in `client_networks`.
    let connects = |from: &str, to: &str| {
        let target = format!("TCP:{to},bind={from}");
        let mut socat = site
            .workstation
            .command(["socat", "-u", "/dev/null", &target]);
        socat.output().unwrap().status.success()
    };
    let (database, stranger) = (format!("{VIRTUAL_ADDRESS}:3306"), servers[0].bmc_address());
    let replication = format!("{}:4567", servers[0].address(Link::Service));
    assert!(connects(LAB_ADDRESS, &database) && !connects(&stranger, &database));
    assert!(!connects(LAB_ADDRESS, &replication));
    let handshake =
        format!("timeout 20 openssl s_client -quiet -connect {replication} </dev/null 2>&1; true");
    assert!(
        servers[1]
            .shell(&handshake)
            .unwrap()
            .contains("certificate required")
    );

    let processes =
        || servers.map(|host| ["mariadbd", "haproxy"].map(|it| host.process(it).unwrap()));
    let before = processes();
    assert_eq!(site.workstation.changes(&[]).unwrap(), Vec::<Value>::new());
    assert_eq!(processes(), before);
    // A renewal reloads HAProxy, and leaves the database running.
    servers[0].run(["quorate", "renew", "--force"]).unwrap();
    assert_eq!(processes()[0][0], before[0][0]);
    assert_eq!(site.sql("SELECT n FROM rows_written").unwrap(), "7\n");

    survives_the_writers_host(&lab, &site);
}

fn survives_the_writers_host(lab: &Lab, site: &Site<'_>) {
    let writer = site.sql("SELECT @@hostname").unwrap();
    lab.slow_boots().unwrap();
    lab.host(writer.trim()).unwrap().power_off().unwrap();
    let deadline = Instant::now() + Duration::from_secs(180);
    while let Err(error) = site.sql("REPLACE INTO rows_written (n) VALUES (8)") {
        assert!(Instant::now() < deadline, "no server takes writes: {error}");
        std::thread::sleep(Duration::from_millis(200));
    }
    assert_ne!(site.sql("SELECT @@hostname").unwrap(), writer);
    let rows = site.sql("SELECT DISTINCT n FROM rows_written ORDER BY n");
    assert_eq!(rows.unwrap(), "7\n8\n");
}
