//! The OpenStack services that `up` runs: tables, Keystone's keys, users and catalog.

use serde_json::{Value, json};

use super::step::{Change, Run, Step, items, mark, quietly, require, set_aside};
use super::{configuration, restart};
use crate::catalog::{KEYSTONE, Recipe};
use crate::render::{Part, REGION, identity_user, names, units_of};
use crate::{Problem, Result, quote};

/// The mark of a controller that has the site's token and credential keys.
const KEYS: &str = "keystone.keys";
const KEY_DIRECTORIES: [&str; 2] = ["/etc/keystone/fernet-keys", "/etc/keystone/credential-keys"];
const INTERFACES: [&str; 3] = ["public", "internal", "admin"];

/// Shell text that runs commands as a service's user.
fn as_user(user: &str, commands: &str) -> String {
    let command = format!(
        "setpriv --reuid {user} --regid {user} --init-groups sh -c {}",
        quote::shell(commands)
    );
    format!(
        "install -d -o {user} -g {user} -m 750 /var/log/{user}\n{}",
        quietly(&command)
    )
}

/// Shell text that fails unless a process of the unit is connected to a broker. A daemon that exits and restarts in a loop is "active" too.
fn reaches_a_broker(unit: &str) -> String {
    format!(
        r#"for pid in $(ss -Htnp state established 'dport = :5672' | grep -o 'pid=[0-9]*' | cut -c5-); do cat /proc/$pid/cgroup || true; done |
    grep -q '/{unit}.service$' || {{ echo '{unit} is not connected to a broker'; exit 1; }}
"#
    )
}

pub fn set_up(run: &Run<'_>, lead: &str, recipe: &Recipe, part: &Part) -> Result<()> {
    let (name, controllers) = (recipe.name, run.site.controllers());
    let schema = format!("{name}.tables");
    run.ensure(
        &Step::new(lead, format!("{name} tables")),
        || {
            Ok(Change::unless(
                run.marked(&controllers, &schema)?.is_some(),
                "create them",
            ))
        },
        || {
            run.execute(
                lead,
                &format!("{}\n{}", as_user(name, recipe.create_schema), mark(&schema)),
            )
        },
    )?;
    if name != KEYSTONE {
        // Its daemons exit if Keystone rejects their user.
        user(run, lead, recipe)?;
        catalog(run, lead, recipe)?;
    }
    configuration::apply(run, lead, part)?;
    let units = units_of(run.site, recipe);
    let wait_ready = |host: &str| {
        let step = Step::new(host, format!("{name} ready"))
            .journal(&units.join(" -u "))
            .patience_s(300);
        let url = format!("http://{}:{}/", run.site.address_of(host), recipe.port);
        let daemons: String = units[1..]
            .iter()
            .map(|unit| reaches_a_broker(unit))
            .collect();
        let script = format!("{daemons}curl -fsS --noproxy '*' -m 30 -o /dev/null {url}");
        run.wait(&step, || run.execute(host, &script))
    };
    for unit in &units {
        restart::in_turn(run, lead, unit, &wait_ready)?;
    }
    run.each(&controllers, wait_ready)?;
    let step = Step::new(lead, format!("{name} behind the address")).journal(names::PROXY);
    run.wait(&step, || {
        controllers
            .iter()
            .try_for_each(|host| restart::is_served(run, recipe.api_unit, host))
    })?;
    if name == KEYSTONE {
        user(run, lead, recipe)?;
    }
    Ok(())
}

/// A token from one controller is valid on the others only if all have the same keys.
pub fn share_keys(run: &Run<'_>, lead: &str) -> Result<()> {
    if run.site.running_services().is_empty() {
        return Ok(());
    }
    let controllers = run.site.controllers();
    let source = run.marked(&controllers, KEYS)?.unwrap_or(lead);
    let set_up = "for keys in fernet credential; do keystone-manage --log-file /dev/null ${keys}_setup --keystone-user keystone --keystone-group keystone || exit; done";
    let create = format!("{}\n{}", as_user(KEYSTONE, set_up), mark(KEYS));
    let is_marked = format!("[ -e {}/{KEYS} ]", super::step::STATE);
    run.ensure_that(
        &Step::new(source, "keystone keys"),
        &is_marked,
        "create them",
        &create,
    )?;
    let copy = |host: &str| {
        let check = || {
            Ok(Change::unless(
                run.is_marked(host, KEYS)?,
                &format!("copy them from {source}"),
            ))
        };
        run.ensure(&Step::new(host, "keystone keys"), check, || {
            let directories = KEY_DIRECTORIES.map(|path| &path[1..]).join(" ");
            let archive = run.sh(source, &format!("tar -cz {directories} | base64 -w0"))?;
            let unpack = format!(
                "printf %s {} | base64 -d | tar -xpz",
                quote::shell(&archive)
            );
            run.execute(
                host,
                &[
                    KEY_DIRECTORIES.map(set_aside).join("\n"),
                    unpack,
                    mark(KEYS),
                ]
                .join("\n"),
            )
        })
    };
    let others = Vec::from_iter(controllers.into_iter().filter(|host| *host != source));
    run.each(&others, copy).map(drop)
}

/// Keystone's answer to one request.
struct Answer {
    status: u16,
    token: String,
    body: Value,
}

fn url(run: &Run<'_>, port: u16, path: &str) -> String {
    format!("http://{}:{port}{path}", run.site.virtual_address())
}

/// A GET, or a POST if there is a body. curl reads the request from standard input, because it contains secrets.
fn request(
    run: &Run<'_>,
    lead: &str,
    path: &str,
    token: &str,
    body: Option<Value>,
) -> Result<Answer> {
    let mut options = format!(
        "url = {}\nheader = \"Content-Type: application/json\"\nheader = \"X-Auth-Token: {token}\"\n",
        quote::double(&url(run, 5000, &format!("/v3/{path}")))
    );
    if let Some(body) = body {
        options += &format!("data-raw = {}\n", quote::double(&body.to_string()));
    }
    let script = format!(
        "printf %s {} | curl -sS --noproxy '*' -m 60 -i -K -",
        quote::shell(&options)
    );
    let output = run.sh(lead, &script)?;
    let (head, body) = output.split_once("\r\n\r\n").unwrap_or((&output, ""));
    let mut headers = head.lines().filter_map(|line| line.split_once(": "));
    let token = headers.find(|(name, _)| name.eq_ignore_ascii_case("x-subject-token"));
    let status = head
        .split(' ')
        .nth(1)
        .and_then(|code| code.parse().ok())
        .unwrap_or(0);
    if !matches!(status, 200..=299 | 401) {
        return Err(Problem::failed(
            format!("Keystone answered with status {status}: {body}"),
            "",
        ));
    }
    Ok(Answer {
        status,
        token: token.map_or("", |(_, value)| value).to_owned(),
        body: serde_json::from_str(body).unwrap_or_default(),
    })
}

fn project_of(user: &str) -> &'static str {
    if user == "admin" { "admin" } else { "service" }
}

fn log_in(run: &Run<'_>, lead: &str, user: &str) -> Result<Answer> {
    let (domain, password) = (json!({"id": "default"}), run.secrets.identity(user));
    let body = json!({"auth": {
        "identity": {"methods": ["password"], "password": {"user": {"name": user, "domain": domain, "password": password}}},
        "scope": {"project": {"name": project_of(user), "domain": domain}},
    }});
    request(run, lead, "auth/tokens", "", Some(body))
}

/// `keystone-manage bootstrap` creates a user with its project and role, or resets its password.
fn user(run: &Run<'_>, lead: &str, recipe: &Recipe) -> Result<()> {
    let user = identity_user(recipe);
    let urls = INTERFACES
        .map(|interface| format!("--bootstrap-{interface}-url {}", url(run, 5000, "/v3")));
    let bootstrap = format!(
        "keystone-manage --log-file /dev/null bootstrap --bootstrap-username {user} --bootstrap-project-name {} --bootstrap-region-id {REGION} {}",
        project_of(user),
        urls.join(" ")
    );
    // Each Keystone caches users, and does not notice a change that was made through another.
    let flush = "echo flush_all | socat - TCP:127.0.0.1:11211";
    run.ensure(
        &Step::new(lead, format!("keystone user {user}")).journal(KEYSTONE),
        || {
            Ok(Change::unless(
                log_in(run, lead, user)?.status != 401,
                "create it or set its password",
            ))
        },
        || {
            let password = quote::shell(run.secrets.identity(user));
            run.execute(
                lead,
                &format!(
                    "export OS_BOOTSTRAP_PASSWORD={password}\n{}",
                    as_user(KEYSTONE, &bootstrap)
                ),
            )?;
            run.each(&run.site.controllers(), |host| run.execute(host, flush))
                .map(drop)
        },
    )
}

fn catalog(run: &Run<'_>, lead: &str, recipe: &Recipe) -> Result<()> {
    let ask = |token: &str, path: &str, body| -> Result<Value> {
        let answer = request(run, lead, path, token, body)?;
        require(
            answer.status != 401,
            "Keystone rejects the administrator's token",
        )?;
        Ok(answer.body)
    };
    // The service's ID, and the interfaces for which it has no endpoint.
    let inventory = |token: &str| -> Result<(Value, Vec<&str>)> {
        let services = ask(
            token,
            &format!("services?type={}", recipe.catalog_type),
            None,
        )?;
        let (id, endpoints) = (
            services["services"][0]["id"].clone(),
            ask(token, "endpoints", None)?,
        );
        let lacks = |interface: &&str| {
            let mut all = items(&endpoints["endpoints"]).iter();
            !all.any(|endpoint| {
                endpoint["service_id"] == id && endpoint["interface"] == **interface
            })
        };
        let missing = INTERFACES.into_iter().filter(lacks).collect();
        Ok((id, missing))
    };
    let token = || Ok(log_in(run, lead, "admin")?.token);
    run.ensure(
        &Step::new(lead, format!("{} endpoints", recipe.name)).journal(KEYSTONE),
        || Ok(Change::unless(inventory(&token()?)?.1.is_empty(), "add them to the catalog")),
        || {
            let token: String = token()?;
            let (mut id, missing) = inventory(&token)?;
            if id.is_null() {
                let service = json!({"service": {"name": recipe.name, "type": recipe.catalog_type}});
                id = ask(&token, "services", Some(service))?["service"]["id"].clone();
            }
            for interface in missing {
                let address = url(run, recipe.port, recipe.path);
                let endpoint = json!({"service_id": id, "interface": interface, "region_id": REGION, "url": address});
                ask(&token, "endpoints", Some(json!({ "endpoint": endpoint })))?;
            }
            Ok(())
        },
    )
}
