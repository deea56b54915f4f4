//! Reads the score sheets of one unit.

use std::cmp::Reverse;

use super::{Component, NodeVerdict, Promotion, Standing, Verdict};
use crate::decision::Decision;
use crate::place::{Cause, Sheet, Sheets, Target, Term, Tie};
use crate::plan::{Code, Reason};
use crate::reasons::{Advice, Reasons, plain};
use crate::resolve::{NodeId, Role, UnitId};
use crate::score::{self, INF, Score};

/// Reads the score sheets of one unit.
pub(crate) struct Reader<'a> {
    decision: &'a Decision<'a>,
    reasons: &'a Reasons<'a>,
    unit: UnitId,
    target: &'a Target,
    sheets: &'a Sheets,
}

impl<'a> Reader<'a> {
    /// The decision must have been made with sheets.
    pub fn new(decision: &'a Decision<'a>, reasons: &'a Reasons<'a>, unit: UnitId) -> Self {
        Reader {
            decision,
            reasons,
            unit,
            target: decision.desired.unit(unit),
            sheets: &decision.desired.sheets[unit.index()],
        }
    }

    pub fn verdict(&self) -> Verdict {
        let catalog = &self.decision.situation.catalog;
        let mut nodes: Vec<NodeVerdict> = catalog.node_ids().map(|it| self.on(it)).collect();
        nodes.sort_by_key(|it| (it.standing as u8, Reverse(it.score)));
        let unit = catalog.unit(self.unit);
        let promotion = self.sheets.promotion.as_ref().zip(self.target.node);
        Verdict {
            resource: unit.name.to_string(),
            primitive: unit.spec.id.to_string(),
            nodes,
            promotion: promotion.map(|(sheet, node)| self.promotion(sheet, node)),
        }
    }

    /// Why the unit has its node, or none.
    pub fn summary(&self, nodes: &[NodeVerdict]) -> Advice {
        let Some(first) = nodes.first() else {
            return plain(Code::NoNodeAvailable, "the cluster has no nodes").into();
        };
        if first.standing == Standing::Chosen || nodes.iter().all(|it| it.reason == first.reason) {
            return Advice {
                reason: first.reason.clone(),
                fix: first.way_out.clone(),
            };
        }
        let mut groups: Vec<(Vec<&str>, &Reason)> = Vec::new();
        for verdict in nodes {
            match groups.iter_mut().find(|it| *it.1 == verdict.reason) {
                Some(group) => group.0.push(&verdict.node),
                None => groups.push((vec![&verdict.node], &verdict.reason)),
            }
        }
        let sentences = groups
            .into_iter()
            .map(|(names, reason)| reason.clone().after(&format!("{}: ", names.join(", "))));
        let mut reason = sentences
            .reduce(|all, next| all.joined("; ", next))
            .unwrap_or_default();
        reason.code = Code::NoEligibleNode;
        reason.text = format!("no node may run it ({})", reason.text);
        Advice {
            reason,
            fix: nodes.iter().find_map(|it| it.way_out.clone()),
        }
    }

    fn on(&self, node: NodeId) -> NodeVerdict {
        let sheet = &self.sheets.node;
        let total = sheet.total(node);
        let worst = worst_term(sheet, node).filter(|_| total < 0);
        let (standing, advice) = match worst.map(|it| it.cause).or(self.cause_of_none()) {
            _ if self.target.node == Some(node) => (Standing::Chosen, self.chosen(node, total)),
            Some(cause) => {
                let standing = match cause {
                    Cause::Unavailable => Standing::Unavailable,
                    _ => Standing::Forbidden,
                };
                (standing, self.with_first_cause(node, cause))
            }
            None => (Standing::Possible, self.passed_over(total).into()),
        };
        NodeVerdict {
            node: self.name(node).to_owned(),
            standing,
            score: Some(total),
            components: self.components(sheet, node),
            reason: advice.reason,
            way_out: advice.fix,
        }
    }

    /// Follows a chain of colocations with resources that have no node, and adds what keeps the last one off this node.
    fn with_first_cause(&self, node: NodeId, cause: Cause) -> Advice {
        let (catalog, desired) = (&self.decision.situation.catalog, &self.decision.desired);
        let mut seen = std::collections::BTreeSet::from([self.unit]);
        let chain = std::iter::successors(Some((self.unit, cause)), |&(_, cause)| {
            let Cause::Primary { scope, .. } = cause else {
                return None;
            };
            let units = &catalog.scope(scope).units;
            let unit = *units.first().filter(|it| {
                units.iter().all(|it| desired.unit(*it).node.is_none()) && seen.insert(**it)
            })?;
            Some((
                unit,
                worst_term(&desired.sheets[unit.index()].node, node)
                    .map(|it| it.cause)
                    .or(desired.unit(unit).cause)?,
            ))
        });
        let own = self.reasons.term(self.unit, Some(node), cause);
        let Some((unit, cause)) = chain.skip(1).last() else {
            return own;
        };
        let first = self.reasons.term(unit, Some(node), cause);
        Advice {
            reason: own.reason.joined(
                &format!(". The cause, for {}: ", catalog.unit(unit).name),
                first.reason,
            ),
            fix: first.fix,
        }
    }

    fn name(&self, node: NodeId) -> &str {
        &self.decision.situation.catalog.node(node).name
    }

    fn cause_of_none(&self) -> Option<Cause> {
        self.target.cause.filter(|_| self.target.node.is_none())
    }

    fn chosen(&self, node: NodeId, total: Score) -> Advice {
        if !self.decision.situation.observed.unit(self.unit).managed {
            return self.reasons.term(self.unit, Some(node), Cause::Unmanaged);
        }
        plain(
            Code::HighestScore,
            format!("no other node has a higher score ({})", score::text(total)),
        )
        .into()
    }

    /// Why a node that may run the unit did not get it.
    fn passed_over(&self, total: Score) -> Reason {
        let Some(chosen) = self.target.node else {
            return plain(Code::NotPlaced, "the resource is not placed on any node");
        };
        let (best, name) = (self.sheets.node.total(chosen), self.name(chosen));
        let (own, other) = (score::text(total), score::text(best));
        match self.sheets.node.tie {
            _ if total < best => plain(
                Code::LowerScore,
                format!("its score {own} is lower than {other} on {name}"),
            ),
            Some(tie) if total == best => {
                let (code, advantage) = match tie {
                    Tie::Current => (Code::TieCurrent, "already runs the resource"),
                    Tie::Capacity => (Code::TieCapacity, "has more free capacity"),
                    Tie::Load => (Code::TieLoad, "has fewer resources"),
                    Tie::Name => (Code::TieName, "comes first by name"),
                };
                plain(
                    code,
                    format!("{name} has the same score ({own}) and {advantage}"),
                )
            }
            _ => plain(Code::Stays, format!("the resource stays on {name}")),
        }
    }

    fn components(&self, sheet: &Sheet, node: NodeId) -> Vec<Component> {
        let mut total = 0;
        let terms = sheet.terms.iter().filter(|term| term.scores.on(node) != 0);
        let components = terms.filter_map(|term| {
            let (before, added) = (total, term.scores.on(node));
            total = score::add(total, added);
            // Where a member of a group is forbidden already, the place of the member before it adds nothing.
            if before <= -INF
                && matches!(
                    term.cause,
                    Cause::Primary {
                        colocation: None,
                        ..
                    }
                )
            {
                return None;
            }
            let sign = if added > 0 { "+" } else { "" };
            let reason = self.reasons.term(self.unit, Some(node), term.cause).reason;
            Some(Component {
                before: Some(before),
                after: total,
                reason: reason.after(&format!("{sign}{} ", score::text(added))),
            })
        });
        components.collect()
    }

    fn promotion(&self, sheet: &Sheet, node: NodeId) -> Promotion {
        let (total, is_promoted) = (sheet.total(node), self.target.role == Role::Promoted);
        let own = format!("its promotion score is {}", score::text(total));
        let reason = match worst_term(sheet, node).filter(|_| total <= -INF) {
            _ if is_promoted => plain(Code::Promoted, own),
            Some(term) if term.cause == Cause::Limit => plain(
                Code::PromotedLimit,
                "other instances are preferred, and promoted-max is reached",
            ),
            Some(term) => self.reasons.term(self.unit, Some(node), term.cause).reason,
            None if total < 0 => plain(
                Code::NegativePromotionScore,
                format!("{own}, and a negative score forbids promotion"),
            ),
            None => plain(
                Code::LowerPromotionScore,
                format!("{own}, and another instance is preferred"),
            ),
        };
        Promotion {
            score: total,
            is_promoted,
            components: self.components(sheet, node),
            reason,
        }
    }
}

/// The term that speaks most against a node. Among equals the state of the node comes first, and what follows from the
/// placement of other resources last.
fn worst_term(sheet: &Sheet, node: NodeId) -> Option<&Term> {
    let against = sheet.terms.iter().filter(|term| term.scores.on(node) < 0);
    against.min_by_key(|term| {
        let rank = match term.cause {
            Cause::Unavailable => 0,
            Cause::Primary { .. } | Cause::Dependent { .. } | Cause::NodeLimit => 2,
            _ => 1,
        };
        (term.scores.on(node), rank)
    })
}
