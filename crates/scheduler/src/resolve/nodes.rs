//! Nodes: those that are configured, and those that resources define.

use quorate_model::cib::{self, SetKind};
use quorate_model::text::Text;

use super::values::Reader;
use super::{Attributes, Catalog, Node, NodeId, NodeKind, Subject, UnitId};

/// Adds a `node` element. A second one of the same name is ignored.
pub(super) fn configure(catalog: &mut Catalog, node: &cib::Node, reader: &Reader<'_>) {
    if catalog.node_named(&node.uname).is_some() {
        return;
    }
    let kind = match node.kind.as_deref() {
        Some("remote") => NodeKind::Remote,
        Some("ping") => NodeKind::Ping,
        _ => NodeKind::Member,
    };
    let id = define(catalog, &node.uname, kind, None, None);
    let mut attributes = catalog.node(id).attributes.clone();
    attributes.insert("#id".into(), (&node.id).into());
    let read = |kind| reader.read(&node.sets, kind, &Subject::default());
    let written = read(SetKind::Instance).on(&attributes).into_owned();
    super::values::fill(&mut attributes, &written);
    if let Some(site) = written.get("site-name") {
        attributes.insert("#site-name".into(), site.clone());
    }
    let capacity = amounts(catalog, &read(SetKind::Utilization).on(&attributes));
    let entry = &mut catalog.nodes[id.index()];
    entry.id = (&node.id).into();
    entry.attributes = attributes;
    entry.capacity = capacity;
}

/// Adds a node, or says how one that has a `node` element is reached.
pub(super) fn define(
    catalog: &mut Catalog,
    name: &str,
    kind: NodeKind,
    connection: Option<UnitId>,
    container: Option<UnitId>,
) -> NodeId {
    let id = catalog.node_named(name).unwrap_or_else(|| {
        let name = Text::from(name);
        let mut attributes = Attributes::new();
        attributes.extend(["#uname", "#id"].map(|key| (key.into(), name.clone())));
        if let Some(cluster) = catalog.cluster.all.get("cluster-name") {
            let keys = ["#cluster-name", "#site-name"];
            attributes.extend(keys.map(|key| (key.into(), cluster.clone())));
        }
        let id = NodeId::at(catalog.nodes.len());
        catalog.node_names.insert(name.clone(), id);
        catalog.nodes.push(Node {
            id: name.clone(),
            name,
            kind,
            connection,
            container,
            attributes,
            capacity: vec![0; catalog.capacities.len()],
        });
        id
    });
    let node = &mut catalog.nodes[id.index()];
    // A resource cannot turn a member of the cluster into a remote node.
    if kind.is_remote() && !node.kind.is_remote() {
        return id;
    }
    let word = match kind {
        NodeKind::Member | NodeKind::Ping => "cluster",
        NodeKind::Remote => "remote",
        NodeKind::Guest | NodeKind::Bundle => "container",
    };
    node.attributes.insert("#kind".into(), word.into());
    (node.kind, node.connection, node.container) = (kind, connection, container);
    if let Some(connection) = connection {
        let unit = &mut catalog.units[connection.index()];
        unit.connects = Some(id);
        unit.container = container.or(unit.container);
    }
    if let Some(container) = container {
        catalog.units[container.index()].hosts = Some(id);
    }
    id
}

/// Utilization attributes as a vector that is indexed like [`Catalog::capacities`], to which new names are added.
pub(super) fn amounts(catalog: &mut Catalog, written: &Attributes) -> Vec<i64> {
    let mut amounts = Vec::new();
    for (name, value) in written {
        let known = catalog.capacities.iter().position(|it| it == name);
        let index = known.unwrap_or_else(|| {
            catalog.capacities.push(name.clone());
            catalog.capacities.len() - 1
        });
        amounts.resize(amounts.len().max(index + 1), 0);
        amounts[index] = super::rule::leading(value).unwrap_or(0);
    }
    amounts
}
