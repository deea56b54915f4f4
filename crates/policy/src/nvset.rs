//! Attribute sets: which pairs count, given rules, scores and references.

use crate::rule::{Facts, holds};
use quorate_model::cib::{AttributeSet, Cib, Pair, SetKind};
use quorate_model::sets::strongest_first;
use std::collections::BTreeMap;

/// Sets that others refer to, by id.
pub type SetIndex<'c> = BTreeMap<&'c str, &'c AttributeSet>;

/// Adds the pairs of all sets of a kind that hold to `out`, strongest first; what is there stays.
pub fn collect<'c>(
    sets: &[&'c AttributeSet],
    kind: SetKind,
    first: Option<&str>,
    facts: &Facts<'_>,
    index: &SetIndex<'c>,
    out: &mut BTreeMap<String, String>,
) {
    if !sets.iter().any(|s| s.kind == kind) {
        return;
    }
    let mut list: Vec<&AttributeSet> = Vec::new();
    for set in sets.iter().filter(|s| s.kind == kind) {
        let set = match &set.id_ref {
            Some(id) => match index.get(id.as_str()) {
                Some(found) => found,
                None => continue,
            },
            None => set,
        };
        list.push(set);
    }
    strongest_first(&mut list);
    list.sort_by_key(|set| first != Some(set.id.as_str()));
    for set in list {
        if let Some(rule) = &set.rule
            && !holds(rule, facts)
        {
            continue;
        }
        for pair in &set.pairs {
            let (name, value) = resolve(pair, index);
            let Some(value) = value else { continue };
            if name.is_empty() || value == "#default" {
                continue;
            }
            if !out.contains_key(name) {
                out.insert(name.to_owned(), value.to_owned());
            }
        }
    }
}

fn resolve<'a>(pair: &'a Pair, index: &SetIndex<'a>) -> (&'a str, Option<&'a str>) {
    if let Some(id) = &pair.id_ref {
        for set in index.values() {
            if let Some(found) = set.pairs.iter().find(|p| p.id.as_deref() == Some(id)) {
                let name = if pair.name.is_empty() {
                    &found.name
                } else {
                    &pair.name
                };
                return (name, found.value.as_deref());
            }
        }
    }
    (&pair.name, pair.value.as_deref())
}

/// All sets by id; empty unless some set or pair refers to another.
pub fn index(cib: &Cib) -> SetIndex<'_> {
    let all: Vec<&AttributeSet> = cib.configuration.sets().collect();
    let refers = all
        .iter()
        .any(|s| s.id_ref.is_some() || s.pairs.iter().any(|p| p.id_ref.is_some()));
    if !refers {
        return SetIndex::new();
    }
    all.into_iter()
        .filter(|s| s.id_ref.is_none())
        .map(|s| (s.id.as_str(), s))
        .collect()
}
