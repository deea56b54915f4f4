//! MariaDB with Galera, its arbitrator and its health check.

mod client_addresses;
mod provider;
mod steps;

use std::collections::BTreeMap;

use serde_json::json;

use quorate_probe::settings as probes;

pub use provider::stated_gcache;

use super::{Balancing, Endpoint, Event, Reach, Service, unit_clone};
use crate::Result;
use crate::common::galera::{DATA_DIRECTORY, PROVIDER_OPTIONS, RESOURCE, WRITER};
use crate::common::mariadb::accounts::{self, Passwords};
use crate::common::mariadb::{self, CHECK_USER, ERROR_LOG};
use crate::common::security::Certificate;
use crate::common::{other_site, watch};
use crate::distribution::Family;
use crate::file::tables::defaults::SERVER_OPTIONS;
use crate::file::{Role, Site, Source};
use crate::plan::{Phase, Replication};
use crate::secrets::Secrets;
use crate::steps::files::File;
use crate::steps::restart::Unit;
use crate::steps::{Run, Steps, follow_up, in_turn};
use crate::template::template;

const CHECK_UNIT: &str = "galera-python-clustercheck";
/// The unit that comes with the arbitrator's package.
const ARBITRATOR_UNIT: &str = "garb";
/// With TLS, the arbitrator runs as this user, so that no other process can read its key.
const ARBITRATOR_USER: &str = "quorate-arbitrator";
const ARBITRATOR_CERTIFICATE: &str = "arbitrator";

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

/// How a distribution installs Galera.
struct Installation {
    packages: &'static [&'static str],
    time_zones: &'static str,
    /// The package with `pt-online-schema-change`.
    online_alter: Option<&'static str>,
    provider: &'static str,
    arbitrator_package: &'static str,
    arbitrator: &'static str,
}

fn installation(site: &Site) -> Installation {
    match site.distribution().family {
        Family::Debian => Installation {
            packages: &["mariadb-backup", "galera-4", "socat"],
            time_zones: "tzdata",
            online_alter: Some("percona-toolkit"),
            provider: "/usr/lib/galera/libgalera_smm.so",
            arbitrator_package: "galera-arbitrator-4",
            arbitrator: "/usr/bin/garbd",
        },
        Family::Suse => Installation {
            packages: &["mariadb-galera", "galera-4-wsrep-provider", "socat"],
            time_zones: "timezone",
            online_alter: None,
            provider: "/usr/lib64/libgalera_smm.so",
            arbitrator_package: "galera-4",
            arbitrator: "/usr/bin/garbd",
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
        mariadb::validate(site, source)?;
        let uses = |port: std::num::NonZeroU16| {
            super::endpoints(site)
                .iter()
                .filter(|it| it.port == port.get())
                .count()
        };
        source.require(
            site.galera.read_port.is_none_or(|it| uses(it) == 1),
            &["galera", "read_port"],
            "the site already uses this port",
            "choose another one, such as 3307",
        )?;
        client_addresses::validate(site, source)?;
        provider::validate(site, source)
    }

    fn secrets(&self, site: &Site) -> Vec<String> {
        mariadb::secrets(site)
    }

    fn packages(&self, site: &Site, role: Role) -> Vec<&'static str> {
        let (server, own) = (mariadb::installation(site), installation(site));
        let base = site.distribution().base_packages;
        match role {
            Role::Controller => {
                let time_zones = site.is_like_one_server().then_some(own.time_zones);
                let online_alter = own
                    .online_alter
                    .filter(|_| site.is_like_one_server() && site.is_database_site());
                [
                    base,
                    server.packages,
                    own.packages,
                    time_zones.as_slice(),
                    online_alter.as_slice(),
                ]
                .concat()
            }
            _ => [base, &[own.arbitrator_package, "nftables"]].concat(),
        }
    }

    fn paths(&self, site: &Site, role: Role) -> Vec<String> {
        let own = installation(site);
        let paths = match role {
            Role::Controller => vec![own.provider, mariadb::installation(site).option_file],
            _ => vec![own.arbitrator],
        };
        paths.into_iter().map(str::to_owned).collect()
    }

    fn users(&self, site: &Site, role: Role) -> Vec<(&'static str, &'static str)> {
        let user = match role {
            Role::Controller => Some(CHECK_USER),
            _ => site.tls().is_offered().then_some(ARBITRATOR_USER),
        };
        Vec::from_iter(user.map(|name| (name, "/nonexistent")))
    }

    fn certificate(&self, site: &Site, host: &str) -> Option<Certificate> {
        Some(match site.hosts[host].role {
            Role::Controller => mariadb::certificate(site),
            _ => Certificate {
                name: ARBITRATOR_CERTIFICATE,
                group: ARBITRATOR_USER,
                reload: vec![RESOURCE.to_owned(), host.to_owned()],
            },
        })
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
        let readers = Balancing::Readers {
            own_port: mariadb::PORT,
            check_port: CHECK.port,
            connections_max: (limit / 2).max(1),
        };
        let reads = site.galera.read_port.map(|it| {
            Endpoint::new(
                it.get(),
                "MariaDB, for reads",
                Reach::Balanced(probes::READ_SECTION.into(), readers),
            )
        });
        [&BETWEEN_MEMBERS[..], &[CHECK, sql], reads.as_slice()].concat()
    }

    fn files(&self, site: &Site, secrets: &Secrets, host: &str) -> Vec<File> {
        if site.hosts[host].role != Role::Controller {
            return Vec::new();
        }
        let paths = mariadb::installation(site);
        let server = template!(Options, "server.cnf", {
            "data": DATA_DIRECTORY,
            "host": host,
            "address": site.address_of(host),
            "is_ipv6": site.is_ipv6(),
            "provider": installation(site).provider,
            "cluster": site.name,
            "members": site.controllers(),
            "provider_options": provider::options(site, host),
            "options": options(site), "proxies": client_addresses::proxies(site),
            "has_tls": site.tls().is_offered(),
            "has_other_site": site.other_site.is_some(),
        });
        let client = template!(Options, "check.cnf", {"user": CHECK_USER, "socket": paths.socket});
        // The check listens at all addresses, unless an API has its port at the virtual one, as Heat's does.
        let is_shared = |other: &Endpoint| {
            other.port == CHECK.port && matches!(other.reach, Reach::Balanced(..))
        };
        let check_address = (site.is_ipv6() || super::endpoints(site).iter().any(is_shared))
            .then(|| site.address_of(host));
        vec![
            // The agent passes the members when it starts a server, and a running one is told the proxies.
            File {
                read_once: &["wsrep_cluster_address", client_addresses::OPTION],
                ..mariadb::option_file(site, &server)
            }
            .restarting(server_unit())
            .readable_by("mysql"),
            mariadb::account_file(secrets),
            File::new("/etc/galera-python-clustercheck/my.cnf", &client)
                .restarting(Unit::systemd(CHECK_UNIT)),
            File::drop_in(
                Unit::systemd(CHECK_UNIT),
                &template!(Systemd, "check.service", {"user": CHECK_USER, "address": check_address}),
            ),
        ]
    }

    fn watch(&self, site: &Site, host: &str, all: &mut probes::Settings) {
        let own = (site.hosts[host].role == Role::Controller).then(|| site.address_of(host));
        all.services.push(mariadb::probed(site, RESOURCE, own));
        if let Some(port) = site.galera.read_port {
            let reads = probes::Service {
                name: probes::DATABASE_READS.to_owned(),
                needs: vec![probes::DATABASE.to_owned()],
                sections: vec![probes::READ_SECTION.to_owned()],
                ..mariadb::probed(site, RESOURCE, own)
            };
            all.services.push(watch::as_clients(
                site,
                port.get(),
                |_| probes::Request::SqlRead,
                reads,
            ));
        }
        if let Some(own) = own {
            // Its status is about the database, which has a probe of its own.
            let request = probes::Request::Http {
                path: "/".to_owned(),
                any_status: true,
            };
            all.services.push(watch::unit_service(
                "clustercheck",
                CHECK_UNIT,
                Some(watch::plain(own, CHECK.port, request)),
            ));
            let donor =
                (options(site)["wsrep_sst_auth"] == "mysql:").then(|| ("mysql".to_owned(), true));
            all.database = Some(mariadb::watched(
                site,
                RESOURCE,
                donor
                    .into_iter()
                    .chain([(CHECK_USER.to_owned(), false)])
                    .collect(),
            ));
            all.disks.push(DATA_DIRECTORY.into());
        }
    }

    fn resources(&self, site: &Site, _: &Secrets) -> String {
        let paths = mariadb::installation(site);
        let arbitrator = site.tiebreakers().first().map(|host| {
            let program = installation(site).arbitrator;
            let user = site.tls().is_offered().then_some(ARBITRATOR_USER);
            json!({"host": host, "program": program, "user": user, "options": provider::options(site, host)})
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
            "scan": site.galera.scan_mib_per_s,
        "limits_lag": provider::limits_lag(site),
            "timeouts": [
                ("commit_timeout", site.galera.commit_timeout_s),
                ("flow_control_timeout", site.galera.flow_control_timeout_s),
            ],
        });
        galera + &unit_clone(site, CHECK_UNIT)
    }

    fn inspect(&self, run: &Run<'_>, _: &str) -> Result<()> {
        mariadb::reachable::refuse_fixed_options(run, &run.controllers())
    }

    fn steps<'a>(&'a self, run: &'a Run<'a>, phase: Phase) -> Steps<'a> {
        let (lead, site) = (run.lead(), run.site);
        match phase {
            Phase::BeforeFiles => in_turn([
                steps::require_replicated_tables(run),
                follow_up(|| {
                    steps::require_transfer_script(run, &options(site)["wsrep_sst_method"])
                }),
            ]),
            Phase::Prepare => in_turn([steps::prepare_data(run), client_addresses::prepare(run)]),
            Phase::Settle => in_turn([
                follow_up(|| steps::wait_for_all(run)),
                mariadb::time_zones::ensure(run, lead).only_if(site.is_like_one_server()),
                other_site::ensure_role(run, lead),
                accounts::ensure(run, lead, Passwords::AlsoOld),
            ]),
            Phase::Complete => follow_up(|| steps::wait_for_writer(run, lead)),
            Phase::Finish => {
                accounts::ensure(run, lead, Passwords::RemoveOld).unlisted_if(run.is_new_site())
            }
            _ => Steps::default(),
        }
    }

    fn on(&self, run: &Run<'_>, lead: &str, host: &str, event: Event<'_>) -> Result<()> {
        match event {
            Event::Restarting(RESOURCE) => {
                mariadb::reachable::note(run, host)?;
                steps::hand_over(run, lead, host)
            }
            Event::Restarted(RESOURCE) => {
                steps::wait_for_all(run)?;
                mariadb::reachable::compare(run, host)
            }
            Event::Returned => {
                steps::wait_for_all(run)?;
                if run.site.hosts[host].role == Role::Controller {
                    mariadb::upgrade_tables(run, host)?;
                }
                steps::wait_for_writer(run, lead)
            }
            _ => Ok(()),
        }
    }

    fn restarts(&self) -> Vec<(Unit, Replication)> {
        vec![
            (Unit::systemd(CHECK_UNIT), Replication::Copies),
            (server_unit(), Replication::Copies),
        ]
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
    let mut defaults = [&mariadb::DEFAULTS[..], &DEFAULTS].concat();
    if site.is_like_one_server() {
        defaults.extend(SERVER_OPTIONS.map(|option| (option.name, option.value)));
    }
    let mut all = mariadb::options(site, &defaults);
    all.remove(PROVIDER_OPTIONS);
    all
}
