//! A server's watchdog, which either Quorate or SBD feeds: the device can be opened only once.

use super::Service;
use crate::Result;
use crate::file::{Role, Site};
use crate::host::{Script, cmd, sh};
use crate::secrets::Secrets;
use crate::services::mariadb;
use crate::steps::files::File;
use crate::steps::restart::Unit;
use crate::steps::{Change, Run, Step, configuration, insist, items, require};
use crate::template::template;

const SCRIPTS: &str = include_str!("watchdog.sh");

pub const SBD_UNIT: &str = "quorate-sbd";

/// The watchdogs of a site without services, such as an adopted one. SBD keeps the settings that the hosts have.
pub struct Watchdog;

impl Service for Watchdog {
    fn name(&self) -> &str {
        "watchdog"
    }

    fn is_on(&self, role: Role) -> bool {
        !role.is_witness()
    }

    fn packages<'a>(&self, _: &'a Site, _: Role) -> Vec<&'a str> {
        Vec::new()
    }

    fn files(&self, _: &Site, _: &Secrets, _: &str) -> Vec<File> {
        Vec::new()
    }

    fn resources(&self, _: &Site, _: &Secrets) -> String {
        String::new()
    }

    /// The cluster would find this out only after Pacemaker has been stopped.
    fn inspect(&self, run: &Run<'_>, _: &str) -> Result<()> {
        let check = |host: &str| {
            insist(
                run.site.watchdog_counts.is_some() || !run.holds(host, &sh!(watchdog_can_pause))?,
                format!(
                    "{host} is a virtual machine or has a software watchdog, which stops when the machine is paused or hangs"
                ),
                "to rely on it anyway, add watchdog_counts = true to the site file",
            )
        };
        run.each(&run.servers(), check).map(drop)
    }

    fn joined(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        set_up(run, run.site.sbd, lead)
    }
}

/// One server after the other, because a change can require a drain.
pub fn set_up(run: &Run<'_>, has_sbd: bool, lead: &str) -> Result<()> {
    let site = run.site;
    let own = site.watchdog.as_ref().filter(|_| !has_sbd);
    let wanted = template!(Toml, "watchdog.toml", {"device": own, "counts": site.watchdog_counts});
    let outdated = Unit::systemd(SBD_UNIT).mark();
    // The database's server comes last, so that the database moves only once.
    let servers = run.servers();
    let is_active = run.each(&servers, |host| run.holds(host, &mariadb::is_running()))?;
    let mut servers = Vec::from_iter(is_active.into_iter().zip(servers));
    servers.sort_unstable();
    for (_, host) in servers {
        // Whether anything must change, and whether the daemon must stop for that.
        let compare = || -> Result<(bool, bool)> {
            let present = run.sh(host, &sh!(watchdog_lines).allowing(1))?;
            let state = run.sh(host, &sh!(sbd_state, SBD_UNIT, outdated))?;
            let is = |word| state.lines().any(|line| line == word);
            let armed = device_line(&present);
            let must_stop = armed.is_some() && armed != device_line(&wanted)
                || is("active") && (!has_sbd || is("outdated"));
            let differs = present != wanted || is("active") != has_sbd || is("enabled") != has_sbd;
            Ok((differs || must_stop, must_stop))
        };
        let check = || {
            let (differs, must_stop) = compare()?;
            let summary = match (has_sbd, own) {
                (true, _) => "give it to SBD",
                (false, Some(_)) => "arm it",
                (false, None) => "disarm it",
            };
            let question = must_stop.then(|| {
                "the daemon must restart, which moves this server's resources away".to_owned()
            });
            Ok(Change::unless(!differs, summary).map(|change| change.asking(question)))
        };
        let step = Step::new(host, "watchdog")
            .journal(&["quorate", SBD_UNIT])
            .patience_s(120);
        run.ensure(&step, check, || {
            let mut script =
                Script::from_iter(site.watchdog.iter().map(|path| sh!(require_watchdog, path)));
            if compare()?.1 {
                let stop = ["quorate", SBD_UNIT].map(|unit| cmd!["systemctl", "stop", unit]);
                script = script.then(Script::from_iter(stop));
            }
            let script = script.then(sh!(set_watchdog, wanted, SBD_UNIT, outdated, has_sbd));
            run.execute(host, &script)?;
            run.wait(
                &Step::new(host, "rejoined")
                    .journal(&["quorate"])
                    .patience_s(120),
                || {
                    let status = run.status(host)?;
                    let is_online = |node: &serde_json::Value| {
                        node["name"] == host && node["is_online"] == true
                    };
                    require(
                        items(&status["nodes"]).iter().any(is_online),
                        "it is not online",
                    )?;
                    run.execute(lead, &configuration::settle())
                },
            )
        })?;
    }
    Ok(())
}

fn device_line(settings: &str) -> Option<&str> {
    (settings.lines()).find(|line| !line.starts_with("watchdog_counts"))
}
