//! What a logged statement or row means for the other site. This has no I/O.

use quorate_backup::binlog::statement::is_about_accounts;
use quorate_mariadb::statement::{after, first_name, tokens, words};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Meaning {
    /// It changes no data, or only what belongs to one site.
    Nothing,
    /// The standby gets the resulting accounts, and not the statement.
    Accounts,
    /// It is part of the transaction.
    Savepoint,
    /// It changes the schema, and commits by itself.
    Definition,
    Unknown,
}

/// Whether a table has the state of one site, such as its role, its timeline or what its probes write.
pub fn is_sites_own([database, table]: &[String; 2]) -> bool {
    database == quorate_probe::ACCOUNT || database == "mysql" && table.starts_with("quorate_")
}

/// The statement without `SET STATEMENT … FOR`.
fn inner(statement: &str) -> &str {
    let Some(mut rest) = after(statement, "SET STATEMENT") else {
        return statement;
    };
    for token in tokens(rest) {
        rest = &rest[token.len()..];
        if token.eq_ignore_ascii_case("FOR") {
            break;
        }
    }
    rest
}

pub fn of(statement: &str) -> Meaning {
    let statement = inner(statement);
    let creates_own = after(statement, "CREATE TABLE IF NOT EXISTS")
        .is_some_and(|rest| first_name(rest).starts_with("mysql.quorate_"));
    // Without its record, a standby would take writes.
    let names_record = tokens(statement)
        .any(|token| ["quorate_pair", "`quorate_pair`", "mysql.quorate_pair"].contains(&token));
    let first = Vec::from_iter(
        words(statement)
            .filter(|word| word != "OR" && word != "REPLACE")
            .take(2),
    );
    match Vec::from_iter(first.iter().map(String::as_str))[..] {
        _ if is_about_accounts(statement) => Meaning::Accounts,
        _ if creates_own || names_record => Meaning::Nothing,
        ["BEGIN" | "COMMIT" | "FLUSH", ..] | ["CREATE" | "DROP", "TEMPORARY"] => Meaning::Nothing,
        ["SAVEPOINT", ..] | ["ROLLBACK", "TO"] => Meaning::Savepoint,
        [
            "CREATE" | "ALTER" | "DROP" | "RENAME" | "TRUNCATE" | "ANALYZE" | "OPTIMIZE" | "REPAIR",
            ..,
        ] => Meaning::Definition,
        _ => Meaning::Unknown,
    }
}

#[test]
fn only_changes_of_the_schema_are_run_as_statements() {
    for (meaning, statements) in [
        (
            Meaning::Definition,
            &[
                "DROP TABLE user",
                "/* x */ truncate t",
                "SET STATEMENT a = 'for' FOR ALTER TABLE t FORCE",
                "CREATE TABLE IF NOT EXISTS _quorate_new_1 (a INT)",
            ][..],
        ),
        (
            Meaning::Accounts,
            &[
                "GRANT ALL ON a.* TO u",
                "SET STATEMENT a = 1 FOR ALTER USER u",
                "CREATE OR REPLACE ROLE r",
            ],
        ),
        (
            Meaning::Nothing,
            &[
                "CREATE TABLE IF NOT EXISTS mysql.quorate_events (a INT)",
                "DROP TABLE IF EXISTS `quorate_pair`",
                "DROP /*!40005 TEMPORARY */ TABLE t",
                "FLUSH TABLES",
            ],
        ),
        (Meaning::Savepoint, &["SAVEPOINT `x`", "ROLLBACK TO `x`"]),
        (
            Meaning::Unknown,
            &[
                "INSERT INTO t VALUES (1)",
                "REPLACE t SET a = 1",
                "SELECT 1 INTO OUTFILE '/tmp/x'",
                "ROLLBACK",
                "XA END 'a'",
            ],
        ),
    ] {
        for statement in statements {
            assert_eq!(of(statement), meaning, "{statement}");
        }
    }
}

#[test]
fn a_probes_row_is_no_write_of_a_client() {
    let is_own = |database: &str, table: &str| is_sites_own(&[database, table].map(str::to_owned));
    assert!(is_own("quorate_probe", "probe") && is_own("mysql", "quorate_pair"));
    assert!(!is_own("shop", "quorate_pair") && !is_own("mysql", "time_zone"));
}
