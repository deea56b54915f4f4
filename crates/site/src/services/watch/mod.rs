//! `quorate watch` on every host. Each service adds its probes and tasks to the settings.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use quorate_probe::settings::{self, Request, Target};

use super::{Service, security};
use crate::Result;
use crate::file::{Role, Site, Source};
use crate::host::cmd;
use crate::secrets::Secrets;
use crate::steps::files::File;
use crate::steps::restart::Unit;
use crate::steps::{Run, Step};
use crate::template::template;

const UNIT: &str = "quorate-watch";
/// The units of version 1.0 whose work it does.
const REPLACED: [&str; 2] = ["quorate-renew.timer", "quorate-backup-guard"];
/// The name of the secret with the probes' password.
pub const PASSWORD_SECRET: &str = "watch.password";
/// Where it answers HAProxy's agent checks.
pub const AGENT: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 5411);

/// A request in clear text.
pub fn plain(address: IpAddr, port: u16, request: Request) -> Target {
    Target {
        address: SocketAddr::new(address, port),
        trusted: None,
        request,
    }
}

/// A request with TLS, if the site has it.
pub fn secured(site: &Site, address: IpAddr, port: u16, request: Request) -> Target {
    Target {
        trusted: site
            .tls()
            .is_offered()
            .then(|| security::TRUSTED_FILE.into()),
        ..plain(address, port, request)
    }
}

/// A systemd unit that runs on several hosts.
pub fn unit_service(name: &str, unit: &str, instance: Option<Target>) -> settings::Service {
    settings::Service {
        name: name.to_owned(),
        resource: unit.to_owned(),
        is_restartable: true,
        instance,
        ..settings::Service::default()
    }
}

/// What `quorate watch` does on a host, without its password.
pub fn settings(site: &Site, host: &str) -> settings::Settings {
    let mut all = settings::Settings {
        detection_ms: site.detection_ms,
        restart_after_s: site.watch.restart_after_s,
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

pub struct Watch;

impl Service for Watch {
    fn name(&self) -> &str {
        "watch"
    }

    fn is_on(&self, _: Role) -> bool {
        true
    }

    fn validate(&self, site: &Site, source: &Source<'_>) -> Result<()> {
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

    fn packages(&self, _: &Site, _: Role) -> Vec<&'static str> {
        Vec::new()
    }

    fn files(&self, site: &Site, secrets: &Secrets, host: &str) -> Vec<File> {
        let mut all = settings(site, host);
        if !all.services.is_empty() {
            all.password = secrets.get(PASSWORD_SECRET).to_owned();
        }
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

    fn resources(&self, _: &Site, _: &Secrets) -> String {
        String::new()
    }

    fn refresh(&self, run: &Run<'_>, _: &str) -> Result<()> {
        let on_host = |host: &str| {
            Unit::systemd(UNIT).keep_enabled(run, host)?;
            REPLACED
                .iter()
                .try_for_each(|it| Unit::systemd(it).keep_disabled(run, host))
        };
        run.each(&run.all_hosts(), on_host).map(drop)
    }

    fn finish(&self, run: &Run<'_>, _: &str) -> Result<()> {
        if settings(run.site, &run.seen.lead)
            .services
            .iter()
            .any(|it| run.seen.stopped.contains(&it.resource))
        {
            return Ok(());
        }
        let on_host = |host: &str| {
            let hint = format!("check that {host} may connect to the virtual address");
            let step = Step::new(host, "clients served").hint(hint).patience_s(60);
            run.wait(&step, || {
                run.execute(host, &cmd!["quorate", "watch", "--once"].quietly())
            })
        };
        run.each(&run.all_hosts(), on_host).map(drop)
    }
}
