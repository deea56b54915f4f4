//! RabbitMQ: data directories, membership, and its vhost, user and permissions.

use std::sync::{Arc, Mutex};

use data_encoding::BASE64;
use quorate_probe::ACCOUNT;
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};

use super::{BETWEEN_BROKERS, COOKIE_FILE, COOKIE_SECRET, SCRIPTS, unit};
use crate::Result;
use crate::common::rabbitmq::{
    PASSWORD_SECRET, PREPARED, UNIT, import, listeners, prefix, replicates_replies, short_name,
};
use crate::common::{haproxy, watch};
use crate::host::{Script, cmd, locked, sh};
use crate::secrets::random;
use crate::services::Endpoint;
use crate::steps::{Change, Run, Step, Steps, items, refuse_unless};

pub fn step<'a>(host: &'a str, name: &str) -> Step<'a> {
    let log = format!("/var/log/rabbitmq/rabbit@{}.log", short_name(host));
    let ports = Endpoint::open_between_hosts(&BETWEEN_BROKERS);
    Step::new(host, name)
        .log(cmd!["tail", "-n", "15", log])
        .journal(&[UNIT])
        .hint(format!("check that {ports}"))
}

/// Runs one of RabbitMQ's tools.
pub fn tool(run: &Run<'_>, command: &[&str]) -> Script {
    sh!(broker_tool, prefix(run), command)
}

/// The agent for mirrored queues has the cookie as a parameter.
pub fn inspect_cookies(run: &Run<'_>) -> Result<()> {
    if !run.site.rabbitmq.is_mirrored() {
        return Ok(());
    }
    let compare = |host: &str| {
        let cookie = run.sh(host, &sh!(cookie_in_use, PREPARED, COOKIE_FILE))?;
        refuse_unless(
            ["", run.secrets.get(COOKIE_SECRET)].contains(&cookie.trim_end()),
            "RabbitMQ's cookie differs from the secret, and cannot be rotated with mirrored queues",
            &format!("copy {COOKIE_FILE} into the secrets file as `{COOKIE_SECRET}`"),
        )
    };
    let inspect =
        |host: &str| compare(host).map_err(|error| run.explain(&Step::new(host, "inspect"), error));
    run.each(&run.brokers(), inspect).map(drop)
}

/// A broker speaks either TLS or clear text to the others, so all must change at once. `security` has asked the operator.
pub fn move_links_to_tls<'a>(run: &'a Run<'a>) -> Steps<'a> {
    let lead = run.lead();
    let check = || {
        let plain = run.first_where(&run.brokers(), &sh!(runs_without_tls))?;
        Ok(Change::unless(
            plain.is_none(),
            "restart all brokers together",
        ))
    };
    step(lead, "broker links")
        .patience_s(600)
        .ensure(check, || {
            run.execute(
                lead,
                &cmd!["quorate", "--yes", "restart", format!("cl-{UNIT}")],
            )?;
            run.execute_on(&run.brokers(), &cmd!["unmark", unit().mark()])
        })
}

/// Waits until every controller reaches the brokers through HAProxy, before the services are told to.
pub fn wait_for_address(run: &Run<'_>) -> Result<()> {
    let (port, section) = listeners(run.site)[0];
    let target = format!("TCP:{},connect-timeout=3", run.site.destination(port));
    run.each(&run.serving(run.controllers()), |host| {
        let step = Step::new(host, "brokers behind the address").journal(&[haproxy::UNIT]);
        let hint = format!("open TCP port {port} at the virtual address");
        run.wait(&step.hint(hint), || {
            haproxy::is_served(run, section, "BACKEND")?;
            run.execute(host, &cmd!["socat", "-u", "/dev/null", target])
        })
    })
    .map(drop)
}

/// Four bytes of salt, then the SHA-256 of salt and password. Only this is sent to the broker.
fn hash(salt: &[u8], password: &str) -> String {
    let sum = digest(&SHA256, &[salt, password.as_bytes()].concat());
    BASE64.encode(&[salt, sum.as_ref()].concat())
}

/// The definitions that `present` lacks, as a description and a document to import.
fn missing_definitions(run: &Run<'_>, present: &Value) -> (Vec<&'static str>, Value) {
    let settings = &run.site.rabbitmq;
    let (vhost, user) = (&settings.vhost, &settings.user);
    let account = |name: &str, secret| {
        let stored = items(&present["users"])
            .iter()
            .find(|entry| entry["name"] == name);
        let stored = stored.and_then(|entry| {
            BASE64
                .decode(entry["password_hash"].as_str()?.as_bytes())
                .ok()
        });
        let salt = stored
            .and_then(|bytes| bytes.first_chunk().copied())
            .unwrap_or_else(random::<4>);
        json!({"name": name, "password_hash": hash(&salt, run.secrets.get(secret)), "hashing_algorithm": "rabbit_password_hashing_sha256"})
    };
    let permissions = |name: &str, pattern: &str| json!({"user": name, "vhost": vhost, "configure": pattern, "write": pattern, "read": pattern});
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
        ("user", "users", account(user, PASSWORD_SECRET)),
        ("permissions", "permissions", permissions(user, ".*")),
        (
            "the probes' user",
            "users",
            account(ACCOUNT, watch::PASSWORD_SECRET),
        ),
        (
            "its permissions",
            "permissions",
            permissions(ACCOUNT, &format!("^{ACCOUNT}")),
        ),
    ];
    if settings.is_mirrored() {
        let definition = json!({"ha-mode": "exactly", "ha-params": 2, "ha-sync-mode": "automatic"});
        let policy = json!({"vhost": vhost, "name": "ha-queues", "pattern": "^(?!amq.).*", "apply-to": "queues", "priority": 0, "definition": definition});
        wanted.push(("policy", "policies", policy));
    } else if settings.installed_in.is_none() && !replicates_replies(run.site) {
        // Debian 12's oslo.messaging cannot make reply queues quorum queues. A reply to one on a dead broker is confirmed, and lost.
        let definition = json!({"ha-mode": "exactly", "ha-params": 2, "ha-sync-mode": "automatic", "ha-promote-on-shutdown": "always"});
        let policy = json!({"vhost": vhost, "name": "ha-replies", "pattern": "^reply_", "apply-to": "queues", "priority": 0, "definition": definition});
        wanted.push(("policy for replies", "policies", policy));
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
                entry["tags"] = json!(if entry["name"] == ACCOUNT {
                    ""
                } else {
                    "management"
                });
            }
            names.push(name);
            document[list] = [items(&document[list]), &[entry]].concat().into();
        }
    }
    (names, document)
}

pub fn definitions<'a>(run: &'a Run<'a>) -> Steps<'a> {
    let (lead, export) = (
        run.lead(),
        tool(
            run,
            &[
                "rabbitmqctl",
                "-q",
                "export_definitions",
                "-",
                "--format",
                "json",
            ],
        ),
    );
    let change =
        |names: Vec<&str>| Change::unless(names.is_empty(), &format!("set {}", names.join(", ")));
    let (all, _) = missing_definitions(run, &Value::Null);
    // Each export starts Erlang, so the change uses what the check has found.
    let found = Arc::new(Mutex::new(Value::Null));
    let to_import = found.clone();
    step(lead, "broker definitions")
        .foreseen(change(all).filter(|_| run.is_new_site()))
        .ensure(
            move || {
                let (names, document) = missing_definitions(run, &run.json(lead, &export)?);
                *locked(&found) = document;
                Ok(change(names))
            },
            move || import(run, lead, &locked(&to_import).to_string()),
        )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::example;
    use crate::host::scripted::Scripted;
    use crate::services::tests::{inputs, without};

    #[test]
    fn a_changed_cookie_is_refused_with_mirrored_queues() {
        let inputs =
            inputs(&without("[security]", &example()).replace("\"quorum\"", "\"mirrored\""));
        let inspect = |cookie: &str| {
            let hosts = Scripted::default().on("t1: cookie_in_use", cookie);
            inspect_cookies(&hosts.run(&inputs))
        };
        assert_eq!(inspect(inputs.1.get(COOKIE_SECRET)), Ok(()));
        assert!(inspect("other").unwrap_err().message.starts_with("t1: "));
    }

    /// The values are the example in RabbitMQ's guide to passwords.
    #[test]
    fn a_password_is_hashed_as_rabbitmq_does() {
        let hash = hash(&[0x90, 0x8d, 0xc6, 0x0a], "test12");
        assert_eq!(hash, "kI3GCqW5JLMJa4iX1lo7X4D6XbYqlLgxIs30+P6tENUV2POR");
    }
}
