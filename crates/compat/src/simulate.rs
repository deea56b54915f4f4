//! `quorate simulate`: what would be decided for a given information base, in `crm_simulate`'s words; under that
//! name with its options.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Parser;
use quorate_client::configure::write_private;
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::reader::Source;
use quorate_client::{clock, inputs};
use quorate_model::cib::Cib;
use quorate_model::xml;
use quorate_scheduler::Options;
use quorate_scheduler::pacemaker::{
    DotDetail, Format, Injection, Outcome, Request, decision_time, inject, simulate,
};

use crate::xml::escape;
use output::Output;

mod output;

/// Arguments.
#[derive(Debug, Clone, clap::Args)]
pub struct Args {
    /// Read the CIB XML from this file.
    #[arg(long, short = 'x', alias = "xml-file", value_name = "FILE", required_unless_present_any = ["xml_pipe", "live_check", "profile"])]
    cib: Option<PathBuf>,
    /// Read the CIB XML from standard input.
    #[arg(long, short = 'p', conflicts_with = "cib")]
    xml_pipe: bool,
    /// Use the running cluster.
    #[arg(long, short = 'L', conflicts_with_all = ["cib", "xml_pipe"])]
    live_check: bool,
    /// Schedule as if it were this time (ISO 8601).
    #[arg(long, short = 't', alias = "set-datetime", value_name = "TIME")]
    time: Option<String>,
    /// Show the planned actions without simulating them.
    #[arg(long, short = 'R', alias = "run")]
    plan_only: bool,
    /// Simulate the planned actions and show the resulting status (the default of `quorate
    /// simulate`).
    #[arg(long, short = 'S')]
    simulate: bool,
    /// Like --simulate, and write the result back to the input file.
    #[arg(long, short = 'X', requires = "cib")]
    in_place: bool,
    /// Show node attributes.
    #[arg(long, short = 'A')]
    show_attrs: bool,
    /// Show fail counts and failed actions.
    #[arg(long, short = 'c')]
    show_failcounts: bool,
    /// Print only the scores and utilization that other options request.
    #[arg(long, short = 'Q')]
    quiet: bool,
    /// Print placement scores, and omit the headings.
    #[arg(long, short = 's', alias = "show-scores")]
    scores: bool,
    /// Print node capacities and resource utilization.
    #[arg(long, short = 'U')]
    show_utilization: bool,
    /// Write the action graph as XML.
    #[arg(long, short = 'G', alias = "save-graph", value_name = "FILE")]
    graph: Option<PathBuf>,
    /// Write the action graph for Graphviz.
    #[arg(long, short = 'D', alias = "save-dotfile", value_name = "FILE")]
    dot: Option<PathBuf>,
    /// With --dot: include actions that were considered but not needed.
    #[arg(long, short = 'a', requires = "dot")]
    all_actions: bool,
    /// Time the scheduler on each CIB file in a directory.
    #[arg(long, short = 'P', value_name = "DIRECTORY", conflicts_with_all = ["cib", "xml_pipe", "live_check"])]
    profile: Option<PathBuf>,
    /// With --profile: schedule each file this many times.
    #[arg(long, short = 'N', value_name = "NUMBER", requires = "profile", conflicts_with_all = ["cib", "xml_pipe", "live_check"])]
    repeat: Option<u32>,
    /// Write the input CIB, including injected events.
    #[arg(long, short = 'I', value_name = "FILE")]
    save_input: Option<PathBuf>,
    /// Write the CIB that results from the simulation.
    #[arg(long, short = 'O', value_name = "FILE")]
    save_output: Option<PathBuf>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    events: Box<Events>,
    /// Decide only where an option says so.
    #[arg(skip)]
    status_by_default: bool,
}

/// What happens before the decision.
#[derive(Debug, Clone, clap::Args)]
struct Events {
    /// Bring a node online.
    #[arg(long, short = 'u', value_name = "NODE")]
    node_up: Vec<String>,
    /// Shut a node down cleanly.
    #[arg(long, short = 'd', value_name = "NODE")]
    node_down: Vec<String>,
    /// Fail a node.
    #[arg(long, short = 'f', value_name = "NODE")]
    node_fail: Vec<String>,
    /// Inject an operation result: RESOURCE_TASK_MILLISECONDS@NODE=RC.
    #[arg(long, short = 'i', value_name = "RESULT")]
    op_inject: Vec<String>,
    /// Make an operation fail during the simulation: RESOURCE_TASK_MILLISECONDS@NODE=RC.
    #[arg(long, short = 'F', value_name = "RESULT")]
    op_fail: Vec<String>,
    /// Set whether the cluster has quorum.
    #[arg(long, short = 'q', value_name = "BOOL")]
    quorum: Option<String>,
    /// Set whether the cluster has a watchdog.
    #[arg(long, short = 'w', value_name = "BOOL")]
    watchdog: Option<String>,
    /// Grant a ticket.
    #[arg(long, short = 'g', value_name = "TICKET")]
    ticket_grant: Vec<String>,
    /// Revoke a ticket.
    #[arg(long, short = 'r', value_name = "TICKET")]
    ticket_revoke: Vec<String>,
    /// Put a ticket in standby.
    #[arg(long, short = 'b', value_name = "TICKET")]
    ticket_standby: Vec<String>,
    /// Take a ticket out of standby.
    #[arg(long, short = 'e', value_name = "TICKET")]
    ticket_activate: Vec<String>,
}

/// Makes an event of the name of what it happens to.
type Make = fn(String) -> Injection;

impl Events {
    fn injections(&self) -> Result<Vec<Injection>> {
        let mut out = Vec::new();
        out.extend(self.quorum.iter().cloned().map(Injection::Quorum));
        out.extend(self.watchdog.iter().cloned().map(Injection::Watchdog));
        let lists: [(&Vec<String>, Make); 7] = [
            (&self.node_up, Injection::NodeUp),
            (&self.node_down, Injection::NodeDown),
            (&self.node_fail, Injection::NodeFail),
            (&self.ticket_grant, Injection::TicketGrant),
            (&self.ticket_revoke, Injection::TicketRevoke),
            (&self.ticket_standby, Injection::TicketStandby),
            (&self.ticket_activate, Injection::TicketActivate),
        ];
        for (list, make) in lists {
            out.extend(list.iter().cloned().map(make));
        }
        out.extend(
            outcomes(&self.op_inject)?
                .into_iter()
                .map(Injection::Operation),
        );
        Ok(out)
    }
}

fn outcomes(texts: &[String]) -> Result<Vec<Outcome>> {
    let read = |text: &String| {
        Outcome::parse(text)
            .map_err(|e| Error::new(ErrorCode::Usage, e.what, e.help).exit(Exit::Usage))
    };
    texts.iter().map(read).collect()
}

/// Simulates.
pub fn run(args: &Args, context: &Context) -> Result {
    if let Some(directory) = &args.profile {
        return profile(directory, args.repeat.unwrap_or(1), &args.output, context);
    }
    let (cib, clock) = input(args, context)?;
    let now = decision_time(&cib, args.time.as_deref(), clock).ok_or_else(|| {
        Error::new(
            ErrorCode::Usage,
            "invalid value for --time",
            "use a time such as 2026-05-31T12:00:00Z",
        )
    })?;
    let injections = args.events.injections()?;
    let changed = match injections.is_empty() {
        true => None,
        false => {
            let told = |e: quorate_scheduler::event::EventError| {
                Error::new(ErrorCode::Usage, e.what, e.help).exit(Exit::Usage)
            };
            Some(inject(&cib, &injections, now).map_err(told)?)
        }
    };
    let carried_out = args.in_place || args.simulate || args.save_output.is_some();
    let decides = carried_out
        || args.plan_only
        || args.scores
        || args.show_utilization
        || args.graph.is_some()
        || args.dot.is_some();
    let request = Request {
        options: Options {
            now,
            ..Options::default()
        },
        format: args.output.format(),
        time_text: args.time.clone(),
        status_only: args.status_by_default && !decides,
        plan_only: !carried_out && (args.plan_only || args.status_by_default),
        attributes: args.show_attrs,
        failures: args.show_failcounts,
        scores: args.scores,
        graph: args.graph.is_some(),
        dot: args.dot.is_some().then_some(match args.all_actions {
            true => DotDetail::Everything,
            false => DotDetail::Wanted,
        }),
        utilization: args.show_utilization,
        changed,
        failing: outcomes(&args.events.op_fail)?,
    };
    let simulation = simulate(&cib, &request);
    let is_quiet = args.quiet && request.format == Format::Text;
    let numbers = || simulation.numbers.iter().map(|line| format!("{line}\n"));
    match is_quiet {
        true => args.output.say(&numbers().collect::<String>(), context)?,
        false => args.output.say(&simulation.text, context)?,
    }
    if let Some(path) = &args.save_input {
        let input = request
            .changed
            .as_ref()
            .map_or(&cib, |changed| &changed.cib);
        write(path, &xml::write::cib(input))?;
    }
    if let Some(path) = &args.graph {
        write(path, &simulation.graph)?;
    }
    if let Some(path) = &args.dot {
        write(path, &simulation.dot)?;
    }
    let result = args.in_place.then_some(&args.cib).and_then(Option::as_ref);
    for path in args.save_output.iter().chain(result) {
        if let Some(after) = &simulation.after {
            write(path, &xml::write::cib(after))?;
        }
    }
    Ok(Exit::Done)
}

/// Prints how long the decision on each information base of a directory takes, in the peer's form.
fn profile(directory: &Path, repeat: u32, output: &Output, context: &Context) -> Result {
    let unreadable = |e: std::io::Error| {
        Error::new(
            ErrorCode::Io,
            format!("cannot read {}: {e}", directory.display()),
            "",
        )
        .exit(Exit::Usage)
    };
    let mut files = Vec::new();
    for entry in std::fs::read_dir(directory).map_err(unreadable)? {
        let path = entry.map_err(unreadable)?.path();
        if path.extension().is_some_and(|extension| extension == "xml") {
            files.push(path);
        }
    }
    files.sort();
    let is_text = output.format() == Format::Text;
    let mut timings = String::from(if is_text {
        "Timings:\n"
    } else {
        "  <timings>\n"
    });
    for path in files {
        let cib = base(&path)?;
        let request = Request {
            options: Options {
                now: decision_time(&cib, None, clock::now()).unwrap_or_else(clock::now),
                ..Options::default()
            },
            plan_only: true,
            ..Request::default()
        };
        let begun = std::time::Instant::now();
        for _ in 0..repeat {
            drop(std::hint::black_box(simulate(&cib, &request)));
        }
        let seconds = begun.elapsed().as_secs_f64();
        let file = path.display();
        timings.push_str(&match is_text {
            true => format!("  * Testing {file} ... {seconds:.2} secs\n"),
            false => format!(
                "    <timing file=\"{}\" duration=\"{seconds:.6}\"/>\n",
                escape(&file.to_string())
            ),
        });
    }
    if !is_text {
        timings.push_str("  </timings>\n");
    }
    output.say(&timings, context)?;
    Ok(Exit::Done)
}

/// The information base in a file. Every failure has exit code 1, as with `crm_simulate`.
fn base(path: &Path) -> Result<Cib> {
    let cib = Source::read(path).and_then(Source::cib);
    cib.map_err(|error| error.exit(Exit::Failed))
}

/// The information base, and what its clock shows.
fn input(args: &Args, context: &Context) -> Result<(Cib, i64)> {
    if args.live_check {
        let live = inputs::live(context)?;
        return Ok((live.cib, live.options.now));
    }
    let path = args.cib.as_deref().unwrap_or(Path::new("-"));
    Ok((base(path)?, clock::now()))
}

/// An information base has the passwords of its resources, and so has a graph.
fn write(path: &Path, text: &str) -> Result<()> {
    write_private(path, text).map_err(|e| {
        Error::new(
            ErrorCode::Io,
            format!("cannot write {}: {e}", path.display()),
            "",
        )
    })
}

/// Show what the scheduler would do. This is Quorate's `crm_simulate`; the native command is
/// `quorate simulate`.
#[derive(Debug, Parser)]
#[command(name = "crm_simulate", disable_version_flag = true)]
struct Tool {
    #[command(flatten)]
    args: Args,
    /// Accepted; has no effect.
    #[arg(long, short = 'V', action = clap::ArgAction::Count)]
    verbose: u8,
    /// Accepted; has no effect.
    #[arg(long)]
    text_fancy: bool,
}

/// `CRM_EX_USAGE`.
const USAGE: u8 = 64;

/// Runs it under the name `crm_simulate`.
pub(crate) fn tool(arguments: &[String]) -> ExitCode {
    if arguments.iter().any(|a| a == "--version" || a == "-$") {
        println!("Quorate {}", env!("CARGO_PKG_VERSION"));
        return ExitCode::SUCCESS;
    }
    let line = std::iter::once("crm_simulate").chain(arguments.iter().map(String::as_str));
    let mut tool = match Tool::try_parse_from(line) {
        Ok(tool) => tool,
        Err(error) => {
            let _ = error.print();
            return ExitCode::from(if error.use_stderr() { USAGE } else { 0 });
        }
    };
    tool.args.status_by_default = true;
    let context = Context::of_tool();
    let output = tool.args.output.clone();
    match run(&tool.args, &context) {
        Ok(_) => ExitCode::SUCCESS,
        Err(error) => {
            output.fail(&error);
            let _ = error.report(&context);
            ExitCode::from(1)
        }
    }
}

/// What is said to an option that is not known.
#[cfg(test)]
pub(crate) fn refusal(option: &str) -> Option<String> {
    let error = Tool::try_parse_from(["crm_simulate", "-x", "f", option]).err()?;
    (error.kind() == clap::error::ErrorKind::UnknownArgument).then(|| error.to_string())
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    fn read(line: &str) -> std::result::Result<Tool, clap::Error> {
        let words = line.split_whitespace();
        Tool::try_parse_from(std::iter::once("crm_simulate").chain(words))
    }

    #[test]
    fn the_options_that_scripts_use_are_understood() {
        Tool::command().debug_assert();
        let tool =
            read("-x f.xml -sSQ -d n1 --node-down=n2 -i db_monitor_0@n1=7 -q 0 -t 2026-01-01")
                .unwrap();
        assert!(tool.args.scores && tool.args.simulate && tool.args.quiet);
        assert_eq!(tool.args.events.node_down, ["n1", "n2"]);
        assert_eq!(tool.args.events.injections().unwrap().len(), 4);
        for line in [
            "--xml-file=f.xml --save-graph=g --save-dotfile=d --show-scores --run",
            "-LS --ticket-grant T -r T -b T -e T -w 1 -u a -f b",
            "-p -U -O out.xml -I in.xml -VV --output-as=text -A -c",
            "-P directory -N 3",
            "-x f -D graph.dot -a",
            "-x f --output-as=xml --output-to=answer.xml",
            "-x f --text-fancy",
        ] {
            assert!(read(line).is_ok(), "{line}");
        }
    }

    #[test]
    fn what_is_not_understood_is_refused() {
        for line in [
            "",
            "-x f -Z",
            "-x f --profile=d",
            "-x f -N 3",
            "-x f -p",
            "-L -x f",
            "-x f --output-as=html",
        ] {
            assert!(read(line).is_err(), "{line}");
        }
        let tool = read("-x f -i nonsense").unwrap();
        assert!(tool.args.events.injections().is_err());
    }
}
