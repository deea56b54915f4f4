//! `quorate check`: what is wrong with a configuration, before anything runs by it.

use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::path::{Path, PathBuf};

use quorate_client::configure::replace;
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::host::facts;
use quorate_client::{connection, inputs, reader};
use quorate_model::crm::Document;
use quorate_model::diag::{
    Code, Diagnostic, Example, Severity, Source, Span, apply_fixes, render_brief, unified_diff,
};
use quorate_model::input::{Format, LineEnds};
use quorate_model::lint::{self, Facts};
use quorate_model::{crm, services, xml};
use quorate_node::config::NodeConfig;
use quorate_scheduler::faults::Depth;
use quorate_site::file::Site;
use quorate_status::forecast::Forecast;
use serde_json::{Value, json};

use crate::site_files::{NewSecrets, SiteFiles};
use quorate_operations::host::option_files;
use quorate_operations::ticker::Ticker;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Configuration in crm syntax or CIB XML (`-` for standard input), optionally followed by
    /// service files (my.cnf, haproxy.cfg, rabbitmq.conf). This host's files for the configured
    /// services are read automatically. A site file or a node's settings (/etc/quorate/node.toml)
    /// can also be checked.
    #[arg(value_name = "FILE", required_unless_present = "explain")]
    files: Vec<PathBuf>,
    /// Print suggested fixes as a diff; with --yes, write them to the file.
    #[arg(long)]
    fix: bool,
    /// Show what `apply --force` would load despite errors.
    #[arg(long)]
    force: bool,
    /// Explain a diagnostic code; `all` lists every code.
    #[arg(long, value_name = "CODE")]
    explain: Option<String>,
    /// Check only the text: do not query agents or inspect this host.
    #[arg(long)]
    no_host: bool,
    /// Include another host's facts, as printed there by `check FILE --host-facts`.
    #[arg(long, value_name = "FILE")]
    facts: Vec<PathBuf>,
    /// Print this host's facts, for use with --facts on another host.
    #[arg(long)]
    host_facts: bool,
    /// Simulate every single fault: the loss of each node, resource and link. Use `live` as FILE
    /// for the running cluster.
    #[arg(long)]
    faults: bool,
    /// With --faults: also simulate every pair of faults.
    #[arg(long, requires = "faults")]
    pairs: bool,
    /// With --faults: the number of heartbeat links per node [default: 2, or the actual links with
    /// `live`].
    #[arg(long, value_name = "NUMBER", requires = "faults")]
    links: Option<usize>,
    /// With --faults: assume a witness that the file does not mention; may be repeated.
    #[arg(long = "witness", value_name = "NAME", requires = "faults")]
    witnesses: Vec<String>,
}

/// Checks.
pub fn run(args: Args, context: &Context) -> Result {
    if let Some(code) = &args.explain {
        return explain(code, context);
    }
    if args.faults {
        return faults(&args, context);
    }
    let first = reader::Source::read(&args.files[0])?;
    if Site::is_one(&first.text) {
        return site(&args, context);
    }
    let has_toml_name = args.files[0].extension().is_some_and(|end| end == "toml");
    // The content decides. The name counts only where the content could be anything.
    let is_alone = match first.format {
        Format::NodeSettings => return node_settings(&first, context),
        Format::Unknown | Format::Empty if has_toml_name => return node_settings(&first, context),
        Format::Service(_) => true,
        // An empty file is normal in a directory of option files, but not alone.
        Format::Empty if args.files.len() == 1 && first.text.trim().is_empty() => false,
        Format::Unknown | Format::Empty => services::Kind::of_service(&first.name),
        _ => false,
    };
    if is_alone && (args.fix || args.force || args.host_facts) {
        let what = format!("{} is not a cluster configuration", args.files[0].display());
        let help = "give the cluster configuration first, followed by the service files";
        return Err(Error::new(ErrorCode::Usage, what, help).exit(Exit::Usage));
    }
    let (mut checked, first_service) = match is_alone {
        true => (Checked::of_text(String::new(), String::new())?, Some(first)),
        false => (Checked::of_source(first)?, None),
    };
    if args.host_facts {
        let questions = lint::questions(checked.configuration());
        let facts = facts::gather(&questions);
        println!(
            "{:#}",
            facts.hosts.first().map(facts::to_json).unwrap_or_default()
        );
        return Ok(Exit::Done);
    }
    let facts = gather(&args, &checked, context)?;
    let mut reports = Vec::new();
    let (services, unknown) = service_files(&args, first_service, &checked, context)?;
    if !is_alone {
        checked.lint(&facts);
        checked.find_conflict();
        checked.know_masks(context);
        if checked
            .found
            .iter()
            .any(quorate_client::configure::inherited::may_be_inherited)
            && let Ok(current) = quorate_client::configure::Current::fetch(context)
        {
            let running = lint::check(&current.text, &facts).1;
            quorate_client::configure::inherited::excuse(&mut checked.found, &running);
        }
        if !args.force {
            crm::keep_root_cause(&mut checked.found);
        }
        reports.push(checked);
    }
    reports.extend(services);
    if context.json {
        print_json(&reports, &args, &facts, context)?;
    } else {
        for report in &reports {
            let text = report.without_secrets();
            let source = Source {
                name: &report.name,
                text: &text,
            };
            print!(
                "{}",
                render_brief(&report.found, source, std::io::stdout().is_terminal())
            );
        }
        if args.force {
            println!("{}", forced(&reports[0]));
        }
        if args.fix {
            fix(&reports[0], &facts, context)?;
        }
    }
    if !unknown.is_empty() {
        return Err(Error::new(
            ErrorCode::InvalidFile,
            format!(
                "not checked, because the file type is unknown: {}",
                unknown.join(", ")
            ),
            "supported files: MariaDB option files (*.cnf) and logs (*.log), haproxy.cfg, \
         memcached.conf, and the configuration files of RabbitMQ and OpenStack services",
        )
        .exit(Exit::Usage));
    }
    let has_errors = reports
        .iter()
        .any(|report| report.found.iter().any(|d| d.severity == Severity::Error));
    Ok(if has_errors && !args.force {
        Exit::Configuration
    } else {
        Exit::Done
    })
}

/// A site file, with the files that it names.
fn site(args: &Args, context: &Context) -> Result {
    if args.files.len() > 1 {
        let help = "run `quorate render`, and check the service files against its cluster.crm";
        return Err(
            Error::new(ErrorCode::Usage, "a site file is checked alone", help).exit(Exit::Usage),
        );
    }
    let files = SiteFiles::read(&args.files[0], NewSecrets::Discard)?;
    crate::site_check::check(&files, !args.no_host, context)?;
    let warnings = files.site.security_warnings();
    warnings.iter().for_each(|it| eprintln!("warning: {it}"));
    if !warnings.is_empty() {
        eprintln!(
            "help: [security] with tls = true and client_networks closes the site; see docs/guides/security.md"
        );
    }
    context.say("The site file is valid. `quorate up --plan` compares it with the hosts.");
    Ok(Exit::Done)
}

/// A node's own settings: with what the daemon refuses it does not start, and its node is fenced.
fn node_settings(source: &reader::Source, context: &Context) -> Result {
    if !source.is_plain_utf8() {
        let what = format!(
            "{} is not a plain UTF-8 file with LF or CRLF line ends",
            source.name
        );
        let help = "convert the file: the daemon does not start with it as it is";
        return Err(Error::new(ErrorCode::InvalidFile, what, help).exit(Exit::Configuration));
    }
    NodeConfig::parse(&source.text, &source.name).map_err(|error| {
        let help = "the daemon would not start with this file; a running daemon is not affected until it restarts";
        Error::new(ErrorCode::InvalidFile, error.to_string(), help).exit(Exit::Configuration)
    })?;
    context.say("The settings are valid. To apply them, run `systemctl reload quorate`.");
    Ok(Exit::Done)
}

/// Which services survive what.
fn faults(args: &Args, context: &Context) -> Result {
    let path = &args.files[0];
    let ticker = Ticker::start("reading the configuration and placing its resources");
    let mut inputs = if path.as_os_str() == "live" {
        inputs::live(context)?
    } else {
        match reader::Source::read(path)? {
            source if Site::is_one(&source.text) => {
                let files = SiteFiles::read(path, NewSecrets::Discard)?;
                crate::site_check::before_up(&files, false, context)?;
                quorate_status::inputs::Inputs {
                    detection_ms: files.site.detection_ms,
                    ..crate::site_check::inputs(&files)
                }
            }
            source => inputs::of_source(source)?,
        }
    };
    let surroundings = &mut inputs.surroundings;
    surroundings
        .witnesses
        .extend(args.witnesses.iter().cloned());
    if let Some(links) = args.links {
        surroundings.links = links.max(1);
        surroundings.links_of.clear();
    }
    let depth = if args.pairs {
        Depth::Pairs
    } else {
        Depth::Single
    };
    let mut progress = |done, all| ticker.stage(format!("simulating faults: {done} of {all} done"));
    let forecast = Forecast::new(&inputs, depth, &mut progress);
    let matrix = &forecast.matrix;
    ticker.stage("writing the report");
    if context.json {
        let mut report = forecast.json();
        report["assumptions"] = serde_json::json!(inputs.notes);
        drop(ticker);
        println!("{report:#}");
    } else {
        drop(ticker);
        inputs.notes.iter().for_each(|note| println!("{note}"));
        if inputs.live.is_none() {
            println!(
                "Assuming {} heartbeat links per node (change this with --links).",
                inputs.surroundings.links
            );
        }
        print!("{}", forecast.text());
    }
    Ok(
        if matrix.single_points().is_empty() && matrix.idle.is_empty() {
            Exit::Done
        } else {
            Exit::Attention
        },
    )
}

/// What is known beyond the text.
fn gather(args: &Args, checked: &Checked, context: &Context) -> Result<Facts> {
    let mut facts = Facts::default();
    if !args.no_host {
        facts = facts::gather(&lint::questions(checked.configuration()));
        // In a running cluster the other members told theirs.
        if let Ok((state, local)) = connection::fetch(context) {
            facts.hosts.extend(facts::of_peers(&state, &local.name));
            facts.members = facts::members(&state);
        }
    }
    for path in &args.facts {
        let host = facts::from_json(path)?;
        facts.hosts.retain(|known| known.node != host.node);
        facts.hosts.push(host);
    }
    Ok(facts)
}

/// A file with what was found in it.
pub struct Checked {
    name: String,
    text: String,
    document: Option<Document>,
    configuration: quorate_model::cib::Configuration,
    found: Vec<Diagnostic>,
    /// The line ends with which `--fix` writes the file; `None` if that would change its encoding.
    write_as: Option<LineEnds>,
}

impl Checked {
    /// Reads a configuration in either form.
    fn of_source(source: reader::Source) -> Result<Self> {
        let source = source.configuration()?;
        Ok(Self {
            write_as: source.is_plain_utf8().then_some(source.line_ends),
            ..Self::of_text(source.name, source.text)?
        })
    }

    /// A configuration in either form.
    pub fn of_text(name: String, text: String) -> Result<Self> {
        if text.trim_start().starts_with('<') {
            let (cib, found) = xml::import(&text).map_err(|error| {
                Error::new(
                    ErrorCode::InvalidFile,
                    format!("{name}: {error}"),
                    "check it with `xmllint --noout`",
                )
                .exit(Exit::Configuration)
            })?;
            return Ok(Self {
                name,
                text,
                document: None,
                configuration: cib.configuration,
                found,
                write_as: None,
            });
        }
        let (document, found) = crm::parse(&text);
        let configuration = document.configuration().clone();
        Ok(Self {
            name,
            text,
            document: Some(document),
            configuration,
            found,
            write_as: None,
        })
    }

    /// The text as findings show it.
    fn without_secrets(&self) -> String {
        if self.document.is_some() || self.text.trim_start().starts_with('<') {
            return crm::mask_in_place(&self.text, &self.found);
        }
        starred(&self.text, &self.found)
    }

    /// The text with what can be corrected.
    fn corrected(&self, facts: &Facts) -> String {
        match self.document {
            Some(_) => lint::corrected(&self.text, facts),
            None => apply_fixes(&self.text, &self.found),
        }
    }

    /// What the corrections change, without passwords and keys.
    fn difference(&self, fixed: &str) -> String {
        let (before, after) = crm::mask_both(&self.text, fixed);
        unified_diff(&before, &after, &self.name)
    }

    /// A text that `show` printed can be applied as it is: its masks are no errors where the cluster has the values.
    fn know_masks(&mut self, context: &Context) {
        let Some(state) = self
            .text
            .contains(crm::MASK)
            .then(|| connection::fetch(context).ok())
            .flatten()
            .map(|(state, _)| state)
        else {
            return;
        };
        if crm::unmask(&self.text, &state.document.text).is_ok() {
            let text = &self.text;
            let is_mask = |span: Span| text.get(span.start..span.end) == Some(crm::MASK);
            self.found
                .retain(|d| d.code != Code::MaskedValue || !d.span.is_some_and(is_mask));
        }
    }

    /// What it means.
    pub fn configuration(&self) -> &quorate_model::cib::Configuration {
        &self.configuration
    }

    /// Adds the constraints under which the cluster would never settle.
    fn find_conflict(&mut self) {
        let options = quorate_status::inputs::options(quorate_client::clock::now());
        let Some(conflict) = quorate_scheduler::conflict::find(&self.configuration, &options)
        else {
            return;
        };
        let message = format!(
            "these constraints keep the cluster from settling: {}",
            conflict.constraints.join(", ")
        );
        let mut found = Diagnostic::new(Code::Contradiction, message)
            .because(format!(
                "each plan undoes the one before: {} would be stopped or demoted again and again",
                conflict.resources.join(", ")
            ))
            .help("remove one of them, or set a `resource-stickiness` that outweighs their scores");
        let span = |id: &String| self.document.as_ref()?.spans().get(id, "");
        if let Some((first, others)) = conflict.constraints.split_first() {
            found = found
                .at(span(first), "this constraint")
                .about(first.clone());
            found = (others.iter()).fold(found, |found, id| found.also(span(id), "and this one"));
        }
        self.found.push(found);
    }

    /// Adds what the linter finds.
    pub fn lint(&mut self, facts: &Facts) {
        if self.document.is_none() {
            // It was read a moment ago.
            self.found = lint::check_xml(&self.text, facts)
                .map(|(_, found)| found)
                .unwrap_or_default();
            return;
        }
        self.found.extend(lint::lint(
            &self.configuration,
            self.document.as_ref(),
            facts,
        ));
        self.found.sort_by_key(|d| {
            (
                d.span.map_or(usize::MAX, |span| span.start),
                std::cmp::Reverse(d.severity),
            )
        });
    }
}

fn unreadable(path: &Path, why: &std::io::Error) -> Error {
    Error::new(
        ErrorCode::Io,
        format!("cannot read {}: {why}", path.display()),
        "give the path of a configuration file",
    )
    .exit(Exit::Usage)
}

/// The text with stars where a setting's name or a finding says that a password stands; of a setting its value.
fn starred(text: &str, found: &[Diagnostic]) -> String {
    let mut bytes = text.as_bytes().to_vec();
    let mut secrets = Vec::new();
    let mut at = 0;
    for line in text.split_inclusive('\n') {
        let name = line.split_once('=').map(|(name, _)| name.trim());
        if name.is_some_and(crm::is_secret) {
            secrets.push(Span::new(at, at + line.len()));
        }
        at += line.len();
    }
    secrets.extend(url_passwords(text).chain(crm::inline_passwords(text)));
    let passwords = found.iter().filter(|d| d.code == Code::PasswordInClear);
    for span in passwords.filter_map(|d| d.span).chain(secrets) {
        // What begins within a line is the password alone, which may have any character.
        let before = text[..span.start].rsplit('\n').next().unwrap_or("");
        let value = match text[span.start..span.end].find('=') {
            Some(at) if before.trim().is_empty() => at + 1,
            _ => 0,
        };
        for byte in &mut bytes[span.start + value..span.end] {
            if !byte.is_ascii_whitespace() && *byte != b'"' {
                *byte = b'*';
            }
        }
    }
    // Characters of several bytes became as many stars.
    String::from_utf8(bytes).unwrap_or_default()
}

/// Where `:PASSWORD@` stands in a line with a URL.
fn url_passwords(text: &str) -> impl Iterator<Item = Span> + '_ {
    text.match_indices('@').filter_map(|(end, _)| {
        let line = text[..end].rsplit('\n').next()?;
        let (_, password) = line.split_once("://")?.1.rsplit_once(':')?;
        Some(Span::new(end - password.len(), end))
    })
}

/// Files of the services that the configuration runs: those that were named (`first`, if the first file is one), and those of this host in
/// which something was found. And the names of those of which nobody knows what they are for.
fn service_files(
    args: &Args,
    first: Option<reader::Source>,
    configuration: &Checked,
    context: &Context,
) -> Result<(Vec<Checked>, Vec<String>)> {
    let mut texts = Vec::new();
    let nodes = &configuration.configuration.nodes;
    let own = quorate_client::host::host_name();
    let is_member = |node: &quorate_model::cib::Node| node.uname.eq_ignore_ascii_case(&own);
    let is_named = |path: &Path| {
        let mut named = args
            .files
            .iter()
            .filter_map(|file| file.canonicalize().ok());
        path.canonicalize()
            .is_ok_and(|path| named.any(|file| file == path))
    };
    // Another host's files are nothing to this cluster.
    if !args.no_host && (nodes.is_empty() || nodes.iter().any(is_member)) {
        let here = option_files::of_services(Path::new("/"), &configuration.configuration);
        let here = here.into_iter().filter(|(_, path, _)| !is_named(path));
        texts.extend(here.map(|(kind, path, text)| {
            let readers = option_files::readers(&path);
            (path.display().to_string(), text, kind, readers)
        }));
    }
    // Named last: what they say of the database counts.
    let mut named_files = BTreeSet::new();
    let known = services::files_on_hosts(&configuration.configuration);
    let mut unknown = Vec::new();
    let skipped = usize::from(first.is_none());
    let mut first = first;
    for path in &args.files[skipped..] {
        let name = path.display().to_string();
        let said = known.iter().find(|(_, known)| *known == name);
        let said = said.map(|(kind, _)| *kind);
        let named = said.or_else(|| services::Kind::of(&name));
        let (text, kind) = match first.take() {
            None if named == Some(services::Kind::DatabaseLog) => {
                let text = option_files::log(path).map_err(|e| unreadable(path, &e))?;
                (text, named)
            }
            Some(source) => source.service(said),
            None => reader::Source::read(path)?.service(said),
        };
        let Some(kind) = kind else {
            unknown.push(name);
            continue;
        };
        let follows = kind == services::Kind::MyCnf && !args.no_host;
        let included = follows.then(|| option_files::included_by(&text));
        named_files.insert(texts.len());
        texts.push((name, text, kind, option_files::readers(path)));
        for (path, text) in included.unwrap_or_default() {
            let name = path.display().to_string();
            if !is_named(&path) && !texts.iter().any(|file| file.0 == name) {
                texts.push((name, text, kind, option_files::readers(&path)));
            }
        }
    }
    let files: Vec<services::File<'_>> = texts
        .iter()
        .map(|(name, text, kind, readers)| services::File {
            name,
            text,
            kind: *kind,
            readers: *readers,
        })
        .collect();
    // A service's file alone is compared with the cluster that runs here.
    let is_client = |file: &services::File<'_>| file.kind == services::Kind::OpenStack;
    let is_alone = configuration.text.is_empty() && !args.no_host && files.iter().any(is_client);
    let live = is_alone.then(|| connection::fetch(context).ok()).flatten();
    let mut surroundings = match &live {
        Some((state, _)) => services::Surroundings::gather(&state.configuration, &files),
        None => services::Surroundings::gather(&configuration.configuration, &files),
    };
    if let Some((state, _)) = &live {
        surroundings.nodes = state
            .members
            .keys()
            .map(|name| name.0.to_lowercase())
            .collect();
    }
    let checked = files.iter().map(|file| Checked {
        name: file.name.to_owned(),
        text: file.text.to_owned(),
        document: None,
        configuration: Default::default(),
        found: services::check(*file, &surroundings),
        write_as: None,
    });
    let is_told =
        |(number, file): &(usize, Checked)| named_files.contains(number) || !file.found.is_empty();
    let told = checked.enumerate().filter(is_told);
    Ok((told.map(|(_, file)| file).collect(), unknown))
}

/// What `--force` would leave out, and what it would take as it is.
fn forced(checked: &Checked) -> String {
    let errors = checked
        .found
        .iter()
        .filter(|d| d.severity == Severity::Error);
    // What cannot be read or names nothing is left out; what is merely wrong is the operator's.
    let unread = crm::parse(&checked.text).1;
    let (without, wrong): (Vec<&Diagnostic>, Vec<&Diagnostic>) = errors.partition(|d| {
        unread
            .iter()
            .any(|other| other.code == d.code && other.span == d.span)
    });
    if without.is_empty() && wrong.is_empty() {
        return "--force is not needed: there are no errors".to_owned();
    }
    let sections = [
        ("without the parts that have these errors", without),
        ("with these errors left in", wrong),
    ];
    let sections = sections.iter().filter(|(_, errors)| !errors.is_empty());
    let sections = sections.map(|(what, errors)| {
        let messages: BTreeSet<&str> = errors.iter().map(|d| d.message.as_str()).collect();
        format!("{what}:\n  {}", Vec::from_iter(messages).join("\n  "))
    });
    format!(
        "--force would load the configuration {}",
        Vec::from_iter(sections).join("\nand ")
    )
}

/// Prints the proposed change; writes it when that was confirmed.
fn fix(checked: &Checked, facts: &Facts, context: &Context) -> Result<()> {
    let fixed = checked.corrected(facts);
    if fixed == checked.text {
        println!("Nothing can be fixed automatically.");
        return Ok(());
    }
    print!("{}", checked.difference(&fixed));
    if write_fixed(checked, &fixed, context)? {
        context.say(&format!("Wrote the fixes to {}.", checked.name));
    } else {
        println!("To write these fixes, run again with `--fix --yes`.");
    }
    Ok(())
}

/// Writes the corrected text if that was said; tells whether.
fn write_fixed(checked: &Checked, fixed: &str, context: &Context) -> Result<bool> {
    let is_wanted = context.yes && checked.name != "-" && fixed != checked.text;
    if is_wanted {
        let fixed = match checked.write_as {
            Some(LineEnds::CrLf) => fixed.replace('\n', "\r\n"),
            Some(_) => fixed.to_owned(),
            None => {
                let what = format!(
                    "{} was not changed: it is compressed or not UTF-8",
                    checked.name
                );
                return Err(Error::new(
                    ErrorCode::InvalidFile,
                    what,
                    "save it as plain UTF-8, then run --fix again",
                ));
            }
        };
        replace(Path::new(&checked.name), &fixed).map_err(|e| {
            Error::new(
                ErrorCode::Io,
                format!("cannot write {}: {e}", checked.name),
                "",
            )
        })?;
    }
    Ok(is_wanted)
}

fn explain(code: &str, context: &Context) -> Result {
    if code == "all" && context.json {
        let all: Vec<Value> = Code::ALL
            .iter()
            .map(|code| json!({"code": code.as_str(), "severity": code.severity().as_str(), "explanation": code.explanation()}))
            .collect();
        println!("{:#}", json!({ "codes": all }));
        return Ok(Exit::Done);
    }
    if code == "all" {
        for code in Code::ALL {
            println!(
                "{:<26} {:<8} {}",
                code.as_str(),
                code.severity().as_str(),
                code.explanation()
            );
        }
        return Ok(Exit::Done);
    }
    let Some(known) = Code::from_name(code) else {
        let near = quorate_model::diag::nearest(code, Code::ALL.iter().map(|code| code.as_str()));
        let help = near.map_or_else(
            || "`quorate check --explain all` lists the codes".to_owned(),
            |near| format!("did you mean `{near}`?"),
        );
        return Err(Error::new(
            ErrorCode::UnknownName,
            format!("unknown diagnostic code `{code}`"),
            help,
        )
        .exit(Exit::Usage));
    };
    if context.json {
        println!(
            "{}",
            json!({"code": known.as_str(), "severity": known.severity().as_str(), "explanation": known.explanation(), "example": known.example().map(|e| match e {
                Example::Statements(text) | Example::Xml(text) | Example::OnHost(_, text) | Example::File(_, text) => text,
            })})
        );
    } else {
        println!(
            "{} ({})\n\n{}",
            known.as_str(),
            known.severity().as_str(),
            known.explanation()
        );
        if let Some(example) = known.example() {
            println!("\nFor example:\n\n{}", example_text(example));
        }
    }
    Ok(Exit::Done)
}

/// A rule's example, indented.
fn example_text(example: Example) -> String {
    let (remark, text) = match example {
        Example::Statements(text) | Example::Xml(text) => (String::new(), text),
        Example::OnHost(what, text) => (format!("\n\n({what})"), text),
        Example::File(name, text) => (format!("\n\n(excerpt from {name})"), text),
    };
    let lines: Vec<String> = text.lines().map(|line| format!("    {line}")).collect();
    format!("{}{remark}", lines.join("\n"))
}

fn print_json(reports: &[Checked], args: &Args, facts: &Facts, context: &Context) -> Result<()> {
    let mut files: Vec<Value> = reports
        .iter()
        .map(|report| {
            let count = |severity| report.found.iter().filter(|d| d.severity == severity).count();
            let mut value = json!({
                "file": report.name,
                "errors": count(Severity::Error),
                "warnings": count(Severity::Warning),
                "notes": count(Severity::Note),
                "diagnostics": report.found.iter().map(|d| diagnostic_json(d, &report.text)).collect::<Vec<_>>(),
            });
            if args.fix {
                value["diff"] = json!(report.difference(&report.corrected(facts)));
            }
            value
        })
        .collect();
    if args.fix {
        let fixed = reports[0].corrected(facts);
        files[0]["written"] = json!(write_fixed(&reports[0], &fixed, context)?);
    }
    println!("{:#}", json!({ "files": files }));
    Ok(())
}

/// A finding as JSON.
pub fn diagnostic_json(diagnostic: &Diagnostic, text: &str) -> Value {
    let place = |span: Span| {
        let (line, column) = line_and_column(text, span.start);
        let (end_line, end_column) = line_and_column(text, span.end);
        json!({"line": line, "column": column, "end_line": end_line, "end_column": end_column})
    };
    json!({
        "code": diagnostic.code.as_str(),
        "severity": diagnostic.severity.as_str(),
        "message": diagnostic.message,
        "place": diagnostic.span.map(place),
        "label": diagnostic.label,
        "related": diagnostic.related.iter().map(|(span, label)| json!({"place": place(*span), "label": label})).collect::<Vec<_>>(),
        "cause": diagnostic.cause,
        "help": diagnostic.help,
        "subject": diagnostic.subject,
        "fixes": diagnostic.fixes.iter().map(|fix| json!({"place": place(fix.span), "replacement": fix.replacement})).collect::<Vec<_>>(),
    })
}

/// Line and column (characters), both from 1.
fn line_and_column(text: &str, at: usize) -> (usize, usize) {
    let before = text.get(..at.min(text.len())).unwrap_or(text);
    let start = before.rfind('\n').map_or(0, |newline| newline + 1);
    (
        before.matches('\n').count() + 1,
        before[start..].chars().count() + 1,
    )
}
