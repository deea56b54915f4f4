//! `--why`: whether resources are running, and what prevents it.

use quorate_core::base::ids::base;
use quorate_core::state::document::is_true;
use quorate_core::state::facts;
use quorate_status::picture::{NodeState, Picture};

use super::scene::Scene;
use crate::cluster::Said;
use crate::lineage::{Item, Lineage};
use crate::report::{Report, element};

/// Reports on the named resource, on those that are active on the named node, or on all top-level resources.
pub fn show(scene: &Scene) -> Result<Report, Said> {
    let (configuration, picture) = (&scene.state.configuration, scene.picture());
    let node = scene.node.as_ref().map(|node| node.0.as_str());
    let runs = |id: &str| {
        let active = scene.active(&picture, id);
        active
            .iter()
            .any(|it| node.is_none_or(|node| it.node == node))
    };
    let ids: Vec<&str> = match (&scene.resource, node) {
        (Some(_), _) => vec![scene.lineage()?.item().id()],
        (None, Some(_)) => configuration
            .primitives()
            .map(|it| it.id.as_str())
            .filter(|id| runs(id))
            .collect(),
        (None, None) => configuration
            .resources
            .iter()
            .filter_map(Item::of)
            .map(Item::id)
            .collect(),
    };
    let (mut text, mut last_check, mut resources) = (String::new(), None, Vec::new());
    for lineage in ids.iter().filter_map(|id| Lineage::of(configuration, id)) {
        let id = lineage.item().id();
        let is_running = runs(id);
        let not = if is_running { "" } else { "not " };
        let place = node
            .map(|node| format!(" on host {node}"))
            .unwrap_or_default();
        text += &format!("Resource {id} is {not}running{place}\n");
        let settings = settings(scene, &lineage);
        let mut reasons: Vec<String> = settings.iter().map(|(_, why)| why.clone()).collect();
        if !is_running && reasons.is_empty() {
            reasons = obstacles(scene, &picture, &lineage);
        }
        text.extend(reasons.iter().map(|reason| format!("{reason}\n")));

        let mut check = vec![("id", lineage.outermost().id())];
        check.extend(settings.iter().map(|(attribute, _)| *attribute));
        last_check = Some(element("check", &check));
        let mut attributes = vec![
            ("id", id),
            ("running", if is_running { "true" } else { "false" }),
        ];
        attributes.extend(node.map(|node| ("host", node)));
        resources.push(element("resource", &attributes).containing(last_check.clone()));
    }
    let reason = element("reason", &[]);
    let xml = match (&scene.resource, node) {
        (Some(_), Some(node)) => reason
            .maybe("running_on", runs(ids[0]).then_some(node))
            .containing(last_check),
        (Some(_), None) => reason.with("running", runs(ids[0])).containing(last_check),
        (None, _) => reason.with_child(element("resources", &[]).containing(resources)),
    };
    Ok(Report::new(text, xml))
}

/// The settings that restrict a resource: the attribute of `<check>`, and a sentence.
fn settings(scene: &Scene, lineage: &Lineage<'_>) -> Vec<((&'static str, &'static str), String)> {
    let id = lineage.outermost().id();
    let role = scene.meta(lineage, "target-role").unwrap_or_default();
    let mut found = Vec::new();
    match role.to_ascii_lowercase().as_str() {
        "stopped" => found.push((
            ("remain_stopped", "true"),
            format!("'{id}' should remain stopped: target-role is {role}"),
        )),
        "unpromoted" | "slave" if lineage.is_promotable() => found.push((
            ("promotable", "false"),
            format!("'{id}' should not be promoted: target-role is {role}"),
        )),
        _ => {}
    }
    let unmanaged = if facts::is_in_maintenance(&scene.state) {
        Some("the cluster is in maintenance")
    } else if scene.meta(lineage, "maintenance").is_some_and(is_true) {
        Some("it is in maintenance")
    } else {
        let is_off = scene
            .meta(lineage, "is-managed")
            .is_some_and(|it| !is_true(it));
        is_off.then_some("is-managed is false")
    };
    found.extend(unmanaged.map(|why| {
        let sentence = format!("'{id}' is unmanaged and is neither started nor stopped: {why}");
        (("unmanaged", "true"), sentence)
    }));
    found
}

/// What else keeps a resource from running.
fn obstacles(scene: &Scene, picture: &Picture, lineage: &Lineage<'_>) -> Vec<String> {
    let id = lineage.item().id();
    let is_related = |other: &str| {
        quorate_core::state::view::go_together(&scene.state.configuration, id, base(other))
    };
    let is_here = |node: &str| scene.node.as_ref().is_none_or(|named| named.0 == node);
    let blocked = picture
        .blocked
        .iter()
        .filter(|it| is_related(&it.subject.to_string()));
    let mut found: Vec<String> = blocked
        .map(|it| format!("'{}': {}", it.subject, it.why))
        .collect();
    let bans = picture
        .moves
        .iter()
        .filter(|it| it.is_ban && is_related(&it.resource) && is_here(&it.node));
    found.extend(bans.map(|it| format!("'{}' is banned from {}", it.resource, it.node)));
    let nodes = picture
        .nodes
        .iter()
        .filter(|it| it.state != NodeState::Online && is_here(&it.name));
    found.extend(nodes.map(|it| format!("Node {}: {}", it.name, it.state)));
    if scene.active(picture, id).is_empty() {
        found.push(format!(
            "For scores and constraints, run: quorate explain {id}"
        ));
    }
    found
}
