//! What makes a site file valid. Each service checks its own table.

use std::net::IpAddr;

use crate::file::tables::galera;
use crate::file::{Kind, Role, Site, Source};
use crate::services::{self, openstack};
use crate::{Result, distribution};

/// The most hosts that a site can have; every host votes.
const HOSTS_MAX: usize = 32;

impl Site {
    /// Reads and validates the text of the file `name`.
    pub fn parse(name: &str, text: &str) -> Result<Self> {
        Self::read(name, text, None)
    }

    /// The same site on the distribution that its hosts run.
    pub(crate) fn on(&self, distribution: &str) -> Result<Self> {
        let read = Self::read(&self.origin.0, &self.origin.1, Some(distribution))?;
        Ok(Self {
            other_site: self.other_site.clone(),
            ..read
        })
    }

    /// Adds the site that `[other_site]` names, and checks that the two fit together.
    pub fn pair_with(&mut self, other: Self) -> Result<()> {
        services::other_site::validate_pair(
            self,
            &other,
            &Source {
                name: &self.origin.0,
                text: &self.origin.1,
            },
        )?;
        if let Some(settings) = &mut self.other_site {
            settings.site = Some(Box::new(other));
        }
        Ok(())
    }

    fn read(name: &str, text: &str, distribution: Option<&str>) -> Result<Self> {
        let source = Source { name, text };
        let mut site: Self = toml::from_str(text).map_err(|error| {
            let offset = error.span().map_or(0, |span| span.start);
            let help = "the keys are described in docs/reference/site-file.md; `quorate blueprint` writes an example";
            source.problem_at(offset, error.message(), help)
        })?;
        site.origin = (name.to_owned(), text.to_owned());
        site.distribution = distribution.map(str::to_owned).or(site.distribution);
        if site.is_database_site() {
            let servers = site.hosts.values_mut().filter(|it| it.role == Role::Server);
            servers.for_each(|it| it.role = Role::Controller);
            site.validate_database_site(&source)?;
        }
        if site.address.is_none() && matches!(site.kind(), Kind::Galera) {
            site.entrances.get_or_insert_default();
        }
        openstack::complete(&mut site);
        site.validate_cluster(&source)?;
        site.validate_hosts(&source)?;
        site.validate_kind(&source)?;
        for service in services::of(&site) {
            service.validate(&site, &source)?;
        }
        services::validate_together(&site, &source)?;
        services::fencing::require_for_unleased(&site, &source)?;
        Ok(site)
    }

    fn validate_cluster(&self, source: &Source<'_>) -> Result<()> {
        source.check_name(&["name"], &self.name, "-_.")?;
        let name = self.distribution.as_deref().unwrap_or(distribution::AUTO);
        source.require(
            [distribution::AUTO, self.distribution().name].contains(&name),
            &["distribution"],
            &format!("unknown distribution `{name}`"),
            &format!("use one of: auto, {}", distribution::names()),
        )?;
        source.require(
            (100..=60_000).contains(&self.detection_ms),
            &["detection_ms"],
            "`detection_ms` must be between 100 and 60000",
            "1000 suits dedicated machines, and 3000 busy or virtual ones",
        )?;
        source.require(
            self.heartbeat_networks.len() <= 2,
            &["heartbeat_networks"],
            "a cluster has at most two heartbeat networks",
            "list the two that are most independent of each other",
        )?;
        source.require(
            self.hosts.len() <= HOSTS_MAX && !self.names(|role| !role.is_witness()).is_empty(),
            &["hosts"],
            &format!("a site needs a controller or server, and has at most {HOSTS_MAX} hosts"),
            "add a host with role = \"controller\" or role = \"server\"",
        )
    }

    fn validate_hosts(&self, source: &Source<'_>) -> Result<()> {
        let mut addresses = Vec::from_iter(self.address);
        for (name, host) in &self.hosts {
            let at = |key| ["hosts", name.as_str(), key];
            // An Erlang node's name cannot contain an underscore.
            let extra = if host.role.is_in_galera() {
                "-."
            } else {
                "-_."
            };
            source.check_name(&at(""), name, extra)?;
            let has_links = !host.heartbeat.is_empty() || !self.heartbeat_networks.is_empty();
            source.require(
                host.address.is_some() || has_links && !host.role.is_in_galera(),
                &at("address"),
                &format!("host `{name}` has no address"),
                "add address = \"…\" with the host's own IP address",
            )?;
            if let Some(address) = host.address {
                source.require(
                    !addresses.contains(&address),
                    &at("address"),
                    &format!("the address {address} is used twice"),
                    "each host needs its own address, which differs from the virtual address",
                )?;
                source.require(
                    self.first_address()
                        .is_none_or(|first| first.is_ipv4() == address.is_ipv4()),
                    &at("address"),
                    &format!(
                        "{address} and the site's other addresses are of different IP versions"
                    ),
                    "use IPv4 or IPv6 for all of them; the heartbeat networks may use either",
                )?;
                addresses.push(address);
            }
            source.require(
                host.heartbeat.len() <= 2,
                &at("heartbeat"),
                &format!("host `{name}` has more than two heartbeat addresses"),
                "list one address for each heartbeat network",
            )?;
            for link in host
                .heartbeat
                .iter()
                .filter(|l| l.parse::<IpAddr>().is_err())
            {
                source.check_name(&at("heartbeat"), link, "-_.")?;
            }
            if let Some(ssh) = &host.ssh {
                source.check_name(&at("ssh"), ssh, "-_.@:/[]")?;
            }
        }
        Ok(())
    }

    /// The roles and tables that go with the site's kind.
    fn validate_kind(&self, source: &Source<'_>) -> Result<()> {
        let kind = self.kind();
        source.require(
            self.watchdog.is_none() && self.watchdog_counts.is_none()
                || !matches!(kind, Kind::Galera),
            &["watchdog"],
            "`up` does not set the watchdog on a site with Galera",
            "set it in /etc/quorate/node.toml on each host",
        )?;
        source.require(
            self.boot_timeout_s.is_none_or(|it| (1..=3600).contains(&it) && kind.has_services()),
            &["boot_timeout_s"],
            "`boot_timeout_s` must be between 1 and 3600, and is for a site with a database",
            "give the seconds by which the slowest host boots later than the others; other sites set the property `dc-deadtime`",
        )?;
        source.require(
            self.defaults.is_none() || matches!(kind, Kind::Galera),
            &["defaults"],
            "`defaults` is for a site with Galera",
            "remove the line",
        )?;
        source.require(
            self.sizes.is_none() || kind.has_services(),
            &["sizes"],
            "the site has no database, so nothing is sized",
            "remove the [sizes] table",
        )?;
        source.require(
            !self.sbd || matches!(kind, Kind::Cluster),
            &["sbd"],
            "`sbd = true` is for an imported site",
            "with shared disks, set sbd = \"WWID\" in [storage]",
        )?;
        source.require(
            self.galera == galera::Settings::default() || matches!(kind, Kind::Galera),
            &["galera"],
            "the site has no controllers, so it does not run Galera",
            "remove the [galera] table",
        )?;
        source.require(
            self.entrances.is_none() || matches!(kind, Kind::Galera),
            &["entrances"],
            "only a site with Galera has entrances",
            "remove the [entrances] table",
        )?;
        match kind {
            Kind::Cluster => return Ok(()),
            Kind::SharedDisk(_) => {
                source.require(
            self.servers().len() >= 2 && self.galera_hosts().is_empty(),
            &["hosts"],
            "a site with [storage] needs at least two servers, and has no controller or tiebreaker",
            "use the roles `server` and `witness`",
        )?;
            }
            Kind::Galera => self.validate_galera(source)?,
        }
        self.address_resource.validate(source)?;
        source.require(
            self.address.is_some() || source.keys(&["address_resource"]).is_empty(),
            &["address_resource"],
            "the site has no virtual address for [address_resource]",
            "remove the table, or add address = \"…\" above the first table",
        )?;
        source.require( self.address.is_some() || self.entrances.is_some(),
            &["address"],
            "a site with shared disks needs a virtual address", "add address = \"…\" above the first table, with an unused address on the hosts' network",
        )
    }

    fn has_galera_majority(&self) -> bool {
        self.galera_hosts().len() >= 3 && self.tiebreakers().len() <= 1
    }

    /// Refuses what only other kinds of site use, so that no setting is ignored.
    fn validate_database_site(&self, source: &Source<'_>) -> Result<()> {
        source.require(
            self.has_galera_majority(),
            &["hosts"],
            "a database site needs at least three servers, or two servers and one tiebreaker",
            "Galera needs a majority after the loss of one host",
        )?;
        let refuse = |table: &[&str], is_unused: fn(&str) -> bool| {
            source.keys(table).iter().try_for_each(|key| {
                source.require(
                    !is_unused(key),
                    &[table, &[key]].concat(),
                    &format!("a site with kind = \"mariadb\" does not use `{key}`"),
                    "remove it; this kind of site runs only Galera and HAProxy",
                )
            })
        };
        refuse(&[], |key| ["rabbitmq", "region", "storage"].contains(&key))?;
        source.require(
            self.security.iter().all(|it| it.api_name.is_none()),
            &["security", "api_name"],
            "a site with kind = \"mariadb\" does not use `api_name`",
            "to give the database a DNS name, set database_names = [\"NAME\"]",
        )?;
        refuse(&["security"], |key| {
            key.starts_with("api_") || key == "token_key_rotation"
        })?;
        (self.services.keys()).try_for_each(|name| {
            refuse(&["services", name], |key| {
                !["databases", "read_write", "read_only"].contains(&key)
            })
        })
    }

    fn validate_galera(&self, source: &Source<'_>) -> Result<()> {
        source.require(
            self.has_galera_majority(),
            &["hosts"],
            "a control plane needs at least three controllers, or two controllers and one tiebreaker",
            "Galera and RabbitMQ need a majority after the loss of one host",
        )?;
        for host in self.servers() {
            source.require(
                false,
                &["hosts", host, "role"],
                "a site with controllers cannot have a host with the role `server`",
                "make it a controller; or set kind = \"mariadb\" for a site that is only a database",
            )?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::example;
    use crate::line_number;

    #[test]
    fn each_mistake_is_reported_at_its_line() {
        let good = example();
        for (right, wrong) in [
            ("detection_ms = 1000", "detection_ms = 5"),
            ("detection_ms = 1000", "detektion_ms = 1000"),
            ("detection_ms = 1000", "detection_ms = \"fast\""),
            ("\"debian-12\"", "\"plan9\""),
            ("\"10.0.0.2\"", "\"fd00::2\""),
            ("10.0.5.0/24\"]\n", "fd00::/64\"]\n"),
            ("\"tiebreaker\"", "\"arbiter\""),
            ("\"10.0.0.2\"", "\"10.0.0.1\""),
            ("\"10.0.0.2\"", "\"10.0.0.256\""),
            ("\"10.0.9.2\"", "\"\""),
            ("c2 =", "\"c 2;\" ="),
            ("10.0.2.0/24", "10.0.2.0/33"),
            ("max_connections = 2048", "datadir = \"/srv\""),
            ("max_connections = 2048", "max_connections = [1]"),
            ("max_connections = 2048", "ssl-cert = \"/a\""),
            (
                "max_connections = 2048",
                "wsrep_provider_options = \"gcache.size\"",
            ),
            (
                "max_connections = 2048",
                "wsrep-provider-options = \"a.b=1, c.d=2\"",
            ),
            (
                "max_connections = 2048",
                "wsrep_provider_options = \"evs.suspect_timeout=PT9S\"",
            ),
            ("tls = true", "tls = \"yes\""),
            ("tls = true", "token_key_rotation = \"5m\""),
            ("tls = true", "api_name = \"10.0.0.100\""),
            ("tls = true", "api_certificate = \"a.pem\""),
            (
                "client_networks = [\"10.0.5.0/24",
                "client_networks = [\"lan",
            ),
            ("\"quorum\"", "\"mirrored\""),
            ("vhost = \"openstack\"", "vhost = \"a\\nb\""),
            ("\"nova_api\"", "\"nova`api\""),
            ("\"nova_api\"", "\"keystone\""),
        ] {
            let line = line_number(&good, good.find(right).expect(right));
            let error = Site::parse("site.toml", &good.replacen(right, wrong, 1)).unwrap_err();
            let place = format!("site.toml:{line}: ");
            assert!(error.message.starts_with(&place), "{wrong}: {error:?}");
        }
    }

    #[test]
    fn each_mistake_in_a_site_with_shared_disks_is_reported_at_its_line() {
        let good = crate::blueprint::tests::shared_disk_example()
            .replace("\nwatchdog =", "\n# watchdog =");
        for (right, wrong) in [
            ("[\"3600a\"]", "[\"/dev/sdb\"]"),
            ("[\"3600a\"]", "[\"3600a\", \"3600a\"]"),
            ("[\"3600a\"]", "[\"$(reboot)\"]"),
            ("[\"3600a\"]", "[]"),
            ("\"db-vg\"", "\"db vg\""),
            ("\"80%\"", "\"80\""),
            ("\"/dbmnt\"", "\"/\""),
            ("\"/dbmnt\"", "\"/a/../etc\""),
            ("mysql_id = 306", "mysql_id = 0"),
            ("tls = true", "accounts_without_tls = [\"nova\"]"),
            ("# sbd = \"WWID\"", "sbd = \"3600b\""),
            ("# sbd = \"WWID\"", "sbd = \"3600a\""),
            ("[\"nova\"]", "[\"mysql\"]"),
        ] {
            let line = line_number(&good, good.find(right).expect(right));
            let error = Site::parse("site.toml", &good.replacen(right, wrong, 1)).unwrap_err();
            let place = format!("site.toml:{line}: ");
            assert!(error.message.starts_with(&place), "{wrong}: {error:?}");
        }
    }

    #[test]
    fn each_mistake_in_a_declared_service_is_reported_at_its_line() {
        let good = example() + crate::services::tests::DECLARED;
        for (right, wrong) in [
            ("\nstore = \"/srv/images\"", "\nstore = \"images\""),
            ("port = 8000, own_port = 8001", "port = 8000"),
            ("port = 80,", "port = 5000,"),
            ("port = 80,", "port = 0,"),
            ("\"/ping\"", "\"/a b\""),
            ("units = [\"heat-engine\"]", "units = [\"haproxy\"]"),
            ("units = [\"heat-engine\"]", "units = [\"address\"]"),
            ("units = [\"heat-engine\"]", "units = [\"heat-lonely\"]"),
            ("units = [\"heat-engine\"]", "units = [\"heat.service\"]"),
            ("\"heat-manage db_sync\"", "\" \""),
            ("[\"heat-api-cfn\",", "[\"--force\","),
            ("workers = 3", "workers = [3]"),
        ] {
            let line = line_number(&good, good.find(right).expect(right) + 1);
            let error = Site::parse("site.toml", &good.replacen(right, wrong, 1)).unwrap_err();
            let place = format!("site.toml:{line}: ");
            assert!(error.message.starts_with(&place), "{wrong}: {error:?}");
        }
    }

    #[test]
    fn a_database_site_refuses_the_settings_of_other_sites() {
        let good = crate::blueprint::tests::database_example();
        for (right, wrong) in [
            ("kind = \"mariadb\"", "kind = \"maria\""),
            ("[backup]", "[rabbitmq]\n[backup]"),
            ("tls = true", "api_name = \"db.example.org\""),
            ("databases = [\"app\"]", "run = true"),
            ("tls = true", "database_names = \"db.example.org\""),
            ("tls = true", "database_names = [\"db.example.org:3306\"]"),
            ("tls = true", "database_names = [\"10.0.0.100\"]"),
            ("tls = true", "accounts_without_tls = [\"app@%\"]"),
            ("tls = true", "accounts_without_tls = [\"root\"]"),
            (
                "tls = true",
                "accounts_without_tls = [\"app\"]\ntls = \"optional\"",
            ),
            (
                "tls = true",
                "accounts_without_tls = [\"app\"]\nfirewall = false",
            ),
            ("tls = true", "networks_without_tls = [\"10.0.6.0/24\"]"),
            ("tls = true", "networks_without_tls = [\"fd00::/64\"]"),
        ] {
            let line = line_number(&good, good.find(right).expect(right));
            let error = Site::parse("site.toml", &good.replacen(right, wrong, 1)).unwrap_err();
            let place = format!("site.toml:{line}: ");
            assert!(error.message.starts_with(&place), "{wrong}: {error:?}");
        }
        assert!(Site::parse("site.toml", &good.replace("\"tiebreaker\"", "\"witness\"")).is_err());
        assert!(Site::parse("site.toml", &good.replace("\"tiebreaker\"", "\"server\"")).is_ok());
    }

    #[test]
    fn two_hosts_are_too_few_for_a_control_plane() {
        let text = example().replace("\"tiebreaker\"", "\"witness\"");
        assert!(Site::parse("site.toml", &text).is_err());
    }
}
