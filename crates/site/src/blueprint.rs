//! The site file that `quorate blueprint` writes.

use std::fmt::Write as _;
use std::net::Ipv4Addr;

use crate::quote;

/// What is known about one host.
#[derive(Debug)]
pub struct Host {
    /// Its name.
    pub name: String,
    /// Whether it only breaks ties.
    pub is_tiebreaker: bool,
    /// Its address.
    pub address: Ipv4Addr,
    /// Its BMC's address.
    pub bmc: String,
}

/// The choices for an OpenStack control plane.
#[derive(Debug)]
pub struct OpenStack {
    /// The hosts.
    pub hosts: Vec<Host>,
    /// The virtual address.
    pub address: Ipv4Addr,
    /// Heartbeat networks.
    pub networks: Vec<String>,
    /// The user of the BMCs.
    pub bmc_user: String,
    /// The name of the secrets file.
    pub secrets: String,
}

impl OpenStack {
    /// The commented site file.
    pub fn text(&self) -> String {
        let mut hosts = String::new();
        for host in &self.hosts {
            let role = if host.is_tiebreaker {
                "tiebreaker"
            } else {
                "controller"
            };
            let (name, address, bmc) = (key(&host.name), host.address, quote::toml(&host.bmc));
            let _ = writeln!(
                hosts,
                "{name} = {{ role = \"{role}\", address = \"{address}\", bmc = {bmc} }}"
            );
        }
        format!(
            r#"# An OpenStack control plane. `quorate up --plan FILE` previews it, and `quorate up FILE` builds or updates it.
name = "openstack"
distribution = "debian-12"
secrets = {secrets}
# The virtual address at which clients reach the database and the APIs.
address = "{address}"
# One or two networks for heartbeats, such as "10.0.1.0/24". Without any, the hosts' addresses below are used.
heartbeat_networks = {networks}
# A host that is silent for this long is fenced. Use 3000 on busy or virtual machines.
detection_ms = 1000

# A controller runs everything. A tiebreaker votes and runs the third broker. Add ssh = "USER@HOST" if the name is not enough.
[hosts]
{hosts}
# The BMCs' password is in the secrets file.
[fencing]
agent = "fence_ipmilan"
user = {user}
parameters = {{ lanplus = true }}

# MariaDB's server options. A change restarts one server at a time.
[mariadb]
innodb_buffer_pool_size = "256M"
max_connections = 2048

[rabbitmq]
vhost = "openstack"
queues = "quorum"

# Each service gets its databases, an account and a settings file. With run = true, it is also installed and started.
[services.keystone]
databases = ["keystone"]
run = true

[services.nova]
databases = ["nova", "nova_api", "nova_cell0"]
run = true
"#,
            secrets = quote::toml(&self.secrets),
            address = self.address,
            networks = list(&self.networks),
            user = quote::toml(&self.bmc_user),
        )
    }
}

/// A TOML key, quoted only if necessary.
pub(crate) fn key(name: &str) -> String {
    let is_bare = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
    match !name.is_empty() && name.chars().all(is_bare) {
        true => name.to_owned(),
        false => quote::toml(name),
    }
}

/// A TOML array of strings.
pub(crate) fn list(items: &[String]) -> String {
    let items: Vec<String> = items.iter().map(|item| quote::toml(item)).collect();
    format!("[{}]", items.join(", "))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Two controllers and a tiebreaker.
    pub fn example() -> String {
        let host = |(name, number): (&str, u8)| Host {
            name: name.into(),
            is_tiebreaker: name == "t1",
            address: Ipv4Addr::new(10, 0, 0, number),
            bmc: format!("10.0.9.{number}"),
        };
        let blueprint = OpenStack {
            hosts: [("c1", 1), ("c2", 2), ("t1", 3)].map(host).into(),
            address: Ipv4Addr::new(10, 0, 0, 100),
            networks: vec!["10.0.1.0/24".into(), "10.0.2.0/24".into()],
            bmc_user: "admin".into(),
            secrets: "site.secrets.toml".into(),
        };
        blueprint.text()
    }
}
