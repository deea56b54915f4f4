//! The structural rules of a CIB, which Pacemaker enforces with its schema.

use std::collections::BTreeSet;

use quorate_model::diag::Code;
use quorate_model::xml;

use super::super::cib_tree::{Element, step};
use super::super::cluster::Said;
use super::INVALID;

pub const REQUIRED_SECTIONS: &[&str] = &["crm_config", "nodes", "resources", "constraints"];
pub const OPTIONAL_SECTIONS: &[&str] = &[
    "fencing-topology",
    "rsc_defaults",
    "op_defaults",
    "tags",
    "alerts",
    "acls",
];

/// Elements whose `id` names another element.
const REFERENCES: &[&str] = &["resource_ref", "obj_ref", "role"];
/// Elements whose `id` is a name from outside the CIB.
const FOREIGN_IDS: &[&str] = &["node", "acl_target", "acl_group"];
/// Attributes that name another element.
const REFERRING: &[&str] = &["id-ref", "rsc", "with-rsc", "first", "then", "template"];

/// For these elements, the attributes and `<children>` that they need. `a|b` needs one of the two.
const REQUIRED: &[(&str, &str)] = &[
    ("primitive template", "id class|template type|template"),
    ("group", "id <primitive>"),
    ("node", "id uname"),
    ("op", "id name interval"),
    ("nvpair", "id|id-ref name|id-ref"),
    ("instance_attributes meta_attributes", "id|id-ref"),
    ("utilization cluster_property_set", "id|id-ref"),
    ("rule resource_set", "id|id-ref"),
    ("expression", "id attribute operation"),
    ("rsc_location", "rsc|rsc-pattern|<resource_set>"),
    ("rsc_location", "node|<rule> score|<rule>"),
    ("rsc_colocation rsc_ticket", "rsc|<resource_set>"),
    ("rsc_colocation", "with-rsc|<resource_set>"),
    ("rsc_order", "first|<resource_set> then|<resource_set>"),
    ("rsc_ticket", "ticket"),
    ("fencing-level", "id index devices"),
];

/// For these elements, all attributes that they may have besides `id`.
const ALLOWED: &[(&str, &str)] = &[
    (
        "primitive template",
        "class provider type template description",
    ),
    ("group clone master bundle", "description"),
    ("rule", "id-ref score score-attribute role boolean-op"),
    (
        "rsc_location",
        "rsc rsc-pattern role node score resource-discovery",
    ),
    (
        "rsc_colocation",
        "rsc with-rsc rsc-role with-rsc-role rsc-instance with-rsc-instance score node-attribute influence",
    ),
    (
        "rsc_order",
        "first then first-action then-action first-instance then-instance kind score symmetrical require-all",
    ),
    ("rsc_ticket", "ticket rsc rsc-role loss-policy"),
    (
        "resource_set",
        "id-ref sequential require-all ordering action role score kind",
    ),
];

/// For these attributes, the values that they may have. `element@attribute` limits a row to one element.
const VALUES: &[(&str, &str)] = &[
    (
        "role rsc-role with-rsc-role",
        "Started Stopped Promoted Unpromoted Master Slave",
    ),
    (
        "action first-action then-action",
        "start stop promote demote",
    ),
    (
        "rsc_order@kind resource_set@kind",
        "Mandatory Optional Serialize",
    ),
    ("acl_permission@kind", "read write deny"),
    (
        "expression@operation",
        "eq ne lt gt lte gte defined not_defined",
    ),
    ("expression@type", "string integer number version"),
    ("date_expression@operation", "in_range date_spec lt gt"),
    ("boolean-op", "and or"),
    ("loss-policy", "stop demote fence freeze"),
    ("resource-discovery", "always never exclusive"),
    ("symmetrical sequential require-all", "true false 1 0"),
];

/// Refuses a change that adds a violation. Those that the CIB had before do not block it.
pub fn check(before: &Element, after: &Element) -> Result<(), Said> {
    let mut found = violations(after);
    if !found.is_empty() {
        found = &found - &violations(before);
    }
    if found.is_empty() {
        return Ok(());
    }
    let lines: Vec<String> = found.into_iter().collect();
    let reason = format!("{}\nnothing was changed", lines.join("\n"));
    Err(Said::failed(INVALID, reason))
}

/// Every violation in a CIB.
pub fn violations(cib: &Element) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    sections(cib, &["configuration"], &["status"], &mut found);
    if let Some(configuration) = cib.child("configuration") {
        sections(
            configuration,
            REQUIRED_SECTIONS,
            OPTIONAL_SECTIONS,
            &mut found,
        );
        ids(configuration, &mut found);
        for element in configuration.descendants() {
            found.extend(lacking(element));
            let attributes = element.attributes.iter();
            found.extend(attributes.filter_map(|(name, value)| misfit(element, name, value)));
        }
    }
    match xml::import(&cib.text()) {
        Ok((_, notes)) => {
            let lost = notes.into_iter().filter(|note| note.code == Code::NotKept);
            found.extend(lost.map(|note| format!("not valid at this place: {}", note.message)));
        }
        // Its line numbers refer to a text that the user has not seen.
        Err(xml::read::ReadError::Missing {
            element, attribute, ..
        }) => drop(found.insert(format!("{element} requires {attribute}"))),
        Err(error) => drop(found.insert(error.to_string())),
    }
    found
}

fn sections(parent: &Element, required: &[&str], optional: &[&str], found: &mut BTreeSet<String>) {
    let mut seen = BTreeSet::new();
    for child in &parent.children {
        let name = child.name.as_str();
        if !(required.contains(&name) || optional.contains(&name)) || !seen.insert(name) {
            found.insert(format!("<{name}> cannot be added to <{}>", parent.name));
        }
    }
    let missing = required.iter().filter(|name| !seen.contains(**name));
    found.extend(missing.map(|name| format!("<{}> requires <{name}>", parent.name)));
}

fn ids(configuration: &Element, found: &mut BTreeSet<String>) {
    let mut defined = BTreeSet::new();
    let mut named = Vec::new();
    for element in configuration.descendants() {
        let name = element.name.as_str();
        let targets = REFERRING.iter().filter_map(|name| element.attribute(name));
        named.extend(targets.map(|target| (element, target)));
        let Some(id) = element.id() else { continue };
        if REFERENCES.contains(&name) {
            named.push((element, id));
            continue;
        }
        let is_foreign = FOREIGN_IDS.contains(&name);
        if !defined.insert((if is_foreign { name } else { "" }, id)) {
            found.insert(format!("the id `{id}` is used twice"));
        }
        let is_valid = id.starts_with(|c: char| c.is_alphabetic() || c == '_')
            && id.chars().all(|c| c.is_alphanumeric() || "-_.".contains(c));
        if !is_valid && !is_foreign {
            found.insert(format!("`{id}` is not a valid id"));
        }
    }
    named.retain(|(_, target)| !defined.contains(&("", *target)));
    let dangling = |(element, target)| {
        format!(
            "{} refers to `{target}`, which does not exist",
            step(element)
        )
    };
    found.extend(named.into_iter().map(dangling));
}

/// The right-hand sides of the rows that list this name.
fn rows(table: &'static [(&str, &str)], name: &str) -> impl Iterator<Item = &'static str> {
    let listing = table.iter().filter(move |(names, _)| lists(names, name));
    listing.map(|(_, right)| *right)
}

fn lists(words: &str, name: &str) -> bool {
    words.split(' ').any(|word| word == name)
}

fn lacking(element: &Element) -> impl Iterator<Item = String> {
    let has = |what: &str| match what.strip_prefix('<') {
        Some(child) => element.child(child.trim_end_matches('>')).is_some(),
        None => element.attribute(what).is_some(),
    };
    rows(REQUIRED, &element.name)
        .flat_map(|row| row.split(' '))
        .filter(move |choices| !choices.split('|').any(has))
        .map(|choices| {
            format!(
                "{} requires {}",
                step(element),
                choices.replace('|', " or ")
            )
        })
}

/// What is wrong with an attribute, if anything.
fn misfit(element: &Element, name: &str, value: &str) -> Option<String> {
    if name != "id" && rows(ALLOWED, &element.name).any(|allowed| !lists(allowed, name)) {
        return Some(format!(
            "{} cannot have the attribute `{name}`",
            step(element)
        ));
    }
    let expected = if name == "score" {
        let digits = value.strip_prefix(['+', '-']).unwrap_or(value);
        let is_number = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
        (!is_number && digits != "INFINITY").then(|| "an integer, INFINITY or -INFINITY".to_owned())
    } else {
        let qualified = format!("{}@{name}", element.name);
        let mut choices = rows(VALUES, name).chain(rows(VALUES, &qualified));
        let missed = choices.find(|values| !lists(values, value));
        missed.map(|values| format!("one of {}", values.replace(' ', ", ")))
    }?;
    Some(format!(
        "`{name}` of {} must be {expected}, found `{value}`",
        step(element)
    ))
}
