//! The least fixed point of "must be done" and "cannot be done".
//!
//! Facts are only ever added, each with the premise that gave it, so the derivation ends and can be read back. The rules within
//! a unit and within the tree of scopes are written here; those between scopes come from [`super::links`].

use std::collections::VecDeque;

use super::{Cause, Claim, Fact, FactId, Inputs, Phase, Relation};
use crate::diff::{Course, Migration};
use crate::resolve::{Part, ScopeId, UnitId};

const CLAIMS: usize = 7;

/// A statement that may become a fact.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Atom {
    pub scope: ScopeId,
    pub phase: Phase,
    pub claim: Claim,
}

impl Atom {
    pub fn new(scope: ScopeId, phase: Phase, claim: Claim) -> Self {
        Atom {
            scope,
            phase,
            claim,
        }
    }

    fn index(self) -> usize {
        (self.scope.index() * 4 + self.phase as usize) * CLAIMS + self.claim as usize
    }
}

/// Implications between atoms. Each concludes one atom once enough of its premises hold.
#[derive(Debug, Default)]
pub(super) struct Rules {
    conclusions: Vec<(Atom, Relation)>,
    /// By rule: how many premises must hold.
    thresholds: Vec<usize>,
    /// The index of an atom and a rule that has it as a premise. Sorted by [`Rules::seal`].
    premises: Vec<(usize, usize)>,
    /// What holds without a premise.
    pub axioms: Vec<(Atom, Cause)>,
}

impl Rules {
    pub fn add(&mut self, premise: Atom, conclusion: Atom, relation: Relation) {
        self.add_threshold([premise], 1, conclusion, relation);
    }

    pub fn add_threshold(
        &mut self,
        premises: impl IntoIterator<Item = Atom>,
        threshold: usize,
        conclusion: Atom,
        relation: Relation,
    ) {
        let rule = self.conclusions.len();
        (self.premises).extend(premises.into_iter().map(|it| (it.index(), rule)));
        self.conclusions.push((conclusion, relation));
        self.thresholds.push(threshold);
        if threshold == 0 {
            self.axioms.push((conclusion, Cause::Placement));
        }
    }

    pub fn seal(&mut self) {
        self.premises.sort_unstable();
    }

    fn resting_on(&self, atom: Atom) -> impl Iterator<Item = usize> {
        let from = self.premises.partition_point(|it| it.0 < atom.index());
        let rest = self.premises[from..].iter();
        rest.take_while(move |it| it.0 == atom.index())
            .map(|it| it.1)
    }
}

/// The facts derived so far.
pub(super) struct Facts<'a> {
    inputs: Inputs<'a>,
    list: Vec<Fact>,
    /// By atom: one more than its position in `list`, or 0.
    positions: Vec<u32>,
    /// By atom of a clone or bundle: of how many instances it holds.
    tallies: Vec<u32>,
    /// Phases that are due. They count as passed only when nothing more is found to block them, so that a start that can never
    /// run does not restart other resources in every transition.
    undecided: VecDeque<(UnitId, Phase, FactId)>,
}

impl<'a> Facts<'a> {
    pub fn derive(inputs: Inputs<'a>, rules: &Rules, concessions: &[Atom]) -> Self {
        let atoms = inputs.catalog.scopes.len() * 4 * CLAIMS;
        let mut facts = Facts {
            inputs,
            list: Vec::new(),
            positions: vec![0; atoms],
            tallies: vec![0; atoms],
            undecided: VecDeque::new(),
        };
        facts.seed();
        let conceded = concessions.iter().map(|it| (*it, Cause::Cycle));
        for (atom, cause) in rules.axioms.iter().copied().chain(conceded) {
            facts.add(atom, cause);
        }
        let mut missing = rules.thresholds.clone();
        let units = inputs.catalog.unit_ids();
        let mut sparing = units.filter_map(|unit| match inputs.steps.course(unit) {
            course if course.keeps_running => Some((unit, Phase::Stop, Cause::MultiplyActive)),
            course if course.start_pending => Some((unit, Phase::Start, Cause::Unfinished)),
            _ => None,
        });
        // The list is its own worklist.
        let mut next = 0;
        loop {
            while let Some(fact) = facts.list.get(next).copied() {
                let id = FactId(next as u32);
                let atom = Atom::new(fact.scope, fact.phase, fact.claim);
                next += 1;
                facts.follow_tree(atom, id);
                for rule in rules.resting_on(atom) {
                    missing[rule] = missing[rule].saturating_sub(1);
                    if missing[rule] == 0 {
                        let (conclusion, relation) = rules.conclusions[rule];
                        facts.add(conclusion, Cause::Follows(id, relation));
                    }
                }
            }
            if facts.undecided.is_empty() {
                // These spare the running resource, so they apply only if nothing else has called for a restart by now.
                let Some((unit, phase, cause)) =
                    sparing.find(|it| !facts.holds(it.0, it.1, Claim::Due))
                else {
                    return facts;
                };
                facts.add(facts.atom(unit, phase, Claim::Due), cause);
            }
            while let Some((unit, phase, premise)) = facts.undecided.pop_front() {
                if facts.runs(unit, phase) && facts.migration(unit).is_none() {
                    let atom = facts.atom(unit, phase, Claim::Passes);
                    facts.add(atom, Cause::Follows(premise, Relation::Lifecycle));
                }
            }
        }
    }

    pub fn find(&self, atom: Atom) -> Option<FactId> {
        self.positions[atom.index()].checked_sub(1).map(FactId)
    }

    /// The cause of a fact about a unit, if it holds.
    pub fn cause(&self, unit: UnitId, phase: Phase, claim: Claim) -> Option<Cause> {
        let id = self.find(self.atom(unit, phase, claim))?;
        Some(self.list[id.0 as usize].cause)
    }

    pub fn holds(&self, unit: UnitId, phase: Phase, claim: Claim) -> bool {
        self.find(self.atom(unit, phase, claim)).is_some()
    }

    /// Whether a phase is due and not blocked.
    pub fn runs(&self, unit: UnitId, phase: Phase) -> bool {
        self.holds(unit, phase, Claim::Due) && !self.holds(unit, phase, Claim::Blocked)
    }

    /// The live migration that takes the place of a unit's stop and start.
    pub fn migration(&self, unit: UnitId) -> Option<Migration> {
        let migration = self.inputs.steps.course(unit).migration;
        migration.filter(|_| !self.holds(unit, Phase::Start, Claim::Cold))
    }

    /// The premise at the end of a chain.
    pub fn origin(&self, mut cause: Cause) -> Cause {
        while let Cause::Follows(id, _) = cause {
            cause = self.list[id.0 as usize].cause;
        }
        cause
    }

    pub fn into_list(self) -> Vec<Fact> {
        self.list
    }

    fn atom(&self, unit: UnitId, phase: Phase, claim: Claim) -> Atom {
        Atom::new(self.inputs.catalog.unit(unit).scope, phase, claim)
    }

    fn add(&mut self, atom: Atom, cause: Cause) {
        let Atom {
            scope,
            phase,
            claim,
        } = atom;
        if self.positions[atom.index()] != 0 {
            return;
        }
        if let Some(unit) = self.inputs.catalog.scope(scope).unit() {
            let course = self.inputs.steps.course(unit);
            let applies = match claim {
                Claim::Due => course.managed && course.has(phase),
                Claim::Blocked => course.has(phase),
                Claim::Cold => course.migration.is_some(),
                _ => true,
            };
            if !applies {
                return;
            }
        }
        self.list.push(Fact {
            scope,
            phase,
            claim,
            cause,
        });
        self.positions[atom.index()] = self.list.len() as u32;
    }

    /// What each unit's own course says.
    fn seed(&mut self) {
        let Inputs { catalog, steps, .. } = self.inputs;
        for (unit, course) in catalog.unit_ids().zip(&steps.courses) {
            for phase in Phase::ALL {
                let claims = [
                    (Claim::Due, course.due[phase as usize]),
                    (Claim::Blocked, course.blocked[phase as usize]),
                ];
                let is_promotable = || catalog.is_promotable(unit);
                let applies = matches!(phase, Phase::Start | Phase::Stop) || is_promotable();
                let outlook = applies.then(|| outlook(course, phase));
                let claims = claims.into_iter().filter_map(|it| Some((it.0, it.1?)));
                for (claim, cause) in claims.chain(outlook.flatten()) {
                    self.add(self.atom(unit, phase, claim), cause);
                }
            }
        }
        for root in catalog.roots.iter().copied() {
            if catalog.scope(root).copies().is_some() && catalog.scope(root).children.is_empty() {
                for claim in [Claim::Unmet, Claim::Unconfirmed, Claim::Interrupted] {
                    self.add(Atom::new(root, Phase::Start, claim), Cause::Placement);
                    self.add(Atom::new(root, Phase::Promote, claim), Cause::Placement);
                }
            }
        }
    }

    /// Demands pass down to the parts of a scope, and outcomes pass up to the scope around.
    fn follow_tree(&mut self, atom: Atom, id: FactId) {
        let catalog = self.inputs.catalog;
        let scope = catalog.scope(atom.scope);
        if let Some(unit) = scope.unit() {
            self.follow_unit(unit, atom, id);
        }
        let part = |scope| catalog.unit(catalog.scope(scope).unit()?).part;
        // What has not been running inside a container holds back the bundle's dependents, but interrupts none.
        let is_idle_inside = matches!(part(atom.scope), Some(Part::Connection | Part::Primitive))
            && atom.phase == Phase::Start
            && matches!(atom.claim, Claim::Unmet | Claim::Interrupted)
            && (scope.unit()).is_some_and(|it| !self.inputs.steps.course(it).has(Phase::Stop));
        if matches!(atom.claim, Claim::Due | Claim::Blocked | Claim::Cold) {
            let cause = self.list[id.0 as usize].cause;
            // The address of a replica needs only its node.
            let children = scope.children.iter().copied();
            for child in children.filter(|it| part(*it) != Some(Part::Address)) {
                self.add(
                    Atom {
                        scope: child,
                        ..atom
                    },
                    cause,
                );
            }
        } else if let Some(parent) = scope.parent.filter(|_| !is_idle_inside) {
            let whole = Atom {
                scope: parent,
                ..atom
            };
            self.tallies[whole.index()] += 1;
            // One instance is enough for a clone to be active, but a group needs all members.
            let needs_all = catalog.scope(parent).copies().is_some()
                && atom.phase.rises()
                && atom.claim != Claim::Passes;
            let is_all =
                self.tallies[whole.index()] as usize == catalog.scope(parent).children.len();
            if is_all || !needs_all {
                self.add(whole, Cause::Follows(id, Relation::Within(parent)));
            }
        }
    }

    fn follow_unit(&mut self, unit: UnitId, atom: Atom, id: FactId) {
        use Claim::{Blocked, Cold, Due, Interrupted, Passes, Unconfirmed, Unmet};
        use Phase::{Demote, Promote, Start, Stop};
        let Atom { phase, claim, .. } = atom;
        let course = self.inputs.steps.course(unit);

        let is_stopping = self.holds(unit, Stop, Due);
        // A demand keeps its cause as it spreads over the phases of one unit.
        let cause = self.list[id.0 as usize].cause;
        let consequences: &[(Phase, Claim)] = match (phase, claim) {
            (Start, Due) if cause == Cause::Unfinished => &[],
            (Start, Due) => &[(Stop, Due)],
            (Stop, Due) => &[(Demote, Due), (Start, Due), (Promote, Due)],
            (Promote, Due) => &[(Demote, Due)],
            (Demote, Blocked) if course.managed => &[(Demote, Unmet), (Stop, Blocked)],
            (Stop, Blocked) if course.managed => &[(Stop, Unmet)],
            (Start, Unmet) if self.inputs.catalog.is_promotable(unit) => &[
                (Start, Unconfirmed),
                (Start, Interrupted),
                (Promote, Blocked),
                (Promote, Unmet),
            ],
            (_, Unmet) if phase.rises() => &[(phase, Unconfirmed), (phase, Interrupted)],
            (_, Unmet) => &[(phase, Unconfirmed)],
            (_, Passes) => &[(phase, Interrupted)],
            _ => &[],
        };
        for (phase, claim) in consequences.iter().copied() {
            self.add(self.atom(unit, phase, claim), cause);
        }
        match claim {
            Due => self.undecided.push_back((unit, phase, id)),
            Cold if is_stopping => self.undecided.extend([(unit, Stop, id), (unit, Start, id)]),
            _ => {}
        }
        if matches!(claim, Due | Blocked) && self.holds(unit, phase, Due) {
            self.follow_obstacle(unit, phase);
        }
    }

    /// What follows if a phase that is due cannot run.
    fn follow_obstacle(&mut self, unit: UnitId, phase: Phase) {
        let Some(obstacle) = self.find(self.atom(unit, phase, Claim::Blocked)) else {
            return;
        };
        let cause = self.list[obstacle.0 as usize].cause;
        let follows = Cause::Follows(obstacle, Relation::Lifecycle);
        let entry = self.inputs.catalog.unit(unit);
        self.add(self.atom(unit, Phase::Start, Claim::Cold), cause);
        match phase {
            Phase::Start | Phase::Promote => self.add(self.atom(unit, phase, Claim::Unmet), cause),
            Phase::Stop => self.add(self.atom(unit, Phase::Start, Claim::Blocked), follows),
            // The role stays taken, so no other instance may have it.
            Phase::Demote if matches!(entry.part, None | Some(Part::Primitive)) => {
                let promotion = Atom::new(entry.root, Phase::Promote, Claim::Blocked);
                self.add(
                    promotion,
                    Cause::Follows(obstacle, Relation::Within(entry.root)),
                );
            }
            Phase::Demote => {}
        }
    }
}

/// What is known from the beginning about the state that a phase leads to.
fn outlook(course: &Course, phase: Phase) -> Option<(Claim, Cause)> {
    match (phase.rises(), course.has(phase)) {
        (true, false) if course.managed => Some((Claim::Unmet, Cause::Placement)),
        (true, false) => Some((Claim::Unmet, Cause::Unmanaged)),
        (_, true) if course.stuck && course.failed => Some((Claim::Unmet, Cause::Unmanaged)),
        (false, true) if course.stuck => Some((Claim::Unmet, Cause::Unmanaged)),
        (false, true) if !course.managed => Some((Claim::Unconfirmed, Cause::Unmanaged)),
        (true, true) if !course.managed && course.doubtful => {
            Some((Claim::Unconfirmed, Cause::Unmanaged))
        }
        _ => None,
    }
}
