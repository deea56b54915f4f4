//! `quorate watch`: probes a site's services from this host, and runs its periodic tasks.

use std::path::PathBuf;

use quorate_client::configure::Current;
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::reader::Source;
use quorate_probe::settings::{self, Settings};
use quorate_status::services::is_entrance_open;
use quorate_watch::Attempt;
use serde_json::json;

const LOCK_FILE: &str = "/run/quorate-watch.lock";

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Make one request to each service at the virtual address and at each open entrance, print the results, and exit with 6 if one fails.
    #[arg(long)]
    once: bool,
    /// The settings that `quorate up` has written.
    #[arg(long, value_name = "FILE", default_value = settings::FILE)]
    config: PathBuf,
}

fn invalid(reason: String) -> Error {
    let help = "run this as root, on a host of a site; `quorate up` writes the file. To follow the cluster, run `quorate status --watch`";
    Error::new(ErrorCode::InvalidFile, reason, help).exit(Exit::Configuration)
}

/// Reads the settings of this host's `quorate watch`.
pub fn read_settings(path: &std::path::Path) -> Result<Settings> {
    let source = Source::read(path).map_err(|error| invalid(error.reason))?;
    // The parser's message could quote the password.
    toml::from_str(source.exact_text()?).map_err(|_| invalid(format!("{} is damaged", source.name)))
}

/// Runs until it is stopped, or once.
pub fn run(args: Args, context: &Context) -> Result {
    let mut settings = read_settings(&args.config)?;
    if args.once {
        let has_entrances = settings
            .services
            .iter()
            .any(|service| !service.at_entrances.is_empty());
        let current = has_entrances
            .then(|| Current::fetch_or_time_out(context).ok())
            .flatten();
        if current
            .as_ref()
            .is_some_and(|current| quorate_watch::is_address_elsewhere(&settings, &current.state))
        {
            settings
                .services
                .iter_mut()
                .for_each(|service| service.at_address = None);
        }
        let is_open = |host: &str| {
            current
                .as_ref()
                .is_none_or(|current| is_entrance_open(&current.state, host))
        };
        return Ok(show(&quorate_watch::once(&settings, is_open), context));
    }
    // Two processes would consume each other's messages, and overwrite each other's reports.
    let lock = std::fs::File::create(LOCK_FILE)
        .map_err(|error| invalid(format!("cannot create {LOCK_FILE}: {error}")))?;
    if lock.try_lock().is_err() {
        let help = "to probe the services now, add --once; to follow the cluster, run `quorate status --watch`";
        return Err(Error::new(
            ErrorCode::Usage,
            "`quorate watch` already runs on this host",
            help,
        )
        .exit(Exit::Usage));
    }
    let reason = quorate_watch::run(settings, context);
    Err(Error::new(
        ErrorCode::System,
        reason,
        "systemd starts `quorate watch` again",
    ))
}

fn show(all: &[Attempt], context: &Context) -> Exit {
    if context.json {
        let one = |it: &Attempt| json!({"service": it.service, "entrance": it.entrance, "took_ms": it.took.as_millis(), "error": it.error, "is_rejected": it.is_rejected});
        println!("{}", json!({"probes": Vec::from_iter(all.iter().map(one))}));
    } else if all.is_empty() {
        println!("This host probes no service.");
    }
    for Attempt {
        service,
        entrance,
        took,
        error,
        ..
    } in all.iter().filter(|_| !context.json)
    {
        let service = entrance
            .as_ref()
            .map_or_else(|| service.clone(), |host| format!("{service} at {host}"));
        context.say(&match error {
            None => format!("{service}: answered in {} ms", took.as_millis()),
            Some(error) => format!("{service}: FAILED: {error}"),
        });
    }
    if all.iter().all(|it| it.error.is_none()) {
        Exit::Done
    } else {
        Exit::Attention
    }
}
