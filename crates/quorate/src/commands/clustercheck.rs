//! `quorate clustercheck`: the HTTP health check of the database on this host.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::reader::Source;
use quorate_galera::verdict::Policy;
use quorate_ocf::clustercheck::check::{Check, Settings};
use quorate_ocf::clustercheck::server;
use quorate_ocf::my_cnf;
use serde_json::json;

use quorate_operations::host::option_files;

/// Serve a load balancer's health check: 200 if the local Galera server is available, otherwise 503
/// with the reason.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Report a donor as available even if another server could replace it. This does not apply to
    /// rsync, rsync_wan and mysqldump transfers, which block the donor.
    #[arg(
        short = 'a',
        long,
        value_name = "0|1",
        num_args = 0..=1,
        default_value = "0",
        default_missing_value = "1",
        hide_default_value = true,
        value_parser = ["0", "1"]
    )]
    available_when_donor: String,
    /// Report a read-only server as unavailable.
    #[arg(short = 'r', long)]
    disable_when_readonly: bool,
    /// Cache the result for this many seconds.
    #[arg(short = 'c', long, value_name = "SECONDS", default_value_t = 1.0)]
    cache_time: f64,
    /// Option file with the database connection settings in its `[client]` group.
    #[arg(
        short = 'f',
        long,
        value_name = "FILE",
        default_value = "/etc/galera-python-clustercheck/my.cnf"
    )]
    conf: PathBuf,
    /// Port to listen on.
    #[arg(short = 'p', long, default_value_t = 8000)]
    port: u16,
    /// Listen on IPv6 only.
    #[arg(short = '6', long, conflicts_with = "ipv4")]
    ipv6: bool,
    /// IPv4 address to listen on.
    #[arg(short = '4', long, value_name = "IPV4", default_value = "0.0.0.0")]
    ipv4: Ipv4Addr,
    /// IPv4 or IPv6 address to listen on.
    #[arg(long, conflicts_with_all = ["ipv4", "ipv6"])]
    address: Option<IpAddr>,
    /// Report the database as unavailable if it takes longer than this many milliseconds to
    /// respond.
    #[arg(long, value_name = "MS", default_value_t = 2000)]
    timeout: u64,
    /// Respond with 503 while this file exists.
    #[arg(
        long,
        value_name = "FILE",
        default_value = "/run/quorate/clustercheck-maintenance"
    )]
    maintenance_file: PathBuf,
    /// Check once, print the result, and exit with 0 (available) or 6 (unavailable).
    #[arg(long)]
    once: bool,
}

/// Serves until it is killed.
pub fn run(args: Args, context: &Context) -> Result {
    let settings = settings(&args)?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| {
            Error::new(
                ErrorCode::System,
                format!("cannot start the event loop: {error}"),
                "",
            )
        })?;
    let check = Arc::new(Check::new(settings));
    if args.once {
        let verdict = runtime.block_on(check.verdict());
        if context.json {
            println!(
                "{}",
                json!({"serves": verdict.serves, "reason": verdict.reason})
            );
        } else {
            println!("{}", verdict.reason);
        }
        return Ok(if verdict.serves {
            Exit::Done
        } else {
            Exit::Attention
        });
    }
    let host: IpAddr = if args.ipv6 {
        Ipv6Addr::UNSPECIFIED.into()
    } else {
        args.ipv4.into()
    };
    let address = SocketAddr::new(args.address.unwrap_or(host), args.port);
    runtime.block_on(async {
        let listener = server::bind(address).await.map_err(|error| {
            Error::new(
                ErrorCode::CannotListen,
                format!("cannot listen on {address}: {error}"),
                "choose another port with -p, or stop the process that uses this one",
            )
        })?;
        eprintln!("The database health check listens on {address}.");
        server::serve(listener, check).await;
        Ok(Exit::Done)
    })
}

fn settings(args: &Args) -> Result<Settings> {
    let source = Source::read(&args.conf).map_err(|error| {
        Error::new(ErrorCode::InvalidFile,
            error.reason,
            "create the file with a [client] group (user, password, socket or host), or choose another with -f",
        )
    })?;
    let included = option_files::included_by(source.exact_text()?);
    let paths: Vec<_> = included.iter().map(|f| f.0.to_string_lossy()).collect();
    let mut files = vec![(source.name.as_str(), source.text.as_str())];
    let texts = included.iter().map(|(_, text)| text.as_str());
    files.extend(paths.iter().map(AsRef::as_ref).zip(texts));
    let client = my_cnf::parse_files(&files).map_err(|(index, error)| {
        let file = files[index].0;
        Error::new(
            ErrorCode::InvalidFile,
            format!("{file}: {error}"),
            "fix the option file",
        )
    })?;
    if !args.cache_time.is_finite() || !(0.0..=3600.0).contains(&args.cache_time) {
        return Err(Error::new(
            ErrorCode::Usage,
            format!("invalid --cache-time {}", args.cache_time),
            "use 0 to 3600 seconds",
        )
        .exit(Exit::Usage));
    }
    Ok(Settings {
        client,
        policy: Policy {
            available_when_donor: args.available_when_donor == "1",
            disable_when_read_only: args.disable_when_readonly,
        },
        cache: Duration::from_secs_f64(args.cache_time),
        timeout: Duration::from_millis(args.timeout),
        maintenance_file: Some(args.maintenance_file.clone()),
    })
}
