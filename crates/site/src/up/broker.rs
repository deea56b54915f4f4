//! RabbitMQ: data directories, membership, and its vhost, user and permissions.

use data_encoding::BASE64;
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};

use super::step::{Change, Run, Step, items, mark, quietly, require, set_aside};
use crate::secrets::{BROKER_PASSWORD, random};
use crate::site::Queues;
use crate::{Result, quote};

const DATA_DIRECTORY: &str = "/var/lib/rabbitmq/mnesia";
/// The mark of a host whose broker data belongs to this site.
const PREPARED: &str = "broker";
/// The mark of a broker that holds a replica of the queues that existed when it joined.
const REPLICATED: &str = "broker.replicas";

fn step<'a>(host: &'a str, name: &str) -> Step<'a> {
    Step::new(host, name)
        .log(format!("tail -n 15 /var/log/rabbitmq/rabbit@{host}.log; journalctl --no-pager -q -o cat -n 5 -u rabbitmq-server"))
        .hint("check that TCP ports 4369, 5672 and 25672 are open between the hosts")
}

/// Shell text that runs one of RabbitMQ's tools.
fn tool(run: &Run<'_>, command: &str) -> String {
    match &run.site.rabbitmq.installed_in {
        None => command.to_owned(),
        Some(prefix) => format!(
            "setpriv --reuid rabbitmq --regid rabbitmq --init-groups env HOME=/var/lib/rabbitmq PATH={prefix}/bin:{prefix}/sbin:$PATH \
             RABBITMQ_CONF_ENV_FILE=/etc/rabbitmq/rabbitmq-env.conf {command}"
        ),
    }
}

/// The hosts in one list of `cluster_status`.
fn members(run: &Run<'_>, host: &str, list: &str) -> Result<Vec<String>> {
    // The tool takes seconds, so it runs only when a broker listens.
    let listens =
        "ss -Hltn 'sport = :5672' | grep -q . || { echo 'the broker is not running'; exit 1; }";
    let command = tool(run, "rabbitmqctl -q --formatter json cluster_status");
    let status = run.json(host, &format!("{listens}\n{command}"))?;
    let names = items(&status[list])
        .iter()
        .filter_map(|node| node.as_str()?.split_once('@'));
    Ok(names.map(|(_, host)| host.to_owned()).collect())
}

/// A broker joins the others only with an empty data directory, and only if they do not remember an earlier broker of its name.
pub fn prepare_data(run: &Run<'_>) -> Result<()> {
    let brokers = run.site.brokers();
    let prepared = run.each(&brokers, |host| run.is_marked(host, PREPARED))?;
    let survivor = prepared
        .iter()
        .position(|is_prepared| *is_prepared)
        .map(|index| brokers[index]);
    let prepare = |host: &str| {
        let has_data = format!("[ -n \"$(ls -A {DATA_DIRECTORY})\" ]");
        let check = || {
            if run.is_marked(host, PREPARED)? {
                return Ok(None);
            }
            let question = run.holds(host, &has_data)?.then(|| {
                format!("{DATA_DIRECTORY} contains another broker's data; it will be moved to {DATA_DIRECTORY}.before-quorate.*")
            });
            Ok(Some(Change::to("prepare an empty broker").asking(question)))
        };
        run.ensure(&step(host, "broker files"), check, || {
            if let Some(survivor) = survivor
                && run.holds(survivor, "pidof beam.smp")?
            {
                forget(run, survivor, |name| name == host)?;
            }
            let directories =
                "install -d -o rabbitmq -g rabbitmq -m 750 /var/lib/rabbitmq /var/log/rabbitmq";
            run.execute(
                host,
                &[&set_aside(DATA_DIRECTORY), directories, &mark(PREPARED)].join("\n"),
            )
        })
    };
    run.each(&brokers, prepare).map(drop)
}

fn forget(run: &Run<'_>, survivor: &str, is_gone: impl Fn(&str) -> bool) -> Result<()> {
    for name in members(run, survivor, "disk_nodes")?
        .iter()
        .filter(|name| is_gone(name))
    {
        let node = quote::shell(&format!("rabbit@{name}"));
        let shrink = tool(run, &format!("rabbitmq-queues -q shrink {node}"));
        let forget = tool(run, &format!("rabbitmqctl -q forget_cluster_node {node}"));
        run.execute(survivor, &quietly(&format!("{shrink}; {forget}")))?;
    }
    Ok(())
}

/// Waits until all brokers run in one cluster.
pub fn wait_for_all(run: &Run<'_>) -> Result<()> {
    let brokers = run.site.brokers();
    run.each(&brokers, |host| {
        let listens = || {
            require(
                run.holds(host, "ss -Hltn 'sport = :5672' | grep -q .")?,
                "the broker does not listen",
            )
        };
        run.wait(&step(host, "broker ready").patience_s(600), listens)
    })?;
    run.wait(
        &step(brokers[0], "brokers clustered").patience_s(600),
        || {
            let running = members(run, brokers[0], "running_nodes")?;
            let is_whole = brokers
                .iter()
                .all(|host| running.iter().any(|name| name == host));
            require(
                is_whole,
                format!(
                    "only these brokers are in the cluster: {}",
                    running.join(", ")
                ),
            )
        },
    )
}

/// Four bytes of salt, then the SHA-256 of salt and password. Only this is sent to the broker.
fn hash(salt: &[u8], password: &str) -> String {
    let sum = digest(&SHA256, &[salt, password.as_bytes()].concat());
    BASE64.encode(&[salt, sum.as_ref()].concat())
}

/// The definitions that `present` lacks, as a description and a document to import.
fn missing_definitions(run: &Run<'_>, present: &Value) -> (Vec<&'static str>, Value) {
    let settings = &run.site.rabbitmq;
    let (vhost, user, password) = (
        &settings.vhost,
        &settings.user,
        run.secrets.get(BROKER_PASSWORD),
    );
    let stored = items(&present["users"])
        .iter()
        .find(|entry| entry["name"] == **user);
    let stored = stored.and_then(|entry| {
        BASE64
            .decode(entry["password_hash"].as_str()?.as_bytes())
            .ok()
    });
    let salt = stored
        .and_then(|bytes| bytes.first_chunk().copied())
        .unwrap_or_else(random::<4>);
    let name = settings
        .cluster_name
        .clone()
        .unwrap_or_else(|| format!("rabbit@{}", run.site.name));
    let mut wanted = vec![
        (
            "cluster name",
            "global_parameters",
            json!({"name": "cluster_name", "value": name}),
        ),
        ("vhost", "vhosts", json!({"name": vhost})),
        (
            "user",
            "users",
            json!({"name": user, "password_hash": hash(&salt, password), "hashing_algorithm": "rabbit_password_hashing_sha256"}),
        ),
        (
            "permissions",
            "permissions",
            json!({"user": user, "vhost": vhost, "configure": ".*", "write": ".*", "read": ".*"}),
        ),
    ];
    if settings.queues == Queues::Mirrored {
        let definition = json!({"ha-mode": "exactly", "ha-params": 2, "ha-sync-mode": "automatic"});
        let policy = json!({"vhost": vhost, "name": "ha-queues", "pattern": "^(?!amq.).*", "apply-to": "queues", "priority": 0, "definition": definition});
        wanted.push(("policy", "policies", policy));
    }
    let (mut names, mut document) = (Vec::new(), json!({}));
    for (name, list, mut entry) in wanted {
        let matches = |other: &Value| {
            entry
                .as_object()
                .into_iter()
                .flatten()
                .all(|(key, value)| other[key] == *value)
        };
        if !items(&present[list]).iter().any(matches) {
            if list == "users" {
                entry["tags"] = json!("management");
            }
            names.push(name);
            document[list] = json!([entry]);
        }
    }
    (names, document)
}

pub fn definitions(run: &Run<'_>, lead: &str) -> Result<()> {
    let export = tool(run, "rabbitmqctl -q export_definitions - --format json");
    let missing = || Ok(missing_definitions(run, &run.json(lead, &export)?));
    run.ensure(
        &step(lead, "broker definitions"),
        || {
            let (names, _) = missing()?;
            Ok(Change::unless(names.is_empty(), &format!("set {}", names.join(", "))))
        },
        || {
            let script = format!(
                "file=$(mktemp /run/quorate-XXXXXX.json); trap 'rm -f $file' EXIT; printf %s {} >$file; chown rabbitmq $file\n{}",
                quote::shell(&missing()?.1.to_string()),
                quietly(&tool(run, "rabbitmqctl -q import_definitions $file"))
            );
            run.execute(lead, &script)
        },
    )
}

/// A quorum queue does not extend itself to a new broker, and keeps counting a departed one.
pub fn replicate_queues(run: &Run<'_>, lead: &str) -> Result<()> {
    let brokers = run.site.brokers();
    let name = format!(
        "{REPLICATED}.{}",
        &quote::url(&hash(b"", &brokers.join(" ")))[..16]
    );
    let outdated = || -> Result<Vec<&str>> {
        let marks = run.each(&brokers, |host| run.is_marked(host, &name))?;
        Ok(brokers
            .iter()
            .zip(marks)
            .filter(|(_, has)| !has)
            .map(|(host, _)| *host)
            .collect())
    };
    run.ensure(
        &step(lead, "queue replicas"),
        || {
            Ok(Change::unless(
                outdated()?.is_empty(),
                "place them on all brokers",
            ))
        },
        || {
            forget(run, lead, |name| !brokers.contains(&name))?;
            let has_queues = !run
                .sh(
                    lead,
                    &format!("find {DATA_DIRECTORY} -path '*/quorum/*' -name config"),
                )?
                .is_empty();
            for host in outdated()? {
                if has_queues {
                    run.execute(
                        lead,
                        &quietly(&tool(
                            run,
                            &format!("rabbitmq-queues -q grow rabbit@{host} all"),
                        )),
                    )?;
                }
                run.execute(
                    host,
                    &format!(
                        "rm -f {}/{REPLICATED}.*\n{}",
                        super::step::STATE,
                        mark(&name)
                    ),
                )?;
            }
            Ok(())
        },
    )
}

#[cfg(test)]
mod tests {
    /// The values are the example in RabbitMQ's guide to passwords.
    #[test]
    fn a_password_is_hashed_as_rabbitmq_does() {
        let hash = super::hash(&[0x90, 0x8d, 0xc6, 0x0a], "test12");
        assert_eq!(hash, "kI3GCqW5JLMJa4iX1lo7X4D6XbYqlLgxIs30+P6tENUV2POR");
    }
}
