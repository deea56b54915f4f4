//! What an operator changes in a configuration: constraints, options, meta attributes.

use super::happen::{random_of, set_pair};
use crate::dice::Dice;
use quorate_model::xml::Element;

const SCORES: [&str; 8] = [
    "INFINITY",
    "INFINITY",
    "-INFINITY",
    "100",
    "-100",
    "1",
    "5000",
    "0",
];

/// Changes one thing.
pub fn alter(cib: &mut Element, dice: &mut Dice) {
    match dice.below(10) {
        0 => remove_constraint(cib, dice),
        1 | 2 => change_constraint(cib, dice),
        3..=5 => add_constraint(cib, dice),
        6 => option(cib, dice),
        7 => forget(cib, dice),
        8 => operation(cib, dice),
        _ => meta(cib, dice),
    }
}

fn constraints(cib: &mut Element) -> &mut Element {
    cib.section("configuration").section("constraints")
}

fn remove_constraint(cib: &mut Element, dice: &mut Dice) {
    let list = &mut constraints(cib).children;
    if !list.is_empty() {
        list.remove(dice.below(list.len()));
    }
}

fn change_constraint(cib: &mut Element, dice: &mut Dice) {
    let list = &mut constraints(cib).children;
    if list.is_empty() {
        return;
    }
    let at = dice.below(list.len());
    let one = &mut list[at];
    match one.name.as_str() {
        "rsc_order" => {
            one.attributes.retain(|(name, _)| name != "score");
            match dice.below(3) {
                0 => one.set("symmetrical", dice.chance(50)),
                _ => one.set("kind", dice.pick(&["Mandatory", "Optional", "Serialize"])),
            }
        }
        "rsc_ticket" => one.set(
            "loss-policy",
            dice.pick(&["stop", "demote", "fence", "freeze"]),
        ),
        _ if one.attribute("score").is_some() => one.set("score", dice.pick(&SCORES)),
        _ => random_of(one, "rule", dice, &mut |rule| rule.set("score", "INFINITY")),
    }
}

/// A resource that constraints may name.
struct Named {
    id: String,
    /// The outermost resource that it is part of.
    top: usize,
    promotable: bool,
}

fn named(cib: &mut Element) -> Vec<Named> {
    let resources = cib.section("configuration").section("resources");
    let mut out = Vec::new();
    for (top, resource) in resources.children.iter().enumerate() {
        if resource.name == "template" || resource.attribute("class") == Some("stonith") {
            continue;
        }
        let promotable = resource.name == "master"
            || resource.name == "clone" && resource.text().contains("name=\"promotable\"");
        let mut add = |element: &Element| {
            out.extend(element.attribute("id").map(|id| Named {
                id: id.to_owned(),
                top,
                promotable,
            }));
        };
        add(resource);
        if resource.name == "group" {
            let members = resource.children.iter().filter(|c| c.name == "primitive");
            members.for_each(add);
        }
    }
    out
}

fn add_constraint(cib: &mut Element, dice: &mut Dice) {
    let all = named(cib);
    if all.is_empty() {
        return;
    }
    let (a, b) = (dice.pick(&all), dice.pick(&all));
    let id = format!("added-{}", dice.below(1_000_000));
    let role = |dice: &mut Dice| *dice.pick(&["Master", "Master", "Slave", "Started"]);
    let made = match dice.below(4) {
        _ if a.top == b.top => {
            let mut nodes = Vec::new();
            let list = &cib.section("configuration").section("nodes").children;
            nodes.extend(list.iter().filter_map(|n| n.attribute("uname")));
            if nodes.is_empty() {
                return;
            }
            let mut made = Element::new("rsc_location")
                .with("id", id)
                .with("rsc", &a.id)
                .with("node", dice.pick(&nodes))
                .with("score", dice.pick(&SCORES));
            if a.promotable && dice.chance(50) {
                made.set("role", role(dice));
            }
            made
        }
        0 | 1 => {
            let mut made = Element::new("rsc_colocation")
                .with("id", id)
                .with("rsc", &a.id)
                .with("with-rsc", &b.id)
                .with("score", dice.pick(&SCORES));
            if a.promotable && dice.chance(50) {
                made.set("rsc-role", role(dice));
            }
            if b.promotable && dice.chance(60) {
                made.set("with-rsc-role", role(dice));
            }
            made
        }
        _ => {
            let mut made = Element::new("rsc_order")
                .with("id", id)
                .with("first", &a.id)
                .with("then", &b.id)
                .with(
                    "kind",
                    dice.pick(&["Mandatory", "Mandatory", "Optional", "Serialize"]),
                );
            if a.promotable && dice.chance(60) {
                made.set("first-action", dice.pick(&["promote", "start", "demote"]));
            }
            if b.promotable && dice.chance(40) {
                made.set("then-action", dice.pick(&["promote", "start"]));
            }
            made
        }
    };
    constraints(cib).children.push(made);
}

fn option(cib: &mut Element, dice: &mut Dice) {
    let (name, value) = *dice.pick(&[
        ("no-quorum-policy", "freeze"),
        ("no-quorum-policy", "demote"),
        ("no-quorum-policy", "stop"),
        ("no-quorum-policy", "ignore"),
        ("maintenance-mode", "true"),
        ("stop-all-resources", "true"),
        ("stonith-enabled", "false"),
        ("concurrent-fencing", "false"),
        ("start-failure-is-fatal", "false"),
        ("placement-strategy", "utilization"),
        ("placement-strategy", "balanced"),
        ("placement-strategy", "minimal"),
        ("node-health-strategy", "only-green"),
        ("priority-fencing-delay", "15s"),
        ("shutdown-lock", "true"),
        ("enable-startup-probes", "false"),
        ("symmetric-cluster", "false"),
    ]);
    let options = cib.section("configuration").section("crm_config");
    if options.children.is_empty() {
        options
            .children
            .push(Element::new("cluster_property_set").with("id", "cib-bootstrap-options"));
    }
    let set = &mut options.children[0];
    let newer = name.replace("stonith-", "fencing-");
    set.children
        .retain(|p| p.attribute("name") != Some(name) && p.attribute("name") != Some(&newer));
    set.children.push(
        Element::new("nvpair")
            .with("id", format!("altered-{name}"))
            .with("name", name)
            .with("value", value),
    );
}

/// What a node knows of a resource is cleaned up.
fn forget(cib: &mut Element, dice: &mut Dice) {
    random_of(cib.section("status"), "lrm_resources", dice, &mut |known| {
        if !known.children.is_empty() {
            let at = known.children.len() / 2;
            known.children.remove(at);
        }
    });
}

fn operation(cib: &mut Element, dice: &mut Dice) {
    let policy = *dice.pick(&[
        "ignore", "block", "stop", "restart", "standby", "fence", "demote",
    ]);
    random_of(cib.section("configuration"), "op", dice, &mut |op| {
        let promoted = matches!(op.attribute("role"), Some("Master" | "Promoted"));
        if policy != "demote" || op.attribute("name") == Some("promote") || promoted {
            op.set("on-fail", policy);
        }
    });
}

fn meta(cib: &mut Element, dice: &mut Dice) {
    let (kind, name, value) = *dice.pick(&[
        ("clone", "interleave", "true"),
        ("clone", "interleave", "false"),
        ("clone", "ordered", "true"),
        ("clone", "notify", "true"),
        ("clone", "clone-max", "2"),
        ("clone", "promoted-max", "2"),
        ("clone", "globally-unique", "true"),
        ("primitive", "resource-stickiness", "100"),
        ("primitive", "resource-stickiness", "INFINITY"),
        ("primitive", "resource-stickiness", "0"),
        ("primitive", "allow-migrate", "true"),
        ("primitive", "critical", "false"),
        ("primitive", "multiple-active", "stop_unexpected"),
        ("primitive", "priority", "10"),
        ("primitive", "failure-timeout", "60s"),
        ("primitive", "requires", "nothing"),
        ("group", "ordered", "false"),
        ("group", "collocated", "false"),
        ("group", "target-role", "Stopped"),
        ("bundle", "target-role", "Stopped"),
        ("bundle", "is-managed", "false"),
    ]);
    random_of(cib.section("configuration"), kind, dice, &mut |owner| {
        set_pair(owner, "meta_attributes", name, Some(value));
    });
}
