//! Keeps a change of the server's options from making data unreachable.

use std::collections::BTreeSet;

use super::{is_running, normalized, sql};
use crate::file::setting_text;
use crate::host::cmd;
use crate::steps::{Run, Step, refuse_unless};
use crate::{Error, Result};

/// The options that are fixed when the data is created, with the server's defaults.
const FIXED: [(&str, &str); 8] = [
    ("lower_case_table_names", "0"),
    ("innodb_page_size", "16384"),
    ("innodb_data_file_path", "ibdata1:12M:autoextend"),
    ("innodb_data_home_dir", "NULL"),
    ("innodb_log_group_home_dir", "./"),
    ("innodb_undo_directory", "./"),
    ("aria_block_size", "8192"),
    ("aria_log_dir_path", "/var/lib/mysql/"),
];

/// Where a host keeps the result of [`SURVEY`] while its server restarts.
const BEFORE_RESTART: &str = "/run/quorate-site-tables";
/// The databases, and the tables that are listed but cannot be opened.
const SURVEY: &str = "SELECT 'database', schema_name FROM information_schema.schemata; \
    SELECT 'unreadable', CONCAT(table_schema, '.', table_name) FROM information_schema.tables WHERE table_type = 'BASE TABLE' AND row_format IS NULL";

fn plain_name(option: &str) -> String {
    normalized(option).trim_start_matches("loose_").to_owned()
}

/// A value as the server shows it.
fn shown(value: &str) -> String {
    let kibibytes = value
        .strip_suffix(['k', 'K'])
        .and_then(|number| number.parse::<u64>().ok());
    match value.to_ascii_lowercase().as_str() {
        "on" | "true" => "1".to_owned(),
        "off" | "false" => "0".to_owned(),
        _ => kibibytes.map_or(value.trim_end_matches('/').to_owned(), |number| {
            number.saturating_mul(1024).to_string()
        }),
    }
}

/// Fails if the site file changes such an option, and a running server has another value.
pub fn refuse_fixed_options(run: &Run<'_>, servers: &[&str]) -> Result<()> {
    let changed = BTreeSet::from_iter(
        run.seen
            .changed()
            .filter_map(|key| key.strip_prefix("mariadb.").map(plain_name)),
    );
    for (name, default) in FIXED
        .into_iter()
        .filter(|(name, _)| changed.contains(*name) && !run.is_forced)
    {
        let mut own = run
            .site
            .mariadb
            .iter()
            .filter(|(key, _)| plain_name(key) == name);
        let wanted = own
            .find_map(|(_, value)| setting_text(value))
            .unwrap_or(default.to_owned());
        let mut answers = servers
            .iter()
            .filter_map(|host| sql(run, host, &format!("SELECT @@global.{name}")).ok());
        let help = "take that change back; for another value, set up a new site with it, and move the data with `quorate database import`";
        let present = answers.next().ok_or_else(|| Error::diagnosed(format!("`{name}` is fixed when the data is created, and no server answers to compare it"), help))?;
        let present = present.trim();
        let message = format!(
            "`{name}` is fixed when the data is created: the server has {present}, and with {wanted} it could not open all of its data"
        );
        refuse_unless(shown(present) == shown(&wanted), message, help)?;
    }
    Ok(())
}

fn is_due(run: &Run<'_>, host: &str) -> Result<bool> {
    let changes_options = run.seen.changed().any(|key| key.starts_with("mariadb."));
    Ok(changes_options && !run.is_forced && run.succeeds(host, &is_running())?)
}

/// Before a restart, records what the server can open. One that does not answer has nothing to lose.
pub fn note(run: &Run<'_>, host: &str) -> Result<()> {
    let before = is_due(run, host)?
        .then(|| sql(run, host, SURVEY).ok())
        .flatten();
    run.execute(
        host,
        &cmd!["tee", BEFORE_RESTART]
            .with_input(&before.unwrap_or_default())
            .quietly(),
    )
}

/// Afterwards, fails if the server has lost access to a database or a table.
pub fn compare(run: &Run<'_>, host: &str) -> Result<()> {
    let before = run.sh(host, &cmd!["cat", BEFORE_RESTART])?;
    if before.trim().is_empty() || !is_due(run, host)? {
        return Ok(());
    }
    // A client's schema change can hide a table for a moment.
    let step = Step::new(host, "tables readable")
        .patience_s(10)
        .hint("correct [mariadb] in the site file; --force skips this test");
    run.wait(&step, || {
        let now = sql(run, host, SURVEY)?;
        let mut lost = Vec::from_iter(only_in(&now, &before, "unreadable"));
        for database in only_in(&before, &now, "database") {
            // Otherwise a client has dropped it.
            let directory = format!(
                "{}/{database}",
                sql(run, host, "SELECT @@global.datadir")?.trim()
            );
            lost.extend(
                run.succeeds(host, &cmd!["test", "-d", directory])?
                    .then_some(database),
            );
        }
        lost.truncate(5);
        crate::steps::require(
            lost.is_empty(),
            format!(
                "with the new options, the server cannot open {}",
                lost.join(", ")
            ),
        )
    })
}

/// The names of one kind that only the first result has.
fn only_in<'a>(first: &'a str, second: &'a str, kind: &'a str) -> impl Iterator<Item = &'a str> {
    let known = BTreeSet::from_iter(second.lines());
    let new = first.lines().filter(move |line| !known.contains(line));
    new.filter_map(move |line| line.strip_prefix(kind)?.strip_prefix('\t'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spellings_of_one_value_are_equal() {
        assert_eq!(
            ["16k", "ON", "/data/"].map(shown),
            ["16384", "1", "/data"].map(shown)
        );
        assert_ne!(shown("8K"), shown("16384"));
        assert_eq!(plain_name("loose-Innodb-Page-Size"), "innodb_page_size");
    }

    #[test]
    fn a_table_that_was_unreadable_before_is_not_charged_to_the_change() {
        let (before, now) = (
            "database\tapp\nunreadable\tapp.old\n",
            "unreadable\tapp.old\nunreadable\tapp.new\n",
        );
        assert_eq!(
            Vec::from_iter(only_in(now, before, "unreadable")),
            ["app.new"]
        );
        assert_eq!(Vec::from_iter(only_in(before, now, "database")), ["app"]);
    }
}
