//! The site file that `quorate blueprint` writes.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

use serde_json::json;

pub use crate::common::fencing::{PRESETS, Preset};
use crate::file::Site;
use crate::template::template;

/// The values that `distribution` takes.
pub fn distributions() -> Vec<&'static str> {
    let names = crate::distribution::ALL.iter().map(|it| it.name);
    Vec::from_iter([crate::distribution::AUTO].into_iter().chain(names))
}

/// The values of `blueprint --cloud`. Each is also a preset of fencing.
pub const CLOUDS: [&str; 3] = ["aws", "azure", "gce"];

/// The packages that `up` installs on a site's hosts.
#[must_use]
pub fn packages(site: &Site) -> Vec<String> {
    let all = (site.hosts.keys()).flat_map(|host| crate::up::wanted_packages(site, host));
    Vec::from_iter(BTreeSet::from_iter(all.map(str::to_owned)))
}

/// Those of an OpenStack blueprint. An unknown distribution is taken for the default.
#[must_use]
pub fn openstack_packages(distribution: &str) -> Vec<String> {
    let host = |number: u8| Host {
        name: format!("h{number}"),
        is_tiebreaker: number == 3,
        address: Ipv4Addr::new(192, 0, 2, number).into(),
        bmc: format!("h{number}-bmc"),
        ssh: None,
    };
    let known = distributions().into_iter().find(|it| *it == distribution);
    let blueprint = Blueprint {
        hosts: Vec::from([1, 2, 3].map(host)),
        address: Some(Ipv4Addr::new(192, 0, 2, 100).into()),
        entrance_name: None,
        cloud: None,
        networks: Vec::new(),
        clients: Vec::new(),
        distribution: known.unwrap_or(crate::distribution::AUTO).to_owned(),
        fence: &PRESETS[0],
        bmc_user: "admin".to_owned(),
        secrets: "secrets.toml".to_owned(),
    };
    let site = Site::parse("site.toml", &blueprint.openstack()).expect("a blueprint is valid");
    packages(&site)
}

/// What is known about one host.
#[derive(Debug)]
pub struct Host {
    /// Its name.
    pub name: String,
    /// Whether it only breaks ties: a tiebreaker or a witness.
    pub is_tiebreaker: bool,
    /// Its address.
    pub address: IpAddr,
    /// Its BMC's address.
    pub bmc: String,
    /// Its ssh destination, if that is not its name.
    pub ssh: Option<String>,
}

/// The choices for a site.
#[derive(Debug)]
pub struct Blueprint {
    /// The hosts.
    pub hosts: Vec<Host>,
    /// The virtual address. Without one, each server is an entrance.
    pub address: Option<IpAddr>,
    /// The name or address by which clients reach the entrances.
    pub entrance_name: Option<String>,
    /// One of [`CLOUDS`], if the fence devices do not tell.
    pub cloud: Option<String>,
    /// Heartbeat networks.
    pub networks: Vec<String>,
    /// The networks of the clients of the database and the brokers.
    pub clients: Vec<String>,
    /// One of [`distributions`].
    pub distribution: String,
    /// How the hosts are fenced.
    pub fence: &'static Preset,
    /// The user of the fence devices.
    pub bmc_user: String,
    /// The name of the secrets file.
    pub secrets: String,
}

/// A blueprint's text as that of a standby. `primary` is the other site's file, relative to this one.
pub fn following(text: &str, name: &str, primary: &str) -> String {
    let named = |line: &str| match line.starts_with("name = ") {
        true => format!("name = {}\n", crate::quote::toml(name)),
        false => format!("{line}\n"),
    };
    let (head, tables) = text.split_once("\n[").unwrap_or((text, ""));
    let table = crate::template::template!(Toml, "other-site.toml", {"file": primary});
    format!(
        "{}[{tables}\n{table}",
        String::from_iter(head.lines().map(named))
    )
}

/// The generated secrets of a new site. A standby takes those that it shares from its primary's file, at its first `up`.
pub fn new_secrets(site: &Site) -> String {
    let lines = crate::secrets::Secrets::default().generate_missing(site);
    let is_own = |line: &&str| {
        let name = line.split('"').nth(1).unwrap_or_default();
        site.other_site.is_none() || !crate::services::other_site::is_shared_secret(name)
    };
    lines.split_inclusive('\n').filter(is_own).collect()
}

impl Blueprint {
    /// The commented site file of MariaDB on the shared disks with these WWIDs.
    pub fn shared_disk_mysql(&self, disks: &[String]) -> String {
        self.site("shared-disk", ["server", "witness"], disks)
    }

    /// The commented site file of an OpenStack control plane.
    pub fn openstack(&self) -> String {
        self.site("openstack", ["controller", "tiebreaker"], &[])
    }

    /// The commented site file of Galera behind HAProxy.
    pub fn mariadb(&self) -> String {
        self.site("mariadb", ["server", "tiebreaker"], &[])
    }

    fn site(&self, kind: &str, [role, third_role]: [&str; 2], disks: &[String]) -> String {
        let hosts = self.hosts.iter().map(|host| {
            let role = if host.is_tiebreaker { third_role } else { role };
            json!({"name": host.name, "role": role, "address": host.address, "bmc": host.bmc, "ssh": host.ssh})
        });
        let cloud = self
            .cloud
            .as_deref()
            .or(CLOUDS.into_iter().find(|cloud| *cloud == self.fence.name));
        let platform = PRESETS
            .iter()
            .find(|preset| Some(preset.name) == cloud)
            .unwrap_or(self.fence);
        template!(Toml, "site.toml", {
            "cloud": cloud.filter(|_| self.address.is_some()),
            "detection_ms": platform.detection_ms,
            "entrance_name": self.entrance_name,
            "kind": kind,
            "secrets": self.secrets,
            "address": self.address,
            "networks": self.networks,
            "clients": self.clients,
            "hosts": Vec::from_iter(hosts),
            "bmc_user": self.bmc_user,
            "distribution": self.distribution,
            "fence": self.fence,
            "disks": disks,
        })
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Two controllers and a tiebreaker, with one server option.
    pub fn example() -> String {
        blueprint(["c1", "c2", "t1"])
            .openstack()
            .replace("# max_connections", "max_connections")
    }

    /// The same with another of the [`PRESETS`].
    pub fn fenced_by(name: &str) -> String {
        let fence = PRESETS.iter().find(|it| it.name == name).unwrap();
        let blueprint = blueprint(["c1", "c2", "t1"]);
        Blueprint { fence, ..blueprint }.openstack()
    }

    /// Two database servers and a tiebreaker.
    pub fn database_example() -> String {
        blueprint(["db1", "db2", "t1"]).mariadb()
    }

    /// A control plane behind a load balancer, or a database for clients with a list of hosts.
    pub fn without_address(is_control_plane: bool) -> String {
        let mut blueprint = Blueprint {
            address: None,
            entrance_name: is_control_plane.then(|| "cloud.example.org".to_owned()),
            ..blueprint(["s1", "s2", "t1"])
        };
        for host in &mut blueprint.hosts {
            host.ssh = Some(format!("admin@{}", host.address));
        }
        if is_control_plane {
            blueprint.openstack()
        } else {
            blueprint.mariadb()
        }
    }

    /// Two servers and a witness.
    pub fn shared_disk_example() -> String {
        blueprint(["s1", "s2", "w"]).shared_disk_mysql(&["3600a".into()])
    }

    #[test]
    fn blueprints() {
        insta::assert_snapshot!("mariadb", database_example());
        insta::assert_snapshot!("openstack", fenced_by(PRESETS[0].name));
        insta::assert_snapshot!("entrances", without_address(false));
        insta::assert_snapshot!("shared-disk-mysql", shared_disk_example());
    }

    fn blueprint([first, second, third]: [&str; 3]) -> Blueprint {
        let host = |(name, number): (&str, u8)| Host {
            name: name.into(),
            is_tiebreaker: name == third,
            address: Ipv4Addr::new(10, 0, 0, number).into(),
            bmc: format!("10.0.9.{number}"),
            ssh: None,
        };
        Blueprint {
            hosts: [(first, 1), (second, 2), (third, 3)].map(host).into(),
            address: Some(Ipv4Addr::new(10, 0, 0, 100).into()),
            entrance_name: None,
            cloud: None,
            networks: vec!["10.0.1.0/24".into(), "10.0.2.0/24".into()],
            clients: vec!["10.0.5.0/24".into()],
            distribution: "debian-12".into(),
            fence: &PRESETS[0],
            bmc_user: "admin".into(),
            secrets: "site.secrets.toml".into(),
        }
    }
}
