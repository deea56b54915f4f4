//! `quorate connections track|drain|accept`: what a site's units run so that clients neither wait nor fail.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_ocf::connections::{drain, tracker};

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Track the connections to a virtual address, and end those of its former holder when it arrives here.
    Track {
        /// The virtual address.
        address: IpAddr,
        /// This host's own address, as the other hosts list it.
        #[arg(long, value_name = "ADDRESS")]
        own: IpAddr,
        /// The other hosts that can hold the virtual address.
        #[arg(long, value_name = "ADDRESS", required = true, num_args = 1.., value_delimiter = ',')]
        peers: Vec<IpAddr>,
        /// The UDP port on which the hosts exchange their connections.
        #[arg(long, default_value_t = tracker::PORT)]
        port: u16,
        /// A file that keeps the known connections across an outage of all hosts.
        #[arg(long)]
        file: Option<PathBuf>,
        /// A port whose connections the kernel hands from the virtual address to this host's own.
        #[arg(long, value_name = "PORT")]
        translated: Option<u16>,
    },
    /// Refuse new connections to a service on this host, wait for the open ones, and reset the rest.
    Drain {
        /// Where the service listens.
        #[arg(value_name = "ADDRESS:PORT")]
        service: SocketAddr,
        /// Seconds to wait.
        #[arg(long, default_value_t = 20, value_name = "SECONDS")]
        wait: u16,
    },
    /// Accept new connections to a drained service again. That also happens two minutes after the drain's time limit.
    Accept {
        /// Where the service listens.
        #[arg(value_name = "ADDRESS:PORT")]
        service: SocketAddr,
    },
}

/// Runs it.
pub fn run(args: Args, context: &Context) -> Result {
    let failed = |what: String, help: &'static str| {
        move |error| Error::new(ErrorCode::System, format!("cannot {what}: {error}"), help)
    };
    let needs = "run it as root, with nftables and iproute2 installed";
    match args.command {
        Command::Track {
            address,
            own,
            peers,
            port,
            file,
            translated,
        } => {
            let listen = SocketAddr::new(own, port);
            let Err(error) = tracker::run(tracker::Settings {
                address,
                peers,
                listen,
                file,
                translated,
            });
            let help = "run it as root, with an address of this host as --own and a free --port";
            Err(failed(format!("track {address} from {listen}"), help)(
                error,
            ))
        }
        Command::Drain { service, wait } => {
            let left = drain::begin(service, Duration::from_secs(wait.into()))
                .map_err(failed(format!("drain {service}"), needs))?;
            context.say(&format!("Drained {service}. Connections reset: {left}."));
            Ok(Exit::Done)
        }
        Command::Accept { service } => {
            drain::end(service).map_err(failed(format!("open {service}"), needs))?;
            Ok(Exit::Done)
        }
    }
}
