//! What `crm_simulate` does: show the status, decide, carry the plan out on paper, and show the status again.

use quorate_model::cib::Cib;
use quorate_model::xml::Element;

use super::details::{self, Section};
use super::inject::{Changed, Outcome, counted};
use super::outline::{Item, indented};
use super::view::View;
use super::{graph, numbers, status, status_xml, summary};
use crate::decision::{Decision, Situation};
use crate::plan::{Action, ActionKind, Plan};
use crate::play::{Fate, play, variable};
use crate::resolve::{NodeKind, resolve};
use crate::{Options, time};

/// The form of the answer.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Format {
    /// Text.
    #[default]
    Text,
    /// The elements inside `pacemaker-result`.
    Xml,
}

/// How much the graph for Graphviz shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DotDetail {
    /// What is planned, and what is blocked.
    Wanted,
    /// Also the starts that are not needed, because the resource is active.
    Everything,
}

/// What to simulate and to show.
#[derive(Debug, Clone, Default)]
pub struct Request {
    /// The options of the decision.
    pub options: Options,
    /// The form of the answer.
    pub format: Format,
    /// The time of the decision as the user wrote it.
    pub time_text: Option<String>,
    /// Show the status, and decide nothing.
    pub status_only: bool,
    /// Decide, and carry nothing out.
    pub plan_only: bool,
    /// Show the attributes of nodes.
    pub attributes: bool,
    /// Show fail counts and failed actions.
    pub failures: bool,
    /// Show scores.
    pub scores: bool,
    /// Render the transition graph.
    pub graph: bool,
    /// Show capacities and their use.
    pub utilization: bool,
    /// Render the graph for Graphviz.
    pub dot: Option<DotDetail>,
    /// Decide on this CIB instead, and report how it was changed.
    pub changed: Option<Changed>,
    /// The actions that fail when the plan is carried out.
    pub failing: Vec<Outcome>,
}

/// The result of a simulation.
#[derive(Debug, Clone, Default)]
pub struct Simulation {
    /// The answer.
    pub text: String,
    /// The transition graph, if requested.
    pub graph: String,
    /// The lines about scores and capacities, which `text` has too.
    pub numbers: Vec<String>,
    /// The graph for Graphviz, if requested.
    pub dot: String,
    /// The CIB after the plan was carried out.
    pub after: Option<Cib>,
}

/// The time of a decision in Unix seconds: the one requested, else the CIB's `execution-date`, else `clock`. `None` if the
/// requested one is not a time.
#[must_use]
pub fn decision_time(cib: &Cib, requested: Option<&str>, clock: i64) -> Option<i64> {
    requested.map_or(execution_date(cib).or(Some(clock)), time::parse)
}

fn execution_date(cib: &Cib) -> Option<i64> {
    let found = cib.attributes.iter().find(|it| it.0 == "execution-date");
    found?.1.parse().ok().filter(|it| *it > 0)
}

/// Simulates.
#[must_use]
pub fn simulate(cib: &Cib, request: &Request) -> Simulation {
    let options = &request.options;
    let mut page = Page {
        request,
        cib,
        text: String::new(),
    };
    let mut simulation = Simulation::default();
    let catalog = resolve(&cib.configuration, options.now);
    let situation = Situation::new(&catalog, cib, options);
    page.current(View::of(&situation));
    let changed = request.changed.as_ref();
    let changed = changed.map(|it| (it, resolve(&it.cib.configuration, options.now)));
    let (catalog, situation) = match &changed {
        Some((changed, catalog)) => {
            page.modifications(changed);
            (catalog, Situation::new(catalog, &changed.cib, options))
        }
        None => (&catalog, situation),
    };
    if !request.status_only {
        let decision = match request.scores {
            true => situation.decide_with_sheets(),
            false => situation.decide(),
        };
        simulation.numbers = page.decision(&decision);
        let needs_plan = request.graph || request.dot.is_some() || !request.plan_only;
        let plan = if needs_plan {
            decision.plan()
        } else {
            Plan::default()
        };
        if request.graph {
            simulation.graph = graph::xml(View::of(&decision.situation), &plan);
        }
        if let Some(detail) = request.dot {
            simulation.dot = graph::dot(&decision, &plan, detail);
        }
        if !request.plan_only {
            let after = page.transition(&decision, &plan);
            page.revised(View::of(&Situation::new(catalog, &after, options)));
            simulation.after = Some(after);
        }
    }
    Simulation {
        text: page.text,
        ..simulation
    }
}

/// The answer, part by part.
struct Page<'a> {
    request: &'a Request,
    cib: &'a Cib,
    text: String,
}

impl Page<'_> {
    fn is_xml(&self) -> bool {
        self.request.format == Format::Xml
    }

    /// With scores or capacities, the text has no headings and bullets.
    fn add(&mut self, item: &Item, depth: usize) {
        match self.request.scores || self.request.utilization {
            true => item.write_plain(&mut self.text),
            false => item.write(depth, &mut self.text),
        }
    }

    fn add_time(&mut self) {
        if let Some(text) = &self.request.time_text {
            self.text += &format!("Setting effective cluster time: {text}\n");
        } else if let Some(date) = execution_date(self.cib) {
            self.text += &format!(
                "Using the original execution date of: {}\n",
                time::text(date)
            );
        }
    }

    fn add_status(&mut self, view: View<'_>, title: &str, name: &str) {
        let (attributes, failures) = (self.request.attributes, self.request.failures);
        let sections = [
            (attributes, Section::Attributes),
            (failures, Section::FailCounts),
            (failures, Section::Failures),
        ];
        let sections = sections.into_iter().filter(|it| it.0).map(|it| it.1);
        if self.is_xml() {
            let sections = sections.map(|it| (it, details::xml(view, it)));
            let sections = sections
                .filter(|it| it.0 == Section::FailCounts || !it.1.children.is_empty())
                .map(|it| it.1);
            let parts = [status_xml::nodes(view), status_xml::resources(view)];
            self.text += &indented(&Element::new(name).containing(parts).containing(sections));
            return;
        }
        self.add(&Item::list(title, Vec::new()), 0);
        let parts = [status::nodes(view), status::resources(view)].into_iter();
        let sections = sections.map(|it| (it, details::text(view, it)));
        let sections = sections.filter(|it| it.0 != Section::Failures || !it.1.children.is_empty());
        let parts = parts
            .filter(|it| !it.children.is_empty())
            .chain(sections.map(|it| it.1));
        for (at, part) in parts.enumerate() {
            self.text += if at > 0 { "\n" } else { "" };
            self.add(&part, 1);
        }
    }

    fn current(&mut self, view: View<'_>) {
        if !self.is_xml() {
            self.add_time();
            self.text += &status::banners(view);
        }
        self.add_status(view, "Current cluster status", "cluster_status");
    }

    fn revised(&mut self, view: View<'_>) {
        if !self.is_xml() {
            self.add_time();
            self.text.push('\n');
        }
        self.add_status(view, "Revised Cluster Status", "revised_cluster_status");
    }

    fn add_list(&mut self, item: &Item, element: impl FnOnce() -> Element) {
        if self.is_xml() {
            self.text += &indented(&element());
        } else {
            self.text.push('\n');
            self.add(item, 0);
        }
    }

    fn modifications(&mut self, changed: &Changed) {
        let lines = changed.lines.iter().map(Item::line).collect();
        self.add_list(
            &Item::list("Performing Requested Modifications", lines),
            || changed.element.clone(),
        );
    }

    /// Adds the numbers and the summary, and returns the lines of the numbers.
    fn decision(&mut self, decision: &Decision<'_>) -> Vec<String> {
        let entries = numbers::entries(decision, self.request);
        let lines: Vec<String> = entries.iter().map(|it| it.0.clone()).collect();
        match (
            self.request.scores || self.request.utilization,
            self.is_xml(),
        ) {
            (true, true) => self.text += &numbers::xml(entries, self.request),
            (true, false) => self.text += &format!("\n{}\n", lines.join("\n")),
            (false, _) => {}
        }
        self.add_list(&summary::text(decision), || summary::xml(decision));
        lines
    }

    /// Carries the plan out and reports it. The transition ends with the first failure, as it would in a cluster.
    fn transition(&mut self, decision: &Decision<'_>, plan: &Plan) -> Cib {
        let now = self.request.options.now;
        let failing = |action: &Action| {
            self.request
                .failing
                .iter()
                .find(|it| it.is_of(action))
                .map(|it| it.rc)
        };
        let mut after = decision.situation.cib.clone();
        // The revised status shows a replica that was lost as failed, until it has been started again.
        let catalog = &decision.situation.catalog;
        let ends_replica = |action: &Action| {
            let node = variable(action, "on_node").and_then(|it| catalog.node_named(it));
            action.kind == ActionKind::Pseudo
                && node.is_some_and(|it| catalog.node(it).kind == NodeKind::Bundle)
        };
        let mut has_failed = false;
        let executed = play(plan, &mut after, now, &mut |action| match failing(action) {
            _ if has_failed => Fate::Hangs,
            Some(rc) => {
                has_failed = true;
                Fate::Fails(rc)
            }
            None if ends_replica(action) => Fate::Passes,
            None => Fate::Succeeds,
        });
        let (mut lines, mut elements) = (Vec::new(), Vec::new());
        for at in executed.into_iter().map(|it| it.0 as usize) {
            let action = &plan.actions[at];
            let (line, element) = graph::executed(action, at);
            lines.push(Item::line(line));
            elements.push(element);
            if let Some(rc) = failing(action) {
                lines.push(Item::note(format!(
                    "Pretending action {} failed with rc={rc}",
                    at + 1
                )));
                for (line, element) in counted(action, rc, now) {
                    lines.push(Item::line(line));
                    elements.push(element);
                }
            }
        }
        let item = Item::list("Executing Cluster Transition", lines);
        self.add_list(&item, || Element::new("transition").containing(elements));
        after
    }
}
