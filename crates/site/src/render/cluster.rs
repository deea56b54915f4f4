//! The cluster configuration.

use std::fmt::Write as _;

use super::names::{ADDRESS, BROKER, CACHE, GALERA, HEALTH_CHECK, PROXY, ROUTE, WRITER};
use super::proxy::{ADMIN_SOCKET, STATE_FILE};
use super::{BMC_PASSWORDS, DATA_DIRECTORY, ERROR_LOG, database, units_of};
use crate::quote;
use crate::secrets::{BROKER_COOKIE, Secrets};
use crate::site::{Queues, Site, setting_text};

/// A part of the configuration. Each is applied when what it needs is ready.
pub struct Part {
    /// `cluster`, or the name of an OpenStack service.
    pub name: &'static str,
    /// Its statements.
    pub text: String,
}

/// The whole configuration, in the order in which it is applied. `own` is the text of the site's `configuration` file.
pub fn parts(site: &Site, secrets: &Secrets, own: Option<&str>) -> Vec<Part> {
    let mut text = fencing(site);
    let options = format!(
        "property site-options: stonith-enabled=true detection-time={}ms\n",
        site.detection_ms
    );
    if let Some(storage) = &site.storage {
        text += &(options + &super::shared_disk::configuration(site, storage));
    } else if !site.controllers().is_empty() {
        text += &(options + &galera(site) + &entry(site) + &brokers(site, secrets));
    }
    text += own.unwrap_or_default();
    let name = "cluster";
    let mut parts = vec![Part { name, text }];
    for recipe in site.running_services() {
        let clone = |unit: &String| unit_clone(unit, site.controllers().len());
        parts.push(Part {
            name: recipe.name,
            text: units_of(site, recipe).iter().map(clone).collect(),
        });
    }
    parts
}

/// The hosts that get a fence device.
pub fn fenced_hosts(site: &Site) -> Vec<&str> {
    let has_device = |name: &&str| site.fencing.is_some() && site.hosts[*name].bmc.is_some();
    site.all_hosts().into_iter().filter(has_device).collect()
}

fn fencing(site: &Site) -> String {
    let mut text = String::new();
    let Some(fencing) = &site.fencing else {
        return text;
    };
    let parameter = |(name, value): (&String, &toml::Value)| {
        format!(
            " {name}={}",
            quote::double(&setting_text(value).unwrap_or_default())
        )
    };
    let mut parameters = fencing.parameters.clone();
    // By default a dead BMC is tried for two minutes before the next level.
    if (site.storage.as_ref()).is_some_and(|it| it.reservations || it.sbd.is_some()) {
        for (name, value) in [
            ("pcmk_off_retries", "1"),
            ("pcmk_off_timeout", "20s"),
            ("pcmk_status_timeout", "10s"),
        ] {
            parameters.entry(name.to_owned()).or_insert(value.into());
        }
    }
    let parameters: String = parameters.iter().map(parameter).collect();
    for host in fenced_hosts(site) {
        let _ = write!(
            text,
            r#"primitive fence-{host} stonith:{agent} \
    params pcmk_host_list={host} ip={bmc} username={user} password_script="/bin/cat {BMC_PASSWORDS}/{host}"{parameters} \
    op start timeout=60s op stop timeout=60s op monitor interval=60s timeout=60s \
    meta failure-timeout=5min
location fence-{host}-elsewhere fence-{host} -inf: {host}
"#,
            agent = fencing.agent,
            bmc = quote::double(site.hosts[host].bmc.as_deref().unwrap_or_default()),
            user = quote::double(&fencing.user),
        );
    }
    text
}

fn unit(name: &str) -> String {
    format!(
        "primitive {name} systemd:{name} \\
    op start timeout=100s op stop timeout=120s op monitor interval=10s timeout=100s \\
    meta failure-timeout=30s\n"
    )
}

fn unit_clone(name: &str, copies: usize) -> String {
    format!(
        "{}clone cl-{name} {name} meta clone-max={copies} interleave=true\n",
        unit(name)
    )
}

fn galera(site: &Site) -> String {
    let (table, count) = (site.distribution(), site.controllers().len());
    let [mut arbitrator, mut own_options, mut location] = [const { String::new() }; 3];
    if let Some(host) = site.tiebreakers().first() {
        arbitrator = format!(" arbitrator={host}");
        // With the rule, a change of these restarts only the arbitrator.
        own_options = format!(
            "    params 1: rule #uname eq {host} arbitrator_binary={} arbitrator_group={} arbitrator_options={} \\\n",
            table.garbd,
            site.name,
            database::provider_options(site, host),
        );
        location = format!("location galera-on-tiebreaker cl-{GALERA} 100: {host}\n");
    }
    let timeouts = [
        ("commit_timeout", site.galera.commit_timeout_s),
        ("flow_control_timeout", site.galera.flow_control_timeout_s),
    ];
    let parameter = |(name, seconds): (_, Option<_>)| Some(format!(" {name}={}s", seconds?));
    let timeouts = String::from_iter(timeouts.into_iter().filter_map(parameter));
    format!(
        r#"primitive {GALERA} ocf:quorate:galera \
{own_options}    params servers="{servers}"{arbitrator} config="{config}" datadir="{DATA_DIRECTORY}" \
    log="{ERROR_LOG}" socket="{socket}"{timeouts} \
    op start timeout=120s op stop timeout=600s op monitor interval=10s timeout=60s \
    meta failure-timeout=60s
clone cl-{GALERA} {GALERA} meta clone-max={members}
{location}primitive {WRITER} ocf:quorate:galera-writer params galera={GALERA} \
    op start timeout=60s op stop timeout=60s op monitor interval=10s timeout=60s \
    meta resource-stickiness=1000 failure-timeout=10s
location {WRITER}-on-synced {WRITER} rule -inf: not_defined {GALERA}-synced or {GALERA}-synced ne 1
order {WRITER}-stops-first Optional: {WRITER}:stop cl-{GALERA}:stop symmetrical=false
{check}"#,
        servers = site.controllers().join(" "),
        members = count + site.tiebreakers().len(),
        config = table.option_file,
        socket = table.database_socket,
        check = unit_clone(HEALTH_CHECK, count),
    )
}

fn entry(site: &Site) -> String {
    let count = site.controllers().len();
    format!(
        "{cache}{proxy}primitive {ROUTE} ocf:quorate:galera-route \\
    params galera={GALERA} socket={ADMIN_SOCKET} state_file={STATE_FILE} \\
    op start timeout=20s op stop timeout=20s op monitor interval=5s timeout=20s \\
    meta failure-timeout=10s
clone cl-{ROUTE} {ROUTE} meta clone-max={count} interleave=true
colocation {ROUTE}-with-{PROXY} inf: cl-{ROUTE} cl-{PROXY}
order {ROUTE}-after-{PROXY} Mandatory: cl-{PROXY} cl-{ROUTE}
order {ROUTE}-after-writer Mandatory: {WRITER} cl-{ROUTE}
primitive {ADDRESS} ocf:heartbeat:IPaddr2 params ip={address} \\
    op start timeout=20s op stop timeout=20s op monitor interval=5s timeout=20s \\
    meta resource-stickiness=100 failure-timeout=30s
colocation {ADDRESS}-with-{PROXY} inf: {ADDRESS} cl-{PROXY}
",
        cache = unit_clone(CACHE, count),
        proxy = unit_clone(PROXY, count),
        address = site.virtual_address(),
    )
}

fn brokers(site: &Site, secrets: &Secrets) -> String {
    let count = site.brokers().len();
    // For `quorate check nova.conf`.
    let vhost = quote::double(&format!("vhost={}", site.rabbitmq.vhost));
    let mut text = match site.rabbitmq.queues {
        // After a full outage a broker waits for the others, so all start at once and with a long timeout.
        // A broker that does not resume after a partition keeps its unit active, so the monitor also checks its port.
        Queues::Quorum => format!(
            "primitive {BROKER} systemd:{BROKER} description={vhost} \\
    op start timeout=600s op stop timeout=120s op monitor interval=10s timeout=120s tcp_port=5672 \\
    meta failure-timeout=30s
clone cl-{BROKER} {BROKER} meta clone-max={count} interleave=true
"
        ),
        Queues::Mirrored => format!(
            r#"primitive {BROKER} ocf:rabbitmq:rabbitmq-server-ha \
    params default_vhost={vhost} erlang_cookie={cookie} pid_file="/var/run/rabbitmq/pid" \
    ctl="/usr/local/sbin/ocf-rabbitmqctl" policy_file="/etc/rabbitmq/ocf-promote" \
    rmq_feature_health_check=true rmq_feature_local_list_queues=true \
    op start timeout=360s op stop timeout=120s op promote timeout=360s op demote timeout=120s op notify timeout=180s \
    op monitor interval=30s start-delay=60s timeout=180s op monitor interval=27s role=Promoted timeout=180s \
    meta failure-timeout=30s resource-stickiness=1000
clone cl-{BROKER} {BROKER} meta promotable=true clone-max={count} notify=true
"#,
            vhost = site.rabbitmq.vhost,
            cookie = secrets.get(BROKER_COOKIE),
        ),
    };
    for host in site.tiebreakers() {
        let _ = writeln!(
            text,
            "location broker-on-tiebreaker cl-{BROKER} 100: {host}"
        );
    }
    text
}
