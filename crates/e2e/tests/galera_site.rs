//! `quorate up` builds Galera behind HAProxy on hosts that have only sshd. It then goes through a failover and a restore.

use crate::common;

use std::time::{Duration, Instant};

use quorate_e2e::Fault;
use quorate_e2e::Judge;
use quorate_e2e::galera::{CONTROLLERS, Services, Site};
use quorate_e2e::saved::wait_healthy;
use quorate_lab::run::run;
use quorate_lab::{LAB_ADDRESS, Lab, Link, STRANGER_ADDRESS, VIRTUAL_ADDRESS};
use quorate_testing::skip;
use serde_json::Value;

#[test]
fn up_builds_a_database_site_that_survives_a_host_and_a_dropped_table() {
    let Some(program) = common::program() else {
        return skip("build the program first (cargo build -p quorate)");
    };
    let Some(lab) = common::or_skip(Lab::up(&Site::hosts("test-galera-site"))) else {
        return;
    };
    let site = Site::open(&lab, &program).unwrap();
    site.write(Services::Database, 3000).unwrap();
    site.up().unwrap();
    a_client_connects_with_its_rendered_file(&site);

    site.sql("INSERT INTO rows_written (n) VALUES (7)").unwrap();
    let servers = CONTROLLERS.map(|name| lab.host(name).unwrap());
    for server in servers {
        let query = "SET wsrep_sync_wait = 1; SELECT n FROM demo.rows_written";
        assert_eq!(server.run(["mariadb", "-NBe", query]).unwrap(), "7\n");
    }

    let connects = |from: &str, to: &str| {
        let target = format!("TCP:{to},bind={from}");
        let mut socat = site
            .workstation
            .command(["socat", "-u", "/dev/null", &target]);
        socat.output().unwrap().status.success()
    };
    let database = format!("{VIRTUAL_ADDRESS}:3306");
    let replication = format!("{}:4567", servers[0].address(Link::Service));
    assert!(connects(LAB_ADDRESS, &database) && !connects(STRANGER_ADDRESS, &database));
    assert!(!connects(LAB_ADDRESS, &replication));
    let handshake =
        format!("timeout 20 openssl s_client -quiet -connect {replication} </dev/null 2>&1; true");
    assert!(
        servers[1]
            .shell(&handshake)
            .unwrap()
            .contains("certificate required")
    );

    // The first restore test runs a second mariadbd.
    wait_healthy(&lab).unwrap();
    let processes =
        || servers.map(|host| ["mariadbd", "haproxy"].map(|it| host.process(it).unwrap()));
    let before = processes();
    assert_eq!(site.workstation.changes(&[]).unwrap(), Vec::<Value>::new());
    assert_eq!(processes(), before);
    // A renewal reloads HAProxy, and leaves the database running.
    servers[0].run(["quorate", "renew", "--force"]).unwrap();
    assert_eq!(processes()[0][0], before[0][0]);
    assert_eq!(site.sql("SELECT n FROM rows_written").unwrap(), "7\n");

    let judge = Judge::start(&lab, &program).unwrap();
    survives_the_writers_host(&lab, &site);
    lab.fast_boots();
    wait_healthy(&lab).unwrap();
    judge.approve("the writer's host loses power");
    // A restore discards rows on purpose.
    drop(judge);
    restores_a_dropped_table(&lab, &site);
    crate::served::suite::sample(&lab);
}

fn a_client_connects_with_its_rendered_file(site: &Site<'_>) {
    let statements = "CREATE TABLE texts (t VARCHAR(9) PRIMARY KEY); INSERT INTO texts VALUES ('𝄞'); SELECT t FROM texts";
    let client = [
        "mariadb",
        "--defaults-file=client/demo.cnf",
        "-NBe",
        statements,
        "demo",
    ];
    assert_eq!(run(&mut site.workstation.command(client)).unwrap(), "𝄞\n");
}

fn restores_a_dropped_table(lab: &Lab, site: &Site<'_>) {
    site.sql("DROP TABLE rows_written").unwrap();
    let server = &lab.hosts()[0];
    let deadline = Instant::now() + Duration::from_secs(180);
    let before = loop {
        let list = server
            .shell("quorate --json database list --schema-changes 1h")
            .unwrap();
        let list: Value = serde_json::from_str(&list).unwrap();
        let mut changes = list["schema_changes"].as_array().unwrap().iter();
        if let Some(change) =
            changes.find(|it| it.to_string().contains("DROP TABLE `rows_written`"))
        {
            break change["before"].as_str().unwrap().to_owned();
        }
        assert!(Instant::now() < deadline, "it is not archived: {list}");
        std::thread::sleep(Duration::from_millis(500));
    };
    server
        .run(["quorate", "--yes", "database", "restore", "--to", &before])
        .unwrap();
    wait_healthy(lab).unwrap();
    let rows = "SELECT n FROM demo.rows_written ORDER BY n";
    assert_eq!(site.sql(rows).unwrap(), "7\n8\n");
    for server in &lab.hosts()[..2] {
        assert_eq!(server.run(["mariadb", "-NBe", rows]).unwrap(), "7\n8\n");
    }
}

fn survives_the_writers_host(lab: &Lab, site: &Site<'_>) {
    // The proxy survives, so the first client's session is still connecting to the dead writer when it is shut down.
    let victim = lab
        .hosts()
        .iter()
        .find(|it| !it.has_address(VIRTUAL_ADDRESS))
        .unwrap();
    victim
        .run(["quorate", "galera", "switchover", victim.name()])
        .unwrap();
    let writer = site.sql("SELECT @@hostname").unwrap();
    lab.slow_boots().unwrap();
    Fault::PowerOff
        .inject(lab.host(writer.trim()).unwrap())
        .unwrap();
    let deadline = Instant::now() + Duration::from_secs(180);
    while let Err(error) = site.sql("REPLACE INTO rows_written (n) VALUES (8)") {
        assert!(
            !error.to_string().contains("status: 124"),
            "the client hung"
        );
        assert!(Instant::now() < deadline, "no server takes writes: {error}");
        std::thread::sleep(Duration::from_millis(200));
    }
    assert_ne!(site.sql("SELECT @@hostname").unwrap(), writer);
    let rows = site.sql("SELECT DISTINCT n FROM rows_written ORDER BY n");
    assert_eq!(rows.unwrap(), "7\n8\n");
}
