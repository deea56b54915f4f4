//! RabbitMQ, on the controllers and the tiebreaker.

mod data;
mod members;
mod steps;

use std::borrow::Cow;
use std::net::IpAddr;

use quorate_probe::settings as probes;

use super::{Balancing, Endpoint, Event, Reach, Service};
use crate::Result;
use crate::common::connections::drain_before_stop;
use crate::common::rabbitmq::{
    PASSWORD_SECRET, PLAIN_PORT, TLS_PORT, UNIT, listeners, port, short_name,
};
use crate::common::security::{self, Certificate};
use crate::common::watch;
pub use crate::file::tables::rabbitmq::{Queues, Settings};
use crate::file::{Role, Site, Source, in_url};
use crate::host::{cmd, sh};
use crate::plan::{Observed, Phase, Replication};
use crate::secrets::Secrets;
use crate::steps::files::File;
use crate::steps::restart::Unit;
use crate::steps::{Run, Steps, follow_up, in_turn};
use crate::template::template;

pub use members::{force_boot, forget};

const SCRIPTS: &str = concat!(
    include_str!("../../common/rabbitmq.sh"),
    include_str!("scripts.sh")
);

/// Its name in `status`.
const SERVICE: &str = "messages";
const HOME: &str = "/var/lib/rabbitmq";
const DATA_DIRECTORY: &str = "/var/lib/rabbitmq/mnesia";
const COOKIE_FILE: &str = "/var/lib/rabbitmq/.erlang.cookie";

pub const COOKIE_SECRET: &str = "rabbitmq.cookie";

const LINK_PORT: u16 = 25672;
const BETWEEN_BROKERS: [Endpoint; 2] = [
    Endpoint::new(4369, "Erlang's port mapper", Reach::Hosts),
    Endpoint::new(LINK_PORT, "The links between brokers", Reach::Hosts),
];

const CERTIFICATE: &str = "broker";
/// How often a broker checks whether its certificates have changed.
const RELOAD_EVERY_S: u32 = 2;
/// TLS between the brokers, and from their tools.
const LINKS_FILE: &str = "/etc/rabbitmq/inter-node-tls.config";

/// The brokers' addresses, whatever their names resolve to.
const ADDRESSES_FILE: &str = "/etc/rabbitmq/erl_inetrc";

/// The agent for mirrored queues needs these two.
const PROMOTE_FILE: &str = "/etc/rabbitmq/ocf-promote";
const PROMOTE_SCRIPT: &str = include_str!("../../../../../examples/rabbitmq/ocf-promote");
const CONTROL_FILE: &str = "/usr/local/sbin/ocf-rabbitmqctl";
const CONTROL_WRAPPER: &str = include_str!("../../../../../examples/rabbitmq/ocf-rabbitmqctl");

impl Settings {
    pub fn is_mirrored(&self) -> bool {
        self.queues == Queues::Mirrored
    }

    /// The command that prints the definitions, without the script files.
    pub fn export_command(&self) -> Vec<String> {
        let export = ["rabbitmqctl", "-q", "export_definitions", "-"];
        [self.tool_prefix(), export.map(str::to_owned).into()].concat()
    }

    /// The words before each of RabbitMQ's tools. Debian's would use `su`, which starts a login session for each call.
    fn tool_prefix(&self) -> Vec<String> {
        let user = "setpriv --reuid rabbitmq --regid rabbitmq --init-groups env";
        let own = self.installed_in.iter().flat_map(|prefix| {
            [
                format!("PATH={prefix}/bin:{prefix}/sbin:/usr/bin:/bin"),
                "RABBITMQ_CONF_ENV_FILE=/etc/rabbitmq/rabbitmq-env.conf".to_owned(),
            ]
        });
        user.split(' ')
            .map(str::to_owned)
            .chain([format!("HOME={HOME}")])
            .chain(own)
            .collect()
    }
}

pub struct Rabbitmq;

impl Service for Rabbitmq {
    fn name(&self) -> &str {
        "rabbitmq"
    }

    fn is_on(&self, role: Role) -> bool {
        role.is_in_galera()
    }

    fn validate(&self, site: &Site, source: &Source<'_>) -> Result<()> {
        let rabbitmq = &site.rabbitmq;
        source.check_text(&["rabbitmq", "vhost"], &rabbitmq.vhost)?;
        source.check_text(&["rabbitmq", "user"], &rabbitmq.user)?;
        if let Some(name) = &rabbitmq.cluster_name {
            source.check_text(&["rabbitmq", "cluster_name"], name)?;
        }
        let brokers = site.brokers();
        for (index, host) in brokers.iter().enumerate() {
            let name = short_name(host);
            source.require(
                brokers[..index].iter().all(|it| short_name(it) != name),
                &["hosts", host],
                &format!("two hosts would have the broker rabbit@{name}"),
                "give the hosts names that differ before the first dot",
            )?;
        }
        if rabbitmq.queues == Queues::Mirrored {
            let table = site.distribution();
            source.require(
                table.can_mirror_queues || site.assumed_distribution().is_some(),
                &["rabbitmq", "queues"],
                &format!("the RabbitMQ of {} has no mirrored queues", table.name),
                "use queues = \"quorum\"",
            )?;
            source.require(
                !site.is_ipv6() && brokers.iter().all(|it| !it.contains('.')),
                &["rabbitmq", "queues"],
                "the agent for mirrored queues is not supported with IPv6, or with dots in the hosts' names",
                "use queues = \"quorum\"",
            )?;
            // The agent passes it to a shell unquoted.
            source.check_name(&["rabbitmq", "vhost"], &rabbitmq.vhost, "-_./")?;
        }
        let Some(prefix) = &rabbitmq.installed_in else {
            return Ok(());
        };
        source.check_name(&["rabbitmq", "installed_in"], prefix, "-_./")?;
        source.require(
            prefix.starts_with('/') && rabbitmq.queues == Queues::Quorum,
            &["rabbitmq", "installed_in"],
            "`installed_in` must be an absolute path, and requires quorum queues",
            "mirrored queues work only with the distribution's RabbitMQ 3",
        )
    }

    fn secrets(&self, _: &Site) -> Vec<String> {
        vec![COOKIE_SECRET.to_owned(), PASSWORD_SECRET.to_owned()]
    }

    fn packages(&self, site: &Site, _: Role) -> Vec<&'static str> {
        let server = site
            .rabbitmq
            .installed_in
            .is_none()
            .then_some("rabbitmq-server");
        let for_agent = site.rabbitmq.is_mirrored().then_some("iptables");
        Vec::from_iter(server.into_iter().chain(for_agent))
    }

    fn users(&self, site: &Site, _: Role) -> Vec<(&'static str, &'static str)> {
        Vec::from_iter(
            site.rabbitmq
                .installed_in
                .as_ref()
                .map(|_| ("rabbitmq", HOME)),
        )
    }

    fn units(&self, _: &Site, _: Role) -> Vec<String> {
        vec![UNIT.to_owned()]
    }

    fn endpoints(&self, site: &Site) -> Vec<Endpoint> {
        let amqp = |(port, section): (u16, &'static str)| {
            let purpose = if port == TLS_PORT {
                "AMQP with TLS"
            } else {
                "AMQP"
            };
            Endpoint::new(
                port,
                purpose,
                Reach::Balanced(Cow::Borrowed(section), Balancing::Brokers),
            )
        };
        let listeners = listeners(site).into_iter().map(amqp);
        Vec::from_iter(BETWEEN_BROKERS.into_iter().chain(listeners))
    }

    fn certificate(&self, site: &Site, host: &str) -> Option<Certificate> {
        let link = format!("{}:{LINK_PORT}", in_url(site.address_of(host)));
        Some(Certificate {
            name: CERTIFICATE,
            group: "rabbitmq",
            reload: vec![
                link,
                security::certificate_file(CERTIFICATE),
                RELOAD_EVERY_S.to_string(),
            ],
        })
    }

    fn files(&self, site: &Site, secrets: &Secrets, host: &str) -> Vec<File> {
        let tls = security::tls_files(site, CERTIFICATE);
        let ports = Vec::from_iter(listeners(site).iter().map(|(port, _)| *port));
        let environment = template!(Shell, "rabbitmq-env.conf", {
            "host": short_name(host),
            "addresses_file": ADDRESSES_FILE,
            "is_ipv6": site.is_ipv6(),
            "links_file": tls.as_ref().map(|_| LINKS_FILE),
            "reload_ms": 1000 * RELOAD_EVERY_S,
        });
        let entry = |host: &&str| {
            let numbers = match site.address_of(host) {
                IpAddr::V4(it) => Vec::from(it.octets().map(u16::from)),
                IpAddr::V6(it) => Vec::from(it.segments()),
            };
            (short_name(host).to_owned(), numbers)
        };
        let addresses = template!(Words, "erl_inetrc", {"brokers": Vec::from_iter(site.brokers().iter().map(entry)), "is_ipv6": site.is_ipv6()});
        let prefix = site.rabbitmq.installed_in.as_deref().unwrap_or("");
        let mut files = vec![
            File::new("/etc/rabbitmq/rabbitmq-env.conf", &environment).restarting(unit()),
            File {
                read_once: &["{host,"],
                loader: sh!(load_broker_addresses, prefix),
                ..File::verbatim(ADDRESSES_FILE, &addresses).restarting(unit())
            },
            // A running broker keeps its cookie, and its links outlast a change. So each gets the new one while it runs.
            File {
                user: "rabbitmq",
                loader: sh!(load_broker_cookie, prefix),
                group: "rabbitmq".into(),
                // The package generates a cookie. It matters only once a broker has run with it.
                replaceable_if: sh!(has_no_broker_data, DATA_DIRECTORY),
                ..File::secret(COOKIE_FILE, secrets.get(COOKIE_SECRET))
            },
        ];
        if site.rabbitmq.is_mirrored() {
            files.push(File::verbatim(PROMOTE_FILE, PROMOTE_SCRIPT));
            files.push(File::verbatim(CONTROL_FILE, CONTROL_WRAPPER).with_mode(0o755));
        } else {
            let text = template!(Systemd, "stop.service", {
                "drain": drain_before_stop(site.address_of(host), &ports, 0),
                "data_link": data::link(),
                "has_tls": tls.is_some(),
                "is_packaged": site.rabbitmq.installed_in.is_none(),
            });
            files.push(File::drop_in(unit(), &text));
            let poll_ms = (site.detection_ms / 4).clamp(500, 5_000);
            let text = template!(Words, "advanced.config", {"poll_ms": poll_ms, "has_transient_queues": site.rabbitmq.installed_in.is_some() && !site.distribution().can_replicate_replies});
            files.push(File::verbatim("/etc/rabbitmq/advanced.config", &text).restarting(unit()));
        }
        let settings = template!(Words, "rabbitmq.conf", {
            "address": site.address_of(host),
            "port": PLAIN_PORT,
            "tls_port": TLS_PORT,
            "tls": tls,
            "is_mirrored": site.rabbitmq.is_mirrored(),
            "brokers": Vec::from_iter(site.brokers().into_iter().map(short_name)),
        });
        files.push(File {
            read_once: &["cluster_formation.classic_config."],
            ..File::new("/etc/rabbitmq/rabbitmq.conf", &settings).restarting(unit())
        });
        if let Some(tls) = &tls {
            let text = template!(Options, "inter-node-tls.config", {"tls": tls});
            files.push(File::verbatim(LINKS_FILE, &text).restarting(unit()));
        }
        if let Some(prefix) = &site.rabbitmq.installed_in {
            let text = template!(Systemd, "own.service", {"prefix": prefix});
            files.push(File::unit(unit(), &text));
        }
        files
    }

    fn watch(&self, site: &Site, host: &str, all: &mut probes::Settings) {
        if !self.is_on(site.hosts[host].role) {
            return;
        }
        let is_quorum = !site.rabbitmq.is_mirrored();
        let request = |place: &str| {
            probes::Request::Message(probes::Queue {
                vhost: site.rabbitmq.vhost.clone(),
                queue: format!("{}.{}.{place}", quorate_probe::ACCOUNT, short_name(host)),
                is_quorum,
            })
        };
        let own = watch::secured(site, site.address_of(host), port(site), request("own"));
        let service = probes::Service {
            redundancy: probes::Redundancy::Majority,
            // The agent for mirrored queues restarts its brokers itself.
            is_restartable: is_quorum,
            sections: Vec::from_iter(listeners(site).iter().map(|it| it.1.to_owned())),
            ..watch::unit_service(SERVICE, UNIT, Some(own))
        };
        let as_client = |entrance: Option<&str>| {
            request(&entrance.map_or("address".to_owned(), |host| {
                format!("at-{}", short_name(host))
            }))
        };
        all.services
            .push(watch::as_clients(site, port(site), as_client, service));
        all.broker = Some(probes::Broker {
            service: SERVICE.to_owned(),
            node: format!("rabbit@{}", short_name(host)),
            tool_prefix: site.rabbitmq.tool_prefix(),
            clone: is_quorum.then(|| format!("cl-{UNIT}")),
        });
        all.disks.push(HOME.into());
    }

    fn resources(&self, site: &Site, secrets: &Secrets) -> String {
        template!(Crm, "resources.crm", {
            "broker": UNIT,
            "is_mirrored": site.rabbitmq.is_mirrored(),
            "vhost": site.rabbitmq.vhost,
            "cookie": secrets.get(COOKIE_SECRET),
            "control_wrapper": CONTROL_FILE,
            "promote_script": PROMOTE_FILE,
            "port": port(site),
            "proxy_addresses": Vec::from_iter(site.address.into_iter().chain(site.entrances.as_ref().map(|_| crate::file::LOOPBACK))),
            "copies": site.brokers().len(),
            "tiebreakers": site.tiebreakers(),
        }) + &super::stop_after_handover(site, UNIT, true)
    }

    fn inspect(&self, run: &Run<'_>, _: &str) -> Result<()> {
        steps::inspect_cookies(run)
    }

    fn steps<'a>(&'a self, run: &'a Run<'a>, phase: Phase) -> Steps<'a> {
        match phase {
            Phase::Prepare => data::prepare(run),
            Phase::Joined => steps::move_links_to_tls(run).only_if(run.site.tls().is_offered()),
            Phase::Settle => in_turn([
                follow_up(|| members::wait_for_all(run)),
                data::protect(run),
                members::replicate_queues(run),
            ]),
            Phase::Start => steps::definitions(run),
            Phase::Complete => follow_up(|| steps::wait_for_address(run)),
            _ => Steps::default(),
        }
    }

    fn on(&self, run: &Run<'_>, _: &str, host: &str, event: Event<'_>) -> Result<()> {
        match event {
            Event::Stopping => members::wait_until_spare(run, host),
            Event::Restarted(_) | Event::Returned => members::wait_for_all(run),
            Event::Restarting(_) | Event::Updated => Ok(()),
        }
    }

    fn restarts(&self) -> Vec<(Unit, Replication)> {
        vec![(unit(), Replication::Majority)]
    }

    fn observe(&self, run: &Run<'_>, seen: &mut Observed) -> Result<()> {
        members::observe(run, seen)
    }
}

fn unit() -> Unit {
    Unit::new(UNIT, cmd!["pidof", "beam.smp"])
}
