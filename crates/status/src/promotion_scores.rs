//! Promotion scores for a configuration that has no status: agents set them at run time, and without one nothing is promoted.

use quorate_core::base::ids::base;
use quorate_model::cib::{AttributeSet, Cib, Extra, Pair, Primitive, Resource, SetKind};
use quorate_model::lint::is_promotable;

/// Gives every instance of each promotable clone the same score on every node, unless the configuration sets scores for that
/// clone itself. Returns the ids of these clones.
pub fn assume(cib: &mut Cib, options: &quorate_scheduler::Options) -> Vec<String> {
    let configuration = &cib.configuration;
    let attributes = configuration
        .nodes
        .iter()
        .flat_map(|node| &node.sets)
        .flat_map(|set| &set.pairs);
    let scored: Vec<&str> = attributes
        .filter_map(|pair| pair.name.strip_prefix("master-"))
        .map(base)
        .collect();
    let is_scored = |primitive: &Primitive| scored.contains(&primitive.id.as_str());
    let (mut clones, mut names) = (Vec::new(), Vec::new());
    for resource in &configuration.resources {
        if let Resource::Clone(clone) = resource
            && is_promotable(clone)
            && !resource.primitives().iter().any(is_scored)
        {
            clones.push(clone.id.clone());
            names.extend(resource.primitives().iter().map(|it| it.id.clone()));
        }
    }
    if clones.is_empty() {
        return clones;
    }
    // The instances of a globally unique clone each have a score of their own.
    let placements = quorate_scheduler::schedule(cib, options).placements;
    let is_instance = |id: &String| base(id) != id && names.iter().any(|name| name == base(id));
    let instances: Vec<String> = placements
        .into_iter()
        .map(|it| it.resource.clone())
        .filter(is_instance)
        .collect();
    let score = |name: &String| Pair {
        id: None,
        id_ref: None,
        name: format!("master-{name}"),
        value: Some("1".to_owned()),
    };
    for node in &mut cib.configuration.nodes {
        node.sets.push(AttributeSet {
            kind: SetKind::Instance,
            id: format!("{}-assumed-scores", node.uname),
            id_ref: None,
            score: None,
            rule: None,
            pairs: names.iter().chain(&instances).map(score).collect(),
            extra: Extra::new(),
        });
    }
    clones
}
