//! Galera's provider options: those that the cluster depends on, and the site's own.

use quorate_galera::QUEUE_MAX;

use super::{ARBITRATOR_CERTIFICATE, REPLICATION};
use crate::Result;
use crate::common::galera::PROVIDER_OPTIONS as OPTION;
use crate::common::{mariadb, security};
use crate::file::tables::security::Tls;
use crate::file::tables::sizes::{GCACHE, SEND_WINDOW};
use crate::file::{Role, Site, Source, in_url};

/// Options that would defeat the election of the server with the newest data.
const FORBIDDEN: [&str; 6] = [
    "pc.bootstrap",
    "pc.ignore_quorum",
    "pc.ignore_sb",
    "pc.weight",
    "socket.dynamic",
    "socket.ssl",
];

/// Groups of options that concern the group's members, so the arbitrator gets them too.
const SHARED: [&str; 3] = ["evs.", "gmcast.", "socket."];

/// The site's `NAME=VALUE` pairs.
fn own(site: &Site) -> Vec<String> {
    let text = mariadb::options(site, &[])
        .remove(OPTION)
        .unwrap_or_default();
    let pairs = text.split(';').map(str::trim).filter(|it| !it.is_empty());
    Vec::from_iter(pairs.map(|pair| Vec::from_iter(pair.splitn(2, '=').map(str::trim)).join("=")))
}

/// The timers must be equal on all members, and follow the cluster's detection time.
fn fixed(site: &Site, host: &str) -> Vec<String> {
    let suspect_s = site.detection_ms.div_ceil(1000).max(2);
    let is_server = site.hosts[host].role == Role::Controller;
    let address = in_url(site.address_of(host));
    let mut all = vec![format!(
        "gmcast.listen_addr=tcp://{address}:{}",
        REPLICATION.port
    )];
    all.extend((is_server && site.is_ipv6()).then(|| format!("ist.recv_addr={address}:4568")));
    // Galera refuses a keepalive period above a third of the suspect timeout. The agent gives the arbitrator a shorter one.
    all.extend(is_server.then(|| "evs.keepalive_period=PT0.5S".to_owned()));
    all.push(format!("evs.suspect_timeout=PT{suspect_s}S"));
    all.push(format!("evs.inactive_timeout=PT{}S", 2 * suspect_s));
    if site.tls().is_offered() {
        let name = if is_server {
            mariadb::CERTIFICATE
        } else {
            ARBITRATOR_CERTIFICATE
        };
        let file = security::certificate_file(name);
        all.push("socket.ssl=yes".to_owned());
        all.extend(["cert", "key"].map(|part| format!("socket.ssl_{part}={file}")));
        all.push(format!("socket.ssl_ca={}", security::TRUSTED_FILE));
    }
    all.extend((site.tls() == Tls::Optional).then(|| "socket.dynamic=true".to_owned()));
    all
}

pub fn stated_gcache(site: &Site) -> Option<String> {
    own(site)
        .iter()
        .find_map(|it| Some(it.strip_prefix(GCACHE)?.strip_prefix('=')?.to_owned()))
}

/// Whether the agent sets the limit of flow control. A site that has its own options for that keeps them.
pub fn limits_lag(site: &Site) -> bool {
    site.is_like_one_server() && !own(site).iter().any(|pair| pair.starts_with("gcs.fc_"))
}

/// All options of a member.
pub fn options(site: &Site, host: &str) -> String {
    let is_server = site.hosts[host].role == Role::Controller;
    let applies = |pair: &String| is_server || SHARED.iter().any(|group| pair.starts_with(group));
    let mut all = fixed(site, host);
    let gcache = site
        .size(GCACHE)
        .filter(|_| stated_gcache(site).is_none())
        .map(|it| format!("{GCACHE}={it}"));
    if is_server && limits_lag(site) {
        // Without the second option, Galera multiplies the limit by a factor for the number of servers.
        all.push(format!("gcs.fc_limit={QUEUE_MAX}"));
        all.push("gcs.fc_single_primary=yes".to_owned());
    }
    // With the default windows, a member waits for an acknowledgment after every few messages.
    let window = site
        .size(SEND_WINDOW)
        .filter(|_| !own(site).iter().any(|pair| pair.contains("send_window=")));
    all.extend(window.iter().flat_map(|window| {
        [
            format!("{SEND_WINDOW}={window}"),
            format!("evs.user_send_window={window}"),
        ]
    }));
    all.extend(own(site).into_iter().chain(gcache).filter(applies));
    all.join(";")
}

pub fn validate(site: &Site, source: &Source<'_>) -> Result<()> {
    let key = site
        .mariadb
        .keys()
        .find(|key| mariadb::normalized(key) == OPTION);
    let at = ["mariadb", key.map_or(OPTION, String::as_str)];
    let fixed = fixed(site, site.controllers()[0]);
    let fixed = fixed
        .iter()
        .filter_map(|pair| Some(pair.split_once('=')?.0));
    let taken = Vec::from_iter(fixed.chain(FORBIDDEN));
    for pair in own(site) {
        let (name, value) = pair.split_once('=').unwrap_or_default();
        let is_allowed = |c: char| c.is_ascii_lowercase() || "._".contains(c);
        source.require(
            !name.is_empty()
                && name.chars().all(is_allowed)
                && !value.is_empty()
                && !value.contains('='),
            &at,
            &format!("invalid provider option `{pair}`"),
            "separate the options with `;`, as in \"gcache.size=1G;gcs.fc_limit=64\"",
        )?;
        source.require(
            !taken.contains(&name),
            &at,
            &format!("`{name}` cannot be changed: the cluster depends on its value"),
            "remove it; the timers follow `detection_ms`, and TLS follows [security]",
        )?;
    }
    Ok(())
}
