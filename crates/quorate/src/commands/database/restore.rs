//! `quorate database restore`.

use std::path::{Path, PathBuf};
use std::time::Instant;

use quorate_backup::archive::Archive;
use quorate_backup::binlog::Gtid;
use quorate_backup::catalog::{Catalog, stamp};
use quorate_backup::config::Config;
use quorate_backup::plan::{self, Target};
use quorate_backup::restore::{Point, Restored};
use quorate_backup::server::Server;
use quorate_backup::{archiver, site, utc};
use quorate_client::clock;
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use serde_json::json;

use super::cluster::Daemon;
use super::list::{transaction_json, transaction_line};
use super::replace::Database;
use super::{Source, failed, read_config, with_progress};

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The point: `latest`, the GTID of the last transaction to keep, or a time such as "2026-03-01 14:05:00" in this host's zone.
    /// Transactions from that second on are left out [default with --into: latest].
    #[arg(long, value_name = "TIME|GTID", value_parser = parse_target, required_unless_present = "into")]
    to: Option<Target>,
    /// Restore into this new directory and start a scratch server there. The site is not changed.
    #[arg(long, value_name = "DIRECTORY")]
    into: Option<PathBuf>,
    /// Begin with this base backup from `quorate database list`, not with the newest one before the point.
    #[arg(long, value_name = "ID")]
    base: Option<String>,
    /// Leave out these transactions, such as one that cannot be applied.
    #[arg(long, value_name = "GTID", value_delimiter = ',', value_parser = parse_gtid)]
    skip: Vec<Gtid>,
    /// For `quorate up --restore`: fill the data directory of a host outside a cluster, and unpack the site's files here.
    #[arg(long, hide = true, value_name = "DIRECTORY", conflicts_with = "into")]
    new_site: Option<PathBuf>,
    #[command(flatten)]
    source: Source,
}

fn parse_target(text: &str) -> std::result::Result<Target, String> {
    Target::parse(text, &clock::zone())
}

pub fn parse_gtid(text: &str) -> std::result::Result<Gtid, &'static str> {
    text.parse()
        .map_err(|()| "expected a GTID such as 0-1-1000000042")
}

/// The point in a form that means the same in every time zone.
pub fn portable_target(text: &str) -> std::result::Result<String, String> {
    Ok(match parse_target(text)? {
        Target::Time(wall_ms) => utc(wall_ms),
        Target::Latest | Target::Gtid(_) => text.to_owned(),
    })
}

pub fn run(args: &Args, config: &Path, context: &Context) -> Result {
    let (began, archive) = (Instant::now(), args.source.open(config)?);
    let catalog = with_progress(|_| archive.catalog())?;
    for damage in &catalog.damage {
        eprintln!("warning: {damage}");
    }
    let target = args.to.unwrap_or(Target::Latest);
    let mut point = with_progress(|progress| {
        Point::find(&archive, &catalog, target, args.base.as_deref(), progress)
    })?;
    let replayed = point.base.last + 1..=point.last;
    if let Some(gtid) = args
        .skip
        .iter()
        .find(|it| **it != point.base.gtid(it.number) || !replayed.contains(&it.number))
    {
        let reason = format!(
            "{gtid} is not between the base backup at {} and {}",
            point.base.gtid(point.base.last),
            point.gtid()
        );
        return Err(Error::new(
            ErrorCode::NoBackup,
            reason,
            "correct --skip, or choose an earlier --base",
        ));
    }
    point.skipped.clone_from(&args.skip);
    if let Some(failure) = catalog
        .jobs
        .tested
        .get(&point.base.began_ms)
        .filter(|it| it.replayed < point.last)
        .and_then(|it| it.failure.as_ref())
    {
        eprintln!("warning: a restore test through this point has failed: {failure}");
    }
    let mut result = json!({
    "skipped": Vec::from_iter(args.skip.iter().map(Gtid::to_string)),
        "gtid": point.gtid().to_string(),
        "base": stamp(point.base.began_ms),
        "replayed": point.count,
        "first_left_out": point.following.first().map(transaction_json),
    });
    if let Some(directory) = &args.into {
        context.note(&describe(&point));
        let socket =
            with_progress(|progress| Restored::serve(&archive, &point, directory, progress))?;
        result["socket"] = json!(socket);
        let socket = quorate_shell::quote(&socket.to_string_lossy());
        context.note(&format!(
            "A scratch server has the data at {}. The site was not changed.\n  connect:  mariadb --socket {socket}\n  stop it:  mariadb-admin --socket {socket} shutdown",
            point.gtid()
        ));
    } else if let Some(files) = &args.new_site {
        let takes_over = args.source.from.is_none();
        if takes_over && with_progress(|_| archive.is_in_use(&catalog))? {
            return Err(Error::new(
                ErrorCode::StillRunning,
                "a running site still writes to this destination",
                "to rehearse, give the new site a destination of its own, and pass this one as --restore-from",
            ));
        }
        fill_new_site(&read_config(config)?, &archive, &catalog, &point, files)?;
        if let Some((timeline, _)) = catalog.current().filter(|_| takes_over) {
            archive
                .disown()
                .and_then(|()| {
                    archive.end_timeline(
                        timeline,
                        &format!("the site was rebuilt at {}", point.gtid()),
                    )
                })
                .map_err(failed)?;
        }
    } else {
        let follows = matches!(target, Target::Latest)
            && point.following.is_empty()
            && catalog
                .current()
                .is_some_and(|it| it.0 == point.base.timeline);
        result["kept_in"] = json!(in_place(
            &read_config(config)?,
            &archive,
            &catalog,
            &mut point,
            follows && args.source.from.is_none(),
            context
        )?);
        (result["gtid"], result["replayed"]) =
            (json!(point.gtid().to_string()), json!(point.count));
    }
    if context.json {
        result["seconds"] = json!(began.elapsed().as_secs_f64());
        println!("{result}");
    }
    Ok(Exit::Done)
}

fn transactions(count: u64) -> String {
    format!("{count} transaction{}", if count == 1 { "" } else { "s" })
}

fn describe(point: &Point) -> String {
    let Point { base, count, .. } = point;
    let (id, gtid) = (stamp(base.began_ms), point.gtid());
    let mut text = format!(
        "Restoring to {gtid}: the base backup {id} and {} after it.",
        transactions(*count)
    );
    text.extend(point.skipped.iter().map(|it| format!("\nSkipping {it}.")));
    if let Some(kept) = &point.kept {
        text += &format!(
            "\nThe last transaction that is kept:\n  {}",
            transaction_line(kept)
        );
    }
    if !point.following.is_empty() {
        text += "\nThe first ones that are left out:";
        text.extend(
            point
                .following
                .iter()
                .map(|it| format!("\n  {}", transaction_line(it))),
        );
    }
    text
}

/// What the live database has beyond the point.
fn discarded(config: &Config, catalog: &Catalog, point: &Point) -> String {
    let live = Server::connect(&config.database.socket)
        .and_then(|mut it| it.last_number(point.base.domain));
    let current = catalog
        .current()
        .and_then(|(number, it)| Some((number, it.head.as_ref()?)));
    let archived = plan::last_known(&catalog.timelines[&point.base.timeline]);
    match (live, current) {
        (Ok(live), Some((number, _))) if number == point.base.timeline && live >= archived => {
            format!("up to {} so far", transactions(live - point.last))
        }
        (_, Some((number, head))) => format!(
            "up to {} in timeline {}{}, and any that were not archived by {}",
            transactions(archived - point.last),
            point.base.timeline,
            if number == point.base.timeline {
                ""
            } else {
                ", all later timelines"
            },
            utc(head.complete_ms)
        ),
        (_, None) => "their number is unknown".to_owned(),
    }
}

/// With `follows`, the point advances to the last transaction before the database stops.
fn in_place(
    config: &Config,
    archive: &Archive,
    catalog: &Catalog,
    point: &mut Point,
    follows: bool,
    context: &Context,
) -> Result<Option<PathBuf>> {
    let database = Database::inspect(config, context)?;
    let (data, gtid) = (&config.database.directory, point.gtid());
    let question = format!(
        "{}\n{}\n{}\nThis host's present data is kept in {}.before-restore.*",
        describe(point),
        match follows {
            true => "Later transactions are applied too, if they can be archived when the database stops.".to_owned(),
            false => format!("Every change after {gtid} will be discarded, in all databases: {}.", discarded(config, catalog, point)),
        },
        database.effects(),
        data.display()
    );
    if context.yes {
        eprintln!("{question}");
    }
    context.confirm(&question)?;
    let (restored, _lock) =
        with_progress(|progress| Restored::build_beside(config, archive, point, progress))?;
    let (aside, ended) = database.replace(|| {
        if let Err(error) =
            own_archive(config, context).and_then(|it| archiver::finish(config, &it))
        {
            eprintln!(
                "warning: the last transactions may be only in the data that is kept aside: {error}"
            );
        }
        if follows {
            let rest = point.rest(archive, &|_| ()).map_err(failed)?;
            if rest.count > 0 {
                restored.advance(archive, &rest, &|_| ()).map_err(failed)?;
                (point.last, point.count) = (rest.last, point.count + rest.count);
            }
        }
        let ended = end_timeline(
            config,
            context,
            &format!("the database was restored to {}", point.gtid()),
        );
        Ok((restored.install(data).map_err(failed)?, ended))
    })?;
    let gtid = point.gtid();
    context.note(&format!(
        "The database is restored to {gtid}, and serves clients."
    ));
    if let Some(aside) = &aside {
        context.note(&format!(
            "The former data is in {}. Remove it when you no longer need it.",
            aside.display()
        ));
    }
    if let Some(ended) = ended {
        context.note(
            "The cluster now takes a new base backup. It continues if you interrupt this command.",
        );
        if !database.wait_for_backup(ended) {
            eprintln!(
                "warning: the new base backup is not stored yet; `quorate status` shows its state"
            );
        }
    }
    context.note("If passwords or services in the site's files have changed since that point, run `quorate up`.");
    Ok(aside)
}

fn own_archive(config: &Config, context: &Context) -> quorate_backup::Result<Archive> {
    let archive = Archive::open(&config.destination, &config.key_file)?;
    Daemon::new(context)
        .require_owner(&archive)
        .map(|()| archive)
}

/// Returns the timeline that has ended. The cluster then takes a new base backup.
pub fn end_timeline(config: &Config, context: &Context, reason: &str) -> Option<u32> {
    let ended = own_archive(config, context).and_then(|archive| {
        let current = archive.catalog()?.current().map(|(number, _)| number);
        current.map_or(Ok(()), |number| archive.end_timeline(number, reason))?;
        Ok(current)
    });
    ended
        .inspect_err(|error| {
            eprintln!("warning: cannot end the timeline at the destination: {error}");
        })
        .ok()?
}

fn fill_new_site(
    config: &Config,
    archive: &Archive,
    catalog: &Catalog,
    point: &Point,
    files: &Path,
) -> Result<()> {
    let is_running = || std::os::unix::net::UnixStream::connect(&config.database.socket).is_ok();
    let require_stopped = || match is_running() {
        true => Err(Error::new(
            ErrorCode::StillRunning,
            "a database server runs on this host",
            "stop it",
        )),
        false => Ok(()),
    };
    require_stopped()?;
    if !site::unpack(archive, catalog, files).map_err(failed)? {
        let help = "check that the copy of the destination is complete: without Keystone's keys, stored credentials are unreadable";
        return Err(Error::new(
            ErrorCode::NoBackup,
            "the destination has no file site-*.tar.age",
            help,
        ));
    }
    let (restored, _lock) =
        with_progress(|progress| Restored::build_beside(config, archive, point, progress))?;
    require_stopped()?;
    restored
        .install(&config.database.directory)
        .map_err(failed)?;

    Ok(())
}
