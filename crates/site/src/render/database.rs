//! MariaDB with Galera, and its health check.

use std::fmt::Write as _;

use super::File;
use super::names::{GALERA, HEALTH_CHECK};
use crate::quote;
use crate::site::{Site, setting_text};

/// The system user and database account of the health check. It authenticates by its socket, so it has no password.
pub const CHECK_USER: &str = "clustercheck";
pub const DATA_DIRECTORY: &str = "/var/lib/mysql";
pub const ERROR_LOG: &str = "/var/log/mysql/error.log";

/// Options that the agent or the steps rely on.
const RESERVED: [&str; 15] = [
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
    "wsrep_provider_options",
];

/// Options that a site may override.
const DEFAULTS: [(&str, &str); 6] = [
    ("default_storage_engine", "InnoDB"),
    ("innodb_flush_log_at_trx_commit", "1"),
    ("max_connections", "2048"),
    ("skip_name_resolve", "1"),
    // mariabackup does not block the donor. It connects as the system user `mysql`, through the socket.
    ("wsrep_sst_method", "mariabackup"),
    ("wsrep_sst_auth", "mysql:"),
];

fn normalized(option: &str) -> String {
    option.to_lowercase().replace('-', "_")
}

pub fn is_reserved_option(option: &str) -> bool {
    RESERVED.contains(&normalized(option).as_str())
}

/// The site's value of an option, or the default.
pub fn option(site: &Site, name: &str) -> Option<String> {
    let own = site.mariadb.iter().find(|(key, _)| normalized(key) == name);
    let default = DEFAULTS.iter().find(|(key, _)| *key == name);
    own.and_then(|(_, value)| setting_text(value))
        .or(default.map(|(_, value)| (*value).to_owned()))
}

/// A member's provider options, in quotes. The timers must be equal on all members, and follow the cluster's detection time.
pub fn provider_options(site: &Site, host: &str) -> String {
    let suspect_s = site.detection_ms.div_ceil(1000).max(2);
    // Galera refuses a keepalive period above a third of the suspect timeout. The agent gives the arbitrator a shorter one.
    let keepalive = if site.controllers().contains(&host) {
        "evs.keepalive_period=PT0.5S;"
    } else {
        ""
    };
    format!(
        r#""gmcast.listen_addr=tcp://{}:4567;{keepalive}evs.suspect_timeout=PT{suspect_s}S;evs.inactive_timeout=PT{}S""#,
        site.address_of(host),
        2 * suspect_s
    )
}

/// Lines for the site's options, and for these defaults.
pub fn own_options(site: &Site, defaults: &[&str]) -> String {
    let names = defaults.iter().map(|name| (*name).to_owned());
    let names = names.chain(site.mariadb.keys().map(|name| normalized(name)));
    let mut lines = String::new();
    for name in std::collections::BTreeSet::from_iter(names) {
        let value = option(site, &name).unwrap_or_default();
        let _ = writeln!(lines, "{name} = {}", quote::double(&value));
    }
    lines
}

pub fn server(site: &Site, host: &str) -> [File; 3] {
    let (table, address) = (site.distribution(), site.address_of(host));
    let mut options = format!(
        r#"[mysqld]
user = mysql
datadir = {DATA_DIRECTORY}
bind_address = {address}
binlog_format = ROW
innodb_autoinc_lock_mode = 2
wsrep_on = ON
wsrep_provider = {provider}
wsrep_cluster_name = {name}
wsrep_cluster_address = "gcomm://{members}"
wsrep_node_name = {host}
wsrep_node_address = {address}
wsrep_provider_options = {provider_options}
"#,
        provider = table.galera_provider,
        name = site.name,
        members = site.controllers().join(","),
        provider_options = provider_options(site, host),
    );
    options += &own_options(site, &DEFAULTS.map(|(name, _)| name));
    let client = format!(
        "[client]\nuser = {CHECK_USER}\nsocket = {}\n",
        table.database_socket
    );
    let path = format!("{}/75-quorate.cnf", table.option_directory);
    [
        File::new(path, &options)
            .restarting(GALERA)
            .readable_by("mysql"),
        File::new("/etc/galera-python-clustercheck/my.cnf", &client).restarting(HEALTH_CHECK),
        File::drop_in(HEALTH_CHECK, &format!("[Service]\nUser={CHECK_USER}\n")),
    ]
}
