//! `quorate database repair`: converts what Galera does not replicate, and gives all servers this one's data.

use std::path::Path;
use std::time::Duration;

use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::switchover::{self, cluster_of, refused};
use quorate_galera::Phase;
use quorate_galera::contents::some_of;
use quorate_mariadb::inventory::Inventory;
use quorate_mariadb::{Database, SqlError};
use quorate_probe::settings::{self, Settings};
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
    for (name, contents) in roster
        .contents(&state, &cluster)
        .iter()
        .filter(|it| it.0 != node)
    {
        question.extend(
            (contents.tables > inventory.tables.len())
                .then(|| format!("\n{name} has more tables than {node}. They will be lost.")),
        );
        question.extend(
            contents.with_own_rows.iter().map(|it| {
                format!("\nRows that only {name} has in these tables will be lost: {it}.")
            }),
        );
    }
    if context.yes {
        eprintln!("{question}");
    }
    context.confirm(&question)?;

    let (holds, ticker) = (
        Holds {
            context,
            prefix: "database-repair",
            galera: Some(roster.clone()),
        },
        Ticker::start("stopping the other servers"),
    );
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
    let converted = tables.iter().try_for_each(|table| {
        ticker.stage(format!("converting {table}"));
        database
            .query(
                &format!("ALTER TABLE {table} ENGINE = InnoDB, ROW_FORMAT = DEFAULT"),
                LIMIT,
            )
            .map(drop)
            .map_err(|error| {
                Error::new(
                    ErrorCode::ProgramFailed,
                    format!("cannot convert {table}: {error}"),
                    "change or drop the table, and run the repair again",
                )
            })
    });
    // The copies will use the stored accounts, so this server must too.
    let flushed = database
        .query("FLUSH LOCAL PRIVILEGES", LIMIT)
        .map_err(of_sql);
    if let Ok(config) = read_config(config) {
        restore::end_timeline(
            &config,
            context,
            &format!("the servers were given the data of {node}"),
        );
    }
    holds.release(&["others"])?;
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
