//! What `[security]` adds to every host: the site's CA, the renewal of certificates and token keys, and the firewall.

pub mod authorities;
pub mod exceptions;
pub mod firewall;
mod settings;
mod steps;
mod warnings;

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use quorate_credentials::host::{self, Config, TokenKeys};
use quorate_credentials::token_keys::Schedule;

use quorate_probe::settings as probes;

pub use settings::{Settings, Tls};
pub use steps::{first_round, inspect_removal};

use super::Service;
use crate::Result;
use crate::common::security::{
    Certificate, ISSUER_FILE, PUBLIC_FILE, RELOAD_FILE, TRUSTED_FILE, certificate_file, renew,
};
use crate::common::{keystone, rabbitmq};
use crate::file::{LOOPBACK, Role, Site, Source};
use crate::plan::Phase;
use crate::secrets::Secrets;
use crate::steps::files::File;
use crate::steps::restart::Unit;
use crate::steps::{Run, Steps, follow_up, in_turn};
use crate::template::template;

/// The settings of `quorate renew`.
pub const RENEWAL_FILE: &str = "/etc/quorate/renew.toml";
/// Keystone's token keys are derived from it.
const SEED_SECRET: &str = "keystone.token-keys";

const RULES_FILE: &str = "/etc/quorate/firewall.nft";
const FIREWALL_UNIT: &str = "quorate-firewall";
const RENEWAL_UNIT: &str = "quorate-renew";

pub fn trusted_file(certificates: &[String]) -> File {
    File::verbatim(TRUSTED_FILE, &certificates.concat())
}

fn issuer_file(secrets: &Secrets) -> File {
    File::secret(ISSUER_FILE, &authorities::issuer(secrets))
}

pub struct Security<'a>(pub &'a Settings);

impl Service for Security<'_> {
    fn name(&self) -> &str {
        "security"
    }

    fn is_on(&self, role: Role) -> bool {
        role != Role::Witness
    }

    fn validate(&self, site: &Site, source: &Source<'_>) -> Result<()> {
        self.0.validate(site, source)
    }

    fn secrets(&self, site: &Site) -> Vec<String> {
        Vec::from_iter(site.runs(keystone::NAME).then(|| SEED_SECRET.to_owned()))
    }

    fn packages(&self, _: &Site, _: Role) -> Vec<&'static str> {
        vec!["openssl", "procps"]
    }

    fn files(&self, site: &Site, secrets: &Secrets, host: &str) -> Vec<File> {
        let mut files = vec![
            trusted_file(&authorities::trusted(secrets)),
            File::secret(RENEWAL_FILE, &self.renewal(site, secrets, host)),
            File::new(
                format!("/etc/systemd/system/{RENEWAL_UNIT}.service"),
                &template!(Systemd, "renew.service", {}),
            ),
        ];
        if self.0.tls.is_offered() {
            files.push(issuer_file(secrets));
            files.push(File::new(
                RELOAD_FILE,
                concat!(include_str!("reload.sh"), "\n\"$@\"\n"),
            ));
        }
        files
    }

    fn watch(&self, site: &Site, host: &str, all: &mut probes::Settings) {
        all.renewal = self
            .is_on(site.hosts[host].role)
            .then(|| RENEWAL_FILE.into());
    }

    fn inspect(&self, run: &Run<'_>, _: &str) -> Result<()> {
        steps::inspect(run)?;
        exceptions::inspect(run)
    }

    fn steps<'a>(&'a self, run: &'a Run<'a>, phase: Phase) -> Steps<'a> {
        match phase {
            Phase::BeforeFiles => in_turn([
                steps::record_level(run),
                exceptions::withdraw(run),
                steps::change_authority(run),
                steps::accept_token_keys(run, self),
            ]),
            // With shared disks, the database's group gets its final ID later.
            Phase::Prepare => in_turn([
                renew(run).only_if(run.site.storage.is_none()),
                steps::schedule(run),
            ]),
            Phase::Start => exceptions::grant(run),
            Phase::Finish => follow_up(|| steps::report(run)),
            _ => Steps::default(),
        }
    }
}

impl Security<'_> {
    /// The settings of `quorate renew` on a host.
    fn renewal(&self, site: &Site, secrets: &Secrets, host: &str) -> String {
        let is_controller = site.hosts[host].role == Role::Controller;
        let service = |it: Certificate| {
            let call = [
                "sh".into(),
                RELOAD_FILE.into(),
                format!("reload_{}", it.name),
            ];
            let service = host::Service {
                file: certificate_file(it.name).into(),
                group: it.group.to_owned(),
                reload: [&call[..], &it.reload].concat(),
            };
            (it.name.to_owned(), service)
        };
        let services = super::on(site, host).into_iter();
        let services = services.filter_map(|it| it.certificate(site, host).map(service));
        let mut names = vec![host.to_owned(), rabbitmq::short_name(host).to_owned()];
        names.dedup();
        let mut addresses = Vec::from_iter([site.address_of(host)].into_iter().chain(site.address));
        // The server that ends a client's TLS need not be the one at which the client came in.
        if site.entrances.is_some() {
            let others = site
                .controllers()
                .into_iter()
                .filter(|other| *other != host);
            addresses.extend(others.map(|other| site.address_of(other)).chain([LOOPBACK]));
        }
        names.extend(addresses.iter().map(ToString::to_string));
        names.extend(site.entrance_name().map(str::to_owned));
        let has_public = self.0.api_certificate.is_some();
        names.extend(self.0.api_name.clone().filter(|_| !has_public));
        if site.hosts[host].role != Role::Tiebreaker {
            names.extend(self.0.database_names.iter().cloned());
        }
        let tls = host::Tls {
            issuer: ISSUER_FILE.into(),
            trusted: TRUSTED_FILE.into(),
            names,
            public: (has_public && is_controller).then(|| PUBLIC_FILE.into()),
            services: BTreeMap::from_iter(services),
        };
        let token_keys = || TokenKeys {
            directory: keystone::TOKEN_KEYS.into(),
            schedule: Schedule {
                seed: secrets.get(SEED_SECRET).to_owned(),
                period_s: (self.0.key_period_s().and_then(NonZeroU32::new))
                    .unwrap_or(NonZeroU32::MAX),
                retention_s: keystone::key_retention_s(site),
            },
        };
        let config = Config {
            state_directory: "/run/quorate-renew".into(),
            tls: self.0.tls.is_offered().then_some(tls),
            token_keys: (is_controller && site.runs(keystone::NAME)).then(token_keys),
        };
        toml::to_string(&config).expect("the settings are plain tables")
    }
}

/// It is on witnesses too, because one may have the backups.
pub struct Firewall<'a>(pub &'a Settings);

impl Service for Firewall<'_> {
    fn name(&self) -> &str {
        "security"
    }

    fn is_on(&self, _: Role) -> bool {
        self.0.firewall
    }

    fn packages(&self, _: &Site, _: Role) -> Vec<&'static str> {
        vec!["nftables"]
    }

    fn files(&self, site: &Site, _: &Secrets, _: &str) -> Vec<File> {
        let unit = || Unit::systemd(FIREWALL_UNIT);
        let text = template!(Systemd, "firewall.service", {"rules": RULES_FILE});
        vec![
            File::new(RULES_FILE, &firewall::rules(site))
                .verified_by(crate::host::cmd!["nft", "-c", "-f"])
                .restarting(unit()),
            File::unit(unit(), &text),
        ]
    }

    fn watch(&self, _: &Site, _: &str, all: &mut probes::Settings) {
        all.firewall = self.0.firewall.then(|| probes::Firewall {
            table: "quorate_site".to_owned(),
            unit: FIREWALL_UNIT.to_owned(),
        });
    }

    fn steps<'a>(&'a self, run: &'a Run<'a>, phase: Phase) -> Steps<'a> {
        steps::firewall(run, self.0.firewall).only_if(phase == Phase::Prepare)
    }
}
