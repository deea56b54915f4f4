//! A plan as the operator reads it: a summary, and then each step.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use super::round::CONSEQUENCE;
use crate::steps::{Change, ChangeKind};

/// A line of the summary names this many things.
const NAMED_MAX: usize = 6;

/// `shows_new` adds the content of new files and of a first configuration.
pub fn plan_text(changes: &[Change], shows_new: bool) -> String {
    let steps = Vec::from_iter(changes.iter().filter(|change| change.step != CONSEQUENCE));
    if changes.is_empty() {
        return String::new();
    }
    let mut text = summary(&steps);
    for change in changes {
        let host = if change.step == CONSEQUENCE {
            String::new()
        } else {
            format!("{}: ", change.host)
        };
        text.extend(
            change
                .question
                .iter()
                .map(|question| format!("  needs confirmation: {host}{question}\n")),
        );
    }
    let diff = |change: &Change| {
        if shows_new {
            change.diff.clone()
        } else {
            change.diff_of_existing.clone()
        }
    };
    // Hosts with the same change share a line.
    let mut lines = Vec::<(&Change, Vec<&str>)>::new();
    for change in &steps {
        let is_alike = |other: &Change| {
            other.step == change.step
                && other.summary == change.summary
                && diff(other) == diff(change)
        };
        match lines
            .iter_mut()
            .find(|(first, hosts)| is_alike(first) && !hosts.contains(&change.host.as_str()))
        {
            Some((_, hosts)) => hosts.push(&change.host),
            None => lines.push((change, vec![&change.host])),
        }
    }
    let width = lines
        .iter()
        .map(|(_, hosts)| hosts.join(", ").len())
        .max()
        .unwrap_or(0);
    text += "\nSteps\n";
    for (change, hosts) in lines {
        let _ = writeln!(
            text,
            "  {:width$}  {:28} {}",
            hosts.join(", "),
            change.step,
            change.summary
        );
        text.extend(diff(change).lines().map(|line| format!("      {line}\n")));
    }
    if steps.iter().any(|change| diff(change) != change.diff) {
        text += "--files also shows the new files and statements.\n";
    }
    text
}

fn summary(steps: &[&Change]) -> String {
    let hosts = BTreeSet::from_iter(steps.iter().map(|change| change.host.as_str()));
    let mut text = format!("Plan for {}\n", Vec::from_iter(hosts).join(", "));
    for title in [
        "packages",
        "files",
        "members",
        "configuration",
        "restarts",
        "other steps",
    ] {
        let mut entries = Vec::new();
        for Change {
            host,
            step,
            summary,
            kind,
            ..
        } in steps
        {
            let (own_title, entry) = match kind {
                ChangeKind::Packages(count) => ("packages", format!("{count} on {host}")),
                ChangeKind::Files(count) => ("files", format!("{count} on {host}")),
                ChangeKind::Membership => ("members", format!("{host}: {summary}")),
                ChangeKind::Configuration => ("configuration", step.clone()),
                ChangeKind::Restart => ("restarts", format!("{step} on {host}")),
                ChangeKind::Other => ("other steps", step.clone()),
            };
            if own_title == title && !entries.contains(&entry) {
                entries.push(entry);
            }
        }
        let more = entries.split_off(entries.len().min(NAMED_MAX)).len();
        entries.extend((more > 0).then(|| format!("and {more} more")));
        text.extend(
            (!entries.is_empty()).then(|| format!("  {title:13}  {}\n", entries.join(", "))),
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_summary_comes_first_and_only_changed_files_are_shown() {
        let files = |host: &str, diff_of_existing: &str| Change {
            host: host.into(),
            step: "files".into(),
            diff: format!("+new\n{diff_of_existing}"),
            diff_of_existing: diff_of_existing.into(),
            ..Change::to("write 2 files").of_kind(ChangeKind::Files(2))
        };
        let edited = files("c1", "-old\n").asking("it was edited".to_owned());
        let changes = [edited, files("c2", ""), files("c3", "")];
        insta::assert_snapshot!(plan_text(&changes, false), @r"
        Plan for c1, c2, c3
          files          2 on c1, 2 on c2, 2 on c3
          needs confirmation: c1: it was edited

        Steps
          c1      files                        write 2 files
              -old
          c2, c3  files                        write 2 files
        --files also shows the new files and statements.
        ");
        assert_eq!(plan_text(&changes, true).matches("+new").count(), 2);
    }
}
