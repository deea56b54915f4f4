//! How logged statements and rows are run again. This has no I/O.

use data_encoding::BASE64;
use quorate_mariadb::statement::{after, first_name, words};

/// The error for a statement that the server has logged garbled.
pub const GARBLED: u16 = 1064;
/// That, and the errors for a missing table (two), routine, trigger, sequence and view.
pub const IGNORED_BY_GALERA: [u16; 7] = [GARBLED, 1051, 1146, 1305, 1360, 4091, 4092];
/// What a statement needs beside its events.
const OVERHEAD_BYTES: usize = 100;

/// A statement with the logged one's effect, where that would not have it again.
pub fn substitute(statement: &str, has_failed: bool) -> Option<String> {
    // It has only dropped the table. Here it might succeed, with other settings or more space.
    if has_failed {
        return after(statement, "CREATE OR REPLACE TABLE")
            .map(|it| format!("DROP TABLE IF EXISTS {}", first_name(it)));
    }
    // The server logs this for a temporary table too, but not that table's creation.
    let names = after(statement, "RENAME TABLE").or_else(|| after(statement, "RENAME TABLES"))?;
    after(names, "IF")
        .is_none()
        .then(|| format!("RENAME TABLE IF EXISTS {names}"))
}

/// Whether it is `ALTER PROCEDURE` or `ALTER FUNCTION`. No row depends on one, and a repetition changes nothing.
pub fn alters_routine(statement: &str) -> bool {
    ["ALTER PROCEDURE", "ALTER FUNCTION"]
        .iter()
        .any(|beginning| after(statement, beginning).is_some())
}

/// Whether a statement changes only accounts.
pub fn is_about_accounts(statement: &str) -> bool {
    let mut rest = words(statement).skip_while(|it| {
        [
            "CREATE", "OR", "REPLACE", "ALTER", "DROP", "RENAME", "SET", "DEFAULT",
        ]
        .contains(&it.as_str())
    });
    rest.next()
        .is_some_and(|it| ["GRANT", "REVOKE", "USER", "ROLE", "PASSWORD"].contains(&it.as_str()))
}

/// The statements with which a session applies events. If they do not fit `packet_bytes`, the error is the size that they need.
pub fn applying(events: &[u8], packet_bytes: usize) -> Result<Vec<String>, usize> {
    let text = BASE64.encode(events);
    if text.len() + OVERHEAD_BYTES <= packet_bytes {
        return Ok(vec![format!("BINLOG '{text}'")]);
    }
    // The server accepts an event in two parts, and no more.
    let (first, second) = text.split_at(text.len() / 2);
    if second.len() + OVERHEAD_BYTES > packet_bytes {
        return Err(second.len());
    }
    Ok(vec![
        format!("SET @binlog_fragment_0 = '{first}'"),
        format!("SET @binlog_fragment_1 = '{second}'"),
        "BINLOG @binlog_fragment_0, @binlog_fragment_1".to_owned(),
    ])
}
