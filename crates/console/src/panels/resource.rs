//! The view of a resource: its instances, parameters, constraints and last operations.

use quorate_client::configure::Current;
use quorate_core::base::ids::base;
use quorate_core::state::OpRecord;
use quorate_model::cib::{self, Constraint, SetKind};
use quorate_model::crm::{self, Body, Document, mask_inline};
use quorate_status::operation::{self, Operation};
use quorate_status::{duration, when};

use super::{Panel, Subject, Value, code, link, plain, state};
use crate::overview::{Health, Overview};

const OPERATIONS_MAX: usize = 20;
/// Lines of a failed operation's output.
const OUTPUT_LINES_MAX: usize = 10;

/// `names` are the resource's primitives, and last the resource itself.
pub fn all(current: &Current, overview: &Overview, names: &[String]) -> Vec<Panel> {
    // Everything from the configuration comes from this copy, which has no secrets.
    let document = crm::parse(&crm::mask(&current.text)).0;
    let id = names.last().map_or("", String::as_str);
    let is_container = names.first().is_some_and(|first| first != id);
    let primitives = &names[..names.len() - usize::from(names.len() > 1)];
    let rows = overview
        .resources
        .iter()
        .filter(|row| primitives.contains(&row.id));
    let instances = rows.flat_map(|row| {
        let name = || {
            if is_container {
                link(Subject::Resource(row.id.clone()))
            } else {
                plain(&row.id)
            }
        };
        let cells = row.cells.iter().map(|it| {
            vec![
                name(),
                link(Subject::Node(it.node.clone())),
                state(it.health, &it.state),
            ]
        });
        let stopped = row
            .cells
            .is_empty()
            .then(|| vec![name(), plain(""), state(row.health, &row.summary)]);
        Vec::from_iter(cells.chain(stopped))
    });
    vec![
        Panel::new("Instances", &["Resource", "Node", "State"], instances),
        parameters(&document, id, primitives),
        constraints(&document, overview, id),
        operations(current, names),
    ]
}

/// A clone of one primitive also shows that primitive's settings.
fn parameters(document: &Document, id: &str, primitives: &[String]) -> Panel {
    let only = primitives
        .first()
        .filter(|it| primitives.len() == 1 && *it != id);
    let mut statements = Vec::from_iter(
        [Some(id), only.map(String::as_str)]
            .into_iter()
            .filter_map(|id| document.find(id?)),
    );
    let template = statements.iter().find_map(|it| match &it.body {
        Body::Primitive(primitive) => document.find(primitive.template.as_ref()?),
        _ => None,
    });
    statements.extend(template);
    let mut rows = Vec::new();
    for statement in statements {
        for set in statement.body.sets().unwrap_or_default() {
            let kind = match set.kind {
                SetKind::Instance => "parameter",
                SetKind::Meta => "meta attribute",
                _ => "utilization",
            };
            let owner = if statement.id == id {
                String::new()
            } else {
                format!(" of {}", statement.id)
            };
            let rule = if set.rule.is_some() {
                ", by a rule"
            } else {
                ""
            };
            let row = |it: &cib::Pair| {
                vec![
                    code(&it.name),
                    code(it.value.as_deref().unwrap_or_default()),
                    plain(format!("{kind}{owner}{rule}")),
                ]
            };
            rows.extend(set.pairs.iter().map(row));
        }
    }
    Panel::new("Parameters", &["Name", "Value", "Kind"], rows).or("None is set.")
}

fn named_by(constraint: &Constraint) -> Vec<&String> {
    let (single, sets) = match constraint {
        Constraint::Location(it) => ([&it.resource, &None], &it.sets),
        Constraint::Colocation(it) => ([&it.resource, &it.with], &it.sets),
        Constraint::Order(it) => ([&it.first, &it.then], &it.sets),
        Constraint::Ticket(it) => ([&it.resource, &None], &it.sets),
    };
    single
        .into_iter()
        .flatten()
        .chain(sets.iter().flat_map(|set| &set.members))
        .collect()
}

/// Those that name the resource, a part of its group or clone, or a tag or template of one of these.
fn constraints(document: &Document, overview: &Overview, id: &str) -> Panel {
    let configuration = document.configuration();
    let whole = configuration
        .resources
        .iter()
        .find(|it| it.ids().any(|own| own == id));
    let mut ids = Vec::from_iter(whole.into_iter().flat_map(cib::Resource::ids));
    ids.extend(
        whole
            .into_iter()
            .flat_map(cib::Resource::primitives)
            .filter_map(|it| it.template.as_deref()),
    );
    let tags = (configuration.tags.iter())
        .filter(|tag| tag.references.iter().any(|it| ids.contains(&it.as_str())));
    ids.extend(Vec::from_iter(tags.map(|tag| tag.id.as_str())));
    let written = document
        .statements()
        .iter()
        .filter_map(|statement| match &statement.body {
            Body::Constraint(it)
                if named_by(it).iter().any(|name| ids.contains(&name.as_str())) =>
            {
                Some(vec![code(
                    document
                        .print()
                        .get(statement.span.start..statement.span.end)?,
                )])
            }
            _ => None,
        });
    let moved = overview
        .resources
        .iter()
        .filter(|row| row.is_moved && ids.contains(&row.id.as_str()));
    let moved = moved.map(|row| {
        vec![state(
            Health::Warning,
            format!("{}: {}", row.id, row.remarks),
        )]
    });
    Panel::new("Constraints", &[], written.chain(moved)).or("No constraint names this resource.")
}

fn operations(current: &Current, names: &[String]) -> Panel {
    let mut all: Vec<(&str, &str, &OpRecord, bool)> = Vec::new();
    for (node, status) in &current.state.nodes {
        let records = status
            .resources
            .iter()
            .filter(|(id, _)| names.iter().any(|name| name == base(id)));
        for (id, record) in records {
            for (key, it) in &record.operations {
                all.push((
                    &node.0,
                    id,
                    it,
                    key.contains("_last_failure_") && !it.is_found_running(),
                ));
            }
        }
    }
    // A failure is stored a second time beside the latest result.
    all.sort_by_key(|(node, _, it, is_failure)| {
        (
            std::cmp::Reverse(it.changed_wall_ms),
            *node,
            it.call_id,
            !is_failure,
        )
    });
    all.dedup_by_key(|(node, _, it, _)| (*node, it.call_id));
    let row = |(node, resource, it, is_failure): (&str, &str, &OpRecord, bool)| -> Vec<Value> {
        let operation = Operation {
            resource,
            name: &it.operation,
            interval_ms: it.interval_ms,
        };
        let health = match (is_failure, it.rc) {
            (true, _) => Health::Bad,
            (false, 0 | 8) => Health::Good,
            _ => Health::Idle,
        };
        let mut said = Vec::from_iter(
            it.output
                .lines()
                .rev()
                .take(OUTPUT_LINES_MAX)
                .filter(|line| !line.starts_with("ocf-exit-reason:")),
        );
        said.extend(Some(it.exit_reason.as_str()).filter(|it| !it.is_empty()));
        said.reverse();
        vec![
            plain(format!(
                "{} ago",
                when::ago(current.local.wall_ms, it.changed_wall_ms)
            )),
            plain(format!("{} of {resource}", operation.noun())),
            plain(node),
            state(health, operation::result(it.rc, it.status)),
            plain(duration::brief(it.took_ms)),
            code(mask_inline(&said.join("\n"))),
        ]
    };
    let columns = ["When", "Operation", "Node", "Result", "Took", "Message"];
    Panel::new(
        "Last operations",
        &columns,
        all.into_iter().take(OPERATIONS_MAX).map(row),
    )
    .or("None is recorded.")
}
