//! Rules. Dates, agents and operations are known when a rule is read; only the tests of node attributes remain.

use std::cell::Cell;
use std::cmp::Ordering;

use quorate_model::cib::{Extra, Rule, RulePart};
use quorate_model::text::Text;

use super::{Agent, Attributes, Values};
use crate::time;

/// What is left of a rule once everything but the node is known.
#[derive(Debug, Clone, PartialEq)]
pub enum Condition {
    /// The same on every node.
    Always(bool),
    /// Every part holds.
    All(Vec<Condition>),
    /// At least one part holds.
    Any(Vec<Condition>),
    /// A test of a node attribute.
    Test(Test),
}

/// An `expression` element.
#[derive(Debug, Clone, PartialEq)]
pub struct Test {
    /// The node attribute.
    pub attribute: Text,
    operation: Text,
    /// The value to compare with is that of the name `value` in these; otherwise it is `value` itself.
    source: Option<Box<Values>>,
    value: Option<Text>,
    value_type: Option<Text>,
}

/// What a rule is evaluated for, apart from the node.
#[derive(Debug, Clone, Copy, Default)]
pub struct Subject<'a> {
    /// For `rsc_expression`.
    pub agent: Option<&'a Agent>,
    /// For `op_expression`: the name and the interval in milliseconds.
    pub operation: Option<(&'a str, u64)>,
    /// For `value-source="param"`.
    pub parameters: Option<&'a Values>,
    /// For `value-source="meta"`.
    pub meta: Option<&'a Attributes>,
    /// For `%0` to `%9`: what `rsc-pattern` matched.
    pub captures: &'a [String],
}

impl Subject<'_> {
    /// An attribute name with `%0` to `%9` replaced.
    pub(super) fn expand(&self, name: &str) -> Text {
        let mut expanded = String::new();
        let mut rest = name.chars().peekable();
        while let Some(c) = rest.next() {
            let digit = rest.peek().and_then(|next| next.to_digit(10));
            match digit.filter(|_| c == '%' && !self.captures.is_empty()) {
                Some(digit) => {
                    expanded += self.captures.get(digit as usize).map_or("", String::as_str);
                    rest.next();
                }
                None => expanded.push(c),
            }
        }
        expanded.into()
    }
}

/// The time of a decision. It records when the dates that it was compared with will give another answer.
#[derive(Debug, Default)]
pub struct Clock {
    now: i64,
    boundary: Cell<Option<i64>>,
    tick: Cell<Option<i64>>,
}

impl Clock {
    /// A clock that stands at `now`, in Unix seconds.
    #[must_use]
    pub fn at(now: i64) -> Self {
        Clock {
            now,
            ..Clock::default()
        }
    }

    /// The next begin or end of a date range.
    #[must_use]
    pub fn next_boundary(&self) -> Option<i64> {
        self.boundary.get()
    }

    /// The next time at which any date expression may change.
    #[must_use]
    pub fn next_change(&self) -> Option<i64> {
        self.boundary.get().into_iter().chain(self.tick.get()).min()
    }

    /// Records the dates of a rule that is evaluated later.
    pub(super) fn watch(&self, rule: &Rule) {
        for part in &rule.parts {
            match part {
                RulePart::Rule(inner) => self.watch(inner),
                _ => drop(self.holds(part)),
            }
        }
    }

    /// Whether a moment has come.
    fn has_reached(&self, moment: i64) -> bool {
        if moment > self.now {
            lower_to(&self.boundary, moment);
        }
        moment <= self.now
    }

    fn fits(&self, spec: &Extra) -> bool {
        let by_second = spec.iter().any(|(name, _)| name == "seconds");
        let step = if by_second { 1 } else { 60 };
        let next = self.now.saturating_add(step - self.now.rem_euclid(step));
        lower_to(&self.tick, next);
        time::fits(self.now, spec)
    }

    fn holds(&self, part: &RulePart) -> Option<bool> {
        let RulePart::Date {
            operation,
            start,
            end,
            duration,
            spec,
            ..
        } = part
        else {
            return None;
        };
        // A date that cannot be read makes the expression false.
        let read = |text: &Option<String>| match text {
            Some(text) => time::parse(text).map(Some),
            None => Some(None),
        };
        let is_past = |moment: i64| self.has_reached(moment.saturating_add(1));
        Some(match operation.as_deref().unwrap_or("in_range") {
            "gt" => is_past(read(start)??),
            "lt" => !self.has_reached(read(end)??),
            "date_spec" => self.fits(spec.as_ref()?),
            "in_range" => {
                let start = read(start)?;
                let end = read(end)?.or_else(|| time::add_duration(start?, duration.as_ref()?));
                start.or(end)?;
                start.is_none_or(|it| self.has_reached(it)) && !end.is_some_and(is_past)
            }
            _ => false,
        })
    }
}

fn lower_to(cell: &Cell<Option<i64>>, moment: i64) {
    cell.set(Some(cell.get().map_or(moment, |it| it.min(moment))));
}

impl Condition {
    /// Reads a rule. `find` gives the rule that an `id-ref` means.
    pub fn of<'r>(
        rule: &'r Rule,
        subject: &Subject<'_>,
        clock: &Clock,
        find: &dyn Fn(&str) -> Option<&'r Rule>,
    ) -> Self {
        Self::nested(rule, subject, clock, find, &mut Vec::new())
    }

    /// `followed` holds the references that lead here, so that a rule which refers to itself is false.
    fn nested<'r>(
        rule: &'r Rule,
        subject: &Subject<'_>,
        clock: &Clock,
        find: &dyn Fn(&str) -> Option<&'r Rule>,
        followed: &mut Vec<&'r str>,
    ) -> Self {
        if let Some(id) = rule.id_ref.as_deref() {
            let Some(meant) = find(id).filter(|_| !followed.contains(&id)) else {
                return Self::Always(false);
            };
            followed.push(id);
            let condition = Self::nested(meant, subject, clock, find, followed);
            followed.pop();
            return condition;
        }
        let is_any = (rule.boolean.as_deref()).is_some_and(|it| it.eq_ignore_ascii_case("or"));
        let mut parts = Vec::new();
        for part in &rule.parts {
            let part = match part {
                RulePart::Rule(inner) => Self::nested(inner, subject, clock, find, followed),
                _ => Self::leaf(part, subject, clock),
            };
            match part {
                Self::Always(value) if value == is_any => return part,
                Self::Always(_) => {}
                _ => parts.push(part),
            }
        }
        match (parts.is_empty(), is_any) {
            (true, _) => Self::Always(!is_any || rule.parts.is_empty()),
            (false, true) => Self::Any(parts),
            (false, false) => Self::All(parts),
        }
    }

    fn leaf(part: &RulePart, subject: &Subject<'_>, clock: &Clock) -> Self {
        match part {
            RulePart::Expression {
                attribute,
                operation,
                value,
                value_type,
                value_source,
                ..
            } => Self::Test(Test {
                attribute: subject.expand(attribute),
                operation: operation.to_ascii_lowercase().into(),
                source: match value_source.as_deref() {
                    Some("param") => {
                        Some(Box::new(subject.parameters.cloned().unwrap_or_default()))
                    }
                    Some("meta") => {
                        Some(Box::new(subject.meta.cloned().unwrap_or_default().into()))
                    }
                    _ => None,
                },
                value: value.as_ref().map(Text::from),
                value_type: value_type.as_ref().map(Text::from),
            }),
            RulePart::ResourceType {
                class,
                provider,
                agent,
                ..
            } => Self::Always(subject.agent.is_some_and(|it| {
                let fits = |wanted: &Option<String>, actual: Option<&str>| {
                    wanted.is_none() || wanted.as_deref() == actual
                };
                fits(class, Some(&it.class))
                    && fits(provider, it.provider.as_deref())
                    && fits(agent, Some(&it.name))
            })),
            RulePart::Operation { name, interval, .. } => {
                Self::Always(subject.operation.is_some_and(|(actual, interval_ms)| {
                    let interval = interval.as_deref();
                    name == actual && interval.is_none_or(|it| super::ms(it) == Some(interval_ms))
                }))
            }
            _ => Self::Always(clock.holds(part).unwrap_or(false)),
        }
    }

    /// Whether it holds on a node with these attributes.
    #[must_use]
    pub fn holds(&self, node: &Attributes) -> bool {
        self.holds_with(&|name| node.get(name).map(Text::as_str))
    }

    /// Whether it holds where `attribute` gives the values.
    pub fn holds_with<'v>(&self, attribute: &dyn Fn(&str) -> Option<&'v str>) -> bool {
        match self {
            Self::Always(value) => *value,
            Self::All(parts) => parts.iter().all(|it| it.holds_with(attribute)),
            Self::Any(parts) => parts.iter().any(|it| it.holds_with(attribute)),
            Self::Test(test) => {
                let value = test.value.as_deref();
                let value = match &test.source {
                    Some(source) => value.and_then(|name| source.get_with(name, attribute)),
                    None => value,
                };
                test.holds(attribute(&test.attribute), value)
            }
        }
    }
}

impl Test {
    fn holds(&self, actual: Option<&str>, value: Option<&str>) -> bool {
        let compared = || Some(self.compare(actual?, value?));
        let is_equal = || compared().map_or(actual == value, Ordering::is_eq);
        match self.operation.as_str() {
            "defined" => actual.is_some(),
            "not_defined" => actual.is_none(),
            "eq" => is_equal(),
            "ne" => !is_equal(),
            "lt" => compared().is_some_and(Ordering::is_lt),
            "lte" => compared().is_some_and(Ordering::is_le),
            "gt" => compared().is_some_and(Ordering::is_gt),
            "gte" => compared().is_some_and(Ordering::is_ge),
            _ => false,
        }
    }

    /// Values that are not of the type are compared as strings.
    fn compare(&self, left: &str, right: &str) -> Ordering {
        let implied = match self.operation.as_str() {
            "eq" | "ne" => "string",
            _ if left.contains('.') || right.contains('.') => "number",
            _ => "integer",
        };
        let typed = || match self.value_type.as_deref().unwrap_or(implied) {
            "integer" => Some(leading::<i64>(left)?.cmp(&leading(right)?)),
            "number" => {
                let number = |text| leading::<f64>(text).filter(|it| it.is_finite());
                number(left)?.partial_cmp(&number(right)?)
            }
            "version" => Some(version(left).cmp(&version(right))),
            _ => None,
        };
        typed().unwrap_or_else(|| {
            let letters = |text: &str| text.to_ascii_lowercase();
            letters(left).cmp(&letters(right))
        })
    }
}

/// The number that a text begins with. One that is too large is none.
pub(super) fn leading<T: std::str::FromStr>(text: &str) -> Option<T> {
    let text = text.trim();
    let bytes = text.as_bytes();
    let ends_digits = |end: &usize| {
        bytes[end - 1].is_ascii_digit() && !bytes.get(*end).is_some_and(u8::is_ascii_digit)
    };
    let mut ends = (1..=text.len().min(512)).rev().filter(ends_digits);
    ends.find_map(|end| text[..end].parse().ok())
}

fn version(text: &str) -> Vec<u64> {
    let mut parts: Vec<u64> = text.split('.').map_while(leading).collect();
    while parts.last() == Some(&0) {
        parts.pop();
    }
    parts
}
