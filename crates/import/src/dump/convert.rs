//! Rewrites definitions that a site could not run or replicate. Strings, quoted names and comments stay as they are.

use quorate_mariadb::statement::{tokens, words};

use super::{Facts, name_in};
use crate::accounts::Identity;
use crate::finding::Kind;
use crate::target::Traits;

const CONVERTIBLE: [&str; 7] = [
    "MYISAM", "ARIA", "MEMORY", "CSV", "ARCHIVE", "ROCKSDB", "TOKUDB",
];

/// What follows the keyword that names the kind of object, such as `TABLE`.
pub fn object(text: &str) -> Option<(String, &str)> {
    let kinds = [
        "TABLE",
        "VIEW",
        "TRIGGER",
        "EVENT",
        "FUNCTION",
        "PROCEDURE",
        "PACKAGE",
        "SEQUENCE",
        "DATABASE",
        "SCHEMA",
        "INTO",
    ];
    let mut end = 0;
    let kind = tokens(text)
        .take(60)
        .inspect(|it| end += it.len())
        .map(str::to_uppercase)
        .find(|it| kinds.contains(&&**it))?;
    Some((kind, &text[end..]))
}

/// MariaDB's equivalent of one of MySQL's collations.
fn collation(name: &str) -> Option<String> {
    Some(match name.strip_prefix("utf8mb4_0900_")? {
        "bin" => "utf8mb4_nopad_bin".to_owned(),
        rest => format!("utf8mb4_uca1400_nopad_{rest}"),
    })
}

pub fn definition(text: &str, database: &str, traits: &Traits, facts: &mut Facts) -> String {
    let (kind, rest) = object(text)
        .filter(|_| words(text).next().is_some_and(|it| it == "CREATE"))
        .unwrap_or_default();
    let name = name_in(rest).0;
    // Older dumps create a table in the place of each view first.
    let (shown, is_placeholder) = (format!("{database}.{name}"), text.starts_with("/*!50001"));
    let mut all = Vec::from_iter(tokens(text).map(str::to_owned));
    let code = Vec::from_iter((0..all.len()).filter(|at| !all[*at].trim().is_empty()));
    let mut is_in_body = false;
    for index in 0..code.len() {
        let at = [0, 1, 2, 3, 4].map(|ahead| code[(index + ahead).min(code.len() - 1)]);
        let upper = at.map(|it| all[it].to_uppercase());
        match (kind.as_str(), upper.each_ref().map(String::as_str)) {
            ("TABLE" | "SEQUENCE", ["ENGINE", "=", engine, ..]) if engine != "INNODB" => {
                let old = std::mem::replace(&mut all[at[2]], "InnoDB".to_owned());
                facts.findings.extend((!is_placeholder).then(|| match CONVERTIBLE.contains(&engine) {
                    true => Kind::Change.of(format!("{shown} is converted from {old} to InnoDB, and must not be written during the copy"), ""),
                    false => Kind::Obstacle.of(format!("{shown} has the engine {old}, which cannot be converted"), "replace the table at the source with one of InnoDB"),
                }));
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
            ("SEQUENCE", ["CACHE", ..]) if traits.is_galera => {
                all[at[1]] = "0".to_owned();
                facts.findings.insert(Kind::Change.of(
                    format!(
                        "the sequence {shown} loses its cache, which Galera does not replicate"
                    ),
                    "",
                ));
            }
            ("EVENT", ["DO", ..]) => is_in_body = true,
            ("EVENT", ["ENABLE", ..]) if !is_in_body => {
                all[at[0]] = "DISABLE".to_owned();
                facts.events.push([database.to_owned(), name.clone()]);
            }
            (_, ["DEFINER", "=", _, "@", _]) => {
                // `up` drops root's other accounts.
                if name_in(&all[at[2]]).0 == "root" && name_in(&all[at[4]]).0 != "localhost" {
                    facts.findings.insert(Kind::Change.of(
                        format!(
                            "the definer root@{} becomes root@localhost",
                            name_in(&all[at[4]]).0
                        ),
                        "",
                    ));
                    all[at[4]] = "`localhost`".to_owned();
                }
                facts.definers.insert(Identity {
                    user: name_in(&all[at[2]]).0,
                    host: name_in(&all[at[4]]).0,
                });
            }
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
