//! `quorate database copy` and `restore-table`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_backup::archive::Archive;
use quorate_backup::plan::Target;
use quorate_backup::restore::{Point, Snapshot};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_mariadb::{Database, Login};
use quorate_operations::database::{confirm, copy, failed, read_config, with_progress};

use super::Source;
use super::import::{parse_server, read_small};
use super::list::transaction_line;
use super::restore::parse_target;

/// Arguments of `copy`.
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("target").required(true))]
pub struct Args {
    /// The point, as for `restore`.
    #[arg(long, value_name = "TIME|GTID", value_parser = parse_target, default_value = "latest")]
    to: Target,
    /// Only these databases.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    database: Vec<String>,
    /// Write a dump to this new file, or with - to standard output. A name that ends with .gz or .zst is compressed.
    #[arg(long, group = "target", value_name = "FILE")]
    output: Option<PathBuf>,
    /// Load the databases into this server, in the place of those that it has under their names.
    #[arg(
        long,
        group = "target",
        value_name = "USER@HOST[:PORT]",
        requires = "password_file"
    )]
    onto: Option<String>,
    /// A file with that user's password.
    #[arg(long, value_name = "FILE", requires = "onto")]
    password_file: Option<PathBuf>,
    /// Require TLS, and verify that server with the CAs in this file.
    #[arg(long, value_name = "FILE", requires = "onto")]
    ca: Option<PathBuf>,
    #[command(flatten)]
    source: Source,
}

/// Arguments of `restore-table`.
#[derive(Debug, clap::Args)]
pub struct TableArgs {
    /// The table, such as shop.orders.
    #[arg(value_name = "DATABASE.TABLE")]
    table: String,
    /// The point, as for `restore` [default: just before the table was last dropped or emptied].
    #[arg(long, value_name = "TIME|GTID", value_parser = parse_target)]
    to: Option<Target>,
    /// Give it another name, and leave out its foreign keys and triggers.
    #[arg(long = "as", value_name = "NAME")]
    name: Option<String>,
    #[command(flatten)]
    source: Source,
}

fn usage(reason: impl Into<String>, help: &str) -> Error {
    Error::new(ErrorCode::Usage, reason, help).exit(Exit::Usage)
}

fn restore(archive: &Archive, target: Target, config: &Path) -> Result<(Point, Snapshot)> {
    let parent = read_config(config).map_or_else(
        |_| PathBuf::from("/var/tmp"),
        |config| config.work_directory,
    );
    with_progress(|progress| {
        let point = Point::find(archive, &archive.catalog()?, target, None, progress)?;
        let snapshot = Snapshot::open(archive, &point, &parent, progress)?;
        Ok((point, snapshot))
    })
}

impl Args {
    fn login(&self) -> Result<Option<Login>> {
        let (Some(server), Some(file)) = (&self.onto, &self.password_file) else {
            return Ok(None);
        };
        let (user, host, port) = parse_server(server).ok_or_else(|| {
            usage(
                format!("`{server}` is not USER@HOST or USER@HOST:PORT"),
                "put an IPv6 address in brackets",
            )
        })?;
        Ok(Some(Login {
            host: host.to_owned(),
            port,
            user: user.to_owned(),
            password: read_small(file)?,
            trusted: self.ca.as_deref().map(read_small).transpose()?,
            is_plain: false,
        }))
    }
}

pub fn run(args: &Args, config: &Path, context: &Context) -> Result {
    if let Some(path) = args
        .output
        .as_ref()
        .filter(|path| *path != Path::new("-") && path.exists())
    {
        return Err(Error::new(
            ErrorCode::FileExists,
            format!("{} exists", path.display()),
            "name a new file",
        ));
    }
    let (login, mut local) = (args.login()?, super::alter::local_server().ok());
    let connect = |login: &Login| {
        Database::remote(login, Duration::from_secs(20)).map_err(|error| {
            Error::new(
                ErrorCode::ProgramFailed,
                format!("{login}: {error}"),
                "check --onto and the password",
            )
        })
    };
    // A mistake should not wait for the restore.
    if let Some(login) = &login {
        copy::occupied(&mut connect(login)?, local.as_mut(), &[]).map_err(failed)?;
    }
    let (point, mut snapshot) = restore(&args.source.open(config)?, args.to, config)?;
    let databases = copy::databases(&mut snapshot, &args.database).map_err(failed)?;
    let place = match (&login, &args.output) {
        (Some(login), _) => {
            let occupied =
                copy::occupied(&mut connect(login)?, local.as_mut(), &databases).map_err(failed)?;
            if !occupied.is_empty() {
                confirm(
                    context,
                    &format!(
                        "All tables of {} on {login} will be replaced.",
                        occupied.join(", ")
                    ),
                )?;
            }
            with_progress(|progress| {
                progress("loading the databases");
                copy::send(&snapshot, &databases, login)
            })?;
            login.to_string()
        }
        (None, path) => {
            let path = path.as_deref().unwrap_or(Path::new("-"));
            copy::write(&snapshot, &databases, path).map_err(failed)?;
            path.display().to_string()
        }
    };
    if place != "-" {
        context.say(&format!(
            "Copied {} as of {} to {place}. It has no accounts.",
            databases.join(", "),
            point.gtid()
        ));
    }
    Ok(Exit::Done)
}

pub fn restore_table(args: &TableArgs, config: &Path, context: &Context) -> Result {
    let (database, table) = quorate_mariadb::alter::split_name(&args.table, None)
        .map_err(|reason| usage(reason, ""))?;
    let (name, socket) = (
        args.name.as_ref().unwrap_or(&table),
        read_config(config)?.database.socket,
    );
    let mut live =
        Database::own(&socket.to_string_lossy()).map_err(|error| failed(error.into()))?;
    copy::check_free(&mut live, &database, name).map_err(failed)?;
    let archive = args.source.open(config)?;
    let target = match args.to {
        Some(target) => target,
        None => {
            let (removal, target) = with_progress(|progress| {
                copy::before_removal(&archive, &archive.catalog()?, (&database, &table), progress)
            })?;
            context.note(&format!(
                "Restoring the moment before:\n  {}",
                transaction_line(&removal)
            ));
            target
        }
    };
    let (point, mut snapshot) = restore(&archive, target, config)?;
    let rows = with_progress(|progress| {
        progress("loading the table");
        copy::check_free(&mut live, &database, name)?;
        copy::restore_table(&mut snapshot, &mut live, &socket, (&database, &table), name)
    })?;
    context.say(&format!(
        "Restored {database}.{name} with {rows} rows, as of {}.",
        point.gtid()
    ));
    Ok(Exit::Done)
}
