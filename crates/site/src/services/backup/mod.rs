//! Backups of the database: the services of `quorate database`, and the rebuilding of a lost site.

pub mod key;
pub mod place;
mod settings;
mod steps;

use serde_json::json;

use quorate_probe::settings as probes;

pub use settings::Settings;

use super::{Endpoint, Reach, Service};
use crate::Result;
use crate::common::mariadb::{self, ERROR_LOG};
use crate::common::{galera, keystone, security, shared_disk};
use crate::distribution::Family;
use crate::file::{Kind, Role, Site, Source, setting_text};
use crate::plan::{Observed, Phase, Replication};
use crate::secrets::Secrets;
use crate::steps::configuration::{self, Part};
use crate::steps::files::File;
use crate::steps::restart::Unit;
use crate::steps::{Run, Step, Steps, follow_up, in_turn};
use crate::template::template;

/// The name of its part of the configuration.
pub const PART: &str = "backup";

/// The age identities. The first one encrypts.
pub const KEY_SECRET: &str = "backup.key";
/// With it the servers and the host with the directory authenticate each other.
const TRANSPORT_SECRET: &str = "backup.transport";
/// The beginning of the names of secret options for rclone.
const RCLONE_SECRETS: &str = "backup.rclone.";

const CONFIG_FILE: &str = "/etc/quorate/backup/backup.toml";
const STORE_FILE: &str = "/etc/quorate/backup/store.toml";
const KEY_FILE: &str = "/etc/quorate/backup/key";
const TRANSPORT_FILE: &str = "/etc/quorate/backup/transport";
const RCLONE_FILE: &str = "/etc/quorate/backup/rclone.conf";

/// The cluster runs these two, each on one server.
const ARCHIVE: &str = "quorate-backup-archive";
const JOBS: &str = "quorate-backup-jobs";
/// systemd runs this one, because it must work without quorum.
const STORE: &str = "quorate-backup-store";

const STORE_PORT: Endpoint = Endpoint::new(
    5410,
    "Backups, on the host with the directory",
    Reach::Controllers,
);

/// What a lost site needs beside the database, the site file and the secrets file.
const KEYSTONE_KEYS: [&str; 2] = keystone::KEY_DIRECTORIES;
const CLUSTER_CA: [&str; 2] = ["/var/lib/quorate/ca.pem", "/var/lib/quorate/ca.key"];
const BROKER_EXPORT: &str = "rabbitmq-definitions.json";
const CLUSTER_EXPORT: &str = "cluster.crm";

/// Rows that were deleted a month ago move to Nova's shadow tables. `nova-manage` exits with 1 if it has moved any.
const ARCHIVE_NOVA: &str = "install -d -o nova -g nova -m 750 /var/log/nova && \
    { out=$(setpriv --reuid nova --regid nova --init-groups nova-manage db archive_deleted_rows --until-complete --all-cells \
    --before \"$(date -u -d '30 days ago' +%F)\" 2>&1) || [ $? = 1 ] || { echo \"$out\" >&2; exit 1; }; }";

fn database_hosts(site: &Site) -> Vec<&str> {
    site.names(|role| !role.is_witness())
}

/// The resource and the data directory.
fn database(site: &Site) -> (&'static str, String) {
    match site.kind() {
        Kind::SharedDisk(storage) => (shared_disk::DATABASE, storage.data_directory()),
        _ => (galera::RESOURCE, galera::DATA_DIRECTORY.to_owned()),
    }
}

/// The steps that come before all other services: a lost site's database is restored before its first start.
pub struct Destination<'a>(pub &'a Settings);

impl Service for Destination<'_> {
    fn name(&self) -> &str {
        PART
    }

    fn inspect(&self, run: &Run<'_>, _: &str) -> Result<()> {
        steps::inspect(run)
    }

    fn steps<'a>(&'a self, run: &'a Run<'a>, phase: Phase) -> Steps<'a> {
        let steps = [
            steps::host_services(run, Some(self.0)),
            steps::prepare_new_site(run, self.0),
        ];
        in_turn(steps).only_if(phase == Phase::Prepare)
    }
}

/// It comes after all other services, so the first backup has their tables and keys.
pub struct Backup<'a>(pub &'a Settings);

impl Service for Backup<'_> {
    fn name(&self) -> &str {
        PART
    }

    fn is_on(&self, _: Role) -> bool {
        true
    }

    fn validate(&self, site: &Site, source: &Source<'_>) -> Result<()> {
        self.0.validate(site, source)
    }

    fn secrets(&self, site: &Site) -> Vec<String> {
        let transport = self.0.host(site).map(|_| TRANSPORT_SECRET);
        Vec::from_iter([KEY_SECRET].into_iter().chain(transport).map(str::to_owned))
    }

    fn packages(&self, site: &Site, role: Role) -> Vec<&'static str> {
        let mut packages = match role {
            Role::Controller | Role::Server => vec!["age", "zstd"],
            Role::Tiebreaker => return vec!["logrotate"],
            Role::Witness => return Vec::new(),
        };
        packages.extend(
            matches!(site.distribution().family, Family::Debian).then_some("mariadb-backup"),
        );
        packages.extend(self.0.remote().map(|_| "rclone"));
        packages
    }

    fn endpoints(&self, site: &Site) -> Vec<Endpoint> {
        Vec::from_iter(self.0.host(site).map(|_| STORE_PORT))
    }

    fn files(&self, site: &Site, secrets: &Secrets, host: &str) -> Vec<File> {
        let (store_host, role, mut files) = (self.0.host(site), site.hosts[host].role, Vec::new());
        let mut units = Vec::new();
        if !role.is_witness() {
            let keys = secrets.get(KEY_SECRET).replace(' ', "\n") + "\n";
            files.push(File::new(CONFIG_FILE, &self.config(site)));
            files.push(File::secret(KEY_FILE, &keys));
            files.extend(self.rclone_file(secrets));
            units.extend([(ARCHIVE, "archive"), (JOBS, "jobs")]);
        }
        if store_host == Some(host) {
            let text = template!(Toml, "store.toml", {
                "path": self.0.destination,
                "address": store_address(site, host),
                "secret_file": TRANSPORT_FILE,
            });
            files.push(File::new(STORE_FILE, &text));
            units.push((STORE, "store"));
        }
        if store_host.is_some() && !units.is_empty() {
            files.push(File::secret(TRANSPORT_FILE, secrets.get(TRANSPORT_SECRET)));
        }
        let restarting =
            |file: File, (unit, _): &(&str, &str)| file.restarting(Unit::systemd(unit));
        let mut files = Vec::from_iter(
            files
                .into_iter()
                .map(|file| units.iter().fold(file, restarting)),
        );
        files.extend(units.iter().map(|(unit, service)| {
            let text = template!(Systemd, "backup.service", {
                "service": service,
                "config": if *unit == STORE { STORE_FILE } else { CONFIG_FILE },
                "is_clustered": *unit == ARCHIVE || *unit == JOBS,
            });
            File::unit(Unit::systemd(unit), &text)
        }));
        if role == Role::Tiebreaker {
            let text = template!(Words, "logrotate", {"log": ERROR_LOG});
            files.push(File::new("/etc/logrotate.d/quorate-arbitrator", &text));
        }
        files
    }

    fn watch(&self, site: &Site, host: &str, all: &mut probes::Settings) {
        all.log_guard = database_hosts(site)
            .contains(&host)
            .then(|| CONFIG_FILE.into());
        if self.0.host(site) == Some(host) {
            all.disks.push(self.0.destination.clone().into());
            all.units.push(STORE.to_owned());
        }
    }

    fn resources(&self, site: &Site, _: &Secrets) -> String {
        template!(Crm, "resources.crm", {
            "archive": ARCHIVE,
            "jobs": JOBS,
            "tiebreakers": site.tiebreakers(), "moves_address": site.address.is_some() && site.may_have_shortcut(),
            "servers": database_hosts(site),
            "database": database(site).0,
            "writer": matches!(site.kind(), Kind::Galera).then_some(galera::WRITER),
        })
    }

    fn own_part(&self) -> Option<&'static str> {
        Some(PART)
    }

    fn steps<'a>(&'a self, run: &'a Run<'a>, phase: Phase) -> Steps<'a> {
        let is_stopped = [ARCHIVE, JOBS]
            .iter()
            .any(|unit| run.seen.stopped.contains(*unit));
        let lacks_host = self
            .0
            .host(run.site)
            .is_some_and(|host| run.seen.absent.contains(host));
        match phase {
            Phase::Start => in_turn([
                steps::finish_rebuild(run, self.0),
                configuration::apply(run, Part::new(PART, self.resources(run.site, run.secrets))),
            ]),
            Phase::Complete if !is_stopped && !lacks_host => in_turn([
                follow_up(|| steps::wait_for_new_base(run, run.lead()))
                    .only_if(run.seen.lacks_backups),
                follow_up(|| steps::wait_for_backup(run, run.lead())),
            ]),
            _ => Steps::default(),
        }
    }

    fn starts_with(&self, _: &str) -> bool {
        false
    }

    fn restarts(&self) -> Vec<(Unit, Replication)> {
        [ARCHIVE, JOBS]
            .map(|it| (Unit::systemd(it), Replication::Background))
            .into()
    }

    fn observe(&self, run: &Run<'_>, seen: &mut Observed) -> Result<()> {
        place::observe(run, seen);
        Ok(())
    }
}

/// Stops the services of a site that no longer has `[backup]`. The backups stay.
pub fn remove<'a>(run: &'a Run<'a>) -> Steps<'a> {
    let remove = Step::new(run.lead(), "former backups").choose(|| {
        let steps = [
            steps::host_services(run, None),
            configuration::apply(run, Part::new(PART, String::new())),
        ];
        Ok(in_turn(steps).only_if(!configuration::recorded(run, PART)?.is_empty()))
    });
    remove.only_if(run.site.backup.is_none())
}

fn store_address(site: &Site, host: &str) -> String {
    std::net::SocketAddr::new(site.address_of(host), STORE_PORT.port).to_string()
}

impl Backup<'_> {
    fn config(&self, site: &Site) -> String {
        let (settings, (resource, data)) = (self.0, database(site));
        let (every_s, offset_s) = settings.schedule_s().unwrap_or_default();
        let mut exports = vec![json!([CLUSTER_EXPORT, ["quorate", "backup"]])];
        exports.extend(
            site.is_control_plane()
                .then(|| json!([BROKER_EXPORT, site.rabbitmq.export_command()])),
        );
        let site_ca: &[_] = match site.tls().is_offered() {
            true => &[security::TRUSTED_FILE, security::ISSUER_FILE],
            false => &[],
        };
        template!(Toml, "backup.toml", {
            "key_file": KEY_FILE,
            "work_directory": settings.work_directory,
            "resource": resource,
            "socket": mariadb::installation(site).socket,
            "data": data,
            "host": settings.host(site).map(|name| json!({"name": name, "address": store_address(site, name)})),
            "secret_file": TRANSPORT_FILE,
            "remote": settings.destination,
            "rclone_file": (!settings.rclone.is_empty()).then_some(RCLONE_FILE),
            "schedule": [
                ("every_s", every_s),
                ("offset_s", offset_s),
                ("test_every_s", settings.test_every_s().unwrap_or_default()),
                ("retention_s", settings.retention_s().unwrap_or_default()),
            ],
            "paths": ([&CLUSTER_CA[..], &KEYSTONE_KEYS, site_ca].concat()),
            "exports": exports,
            "housekeeping": Vec::from_iter(site.runs("nova").then_some(("nova", ["sh", "-c", ARCHIVE_NOVA]))),
        })
    }

    /// rclone's format has no quotes, and validation has refused line breaks.
    fn rclone_file(&self, secrets: &Secrets) -> Option<File> {
        let name = self.0.remote().filter(|_| !self.0.rclone.is_empty())?;
        let plain = self
            .0
            .rclone
            .iter()
            .map(|(key, value)| (key.as_str(), setting_text(value).unwrap_or_default()));
        let secret = secrets
            .below(RCLONE_SECRETS)
            .map(|(key, value)| (key, value.to_owned()));
        let options = std::collections::BTreeMap::from_iter(plain.chain(secret));
        let lines = String::from_iter(
            options
                .iter()
                .map(|(key, value)| format!("{key} = {value}\n")),
        );
        // It exits with 3 if the directory does not exist yet.
        let verifier = crate::host::cmd![
            "timeout",
            "60",
            "rclone",
            "lsd",
            "--retries=1",
            "--low-level-retries=1",
            self.0.destination,
            "--config"
        ]
        .allowing(3);
        Some(File::secret(RCLONE_FILE, &format!("[{name}]\n{lines}")).verified_by(verifier))
    }
}
