//! `cibadmin`: reads and changes the CIB as XML, in the cluster or in the file that `CIB_file` names.

mod edit;
mod live;
mod validate;

use std::path::Path;

use quorate_client::cib_file::{self, CibFile, read_xml, version};
use quorate_client::live_cib;
use quorate_model::cib::Cib;
use quorate_model::crm::mask;
use quorate_model::xml;

use super::cib_tree::{self, Element};
use super::cluster::{Cluster, NO_SUCH, Said, usage};
use super::options::{self, Given, Opt, flag, value};
use edit::{Command, Edit, Target, Versions};
pub(super) use validate::violations;

/// `CRM_EX_UNIMPLEMENT_FEATURE`.
const UNSUPPORTED: u8 = 3;
/// `CRM_EX_SOFTWARE`: what the real tool returns without input.
const NO_INPUT: u8 = 70;
/// `CRM_EX_CONFIG`.
pub(super) const INVALID: u8 = 78;
/// `CRM_EX_OLD`.
pub(super) const OLD: u8 = 103;
/// `CRM_EX_UNSAFE`.
const UNSAFE: u8 = 107;
/// `CRM_EX_EXISTS`.
const EXISTS: u8 = 108;

const NO_DIGEST: &str = "Quorate keeps no digest of the CIB";
const NO_ACLS: &str = "Quorate stores ACLs but does not enforce them";

pub(super) const OPTIONS: &[Opt] = &[
    flag('Q', &["query"]).help("Print the CIB, or a part of it"),
    flag('C', &["create"]).help("Add the input to a section; fail if it exists"),
    flag('M', &["modify"]).help("Merge the input into the element of the same name and id"),
    flag('R', &["replace"]).help("Replace an element, a section or the whole CIB by the input"),
    flag('D', &["delete"]).help("Delete the first element that matches the input or the XPath"),
    flag('d', &["delete-all"]).help("Delete every match (requires --force)"),
    flag('P', &["patch"]).help("Apply a patch from crm_diff"),
    flag('E', &["erase"]).help("Delete the whole configuration (requires --force)"),
    flag('a', &["empty"]).help("Print an empty CIB"),
    value('X', &["xml-text"])
        .named("XML")
        .help("Use this as the input"),
    value('x', &["xml-file"])
        .named("FILE")
        .help("Read the input from a file"),
    flag('p', &["xml-pipe"]).help("Read the input from standard input"),
    value('o', &["scope"]).named("SECTION").help(
        "Limit the command to configuration, status, crm_config, nodes,\nresources, constraints, \
         rsc_defaults, op_defaults, tags, alerts,\nacls or fencing-topology",
    ),
    value('A', &["xpath"])
        .named("XPATH")
        .help("Limit the command to the elements that match"),
    flag('n', &["no-children"]).help("With -Q: leave out child elements"),
    flag('e', &["node-path"]).help("With -Q: print the path of each match"),
    flag(' ', &["secrets"]).help("With -Q: print passwords instead of masks"),
    flag('c', &["allow-create"]).help("With -M: create the element if it is missing"),
    flag('f', &["force"]).help("Confirm -d or -E; the configuration is still checked"),
    flag('l', &["local"]).help("Accepted; queries are always answered by the local node"),
    flag('s', &["sync-call"]).help("Accepted; every command waits for its result"),
    value('t', &["timeout"])
        .named("SECONDS")
        .help("Accepted; has no effect"),
    flag('V', &["verbose"]).help("Accepted; has no effect"),
    flag('u', &["upgrade"]).unsupported(
        "the configuration has no schema version",
        "quorate check FILE",
    ),
    flag('B', &["bump"]).unsupported(
        "the epoch counts the changes of the configuration",
        "quorate history",
    ),
    flag('5', &["md5-sum"]).unsupported(NO_DIGEST, "quorate show"),
    flag('6', &["md5-sum-versioned"]).unsupported(NO_DIGEST, "quorate show"),
    options::maybe('S', &["show-access"]).unsupported(NO_ACLS, "quorate client"),
    value('U', &["user"])
        .named("USER")
        .unsupported(NO_ACLS, "quorate client"),
    value('N', &["node"])
        .named("NODE")
        .unsupported("every node has the same CIB", "quorate --remote NODE show"),
];

const COMMANDS: &[&str] = &[
    "query",
    "empty",
    "create",
    "modify",
    "replace",
    "delete",
    "delete-all",
    "patch",
    "erase",
];

/// The tool.
pub fn run(arguments: &[String], cluster: &mut dyn Cluster) -> Result<Said, Said> {
    let given = options::parse(arguments, OPTIONS).map_err(usage)?;
    let command = given
        .last_of(COMMANDS)
        .ok_or_else(|| usage("a command is required: -Q, -C, -M, -R, -D, -d, -P, -E or -a"))?;
    if command == "empty" {
        return Ok(Said::out(empty().text()));
    }
    let file = cib_file::selected()?;
    if command == "query" {
        return query(&given, file, cluster);
    }
    given.no_operands().map_err(usage)?;
    let edit = edit(command, &given)?;
    match file {
        Some(file) => change_file(file, &edit),
        None => live::change(cluster, &edit),
    }
}

/// The XML in a file or in an argument; `None` if neither is given.
pub(super) fn xml_input(file: Option<&str>, text: Option<&str>) -> Option<Result<Element, String>> {
    let (name, text) = match (file, text) {
        (Some("-"), _) => ("standard input", read_xml(Path::new("-"))),
        (Some(file), _) => (file, read_xml(Path::new(file))),
        (None, text) => ("the XML argument", Ok(text?.to_owned())),
    };
    Some(text.and_then(|text| Element::parse(&text).map_err(|e| format!("{name}: {e}"))))
}

fn empty() -> Element {
    cib_tree::of(&Cib::default())
        .with("crm_feature_set", live_cib::FEATURE_SET)
        .with("validate-with", "pacemaker-3.9")
        .with("epoch", "1")
        .with("num_updates", "0")
        .with("admin_epoch", "0")
}

fn query(given: &Given, file: Option<&CibFile>, cluster: &mut dyn Cluster) -> Result<Said, Said> {
    // A user who can read the file can already read its passwords.
    let shown = |text: String| match file.is_some() || given.has("secrets") {
        true => Said::out(text),
        false => Said::out(mask(&text)),
    };
    let xpath = match (given.get("xpath"), given.get("scope")) {
        (Some(xpath), _) => Some(xpath.to_owned()),
        (None, Some("all") | None) => None,
        (None, Some(section)) => Some(format!("//{section}")),
    };
    let root = match file {
        Some(file) => file.tree()?,
        None => {
            let (state, local) = cluster.state()?;
            let cib = live_cib::of(&state, &local);
            // Agents make this call in every monitor.
            if xpath.is_none() && !given.has("no-children") {
                return Ok(shown(xml::write::cib(&cib)));
            }
            cib_tree::of(&cib)
        }
    };
    let xpath = xpath.as_deref().unwrap_or("/cib");
    let places = cib_tree::select(&root, xpath).map_err(|why| Said::failed(NO_SUCH, why))?;
    if places.is_empty() {
        return Err(Said::failed(NO_SUCH, format!("nothing matches {xpath}")));
    }
    if given.has("node-path") && given.has("xpath") {
        let paths = places
            .iter()
            .map(|place| cib_tree::path(&root, place) + "\n");
        return Ok(Said::out(paths.collect::<String>()));
    }
    let found = places.iter().map(|place| cib_tree::at(&root, place));
    let mut found: Vec<Element> = match given.has("no-children") {
        true => found.map(Element::childless).collect(),
        false => found.cloned().collect(),
    };
    Ok(shown(match found.len() {
        1 => found.remove(0).text(),
        _ => Element::new("xpath-query").containing(found).text(),
    }))
}

fn edit<'a>(command: &str, given: &'a Given) -> Result<Edit<'a>, Said> {
    if matches!(command, "delete-all" | "erase") && !given.has("force") {
        let reason = format!("--{command} can remove many objects; add --force to confirm");
        return Err(Said::failed(UNSAFE, reason));
    }
    let target = match (given.get("xpath"), given.get("scope")) {
        (Some(xpath), _) => Target::XPath(xpath),
        (None, Some("all" | "cib") | None) => Target::Whole,
        (None, Some(name)) if edit::is_section(name) => Target::Section(name),
        (None, Some(name)) => return Err(usage(format!("unknown section `{name}`"))),
    };
    let input = || {
        let pipe = given.has("xml-pipe").then_some("-");
        let found = xml_input(given.get("xml-file").or(pipe), given.get("xml-text"));
        let missing = format!("--{command} requires input: -X XML, -x FILE or -p");
        let found = found.ok_or_else(|| Said::failed(NO_INPUT, missing))?;
        found.map_err(|why| Said::failed(INVALID, why))
    };
    let command = match command {
        "create" => Command::Create(input()?),
        "modify" if given.has("allow-create") => Command::ModifyOrCreate(input()?),
        "modify" => Command::Modify(input()?),
        "replace" => Command::Replace(input()?),
        "patch" => Command::Patch(input()?),
        "erase" => Command::Erase,
        _ => Command::Delete {
            pattern: match target {
                Target::XPath(_) => None,
                _ => Some(input()?),
            },
            limit: if command == "delete" { 1 } else { usize::MAX },
        },
    };
    Ok(Edit { command, target })
}

fn change_file(file: &CibFile, edit: &Edit<'_>) -> Result<Said, Said> {
    let before = file.tree()?;
    let versions = Versions {
        oldest: version(&before),
        newest: version(&before),
    };
    let after = edit.applied(&before, versions)?;
    validate::check(&before, &after)?;
    file.write(&before, after)?;
    Ok(Said::nothing())
}
