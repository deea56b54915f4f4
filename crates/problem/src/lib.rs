//! A problem as a value: its code, subject, severity, cause and fix. `status`, the web page, the metrics and the manual all read this.
#![forbid(unsafe_code)]

mod code;
mod fix;

use std::fmt;

use serde::{Serialize, Serializer};

pub use code::{Area, Code, Role};
pub use fix::{Command, Fix, Purpose};

/// Something that needs an operator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Problem {
    /// What has the problem.
    #[serde(rename = "what")]
    pub subject: Subject,
    /// Which problem it is.
    pub code: Code,
    /// How urgent it is.
    pub severity: Severity,
    /// The node that has it, if it is one.
    pub node: Option<String>,
    /// The position of the problem that causes this one, in the same list.
    pub caused_by: Option<usize>,
    /// The facts and their consequence, for people.
    pub why: String,
    /// What to do. Scripts written for 1.1 find its text in the last key of the JSON.
    #[serde(flatten)]
    pub fix: Fix,
}

/// What has a problem.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Subject {
    /// All nodes and resources.
    Cluster,
    /// A node, by name.
    Node(String),
    /// A resource or one of its instances, by id.
    Resource(String),
    /// A service as its clients know it, by name.
    Service(String),
    /// The certificates and keys of this node.
    Credentials(String),
    /// The running import of databases.
    Import,
    /// The pair of this site and its second site.
    SecondSite,
}

/// How urgent a problem is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Clients are served, but redundancy, backups or upkeep suffer.
    Warning,
    /// Clients cannot work, or the cluster cannot recover a resource.
    Critical,
}

impl Problem {
    /// A warning without a known cause.
    pub fn new(code: Code, subject: Subject, why: impl Into<String>, fix: impl Into<Fix>) -> Self {
        let node = match &subject {
            Subject::Node(name) | Subject::Credentials(name) => Some(name.clone()),
            _ => None,
        };
        Self {
            subject,
            code,
            why: why.into(),
            fix: fix.into(),
            severity: Severity::Warning,
            node,
            caused_by: None,
        }
    }

    /// The same problem, on one node.
    #[must_use]
    pub fn on(mut self, node: &str) -> Self {
        self.node = Some(node.to_owned());
        self
    }

    /// The same problem, which is critical if the condition holds.
    #[must_use]
    pub fn critical_if(mut self, condition: bool) -> Self {
        if condition {
            self.severity = Severity::Critical;
        }
        self
    }

    /// Whether its severity is [`Severity::Critical`].
    pub fn is_critical(&self) -> bool {
        self.severity == Severity::Critical
    }

    /// The resource that is its subject.
    pub fn resource(&self) -> Option<&str> {
        match &self.subject {
            Subject::Resource(id) => Some(id),
            _ => None,
        }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}: {}", self.subject, self.why)
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cluster => write!(out, "the whole cluster"),
            Self::Node(name) => write!(out, "node {name}"),
            Self::Resource(name) | Self::Service(name) => write!(out, "{name}"),
            Self::Credentials(node) => write!(out, "credentials of {node}"),
            Self::Import => write!(out, "import"),
            Self::SecondSite => write!(out, "second site"),
        }
    }
}

impl Serialize for Subject {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// A problem without a known cause, and all that follow from it.
#[derive(Debug)]
pub struct Folded<'a> {
    /// What the operator should fix.
    pub cause: &'a Problem,
    /// What should end when that is fixed.
    pub consequences: Vec<&'a Problem>,
}

/// Groups the problems under their first causes.
pub fn fold(problems: &[Problem]) -> Vec<Folded<'_>> {
    let first_cause = |position: usize| {
        let chain = std::iter::successors(Some(position), |&effect| problems[effect].caused_by);
        chain.take(problems.len()).last()
    };
    let all = problems.iter().enumerate();
    let causes = all.clone().filter(|(_, cause)| cause.caused_by.is_none());
    Vec::from_iter(causes.map(|(position, cause)| {
        let follows = |other: usize| other != position && first_cause(other) == Some(position);
        let consequences = all.clone().filter(|(other, _)| follows(*other));
        Folded {
            cause,
            consequences: consequences.map(|(_, effect)| effect).collect(),
        }
    }))
}

impl Folded<'_> {
    /// The highest severity of the cause and its consequences.
    pub fn severity(&self) -> Severity {
        let consequences = self.consequences.iter().map(|effect| effect.severity);
        consequences.fold(self.cause.severity, Severity::max)
    }

    /// A line for each consequence. Its fix is shown only if that is a way to continue while the cause remains.
    pub fn consequence_lines(&self) -> Vec<String> {
        let line = |effect: &&Problem| match effect.fix.has_last_resort() {
            true => format!("{effect}\n  -> {}", effect.fix),
            false => effect.to_string(),
        };
        self.consequences.iter().map(line).collect()
    }
}

impl fmt::Display for Folded<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}", self.cause)?;
        if !self.cause.fix.text.is_empty() {
            write!(out, "\n  -> {}", self.cause.fix)?;
        }
        if !self.consequences.is_empty() {
            let lines = self.consequence_lines().join("\n");
            write!(
                out,
                "\n  as a result:\n    {}",
                lines.replace('\n', "\n    ")
            )?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_has_the_released_keys_and_the_commands_with_their_hosts() {
        let node = "c2";
        let fix = fix!("run {}", Repair "systemctl restart quorate-watch" on node);
        let problem = Problem::new(Code::ReportMissing, Subject::Node(node.into()), "why", fix);
        assert_eq!(
            serde_json::json!(problem),
            serde_json::json!({
                "what": "node c2", "code": "report-missing", "why": "why",
                "way_out": "run `systemctl restart quorate-watch` on c2",
                "commands": [{"line": "systemctl restart quorate-watch", "host": "c2", "purpose": "repair"}],
                "severity": "warning", "node": "c2", "caused_by": null,
            })
        );
        let text = serde_json::to_string(&problem).unwrap();
        assert!(text.ends_with(r#""way_out":"run `systemctl restart quorate-watch` on c2"}"#));
    }

    #[test]
    fn each_code_has_its_own_name() {
        for code in Code::ALL {
            assert_eq!(Code::named(code.as_str()), Some(*code));
        }
    }
}
