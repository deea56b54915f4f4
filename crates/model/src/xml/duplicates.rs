//! Ids that several elements of a configuration share.

use std::collections::BTreeMap;

use super::pull::{Pull, Step};
use super::read::ReadResult;
use crate::diag::{Code, Diagnostic, Span};

/// Duplicates that are reported.
const REPORTED_MAX: usize = 50;

/// Finds ids and node names that the configuration section defines twice.
///
/// [`read`](super::read::read) accepts them, because a cluster may have stored such a text.
pub fn duplicate_ids(text: &str) -> Vec<Diagnostic> {
    let mut found = Vec::new();
    // Malformed XML is reported by `read`.
    let _ = search(text, &mut found);
    found
}

fn search(text: &str, found: &mut Vec<Diagnostic>) -> ReadResult<()> {
    let mut pull = Pull::new(text);
    pull.step()?;
    loop {
        match pull.step()? {
            Step::Start("configuration") => break,
            Step::Start(_) => pull.skip()?,
            Step::End | Step::Over => return Ok(()),
        }
    }
    let mut seen: BTreeMap<(&str, String), Span> = BTreeMap::new();
    let mut depth = 1;
    while depth > 0 && found.len() < REPORTED_MAX {
        let Step::Start(element) = pull.step()? else {
            depth -= 1;
            continue;
        };
        depth += 1;
        let names: &[(&str, &str)] = match element {
            // The id of these refers to another element.
            "resource_ref" | "obj_ref" | "role" | "role_ref" => &[],
            "node" => &[("node id", "id"), ("node name", "uname")],
            "acl_target" => &[("ACL user", "id")],
            "acl_group" => &[("ACL group", "id")],
            _ => &[("id", "id")],
        };
        let length = text[pull.start..].find('>').map_or(0, |at| at + 1);
        let span = Span::new(pull.start, pull.start + length);
        for (what, attribute) in names {
            let Some(name) = pull.get(attribute).filter(|name| !name.is_empty()) else {
                continue;
            };
            let first = *seen.entry((what, name.to_owned())).or_insert(span);
            if first != span {
                found.push(
                    Diagnostic::new(
                        Code::DuplicateIdXml,
                        format!("{what} `{name}` is defined twice"),
                    )
                    .at(span, "defined again here")
                    .also(first, "first defined here")
                    .help("rename or remove one of the two elements")
                    .about(name),
                );
                break;
            }
        }
    }
    Ok(())
}
