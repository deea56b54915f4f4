//! Notifications: the instances of a clone with `notify=true` are told before and after each of its phases.

use super::graph::{Firmness, Vertex};
use super::layout::Layout;
use super::nodes::Fences;
use super::{Cause, Inputs, Moment, Notice, Phase, Relation, Task, Work};
use crate::Owed;
use crate::resolve::{Catalog, NodeId, NodeKind, Role, ScopeId, UnitId};

/// An instance on a node.
type Site = (UnitId, NodeId);

/// Adds the notifications of all clones, and returns their variables.
pub(super) fn add(layout: &mut Layout<'_>, fences: &Fences) -> Vec<Notice> {
    let Inputs {
        catalog, options, ..
    } = layout.inputs;
    let mut notices = Vec::new();
    let mut announced = vec![None; catalog.scopes.len()];
    for root in catalog.roots.iter().copied() {
        if !catalog.scope(root).copies().is_some_and(|it| it.notify) {
            continue;
        }
        let roster = Roster::new(layout, root);
        if roster.passing.iter().any(|it| !it.is_empty()) {
            announce(layout, &roster, notices.len());
            report_fencing(layout, fences, &roster, notices.len());
            announced[root.index()] = Some(notices.len());
            notices.push(roster.notice(layout.inputs));
        }
        for phase in Phase::ALL.into_iter().filter(|_| !options.owed.is_empty()) {
            repeat(layout, &roster, phase, &mut notices);
        }
    }
    for step in &mut layout.graph.steps {
        if let Work::Task(unit, _, Task::Change(_)) = step.work {
            let root = catalog.copies_of(unit).map(|_| catalog.unit(unit).root);
            step.notice = root.and_then(|it| announced[it.index()]);
        }
    }
    notices
}

/// The instances of one clone, and what happens to them.
#[derive(Clone)]
struct Roster {
    root: ScopeId,
    instances: Vec<UnitId>,
    /// By phase: who passes it, and where.
    passing: [Vec<Site>; 4],
    /// Those that can be told something before any has stopped.
    present: Vec<Site>,
    /// Those of them that do not stop.
    staying: Vec<Site>,
}

impl Roster {
    fn new(layout: &Layout<'_>, root: ScopeId) -> Self {
        let Inputs { catalog, steps, .. } = layout.inputs;
        let units = catalog.scope(root).units.iter().copied();
        let instances: Vec<_> = units
            .filter(|it| catalog.copies_of(*it).is_some())
            .collect();
        let mut passing: [Vec<Site>; 4] = Default::default();
        let (mut present, mut staying) = (Vec::new(), Vec::new());
        for unit in instances.iter().copied() {
            let course = steps.course(unit);
            for phase in Phase::ALL
                .into_iter()
                .filter(|it| layout.facts.runs(unit, *it))
            {
                let sites = if phase.rises() {
                    course.to.as_slice()
                } else {
                    &course.from
                };
                let sites = sites
                    .iter()
                    .filter(|it| phase != Phase::Demote || it.1 == Role::Promoted);
                passing[phase as usize].extend(sites.map(|it| (unit, it.0)));
            }
            for (node, _) in course.from.iter().copied() {
                let connection = catalog.node(node).connection;
                let is_reconnected =
                    connection.is_some_and(|it| layout.facts.runs(it, Phase::Start));
                let own = steps.node(node);
                if (own.reachable || is_reconnected) && own.fence.is_none() && course.managed {
                    present.push((unit, node));
                    staying.extend((!layout.facts.runs(unit, Phase::Stop)).then_some((unit, node)));
                }
            }
        }
        Roster {
            root,
            instances,
            passing,
            present,
            staying,
        }
    }

    /// The instances that are active at a moment.
    fn audience(&self, moment: Moment, phase: Phase) -> impl Iterator<Item = Site> {
        let (old, new): (&[Site], &[Site]) = match (phase, moment) {
            (Phase::Demote, _) | (Phase::Stop, Moment::Pre) => (&self.present, &[]),
            (Phase::Stop, Moment::Post) | (Phase::Start, Moment::Pre) => (&self.staying, &[]),
            _ => (&self.staying, &self.passing[Phase::Start as usize]),
        };
        let mut all = [old, new].concat();
        all.sort_unstable();
        all.dedup();
        all.into_iter()
    }

    /// The variables describe the state before the transition, and all changes in it.
    fn notice(&self, Inputs { catalog, steps, .. }: Inputs<'_>) -> Notice {
        let mut variables = Vec::new();
        let mut set = |name: &str, kind: &str, words: Vec<&str>| {
            let value = if words.is_empty() {
                " ".to_owned()
            } else {
                words.join(" ")
            };
            variables.push((format!("notify_{name}_{kind}"), value));
        };
        let unit_name = |unit: UnitId| catalog.unit(unit).name.as_str();
        let node_name = |node: NodeId| catalog.node(node).name.as_str();
        let having = |is_wanted: fn(Role) -> bool| -> Vec<Site> {
            let sites = self.instances.iter().flat_map(|unit| {
                let active = steps
                    .course(*unit)
                    .from
                    .iter()
                    .filter(move |it| is_wanted(it.1));
                active.map(|it| (*unit, it.0))
            });
            sites.collect()
        };
        let promoted = having(|it| it == Role::Promoted);
        let unpromoted = having(|it| it == Role::Unpromoted);
        let active = having(|_| true);
        let states = [
            ("active", &active),
            ("promoted", &promoted),
            ("master", &promoted),
            ("unpromoted", &unpromoted),
            ("slave", &unpromoted),
        ];
        let changes = Phase::ALL.map(|it| (it.name(), &self.passing[it as usize]));
        for (name, sites) in states.into_iter().chain(changes) {
            set(
                name,
                "resource",
                sites.iter().map(|it| unit_name(it.0)).collect(),
            );
            set(
                name,
                "uname",
                sites.iter().map(|it| node_name(it.1)).collect(),
            );
        }
        let inactive = self
            .instances
            .iter()
            .filter(|it| steps.course(**it).from.is_empty());
        set(
            "inactive",
            "resource",
            inactive.map(|it| unit_name(*it)).collect(),
        );
        let mut all: Vec<_> = catalog.node_ids().collect();
        all.sort_by_key(|it| node_name(*it));
        let is_available = |node: &&NodeId| {
            let node = catalog.node(**node);
            node.kind != NodeKind::Bundle
                || node
                    .container
                    .is_some_and(|it| catalog.unit(it).root == self.root)
        };
        set(
            "all",
            "uname",
            all.iter().map(|it| node_name(*it)).collect(),
        );
        set(
            "available",
            "uname",
            all.iter()
                .filter(is_available)
                .map(|it| node_name(*it))
                .collect(),
        );
        if self
            .instances
            .iter()
            .any(|it| catalog.unit(*it).spec.uses_host_attributes)
        {
            let host = |node: NodeId| {
                catalog
                    .node(node)
                    .container
                    .and_then(|it| steps.course(it).source())
                    .unwrap_or(node)
            };
            set(
                "all",
                "hosts",
                all.iter().map(|it| node_name(host(*it))).collect(),
            );
        }
        Notice { variables }
    }
}

/// Adds the two rounds of notifications around each phase.
fn announce(layout: &mut Layout<'_>, roster: &Roster, notice: usize) {
    let mut previous = None;
    for phase in Phase::ALL
        .into_iter()
        .filter(|it| !roster.passing[*it as usize].is_empty())
    {
        let [ready, told, passed, confirmed] = [(); 4].map(|()| layout.graph.barrier());
        let mut edges: Vec<(Vertex, Vertex)> = vec![(ready, told), (passed, confirmed)];
        edges.extend(previous.map(|it| (it, ready)));
        for (moment, begin, end) in [
            (Moment::Pre, ready, told),
            (Moment::Post, passed, confirmed),
        ] {
            for (unit, node) in roster.audience(moment, phase) {
                let work = Work::Task(unit, node, Task::Notify(moment, phase));
                let vertex = layout.graph.add(work, Cause::Configured);
                layout.graph.steps[vertex].notice = Some(notice);
                edges.extend([(begin, vertex), (vertex, end)]);
            }
        }
        let spans = roster.passing[phase as usize].iter();
        for span in spans.filter_map(|it| layout.span_of(it.0, phase)) {
            edges.extend([(told, span.begin), (span.end, passed)]);
        }
        edges.extend(
            layout
                .span((roster.root, phase))
                .map(|it| (confirmed, it.end)),
        );
        // A probe may find another instance that has to stop.
        if let Some(probed) = layout.probed[roster.root.index()].filter(|_| phase == Phase::Stop) {
            (layout.graph).edge_as(Firmness::Precaution, probed, passed, Relation::Probe);
        }
        for (from, to) in edges {
            (layout.graph).edge_as(Firmness::Firm, from, to, Relation::Notification);
        }
        previous = Some(confirmed);
    }
    layout.notified[roster.root.index()] = previous;
}

/// Instances that stop themselves miss the notification after the stops. If fencing has stopped another, they are told of that
/// beforehand, because their own stop may wait for the lost peer.
fn report_fencing(layout: &mut Layout<'_>, fences: &Fences, roster: &Roster, notice: usize) {
    let lost = roster.passing[Phase::Stop as usize].iter();
    let lost: Vec<_> = lost.filter_map(|it| fences.of(it.1)).collect();
    if lost.is_empty() {
        return;
    }
    let fenced = layout.graph.barrier();
    for fence in lost {
        layout.graph.edge(fence, fenced, Relation::Fencing);
    }
    for (unit, node) in roster.present.iter().copied() {
        let Some(stop) = layout.span_of(unit, Phase::Stop) else {
            continue;
        };
        let work = Work::Task(unit, node, Task::Notify(Moment::Post, Phase::Stop));
        let vertex = layout.graph.add(work, Cause::Configured);
        layout.graph.steps[vertex].notice = Some(notice);
        layout.graph.edge(fenced, vertex, Relation::Fencing);
        (layout.graph).edge_as(
            Firmness::Advisory,
            vertex,
            stop.begin,
            Relation::Notification,
        );
    }
}

/// Tells each instance, in one notification, of all operations of a phase that earlier transitions did not announce to it.
fn repeat(layout: &mut Layout<'_>, roster: &Roster, phase: Phase, notices: &mut Vec<Notice>) {
    let Inputs {
        catalog, options, ..
    } = layout.inputs;
    let owed = options
        .owed
        .iter()
        .filter(|it| it.operation == phase.name());
    let owed = owed.filter_map(|it| Some((it, catalog.unit(subject(catalog, it)?))));
    let owed: Vec<_> = owed.filter(|it| it.1.root == roster.root).collect();
    if owed.is_empty() {
        return;
    }
    let past = Roster {
        passing: Default::default(),
        ..roster.clone()
    };
    let state = past.notice(layout.inputs);
    for (unit, node) in roster.present.iter().copied() {
        let name = catalog.node(node).name.as_str();
        let missed = owed
            .iter()
            .filter(|it| !it.0.heard.iter().any(|it| it == name));
        let (resources, nodes): (Vec<&str>, Vec<&str>) = missed
            .map(|(owed, subject)| match owed.resource.contains(':') {
                true => (owed.resource.as_str(), owed.node.as_str()),
                false => (subject.name.as_str(), owed.node.as_str()),
            })
            .unzip();
        if nodes.is_empty() {
            continue;
        }
        let mut notice = state.clone();
        for (kind, words) in [("resource", resources), ("uname", nodes)] {
            let name = format!("notify_{}_{kind}", phase.name());
            if let Some(variable) = notice.variables.iter_mut().find(|it| it.0 == name) {
                variable.1 = words.join(" ");
            }
        }
        let work = Work::Task(unit, node, Task::NotifyOwed(phase));
        let vertex = layout.graph.add(work, Cause::Unfinished);
        layout.graph.steps[vertex].notice = Some(notices.len());
        notices.push(notice);
    }
}

/// The instance that an owed notification is about.
fn subject(catalog: &Catalog, owed: &Owed) -> Option<UnitId> {
    let id = owed.resource.split(':').next()?;
    let first = || catalog.instances_named(id)?.first().copied();
    catalog.unit_named(&owed.resource).or_else(first)
}
