//! Tests of the manual: the generated pages are current, and every link leads somewhere.
//!
//! `UPDATE_DOCS=1 cargo xtask test manual::` rewrites the generated pages.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

use clap::CommandFactory;
use quorate_model::diag::Code;
use quorate_problem::Area;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

fn assert_current(page: &str, text: &str) {
    let path = root().join(page);
    if std::env::var_os("UPDATE_DOCS").is_some() {
        fs::write(&path, text).unwrap();
    }
    assert!(
        fs::read_to_string(path).is_ok_and(|stored| stored == text),
        "{page} is stale: run this test with UPDATE_DOCS=1"
    );
}

/// Appends a section for each subcommand. The global options are described once, for `quorate` itself.
fn describe_subcommands(command: &clap::Command, path: &str, page: &mut String) {
    for subcommand in command.get_subcommands().filter(|c| !c.is_hide_set()) {
        let path = format!("{path} {}", subcommand.get_name());
        describe(subcommand, &path, page);
        describe_subcommands(subcommand, &path, page);
    }
}

fn describe(command: &clap::Command, path: &str, page: &mut String) {
    let help = command
        .clone()
        .bin_name(path)
        .term_width(110)
        .disable_help_flag(true)
        .disable_help_subcommand(true)
        .mut_args(|argument| argument.hide_env_values(true))
        .render_help()
        .to_string();
    let lines: Vec<&str> = help.trim_end().lines().map(str::trim_end).collect();
    write!(page, "\n## {path}\n\n```\n{}\n```\n", lines.join("\n")).unwrap();
}

#[test]
fn the_command_reference_is_current() {
    let mut page = String::from(
        "# Commands\n\nGenerated from `--help`. The options of `quorate` itself apply to every command. See also \
         [exit codes and JSON](exit-codes.md).\n",
    );
    let command = crate::Cli::command();
    describe(
        &crate::cli::verbs::grouped(command.clone()),
        "quorate",
        &mut page,
    );
    describe_subcommands(&command, "quorate", &mut page);
    assert_current("docs/reference/commands.md", &page);
}

#[test]
fn the_list_of_diagnostics_is_current() {
    let mut page = String::from(
        "# Diagnostics\n\nGenerated from the rules of `quorate check`. `quorate check --explain CODE` adds an example. An error \
         refuses a change, and a warning or note does not.\n\n| code | usual severity | explanation |\n|---|---|---|\n",
    );
    for code in Code::ALL {
        let mut explanation = String::new();
        let mut is_code = false;
        for character in code.explanation().chars() {
            is_code ^= character == '`';
            if character == '|' || !is_code && "*_<$[".contains(character) {
                explanation.push('\\');
            }
            explanation.push(character);
        }
        let (name, severity) = (code.as_str(), code.severity().as_str());
        writeln!(page, "| `{name}` | {severity} | {explanation} |").unwrap();
    }
    assert_current("docs/reference/diagnostics.md", &page);
}

#[test]
fn the_list_of_problems_is_current() {
    let mut page = String::from(include_str!("manual/problems.md"));
    for (area, title, guides) in [
        (
            Area::Probes,
            "Services and hosts",
            "A failed probe counts after 5 s. See [probes](probes.md).",
        ),
        (
            Area::Galera,
            "The database",
            "See [Galera](galera.md#problems), [servers that differ](galera.md#when-servers-differ) and [definers](../guides/moving-in.md#definers).",
        ),
        (
            Area::Upkeep,
            "Backups, certificates and imports",
            "None of these stops the database. See [backups](backups.md#problems), [certificates](../guides/security.md#certificates) and [imports](../guides/moving-in.md#when-it-fails).",
        ),
        (
            Area::Broker,
            "The message broker",
            "See [RabbitMQ](../guides/openstack.md#the-message-brokers).",
        ),
        (
            Area::Cluster,
            "Quorum, fencing and resources",
            "See [troubleshooting](../guides/troubleshooting.md) and [failover without fencing](leases.md).",
        ),
        (
            Area::Daemon,
            "The local daemon",
            "Only the node that waits shows these. See [no quorum](../guides/troubleshooting.md#no-quorum-or-a-node-waits-for-its-peer).",
        ),
    ] {
        write!(
            page,
            "\n## {title}\n\n{guides}\n\n| code | meaning |\n|---|---|\n"
        )
        .unwrap();
        for code in quorate_problem::Code::ALL
            .iter()
            .filter(|code| code.area() == area)
        {
            writeln!(page, "| `{}` | {} |", code.as_str(), code.meaning()).unwrap();
        }
    }
    assert_current("docs/reference/problems.md", &page);
}

fn pages_under(directory: &Path, pages: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            pages_under(&path, pages);
        } else if path.extension().is_some_and(|extension| extension == "md") {
            pages.push(path.canonicalize().unwrap());
        }
    }
}

/// The lines outside fenced code blocks.
fn prose(text: &str) -> impl Iterator<Item = &str> {
    text.split("```").step_by(2).flat_map(str::lines)
}

/// The anchors that Markdown viewers give to the headings.
fn anchors(text: &str) -> Vec<String> {
    prose(text)
        .filter(|line| line.starts_with('#'))
        .map(|line| {
            let heading = line.trim_start_matches('#').trim().to_lowercase();
            let kept = heading.replace(|c: char| !c.is_alphanumeric() && !" -_".contains(c), "");
            kept.replace(' ', "-")
        })
        .collect()
}

#[test]
fn every_link_leads_somewhere_and_every_page_is_linked() {
    let mut unlinked = Vec::new();
    pages_under(&root().join("docs"), &mut unlinked);
    let mut pages = unlinked.clone();
    pages.extend(["README.md", "CONTRIBUTING.md", "CHANGELOG.md"].map(|name| root().join(name)));
    let mut broken = Vec::new();
    for page in &pages {
        let text = fs::read_to_string(page).unwrap();
        let links = prose(&text)
            .flat_map(|line| line.split("](").skip(1))
            .filter_map(|rest| Some(rest.split_once(')')?.0))
            .filter(|link| !link.contains("://"));
        for link in links {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = match file {
                "" => page.clone(),
                _ => page.with_file_name(file),
            };
            let has_anchor = || {
                let text = fs::read_to_string(&target).unwrap_or_default();
                anchors(&text).iter().any(|known| known == anchor)
            };
            match target.canonicalize() {
                Ok(target) if anchor.is_empty() || has_anchor() => {
                    unlinked.retain(|other| other == page || *other != target);
                }
                _ => broken.push(format!("{}: {link}", page.display())),
            }
        }
    }
    assert!(broken.is_empty(), "broken links: {broken:#?}");
    assert!(unlinked.is_empty(), "no page links to {unlinked:#?}");
}
