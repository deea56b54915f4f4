//! The files and the cluster configuration of a site. Equal input gives equal output.

mod broker;
mod cluster;
mod database;
mod proxy;
mod services;
pub(crate) mod shared_disk;

pub use cluster::{Part, parts};
pub(crate) use database::{CHECK_USER, DATA_DIRECTORY, ERROR_LOG, is_reserved_option};
pub(crate) use proxy::ADMIN_SOCKET;
pub(crate) use services::{REGION, identity_user, units_of};

use crate::secrets::Secrets;
use crate::site::{Role, Site};

/// Where a host has the BMCs' passwords, one file for each host.
const BMC_PASSWORDS: &str = "/etc/quorate/bmc";

/// The first line of each generated file that allows comments.
const NOTICE: &str = "# Written by `quorate up`. Change the site file, not this file.\n";

/// A file on a host.
#[derive(Clone)]
pub struct File {
    /// Its absolute path.
    pub path: String,
    /// Its content.
    pub text: String,
    /// Its owner.
    pub user: &'static str,
    /// Its group; root, if the host has no such group.
    pub group: String,
    /// Its permissions.
    pub mode: u32,
    /// The units that must restart when it changes. The database, which has no unit, goes by its resource's name.
    pub restarts: Vec<String>,
    /// The whole content is a secret.
    pub is_secret: bool,
    /// A shell condition under which a file that `up` did not write may be replaced without asking.
    pub(crate) replaceable_if: &'static str,
}

impl File {
    fn new(path: impl Into<String>, text: &str) -> Self {
        Self::verbatim(path, format!("{NOTICE}{text}"))
    }

    fn verbatim(path: impl Into<String>, text: String) -> Self {
        Self {
            path: path.into(),
            text,
            user: "root",
            group: "root".into(),
            mode: 0o644,
            restarts: Vec::new(),
            is_secret: false,
            replaceable_if: "false",
        }
    }

    fn secret(path: impl Into<String>, value: &str) -> Self {
        Self {
            mode: 0o600,
            is_secret: true,
            ..Self::verbatim(path, value.to_owned())
        }
    }

    fn drop_in(unit: &str, text: &str) -> Self {
        let path = format!("/etc/systemd/system/{unit}.service.d/quorate-site.conf");
        Self::new(path, text).restarting(unit)
    }

    fn restarting(mut self, unit: &str) -> Self {
        self.restarts.push(unit.to_owned());
        self
    }

    fn readable_by(self, group: &str) -> Self {
        Self {
            group: group.to_owned(),
            mode: 0o640,
            ..self
        }
    }
}

/// All files of one host.
pub fn files(site: &Site, secrets: &Secrets, host: &str) -> Vec<File> {
    let mut files = Vec::new();
    for target in cluster::fenced_hosts(site) {
        let path = format!("{BMC_PASSWORDS}/{target}");
        files.push(File::secret(path, secrets.fencing(target)));
    }
    let role = site.hosts[host].role;
    if role == Role::Controller {
        files.extend(database::server(site, host));
        files.extend(proxy::files(site, host));
        files.extend(services::files(site, secrets, host));
    }
    if let (Role::Server, Some(storage)) = (role, &site.storage) {
        files.extend(shared_disk::files(site, storage, host));
    }
    if role.has_broker() {
        files.extend(broker::files(site, secrets, host));
    }
    files
}

/// Names of the resources and units that both the configuration and the steps refer to.
pub(crate) mod names {
    pub const GALERA: &str = "galera";
    pub const WRITER: &str = "galera-writer";
    pub const ROUTE: &str = "galera-route";
    pub const HEALTH_CHECK: &str = "galera-python-clustercheck";
    pub const PROXY: &str = "haproxy";
    pub const CACHE: &str = "memcached";
    pub const BROKER: &str = "rabbitmq-server";
    pub const ADDRESS: &str = "address";
    pub const VOLUME_GROUP: &str = "db-lvm";
    pub const DATABASE: &str = "db-mysql";
    pub const DATABASE_GROUP: &str = "db";
    pub const MULTIPATH: &str = "multipathd";
    pub const SBD: &str = "quorate-sbd";
    /// The resources whose failed start `up` retries.
    pub const ALL: [&str; 10] = [
        VOLUME_GROUP,
        DATABASE,
        GALERA,
        WRITER,
        ROUTE,
        HEALTH_CHECK,
        PROXY,
        CACHE,
        BROKER,
        ADDRESS,
    ];
}

#[cfg(test)]
mod tests {
    use quorate_model::diag::Severity;
    use quorate_model::lint::{self, Facts};
    use quorate_model::services::{self, Kind, Readers, Surroundings};

    use super::*;
    use crate::blueprint::tests::example;

    const PASSWORD: &str = r#"p'a"s\s $x@:/,#"#;

    fn inputs(text: &str) -> (Site, Secrets) {
        let site = Site::parse("site.toml", text).unwrap();
        let names = [
            "fencing",
            "mariadb.nova",
            "rabbitmq.password",
            "keystone.nova",
        ];
        let given = names.map(|name| crate::secrets::line(name, PASSWORD));
        let mut secrets = crate::secrets::tests::parse(&given.concat()).unwrap();
        secrets.generate_missing(&site);
        (site, secrets)
    }

    /// The codes of what `quorate check` finds in the configuration and in a controller's files.
    fn findings(text: &str) -> Vec<&'static str> {
        let (site, secrets) = inputs(text);
        let parts = parts(&site, &secrets, None);
        let nodes = site.hosts.keys().map(|name| format!("node {name}\n"));
        let whole: String = nodes
            .chain(parts.into_iter().map(|part| part.text))
            .collect();
        let (document, mut found) = lint::check(&whole, &Facts::default());
        let rendered = files(&site, &secrets, "c1");
        let is_checked = |file: &&File| !file.is_secret && !file.path.contains("/systemd/");
        let known = rendered.iter().filter(is_checked).filter_map(|file| {
            Some(services::File {
                name: &file.path,
                text: &file.text,
                kind: Kind::of(&file.path)?,
                readers: Readers::Owner,
            })
        });
        let known: Vec<_> = known.collect();
        assert!(known.len() >= 6);
        let surroundings = Surroundings::gather(document.configuration(), &known);
        found.extend(
            known
                .iter()
                .flat_map(|f| services::check(*f, &surroundings)),
        );
        found.retain(|finding| finding.severity != Severity::Note);
        found.iter().for_each(|finding| eprintln!("{finding:?}"));
        found.iter().map(|finding| finding.code.as_str()).collect()
    }

    #[test]
    fn the_blueprint_passes_check_with_two_or_three_controllers() {
        let none: [&str; 0] = [];
        assert_eq!(findings(&example()), none);
        let three = example().replace("\"tiebreaker\"", "\"controller\"");
        assert_eq!(findings(&three), none);
    }

    #[test]
    fn a_site_with_shared_disks_passes_check_with_every_fencing_level() {
        let plain = crate::blueprint::tests::shared_disk_example();
        let all = plain
            .replace("reservations = false", "reservations = true")
            .replace("# sbd = \"WWID\"", "sbd = \"3600b\"")
            .replace("# watchdog = ", "watchdog = ");
        for (text, levels) in [(plain, 0), (all, 6)] {
            let (site, secrets) = inputs(&text);
            let whole = format!("node s1\nnode s2\n{}", parts(&site, &secrets, None)[0].text);
            let member = |name: &str| lint::Member {
                name: name.into(),
                is_witness: name == "w",
            };
            let facts = Facts {
                members: ["s1", "s2", "w"].map(member).into(),
                ..Facts::default()
            };
            let (document, mut found) = lint::check(&whole, &facts);
            found.retain(|finding| finding.severity != Severity::Note);
            assert!(found.is_empty(), "{found:#?}");
            assert_eq!(document.configuration().fencing_levels.len(), levels);
        }
    }

    #[test]
    fn only_private_files_contain_secrets() {
        let (site, secrets) = inputs(&example());
        for host in site.all_hosts() {
            for file in files(&site, &secrets, host) {
                let has_secret = secrets.mask(&file.text) != file.text;
                assert!(!has_secret || file.mode & 0o007 == 0, "{}", file.path);
            }
        }
        for part in parts(&site, &secrets, None) {
            assert_eq!(secrets.mask(&part.text), part.text);
        }
    }

    #[test]
    fn the_other_distribution_uses_its_own_paths() {
        let (site, secrets) = inputs(&example().replace("debian-12", "opensuse"));
        assert!(site.warning().is_some());
        for file in files(&site, &secrets, "c1") {
            let whole = format!("{} {}", file.path, file.text);
            assert!(!whole.contains("/etc/mysql") && !whole.contains("/run/mysqld/"));
        }
    }
}
