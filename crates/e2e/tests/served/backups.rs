//! A site's backups when their files, logs or destination are taken away.

use quorate_e2e::Fault;
use quorate_e2e::galera::Services;
use quorate_lab::Host;

use super::database::{position, restored, sql};
use super::{Scene, invocation, on_site, until};

const JOBS: &str = "quorate-backup-jobs";

#[test]
fn losses_are_avoided_or_remembered() {
    on_site(Services::Database, |scene| {
        scene.case("another site uses the destination", other_owner);
        scene.case("logs are purged before they are archived", purged);
        scene.case("a backup with a long lock", long_lock);
        scene.case("a restore test is interrupted", interrupted_test);
        scene.case("the destination is emptied", emptied);
    });
}

fn host_of<'s>(scene: &'s Scene<'_>, unit: &str) -> &'s Host {
    scene
        .servers()
        .into_iter()
        .find(|it| it.run(["systemctl", "is-active", unit]).is_ok())
        .unwrap()
}

fn acknowledge(scene: &Scene<'_>, expected: &str) {
    scene.wait_for_problem("backup-lost", JOBS);
    let text = scene.quorate("database acknowledge");
    assert!(text.contains(expected), "{text}");
}

fn other_owner(scene: &Scene<'_>) {
    let [host, _] = scene.servers();
    for (command, refusal) in [
        (
            "restore --to latest --new-site /root/files",
            "a running site still writes",
        ),
        ("run archive", "another cluster"),
        ("run jobs", "another cluster"),
    ] {
        let text = host
            .shell(&format!(
                "timeout 6 quorate --socket /none database {command} 2>&1; true"
            ))
            .unwrap();
        assert!(text.contains(refusal), "{text}");
    }
    host.shell(r#"echo '{"token": "other"}' | age -e -i /etc/quorate/backup/key >/root/owner"#)
        .unwrap();
    std::fs::copy(
        host.path("/root/owner").unwrap(),
        scene
            .tiebreaker()
            .path("/var/backups/quorate/owner.json.age")
            .unwrap(),
    )
    .unwrap();
    scene.wait_for_problem("backup-archive-behind", "archive");
    host.shell("! quorate database backup && quorate --yes database claim && ! quorate database list | grep ended").unwrap();
}

fn purged(scene: &Scene<'_>) {
    let [writer, other] = scene.roles();
    let purge = |hosts: &[&Host]| {
        scene
            .tiebreaker()
            .shell("systemctl stop quorate-backup-store")
            .unwrap();
        sql(
            writer,
            "CREATE OR REPLACE TABLE demo.meanwhile (n INT PRIMARY KEY); INSERT INTO demo.meanwhile VALUES (1)",
        );
        let point = position(writer);
        for host in hosts {
            sql(
                host,
                "SET wsrep_sync_wait = 1; SELECT * FROM demo.meanwhile; FLUSH LOCAL BINARY LOGS",
            );
            until("the logs are purged", || {
                sql(
                    host,
                    "PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY; SHOW BINARY LOGS",
                )
                .lines()
                .count()
                    == 1
            });
        }
        scene
            .tiebreaker()
            .shell("systemctl start quorate-backup-store")
            .unwrap();
        point
    };
    let point = purge(&[host_of(scene, "quorate-backup-archive")]);
    assert_eq!(restored(other, &point, "SELECT n FROM demo.meanwhile"), "1");
    scene.judge.approve("on one server");
    purge(&[writer, other]);
    acknowledge(scene, "never archived");
}

/// The tool waits for a file, and holds the lock of a backup's end for ten seconds of that time.
fn long_lock(scene: &Scene<'_>) {
    let host = host_of(scene, JOBS);
    host.write("/usr/local/bin/mariadb-backup", r#"#!/bin/sh
        case "$*" in *--backup*)
            mariadb -e 'BACKUP STAGE START; BACKUP STAGE BLOCK_COMMIT; DO SLEEP(10)'; touch /root/waits
            until [ -e /root/go ]; do sleep 1; done
        esac
        exec /usr/bin/mariadb-backup "$@""#).unwrap();
    host.shell("chmod +x /usr/local/bin/mariadb-backup")
        .unwrap();
    let before = invocation(host, JOBS);
    sql(host, "SET GLOBAL div_precision_increment = 5");
    until("the lock has ended", || {
        host.shell("test -e /root/waits").is_ok()
    });
    scene.switch_over();
    assert_eq!(invocation(host, JOBS), before);
    Fault::Kill(format!("{JOBS}.service")).inject(host).unwrap();
    until("the interruption is reported", || {
        scene.quorate("status").contains("it was interrupted")
    });
    host.shell("touch /root/go; rm /usr/local/bin/mariadb-backup")
        .unwrap();
}

/// Without the record of the last test, another one is due. It waits for a file before it prepares the data.
fn interrupted_test(scene: &Scene<'_>) {
    let tool = r#"#!/bin/sh
        case "$*" in *--prepare*)
            touch /tmp/prepares
            until [ -e /tmp/go ]; do sleep 1; done
        esac
        exec /usr/bin/mariadb-backup "$@""#;
    for host in scene.servers() {
        host.write("/usr/local/bin/mariadb-backup", tool).unwrap();
        host.shell("chmod +x /usr/local/bin/mariadb-backup")
            .unwrap();
    }
    let store = scene.tiebreaker();
    store
        .shell("rm /var/backups/quorate/jobs.json.age")
        .unwrap();
    let wait_for_test = || {
        until("a restore test runs", || {
            let has_begun = |host: &&Host| host.shell("rm /tmp/prepares").is_ok();
            scene.servers().iter().any(has_begun)
        });
    };
    wait_for_test();
    scene.quorate(&format!("--yes restart {JOBS}"));
    wait_for_test();
    let status = scene.quorate("status");
    assert!(!status.contains("the restore test failed"), "{status}");
    for host in scene.servers() {
        host.shell("touch /tmp/go; rm /usr/local/bin/mariadb-backup")
            .unwrap();
    }
    until("a restore is proven", || {
        let list = scene.servers()[0].run(["quorate", "database", "list"]);
        list.is_ok_and(|it| it.contains("Last proven"))
    });
}

fn emptied(scene: &Scene<'_>) {
    let (store, [host, _]) = (scene.tiebreaker(), scene.servers());
    let point = position(host);
    restored(host, &point, "DO 1");
    store.shell("cp -a /var/backups/quorate /root/copy; mount -t tmpfs -o mode=700 none /var/backups/quorate").unwrap();
    scene.wait_for_problem("backup-lost", JOBS);
    scene.switch_over();
    restored(host, "latest", "DO 1");
    until("the loss is the only problem", || {
        scene.list("status", "blocked").len() == 1
    });
    acknowledge(scene, "has lost files");
    store
        .shell("cp -an /root/copy/. /var/backups/quorate/")
        .unwrap();
    restored(host, &point, "DO 1");
}
