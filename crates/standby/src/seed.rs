//! A standby's first copy. It is a dump, so the standby may run a later series of MariaDB.
//!
//! The primary dumps a scratch server that it has restored from its backups. No schema change disturbs that, and no client waits for it.

use std::io::Write;
use std::process::Stdio;

use quorate_backup::archive::Archive;
use quorate_backup::channel::Incoming;
use quorate_backup::plan::Target;
use quorate_backup::restore::{Point, Snapshot};
use quorate_backup::server::Server;
use quorate_backup::tool::{self, Tool};
use quorate_backup::{cannot, disk, now_ms};
use quorate_mariadb::statement::quoted;
use quorate_mariadb::{Database, account, engines};

use crate::accounts::Accounts;
use crate::link::{self, Call, Data, Question, Reply, reply};
use crate::record::{Position, Record};
use crate::site::Site;
use crate::{Error, LONG, Result, SHORT, databases, follower, series, without_events};

/// Restores the latest point of the site's own backups. Only one such server runs on a host.
pub fn restore_latest(
    config: &quorate_backup::config::Config,
    progress: quorate_backup::Progress<'_>,
) -> Result<(Point, Snapshot, std::fs::File)> {
    let lock = disk::lock(&config.work_directory, "copy-for-standby")?;
    let archive = Archive::open(&config.destination, &config.key_file)?;
    let point = Point::find(
        &archive,
        &archive.catalog()?,
        Target::Latest,
        None,
        progress,
    )?;
    let parent = config.work_directory.join("standby-copy");
    disk::remove_directory(&parent)?;
    std::fs::create_dir_all(&parent).map_err(cannot("create", &parent))?;
    let snapshot = Snapshot::open(&archive, &point, &parent, progress)?;
    Ok((point, snapshot, lock))
}

/// The primary's part.
pub fn send(site: &Site, stream: &mut Incoming) -> Result {
    let mut live = Database::own(&site.socket)?;
    let record = site.source_record(&mut live)?;
    let (point, mut snapshot, _lock) = restore_latest(&site.config, &|_| {})?;
    if point.last < record.since.number {
        return Err(Error::failed(
            "the primary's backups do not reach its promotion yet",
        ));
    }
    let copy = snapshot.database();
    if let Some(table) = engines::list(copy)?.first() {
        return Err(Error::failed(format!(
            "Galera does not replicate the table {}",
            table.qualified()
        ))
        .help("run `quorate database repair` on the primary site"));
    }
    // A view of a table that no longer exists cannot be created.
    let invalid = "SELECT CONCAT('--ignore-table=', table_schema, '.', table_name) FROM information_schema.tables WHERE table_type = 'VIEW' AND table_comment <> 'VIEW'";
    let options = [
        "--routines",
        "--events",
        "--triggers",
        "--dump-history",
        "--skip-no-autocommit",
        "--databases",
        "--",
    ]
    .map(str::to_owned);
    let arguments = [
        copy.query(invalid, LONG)?.concat(),
        options.to_vec(),
        databases(copy)?,
    ]
    .concat();

    // The restore can outlast the session.
    let mut server = Server::connect(&site.config.database.socket)?;
    let asked_ms = now_ms();
    let domain = server.logging()?.domain;
    let is_current = server.last_number(domain)? == point.last;
    let mut live = server.0;
    let fingerprint = point.kept.as_ref().map(|last| last.fingerprint);
    reply(
        stream,
        &Reply::Copy {
            position: Position {
                term: record.since.term,
                number: point.last,
                fingerprint,
            },
            at_ms: match point.kept {
                _ if is_current => asked_ms,
                Some(last) => last.time_ms,
                None => point.base.began_ms,
            },
            series: series(&mut live)?,
            accounts: Accounts::read(&mut live)?,
            record: Box::new(record),
        },
    )?;
    let mut dump = snapshot.dump(&Vec::from_iter(arguments.iter().map(String::as_str)))?;
    Data::send(stream, |out| {
        std::io::copy(&mut dump.stdout(), out).map_err(Error::failed)
    })?;
    dump.finish()?;
    reply(stream, &Reply::End)
}

/// The standby's part. Replaces all databases and accounts, and returns the record that goes with them.
pub fn receive(site: &Site, own: &Record, token: &str) -> Result<Record> {
    // The restore burdens a server, so the primary's writer is the last choice.
    let server = site
        .state()
        .servers
        .iter()
        .min_by_key(|(_, is_writer)| **is_writer)
        .map(|(address, _)| *address);
    let mut call = site.call(server, &Question::Copy)?;
    let Reply::Copy {
        record,
        position,
        at_ms,
        series: theirs,
        accounts,
    } = call.reply()?
    else {
        return Err(link::unexpected());
    };
    let require_writer = || match site.host.writer_token().as_deref() == Some(token) {
        true => Ok(()),
        false => Err(Error::failed("the standby's writer has moved")),
    };
    without_events(&site.socket, |database| {
        let ours = series(database)?;
        if theirs > ours {
            return Err(Error::failed(format!(
                "a copy from MariaDB {}.{} cannot be loaded into {}.{}",
                theirs[0], theirs[1], ours[0], ours[1]
            ))
            .help("build the standby site again, on the primary's distribution"));
        }
        disk::remove_directory(&site.path(follower::SPOOL))?;
        database.query("SET foreign_key_checks = 0, wait_timeout = 31536000", SHORT)?;
        for name in databases(database)? {
            require_writer()?;
            database.change_schema(&format!("DROP DATABASE {}", quoted(&name)), LONG)?;
        }
        load(site, &mut call, &require_writer)
    })?;
    accounts.install(&site.socket)?;
    Ok(own.seeded(&record, position, at_ms))
}

fn load(site: &Site, call: &mut Call, require_writer: &dyn Fn() -> Result) -> Result {
    // In binary mode, the client runs no command of its own, such as `system`.
    let mut command = tool::command(&["setpriv", "--pdeathsig", "KILL", "mariadb"]);
    command
        .args([
            format!("--defaults-file={}", account::FILE),
            format!("--socket={}", site.socket),
        ])
        .args([
            "--binary-mode",
            "--comments",
            "--local-infile=0",
            "--max-allowed-packet=1G",
        ]);
    let mut client = Tool::spawn(command.stdin(Stdio::piped()))?;
    let mut input = client.stdin();
    let is_whole = loop {
        require_writer()?;
        match call.reply()? {
            Reply::Data(bytes) if input.write_all(&bytes).is_ok() => {}
            Reply::Data(_) => break false,
            Reply::End => break true,
            _ => return Err(link::unexpected()),
        }
    };
    drop(input);
    let failed = |cause: &str| {
        Error::failed(format!(
            "cannot load the primary's copy: {}",
            cause.replacen("setpriv", "mariadb", 1)
        ))
    };
    client.finish().map_err(|error| failed(&error.message))?;
    if is_whole {
        Ok(())
    } else {
        Err(failed("the client has stopped reading"))
    }
}
