//! Regular expressions by which constraints and fencing levels choose names.

use super::Linter;
use crate::cib::Constraint;
use crate::diag::{Code, Diagnostic};
use crate::pattern::{Names, Pattern};

impl Linter<'_> {
    pub(super) fn patterns(&mut self) {
        self.fencing_levels();
        self.locations();
    }

    fn fencing_levels(&mut self) {
        let mut seen = Vec::new();
        for level in &self.configuration.fencing_levels {
            let Some(pattern) = level.target_pattern.as_deref() else {
                continue;
            };
            if seen.contains(&pattern) || Pattern::parse(pattern).is_some() {
                continue;
            }
            seen.push(pattern);
            let place = self
                .spans
                .get("fencing_topology", &format!("pattern:{pattern}"));
            let place = place.or_else(|| self.spans.near(&level.id, "target-pattern"));
            let diagnostic = Diagnostic::new(
                Code::BadPattern,
                format!("`{pattern}` is not a valid regular expression"),
            )
            .at(place, "cannot determine the target nodes")
            .because("a node is fenced only if it has levels under its own name or an earlier target")
            .help("write an extended regular expression such as `pattern:node[1-3]`, or list the nodes: `node1: DEVICES`")
            .about("fencing_topology");
            self.push(diagnostic);
        }
    }

    fn locations(&mut self) {
        for constraint in &self.configuration.constraints {
            let Constraint::Location(location) = constraint else {
                continue;
            };
            let pattern = location.pattern.as_deref();
            let Some(pattern) = pattern.filter(|pattern| Names::parse(pattern).is_none()) else {
                continue;
            };
            let diagnostic = Diagnostic::new(
                Code::BadPattern,
                format!("`{pattern}` is not a valid regular expression"),
            )
            .at(
                self.spans.get(&location.id, ""),
                "cannot determine the matching resources",
            )
            .because("the constraint applies to no resource")
            .help("write an extended regular expression, for example `/^db-[0-9]+$/`")
            .about(&location.id);
            self.push(diagnostic);
        }
    }
}
