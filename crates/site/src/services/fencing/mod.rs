//! Fencing through each host's BMC.

mod bmc;

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::Deserialize;
use serde_json::json;

use super::Service;
use crate::file::{Kind, Role, Site, Source, setting_text};
use crate::host::cmd;
use crate::secrets::Secrets;
use crate::steps::Run;
use crate::steps::files::File;
use crate::template::template;
use crate::{Problem, Result};

/// Where a host has the BMCs' passwords, one file for each host.
const PASSWORDS: &str = "/etc/quorate/bmc";

/// The `[fencing]` table.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    pub agent: String,
    pub user: String,
    #[serde(default)]
    pub parameters: BTreeMap<String, toml::Value>,
}

pub struct Fencing;

/// The ID of the device for a host's BMC, if it has one.
pub fn device_of(site: &Site, host: &str) -> Option<String> {
    (site.fencing.is_some() && site.hosts[host].bmc.is_some()).then(|| format!("fence-{host}"))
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
        let mut bmcs = BTreeMap::new();
        for (name, bmc) in bmc::exclusive(site) {
            if let Some(other) = bmcs.insert(bmc, name) {
                source.require(
                    false,
                    &["hosts", name, "bmc"],
                    &format!("`{other}` and `{name}` have the same BMC, so fencing one host would power off the other"),
                    "give each host the address of its own BMC; in `quorate blueprint --bmc`, write {node} for the host's name",
                )?;
            }
        }
        source.check_name(&["fencing", "agent"], &settings.agent, "-_")?;
        source.check_text(&["fencing", "user"], &settings.user)?;
        source.check_settings(&["fencing", "parameters"], &settings.parameters)
    }

    fn packages(&self, site: &Site, _: Role) -> Vec<&'static str> {
        match site.fencing {
            Some(_) => vec!["fence-agents", "ipmitool"],
            None => Vec::new(),
        }
    }

    fn files(&self, site: &Site, secrets: &Secrets, _: &str) -> Vec<File> {
        let password = |host| File::secret(format!("{PASSWORDS}/{host}"), secrets.fencing(host));
        Vec::from_iter(fenced_hosts(site).into_iter().map(password))
    }

    fn resources(&self, site: &Site, _: &Secrets) -> String {
        let devices = site.fencing.as_ref().map(|it| devices(site, it));
        let options = match site.kind().has_services() {
            true => template!(Crm, "options.crm", {"detection_ms": site.detection_ms}),
            false => String::new(),
        };
        devices.unwrap_or_default() + &options
    }

    /// Fails if the names of two hosts' BMCs resolve to one address.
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
                    return Err(Problem::input(
                        format!(
                            "on {lead}, the BMCs of `{other}` and `{target}` both resolve to {address}, so fencing one host would power off the other"
                        ),
                        "give each host the address of its own BMC",
                    ));
                }
            }
        }
        Ok(())
    }
}

fn devices(site: &Site, settings: &Settings) -> String {
    let mut parameters = BTreeMap::new();
    // By default a dead BMC is tried for two minutes before the next level.
    if matches!(site.kind(), Kind::SharedDisk(storage) if storage.can_fence()) {
        parameters.extend([
            ("pcmk_off_retries", "1".to_owned()),
            ("pcmk_off_timeout", "20s".to_owned()),
            ("pcmk_status_timeout", "10s".to_owned()),
        ]);
    }
    for (name, value) in &settings.parameters {
        parameters.insert(name, setting_text(value).unwrap_or_default());
    }
    let hosts = fenced_hosts(site).into_iter().map(|name| {
        json!({
            "name": name,
            "device": device_of(site, name),
            "bmc": site.hosts[name].bmc,
            "password_file": format!("{PASSWORDS}/{name}"),
        })
    });
    template!(Crm, "devices.crm", {
        "hosts": Vec::from_iter(hosts),
        "agent": settings.agent,
        "user": settings.user,
        "parameters": parameters,
    })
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
