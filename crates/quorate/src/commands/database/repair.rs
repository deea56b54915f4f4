//! `quorate database repair`: converts what Galera does not replicate, and gives all servers this one's data.

use std::path::Path;
use std::time::Duration;

use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::switchover::{self, cluster_of, refused};
use quorate_galera::Phase;
use quorate_galera::contents::{self, Contents, some_of};
use quorate_mariadb::engines::{self, Table};
use quorate_mariadb::inventory::Inventory;
use quorate_mariadb::{Database, SqlError};
use quorate_probe::settings::{self, Settings};
use quorate_status::backup::{ARCHIVE_RESOURCE, JOBS_RESOURCE};
use quorate_status::galera::roster::Roster;
use quorate_status::sections::RECOPY;

use super::cluster::Daemon;
use super::holds::Holds;
use super::{failed, read_config, restore};
use crate::cli::ticker::Ticker;

const LIMIT: Duration = Duration::from_secs(86_400);

fn of_sql(error: SqlError) -> Error {
    failed(error.into())
}

pub fn run(config: &Path, context: &Context) -> Result {
    let daemon = Daemon::new(context);
    let (state, local) = daemon.state()?;
    let own = quorate_backup::config::read::<Settings>(settings::FILE.as_ref())
        .ok()
        .and_then(|it| it.database);
    let Some((roster, own)) = own.and_then(|it| Some((Roster::named(&state, &it.resource)?, it)))
    else {
        return Err(Error::new(
            ErrorCode::Refused,
            "this host is not a Galera server of a site",
            "run this as root on the server whose data is right",
        ));
    };
    let (cluster, node) = (cluster_of(&roster, &state, &local), &local.name);
    if !cluster.has_quorum
        || !switchover::server(&cluster, node)?.is_serving()
        || !switchover::server(&cluster, node)?.health.is_readable()
        || cluster.servers.iter().any(|it| !it.is_managed)
    {
        return Err(refused(format!(
            "a repair needs quorum, a synced server with intact files on {node}, and no maintenance"
        )));
    }
    let mut database = Database::own(&own.socket).map_err(of_sql)?;
    let inventory = Inventory::read(&mut database).map_err(of_sql)?;
    if let Some(tables) = some_of(&inventory.unreadable) {
        return Err(Error::new(
            ErrorCode::GaleraState,
            format!("{node} cannot open {tables}, so the other servers would lose them too"),
            "run this on a server that can open them; if none can, drop them and restore them from a backup",
        ));
    }
    let tables = Vec::from_iter(
        inventory
            .unreplicated(&mut database)
            .map_err(of_sql)?
            .into_iter()
            .map(|it| &it.name),
    );
    let all_contents = roster.contents(&state, &cluster);
    let holds = Holds {
        context,
        prefix: "database-repair",
        galera: Some(roster.clone()),
    };
    let is_only_engines = cluster.writer.as_ref() == Some(node)
        && !holds.is_held("others")?
        && contents::agree(&all_contents);
    if is_only_engines && let Some(tables) = copyable(&mut database, &tables).map_err(of_sql)? {
        return convert_by_copying(context, &own.socket, node, &tables, &all_contents);
    }
    let others = Vec::from_iter(
        roster
            .servers
            .iter()
            .map(String::as_str)
            .filter(|it| it != node),
    );
    let mut question = format!(
        "The data and the accounts on {} will be replaced with those of {node}. Until then, {node} is the only server.",
        others.join(", ")
    );
    question.extend(
        some_of(tables.clone())
            .map(|it| format!("\nWrites wait while these tables are converted to InnoDB: {it}.")),
    );
    for (name, contents) in all_contents.iter().filter(|it| it.0 != node) {
        question.extend(
            (contents.tables > inventory.tables.len())
                .then(|| format!("\n{name} has more tables than {node}. They will be lost.")),
        );
    }
    confirm(context, &(question + &lost_rows(node, &all_contents)))?;

    let ticker = Ticker::start("stopping the other servers");
    holds.stop_others(&roster, node, &ticker)?;
    // Before the conversion: a server that applied it to its own rows would differ unnoticed.
    for server in holds
        .cluster()?
        .unwrap_or_default()
        .servers
        .iter()
        .filter(|it| it.name != *node)
    {
        daemon.publish(
            &server.name,
            &RECOPY.of(&roster.id).set(Some(&server.record.term)),
        )?;
    }
    // No timeline may contain a conversion: its base backup lacks the rows, so the later changes to them could not be replayed.
    if let Ok(config) = &read_config(config) {
        holds.hold("jobs", JOBS_RESOURCE, "defined #uname")?;
        holds.hold("archive", ARCHIVE_RESOURCE, "defined #uname")?;
        holds.wait(&ticker, "the backups have paused", |state, _| {
            [JOBS_RESOURCE, ARCHIVE_RESOURCE]
                .iter()
                .all(|resource| state.holders_of(resource).next().is_none())
        })?;
        let reason = format!("the servers were given the data of {node}");
        restore::end_timeline(config, context, &reason);
    }
    let converted = tables.iter().try_for_each(|table| {
        ticker.stage(format!("converting {table}"));
        let converted = database.query(&engines::alter_statement(table), LIMIT);
        converted
            .map(drop)
            .map_err(|error| cannot_convert(table, &error))
    });
    // The copies will use the stored accounts, so this server must too.
    let flushed = database
        .query("FLUSH LOCAL PRIVILEGES", LIMIT)
        .map_err(of_sql);
    holds.release(&["others", "archive", "jobs"])?;
    converted.and(flushed)?;
    holds.wait(&ticker, "the other servers have the data", |_, now| {
        now.servers.iter().all(|it| {
            it.phase() == Phase::Synced || it.is_standby || it.host != quorate_galera::Host::Online
        })
    })?;
    drop(ticker);
    context.say(&format!("The servers have the data of {node}. If accounts of the site file are missing, run `quorate up`."));
    Ok(Exit::Done)
}

fn confirm(context: &Context, question: &str) -> Result<()> {
    if context.yes {
        eprintln!("{question}");
    }
    context.confirm(question)
}

/// A line for each other server that has rows of its own.
fn lost_rows(node: &str, all: &[(&str, Contents)]) -> String {
    let others = all.iter().filter(|(name, _)| *name != node);
    String::from_iter(others.filter_map(|(name, contents)| {
        let tables = contents.with_own_rows.as_ref()?;
        Some(format!(
            "\nRows that only {name} has in these tables will be lost: {tables}."
        ))
    }))
}

fn cannot_convert(table: &str, error: &SqlError) -> Error {
    Error::new(
        ErrorCode::ProgramFailed,
        format!("cannot convert {table}: {error}"),
        "change or drop the table, and run the repair again",
    )
}

/// The tables with these names, if there are any and each can be converted by a copy.
fn copyable(
    database: &mut Database,
    names: &[&String],
) -> quorate_mariadb::Result<Option<Vec<Table>>> {
    let mut tables = engines::list(database)?;
    tables.retain(|table| names.contains(&&table.qualified()));
    for table in &tables {
        if !table.can_be_copied(database)? {
            return Ok(None);
        }
    }
    Ok((!tables.is_empty() && tables.len() == names.len()).then_some(tables))
}

/// The repair that stops no server, and leaves no gap in the backups.
fn convert_by_copying(
    context: &Context,
    socket: &str,
    node: &str,
    tables: &[Table],
    all_contents: &[(&str, Contents)],
) -> Result {
    let names = some_of(tables.iter().map(Table::qualified)).unwrap_or_default();
    let question = format!(
        "These tables will be converted to InnoDB, with the rows that {node} has: {names}. Writes to a table wait while it is copied."
    );
    confirm(context, &(question + &lost_rows(node, all_contents)))?;
    let ticker = Ticker::start("converting the tables");
    for table in tables {
        ticker.stage(format!("converting {}", table.qualified()));
        let converted = table.replace_with_copy(socket);
        converted.map_err(|error| cannot_convert(&table.qualified(), &error))?;
    }
    drop(ticker);
    context.say("The tables are converted, and all servers have their rows.");
    Ok(Exit::Done)
}
