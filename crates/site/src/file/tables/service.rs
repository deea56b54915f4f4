//! `[services.NAME]`.

use std::collections::BTreeMap;
use std::num::NonZeroU16;

use serde::Deserialize;

/// A `[services.NAME]` table.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    pub databases: Option<Vec<String>>,
    /// More accounts, which may change the rows of its databases.
    #[serde(default)]
    pub read_write: Vec<String>,
    /// More accounts, which may read them.
    #[serde(default)]
    pub read_only: Vec<String>,
    /// This run installs it, and leaves its databases empty for an import.
    #[serde(skip)]
    pub awaits_import: bool,
    /// Whether `up` also installs and runs it.
    #[serde(default)]
    pub run: bool,
    pub(crate) workers: Option<NonZeroU16>,
    /// Whether it reads oslo.config's files, and logs in to Keystone.
    #[serde(default = "yes")]
    pub openstack: bool,
    #[serde(default)]
    pub packages: Vec<String>,
    /// Commands that run once, on one controller, before its first start.
    #[serde(default)]
    pub setup: Vec<String>,
    /// The site file adds to those of a built-in service.
    #[serde(skip)]
    pub has_own_setup: bool,
    /// Commands that run after each update of a controller's packages.
    #[serde(default)]
    pub upgrade: Vec<String>,
    #[serde(default)]
    pub apis: Vec<Api>,
    /// Units that run on every controller. An API's unit need not be listed.
    #[serde(default)]
    pub(crate) units: Vec<String>,
    /// How many of those are built in.
    #[serde(skip)]
    pub(crate) built_in_units: usize,
    /// Units that run on one controller at a time.
    #[serde(default)]
    pub single_units: Vec<String>,
    /// Sections of its settings that get its Keystone account.
    #[serde(default)]
    pub logins: Vec<String>,
    /// A directory that all controllers share.
    pub store: Option<String>,
    /// More options for its settings file, by section.
    #[serde(default)]
    pub settings: BTreeMap<String, BTreeMap<String, toml::Value>>,
}

/// An HTTP server behind the virtual address.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Api {
    /// Its unit. It is also the name of HAProxy's section.
    pub unit: String,
    /// Its port at the virtual address.
    pub port: NonZeroU16,
    pub(crate) own_port: Option<NonZeroU16>,
    /// Its port at the entrances, if not the usual one.
    pub(crate) entrance_port: Option<NonZeroU16>,
    /// The path of the health check.
    #[serde(default = "root")]
    pub health: String,
    /// A WSGI script, or `MODULE:NAME`. With one, `up` writes the unit.
    pub wsgi: Option<String>,
    /// Its type in Keystone's catalog, if it has an entry there.
    pub catalog_type: Option<String>,
    #[serde(default)]
    pub(crate) catalog_path: String,
    /// Paths to which a POST may be sent twice.
    #[serde(default)]
    pub repeatable: Vec<String>,
}

fn yes() -> bool {
    true
}

fn root() -> String {
    "/".to_owned()
}
