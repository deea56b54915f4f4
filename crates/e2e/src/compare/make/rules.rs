//! Random rules: over attributes of nodes, and over dates around the time of the decisions.

use super::{Element, Maker};

/// Some hold at that time, some do not.
const DATES: [&[(&str, &str)]; 6] = [
    &[("operation", "gt"), ("start", "2023-11-01")],
    &[("operation", "lt"), ("end", "2023-11-14 22:00:00Z")],
    &[
        ("operation", "in_range"),
        ("start", "2023-11-14"),
        ("end", "2023-11-15"),
    ],
    &[("operation", "in_range"), ("end", "2023-12-24 12:00:00Z")],
    &[("operation", "gt"), ("start", "2023-11-14 22:20:00Z")],
    &[("operation", "in_range"), ("start", "2023-11-10")],
];

/// Parts of a date; the decisions are taken on a Tuesday at 22:13.
const SPECS: [(&str, &str); 6] = [
    ("hours", "9-16"),
    ("hours", "20-23"),
    ("weekdays", "1-5"),
    ("weekdays", "6-7"),
    ("monthdays", "14"),
    ("years", "2024-"),
];

impl Maker<'_> {
    pub(super) fn rule(&mut self, id: &str, on_nodes: bool) -> Element {
        let mut parts = Vec::new();
        for n in 0..1 + self.dice.below(2) {
            let part = format!("{id}-{n}");
            parts.push(match self.dice.below(10) {
                0..=6 if on_nodes => self.expression(&part),
                7 => self.spec(&part),
                _ => self.date(&part),
            });
        }
        let mut out = Element::new("rule").with("id", id);
        if parts.len() > 1 && self.dice.chance(50) {
            out.set("boolean-op", "or");
        }
        out.containing(parts)
    }

    fn expression(&mut self, id: &str) -> Element {
        let attribute = *self.dice.pick(&["a", "a", "a", "#uname", "v"]);
        let operation = *self.dice.pick(&[
            "eq",
            "eq",
            "ne",
            "lt",
            "lte",
            "gt",
            "gte",
            "defined",
            "not_defined",
        ]);
        let mut out = Element::new("expression")
            .with("id", id)
            .with("attribute", attribute)
            .with("operation", operation);
        if !operation.ends_with("defined") {
            let value = match attribute {
                "#uname" => "n1",
                "v" => "1.10",
                _ => *self.dice.pick(&["1", "2"]),
            };
            out.set("value", value);
            if attribute != "#uname" && self.dice.chance(50) {
                out.set("type", *self.dice.pick(&["string", "number", "version"]));
            }
        }
        out
    }

    fn date(&mut self, id: &str) -> Element {
        let mut out = Element::new("date_expression").with("id", id);
        for (name, value) in *self.dice.pick(&DATES) {
            out.set(name, value);
        }
        let ends = out.attribute("operation") == Some("in_range") && out.attribute("end").is_none();
        if ends {
            let (unit, amount) = *self.dice.pick(&[("weeks", "1"), ("hours", "1")]);
            let duration = Element::new("duration").with("id", format!("{id}-d"));
            return out.containing([duration.with(unit, amount)]);
        }
        out
    }

    fn spec(&mut self, id: &str) -> Element {
        let (name, value) = *self.dice.pick(&SPECS);
        let spec = Element::new("date_spec").with("id", format!("{id}-s"));
        Element::new("date_expression")
            .with("id", id)
            .with("operation", "date_spec")
            .containing([spec.with(name, value)])
    }
}
