//! `quorate token create`: what a further node needs to join.

use quorate_client::connection::{Client, who};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_core::api::admin::{Request, Response};
use quorate_node::clock;
use quorate_node::config::NodeConfig;
use quorate_node::files;
use quorate_node::link::tls::Identity;
use quorate_node::pki::certificate::Facts;
use quorate_node::pki::token::Token;
use quorate_node::pki::{authority, random};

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
    /// Create a single-use token for one node to join.
    Create {
        /// Number of minutes for which the token is valid.
        #[arg(long, default_value_t = 60, value_name = "MINUTES", value_parser = clap::value_parser!(u32).range(1..=10_080))]
        expires: u32,
        #[command(flatten)]
        directories: Directories,
    },
}

/// Makes one.
pub fn run(args: Args, context: &Context) -> Result {
    let What::Create {
        expires,
        directories,
    } = args.what;
    let failed = |e: &dyn std::fmt::Display| {
        Error::new(
            ErrorCode::Credentials,
            e.to_string(),
            "run the command as root on a server of the cluster",
        )
    };
    let paths = directories.paths();
    let config = NodeConfig::load(&paths).map_err(|e| failed(&e))?;
    if config.witness {
        return Err(Error::new(
            ErrorCode::Credentials,
            "this node cannot create tokens: it does not have the key of the certificate \
             authority (CA)",
            "create the token on a server",
        ));
    }
    let certificate = files::read(&paths.ca_certificate())
        .map_err(|e| failed(&e))?
        .ok_or_else(|| {
            Error::new(
                ErrorCode::Credentials,
                "the CA certificate is missing on this node",
                "",
            )
        })?;
    let own = Identity::load(&paths).map_err(|e| failed(&e))?;
    let own = Facts::of_pem(&own.certificate_pem).map_err(|e| failed(&e))?;
    let token = Token {
        server: Token::server_of(&own),
        addresses: config.links.clone(),
        authority: authority::fingerprint(&certificate).map_err(|e| failed(&e))?,
        expires_s: clock::wall_s() + i64::from(expires) * 60,
        secret: random(),
    };
    let request = Request::Token {
        hash: token.hash(),
        expires_wall_ms: token.expires_s * 1000,
        who: who(),
    };
    match Client::connect(context)?.ask(&request)? {
        Response::Done { .. } => {}
        other => return Err(quorate_client::connection::unexpected(&other)),
    }
    if context.json {
        println!(
            "{}",
            serde_json::json!({"token": token.to_text(), "expires_s": token.expires_s})
        );
        return Ok(Exit::Done);
    }
    println!("{}", token.to_text());
    eprintln!(
        "\nThe token is valid for one node, for {expires} minutes. On that node, run:\n  echo \
         TOKEN | quorate join - --address ADDRESS [--address ADDRESS]"
    );
    Ok(Exit::Done)
}
