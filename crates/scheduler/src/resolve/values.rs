//! Attribute sets: which value a name has.

use std::borrow::Cow;
use std::collections::BTreeMap;

use quorate_model::cib::{AttributeSet, Configuration, Constraint, Rule, RulePart, SetKind};
use quorate_model::text::Text;

use super::{Clock, Condition, Subject};

/// Values by name.
pub type Attributes = BTreeMap<Text, Text>;

/// Values by name, some of which may depend on the node.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Values {
    /// What holds where no test of a node attribute succeeds.
    fixed: Attributes,
    /// All sets, strongest first. Empty unless one of them depends on the node.
    layers: Vec<(Condition, Attributes)>,
}

impl Values {
    /// The values on a node with these attributes.
    #[must_use]
    pub fn on(&self, node: &Attributes) -> Cow<'_, Attributes> {
        if self.layers.is_empty() {
            return Cow::Borrowed(&self.fixed);
        }
        let mut values = Attributes::new();
        for (_, layer) in self.layers.iter().filter(|it| it.0.holds(node)) {
            fill(&mut values, layer);
        }
        Cow::Owned(values)
    }

    /// The values that do not depend on the node.
    #[must_use]
    pub fn fixed(&self) -> &Attributes {
        &self.fixed
    }

    /// One of the values that do not depend on the node.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.fixed.get(name).map(Text::as_str)
    }

    /// One value on a node whose attributes `attribute` gives.
    pub(super) fn get_with<'v>(
        &self,
        name: &str,
        attribute: &dyn Fn(&str) -> Option<&'v str>,
    ) -> Option<&str> {
        let mut layers = self.layers.iter().filter(|it| it.0.holds_with(attribute));
        layers
            .find_map(|it| it.1.get(name))
            .map(Text::as_str)
            .or_else(|| self.get(name))
    }

    pub(super) fn into_fixed(self) -> Attributes {
        self.fixed
    }

    /// Adds a set that is weaker than all before it.
    pub(super) fn push(&mut self, condition: Condition, layer: Cow<'_, Attributes>) {
        let is_fixed = condition == Condition::Always(true);
        if condition == Condition::Always(false) || is_fixed && layer.is_empty() {
            return;
        }
        if is_fixed && self.fixed.is_empty() && self.layers.is_empty() {
            self.fixed = layer.into_owned();
            return;
        }
        if !is_fixed && self.layers.is_empty() {
            let stronger = self.fixed.clone();
            self.layers.push((Condition::Always(true), stronger));
        }
        if is_fixed {
            fill(&mut self.fixed, &layer);
        }
        if !self.layers.is_empty() {
            self.layers.push((condition, layer.into_owned()));
        }
    }

    /// These values, and `weaker` for the names that they lack.
    pub(super) fn over(mut self, weaker: &Values) -> Values {
        if weaker.layers.is_empty() {
            self.push(Condition::Always(true), Cow::Borrowed(&weaker.fixed));
        }
        for (condition, layer) in &weaker.layers {
            self.push(condition.clone(), Cow::Borrowed(layer));
        }
        self
    }
}

impl From<Attributes> for Values {
    fn from(fixed: Attributes) -> Self {
        let layers = Vec::new();
        Values { fixed, layers }
    }
}

/// Adds the names that `values` lacks.
pub(super) fn fill(values: &mut Attributes, weaker: &Attributes) {
    for (name, value) in weaker {
        if !values.contains_key(name) {
            values.insert(name.clone(), value.clone());
        }
    }
}

/// Reads the sets and rules of one configuration at one time.
pub(super) struct Reader<'c> {
    pub configuration: &'c Configuration,
    pub clock: Clock,
    /// A rule may read a fail count or the time of a failure.
    pub reads_failures: bool,
    rules: BTreeMap<&'c str, &'c Rule>,
}

impl<'c> Reader<'c> {
    pub fn new(configuration: &'c Configuration, now: i64) -> Self {
        let of_locations = configuration.constraints.iter().flat_map(|it| match it {
            Constraint::Location(location) => location.rules.as_slice(),
            _ => &[],
        });
        let of_sets = configuration.sets().filter_map(|set| set.rule.as_ref());
        let mut open: Vec<&Rule> = of_locations.chain(of_sets).collect();
        let mut rules = BTreeMap::new();
        let mut reads_failures = false;
        while let Some(rule) = open.pop() {
            let tested = rule.parts.iter().filter_map(|part| match part {
                RulePart::Expression { attribute, .. } => Some(attribute),
                _ => None,
            });
            reads_failures |= (tested.chain(&rule.score_attribute))
                .any(|name| name.contains('%') || super::failed_resource(name).is_some());
            if rule.id_ref.is_none() {
                rules.insert(rule.id.as_str(), rule);
            }
            open.extend(rule.parts.iter().filter_map(|part| match part {
                RulePart::Rule(inner) => Some(inner),
                _ => None,
            }));
        }
        Reader {
            configuration,
            clock: Clock::at(now),
            reads_failures,
            rules,
        }
    }

    /// The rule that is meant, if `rule` is a reference.
    pub fn meant<'r>(&'r self, rule: &'r Rule) -> &'r Rule {
        let meant = rule.id_ref.as_deref().and_then(|id| self.rules.get(id));
        meant.copied().unwrap_or(rule)
    }

    pub fn condition(&self, rule: Option<&Rule>, subject: &Subject<'_>) -> Condition {
        rule.map_or(Condition::Always(true), |rule| {
            Condition::of(rule, subject, &self.clock, &|id| {
                self.rules.get(id).copied()
            })
        })
    }

    /// The pairs of one set.
    pub fn pairs(&self, set: &AttributeSet) -> Attributes {
        let mut pairs = Attributes::new();
        for setting in self.configuration.settings(set) {
            let entry = pairs.entry(setting.name.into());
            entry.or_insert_with(|| setting.value.into());
        }
        pairs
    }

    /// What sets say that are given strongest first.
    pub fn values(&self, sets: Vec<&AttributeSet>, subject: &Subject<'_>) -> Values {
        let mut values = Values::default();
        for set in sets {
            let condition = self.condition(set.rule.as_ref(), subject);
            values.push(condition, Cow::Owned(self.pairs(set)));
        }
        values
    }

    /// What the sets of one kind say that are given as they are written.
    pub fn read<'s>(
        &'s self,
        sets: impl IntoIterator<Item = &'s AttributeSet>,
        kind: SetKind,
        subject: &Subject<'_>,
    ) -> Values {
        self.values(self.configuration.in_order(sets, kind), subject)
    }

    /// A copy of a rule in which references are replaced by what they mean.
    pub fn detached(&self, rule: &Rule, depth: usize) -> Rule {
        /// References nest no deeper, unless they form a circle. One that is left counts as false.
        const DEPTH_MAX: usize = 8;
        let mut copy = self.meant(rule).clone();
        for part in &mut copy.parts {
            if let RulePart::Rule(inner) = part
                && (inner.id_ref.is_none() || depth < DEPTH_MAX)
            {
                *inner = self.detached(inner, depth + usize::from(inner.id_ref.is_some()));
            }
        }
        copy
    }
}
