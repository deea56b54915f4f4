//! RabbitMQ, on the controllers and the tiebreaker.

mod steps;

use std::borrow::Cow;

use serde::Deserialize;

use super::connections::drain_before_stop;
use super::{Balancing, Endpoint, Reach, Service};
use crate::file::{Role, Site, Source};
use crate::host::{cmd, sh};
use crate::secrets::Secrets;
use crate::steps::Run;
use crate::steps::files::File;
use crate::steps::restart::Unit;
use crate::template::template;
use crate::{Result, quote};

pub use steps::import;

const SCRIPTS: &str = include_str!("scripts.sh");

/// The name of the resource and of the unit.
const UNIT: &str = "rabbitmq-server";
const HOME: &str = "/var/lib/rabbitmq";
const DATA_DIRECTORY: &str = "/var/lib/rabbitmq/mnesia";
const COOKIE_FILE: &str = "/var/lib/rabbitmq/.erlang.cookie";

pub const COOKIE_SECRET: &str = "rabbitmq.cookie";
pub const PASSWORD_SECRET: &str = "rabbitmq.password";

pub const PORT: u16 = 5672;
/// The name of HAProxy's section.
const SECTION: &str = "rabbitmq";
const AMQP: Endpoint = Endpoint::new(
    PORT,
    "AMQP",
    Reach::Balanced(Cow::Borrowed(SECTION), Balancing::Brokers),
);
const ENDPOINTS: [Endpoint; 3] = [
    Endpoint::new(4369, "Erlang's port mapper", Reach::Hosts),
    Endpoint::new(25672, "The links between brokers", Reach::Hosts),
    AMQP,
];

/// The agent for mirrored queues needs these two.
const PROMOTE_FILE: &str = "/etc/rabbitmq/ocf-promote";
const PROMOTE_SCRIPT: &str = include_str!("../../../../../examples/rabbitmq/ocf-promote");
const CONTROL_FILE: &str = "/usr/local/sbin/ocf-rabbitmqctl";
const CONTROL_WRAPPER: &str = include_str!("../../../../../examples/rabbitmq/ocf-rabbitmqctl");

/// The `[rabbitmq]` table.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Settings {
    cluster_name: Option<String>,
    pub vhost: String,
    pub user: String,
    queues: Queues,
    /// The prefix of an installation that replaces the distribution's package.
    installed_in: Option<String>,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            cluster_name: None,
            vhost: "openstack".into(),
            user: "openstack".into(),
            queues: Queues::Quorum,
            installed_in: None,
        }
    }
}

impl Settings {
    pub fn is_mirrored(&self) -> bool {
        self.queues == Queues::Mirrored
    }

    /// The command that prints the definitions, without the script files.
    pub fn export_command(&self) -> Vec<String> {
        let own = self.installed_in.iter().flat_map(|prefix| {
            let user = "setpriv --reuid rabbitmq --regid rabbitmq --init-groups env";
            (user.split(' ').map(str::to_owned)).chain([
                format!("HOME={HOME}"),
                format!("PATH={prefix}/bin:{prefix}/sbin:/usr/bin:/bin"),
                "RABBITMQ_CONF_ENV_FILE=/etc/rabbitmq/rabbitmq-env.conf".to_owned(),
            ])
        });
        let export = ["rabbitmqctl", "-q", "export_definitions", "-"];
        Vec::from_iter(own.chain(export.map(str::to_owned)))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Queues {
    Quorum,
    Mirrored,
}

pub struct Rabbitmq;

impl Service for Rabbitmq {
    fn name(&self) -> &str {
        "rabbitmq"
    }

    fn is_on(&self, role: Role) -> bool {
        role.has_broker()
    }

    fn validate(&self, site: &Site, source: &Source<'_>) -> Result<()> {
        let rabbitmq = &site.rabbitmq;
        source.check_text(&["rabbitmq", "vhost"], &rabbitmq.vhost)?;
        source.check_text(&["rabbitmq", "user"], &rabbitmq.user)?;
        if let Some(name) = &rabbitmq.cluster_name {
            source.check_text(&["rabbitmq", "cluster_name"], name)?;
        }
        if rabbitmq.queues == Queues::Mirrored {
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

    fn endpoints(&self, _: &Site) -> Vec<Endpoint> {
        ENDPOINTS.into()
    }

    fn files(&self, site: &Site, secrets: &Secrets, host: &str) -> Vec<File> {
        let environment = template!(Shell, "rabbitmq-env.conf", {"host": host});
        let mut files = vec![
            File::new("/etc/rabbitmq/rabbitmq-env.conf", &environment).restarting(unit()),
            // A running broker keeps its cookie, so a new one cannot be introduced by restarting brokers in turn.
            File {
                user: "rabbitmq",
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
                "drain": drain_before_stop(site.address_of(host), PORT, 0),
                "is_packaged": site.rabbitmq.installed_in.is_none(),
            });
            files.push(File::drop_in(unit(), &text));
            let poll_ms = (site.detection_ms / 4).clamp(500, 5_000);
            let text = template!(Words, "advanced.config", {"poll_ms": poll_ms});
            files.push(File::verbatim("/etc/rabbitmq/advanced.config", &text).restarting(unit()));
        }
        let settings = template!(Words, "rabbitmq.conf", {
            "address": site.address_of(host),
            "port": PORT,
            "is_mirrored": site.rabbitmq.is_mirrored(),
            "brokers": site.brokers(),
        });
        files.push(File::new("/etc/rabbitmq/rabbitmq.conf", &settings).restarting(unit()));
        if let Some(prefix) = &site.rabbitmq.installed_in {
            let text = template!(Systemd, "own.service", {"prefix": prefix});
            files.push(File::unit(unit(), &text));
        }
        files
    }

    fn resources(&self, site: &Site, secrets: &Secrets) -> String {
        template!(Crm, "resources.crm", {
            "broker": UNIT,
            "is_mirrored": site.rabbitmq.is_mirrored(),
            "vhost": site.rabbitmq.vhost,
            "cookie": secrets.get(COOKIE_SECRET),
            "control_wrapper": CONTROL_FILE,
            "promote_script": PROMOTE_FILE,
            "port": PORT,
            "copies": site.brokers().len(),
            "tiebreakers": site.tiebreakers(),
        }) + &super::stop_after_handover(UNIT, true)
    }

    fn inspect(&self, run: &Run<'_>, _: &str) -> Result<()> {
        steps::inspect_cookies(run)
    }

    fn prepare(&self, run: &Run<'_>, _: &str) -> Result<()> {
        steps::prepare_data(run)
    }

    fn start(&self, run: &Run<'_>, lead: &str) -> Result<()> {
        steps::wait_for_all(run)?;
        steps::definitions(run, lead)?;
        unit().in_turn(run, "restart", |host| {
            unit().restart_on(run, lead, host)?;
            steps::wait_for_all(run)
        })?;
        steps::replicate_queues(run, lead)?;
        steps::wait_for_address(run)
    }
}

/// The brokers' URL for oslo.messaging.
pub fn url(site: &Site, secrets: &Secrets) -> String {
    let Settings { user, vhost, .. } = &site.rabbitmq;
    let [user, password, vhost] = [user, secrets.get(PASSWORD_SECRET), vhost].map(quote::url);
    format!(
        "rabbit://{user}:{password}@{}:{PORT}/{vhost}",
        site.virtual_address()
    )
}

/// The settings of oslo.messaging. All clients must declare queues and exchanges alike.
pub fn client_settings(site: &Site, secrets: &Secrets) -> String {
    template!(Oslo, "client.conf", {"url": url(site, secrets), "is_mirrored": site.rabbitmq.is_mirrored()})
}

fn unit() -> Unit {
    Unit::new(UNIT, cmd!["pidof", "beam.smp"])
}
