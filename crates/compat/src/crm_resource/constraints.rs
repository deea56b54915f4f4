//! `--constraints` and `--stack`: the location and colocation constraints of a resource.

use quorate_core::base::ids::NodeName;
use quorate_model::cib::{Colocation, Configuration, Constraint, Location, ResourceSet, Rule};
use quorate_model::pattern::Names;
use quorate_scheduler::score;

use super::scene::Scene;
use crate::cluster::Said;
use crate::lineage::Lineage;
use crate::options::Given;
use crate::report::{Report, element};

/// One resource that is placed relative to another.
pub struct Link<'c> {
    id: &'c str,
    pub dependent: &'c str,
    pub primary: &'c str,
    primary_role: Option<&'c str>,
    pub score: score::Score,
}

/// The resources that a name in a constraint stands for: those of a tag or template, or the one of that name.
fn expand<'c>(configuration: &'c Configuration, name: &'c str) -> Vec<&'c str> {
    if let Some(tag) = configuration.tags.iter().find(|tag| tag.id == name) {
        return tag.references.iter().map(String::as_str).collect();
    }
    let users = configuration
        .primitives()
        .filter(|it| it.template.as_deref() == Some(name));
    let users: Vec<&str> = users.map(|it| it.id.as_str()).collect();
    if users.is_empty() { vec![name] } else { users }
}

fn members<'c>(configuration: &'c Configuration, set: &'c ResourceSet) -> Vec<&'c str> {
    let names = set.members.iter();
    names.flat_map(|name| expand(configuration, name)).collect()
}

/// The pairs that a colocation constraint consists of. In a sequential set each member follows the previous one, and
/// each set follows the next set.
pub fn links<'c>(configuration: &'c Configuration, colocation: &'c Colocation) -> Vec<Link<'c>> {
    let mut links = Vec::new();
    let mut add = |dependents: &[&'c str],
                   primaries: &[&'c str],
                   role: &'c Option<String>,
                   own: Option<&str>| {
        for dependent in dependents {
            links.extend(primaries.iter().map(|primary| Link {
                id: &colocation.id,
                dependent,
                primary,
                primary_role: role.as_deref().filter(|role| *role != "Started"),
                score: own.or(colocation.score.as_deref()).map_or(0, score::parse),
            }));
        }
    };
    if let (Some(dependent), Some(primary)) = (&colocation.resource, &colocation.with) {
        let (dependents, primaries) = (
            expand(configuration, dependent),
            expand(configuration, primary),
        );
        add(&dependents, &primaries, &colocation.with_role, None);
    }
    let is_sequential = |set: &ResourceSet| {
        set.sequential
            .as_deref()
            .is_none_or(quorate_core::state::document::is_true)
    };
    for set in colocation.sets.iter().filter(|set| is_sequential(set)) {
        for pair in members(configuration, set).windows(2) {
            add(&pair[1..], &pair[..1], &set.role, set.score.as_deref());
        }
    }
    for pair in colocation.sets.windows(2) {
        let (mut dependents, mut primaries) = (
            members(configuration, &pair[0]),
            members(configuration, &pair[1]),
        );
        if is_sequential(&pair[0]) {
            dependents.truncate(1);
        }
        if is_sequential(&pair[1]) {
            primaries.drain(..primaries.len().saturating_sub(1));
        }
        add(&dependents, &primaries, &pair[1].role, None);
    }
    links
}

/// The tool's command.
pub fn show(scene: &Scene, given: &Given, is_recursive: bool) -> Result<Report, Said> {
    let lineage = scene.lineage()?;
    let id = if given.has("force") {
        lineage.item()
    } else {
        lineage.outermost()
    }
    .id();
    let configuration = &scene.cib().configuration;
    let colocations = configuration.constraints.iter().filter_map(|it| match it {
        Constraint::Colocation(colocation) => Some(links(configuration, colocation)),
        _ => None,
    });
    let links: Vec<Link<'_>> = colocations.flatten().collect();
    let mut listing = Listing {
        scene,
        configuration,
        links: &links,
        is_recursive,
        visited: Vec::new(),
        report: Report::default(),
    };
    listing.locations(id, 0);
    for side in [Side::Dependents, Side::Primaries] {
        listing.visited = vec![id];
        listing.colocations(id, side, 0);
    }
    Ok(listing.report.inside(element("constraints", &[])))
}

#[derive(Clone, Copy)]
enum Side {
    Dependents,
    Primaries,
}

struct Listing<'c> {
    scene: &'c Scene,
    configuration: &'c Configuration,
    links: &'c [Link<'c>],
    is_recursive: bool,
    /// Colocations may form a cycle.
    visited: Vec<&'c str>,
    report: Report,
}

impl<'c> Listing<'c> {
    fn line(&mut self, depth: usize, text: &str) {
        let bullet = if depth == 0 { "" } else { "* " };
        self.report.text += &format!("{}{bullet}{text}\n", "  ".repeat(depth));
    }

    fn locations(&mut self, id: &str, depth: usize) {
        let Some(lineage) = Lineage::of(self.configuration, id) else {
            return;
        };
        let mut found = Vec::new();
        for constraint in &self.configuration.constraints {
            if let Constraint::Location(location) = constraint
                && self.applies(location, id)
            {
                found.extend(self.scores(location, &lineage));
            }
        }
        if !found.is_empty() {
            self.line(depth, "Locations:");
        }
        for (node, constraint, score) in found {
            let score = score::text(score);
            self.line(
                depth + 1,
                &format!("Node {node} (score={score}, id={constraint}, rsc={id})"),
            );
            let attributes = [
                ("node", &*node),
                ("rsc", id),
                ("id", constraint),
                ("score", &score),
            ];
            self.report.xml.push(element("rsc_location", &attributes));
        }
    }

    fn applies(&self, location: &Location, id: &str) -> bool {
        let mut names = location
            .resource
            .iter()
            .chain(location.sets.iter().flat_map(|set| &set.members));
        let pattern = location.pattern.as_deref().and_then(Names::parse);
        names.any(|name| expand(self.configuration, name).contains(&id))
            || pattern.is_some_and(|pattern| pattern.find(id).is_some())
    }

    /// Node, constraint or rule, and score.
    fn scores(
        &self,
        location: &'c Location,
        lineage: &Lineage<'_>,
    ) -> Vec<(String, &'c str, score::Score)> {
        let of_rule = |rule: &Rule, node: &NodeName| match &rule.score_attribute {
            Some(name) => self
                .scene
                .attributes(node)
                .get(name)
                .map_or(-score::INF, |it| score::parse(it)),
            None => rule.score.as_deref().map_or(0, score::parse),
        };
        let mut found = Vec::new();
        if let (Some(node), Some(score)) = (&location.node, &location.score) {
            found.push((node.clone(), location.id.as_str(), score::parse(score)));
        }
        for rule in &location.rules {
            let nodes = self.scene.state.members.keys();
            let nodes = nodes.filter(|node| self.scene.holds(rule, lineage, Some(node)));
            found.extend(nodes.map(|node| (node.0.clone(), rule.id.as_str(), of_rule(rule, node))));
        }
        found
    }

    fn colocations(&mut self, id: &str, side: Side, depth: usize) {
        let (heading, role_word) = match side {
            Side::Dependents => (format!("Resources colocated with {id}:"), "needs"),
            Side::Primaries => (format!("Resources {id} is colocated with:"), "with"),
        };
        let other_end = |link: &'c Link<'c>| match side {
            Side::Dependents => (link.primary == id).then_some((link, link.dependent)),
            Side::Primaries => (link.dependent == id).then_some((link, link.primary)),
        };
        let found: Vec<_> = self.links.iter().filter_map(other_end).collect();
        if !found.is_empty() {
            self.line(depth, &heading);
        }
        for (link, other) in found {
            let score = score::text(link.score);
            let role = link
                .primary_role
                .map(|role| format!(", {role_word} role={role}"));
            let role = role.unwrap_or_default();
            self.line(
                depth + 1,
                &format!("{other} (score={score}{role}, id={})", link.id),
            );
            let mut attributes = vec![
                ("id", link.id),
                ("rsc", link.dependent),
                ("with-rsc", link.primary),
                ("score", &score),
            ];
            attributes.extend(link.primary_role.map(|role| ("with-rsc-role", role)));
            self.report.xml.push(element("rsc_colocation", &attributes));
            if self.visited.contains(&other) {
                continue;
            }
            self.visited.push(other);
            self.locations(other, depth + 2);
            if self.is_recursive {
                self.colocations(other, side, depth + 2);
            }
        }
    }
}
