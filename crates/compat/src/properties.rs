//! Cluster options and the defaults of resources and operations, as `crm_attribute` reads and changes them.

use quorate_model::cib::{AttributeSet, Configuration};
use quorate_model::crm::{self, Body, Document, OnExisting};
use quorate_model::options;
use quorate_model::sets::{BOOTSTRAP, names_of};

use super::attribute::{Ask, Command, Scope, elsewhere};
use super::cluster::{Cluster, FAILED, Said, configure, usage};

/// The sets of a section that have no rule, strongest first.
fn sets(configuration: &Configuration, scope: Scope) -> Vec<&AttributeSet> {
    let all = match scope {
        Scope::ResourceDefaults => &configuration.resource_defaults,
        Scope::OperationDefaults => &configuration.operation_defaults,
        _ => &configuration.options,
    };
    let mut sets: Vec<&AttributeSet> = all.iter().filter(|set| set.rule.is_none()).collect();
    quorate_model::sets::strongest_first(&mut sets);
    sets.sort_by_key(|set| set.id != BOOTSTRAP);
    sets
}

/// A value in the configuration.
struct Found<'c> {
    set: &'c str,
    id: Option<&'c str>,
    name: &'c str,
    value: &'c str,
}

/// The values that the call selects, strongest first.
fn selected<'c>(configuration: &'c Configuration, ask: &Ask) -> Vec<Found<'c>> {
    let is_named = |name: &str| match ask.scope {
        Scope::Cluster if ask.pattern.is_none() && !ask.name.is_empty() => {
            names_of(&ask.name).any(|it| it == name)
        }
        _ => ask.selects(name),
    };
    let all = sets(configuration, ask.scope).into_iter().flat_map(|set| {
        configuration.settings(set).map(|setting| Found {
            set: &set.id,
            id: setting.pair.id.as_deref(),
            name: setting.name,
            value: setting.value,
        })
    });
    let mut found: Vec<Found<'c>> = all.filter(|it| is_named(it.name)).collect();
    if ask.scope == Scope::Cluster && !ask.name.is_empty() {
        found.sort_by_key(|it| names_of(&ask.name).position(|name| name == it.name));
    }
    found.retain(|it| ask.id.as_deref().is_none_or(|id| it.id == Some(id)));
    if let Some(set) = &ask.set {
        // Version 0.1 stored agents' own properties in the default set, whichever set they named.
        let is_stored_by_agent = |it: &Found<'_>| {
            it.set == BOOTSTRAP && options::find(options::CLUSTER, it.name).is_none()
        };
        let is_in_set = found.iter().any(|it| it.set == set) || ask.name.is_empty();
        found.retain(|it| {
            if is_in_set {
                it.set == set
            } else {
                is_stored_by_agent(it)
            }
        });
    }
    found
}

/// Names and values for a query.
pub fn query(configuration: &Configuration, ask: &Ask) -> Vec<(String, String)> {
    let mut found: Vec<(String, String)> = Vec::new();
    for it in selected(configuration, ask) {
        let name = if ask.name.is_empty() {
            it.name
        } else {
            &ask.name
        };
        if found.iter().all(|(known, _)| known != name) {
            found.push((name.to_owned(), it.value.to_owned()));
        }
    }
    found
}

/// Sets or deletes the value.
pub fn change(cluster: &mut dyn Cluster, ask: &Ask) -> Result<Said, Said> {
    configure(cluster, &|_, document| match &ask.command {
        Command::Update(value) => updated(document, ask, value),
        _ => deleted(document, ask),
    })
}

fn updated(document: &Document, ask: &Ask, value: &str) -> Result<String, Said> {
    let found = selected(document.configuration(), ask);
    let old = found.first();
    if old.is_some_and(|old| old.value == value) {
        return Ok(document.print().to_owned());
    }
    if let (None, Some(id)) = (old, &ask.id) {
        return Err(usage(format!(
            "no value has the ID `{id}`; to create the value, leave out --id"
        )));
    }
    let name = old.map_or(ask.name.as_str(), |old| old.name);
    let (verb, default_set) = match ask.scope {
        Scope::ResourceDefaults => ("rsc_defaults", "rsc-options"),
        Scope::OperationDefaults => ("op_defaults", "op-options"),
        _ => ("property", BOOTSTRAP),
    };
    let set = old
        .map(|old| old.set)
        .or(ask.set.as_deref())
        .filter(|set| *set != default_set);
    let set = set.map(|set| format!("{set}: ")).unwrap_or_default();
    let quoted = value.replace('\\', "\\\\").replace('"', "\\\"");
    let text = document
        .define(
            &format!("{verb} {set}{name}=\"{quoted}\""),
            OnExisting::Refuse,
        )
        .map_err(|why| Said::failed(FAILED, why.to_string()))?
        .text;
    // The grammar must read back exactly this value.
    let after = crm::parse(&text).0;
    match selected(after.configuration(), ask).first() {
        Some(new) if new.value == value => Ok(text),
        _ => Err(elsewhere(name)),
    }
}

fn deleted(document: &Document, ask: &Ask) -> Result<String, Said> {
    let mut document = document.clone();
    for _ in 0..selected(document.configuration(), ask).len() {
        let found = selected(document.configuration(), ask);
        let text = found.first().and_then(|it| without_pair(&document, it.id?));
        document = crm::parse(&text.ok_or_else(|| elsewhere(&ask.name))?).0;
    }
    Ok(document.print().to_owned())
}

/// The text without the pair of this ID, and without its statement if that has no other pair.
fn without_pair(document: &Document, id: &str) -> Option<String> {
    let (text, pair) = (document.print(), document.spans().get(id, "")?);
    let mut statements = document.statements().iter();
    let statement = statements.find(|it| it.span.start <= pair.start && pair.end <= it.span.end)?;
    let (Body::Options(set) | Body::ResourceDefaults(set) | Body::OperationDefaults(set)) =
        &statement.body
    else {
        return None;
    };
    if set.pairs.len() == 1 {
        let after = &text[statement.span.end..];
        return Some(format!(
            "{}{}",
            &text[..statement.span.start],
            after.strip_prefix('\n').unwrap_or(after)
        ));
    }
    let mut before = text[..pair.start].trim_end_matches([' ', '\t']);
    while let Some(line) = before
        .strip_suffix("\\\n")
        .or(before.strip_suffix("\\\r\n"))
    {
        before = line.trim_end_matches([' ', '\t']);
    }
    Some(format!("{before}{}", &text[pair.end..]))
}
