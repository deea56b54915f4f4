//! Operations as operators read them: "the probe of mysql" in place of `mysql_monitor_0`.

use std::fmt;

use quorate_scheduler::pacemaker::{exit_word, status_word};

/// The operations that can appear in a key, with their nouns. A name comes before those that it ends with.
const NOUNS: [(&str, &str); 21] = [
    ("pre_notify_start", "notification"),
    ("pre_notify_stop", "notification"),
    ("pre_notify_promote", "notification"),
    ("pre_notify_demote", "notification"),
    ("post_notify_start", "notification"),
    ("post_notify_stop", "notification"),
    ("post_notify_promote", "notification"),
    ("post_notify_demote", "notification"),
    ("notify", "notification"),
    ("start", "start"),
    ("stop", "stop"),
    ("monitor", "monitor"),
    ("promote", "promotion"),
    ("demote", "demotion"),
    ("migrate_to", "outgoing migration"),
    ("migrate_from", "incoming migration"),
    ("reload", "reload"),
    ("reload-agent", "reload"),
    ("cancel", "cancelled monitor"),
    ("clear_failcount", "cleanup"),
    ("delete", "cleanup"),
];

/// An operation of a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Operation<'a> {
    /// The resource, with its number in a unique clone.
    pub resource: &'a str,
    /// `start`, `monitor` and so on.
    pub name: &'a str,
    /// Milliseconds between its runs; 0 if it does not recur.
    pub interval_ms: u64,
}

impl<'a> Operation<'a> {
    /// Reads a key, which has the form `RESOURCE_OPERATION_INTERVAL`.
    pub fn of_key(key: &'a str) -> Option<Self> {
        let (rest, interval) = key.rsplit_once('_')?;
        let interval_ms = interval.parse().ok()?;
        NOUNS.iter().find_map(|(name, _)| {
            let resource = rest.strip_suffix(name)?.strip_suffix('_')?;
            Some(Self {
                resource,
                name,
                interval_ms,
            })
        })
    }

    /// `probe`, `start`, `promotion` and so on.
    pub fn noun(&self) -> &'a str {
        match NOUNS.iter().find(|(name, _)| *name == self.name) {
            _ if (self.name, self.interval_ms) == ("monitor", 0) => "probe",
            Some((_, noun)) => noun,
            None => self.name,
        }
    }
}

impl fmt::Display for Operation<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "the {} of {}", self.noun(), self.resource)
    }
}

/// How a call of an agent ended: `ok`, `not running`, `timed out`.
pub fn result(rc: i32, status: i32) -> String {
    match (status, exit_word(rc)) {
        (0, "unknown") => format!("exit code {rc}"),
        (0, word) => word.to_owned(),
        _ => status_word(status).to_lowercase(),
    }
}

/// A text that the cluster has recorded, with each key and exit code put into words.
pub fn in_words(text: &str) -> String {
    let is_in_key = |character: char| character.is_alphanumeric() || "-_.:".contains(character);
    let mut out = String::new();
    let mut rest = text;
    while !rest.is_empty() {
        if let Some((word, after)) = exit_code(rest) {
            out += word;
            rest = after;
            continue;
        }
        let (word, after) = rest.split_at(rest.find(|it| !is_in_key(it)).unwrap_or(rest.len()));
        let key = word.trim_end_matches([':', '.']);
        let mut after = after;
        match (Operation::of_key(key), fencing(key)) {
            (Some(operation), _) => out += &operation.to_string(),
            (None, Some((noun, node))) => {
                out += &format!("the {noun} of {node}");
                // A fencing is listed on its target.
                after = after.strip_prefix(&format!(" on {node}")).unwrap_or(after);
            }
            (None, None) => out += key,
        }
        out += &word[key.len()..];
        let (between, after) = after.split_at(after.find(is_in_key).unwrap_or(after.len()));
        out += between;
        rest = after;
    }
    out
}

/// The noun and the target of a key such as `stonith-n1-reboot`.
fn fencing(key: &str) -> Option<(&'static str, &str)> {
    match key.strip_prefix("stonith-")?.rsplit_once('-')? {
        (node, "reboot" | "off") => Some(("fencing", node)),
        (node, "on") => Some(("unfencing", node)),
        _ => None,
    }
}

/// The stored form of [`quorate_core::api::reason::Trigger::Failed`] has the exit code as a number.
fn exit_code(text: &str) -> Option<(&'static str, &str)> {
    let rest = text.strip_prefix("ended with exit code ")?;
    let end = rest.find(|it: char| !it.is_ascii_digit());
    let (number, rest) = rest.split_at(end.unwrap_or(rest.len()));
    let words = match number.parse().ok()? {
        0 => "reported that it is running",
        1 => "reported an error",
        7 => "reported that it is not running",
        8 => "reported that it is promoted",
        2 => "reported an invalid parameter",
        4 => "reported insufficient privileges",
        5 => "reported that it is not installed",
        6 => "reported that it is not configured",
        _ => return None,
    };
    Some((words, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_and_exit_codes_become_words_and_other_text_stays() {
        for (stored, shown) in [
            ("mysql_monitor_0 on n2", "the probe of mysql on n2"),
            ("my_db_monitor_20000: x", "the monitor of my_db: x"),
            ("(ip:1_start_0).", "(the start of ip:1)."),
            ("a_post_notify_start_0", "the notification of a"),
            ("stonith-n-1-reboot", "the fencing of n-1"),
            (
                "a_monitor_10 on n1 ended with exit code 7 (gone)",
                "the monitor of a on n1 reported that it is not running (gone)",
            ),
            ("ended with exit code 77", "ended with exit code 77"),
            ("stonith-enabled, größe_0 …", "stonith-enabled, größe_0 …"),
        ] {
            assert_eq!(in_words(stored), shown);
        }
    }
}
