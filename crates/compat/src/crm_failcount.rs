//! `crm_failcount`: how often a resource failed on a node.

use quorate_scheduler::score;

use super::attribute::{member, without_instance};
use super::cluster::{Cluster, Said, usage};
use super::crm_resource::{Filter, cleanup, fail_counts};
use super::options::{self, Opt, flag, value};

pub(super) const OPTIONS: &[Opt] = &[
    flag('G', &["query", "get-value"]).help("Print the fail count (default)"),
    flag('D', &["delete", "delete-attr"]).help("Clear the failures"),
    value('v', &["update", "attr-value"])
        .named("0")
        .help("Older form of --delete"),
    value('r', &["resource", "resource-id"])
        .named("ID")
        .help("The resource"),
    value('n', &["operation"])
        .named("NAME")
        .help("Only failures of this operation"),
    value('I', &["interval"])
        .named("TIME")
        .help("Its interval (default 0)"),
    value('N', &["node"])
        .named("NODE")
        .help("The node (default: this one)"),
    value('U', &["uname"])
        .named("NODE")
        .help("Older name of --node"),
    value('l', &["lifetime"]).help("Obsolete; prints a warning"),
    value('i', &["id", "attr-id"]).help("Obsolete; prints a warning"),
    flag('q', &["quiet"]).help("Print only the value"),
    flag('Q', &["quiet-too"]).help("Older name of --quiet"),
    flag('V', &["verbose"]).help("Accepted; there is no debug output"),
];

/// The tool.
pub fn run(arguments: &[String], cluster: &mut dyn Cluster) -> Result<Said, Said> {
    let given = options::parse(arguments, OPTIONS).map_err(usage)?;
    if let Some(extra) = given.rest.first() {
        return Err(usage(format!("unexpected argument `{extra}`")));
    }
    let resource = given
        .get("resource")
        .ok_or_else(|| usage("-r RESOURCE is required"))?;
    let (state, local) = cluster.state()?;
    let node = given.get("node").or(given.get("uname"));
    let mut filter = Filter {
        resource: Some(resource.to_owned()),
        node: Some(member(&state, node.unwrap_or(&local.name))?),
        operation: Filter::operation_of(&given)?,
    };
    let mut said = match given.last_of(&["query", "delete", "update"]) {
        Some("update") if given.get("update") != Some("0") => {
            return Err(usage(
                "crm_failcount only deletes fail counts; to set one: crm resource failcount RESOURCE set NODE COUNT",
            ));
        }
        Some("delete" | "update") => {
            filter.resource = Some(without_instance(resource).to_owned());
            cleanup(cluster, &state, &filter)?
        }
        _ => {
            let counts = fail_counts(&state, &filter).into_iter();
            let sum = score::text(counts.map(|it| score::parse(it.value)).fold(0, score::add));
            let operation = filter
                .operation
                .map(|it| format!("#{it}"))
                .unwrap_or_default();
            Said::out(match given.has("quiet") || given.has("quiet-too") {
                true => format!("{sum}\n"),
                false => {
                    format!("scope=status  name=fail-count-{resource}{operation} value={sum}\n")
                }
            })
        }
    };
    if let Some(option) = given.last_of(&["lifetime", "id"]) {
        said.err += &format!("--{option} is obsolete and has no effect\n");
    }
    Ok(said)
}
