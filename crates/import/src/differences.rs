//! What the site does differently from the source, although it has the same rows.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use quorate_backup::size;
use quorate_mariadb::statement::{qualified, quoted};
use quorate_mariadb::{Database, SqlError};

use crate::dump::Facts;
use crate::finding::{Finding, Kind};
use crate::{Names, Result, SHORT, check_interrupt, column, is_among};

/// The settings that change what an application's statements do. Not every version has each one.
const SETTINGS: [&str; 15] = [
    "character_set_server",
    "collation_server",
    "default_week_format",
    "div_precision_increment",
    "event_scheduler",
    "explicit_defaults_for_timestamp",
    "group_concat_max_len",
    "innodb_ft_min_token_size",
    "innodb_snapshot_isolation",
    "lc_time_names",
    "lower_case_table_names",
    "max_allowed_packet",
    "sql_mode",
    "time_zone",
    "transaction_isolation",
];
/// The source is searched for large rows for this long.
const SEARCH_MAX: Duration = Duration::from_secs(20);
/// The largest value of `max_allowed_packet`.
const PACKET_BYTES_MAX: u64 = 1 << 30;

type Settings = BTreeMap<String, String>;

fn settings(database: &mut Database) -> Result<Settings> {
    let mut all = database.pairs("SHOW GLOBAL VARIABLES", SHORT)?;
    if let Some(level) = all.get("tx_isolation").cloned() {
        all.insert("transaction_isolation".to_owned(), level);
    }
    if all.get("time_zone").is_some_and(|zone| zone == "SYSTEM") {
        let zone = all.get("system_time_zone").cloned().unwrap_or_default();
        all.insert("time_zone".to_owned(), zone);
    }
    all.entry("time_zone".to_owned()).and_modify(|zone| {
        if zone == "+00:00" {
            "UTC".clone_into(zone);
        }
    });
    Ok(all)
}

fn differing(source: &Settings, site: &Settings) -> Vec<Finding> {
    let finding = |name: &str| {
        let (theirs, ours) = (source.get(name)?, site.get(name)?);
        let (is_harmless, fix) = match name {
            "max_allowed_packet" => (packet_bytes(source) < packet_bytes(site), ""),
            // The site's events are checked by themselves.
            "event_scheduler" => (theirs != "ON", ""),
            "lower_case_table_names" => (
                false,
                "check that the application writes each table's name as it is stored",
            ),
            "time_zone" => (
                false,
                "if the application relies on it, set `default_time_zone` in [mariadb] of the site file",
            ),
            _ => (false, ""),
        };
        let fix = match fix {
            "" => format!(
                "if the application relies on it, set `{name}` in [mariadb] of the site file"
            ),
            fix => fix.to_owned(),
        };
        (theirs != ours && !is_harmless).then(|| {
            Kind::Note.of(
                format!("{name} is {theirs:?} at the source, and {ours:?} in the site"),
                fix,
            )
        })
    };
    SETTINGS.into_iter().filter_map(finding).collect()
}

fn packet_bytes(settings: &Settings) -> u64 {
    let value = settings.get("max_allowed_packet");
    value.and_then(|text| text.parse().ok()).unwrap_or(0)
}

/// The advice for a site whose statements must have room for this many bytes.
pub fn larger_packets(bytes: u64) -> String {
    let wanted = (bytes + (1 << 20))
        .next_power_of_two()
        .min(PACKET_BYTES_MAX);
    format!(
        "set max_allowed_packet = \"{}M\" in [mariadb] of the site file, and run `quorate up`",
        wanted >> 20
    )
}

/// For each table with columns of more than 64 kB: an expression for their size in a dump, which has binary values in hexadecimal.
fn row_sizes(source: &mut Database, names: &Names) -> Result<BTreeMap<[String; 2], String>> {
    let query = format!(
        "SELECT table_schema, table_name, column_name, data_type FROM information_schema.columns \
        WHERE data_type IN ('mediumblob', 'longblob', 'mediumtext', 'longtext', 'json') AND {}",
        is_among("table_schema", names.keys())
    );
    let views = format!(
        "SELECT table_schema, table_name FROM information_schema.tables WHERE table_type = 'VIEW' AND {}",
        is_among("table_schema", names.keys())
    );
    let mut all = BTreeMap::new();
    for [database, table, name, kind] in source.rows(&query, SHORT)? {
        let factor = if kind.ends_with("blob") { 2 } else { 1 };
        *all.entry([database, table]).or_insert("0".to_owned()) +=
            &format!(" + {factor} * IFNULL(LENGTH({}), 0)", quoted(&name));
    }
    for view in source.rows(&views, SHORT)? {
        all.remove(&view);
    }
    Ok(all)
}

/// Rows that do not fit into one of the site's statements.
fn large_rows(
    source: &mut Database,
    names: &Names,
    [theirs, ours]: [&Settings; 2],
    follows: bool,
) -> Result<Vec<Finding>> {
    let (limit, deadline) = (packet_bytes(ours), Instant::now() + SEARCH_MAX);
    let (mut findings, mut uncertain) = (Vec::new(), Vec::new());
    for ([database, table], expression) in row_sizes(source, names)? {
        check_interrupt()?;
        let left_s = deadline.saturating_duration_since(Instant::now()).as_secs();
        // MariaDB reads the first comment, and MySQL the second.
        let query = format!(
            "/*M! SET STATEMENT max_statement_time = {left_s} FOR */ SELECT /*+ MAX_EXECUTION_TIME({left_s}000) */ IFNULL(MAX({expression}), 0) FROM {}",
            qualified(&database, &table)
        );
        let largest = match (left_s > 0).then(|| source.query(&query, SHORT)) {
            None | Some(Err(SqlError::Refused(_))) => None,
            Some(rows) => rows?.concat().concat().parse::<u64>().ok(),
        };
        match largest {
            Some(bytes) if bytes >= limit => findings.push(Kind::Obstacle.of(
                format!(
                    "a row of {database}.{table} needs {} in a dump, and the site accepts statements of {}",
                    size(bytes),
                    size(limit)
                ),
                match bytes < PACKET_BYTES_MAX {
                    true => larger_packets(bytes),
                    false => "no server accepts that, so move the row's largest value separately".to_owned(),
                },
            )),
            Some(_) if !follows => {}
            _ => uncertain.push(format!("{database}.{table}")),
        }
    }
    let possible = 2 * packet_bytes(theirs);
    if possible > limit && limit < PACKET_BYTES_MAX {
        findings.extend(Kind::Note.listing(
            &format!(
                "a row of more than {} can stop the import, and the source accepts such rows in",
                size(limit / 2)
            ),
            &uncertain,
            &format!(
                "if it can have any, {}",
                larger_packets(possible - (1 << 20).min(possible))
            ),
        ));
    }
    Ok(findings)
}

fn has_time_zones(database: &mut Database) -> Result<bool> {
    Ok(!column(database, "SELECT 1 FROM mysql.time_zone_name LIMIT 1")?.is_empty())
}

/// `source` is absent for a dump.
pub fn find(
    site: &mut Database,
    source: Option<&mut Database>,
    facts: &Facts,
    follows: bool,
) -> Result<Vec<Finding>> {
    let (ours, mut findings, mut uses_time_zones) =
        (settings(site)?, Vec::new(), facts.uses_time_zones);
    if let Some(source) = source {
        let theirs = settings(source)?;
        findings.extend(differing(&theirs, &ours));
        findings.extend(large_rows(
            source,
            &facts.databases,
            [&theirs, &ours],
            follows,
        )?);
        uses_time_zones |= has_time_zones(source)?;
    } else if ours
        .get("event_scheduler")
        .is_some_and(|state| state != "ON")
    {
        findings.extend(Kind::Note.listing(
            "the site's event scheduler is off, so these events will not run",
            &Vec::from_iter(facts.events.iter().map(|event| event.join("."))),
            "set event_scheduler = \"ON\" in [mariadb] of the site file",
        ));
    }
    if uses_time_zones && !has_time_zones(site)? {
        findings.push(Kind::Note.of(
            "the source uses time zone tables, and the site's are empty, so CONVERT_TZ with a zone's name gives NULL",
            match ours.get("wsrep_on").is_some_and(|state| state == "ON") {
                true => "set defaults = \"1.2\" in the site file, and run `quorate up`",
                false => "load them: mariadb-tzinfo-to-sql /usr/share/zoneinfo | mariadb mysql",
            },
        ));
    }
    Ok(findings)
}
