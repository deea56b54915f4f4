//! The calls that the logging agent has seen, in a form that does not depend on timing.

use std::collections::BTreeMap;

/// One call of the agent.
#[derive(Debug, Clone)]
pub struct Call {
    node: String,
    pub began: u64,
    ended: u64,
    resource: String,
    /// `start`, `probe`, `post-promote` ...
    pub action: String,
    rc: String,
    /// The notification variables that are not empty, without their prefix. Nodes are sorted, and instances are counted, because
    /// the numbers of anonymous instances are arbitrary.
    pub lists: BTreeMap<String, String>,
}

impl Call {
    /// From a line of the agent's log.
    pub fn parse(node: &str, line: &str) -> Self {
        let fields: Vec<&str> = line.split('|').collect();
        let [began, ended, resource, action, rc, lists @ ..] = &fields[..] else {
            panic!("not a call: {line}");
        };
        let list = |field: &&str| {
            let (name, value) = field.split_once('=')?;
            let mut words: Vec<&str> = value.split_whitespace().collect();
            words.sort_unstable();
            let value = match name.ends_with("_resource") {
                true => words.len().to_string(),
                false => words.join(","),
            };
            (!words.is_empty()).then(|| (name.to_owned(), value))
        };
        Self {
            node: node.to_owned(),
            began: began.parse().expect("nanoseconds"),
            ended: ended.parse().expect("nanoseconds"),
            resource: (*resource).to_owned(),
            action: (*action).to_owned(),
            rc: (*rc).to_owned(),
            lists: lists.iter().filter_map(list).collect(),
        }
    }

    fn is(&self, resource: &str, action: &str) -> bool {
        self.resource == resource && self.action == action
    }
}

/// One line for each step: the same action on one or several nodes, with its exit code and variables.
pub fn transcript(calls: Vec<Call>) -> Vec<String> {
    // These run beside the other calls. What matters is that they have ended when a start, promotion or demotion begins.
    let (unordered, calls): (Vec<Call>, Vec<Call>) = calls
        .into_iter()
        .partition(|call| call.is("app", "stop") || call.action == "probe");
    let mut lines = Vec::new();
    let mut last_end = 0;
    for step in calls.chunk_by(|a, b| b.is(&a.resource, &a.action)) {
        let first = &step[0];
        let mut remarks = String::new();
        if first.began < last_end {
            remarks += " (overlaps the previous step)";
        }
        let runs_beside = |it: &&Call| it.began < first.began && first.began < it.ended;
        let is_late = |it: &&Call| match (first.action.as_str(), it.action.as_str()) {
            ("demote", "stop") => it.ended > first.began,
            ("start" | "promote", "probe") => it.resource == first.resource && runs_beside(it),
            _ => false,
        };
        if let Some(late) = unordered.iter().find(is_late) {
            remarks += &format!(" (before the end of {} {})", late.resource, late.action);
        }
        last_end = step.iter().map(|call| call.ended).max().unwrap_or(0);
        let mut nodes: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for call in step {
            let lists = call.lists.iter().map(|(name, it)| format!(" {name}={it}"));
            let details = format!("rc={}{}", call.rc, lists.collect::<String>());
            nodes.entry(details).or_default().push(&call.node);
        }
        for (details, mut nodes) in nodes {
            nodes.sort_unstable();
            let (resource, action, nodes) = (&first.resource, &first.action, nodes.join(","));
            lines.push(format!(
                "{resource} {action} on {nodes}{remarks}: {details}"
            ));
        }
    }
    let mut rest: Vec<String> = unordered
        .iter()
        .map(|call| {
            format!(
                "also {} {} on {}: rc={}",
                call.resource, call.action, call.node, call.rc
            )
        })
        .collect();
    rest.sort();
    lines.extend(rest);
    lines
}
