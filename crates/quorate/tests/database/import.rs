//! Imports into a server without a cluster. The `import-` labels cover sites.

use quorate_e2e::moving::{OldServer, PASSWORD};

use super::{Standalone, Value, server};

const ROWS: &str = "USE shop; SELECT id, name, old, HEX(picture), facts, flags + 0, twice FROM `it``ems é`; SELECT * FROM legacy ORDER BY 1; SELECT * FROM audit; SELECT * FROM orders";
const CONTENTS: &str =
    "SHOW DATABASES; SELECT User, Host FROM mysql.global_priv ORDER BY 1, 2; SHOW TABLES FROM d";

/// It has the settings of a site, and the password of an [`OldServer`].
pub(super) fn site(name: &str) -> Option<Standalone> {
    let site = server(name)?;
    site.sql("SET GLOBAL log_bin_trust_function_creators = 1")
        .unwrap();
    std::fs::write(site.path("password"), format!("\u{feff}{PASSWORD}\r\n")).unwrap();
    Some(site)
}

pub(super) fn pair(name: &str) -> Option<(OldServer, Standalone)> {
    let site = site(name)?;
    Some((OldServer::start(name, None, None).unwrap(), site))
}

#[track_caller]
pub(super) fn run(site: &Standalone, line: &str, expected: &[&str]) -> Value {
    let answer = site.json(&Vec::from_iter(line.split(' '))).unwrap();
    let text = answer.to_string();
    assert!(
        expected.iter().all(|it| text.contains(it)) && !text.contains("ecret"),
        "{line}: {answer:#}"
    );
    answer
}

pub(super) fn as_user(site: &Standalone, user: &str, statement: &str) -> Option<String> {
    site.shell(&format!(
        "mariadb --no-defaults -S run/socket -u {user} -p{user}-secret -NBe '{statement}' shop"
    ))
    .ok()
}

#[test]
fn a_dump_of_all_databases_brings_accounts_and_harms_nothing() {
    let Some((old, site)) = pair("import-dump") else {
        return;
    };
    let dump = format!(
        "mariadb-dump --no-defaults -S {}/socket --all-databases",
        old.directory.display()
    );
    site.shell(&format!("{dump} --routines --events >all.sql; {dump} | zstd >bare.zst; gzip -k all.sql; xz -k all.sql; bzip2 -k all.sql; head -c -9 all.sql.gz >cut.gz; head -n -20 all.sql >cut.sql
        {{ cat all.sql; echo 'USE shop; DELETE FROM d.t;'; }} >other.sql
        {{ cat other.sql; printf 'DELETE FROM legacy WHERE %5000000s;' 0; }} >large.sql")).unwrap();
    let before = site.sql(CONTENTS).unwrap();
    for (options, expected) in [
        ("cut.gz", "unexpected end"),
        ("cut.sql", "truncated"),
        ("bare.zst", "--routines"),
        ("all.sql --database shpo", "no database `shpo`"),
        ("all.sql", "not confirmed"),
        ("all.sql.xz", "not confirmed"),
        ("all.sql.bz2", "not confirmed"),
        ("other.sql --yes", "DELETE command denied"),
        // The plan tries the rows only of a small dump.
        ("large.sql --yes", "nothing was imported"),
    ] {
        run(&site, &format!("import {options}"), &[expected]);
        assert_eq!(site.sql(CONTENTS).unwrap(), before, "{options}");
    }
    run(
        &site,
        "import all.sql.gz --yes",
        &["\"rows\":7", "from MyISAM"],
    );
    assert_eq!(site.sql(ROWS).unwrap(), old.sql(ROWS).unwrap());
    assert_eq!(as_user(&site, "shop", "CALL place(3)").unwrap(), "3\n");
    assert!(as_user(&site, "report", "SELECT n FROM orders, total").is_some());
    assert_eq!(as_user(&site, "report", "SELECT at FROM orders"), None);
    let event = "SELECT status, definer, sql_mode FROM mysql.event";
    assert_eq!(site.sql(event).unwrap(), old.sql(event).unwrap());
}

#[test]
fn a_plan_lists_all_obstacles_and_a_renamed_copy_is_compared() {
    let Some((old, site)) = pair("import-plan") else {
        return;
    };
    old.sql("SET GLOBAL binlog_format = MIXED; CREATE DATABASE d; CREATE USER open; GRANT SELECT ON d.* TO open;
        CREATE TABLE d.pairs (a INT, b INT AUTO_INCREMENT, PRIMARY KEY (a, b)) ENGINE = MyISAM; CREATE DEFINER = gone@x PROCEDURE d.p () DO 1").unwrap();
    let (import, position) = (
        format!("import --from {} --password-file password", old.from),
        "SELECT @@gtid_binlog_pos",
    );
    let before = [site.sql(position).unwrap(), old.sql(position).unwrap()];
    run(
        &site,
        &format!("{import} --follow --plan"),
        &[
            "binlog_format = ROW",
            "not empty in the site: d",
            "open logs in",
            "cannot load d.pairs",
            "missing definer",
            "without a primary key",
        ],
    );
    assert_eq!(site.sql(position).unwrap(), before[0]);
    run(
        &site,
        &format!("{import} --database shop=store --yes"),
        &["\"rows\":7"],
    );
    assert_eq!(site.sql("SELECT * FROM store.total").unwrap(), "2");
    assert_eq!(old.sql(position).unwrap(), before[1]);
}

#[test]
fn a_cutover_takes_every_change_or_leaves_the_source_writable() {
    let Some((old, mut site)) = pair("import-follow") else {
        return;
    };
    let import = format!(
        "import --from {} --password-file password --follow --yes",
        old.from
    );
    let frozen = || {
        old.sql("SELECT @@read_only, Priv LIKE '%\"account_locked\":true%' FROM mysql.global_priv WHERE User = 'shop'").unwrap()
    };
    run(&site, &import, &["\"rows\":7"]);
    old.sql("ALTER TABLE shop.legacy ADD more INT").unwrap();
    run(&site, "cutover --yes", &["cannot be followed: ALTER TABLE"]);
    run(&site, "import --cancel --yes", &["cancelled"]);
    run(&site, &import, &["\"rows\":7"]);
    old.sql("CREATE DATABASE d; CREATE TABLE d.t (n INT); USE shop; BEGIN; INSERT INTO d.t VALUES (1); INSERT INTO orders (n) SELECT seq FROM seq_10_to_30000;
        SET sql_mode = 'ANSI_QUOTES'; SAVEPOINT a; INSERT INTO legacy VALUES ('x', 1); CALL place(5); ROLLBACK TO a; COMMIT; FLUSH LOGS; FLUSH LOGS; DELETE FROM orders WHERE n > 20;
        UPDATE `it``ems é`, d.t SET price = RAND(), n = 2; TRUNCATE legacy; INSERT INTO legacy VALUES ('y', 2);
        CREATE USER late IDENTIFIED BY 'late-secret'; GRANT SELECT ON `sh%`.* TO late").unwrap();

    for (first, expected) in [
        ("USE shop", "could not stop its writes"),
        ("LOCK TABLE shop.legacy WRITE", "writable again"),
    ] {
        let mut holder = std::process::Command::new("mariadb");
        site.spawn(
            "holder",
            holder.current_dir(&old.directory).args([
                "--no-defaults",
                "-Ssocket",
                "-e",
                &format!("{first}; DO SLEEP(600)"),
            ]),
        )
        .unwrap();
        let session =
            || old.sql("SELECT id FROM information_schema.processlist WHERE info LIKE 'DO SLEEP%'");
        site.wait("the session waits", || Ok(!session()?.is_empty()))
            .unwrap();
        run(&site, "cutover --yes", &[expected]);
        assert_eq!(
            (frozen().as_str(), as_user(&site, "shop", "DO 1")),
            ("0\t0", None)
        );
        old.sql(&format!("KILL {}", session().unwrap())).unwrap();
        site.kill("holder");
    }

    run(&site, "cutover --yes", &["pause_s"]);
    assert_eq!(frozen(), "1\t1");
    assert_eq!(site.sql(ROWS).unwrap(), old.sql(ROWS).unwrap());
    assert_eq!(site.sql("SELECT COUNT(*) FROM d.t").unwrap(), "0");
    assert_eq!(
        as_user(&site, "late", "SELECT * FROM total").unwrap(),
        "13\n"
    );
    assert_eq!(
        site.shell("cat data/binlog.0* | grep -ac ecret || true")
            .unwrap(),
        "0\n"
    );
}

#[test]
fn large_rows_are_found_by_the_plan_or_followed() {
    let Some((old, site)) = pair("import-large") else {
        return;
    };
    let import = format!(
        "import --from {} --password-file password --follow",
        old.from
    );
    let store = |kilobytes: u32| {
        old.sql(&format!(
            "REPLACE shop.file VALUES (1, RPAD(UUID(), {kilobytes} << 10, 'x'))"
        ))
        .unwrap()
    };
    site.sql("SET GLOBAL max_allowed_packet = 1 << 20").unwrap();
    old.sql("CREATE TABLE shop.file (n INT PRIMARY KEY, content LONGBLOB); SET GLOBAL sql_mode = '', GLOBAL time_zone = '+02:17';
        INSERT INTO mysql.time_zone_name VALUES ('Here', 1)").unwrap();
    store(600);
    run(
        &site,
        &format!("{import} --plan"),
        &[
            "a row of shop.file needs",
            r#"max_allowed_packet = \"4M"#,
            "sql_mode is",
            "+02:17",
            "CONVERT_TZ",
        ],
    );
    store(500);
    run(
        &site,
        &format!("{import} --yes"),
        &["\"rows\":8", "can stop the import"],
    );
    // The first change fits in two statements, and the second does not.
    store(499);
    store(2000);
    run(
        &site,
        "cutover --yes",
        &["a change of 2.6 MB in one row", "max_allowed_packet"],
    );
    assert_eq!(
        site.sql("SELECT LENGTH(content) >> 10 FROM shop.file")
            .unwrap(),
        "499"
    );
    site.sql("SET GLOBAL max_allowed_packet = 4 << 20").unwrap();
    run(&site, "cutover --yes", &["pause_s"]);
    let sum = "SELECT MD5(content) FROM shop.file";
    assert_eq!(site.sql(sum).unwrap(), old.sql(sum).unwrap());
}

#[test]
fn a_table_is_emptied_in_small_transactions() {
    let Some((old, site)) = pair("import-truncate") else {
        return;
    };
    old.fill(12).unwrap();
    old.sql("UPDATE shop.bulk SET text = '' WHERE id < 9000")
        .unwrap();
    run(
        &site,
        &format!(
            "import --from {} --password-file password --follow --yes",
            old.from
        ),
        &["\"rows\":48007"],
    );
    site.sql("SET GLOBAL max_binlog_cache_size = 2 << 20")
        .unwrap();
    old.sql("USE shop; CALL place(3); TRUNCATE bulk; INSERT INTO bulk VALUES (1, 2, 'new')")
        .unwrap();
    run(&site, "cutover --yes", &["pause_s"]);
    let rows = "SELECT * FROM shop.bulk, shop.total";
    assert_eq!(site.sql(rows).unwrap(), "1\t2\tnew\t3");
}

#[test]
fn a_source_with_an_obsolete_certificate_is_imported_without_tls() {
    let Some(site) = site("import-certificate") else {
        return;
    };
    let Some(old) = OldServer::start_with_old_certificate("certificate").unwrap() else {
        return quorate_testing::skip("it needs an OpenSSL that writes X.509 version 1");
    };
    let import = format!(
        "import --from {} --password-file password --follow --yes",
        old.from
    );
    run(&site, &import, &["X.509 version 1", "--no-tls"]);
    run(&site, &format!("{import} --no-tls"), &["\"rows\":7"]);
    old.sql("CALL shop.place(3)").unwrap();
    run(&site, "cutover --yes", &["pause_s"]);
    assert_eq!(site.sql("SELECT * FROM shop.total").unwrap(), "3");
}
