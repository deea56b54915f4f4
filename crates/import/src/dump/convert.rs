//! Rewrites definitions that a site could not run or replicate. Strings, quoted names and comments stay as they are.

use quorate_mariadb::statement::{tokens, words};

use super::Facts;
use super::head::{Subject, name_in};
use crate::finding::Kind;
use crate::target::Traits;

const CONVERTIBLE: [&str; 8] = [
    "MYISAM", "ARIA", "MEMORY", "HEAP", "CSV", "ARCHIVE", "ROCKSDB", "TOKUDB",
];

/// MariaDB's equivalent of one of MySQL's collations.
fn collation(name: &str) -> Option<String> {
    Some(match name.strip_prefix("utf8mb4_0900_")? {
        "bin" => "utf8mb4_nopad_bin".to_owned(),
        rest => format!("utf8mb4_uca1400_nopad_{rest}"),
    })
}

enum State {
    Enabled,
    Disabled,
}

/// Lets the tokens of `CREATE EVENT` or `ALTER EVENT` leave the event disabled. Returns the state that they gave it, if any.
fn disable_event(tokens: &mut [String], is_new: bool) -> Option<State> {
    let mut has_schedule = false;
    for token in tokens {
        match token.to_uppercase().as_str() {
            "SCHEDULE" => has_schedule = true,
            "DISABLE" => return Some(State::Disabled),
            "ENABLE" => {
                "DISABLE".clone_into(token);
                return Some(State::Enabled);
            }
            // A new event is enabled by default.
            "COMMENT" | "DO" if is_new && has_schedule => {
                token.insert_str(0, "DISABLE ");
                return Some(State::Enabled);
            }
            "DO" => break,
            _ => {}
        }
    }
    None
}

/// `database` is that of the statement's object.
pub fn definition(text: &str, database: &str, traits: &Traits, facts: &mut Facts) -> String {
    let verb = words(text).next().unwrap_or_default();
    let Subject { kind, name, .. } = Subject::of(text)
        .filter(|_| verb == "CREATE" || verb == "ALTER")
        .unwrap_or_default();
    let (shown, event) = (format!("{database}.{name}"), [database.to_owned(), name]);
    // Older dumps create a table in the place of each view first.
    let is_lasting =
        !text.starts_with("/*!50001") && !words(text).take(4).any(|word| word == "TEMPORARY");
    let mut all = Vec::from_iter(tokens(text).map(str::to_owned));
    let code = Vec::from_iter((0..all.len()).filter(|at| !all[*at].trim().is_empty()));
    let (mut kind, mut depth) = (kind.as_str(), 0);
    if kind == "EVENT" {
        match disable_event(&mut all, verb == "CREATE") {
            Some(State::Enabled) => facts.events.insert(event),
            Some(State::Disabled) => facts.events.remove(&event),
            None => false,
        };
    }
    for index in 0..code.len() {
        let at = [0, 1, 2, 3].map(|ahead| code[(index + ahead).min(code.len() - 1)]);
        let upper = at.map(|it| all[it].to_uppercase());
        match (kind, upper.each_ref().map(String::as_str)) {
            (_, ["(", ..]) => depth += 1,
            (_, [")", ..]) => depth -= 1,
            ("TABLE", ["SELECT", ..]) => kind = "",
            ("TABLE" | "SEQUENCE", ["ENGINE", next, ..]) => {
                let place = at[if next == "=" { 2 } else { 1 }];
                let old = name_in(&all[place]).0;
                let is_convertible = CONVERTIBLE.contains(&&*old.to_uppercase());
                // A column can be named `engine`.
                let is_option = match depth {
                    0 => is_convertible || next == "=",
                    _ => is_convertible && all[place] == old,
                };
                if is_option && !old.eq_ignore_ascii_case("InnoDB") {
                    all[place] = "InnoDB".to_owned();
                    let caution = if facts.is_of_server {
                        ", and must not be written during the copy"
                    } else {
                        ""
                    };
                    facts
                        .findings
                        .extend(is_lasting.then(|| match is_convertible {
                            true => Kind::Change.of(
                                format!("{shown} is converted from {old} to InnoDB{caution}"),
                                "",
                            ),
                            false => Kind::Obstacle.of(
                                format!("{shown} has the engine {old}, which cannot be converted"),
                                "replace the table at the source with one of InnoDB",
                            ),
                        }));
                }
            }
            (
                "TABLE",
                ["PAGE_CHECKSUM" | "TRANSACTIONAL", "=", ..]
                | ["ROW_FORMAT", "=", "FIXED" | "PAGE", ..],
            ) => all[at[0]..=at[2]].fill(String::new()),
            ("TABLE", ["DATA" | "INDEX", "DIRECTORY", "=", ..]) => {
                all[at[0]..=at[3]].fill(String::new());
                facts
                    .findings
                    .insert(Kind::Change.of(format!("{shown} moves into the data directory"), ""));
            }
            ("SEQUENCE", ["CACHE", next, ..]) if traits.is_galera => {
                all[at[if next == "=" { 2 } else { 1 }]] = "0".to_owned();
                facts.findings.insert(Kind::Change.of(
                    format!(
                        "the sequence {shown} loses its cache, which Galera does not replicate"
                    ),
                    "",
                ));
            }
            (_, ["CONVERT_TZ", ..]) => facts.uses_time_zones = true,
            _ => {
                if let Some(new) = collation(&all[at[0]]).filter(|_| !traits.has_mysql_collations) {
                    facts.findings.insert(
                        Kind::Change.of(format!("the collation {} becomes {new}", all[at[0]]), ""),
                    );
                    all[at[0]] = new;
                }
            }
        }
    }
    all.concat()
}
