//! `crm_mon -1`, `crm_mon -n -1`, `crm_mon -1 --output-as=xml`: the status as its users know it.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use quorate_status::report::Selection;

use super::cluster::{self, Cluster, Said, usage};
use super::crm_mon_daemon::{self, Daemon};
use super::crm_mon_form::{Form, Format};
use super::options::{self, Given, Opt, flag, maybe, value};
use super::{crm_mon_sections, output};

/// What a command line asks for.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Wanted {
    Once { form: Form, output: Option<PathBuf> },
    Daemon(Daemon),
}

const HTML_ONLY: &str = "the page is plain preformatted text";

/// What is answered. Everything else fails: a script that relies on it must not be left alone.
pub(super) const OPTIONS: &[Opt] = &[
    flag('1', &["one-shot"]).help(
        "Print the status once (the default; to follow changes, run `quorate status --watch`)",
    ),
    flag('s', &["simple-status"]).help("Print one line, for Nagios"),
    flag('n', &["group-by-node"]).help("List resources under their nodes"),
    flag('r', &["inactive"]).help("Also list stopped resources"),
    flag('b', &["brief"]).help("Count resources by agent"),
    flag('D', &["hide-headers"]).help("Leave out the summary"),
    flag('A', &["show-node-attributes"]).help("Show node attributes"),
    flag('f', &["failcounts"]).help("Show fail counts"),
    flag('o', &["operations"]).help("Show the latest result of each operation"),
    flag('t', &["timing-details"]).help("The same with times"),
    flag('c', &["tickets"]).help("Show tickets"),
    maybe('m', &["fence-history"])
        .named("LEVEL")
        .help("0: no fencing; 1: failed and pending; 2 or 3: all"),
    maybe('L', &["neg-locations"])
        .named("PREFIX")
        .help("Show negative location constraints, or those with this id prefix"),
    value('I', &["include"])
        .named("SECTIONS")
        .help("Add sections, separated by commas; `list` names them"),
    value('U', &["exclude"])
        .named("SECTIONS")
        .help("Remove sections"),
    value(' ', &["node"])
        .named("NODE")
        .help("Show only this node, or the nodes with this tag"),
    value(' ', &["resource"])
        .named("RESOURCE")
        .help("Show only this resource, or the resources with this tag"),
    output::FORMAT.help("text (default), html, xml or none"),
    output::DESTINATION,
    flag('X', &["as-xml"]).help("Print XML with the older root element <crm_mon>"),
    value('h', &["as-html"])
        .named("FILE")
        .help("Write an HTML page to a file"),
    flag('d', &["daemonize"]).help("Keep running in the background"),
    value('p', &["pid-file"])
        .named("FILE")
        .help("With -d: write the process id here"),
    value('i', &["interval"])
        .named("DURATION")
        .help("With -d: rewrite the output at least this often (default 5s)"),
    value('E', &["external-agent"])
        .named("PROGRAM")
        .help("With -d: run this program for each operation"),
    value('e', &["external-recipient"])
        .named("TEXT")
        .help("Pass this to the program as CRM_notify_recipient"),
    flag('W', &["watch-fencing"]).help("Also run the program for fencing"),
    flag('R', &["show-detail"]).help("Accepted; instances are always listed singly"),
    flag('j', &["pending"]).help("Accepted; operations in progress are always shown"),
    flag('N', &["disable-ncurses"]).help("Accepted; no effect"),
    flag(' ', &["text-fancy"]).help("Accepted; no effect"),
    flag('V', &["verbose"]).help("Accepted; no effect"),
    flag('Q', &["quiet"]).help("Accepted; no effect"),
    flag('w', &["web-cgi", "html-cgi"]).unsupported(HTML_ONLY, "quorate status --json"),
    value(' ', &["html-stylesheet"])
        .named("URI")
        .unsupported(HTML_ONLY, "quorate status --json"),
    value(' ', &["html-title"])
        .named("TITLE")
        .unsupported(HTML_ONLY, "quorate status --json"),
];

fn parse(arguments: &[String]) -> Result<Wanted, String> {
    let given = options::parse(arguments, OPTIONS)?;
    if let Some(word) = given.rest.first() {
        return Err(format!("unexpected argument `{word}`"));
    }
    let format = format(&given)?;
    let is_xml = matches!(format, Format::Xml | Format::LegacyXml);
    let (sections, ban_prefix) = crm_mon_sections::selected(&given, is_xml)?;
    let name = |option| {
        given
            .get(option)
            .filter(|name| *name != "*")
            .map(str::to_owned)
    };
    let form = Form {
        format,
        selection: Selection {
            sections,
            ban_prefix,
            by_node: given.has("group-by-node"),
            inactive: given.has("inactive"),
            brief: given.has("brief"),
            is_timed: given.has("timing-details"),
            node: name("node"),
            resource: name("resource"),
        },
        request: output::request("crm_mon", arguments),
    };
    let output = given.get("output-to").or(given.get("as-html"));
    let output = output.filter(|path| *path != "-").map(PathBuf::from);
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
        interval: Duration::from_millis(
            interval.ok_or(format!("--interval: `{seconds}` is not a duration"))?,
        ),
        script: given.get("external-agent").map(str::to_owned),
        recipient: given.get("external-recipient").map(str::to_owned),
        watches_fencing: given.has("watch-fencing"),
        output,
        form,
    }))
}

fn format(given: &Given) -> Result<Format, String> {
    Ok(match given.get("output-as") {
        Some("xml") => Format::Xml,
        Some("html") => Format::Html,
        Some("none") => Format::Nothing,
        None if given.has("as-xml") => Format::LegacyXml,
        None if given.has("as-html") => Format::Html,
        None | Some("text" | "console") if given.has("simple-status") => Format::Simple,
        None | Some("text" | "console") => Format::Text,
        Some(other) => {
            return Err(format!(
                "unknown output format `{other}`; use text, html, xml or none"
            ));
        }
    })
}

/// Runs it.
pub fn run(arguments: &[String]) -> ExitCode {
    match parse(arguments) {
        Ok(Wanted::Daemon(daemon)) => crm_mon_daemon::start(&daemon, arguments),
        _ => output::early_failure("crm_mon", arguments, cluster::run(once, arguments))
            .print("crm_mon"),
    }
}

/// Reports the status once.
pub(super) fn once(arguments: &[String], cluster: &mut dyn Cluster) -> Result<Said, Said> {
    let wanted = parse(arguments).map_err(|why| {
        usage(format!(
            "{why}\nsee `crm_mon --help`, or the native `quorate status`"
        ))
    })?;
    let (Wanted::Once { form, output } | Wanted::Daemon(Daemon { form, output, .. })) = wanted;
    let (state, local) = cluster.state()?;
    let mut said = Said::out(form.write(&state, &local, Duration::from_secs(5)));
    if let Some(path) = output {
        std::fs::write(&path, std::mem::take(&mut said.out)).map_err(|e| {
            Said::failed(
                cluster::FAILED,
                format!("cannot write {}: {e}", path.display()),
            )
        })?;
    }
    Ok(said)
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
        for (line, by_node, format) in [
            ("-1", false, Format::Text),
            ("-n -1", true, Format::Text),
            ("-1X", false, Format::LegacyXml),
            ("-1 --output-as=xml", false, Format::Xml),
            ("-1 --output-as xml", false, Format::Xml),
            ("-1rn", true, Format::Text),
            ("-s", false, Format::Simple),
        ] {
            let Ok(Wanted::Once { form, .. }) = parse(&words(line)) else {
                panic!("{line}")
            };
            assert_eq!(form.selection.by_node, by_node, "{line}");
            assert_eq!(form.format, format, "{line}");
        }
    }

    #[test]
    fn what_is_not_known_fails() {
        for line in [
            "--no-such-option",
            "-1 -z",
            "file",
            "-d -i never -p /tmp/x",
            "-E",
            "-1 --include=nonsense",
            "-1 -m9",
            "-1 --html-cgi",
        ] {
            assert!(parse(&words(line)).is_err(), "{line}");
        }
    }
}
