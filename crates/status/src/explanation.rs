//! An explanation in words and as JSON.

#[cfg(test)]
mod tests;
mod words;

use quorate_model::cib::Cib;
use quorate_problem::Code;
use quorate_scheduler::budget::{Fault, budget};
use quorate_scheduler::converge::settle;
use quorate_scheduler::event::Event;
use quorate_scheduler::explain::{
    Component, Explanation, NodeVerdict, Standing, Verdict, WithoutLine,
};
use quorate_scheduler::outage::back_ms;
use quorate_scheduler::plan::{Action, ActionKind, Blocked, Placement, Reason};
use quorate_scheduler::score::{self, Score};
use quorate_scheduler::source::primitive;
use serde::{Serialize, Serializer};
use serde_json::{Value, json};

use super::activity::Role;
use super::history::{self, Happening};
use super::picture::{Failure, MoveLine, Picture};
use super::resources;
use crate::lines::{Line, Lines};

/// Happenings that are shown, the last ones.
const HISTORY_MAX: usize = 5;

/// What is explained.
#[derive(Clone, Copy)]
pub struct Scene<'a> {
    /// The resource that was asked about.
    pub resource: &'a str,
    /// Its primitives.
    pub parts: &'a [String],
    /// Configuration and status.
    pub cib: &'a Cib,
    /// When.
    pub options: &'a quorate_scheduler::Options,
    /// Where lines stand.
    pub lines: &'a Lines<'a>,
}

/// An explanation, ready to be shown.
#[derive(Debug, Clone, Serialize)]
pub struct Report {
    resource: String,
    #[serde(rename = "if", skip_serializing_if = "Option::is_none")]
    what_if: Option<WhatIf>,
    blocked: Vec<Stuck>,
    parts: Vec<Part>,
    lines: Vec<Deciding>,
    next: Vec<Step>,
    /// Until what is to be done now has brought it (back), at most.
    #[serde(skip_serializing_if = "Option::is_none")]
    back_ms_max: Option<u64>,
    moves: Vec<MoveLine>,
    failures: Vec<Failure>,
    history: Vec<Happening>,
    #[serde(skip)]
    at_ms: i64,
}

#[derive(Debug, Clone, Serialize)]
struct WhatIf {
    events: Vec<String>,
    /// Nodes that are fenced.
    fenced: Vec<String>,
    before: Vec<String>,
    after: Vec<String>,
    /// Until it is back, at most; `None`: it is not touched, or does not come back.
    away_ms_max: Option<u64>,
    is_settled: bool,
}

#[derive(Debug, Clone, Serialize)]
struct Stuck {
    what: String,
    code: Code,
    why: Why,
    way_out: String,
}

#[derive(Debug, Clone, PartialEq, Serialize)]
struct Why {
    text: String,
    because_of: Vec<Because>,
}

#[derive(Debug, Clone, PartialEq, Serialize)]
struct Because {
    what: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    line: Option<Line>,
}

#[derive(Debug, Clone, Serialize)]
struct Part {
    id: String,
    spec: String,
    now: Vec<String>,
    role_now: Role,
    chosen: Option<String>,
    role_chosen: Role,
    why: Why,
    nodes: Vec<OnNode>,
    #[serde(skip_serializing_if = "Option::is_none")]
    promotion: Option<Promotion>,
}

#[derive(Debug, Clone, PartialEq, Serialize)]
struct OnNode {
    node: String,
    #[serde(serialize_with = "standing_word")]
    standing: Standing,
    #[serde(serialize_with = "score_text")]
    score: Option<Score>,
    why: Why,
    components: Vec<Why>,
    way_out: Option<String>,
}

fn standing_word<S: Serializer>(standing: &Standing, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(match standing {
        Standing::Chosen => "chosen",
        Standing::Possible => "possible",
        Standing::Forbidden => "forbidden",
        Standing::Unavailable => "unavailable",
    })
}

fn score_text<S: Serializer>(score: &Option<Score>, serializer: S) -> Result<S::Ok, S::Error> {
    score.map(score::text).serialize(serializer)
}

#[derive(Debug, Clone, Serialize)]
struct Promotion {
    score: String,
    is_promoted: bool,
    why: Why,
    components: Vec<Why>,
}

#[derive(Debug, Clone, Serialize)]
struct Deciding {
    what: String,
    line: Option<Line>,
    /// Where it would be without; `None`: the line decides nothing alone.
    otherwise: Option<String>,
}

#[derive(Debug, Clone, Serialize)]
struct Step {
    action: String,
    node: Option<String>,
    why: Why,
    after: Vec<After>,
}

#[derive(Debug, Clone, Serialize)]
struct After {
    action: String,
    why: Why,
}

impl Report {
    /// Of an explanation, for some primitives.
    pub fn new(scene: &Scene<'_>, explained: &Explanation) -> Self {
        let is_part = |id: &str| scene.parts.iter().any(|p| resources::is_instance(id, p));
        let blocked = explained
            .cluster
            .iter()
            .chain(explained.plan.blocked.iter().filter(|b| {
                // What holds up everything is said once.
                let is_told = |whole: &Blocked| whole.way_out == b.way_out;
                is_part(&b.what) && !explained.cluster.iter().any(is_told)
            }));
        let placement = |v: &Verdict| {
            explained
                .plan
                .placements
                .iter()
                .find(|p| p.resource == v.resource)
        };
        let verdicts = explained
            .resources
            .iter()
            .filter(|v| scene.parts.contains(&v.primitive));
        Self {
            resource: scene.resource.to_owned(),
            what_if: None,
            blocked: blocked.map(|b| stuck(b, scene.lines)).collect(),
            parts: verdicts
                .filter_map(|v| Some(part(v, placement(v)?, scene)))
                .collect(),
            lines: Vec::new(),
            next: steps(scene, explained, &is_part),
            back_ms_max: until_back(scene, explained),
            moves: Vec::new(),
            failures: Vec::new(),
            history: Vec::new(),
            at_ms: 0,
        }
    }

    /// Adds what each line decides.
    pub fn decisive(&mut self, lines: &Lines<'_>, tested: &[WithoutLine]) {
        self.lines = tested
            .iter()
            .map(|w| Deciding {
                what: w.line.to_string(),
                line: lines.find(&w.line),
                otherwise: w.otherwise.clone(),
            })
            .collect();
    }

    /// Adds what only a running cluster knows.
    pub fn live(
        &mut self,
        picture: &Picture,
        history: Vec<Happening>,
        parts: &[String],
        resource: &str,
    ) {
        let is_part = |id: &str| parts.iter().any(|p| resources::is_instance(id, p));
        self.at_ms = picture.at_ms;
        for b in &picture.blocked {
            let what = b.subject.to_string();
            let is_listed = |known: &Stuck| known.what == what && known.why.text == b.why;
            if (what == resource || is_part(&what)) && !self.blocked.iter().any(is_listed) {
                let why = Why {
                    text: b.why.clone(),
                    because_of: Vec::new(),
                };
                // The default fix is to run this command.
                let is_default = parts
                    .iter()
                    .chain([&what])
                    .any(|name| b.fix == Blocked::default_fix(name));
                self.blocked.push(Stuck {
                    what,
                    code: b.code,
                    why,
                    way_out: if is_default {
                        String::new()
                    } else {
                        b.fix.text.clone()
                    },
                });
            }
        }
        self.moves = picture
            .moves
            .iter()
            .filter(|m| m.resource == resource || is_part(&m.resource))
            .cloned()
            .collect();
        self.failures = picture
            .failures
            .iter()
            .filter(|f| is_part(&f.resource))
            .cloned()
            .collect();
        self.history = history::about(history, parts);
        self.history
            .drain(..self.history.len().saturating_sub(HISTORY_MAX));
    }

    /// Adds what events come to.
    pub fn what_if(
        &mut self,
        scene: &Scene<'_>,
        now: &Explanation,
        then: &Explanation,
        events: Vec<String>,
    ) {
        let settled = settle(scene.cib, scene.options);
        let configuration = &scene.cib.configuration;
        let is_part = |p: &&Placement| {
            scene
                .parts
                .iter()
                .any(|id| resources::is_instance(&p.resource, id))
        };
        let places = |plan: &quorate_scheduler::plan::Plan| -> Vec<String> {
            let all = plan.placements.iter().map(|it| &**it);
            all.filter(is_part).map(place).collect()
        };
        let fenced = settled
            .steps
            .iter()
            .flat_map(|s| &s.actions)
            .filter(|a| a.kind == ActionKind::Fence);
        let mut fenced: Vec<String> = fenced.filter_map(|a| a.node.clone()).collect();
        fenced.sort();
        fenced.dedup();
        let is_loss = events
            .iter()
            .any(|e| matches!(Event::parse(e), Ok(Event::Node(..))));
        let away = scene.parts.iter().filter_map(|p| {
            let lost = budget(configuration, p, &Fault::NodeLost)?;
            let detection = if is_loss {
                lost.detection_ms
            } else {
                budget(configuration, p, &Fault::ProcessDied { watched: false })?.detection_ms
            };
            Some(back_ms(&settled.steps, lost.fencing_ms, p)? + detection)
        });
        self.what_if = Some(WhatIf {
            before: places(&now.plan),
            after: places(&settled.last),
            away_ms_max: away.max(),
            is_settled: settled.is_settled,
            fenced,
            events,
        });
        let is_node = |what: &str| configuration.nodes.iter().any(|n| n.uname == what);
        for b in then.plan.blocked.iter().filter(|b| is_node(&b.what)) {
            if !self.blocked.iter().any(|known| known.what == b.what) {
                self.blocked.push(stuck(b, scene.lines));
            }
        }
    }

    /// Something waits for an operator.
    pub fn is_blocked(&self) -> bool {
        !self.blocked.is_empty()
    }

    /// As JSON.
    pub fn json(&self) -> Value {
        serde_json::to_value(self).unwrap_or_else(|_| json!({}))
    }
}

/// Where it runs, whatever is wished for.
fn place(p: &Placement) -> String {
    match (p.now.as_slice(), Role::named(p.role_now)) {
        ([], _) => format!("{} nowhere", p.resource),
        (nodes, Role::Promoted) => format!("{} promoted on {}", p.resource, nodes.join(", ")),
        (nodes, _) => format!("{} on {}", p.resource, nodes.join(", ")),
    }
}

fn stuck(b: &Blocked, lines: &Lines<'_>) -> Stuck {
    Stuck {
        what: b.what.clone(),
        code: Code::PlanBlocked,
        why: why(&b.reason, lines),
        way_out: b.way_out.text.clone(),
    }
}

fn why(reason: &Reason, lines: &Lines<'_>) -> Why {
    let because_of = reason
        .because_of
        .iter()
        .map(|source| Because {
            what: source.to_string(),
            line: lines.find(source).filter(|_| source.is_line()),
        })
        .collect();
    Why {
        text: reason.text.clone(),
        because_of,
    }
}

fn components(all: &[Component], lines: &Lines<'_>) -> Vec<Why> {
    all.iter().map(|c| why(&c.reason, lines)).collect()
}

fn part(verdict: &Verdict, placement: &Placement, scene: &Scene<'_>) -> Part {
    let on_node = |v: &NodeVerdict| OnNode {
        node: v.node.clone(),
        standing: v.standing,
        score: v.score,
        why: why(&v.reason, scene.lines),
        components: components(&v.components, scene.lines),
        way_out: v.way_out.as_ref().map(|fix| fix.text.clone()),
    };
    Part {
        id: verdict.resource.clone(),
        spec: spec(scene.cib, &verdict.primitive),
        now: placement.now.clone(),
        role_now: Role::named(placement.role_now),
        chosen: placement.next.clone(),
        role_chosen: Role::named(placement.role_next),
        why: why(&placement.reason, scene.lines),
        nodes: verdict.nodes.iter().map(on_node).collect(),
        promotion: verdict.promotion.as_ref().map(|p| Promotion {
            score: score::text(p.score),
            is_promoted: p.is_promoted,
            why: why(&p.reason, scene.lines),
            components: components(&p.components, scene.lines),
        }),
    }
}

fn spec(cib: &Cib, id: &str) -> String {
    let Some(p) = primitive(&cib.configuration, id) else {
        return "not configured".to_owned();
    };
    let words = [
        p.class.as_deref(),
        p.provider.as_deref(),
        p.agent.as_deref(),
    ];
    let spec: Vec<&str> = words.into_iter().flatten().collect();
    match &p.template {
        Some(template) => format!("@{template}"),
        None => spec.join(":"),
    }
}

fn until_back(scene: &Scene<'_>, explained: &Explanation) -> Option<u64> {
    let plan = std::slice::from_ref(&explained.plan);
    // The time for fencing is the same for every part, and each `budget` reads the whole configuration.
    let mut budgets = scene
        .parts
        .iter()
        .filter_map(|part| budget(&scene.cib.configuration, part, &Fault::NodeLost));
    let fencing = budgets.next()?.fencing_ms;
    scene
        .parts
        .iter()
        .filter_map(|part| back_ms(plan, fencing, part))
        .max()
}

fn steps(scene: &Scene<'_>, explained: &Explanation, is_part: &impl Fn(&str) -> bool) -> Vec<Step> {
    let plan = &explained.plan;
    let shown = |kind: ActionKind| {
        !matches!(
            kind,
            ActionKind::Monitor | ActionKind::Pseudo | ActionKind::Notify | ActionKind::Cancel
        )
    };
    let mut out = Vec::new();
    for (ix, action) in plan.actions.iter().enumerate() {
        let mine = action.resource.as_ref().is_some_and(|r| is_part(&r.id))
            || action.kind == ActionKind::Fence;
        if !mine || !shown(action.kind) {
            continue;
        }
        let waits = explained.waits.iter().filter(|w| w.action.0 as usize == ix);
        let after = waits.filter_map(|w| {
            let input = &plan.actions[w.input.0 as usize];
            (shown(input.kind) && input.kind != ActionKind::Probe).then(|| After {
                action: name(input),
                why: why(&w.reason, scene.lines),
            })
        });
        out.push(Step {
            action: action.key.clone(),
            node: action.node.clone(),
            why: why(&action.reason, scene.lines),
            after: after.collect(),
        });
    }
    out
}

fn name(action: &Action) -> String {
    let node = action
        .node
        .as_deref()
        .map(|n| format!(" on {n}"))
        .unwrap_or_default();
    format!("{}{node}", action.key)
}
