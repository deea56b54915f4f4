//! The site file that `quorate blueprint` writes.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::net::Ipv4Addr;

use crate::quote;
use crate::site::Site;

/// The packages that `up` installs on the hosts of an OpenStack blueprint.
#[must_use]
pub fn openstack_packages() -> Vec<&'static str> {
    let host = |number: u8| Host {
        name: format!("h{number}"),
        is_tiebreaker: number == 3,
        address: Ipv4Addr::new(192, 0, 2, number),
        bmc: format!("h{number}-bmc"),
    };
    let blueprint = Blueprint {
        hosts: Vec::from([1, 2, 3].map(host)),
        address: Ipv4Addr::new(192, 0, 2, 100),
        networks: Vec::new(),
        bmc_user: "admin".to_owned(),
        secrets: "secrets.toml".to_owned(),
    };
    let site = Site::parse("site.toml", &blueprint.openstack()).expect("a blueprint is valid");
    let all = (site.hosts.keys()).flat_map(|host| crate::up::wanted_packages(&site, host));
    Vec::from_iter(BTreeSet::from_iter(all))
}

/// What is known about one host.
#[derive(Debug)]
pub struct Host {
    /// Its name.
    pub name: String,
    /// Whether it only breaks ties: a tiebreaker or a witness.
    pub is_tiebreaker: bool,
    /// Its address.
    pub address: Ipv4Addr,
    /// Its BMC's address.
    pub bmc: String,
}

/// The choices for a site.
#[derive(Debug)]
pub struct Blueprint {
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

impl Blueprint {
    /// The keys that come before the first table.
    fn cluster(&self, name: &str, clients_reach: &str) -> String {
        format!(
            r#"name = "{name}"
distribution = "debian-12"
secrets = {secrets}
# The virtual address at which clients reach {clients_reach}.
address = "{address}"
# One or two networks for heartbeats, such as "10.0.1.0/24". Without any, the hosts' addresses below are used.
heartbeat_networks = {networks}
# A host that is silent for this long is fenced. Use 3000 on busy or virtual machines.
detection_ms = 1000
"#,
            secrets = quote::toml(&self.secrets),
            address = self.address,
            networks = list(&self.networks),
        )
    }

    /// The tables `[hosts]` and `[fencing]`.
    fn hosts_and_fencing(&self, [role, third_role]: [&str; 2]) -> String {
        let mut hosts = String::new();
        for host in &self.hosts {
            let role = if host.is_tiebreaker { third_role } else { role };
            let (name, address, bmc) = (key(&host.name), host.address, quote::toml(&host.bmc));
            // A witness runs nothing, so it need not be fenced.
            let bmc = match role {
                "witness" => String::new(),
                _ => format!(", bmc = {bmc}"),
            };
            let _ = writeln!(
                hosts,
                "{name} = {{ role = \"{role}\", address = \"{address}\"{bmc} }}"
            );
        }
        format!(
            r#"[hosts]
{hosts}
# The BMCs' password is in the secrets file.
[fencing]
agent = "fence_ipmilan"
user = {user}
parameters = {{ lanplus = true }}
"#,
            user = quote::toml(&self.bmc_user),
        )
    }

    /// The commented site file of MariaDB on the shared disks with these WWIDs.
    pub fn shared_disk_mysql(&self, disks: &[String]) -> String {
        format!(
            r#"# MariaDB on shared disks. `quorate up --plan FILE` previews it, and `quorate up FILE` builds or updates it.
{cluster}# A hardware watchdog on every server resets a host whose daemon hangs. SBD requires one.
# watchdog = "/dev/watchdog"

# A server can run the database. A witness votes, and needs no disks. Add ssh = "USER@HOST" if the name is not enough.
{hosts}
[storage]
# The WWIDs of the shared disks. They must be empty. To get more space, add one.
disks = {disks}
volume_group = "db-vg"
volume = "db-vol"
# A share of the volume group, or a size such as "500G". Raising it grows the file system online.
size = "80%"
directory = "/dbmnt"
# The user and group ID of `mysql`, which must be free on every server.
mysql_id = 306
# If the BMC fails, cut the server off from the disks with SCSI-3 persistent reservations.
reservations = false
# If the BMC fails, reset the server through a message on this small shared disk.
# sbd = "WWID"

# MariaDB's server options. A change restarts the database.
[mariadb]
innodb_buffer_pool_size = "256M"

# Each service gets its databases and an account. Its password is in the secrets file.
[services.nova]
databases = ["nova"]
"#,
            cluster = self.cluster("mysql", "the database"),
            hosts = self.hosts_and_fencing(["server", "witness"]),
            disks = list(disks),
        )
    }

    /// The commented site file of an OpenStack control plane.
    pub fn openstack(&self) -> String {
        format!(
            r#"# An OpenStack control plane. `quorate up --plan FILE` previews it, and `quorate up FILE` builds or updates it.
{cluster}
# A controller runs everything. A tiebreaker votes and runs the third broker. Add ssh = "USER@HOST" if the name is not enough.
{hosts}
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
            cluster = self.cluster("openstack", "the database and the APIs"),
            hosts = self.hosts_and_fencing(["controller", "tiebreaker"]),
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
        blueprint(["c1", "c2", "t1"]).openstack()
    }

    /// Two servers and a witness.
    pub fn shared_disk_example() -> String {
        blueprint(["s1", "s2", "w"]).shared_disk_mysql(&["3600a".into()])
    }

    fn blueprint([first, second, third]: [&str; 3]) -> Blueprint {
        let host = |(name, number): (&str, u8)| Host {
            name: name.into(),
            is_tiebreaker: name == third,
            address: Ipv4Addr::new(10, 0, 0, number),
            bmc: format!("10.0.9.{number}"),
        };
        Blueprint {
            hosts: [(first, 1), (second, 2), (third, 3)].map(host).into(),
            address: Ipv4Addr::new(10, 0, 0, 100),
            networks: vec!["10.0.1.0/24".into(), "10.0.2.0/24".into()],
            bmc_user: "admin".into(),
            secrets: "site.secrets.toml".into(),
        }
    }
}
