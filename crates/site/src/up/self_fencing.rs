//! A server's watchdog, which either Quorate or SBD feeds: the device can be opened only once.

use super::configuration::SETTLE;
use super::members::status;
use super::step::{Change, Run, STATE, Step, items, require};
use crate::render::names::SBD;
use crate::{Result, quote};

const SETTINGS: &str = "/etc/quorate/node.toml";

/// One server after the other, because a change can require a drain.
pub fn set_up(run: &Run<'_>, lead: &str) -> Result<()> {
    let site = run.site;
    let has_sbd = site
        .storage
        .as_ref()
        .is_some_and(|storage| storage.sbd.is_some());
    let own = site.watchdog.as_ref().filter(|_| !has_sbd);
    let device = own
        .map(|path| format!("watchdog = {}\n", quote::toml(path)))
        .unwrap_or_default();
    let counts = site
        .watchdog_counts
        .map(|counts| format!("watchdog_counts = {counts}\n"));
    let wanted = format!("{device}{}", counts.unwrap_or_default());
    let pattern = "'^watchdog\\(_counts\\)\\? *='";
    let outdated = format!("{STATE}/restart.{SBD}");
    // The database's server comes last, so that the database moves only once.
    let servers = site.servers();
    let is_active = run.each(&servers, |host| run.holds(host, "pidof mariadbd mysqld"))?;
    let mut servers = Vec::from_iter(is_active.into_iter().zip(servers));
    servers.sort_unstable();
    for (_, host) in servers {
        // Whether anything must change, and whether the daemon must stop for that.
        let compare = || -> Result<(bool, bool)> {
            let present = run.sh(host, &format!("grep {pattern} {SETTINGS} || [ $? = 1 ]"))?;
            let state = format!(
                "systemctl is-active {SBD} || true; systemctl is-enabled {SBD} 2>&1 || true; [ ! -e {outdated} ] || echo outdated"
            );
            let state = run.sh(host, &state)?;
            let is = |word| state.lines().any(|line| line == word);
            let armed = present
                .lines()
                .find(|line| !line.starts_with("watchdog_counts"));
            let must_stop = armed.is_some_and(|line| line != device.trim_end())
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
            .journal(&format!("quorate -u {SBD}"))
            .patience_s(120);
        run.ensure(&step, check, || {
            let stop = match compare()?.1 {
                true => format!("systemctl stop quorate; systemctl stop {SBD}"),
                false => String::new(),
            };
            let exists = site.watchdog.iter().map(|path| format!("[ -c {path} ] || {{ echo '{path} does not exist; load the driver of the watchdog'; exit 1; }}\n"));
            let script = format!(
                "{exists}{stop}
cp -p {SETTINGS} {SETTINGS}.new; {{ printf %s {wanted}; grep -v {pattern} {SETTINGS}; }} >{SETTINGS}.new
sync {SETTINGS}.new; mv {SETTINGS}.new {SETTINGS}; rm -f {outdated}
{sbd}
systemctl reload-or-restart quorate",
                exists = String::from_iter(exists),
                wanted = quote::shell(&wanted),
                sbd = match has_sbd {
                    true => format!("systemctl start {SBD}; systemctl -q enable {SBD}"),
                    false => format!("! systemctl -q is-enabled {SBD} 2>/dev/null || systemctl -q disable {SBD}"),
                },
            );
            run.execute(host, &script)?;
            run.wait(&Step::new(host, "rejoined").journal("quorate").patience_s(120), || {
                let status = status(run, host)?;
                let is_online = |node: &serde_json::Value| node["name"] == host && node["is_online"] == true;
                require(items(&status["nodes"]).iter().any(is_online), "it is not online")?;
                run.execute(lead, SETTLE)
            })
        })?;
    }
    Ok(())
}
