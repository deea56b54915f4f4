//! Random constraints between the resources that there are.

use super::{Element, Maker, SCORES, Top};

impl Maker<'_> {
    pub(super) fn constraints(&mut self) -> Vec<Element> {
        let mut out = Vec::new();
        if self.tops.is_empty() {
            return out;
        }
        // Where nothing may run unless it is told to, something is told to.
        for top in self.tops.clone() {
            if self.opt_in {
                let id = self.id("in");
                let node = self.node();
                let score = *self.dice.pick(&["0", "100"]);
                out.push(
                    Element::new("rsc_location")
                        .with("id", id)
                        .with("rsc", &top.id)
                        .with("node", node)
                        .with("score", score),
                );
            }
        }
        for _ in 0..self.dice.below(5) {
            let made = match self.dice.below(12) {
                0..=3 => self.location(),
                4..=6 => self.colocation(),
                7..=9 => self.order(),
                10 => self.sets(),
                _ => self.ticket(),
            };
            out.extend(made);
        }
        out
    }

    fn who(&mut self) -> Top {
        let top = self.dice.pick(&self.tops).clone();
        if !self.groups.is_empty() && self.dice.chance(15) {
            // All that a tag or a template stands for.
            let id = self.dice.pick(&self.groups).clone();
            return Top {
                members: vec![id.clone()],
                id,
                promotable: false,
                clone: false,
            };
        }
        // A member by itself, now and then.
        if self.dice.chance(15) && !top.clone {
            let member = self.dice.pick(&top.members).clone();
            return Top { id: member, ..top };
        }
        top
    }

    fn node(&mut self) -> String {
        if !self.remote.is_empty() && self.dice.chance(25) {
            return self.dice.pick(&self.remote).clone();
        }
        self.dice.pick(&self.nodes).clone()
    }

    fn location(&mut self) -> Option<Element> {
        let who = self.who();
        let id = self.id("loc");
        let score = *self.dice.pick(&SCORES);
        let mut out = Element::new("rsc_location")
            .with("id", &id)
            .with("rsc", &who.id);
        if self.dice.chance(25) {
            let mut rule = self.rule(&format!("{id}-r"), true);
            match self.dice.chance(15) {
                true => rule.set("score-attribute", "a"),
                false => rule.set("score", score),
            }
            if who.promotable && self.dice.chance(50) {
                rule.set("role", "Master");
            }
            return Some(out.containing([rule]));
        }
        out.set("node", self.node());
        out.set("score", score);
        if who.promotable && self.dice.chance(50) {
            out.set("role", *self.dice.pick(&["Master", "Slave"]));
        }
        if self.dice.chance(10) {
            out.set(
                "resource-discovery",
                *self.dice.pick(&["never", "exclusive"]),
            );
        }
        Some(out)
    }

    fn two(&mut self) -> Option<(Top, Top)> {
        let (a, b) = (self.who(), self.who());
        let apart = a.id != b.id && !a.members.contains(&b.id) && !b.members.contains(&a.id);
        apart.then_some((a, b))
    }

    fn colocation(&mut self) -> Option<Element> {
        let (a, b) = self.two()?;
        let id = self.id("col");
        let mut out = Element::new("rsc_colocation")
            .with("id", id)
            .with("rsc", &a.id)
            .with("with-rsc", &b.id)
            .with("score", *self.dice.pick(&SCORES));
        if a.promotable && self.dice.chance(50) {
            out.set("rsc-role", *self.dice.pick(&["Master", "Slave"]));
        }
        if b.promotable && self.dice.chance(60) {
            out.set(
                "with-rsc-role",
                *self.dice.pick(&["Master", "Master", "Slave"]),
            );
        }
        if self.dice.chance(8) {
            out.set("node-attribute", "a");
        }
        if self.dice.chance(8) {
            out.set("influence", "false");
        }
        Some(out)
    }

    fn order(&mut self) -> Option<Element> {
        let (a, b) = self.two()?;
        let id = self.id("ord");
        let mut out = Element::new("rsc_order")
            .with("id", id)
            .with("first", &a.id)
            .with("then", &b.id);
        if self.dice.chance(60) {
            out.set(
                "kind",
                *self.dice.pick(&["Mandatory", "Optional", "Serialize"]),
            );
        }
        if self.dice.chance(25) && out.attribute("kind") != Some("Serialize") {
            out.set("symmetrical", "false");
        }
        let actions = |top: &Top| -> &'static [&'static str] {
            if top.promotable {
                &["start", "stop", "promote", "promote", "demote"]
            } else {
                &["start", "start", "stop"]
            }
        };
        if self.dice.chance(if a.promotable { 70 } else { 15 }) {
            out.set("first-action", *self.dice.pick(actions(&a)));
        }
        if self.dice.chance(if b.promotable { 40 } else { 15 }) {
            out.set("then-action", *self.dice.pick(actions(&b)));
        }
        if a.clone && self.dice.chance(15) {
            out.set("require-all", "false");
        }
        Some(out)
    }

    fn sets(&mut self) -> Option<Element> {
        let mut ids: Vec<Top> = self.tops.clone();
        if ids.len() < 2 {
            return None;
        }
        if self.dice.chance(50) {
            ids.reverse();
        }
        let id = self.id("sets");
        let cut = 1 + self.dice.below(ids.len());
        let colocation = self.dice.chance(50);
        let mut sets = Vec::new();
        for (n, part) in [&ids[..cut], &ids[cut..]].into_iter().enumerate() {
            if part.is_empty() {
                continue;
            }
            let mut set = Element::new("resource_set").with("id", format!("{id}-{n}"));
            if self.dice.chance(40) {
                set.set("sequential", "false");
            }
            if !colocation && self.dice.chance(20) {
                set.set("require-all", "false");
                set.set("sequential", "false");
            }
            sets.push(
                set.containing(
                    part.iter()
                        .map(|t| Element::new("resource_ref").with("id", &t.id)),
                ),
            );
        }
        let mut out = if colocation {
            Element::new("rsc_colocation")
                .with("id", id)
                .with("score", *self.dice.pick(&SCORES))
        } else {
            Element::new("rsc_order").with("id", id)
        };
        if !colocation && self.dice.chance(40) {
            out.set(
                "kind",
                *self.dice.pick(&["Optional", "Serialize", "Mandatory"]),
            );
        }
        Some(out.containing(sets))
    }

    fn ticket(&mut self) -> Option<Element> {
        let who = self.who();
        let id = self.id("tick");
        let mut out = Element::new("rsc_ticket")
            .with("id", id)
            .with("ticket", "T")
            .with("rsc", &who.id);
        if who.promotable && self.dice.chance(50) {
            out.set("rsc-role", "Master");
        }
        if self.dice.chance(60) {
            out.set(
                "loss-policy",
                *self.dice.pick(&["stop", "demote", "fence", "freeze"]),
            );
        }
        Some(out)
    }
}
