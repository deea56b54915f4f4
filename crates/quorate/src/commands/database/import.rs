//! `quorate database import` and `cutover`.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use quorate_backup::{cannot, size};
use quorate_client::connection;
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_core::api::admin::LocalView;
use quorate_core::state::ClusterState;
use quorate_import::finding::Kind;
use quorate_import::source::Source;
use quorate_import::survey::{self, Request, Survey};
use quorate_import::target::Target;
use quorate_import::{AccountOptions, INTERRUPTED, Names, copy, cutover};
use quorate_mariadb::{Login, account};
use quorate_probe::settings::{self, Settings};
use quorate_status::galera::roster::Roster;
use serde_json::json;
use tokio::signal::unix::{SignalKind, signal};

use super::{failed, read_config};
use quorate_operations::ticker::Ticker;

const SMALL_FILE_BYTES: u64 = 1 << 20;

#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("source").required(true))]
pub struct Args {
    /// Dumps or scripts, in their order: plain, compressed with gzip, zstd, xz or bzip2, or in a zip or tar archive or a directory.
    #[arg(group = "source")]
    dump: Vec<PathBuf>,
    /// Run these files of the archive or the directory, in this order.
    #[arg(long, value_name = "FILE", value_delimiter = ',', conflicts_with_all = ["from", "cancel"])]
    script: Vec<String>,
    /// A running MariaDB or MySQL.
    #[arg(
        long,
        group = "source",
        value_name = "USER@HOST[:PORT]",
        requires = "password_file"
    )]
    from: Option<String>,
    /// A file with that user's password.
    #[arg(long, value_name = "FILE", conflicts_with = "dump")]
    password_file: Option<PathBuf>,
    /// Require TLS, and verify the source with the CAs in this file.
    #[arg(long, value_name = "FILE", conflicts_with = "dump")]
    ca: Option<PathBuf>,
    /// Connect without TLS, even if the source offers it.
    #[arg(long, conflicts_with_all = ["dump", "ca"])]
    no_tls: bool,
    /// Let the source keep serving, and apply its changes until `quorate database cutover`.
    #[arg(long, conflicts_with = "dump")]
    follow: bool,
    /// Import only these databases, each optionally under a new name.
    #[arg(long, value_name = "NAME[=NEW]", value_delimiter = ',')]
    database: Vec<String>,
    /// Do not copy these users.
    #[arg(long, value_name = "USER", value_delimiter = ',')]
    skip_account: Vec<String>,
    /// A TOML file with lines USER = "PASSWORD", for accounts whose login cannot be copied.
    #[arg(long, value_name = "FILE")]
    passwords: Option<PathBuf>,
    /// A copy of the old controller's /etc/keystone, for its keys.
    #[arg(long, value_name = "DIRECTORY")]
    keystone: Option<PathBuf>,
    /// List what would be copied and all obstacles, and change nothing.
    #[arg(long)]
    plan: bool,
    /// Give up an import that follows or was interrupted, and remove its copy.
    #[arg(long, group = "source", conflicts_with_all = ["plan", "follow", "database"])]
    cancel: bool,
}

fn usage(reason: &str, help: &str) -> Error {
    Error::new(ErrorCode::Usage, reason, help).exit(Exit::Usage)
}

/// Without a byte order mark and the last line break.
pub(super) fn read_small(path: &Path) -> Result<String> {
    let mut text = String::new();
    std::fs::File::open(path)
        .and_then(|it| it.take(SMALL_FILE_BYTES).read_to_string(&mut text))
        .map_err(cannot("read", path))
        .map_err(failed)?;
    if text.len() as u64 == SMALL_FILE_BYTES || text.contains('\0') {
        return Err(Error::new(
            ErrorCode::InvalidFile,
            format!("{} is not UTF-8 text of less than 1 MiB", path.display()),
            "check the path",
        ));
    }
    Ok(text
        .trim_start_matches('\u{feff}')
        .trim_end_matches(['\r', '\n'])
        .to_owned())
}

fn read_hashes(path: &Path) -> Result<BTreeMap<String, String>> {
    let text = read_small(path)?;
    // The parser's message could quote a password.
    let all: BTreeMap<String, String> = toml::from_str(&text).map_err(|error| {
        let line = 1 + text
            .bytes()
            .take(error.span().unwrap_or_default().start)
            .filter(|it| *it == b'\n')
            .count();
        Error::new(
            ErrorCode::InvalidFile,
            format!("{}:{line}: invalid line", path.display()),
            "write \"USER\" = \"PASSWORD\", once for each user",
        )
    })?;
    Ok(all
        .into_iter()
        .map(|(user, it)| (user, account::hash(&it)))
        .collect())
}

pub(super) fn parse_server(text: &str) -> Option<(&str, &str, u16)> {
    let (user, address) = text
        .rsplit_once('@')
        .filter(|it| !it.0.is_empty() && !it.0.contains(':'))?;
    let (host, port) = address
        .rsplit_once(':')
        .filter(|it| !it.1.ends_with(']'))
        .unwrap_or((address, "3306"));
    let host = host
        .strip_prefix('[')
        .and_then(|it| it.strip_suffix(']'))
        .or(Some(host).filter(|it| !it.is_empty() && !it.contains(':')))?;
    Some((user, host, port.parse().ok()?))
}

impl Args {
    fn request(self) -> Result<Request> {
        let source = match self.from.zip(self.password_file) {
            Some((server, file)) => {
                let (user, host, port) = parse_server(&server).ok_or_else(|| usage("invalid value for --from", "write USER@HOST or USER@HOST:PORT, with an IPv6 address in brackets and without a password"))?;
                Source::Server(Login {
                    host: host.to_owned(),
                    port,
                    user: user.to_owned(),
                    password: read_small(&file)?,
                    trusted: self.ca.as_deref().map(read_small).transpose()?,
                    is_plain: self.no_tls,
                })
            }
            None => Source::Files {
                paths: self.dump,
                chosen: self.script,
            },
        };
        let databases = Names::from_iter(
            self.database
                .iter()
                .map(|it| it.split_once('=').unwrap_or((it, it)))
                .map(|(old, new)| (old.to_owned(), new.to_owned())),
        );
        if BTreeSet::from_iter(databases.values().filter(|it| !it.is_empty())).len()
            != self.database.len()
        {
            return Err(usage(
                "--database has an empty or repeated name",
                "name each database once",
            ));
        }
        let account_options = AccountOptions {
            skipped: self.skip_account,
            hashes: self
                .passwords
                .as_deref()
                .map(read_hashes)
                .transpose()?
                .unwrap_or_default(),
        };
        Ok(Request {
            source,
            databases,
            follows: self.follow,
            account_options,
            keystone: self.keystone,
        })
    }
}

pub(super) fn writer(config: &Path) -> Result<Target> {
    let watched = quorate_backup::config::read::<Settings>(settings::FILE.as_ref())
        .ok()
        .and_then(|it| it.database);
    let socket = read_config(config)
        .ok()
        .map(|it| it.database.socket.to_string_lossy().into_owned())
        .or(watched.map(|it| it.socket));
    let refused = |reason: &str| {
        Error::new(
            ErrorCode::Refused,
            reason,
            "run this as root on the database's writer, which the first line of `quorate status` names",
        )
    };
    let mut target = Target::new(
        &socket.ok_or_else(|| refused("this host is not a database server of a site"))?,
    )
    .map_err(failed)?;
    match target.is_writer().map_err(|it| refused(&it.message))? {
        true => Ok(target),
        false => Err(refused("this server is not the writer")),
    }
}

/// Runs a step that undoes its work after a signal. A second signal, or one outside such a step, ends the process.
pub(super) fn interruptible<T>(
    stage: &str,
    step: impl FnOnce(quorate_backup::Progress<'_>) -> quorate_backup::Result<T>,
) -> Result<T> {
    static LISTENER: std::sync::Once = std::sync::Once::new();
    let listen = || -> std::io::Result<()> {
        tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?
            .block_on(async {
                let (mut interrupt, mut terminate) = (
                    signal(SignalKind::interrupt())?,
                    signal(SignalKind::terminate())?,
                );
                loop {
                    tokio::select! { _ = interrupt.recv() => {}, _ = terminate.recv() => {} }
                    if INTERRUPTED.swap(true, Ordering::Relaxed) {
                        std::process::exit(130);
                    }
                }
            })
    };
    INTERRUPTED.store(false, Ordering::Relaxed);
    LISTENER.call_once(|| drop(std::thread::spawn(listen)));
    let ticker = Ticker::start(stage);
    let result = step(&|stage| ticker.stage(stage));
    INTERRUPTED.store(true, Ordering::Relaxed);
    result.map_err(failed)
}

fn describe(survey: &Survey) -> String {
    let databases = Vec::from_iter(survey.databases.iter().map(|(old, new)| {
        if old == new {
            new.clone()
        } else {
            format!("{old} as {new}")
        }
    }));
    let accounts =
        Some(Vec::from_iter(survey.accounts.clone()).join(", ")).filter(|it| !it.is_empty());
    let mut text = format!(
        "Databases: {} (about {})\nAccounts: {}",
        databases.join(", "),
        size(survey.bytes),
        accounts.as_deref().unwrap_or("none")
    );
    for finding in &survey.findings {
        let kind = match finding.kind {
            Kind::Obstacle => "OBSTACLE",
            Kind::Change => "change",
            Kind::Note => "note",
        };
        text += &format!("\n{kind}: {}", finding.what);
        text.extend((!finding.fix.is_empty()).then(|| format!("\n  fix: {}", finding.fix)));
    }
    text
}

/// The cluster's state and the site's Galera servers, if this host is one of them.
pub(super) fn galera(context: &Context) -> Option<(ClusterState, LocalView, Roster)> {
    let settings = quorate_backup::config::read::<Settings>(settings::FILE.as_ref()).ok()?;
    let (state, local) = connection::fetch(context).ok()?;
    let roster = Roster::named(&state, &settings.database?.resource)?;
    Some((state, local, roster))
}

/// Says what was compared, and returns the servers that were not.
fn report_checksums(source: &Source, copied: &copy::Copied, context: &Context) -> Vec<String> {
    let mut absent = galera(context).map_or(Vec::new(), |(_, _, roster)| roster.servers);
    let total = absent.len();
    absent.retain(|server| !copied.server_names.contains(server));
    // Servers that were adopted may have other names in Galera.
    absent.retain(|_| copied.servers < total);
    let servers = match (copied.servers, &absent[..]) {
        (count, []) => format!("the site's {count} servers"),
        _ => copied.server_names.join(", "),
    };
    context.note(&match (source, copied.servers) {
        (Source::Files { .. }, 1) => {
            "No checksums were compared: a dump has none, and only one server has the copy."
                .to_owned()
        }
        (Source::Files { .. }, _) => format!("The checksums are equal on {servers}."),
        (_, 1) if absent.is_empty() => "The checksums equal the source's.".to_owned(),
        _ => format!("The checksums on {servers} equal the source's."),
    });
    for server in &absent {
        eprintln!(
            "warning: {server} is not in the cluster, so it was not compared; it gets the copy when it rejoins"
        );
    }
    absent
}

pub fn run(args: Args, config: &Path, context: &Context) -> Result {
    if args.cancel {
        return cancel(&mut writer(config)?, context);
    }
    let (is_plan, request, mut target) = (args.plan, args.request()?, writer(config)?);
    let survey = interruptible("reading the source", |progress| {
        survey::run(&request, &mut target, progress)
    })?;
    let has = |kind| survey.findings.iter().any(|it| it.kind == kind);
    let end = |copied: Option<serde_json::Value>, text: &str| match context.json {
        true => println!("{}", json!({"plan": survey, "copied": copied})),
        false => println!("{text}"),
    };
    context.note(&describe(&survey));
    if has(Kind::Obstacle) {
        end(
            None,
            "The obstacles prevent the import. Nothing was changed.",
        );
        return Ok(Exit::Attention);
    }
    if is_plan {
        end(None, "There is no obstacle. Nothing was changed.");
        return Ok(Exit::Done);
    }
    if has(Kind::Change) {
        context.confirm(
            "The copy will have the changes that --plan lists. The source stays as it is.",
        )?;
    }
    let copied = interruptible("copying", |progress| {
        copy::run(&request, &survey, &mut target, progress)
    })?;
    let copy::Copied {
        bytes,
        copy_s,
        tables,
        rows,
        ..
    } = copied;
    context.note(&format!(
        "Copied {} in {copy_s:.1} s. Tables: {tables}. Rows: {rows}.",
        size(bytes)
    ));
    let mut result = json!(copied);
    result["not_compared"] = json!(report_checksums(&request.source, &copied, context));
    if let Ok(config) = read_config(config)
        && let Err(error) = super::take_base(&config, context)
    {
        eprintln!(
            "warning: no base backup was taken: {}; run `quorate database backup`",
            error.reason
        );
    }
    end(
        Some(result),
        if request.follows {
            "The site follows the source. To move the writes here, run `quorate database cutover`."
        } else {
            "The site serves the imported databases."
        },
    );
    Ok(Exit::Done)
}

fn cancel(target: &mut Target, context: &Context) -> Result {
    let (source, databases) = cutover::subject(target).map_err(failed)?;
    context.confirm(&format!(
        "The site's copy of {} from {source} will be dropped.",
        databases.join(", ")
    ))?;
    if let Some(warning) = interruptible("removing the copy", |_| cutover::cancel(target))? {
        eprintln!("warning: {warning}");
    }
    context.say("The import is cancelled.");
    Ok(Exit::Done)
}

pub fn cut_over(config: &Path, context: &Context) -> Result {
    let mut target = writer(config)?;
    let (source, databases) = cutover::subject(&mut target).map_err(failed)?;
    let names = databases.join(", ");
    context.confirm(&format!("All of {source} will become read-only, and its accounts for {names} will be locked. Clients must then use this site."))?;
    let (pause, undoing) = interruptible("catching up", |progress| {
        cutover::run(&mut target, progress)
    })?;
    if context.json {
        println!(
            "{}",
            json!({"databases": databases, "pause_s": pause.as_secs_f64(), "undo_sql": undoing})
        );
    } else {
        println!(
            "The site serves {names}. Writes were stopped for {:.1} s.\nThe source is read-only. To go back, and lose what is written from now on, run there:\n  {undoing}",
            pause.as_secs_f64()
        );
    }
    Ok(Exit::Done)
}
