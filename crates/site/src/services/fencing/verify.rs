//! Asks each fence device for the power state with its new settings, before they replace those that the cluster uses.

use std::collections::BTreeMap;

use super::{PASSWORD, device_of, levels};
use crate::host::cmd;
use crate::steps::{Run, Step};
use crate::{Error, Result};

pub fn changed_devices(run: &Run<'_>, lead: &str) -> Result<()> {
    let (site, seen) = (run.site, &run.seen);
    let Some(settings) = site.fencing.as_ref().filter(|_| !run.is_forced) else {
        return Ok(());
    };
    // A site of an earlier version has no record to compare with.
    let has_new_password = |name: &str| -> Result<bool> {
        let read = cmd!["read_if_present", format!("{}/{name}", super::PASSWORDS)];
        Ok(seen.difference.is_none()
            && !["", run.secrets.fencing(name)].contains(&run.sh(lead, &read)?.as_str()))
    };
    let verify = |name: &str| {
        let host = &site.hosts[name];
        let starts = [
            "fencing.".to_owned(),
            "secret.fencing".to_owned(),
            format!("hosts.{name}.bmc"),
            format!("hosts.{name}.fence"),
        ];
        let is_changed = has_new_password(name)?
            || seen
                .changed()
                .any(|key| starts.iter().any(|it| key.starts_with(it)));
        if !is_changed || !seen.members.contains_key(name) || device_of(site, name).is_none() {
            return Ok(());
        }
        // Many BMCs cannot be reached from their own host.
        let from = run
            .all_hosts()
            .into_iter()
            .find(|it| *it != name && seen.enrolled.contains(*it))
            .unwrap_or(lead);
        let mut all = BTreeMap::new();
        all.extend(host.bmc.clone().map(|it| ("ip", it)));
        all.extend(settings.user.clone().map(|it| ("username", it)));
        all.extend(
            settings
                .secret()
                .map(|it| (it, run.secrets.fencing(name).to_owned())),
        );
        all.extend(settings.parameters_of(host));
        ask(run, from, name, &settings.agent, all)?;
        for level in levels::all(site) {
            for (_, mut all) in level.devices_of(name) {
                if let Some(secret) = level.secret() {
                    all.remove("password_script");
                    all.insert(PASSWORD, run.secrets.get(&secret).to_owned());
                }
                ask(run, from, name, &level.agent, all)?;
            }
        }
        Ok(())
    };
    run.each(&run.all_hosts(), verify).map(drop)
}

/// `monitor` logs in, and needs no target. An agent that is not installed yet cannot be asked.
fn ask(
    run: &Run<'_>,
    from: &str,
    target: &str,
    agent: &str,
    mut parameters: BTreeMap<&str, String>,
) -> Result<()> {
    if !run.succeeds(from, &cmd!["command", "-v", agent])? {
        return Ok(());
    }
    parameters.retain(|name, _| {
        !name.starts_with("pcmk_") && !["action", "option", "delay"].contains(name)
    });
    let input = String::from_iter(
        parameters
            .iter()
            .map(|(name, value)| format!("{name}={value}\n")),
    ) + "action=monitor\n";
    run.once(
        &Step::new(from, format!("fence device of {target}")),
        || {
            run.execute(
                from,
                &cmd!["timeout", "60", agent].with_input(&input).quietly(),
            )
            .map_err(|error| {
                Error::input(
                    format!("{agent} fails with these settings: {}", error.message),
                    "correct its address, user or password, or pass --force",
                )
            })
        },
    )
}
