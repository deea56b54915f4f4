//! What `quorate watch` does on one host. `quorate up` writes it: add fields only with a default, and rename nothing.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Where the settings are.
pub const FILE: &str = "/etc/quorate/watch.toml";
/// The name of the database's service.
pub const DATABASE: &str = "database";
/// The service at the port for reads.
pub const DATABASE_READS: &str = "database reads";
/// HAProxy's section for reads of the database.
pub const READ_SECTION: &str = "galera-read";
/// Has a link into the data directory of each resource that must not start without its data.
pub const DATA_LINKS: &str = "/var/lib/quorate-site/data";
/// The name of HAProxy's service.
pub const PROXY: &str = "proxy";

/// The ticket of an address that two sites share.
pub const ADDRESS_TICKET: &str = "primary-site";

/// One host's probes and periodic tasks.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Settings {
    /// The password of [`crate::ACCOUNT`].
    pub password: String,
    /// The cluster's detection time.
    pub detection_ms: u64,
    /// After how long an instance that does not answer is restarted; 0 for never.
    pub restart_after_s: u32,
    /// Directories whose file systems must not fill up.
    pub disks: Vec<PathBuf>,
    /// The settings of `quorate renew`.
    pub renewal: Option<PathBuf>,
    /// The settings of the backups, on a host with binary logs.
    pub log_guard: Option<PathBuf>,
    /// Units that must run here, and that the cluster does not manage.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub units: Vec<String>,
    /// This host may have no way to the clients' addresses. A probe of those counts only once it has been answered.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_outsider: bool,
    /// Another host's address. It names the service link of a site without a virtual address.
    pub peer: Option<IpAddr>,
    /// Absent on a witness, and on a site without a virtual address.
    pub address: Option<Address>,
    /// This host's HAProxy.
    pub proxy: Option<Proxy>,
    /// This host's database server.
    pub database: Option<Database>,
    /// This host's broker.
    pub broker: Option<Broker>,
    /// The connection tracker, if this host has one.
    pub tracker: Option<Tracker>,
    /// This host's firewall.
    pub firewall: Option<Firewall>,
    /// Where problems are sent.
    pub notify: Option<Notify>,
    /// The link to the second site, on a database server.
    pub other_site: Option<OtherSite>,
    /// Each after those that it needs.
    pub services: Vec<Service>,
}

/// Where problems are sent. The URLs can contain secrets.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Notify {
    /// The recipients.
    pub mail: Vec<String>,
    /// The sender's address.
    pub from: Option<String>,
    /// The mail server. Without one, `sendmail` is used.
    pub smtp: Option<String>,
    /// It gets each problem as JSON.
    pub webhook: Option<String>,
    /// It gets the form that Slack and Mattermost take.
    pub chat: Option<String>,
    /// It is fetched once a minute.
    pub heartbeat: Option<String>,
}

/// The virtual address.
#[derive(Serialize, Deserialize)]
pub struct Address {
    /// The address.
    pub ip: IpAddr,
    /// Its primitive.
    pub resource: String,
    /// This host can take it.
    pub is_candidate: bool,
    /// The second site has the same address. The primary holds it, by the ticket [`ADDRESS_TICKET`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_shared: bool,
}

/// A database server.
#[derive(Serialize, Deserialize)]
pub struct Database {
    /// Its primitive.
    pub resource: String,
    /// Its socket.
    pub socket: String,
    /// The system users that must be able to log in, each with whether it needs all privileges.
    pub users: Vec<(String, bool)>,
    /// The writer converts new tables of other engines to InnoDB, and a server whose definitions differ gets the writer's data.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_servers_equal: bool,
    /// The hosts with HAProxy, if other clients can reach the server at this host's own address.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub proxies: Vec<IpAddr>,
    /// Where clients connect, each as `HOST:PORT`.
    #[serde(default)]
    pub addresses: Vec<String>,
    /// The same for reads.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub read_addresses: Vec<String>,
}

/// The link to the second site.
#[derive(Clone, Serialize, Deserialize)]
pub struct OtherSite {
    /// This site's name.
    pub name: String,
    /// The other site's name.
    pub other: String,
    /// Where this host listens.
    pub address: SocketAddr,
    /// Where the other site's servers listen.
    pub servers: Vec<SocketAddr>,
    /// The secret that both sites have.
    pub secret: String,
    /// The settings of this site's backups.
    pub backups: PathBuf,
    /// As a standby, the site holds each transaction back for this long.
    pub delay_s: u32,
    /// The period of comparisons; 0 for none.
    pub compare_every_s: u32,
    /// Keystone's directories of keys, if the site has Keystone.
    pub key_directories: Vec<PathBuf>,
}

/// An HAProxy.
#[derive(Serialize, Deserialize)]
pub struct Proxy {
    /// Its runtime socket.
    pub socket: PathBuf,
    /// The section that leads to the database's writer.
    pub writer_section: String,
    /// Where its agent checks ask.
    pub agent: SocketAddr,
}

/// A RabbitMQ broker.
#[derive(Serialize, Deserialize)]
pub struct Broker {
    /// The name of its service.
    pub service: String,
    /// Its Erlang node.
    pub node: String,
    /// The words before each of RabbitMQ's tools.
    pub tool_prefix: Vec<String>,
    /// The clone that is banned from this host during an alarm, if that is allowed.
    pub clone: Option<String>,
}

/// The connection tracker.
#[derive(Serialize, Deserialize)]
pub struct Tracker {
    /// Its resource.
    pub resource: String,
    /// The file that it touches while it hears another host.
    pub heard_file: PathBuf,
}

/// A table of nftables.
#[derive(Serialize, Deserialize)]
pub struct Firewall {
    /// Its name in the family `inet`.
    pub table: String,
    /// The unit that loads it.
    pub unit: String,
}

/// A service.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Service {
    /// Its name in `status`.
    pub name: String,
    /// Its primitive.
    pub resource: String,
    /// How it survives the loss of a host.
    pub redundancy: Redundancy,
    /// The services without which it cannot answer.
    pub needs: Vec<String>,
    /// Its primitive is a systemd unit of the same name, which may be restarted.
    pub is_restartable: bool,
    /// The sections of HAProxy that spread its clients over the instances.
    pub sections: Vec<String>,
    /// The probe of this host's instance.
    pub instance: Option<Target>,
    /// The probe through the virtual address.
    pub at_address: Option<Target>,
    /// The probes through the entrances, by host.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub at_entrances: BTreeMap<String, Target>,
}

/// How many instances a service needs.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Redundancy {
    /// Any one of several.
    #[default]
    Copies,
    /// More than half.
    Majority,
    /// It has only one, which moves.
    Failover,
}

/// A request, and where it goes.
#[derive(Clone, Serialize, Deserialize)]
pub struct Target {
    /// The server.
    pub address: SocketAddr,
    /// The CAs, if it uses TLS.
    pub trusted: Option<PathBuf>,
    /// The request.
    #[serde(flatten)]
    pub request: Request,
}

/// What a probe asks.
#[derive(Clone, Serialize, Deserialize)]
#[serde(tag = "request", rename_all = "kebab-case")]
pub enum Request {
    /// Logs in, and reads a table.
    SqlRead,
    /// Logs in, waits for the replication, and writes a row in a transaction that it rolls back.
    SqlWrite,
    /// Logs in, has a message confirmed, and consumes it.
    Message(Queue),
    /// Stores a value, and reads it.
    Cache,
    /// Gets a token from Keystone, and has it validated.
    Token,
    /// Gets a path.
    Http {
        /// The path.
        path: String,
        /// An error status is an answer too.
        any_status: bool,
    },
}

/// A probe's own queue.
#[derive(Clone, Serialize, Deserialize)]
pub struct Queue {
    /// The clients' virtual host.
    pub vhost: String,
    /// Its name.
    pub queue: String,
    /// It is a quorum queue.
    pub is_quorum: bool,
}

impl Service {
    /// A probe at each way by which clients come in. The host is that of an entrance.
    pub fn as_clients(&self) -> impl Iterator<Item = (Option<&str>, &Target)> {
        let entrances = self
            .at_entrances
            .iter()
            .map(|(host, target)| (Some(host.as_str()), target));
        self.at_address
            .iter()
            .map(|target| (None, target))
            .chain(entrances)
    }
}

impl Settings {
    /// Whether clients can come in at this host.
    #[must_use]
    pub fn takes_clients(&self) -> bool {
        self.proxy.is_some()
            || self
                .address
                .as_ref()
                .is_some_and(|address| address.is_candidate)
    }

    /// After how long an instance of the service that does not answer is restarted, if at all.
    #[must_use]
    pub fn restart_after_ms(&self, service: &Service) -> Option<u64> {
        (service.is_restartable && self.restart_after_s > 0)
            .then(|| 1000 * u64::from(self.restart_after_s))
    }
}

impl Request {
    /// The pause between two requests that succeed.
    #[must_use]
    pub fn period(&self) -> Duration {
        Duration::from_secs(match self {
            Self::SqlWrite => 1,
            Self::Cache => 2,
            _ => 5,
        })
    }

    /// After this time the request has failed.
    #[must_use]
    pub fn deadline(&self) -> Duration {
        Duration::from_secs(match self {
            Self::Token | Self::Http { .. } => 10,
            _ => 5,
        })
    }

    /// A longer wait counts as time without service, although the request succeeds: HAProxy holds connections while the writer moves.
    #[must_use]
    pub fn wait_max(&self) -> Duration {
        match self {
            Self::SqlWrite => Duration::from_secs(1),
            _ => self.deadline(),
        }
    }
}
