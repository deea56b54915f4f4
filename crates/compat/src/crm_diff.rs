//! `crm_diff`: creates and applies patches. It needs no cluster.

use quorate_client::cib_file::{VERSION, version};

use super::cib_tree::Element;
use super::cibadmin::{OLD, xml_input};
use super::cluster::{Cluster, FAILED, Said, usage};
use super::options::{self, Given, Opt, flag, value};
use super::patchset;

/// `CRM_EX_DATAERR`.
const BAD_INPUT: u8 = 65;

pub(super) const OPTIONS: &[Opt] = &[
    value('o', &["original"])
        .named("FILE")
        .help("Read the original XML from a file (- for standard input)"),
    value('O', &["original-string"])
        .named("XML")
        .help("Use this as the original XML"),
    value('n', &["new"])
        .named("FILE")
        .help("Print the patch from the original to this file; exit 1 if they differ"),
    value('N', &["new-string"])
        .named("XML")
        .help("The same, with the new XML given here"),
    value('p', &["patch"])
        .named("FILE")
        .help("Apply this patch to the original and print the result"),
    flag('c', &["cib"]).help("With -p: refuse a patch made from another version of the CIB"),
    flag('u', &["no-version"]).help("Leave versions out, so that the patch applies to any version"),
    flag('s', &["stdin"]).unsupported(
        "two documents cannot share one input",
        "crm_diff -o - -n FILE",
    ),
    flag('V', &["verbose"]).help("Accepted; has no effect"),
    flag('h', &["help"]).help("Print this help"),
];

/// The tool.
pub fn run(arguments: &[String], _: &mut dyn Cluster) -> Result<Said, Said> {
    let given = options::parse(arguments, OPTIONS).map_err(usage)?;
    given.no_operands().map_err(usage)?;
    if given.has("cib") && given.has("no-version") {
        return Err(usage("--cib and --no-version cannot be used together"));
    }
    let read = |file, text, missing: &str| {
        let found = xml_input(given.get(file), given.get(text));
        let found = found.unwrap_or_else(|| Err(format!("{missing} is required")));
        found.map_err(|why| Said::failed(BAD_INPUT, why))
    };
    let original = read("original", "original-string", "-o FILE or -O XML")?;
    if given.has("patch") {
        return patched(original, &read("patch", "", "-p FILE")?, &given);
    }
    let new = read("new", "new-string", "-n FILE, -N XML or -p FILE")?;
    difference(&original, new, &given)
}

fn difference(original: &Element, mut new: Element, given: &Given) -> Result<Said, Said> {
    if original.key() != new.key() {
        let reason = "the two documents have different root elements";
        return Err(Said::failed(BAD_INPUT, reason));
    }
    let mut patch = Element::new("diff").with("format", "2");
    if given.has("no-version") {
        for name in VERSION {
            match original.attribute(name) {
                Some(value) => new.set(name, value),
                None => new.unset(name),
            }
        }
    } else {
        patch.children.push(patchset::versions(original, &new));
    }
    let changes = patchset::changes(original, &new);
    if changes.is_empty() {
        return Ok(Said::nothing());
    }
    Ok(Said {
        code: FAILED,
        ..Said::out(patch.containing(changes).text())
    })
}

fn patched(mut original: Element, patch: &Element, given: &Given) -> Result<Said, Said> {
    if let Some(source) = patchset::source_version(patch).filter(|_| given.has("cib"))
        && source != version(&original)
    {
        let code = if source < version(&original) {
            OLD
        } else {
            FAILED
        };
        return Err(Said::failed(
            code,
            "the patch was made from another version of the CIB",
        ));
    }
    patchset::apply(&mut original, patch).map_err(|why| Said::failed(FAILED, why))?;
    Ok(Said::out(original.text()))
}
