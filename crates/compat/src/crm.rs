//! `crm`: crmsh's commands, from the command line, a file or standard input.

mod node;
mod ra;
mod resource;
mod shell;
mod table;
mod trace;

use std::process::ExitCode;

use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};

use super::RunVerb;
use super::options::{self, Opt, flag, value};
use shell::Shell;

/// The options before the first command word.
pub(super) const OPTIONS: &[Opt] = &[
    value('f', &["file"])
        .named("FILE")
        .help("Run the commands in a file (-: standard input)"),
    flag('F', &["force"]).help("Apply changes despite errors, and do not prompt"),
    flag('w', &["wait"]).help("After each change, wait until the cluster has settled"),
    value('D', &["display"])
        .named("plain|color")
        .help("The output is plain text with either"),
    flag('d', &["debug"]).help("Print the commands that carry out each request"),
    flag('R', &["regression-tests"]).help("The same as --debug"),
    flag('h', &["help"]).help("Print this help"),
    value('c', &["cib"]).unsupported("there are no shadow CIBs", "quorate plan FILE"),
    value('H', &["history"]).unsupported("cluster reports are not read", "quorate history"),
    value('o', &["opt"]).unsupported("crmsh's preferences do not apply", "quorate --help"),
    value(' ', &["scriptdir"]).unsupported("there are no cluster scripts", "quorate apply FILE"),
];

/// What the options say, for every command of one run.
struct Settings {
    context: Context,
    is_forced: bool,
    waits: bool,
    is_debug: bool,
    run_verb: RunVerb,
}

/// Runs it: 0 or 1, as crmsh does.
pub fn run(arguments: &[String], run_verb: RunVerb) -> ExitCode {
    let mut context = Context::of_tool();
    // crmsh changes things when it is told to, without asking.
    context.yes = true;
    match start(arguments, &context, run_verb) {
        Ok(Exit::Done) => ExitCode::SUCCESS,
        Ok(_) => ExitCode::FAILURE,
        Err(error) => {
            let _ = error.report(&context);
            ExitCode::FAILURE
        }
    }
}

fn start(arguments: &[String], context: &Context, run_verb: RunVerb) -> Result {
    let (given, words) =
        leading_options(arguments).map_err(|reason| wrong_usage(reason, "crm --help"))?;
    if given.has("help") {
        print!("{}", table::overview());
        return Ok(Exit::Done);
    }
    let settings = Settings {
        context: context.clone(),
        is_forced: given.has("force"),
        waits: given.has("wait"),
        is_debug: given.has("debug") || given.has("regression-tests"),
        run_verb,
    };
    let mut words = words.to_vec();
    match given.get("display") {
        None | Some("plain" | "color") => {}
        Some(style @ ("color-always" | "uppercase")) => {
            let reason = format!(
                "-D {style} is not supported: the configuration is shown as it was written"
            );
            return Err(
                Error::new(ErrorCode::Unsupported, reason, "use `quorate show`").exit(Exit::Usage),
            );
        }
        // Version 0.1 accepted -D without a value.
        Some(word) => words.insert(0, word.to_owned()),
    }
    Shell::new(&settings).start(&words, given.get("file"))
}

/// The options, and the command words that follow them.
fn leading_options(
    arguments: &[String],
) -> std::result::Result<(options::Given, &[String]), String> {
    for end in 0..arguments.len() {
        if !arguments[end].starts_with('-')
            && let Ok(given) = options::parse(&arguments[..end], OPTIONS)
        {
            return Ok((given, &arguments[end..]));
        }
    }
    Ok((options::parse(arguments, OPTIONS)?, &[]))
}

fn wrong_usage(reason: impl Into<String>, usage: &str) -> Error {
    Error::new(ErrorCode::Usage, reason, format!("usage: {usage}")).exit(Exit::Usage)
}

impl Settings {
    /// Runs one of this program's own verbs.
    fn verb(&self, words: &[&str]) -> Result {
        self.verb_in(&self.context, words)
    }

    fn verb_in(&self, context: &Context, words: &[&str]) -> Result {
        self.debug("quorate", words);
        (self.run_verb)(words, context)
    }

    /// Runs another tool, which reports its own errors.
    fn tool(&self, name: &str, words: &[&str]) -> Result {
        self.debug(name, words);
        let arguments: Vec<String> = words.iter().map(|&word| word.to_owned()).collect();
        match super::by_name(name).map(|tool| tool.run(&arguments, self.run_verb)) {
            Some(code) if code == ExitCode::SUCCESS => Ok(Exit::Done),
            _ => Ok(Exit::Failed),
        }
    }

    fn debug(&self, program: &str, words: &[&str]) {
        if self.is_debug {
            eprintln!("+ {program} {}", words.join(" "));
        }
    }

    /// With `--wait`, waits for the effects of a successful change.
    fn settle(&self, exit: Exit) -> Result {
        match exit {
            Exit::Done if self.waits && !quorate_client::cib_file::is_selected() => {
                self.tool("crm_resource", &["--wait"])
            }
            other => Ok(other),
        }
    }
}

/// One after the other, up to the first that fails.
fn each<T: AsRef<str>>(names: &[T], mut one: impl FnMut(&str) -> Result) -> Result {
    for name in names {
        match one(name.as_ref())? {
            Exit::Done => {}
            other => return Ok(other),
        }
    }
    Ok(Exit::Done)
}

/// `crm status`.
fn status(settings: &Settings, words: &[&str]) -> Result {
    let options = words.iter().flat_map(|word| match *word {
        "full" => FULL_STATUS.map(option_of_crm_mon).to_vec(),
        word => vec![option_of_crm_mon(word)],
    });
    settings.tool(
        "crm_mon",
        &Vec::from_iter(["-1"].into_iter().chain(options)),
    )
}

/// What `crm status full` shows.
const FULL_STATUS: [&str; 5] = ["bynode", "failcounts", "inactive", "tickets", "timing"];

/// The words of `crm status`; what is none is an option of `crm_mon`, or refused by it.
fn option_of_crm_mon(word: &str) -> &str {
    match word {
        "brief" => "-b",
        "bynode" => "-n",
        "detail" => "-R",
        "failcounts" => "-f",
        "html" => "--output-as=html",
        "inactive" => "-r",
        "noheaders" => "-D",
        "ops" => "-o",
        "quiet" => "-Q",
        "simple" => "-s",
        "tickets" => "-c",
        "timing" => "-t",
        "verbose" => "-V",
        "xml" => "--output-as=xml",
        other => other,
    }
}

/// The names of the commands of every level.
#[cfg(test)]
pub(super) fn command_names() -> impl Iterator<Item = &'static str> {
    let levels = [
        table::ROOT,
        resource::COMMANDS,
        node::COMMANDS,
        ra::COMMANDS,
    ];
    levels.into_iter().flatten().map(|command| command.names[0])
}
