//! The secrets file: a value for each name, or a reference to a file or an environment variable.

use std::collections::BTreeMap;

use ring::rand::{SecureRandom, SystemRandom};
use serde::Deserialize;

use crate::quote;

/// The secret of the fence devices. `fencing.HOST` overrides it for one host.
pub const FENCING: &str = "fencing";

/// The first lines of a new secrets file.
pub const HEADER: &str = "# Secrets of the site. Keep a copy in a safe place. To rotate one, change it or delete its line, and run `quorate up`.\n\
                          # In place of a value, write { file = \"PATH\" } or { env = \"NAME\" }.\n";

/// Where a secret comes from.
#[derive(Deserialize)]
#[serde(untagged)]
pub enum Entry {
    /// It is in the secrets file.
    Value(String),
    /// It is the first line of another file.
    File {
        /// The path, relative to the secrets file.
        file: String,
    },
    /// It is in the environment.
    Environment {
        /// The variable's name.
        env: String,
    },
    /// It is the first line that a command prints.
    Command {
        /// A line for sh, which runs in the directory of the secrets file.
        command: String,
    },
}

/// The values by name. It has no `Debug`, so that it cannot be logged.
#[derive(Default)]
pub struct Secrets(pub(crate) BTreeMap<String, String>);

impl Secrets {
    pub(crate) fn get(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }

    /// The secrets whose names have a prefix, by the rest of their names.
    pub(crate) fn below(&self, prefix: &str) -> impl Iterator<Item = (&str, &str)> {
        let all = self.0.iter();
        all.filter_map(move |(name, value)| Some((name.strip_prefix(prefix)?, value.as_str())))
    }

    pub(crate) fn fencing(&self, host: &str) -> &str {
        match self.get(&format!("{FENCING}.{host}")) {
            "" => self.get(FENCING),
            own => own,
        }
    }

    /// The text without secrets: neither the current ones, nor earlier ones in the places where `up` writes them.
    pub(crate) fn mask(&self, text: &str) -> String {
        let mut values: Vec<&String> = self.0.values().collect();
        values.sort_by_key(|value| std::cmp::Reverse(value.len()));
        let mut text = text.to_owned();
        for value in values {
            text = text.replace(value, MASK).replace(&quote::url(value), MASK);
        }
        text.split_inclusive('\n').map(mask_line).collect()
    }
}

const MASK: &str = "******";

fn mask_line(line: &str) -> String {
    if let Some((name, _)) = line.split_once('=')
        && name.trim_end().to_lowercase().ends_with("password")
    {
        return format!("{name}= {MASK}\n");
    }
    if !line.contains("://") {
        return line.to_owned();
    }
    let mask_credentials = |part: &str| match part.rsplit_once(':') {
        Some((before, after)) if part.ends_with('@') && !after.starts_with("//") => {
            format!("{before}:{MASK}@")
        }
        _ => part.to_owned(),
    };
    line.split_inclusive('@').map(mask_credentials).collect()
}

/// One line of a secrets file.
pub fn line(name: &str, value: &str) -> String {
    format!("{} = {}\n", quote::toml(name), quote::toml(value))
}

pub(crate) fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    let filled = SystemRandom::new().fill(&mut bytes);
    filled.expect("the kernel provides random numbers");
    bytes
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::Result;
    use crate::file::Site;
    use crate::services::security::authorities;

    pub fn parse(text: &str) -> Result<Secrets> {
        Secrets::parse("secrets.toml", text, |entry| match entry {
            Entry::Value(value) => Ok(value),
            Entry::File { file: name }
            | Entry::Environment { env: name }
            | Entry::Command { command: name } => Ok(format!("of{name}")),
        })
    }

    #[test]
    fn generated_secrets_are_kept_and_not_generated_again() {
        let site = Site::parse("site.toml", &crate::blueprint::tests::example()).unwrap();
        let given = "\"mariadb.nova\" = { env = \"X\" }\n";
        let mut first = parse(given).unwrap();
        let added = first.generate_missing(&site);
        let mut second = parse(&format!("{given}{added}")).unwrap();
        assert_eq!(second.generate_missing(&site), "");
        assert_eq!(second.get("mariadb.nova"), "ofX");
        assert_eq!(second.get("mariadb.keystone").len(), 40);
        assert!(first.0 == second.0);
    }

    #[test]
    fn when_the_signing_ca_is_deleted_the_one_that_clients_trust_takes_over() {
        let site = Site::parse("site.toml", &crate::blueprint::tests::example()).unwrap();
        let mut first = Secrets::default();
        let text = first.generate_missing(&site);
        let kept = text.lines().filter(|line| !line.contains("tls.ca.1"));
        let mut second = parse(&Vec::from_iter(kept).join("\n")).unwrap();
        assert!(
            second
                .generate_missing(&site)
                .starts_with("\"tls.ca.3\" = ")
        );
        let [before, after] = [&first, &second].map(authorities::trusted);
        assert!(authorities::issuer(&second).starts_with(&before[1]));
        assert!(after.len() == 2 && !after.contains(&before[0]));
        assert!(parse("\"tls.ca.1\" = 'abc'").is_err());
    }

    #[test]
    fn an_error_names_the_line_without_quoting_it() {
        let error = parse("a = 'x'\nb = hunter2\n").err().unwrap();
        assert!(error.message.starts_with("secrets.toml:2:"));
        assert!(!format!("{error:?}").contains("hunter2"));
    }

    #[test]
    fn current_and_earlier_secrets_are_masked() {
        let secrets = parse("a = 'new/one'").unwrap();
        let masked = secrets.mask(
            "-url = rabbit://u:old1@h:1,u:old1@i:1/v\n+c = x://u:new%2Fone@h\n-password = \"old2\"\nlog new/one\n",
        );
        assert!(
            !masked.contains("old") && !masked.contains("new"),
            "{masked}"
        );
        assert!(masked.contains("@i:1/v"), "{masked}");
    }
}
