//! Explains a decision by reading its score sheets and premises.

mod unmet;
mod verdict;

use std::collections::BTreeSet;

use quorate_model::cib::Cib;

use crate::Options;
use crate::decision::{Decision, Situation};
use crate::plan::{ActionId, Blocked, Plan, Reason};
use crate::reasons::Reasons;
use crate::resolve::{Role, UnitId, resolve};
use crate::score::Score;
use crate::sequence::{Relation, StepId, Work};
use crate::source::{Source, without};

pub(crate) use verdict::Reader;

/// A decision with all its reasons.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Explanation {
    /// The plan; its reasons name every line that they rest on.
    pub plan: Plan,
    /// Every primitive instance on every node.
    pub resources: Vec<Verdict>,
    /// Why actions wait for others.
    pub waits: Vec<Wait>,
    /// What holds up the whole cluster.
    pub cluster: Vec<Blocked>,
}

/// The verdict on one instance.
#[derive(Debug, Clone, PartialEq)]
pub struct Verdict {
    /// The instance (`db`, `rabbit:1`).
    pub resource: String,
    /// Its primitive's id in the configuration.
    pub primitive: String,
    /// Every node, the chosen one first, then by score.
    pub nodes: Vec<NodeVerdict>,
    /// Why it is promoted or not, of a promotable clone's instance.
    pub promotion: Option<Promotion>,
}

/// How a node stands with a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    /// It gets the resource.
    Chosen,
    /// It could run the resource.
    Possible,
    /// A score below zero forbids it, or nothing allows it.
    Forbidden,
    /// The node accepts no resources at present.
    Unavailable,
}

/// Why a resource is, or is not, on a node.
#[derive(Debug, Clone, PartialEq)]
pub struct NodeVerdict {
    /// The node.
    pub node: String,
    /// How it stands.
    pub standing: Standing,
    /// The final score; `None` where nothing made the node a candidate.
    pub score: Option<Score>,
    /// What made up the score, in the order in which it was added.
    pub components: Vec<Component>,
    /// Why it was chosen or not.
    pub reason: Reason,
    /// A command that changes the verdict, if there is one.
    pub way_out: Option<quorate_problem::Fix>,
}

/// A part of a score.
#[derive(Debug, Clone, PartialEq)]
pub struct Component {
    /// Score before; `None`: the node was no candidate.
    pub before: Option<Score>,
    /// Score after.
    pub after: Score,
    /// What was added, and why.
    pub reason: Reason,
}

/// Why an instance is promoted or not.
#[derive(Debug, Clone, PartialEq)]
pub struct Promotion {
    /// Final promotion score.
    pub score: Score,
    /// Whether it gets the role.
    pub is_promoted: bool,
    /// What made up the promotion score.
    pub components: Vec<Component>,
    /// Why.
    pub reason: Reason,
}

/// Why one action waits for another.
#[derive(Debug, Clone, PartialEq)]
pub struct Wait {
    /// The one that waits.
    pub action: ActionId,
    /// The one before it.
    pub input: ActionId,
    /// Why.
    pub reason: Reason,
}

/// A line of the configuration and what is decided without it.
#[derive(Debug, Clone, PartialEq)]
pub struct WithoutLine {
    /// The line.
    pub line: Source,
    /// Where the resource would be, in words; `None` where it would be the same.
    pub otherwise: Option<String>,
}

/// Decides, and explains every resource.
#[must_use]
pub fn explain(cib: &Cib, options: &Options) -> Explanation {
    explain_where(cib, options, &|_| true)
}

/// Decides, and explains these primitives. That costs little more than the plan.
#[must_use]
pub fn explain_only(cib: &Cib, options: &Options, primitives: &[String]) -> Explanation {
    let wanted: BTreeSet<&str> = primitives.iter().map(String::as_str).collect();
    explain_where(cib, options, &|id| wanted.contains(id))
}

fn explain_where(cib: &Cib, options: &Options, is_wanted: &dyn Fn(&str) -> bool) -> Explanation {
    let catalog = resolve(&cib.configuration, options.now);
    let decision = Situation::new(&catalog, cib, options).decide_with_sheets();
    let catalog = &decision.situation.catalog;
    let is_wanted = |unit: &UnitId| is_wanted(&catalog.unit(*unit).spec.id);
    let reasons = Reasons::new(&decision);
    let mut plan = decision.plan_with(&reasons);
    let mut resources = Vec::new();
    let unmet = unmet::find(&decision);
    for unit in catalog.unit_ids().filter(is_wanted) {
        let reader = Reader::new(&decision, &reasons, unit);
        let mut verdict = reader.verdict();
        if let Some(first) = verdict.nodes.first_mut() {
            for relation in unmet.get(&unit).into_iter().flatten() {
                let reason = std::mem::take(&mut first.reason);
                let (code, constraint) = (reason.code, reasons.relation(*relation));
                first.reason = Reason {
                    code,
                    ..reason.joined("; it runs against the mandatory ", constraint)
                };
            }
        }
        std::sync::Arc::make_mut(&mut plan.placements[unit.index()]).reason =
            reader.summary(&verdict.nodes).reason;
        resources.push(verdict);
    }
    let mut waits = Vec::new();
    for (action, step) in (0..).map(ActionId).zip(&decision.schedule.steps) {
        if matches!(&step.work, Work::Task(unit, ..) if is_wanted(unit)) {
            let inputs = executed_inputs(&decision, &step.after).into_iter();
            waits.extend(inputs.map(|(input, relation)| Wait {
                action,
                input: ActionId(input.0),
                reason: reasons.relation(relation),
            }));
        }
    }
    Explanation {
        plan,
        resources,
        waits,
        cluster: reasons.cluster(),
    }
}

/// The executed steps behind some inputs. Barriers are looked through; of the relations on the way, a constraint says most.
fn executed_inputs(
    decision: &Decision<'_>,
    inputs: &[(StepId, Relation)],
) -> Vec<(StepId, Relation)> {
    let (mut open, mut seen, mut found) = (inputs.to_vec(), BTreeSet::new(), Vec::new());
    while let Some((id, relation)) = open.pop() {
        let step = &decision.schedule.steps[id.0 as usize];
        if !seen.insert(id) {
            continue;
        }
        if !matches!(step.work, Work::Barrier | Work::Implied(..)) {
            found.push((id, relation));
            continue;
        }
        open.extend(step.after.iter().map(|&(input, next)| match next {
            Relation::Order(_) | Relation::Fencing if !matches!(relation, Relation::Order(_)) => {
                (input, next)
            }
            _ => (input, relation),
        }));
    }
    found.sort_by_key(|it| it.0);
    found
}

impl Explanation {
    /// The verdicts of a primitive's instances.
    pub fn of<'a>(&'a self, primitive: &'a str) -> impl Iterator<Item = &'a Verdict> {
        (self.resources.iter()).filter(move |verdict| verdict.primitive == primitive)
    }

    /// All lines that the verdicts on some primitives name, each once.
    #[must_use]
    pub fn lines(&self, primitives: &[String]) -> Vec<Source> {
        let primitives: BTreeSet<&String> = primitives.iter().collect();
        let mut reasons = Vec::new();
        for verdict in (self.resources.iter()).filter(|it| primitives.contains(&it.primitive)) {
            let nodes = verdict.nodes.iter().map(|it| (&it.reason, &it.components));
            let role = verdict
                .promotion
                .iter()
                .map(|it| (&it.reason, &it.components));
            for (reason, components) in nodes.chain(role) {
                reasons.push(reason);
                reasons.extend(components.iter().map(|it| &it.reason));
            }
        }
        let mut seen = BTreeSet::new();
        let sources = reasons.into_iter().flat_map(|reason| &reason.because_of);
        (sources
            .filter(|it| it.is_line() && seen.insert(*it))
            .cloned())
        .collect()
    }
}

/// Where some primitives would be placed without each of these lines.
#[must_use]
pub fn without_each(
    cib: &Cib,
    options: &Options,
    primitives: &[String],
    lines: &[Source],
) -> Vec<WithoutLine> {
    let before: BTreeSet<String> = places(cib, options, primitives).into_iter().collect();
    let mut changed = cib.clone();
    let tested = lines.iter().filter_map(|line| {
        changed.configuration = without(&cib.configuration, line)?;
        let mut after = places(&changed, options, primitives);
        after.retain(|place| !before.contains(place));
        Some(WithoutLine {
            line: line.clone(),
            otherwise: (!after.is_empty()).then(|| after.join(", ")),
        })
    });
    tested.collect()
}

/// The place of each instance of some primitives, in words.
fn places(cib: &Cib, options: &Options, primitives: &[String]) -> Vec<String> {
    let catalog = resolve(&cib.configuration, options.now);
    let Situation {
        catalog, observed, ..
    } = Situation::new(&catalog, cib, options);
    let desired = crate::place::place(&catalog, &observed);
    let wanted: BTreeSet<&str> = primitives.iter().map(String::as_str).collect();
    let units = catalog.units.iter().zip(&desired.units);
    let units = units.filter(|(unit, _)| wanted.contains(unit.spec.id.as_str()));
    let places = units.map(|(unit, target)| match (target.node, target.role) {
        (None, _) => format!("{} nowhere", unit.name),
        (Some(node), Role::Promoted) => {
            format!("{} promoted on {}", unit.name, catalog.node(node).name)
        }
        (Some(node), _) => format!("{} on {}", unit.name, catalog.node(node).name),
    });
    places.collect()
}
