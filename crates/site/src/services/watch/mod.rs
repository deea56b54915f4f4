//! `quorate watch` on every host. Each service adds its probes and tasks to the settings.

use quorate_probe::settings;

use super::Service;
use crate::Result;
use crate::common::watch::PASSWORD_SECRET;
use crate::file::tables::notify;
use crate::file::{Role, Site, Source};
use crate::host::cmd;
use crate::plan::Phase;
use crate::secrets::Secrets;
use crate::steps::files::File;
use crate::steps::restart::Unit;
use crate::steps::{Run, Step, Steps, follow_up, in_turn, on_each, refuse_unless};
use crate::template::template;

const UNIT: &str = "quorate-watch";
/// The units of version 1.0 whose work it does.
const REPLACED: [&str; 2] = ["quorate-renew.timer", "quorate-backup-guard"];

/// What `quorate watch` does on a host, without its password.
pub fn settings(site: &Site, host: &str) -> settings::Settings {
    let mut all = settings::Settings {
        detection_ms: site.detection_ms,
        restart_after_s: site.watch.restart_after_s,
        is_outsider: site.hosts[host].role == Role::Tiebreaker,
        disks: vec!["/var/lib/quorate".into(), "/var/log".into()],
        ..settings::Settings::default()
    };
    super::of(site)
        .iter()
        .for_each(|it| it.watch(site, host, &mut all));
    // A witness need not be in the clients' network.
    if site.hosts[host].role == Role::Witness {
        (all.address, all.services) = (None, Vec::new());
    }
    all
}

/// After an update of a library, needrestart would restart the units on all hosts at once, and drain each with `quorate.service`.
fn restart_exceptions(site: &Site, host: &str) -> String {
    let services = super::on(site, host);
    let units = services
        .iter()
        .flat_map(|it| it.units(site, site.hosts[host].role));
    let all = [
        "quorate(-.*)?".to_owned(),
        "galera-python-clustercheck".to_owned(),
    ]
    .into_iter()
    .chain(units);
    String::from_iter(
        all.map(|unit| format!("$nrconf{{override_rc}}{{qr(^{unit}\\.service$)}} = 0;\n")),
    )
}

fn recipients(stated: &notify::Settings, secrets: &Secrets) -> settings::Notify {
    let url = |wanted: &str| {
        let (key, url) = stated.urls().find(|(key, _)| *key == wanted)?;
        Some(
            if url == notify::SECRET {
                secrets.get(&format!("notify.{key}"))
            } else {
                url
            }
            .to_owned(),
        )
    };
    settings::Notify {
        mail: stated.recipients().to_vec(),
        from: stated.from.clone(),
        smtp: url("smtp"),
        webhook: url("webhook"),
        chat: url("chat"),
        heartbeat: url("heartbeat"),
    }
}

pub struct Watch;

impl Service for Watch {
    fn name(&self) -> &str {
        "watch"
    }

    fn is_on(&self, _: Role) -> bool {
        true
    }

    fn packages(&self, site: &Site, _: Role) -> Vec<&'static str> {
        site.notify
            .iter()
            .flat_map(|_| ["curl", "ca-certificates"])
            .collect()
    }

    fn inspect(&self, run: &Run<'_>, _: &str) -> Result<()> {
        let hosts = run.names(|_| {
            run.site
                .notify
                .as_ref()
                .is_some_and(notify::Settings::needs_sendmail)
        });
        let help = "name a mail server with `smtp` in [notify], or install one on each host, such as msmtp-mta";
        let check = |host: &str| {
            refuse_unless(
                run.succeeds(host, &cmd!["test", "-x", "/usr/sbin/sendmail"])?,
                format!("{host} has no sendmail for [notify]"),
                help,
            )
        };
        run.each(&hosts, check).map(drop)
    }

    fn validate(&self, site: &Site, source: &Source<'_>) -> Result<()> {
        site.notify
            .iter()
            .try_for_each(|settings| settings.validate(source))?;
        source.require(
            matches!(site.watch.restart_after_s, 0 | 15..=86_400),
            &["watch", "restart_after_s"],
            "`restart_after_s` must be between 15 and 86400, or 0",
            "the other hosts need 15 s to notice a failure that they share; 0 turns the restarts off",
        )
    }

    fn secrets(&self, _: &Site) -> Vec<String> {
        vec![PASSWORD_SECRET.to_owned()]
    }

    fn files(&self, site: &Site, secrets: &Secrets, host: &str) -> Vec<File> {
        let mut all = settings(site, host);
        if !all.services.is_empty() {
            all.password = secrets.get(PASSWORD_SECRET).to_owned();
        }
        if let Some(other) = &mut all.other_site {
            other.secret = secrets.get(crate::common::other_site::SECRET).to_owned();
        }
        all.notify = site
            .notify
            .as_ref()
            .map(|settings| recipients(settings, secrets));
        let text = toml::to_string(&all).expect("the settings are plain tables");
        vec![
            File::secret(settings::FILE, &text).restarting(Unit::systemd(UNIT)),
            File::unit(
                Unit::systemd(UNIT),
                &template!(Systemd, "watch.service", {}),
            ),
            File::new(
                "/etc/needrestart/conf.d/quorate-site.conf",
                &restart_exceptions(site, host),
            ),
        ]
    }

    fn steps<'a>(&'a self, run: &'a Run<'a>, phase: Phase) -> Steps<'a> {
        match phase {
            Phase::Refresh => on_each(run.all_hosts(), |host| {
                let replaced = REPLACED.map(|unit| Unit::systemd(unit).keep_disabled(run, host));
                in_turn([
                    Unit::systemd(UNIT).keep_enabled(run, host),
                    in_turn(replaced),
                ])
            }),
            Phase::Finish => follow_up(|| wait_until_served(run)),
            _ => Steps::default(),
        }
    }
}

fn wait_until_served(run: &Run<'_>) -> Result<()> {
    let services = settings(run.site, run.lead()).services;
    if services
        .iter()
        .any(|service| run.seen.stopped.contains(&service.resource))
    {
        return Ok(());
    }
    let probe = |host: &str| run.execute(host, &cmd!["quorate", "watch", "--once"].quietly());
    let on_host = |host: &str| {
        let hint = format!(
            "check that {host} may connect to the clients' ports, which `quorate up --plan` lists"
        );
        run.wait(
            &Step::new(host, "clients served").hint(hint).patience_s(60),
            || probe(host),
        )
    };
    run.each(&run.names(|role| role != Role::Tiebreaker), on_host)?;
    for host in run.names(|role| role == Role::Tiebreaker) {
        if let Err(error) = probe(host) {
            run.warn(&format!(
                "{host} is not served as a client, so its probes do not count: {}",
                error.message
            ));
        }
    }
    Ok(())
}
