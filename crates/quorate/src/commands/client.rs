//! `quorate client`: who may ask the cluster from another machine, and what.

use std::path::PathBuf;

use quorate_client::configure::write_new_private;
use quorate_client::connection::{self, change, who};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_core::api::admin::{Request, Switch};
use quorate_node::clock;
use quorate_node::files;
use quorate_node::pki::authority::Authority;
use quorate_node::remote::role::Role;

use super::directories::Directories;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    what: What,
}

/// What to do.
#[derive(Debug, clap::Subcommand)]
enum What {
    /// Create credentials for a remote operator.
    Add {
        /// The operator's name, as recorded in the history.
        name: String,
        /// `read`: view, with secrets masked. `operate`: also move, stop, clean up and fence.
        /// `configure`: full access.
        #[arg(long, default_value = "read", value_parser = ["read", "operate", "configure"])]
        role: String,
        /// Number of days for which the credentials are valid.
        #[arg(long, default_value_t = 90, value_parser = clap::value_parser!(u16).range(1..=730))]
        days: u16,
        /// The file to write [default: NAME.pem].
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
        #[command(flatten)]
        directories: Directories,
    },
    /// Revoke an operator's access on all nodes.
    /// This takes effect within seconds. Restoring an older configuration does not undo it.
    Revoke {
        /// The operator's name.
        name: String,
    },
    /// Restore a revoked operator's access.
    /// All unexpired credentials with that name become valid again, including lost ones.
    Allow {
        /// The operator's name.
        name: String,
    },
}

/// Does it.
pub fn run(args: Args, context: &Context) -> Result {
    match args.what {
        What::Add {
            name,
            role,
            days,
            out,
            directories,
        } => add(&name, &role, days, out, &directories, context),
        What::Revoke { name } => rights(name, Switch::Off, context),
        What::Allow { name } => rights(name, Switch::On, context),
    }
}

/// Refuses a name that cannot be an operator's.
pub fn check_name(name: &str) -> Result<()> {
    let is_good = !name.is_empty()
        && name.len() <= 64
        && name
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.' | '@'));
    if is_good {
        return Ok(());
    }
    Err(Error::new(
        ErrorCode::Usage,
        format!("invalid operator name `{name}`"),
        "use 1 to 64 letters, digits, '-', '_', '.' or '@'",
    )
    .exit(Exit::Usage))
}

fn add(
    name: &str,
    role: &str,
    days: u16,
    out: Option<PathBuf>,
    directories: &Directories,
    context: &Context,
) -> Result {
    check_name(name)?;
    // Without a daemon nobody knows; then it is he who is told.
    if connection::fetch(context).is_ok_and(|(state, _)| state.revoked.contains(name)) {
        return Err(Error::new(
            ErrorCode::OperatorRevoked,
            format!(
                "operator `{name}` is revoked: new credentials with that name would be rejected"
            ),
            format!(
                "choose another name, or run `quorate client allow {name}`, which also makes the earlier credentials valid again"
            ),
        ));
    }
    let failed = |e: &dyn std::fmt::Display| {
        Error::new(
            ErrorCode::Credentials,
            e.to_string(),
            "run the command as root on a server of the cluster",
        )
    };
    let role = Role::parse(role).ok_or_else(|| Error::new(ErrorCode::Usage, "unknown role", ""))?;
    let paths = directories.paths();
    let need = |path: PathBuf| {
        files::read(&path)
            .map_err(|e| failed(&e))?
            .ok_or_else(|| failed(&format!("{} does not exist on this node", path.display())))
    };
    let trusted = need(paths.ca_certificate())?;
    let authority = Authority::load(&trusted, &need(paths.ca_key())?).map_err(|e| failed(&e))?;
    let (certificate, key) = authority
        .issue_client(name, role, clock::wall_s(), i64::from(days))
        .map_err(|e| failed(&e))?;
    let path = out.unwrap_or_else(|| PathBuf::from(format!("{name}.pem")));
    write_new_private(&path, &format!("{certificate}{key}{trusted}")).map_err(|e| {
        Error::new(
            ErrorCode::Io,
            format!("{}: {e}", path.display()),
            "choose another file with --out",
        )
    })?;
    context.say(&format!(
        "Wrote {} with the credentials of `{name}` (role {}, valid for {days} days). Keep the \
         file secret. On the operator's machine, run: quorate --remote ADDRESS --credentials {} \
         status",
        path.display(),
        role.as_str(),
        path.display()
    ));
    Ok(Exit::Done)
}

/// Not in the configuration: that would give the rights back with the next text that lacks them.
fn rights(name: String, switch: Switch, context: &Context) -> Result {
    check_name(&name)?;
    let request = Request::Rights {
        operator: name,
        switch,
        who: who(),
    };
    change(context, &request)
}
