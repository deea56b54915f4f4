//! What a standby applies, and what it reports.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_e2e::galera::pair::{self, Side, WEST_FILE};
use quorate_e2e::{Fault, Workstation};
use quorate_lab::Lab;
use serde_json::{Value, json};

use super::{
    administer, compare, copies, on_pair, operate, paired, sql, switch, until, wait_for_problem,
    writer,
};

#[test]
fn the_standby_applies_everything_once_through_failovers_and_breaks() {
    on_pair(|lab, workstation| {
        let [east, west] = paired(lab);
        assert!(workstation.changes(&[]).unwrap().is_empty());
        operate(writer(east), "quorate status", 0, "Its standby is west");
        operate(writer(west), "quorate status", 0, "CLOSED TO WRITES");
        let as_client =
            "mariadb --ssl-ca /etc/ssl/quorate/ca.pem -h 10.78.12.100 -udemo -pdemo demo -e";
        operate(
            &west.0[0],
            &format!("{as_client} 'SELECT COUNT(*) FROM rows_written; DELETE FROM rows_written'"),
            1,
            "--read-only",
        );
        operate(
            writer(west),
            "quorate --yes database restore --to latest",
            1,
            "is closed to writes",
        );

        schema_changes_are_applied_once(lab, east, west);
        many_small_changes_stay_small_in_the_standbys_log(lab, east, west);
        a_savepoint_in_other_quotes_is_applied(lab, east);
        a_large_transaction_reaches_the_standbys_backups(lab, east, west);
        events_run_only_on_the_primary(lab, east, west);
        a_long_break_is_made_up_from_the_archive(lab, east, west);
        a_change_that_galera_does_not_replicate_arrives(lab, east, west);
        assert_eq!(copies(west), 0);
        a_difference_is_found_and_a_new_copy_ends_it(east, west);
        assert_eq!(copies(west), 1);
        operate(
            writer(west),
            "quorate database verify --restore",
            0,
            "equal the live ones",
        );
        a_switch_is_forced_from_the_workstation(lab, workstation);
    });
}

fn schema_changes_are_applied_once(lab: &Lab, east: Side<'_>, west: Side<'_>) {
    // The two tables have one definition, so only their rows show whether a swap was repeated or left out.
    sql(
        writer(east),
        "USE demo; CREATE TABLE one (n INT PRIMARY KEY); CREATE TABLE two LIKE one; INSERT INTO one VALUES (0)",
    );
    let swap = |round: u32| {
        format!(
            "RENAME TABLE one TO three, two TO one, three TO two; INSERT INTO one VALUES ({round});"
        )
    };
    let mut rounds = 1..;
    let mut swap_during = |fault: &dyn Fn()| {
        let (host, swaps) = (
            writer(east),
            String::from_iter(rounds.by_ref().take(300).map(swap)),
        );
        std::thread::scope(|scope| {
            scope.spawn(|| sql(host, &format!("USE demo; {swaps}")));
            std::thread::sleep(Duration::from_secs(1));
            fault();
        });
        compare(paired(lab)[1]);
    };
    swap_during(&|| {
        let kill =
            "for round in 1 2 3 4 5; do systemctl kill -s KILL quorate-watch; sleep 2.1; done";
        writer(west).shell(kill).unwrap();
    });
    swap_during(&|| {
        let host = writer(west);
        Fault::PullCord.inject(host).unwrap();
        until("the standby has another writer", || {
            writer(west).name() != host.name()
        });
        host.plug_cord().unwrap();
    });
    for (seed, side) in [(100, east), (101, west), (102, east)] {
        administer(writer(east), seed);
        side.0[2].run(["quorate", "galera", "switchover"]).unwrap();
        compare(paired(lab)[1]);
    }
}

fn many_small_changes_stay_small_in_the_standbys_log(lab: &Lab, east: Side<'_>, west: Side<'_>) {
    let written = |side| {
        let status = sql(
            writer(side),
            "SHOW GLOBAL STATUS LIKE 'Binlog_bytes_written'",
        );
        status.split_once('\t').unwrap().1.parse::<u64>().unwrap()
    };
    let before = [east, west].map(written);
    sql(
        writer(east),
        &format!(
            "USE demo; CREATE TABLE small (n SERIAL PRIMARY KEY); BEGIN; {} COMMIT",
            "INSERT INTO small () VALUES ();".repeat(1000)
        ),
    );
    compare(paired(lab)[1]);
    let (sent, applied) = (written(east) - before[0], written(west) - before[1]);
    assert!(applied < 10 * sent, "{applied} bytes for {sent}");
}

fn a_savepoint_in_other_quotes_is_applied(lab: &Lab, east: Side<'_>) {
    let insert = "INSERT INTO saved () VALUES ()";
    sql(
        writer(east),
        &format!(
            "USE demo; CREATE TABLE saved (n SERIAL); SET sql_mode = ANSI; BEGIN; {insert}; SAVEPOINT x; {insert}; COMMIT"
        ),
    );
    compare(paired(lab)[1]);
}

/// The standby replicates it in parts.
fn a_large_transaction_reaches_the_standbys_backups(lab: &Lab, east: Side<'_>, west: Side<'_>) {
    sql(
        writer(east),
        "USE demo; CREATE TABLE large (n SERIAL, text TEXT); INSERT INTO large (text) SELECT REPEAT(seq, 200) FROM seq_10000_to_30000",
    );
    compare(paired(lab)[1]);
    for host in &west.0[..2] {
        operate(
            host,
            "quorate database verify --restore",
            0,
            "equal the live ones",
        );
    }
    sql(writer(east), "DROP TABLE demo.large");
}

fn a_switch_is_forced_from_the_workstation(lab: &Lab, workstation: &Workstation) {
    let ask = |file: &str, words: &str| {
        let line = format!("quorate --site {file} $access --json --yes database {words}; true");
        let printed = workstation.shell(&line, &BTreeMap::new()).unwrap();
        serde_json::from_str::<Value>(&printed).expect(&printed)
    };
    let [east, west] = paired(lab);
    assert_eq!(
        ask(WEST_FILE, "promote --rehearse")["rehearsal"]["problems"],
        json!([])
    );
    sql(writer(west), "CREATE USER stray");
    assert_eq!(
        ask(WEST_FILE, "compare")["differences"],
        json!(["the account `stray`@`%`"])
    );
    wait_for_problem(east, "standby-differs");
    assert_eq!(ask("site.toml", "switch --force")["primary"], "west");
    // The difference is reported until the next comparison. The standby has the new primary's accounts by then.
    until("the first site is the standby", || east.role() == "standby");
    compare(east);
    assert_eq!(paired(lab)[0].0[0].name(), west.0[0].name());
    for (side, line) in [
        (west, "quorate_site_is_primary 1"),
        (east, "quorate_site_is_primary 0"),
    ] {
        let metrics = side.0[2].run(["quorate", "metrics"]).unwrap();
        assert!(
            metrics.contains(line) && metrics.contains("\nquorate_standby_lag_seconds "),
            "{metrics}"
        );
    }
    let page = r"timeout 5 quorate web & sleep 2; exec 3<>/dev/tcp/127.0.0.1/5408
        printf 'GET /events HTTP/1.1\r\nHost: 127.0.0.1:5408\r\n\r\n' >&3; grep -om1 'Clients can only read here' <&3";
    operate(&east.0[2], page, 0, "only read here");
}

fn a_change_that_galera_does_not_replicate_arrives(lab: &Lab, east: Side<'_>, west: Side<'_>) {
    sql(
        writer(east),
        "USE demo; CREATE PROCEDURE altered() DO 1; ALTER PROCEDURE altered COMMENT 'later'; CREATE TABLE next (n SERIAL)",
    );
    let comment = "SELECT comment FROM mysql.proc WHERE name = 'altered'";
    until("each server of both sites has the change", || {
        let mut servers = east.0[..2].iter().chain(&west.0[..2]);
        servers.all(|host| {
            host.run(["mariadb", "-NBe", comment])
                .is_ok_and(|text| text.trim() == "later")
        })
    });
    compare(paired(lab)[1]);
}

fn events_run_only_on_the_primary(lab: &Lab, east: Side<'_>, west: Side<'_>) {
    for host in [&east.0[..2], &west.0[..2]].concat() {
        sql(&host, "SET GLOBAL event_scheduler = ON");
    }
    sql(
        writer(east),
        "USE demo; CREATE TABLE runs (n SERIAL PRIMARY KEY, node TEXT); CREATE EVENT tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO runs (node) VALUES (@@wsrep_node_name)",
    );
    for (primary, standby) in [(east, west), (west, east)] {
        let (name, host) = (writer(primary).name(), writer(standby));
        until("the standby has the primary's runs, and no others", || {
            host.run([
                "mariadb",
                "-NBe",
                "SELECT node FROM demo.runs ORDER BY n DESC LIMIT 4",
            ])
            .is_ok_and(|rows| rows.trim() == [name; 4].join("\n"))
        });
        compare(standby);
        switch(primary);
        paired(lab);
    }
    sql(writer(east), "DROP EVENT demo.tick");
}

fn a_long_break_is_made_up_from_the_archive(lab: &Lab, east: Side<'_>, west: Side<'_>) {
    lab.zones()[1].isolate().unwrap();
    administer(writer(east), 103);
    wait_for_problem(west, "other-site-unreachable");
    for host in &east.0[..2] {
        sql(host, "SET wsrep_on = 0; FLUSH LOCAL BINARY LOGS");
    }
    sql(
        writer(east),
        "INSERT INTO demo.rows_written (n) VALUES (1); DO SLEEP(3)",
    );
    for host in &east.0[..2] {
        sql(
            host,
            "SET GLOBAL slave_connections_needed_for_purge = 0; PURGE BINARY LOGS BEFORE NOW()",
        );
        assert_eq!(sql(host, "SHOW BINARY LOGS").lines().count(), 1);
    }
    lab.zones()[1].reconnect().unwrap();
    compare(paired(lab)[1]);
}

fn a_difference_is_found_and_a_new_copy_ends_it(east: Side<'_>, west: Side<'_>) {
    // Nothing can keep root from writing.
    sql(
        writer(west),
        "INSERT INTO demo.rows_written (n) VALUES (2); CREATE USER stray",
    );
    operate(
        writer(west),
        "quorate database compare",
        6,
        "the rows of `demo`.`rows_written`\n  the account `stray`@`%`",
    );
    wait_for_problem(east, "standby-differs");
    operate(
        writer(east),
        "quorate --yes database switch",
        1,
        "add --force",
    );
    sql(writer(east), "INSERT INTO demo.rows_written (n) VALUES (2)");
    wait_for_problem(east, "standby-stopped");
    operate(
        writer(west),
        "quorate --yes database reseed",
        0,
        "has a new copy",
    );
    compare(west);
}

#[test]
fn a_delay_keeps_a_mistake_from_the_standby() {
    on_pair(|lab, workstation| {
        workstation.edit(WEST_FILE, "# delay =", "delay =").unwrap();
        pair::up_west(workstation, "debian-13").unwrap();
        let [east, west] = paired(lab);
        let count = |side| sql(writer(side), "SELECT COUNT(*) FROM demo.rows_written");
        sql(
            writer(east),
            "INSERT INTO demo.rows_written (n) VALUES (1); DO SLEEP(15)",
        );
        let report = &east.status()["second_site"];
        assert!(
            report["lag_ms"].as_u64() > report["loss_ms"].as_u64(),
            "{report}"
        );
        operate(writer(east), "quorate status", 0, "(delay 1 h)");
        assert_eq!(count(west), "0");
        // A planned switch applies all that the delay holds back.
        switch(east);
        assert_eq!(count(west), "1");
        paired(lab);
        switch(west);
        paired(lab);

        sql(writer(east), "DROP TABLE demo.rows_written; DO SLEEP(3)");
        operate(
            writer(west),
            "quorate --yes database promote --as-is",
            0,
            "west is the primary now",
        );
        wait_for_problem(east, "transactions-saved");
        operate(
            writer(east),
            "cat /var/lib/quorate-backup/unreplicated-*; rm /var/lib/quorate-backup/unreplicated-*",
            0,
            "DROP TABLE `demo`.`rows_written`",
        );
        compare(paired(lab)[1]);
        assert_eq!([east, west].map(count), ["1", "1"]);
    });
}
