//! Errors that name a line of the site file.

use std::collections::BTreeMap;

use super::setting_text;
use crate::{Error, Result, line_number};

/// The file's text, for errors that name a line.
pub struct Source<'a> {
    pub name: &'a str,
    pub text: &'a str,
}

impl Source<'_> {
    pub fn problem_at(&self, offset: usize, message: &str, help: &str) -> Error {
        let number = line_number(self.text, offset);
        let line = self.text.lines().nth(number - 1).unwrap_or_default();
        let line: String = line.chars().take(160).collect();
        let message = format!("{}:{number}: {message}\n  {number} | {line}", self.name);
        Error::input(message, help)
    }

    /// Where the key is, or else the nearest table that would contain it.
    fn offset(&self, path: &[&str]) -> usize {
        let Ok(root) = toml::de::DeTable::parse(self.text) else {
            return 0;
        };
        let (mut table, mut offset) = (Some(root.get_ref()), 0);
        for part in path {
            let mut entries = table.into_iter().flatten();
            let Some((key, value)) = entries.find(|(key, _)| key.get_ref() == part) else {
                break;
            };
            (table, offset) = (value.get_ref().as_table(), key.span().start);
        }
        offset
    }

    /// The keys that the file has in a table.
    pub fn keys(&self, path: &[&str]) -> Vec<String> {
        let root: toml::Table = toml::from_str(self.text).unwrap_or_default();
        let table = (path.iter()).try_fold(&root, |table, key| table.get(*key)?.as_table());
        Vec::from_iter(table.into_iter().flat_map(|it| it.keys().cloned()))
    }

    pub fn require(&self, holds: bool, path: &[&str], message: &str, help: &str) -> Result<()> {
        match holds {
            true => Ok(()),
            false => Err(self.problem_at(self.offset(path), message, help)),
        }
    }

    /// Names become IDs, paths and SQL identifiers, so they are limited to letters, digits and `extra`.
    pub fn check_name(&self, path: &[&str], name: &str, extra: &str) -> Result<()> {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || extra.contains(c);
        self.require(
            (1..=64).contains(&name.len())
                && name.chars().all(is_allowed)
                && !name.starts_with(['-', '.']),
            path,
            &format!("invalid name {name:?}"),
            &format!("use 1 to 64 letters, digits and the characters {extra}, and begin with a letter or digit"),
        )
    }

    pub fn check_text(&self, path: &[&str], text: &str) -> Result<()> {
        self.require(
            !text.is_empty() && !text.contains(char::is_control),
            path,
            "the value is empty or contains a control character",
            "write it on one line, without tabs",
        )
    }

    pub fn check_settings(
        &self,
        path: &[&str],
        table: &BTreeMap<String, toml::Value>,
    ) -> Result<()> {
        for (key, value) in table {
            let path = [path, &[key]].concat();
            self.check_name(&path, key, "-_")?;
            let text = setting_text(value).filter(|text| !text.contains(char::is_control));
            self.require(
                text.is_some(),
                &path,
                &format!("`{key}` must be a number, a boolean or one line of text"),
                "put the value in quotes",
            )?;
        }
        Ok(())
    }
}
