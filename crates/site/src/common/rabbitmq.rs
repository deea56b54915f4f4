//! How clients reach the brokers, and how definitions are given to them.

use super::security;
use crate::file::Site;
use crate::file::tables::rabbitmq::Settings;
use crate::host::sh;
use crate::secrets::Secrets;
use crate::steps::Run;
use crate::template::template;
use crate::{Result, quote};

const SCRIPTS: &str = include_str!("rabbitmq.sh");

/// The name of the resource and of the unit.
pub const UNIT: &str = "rabbitmq-server";
pub const PASSWORD_SECRET: &str = "rabbitmq.password";
pub const PLAIN_PORT: u16 = 5672;
pub const TLS_PORT: u16 = 5671;
/// The mark of a host whose broker data belongs to this site.
pub const PREPARED: &str = "broker";

/// The host's part of its broker's name. Erlang's short names cannot contain a dot.
pub fn short_name(host: &str) -> &str {
    host.split('.').next().unwrap_or(host)
}

/// Whether reply and fanout queues are quorum queues.
pub fn replicates_replies(site: &Site) -> bool {
    site.distribution().can_replicate_replies && !site.rabbitmq.is_mirrored()
}

/// The ports for clients, each with the name of HAProxy's section. The site's own services use the first.
pub fn listeners(site: &Site) -> Vec<(u16, &'static str)> {
    let tls = site
        .tls()
        .is_offered()
        .then_some((TLS_PORT, "rabbitmq-tls"));
    let plain = (!site.tls().is_required()).then_some((PLAIN_PORT, "rabbitmq"));
    Vec::from_iter(tls.into_iter().chain(plain))
}

/// The port at which the site's own services connect.
pub fn port(site: &Site) -> u16 {
    listeners(site)[0].0
}

/// The brokers' URL for oslo.messaging.
pub fn url(site: &Site, secrets: &Secrets) -> String {
    let Settings { user, vhost, .. } = &site.rabbitmq;
    let [user, password, vhost] = [user, secrets.get(PASSWORD_SECRET), vhost].map(quote::url);
    format!(
        "rabbit://{user}:{password}@{}/{vhost}",
        site.destination(port(site))
    )
}

/// The settings of oslo.messaging. All clients must declare queues and exchanges alike.
pub fn client_settings(site: &Site, secrets: &Secrets) -> String {
    let trusted = site.tls().is_offered().then_some(security::TRUSTED_FILE);
    template!(Oslo, "client.conf", {"url": url(site, secrets), "trusted": trusted, "replicates_replies": replicates_replies(site), "is_mirrored": site.rabbitmq.is_mirrored()})
}

/// The prefix of RabbitMQ's installation, or nothing for the distribution's.
pub fn prefix<'a>(run: &Run<'a>) -> &'a str {
    run.site.rabbitmq.installed_in.as_deref().unwrap_or("")
}

/// Adds the definitions in a JSON document.
pub fn import(run: &Run<'_>, host: &str, document: &str) -> Result<()> {
    run.execute(host, &sh!(import_definitions, prefix(run), document))
}
