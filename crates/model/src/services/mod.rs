//! Lint of the files of the services that a cluster runs: databases, load balancers, brokers.
//!
//! The configuration alone looks right while `my.cnf` says that the cluster has other members. These checks
//! read the files as text, beside the configuration; finding and opening them is the caller's.

mod haproxy;
mod lines;
mod memcached;
mod my_cnf;
mod openstack;
pub mod option_file;
mod rabbitmq;
pub mod replicas;
pub mod statistics;
#[cfg(test)]
mod tests;
mod transfer;

use std::collections::{BTreeMap, BTreeSet};

use crate::cib::{Configuration, Operation};
use crate::diag::Diagnostic;
use crate::lint::{View, default_timeout_ms, views};
use crate::times;
pub(crate) use my_cnf::refused_timers;
pub(crate) use rabbitmq::mirrored as mirrored_queues;
pub use transfer::{Join, joins, tells_of_a_join};

/// Largest file that is read, in bytes. Of a longer log only some lines need to be kept (`tells_of_a_join`).
pub const FILE_BYTES_MAX: usize = 1 << 20;

/// What a file is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// An option file of MariaDB or MySQL.
    MyCnf,
    /// A configuration of HAProxy.
    Haproxy,
    /// A script or policy file with `rabbitmqctl` commands, `rabbitmq.conf` or `rabbitmq-env.conf`.
    Rabbitmq,
    /// The error log of a database server.
    DatabaseLog,
    /// Memcached's own file.
    Memcached,
    /// A file of a service that uses caches and brokers (`nova.conf`, `keystone.conf` ...).
    OpenStack,
    /// As whom the galera agent looks at its database: variables of a shell.
    Account,
}

/// Services whose files name caches and brokers.
const OPENSTACK: [&str; 9] = [
    "keystone",
    "nova",
    "glance",
    "neutron",
    "cinder",
    "heat",
    "placement",
    "openstack",
    "horizon",
];

impl Kind {
    /// Guesses from a path: its last name counts first, since a folder may hold files of several services.
    #[must_use]
    pub fn of(path: &str) -> Option<Self> {
        let name = path.rsplit('/').next().unwrap_or(path);
        let is_log = [".log", ".err"].iter().any(|end| name.ends_with(end));
        if is_log && (path.contains("mysql") || path.contains("mariadb")) {
            return Some(Self::DatabaseLog);
        }
        Self::named(name).or_else(|| Self::named(path).filter(|_| !is_log))
    }

    fn named(name: &str) -> Option<Self> {
        if name.ends_with(".cnf") && !name.contains("openssl") {
            Some(Self::MyCnf)
        } else if name.contains("haproxy") {
            Some(Self::Haproxy)
        } else if name.contains("rabbitmq") {
            Some(Self::Rabbitmq)
        } else if name.contains("memcached") {
            Some(Self::Memcached)
        } else if OPENSTACK.iter().any(|service| name.contains(service)) {
            Some(Self::OpenStack)
        } else {
            None
        }
    }

    /// Guesses from what is in it.
    #[must_use]
    pub fn of_text(text: &str) -> Option<Self> {
        let begins = |word: &str| text.lines().any(|line| line.trim_start().starts_with(word));
        if my_cnf::is_option_file(text) {
            Some(Self::MyCnf)
        } else if haproxy::is_configuration(text) {
            Some(Self::Haproxy)
        } else if ["rabbitmqctl ", "${OCF_RESKEY_ctl} "]
            .into_iter()
            .any(begins)
        {
            Some(Self::Rabbitmq)
        } else if begins("MYSQL_PASSWORD=") {
            Some(Self::Account)
        } else if ["[keystone_authtoken]", "[cache]", "[oslo_messaging"]
            .into_iter()
            .any(begins)
        {
            Some(Self::OpenStack)
        } else {
            None
        }
    }

    /// Whether a file is surely a service's own, and no configuration of a cluster.
    #[must_use]
    pub fn of_service(path: &str) -> bool {
        let name = path.rsplit('/').next().unwrap_or(path);
        let is_settings = [".cnf", ".cfg", ".conf"]
            .iter()
            .any(|end| name.ends_with(end));
        is_settings && Self::named(name).is_some()
    }
}

/// A file to check.
#[derive(Debug, Clone, Copy)]
pub struct File<'a> {
    /// What the user calls it.
    pub name: &'a str,
    /// Its text.
    pub text: &'a str,
    /// What it is for.
    pub kind: Kind,
    /// Who may read it.
    pub readers: Readers,
}

/// Who may read a file, by its mode.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Readers {
    /// Its owner and its group; or nobody knows.
    #[default]
    Owner,
    /// Every account of the host.
    Everybody,
}

/// MariaDB's `max_connections` where nothing sets it.
const MAX_CONNECTIONS: u64 = 151;

/// What is known beyond the file itself.
#[derive(Debug, Clone, Default)]
pub struct Surroundings {
    /// Node names of the cluster, lower case; empty when unknown.
    pub nodes: Vec<String>,
    /// What the database's option files set, taken together.
    pub options: BTreeMap<String, String>,
    /// Options that a later one overrides, in the same file or through an include: file name and offset.
    pub overridden: BTreeSet<(String, usize)>,
    /// `max_connections` of the database, where its files were read.
    pub max_connections: Option<u64>,
    /// Shortest time that the cluster gives a Galera server to join, milliseconds.
    pub promote_timeout_ms: Option<u64>,
    /// Galera's third vote, where the cluster runs it.
    pub arbitrator: Option<Arbitrator>,
    /// The database is a single one: Galera's rules are not for it.
    pub is_plain: bool,
    /// The cluster's virtual addresses.
    pub virtual_addresses: Vec<String>,
    /// The vhost of the cluster's brokers, where it is known.
    pub vhost: Option<String>,
}

/// What `garbd` is told.
#[derive(Debug, Clone, Default)]
pub struct Arbitrator {
    /// The group that it joins.
    pub group: String,
    /// Provider options, divided by semicolons.
    pub options: String,
}

impl Surroundings {
    /// Collects from the configuration and from the files themselves.
    #[must_use]
    pub fn gather(configuration: &Configuration, files: &[File<'_>]) -> Self {
        let option_files = || files.iter().filter(|file| file.kind == Kind::MyCnf);
        let texts: Vec<(&str, &str)> = option_files().map(|f| (f.name, f.text)).collect();
        let mut options = BTreeMap::new();
        let mut overridden = BTreeSet::new();
        for settings in option_file::in_reading_order(&texts) {
            let mut latest = BTreeMap::new();
            for (file, setting) in settings.into_iter().filter(|(_, s)| s.is_for_server()) {
                let place = (texts[file].0.to_owned(), setting.span.start);
                overridden.extend(latest.insert(setting.name.clone(), place));
                options.insert(setting.name, setting.value);
            }
        }
        options.extend(on_command_line(configuration));
        let own = || option_files().any(|file| my_cnf::is_of_server(file.text));
        let max_connections = match options.get("max_connections") {
            Some(value) => option_file::number(value),
            None => own().then_some(MAX_CONNECTIONS),
        };
        Self {
            nodes: configuration
                .nodes
                .iter()
                .map(|node| node.uname.to_lowercase())
                .collect(),
            options,
            overridden,
            max_connections,
            promote_timeout_ms: promote_timeout_ms(configuration),
            arbitrator: views(configuration)
                .iter()
                .find(|view| view.agent_type() == "garbd")
                .map(arbitrator),
            is_plain: views(configuration)
                .iter()
                .any(|view| ["mysql", "mariadb"].contains(&view.agent_type()))
                && !views(configuration)
                    .iter()
                    .any(|view| view.agent_type() == "galera"),
            virtual_addresses: parameters(configuration, &["IPaddr2", "IPaddr", "address"], "ip"),
            vhost: parameters(configuration, &["rabbitmq-server-ha"], "default_vhost")
                .into_iter()
                .chain(site_vhost(configuration))
                .next(),
        }
    }

    /// How a server that lacks everything gets it; MariaDB's own way is this one.
    fn transfers_by_rsync(&self) -> bool {
        let method = self.options.get("wsrep_sst_method");
        method.is_none_or(|method| matches!(method.as_str(), "rsync" | "rsync_wan"))
    }
}

/// The values of one parameter of all resources with one of these agents.
fn parameters(configuration: &Configuration, agents: &[&str], name: &str) -> Vec<String> {
    let views = views(configuration);
    let matching = views
        .iter()
        .filter(|view| agents.contains(&view.agent_type()));
    matching
        .filter_map(|view| view.parameter(name)?.value.clone())
        .collect()
}

/// A broker that runs as a systemd unit has no parameters, so `quorate up` records its vhost in the description.
fn site_vhost(configuration: &Configuration) -> Option<String> {
    let views = views(configuration);
    let broker = views
        .iter()
        .find(|view| view.agent_type() == "rabbitmq-server")?;
    let description = broker.primitive.description.as_ref()?;
    description.strip_prefix("vhost=").map(str::to_owned)
}

/// What the servers' command line sets: it overrules their files.
fn on_command_line(configuration: &Configuration) -> Vec<(String, String)> {
    let views = views(configuration);
    let galera = views.iter().find(|view| view.agent_type() == "galera");
    let parameters = galera.and_then(|view| view.parameter("additional_parameters"));
    let text = parameters.and_then(|pair| pair.value.as_deref());
    let options = text.unwrap_or("").split_whitespace();
    let named = options.filter_map(|word| word.strip_prefix("--")?.split_once('='));
    named
        .map(|(name, value)| (option_file::option_name(name), value.to_owned()))
        .collect()
}

fn arbitrator(view: &View<'_>) -> Arbitrator {
    let said = |name: &str| {
        let value = view.parameter(name).and_then(|pair| pair.value.as_deref());
        // The agent hands them to a shell, for which they are quoted once more.
        value.unwrap_or("").trim_matches(['\'', '"']).to_owned()
    };
    Arbitrator {
        group: said("wsrep_cluster_name"),
        options: said("options"),
    }
}

/// Galera's own `evs.suspect_timeout`, milliseconds.
pub const SUSPECT_TIMEOUT_MS: u64 = 5_000;

/// After how long Galera misses a server that died, by the servers' command line, which overrules their option files.
#[must_use]
pub fn suspect_timeout_of_servers_ms(configuration: &Configuration) -> Option<u64> {
    let views = views(configuration);
    let galera = views.iter().find(|view| view.agent_type() == "galera")?;
    let parameters = galera.parameter("additional_parameters")?;
    // The agent hands it over without a shell's quotes: one word.
    let mut words = parameters
        .value
        .as_deref()?
        .split_whitespace()
        .filter_map(|word| word.split_once('='));
    let is_it = |name: &str| name.replace('_', "-") == "--wsrep-provider-options";
    let (_, options) = words.find(|(name, _)| is_it(name))?;
    my_cnf::suspect_ms(options)
}

/// The same by the arbitrator's timers, which are the servers' (or it would be left behind).
#[must_use]
pub fn suspect_timeout_of_arbitrator_ms(configuration: &Configuration) -> Option<u64> {
    let views = views(configuration);
    let garbd = views.iter().find(|view| view.agent_type() == "garbd")?;
    my_cnf::suspect_ms(&arbitrator(garbd).options)
}

/// The same as a server's option files say it, in the order in which the server reads them; nothing where they are of
/// no Galera server.
#[must_use]
pub fn suspect_timeout_in_files_ms(files: &[String]) -> Option<u64> {
    let mut told = None;
    for text in files {
        for setting in option_file::settings(text)
            .iter()
            .filter(|s| s.is_for_server())
        {
            match setting.name.as_str() {
                "wsrep_provider_options" => {
                    told = Some(my_cnf::suspect_ms(&setting.value).unwrap_or(SUSPECT_TIMEOUT_MS));
                }
                "wsrep_provider" if setting.value != "none" => {
                    told = told.or(Some(SUSPECT_TIMEOUT_MS));
                }
                _ => {}
            }
        }
    }
    told
}

/// The option file that the configuration's Galera servers are started with, where it names one.
#[must_use]
pub fn galera_option_file(configuration: &Configuration) -> Option<&str> {
    let views = views(configuration);
    let galera = views.iter().find(|view| view.agent_type() == "galera")?;
    galera.parameter("config")?.value.as_deref()
}

/// Where a host has the files of the services that the configuration runs: where a parameter says, else where Debian has
/// them. A database's option file includes others.
#[must_use]
pub fn files_on_hosts(configuration: &Configuration) -> Vec<(Kind, String)> {
    let mut files = Vec::new();
    for view in views(configuration) {
        let said = |name: &str| view.parameter(name).and_then(|pair| pair.value.clone());
        let mut add = |kind, path: Option<String>, usual: &str| {
            files.push((kind, path.unwrap_or_else(|| usual.to_owned())));
        };
        match view.agent_type().trim_end_matches(".service") {
            "galera" => {
                add(Kind::MyCnf, said("config"), "/etc/mysql/my.cnf");
                // The agent tells the server where to write it, whatever the option files say.
                add(Kind::DatabaseLog, said("log"), "/var/log/mysql/error.log");
                add(Kind::Account, None, "/etc/default/clustercheck");
            }
            "mysql" | "mariadb" | "mysqld" => {
                add(Kind::MyCnf, said("config"), "/etc/mysql/my.cnf");
            }
            "galera-python-clustercheck" | "clustercheck" => {
                let usual = "/etc/galera-python-clustercheck/my.cnf";
                add(Kind::MyCnf, said("conf"), usual);
            }
            "haproxy" => add(Kind::Haproxy, said("conffile"), "/etc/haproxy/haproxy.cfg"),
            "rabbitmq-server-ha" | "rabbitmq-cluster" | "rabbitmq-server" => {
                add(Kind::Rabbitmq, None, "/etc/rabbitmq/rabbitmq.conf");
                add(Kind::Rabbitmq, None, "/etc/rabbitmq/rabbitmq-env.conf");
                let policy = said("policy_file");
                files.extend(policy.map(|path| (Kind::Rabbitmq, path)));
            }
            "memcached" => add(Kind::Memcached, None, "/etc/memcached.conf"),
            _ => {}
        }
    }
    let mut seen = Vec::new();
    files.retain(|file| {
        let is_new = !seen.contains(file);
        seen.push(file.clone());
        is_new
    });
    files
}

/// The shortest promotion timeout of a Galera resource.
fn promote_timeout_ms(configuration: &Configuration) -> Option<u64> {
    let default = default_timeout_ms(configuration);
    let timeout = |view: &View<'_>| {
        let said = |operation: &&Operation| {
            let mut extra = operation.extra.iter();
            let (_, value) = extra.find(|(name, _)| name == "timeout")?;
            times::milliseconds(value)
        };
        let operations = view.operations().into_iter();
        let promotions = operations.filter(|operation| operation.name == "promote");
        let shortest = promotions.map(|operation| said(&operation).unwrap_or(default));
        shortest.min().unwrap_or(default)
    };
    let views = views(configuration);
    let databases = views
        .iter()
        .filter(|view| view.agent_type() == "galera" && !view.is_native());
    databases.map(timeout).min()
}

/// Checks one file.
#[must_use]
pub fn check(file: File<'_>, surroundings: &Surroundings) -> Vec<Diagnostic> {
    if file.text.len() > FILE_BYTES_MAX && file.kind != Kind::DatabaseLog {
        return vec![Diagnostic::new(
            crate::diag::Code::TooLarge,
            format!(
                "{} is too large: {} bytes, the limit is {FILE_BYTES_MAX}",
                file.name,
                file.text.len()
            ),
        )];
    }
    let mut found = match file.kind {
        Kind::MyCnf => my_cnf::check(file, surroundings),
        Kind::Haproxy => haproxy::check(file.text, surroundings),
        Kind::Rabbitmq => rabbitmq::check(file.text),
        Kind::DatabaseLog => transfer::check(file.text, surroundings),
        Kind::Memcached => memcached::check_daemon(file.text),
        Kind::OpenStack => [
            memcached::check_client(file.text, file.readers),
            openstack::check(file.text, surroundings),
        ]
        .concat(),
        Kind::Account => my_cnf::check_account(file.text, file.readers),
    };
    found.sort_by_key(|d| d.span.map_or(usize::MAX, |span| span.start));
    found
}
