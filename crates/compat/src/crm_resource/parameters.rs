//! Reading and changing the definition of a resource: `--get-parameter`, `--set-parameter`, `--delete-parameter`,
//! `--delete`.

use quorate_client::configure::{Current, Impact};
use quorate_core::base::ids::base;
use quorate_model::cib::{Configuration, Constraint, Resource, SetKind};
use quorate_model::crm::{self, Document};

use super::scene::Scene;
use crate::attribute::elsewhere;
use crate::cluster::{Cluster, FAILED, NO_SUCH, Said, amount, configure, usage};
use crate::lineage::{Item, Lineage};
use crate::options::Given;
use crate::report::{Report, element};
use crate::rewrite::{self, Place};

/// `CRM_EX_CONFIG`.
const INVALID_CONFIGURATION: u8 = 78;

fn kind_of(given: &Given) -> SetKind {
    match (given.has("meta"), given.has("utilization")) {
        (true, _) => SetKind::Meta,
        (_, true) => SetKind::Utilization,
        _ => SetKind::Instance,
    }
}

/// Prints the effective value. Rules in parameter sets are evaluated for the node that runs the resource.
pub fn get(scene: &Scene, given: &Given) -> Result<Report, Said> {
    let (lineage, name) = (
        scene.lineage()?,
        given.get("get-parameter").unwrap_or_default(),
    );
    let id = lineage.item().id();
    let found = match kind_of(given) {
        SetKind::Meta => scene.meta(&lineage, name).or(match name {
            "id" => Some(id),
            "class" => lineage.agent().map(|agent| agent.0),
            "provider" => lineage.agent().and_then(|agent| agent.1),
            "type" => lineage.agent().map(|agent| agent.2),
            "promotable" if lineage.is_promotable() => Some("true"),
            "globally-unique" if lineage.clone_around().is_some() => Some("false"),
            _ => None,
        }),
        kind => {
            let held = scene
                .state
                .holders
                .iter()
                .filter(|(held, _)| base(held) == id);
            let nodes = held.flat_map(|(_, nodes)| nodes.keys());
            let node = nodes.min_by_key(|node| node.0 != scene.local.name);
            lineage.value(kind, name, &|rule| scene.holds(rule, &lineage, node))
        }
    };
    // Pacemaker's tool exits with 0 for a missing value, and agents test the output.
    let Some(value) = found else {
        return Ok(Report::warning(format!("`{name}` is not set for {id}")));
    };
    let item = element("item", &[("name", name)]).with_content(value);
    let xml = element("list", &[("name", "attributes"), ("count", "1")]).with_child(item);
    Ok(Report::new(format!("{value}\n"), xml))
}

/// Sets the parameter `name`, or deletes it (`None`).
pub fn set(
    cluster: &mut dyn Cluster,
    scene: &Scene,
    given: &Given,
    name: &str,
    value: Option<&str>,
) -> Result<Report, Said> {
    let (kind, id) = (kind_of(given), scene.lineage()?.item().id());
    let place = Place {
        set: given.get("set-name"),
        pair: given.get("nvpair"),
    };
    let is_forced = given.has("force");
    let edit = |document: &Document| {
        let is_meta = kind == SetKind::Instance && document.pair(id, SetKind::Meta, name).is_some();
        if is_meta && value.is_some() && !is_forced {
            let help = "add --meta, or --force for a parameter of that name";
            return Err(usage(format!("{name} is a meta attribute of {id}: {help}")));
        }
        let mut named = vec![id.to_owned()];
        if given.has("recursive") && kind == SetKind::Meta && value.is_some() {
            add_dependents(document.configuration(), &mut named);
        }
        let mut document = document.clone();
        for (index, resource) in named.iter().enumerate() {
            // An ID is unique, so it applies to the named resource only.
            let place = if index == 0 { place } else { Place::default() };
            let owners = match is_forced || place != Place::default() {
                true => vec![resource.clone()],
                false => owners(&document, resource, kind, name),
            };
            for owner in owners {
                document = with_pair(&document, (&owner, kind), place, name, value)?;
            }
        }
        Ok(document.print().to_owned())
    };
    configure(cluster, &|_, document| edit(document)).map(Report::from)
}

fn with_pair(
    document: &Document,
    (id, kind): (&str, SetKind),
    place: Place<'_>,
    name: &str,
    value: Option<&str>,
) -> Result<Document, Said> {
    let value = match value {
        Some(value) if kind == SetKind::Utilization => {
            Some(amount(name, value, document.pair(id, kind, name))?)
        }
        value => value.map(str::to_owned),
    };
    if place != Place::default() {
        let mut wanted = document.configuration().clone();
        let sets = rewrite::sets_mut(&mut wanted, id).ok_or_else(|| elsewhere(name))?;
        rewrite::put(sets, (id, kind), place, name, value.as_deref());
        let text = rewrite::restated(document, id, &wanted).ok_or_else(|| elsewhere(name))?;
        return Ok(crm::parse(&text).0);
    }
    let text = document
        .set_pair(id, kind, name, value.as_deref())
        .map_err(|why| Said::failed(FAILED, why.to_string()))?;
    let after = crm::parse(&text).0;
    // The grammar must read back exactly this value.
    if after.pair(id, kind, name) != value.as_deref() {
        return Err(elsewhere(name));
    }
    Ok(after)
}

/// The resources whose statements change when an attribute of `id` is set. A meta attribute of a cloned resource is set
/// on the clone unless the resource has its own value. Group members that have their own value follow the group.
pub fn owners(document: &Document, id: &str, kind: SetKind, name: &str) -> Vec<String> {
    let lineage = Lineage::of(document.configuration(), id).filter(|_| kind == SetKind::Meta);
    let Some(lineage) = lineage else {
        return vec![id.to_owned()];
    };
    let has_own = |item: &Item<'_>| document.pair(item.id(), kind, name).is_some();
    let item = lineage.item();
    let mut owners: Vec<Item<'_>> = item.descendants().into_iter().filter(has_own).collect();
    match (item, lineage.parent()) {
        (_, Some(clone @ Item::Multiple(Resource::Clone(_)))) if !has_own(&item) => {
            owners.push(clone);
        }
        (Item::Multiple(_), _) if !has_own(&item) && item.children().iter().any(has_own) => {}
        _ => owners.push(item),
    }
    owners.iter().map(|item| item.id().to_owned()).collect()
}

/// Adds every resource that is colocated with one of `ids`, directly or through others.
fn add_dependents(configuration: &Configuration, ids: &mut Vec<String>) {
    let mut next = 0;
    while let Some(id) = ids.get(next).cloned() {
        next += 1;
        for constraint in &configuration.constraints {
            let Constraint::Colocation(colocation) = constraint else {
                continue;
            };
            for link in super::constraints::links(configuration, colocation) {
                let is_new = !ids.iter().any(|known| known == link.dependent);
                if link.primary == id && link.score > 0 && is_new {
                    ids.push(link.dependent.to_owned());
                }
            }
        }
    }
}

/// Deletes a resource with everything in it. As in Pacemaker, it is refused while a constraint or tag names any of that.
pub fn delete(cluster: &mut dyn Cluster, scene: &Scene, given: &Given) -> Result<Report, Said> {
    let item = scene.lineage()?.item();
    let (id, element) = (item.id(), item.element());
    match given.get("resource-type") {
        Some(named) if named == element || (named, element) == ("master", "clone") => {}
        Some(named) => {
            let reason = format!("{id} is a {element}, not a {named}; nothing was deleted");
            return Err(Said::failed(NO_SUCH, reason));
        }
        None => return Err(usage(format!("--delete requires -t {element}"))),
    }
    let ids: Vec<&str> = [item]
        .into_iter()
        .chain(item.descendants())
        .map(Item::id)
        .collect();
    let said = configure(cluster, &|state, document| {
        let edited = document.remove(&ids);
        let text = edited
            .map_err(|why| Said::failed(FAILED, why.to_string()))?
            .text;
        let (before, after) = (
            document.configuration(),
            crm::parse(&text).0.into_configuration(),
        );
        if before.constraints != after.constraints || before.tags != after.tags {
            let reason = format!(
                "constraints or tags refer to {id}; to delete it and update them: quorate configure delete {}",
                ids.join(" ")
            );
            return Err(Said::failed(INVALID_CONFIGURATION, reason));
        }
        let current = Current {
            state: state.clone(),
            local: scene.local.clone(),
            text: document.print().to_owned(),
        };
        match Impact::of(&current, &text).abandoned.first() {
            Some(running) => Err(Said::failed(
                FAILED,
                format!(
                    "{running} would keep running unmanaged; stop it first: quorate stop {running}"
                ),
            )),
            None => Ok(text),
        }
    });
    said.map(Report::from)
}
