//! `crm_mon -1`, `crm_mon -n -1`, `crm_mon -1 --output-as=xml`: the status as its users know it.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use super::crm_mon_daemon::{self, Daemon};
use super::crm_mon_form::{Form, Format};
use super::options::{self, Given, Opt, flag, maybe, value};
use crate::context::Context;
use crate::error::Exit;
use crate::view;
use crate::view::crm_mon::Shape;
use crate::view::crm_mon_parts::Part;

/// `CRM_EX_DISCONNECT`: no cluster to ask.
const DISCONNECTED: u8 = 102;
/// `CRM_EX_USAGE`.
const USAGE: u8 = 64;

/// What a command line asks for.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Wanted {
    Once { form: Form, output: Option<PathBuf> },
    Daemon(Daemon),
    Version,
    Help,
}

const HELP: &str = "crm_mon [-1] [-n] [-r] [-b] [-D] [-X | --output-as=text|html|xml] [--output-to=FILE]   (Quorate's own: quorate status)
  -A  attributes of the nodes        -o  latest results of operations, -t  with their times
  -f  fail counts                    -m  fencing (-m1: only what failed)
  -c  tickets                        -L  constraints that keep resources off nodes (-L PREFIX: of these ids)
crm_mon -d -p PIDFILE [-i SECONDS] [-E SCRIPT [-e RECIPIENT]] [--watch-fencing] [--output-as=html|xml|text \
--output-to=FILE]   (in the background)";

/// What is answered. Everything else fails: a script that relies on it must not be left alone.
pub(super) const OPTIONS: &[Opt] = &[
    flag('1', &["one-shot"]),
    flag('d', &["daemonize"]),
    flag('n', &["group-by-node"]),
    flag('r', &["inactive"]),
    flag('b', &["brief"]),
    flag('D', &["hide-headers"]),
    flag('A', &["show-node-attributes"]),
    flag('f', &["failcounts"]),
    flag('o', &["operations"]),
    flag('t', &["timing-details"]),
    flag('c', &["tickets"]),
    maybe('m', &["fence-history"]),
    maybe('L', &["neg-locations"]),
    flag('X', &["as-xml"]),
    value('h', &["as-html"]),
    value(' ', &["output-as"]),
    value(' ', &["output-to"]),
    value('p', &["pid-file"]),
    value('i', &["interval"]),
    value('E', &["external-agent"]),
    value('e', &["external-recipient"]),
    flag('W', &["watch-fencing"]),
    flag('$', &["version"]),
    flag('?', &["help"]),
    // What is shown anyway, or never: single instances, what is under way, a screen of its own, more and fewer words
    // about the call itself.
    flag('R', &["show-detail"]),
    flag('j', &["pending"]),
    flag('N', &["disable-ncurses"]),
    flag('V', &["verbose"]),
    flag('Q', &["quiet"]),
];

fn parse(arguments: &[String]) -> Result<Wanted, String> {
    let given = options::parse(arguments, OPTIONS)?;
    if let Some(word) = given.rest.first() {
        return Err(format!("`{word}` is not understood"));
    }
    if given.has("help") {
        return Ok(Wanted::Help);
    }
    if given.has("version") {
        return Ok(Wanted::Version);
    }
    let page = given.get("as-html").map(PathBuf::from);
    let form = Form {
        format: match given.get("output-as") {
            Some("xml") => Format::Xml,
            Some("html") => Format::Html,
            Some("text" | "console" | "none") => Format::Text,
            Some(other) => return Err(format!("there is no output form `{other}`")),
            None if given.has("as-xml") => Format::Xml,
            None if page.is_some() => Format::Html,
            None => Format::Text,
        },
        shape: Shape {
            by_node: given.has("group-by-node"),
            inactive: given.has("inactive"),
            brief: given.has("brief"),
            headless: given.has("hide-headers"),
        },
        parts: parts(&given)?,
    };
    let in_text_only = |part: &&Part| !matches!(part, Part::Attributes | Part::FailCounts);
    if form.format == Format::Xml
        && let Some(part) = form.parts.iter().find(in_text_only)
    {
        return Err(format!("as XML there is no {part:?}"));
    }
    let output = given.get("output-to").map(PathBuf::from).or(page);
    if !given.has("daemonize") {
        return Ok(Wanted::Once { form, output });
    }
    let seconds = given.get("interval").unwrap_or("5");
    let interval = quorate_model::times::milliseconds(seconds).filter(|ms| *ms > 0);
    Ok(Wanted::Daemon(Daemon {
        pid_file: given
            .get("pid-file")
            .unwrap_or("/tmp/ClusterMon.pid")
            .into(),
        interval: Duration::from_millis(interval.ok_or(format!("`{seconds}` is no time"))?),
        script: given.get("external-agent").map(str::to_owned),
        recipient: given.get("external-recipient").map(str::to_owned),
        watches_fencing: given.has("watch-fencing"),
        output,
        form,
    }))
}

/// What is shown beside nodes and resources, in the order in which it is.
fn parts(given: &Given) -> Result<Vec<Part>, String> {
    let mut parts = Vec::new();
    let mut add = |is_wanted: bool, part: Part| parts.extend(is_wanted.then_some(part));
    let is_timed = given.has("timing-details");
    add(given.has("show-node-attributes"), Part::Attributes);
    add(
        is_timed || given.has("operations"),
        Part::Operations { is_timed },
    );
    add(given.has("failcounts"), Part::FailCounts);
    if let Some(level) = given.get("fence-history") {
        let is_failed_only = level == "1";
        if !["", "0", "1", "2", "3"].contains(&level) {
            return Err(format!("the fencing history has no level `{level}`"));
        }
        add(level != "0", Part::Fencing { is_failed_only });
    }
    add(given.has("tickets"), Part::Tickets);
    if let Some(prefix) = given.get("neg-locations") {
        let prefix = prefix.to_owned();
        add(true, Part::Bans { prefix });
    }
    Ok(parts)
}

/// Runs it.
pub fn run(arguments: &[String]) -> ExitCode {
    let (form, output) = match parse(arguments) {
        Ok(Wanted::Once { form, output }) => (form, output),
        Ok(Wanted::Daemon(daemon)) => return crm_mon_daemon::start(&daemon, arguments),
        Ok(Wanted::Version) => {
            println!("Quorate {}", env!("CARGO_PKG_VERSION"));
            return ExitCode::SUCCESS;
        }
        Ok(Wanted::Help) => {
            println!("{HELP}");
            return ExitCode::SUCCESS;
        }
        Err(why) => {
            eprintln!(
                "crm_mon: {why} (crm_mon --help says what there is; quorate status does more)"
            );
            return ExitCode::from(USAGE);
        }
    };
    let (state, local) = match view::fetch(&Context::of_tool()) {
        Ok(answer) => answer,
        Err(e) => {
            eprintln!("crm_mon: {e}");
            return match e.exit {
                Exit::NoDaemon => ExitCode::from(DISCONNECTED),
                _ => ExitCode::from(1),
            };
        }
    };
    let text = form.write(&state, &local, Duration::from_secs(5));
    let Some(path) = output else {
        print!("{text}");
        return ExitCode::SUCCESS;
    };
    match std::fs::write(&path, text) {
        Ok(()) => ExitCode::SUCCESS,
        Err(e) => {
            eprintln!("crm_mon: {} cannot be written: {e}", path.display());
            ExitCode::from(1)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<String> {
        line.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn what_cluster_mon_starts() {
        let line = "-p /tmp/x.pid -d -i 15 -E /usr/bin/notify --watch-fencing --output-as=html --output-to=/run/x.html";
        let wanted = parse(&words(line)).unwrap();
        let Wanted::Daemon(daemon) = wanted else {
            panic!("{wanted:?}")
        };
        assert_eq!(daemon.pid_file, std::path::Path::new("/tmp/x.pid"));
        assert_eq!(daemon.interval, Duration::from_secs(15));
        assert_eq!(daemon.script.as_deref(), Some("/usr/bin/notify"));
        assert!(daemon.watches_fencing);
        assert_eq!(daemon.output.as_deref(), Some("/run/x.html".as_ref()));
        assert_eq!(daemon.form.format, Format::Html);
    }

    #[test]
    fn once_in_all_its_forms() {
        for (line, by_node, as_xml) in [
            ("-1", false, false),
            ("-n -1", true, false),
            ("-1X", false, true),
            ("-1 --output-as=xml", false, true),
            ("-1 --output-as xml", false, true),
            ("-1rn", true, false),
        ] {
            let Ok(Wanted::Once { form, .. }) = parse(&words(line)) else {
                panic!("{line}")
            };
            assert_eq!(form.shape.by_node, by_node, "{line}");
            assert_eq!(form.format == Format::Xml, as_xml, "{line}");
        }
    }

    #[test]
    fn what_is_asked_for_besides_is_shown() {
        let Ok(Wanted::Once { form, .. }) = parse(&words("-1DbrAftcm1 -L cli-")) else {
            panic!("it is understood")
        };
        assert!(form.shape.headless && form.shape.brief && form.shape.inactive);
        let prefix = "cli-".to_owned();
        assert_eq!(
            form.parts,
            [
                Part::Attributes,
                Part::Operations { is_timed: true },
                Part::FailCounts,
                Part::Fencing {
                    is_failed_only: true
                },
                Part::Tickets,
                Part::Bans { prefix },
            ]
        );
    }

    #[test]
    fn what_is_not_known_fails() {
        for line in [
            "--no-such-option",
            "-1 -z",
            "file",
            "-d -i never -p /tmp/x",
            "-E",
            // Other content than what is shown.
            "-1 -s",
            "-1 --include=failures",
            "-1 -U resources",
            "-1 -m9",
            "-1 -c --output-as=xml",
        ] {
            assert!(parse(&words(line)).is_err(), "{line}");
        }
    }
}
