//! A fence device for each host: its BMC, its hypervisor or its cloud.

mod bmc;
mod verify;

use std::collections::BTreeMap;
use std::net::IpAddr;

use quorate_model::stored_secrets;
use serde_json::json;

use super::Service;
use crate::common::fencing::{device_of, levels, levels_of, packages};
pub use crate::file::tables::fencing::Settings;
use crate::file::{Host, Kind, Role, Site, Source, setting_text};
use crate::host::cmd;
use crate::secrets::Secrets;
use crate::steps::Run;
use crate::steps::files::File;
use crate::template::template;
use crate::{Error, Result};

/// Where a host has the BMCs' passwords, one file for each host.
const PASSWORDS: &str = "/etc/quorate/bmc";

/// How long a host may take to boot, where leases let the others serve meanwhile.
const BOOT_S: u32 = 600;
/// The same where the database waits for it.
const SHARED_DISK_BOOT_S: u32 = 300;

/// The secret of most agents. They can read it through `password_script`.
const PASSWORD: &str = "password";

impl Settings {
    /// The parameter that gets a host's secret, if the agent needs one.
    fn secret(&self) -> Option<&str> {
        (self.secret.as_deref()).or(self.user.as_ref().map(|_| PASSWORD))
    }

    /// The parameters of a host's device, apart from its address, user and secret.
    fn parameters_of<'a>(&'a self, host: &'a Host) -> BTreeMap<&'a str, String> {
        let all = self.parameters.iter().chain(&host.fence);
        let mut parameters = BTreeMap::new();
        parameters
            .extend(all.map(|(name, it)| (name.as_str(), setting_text(it).unwrap_or_default())));
        parameters
    }
}

pub struct Fencing;

/// Whether the servers' watchdogs count when their devices have failed. Disks that can fence are used instead.
fn has_watchdog_fallback(site: &Site) -> bool {
    matches!(site.kind(), Kind::SharedDisk(storage) if !storage.can_fence())
        && site.watchdog.is_some()
        && site.hosts.len() > 2
}

/// Without a fence device, the cluster would never start a resource that no lease covers.
pub fn require_for_unleased(site: &Site, source: &Source<'_>) -> Result<()> {
    if site.may_have_fence_devices() || !matches!(site.kind(), Kind::Galera) {
        return Ok(());
    }
    let text = String::from_iter(
        super::of(site)
            .iter()
            .map(|it| it.resources(site, &Secrets::default())),
    );
    let configuration = quorate_model::crm::parse(&text).0.into_configuration();
    let leased = quorate_model::lease::covered(&configuration);
    let others = Vec::from_iter(
        configuration
            .primitives()
            .map(|it| it.id.as_str())
            .filter(|id| !leased.contains_key(id)),
    );
    source.require(
        others.is_empty(),
        &["fencing"],
        &format!("the site has no fencing, and {} cannot fail over without it", others.join(", ")),
        "add a [fencing] table, or define fence devices in a `configuration` file; `single_units` and mirrored queues need them",
    )
}

/// The hosts whose devices need a secret from the operator.
pub fn hosts_with_secrets(site: &Site) -> Vec<&str> {
    let mut hosts = fenced_hosts(site);
    hosts.retain(|_| site.fencing.iter().any(|it| it.secret().is_some()));
    hosts
}

fn fenced_hosts(site: &Site) -> Vec<&str> {
    let mut hosts = site.all_hosts();
    hosts.retain(|host| device_of(site, host).is_some());
    hosts
}

impl Service for Fencing {
    fn name(&self) -> &str {
        "fencing"
    }

    fn is_on(&self, _: Role) -> bool {
        true
    }

    fn validate(&self, site: &Site, source: &Source<'_>) -> Result<()> {
        let Some(settings) = &site.fencing else {
            return Ok(());
        };
        let at = |key| ["fencing", key];
        source.check_name(&at("agent"), &settings.agent, "-_/")?;
        source.check_text(&at("user"), settings.user.as_deref().unwrap_or("-"))?;
        source.check_name(&at("secret"), settings.secret().unwrap_or(PASSWORD), "-_")?;
        for package in settings.packages.iter().flatten() {
            source.check_name(&at("packages"), package, "-_.+")?;
        }
        source.check_settings(&at("parameters"), &settings.parameters)?;
        levels::validate(site, source)?;
        bmc::validate(site, settings, source)
    }

    fn packages<'a>(&self, site: &'a Site, _: Role) -> Vec<&'a str> {
        let Some(settings) = &site.fencing else {
            return Vec::new();
        };
        match &settings.packages {
            Some(own) => Vec::from_iter(own.iter().map(String::as_str)),
            None => {
                let has_bmcs = site.hosts.values().any(|it| it.bmc.is_some());
                let mut all = packages(site, &settings.agent);
                all.extend(levels::all(site).flat_map(|it| packages(site, &it.agent)));
                all.extend(has_bmcs.then_some("ipmitool"));
                all
            }
        }
    }

    fn files(&self, site: &Site, secrets: &Secrets, _: &str) -> Vec<File> {
        let file = |host| {
            let path = match site.fencing.as_ref()?.secret()? {
                PASSWORD => format!("{PASSWORDS}/{host}"),
                name => {
                    let file = stored_secrets::file(&device_of(site, host)?, name)?;
                    format!("{}/{file}", stored_secrets::DIRECTORY)
                }
            };
            Some(File::secret(path, secrets.fencing(host)))
        };
        let further = levels::all(site)
            .filter_map(|it| Some(File::secret(it.password_file(), secrets.get(&it.secret()?))));
        Vec::from_iter(
            fenced_hosts(site)
                .into_iter()
                .filter_map(file)
                .chain(further),
        )
    }

    fn resources(&self, site: &Site, _: &Secrets) -> String {
        let devices = site.fencing.as_ref().map(|it| devices(site, it));
        let options = match site.kind().has_services() {
            true => {
                let hosts = site.galera_hosts().into_iter();
                let addresses = hosts.map(|it| format!("{it}={}", site.address_of(it)));
                template!(Crm, "options.crm", {
                    "detection_ms": site.detection_ms,
                    "boot_s": site.boot_timeout_s.unwrap_or(if site.storage.is_some() { SHARED_DISK_BOOT_S } else { BOOT_S }),
                    "has_fallback": has_watchdog_fallback(site),
                    "addresses": Vec::from_iter(addresses),
                })
            }
            false => String::new(),
        };
        devices.unwrap_or_default() + &options
    }

    /// Fails if the names of two hosts' BMCs resolve to one address, or a device would no longer answer.
    fn inspect(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        let mut seen = BTreeMap::new();
        for (target, (name, port)) in bmc::exclusive(run.site) {
            let answer = match name.parse::<IpAddr>() {
                Ok(_) => name,
                // It exits with 2 for an unknown name.
                Err(_) => run.sh(lead, &cmd!["getent", "ahosts", "--", name].allowing(2))?,
            };
            for address in answer.lines().filter_map(|line| line.split(' ').next()) {
                let other = seen.insert((address.to_owned(), port), target);
                if let Some(other) = other.filter(|other| *other != target) {
                    return Err(Error::input(
                        format!(
                            "on {lead}, the BMCs of `{other}` and `{target}` both resolve to {address}, so fencing one host would power off the other"
                        ),
                        "give each host the address of its own BMC",
                    ));
                }
            }
        }
        verify::changed_devices(run, lead)
    }
}

fn devices(site: &Site, settings: &Settings) -> String {
    let mut parameters = BTreeMap::new();
    // By default a dead BMC is tried for two minutes before the next level.
    if matches!(site.kind(), Kind::SharedDisk(storage) if storage.can_fence())
        || has_watchdog_fallback(site)
        || !settings.levels.is_empty()
    {
        parameters.extend([
            ("pcmk_off_retries", "1".to_owned()),
            ("pcmk_off_timeout", "20s".to_owned()),
            ("pcmk_status_timeout", "10s".to_owned()),
        ]);
    }
    let device = |name: &str| {
        let (host, mut parameters) = (&site.hosts[name], parameters.clone());
        parameters.extend(settings.parameters_of(host));
        let secret = settings.secret().map(|secret| match secret {
            PASSWORD => ("password_script", format!("/bin/cat {PASSWORDS}/{name}")),
            other => (other, stored_secrets::PLACEHOLDER.to_owned()),
        });
        let address = host.bmc.clone().map(|it| ("ip", it));
        let user = settings.user.clone().map(|it| ("username", it));
        let mut all = Vec::from_iter([address, user, secret].into_iter().flatten());
        all.retain(|(key, _)| !parameters.contains_key(key));
        all.extend(parameters);
        json!({"name": name, "device": device_of(site, name), "agent": settings.agent, "parameters": all})
    };
    let hosts = Vec::from_iter(
        fenced_hosts(site)
            .into_iter()
            .map(device)
            .chain(levels::all(site).flat_map(levels::Level::devices)),
    );
    // Shared disks add their own levels, and write the topology.
    let levels = site
        .all_hosts()
        .into_iter()
        .map(|it| (it, levels_of(site, it)));
    let levels = levels.filter(|it| it.1.len() > 1 && site.storage.is_none());
    template!(Crm, "devices.crm", {"hosts": hosts, "levels": Vec::from_iter(levels)})
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::example;
    use crate::host::scripted::Scripted;
    use crate::services::tests::inputs;

    #[test]
    fn two_names_for_one_bmc_are_refused() {
        let inputs = inputs(&example().replace("10.0.9.2", "bmc2"));
        let resolving = |address: &str| {
            let answer = format!("{address}   STREAM bmc2\n{address}   DGRAM\n");
            let hosts = Scripted::default().on("getent ahosts -- bmc2", &answer);
            Fencing.inspect(&hosts.run(&inputs), "c1")
        };
        assert_eq!(resolving("10.0.9.2"), Ok(()));
        let message = resolving("10.0.9.1").unwrap_err().message;
        assert!(message.contains("`c1` and `c2`"), "{message}");
    }
}
