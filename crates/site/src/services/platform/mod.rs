//! What a provider's image brings along that would disturb the site: ufw, automatic updates, systemd-networkd, and a profile of AppArmor.
//!
//! Each step changes only a host that has its subject.

use std::collections::{BTreeMap, BTreeSet};

use super::{Audience, Service};
use crate::common::security::{addresses, clients, other_sites_servers};
use crate::distribution::Family;
use crate::file::{Role, Site};
use crate::host::sh;
use crate::plan::Phase;
use crate::plan::record::digest;
use crate::steps::{Change, Run, Step, Steps, in_turn, on_each};
use crate::template::template;

const SCRIPTS: &str = include_str!("scripts.sh");

/// The port of Quorate's own links. They use mutual TLS, and may be on other networks than the services.
const CLUSTER_PORT: u16 = 5407;
/// A rule of ufw takes this many ports.
const PORTS_IN_RULE_MAX: usize = 15;

pub struct Platform;

impl Service for Platform {
    fn name(&self) -> &str {
        "platform"
    }

    fn is_on(&self, _: Role) -> bool {
        true
    }

    fn steps<'a>(&'a self, run: &'a Run<'a>, phase: Phase) -> Steps<'a> {
        let site = run.site;
        let on_host = |host: &'a str| {
            let is_server = !site.hosts[host].role.is_witness();
            // Each function prints a word if it has something to change.
            let step =
                |name: &str, summary: &'a str, script: &dyn Fn(&str) -> crate::host::Script| {
                    let (check, change) = (script("check"), script("write"));
                    Step::new(host, name).ensure(
                        move || Ok(Change::unless(run.sh(host, &check)?.is_empty(), summary)),
                        move || run.execute(host, &change),
                    )
                };
            in_turn([
                open_ufw(run, host),
                step(
                    "automatic updates",
                    "leave the site's services out",
                    &|mode| sh!(exclude_from_updates, mode, excluded_updates(site)),
                )
                .only_if(site.distribution().family == Family::Debian),
                step(
                    "systemd-networkd",
                    "keep the virtual address when it restarts",
                    &|mode| sh!(keep_addresses, mode),
                )
                .only_if(is_server && site.address.is_some()),
                step(
                    "AppArmor",
                    "admit the site's paths to MariaDB's profile",
                    &|mode| sh!(extend_profile, mode, profile_rules(site)),
                )
                .only_if(is_server),
            ])
        };
        on_each(run.all_hosts(), on_host).only_if(phase == Phase::BeforeFiles)
    }
}

/// The settings of unattended-upgrades. Its patterns match the beginning of a package's name.
fn excluded_updates(site: &Site) -> String {
    let installed = site
        .services
        .iter()
        .filter(|(_, service)| service.is_installed());
    template!(Words, "updates.conf", {"services": Vec::from_iter(installed.map(|(name, _)| name))})
}

/// A site on shared disks adds its data directory itself.
fn profile_rules(site: &Site) -> String {
    template!(Options, "apparmor", {"directories": Vec::from_iter(site.backup.iter().map(|backup| &backup.work_directory))})
}

/// The words after `ufw` for each rule that the site needs. The comment tells the rules apart, and from the operator's.
fn ufw_rules(site: &Site) -> BTreeSet<String> {
    let mut ports = BTreeMap::from([(("tcp", "any".to_owned()), BTreeSet::from([CLUSTER_PORT]))]);
    let with_address =
        |hosts: Vec<&str>| match hosts.iter().all(|host| site.hosts[*host].address.is_some()) {
            true => Some(addresses(site, &hosts)),
            false => None,
        };
    for endpoint in super::endpoints(site) {
        for place in endpoint.places(site) {
            // ufw sees the shortcut's connections at the server's own port.
            let is_translated =
                site.may_have_shortcut() && place.port == crate::common::mariadb::PORT;
            let sources = match place.audience {
                _ if is_translated => clients(site),
                Audience::Host => Some(Vec::new()),
                Audience::Servers => with_address(site.names(|role| !role.is_witness())),
                Audience::Hosts => with_address(site.all_hosts()),
                Audience::Clients => clients(site),
                Audience::OtherSite => Some(other_sites_servers(site)),
                Audience::Anyone => None,
            };
            for source in sources.unwrap_or_else(|| vec!["any".to_owned()]) {
                ports
                    .entry((if endpoint.is_udp { "udp" } else { "tcp" }, source))
                    .or_default()
                    .insert(place.port);
            }
        }
    }
    let mut rules = BTreeSet::new();
    for ((protocol, source), ports) in ports {
        for some in Vec::from_iter(ports.iter().map(u16::to_string)).chunks(PORTS_IN_RULE_MAX) {
            let rule = format!(
                "allow proto {protocol} from {source} to any port {}",
                some.join(",")
            );
            rules.insert(format!("{rule} comment quorate-{}", digest(&rule)));
        }
    }
    rules
}

fn open_ufw<'a>(run: &'a Run<'a>, host: &'a str) -> Steps<'a> {
    let script = move |mode: &str| sh!(open_ufw, mode, Vec::from_iter(ufw_rules(run.site)));
    let check = move || {
        let difference = run.sh(host, &script("check"))?;
        let change = Change::unless(difference.is_empty(), "admit the site's ports");
        Ok(change.map(|change| Change {
            diff: difference.clone(),
            diff_of_existing: difference,
            ..change
        }))
    };
    Step::new(host, "ufw")
        .hint("see `ufw status verbose`")
        .ensure(check, move || run.execute(host, &script("write").quietly()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::{shared_disk_example, without_address};
    use crate::services::tests::inputs;

    #[test]
    fn what_a_providers_host_gets() {
        let (database, shared_disk) = (
            inputs(&without_address(false)).0,
            inputs(&shared_disk_example()).0,
        );
        let rules = Vec::from_iter(ufw_rules(&database)).join("\n");
        let updates = excluded_updates(&inputs(&without_address(true)).0);
        insta::assert_snapshot!([rules, updates, profile_rules(&shared_disk)].join("\n\n"));
    }
}
