//! Queries of the configured resources: lists, locations, definitions, operation history.

use quorate_core::base::ids::base;
use quorate_core::state::OpRecord;
use quorate_model::cib::{Primitive, Resource};
use quorate_model::crm;
use quorate_model::xml::write;
use quorate_status::activity::Role;
use quorate_status::instances;
use quorate_status::report::{Report as Status, Section, Selection};

use super::scene::Scene;
use crate::cluster::Said;
use crate::lineage::{Item, Lineage};
use crate::report::{Report, element};
use crate::{crm_mon_text, crm_mon_xml};

/// All resources, active or not, as `crm_mon` reports them.
fn everything() -> Selection {
    Selection {
        sections: [Section::Resources].into(),
        inactive: true,
        ..Selection::default()
    }
}

/// `--list`.
pub fn list(scene: &Scene) -> Report {
    let selection = everything();
    let status = Status::new(&scene.state, &scene.local, &selection);
    let mut text = String::new();
    crm_mon_text::resource_list(&mut text, &status);
    let xml = crm_mon_xml::resources(&status, &instances::all(&status.picture));
    Report::new(text.trim_start().to_owned(), xml)
}

fn find<'i, 'p>(items: &'i [instances::Item<'p>], id: &str) -> Option<&'i instances::Item<'p>> {
    items.iter().find_map(|item| {
        if item.line.id == id {
            Some(item)
        } else {
            find(&item.children, id)
        }
    })
}

/// `--list-raw`: every primitive, and every instance of a cloned one.
pub fn instances(scene: &Scene) -> Report {
    let configuration = &scene.state.configuration;
    let servers = scene
        .state
        .members
        .values()
        .filter(|it| !it.is_witness)
        .count();
    let mut names = Vec::new();
    for resource in &configuration.resources {
        let ids = || resource.primitives().iter().map(|it| &it.id);
        let Resource::Clone(clone) = resource else {
            names.extend(ids().cloned());
            continue;
        };
        let lineage = Lineage::of(configuration, &clone.id);
        let count = lineage.and_then(|it| scene.meta(&it, "clone-max")?.parse::<u16>().ok());
        for number in 0..count.map_or(servers, usize::from) {
            names.extend(ids().map(|id| format!("{id}:{number}")));
        }
    }
    let item = |name: &String| element("item", &[("name", "resource")]).with_content(name);
    let attributes = [
        ("name", "resource names"),
        ("count", &names.len().to_string()),
    ];
    let xml = element("list", &attributes).containing(names.iter().map(item));
    Report::new(names.iter().map(|name| format!("{name}\n")).collect(), xml)
}

/// `--locate`.
pub fn locate(scene: &Scene, is_quiet: bool) -> Result<Report, Said> {
    let (id, picture) = (scene.lineage()?.item().id(), scene.picture());
    let named = scene.resource.as_deref().unwrap_or(id);
    let mut active = scene.active(&picture, id);
    // Only the instances of a unique clone have numbers of their own.
    if picture
        .resources
        .iter()
        .any(|line| line.id == id && line.is_unique)
        && named != id
    {
        active.retain(|it| it.id == named);
    }
    let mut report = Report::default();
    let mut listed = Vec::new();
    for node in active.iter().map(|it| &it.node) {
        if listed.contains(&node) {
            continue;
        }
        listed.push(node);
        let is_promoted = active
            .iter()
            .any(|it| it.node == *node && it.role == Role::Promoted);
        let role = if is_promoted { " Promoted" } else { "" };
        report.text += &match is_quiet {
            true => format!("{node}\n"),
            false => format!("resource {named} is running on: {node}{role}\n"),
        };
        let state = is_promoted.then_some(("state", "promoted"));
        report
            .xml
            .push(element("node", state.as_slice()).with_content(node));
    }
    if listed.is_empty() && !is_quiet {
        report.warning = format!("resource {named} is NOT running");
    }
    Ok(report.inside(element("nodes", &[("resource", named)])))
}

/// `--query-xml` (`is_expanded`: with the template merged in) and `--query-xml-raw`.
pub fn definition(scene: &Scene, is_expanded: bool) -> Result<Report, Said> {
    let lineage = scene.lineage()?;
    let resource = match (lineage.item(), lineage.template().filter(|_| is_expanded)) {
        (Item::Primitive(primitive), Some(template)) => {
            Resource::Primitive(expanded(primitive, template))
        }
        (Item::Primitive(primitive), None) => Resource::Primitive(primitive.clone()),
        (Item::Group(group), _) => Resource::Group(group.clone()),
        (Item::Multiple(resource), _) => resource.clone(),
    };
    let definition = crm::mask(&write::resource(&resource));
    let selection = everything();
    let status = Status::new(&scene.state, &scene.local, &selection);
    let items = instances::all(&status.picture);
    let item = find(&items, lineage.item().id());
    let mut text = String::new();
    for primitive in item.iter().flat_map(|item| item.primitives()) {
        let place = primitive
            .active
            .first()
            .map(|it| format!("{} {}", it.role, it.node));
        let place = place.as_deref().unwrap_or("Stopped");
        text += &format!("{}\t({}):\t {place}\n", primitive.id, primitive.line.spec);
    }
    let xml = element("resource_config", &[])
        .containing(item.and_then(|item| crm_mon_xml::resource(&status, item)))
        .with_child(element("xml", &[]).with_content(&definition));
    Ok(Report::new(
        format!("{text}Resource XML:\n{definition}"),
        xml,
    ))
}

fn expanded(primitive: &Primitive, template: &Primitive) -> Primitive {
    let mut merged = template.clone();
    merged.id.clone_from(&primitive.id);
    merged.sets.extend_from_slice(&primitive.sets);
    let own = &primitive.operations.list;
    let role = |extra: &[(String, String)]| extra.iter().find(|(name, _)| name == "role").cloned();
    let inherited = &mut merged.operations.list;
    inherited.retain(|op| {
        !own.iter()
            .any(|it| it.name == op.name && role(&it.extra) == role(&op.extra))
    });
    inherited.extend_from_slice(own);
    merged
}

/// `--list-operations` and `--list-all-operations`. The history keeps the latest result of each kind, so that the two
/// differ only in failures that a later start or stop has superseded.
pub fn operations(scene: &Scene, is_all: bool) -> Result<Report, Said> {
    let leaves = match scene.resource {
        Some(_) => Some(quorate_core::state::view::leaves(
            &scene.state.configuration,
            scene.lineage()?.item().id(),
        )),
        None => None,
    };
    let picture = scene.picture();
    let mut report = Report::default();
    let nodes = scene.state.nodes.iter();
    for (node, status) in nodes.filter(|(name, _)| scene.node.as_ref().is_none_or(|it| it == *name))
    {
        for (id, record) in &status.resources {
            if leaves
                .as_ref()
                .is_some_and(|ids| !ids.iter().any(|it| it == base(id)))
            {
                continue;
            }
            let provider = record
                .provider
                .as_ref()
                .map(|it| format!(":{it}"))
                .unwrap_or_default();
            let agent = format!("{}{provider}:{}", record.class, record.agent);
            let mut active = picture.resources.iter().flat_map(|line| &line.active);
            let role = active
                .find(|it| it.id == *id && it.node == node.0)
                .map_or(Role::Stopped, |it| it.role);
            let mut ops: Vec<&OpRecord> = record.operations.values().map(|op| &**op).collect();
            ops.sort_by_key(|op| op.call_id);
            ops.dedup_by_key(|op| (op.call_id, op.key.clone()));
            let is_transition = |op: &&&OpRecord| matches!(op.operation.as_str(), "start" | "stop");
            let since = ops
                .iter()
                .rfind(is_transition)
                .filter(|_| !is_all)
                .map_or(i64::MIN, |op| op.call_id);
            for op in ops
                .iter()
                .filter(|op| op.call_id >= since || op.status == -1)
            {
                add_operation(&mut report, (id, &agent, role), &node.0, op);
            }
        }
    }
    Ok(report.inside(element("operations", &[])))
}

fn add_operation(
    report: &mut Report,
    (id, agent, role): (&str, &str, Role),
    node: &str,
    op: &OpRecord,
) {
    let status = match op.status {
        0 => "complete",
        1 => "cancelled",
        2 => "Timed Out",
        -1 => "pending",
        _ => "Error",
    };
    let (call, rc, took) = (
        op.call_id.to_string(),
        op.rc.to_string(),
        op.took_ms.to_string(),
    );
    let changed = quorate_client::clock::ctime(op.changed_wall_ms);
    report.text += &format!(
        "{id}\t({agent}):\t {role}: {} (node={node}, call={call}, rc={rc}, last-rc-change='{changed}', exec={took}ms): {status}\n",
        op.key
    );
    let attributes = [
        ("op", op.key.as_str()),
        ("node", node),
        ("call", &call),
        ("rc", &rc),
        ("status", status),
        ("rsc", id),
        ("agent", agent),
        ("last-rc-change", &changed),
        ("exec-time", &took),
    ];
    report.xml.push(element("operation", &attributes));
}
