//! The restore in place. It undoes acknowledged writes on purpose, so a new judge follows each.

use quorate_e2e::Judge;
use quorate_e2e::galera::{Services, Site};
use quorate_lab::{Lab, Link};

use super::database::{position, restored, sql};
use super::{Scene, until};
use crate::common;

/// It kills its caller when the arguments match a pattern.
const KILLER: &str = r#"#!/bin/bash
[[ "${0##*/} $*" != $STEP ]] || { kill -9 $PPID; exit 1; }
exec "/usr/bin/${0##*/}" "$@""#;
/// Each step with a pattern for [`KILLER`], or with a condition to wait for.
const STEPS: [(&str, &str, &str); 8] = [
    ("building", "mariadb-backup*--prepare*", ""),
    ("stopping the writer", "", "has writer"),
    ("stopping the others", "", "has others"),
    ("stopping this server", "", "has own"),
    ("moving the data aside", "mv*/mysql/ibdata1", ""),
    ("moving the restored data in", "mv*.restore/mysql", ""),
    ("bootstrapping", "", "has own; lacks own"),
    ("the state transfer", "", "has others; lacks others"),
];

fn lab() -> Option<Lab> {
    common::or_skip(Site::restore(
        &Site::hosts("test-restores"),
        &common::program().unwrap(),
        Services::Database,
        1000,
    ))
}

fn scene(lab: &Lab) -> Scene<'_> {
    Scene {
        lab,
        judge: Judge::start(lab, &common::program().unwrap()).unwrap(),
    }
}

#[test]
fn a_restore_that_is_killed_at_any_step_is_finished_by_the_next() {
    let Some(lab) = lab() else {
        return;
    };
    let (host, rows) = (&lab.hosts()[1], "SELECT n FROM demo.t");
    host.write("/root/mv", KILLER).unwrap();
    host.shell("chmod +x /root/mv; ln /root/mv /root/mariadb-backup")
        .unwrap();
    sql(
        host,
        "CREATE TABLE demo.t (n INT PRIMARY KEY); INSERT INTO demo.t VALUES (1)",
    );
    let point = position(host);
    restored(host, &point, rows);
    for (step, pattern, condition) in STEPS {
        sql(
            host,
            "INSERT INTO demo.t VALUES (2); CREATE TABLE demo.later (n INT PRIMARY KEY)",
        );
        let restore = format!("quorate --yes database restore --to {point}");
        let kill = if condition.is_empty() {
            String::new()
        } else {
            format!("{condition}; kill -9 $!")
        };
        host.shell(&format!("rm -rf /var/lib/mysql.before-restore.*
            has() {{ until quorate show | grep -q database-restore-$1; do kill -0 $! || exit 1; done; }}
            lacks() {{ while quorate show | grep -q database-restore-$1; do kill -0 $! || exit 1; done; }}
            STEP='{pattern}' PATH=/root:$PATH {restore} & {kill}
            wait $!; [ $? = 137 ] && {restore}")).expect(step);
        host.shell("quorate database list | tac | sed '/^Timeline/q' | grep 'base backup  '")
            .expect(step);
        scene(&lab).judge.approve(step);
        assert_eq!(
            [sql(host, rows), sql(&lab.hosts()[0], rows)],
            ["1", "1"],
            "{step}"
        );
        host.shell("set -- /var/lib/mysql.before-restore.*; cd $1 && ls ibdata1 mysql demo/later.ibd && ! quorate show | grep database-restore").expect(step);
    }
}

#[test]
fn with_a_remote_an_undo_has_the_last_write() {
    let Some(lab) = lab() else {
        return;
    };
    let (first, store) = (scene(&lab), &lab.hosts()[2]);
    let address = format!("{}:8080", store.address(Link::Service));
    first.workstation().install(store, &["rclone"]).unwrap();
    store
        .shell(&format!(
            "mkdir /srv/remote && systemd-run -q rclone serve webdav --addr {address} /srv/remote"
        ))
        .unwrap();
    first.edit(
        "site.toml",
        "\"/var/backups/quorate\"",
        &format!("'offsite:site'\nrclone = {{ type = 'webdav', url = 'http://{address}' }}"),
    );
    first.up(&["--yes"], 0, "The site is up");
    first.refuses(
        ("site.toml", ":8080", ":8081"),
        &["--yes"],
        3,
        "rclone.conf would not work",
    );
    let host = &lab.hosts()[0];
    until("the remote has a backup", || {
        host.shell("quorate database list --from offsite:site | grep 'base backup  '")
            .is_ok()
    });
    first.wait_for_problem("backup-lost", "jobs");
    first.quorate("database acknowledge");
    let base = host
        .shell("quorate database list | awk '/base backup/ { print $4; exit }'")
        .unwrap();
    host.run([
        "quorate",
        "--yes",
        "database",
        "restore",
        "--to",
        base.trim(),
    ])
    .unwrap();
    drop(first);
    let last = host.shell("mariadb-binlog /var/lib/mysql.before-restore.*/binlog.0????? | grep -ao 'GTID 0-1-[0-9]*' | tail -n 1").unwrap();
    assert_ne!(last[5..].trim(), base.trim());
    restored(host, last[5..].trim(), "DO 1");
}

#[test]
fn latest_includes_what_is_written_during_the_restore() {
    super::on_site(Services::Database, |scene| {
        scene.case("a restore to latest", |scene| {
            let [writer, _] = scene.roles();
            restored(writer, &position(writer), "DO 1");
            writer
                .shell("quorate --yes database restore --to latest")
                .unwrap();
        });
    });
}
