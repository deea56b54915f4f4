//! Checks the whole cluster configuration of a site, generated and written, without contacting a host.

use std::io::IsTerminal;

use quorate_client::configure::inherited::may_be_inherited;
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::host::facts;
use quorate_core::api::admin::Switch;
use quorate_core::base::bounds::TEXT_BYTES_MAX;
use quorate_core::state::running::in_maintenance;
use quorate_model::crm;
use quorate_model::diag::{Code, Diagnostic, Severity, Source, Span, render, without_repeats};
use quorate_model::lint::{self, AgentFact, Facts, WatchdogUse};
use quorate_site::render::parts;
use quorate_status::inputs::Inputs;

use crate::site_files::SiteFiles;

/// The findings of a text. With `adopts`, also what would be lost by adopting it from Pacemaker.
pub fn findings(text: &str, facts: &Facts, adopts: Option<WatchdogUse>) -> Vec<Diagnostic> {
    let (document, mut found) = lint::check(text, facts);
    if text.len() > TEXT_BYTES_MAX {
        let message = format!(
            "the configuration has {} bytes, and a cluster stores at most {TEXT_BYTES_MAX}",
            text.len()
        );
        found.push(Diagnostic::new(Code::TooLarge, message));
    }
    let Some(watchdog) = adopts else {
        return found;
    };
    let lost = lint::lost_in_adoption(&document, facts, watchdog);
    found.retain(|it| {
        !lost
            .iter()
            .any(|error| (error.code, &error.subject) == (it.code, &it.subject))
    });
    found.extend(lost);
    let refusals = [Switch::On, Switch::Off].map(|switch| in_maintenance(text, switch).err());
    if let Some(why) = refusals.into_iter().flatten().next() {
        let message = format!("the adoption could not switch maintenance mode: {why}");
        found.push(Diagnostic::new(Code::OverriddenOption, message).weighing(Severity::Error));
    }
    found
}

/// `quorate check SITE`. With `uses_agents`, parameters are checked against the agents that this machine has.
pub fn check(files: &SiteFiles, uses_agents: bool, context: &Context) -> Result<()> {
    let whole = Whole::of(files);
    let mut facts = whole.facts();
    if uses_agents {
        let document = crm::parse(&whole.text).0;
        facts.agents = facts::gather(&lint::questions(document.configuration())).agents;
    }
    let imported = files.imported_path();
    let adopts = imported.as_ref().map(|_| files.site.watchdog_use());
    let mut found = findings(&whole.text, &facts, adopts);
    // This machine need not be one of the hosts. If it has no agent at all, it certainly is not.
    let has_agents = facts
        .agents
        .values()
        .any(|it| matches!(it, AgentFact::Known(_)));
    let of_text = findings(&whole.text, &whole.facts(), adopts);
    let is_local = |it: &Diagnostic| it.code == Code::MissingAgent && !of_text.contains(it);
    found.retain(|it| has_agents || !is_local(it));
    for finding in found.iter_mut().filter(|it| is_local(it)) {
        finding.severity = Severity::Warning;
    }
    found.retain(|it| {
        // `up` installs the agents of the generated statements.
        let is_generated = !whole.is_own(it) && of_text.contains(it);
        is_generated
            || it.severity == Severity::Error
            || it.severity == Severity::Warning && whole.is_own(it)
    });
    whole
        .report(&found, context)
        .map_err(|error| match imported {
            Some(path) => {
                let help = format!(
                    "correct the errors; if the cluster has already been adopted, delete {}",
                    path.display()
                );
                Error::new(ErrorCode::InvalidConfiguration, error.reason, help)
                    .exit(Exit::Configuration)
            }
            None => error,
        })
}

/// Refuses the errors that no host can excuse. `up` checks the rest on the hosts.
pub fn before_up(files: &SiteFiles, adopts: bool, context: &Context) -> Result<()> {
    let whole = Whole::of(files);
    let watchdog = adopts.then(|| files.site.watchdog_use());
    let mut found = findings(&whole.text, &whole.facts(), watchdog);
    // A running cluster may define what the site refers to or overrides, or already run with the error.
    let may_be_excused = |it: &Diagnostic| {
        matches!(it.code, Code::UndefinedReference | Code::DuplicateId) || may_be_inherited(it)
    };
    found.retain(|it| {
        it.code == Code::SingleFencePath
            || it.severity == Severity::Error && (adopts || !may_be_excused(it))
    });
    whole.report(&found, context)
}

/// The site as it runs without a fault, for `check --faults`.
pub fn inputs(files: &SiteFiles) -> Inputs {
    let text = Whole::of(files).text;
    let mut inputs = Inputs::of_site(text, &files.site.members(), quorate_client::clock::now());
    for (name, host) in &files.site.hosts {
        let links = if host.heartbeat.is_empty() {
            files.site.heartbeat_networks.len()
        } else {
            host.heartbeat.len()
        };
        inputs
            .surroundings
            .links_of
            .insert(name.clone(), links.max(1));
        let watch = quorate_site::watch_settings(&files.site, name);
        let probed = watch
            .services
            .iter()
            .filter_map(|it| Some((it.resource.clone(), watch.restart_after_ms(it)?)));
        inputs.surroundings.restarted_after_ms.extend(probed);
    }
    inputs
}

/// All statements of a site. Its own come first, so that their places are those in its file.
struct Whole<'a> {
    files: &'a SiteFiles,
    text: String,
    /// Where the generated statements begin.
    generated: usize,
}

impl<'a> Whole<'a> {
    fn of(files: &'a SiteFiles) -> Self {
        let mut text = files.configuration.clone().unwrap_or_default() + "\n\n";
        let generated = text.len();
        text.extend(
            parts(&files.site, &files.secrets, None)
                .into_iter()
                .map(|part| part.text),
        );
        Self {
            files,
            text,
            generated,
        }
    }

    fn facts(&self) -> Facts {
        Facts {
            members: self.files.site.members(),
            ..Facts::default()
        }
    }

    fn is_own(&self, finding: &Diagnostic) -> bool {
        let is_generated = finding
            .span
            .is_some_and(|span| span.start >= self.generated);
        self.files.configuration.is_some() && !is_generated
    }

    /// Prints the findings, and fails if one is an error.
    fn report(&self, found: &[Diagnostic], context: &Context) -> Result<()> {
        let found = without_repeats(found);
        let masked = crm::mask_in_place(&self.text, &found);
        let path = self.files.configuration_path.clone().unwrap_or_default();
        for finding in found.iter().filter(|_| !context.json) {
            let (name, offset) = match self.is_own(finding) {
                true => (path.display().to_string(), 0),
                false => ("(generated from the site file)".to_owned(), self.generated),
            };
            let shift = |span: Span| Span::new(span.start - offset, span.end - offset);
            let mut finding = finding.clone();
            finding.span = finding.span.map(shift);
            finding
                .related
                .retain(|(span, _)| offset == 0 && span.start < self.generated);
            finding.fixes.retain(|_| offset == 0);
            let source = Source {
                name: &name,
                text: &masked[offset..],
            };
            eprintln!(
                "{}",
                render(&finding, source, std::io::stderr().is_terminal())
            );
        }
        let errors = found.iter().filter(|it| it.severity == Severity::Error);
        let errors = Vec::from_iter(errors.map(|it| it.message.as_str()));
        if errors.is_empty() {
            return Ok(());
        }
        let what = format!("the site's configuration has errors: {}", errors.join("; "));
        let error = Error::new(
            ErrorCode::InvalidConfiguration,
            what,
            "correct the errors; no host was changed",
        );
        Err(error.exit(Exit::Configuration))
    }
}
