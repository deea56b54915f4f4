//! What a text is, judged by its content.

use crate::crm::{Verb, without_prefix};
use crate::services::Kind;

/// Lines that are examined after the comments.
const LINES_MAX: usize = 200;

/// Starts of lines that `pcs config` and its subcommands print.
const PCS_HEADINGS: [&str; 14] = [
    "Cluster Name:",
    "Corosync Nodes:",
    "Pacemaker Nodes:",
    "Resources:",
    "Resource:",
    "Group:",
    "Clone:",
    "Master:",
    "Bundle:",
    "Stonith Devices:",
    "Location Constraints:",
    "Ordering Constraints:",
    "Colocation Constraints:",
    "Cluster Properties:",
];

/// Starts of lines that `crm_mon` and `pcs status` print.
const STATUS_HEADINGS: [&str; 4] = ["Cluster Summary:", "Stack:", "Current DC:", "Last updated:"];

/// Starts of the messages that a failed export leaves in its output.
const FAILURES: [&str; 8] = [
    "error:",
    "could not ",
    "signon to ",
    "call cib_query failed",
    "cibadmin:",
    "bash:",
    "-bash:",
    "sudo:",
];

const COROSYNC_SECTIONS: [&str; 7] = [
    "totem",
    "nodelist",
    "quorum",
    "logging",
    "system",
    "service",
    "resources",
];

/// The format of a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// It starts with a crm statement.
    Crm,
    /// XML.
    Xml,
    /// `node.toml`.
    NodeSettings,
    /// The file of a service.
    Service(Kind),
    /// Nothing but white space and comments.
    Empty,
    /// The error message of the command that should have written the file.
    Failure,
    /// `pcs` commands, or the output of `pcs config`.
    Pcs,
    /// The output of `crm_mon` or `pcs status`.
    Status,
    /// `corosync.conf`.
    Corosync,
    /// None of these. The crm parser can report what is wrong with it.
    Unknown,
}

impl Format {
    /// Recognizes a decoded text.
    pub fn of(text: &str) -> Self {
        let lines = || text.lines().map(|line| without_prefix(line).trim());
        let is_content = |line: &&str| !line.is_empty() && !line.starts_with(['#', ';']);
        let content: Vec<&str> = lines().filter(is_content).take(LINES_MAX).collect();
        if text.trim_start().starts_with('<') {
            return Self::Xml;
        }
        let Some(first) = content.first() else {
            // A root prompt looks like a comment.
            let has_pcs = lines().any(|line| is_pcs_command(line.trim_start_matches('#')));
            return if has_pcs { Self::Pcs } else { Self::Empty };
        };
        let has = |starts: &[&str]| {
            let mut lines = content.iter();
            lines.any(|line| starts.iter().any(|start| line.starts_with(start)))
        };
        let first = first.to_lowercase();
        if Verb::from_word(first.split_whitespace().next().unwrap_or("")).is_some() {
            Self::Crm
        } else if has(&STATUS_HEADINGS) {
            Self::Status
        } else if has(&PCS_HEADINGS) || content.iter().any(|line| is_pcs_command(line)) {
            Self::Pcs
        } else if content.iter().any(|line| opens_corosync_section(line)) {
            Self::Corosync
        } else if is_node_settings(&content) {
            Self::NodeSettings
        } else if let Some(kind) = Kind::of_text(text) {
            Self::Service(kind)
        } else if FAILURES.iter().any(|start| first.starts_with(start)) {
            Self::Failure
        } else {
            Self::Unknown
        }
    }
}

fn is_pcs_command(line: &str) -> bool {
    let program = line.split_whitespace().find(|word| *word != "sudo");
    program.is_some_and(|path| path.rsplit('/').next() == Some("pcs"))
}

fn opens_corosync_section(line: &str) -> bool {
    let section = line.split_once('{');
    section.is_some_and(|(name, _)| COROSYNC_SECTIONS.contains(&name.trim()))
}

fn is_node_settings(lines: &[&str]) -> bool {
    let keys = lines.iter().filter_map(|line| line.split_once('='));
    let keys: Vec<&str> = keys.map(|(key, _)| key.trim()).collect();
    let required = ["name", "cluster", "links"].iter();
    required.filter(|key| keys.contains(key)).count() >= 2
}
