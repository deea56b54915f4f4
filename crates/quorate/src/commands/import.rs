//! `quorate import`: a site file and a configuration for a cluster that Pacemaker runs.

use std::path::PathBuf;

use quorate_client::configure::{read_file, to_crm};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::reader::Source;
use quorate_model::diag::{Code, Diagnostic, Severity};
use quorate_model::fence_agents::TRUST;
use quorate_model::lint::{Facts, WatchdogUse};
use quorate_model::{crm, drbd};
use quorate_site::file::Site;
use quorate_site::host::Remote;
use quorate_site::import::{self, COROSYNC_FILE, Omission, SBD_FILES};
use serde_json::json;

use crate::site_check;
use crate::site_files::{AccessArgs, create_all, imported_path, site_error};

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
    /// The settings of SBD: a copy of a node's /etc/sysconfig/sbd or /etc/default/sbd.
    #[arg(long, value_name = "FILE", conflicts_with = "from")]
    sbd: Option<PathBuf>,
    /// The site file to create. The configuration is written beside it, with the extension `crm`, and an unedited copy with the extension `imported`.
    #[arg(long, short, default_value = "site.toml", value_name = "FILE")]
    output: PathBuf,
    #[command(flatten)]
    access: AccessArgs,
}

/// The texts of Corosync's, Pacemaker's and SBD's configuration.
fn inputs(args: &Args) -> Result<(String, String, String)> {
    Ok(match (&args.from, &args.cib) {
        (Some(host), _) => {
            let remote = Remote::new(args.access.clone().into()).map_err(site_error)?;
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
                read(&format!("cat {} 2>/dev/null || true", SBD_FILES.join(" ")))?,
            )
        }
        (None, file) => {
            let corosync = Source::read(&args.corosync)?.exact_text()?.to_owned();
            (
                corosync,
                read_file(&file.clone().unwrap_or_default(), "", false)?,
                match &args.sbd {
                    Some(path) => Source::read(path)?.exact_text()?.to_owned(),
                    None => String::new(),
                },
            )
        }
    })
}

fn add_witness(site: &str) -> String {
    format!(
        "add a third machine as a witness: echo 'witness = {{ role = \"witness\", address = \"ADDRESS\", ssh = \"ADDRESS\" }}' >>{site}"
    )
}

/// The least that an operator must do about an error.
fn smallest_change(error: &Diagnostic, site: &str) -> Option<String> {
    let mut helps = error.help.iter();
    match error.code {
        Code::PairWithoutPowerFencing => {
            let trust = helps.find(|it| it.contains(TRUST));
            Some(
                trust
                    .into_iter()
                    .fold(add_witness(site), |all, it| format!("{all}\n    {it}")),
            )
        }
        _ => helps.next().cloned(),
    }
}

/// Writes the files, and lists what has no equivalent.
pub fn run(args: Args, context: &Context) -> Result {
    let (corosync, configuration, sbd) = inputs(&args)?;
    let path = args.output.with_extension("crm");
    let file_name = path.file_name().unwrap_or_default().display().to_string();
    let source = args.corosync.display().to_string();
    let mut imported =
        import::site(&source, &corosync, &configuration, &sbd, &file_name).map_err(site_error)?;
    let name = args.output.display().to_string();
    let site = Site::parse(&name, &imported.site).map_err(site_error)?;
    let text = &imported.configuration;
    create_all(&[
        (&args.output, &imported.site),
        (&path, text),
        (&imported_path(&path), &configuration),
    ])?;
    let findings = findings(&site, text);
    let errors = imported.losses.len()
        + findings
            .iter()
            .filter(|it| it.severity == Severity::Error)
            .count();
    let mut changes = Vec::from_iter(imported.losses.first().map(|_| add_witness(&name)));
    for error in findings.iter().filter(|it| it.severity == Severity::Error) {
        changes.extend(smallest_change(error, &name).filter(|it| !changes.contains(it)));
    }
    imported.omissions.append(&mut imported.losses);
    for finding in findings {
        let line = finding
            .span
            .map_or(1, |span| 1 + text[..span.start].matches('\n').count());
        let cause = finding.cause.map(|cause| format!(": {cause}"));
        imported.omissions.push(Omission {
            settings: vec![format!("{file_name}:{line}")],
            reason: format!(
                "{}: {}{}",
                finding.severity.as_str(),
                finding.message,
                cause.unwrap_or_default()
            ),
        });
    }
    let configuration = crm::parse(text).0.into_configuration();
    let replicated = configuration
        .primitives()
        .filter(|it| drbd::replicated_by(it).is_some());
    imported.omissions.extend(replicated.map(|primitive| Omission {
        settings: vec![primitive.id.clone()],
        reason: "DRBD's fence-peer handler calls Pacemaker's tools; install `quorate-compat` on each node right after the adoption".into(),
    }));
    if context.json {
        println!(
            "{}",
            json!({"site": args.output, "configuration": path, "without_equivalent": imported.omissions, "errors": errors, "changes": changes})
        );
    } else {
        let copy = imported_path(&path);
        println!("Wrote {name}, {} and {}.", path.display(), copy.display());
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
        if !changes.is_empty() {
            println!(
                "\nThe smallest changes that let the cluster move:\n  {}",
                changes.join("\n  ")
            );
        }
        match errors {
            0 => println!("\nNext: quorate up --adopt --plan {name}"),
            _ => println!(
                "\nCorrect the errors before you adopt the cluster. Next: quorate check {name}"
            ),
        }
    }
    Ok(if errors == 0 {
        Exit::Done
    } else {
        Exit::Configuration
    })
}

/// The errors, and the warnings about what works differently than under Pacemaker or not at all.
fn findings(site: &Site, configuration: &str) -> Vec<Diagnostic> {
    let facts = Facts {
        members: site.members(),
        ..Facts::default()
    };
    let mut found = site_check::findings(configuration, &facts, Some(site.watchdog_use()));
    let needs_device =
        |it: &Diagnostic| matches!(it.code, Code::NoFenceDevice | Code::NodeWithoutFencing);
    found.retain(|it| {
        it.severity == Severity::Error
            || !needs_device(it)
            || site.watchdog_use() != WatchdogUse::Own
    });
    found.retain(|finding| {
        finding.severity == Severity::Error
            || matches!(
                finding.code,
                Code::NoEffect
                    | Code::UnknownOption
                    | Code::UnfitDevice
                    | Code::HeuristicAlone
                    | Code::TrustedDevice
                    | Code::NoFenceDevice
                    | Code::NodeWithoutFencing
                    | Code::FencingOff
            )
    });
    found
}
