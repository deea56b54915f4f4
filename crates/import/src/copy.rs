//! The copy. Its databases are closed to clients until it is complete and compared.

use std::time::Instant;

use quorate_backup::size;
use quorate_mariadb::statement::{literal, qualified};
use quorate_mariadb::{Database, definers};
use quorate_status::duration;
use quorate_status::import::Phase;
use serde::Serialize;

use crate::accounts::{self, Identity};
use crate::dump::{Dump, Facts, Part, Reader};
use crate::follow::Follower;
use crate::load::{Loader, Logins};
use crate::record::{self, POSITION, Record};
use crate::source::{self, Position, Server, Source};
use crate::survey::{Request, Survey};
use crate::target::{Target, end_sessions};
use crate::{
    Error, Progress, Result, SHORT, check_interrupt, cloud, compare, is_among, run_all, usable,
};

/// What was copied.
#[derive(Serialize)]
pub struct Copied {
    /// The size of the dump.
    pub bytes: u64,
    /// The time for dumping and loading it.
    pub copy_s: f64,
    /// The number of tables.
    pub tables: usize,
    /// The number of rows.
    pub rows: u64,
    /// How many servers of the site were compared.
    pub servers: usize,
    /// Their names.
    #[serde(skip)]
    pub server_names: Vec<String>,
}

/// After a failure the site is as it was, or else its `status` says so.
pub fn run(
    request: &Request,
    survey: &Survey,
    target: &mut Target,
    progress: Progress<'_>,
) -> Result<Copied> {
    let (_lock, databases) = (target.lock()?, &survey.rules.databases);
    let (mut access, present) = (
        accounts::access(&mut target.database, databases)?,
        record::present(&mut target.database)?,
    );
    // An earlier import may have left an account with the owner's name, which no object needs any more.
    access.retain(|grant| grant.holder != survey.owner);
    let mut record = Record {
        id: quorate_backup::random_word(),
        source: request.source.to_string(),
        phase: Phase::Copying,
        followed: None,
        rules: survey.rules.clone(),
        owner: Some(survey.owner.clone()),
        created: survey
            .rules
            .definers
            .iter()
            .filter(|it| !present.contains(it))
            .cloned()
            .collect(),
        logins: Vec::new(),
        removal: Vec::new(),
        regrants: access
            .iter()
            .map(|it| {
                format!(
                    "SET STATEMENT sql_mode = 'NO_AUTO_CREATE_USER' FOR GRANT {} TO {}",
                    it.grant,
                    it.holder.sql()
                )
            })
            .collect(),
        events: Vec::new(),
        thaw: Vec::new(),
        stored: String::new(),
    };
    record.create(&mut target.database)?;
    let revocations = Vec::from_iter(
        access
            .iter()
            .map(|it| format!("REVOKE {} FROM {}", it.grant, it.holder.sql())),
    );
    let copied = close(&mut record, target, &revocations)
        .and_then(|()| fill(request, survey, &mut record, target, progress));
    let copied = check_interrupt().and(copied).map_err(|error| {
        progress("removing the incomplete copy");
        let outcome = match record.cancel(&mut target.database) {
            Ok(()) => "nothing was imported",
            Err(_) => "the incomplete copy stays closed to clients until `quorate database import --cancel` removes it",
        };
        Error::failed(format!("{error}; {outcome}")).help(error.help)
    })?;
    match request.follows {
        true => record.save(&mut target.database, Phase::Following)?,
        false => record.open(&mut target.database)?,
    }
    Ok(copied)
}

/// A database may be dropped later only if it is empty once its clients are gone.
fn close(record: &mut Record, target: &mut Target, revocations: &[String]) -> Result {
    let databases = &record.rules.databases;
    run_all(&mut target.database, revocations)?;
    // A session keeps the privileges on its current database.
    end_sessions(&mut target.database, &is_among("db", databases), SHORT)?;
    if let Some(obstacle) = target.names_in_use(databases)? {
        return Err(Error::failed(obstacle.what).help(obstacle.fix));
    }
    record.removal =
        Result::<Vec<_>>::from_iter(databases.iter().map(|it| target.restoration(it)))?.concat();
    record.save(&mut target.database, Phase::Copying)
}

fn fill(
    request: &Request,
    survey: &Survey,
    record: &mut Record,
    target: &mut Target,
    progress: Progress<'_>,
) -> Result<Copied> {
    let (names, traits, began) = (&survey.databases, target.traits()?, Instant::now());
    let databases = record.rules.databases.clone();
    let logins = Logins::create(
        &mut target.database,
        &databases,
        &survey.owner,
        &record.created,
    )?;
    let (reader, server) = match &request.source {
        Source::Files { .. } => (
            Reader::of_scripts(&survey.scripts, traits.packet_bytes),
            None,
        ),
        Source::Server(login) => {
            let mut server = Server::connect(login)?;
            if request.follows {
                record.follow(login, server.identity()?)?;
            }
            let options = request.follows.then_some("--master-data=1");
            let output = server.dump(names, options.as_slice())?;
            (Reader::of_output(output, traits.packet_bytes), Some(server))
        }
    };
    let facts = pump(
        Dump::new(reader, names, &traits),
        Loader::connect(&target.socket, &logins, survey.transactions)?,
        survey.bytes,
        progress,
    )?;
    let copy_s = began.elapsed().as_secs_f64();
    let mut source = server.map(|it| source::connect(&it.login)).transpose()?;
    if let Some(source) = source.as_mut().filter(|_| request.follows) {
        let position = facts
            .position
            .ok_or_else(|| Error::failed("the dump has no position in the binary log"))?;
        record::replace(&mut target.database, POSITION, "", &position)?;
        progress("applying what was written during the copy");
        Follower::new(record, &target.socket)?.apply_exactly(&snapshot(source)?)?;
    }
    let compared = compare::run(target, source, names, &logins, progress)?;
    progress("creating the accounts");
    for event in &facts.events {
        record.events.extend(enabling(&mut target.database, event)?);
    }
    record.create_accounts(&mut target.database, &survey.source_accounts)?;
    progress("checking the views, triggers and routines");
    hand_over(target, &logins, survey)?;
    request
        .keystone
        .as_deref()
        .map(cloud::keep_keys)
        .transpose()?;
    Ok(Copied {
        bytes: facts.bytes,
        copy_s,
        tables: compared.tables,
        rows: compared.rows,
        servers: compared.servers.len(),
        server_names: compared.servers,
    })
}

/// Leaves the accounts as they will stay, and fails if an object does not work with them, unless the plan has said so.
fn hand_over(target: &mut Target, logins: &Logins, survey: &Survey) -> Result {
    let site = &mut target.database;
    let mut reader = logins.close(site, &target.socket)?;
    let mut failures = usable::failures(site, &mut reader, &survey.rules.databases)?;
    failures.retain(|object, _| !survey.unusable.contains_key(object));
    if let Some((object, cause)) = failures.first_key_value() {
        return Err(
            Error::failed(format!("{object} would fail for clients: {cause}"))
                .help("correct or drop it at the source"),
        );
    }
    let objects = definers::objects(site)?;
    if objects
        .iter()
        .all(|object| object.definer.user != logins.owner.user)
    {
        site.query(&logins.owner.removal(), SHORT)?;
    }
    Ok(())
}

/// Reads the next statements while the server runs one.
fn pump(
    mut dump: Dump<'_>,
    mut loader: Loader<'_>,
    total: u64,
    progress: Progress<'_>,
) -> Result<Facts> {
    let ((sender, statements), began) = (std::sync::mpsc::sync_channel(2), Instant::now());
    std::thread::scope(|scope| {
        let reader = scope.spawn(move || {
            while dump
                .next()?
                .is_some_and(|it| it.part == Part::Accounts || sender.send(it).is_ok())
            {
            }
            Ok(dump.facts)
        });
        for statement in statements {
            check_interrupt()?;
            loader.run(&statement)?;
            if statement.part != Part::Rows {
                continue;
            }
            let done = statement.offset;
            let left = total.checked_sub(done).map(|left| {
                format!(
                    " of about {}, {} left",
                    size(total),
                    duration::brief(
                        (began.elapsed().as_secs_f64() * left as f64 / done as f64).ceil() as u64
                            * 1000
                    )
                )
            });
            progress(&format!(
                "copying {}: {}{}",
                statement.subject,
                size(done),
                left.unwrap_or_default()
            ));
        }
        loader.commit()?;
        reader.join().expect("it does not panic")
    })
}

/// From now on the session sees the rows as of the position that is returned.
fn snapshot(source: &mut Database) -> Result<Position> {
    source.query(
        "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ",
        SHORT,
    )?;
    source.query("START TRANSACTION WITH CONSISTENT SNAPSHOT", SHORT)?;
    let mut status = source.pairs("SHOW STATUS LIKE 'Binlog_snapshot_%'", SHORT)?;
    let mut take = |name| status.remove(name).unwrap_or_default();
    Ok(Position {
        file: take("Binlog_snapshot_file"),
        offset: take("Binlog_snapshot_position")
            .parse()
            .map_err(Error::failed)?,
    })
}

/// `ALTER EVENT` would take the definer, the mode and the character set from its session. An event that has expired is gone.
fn enabling(database: &mut Database, [schema, name]: &[String; 2]) -> Result<Vec<String>> {
    let query = format!(
        "SELECT definer, sql_mode, character_set_client, collation_connection FROM mysql.event WHERE db = {} AND name = {}",
        literal(schema),
        literal(name)
    );
    let Some([definer, mode, character_set, collation]) = database.rows(&query, SHORT)?.pop()
    else {
        return Ok(Vec::new());
    };
    let (user, host) = definer.rsplit_once('@').unwrap_or_default();
    let definer = Identity {
        user: user.into(),
        host: host.into(),
    };
    let statement = format!(
        "SET STATEMENT sql_mode = '{mode}' FOR ALTER DEFINER = {} EVENT {} ENABLE",
        definer.sql(),
        qualified(schema, name)
    );
    // The names in the statement are UTF-8.
    if !statement.is_ascii() && !character_set.starts_with("utf8") {
        return Ok(vec![statement]);
    }
    Ok(vec![
        format!(
            "SET character_set_client = '{character_set}', collation_connection = '{collation}'"
        ),
        statement,
        "SET NAMES utf8mb4".to_owned(),
    ])
}
