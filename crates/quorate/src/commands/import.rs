//! `quorate import`: a site file and a configuration for a cluster that Pacemaker runs.

use std::path::PathBuf;

use quorate_model::diag::{Code, Severity};
use quorate_model::lint::{self, Facts};
use quorate_site::import::{self, Omission};
use quorate_site::site::Site;
use quorate_site::up::Remote;
use serde_json::json;

use crate::cli::context::Context;
use crate::cli::error::{Error, ErrorCode, Exit, Result};
use crate::cli::reader::Source;
use crate::configure::{read_file, to_crm};
use crate::site_files::{AccessArgs, create_all};

const COROSYNC_FILE: &str = "/etc/corosync/corosync.conf";

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Read both inputs from this node of the running cluster.
    #[arg(long, value_name = "HOST", required_unless_present = "cib", conflicts_with_all = ["cib", "corosync"])]
    from: Option<String>,
    /// Corosync's configuration.
    #[arg(long, value_name = "FILE", default_value = COROSYNC_FILE)]
    corosync: PathBuf,
    /// Pacemaker's configuration, as CIB XML or crm text.
    #[arg(long, value_name = "FILE")]
    cib: Option<PathBuf>,
    /// The site file to create. The configuration is written beside it, with the extension `crm`.
    #[arg(long, short, default_value = "site.toml", value_name = "FILE")]
    output: PathBuf,
    #[command(flatten)]
    access: AccessArgs,
}

/// Writes the two files, and lists what has no equivalent.
pub fn run(args: Args, context: &Context) -> Result {
    let (corosync, configuration) = match (&args.from, &args.cib) {
        (Some(host), _) => {
            let remote = Remote::new(args.access.into())?;
            let read = |command: &str| {
                remote.run(host, host, command).map_err(|problem| {
                    let help = if problem.help.is_empty() {
                        "name a node on which Pacemaker runs"
                    } else {
                        &problem.help
                    };
                    Error::new(
                        ErrorCode::ProgramFailed,
                        format!("cannot run `{command}` on {host}: {}", problem.message),
                        help,
                    )
                })
            };
            (
                read(&format!("cat {COROSYNC_FILE}"))?,
                to_crm("CIB", &read("cibadmin --query")?)?,
            )
        }
        (None, file) => {
            let corosync = Source::read(&args.corosync)?.exact_text()?.to_owned();
            (
                corosync,
                read_file(&file.clone().unwrap_or_default(), "", false)?,
            )
        }
    };
    let (document, findings) = lint::check(&configuration, &Facts::default());
    let nodes = document.configuration().nodes.iter();
    let members = nodes.filter(|node| node.kind.as_deref() != Some("remote"));
    let members: Vec<&str> = members.map(|node| node.uname.as_str()).collect();
    let path = args.output.with_extension("crm");
    let file_name = path.file_name().unwrap_or_default().display().to_string();
    let mut imported = import::site(
        &args.corosync.display().to_string(),
        &corosync,
        &members,
        &file_name,
    )?;
    let name = args.output.display().to_string();
    Site::parse(&name, &imported.site)?;
    create_all(&[(&args.output, &imported.site), (&path, &configuration)])?;
    let errors = findings
        .iter()
        .filter(|finding| finding.severity == Severity::Error)
        .count();
    for finding in findings
        .iter()
        .filter(|f| f.severity == Severity::Error || f.code == Code::NoEffect)
    {
        let line = finding.span.map_or(1, |span| {
            1 + configuration[..span.start].matches('\n').count()
        });
        imported.omissions.push(Omission {
            settings: vec![format!("{file_name}:{line}")],
            reason: format!("{}: {}", finding.severity.as_str(), finding.message),
        });
    }
    if context.json {
        println!(
            "{}",
            json!({"site": args.output, "configuration": path, "without_equivalent": imported.omissions, "errors": errors})
        );
    } else {
        println!("Wrote {name} and {}.", path.display());
        if !imported.omissions.is_empty() {
            println!("\nWithout an equivalent:");
        }
        for omission in &imported.omissions {
            println!(
                "  {}\n      {}",
                omission.settings.join(", "),
                omission.reason
            );
        }
        match errors {
            0 => println!("\nNext: quorate up --adopt --plan {name}"),
            _ => println!(
                "\nThe configuration has errors. Next: quorate check {}",
                path.display()
            ),
        }
    }
    Ok(if errors == 0 {
        Exit::Done
    } else {
        Exit::Configuration
    })
}
