//! Which sections a command line of `crm_mon` selects.

use std::collections::BTreeSet;

use quorate_status::report::Section::{self, *};

use super::options::Given;

const SUMMARY: &[Section] = &[Stack, Leader, Times, Counts, Maintenance];
const FENCING: &[Section] = &[FencingFailed, FencingPending, FencingSucceeded];
const TEXT: &[Section] = &[
    Stack,
    Leader,
    Times,
    Counts,
    Maintenance,
    Nodes,
    Resources,
    Failures,
    FencingFailed,
    FencingPending,
];

/// The names that `--include` and `--exclude` take, except `all`, `default` and `none`.
const NAMES: &[(&str, &[Section])] = &[
    ("attributes", &[Attributes]),
    ("bans", &[Bans]),
    ("counts", &[Counts]),
    ("dc", &[Leader]),
    ("failcounts", &[FailCounts]),
    ("failures", &[Failures]),
    ("fencing", FENCING),
    ("fencing-failed", &[FencingFailed]),
    ("fencing-pending", &[FencingPending]),
    ("fencing-succeeded", &[FencingSucceeded]),
    ("maint-mode", &[Maintenance]),
    ("nodes", &[Nodes]),
    ("operations", &[Operations]),
    ("options", &[Options]),
    ("resources", &[Resources]),
    ("stack", &[Stack]),
    ("summary", SUMMARY),
    ("tickets", &[Tickets]),
    ("times", &[Times]),
];

/// The sections, and the id prefix of the bans to show. Options apply from left to right. XML starts with every section.
pub(super) fn selected(given: &Given, is_xml: bool) -> Result<(BTreeSet<Section>, String), String> {
    let all: BTreeSet<Section> = NAMES
        .iter()
        .flat_map(|(_, sections)| *sections)
        .copied()
        .collect();
    let default = match is_xml {
        true => all.clone(),
        false => TEXT.iter().copied().collect(),
    };
    let mut sections = default.clone();
    let mut ban_prefix = "";
    for (option, value) in &given.options {
        match (*option, value.as_str()) {
            ("show-node-attributes", _) => sections.extend([Attributes]),
            ("failcounts", _) => sections.extend([FailCounts]),
            ("operations" | "timing-details", _) => sections.extend([Operations]),
            ("tickets", _) => sections.extend([Tickets]),
            ("hide-headers", _) => sections.retain(|section| !SUMMARY.contains(section)),
            ("neg-locations", prefix) => {
                ban_prefix = prefix;
                sections.insert(Bans);
            }
            ("fence-history", "0") => sections.retain(|section| !FENCING.contains(section)),
            ("fence-history", "1") => sections.extend([FencingFailed, FencingPending]),
            ("fence-history", "" | "2" | "3") => sections.extend(FENCING),
            ("fence-history", level) => {
                return Err(format!(
                    "--fence-history must be 0, 1, 2 or 3, found `{level}`"
                ));
            }
            ("include", names) => {
                for name in names.split(',') {
                    match name.strip_prefix("bans:").ok_or(name) {
                        Ok(prefix) => {
                            ban_prefix = prefix;
                            sections.insert(Bans);
                        }
                        Err("none") => sections.clear(),
                        Err("all") => sections.clone_from(&all),
                        Err("default") => sections.extend(&default),
                        Err(name) => sections.extend(named(name)?),
                    }
                }
            }
            ("exclude", names) => {
                for name in names.split(',') {
                    match name {
                        "all" => sections.clear(),
                        "none" => sections.clone_from(&all),
                        name => {
                            let excluded = named(name)?;
                            sections.retain(|section| !excluded.contains(section));
                        }
                    }
                }
            }
            _ => {}
        }
    }
    Ok((sections, ban_prefix.to_owned()))
}

fn named(name: &str) -> Result<&'static [Section], String> {
    let found = NAMES.iter().find(|(known, _)| *known == name);
    found.map(|(_, sections)| *sections).ok_or_else(|| {
        let names: Vec<&str> = NAMES.iter().map(|(name, _)| *name).collect();
        let list = format!("the sections are: all, default, none, {}", names.join(", "));
        match name {
            "list" => list,
            _ => format!("unknown section `{name}`; {list}"),
        }
    })
}
