//! `quorate web`, and its users.

use std::io::IsTerminal;
use std::net::SocketAddr;
use std::path::PathBuf;

use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_console::web::{self, users};
use quorate_node::remote::role::Role;
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The address and port to listen on. Any address but loopback requires TLS.
    #[arg(
        long,
        value_name = "ADDRESS:PORT",
        default_value = "127.0.0.1:5408",
        env = "QUORATE_WEB_LISTEN",
        hide_env_values = true
    )]
    listen: SocketAddr,
    /// The server's certificate chain (PEM). With TLS, everybody must log in.
    #[arg(
        long,
        value_name = "FILE",
        requires = "key",
        env = "QUORATE_WEB_CERTIFICATE",
        hide_env_values = true
    )]
    certificate: Option<PathBuf>,
    /// The certificate's private key (PEM).
    #[arg(
        long,
        value_name = "FILE",
        requires = "certificate",
        env = "QUORATE_WEB_KEY",
        hide_env_values = true
    )]
    key: Option<PathBuf>,
    /// The file with the users of the login.
    #[arg(
        long,
        global = true,
        value_name = "FILE",
        default_value = "/etc/quorate/web-users",
        env = "QUORATE_WEB_USERS",
        hide_env_values = true
    )]
    users: PathBuf,
    #[command(subcommand)]
    change: Option<Change>,
}

#[derive(Debug, clap::Subcommand)]
enum Change {
    /// Add a user on this node, or set a user's role and password. The password is read from standard input.
    AddUser {
        /// The name, which is recorded with the user's changes.
        name: String,
        /// `read`: view. `operate`: also use the actions. `configure`: also change the configuration.
        #[arg(long, default_value = "read", value_parser = ["read", "operate", "configure"])]
        role: String,
    },
    /// Remove a user on this node. The user's sessions end at once.
    RemoveUser {
        /// The name.
        name: String,
    },
}

/// Serves until it is stopped, or changes the users.
pub fn run(args: Args, context: &Context) -> Result {
    match args.change {
        None => web::serve(
            context,
            args.listen,
            args.certificate.zip(args.key),
            args.users,
        ),
        Some(Change::AddUser { name, role }) => {
            super::client::check_name(&name)?;
            let role = Role::parse(&role).unwrap_or(Role::Read);
            users::add(&args.users, &name, role, &read_password()?)?;
            context.say(&format!(
                "`{name}` can log in on this node with the role `{}`.",
                role.as_str()
            ));
            Ok(Exit::Done)
        }
        Some(Change::RemoveUser { name }) => {
            users::remove(&args.users, &name)?;
            context.say(&format!("Removed `{name}` on this node."));
            Ok(Exit::Done)
        }
    }
}

fn read_password() -> Result<String> {
    let input = std::io::stdin();
    let modes = input
        .is_terminal()
        .then(|| tcgetattr(&input).ok())
        .flatten();
    if let Some(mut hidden) = modes.clone() {
        hidden.local_modes.remove(LocalModes::ECHO);
        hidden.local_modes.insert(LocalModes::ECHONL);
        let _ = tcsetattr(&input, OptionalActions::Now, &hidden);
        eprint!("Password: ");
    }
    let mut line = String::new();
    let read = input.read_line(&mut line);
    if let Some(modes) = modes {
        let _ = tcsetattr(&input, OptionalActions::Now, &modes);
    }
    read.map_err(|error| {
        Error::new(
            ErrorCode::Io,
            format!("cannot read the password: {error}"),
            "",
        )
    })?;
    Ok(quorate_client::reader::unmarked(&line)
        .trim_end_matches(['\r', '\n'])
        .to_owned())
}
