//! `defaults`: the release whose database settings a site has. A site keeps its settings when Quorate is upgraded.

use serde::Deserialize;

/// The values of `defaults`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "toml::Value")]
pub enum Defaults {
    /// MariaDB's own, apart from the sizes. A site file without the key has these.
    Original,
    /// Applications behave as they do on one server.
    LikeOneServer,
}

impl TryFrom<toml::Value> for Defaults {
    type Error = &'static str;

    fn try_from(value: toml::Value) -> Result<Self, Self::Error> {
        match value.as_str() {
            Some("1.1") => Ok(Self::Original),
            Some("1.2") => Ok(Self::LikeOneServer),
            _ => Err(r#"`defaults` must be "1.1" or "1.2", with the quotation marks"#),
        }
    }
}

/// A server option that [`Defaults::LikeOneServer`] sets, unless `[mariadb]` does.
pub struct ServerOption {
    pub name: &'static str,
    pub value: &'static str,
}

const fn option(name: &'static str, value: &'static str) -> ServerOption {
    ServerOption { name, value }
}

pub const APPLIERS: &str = "wsrep_slave_threads";

pub const SERVER_OPTIONS: [ServerOption; 5] = [
    // Parallel appliers can deadlock on a schema change and a row of a related table. The server then hangs.
    option(APPLIERS, "1"),
    // Only one server takes writes, so the servers need not take turns at ids.
    option("wsrep_auto_increment_control", "OFF"),
    // Refuses what would change one server only: rows of other engines than InnoDB, and rolling schema changes.
    option("wsrep_mode", "DISALLOW_LOCAL_GTID"),
    // The thread of an INSERT DELAYED can block a schema change, and with it all writes. InnoDB does not use one.
    option("max_delayed_threads", "0"),
    option("max_allowed_packet", "256M"),
];

/// What `up` tells the operator of a Galera site whose file lacks the key.
pub const ADVICE: &str = "the site keeps the database settings of version 1.1: a schema change can hang a server, \
    a long transaction stops all writes, MyISAM tables are not replicated, ids are not consecutive, named time zones are unknown, and the server sees HAProxy's address for every client; \
    to change that, add the line defaults = \"1.2\" above [hosts] in the site file, which restarts one server at a time; \
    defaults = \"1.1\" keeps the settings without this warning";
