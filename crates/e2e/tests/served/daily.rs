//! An owner's daily work: changing a large table, finding a slow statement, and taking data out of the backups.

use std::collections::BTreeMap;
use std::process::{Child, Stdio};
use std::time::Instant;

use quorate_e2e::Fault;
use quorate_e2e::galera::Services;
use quorate_lab::Host;
use serde_json::Value;

use super::database::{position, restored, sql};
use super::{Scene, on_site, until};

const LEFT_OVER: &str = "SELECT table_name FROM information_schema.tables WHERE table_name LIKE '\\_quorate%'; SELECT trigger_name FROM information_schema.triggers WHERE trigger_schema = 'demo'";

/// Adds rows to the judge's own table, so that its client writes to the table that is changed.
fn fill(writer: &Host, millions: u32) {
    for first in (0..millions * 1_000_000).step_by(100_000) {
        sql(
            writer,
            &format!(
                "USE demo; INSERT IGNORE INTO judge (n) SELECT seq + {first} FROM seq_1_to_100000"
            ),
        );
    }
}

fn alter(host: &Host, clauses: &str) -> Child {
    host.command([
        "quorate",
        "--yes",
        "database",
        "alter",
        &format!("ALTER TABLE demo.judge {clauses}"),
    ])
    .unwrap()
    .stdin(Stdio::null())
    .spawn()
    .unwrap()
}

fn wait_for_copy(host: &Host) {
    until("rows are being copied", || {
        host.run([
            "mariadb",
            "-Ne",
            "SELECT 1 FROM mysql.quorate_alter WHERE stage = 'copying' AND percent > 3",
        ])
        .is_ok_and(|rows| !rows.is_empty())
    });
}

fn assert_definition(scene: &Scene<'_>, text: &str, is_there: bool) {
    for server in scene.servers() {
        let definition = sql(
            server,
            "SET wsrep_sync_wait = 15; SHOW CREATE TABLE demo.judge",
        );
        assert_eq!(
            (definition.contains(text), sql(server, LEFT_OVER)),
            (is_there, String::new()),
            "{definition}"
        );
    }
}

/// A statement's clauses, and a text that the table's definition then has.
type Change = (&'static str, &'static str);
const NEW_INDEX: Change = ("ADD INDEX by_amount (amount)", "by_amount");
const NEW_TYPE: Change = (
    "MODIFY amount BIGINT NOT NULL DEFAULT 300",
    "`amount` bigint",
);

/// The judge prints its client's longest wait.
fn measure(scene: &Scene<'_>, millions: u32, changes: &[Change]) {
    scene.case("the table is filled", |scene| {
        assert!(
            alter(
                scene.roles()[0],
                "ADD amount INT NOT NULL DEFAULT 300, ADD note CHAR(60) NOT NULL DEFAULT 'a note'"
            )
            .wait()
            .unwrap()
            .success()
        );
        fill(scene.roles()[0], millions);
    });
    for (clauses, text) in changes {
        scene.case(&format!("{millions} million rows: {clauses}"), |scene| {
            let began = Instant::now();
            assert!(alter(scene.roles()[0], clauses).wait().unwrap().success());
            eprintln!("it took {:.0?}", began.elapsed());
            assert_definition(scene, text, true);
        });
    }
}

#[test]
fn a_table_of_ten_million_rows_gets_an_index() {
    on_site(Services::Database, |scene| measure(scene, 10, &[NEW_INDEX]));
}

/// On a site of its own, because a host's disk has no room for a second copy.
#[test]
fn a_table_of_ten_million_rows_gets_a_wider_column() {
    on_site(Services::Database, |scene| measure(scene, 10, &[NEW_TYPE]));
}

#[test]
fn a_change_of_a_table_survives_interruptions() {
    on_site(Services::Database, |scene| {
        measure(scene, 1, &[NEW_INDEX, NEW_TYPE]);
        scene.judged("a backup holds its lock", |scene| {
            let [writer, _] = scene.roles();
            let lock = "BACKUP STAGE START; BACKUP STAGE BLOCK_DDL; DO SLEEP(4); BACKUP STAGE END";
            let mut backup = (writer.command(["mariadb", "-e", lock]).unwrap())
                .spawn()
                .unwrap();
            until("the lock is held", || {
                sql(writer, "SHOW PROCESSLIST").contains("DO SLEEP(4)")
            });
            assert!(alter(writer, "ADD waited INT").wait().unwrap().success());
            assert!(backup.wait().unwrap().success());
            assert_definition(scene, "waited", true);
        });
        scene.case("it is cancelled, or does not fit", |scene| {
            let [writer, _] = scene.roles();
            let mut child = alter(writer, "ADD INDEX cancelled (note)");
            wait_for_copy(writer);
            writer
                .run(["quorate", "database", "alter", "--cancel"])
                .unwrap();
            assert!(!child.wait().unwrap().success());
            assert_definition(scene, "cancelled", false);
            for wrong in [
                "MODIFY amount TINYINT NOT NULL DEFAULT 1",
                "ADD INDEX (missing)",
                "ADD UNIQUE (note)",
            ] {
                assert!(!alter(writer, wrong).wait().unwrap().success(), "{wrong}");
            }
            assert_definition(scene, "`amount` bigint", true);
        });
        scene.judged("the writer is lost", |scene| {
            let [writer, other] = scene.roles();
            sql(writer, "USE demo; CREATE TABLE child (n BIGINT UNSIGNED PRIMARY KEY, CONSTRAINT to_judge FOREIGN KEY (n) REFERENCES judge (n) ON DELETE CASCADE); INSERT INTO child VALUES (7)");
            let mut child = alter(writer, "ADD INDEX survived (note)");
            wait_for_copy(writer);
            Fault::PowerOff.inject(writer).unwrap();
            let _ = child.wait();
            other.shell("quorate database alter --follow >&2").unwrap();
            scene.lab.boot().unwrap();
        });
        assert_definition(scene, "survived", true);
        let [writer, other] = scene.roles();
        assert_eq!(
            sql(
                writer,
                "USE demo; DELETE FROM judge WHERE n = 7; SELECT COUNT(*) FROM child; SELECT constraint_name FROM information_schema.referential_constraints WHERE table_name = 'child'"
            ),
            "0\nto_judge"
        );
        let sum = "SELECT COUNT(*), SUM(amount) FROM demo.judge FORCE INDEX (survived) WHERE n <= 1000000";
        assert_eq!(restored(other, &position(writer), sum), "999999\t299999700");
        scene.test_restore().unwrap();
    });
}

#[test]
fn activity_accounts_and_copies() {
    on_site(Services::Database, |scene| {
        scene.case("a lock holder", lock_holder);
        scene.case("accounts, with a secret from a command", accounts);
        scene.case("copies", copies);
    });
}

fn lock_holder(scene: &Scene<'_>) {
    let [writer, _] = scene.roles();
    sql(
        writer,
        "CREATE TABLE demo.orders (id INT PRIMARY KEY, pin INT); INSERT INTO demo.orders VALUES (1, 0), (2, 0)",
    );
    let start = |line: &str| writer.command(["sh", "-c", line]).unwrap().spawn().unwrap();
    let mut holder = start(
        "(echo 'BEGIN; UPDATE demo.orders SET pin = 1;'; until [ -e /root/go ]; do sleep 0.2; done) | mariadb",
    );
    let mut waiter =
        start("sleep 1; mariadb -e 'UPDATE demo.orders SET pin = 471147 WHERE id = 2'");
    until("another host shows who waits for whom", || {
        let servers = scene.list("database activity", "servers");
        let sessions = Vec::from_iter(
            servers
                .iter()
                .flat_map(|server| server["sessions"].as_array().unwrap()),
        );
        let is_blocked = |session: &&Value| {
            sessions
                .iter()
                .any(|other| other["id"] == session["waits_for"][0] && other["statement"] == "")
        };
        sessions.iter().any(is_blocked)
    });
    let text = scene.quorate("database activity");
    eprintln!("{text}");
    assert!(text.matches("SET pin = ? WHERE id = ?").count() == 2 && !text.contains("471147"));
    writer.shell("touch /root/go").unwrap();
    assert!(holder.wait().unwrap().success() && waiter.wait().unwrap().success());
}

fn accounts(scene: &Scene<'_>) {
    let workstation = scene.workstation();
    sql(
        scene.roles()[0],
        "USE demo; CREATE PROCEDURE nothing() DO 1; CREATE TRIGGER noted BEFORE UPDATE ON orders FOR EACH ROW SET @noted = 1",
    );
    scene.edit(
        "site.toml",
        "[services.demo]",
        "[accounts]\nmonitoring = [\"exporter\"]\ndump = [\"dumps\"]\n[services.demo]",
    );
    scene.edit(
        "site.secrets.toml",
        "\"mariadb.root\"",
        "\"mariadb.exporter\" = { command = \"echo from-a-vault\" }\n\"mariadb.root\"",
    );
    scene.up(&["--yes"], 0, "The site is up");
    scene.up(&[], 0, "No changes");
    let script = r#"set -ex; as="--no-defaults --ssl-ca ca.pem -h $address"
        mariadb $as -uexporter -pfrom-a-vault -e 'SHOW ENGINE INNODB STATUS; SHOW MASTER STATUS; SHOW SLAVE STATUS' >/dev/null
        refuses denied mariadb $as -uexporter -pfrom-a-vault -e 'SELECT * FROM demo.orders'
        mariadb-dump $as -udumps -p"$dumps" --single-transaction --routines --events demo >dump.sql
        grep -q 'TRIGGER noted' dump.sql; grep -q 'PROCEDURE `nothing`' dump.sql
        refuses denied mariadb $as -udumps -p"$dumps" -e 'DELETE FROM demo.orders'"#;
    workstation
        .shell(
            script,
            &BTreeMap::from([(
                "dumps".to_owned(),
                workstation.secret("mariadb.dumps").unwrap(),
            )]),
        )
        .unwrap();
}

fn copies(scene: &Scene<'_>) {
    let ([writer, _], staging, workstation) =
        (scene.roles(), scene.tiebreaker(), scene.workstation());
    let point = position(writer);
    sql(writer, "DROP TABLE demo.orders");
    until("the table is back", || {
        writer
            .shell("quorate database restore-table demo.orders >&2")
            .is_ok()
    });
    assert_eq!(
        sql(
            writer,
            "SELECT SUM(pin) FROM demo.orders; SELECT trigger_name FROM information_schema.triggers WHERE trigger_schema = 'demo'"
        ),
        "471147\nnoted"
    );
    writer.shell(&format!("! quorate database restore-table demo.orders && quorate database restore-table demo.orders --as before --to {point} && mariadb -e 'SELECT * FROM demo.`before`'")).unwrap();
    let script = format!("set -ex; mkdir 'for staging'; copy() {{ quorate --site site.toml database copy --to {point} --output 'for staging/a b.sql.gz'; }}
        copy; zgrep -q 471147 'for staging/a b.sql.gz'; refuses exists copy");
    workstation.shell(&script, &BTreeMap::new()).unwrap();
    workstation.install(staging, &["mariadb-server"]).unwrap();
    staging.shell("systemctl disable --now mariadb; mariadb-install-db --no-defaults --user=mysql --datadir=/var/tmp/staging >/dev/null
        systemd-run mariadbd --no-defaults --user=mysql --datadir=/var/tmp/staging --port=13306 --socket=/var/tmp/staging/socket").unwrap();
    let ask =
        |query: &str| staging.run(["mariadb", "-S", "/var/tmp/staging/socket", "-NBe", query]);
    until("the staging server runs", || {
        ask("GRANT ALL ON *.* TO loader IDENTIFIED BY 'a\"b'").is_ok()
    });
    writer.write("/root/password", "a\"b\n").unwrap();
    writer
        .shell(&format!(
            "quorate database copy --onto loader@{}:13306 --password-file /root/password >&2",
            staging.address(quorate_lab::Link::Service)
        ))
        .unwrap();
    assert_eq!(ask("SELECT SUM(pin) FROM demo.orders").unwrap(), "471147\n");
}
