//! What a statement in the source's binary log means for the followed databases. This has no I/O.

use quorate_mariadb::statement::{after, tokens, words};

use crate::dump::name_in;

#[derive(Debug, PartialEq, Eq)]
pub enum Meaning {
    Nothing,
    /// It is part of the transaction.
    Savepoint,
    /// It empties this table of this database.
    Truncation([String; 2]),
    /// It may change them in a way that cannot be repeated.
    Unknown,
}

/// `text` has one character for each byte, and `current` is the session's database.
pub fn meaning(text: &str, current: &str, followed: &[String]) -> Meaning {
    let is_followed = |name: &str| followed.iter().any(|it| it.eq_ignore_ascii_case(name));
    let mut all = Vec::from_iter(words(text).take(40));
    if after(text, "SET STATEMENT").is_some() {
        all.drain(..all.iter().position(|it| it == "FOR").map_or(0, |at| at + 1));
    }
    let first = Vec::from_iter(
        all.iter()
            .map(String::as_str)
            .filter(|it| !["OR", "REPLACE"].contains(it)),
    );
    match first[..] {
        ["COMMIT" | "ANALYZE" | "OPTIMIZE" | "FLUSH", ..]
        | ["CREATE" | "DROP", "TEMPORARY", ..] => Meaning::Nothing,
        // The cutover reads the accounts again.
        ["GRANT" | "REVOKE", ..]
        | ["CREATE" | "ALTER" | "DROP" | "RENAME", "USER" | "ROLE", ..]
        | ["SET", "PASSWORD" | "DEFAULT", ..] => Meaning::Nothing,
        ["SAVEPOINT", ..] | ["ROLLBACK", "TO", ..] => Meaning::Savepoint,
        ["TRUNCATE", ..] => {
            let Some((name, rest)) = after(text, "TRUNCATE TABLE")
                .or(after(text, "TRUNCATE"))
                .map(name_in)
            else {
                return Meaning::Unknown;
            };
            let table = match rest.trim_start().strip_prefix('.') {
                Some(rest) => [name, name_in(rest).0],
                None => [current.to_owned(), name],
            };
            if followed.contains(&table[0]) {
                Meaning::Truncation(table)
            } else if is_followed(&table[0]) {
                Meaning::Unknown
            } else {
                Meaning::Nothing
            }
        }
        ["CREATE" | "ALTER" | "DROP" | "RENAME" | "REPAIR", ..]
            if !is_followed(current)
                && !text.contains("``")
                && !tokens(text).any(|it| is_followed(&name_in(it).0)) =>
        {
            Meaning::Nothing
        }
        _ => Meaning::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_statement_is_skipped_only_if_it_cannot_change_the_databases() {
        let of = |text, current| meaning(text, current, &["shop".to_owned()]);
        for text in [
            "DROP TABLE shop.t",
            "RENAME TABLE a TO `shop`.`b`",
            "DROP DATABASE shop",
            "INSERT INTO with_trigger VALUES (1)",
            "REPLACE t SET a = 1",
            "ROLLBACK",
            "XA END 'a'",
        ] {
            assert_eq!(of(text, "other"), Meaning::Unknown, "{text}");
        }
        for text in [
            "DROP TABLE workshop.t",
            "GRANT ALL ON shop.* TO a",
            "TRUNCATE shop",
            "CREATE OR REPLACE USER shop",
            "SET STATEMENT a = 1 FOR ALTER USER shop",
        ] {
            assert_eq!(of(text, "other"), Meaning::Nothing, "{text}");
        }
        assert_eq!(of("ALTER TABLE t ADD a INT", "shop"), Meaning::Unknown);
        for (text, current) in [
            ("truncate t", "shop"),
            ("TRUNCATE TABLE shop.`t`", ""),
            ("TRUNCATE `shop` . t", ""),
        ] {
            assert_eq!(
                of(text, current),
                Meaning::Truncation(["shop".into(), "t".into()])
            );
        }
    }
}
