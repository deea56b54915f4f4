//! Keystone's users and catalog.

use std::time::{Duration, Instant};

use quorate_probe::ACCOUNT;
use serde_json::{Value, json};

use super::{ADMIN, NAME, SCRIPTS, SERVICE_PROJECT, api, region, secret_of};
use crate::common::{memcached, security, watch};
use crate::file::Destination;
use crate::host::{Script, cmd, locked, sh};
use crate::services::openstack::Api;
use crate::steps::{Change, Run, Step, Steps, in_turn, items, require};
use crate::template::template;
use crate::{Error, Result};

const TOKEN_KEPT: Duration = Duration::from_secs(120);
/// In the order in which they are created.
const INTERFACES: [&str; 3] = ["admin", "internal", "public"];

/// Keystone's answer to one request.
struct Answer {
    status: u16,
    token: String,
    body: Value,
}

/// curl reads the request from standard input, because it contains secrets.
fn request(
    run: &Run<'_>,
    lead: &str,
    (method, path): (&str, &str),
    token: &str,
    body: Option<Value>,
) -> Result<Answer> {
    let options = template!(Options, "request.curl", {
        "method": method,
        "url": format!("{}/{path}", api(run.site).url(run.site)),
        "token": token,
        "trusted": security::trusted_path(run.site),
        "body": body.map(|body| body.to_string()),
    });
    let curl = cmd!["curl", "-sS", "--noproxy", "*", "-m", "60", "-i", "-K", "-"];
    let output = run.sh(lead, &curl.with_input(&options))?;
    let (head, body) = output.split_once("\r\n\r\n").unwrap_or((&output, ""));
    let mut headers = head.lines().filter_map(|line| line.split_once(": "));
    let token = headers.find(|(name, _)| name.eq_ignore_ascii_case("x-subject-token"));
    let status = head
        .split(' ')
        .nth(1)
        .and_then(|code| code.parse().ok())
        .unwrap_or(0);
    if !matches!(status, 200..=299 | 401) {
        return Err(Error::failed(format!(
            "Keystone answered with status {status}: {body}"
        )));
    }
    Ok(Answer {
        status,
        token: token.map_or("", |(_, value)| value).to_owned(),
        body: serde_json::from_str(body).unwrap_or_default(),
    })
}

fn project_of(user: &str) -> &'static str {
    if user == ADMIN {
        ADMIN
    } else {
        SERVICE_PROJECT
    }
}

fn log_in(run: &Run<'_>, lead: &str, user: &str) -> Result<Answer> {
    let is_probe = user == ACCOUNT;
    let secret = if is_probe {
        watch::PASSWORD_SECRET.to_owned()
    } else {
        secret_of(user)
    };
    let (domain, password) = (json!({"id": "default"}), run.secrets.get(&secret));
    let project = json!({"project": {"name": project_of(user), "domain": domain}});
    let body = json!({"auth": {
        "identity": {"methods": ["password"], "password": {"user": {"name": user, "domain": domain, "password": password}}},
        "scope": if is_probe { json!("unscoped") } else { project },
    }});
    request(run, lead, ("POST", "auth/tokens"), "", Some(body))
}

/// The administrator's session.
struct Session<'a> {
    run: &'a Run<'a>,
    lead: &'a str,
    token: String,
}

impl<'a> Session<'a> {
    fn open(run: &'a Run<'a>, lead: &'a str) -> Result<Self> {
        // A login costs a bcrypt hash.
        let known = locked(&run.token)
            .clone()
            .filter(|it| it.1.elapsed() < TOKEN_KEPT);
        let (token, since) = match known {
            Some(known) => known,
            None => (log_in(run, lead, ADMIN)?.token, Instant::now()),
        };
        *locked(&run.token) = (!token.is_empty()).then(|| (token.clone(), since));
        Ok(Self { run, lead, token })
    }

    fn send(&self, method: &str, path: &str, body: Option<Value>) -> Result<Value> {
        let answer = request(self.run, self.lead, (method, path), &self.token, body)?;
        require(
            answer.status != 401,
            "Keystone rejects the administrator's token",
        )?;
        Ok(answer.body)
    }

    /// The ID of the first `kind` (`user`, `project` ...) that matches a query.
    fn find(&self, kind: &str, query: &str) -> Result<Option<String>> {
        let found = self.send("GET", &format!("{kind}s?{query}"), None)?;
        Ok(found[format!("{kind}s")][0]["id"]
            .as_str()
            .map(str::to_owned))
    }

    fn find_or_create(&self, kind: &str, query: &str, fields: &Value) -> Result<String> {
        if let Some(id) = self.find(kind, query)? {
            return Ok(id);
        }
        let created = self.send("POST", &format!("{kind}s"), Some(json!({ kind: fields })))?;
        let id = created[kind]["id"].as_str().map(str::to_owned);
        id.ok_or_else(|| Error::failed(format!("Keystone did not create the {kind}")))
    }
}

/// A step that needs a running Keystone.
fn step<'a>(run: &'a Run<'a>, name: impl Into<String>, summary: &str) -> Step<'a> {
    let step = Step::new(run.lead(), name).journal(&[&api(run.site).unit]);
    step.usually(summary)
        .foreseen(run.is_new_site().then(|| Change::to(summary)))
}

/// Runs `change` unless the user can log in with its password.
fn ensure_login<'a>(
    run: &'a Run<'a>,
    user: &'a str,
    change: impl FnOnce() -> Result<()> + Send + 'a,
) -> Steps<'a> {
    let summary = "create it or set its password";
    let check = move || {
        Ok(Change::unless(
            log_in(run, run.lead(), user)?.status != 401,
            summary,
        ))
    };
    step(run, format!("keystone user {user}"), summary).ensure(check, change)
}

/// `keystone-manage bootstrap` creates the administrator, or resets its password. If it were given URLs, it would overwrite the endpoints.
pub fn administrator<'a>(run: &'a Run<'a>) -> Steps<'a> {
    let lead = run.lead();
    let password = run.secrets.get(&secret_of(ADMIN));
    let script = sh!(bootstrap_keystone, ADMIN, region(run.site), password);
    // On SUSE, this tool's changes do not reach the caches.
    ensure_login(run, ADMIN, move || {
        run.execute(lead, &script)
            .and_then(|()| memcached::flush(run))
    })
}

/// The probes' user has no role. Rules for people's passwords must not lock it out.
pub fn probe_user<'a>(run: &'a Run<'a>) -> Steps<'a> {
    let lead = run.lead();
    ensure_login(run, ACCOUNT, move || {
        let session = Session::open(run, lead)?;
        let options = json!({"ignore_password_expiry": true, "ignore_change_password_upon_first_use": true, "ignore_lockout_failure_attempts": true});
        let user = json!({"name": ACCOUNT, "domain_id": "default", "options": options});
        let id =
            session.find_or_create("user", &format!("domain_id=default&name={ACCOUNT}"), &user)?;
        let update =
            json!({"user": {"enabled": true, "password": run.secrets.get(watch::PASSWORD_SECRET)}});
        session
            .send("PATCH", &format!("users/{id}"), Some(update))
            .map(drop)
    })
}

/// Placement and Neutron require the first of a service's user. The second marks its tokens as those of a service.
const SERVICE_ROLES: [&str; 2] = [ADMIN, "service"];

fn grant_roles(session: &Session<'_>, project: &str, user: &str) -> Result<()> {
    SERVICE_ROLES.iter().try_for_each(|name| {
        let role =
            session.find_or_create("role", &format!("name={name}"), &json!({"name": name}))?;
        let path = format!("projects/{project}/users/{user}/roles/{role}");
        session.send("PUT", &path, None).map(drop)
    })
}

/// A service's user has its roles in the project `service`, and none on the system.
pub fn service_user<'a>(run: &'a Run<'a>, user: &'a str) -> Steps<'a> {
    let lead = run.lead();
    let named = |name: &str| format!("domain_id=default&name={name}");
    let login = ensure_login(run, user, move || {
        let session = Session::open(run, lead)?;
        let in_domain = |kind: &str, name: &str| {
            session.find_or_create(
                kind,
                &named(name),
                &json!({"name": name, "domain_id": "default"}),
            )
        };
        let (project, id) = (
            in_domain("project", SERVICE_PROJECT)?,
            in_domain("user", user)?,
        );
        grant_roles(&session, &project, &id)?;
        let update =
            json!({"user": {"enabled": true, "password": run.secrets.get(&secret_of(user))}});
        session
            .send("PATCH", &format!("users/{id}"), Some(update))
            .map(drop)
    });
    // Earlier versions created the user with `keystone-manage bootstrap`, which grants this.
    let system_grant = move |session: &Session<'_>| -> Result<Option<String>> {
        let Some(id) = session.find("user", &named(user))? else {
            return Ok(None);
        };
        let path = format!("system/users/{id}/roles");
        let roles = session.send("GET", &path, None)?;
        let admin = items(&roles["roles"])
            .iter()
            .find(|role| role["name"] == ADMIN);
        Ok(admin.and_then(|role| Some(format!("{path}/{}", role["id"].as_str()?))))
    };
    let roles = step(
        run,
        format!("keystone roles of {user}"),
        "grant the role `service`",
    )
    .ensure(
        move || {
            if system_grant(&Session::open(run, lead)?)?.is_some() {
                return Ok(Some(Change::to("revoke the system-wide role `admin`")));
            }
            let roles = log_in(run, lead, user)?.body["token"]["roles"].take();
            let has = |name: &&str| items(&roles).iter().any(|role| role["name"] == *name);
            Ok(Change::unless(
                SERVICE_ROLES.iter().all(has),
                "grant the role `service`",
            ))
        },
        move || {
            let session = Session::open(run, lead)?;
            if let Some(grant) = system_grant(&session)? {
                session.send("DELETE", &grant, None)?;
            }
            let project = session.find("project", &named(SERVICE_PROJECT))?;
            if let Some((project, id)) = project.zip(session.find("user", &named(user))?) {
                grant_roles(&session, &project, &id)?;
            }
            Ok(())
        },
    );
    in_turn([login, roles.unlisted_if(run.is_new_site())])
}

/// Adds a service's missing endpoints. It changes none that exists.
pub fn catalog<'a>(run: &'a Run<'a>, name: &'a str) -> Steps<'a> {
    let apis = run.site.services[name].apis.iter();
    let listed = apis.filter_map(|api| Some((api, api.catalog_type.as_deref()?)));
    in_turn(listed.map(|(own, kind)| endpoints(run, name, own, kind)))
}

fn endpoints<'a>(run: &'a Run<'a>, name: &'a str, own: &'a Api, kind: &'a str) -> Steps<'a> {
    let (lead, of_type) = (run.lead(), move || format!("type={kind}"));
    let missing = move |session: &Session<'_>| -> Result<Vec<&'static str>> {
        let Some(id) = session.find("service", &of_type())? else {
            return Ok(INTERFACES.into());
        };
        let endpoints = session.send("GET", &format!("endpoints?service_id={id}"), None)?;
        let has = |interface: &str| {
            items(&endpoints["endpoints"])
                .iter()
                .any(|it| it["interface"] == interface)
        };
        // Keystone needs only the public one, which is created last. An operator may have removed the others.
        let is_enough = name == NAME && has("public");
        Ok(INTERFACES
            .into_iter()
            .filter(|it| !is_enough && !has(it))
            .collect())
    };
    let summary = "add them to the catalog";
    step(run, format!("{name} endpoints"), summary).ensure(
        move || Ok(Change::unless(missing(&Session::open(run, lead)?)?.is_empty(), summary)),
        move || {
            let session = Session::open(run, lead)?;
            let service = json!({"name": name, "type": kind});
            let id = session.find_or_create("service", &of_type(), &service)?;
            for interface in missing(&session)? {
                let address = url_for(run, own, interface);
                let endpoint = json!({"service_id": id, "interface": interface, "region_id": region(run.site), "url": address});
                session.send("POST", "endpoints", Some(json!({ "endpoint": endpoint })))?;
            }
            Ok(())
        },
    )
}

pub fn url_for(run: &Run<'_>, api: &Api, interface: &str) -> String {
    match interface {
        "public" => api.public_url(run.site),
        _ => api.internal_url(run.site),
    }
}

/// Where `up` may have put an API in the catalog, in this run or the last one.
fn own_destinations(run: &Run<'_>, api: &Api) -> Vec<Destination> {
    let (site, port) = (run.site, api.port.get());
    let former = |key: &str| run.seen.difference.as_ref()?.get(key)?.clone();
    let addresses = site
        .address
        .map(|address| address.to_string())
        .into_iter()
        .chain(former("address"));
    let names = site
        .entrance_name()
        .map(str::to_owned)
        .into_iter()
        .chain(former("entrances.name"));
    // The public name stays, and its port follows the way in.
    let changes_way = run
        .seen
        .changed()
        .any(|key| key == "address" || key.starts_with("entrances"));
    let public = site
        .security
        .as_ref()
        .and_then(|security| security.api_name.clone())
        .filter(|_| changes_way);
    let at_address = addresses
        .chain(public.clone())
        .map(|host| Destination::new(&host, port));
    at_address
        .chain(
            names
                .chain(public)
                .map(|host| Destination::new(&host, site.entrance_port(port))),
        )
        .collect()
}

/// Gives the site's present URLs to the endpoints that `up` has created. `before` runs on every controller first.
pub fn move_endpoints<'a>(run: &'a Run<'a>, before: Script) -> Steps<'a> {
    let lead = run.lead();
    let moved = move |endpoint: &Value| {
        let services = run.site.services.values().filter(|it| it.run);
        let apis = Vec::from_iter(services.flat_map(|it| &it.apis));
        let (id, url) = (endpoint["id"].as_str()?, endpoint["url"].as_str()?);
        let is_own = |api: &&&Api| {
            let is_at = |destination: &Destination| {
                [false, true]
                    .iter()
                    .any(|has_tls| api.url_at(*has_tls, destination) == url)
            };
            own_destinations(run, api).iter().any(is_at)
        };
        let wanted = url_for(
            run,
            apis.iter().find(is_own)?,
            endpoint["interface"].as_str()?,
        );
        (wanted != url).then(|| (id.to_owned(), wanted))
    };
    let outdated = move |session: &Session<'_>| -> Result<Vec<(String, String)>> {
        let all = session.send("GET", "endpoints", None)?;
        Ok(items(&all["endpoints"]).iter().filter_map(moved).collect())
    };
    let summary = "change their URLs, and restart the services in turn";
    step(run, "endpoints with TLS", summary).ensure(
        move || {
            Ok(Change::unless(
                outdated(&Session::open(run, lead)?)?.is_empty(),
                summary,
            ))
        },
        move || {
            run.execute_on(&run.controllers(), &before)?;
            let session = Session::open(run, lead)?;
            for (id, url) in outdated(&session)? {
                let body = json!({"endpoint": {"url": url}});
                session.send("PATCH", &format!("endpoints/{id}"), Some(body))?;
            }
            Ok(())
        },
    )
}
