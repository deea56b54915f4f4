//! `quorate database`.

mod alter;
mod copy;
mod definers;

mod import;
mod list;

mod restore;
mod second_site;

use std::path::{Path, PathBuf};

use quorate_backup::archive::Archive;
use quorate_backup::catalog::stamp;
use quorate_backup::config::{self, Config, Destination};
use quorate_backup::{base, site, size, verify};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use serde_json::json;

use quorate_operations::database::daemon::{self, Daemon};
use quorate_operations::database::{failed, read_config, repair, services, with_progress};
pub use restore::{parse_gtid, portable_target};

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The backup settings of this host, as written by `quorate up`.
    #[arg(long, global = true, value_name = "FILE", default_value = config::CONFIG)]
    config: PathBuf,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, clap::Subcommand)]
enum Action {
    /// Show the running statements with their clients and lock holders, and those that take most time.
    Activity,
    /// Change a table's definition while clients write.
    Alter(alter::Args),
    /// Take a base backup of this host's server now.
    Backup,
    /// Show the spans of time that can be restored, and the base backups.
    List(list::Args),
    /// Read and authenticate every file of the backups.
    Verify {
        /// Also replay the untested logs in a scratch directory, and compare the result with the live data.
        #[arg(long, conflicts_with = "from")]
        restore: bool,
        #[command(flatten)]
        source: Source,
    },
    /// Restore the database to a time or a transaction, in place or into a directory.
    Restore(restore::Args),
    /// Get one dropped or emptied table back from the backups.
    RestoreTable(copy::TableArgs),
    /// Copy the databases from the backups into a dump or onto another server, as for staging.
    Copy(copy::Args),
    /// Accept the losses of restorable points that `status` reports.
    Acknowledge,
    /// Make this cluster the owner of its destination, in the place of another one.
    Claim,
    /// Give all Galera servers the data and accounts of this one, and convert tables that are not replicated.
    Repair,
    /// Create the missing accounts as which views, triggers, routines and events run.
    RepairDefiners(definers::Args),
    /// Copy databases and their accounts from a server or a dump into this site.
    Import(import::Args),
    /// Make the source of an import with --follow read-only, and let this site take its writes.
    Cutover,
    /// Make the standby site the primary, and this site its standby. Nothing is lost.
    Switch(second_site::SwitchArgs),
    /// Make this standby site the primary after the loss of the other site, or rehearse that.
    Promote(second_site::PromoteArgs),
    /// Compare this standby site's rows, definitions and accounts with the primary's now.
    Compare,
    /// Replace this standby site's data with a new copy of the primary's.
    Reseed,
    /// Run one of the backup services in the foreground.
    #[command(hide = true)]
    Run {
        #[arg(value_enum)]
        service: Service,
    },
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum Service {
    /// Archive the binary log.
    Archive,
    /// Run the scheduled jobs.
    Jobs,
    /// Keep binary logs from filling the disk.
    Guard,
    /// Serve the destination's directory.
    Store,
}

/// Where to read backups, if not at the site's destination.
#[derive(Debug, Default, clap::Args)]
struct Source {
    /// Read this directory, or this remote of rclone as NAME:PATH. With --key-file, the host need not belong to a site.
    #[arg(long, value_name = "DIRECTORY")]
    from: Option<PathBuf>,
    /// A file with the value of `backup.key` from the secrets file.
    #[arg(long, value_name = "FILE")]
    key_file: Option<PathBuf>,
}

impl Source {
    fn open(&self, config: &Path) -> Result<Archive> {
        let copy = self.from.clone().map(|path| {
            match path.to_str().filter(|it| {
                it.split('/').next().is_some_and(|it| it.contains(':')) && !path.exists()
            }) {
                None => Destination::Directory { path },
                Some(remote) => Destination::Rclone {
                    remote: remote.to_owned(),
                    // The site's settings describe only the remote of its own destination.
                    config_file: match read_config(config).map(|it| it.destination) {
                        Ok(Destination::Rclone {
                            remote: own,
                            config_file,
                        }) if own.split(':').next() == remote.split(':').next() => config_file,
                        _ => None,
                    },
                },
            }
        });
        let (destination, key_file) = match (copy, self.key_file.clone()) {
            (Some(destination), Some(key_file)) => (destination, key_file),
            (copy, key_file) => {
                let own = read_config(config)?;
                (
                    copy.unwrap_or(own.destination),
                    key_file.unwrap_or(own.key_file),
                )
            }
        };
        Archive::open(&destination, &key_file).map_err(failed)
    }
}

/// Runs it.
pub fn run(args: Args, context: &Context) -> Result {
    if context.remote.is_some() && !matches!(args.action, Action::Activity) {
        let help = "log in to a database server, and run it there";
        return Err(Error::new(
            ErrorCode::Usage,
            "`quorate database` does not work with --remote",
            help,
        )
        .exit(Exit::Usage));
    }
    match args.action {
        Action::Backup => backup(&read_config(&args.config)?, context),
        Action::List(list) => list::run(&list, &args.config, context),
        Action::Verify { restore, source } => {
            let live = restore.then(|| read_config(&args.config)).transpose()?;
            check(&source.open(&args.config)?, live.as_ref(), context)
        }
        Action::Restore(restore) => restore::run(&restore, &args.config, context),
        Action::RestoreTable(table) => copy::restore_table(&table, &args.config, context),
        Action::Copy(copy) => copy::run(&copy, &args.config, context),
        Action::Activity => alter::activity(context),
        Action::Alter(alter) => alter::run(&alter, context),
        Action::Acknowledge => daemon::acknowledge(context),
        Action::Claim => daemon::claim(&Source::default().open(&args.config)?, context),
        Action::Import(import) => import::run(import, &args.config, context),
        Action::Cutover => import::cut_over(&args.config, context),
        Action::Switch(switch) => second_site::switch(&switch, context),
        Action::Promote(promote) => second_site::promote(&promote, &args.config, context),
        Action::Compare => second_site::compare(context),
        Action::Reseed => second_site::reseed(context),
        Action::Repair => repair::run(&args.config, context),
        Action::RepairDefiners(repair) => definers::run(&repair, &args.config, context),
        Action::Run { service } => {
            let ended = match service {
                Service::Archive => services::archive(&read_config(&args.config)?, context),
                Service::Jobs => services::jobs(&read_config(&args.config)?, context),
                Service::Guard => quorate_backup::guard::run(&read_config(&args.config)?),
                Service::Store => config::read(&args.config)
                    .and_then(|settings| quorate_backup::store::serve(&settings)),
            };
            ended.map(|()| Exit::Done).map_err(failed)
        }
    }
}

fn backup(config: &Config, context: &Context) -> Result {
    let base = take_base(config, context)?;
    if context.json {
        println!("{base}");
    }
    Ok(Exit::Done)
}

fn take_base(config: &Config, context: &Context) -> Result<serde_json::Value> {
    let archive = Archive::open(&config.destination, &config.key_file).map_err(failed)?;
    Daemon::new(context)
        .require_owner(&archive)
        .map_err(failed)?;
    let base = with_progress(|progress| base::take(config, &archive, progress))?;
    for failure in site::save(config, &archive).unwrap_or_else(|error| vec![error.message]) {
        eprintln!("warning: the site's files were not saved completely: {failure}");
    }
    context.note(&format!(
        "Stored the base backup {} at {}: {} in {:.1} s.",
        stamp(base.began_ms),
        base.gtid(base.last),
        size(base.file.bytes),
        (base.finished_ms - base.began_ms) as f64 / 1000.0
    ));
    Ok(list::base_json(&base))
}

fn check(archive: &Archive, live: Option<&Config>, context: &Context) -> Result {
    let catalog = with_progress(|_| archive.catalog())?;
    let mut problems = with_progress(|progress| verify::files(archive, &catalog, progress))?;
    if catalog.bases().next().is_none() {
        problems.push("the destination has no base backup".to_owned());
    }
    if problems.is_empty() {
        let bytes = catalog.files.values().sum();
        context.note(&format!(
            "All {} files ({}) are intact, and no log is missing.",
            catalog.files.len(),
            size(bytes)
        ));
    }
    for problem in &problems {
        context.note(&format!("PROBLEM: {problem}"));
    }
    let test = live.map(|config| {
        with_progress(|progress| {
            let daemon = Daemon::new(context);
            daemon.require_owner(archive)?;
            verify::restore_test(config, &daemon, archive, progress)
        })
    });
    let (test, failures) = test.transpose()?.unzip();
    for failure in failures
        .into_iter()
        .flatten()
        .map(|it| format!("the restore test failed {it}"))
    {
        context.note(&format!("PROBLEM: {failure}"));
        problems.push(failure);
    }
    if let Some(test) = &test {
        context.note(&format!(
            "A restore to {} took {:.1} s. Its definitions, accounts and {} tables equal the live ones.",
            test.gtid,
            test.restore_ms as f64 / 1000.0,
            test.tables
        ));
    }
    if context.json {
        println!(
            "{}",
            json!({"files": catalog.files.len(), "problems": problems, "test": test})
        );
    }
    Ok(if problems.is_empty() {
        Exit::Done
    } else {
        Exit::Attention
    })
}
