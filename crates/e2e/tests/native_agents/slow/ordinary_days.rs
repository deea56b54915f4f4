//! Backups, reloads, migrations and operators' hands: nothing is killed, and `status` tells the truth.

use std::process::{Child, Stdio};

use quorate_e2e::Fault;
use quorate_lab::VIRTUAL_ADDRESS;

use super::*;

const ROOT: [&str; 3] = ["mariadb", "--user=root", "--password=root"];
const INSERT: &str = "INSERT INTO demo.rows_written (n) VALUES (UUID_SHORT())";

fn form_with_short_timeouts(lab: &Lab) -> Quorate<'_> {
    form_with(
        lab,
        "[galera]\ncommit_timeout_s = 6\nflow_control_timeout_s = 6\n",
    )
}

/// A client that runs in the background.
fn session(host: &Host, login: &[&str], statements: &str) -> Child {
    let mut command = host.command([login, &["-e", statements]].concat()).unwrap();
    command.stdout(Stdio::null()).stderr(Stdio::null());
    command.spawn().unwrap()
}

fn through_proxy(host: &Host, statements: &str) -> Child {
    let login = [
        "mariadb",
        "--ssl-ca=/etc/ssl/quorate/ca.pem",
        "-udemo",
        "-pdemo",
        "-h",
        VIRTUAL_ADDRESS,
        "demo",
    ];
    session(host, &login, statements)
}

/// Waits until the server shows a session with this statement, and returns its number.
fn running(host: &Host, statement: &str) -> String {
    let query =
        format!("SELECT id FROM information_schema.processlist WHERE info LIKE '{statement}%'");
    until(host, statement, |_| !sql(host, &query).is_empty());
    sql(host, &query)
}

fn has_problem(code: &str) -> impl Fn(&Value) -> bool {
    move |report| {
        let mut problems = report["blocked"].as_array().into_iter().flatten();
        problems.any(|it| it["code"] == code)
    }
}

fn is_well(report: &Value) -> bool {
    is_whole(report) && report["blocked"] == serde_json::json!([])
}

/// The writer and the other server, once all is well.
fn roles(lab: &Lab) -> (&Host, &Host) {
    let [first, second, _] = lab.hosts() else {
        unreachable!()
    };
    match until(first, "a cluster without problems", is_well)["writer"] == first.name() {
        true => (first, second),
        false => (second, first),
    }
}

fn processes(lab: &Lab) -> Vec<Option<String>> {
    (lab.hosts().iter().map(|it| it.process("mariadbd"))).collect()
}

fn history_has(host: &Host, code: &str) -> bool {
    (host
        .run(["quorate", "--json", "history", "-n", "1000"])
        .unwrap())
    .contains(code)
}

/// The message with which a switchover is refused.
fn refusal(host: &Host) -> String {
    let switchover = ["quorate", "galera", "switchover", "--wait", "0"];
    let output = host.output(switchover).unwrap();
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn the_writer_moves_when_it_must_and_no_server_is_killed() {
    let Some(lab) = lab("test-writer") else {
        return;
    };
    let _cluster = form_with_short_timeouts(&lab);
    let judge = judge(&lab);

    let (writer, other) = roles(&lab);
    let before = processes(&lab);
    until(writer, "the route", |_| {
        through_proxy(other, INSERT).wait().unwrap().success()
    });

    // The session belongs to HAProxy's former process.
    let mut pooled = through_proxy(other, "DO SLEEP(600)");
    running(writer, "DO SLEEP(600)");
    for host in [writer, other] {
        let worker =
            || host.shell("echo 'show info' | socat - /run/haproxy-admin.sock | grep ^Pid:");
        let former = worker().unwrap();
        host.run(["systemctl", "reload", "haproxy"]).unwrap();
        until(host, "the reload", |_| {
            worker().is_ok_and(|it| it != former)
        });
    }
    writer.run(["quorate", "galera", "switchover"]).unwrap();
    let remote = "SELECT COUNT(*) FROM information_schema.processlist WHERE user = 'demo'";
    until(writer, "the end of the session", |_| {
        sql(writer, remote) == "0"
    });
    assert!(!pooled.wait().unwrap().success());

    let (writer, other) = roles(&lab);
    let mut backup = session(writer, &ROOT, "FLUSH TABLES WITH READ LOCK; DO SLEEP(600)");
    let id = running(writer, "DO SLEEP(600)");
    assert!(refusal(other).contains(&format!("session {id} ")));
    until(other, "the takeover", |it| it["writer"] == other.name());
    until(other, "the lock", has_problem("galera-global-lock"));
    assert!(through_proxy(other, INSERT).wait().unwrap().success());
    assert_eq!(backup.try_wait().unwrap(), None);
    sql(writer, &format!("KILL {id}"));
    backup.wait().unwrap();
    until(writer, "read_only", |_| {
        sql(writer, "SELECT @@read_only") == "1"
    });
    assert!(history_has(other, "galera-writer-given-up"));

    let (writer, other) = roles(&lab);
    writer.run(["quorate", "galera", "switchover"]).unwrap();
    sql(other, "SET GLOBAL wsrep_reject_queries = ALL");
    until(writer, "the takeover", |it| it["writer"] == writer.name());
    until(writer, "the setting", has_problem("galera-refusing"));
    sql(other, "SET GLOBAL wsrep_reject_queries = NONE");

    // The spare connection for administrators is taken too.
    let (writer, other) = roles(&lab);
    sql(writer, "SET GLOBAL max_connections = 10");
    let held = Vec::from_iter((0..12).map(|_| session(writer, &ROOT, "DO SLEEP(25)")));
    until(other, "the limit", has_problem("galera-connections-full"));
    held.into_iter().for_each(|mut it| drop(it.wait()));
    sql(writer, "SET GLOBAL max_connections = 100");
    assert_eq!(roles(&lab).0.name(), writer.name());
    assert_eq!(processes(&lab), before);
    judge.approve(lab.name());
}

#[test]
fn a_migration_is_left_alone_and_a_lock_on_the_standby_is_not() {
    let Some(lab) = lab("test-standby") else {
        return;
    };
    let _cluster = form_with_short_timeouts(&lab);
    let judge = judge(&lab);

    let (writer, other) = roles(&lab);
    let before = processes(&lab);

    // The generated column makes the copy slow, without a large table.
    sql(
        writer,
        "CREATE TABLE demo.big (n INT PRIMARY KEY); INSERT INTO demo.big SELECT seq FROM demo.seq_1_to_40000",
    );
    let mut migration = session(
        writer,
        &ROOT,
        "ALTER TABLE demo.big ADD h CHAR(128) AS (SHA2(REPEAT(n, 20000), 512)) STORED, ALGORITHM=COPY",
    );
    running(writer, "ALTER TABLE");
    assert!(refusal(other).contains("ALTER TABLE demo.big"));
    let mut waiting = through_proxy(other, INSERT);
    until(other, "the migration", has_problem("galera-schema-change"));
    assert!(migration.wait().unwrap().success() && waiting.wait().unwrap().success());
    assert_eq!(roles(&lab).0.name(), writer.name());

    let mut dump = session(
        other,
        &ROOT,
        "LOCK TABLES demo.rows_written READ LOCAL; DO SLEEP(600)",
    );
    let id = running(other, "DO SLEEP(600)");
    let mut writes = through_proxy(other, &format!("{INSERT};").repeat(100));
    let report = until(writer, "the blocked applier", has_problem("galera-stalled"));
    until(writer, "the culprit's name", |it| {
        it.to_string().contains(&format!("session {id} "))
    });
    assert_eq!(report["writer"], writer.name());
    assert!(writes.wait().unwrap().success() && !dump.wait().unwrap().success());
    assert!(history_has(writer, "galera-sessions-closed"));

    sql(other, "SET GLOBAL read_only = OFF");
    until(other, "read_only", |_| {
        sql(other, "SELECT @@read_only") == "1" && history_has(writer, "galera-made-read-only")
    });
    assert_eq!(roles(&lab).0.name(), writer.name());
    assert_eq!(processes(&lab), before);

    // The applier waits for the lock, and a shutdown would wait for the applier.
    let mut dump = session(
        other,
        &ROOT,
        "LOCK TABLES demo.rows_written READ; DO SLEEP(600)",
    );
    running(other, "DO SLEEP(600)");
    sql(writer, INSERT);
    writer.run(["quorate", "standby", other.name()]).unwrap();
    dump.wait().unwrap();
    until(writer, "the stop", |_| other.process("mariadbd").is_none());
    assert!(!(other.run(["cat", "/var/lib/mysql/grastate.dat"]).unwrap()).contains(" -1\n"));
    writer.run(["quorate", "online", other.name()]).unwrap();
    judge.approve(lab.name());
}

#[test]
fn a_server_is_left_to_its_operator_and_keeps_its_rows() {
    let Some(lab) = lab("test-by-hand") else {
        return;
    };
    let _cluster = form(&lab);
    let judge = judge(&lab);

    let (writer, other) = roles(&lab);
    let quorate = |words: &str| writer.shell(&format!("quorate --yes {words}")).unwrap();

    quorate(&format!("maintenance on {}", other.name()));
    sql(other, "SHUTDOWN");
    until(writer, "the stop", |_| other.process("mariadbd").is_none());
    other.run(["systemctl", "start", "mariadb"]).unwrap();
    until(writer, "the server", has_problem("galera-unsupervised"));
    assert_eq!(log_lines(writer, "Set evs.evict="), 0);
    quorate(&format!("maintenance off {}", other.name()));
    roles(&lab);

    // Only the writer has these rows. Its file is first empty, and then as Galera leaves it during a schema change.
    let zero = "echo 'uuid: 00000000-0000-0000-0000-000000000000'";
    for (rows, damage) in [("1", "true"), ("2", zero)] {
        quorate(&format!("standby {}", other.name()));
        until(writer, "the standby", |_| {
            other.process("mariadbd").is_none()
        });
        until(writer, "the lack", has_problem("galera-server-missing"));
        assert_eq!(
            writer.output(["quorate", "status"]).unwrap().status.code(),
            Some(6)
        );
        sql(writer, INSERT);
        quorate("maintenance on");
        quorate(&format!("online {}", other.name()));
        Fault::Kill("mariadbd".into()).inject(writer).unwrap();
        until(writer, "the exit", |_| writer.process("mariadbd").is_none());
        (writer.shell(&format!("{damage} >/var/lib/mysql/grastate.dat"))).unwrap();
        quorate("maintenance off");
        if damage == zero {
            let offered = format!("galera bootstrap {} --accept-loss", writer.name());
            until(writer, "the offer", |it| it.to_string().contains(&offered));
            quorate(&offered);
        }
        assert_eq!(roles(&lab).0.name(), writer.name());
        assert_eq!(sql(other, "SELECT COUNT(*) FROM demo.rows_written"), rows);
    }
    assert!(history_has(writer, "galera-data-replaced"));
    judge.approve(lab.name());
}

/// The archiver relies on this to tell such a statement from a lost log.
#[test]
fn galera_counts_a_schema_change_that_it_does_not_log() {
    let Some(lab) = lab("test-numbers") else {
        return;
    };
    let (writer, other) = roles(&lab);
    let numbers = |expression: &str| {
        [writer, other].map(|host| {
            let query =
                format!("SET wsrep_sync_wait = 1; SELECT {expression} FROM mysql.db LIMIT 1");
            let list = sql(host, &query);
            let replicated = list.split(',').find_map(|it| it.strip_prefix("0-1-"));
            replicated.unwrap().parse::<u64>().unwrap()
        })
    };
    let (logged, used) = ("@@gtid_binlog_pos", "WSREP_LAST_SEEN_GTID()");
    let [last, _] = numbers(logged);
    assert_eq!(numbers(used), [last; 2]);
    sql(
        writer,
        "CREATE TABLE IF NOT EXISTS demo.rows_written (n INT PRIMARY KEY)",
    );
    assert_eq!((numbers(logged), numbers(used)), ([last; 2], [last + 1; 2]));
    sql(writer, INSERT);
    assert_eq!(numbers(logged), [last + 2; 2]);
}
