//! What Galera and the database on shared disks have in common: paths, server options, databases and accounts.

pub mod access;
pub mod account_hosts;
pub mod accounts;
pub mod reachable;
pub mod time_zones;

use std::collections::BTreeMap;

use quorate_mariadb::account;
use quorate_probe::{ACCOUNT, settings as probes};

use super::security::{self, Certificate};
use super::watch;
use crate::Result;
use crate::distribution::Family;
use crate::file::tables::sizes::Size;
use crate::file::{Site, Source, setting_text};
use crate::host::{Script, cmd, sh};
use crate::steps::files::File;
use crate::steps::{Run, Step};

pub const SCRIPTS: &str = include_str!("scripts.sh");

pub const PORT: u16 = 3306;
pub const ERROR_LOG: &str = "/var/log/mysql/error.log";

/// The packages' own unit.
pub const UNIT: &str = "mariadb";

/// The system user and database account of Galera's health check. It authenticates by its socket, so it has no password.
pub const CHECK_USER: &str = "clustercheck";

/// The accounts of MariaDB and of Quorate.
pub const INTERNAL_ACCOUNTS: [&str; 5] = ["root", "mysql", CHECK_USER, ACCOUNT, account::NAME];

/// The name of the secret with root's password.
pub const ROOT_SECRET: &str = "mariadb.root";

/// The name of the secret behind the password of Quorate's own account.
const OWN_SECRET: &str = "database.admin";

/// Options that the agent or the steps rely on.
const RESERVED: [&str; 14] = [
    "bind_address",
    "binlog_format",
    "datadir",
    "innodb_autoinc_lock_mode",
    "log_error",
    "port",
    "socket",
    "user",
    "wsrep_cluster_address",
    "wsrep_cluster_name",
    "wsrep_node_address",
    "wsrep_node_name",
    "wsrep_on",
    "wsrep_provider",
];

/// Options that TLS sets.
const FOR_TLS: [&str; 3] = ["ssl_ca", "ssl_cert", "ssl_key"];
/// The name of the server's certificate.
pub const CERTIFICATE: &str = "database";

/// Options that a site may override.
pub const DEFAULTS: [(&str, &str); 2] = [
    ("innodb_flush_log_at_trx_commit", "1"),
    ("skip_name_resolve", "1"),
];

/// How a distribution installs MariaDB.
pub struct Installation {
    pub packages: &'static [&'static str],
    /// The main option file.
    pub option_file: &'static str,
    /// The site's option file, in a directory that the main one includes.
    pub own_option_file: &'static str,
    pub socket: &'static str,
}

pub fn installation(site: &Site) -> Installation {
    match site.distribution().family {
        Family::Debian => Installation {
            packages: &["mariadb-server"],
            option_file: "/etc/mysql/my.cnf",
            own_option_file: "/etc/mysql/mariadb.conf.d/75-quorate.cnf",
            socket: "/run/mysqld/mysqld.sock",
        },
        Family::Suse => Installation {
            packages: &["mariadb", "mariadb-client"],
            option_file: "/etc/my.cnf",
            own_option_file: "/etc/my.cnf.d/75-quorate.cnf",
            socket: "/var/run/mysql/mysql.sock",
        },
    }
}

/// The site's option file.
pub fn option_file(site: &Site, text: &str) -> File {
    File::new(installation(site).own_option_file, text).verified_by(sh!(verify_server_options))
}

/// With it, `quorate watch` creates the account.
pub fn account_file(secrets: &crate::secrets::Secrets) -> File {
    File::secret(
        account::FILE,
        &account::option_file(secrets.get(OWN_SECRET)),
    )
}

/// The server as `quorate watch` looks after it.
pub fn watched(site: &Site, resource: &str, users: Vec<(String, bool)>) -> probes::Database {
    probes::Database {
        resource: resource.to_owned(),
        socket: installation(site).socket.to_owned(),
        users,
        keeps_servers_equal: site.is_like_one_server(),
        addresses: site.client_addresses(PORT),
        read_addresses: site
            .galera
            .read_port
            .map_or_else(Vec::new, |port| site.client_addresses(port.get())),
        proxies: site
            .controllers()
            .iter()
            .filter(|_| site.may_have_shortcut() || site.entrances.is_some())
            .map(|host| site.address_of(host))
            .collect(),
    }
}

pub fn normalized(option: &str) -> String {
    option.to_lowercase().replace('-', "_")
}

/// The site's options, and the defaults that it does not override.
pub fn options(site: &Site, defaults: &[(&str, &str)]) -> BTreeMap<String, String> {
    let for_backups = super::backup::server_options(site);
    let (tls, own_file) = (site.tls(), security::certificate_file(CERTIFICATE));
    let for_tls = FOR_TLS
        .into_iter()
        .zip([security::TRUSTED_FILE, &own_file, &own_file]);
    let for_tls = for_tls.filter(|_| tls.is_offered());
    let refusal = tls
        .is_required()
        .then_some(("require_secure_transport", "ON"));
    let for_tls = Vec::from_iter(for_tls.chain(refusal));
    // OpenStack does not retry after error 1020.
    let for_openstack = (site.distribution().has_snapshot_isolation && !site.is_database_site())
        .then_some(("loose_innodb_snapshot_isolation", "OFF"));
    let character_set = site
        .is_database_site()
        .then(|| ("character_set_server", character_set(site)));
    let defaults = defaults
        .iter()
        .chain(&for_backups)
        .chain(&for_tls)
        .chain(&for_openstack)
        .chain(&character_set);
    let defaults = defaults.map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    // Of two spellings of one option, the first applies.
    let own = site.mariadb.iter().rev();
    let own = own.map(|(name, value)| (normalized(name), setting_text(value).unwrap_or_default()));
    let mut options = BTreeMap::new();
    let sizes = site
        .derived_sizes()
        .into_iter()
        .filter(Size::is_server_option)
        .map(|it| (it.name.to_owned(), it.value));
    options.extend(defaults.chain(sizes).chain(own));
    options
}

/// The character set of new databases. OpenStack's schemas expect three bytes for a character.
fn character_set(site: &Site) -> &'static str {
    match site.is_database_site() {
        true => "utf8mb4",
        false => "utf8",
    }
}

pub fn certificate(site: &Site) -> Certificate {
    Certificate {
        name: CERTIFICATE,
        group: "mysql",
        reload: vec![installation(site).socket.to_owned()],
    }
}

/// The probes of the database. `own` is where this host's server listens, if it has one.
pub fn probed(site: &Site, resource: &str, own: Option<std::net::IpAddr>) -> probes::Service {
    let service = probes::Service {
        name: probes::DATABASE.to_owned(),
        resource: resource.to_owned(),
        instance: own.map(|it| watch::secured(site, it, PORT, probes::Request::SqlRead)),
        ..probes::Service::default()
    };
    watch::as_clients(site, PORT, |_| probes::Request::SqlWrite, service)
}

/// The name of the secret with a service's password.
pub fn secret_of(service: &str) -> String {
    format!("mariadb.{service}")
}

pub fn secrets(site: &Site) -> Vec<String> {
    let accounts = access::declared(site).into_keys().map(secret_of);
    Vec::from_iter(
        [ROOT_SECRET, OWN_SECRET]
            .map(str::to_owned)
            .into_iter()
            .chain(accounts),
    )
}

/// Checks `[mariadb]`, and the services' accounts and databases.
pub fn validate(site: &Site, source: &Source<'_>) -> Result<()> {
    source.check_settings(&["mariadb"], &site.mariadb)?;
    for key in site.mariadb.keys() {
        let name = normalized(key);
        let is_for_tls = site.tls().is_offered() && FOR_TLS.contains(&name.as_str());
        let is_for_galera = site.storage.is_some() && name == super::galera::PROVIDER_OPTIONS;
        source.require(
            !RESERVED.contains(&name.as_str()) && !is_for_tls && !is_for_galera,
            &["mariadb", key],
            &format!("`{key}` cannot be changed: the cluster depends on its value"),
            "remove the line",
        )?;
    }
    let mut seen = Vec::from_iter(
        site.services
            .iter()
            .flat_map(|(name, service)| {
                service
                    .read_write
                    .iter()
                    .chain(&service.read_only)
                    .chain([name])
            })
            .map(String::as_str)
            .chain(INTERNAL_ACCOUNTS),
    );
    for (key, users) in [
        ("monitoring", &site.accounts.monitoring),
        ("dump", &site.accounts.dump),
    ] {
        for user in users {
            source.check_name(&["accounts", key], user, "_")?;
            source.require(
                !seen.contains(&user.as_str()),
                &["accounts", key],
                &format!("`{user}` is already another account"),
                "choose another name",
            )?;
            seen.push(user);
        }
    }
    let mut taken = vec![
        "mysql",
        "sys",
        "information_schema",
        "performance_schema",
        ACCOUNT,
    ];
    for name in site.services.keys() {
        let at = |key| ["services", name.as_str(), key];
        source.check_name(&at(""), name, "_")?;
        source.require(
            !["root", "mysql", CHECK_USER, ACCOUNT].contains(&name.as_str()),
            &at(""),
            &format!("`{name}` is the name of an internal database account"),
            "choose another name for the service",
        )?;
        let (settings, mut seen) = (&site.services[name], INTERNAL_ACCOUNTS.to_vec());
        for (key, users) in [
            ("read_write", &settings.read_write),
            ("read_only", &settings.read_only),
        ] {
            for user in users {
                source.check_name(&at(key), user, "_")?;
                source.require(
                    !seen.contains(&user.as_str()) && !site.services.contains_key(user),
                    &at(key),
                    &format!(
                        "`{user}` is listed twice, or is the account of a service or of Quorate"
                    ),
                    "choose another name",
                )?;
                seen.push(user);
            }
        }
        for database in site.databases_of(name) {
            source.check_name(&at("databases"), database, "_")?;
            source.require(
                !taken.contains(&database),
                &at("databases"),
                &format!("the database `{database}` belongs to MariaDB or to another service"),
                "give each database to one service",
            )?;
            taken.push(database);
        }
    }
    Ok(())
}

/// The condition that a host has a server process.
pub fn is_running() -> Script {
    cmd!["pidof", "mariadbd", "mysqld"]
}

/// The end of the server's log.
pub fn log() -> Script {
    sh!(end_of_server_log, ERROR_LOG)
}

/// Brings the system tables of a host's running server up to its version. The other servers do that themselves.
pub fn upgrade_tables(run: &Run<'_>, host: &str) -> Result<()> {
    let socket = format!("--socket={}", installation(run.site).socket);
    let upgrade = sh!(
        as_administrator,
        account::FILE,
        socket,
        "mariadb-upgrade",
        "--skip-write-binlog"
    );
    let step = Step::new(host, "system tables").log(log());
    run.once(&step, || run.execute(host, &upgrade.quietly()))
}

/// Saves databases in a new file whose path begins with `prefix`.
pub fn dump(run: &Run<'_>, host: &str, databases: &[&str], prefix: &str) -> Result<()> {
    let socket = format!("--socket={}", installation(run.site).socket);
    run.execute(
        host,
        &sh!(
            dump_databases,
            prefix,
            account::FILE,
            socket,
            databases.to_vec()
        ),
    )
}

/// The databases that an import keeps closed to clients.
pub fn closed_databases(run: &Run<'_>, host: &str) -> Result<Vec<String>> {
    use quorate_mariadb::imports::{CLOSED, TABLE};
    let exists = format!(
        "SELECT 1 FROM information_schema.tables WHERE CONCAT(table_schema, '.', table_name) = '{TABLE}' AND table_schema = 'mysql'"
    );
    if sql(run, host, &exists)?.trim().is_empty() {
        return Ok(Vec::new());
    }
    let names = sql(
        run,
        host,
        &format!("SELECT value FROM {TABLE} WHERE name = '{CLOSED}'"),
    )?;
    Ok(names
        .trim()
        .split_terminator('/')
        .map(str::to_owned)
        .collect())
}

/// Runs statements as an administrator, and returns the rows with tabs between their columns.
pub fn sql(run: &Run<'_>, host: &str, statements: &str) -> Result<String> {
    let socket = format!("--socket={}", installation(run.site).socket);
    let options = ["--batch", "--skip-column-names"];
    let client = sh!(as_administrator, account::FILE, socket, "mariadb", options);
    run.sh(host, &client.with_input(statements))
}
