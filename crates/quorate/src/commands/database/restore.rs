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
use quorate_backup::utc;
use quorate_client::clock;
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use serde_json::json;

use super::Source;
use super::list::{transaction_json, transaction_line};
use quorate_operations::database::restore::{InPlace, Installed, fill_new_site};
use quorate_operations::database::{confirm, read_config, with_progress};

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

pub(super) fn parse_target(text: &str) -> std::result::Result<Target, String> {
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
        fill_new_site(
            &read_config(config)?,
            &archive,
            &catalog,
            &point,
            files,
            takes_over,
        )?;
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
    super::second_site::refuse_on_standby()?;
    let restore = InPlace::prepare(config, context)?;
    let (data, gtid) = (&config.database.directory, point.gtid());
    let question = format!(
        "{}\n{}\n{}\nThis host's present data is kept in {}.before-restore.*",
        describe(point),
        match follows {
            true => "Later transactions are applied too, if they can be archived when the database stops.".to_owned(),
            false => format!("Every change after {gtid} will be discarded, in all databases: {}.", discarded(config, catalog, point)),
        },
        restore.effects(),
        data.display()
    );
    confirm(context, &question)?;
    let Installed {
        aside,
        ended_timeline,
    } = restore.run(archive, point, follows)?;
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
    if let Some(ended) = ended_timeline {
        context.note(
            "The cluster now takes a new base backup. It continues if you interrupt this command.",
        );
        if !restore.wait_for_backup(ended) {
            eprintln!(
                "warning: the new base backup is not stored yet; `quorate status` shows its state"
            );
        }
    }
    context.note("If passwords or services in the site's files have changed since that point, run `quorate up`.");
    Ok(aside)
}
