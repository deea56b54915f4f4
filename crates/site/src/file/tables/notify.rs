//! `[notify]`.

use serde::Deserialize;

use crate::Result;
use crate::file::Source;

/// In the place of a URL, it stands for the secret `notify.KEY`.
pub const SECRET: &str = "secret";

/// The `[notify]` table.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    mail: Option<Recipients>,
    pub(crate) from: Option<String>,
    smtp: Option<String>,
    webhook: Option<String>,
    chat: Option<String>,
    heartbeat: Option<String>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(untagged, expecting = "an address or a list of addresses")]
enum Recipients {
    One(String),
    Several(Vec<String>),
}

/// Whether the text is a URL for this key.
pub fn is_url(key: &str, text: &str) -> bool {
    let schemes = if key == "smtp" {
        ["smtp://", "smtps://"]
    } else {
        ["http://", "https://"]
    };
    schemes.iter().any(|scheme| {
        text.strip_prefix(scheme)
            .is_some_and(|rest| !rest.is_empty())
    }) && text.chars().all(|c| c.is_ascii_graphic())
}

impl Settings {
    pub(crate) fn recipients(&self) -> &[String] {
        match &self.mail {
            None => &[],
            Some(Recipients::One(address)) => std::slice::from_ref(address),
            Some(Recipients::Several(addresses)) => addresses,
        }
    }

    /// Each stated URL, with its key.
    pub(crate) fn urls(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let all = [
            ("smtp", &self.smtp),
            ("webhook", &self.webhook),
            ("chat", &self.chat),
            ("heartbeat", &self.heartbeat),
        ];
        all.into_iter()
            .filter_map(|(key, url)| Some((key, url.as_deref()?)))
    }

    pub(crate) fn needs_sendmail(&self) -> bool {
        self.smtp.is_none() && !self.recipients().is_empty()
    }

    pub(crate) fn validate(&self, source: &Source<'_>) -> Result<()> {
        let has_target = !self.recipients().is_empty() || self.urls().any(|(key, _)| key != "smtp");
        source.require(
            has_target,
            &["notify"],
            "[notify] names no recipient",
            "add `mail`, `webhook`, `chat` or `heartbeat`",
        )?;
        for (key, address) in self
            .recipients()
            .iter()
            .map(|address| ("mail", address))
            .chain(self.from.iter().map(|address| ("from", address)))
        {
            let is_part = |part: &str| {
                !part.is_empty()
                    && !part.starts_with('-')
                    && part
                        .chars()
                        .all(|c| c.is_ascii_alphanumeric() || "+-_.=".contains(c))
            };
            let is_address = address
                .split_once('@')
                .is_some_and(|(name, domain)| is_part(name) && is_part(domain));
            source.require(
                is_address,
                &["notify", key],
                &format!("{address:?} is not a mail address"),
                "write it as \"ops@example.org\", and several as a list",
            )?;
        }
        for (key, url) in self.urls() {
            let example = if key == "smtp" {
                "smtp://mail.example.org:587"
            } else {
                "https://example.org/hook"
            };
            let help = format!(
                "write it as \"{example}\"; or write \"{SECRET}\", and put it into the secrets file as \"notify.{key}\""
            );
            source.require(
                url == SECRET || is_url(key, url),
                &["notify", key],
                &format!("`{key}` is not a URL of its kind"),
                &help,
            )?;
            let has_password = url
                .split('/')
                .nth(2)
                .is_some_and(|authority| authority.contains('@'));
            source.require(
                !has_password,
                &["notify", key],
                &format!(
                    "`{key}` contains a password, and the cluster stores the site file's values"
                ),
                &help,
            )?;
        }
        Ok(())
    }
}
