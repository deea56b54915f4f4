//! The site's record in the cluster: what was applied, by whom, and where the backups are.
//!
//! It is stored as JSON: add fields only with a default, and rename nothing.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::file::Site;
use crate::secrets::Secrets;

const REVISIONS_MAX: usize = 20;
const COPIES_MAX: usize = 50;
/// The cluster stores 64 KiB.
const BYTES_MAX: usize = 60_000;
const VALUE_BYTES_MAX: usize = 200;
/// The beginning of the key of a secret.
pub(crate) const SECRET: &str = "secret.";

/// The values of a site's files, by dotted key. Secrets and long values are digests.
pub type Settings = BTreeMap<String, String>;
/// The keys that differ, each with its earlier value.
pub type Difference = BTreeMap<String, Option<String>>;

/// What the cluster knows of the runs of `up` that have finished.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Record {
    /// What was applied last.
    pub settings: Settings,
    /// The latest changes, the newest last.
    pub revisions: Vec<Revision>,
    /// Where the backups are.
    pub backups: Option<Place>,
    /// The digest of each part of the configuration. The hosts have the texts.
    pub(crate) parts: BTreeMap<String, String>,
    /// By [`Revision::by`]: the revision that this copy of the files has last equalled.
    copies: BTreeMap<String, u64>,
    pub(crate) salt: String,
}

/// One change of the site's files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Revision {
    /// Its number, from 1.
    pub number: u64,
    /// The user, the machine and the path of the site file.
    pub by: String,
    /// When it was applied.
    pub at_ms: i64,
    /// What it changed. Empty for the first.
    pub before: Difference,
}

/// A destination of backups.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    /// The host with the directory. `None` for a remote of rclone.
    pub host: Option<String>,
    /// The directory or the remote.
    pub path: String,
}

impl std::fmt::Display for Place {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.host {
            Some(host) => write!(formatter, "{} on {host}", self.path),
            None => self.path.fmt(formatter),
        }
    }
}

/// A value that would return to what it was before a revision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Undone {
    /// The key, both values, and who changed it.
    pub line: String,
    /// These files have had the later value, and it is no secret. So this is probably meant.
    pub is_known: bool,
}

/// It only tells versions apart.
pub fn digest(text: &str) -> String {
    data_encoding::HEXLOWER
        .encode(&ring::digest::digest(&ring::digest::SHA256, text.as_bytes()).as_ref()[..4])
}

fn flatten(prefix: &str, table: toml::Table, all: &mut Settings) {
    for (key, value) in table {
        let key = format!("{prefix}{key}");
        let text = match value {
            toml::Value::Table(inner) => {
                flatten(&format!("{key}."), inner, all);
                "present".to_owned()
            }
            toml::Value::String(text) => text,
            other => other.to_string(),
        };
        let is_private = ["pass", "secret", "key", "token"]
            .iter()
            .any(|it| key.rsplit('.').next().is_some_and(|last| last.contains(it)))
            && text != "present";
        all.insert(
            key,
            if is_private
                || text.contains("://") && !prefix.starts_with("hosts.")
                || text.len() > VALUE_BYTES_MAX
            {
                digest(&text)
            } else {
                text
            },
        );
    }
}

impl Record {
    /// `own` is the text of the site's `configuration` file.
    pub(crate) fn settings_of(
        &self,
        site: &Site,
        secrets: &Secrets,
        own: Option<&str>,
    ) -> Settings {
        let mut all = Settings::new();
        flatten(
            "",
            toml::from_str(&site.origin.1).unwrap_or_default(),
            &mut all,
        );
        all.remove("secrets");
        all.extend(own.map(|it| ("configuration".to_owned(), digest(it))));
        all.extend(secrets.below("").map(|(name, it)| {
            (
                format!("{SECRET}{name}"),
                digest(&format!("{}{name}{it}", self.salt)),
            )
        }));
        all
    }

    /// `None` if nothing is recorded.
    pub(crate) fn difference(&self, wanted: &Settings) -> Option<Difference> {
        let keys = BTreeSet::from_iter(self.settings.keys().chain(wanted.keys())).into_iter();
        let changed = keys.filter(|it| self.settings.get(*it) != wanted.get(*it));
        self.revisions.last().map(|_| {
            changed
                .map(|it| (it.clone(), self.settings.get(it).cloned()))
                .collect()
        })
    }

    /// What these files would undo.
    pub(crate) fn undone(&self, wanted: &Settings, by: &str) -> Vec<Undone> {
        let undone = |(key, now): (String, Option<String>)| {
            let own = wanted.get(&key).cloned();
            let Revision {
                number, by: author, ..
            } = self
                .revisions
                .iter()
                .rfind(|it| it.before.get(&key) == Some(&own))?;
            let shown = |value: Option<String>| value.unwrap_or_else(|| "absent".to_owned());
            let what = match key.strip_prefix(SECRET) {
                Some(name) => own.map(|_| format!("the secret `{name}` has its earlier value"))?,
                None => format!("{key}: {} -> {}", shown(now), shown(own)),
            };
            Some(Undone {
                line: format!("{what} (changed in revision {number} by {author})"),
                is_known: !key.starts_with(SECRET) && self.copies.get(by) >= Some(number),
            })
        };
        let all = BTreeMap::from_iter(
            self.difference(wanted)
                .into_iter()
                .flatten()
                .filter_map(|it| Some((it.0.clone(), undone(it)?))),
        );
        // A table stands for its keys.
        let is_in_table = |key: &str| {
            !key.starts_with(SECRET)
                && key
                    .rsplit_once('.')
                    .is_some_and(|it| all.contains_key(it.0))
        };
        all.iter()
            .filter(|it| !is_in_table(it.0))
            .map(|it| it.1.clone())
            .collect()
    }

    /// Notes a run that has finished.
    pub(crate) fn add(&mut self, applied: Settings, by: &str, at_ms: i64) {
        let (before, mut number) = (
            self.difference(&applied),
            self.revisions.last().map_or(0, |it| it.number),
        );
        if before.as_ref().is_none_or(|it| !it.is_empty()) {
            number += 1;
            self.revisions.push(Revision {
                number,
                by: by.to_owned(),
                at_ms,
                before: before.unwrap_or_default(),
            });
        }
        self.settings = applied;
        if self.copies.len() >= COPIES_MAX && !self.copies.contains_key(by) {
            let oldest = self
                .copies
                .iter()
                .min_by_key(|it| it.1)
                .map(|it| it.0.clone());
            self.copies.remove(&oldest.unwrap_or_default());
        }
        self.copies.insert(by.to_owned(), number);
        while self.revisions.len() > REVISIONS_MAX
            || self.revisions.len() > 1 && serde_json::json!(self).to_string().len() > BYTES_MAX
        {
            self.revisions.remove(0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::example;
    use crate::services::tests::{PASSWORD, inputs};

    #[test]
    fn an_older_copy_is_noticed_also_after_it_was_edited() {
        let (mut record, secrets) = (Record::default(), inputs(&example()).1);
        let of = |text: &str| Record::default().settings_of(&inputs(text).0, &secrets, None);
        let newer = example().replace("= 2048", "= 999");
        record.add(of(&example()), "bob", 0);
        record.add(of(&newer), "ann", 1);
        let edited = of(&example().replace("7d", "9d"));
        let line = "mariadb.max_connections: 999 -> 2048 (changed in revision 2 by ann)".to_owned();
        assert_eq!(
            record.undone(&edited, "bob"),
            [Undone {
                line,
                is_known: false
            }]
        );
        assert!(record.undone(&edited, "ann")[0].is_known);
        assert_eq!(record.undone(&of(&newer.replace("999", "998")), "bob"), []);

        let mut rotated = of(&newer);
        rotated.insert("secret.mariadb.nova".into(), "other".into());
        record.add(rotated, "ann", 2);
        assert!(!record.undone(&of(&newer), "ann")[0].is_known);
        assert!(record.settings.values().all(|it| !it.contains(PASSWORD)));
    }
}
