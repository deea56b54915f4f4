//! The site file: its keys and their defaults.

mod addresses;
mod network;
mod source;
pub(crate) mod tables;
mod ways;

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

use quorate_model::lint::{Member, WatchdogUse};
use serde::Deserialize;

use crate::distribution::{self, Distribution};
pub use network::Network;
pub(crate) use network::in_url;
pub(crate) use source::Source;
use tables::defaults::Defaults;
use tables::storage::Storage;
use tables::{address, backup, entrances, fencing, galera, rabbitmq, security, service, watch};
pub(crate) use ways::{Destination, LOOPBACK, Way};

/// A validated site file.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Site {
    /// The cluster's name.
    pub name: String,
    #[serde(rename = "kind")]
    pub(crate) stated_kind: Option<StatedKind>,
    pub(crate) distribution: Option<String>,
    /// The file's name and text, to read it again once the hosts' distribution is known.
    #[serde(skip)]
    pub(crate) origin: (String, String),
    /// The virtual address of the database and the APIs.
    pub address: Option<IpAddr>,
    pub(crate) entrances: Option<entrances::Settings>,
    /// The entrances are still open, while the site's own services move to the virtual address.
    #[serde(skip)]
    pub(crate) is_leaving_entrances: bool,
    /// Whose settings are written.
    #[serde(skip)]
    pub(crate) way: Way,
    /// Its `configuration` file is known to define no fence device.
    #[serde(skip)]
    pub(crate) lacks_own_fence_devices: bool,
    /// The region of OpenStack's endpoints.
    pub(crate) region: Option<String>,
    /// Heartbeat networks, for hosts that do not list their own addresses.
    #[serde(default)]
    pub heartbeat_networks: Vec<Network>,
    /// Milliseconds of silence after which a host is lost.
    #[serde(default = "default_detection_ms")]
    pub detection_ms: u64,
    /// After a power cut, a host that has not answered yet is fenced only after this time.
    pub(crate) boot_timeout_s: Option<u32>,
    /// The release whose database settings it has.
    pub(crate) defaults: Option<Defaults>,
    /// The secrets file, relative to the site file.
    pub secrets: Option<String>,
    /// A file with more cluster configuration, relative to the site file.
    pub configuration: Option<String>,
    /// The servers of a site without services run SBD with the settings that they have.
    #[serde(default)]
    pub(crate) sbd: bool,
    /// The watchdog device of each server.
    pub(crate) watchdog: Option<String>,
    /// Whether others may rely on it, in place of the hosts' own judgment.
    pub(crate) watchdog_counts: Option<bool>,
    /// The hosts by name.
    pub hosts: BTreeMap<String, Host>,
    #[serde(default)]
    pub(crate) address_resource: address::Settings,
    pub(crate) fencing: Option<fencing::Settings>,
    pub(crate) sizes: Option<tables::sizes::Capacity>,
    pub(crate) storage: Option<Storage>,
    pub(crate) backup: Option<backup::Settings>,
    /// Its standby, or the site that it follows.
    pub other_site: Option<tables::other_site::Settings>,
    /// How the services are protected.
    pub security: Option<security::Settings>,
    #[serde(default)]
    pub(crate) mariadb: BTreeMap<String, toml::Value>,
    #[serde(default)]
    pub(crate) galera: galera::Settings,
    #[serde(default)]
    pub(crate) watch: watch::Settings,
    pub(crate) notify: Option<tables::notify::Settings>,
    #[serde(default)]
    pub(crate) accounts: tables::accounts::Settings,
    #[serde(default)]
    pub(crate) rabbitmq: rabbitmq::Settings,
    #[serde(default)]
    pub(crate) services: BTreeMap<String, service::Settings>,
}

/// What `up` builds.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Kind<'a> {
    /// Only the cluster, with what the `configuration` file places on it.
    Cluster,
    /// MariaDB on disks that the servers share.
    SharedDisk(&'a Storage),
    /// Galera behind HAProxy. A [control plane](Site::is_control_plane) has more services beside them.
    Galera,
}

/// The values of `kind`. Without that key, the roles and tables decide what `up` builds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum StatedKind {
    /// Only the database.
    Mariadb,
}

impl Kind<'_> {
    /// Whether `up` installs and sets up services.
    pub fn has_services(self) -> bool {
        !matches!(self, Self::Cluster)
    }
}

fn default_detection_ms() -> u64 {
    1000
}

/// One machine.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Host {
    /// What it runs.
    pub role: Role,
    /// The address at which its services listen.
    pub address: Option<IpAddr>,
    /// Its heartbeat addresses, in place of the site's networks.
    #[serde(default)]
    pub heartbeat: Vec<String>,
    /// The address or name of its BMC.
    pub bmc: Option<String>,
    /// Parameters of its fence device, beside those of `[fencing]`.
    #[serde(default)]
    pub(crate) fence: BTreeMap<String, toml::Value>,
    /// Where ssh connects, if not to the host's name.
    pub ssh: Option<String>,
}

/// What a host runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Galera, HAProxy and the rest of a control plane. The servers of a database site are read as this.
    Controller,
    /// A vote, Galera's arbitrator and, in a control plane, a broker.
    Tiebreaker,
    /// The database on shared disks, and what the `configuration` file places on it.
    Server,
    /// A vote.
    Witness,
}

impl Role {
    pub(crate) fn is_witness(self) -> bool {
        matches!(self, Self::Tiebreaker | Self::Witness)
    }

    pub(crate) fn is_in_galera(self) -> bool {
        matches!(self, Self::Controller | Self::Tiebreaker)
    }
}

impl Site {
    /// Whether a text looks like a site file.
    pub fn is_one(text: &str) -> bool {
        text.lines()
            .any(|line| line.trim_start().starts_with("[hosts"))
    }

    /// A warning if the distribution has not been tested.
    pub fn warning(&self) -> Option<String> {
        let table = self.distribution();
        (!table.is_tested).then(|| {
            format!(
                "the package names and paths for {} are untested; try them on spare hosts first",
                table.name
            )
        })
    }

    /// The distribution that is assumed, if the file leaves it to `up` and that matters.
    pub fn assumed_distribution(&self) -> Option<&'static str> {
        let is_open = self
            .distribution
            .as_deref()
            .is_none_or(|it| it == distribution::AUTO);
        (is_open && self.kind().has_services()).then(|| self.distribution().name)
    }

    /// Whether `up` loads the firewall's rules.
    pub fn has_firewall(&self) -> bool {
        self.security.as_ref().is_some_and(|it| it.firewall)
    }

    /// Whether only the site's own hosts may reach the database and the brokers.
    pub fn admits_no_clients(&self) -> bool {
        let networks = self.security.iter().flat_map(|it| &it.client_networks);
        networks.into_iter().any(Vec::is_empty)
    }

    /// Its `configuration` file can define some too.
    pub(crate) fn may_have_fence_devices(&self) -> bool {
        self.fencing.is_some() || self.configuration.is_some() && !self.lacks_own_fence_devices
    }

    pub(crate) fn tls(&self) -> security::Tls {
        (self.security.as_ref()).map_or(security::Tls::Off, |it| it.tls)
    }

    /// The hosts as the cluster's members.
    pub fn members(&self) -> Vec<Member> {
        let member = |(name, host): (&String, &Host)| Member {
            name: name.clone(),
            is_witness: host.role.is_witness(),
        };
        self.hosts.iter().map(member).collect()
    }

    /// What `up` does with the watchdogs of a cluster that it adopts.
    pub fn watchdog_use(&self) -> WatchdogUse {
        match (self.sbd, &self.watchdog) {
            (true, _) => WatchdogUse::Sbd,
            (false, Some(_)) => WatchdogUse::Own,
            (false, None) => WatchdogUse::None,
        }
    }

    pub(crate) fn kind(&self) -> Kind<'_> {
        match &self.storage {
            Some(storage) => Kind::SharedDisk(storage),
            None if self.galera_hosts().is_empty() && self.services.is_empty() => Kind::Cluster,
            None => Kind::Galera,
        }
    }

    /// Whether it runs only Galera behind HAProxy.
    pub(crate) fn is_database_site(&self) -> bool {
        self.stated_kind == Some(StatedKind::Mariadb)
    }

    /// Whether Galera is set up so that applications behave as they do on one server.
    pub(crate) fn is_like_one_server(&self) -> bool {
        self.defaults == Some(Defaults::LikeOneServer)
    }

    /// Whether it runs RabbitMQ, Memcached and `[services]` beside Galera.
    pub(crate) fn is_control_plane(&self) -> bool {
        matches!(self.kind(), Kind::Galera) && !self.is_database_site()
    }

    pub(crate) fn distribution(&self) -> &'static Distribution {
        let Some(name) = &self.distribution else {
            return distribution::UNSTATED;
        };
        let mut tables = distribution::ALL.iter();
        let table = tables.find(|table| table.name == name);
        table.unwrap_or(&distribution::ALL[0])
    }

    pub(crate) fn names(&self, is_wanted: impl Fn(Role) -> bool) -> Vec<&str> {
        let hosts = self.hosts.iter().filter(|(_, host)| is_wanted(host.role));
        hosts.map(|(name, _)| name.as_str()).collect()
    }

    pub(crate) fn all_hosts(&self) -> Vec<&str> {
        self.names(|_| true)
    }

    pub(crate) fn controllers(&self) -> Vec<&str> {
        self.names(|role| role == Role::Controller)
    }

    pub(crate) fn servers(&self) -> Vec<&str> {
        self.names(|role| role == Role::Server)
    }

    pub(crate) fn tiebreakers(&self) -> Vec<&str> {
        self.names(|role| role == Role::Tiebreaker)
    }

    pub(crate) fn galera_hosts(&self) -> Vec<&str> {
        self.names(Role::is_in_galera)
    }

    pub(crate) fn brokers(&self) -> Vec<&str> {
        self.names(|role| role.is_in_galera() && self.is_control_plane())
    }

    /// The service address of a controller or tiebreaker; validation ensures that it has one.
    pub(crate) fn address_of(&self, host: &str) -> IpAddr {
        self.hosts[host]
            .address
            .unwrap_or(Ipv4Addr::UNSPECIFIED.into())
    }

    /// The virtual address; validation ensures that a site with a database has one, unless it has entrances.
    pub(crate) fn virtual_address(&self) -> IpAddr {
        self.address.unwrap_or(Ipv4Addr::UNSPECIFIED.into())
    }

    /// Whether the services use IPv6; validation ensures that all their addresses are of one kind.
    pub(crate) fn is_ipv6(&self) -> bool {
        self.first_address()
            .is_some_and(|address| address.is_ipv6())
    }

    /// The virtual address, or else that of the first server.
    pub(crate) fn first_address(&self) -> Option<IpAddr> {
        let own = self
            .hosts
            .values()
            .filter(|host| host.role.is_in_galera())
            .find_map(|host| host.address);
        self.address.or(own)
    }

    /// Whether `up` runs one of `[services]`.
    pub(crate) fn runs(&self, service: &str) -> bool {
        self.services.get(service).is_some_and(|it| it.run)
    }
}

/// A setting's value as the service reads it; `None` for a list, table or date.
pub(crate) fn setting_text(value: &toml::Value) -> Option<String> {
    match value {
        toml::Value::String(text) => Some(text.clone()),
        toml::Value::Integer(_) | toml::Value::Float(_) | toml::Value::Boolean(_) => {
            Some(value.to_string())
        }
        _ => None,
    }
}

/// The seconds of `30m`, `6h` or `7d`.
pub(crate) fn period_s(text: &str) -> Option<u32> {
    let units = [('m', 60), ('h', 3600), ('d', 86_400)].into_iter();
    let mut found = units.filter_map(|(unit, seconds)| Some((text.strip_suffix(unit)?, seconds)));
    let (number, unit) = found.next()?;
    number
        .parse::<u32>()
        .ok()?
        .checked_mul(unit)
        .filter(|it| *it > 0)
}
