//! `quorate database repair`: converts what Galera does not replicate, and gives all servers this one's data.

mod plan;

use std::path::Path;
use std::time::Duration;

use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::switchover::{self, cluster_of, refused};

use quorate_galera::contents::{self, Contents, some_of};
use quorate_mariadb::engines::{self, Table};
use quorate_mariadb::inventory::Inventory;
use quorate_mariadb::{Database, SqlError};
use quorate_probe::settings::{self, Settings};

use quorate_status::galera::roster::Roster;
use quorate_status::sections::RECOPY;

use self::plan::{Work, plan};
use super::daemon::Daemon;
use super::holds::Holds;
use super::steps::Hold;
use super::{confirm, end_timeline, failed, read_config};
use crate::ticker::Ticker;

const LIMIT: Duration = Duration::from_secs(86_400);

fn of_sql(error: SqlError) -> Error {
    failed(error.into())
}

/// Repairs the database from this host. `config` is the file with the backup settings, which need not exist.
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
        || !switchover::server(&cluster, node)?.health.is_sound()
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
        prefix: quorate_status::REPAIR_PREFIX,
        galera: Some(roster.clone()),
        node: node.clone(),
    };
    let is_only_engines = cluster.writer.as_ref() == Some(node)
        && holds.placed(&state, Hold::Others).is_none()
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

    let (ticker, backups) = (
        Ticker::start("stopping the other servers"),
        read_config(config).ok(),
    );
    let outcome = holds.carry_out(
        &plan(&tables, backups.is_some()),
        &ticker,
        |work| match work {
            Work::RequestCopies => {
                let servers = holds.cluster()?.unwrap_or_default().servers;
                let mut others = servers.iter().filter(|server| server.name != *node);
                others.try_for_each(|server| {
                    daemon.publish(
                        &server.name,
                        &RECOPY.of(&roster.id).set(Some(&server.record.term)),
                    )
                })
            }
            Work::EndTimeline => {
                let reason = format!("the servers were given the data of {node}");
                backups
                    .iter()
                    .for_each(|config| _ = end_timeline(config, context, &reason));
                Ok(())
            }
            Work::Convert(table) => {
                ticker.stage(format!("converting {table}"));
                let converted = database.query(&engines::alter_statement(table), LIMIT);
                converted
                    .map(drop)
                    .map_err(|error| cannot_convert(table, &error))
            }
            Work::ReloadAccounts => database
                .query("FLUSH LOCAL PRIVILEGES", LIMIT)
                .map(drop)
                .map_err(of_sql),
        },
    );
    outcome.map_err(|failure| failure.error)?;
    drop(ticker);
    context.say(&format!("The servers have the data of {node}. If accounts of the site file are missing, run `quorate up`."));
    Ok(Exit::Done)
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
