//! `quorate database` and its services against a real MariaDB server. `cargo xtask demo --backup` covers Galera and the cluster.

mod administrator;
mod import;
mod scripts;

use std::path::Path;
use std::time::Duration;

use quorate_e2e::backup::Standalone;
use quorate_testing::skip;
use serde_json::{Value, json};

const CHECKSUM: &str = "SELECT COUNT(*) FROM d.t; CHECKSUM TABLE d.t";

fn server(name: &str) -> Option<Standalone> {
    let missing = Standalone::NEEDED
        .iter()
        .find(|(_, path)| !Path::new(path).exists());
    if let Some((package, _)) = missing {
        skip(format!("{package} is not installed (cargo xtask install)"));
        return None;
    }
    if !rustix::process::geteuid().is_root() {
        skip("it needs root");
        return None;
    }
    let server = Standalone::start(name, Path::new(env!("CARGO_BIN_EXE_quorate"))).unwrap();
    let table =
        "d.t (n INT PRIMARY KEY AUTO_INCREMENT, v LONGBLOB, w TEXT CHARSET utf8mb4, f DOUBLE)";
    server
        .sql(&format!("CREATE DATABASE d; CREATE TABLE {table}"))
        .unwrap();
    Some(server)
}

/// Writes a row, and returns its GTID once it can be restored.
fn write(server: &Standalone) -> String {
    server
        .sql("INSERT INTO d.t (v, w, f) VALUES (x'00ff5c27', 'ü\\n😀', RAND())")
        .unwrap();
    server.wait_restorable().unwrap()
}

fn backup(server: &Standalone) -> Value {
    let base = server.json(&["backup"]).unwrap();
    assert!(base["id"].is_string(), "{base}");
    base
}

fn restored(server: &Standalone, options: &[&str]) -> String {
    let result = server
        .json(&[&["restore", "--into", "restored"], options].concat())
        .unwrap();
    assert!(result["socket"].is_string(), "{result}");
    let checksum = server.sql_at("restored/scratch.sock", CHECKSUM).unwrap();
    server.discard("restored").unwrap();
    checksum
}

/// How many logs have the timeline's first transaction.
fn first_logs(server: &Standalone) -> usize {
    let files = server.files();
    files
        .iter()
        .filter(|it| it.contains("-log-0000000999999999-"))
        .count()
}

/// The shell block under a heading of the manual.
fn block_under(heading: &str) -> String {
    let page = include_str!("../../../docs/reference/backup-format.md");
    let lines = page
        .split_once(heading)
        .unwrap()
        .1
        .lines()
        .skip_while(|it| !it.starts_with("    "));
    Vec::from_iter(lines.take_while(|it| it.is_empty() || it.starts_with("    "))).join("\n")
}

#[test]
fn every_point_is_restored_across_crashes_and_merged_logs() {
    let Some(mut server) = server("points") else {
        return;
    };
    server.start_archive().unwrap();
    backup(&server);
    let (gtid, at_gtid) = (write(&server), server.sql(CHECKSUM).unwrap());
    for _ in 0..6 {
        server
            .sql("INSERT INTO d.t (v) VALUES (REPEAT(UUID(), 90000))")
            .unwrap();
        server.wait_restorable().unwrap();
    }
    server
        .wait("the logs are merged", || Ok(first_logs(&server) == 2))
        .unwrap();
    server.kill("archive");
    server.sql("UPDATE d.t SET f = 1 WHERE n = 1; FLUSH BINARY LOGS; ALTER TABLE d.t ADD x INT; CREATE USER u").unwrap();
    server.kill("server");
    server.start_server().unwrap();
    server.start_service("archive").unwrap();
    server.kill("store");
    server.sql("DELETE FROM d.t WHERE n = 3").unwrap();
    server.start_service("store").unwrap();
    let (before_drop, at_time) = (write(&server), server.sql(CHECKSUM).unwrap());
    let test = server.json(&["verify", "--restore"]).unwrap();
    assert_eq!(
        (&test["problems"], &test["test"]["tables"]),
        (&json!([]), &json!(1)),
        "{test}"
    );
    std::thread::sleep(Duration::from_secs(1));
    let time = server
        .sql("SELECT DATE_FORMAT(UTC_TIMESTAMP(), '%Y-%m-%dT%TZ'); DROP TABLE d.t")
        .unwrap();
    server.wait_restorable().unwrap();

    let changes = server.json(&["list", "--schema-changes", "1h"]).unwrap();
    assert_eq!(
        changes["schema_changes"]
            .as_array()
            .unwrap()
            .last()
            .unwrap()["before"],
        before_drop
    );
    assert_eq!(restored(&server, &["--to", &gtid]), at_gtid);
    assert_eq!(restored(&server, &["--to", &time]), at_time);
    let inputs = format!(
        "backups=$PWD/destination key=$PWD/key target=$PWD/by-hand stop={before_drop} timeline=0001"
    );
    server
        .shell(&format!(
            "{inputs}\n{}",
            block_under("## Restoring without Quorate")
        ))
        .unwrap();
    assert_eq!(
        server.sql_at("by-hand/scratch.sock", CHECKSUM).unwrap(),
        at_time
    );

    server.start_service("jobs").unwrap();
    server
        .wait("the merged logs are removed", || {
            Ok(first_logs(&server) == 1)
        })
        .unwrap();
    assert_eq!(server.json(&["verify"]).unwrap()["problems"], json!([]));
}

#[test]
fn a_long_restore_test_does_not_hold_up_a_base_backup() {
    let Some(mut server) = server("long-test") else {
        return;
    };
    server.start_archive().unwrap();
    backup(&server);
    let lock = std::fs::File::create(server.path("work/restore test.lock")).unwrap();
    lock.lock().unwrap();
    let schedule = "sed -i 's/test_every_s = 0/test_every_s = 4000000000/' backup.toml";
    server.shell(schedule).unwrap();
    server.start_service("jobs").unwrap();
    let is_awaited = "grep -e \"-> FLOCK .*:$(stat -c %i 'work/restore test.lock') \" /proc/locks";
    server
        .wait("the test has begun", || {
            Ok(server.shell(is_awaited).is_ok())
        })
        .unwrap();
    server.sql("INSTALL SONAME 'auth_ed25519'").unwrap();
    server
        .wait("the change has its base backup", || {
            Ok(server.json(&["list"])?["bases"][1].is_object())
        })
        .unwrap();
    drop(lock);
    server
        .wait("the test has passed", || {
            Ok(server.json(&["list"])?["last_test"].is_object())
        })
        .unwrap();
}

/// With a search of the table for each row, the replay would take an hour.
#[test]
fn changes_to_many_rows_of_a_table_without_a_key_are_replayed() {
    let Some(mut server) = server("keyless") else {
        return;
    };
    server.start_archive().unwrap();
    backup(&server);
    server
        .sql(
            "USE d; CREATE TABLE log (n INT, note TEXT, place POINT, half INT AS (n DIV 2));
            INSERT INTO log (n, note) SELECT seq % 150000, MD5(seq % 150000) FROM seq_1_to_200000;
            UPDATE log SET note = NULL WHERE n % 3 = 0; ALTER TABLE log MODIFY n LONGTEXT, ADD level INT, ADD INDEX (level);
            DELETE FROM log WHERE n % 2 = 0",
        )
        .unwrap();
    write(&server);
    // The restore test compares definitions too.
    let test = server.json(&["verify", "--restore"]).unwrap();
    assert_eq!(test["test"]["tables"], 2, "{test}");
}

#[test]
fn a_damaged_copy_or_a_wrong_key_is_refused_and_leaves_nothing() {
    let Some(mut server) = server("damage") else {
        return;
    };
    server.start_archive().unwrap();
    let first = backup(&server);
    backup(&server);
    (0..3).for_each(|_| drop(write(&server)));
    server
        .wait("the head has the last log", || {
            let head = server.shell("age -d -i key destination/0001-head.json.age")?;
            Ok(head.contains("\"last\": 1000000003"))
        })
        .unwrap();
    server.kill("archive");
    let files = server.files();
    let all = |part: &str| Vec::from_iter(files.iter().filter(|it| it.contains(part)));
    let ([old_data, data], [_, _, log, last_log]) = (&all(".xb.")[..], &all("-log-")[..]) else {
        panic!("{files:?}");
    };
    let alter = |name: &str| {
        format!(
            "printf altered | dd of={name} bs=1 seek=$(($(stat -c %s {name}) - 40)) conv=notrunc"
        )
    };
    let copy = ["--from", "copy", "--key-file", "copy/key"];
    let damage = |script: &str| {
        server
            .shell(&format!(
                "rm -rf copy; cp -r destination copy; cp key copy; cd copy; {script}"
            ))
            .unwrap()
    };
    for (script, code, named) in [
        (alter(data), "invalid-file", data.as_str()),
        (alter(log), "invalid-file", log),
        (format!("truncate -s -1 {log}"), "invalid-file", log),
        (
            format!("truncate -s 0 {last_log}"),
            "invalid-file",
            last_log,
        ),
        (format!("cp {log} {last_log}"), "invalid-file", last_log),
        (format!("rm {log}"), "invalid-file", "is missing"),
        (format!("rm {last_log}"), "invalid-file", "is missing"),
        (
            format!("rm {last_log} 0001-head*"),
            "invalid-file",
            "0001-head",
        ),
        (
            format!("rm {old_data}; truncate -s -1 {data}"),
            "invalid-file",
            data,
        ),
        (
            format!("rm {old_data}; age -d -i key {data} | age -e -i key >x; mv x {data}"),
            "invalid-file",
            data,
        ),
        (
            "rm key; age-keygen -o key".into(),
            "credentials",
            "does not decrypt",
        ),
        ("echo secret >key".into(), "credentials", "valid age key"),
        (
            "echo quorate-backup 2 >FORMAT".into(),
            "program-failed",
            "format",
        ),
    ] {
        damage(&script);
        let error = server
            .json(&[&["restore", "--into", "restored"], &copy[..]].concat())
            .unwrap();
        let reason = error["error"]["reason"].to_string();
        assert!(
            error["error"]["code"] == code && reason.contains(named),
            "{script}: {error}"
        );
        assert!(!server.path("restored").exists(), "{script}");
        let verified = server.json(&[&["verify"], &copy[..]].concat()).unwrap();
        assert!(verified.to_string().contains(named), "{script}: {verified}");
    }
    // After a rotation, and from an older base backup.
    damage(&format!("{}; age-keygen | cat - ../key >key", alter(data)));
    let options = [&copy[..], &["--base", first["id"].as_str().unwrap()]].concat();
    assert_eq!(restored(&server, &options), server.sql(CHECKSUM).unwrap());
    let occupied = server.json(&["restore", "--into", "copy"]).unwrap();
    assert!(occupied["error"].is_object() && server.path("copy/key").exists());
}

#[test]
fn a_gap_and_a_failed_test_are_each_ended_by_a_new_base_backup() {
    let Some(mut server) = server("gap") else {
        return;
    };
    server.start_archive().unwrap();
    let bases = |server: &Standalone| {
        server.json(&["list"]).unwrap()["bases"]
            .as_array()
            .unwrap()
            .len()
    };

    // A write to a MyISAM table holds the backup up after it has copied InnoDB's tables.
    let mut lock = std::process::Command::new("mariadb");
    lock.args([
        "--no-defaults",
        "-e",
        "CREATE TABLE d.m (n INT) ENGINE = MyISAM; INSERT INTO d.m VALUES (SLEEP(600))",
        "-S",
    ]);
    server
        .spawn("lock", lock.arg(server.path("run/socket")))
        .unwrap();
    server
        .wait("the lock is held", || {
            Ok(server.sql("SHOW PROCESSLIST")?.contains("User sleep"))
        })
        .unwrap();
    let mut interrupted = server.database(&["backup"]);
    server.spawn("backup", &mut interrupted).unwrap();
    server
        .wait("the backup waits", || {
            Ok(server
                .sql("SHOW PROCESSLIST")?
                .contains("Waiting for backup lock"))
        })
        .unwrap();
    server.kill("server");
    server
        .wait("the backup has failed", || {
            Ok(server.shell("flock -n work/backup.lock true").is_ok())
        })
        .unwrap();
    assert!(!server.files().iter().any(|it| it.contains("-base-")));
    server.start_server().unwrap();

    server.start_service("jobs").unwrap();
    let (gtid, before_gap) = (write(&server), server.sql(CHECKSUM).unwrap());
    server.kill("archive");
    server.sql("DELETE FROM d.t; FLUSH BINARY LOGS").unwrap();
    server
        .wait("the log is purged", || {
            server.sql("PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY")?;
            Ok(server.sql("SHOW BINARY LOGS")?.lines().count() == 1)
        })
        .unwrap();
    server.start_service("archive").unwrap();
    write(&server);
    let list = server.json(&["list"]).unwrap();
    assert_eq!(
        (&list["spans"][0]["to_gtid"], &list["ended"][0]["timeline"]),
        (&json!(gtid), &json!(1)),
        "{list}"
    );
    assert_eq!(restored(&server, &["--to", &gtid]), before_gap);

    let count = bases(&server);
    server
        .sql("SET sql_log_bin = 0; UPDATE d.t SET w = NULL")
        .unwrap();
    let failed = server.json(&["verify", "--restore"]).unwrap();
    assert!(
        failed["error"]["reason"].to_string().contains("`d`.`t`"),
        "{failed}"
    );
    server
        .wait("there is a new base backup", || Ok(bases(&server) > count))
        .unwrap();
    assert!(server.json(&["verify", "--restore"]).unwrap()["test"].is_object());
}

mod slow {
    use super::*;

    #[test]
    fn backups_of_version_1_0_are_restored_tested_and_continued() {
        let released = quorate_e2e::releases::Release::THIRD.program(env!("CARGO_TARGET_TMPDIR"));
        let Some((released, mut server)) = released.zip(server("released")) else {
            return;
        };
        server.use_program(&released);
        server.start_archive().unwrap();
        backup(&server);
        assert!(server.json(&["verify", "--restore"]).unwrap()["test"].is_object());
        server
            .sql("CREATE TABLE d.old (n INT); DROP TABLE d.old, d.mistyped")
            .unwrap_err();
        write(&server);
        let refusal = server.json(&["restore", "--into", "restored"]).unwrap();
        assert!(refusal.to_string().contains("do not apply"), "{refusal}");
        server.kill("archive");

        server.use_program(Path::new(env!("CARGO_BIN_EXE_quorate")));
        assert_eq!(restored(&server, &[]), server.sql(CHECKSUM).unwrap());
        server.start_service("archive").unwrap();
        write(&server);
        backup(&server);
        assert_eq!(
            server.json(&["verify", "--restore"]).unwrap()["problems"],
            json!([])
        );
        assert_eq!(server.json(&["list"]).unwrap()["ended"], json!([]));
        server.use_program(&released);
        assert_eq!(restored(&server, &[]), server.sql(CHECKSUM).unwrap());
    }

    /// `rclone serve s3` needs version 1.65, which is newer than Debian 12's. The client is the installed one.
    #[test]
    fn backups_go_to_s3_through_rclone_and_survive_its_outage() {
        let Some(s3) = Some(std::env::var_os("QUORATE_S3_RCLONE").map_or_else(
            || quorate_testing::cargo::target().join("rclone/bin/rclone"),
            Into::into,
        ))
        .filter(|it| it.exists() && Path::new("/usr/bin/rclone").exists()) else {
            return skip(
                "it needs the package rclone, and the path of rclone 1.65 or later in QUORATE_S3_RCLONE",
            );
        };
        let Some(mut server) = server("s3") else {
            return;
        };
        let address = std::net::TcpListener::bind("127.0.0.1:0")
            .unwrap()
            .local_addr()
            .unwrap();
        let remote = format!(
            "[s3]\ntype = s3\nprovider = Other\nendpoint = http://{address}\naccess_key_id = test-access\nsecret_access_key = test-secret\n"
        );
        std::fs::write(server.path("rclone.conf"), remote).unwrap();
        std::fs::create_dir_all(server.path("s3/bucket")).unwrap();
        server
            .set_destination(
                "kind = 'rclone'\nremote = 's3:bucket/site'\nconfig_file = 'rclone.conf'",
            )
            .unwrap();
        let mut serve = std::process::Command::new(s3);
        serve
            .args([
                "serve",
                "s3",
                "--auth-key=test-access,test-secret",
                &format!("--addr={address}"),
            ])
            .arg(server.path("s3"));
        server.spawn("s3", &mut serve).unwrap();
        server.start_archive().unwrap();
        server
            .sql("INSERT INTO d.t (v) SELECT RANDOM_BYTES(1000) FROM d.seq_1_to_12000")
            .unwrap();
        backup(&server);
        write(&server);
        server.kill("s3");
        server.sql("DELETE FROM d.t WHERE n < 9").unwrap();
        server
            .wait("the outage is logged", || {
                Ok(server.shell("grep Cannot archive.log").is_ok())
            })
            .unwrap();
        server.spawn("s3", &mut serve).unwrap();
        write(&server);
        assert_eq!(restored(&server, &[]), server.sql(CHECKSUM).unwrap());

        server.shell("echo left | env -u AWS_CA_BUNDLE rclone --config rclone.conf rcat s3:bucket/site/partial-20000101T000000.000Z-0").unwrap();
        server.start_service("jobs").unwrap();
        server
            .wait("the leftover is removed", || {
                Ok(!server.shell("ls s3/bucket/site")?.contains("partial-2000"))
            })
            .unwrap();
        assert_eq!(server.json(&["verify"]).unwrap()["problems"], json!([]));
    }
}
