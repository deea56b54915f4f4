//! A server's watchdog, which either Quorate or SBD feeds: the device can be opened only once.

use super::mariadb;
use crate::Result;
use crate::host::{Script, cmd, sh};
use crate::steps::restart::Unit;
use crate::steps::{Change, Run, Step, Steps, configuration, in_turn, require};
use crate::template::template;

pub const SCRIPTS: &str = include_str!("watchdog.sh");

pub const SBD_UNIT: &str = "quorate-sbd";
/// One server after the other, because a change can require a drain.
pub fn set_up<'a>(run: &'a Run<'a>, has_sbd: bool) -> Steps<'a> {
    Step::new(run.lead(), "watchdog").choose(move || {
        // The database's server comes last, so that the database moves only once.
        let servers = run.servers();
        let is_active = run.each(&servers, |host| run.succeeds(host, &mariadb::is_running()))?;
        let mut servers = Vec::from_iter(is_active.into_iter().zip(servers));
        servers.sort_unstable();
        Ok(in_turn(
            servers
                .into_iter()
                .map(|(_, host)| set_up_on(run, host, has_sbd)),
        ))
    })
}

fn set_up_on<'a>(run: &'a Run<'a>, host: &'a str, has_sbd: bool) -> Steps<'a> {
    let site = run.site;
    let own = site.watchdog.as_ref().filter(|_| !has_sbd);
    let wanted =
        move || template!(Toml, "watchdog.toml", {"device": own, "counts": site.watchdog_counts});
    let outdated = || Unit::systemd(SBD_UNIT).mark();
    // Whether anything must change, and whether the daemon must stop for that.
    let compare = move || -> Result<(bool, bool)> {
        let (present, wanted) = (run.sh(host, &sh!(watchdog_lines).allowing(1))?, wanted());
        let state = run.sh(host, &sh!(sbd_state, SBD_UNIT, outdated()))?;
        let is = |word| state.lines().any(|line| line == word);
        let armed = device_line(&present);
        let must_stop = armed.is_some() && armed != device_line(&wanted)
            || is("active") && (!has_sbd || is("outdated"));
        let differs = present != wanted || is("active") != has_sbd || is("enabled") != has_sbd;
        Ok((differs || must_stop, must_stop))
    };
    let check = move || {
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
    let step = Step::new(host, "watchdog").journal(&["quorate", SBD_UNIT]);
    step.patience_s(120).ensure(check, move || {
        let (_, must_stop) = compare()?;
        let stop = ["quorate", SBD_UNIT]
            .into_iter()
            .filter(|_| must_stop)
            .map(|unit| cmd!["systemctl", "stop", unit]);
        let script =
            Script::from_iter(site.watchdog.iter().map(|path| sh!(require_watchdog, path)))
                .then(stop.collect())
                .then(sh!(set_watchdog, wanted(), SBD_UNIT, outdated(), has_sbd));
        run.execute(host, &script)?;
        let step = Step::new(host, "rejoined").journal(&["quorate"]);
        run.wait(&step.patience_s(120), || {
            require(run.status(host)?.is_online(host), "it is not online")?;
            run.execute(run.lead(), &configuration::settle())
        })
    })
}

fn device_line(settings: &str) -> Option<&str> {
    (settings.lines()).find(|line| !line.starts_with("watchdog_counts"))
}
