//! RabbitMQ.

use std::fmt::Write as _;

use super::File;
use super::names::BROKER;
use crate::secrets::{BROKER_COOKIE, Secrets};
use crate::site::{Queues, Site};

const PROMOTE_SCRIPT: &str = include_str!("../../../../examples/rabbitmq/ocf-promote");
const CONTROL_WRAPPER: &str = include_str!("../../../../examples/rabbitmq/ocf-rabbitmqctl");

pub fn files(site: &Site, secrets: &Secrets, host: &str) -> Vec<File> {
    let mut settings = format!(
        "listeners.tcp.1 = {}:5672\nloopback_users.guest = true\n\
         # A broker that is cut off stops, so it confirms nothing that the majority would discard.\n\
         cluster_partition_handling = pause_minority\nnet_ticktime = 10\n",
        site.address_of(host)
    );
    let environment = format!("NODENAME=rabbit@{host}\n");
    let mut files = vec![
        File::new("/etc/rabbitmq/rabbitmq-env.conf", &environment).restarting(BROKER),
        // A running broker keeps its cookie, so a new one cannot be introduced by restarting brokers in turn.
        File {
            user: "rabbitmq",
            group: "rabbitmq".into(),
            // The package generates a cookie. It matters only once a broker has run with it.
            replaceable_if: "[ -z \"$(ls -A /var/lib/rabbitmq/mnesia 2>/dev/null)\" ]",
            ..File::secret(
                "/var/lib/rabbitmq/.erlang.cookie",
                secrets.get(BROKER_COOKIE),
            )
        },
    ];
    if site.rabbitmq.queues == Queues::Mirrored {
        files.push(File::verbatim(
            "/etc/rabbitmq/ocf-promote",
            PROMOTE_SCRIPT.into(),
        ));
        files.push(File {
            mode: 0o755,
            ..File::verbatim("/usr/local/sbin/ocf-rabbitmqctl", CONTROL_WRAPPER.into())
        });
    } else {
        // A hung broker must be killed before the cluster's stop times out, or its host is fenced. systemd waits this long for the stop
        // command, for SIGTERM and for SIGKILL. Quorum queues lose nothing by it.
        files.push(File::drop_in(BROKER, "[Service]\nTimeoutStopSec=30\n"));
        settings += "cluster_formation.peer_discovery_backend = classic_config\n";
        for (number, broker) in (1..).zip(site.brokers()) {
            let _ = writeln!(
                settings,
                "cluster_formation.classic_config.nodes.{number} = rabbit@{broker}"
            );
        }
    }
    files.push(File::new("/etc/rabbitmq/rabbitmq.conf", &settings).restarting(BROKER));
    files.extend(site.rabbitmq.installed_in.as_deref().map(own_unit));
    files
}

/// The unit for a RabbitMQ that is not the distribution's.
fn own_unit(prefix: &str) -> File {
    let text = format!(
        "[Unit]
Description=RabbitMQ
After=network.target

[Service]
User=rabbitmq
Group=rabbitmq
UMask=0027
LimitNOFILE=65536
WorkingDirectory=/var/lib/rabbitmq
Environment=PATH={prefix}/bin:{prefix}/sbin:/usr/bin:/bin
Environment=RABBITMQ_CONF_ENV_FILE=/etc/rabbitmq/rabbitmq-env.conf RABBITMQ_CONFIG_FILE=/etc/rabbitmq/rabbitmq.conf
Environment=RABBITMQ_ENABLED_PLUGINS_FILE=/etc/rabbitmq/enabled_plugins
Environment=RABBITMQ_MNESIA_BASE=/var/lib/rabbitmq/mnesia RABBITMQ_LOG_BASE=/var/log/rabbitmq
ExecStart=/usr/bin/env rabbitmq-server
"
    );
    File::new(format!("/etc/systemd/system/{BROKER}.service"), &text).restarting(BROKER)
}
