//! `crm_resource`: its options, and which module runs which command.

mod agents;
mod constraints;
mod failures;
mod moves;
mod parameters;
mod queries;
mod scene;
mod why;

use quorate_core::api::admin::{Request, Response};
use quorate_core::state::document;

use super::cluster::{Cluster, Said, usage};
use super::options::{self, Given, Opt, flag, maybe, value};
use super::output;
use super::report::{self, Report};
pub(super) use failures::{Filter, cleanup, fail_counts};
pub(super) use parameters::owners;
use scene::Scene;

/// The commands come first, up to [`FIRST_MODIFIER`].
pub(super) const OPTIONS: &[Opt] = &[
    flag('L', &["list"]).help("List the resources with their state (default)"),
    flag('l', &["list-raw"]).help("List the IDs of all primitives and clone instances"),
    flag('O', &["list-operations"]).help("List the operations since the last start or stop"),
    flag('o', &["list-all-operations"]).help("List all recorded operations"),
    flag('W', &["locate"]).help("Show where a resource is running"),
    flag('Y', &["why"]).help("Show whether resources are running, and what prevents it"),
    flag('q', &["query-xml"]).help("Show a resource as XML, with its template merged in"),
    flag('w', &["query-xml-raw"]).help("Show a resource as XML"),
    flag('a', &["constraints"]).help("Show a resource's locations and colocations"),
    flag('A', &["stack"]).help("The same, following chains of colocations"),
    value('g', &["get-parameter"])
        .named("NAME")
        .help("Print a value, own or inherited"),
    value('p', &["set-parameter"])
        .named("NAME")
        .help("Set a value (requires -v)"),
    value('d', &["delete-parameter"])
        .named("NAME")
        .help("Delete a value"),
    flag('C', &["cleanup"]).help("Clear failures and reprobe"),
    flag('R', &["refresh"]).help("Clear the operation history and reprobe"),
    flag('P', &["reprobe"]).help("Older name of --refresh"),
    flag('M', &["move"]).help("Move a resource to -N NODE, or off its current node"),
    flag('B', &["ban"]).help("Ban a resource from -N NODE, or from its current node"),
    flag('U', &["clear", "un-move"]).help("Remove moves and bans"),
    flag('D', &["delete"]).help("Delete a resource (requires -t)"),
    flag('F', &["fail"]).help("Count a failure on -N NODE and recover the resource"),
    flag(' ', &["restart"]).help("Restart a resource and what depends on it"),
    flag(' ', &["wait"]).help("Wait until no operation is pending"),
    flag(' ', &["digests"]).help("Show the parameter hashes on -N NODE"),
    maybe(' ', &["validate"])
        .named("LEVEL")
        .help("Run the agent's validate-all on this host"),
    maybe(' ', &["force-check"])
        .named("LEVEL")
        .help("Run the agent's monitor on this host"),
    flag(' ', &["force-start"]).help("Run the agent's start on this host, outside the cluster"),
    flag(' ', &["force-stop"]).help("The same for stop"),
    flag(' ', &["force-promote"]).help("The same for promote"),
    flag(' ', &["force-demote"]).help("The same for demote"),
    flag(' ', &["list-standards"]).help("List the resource classes"),
    flag(' ', &["list-ocf-providers"]).help("List the installed OCF providers"),
    value(' ', &["list-agents"])
        .named("CLASS[:PROVIDER]")
        .help("List installed agents"),
    value(' ', &["list-ocf-alternatives"])
        .named("AGENT")
        .help("List the providers of an agent"),
    value(' ', &["show-metadata"])
        .named("CLASS[:PROVIDER]:AGENT")
        .help("Print an agent's metadata"),
    value('r', &["resource"]).named("ID").help("The resource"),
    value('N', &["node"]).named("NODE").help("The node"),
    value('H', &["host-uname"])
        .named("NODE")
        .help("Older name of --node"),
    value('v', &["parameter-value"]).help("The value for -p"),
    flag('m', &["meta"]).help("With -g, -p, -d: a meta attribute"),
    flag('z', &["utilization"]).help("With -g, -p, -d: a utilization attribute"),
    value('s', &["set-name"])
        .named("ID")
        .help("With -p, -d: the attribute set"),
    value('i', &["nvpair"])
        .named("ID")
        .help("With -p, -d: the ID of the pair"),
    flag(' ', &["recursive"]).help("With -a, or -p --meta: follow colocations"),
    value('n', &["operation"])
        .named("NAME")
        .help("With -C: only failures of this operation"),
    value('I', &["interval"])
        .named("TIME")
        .help("With -C -n: its interval (default 0)"),
    value('u', &["lifetime"])
        .named("DURATION")
        .help("With -M, -B: how long it lasts, such as PT1H"),
    flag(' ', &["promoted", "master"]).help("With -M, -B: only for the promoted role"),
    flag('e', &["expired"]).help("With -U: only those whose lifetime has ended"),
    value('t', &["resource-type"])
        .named("TYPE")
        .help("With -D: primitive, group, clone or bundle"),
    value(' ', &["class"])
        .named("CLASS")
        .help("With --validate, in place of -r: the agent's class"),
    value(' ', &["provider"])
        .named("PROVIDER")
        .help("Its provider"),
    value(' ', &["agent"]).named("AGENT").help("Its type"),
    value(' ', &["option"])
        .named("NAME=VALUE")
        .help("One of its parameters; may be repeated"),
    value('T', &["timeout"])
        .named("TIME")
        .help("With --wait, --restart, --force-*: the time limit"),
    flag('f', &["force"]).help(
        "With -p, -d, -a: the named resource, not its parent\nWith -M: also ban the current node\n\
         With -U -N: also remove a move to another node\nWith --force-*: skip the safety check",
    ),
    flag('Q', &["quiet"]).help("Print less"),
    flag('V', &["verbose"]).help("Twice, with --validate or --force-*: trace the agent"),
    output::FORMAT,
    output::DESTINATION,
    report::FANCY,
    flag('c', &["list-cts"]).unsupported(
        "it prints Pacemaker's internal flags",
        "quorate status --json",
    ),
];

const FIRST_MODIFIER: &str = "resource";

/// The tool. Of several commands the last one counts.
pub fn run(arguments: &[String], cluster: &mut dyn Cluster) -> Result<Said, Said> {
    let given = options::parse(arguments, OPTIONS).map_err(usage)?;
    let names = OPTIONS.iter().map(|option| option.long[0]);
    let commands: Vec<&str> = names.take_while(|name| *name != FIRST_MODIFIER).collect();
    let command = given.last_of(&commands).unwrap_or("list");
    report::deliver("crm_resource", arguments, &given, || {
        execute(command, &given, cluster)
    })
}

fn execute(command: &str, given: &Given, cluster: &mut dyn Cluster) -> Result<Report, Said> {
    let argument = given.get(command).unwrap_or_default();
    let runs_agent = command == "validate" || command.starts_with("force-");
    if let Some(extra) = given
        .rest
        .first()
        .filter(|_| !runs_agent && command != "digests")
    {
        return Err(usage(format!("unexpected argument `{extra}`")));
    }
    let names_agent = ["class", "provider", "agent", "option"]
        .iter()
        .any(|name| given.has(name));
    if names_agent && (command != "validate" || given.has("resource")) {
        return Err(usage(
            "--class, --provider, --agent and --option require --validate without -r",
        ));
    }
    match command {
        "list-standards"
        | "list-ocf-providers"
        | "list-agents"
        | "list-ocf-alternatives"
        | "show-metadata" => {
            return agents::query(command, argument);
        }
        "validate" if !given.has("resource") => return agents::validate_unconfigured(given),
        "wait" => return super::wait::until_idle(cluster, timeout_ms(given)?).map(Report::from),
        _ => {}
    }
    let scene = &Scene::fetch(cluster, given)?;
    match command {
        "list" => Ok(queries::list(scene)),
        "list-raw" => Ok(queries::instances(scene)),
        "list-operations" | "list-all-operations" => {
            queries::operations(scene, command != "list-operations")
        }
        "locate" => queries::locate(scene, given.has("quiet")),
        "query-xml" | "query-xml-raw" => queries::definition(scene, command == "query-xml"),
        "why" => why::show(scene),
        "constraints" | "stack" => {
            constraints::show(scene, given, command == "stack" || given.has("recursive"))
        }
        "get-parameter" => parameters::get(scene, given),
        "set-parameter" => match given.get("parameter-value") {
            Some(value) => parameters::set(cluster, scene, given, argument, Some(value)),
            None => Err(usage("-v VALUE is required")),
        },
        "delete-parameter" => parameters::set(cluster, scene, given, argument, None),
        "delete" => parameters::delete(cluster, scene, given),
        "cleanup" | "refresh" | "reprobe" => failures::clear(cluster, scene, given, command),
        "fail" => failures::inject(cluster, scene),
        "move" | "ban" => moves::place(cluster, scene, given, command),
        "clear" => moves::clear(cluster, scene, given),
        "restart" => failures::restart(cluster, scene, given),
        "digests" => agents::digests(scene, given),
        _ => agents::run_action(scene, command, given),
    }
}

fn timeout_ms(given: &Given) -> Result<Option<u64>, Said> {
    let read = |text| {
        document::milliseconds(text)
            .ok_or_else(|| usage(format!("`{text}` is not a time; write 30s or 5min")))
    };
    given.get("timeout").map(read).transpose()
}

/// Requests a change. Returns the daemon's report of it as a line, or nothing with `--quiet`.
fn request(cluster: &mut dyn Cluster, given: &Given, request: &Request) -> Result<String, Said> {
    match cluster.ask(request)? {
        Response::Done { text, .. } if text.is_empty() || given.has("quiet") => Ok(String::new()),
        Response::Done { text, .. } => Ok(text + "\n"),
        other => Err(quorate_client::connection::unexpected(&other).into()),
    }
}
