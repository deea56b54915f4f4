//! What makes a secrets file valid, and the secrets that `up` generates.

use std::collections::BTreeMap;

use quorate_credentials::certificate;

use crate::common;
use crate::file::Site;
use crate::file::tables::notify;
use crate::secrets::{Entry, FENCING, Secrets, line, random};
use crate::services::security::authorities;
use crate::services::{self, backup, rabbitmq};
use crate::{Error, Result, line_number};

impl Secrets {
    /// Reads the text of the file `name`; `resolve` gives the value of each entry. Errors never quote the text.
    pub fn parse(
        name: &str,
        text: &str,
        resolve: impl Fn(Entry) -> std::result::Result<String, String>,
    ) -> Result<Self> {
        Self::parse_some(name, text, |_| true, resolve)
    }

    /// Takes the secrets that two sites have in common from the other site's secrets file. Returns the lines to append to this site's.
    pub fn share(
        &mut self,
        name: &str,
        text: &str,
        resolve: impl Fn(Entry) -> std::result::Result<String, String>,
    ) -> Result<String> {
        let Self(theirs) =
            Self::parse_some(name, text, services::other_site::is_shared_secret, resolve)?;
        let entries: BTreeMap<String, Entry> = toml::from_str(text).unwrap_or_default();
        // A reference keeps its value out of the file, so it is not copied.
        let is_usable = |key: &String| {
            self.0
                .get(key)
                .map_or(matches!(entries.get(key), Some(Entry::Value(_))), |own| {
                    *own == theirs[key]
                })
        };
        let unequal = Vec::from_iter(
            theirs
                .keys()
                .filter(|key| !is_usable(key))
                .map(String::as_str),
        );
        if !unequal.is_empty() {
            return Err(Error::input(
                format!(
                    "both sites need the same value of {}, and {name} has another one",
                    unequal.join(", ")
                ),
                "give both secrets files the same lines; for a site that is not built yet, delete its lines, and `quorate up` copies the other's",
            ));
        }
        let mut lines = String::new();
        for (key, value) in theirs {
            self.0.entry(key).or_insert_with_key(|key| {
                lines += &line(key, &value);
                value
            });
        }
        Ok(lines)
    }

    fn parse_some(
        name: &str,
        text: &str,
        is_wanted: fn(&str) -> bool,
        resolve: impl Fn(Entry) -> std::result::Result<String, String>,
    ) -> Result<Self> {
        let help = "write each secret as \"NAME\" = 'VALUE', { file = \"PATH\" }, { env = \"VARIABLE\" } or { command = \"LINE\" }";
        let error = |offset, what: &str| {
            let line = line_number(text, offset);
            Error::input(format!("{name}:{line}: {what}"), help)
        };
        let entries: BTreeMap<String, toml::Spanned<Entry>> = toml::from_str(text)
            .map_err(|cause| error(cause.span().map_or(0, |s| s.start), "invalid entry"))?;
        let mut values = BTreeMap::new();
        for (key, entry) in entries.into_iter().filter(|(key, _)| is_wanted(key)) {
            let offset = entry.span().start;
            let value = resolve(entry.into_inner()).map_err(|why| error(offset, &why))?;
            // RabbitMQ's agent passes the cookie to a shell unquoted.
            let (is_valid, rule) = match key.as_str() {
                rabbitmq::COOKIE_SECRET => (
                    value.chars().all(|c| c.is_ascii_alphanumeric()),
                    "must consist of letters and digits",
                ),
                backup::KEY_SECRET => (
                    backup::key::is_valid(&value),
                    "must be a key from age-keygen, or several with one space between them",
                ),
                name if authorities::is_one(name) => (
                    authorities::is_valid(name, &value),
                    "must be a CA as `quorate up` generated it, under a name that ends with a number",
                ),
                _ => (
                    !value.contains(char::is_control),
                    "must not contain a control character",
                ),
            };
            if value.is_empty() {
                return Err(error(offset, &format!("the secret `{key}` is empty")));
            }
            if !is_valid {
                return Err(error(offset, &format!("the secret `{key}` {rule}")));
            }
            values.insert(key, value);
        }
        Ok(Self(values))
    }

    /// Generates the secrets that the site needs and that are missing. Returns the lines to append to the file.
    pub fn generate_missing(&mut self, site: &Site) -> String {
        let mut lines = String::new();
        let mut names = Vec::from_iter(services::of(site).iter().flat_map(|it| it.secrets(site)));
        names.extend(
            site.security
                .iter()
                .flat_map(|_| authorities::missing(self)),
        );
        for name in names {
            self.0.entry(name).or_insert_with_key(|name| {
                let value = match name.as_str() {
                    backup::KEY_SECRET => backup::key::encode(&random()),
                    name if authorities::is_one(name) => authorities::generate(),
                    _ => data_encoding::HEXLOWER.encode(&random::<20>()),
                };
                lines += &line(name, &value);
                value
            });
        }
        lines
    }

    /// Adds the operator's certificate of the public APIs, with its key. `files` names where the text is from.
    pub fn add_api_certificate(&mut self, site: &Site, files: &str, text: &str) -> Result<()> {
        let help = "give the certificate first, then its intermediate CAs, and its key in the same file or as `api_key`";
        certificate::with_key(text).map_err(|why| Error::input(format!("{files}: {why}"), help))?;
        let name = site.security.as_ref().and_then(|it| it.api_name.as_deref());
        let name = name.unwrap_or_default();
        if !certificate::is_for(text, name) {
            let message = format!("{files}: the certificate is not valid for `{name}`");
            return Err(Error::input(
                message,
                "correct `api_name`, or use another certificate",
            ));
        }
        let lines = text.lines().map(str::trim).filter(|it| !it.is_empty());
        let text = String::from_iter(lines.map(|line| format!("{line}\n")));
        self.0
            .insert(common::security::PUBLIC_SECRET.to_owned(), text);
        Ok(())
    }

    /// Fails if a secret that only the operator knows is missing.
    pub fn require_given(&self, site: &Site, file: &str) -> Result<()> {
        for (key, _) in site
            .notify
            .iter()
            .flat_map(notify::Settings::urls)
            .filter(|(_, url)| *url == notify::SECRET)
        {
            if !notify::is_url(key, self.get(&format!("notify.{key}"))) {
                return Err(Error::input(
                    format!("{file} does not contain a valid URL for `{key}` of [notify]"),
                    format!("add the line \"notify.{key}\" = 'URL'"),
                ));
            }
        }
        let hosts = services::fencing::hosts_with_secrets(site);
        if hosts.iter().any(|name| self.fencing(name).is_empty()) {
            return Err(Error::input(
                format!("{file} does not contain the password of the BMCs or other fence devices"),
                format!(
                    "add the line \"{FENCING}\" = 'PASSWORD'; for hosts without such devices, write the site file with `quorate blueprint --fence none`"
                ),
            ));
        }
        match common::fencing::levels::all(site)
            .filter_map(common::fencing::levels::Level::secret)
            .find(|it| self.get(it).is_empty())
        {
            Some(name) => Err(Error::input(
                format!("{file} does not contain the password of a fencing level"),
                format!("add the line \"{name}\" = 'PASSWORD'"),
            )),
            None => Ok(()),
        }
    }
}
