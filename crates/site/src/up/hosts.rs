//! Steps that prepare one host: inspection, packages, Quorate itself, and units that must not start at boot.

use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;

use quorate_model::NATIVE_AGENTS;

use super::step::{Change, Run, STATE, Step, quietly, require};
use crate::render::{self, names};
use crate::secrets::BROKER_COOKIE;
use crate::site::{Network, Queues, Role, Site};
use crate::{Problem, Result, quote};

pub const PROGRAM: &str = "/usr/sbin/quorate";

macro_rules! units {
    ($($name:literal),*) => { [$(($name, include_str!(concat!("../../../../packaging/systemd/", $name)))),*] };
}

/// The units of Quorate's package.
const UNITS: [(&str, &str); 6] = units![
    "quorate.service",
    "quorate-sbd.service",
    "quorate-web.service",
    "quorate-sessions.target",
    "session-.scope.d/quorate.conf",
    "galera-python-clustercheck.service"
];

/// The package's file for each of Quorate's own agents.
const AGENT: &str = include_str!("../../../../packaging/ocf/native");
const AGENT_DIRECTORY: &str = "/usr/lib/ocf/resource.d/quorate";

/// What later steps need to know about a host.
pub struct Facts {
    pub name: String,
    /// Its heartbeat addresses.
    pub links: Vec<IpAddr>,
    /// The cluster that its `node.toml` names.
    pub cluster: Option<String>,
}

/// Finds what would make a later step fail, before anything is changed.
pub fn inspect(run: &Run<'_>, host: &str, adopts: bool) -> Result<Facts> {
    let step = Step::new(host, "inspect");
    examine(run, host, adopts).map_err(|problem| run.explain(&step, problem))
}

fn examine(run: &Run<'_>, host: &str, adopts: bool) -> Result<Facts> {
    let (site, own) = (run.site, &run.site.hosts[host]);
    let is_name = |link: &&String| link.parse::<IpAddr>().is_err();
    let mut to_resolve: Vec<&str> = own.heartbeat.iter().filter(is_name).map(|l| &**l).collect();
    if own.role.has_broker() {
        to_resolve.extend(site.brokers());
    }
    let script = format!(
        r#". /etc/os-release; echo "release $ID-${{VERSION_ID:-}}"; echo "user $(id -u)"; echo "machine $(uname -m)"
[ ! -d /run/systemd/system ] || echo systemd yes
[ ! -x {PROGRAM} ] || echo program yes
[ ! -x {AGENT_DIRECTORY}/galera ] || echo agents yes
if command -v ip >/dev/null; then ip -o address | awk '{{ print "interface", $4 }}'; else printf 'interface %s\n' $(hostname -I); fi
for name in {names}; do getent ahosts $name | awk -v name=$name '{{ print "name:" name, $1 }}'; done
for unit in pacemaker corosync; do if systemctl -q is-active $unit || systemctl -q is-enabled $unit 2>/dev/null; then echo manager $unit; fi; done
sed -n 's/^cluster *= *"\(.*\)".*/cluster \1/p' /etc/quorate/node.toml 2>/dev/null || true
if [ -e {STATE}/broker ] && [ -s /var/lib/rabbitmq/.erlang.cookie ]; then echo "cookie $(cat /var/lib/rabbitmq/.erlang.cookie)"; fi"#,
        names = to_resolve.join(" "),
    );
    let output = run
        .sh(host, &script)
        .map_err(|problem| match problem.help.is_empty() {
            true => Problem::failed(problem.message, "log in as root, or pass --sudo"),
            false => problem,
        })?;
    let all = |key: &str| -> Vec<&str> {
        let pairs = output.lines().filter_map(|line| line.split_once(' '));
        pairs.filter(|(k, _)| *k == key).map(|(_, v)| v).collect()
    };
    let first = |key: &str| all(key).first().copied().unwrap_or_default();
    let refuse = |is_wrong: bool, message: String, help: &str| match is_wrong {
        true => Err(Problem::failed(message, help)),
        false => Ok(()),
    };
    let table = site.distribution();
    let has_storage = site.storage.is_some() && own.role == Role::Server;
    refuse(
        first("user") != "0",
        "the remote user is not root".into(),
        "log in as root, or pass --sudo",
    )?;
    require(first("systemd") == "yes", "the host does not run systemd")?;
    refuse(
        (!site.controllers().is_empty() || site.storage.is_some())
            && !first("release").starts_with(table.release),
        format!(
            "the host runs {}, but the site is for {}",
            first("release"),
            table.name
        ),
        "set `distribution` in the site file",
    )?;
    refuse(
        first("program").is_empty() && first("machine") != std::env::consts::ARCH,
        format!("this executable cannot run on {}", first("machine")),
        "install Quorate's package on the host",
    )?;
    refuse(
        (own.role.has_broker() || has_storage)
            && !first("program").is_empty()
            && first("agents").is_empty(),
        format!("the installed Quorate lacks its agents in {AGENT_DIRECTORY}"),
        "install the current package on the host",
    )?;
    refuse(
        !adopts && !first("manager").is_empty(),
        format!("{} is running or enabled", first("manager")),
        "disable it, or take its cluster over with `quorate import` and --adopt",
    )?;
    refuse(
        !["", run.secrets.get(BROKER_COOKIE)].contains(&first("cookie")) && own.role.has_broker(),
        "RabbitMQ's cookie differs from the secret, and cannot be rotated while brokers run".into(),
        "copy /var/lib/rabbitmq/.erlang.cookie into the secrets file as `rabbitmq.cookie`",
    )?;
    for name in &to_resolve {
        let message = format!("the name `{name}` does not resolve on this host");
        refuse(
            first(&format!("name:{name}")).is_empty(),
            message,
            "add it to DNS or to /etc/hosts",
        )?;
    }
    let interfaces = all("interface");
    let is_own = |address: &IpAddr| {
        let mut addresses = interfaces.iter().filter_map(|text| text.split('/').next());
        addresses.any(|text| text.parse() == Ok(*address))
    };
    let on_network = |network: &Network| {
        let known = interfaces
            .iter()
            .filter_map(|text| Network::try_from((*text).to_owned()).ok());
        let mut matching = known.filter(|i| network.contains(*i)).map(Network::address);
        let address = matching.find(|address| Some(*address) != site.address);
        address.map(IpAddr::V4).ok_or_else(|| network.to_string())
    };
    let named = |link: &String| {
        let resolved = all(&format!("name:{link}"));
        let candidates = std::iter::once(link.as_str()).chain(resolved);
        let mut addresses = candidates.filter_map(|text| text.parse::<IpAddr>().ok());
        let address = addresses.find(|address| is_own(address) && !address.is_loopback());
        address.ok_or_else(|| link.clone())
    };
    let own_address = |address: Ipv4Addr| named(&address.to_string());
    let service = own.address.map(own_address).transpose();
    let links =
        service.and_then(
            |service| match (&own.heartbeat[..], &site.heartbeat_networks[..]) {
                ([], []) => Ok(Vec::from_iter(service)),
                ([], networks) => networks.iter().map(on_network).collect(),
                (links, _) => links.iter().map(named).collect(),
            },
        );
    let links = links.map_err(|wanted| {
        let message = format!(
            "no interface matches {wanted}; the host has {}",
            interfaces.join(", ")
        );
        Problem::failed(message, "correct the site file, or configure the interface")
    })?;
    Ok(Facts {
        name: host.to_owned(),
        links,
        cluster: all("cluster").first().map(|name| (*name).to_owned()),
    })
}

pub fn wanted_packages(site: &Site, host: &str) -> Vec<&'static str> {
    let table = site.distribution();
    let role = site.hosts[host].role;
    let mut packages = Vec::new();
    if site.fencing.is_some() {
        packages.extend(["fence-agents", "ipmitool"]);
    }
    if role.has_broker() {
        packages.extend(table.base_packages);
        if site.rabbitmq.installed_in.is_none() {
            packages.extend(table.broker_packages);
        }
        if site.rabbitmq.queues == Queues::Mirrored {
            packages.push("iptables");
        }
    }
    if let (Role::Server, Some(storage)) = (role, &site.storage) {
        packages.extend(table.base_packages);
        packages.extend(table.storage_packages);
        if site.fencing.is_none() && (storage.reservations || storage.sbd.is_some()) {
            packages.push("fence-agents");
        }
        packages.extend(storage.sbd.as_ref().map(|_| "sbd"));
    }
    if role == Role::Tiebreaker {
        packages.extend(table.arbitrator_packages);
    }
    if role == Role::Controller {
        packages.extend(table.controller_packages);
        for recipe in site.running_services() {
            let of_service = table.service_packages.iter().filter(|p| p.0 == recipe.name);
            packages.extend(of_service.flat_map(|p| p.1));
        }
    }
    packages
}

/// Shell text that prints the wanted packages that are not installed.
fn list_missing(run: &Run<'_>, host: &str) -> String {
    format!(
        "installed() {{ {}\n}}\nfor package in {}; do installed $package || echo $package; done",
        run.site.distribution().is_installed,
        wanted_packages(run.site, host).join(" ")
    )
}

/// The packages that [`packages`] would install, separated by spaces.
pub fn missing_packages(run: &Run<'_>, host: &str) -> Result<String> {
    Ok(run
        .sh(host, &list_missing(run, host))?
        .trim()
        .replace('\n', " "))
}

pub fn packages(run: &Run<'_>, host: &str) -> Result<()> {
    if wanted_packages(run.site, host).is_empty() {
        return Ok(());
    }
    let (table, list_missing) = (run.site.distribution(), list_missing(run, host));
    let step = Step::new(host, "packages").hint("check the host's package sources");
    run.ensure(
        &step,
        || {
            let missing = missing_packages(run, host)?;
            Ok(Change::unless(
                missing.is_empty(),
                &format!("install {missing}"),
            ))
        },
        || {
            run.execute(
                host,
                &format!("set -- $({list_missing})\n{}", quietly(table.install)),
            )
        },
    )?;
    let mut users = Vec::new();
    if run.site.hosts[host].role == Role::Controller {
        users.push((render::CHECK_USER, "/nonexistent"));
    }
    if run.site.rabbitmq.installed_in.is_some() && run.site.hosts[host].role.has_broker() {
        users.push(("rabbitmq", "/var/lib/rabbitmq"));
    }
    users.into_iter().try_for_each(|(user, home)| {
        run.ensure_that(
            &Step::new(host, format!("user {user}")),
            &format!("getent passwd {user}"),
            "create it",
            &format!("useradd --system --user-group --no-create-home --home-dir {home} --shell /usr/sbin/nologin {user}"),
        )
    })
}

pub fn upload_program(run: &Run<'_>, host: &str, executable: &Path, path: &str) -> Result<()> {
    let bytes = std::fs::read(executable).map_err(|error| {
        Problem::failed(format!("cannot read {}: {error}", executable.display()), "")
    })?;
    run.remote.upload(host, run.destination(host), path, &bytes)
}

/// Fails if the names of two hosts' BMCs resolve to one address on `host`.
pub fn distinct_bmcs(run: &Run<'_>, host: &str) -> Result<()> {
    let mut seen = std::collections::BTreeMap::new();
    for (target, (name, port)) in run.site.exclusive_bmcs() {
        let resolve = format!(
            "getent ahosts -- {} | cut -d' ' -f1 | sort -u",
            quote::shell(&name)
        );
        let addresses = match name.parse::<IpAddr>() {
            Ok(_) => name,
            Err(_) => run.sh(host, &resolve)?,
        };
        for address in addresses.lines() {
            if let Some(other) = seen.insert((address.to_owned(), port), target) {
                return Err(Problem::input(
                    format!(
                        "on {host}, the BMCs of `{other}` and `{target}` both resolve to {address}, so fencing one host would power off the other"
                    ),
                    "give each host the address of its own BMC",
                ));
            }
        }
    }
    Ok(())
}

/// Copies the running executable to a host that has no Quorate. An installed one is never replaced.
pub fn program(run: &Run<'_>, host: &str, executable: &Path) -> Result<()> {
    let step = Step::new(host, "quorate").hint("install Quorate's package on the host");
    let is_installed = || run.holds(host, &format!("[ -x {PROGRAM} ]"));
    run.ensure(
        &step,
        || Ok(Change::unless(is_installed()?, "copy this executable, its units and its agents")),
        || {
            // A name for each run, so that the upload of an interrupted run cannot write into this one's file.
            let partial = format!("{PROGRAM}.part{}", std::process::id());
            upload_program(run, host, executable, &partial)?;
            let mut script = String::from("getent group quorate >/dev/null || groupadd --system quorate\n");
            for (name, text) in UNITS {
                let path = format!("{}/{name}", run.site.distribution().unit_directory);
                script += &format!("mkdir -p \"$(dirname {path})\"; printf %s {} >{path}\n", quote::shell(text));
            }
            script += &format!(
                "mkdir -p {AGENT_DIRECTORY}; cd {AGENT_DIRECTORY}\nfor agent in {}; do printf %s {} >$agent; chmod 755 $agent; done\n",
                NATIVE_AGENTS.join(" "),
                quote::shell(AGENT)
            );
            script += &format!(
                "systemctl daemon-reload; chmod 755 {partial}; {partial} --version; sync -f {partial}; mv {partial} {PROGRAM}; rm -f {PROGRAM}.part*"
            );
            run.execute(host, &script)
        },
    )
}

/// The cluster starts the services, so systemd must not.
pub fn autostart(run: &Run<'_>, host: &str) -> Result<()> {
    let site = run.site;
    let mut units = match site.hosts[host].role {
        Role::Controller | Role::Tiebreaker => vec![
            names::BROKER.to_owned(),
            site.distribution().garbd_unit.to_owned(),
        ],
        Role::Server if site.storage.is_some() => vec!["mariadb".to_owned()],
        Role::Server | Role::Witness => return Ok(()),
    };
    if site.hosts[host].role == Role::Controller {
        units.extend(["mariadb", names::PROXY, names::CACHE].map(String::from));
        for recipe in site.running_services() {
            units.extend(render::units_of(site, recipe));
        }
    }
    // Once the host is a member, a running unit is the cluster's.
    let list = format!(
        r#"for unit in {}; do
    [ "$(systemctl show -P UnitFileState $unit)" != enabled ] || echo enabled $unit
    [ -e /etc/quorate/node.toml ] || ! systemctl -q is-active $unit || echo running $unit
done"#,
        units.join(" ")
    );
    let find = |state: &str| -> Result<String> {
        let output = run.sh(host, &list)?;
        Ok(Vec::from_iter(output.lines().filter_map(|line| line.strip_prefix(state))).join(" "))
    };
    run.ensure(
        &Step::new(host, "autostart"),
        || {
            let (enabled, running) = (find("enabled ")?, find("running ")?);
            let question = (!running.is_empty())
                .then(|| format!("these services are running outside the cluster and will be stopped: {running}"));
            let is_done = enabled.is_empty() && running.is_empty();
            let summary = format!("disable {}", if enabled.is_empty() { &running } else { &enabled });
            Ok(Change::unless(is_done, &summary).map(|change| change.asking(question)))
        },
        || {
            let script = format!(
                "for unit in {}; do systemctl -q disable $unit; done\nfor unit in {}; do systemctl stop $unit; done",
                find("enabled ")?,
                find("running ")?
            );
            run.execute(host, &script)
        },
    )
}
