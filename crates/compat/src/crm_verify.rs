//! `crm_verify`: the checks of `quorate check --no-host`, on a CIB.

use std::path::Path;

use quorate_client::cib_file::{self, read_xml};
use quorate_client::configure::{inherited, write_private};
use quorate_client::live_cib;
use quorate_core::state::document::{is_true, option};
use quorate_model::cib::{Configuration, Resource};
use quorate_model::crm::{mask, mask_in_place};
use quorate_model::diag::{Severity, Source, render};
use quorate_model::lint::{self, Facts};
use quorate_model::xml;

use super::cib_tree::Element;
use super::cibadmin::{INVALID, violations};
use super::cluster::{Cluster, FAILED, Said, usage};
use super::options::{self, Given, Opt, flag, value};
use super::output::{self, Output};

/// `CRM_EX_PROTOCOL`: what the real tool returns for XML that is not a CIB.
const NOT_A_CIB: u8 = 76;

pub(super) const OPTIONS: &[Opt] = &[
    flag('L', &["live-check"]).help("Check the cluster's configuration"),
    value('x', &["xml-file"])
        .named("FILE")
        .help("Check the CIB in this file"),
    flag('p', &["xml-pipe"]).help("Check the CIB on standard input"),
    value('X', &["xml-text"])
        .named("XML")
        .help("Check this CIB"),
    value('S', &["save-xml"])
        .named("FILE")
        .help("Also write the CIB to a file"),
    flag('V', &["verbose"]).help("Print warnings too; twice, notes too"),
    output::FORMAT,
    output::DESTINATION,
    flag('h', &["help"]).help("Print this help"),
];

/// The tool.
pub fn run(arguments: &[String], cluster: &mut dyn Cluster) -> Result<Said, Said> {
    let given = options::parse(arguments, OPTIONS).map_err(usage)?;
    given.no_operands().map_err(usage)?;
    Output::of(&given)?.finish("crm_verify", arguments, verify(&given, cluster))
}

fn verify(given: &Given, cluster: &mut dyn Cluster) -> Result<Said, Said> {
    let (name, text) = source(given, cluster)?;
    let root = Element::parse(&text).map_err(|e| Said::failed(FAILED, format!("{name}: {e}")))?;
    if root.name != "cib" {
        let reason = format!("{name}: the root element is <{}>, not <cib>", root.name);
        return Err(Said::failed(NOT_A_CIB, reason));
    }
    if let Some(path) = given.get("save-xml") {
        let saved = if given.has("live-check") {
            mask(&text)
        } else {
            text.clone()
        };
        let failed = |e| Said::failed(FAILED, format!("cannot write {path}: {e}"));
        write_private(Path::new(path), &saved).map_err(failed)?;
    }
    let mut report: Vec<String> = violations(&root)
        .iter()
        .map(|one| format!("error: {one}"))
        .collect();
    if xml::read::read(&text).is_ok_and(|cib| cannot_fence(&cib.configuration)) {
        let fix = "add one, or set stonith-enabled=false";
        report.push(format!(
            "error: fencing is enabled, but no fence device is configured; {fix}"
        ));
    }
    let mut errors = report.len();
    // A CIB that cannot be read has a violation.
    let mut found =
        lint::check_xml(&text, &Facts::default()).map_or(Vec::new(), |(_, found)| found);
    if given.has("live-check") && cib_file::selected()?.is_none() {
        let running = found.clone();
        inherited::excuse(&mut found, &running);
    }
    let least = match given
        .options
        .iter()
        .filter(|(name, _)| *name == "verbose")
        .count()
    {
        0 => Severity::Error,
        1 => Severity::Warning,
        _ => Severity::Note,
    };
    let text = &mask_in_place(&text, &found);
    for finding in found.iter().filter(|finding| finding.severity >= least) {
        errors += usize::from(finding.severity == Severity::Error);
        report.push(render(finding, Source { name: &name, text }, false));
    }
    if errors > 0 {
        report.push("the configuration is not valid".to_owned());
        return Err(Said::failed(INVALID, report.join("\n")));
    }
    Ok(Said::failed(0, report.join("\n")))
}

/// A warning for `check`, but the error that scripts most often call this tool for.
fn cannot_fence(configuration: &Configuration) -> bool {
    let is_device = |resource: &Resource| {
        let own = match resource {
            Resource::Template(template) => std::slice::from_ref(template),
            other => other.primitives(),
        };
        own.iter()
            .any(|one| one.class.as_deref() == Some("stonith"))
    };
    option(configuration, "stonith-enabled").is_none_or(is_true)
        && !option(configuration, "have-watchdog").is_some_and(is_true)
        && !configuration.resources.iter().any(is_device)
        && quorate_model::lease::covered(configuration).is_empty()
}

/// The name and text of the CIB to check.
fn source(given: &Given, cluster: &mut dyn Cluster) -> Result<(String, String), Said> {
    let read = |path: &str, name: &str| match read_xml(Path::new(path)) {
        Ok(text) => Ok((name.to_owned(), text)),
        Err(reason) => Err(Said::failed(FAILED, reason)),
    };
    let chosen = given.last_of(&["live-check", "xml-file", "xml-pipe", "xml-text"]);
    let value = chosen.and_then(|name| given.get(name)).unwrap_or_default();
    match chosen {
        Some("xml-file") => read(value, value),
        Some("xml-pipe") => read("-", "standard input"),
        Some("xml-text") => Ok(("the XML argument".to_owned(), value.to_owned())),
        Some(_) => {
            let text = match cib_file::selected()? {
                Some(file) => file.text()?,
                None => {
                    let (state, local) = cluster.state()?;
                    xml::write::cib(&live_cib::of(&state, &local))
                }
            };
            Ok(("CIB".to_owned(), text))
        }
        None => Err(Said::failed(
            FAILED,
            "a CIB is required: -L, -x FILE, -p or -X XML",
        )),
    }
}
