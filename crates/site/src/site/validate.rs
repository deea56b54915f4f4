//! What makes a site file valid. Each error names its line.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::{Queues, Role, Site, recipe, setting_text};
use crate::catalog::KEYSTONE;
use crate::{Problem, Result, distribution, line_number};

/// The most hosts that a site can have; every host votes.
const HOSTS_MAX: usize = 32;

impl Site {
    /// Reads and validates the text of the file `name`.
    pub fn parse(name: &str, text: &str) -> Result<Self> {
        let source = Source { name, text };
        let site: Self = toml::from_str(text).map_err(|error| {
            let offset = error.span().map_or(0, |span| span.start);
            let help = "the keys are described in docs/reference/site-file.md; `quorate blueprint` writes an example";
            source.problem_at(offset, error.message(), help)
        })?;
        site.validate_cluster(&source)?;
        site.validate_hosts(&source)?;
        site.validate_shared_disk(&source)?;
        site.validate_control_plane(&source)?;
        site.validate_services(&source)?;
        Ok(site)
    }

    fn validate_cluster(&self, source: &Source<'_>) -> Result<()> {
        source.check_name(&["name"], &self.name, "-_.")?;
        let known = distribution::ALL.each_ref().map(|table| table.name);
        source.require(
            known.contains(&self.distribution.as_str()),
            &["distribution"],
            &format!("unknown distribution `{}`", self.distribution),
            &format!("use one of: {}", known.join(", ")),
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
            // RabbitMQ's short node names and the resources' IDs cannot contain a dot.
            source.check_name(
                &at(""),
                name,
                if host.role.has_broker() { "-" } else { "-_." },
            )?;
            let has_links = !host.heartbeat.is_empty() || !self.heartbeat_networks.is_empty();
            source.require(
                host.address.is_some() || has_links && !host.role.has_broker(),
                &at("address"),
                &format!("host `{name}` has no address"),
                "add address = \"…\" with the host's own IPv4 address",
            )?;
            if let Some(address) = host.address {
                source.require(
                    !addresses.contains(&address),
                    &at("address"),
                    &format!("the address {address} is used twice"),
                    "each host needs its own address, which differs from the virtual address",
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
            let needs_bmc = self.fencing.is_some() && host.role != Role::Witness;
            source.require(
                !needs_bmc || host.bmc.as_ref().is_some_and(|bmc| !bmc.is_empty()),
                &at("bmc"),
                &format!("host `{name}` has no BMC address, so it could not be fenced"),
                "set bmc = \"…\" to the address or name of its management controller",
            )?;
            source.check_text(&at("bmc"), host.bmc.as_deref().unwrap_or("-"))?;
        }
        let mut bmcs = BTreeMap::new();
        for (name, bmc) in self.exclusive_bmcs() {
            if let Some(other) = bmcs.insert(bmc, name) {
                source.require(
                    false,
                    &["hosts", name, "bmc"],
                    &format!("`{other}` and `{name}` have the same BMC, so fencing one host would power off the other"),
                    "give each host the address of its own BMC; in `quorate blueprint --bmc`, write {node} for the host's name",
                )?;
            }
        }
        let Some(fencing) = &self.fencing else {
            return Ok(());
        };
        source.check_name(&["fencing", "agent"], &fencing.agent, "-_")?;
        source.check_text(&["fencing", "user"], &fencing.user)?;
        source.check_settings(&["fencing", "parameters"], &fencing.parameters)
    }

    fn validate_shared_disk(&self, source: &Source<'_>) -> Result<()> {
        let Some(storage) = &self.storage else {
            return source.require(
                self.watchdog.is_none() && self.watchdog_counts.is_none(),
                &["watchdog"],
                "`up` sets the watchdog only in a site with [storage]",
                "set it in /etc/quorate/node.toml on each host",
            );
        };
        let at = |key| ["storage", key];
        source.require(
            self.servers().len() >= 2 && self.brokers().is_empty(),
            &["hosts"],
            "a site with [storage] needs at least two servers, and has no controller or tiebreaker",
            "use the roles `server` and `witness`",
        )?;
        let disks: Vec<&String> = storage.all_disks().collect();
        for (index, wwid) in disks.iter().enumerate() {
            let key = if index < storage.disks.len() {
                "disks"
            } else {
                "sbd"
            };
            source.require(
                !wwid.contains('/') && !disks[..index].contains(wwid),
                &at(key),
                &format!("`{wwid}` is a path, or is listed twice"),
                "name each disk once by its WWID, which `/lib/udev/scsi_id -g /dev/sdX` prints",
            )?;
            source.check_name(&at(key), wwid, "-_.")?;
        }
        source.require(
            !storage.disks.is_empty(),
            &at("disks"),
            "the site has no shared disk",
            "add disks = [\"WWID\"]",
        )?;
        source.check_name(&at("volume_group"), &storage.volume_group, "-_")?;
        source.check_name(&at("volume"), &storage.volume, "-_")?;
        let paths = [
            (&at("directory")[..], Some(&storage.directory)),
            (&["watchdog"], self.watchdog.as_ref()),
        ];
        for (key, path) in paths
            .into_iter()
            .filter_map(|(key, path)| Some((key, path?)))
        {
            source.check_name(key, path, "-_./")?;
            let is_plain = path.starts_with('/')
                && path[1..]
                    .split('/')
                    .all(|part| !part.is_empty() && !part.starts_with('.'));
            source.require(
                is_plain,
                key,
                &format!("`{path}` is not a plain absolute path"),
                "begin it with a slash, and end it without one",
            )?;
        }
        source.require(
            (1..60_000).contains(&storage.mysql_id),
            &at("mysql_id"),
            "`mysql_id` must be between 1 and 59999",
            "use a number that is free on every server",
        )?;
        source.require(
            (5..=120).contains(&storage.sbd_timeout_s),
            &at("sbd_timeout_s"),
            "`sbd_timeout_s` must be between 5 and 120",
            "use more than multipath needs to change paths",
        )?;
        source.require(
            storage.sbd.is_none() || self.watchdog.is_some(),
            &at("sbd"),
            "SBD needs a watchdog",
            "add watchdog = \"/dev/watchdog\" above the first table",
        )?;
        let has_bmcs = self.fencing.is_some() || self.configuration.is_some();
        source.require(
            has_bmcs || storage.reservations || self.watchdog.is_some(),
            &["storage"],
            "the site has no fencing, so two servers could write to the disks at once",
            "add a [fencing] table, `reservations`, `sbd` or `watchdog`",
        )?;
        source.require(
            has_bmcs || self.hosts.len() > 2,
            &["hosts"],
            "one of two hosts continues alone only after it has read its peer's power as off, which reservations, SBD and watchdogs cannot do",
            "add a [fencing] table, or a host with role = \"witness\"",
        )?;
        for (name, _) in self.services.iter().filter(|(_, service)| service.run) {
            source.require(
                false,
                &["services", name, "run"],
                "`up` runs OpenStack services only on controllers",
                "remove `run`; the service still gets its databases and its account",
            )?;
        }
        self.validate_database(source)
    }

    fn validate_database(&self, source: &Source<'_>) -> Result<()> {
        source.require(
            self.address.is_some(),
            &["address"],
            "the site has no virtual address",
            "add address = \"…\" above the first table, with an unused address on the hosts' network",
        )?;
        source.check_settings(&["mariadb"], &self.mariadb)?;
        self.mariadb.keys().try_for_each(|key| {
            source.require(
                !crate::render::is_reserved_option(key),
                &["mariadb", key],
                &format!("`{key}` cannot be changed: the cluster depends on its value"),
                "remove the line",
            )
        })
    }

    fn validate_control_plane(&self, source: &Source<'_>) -> Result<()> {
        let timeouts = [
            self.galera.commit_timeout_s,
            self.galera.flow_control_timeout_s,
        ];
        source.require(
            timeouts == [None; 2] || !self.controllers().is_empty(),
            &["galera"],
            "the site has no controllers, so it does not run Galera",
            "remove the [galera] table",
        )?;
        if self.storage.is_some() || self.brokers().is_empty() && self.services.is_empty() {
            return Ok(());
        }
        let tiebreakers = self.tiebreakers().len();
        source.require(
            self.controllers().len() >= 2 && self.brokers().len() >= 3 && tiebreakers <= 1,
            &["hosts"],
            "a control plane needs at least three controllers, or two controllers and one tiebreaker",
            "Galera and RabbitMQ need a majority after the loss of one host",
        )?;
        for host in self.servers() {
            source.require(
                false,
                &["hosts", host, "role"],
                "a site with controllers cannot have a host with the role `server`",
                "make it a controller; a `configuration` file can add resources to controllers too",
            )?;
        }
        self.validate_database(source)?;
        source.require(
            self.fencing.is_some() || self.configuration.is_some(),
            &["fencing"],
            "the site has no fencing",
            "add a [fencing] table, or define fence devices in a `configuration` file",
        )?;
        let rabbitmq = &self.rabbitmq;
        source.check_text(&["rabbitmq", "vhost"], &rabbitmq.vhost)?;
        source.check_text(&["rabbitmq", "user"], &rabbitmq.user)?;
        if let Some(name) = &rabbitmq.cluster_name {
            source.check_text(&["rabbitmq", "cluster_name"], name)?;
        }
        if rabbitmq.queues == Queues::Mirrored {
            // The agent passes it to a shell unquoted.
            source.check_name(&["rabbitmq", "vhost"], &rabbitmq.vhost, "-_./")?;
        }
        let Some(prefix) = &rabbitmq.installed_in else {
            return Ok(());
        };
        source.check_name(&["rabbitmq", "installed_in"], prefix, "-_./")?;
        source.require(
            prefix.starts_with('/') && rabbitmq.queues == Queues::Quorum,
            &["rabbitmq", "installed_in"],
            "`installed_in` must be an absolute path, and requires quorum queues",
            "mirrored queues work only with the distribution's RabbitMQ 3",
        )
    }

    fn validate_services(&self, source: &Source<'_>) -> Result<()> {
        let mut taken = vec!["mysql", "sys", "information_schema", "performance_schema"];
        for (name, service) in &self.services {
            let at = |key| ["services", name.as_str(), key];
            source.check_name(&at(""), name, "_")?;
            source.require(
                !["root", "mysql", crate::render::CHECK_USER].contains(&name.as_str()),
                &at(""),
                &format!("`{name}` is the name of an internal database account"),
                "choose another name for the service",
            )?;
            let databases = self.databases_of(name);
            for database in &databases {
                source.check_name(&at("databases"), database, "_")?;
                source.require(
                    !taken.contains(database),
                    &at("databases"),
                    &format!("the database `{database}` belongs to MariaDB or to another service"),
                    "give each database to one service",
                )?;
                taken.push(database);
            }
            if !service.run {
                continue;
            }
            let required = recipe(name).map(|recipe| recipe.databases);
            source.require(
                required.is_some(),
                &at("run"),
                &format!("`up` can run only keystone and nova, not `{name}`"),
                "remove `run`; the service still gets its databases and its settings file",
            )?;
            let required = required.unwrap_or_default();
            source.require(
                databases.starts_with(required),
                &at("databases"),
                &format!("the list must begin with {}", required.join(", ")),
                "remove `databases`, or add your own after these",
            )?;
            source.require(
                self.services.get(KEYSTONE).is_some_and(|s| s.run),
                &at("run"),
                &format!("`{name}` needs Keystone"),
                "add [services.keystone] with run = true",
            )?;
        }
        Ok(())
    }
}

/// The file's text, for errors that name a line.
struct Source<'a> {
    name: &'a str,
    text: &'a str,
}

impl Source<'_> {
    fn problem_at(&self, offset: usize, message: &str, help: &str) -> Problem {
        let number = line_number(self.text, offset);
        let line = self.text.lines().nth(number - 1).unwrap_or_default();
        let line: String = line.chars().take(160).collect();
        let message = format!("{}:{number}: {message}\n  {number} | {line}", self.name);
        Problem::input(message, help)
    }

    /// Where the key is, or else the nearest table that would contain it.
    fn offset(&self, path: &[&str]) -> usize {
        let Ok(root) = toml::de::DeTable::parse(self.text) else {
            return 0;
        };
        let (mut table, mut offset) = (Some(root.get_ref()), 0);
        for part in path {
            let mut entries = table.into_iter().flatten();
            let Some((key, value)) = entries.find(|(key, _)| key.get_ref() == part) else {
                break;
            };
            (table, offset) = (value.get_ref().as_table(), key.span().start);
        }
        offset
    }

    fn require(&self, holds: bool, path: &[&str], message: &str, help: &str) -> Result<()> {
        match holds {
            true => Ok(()),
            false => Err(self.problem_at(self.offset(path), message, help)),
        }
    }

    /// Names become IDs, paths and SQL identifiers, so they are limited to letters, digits and `extra`.
    fn check_name(&self, path: &[&str], name: &str, extra: &str) -> Result<()> {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || extra.contains(c);
        self.require(
            (1..=64).contains(&name.len())
                && name.chars().all(is_allowed)
                && !name.starts_with(['-', '.']),
            path,
            &format!("invalid name {name:?}"),
            &format!("use 1 to 64 letters, digits and the characters {extra}, and begin with a letter or digit"),
        )
    }

    fn check_text(&self, path: &[&str], text: &str) -> Result<()> {
        self.require(
            !text.is_empty() && !text.contains(char::is_control),
            path,
            "the value is empty or contains a control character",
            "write it on one line, without tabs",
        )
    }

    fn check_settings(&self, path: &[&str], table: &BTreeMap<String, toml::Value>) -> Result<()> {
        for (key, value) in table {
            let path = [path, &[key]].concat();
            self.check_name(&path, key, "-_")?;
            let text = setting_text(value).filter(|text| !text.contains(char::is_control));
            self.require(
                text.is_some(),
                &path,
                &format!("`{key}` must be a number, a boolean or one line of text"),
                "put the value in quotes",
            )?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::example;

    #[test]
    fn each_mistake_is_reported_at_its_line() {
        let good = example();
        for (right, wrong) in [
            ("detection_ms = 1000", "detection_ms = 5"),
            ("detection_ms = 1000", "detektion_ms = 1000"),
            ("detection_ms = 1000", "detection_ms = \"fast\""),
            ("\"debian-12\"", "\"plan9\""),
            ("\"tiebreaker\"", "\"arbiter\""),
            ("\"10.0.0.2\"", "\"10.0.0.1\""),
            ("\"10.0.0.2\"", "\"10.0.0.256\""),
            ("\"10.0.9.2\"", "\"\""),
            ("c2 =", "\"c 2;\" ="),
            ("10.0.2.0/24", "10.0.2.0/33"),
            ("max_connections = 2048", "datadir = \"/srv\""),
            ("max_connections = 2048", "max_connections = [1]"),
            ("vhost = \"openstack\"", "vhost = \"a\\nb\""),
            ("\"nova_api\"", "\"nova`api\""),
            ("\"nova_api\"", "\"keystone\""),
        ] {
            let line = line_number(&good, good.find(right).expect(right));
            let problem = Site::parse("site.toml", &good.replacen(right, wrong, 1)).unwrap_err();
            let place = format!("site.toml:{line}: ");
            assert!(problem.message.starts_with(&place), "{wrong}: {problem:?}");
        }
    }

    #[test]
    fn each_mistake_in_a_site_with_shared_disks_is_reported_at_its_line() {
        let good = crate::blueprint::tests::shared_disk_example();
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
            ("# sbd = \"WWID\"", "sbd = \"3600b\""),
            ("# sbd = \"WWID\"", "sbd = \"3600a\""),
            ("[\"nova\"]", "[\"mysql\"]"),
        ] {
            let line = line_number(&good, good.find(right).expect(right));
            let problem = Site::parse("site.toml", &good.replacen(right, wrong, 1)).unwrap_err();
            let place = format!("site.toml:{line}: ");
            assert!(problem.message.starts_with(&place), "{wrong}: {problem:?}");
        }
    }

    #[test]
    fn two_hosts_are_too_few_for_a_control_plane() {
        let text = example().replace("\"tiebreaker\"", "\"witness\"");
        assert!(Site::parse("site.toml", &text).is_err());
    }
}
