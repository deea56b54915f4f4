//! MariaDB with Galera, its arbitrator and its health check.

mod steps;

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::json;

pub use steps::{BOOTSTRAPPING, PREPARED};

use super::mariadb::accounts::{self, Passwords};
use super::mariadb::{self, CHECK_USER, ERROR_LOG};
use super::{Balancing, Endpoint, Reach, Service, unit_clone};
use crate::Result;
use crate::distribution::Family;
use crate::file::{Role, Site, Source};
use crate::secrets::Secrets;
use crate::steps::Run;
use crate::steps::files::File;
use crate::steps::restart::Unit;
use crate::template::template;

/// The name of the resource, and of HAProxy's section.
pub const RESOURCE: &str = "galera";
/// The resource that makes one server writable.
pub const WRITER: &str = "galera-writer";
const CHECK_UNIT: &str = "galera-python-clustercheck";
/// The unit that comes with the arbitrator's package.
const ARBITRATOR_UNIT: &str = "garb";
pub const DATA_DIRECTORY: &str = "/var/lib/mysql";

const REPLICATION: Endpoint = Endpoint::new(4567, "Galera's replication", Reach::Hosts);
const BETWEEN_MEMBERS: [Endpoint; 3] = [
    REPLICATION,
    Endpoint::new(4444, "Galera's full state transfers", Reach::Controllers),
    Endpoint::new(
        4568,
        "Galera's incremental state transfers",
        Reach::Controllers,
    ),
];
const CHECK: Endpoint = Endpoint::new(8000, "The database's health check", Reach::Controllers);

/// Connections that the proxy leaves for monitors and administrators.
const SPARE_CONNECTIONS: u64 = 10;

/// Options that a site may override, beside those of every MariaDB.
const DEFAULTS: [(&str, &str); 4] = [
    ("default_storage_engine", "InnoDB"),
    ("max_connections", "2048"),
    // mariabackup does not block the donor. It connects as the system user `mysql`, through the socket.
    ("wsrep_sst_method", "mariabackup"),
    ("wsrep_sst_auth", "mysql:"),
];

/// The `[galera]` table: parameters of `ocf:quorate:galera`.
#[derive(Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    commit_timeout_s: Option<u32>,
    flow_control_timeout_s: Option<u32>,
}

/// How a distribution installs Galera.
struct Installation {
    packages: &'static [&'static str],
    provider: &'static str,
    arbitrator_package: &'static str,
    arbitrator: &'static str,
}

fn installation(site: &Site) -> Installation {
    match site.distribution().family {
        Family::Debian => Installation {
            packages: &["mariadb-backup", "galera-4", "socat"],
            provider: "/usr/lib/galera/libgalera_smm.so",
            arbitrator_package: "galera-arbitrator-4",
            arbitrator: "/usr/bin/garbd",
        },
        Family::Suse => Installation {
            packages: &["mariadb-galera", "galera-3-wsrep-provider", "socat"],
            provider: "/usr/lib64/galera-3/libgalera_smm.so",
            arbitrator_package: "galera-3",
            arbitrator: "/usr/sbin/garbd",
        },
    }
}

pub struct Galera;

impl Service for Galera {
    fn name(&self) -> &str {
        "galera"
    }

    fn is_on(&self, role: Role) -> bool {
        matches!(role, Role::Controller | Role::Tiebreaker)
    }

    fn validate(&self, site: &Site, source: &Source<'_>) -> Result<()> {
        mariadb::validate(site, source)
    }

    fn secrets(&self, site: &Site) -> Vec<String> {
        mariadb::secrets(site)
    }

    fn packages(&self, site: &Site, role: Role) -> Vec<&'static str> {
        let (server, own) = (mariadb::installation(site), installation(site));
        let base = site.distribution().base_packages;
        match role {
            Role::Controller => [base, server.packages, own.packages].concat(),
            _ => [base, &[own.arbitrator_package]].concat(),
        }
    }

    fn users(&self, _: &Site, role: Role) -> Vec<(&'static str, &'static str)> {
        Vec::from_iter((role == Role::Controller).then_some((CHECK_USER, "/nonexistent")))
    }

    fn units(&self, _: &Site, role: Role) -> Vec<String> {
        let mut units = vec![ARBITRATOR_UNIT.to_owned()];
        units.extend((role == Role::Controller).then(|| mariadb::UNIT.to_owned()));
        units
    }

    fn endpoints(&self, site: &Site) -> Vec<Endpoint> {
        let limit = options(site)["max_connections"].parse().unwrap_or(0u64);
        let balancing = Balancing::Writer {
            check_port: CHECK.port,
            connections_max: limit.saturating_sub(SPARE_CONNECTIONS).max(1),
        };
        let sql = Endpoint::new(
            mariadb::PORT,
            "MariaDB",
            Reach::Balanced(RESOURCE.into(), balancing),
        );
        [&BETWEEN_MEMBERS[..], &[CHECK, sql]].concat()
    }

    fn files(&self, site: &Site, _: &Secrets, host: &str) -> Vec<File> {
        if site.hosts[host].role != Role::Controller {
            return Vec::new();
        }
        let paths = mariadb::installation(site);
        let server = template!(Options, "server.cnf", {
            "data": DATA_DIRECTORY,
            "host": host,
            "address": site.address_of(host),
            "provider": installation(site).provider,
            "cluster": site.name,
            "members": site.controllers(),
            "provider_options": provider_options(site, host),
            "options": options(site),
        });
        let client = template!(Options, "check.cnf", {"user": CHECK_USER, "socket": paths.socket});
        // The check listens at all addresses, unless an API has its port at the virtual one, as Heat's does.
        let is_shared = |it: &Endpoint| it.places().contains(&(true, CHECK.port));
        let check_address = super::endpoints(site)
            .iter()
            .any(is_shared)
            .then(|| site.address_of(host));
        vec![
            File::new(paths.own_option_file, &server)
                .restarting(server_unit())
                .readable_by("mysql"),
            File::new("/etc/galera-python-clustercheck/my.cnf", &client)
                .restarting(Unit::systemd(CHECK_UNIT)),
            File::drop_in(
                Unit::systemd(CHECK_UNIT),
                &template!(Systemd, "check.service", {"user": CHECK_USER, "address": check_address}),
            ),
        ]
    }

    fn resources(&self, site: &Site, _: &Secrets) -> String {
        let paths = mariadb::installation(site);
        let arbitrator = site.tiebreakers().first().map(|host| {
            let program = installation(site).arbitrator;
            json!({"host": host, "program": program, "options": provider_options(site, host)})
        });
        let galera = template!(Crm, "resources.crm", {
            "galera": RESOURCE,
            "writer": WRITER,
            "cluster": site.name,
            "servers": site.controllers(),
            "arbitrator": arbitrator,
            "members": member_count(site),
            "config": paths.option_file,
            "data": DATA_DIRECTORY,
            "log": ERROR_LOG,
            "socket": paths.socket,
            "timeouts": [
                ("commit_timeout", site.galera.commit_timeout_s),
                ("flow_control_timeout", site.galera.flow_control_timeout_s),
            ],
        });
        galera + &unit_clone(site, CHECK_UNIT)
    }

    fn prepare(&self, run: &Run<'_>, _: &str) -> Result<()> {
        steps::prepare_data(run)
    }

    fn refresh(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        Unit::systemd(CHECK_UNIT).restart_in_turn(run, lead)
    }

    fn start(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        steps::wait_for_all(run)?;
        accounts::ensure(run, lead, Passwords::AlsoOld)?;
        steps::restart_in_turn(run, lead)?;
        steps::wait_for_writer(run, lead)
    }

    fn finish(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        accounts::ensure(run, lead, Passwords::RemoveOld)
    }
}

fn server_unit() -> Unit {
    Unit::new(RESOURCE, mariadb::is_running())
}

/// The servers and the arbitrator.
fn member_count(site: &Site) -> usize {
    site.controllers().len() + site.tiebreakers().len()
}

fn options(site: &Site) -> BTreeMap<String, String> {
    mariadb::options(site, &[&mariadb::DEFAULTS[..], &DEFAULTS].concat())
}

/// A member's provider options. The timers must be equal on all members, and follow the cluster's detection time.
fn provider_options(site: &Site, host: &str) -> String {
    let suspect_s = site.detection_ms.div_ceil(1000).max(2);
    // Galera refuses a keepalive period above a third of the suspect timeout. The agent gives the arbitrator a shorter one.
    let keepalive = match site.hosts[host].role {
        Role::Controller => "evs.keepalive_period=PT0.5S;",
        _ => "",
    };
    format!(
        "gmcast.listen_addr=tcp://{}:{};{keepalive}evs.suspect_timeout=PT{suspect_s}S;evs.inactive_timeout=PT{}S",
        site.address_of(host),
        REPLICATION.port,
        2 * suspect_s
    )
}
