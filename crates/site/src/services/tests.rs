//! Snapshots of all generated files, and the manual's list of ports.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use super::*;
use crate::blueprint::tests::{
    database_example, example, fenced_by, shared_disk_example, without_address,
};

pub const PASSWORD: &str = r#"p'a"s\s $x@:/,#"#;

/// A site with fixed secrets, some of which need escaping.
pub fn inputs(text: &str) -> (Site, Secrets) {
    let site = Site::parse("site.toml", text).unwrap();
    let awkward = [
        "fencing",
        "mariadb.nova",
        "rabbitmq.password",
        "keystone.nova",
        "keystone.admin",
    ];
    let generated = of(&site).into_iter().flat_map(|it| it.secrets(&site));
    let plain = generated.map(|name| (name.clone(), format!("secret{}", name.replace('.', ""))));
    let mut values = BTreeMap::from_iter(plain);
    values.extend(awkward.map(|name| (name.to_owned(), PASSWORD.to_owned())));
    values.insert(backup::KEY_SECRET.into(), backup::key::encode(&[0x42; 32]));
    values.insert("backup.rclone.secret_access_key".into(), PASSWORD.into());
    let lines = values
        .iter()
        .map(|(name, value)| crate::secrets::line(name, value));
    let mut secrets = crate::secrets::tests::parse(&String::from_iter(lines)).unwrap();
    secrets.generate_missing(&site);
    (site, secrets)
}

pub fn every_fencing_level() -> String {
    shared_disk_example()
        .replace("reservations = false", "reservations = true")
        .replace("# sbd = \"WWID\"", "sbd = \"3600b\"")
        .replace("# watchdog = ", "watchdog = ")
}

/// A database site with a DNS name, exceptions from TLS and a port for reads.
pub fn with_exceptions() -> String {
    database_example()
        .replace("# database_names", "database_names")
        .replace("# accounts_without", "accounts_without")
        .replace("# networks_without", "networks_without")
        .replace("# [galera]\n# read_port", "[galera]\nread_port")
}

/// A site file without one table.
pub fn without(table: &str, text: &str) -> String {
    let tables = text.split("\n\n").filter(|it| !it.starts_with(table));
    Vec::from_iter(tables).join("\n\n")
}

/// Certificates and keys are new in every run.
pub fn without_pem(text: &str) -> String {
    let is_pem = text.starts_with("-----");
    String::from_iter(
        text.split_inclusive('\n')
            .filter(|line| !is_pem || line.starts_with("-----")),
    )
}

/// A service of each kind that a site file can declare.
pub const DECLARED: &str = r#"
[services.glance]
store = "/srv/images"
run = true

[services.heat]
run = true
packages = ["heat-api-cfn", "heat-engine"]
setup = ["heat-manage db_sync"]
apis = [{ unit = "heat-api-cfn", port = 8000, own_port = 8001, wsgi = "/usr/bin/heat-wsgi-api-cfn" }]
units = ["heat-engine"]
single_units = ["heat-lonely"]
settings.DEFAULT = { host = "{host}", text = "$a {address}", workers = 3 }

[services.wiki]
run = true
openstack = false
single_units = ["wiki"]
apis = [{ unit = "wiki", port = 80, own_port = 8080, health = "/ping" }]
"#;

/// Together they take every branch of the templates.
fn examples() -> [(&'static str, String); 29] {
    let other = without("[security]", &example())
        .replace("\"tiebreaker\"", "\"controller\"")
        .replace("\"quorum\"", "\"mirrored\"")
        .replace("max_connections = 2048", "max-connections = 500")
        + "[services.glance]\n[galera]\ncommit_timeout_s = 7\nflow_control_timeout_s = 9\n";
    let own_broker = "[rabbitmq]\ninstalled_in = \"/opt/rabbitmq\"";
    [
        ("blueprint", example()),
        ("no security", without("[security]", &example())),
        (
            "security without TLS",
            example().replace("tls = true", "tls = false"),
        ),
        (
            "optional TLS, public certificate, provider options",
            example()
                .replace("tls = true", "tls = \"optional\"")
                .replace("client_networks", "# client_networks")
                .replace("# api_", "api_")
                .replace(
                    "# wsrep_provider_options = \"",
                    "wsrep_provider_options = \"gmcast.segment = 1; ",
                ),
        ),
        (
            "shared disk, no security",
            without("[security]", &shared_disk_example()),
        ),
        ("three controllers, mirrored queues", other),
        ("own RabbitMQ", example().replace("[rabbitmq]", own_broker)),
        ("openSUSE", example().replace("debian-12", "opensuse")),
        ("Debian 13", example().replace("debian-12", "debian-13")),
        ("Ubuntu", example().replace("debian-12", "ubuntu-24.04")),
        (
            "IPv6 and names with dots",
            (example().replace("10.0.5.0/24", "fd00:5::/64"))
                .replace("\"10.0.0.", "\"fd00::")
                .replace("c1 =", "\"c1.example.org\" ="),
        ),
        (
            "AWS with a key",
            fenced_by("aws").replace("[fencing]", "[fencing]\nsecret = \"secret_key\""),
        ),
        ("Proxmox", fenced_by("proxmox")),
        ("declared services", example() + DECLARED),
        ("shared disk", shared_disk_example()),
        ("every fencing level", every_fencing_level()),
        (
            "shared disk on openSUSE",
            every_fencing_level().replace("debian-12", "opensuse"),
        ),
        ("no backups", without("[backup]", &example())),
        (
            "shared disk, no backups",
            without("[backup]", &shared_disk_example()),
        ),
        (
            "backups with rclone",
            example().replace("/var/backups/quorate", "offsite:bucket/site")
                + "[backup.rclone]\ntype = \"s3\"\n",
        ),
        (
            "backups on a controller",
            example().replace("[backup]", "[backup]\nhost = \"c1\""),
        ),
        ("database site", database_example()),
        ("names and exceptions", with_exceptions()),
        ("entrances", without_address(false)),
        ("control plane with entrances", without_address(true)),
        (
            "both ways, and a hook",
            database_example()
                + "[entrances]\n[address_resource]\nhook = \"/usr/local/sbin/move\"\n",
        ),
        ("Azure", fenced_by("azure")),
        (
            "three zones",
            database_example().replace("[sizes]", "[sizes]\nround_trip_ms = 10"),
        ),
        (
            "Ubuntu 26.04",
            example().replace("debian-12", "ubuntu-26.04"),
        ),
    ]
}

/// Each folder gets one snapshot, with the statements and the first host's files. Text that an earlier example has is left out.
#[test]
fn every_generated_file_has_a_snapshot() {
    let (mut snapshots, mut seen) = (BTreeMap::<String, String>::new(), BTreeSet::new());
    for (example, text) in examples() {
        let (site, secrets) = inputs(&text);
        for service in of(&site) {
            let name = service.name();
            let is_built_in = service.own_part().and_then(openstack::component).is_some();
            let is_client = site.services.contains_key(name) && !is_built_in;
            let folder = if is_client { "openstack" } else { name };
            let files = service.files(&site, &secrets, site.all_hosts()[0]);
            let files = files.into_iter().map(|file| {
                let units = String::from_iter(
                    file.restarts
                        .iter()
                        .map(|it| format!(", restarts {}", it.name)),
                );
                let (path, mode, user, group) = (file.path, file.mode, file.user, file.group);
                (
                    format!("{path} {mode:o} {user}:{group}{units}"),
                    without_pem(&file.text),
                )
            });
            let statements = ("statements".to_owned(), service.resources(&site, &secrets));
            for (title, text) in files.chain([statements]) {
                if !text.is_empty() && seen.insert((title.clone(), text.clone())) {
                    let snapshot = snapshots.entry(folder.to_owned()).or_default();
                    let _ = writeln!(snapshot, "==== {example}: {title}\n{text}");
                }
            }
        }
    }
    for (folder, text) in snapshots {
        let parent = if openstack::component(&folder).is_some() {
            "openstack/"
        } else {
            ""
        };
        let path = format!("{parent}{folder}/snapshots");
        insta::with_settings!({snapshot_path => path, prepend_module_to_snapshot => false, omit_expression => true}, {
            insta::assert_snapshot!(folder.as_str(), text);
        });
    }
}

#[test]
fn a_database_site_has_no_broker_and_no_cache() {
    let mentions = |text: &str| {
        let (site, secrets) = inputs(text);
        let mut all = crate::blueprint::packages(&site);
        for service in of(&site) {
            all.push(service.resources(&site, &secrets));
            all.extend(service.secrets(&site));
            all.extend(
                service
                    .endpoints(&site)
                    .iter()
                    .map(|it| it.purpose.to_lowercase()),
            );
        }
        ["galera", "haproxy", "rabbit", "memcache"].map(|name| all.concat().contains(name))
    };
    assert_eq!(mentions(&database_example()), [true, true, false, false]);
    assert_eq!(mentions(&without("[rabbitmq]", &example())), [true; 4]);
}

#[test]
fn the_guide_lists_every_port() {
    let row = |it: &security::firewall::Port| {
        let at = if it.address.is_some() {
            "virtual"
        } else {
            "own"
        };
        let from = it
            .from
            .replace("c1, c2, t1", "all hosts")
            .replace("c1, c2", "the controllers");
        let from = from.replace("10.0.5.0/24", "`client_networks`");
        format!(
            "| {}/{} | {at} | {} | {from} |\n",
            it.port, it.protocol, it.purpose
        )
    };
    let ports = security::firewall::ports(&inputs(&example()).0);
    let rows = String::from_iter(ports.iter().map(row));
    let guide = include_str!("../../../../docs/guides/security.md");
    assert!(
        guide.contains(&(rows.clone() + "\n")),
        "the table must end with:\n{rows}"
    );
}

#[test]
fn building_the_steps_touches_no_host() {
    use Phase::*;
    for (example, text) in examples() {
        let (inputs, hosts) = (inputs(&text), crate::host::scripted::Scripted::default());
        let run = hosts.run(&inputs);
        for service in of(run.site) {
            for phase in [
                BeforeFiles,
                Prepare,
                Joined,
                Refresh,
                Settle,
                Tables,
                Start,
                Complete,
                Finish,
            ] {
                drop(service.steps(&run, phase));
            }
        }
        assert_eq!(hosts.calls(""), [""; 0], "{example}");
    }
}
