//! `[security]`.

use serde::Deserialize;
use serde::{Deserializer, de};

use crate::file::Network;

/// The `[security]` table.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Settings {
    pub(crate) tls: Tls,
    pub(crate) firewall: bool,
    /// Who may reach the database and the brokers, beside the hosts. `None` is anyone.
    pub(crate) client_networks: Option<Vec<Network>>,
    /// DNS names of the virtual address, for the database's certificate. Clients' settings get the first.
    pub(crate) database_names: Vec<String>,
    /// Database accounts that may log in without TLS.
    pub(crate) accounts_without_tls: Vec<String>,
    /// Networks from which every database account may do so.
    pub(crate) networks_without_tls: Vec<Network>,
    /// The DNS name of the public APIs.
    pub(crate) api_name: Option<String>,
    /// The file with their certificate chain, relative to the site file.
    pub api_certificate: Option<String>,
    /// The file with its key, if the first does not contain it.
    pub api_key: Option<String>,
    pub(crate) token_key_rotation: String,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            tls: Tls::Required,
            firewall: true,
            client_networks: None,
            database_names: Vec::new(),
            accounts_without_tls: Vec::new(),
            networks_without_tls: Vec::new(),
            api_name: None,
            api_certificate: None,
            api_key: None,
            token_key_rotation: "1d".into(),
        }
    }
}

impl Settings {
    /// Whether some of the database's clients need TLS, and others do not.
    pub(crate) fn has_exceptions(&self) -> bool {
        let is_empty = self.accounts_without_tls.is_empty() && self.networks_without_tls.is_empty();
        self.tls.is_required() && !is_empty
    }
}

/// How the services' links are protected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tls {
    Off,
    /// The site's own services use TLS, and its servers also accept clear text.
    Optional,
    Required,
}

impl Tls {
    pub fn is_offered(self) -> bool {
        self != Self::Off
    }

    pub fn is_required(self) -> bool {
        self == Self::Required
    }
}

impl<'de> Deserialize<'de> for Tls {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> std::result::Result<Self, D::Error> {
        match toml::Value::deserialize(deserializer)? {
            toml::Value::Boolean(true) => Ok(Self::Required),
            toml::Value::Boolean(false) => Ok(Self::Off),
            toml::Value::String(word) if word == "optional" => Ok(Self::Optional),
            _ => Err(de::Error::custom(
                "`tls` must be true, false or \"optional\"",
            )),
        }
    }
}
