//! Restores after whatever an administrator has done.

use quorate_e2e::backup::{Administrator, Standalone};
use serde_json::json;

use super::{CHECKSUM, backup, restored, server, write};

/// `QUORATE_SEEDS=FIRST..END` chooses others. They share a server, so each finds the accounts of those before it.
#[test]
fn restores_equal_the_dumps() {
    let Some(mut server) = server("seeds") else {
        return;
    };
    let seeds = std::env::var("QUORATE_SEEDS").unwrap_or_else(|_| "0..3".to_owned());
    let (first, end) = seeds.split_once("..").unwrap();
    server.start_archive().unwrap();
    backup(&server);
    let administrator = Administrator {
        shell: &|script| server.administer(script),
        switchover: None,
    };
    for seed in first.parse().unwrap()..end.parse().unwrap() {
        match administrator.play(seed) {
            Ok(count) => eprintln!("seed {seed}: {count} transactions"),
            Err(error) => panic!(
                "{error}\n{}",
                server.shell("grep -av ^// history.sql").unwrap()
            ),
        }
    }
    let test = server.json(&["verify", "--restore"]).unwrap();
    assert_eq!(test["problems"], json!([]), "{test}");
    let changes = server
        .json(&["list", "--schema-changes", "1h"])
        .unwrap()
        .to_string();
    assert!(
        changes.contains("CREATE") && !changes.contains("secret"),
        "{changes}"
    );
}

fn states(server: &Standalone) -> String {
    let list = server.json(&["list"]).unwrap();
    Vec::from_iter(
        list["tested"]
            .as_array()
            .unwrap()
            .iter()
            .map(|it| it["state"].as_str().unwrap()),
    )
    .join(" ")
}

#[test]
fn the_test_replays_the_logs_before_the_newest_backup_and_a_failure_can_be_skipped() {
    let Some(mut server) = server("proofs") else {
        return;
    };
    server.start_archive().unwrap();
    backup(&server);
    let before = write(&server);
    let broken = server.sql("SET sql_log_bin = 0; CREATE TABLE d.u (n INT); SET sql_log_bin = 1; ALTER TABLE d.u COMMENT 'secret'; SELECT @@last_gtid").unwrap();
    let (point, rows) = (write(&server), server.sql(CHECKSUM).unwrap());
    write(&server);
    backup(&server);
    assert_eq!(states(&server), "untested");
    let problems = || server.json(&["verify", "--restore"]).unwrap()["problems"].to_string();
    let found = problems();
    assert!(
        found.contains(&broken) && !found.contains("secret"),
        "{found}"
    );
    write(&server);
    assert_eq!(states(&server), "replayed failed proven untested");
    assert_eq!(
        server.json(&["list"]).unwrap()["spans"][0]["to_gtid"],
        before
    );
    let refusal = |to: &str| {
        server
            .json(&["restore", "--into", "restored", "--to", to])
            .unwrap()["error"]
            .to_string()
    };
    assert!(refusal(&point).contains(&format!("--skip {broken}")));
    assert_eq!(
        restored(&server, &["--to", &point, "--skip", &broken]),
        rows
    );

    server
        .sql("SET sql_log_bin = 0; CREATE VIEW d.v AS SELECT 1; CREATE USER u; SET sql_log_bin = 1; FLUSH TABLES")
        .unwrap();
    backup(&server);
    let found = problems();
    assert!(
        found.contains("in the view `d`.`v`") && !found.contains(&broken),
        "{found}"
    );

    server
        .sql("SET sql_log_bin = 0; ALTER TABLE d.t ADD amount INT")
        .unwrap();
    assert!(refusal(&write(&server)).contains("its rows have 5 columns"));
}

#[test]
fn a_backup_has_the_servers_limits_and_settings_and_a_restore_needs_no_account() {
    let Some(mut server) = server("limits") else {
        return;
    };
    server.start_archive().unwrap();
    server
        .sql("CREATE TABLE d.parts (n INT) PARTITION BY HASH (n) PARTITIONS 150")
        .unwrap();
    server
        .administer("ulimit -Sn 100; database backup; database verify --restore")
        .unwrap();
    server.start_service("jobs").unwrap();
    server.sql("INSTALL SONAME 'auth_ed25519'").unwrap();
    server
        .wait("the change has its base backup", || {
            Ok(server.json(&["list"])?["bases"][1].is_object())
        })
        .unwrap();
    let rows = server.sql(CHECKSUM).unwrap();
    let point = server.sql("ALTER USER root@localhost IDENTIFIED VIA ed25519 USING PASSWORD('x'); SELECT @@last_gtid").unwrap();
    server
        .wait("it is archived", || {
            Ok(server.json(&["list"])?["spans"][0]["to_gtid"] == point)
        })
        .unwrap();
    assert_eq!(restored(&server, &[]), rows);
}

#[test]
fn the_guides_copy_outlasts_an_emptied_destination() {
    let Some(mut server) = server("copy") else {
        return;
    };
    server.start_archive().unwrap();
    backup(&server);
    write(&server);
    server.kill("archive");
    let guide = include_str!("../../../../docs/reference/backups.md")
        .split_once("## Keeping a copy")
        .unwrap()
        .1;
    let script = Vec::from_iter(
        guide
            .lines()
            .skip_while(|it| !it.starts_with("    "))
            .take_while(|it| !it.is_empty()),
    )
    .join("\n");
    let script = format!(
        "mkdir -p copies; cp key copies; cd copies; quorate() {{ shift; database \"$@\"; }}\n{}",
        script.replace("t1:/var/backups/quorate", "../destination")
    );
    server.administer(&script).unwrap();
    server
        .administer(&format!("rm destination/*; sleep 1; {script}"))
        .unwrap_err();
    assert_eq!(
        restored(&server, &["--from", "copies/latest"]),
        server.sql(CHECKSUM).unwrap()
    );
}

mod slow {
    use quorate_lab::{Lab, LabOptions};

    /// Runs this executable's generator on a lab host, which has that distribution's MariaDB.
    fn play(distribution: &str) {
        let (program, mut options) = (
            env!("CARGO_BIN_EXE_quorate"),
            LabOptions::new("test-seeds", &["n1"]),
        );
        options.distribution = Some(distribution.to_owned());
        options.install = vec![
            (program.into(), program.into()),
            ("/usr/bin/tests".into(), std::env::current_exe().unwrap()),
        ];
        let lab = match Lab::up(&quorate_e2e::saved::with_openstack(&options)) {
            Err(error) if error.is_about_the_machine() => return quorate_testing::skip(error),
            other => other.unwrap(),
        };
        let log = lab.hosts()[0].shell("mariadbd --version; mount -t tmpfs none /var/tmp
            for n in $(seq 0 10 190); do echo $n..$((n + 10)); done | xargs -P4 -I{} env QUORATE_SEEDS={} tests restores_equal_the_dumps --nocapture 2>&1; true").unwrap();
        eprintln!("{log}");
        assert_eq!(
            (
                log.matches(" transactions\n").count(),
                log.matches("1 passed").count()
            ),
            (200, 20)
        );
    }

    #[test]
    fn two_hundred_seeds_on_debian_12() {
        play("debian-12");
    }

    #[test]
    fn two_hundred_seeds_on_debian_13() {
        play("debian-13");
    }
}
