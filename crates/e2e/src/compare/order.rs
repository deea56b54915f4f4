//! A transition graph as what must come before what.

use std::collections::{BTreeMap, BTreeSet};

/// Forgetting failures.
const FORGET: &str = "clear_failcount";

/// The executed actions, each with all that must come before it, directly or not.
pub type Before = BTreeMap<String, BTreeSet<String>>;

/// A text without the numbers of clone instances.
pub fn unnumbered(text: &str) -> String {
    let mut parts = text.split(':');
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let rest = part.trim_start_matches(|it: char| it.is_ascii_digit());
        if rest.len() < part.len() && (rest.is_empty() || rest.starts_with(['_', ' '])) {
            out.push_str(rest);
        } else {
            out.extend([":", part]);
        }
    }
    out
}

/// Reads a graph in Pacemaker's XML form; nothing where it is none.
pub fn read(text: &str) -> Option<Before> {
    let document = roxmltree::Document::parse(text).ok()?;
    let mut names: BTreeMap<&str, String> = BTreeMap::new();
    let mut direct: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    let mut executed = BTreeSet::new();
    for synapse in document.root_element().children() {
        let part = |name: &'static str| {
            let found = synapse.children().filter(move |c| c.has_tag_name(name));
            found.flat_map(|c| c.children().filter(roxmltree::Node::is_element))
        };
        let inputs: Vec<&str> = part("inputs")
            .flat_map(|trigger| trigger.children())
            .filter_map(|action| action.attribute("id"))
            .collect();
        for action in part("action_set") {
            let get = |name: &str| action.attribute(name).unwrap_or_default();
            // The cluster itself forgets failures; older versions name a router for it all the same.
            let forget = get("operation") == FORGET;
            let router = if forget { "" } else { get("router_node") };
            let mut name = format!("{} {} {router}", get("operation_key"), get("on_node"));
            if get("operation_key").is_empty() {
                name = format!("{} {name}", get("operation"));
            }
            while direct.contains_key(&name) {
                name.push('+');
            }
            if !action.has_tag_name("pseudo_event") {
                executed.insert(name.clone());
            }
            names.insert(get("id"), name.clone());
            direct.insert(name, inputs.clone());
        }
    }
    let mut out: Before = BTreeMap::new();
    for start in &executed {
        let mut seen = BTreeSet::new();
        let mut left = vec![start];
        while let Some(at) = left.pop() {
            for id in direct.get(at).into_iter().flatten() {
                if let Some(name) = names.get(id)
                    && seen.insert(name.clone())
                {
                    left.push(name);
                }
            }
        }
        let earlier = seen.intersection(&executed).map(|it| unnumbered(it));
        out.entry(unnumbered(start)).or_default().extend(earlier);
    }
    Some(out)
}

/// The actions that only one side has, theirs with `-`, and their orderings that ours lacks.
pub fn apart(ours: &Before, theirs: &Before) -> (Vec<String>, Vec<String>) {
    let mut actions = Vec::new();
    let mut order = Vec::new();
    for name in theirs.keys().filter(|n| !ours.contains_key(*n)) {
        actions.push(format!("-{name}"));
    }
    for (name, before) in ours {
        let Some(other) = theirs.get(name) else {
            actions.push(format!("+{name}"));
            continue;
        };
        order.extend(
            other
                .difference(before)
                .map(|it| format!("-{it} -> {name}")),
        );
    }
    actions.truncate(4);
    order.truncate(6);
    (actions, order)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn graph(inputs: &str) -> Before {
        let action = |id: u8, name: &str| {
            format!(
                "<rsc_op id=\"{id}\" operation=\"start\" operation_key=\"{name}\" on_node=\"n\"/>"
            )
        };
        read(&format!(
            "<transition_graph><synapse><action_set>{}</action_set><inputs/></synapse>\
             <synapse><action_set>{}</action_set><inputs>{inputs}</inputs></synapse></transition_graph>",
            action(1, "a"),
            action(2, "b"),
        ))
        .expect("a graph")
    }

    #[test]
    fn only_a_missing_order_is_a_difference() {
        let ordered = graph("<trigger><rsc_op id=\"1\"/></trigger>");
        assert_eq!(apart(&ordered, &graph("")), Default::default());
        assert_eq!(apart(&graph(""), &ordered).1, ["-a n  -> b n "]);
    }

    #[test]
    fn instances_lose_their_numbers() {
        assert_eq!(unnumbered("a:1_start_0 b:12 (x:y):"), "a_start_0 b (x:y):");
    }
}
