//! Reads `corosync.conf`: nested sections of `key: value` lines.

use crate::{Error, Result};

/// Sections that are never inside another. One of them therefore closes whatever a pasted file has left open.
const TOP_LEVEL: [&str; 11] = [
    "totem", "nodelist", "quorum", "logging", "system", "service", "amf", "aisexec", "qb",
    "nozzle", "uidgid",
];

const DEPTH_MAX: usize = 8;

/// One `key: value` line.
#[derive(Debug)]
pub struct Setting {
    /// The sections and the key, such as `totem.interface.bindnetaddr`.
    pub path: String,
    pub value: String,
    pub line: usize,
    /// Equal for the settings of one section.
    pub section: usize,
}

pub fn parse(name: &str, text: &str) -> Result<Vec<Setting>> {
    let (mut settings, mut open, mut sections) = (Vec::new(), Vec::<(String, usize)>::new(), 0);
    for (line, content) in (1..).zip(text.lines()) {
        let error = |what: &str| {
            let help = "give the file that Corosync reads, usually /etc/corosync/corosync.conf";
            Error::input(format!("{name}:{line}: {what}"), help)
        };
        let content = content.split('#').next().unwrap_or_default();
        for piece in content.split_inclusive(['{', '}']).map(str::trim) {
            if let Some(section) = piece.strip_suffix('{').map(str::trim) {
                if TOP_LEVEL.contains(&section) {
                    open.clear();
                }
                if open.len() == DEPTH_MAX {
                    return Err(error("the sections are nested too deeply"));
                }
                sections += 1;
                open.push((section.to_owned(), sections));
                continue;
            }
            let pair = piece.trim_end_matches('}').trim_end();
            if let Some((key, value)) = pair.split_once(':') {
                let path = open
                    .iter()
                    .map(|(name, _)| name.as_str())
                    .chain([key.trim()]);
                settings.push(Setting {
                    path: Vec::from_iter(path).join("."),
                    value: value.trim().to_owned(),
                    line,
                    section: open.last().map_or(0, |(_, number)| *number),
                });
            } else if !pair.is_empty() {
                return Err(error("expected `key: value`, `section {` or `}`"));
            }
            if piece.ends_with('}') && open.pop().is_none() {
                return Err(error("this `}` closes no section"));
            }
        }
    }
    match settings
        .iter()
        .any(|setting| setting.path.starts_with("totem."))
    {
        true => Ok(settings),
        false => Err(Error::input(
            format!("{name} has no `totem` section"),
            "give Corosync's configuration file",
        )),
    }
}
