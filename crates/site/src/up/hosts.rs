//! Steps that prepare one host: inspection, packages, Quorate itself, and units that must not start at boot.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::Path;

use quorate_model::NATIVE_AGENTS;

use super::SCRIPTS;
use crate::file::{Kind, Network, Role, Site};
use crate::host::{Script, cmd, sh};
use crate::steps::restart::Unit;
use crate::steps::{self, Change, ChangeKind, Run, Step, Steps, in_turn, require};
use crate::{Error, ErrorKind, Result, distribution, render, services};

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

macro_rules! contrib {
    ($($name:literal),*) => { [$((concat!("/usr/share/quorate/contrib/", $name), include_str!(concat!("../../../../contrib/", $name)))),*] };
}

/// The package's alert rules and dashboard.
const MONITORING: [(&str, &str); 3] = contrib![
    "prometheus/alerts.yml",
    "prometheus/backup-alerts.yml",
    "grafana/quorate.json"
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
    /// The node that it names.
    pub node: Option<String>,
    /// What else on the host can disturb the site.
    pub warnings: Vec<String>,
}

/// The condition that a host's Quorate has the newest agent and the verbs that the site uses there.
pub fn is_new_enough(site: &Site, host: &str) -> Script {
    let is_witness = site.hosts[host].role == Role::Witness;
    let agent = match site.kind() {
        Kind::Cluster => None,
        Kind::SharedDisk(_) => Some("mariadb"),
        Kind::Galera => Some("address-drain"),
    };
    let agent = match agent {
        _ if site.address_resource.probe_port.is_some() => Some("address-probe"),
        _ if crate::common::address::is_native(site) => Some("address"),
        _ if site.entrances.is_some() => Some("entrance"),
        _ if site.address_resource.hook.is_some() => Some("address-hook"),
        other => other,
    };
    let file = match agent.filter(|_| !is_witness) {
        Some(name) => format!("{AGENT_DIRECTORY}/{name}"),
        None => PROGRAM.to_owned(),
    };
    let newest_verb = site.kind().has_services().then_some("site");
    sh!(has_quorate_with, PROGRAM, file, newest_verb)
}

pub fn daemon() -> Unit {
    Unit::systemd("quorate")
}

/// The name of the distribution with this `ID-VERSION_ID`.
pub fn distribution_of(release: &str) -> Result<&'static str> {
    let table = distribution::ALL.iter().find(|it| it.is_release(release));
    table.map(|it| it.name).ok_or_else(|| {
        let message = format!(
            "the host runs {}, for which `up` has no packages",
            release.trim()
        );
        Error::diagnosed(message, format!("install one of {}", distribution::names()))
    })
}

/// Finds what would make a later step fail, before anything is changed.
pub fn inspect(run: &Run<'_>, host: &str, adopts: bool) -> Result<Facts> {
    let step = Step::new(host, "inspect");
    examine(run, host, adopts).map_err(|error| run.explain(&step, error))
}

fn examine(run: &Run<'_>, host: &str, adopts: bool) -> Result<Facts> {
    let (site, own) = (run.site, &run.site.hosts[host]);
    let is_name = |link: &&String| link.parse::<IpAddr>().is_err();
    let to_resolve: Vec<&str> = own.heartbeat.iter().filter(is_name).map(|l| &**l).collect();
    let script = sh!(describe_host, PROGRAM, to_resolve);
    let output = run.sh(host, &script).map_err(|error| match error.kind {
        ErrorKind::Failed => Error::diagnosed(error.message, crate::host::ROOT_HELP),
        _ => error,
    })?;
    let all = |key: &str| -> Vec<&str> {
        let pairs = output.lines().filter_map(|line| line.split_once(' '));
        pairs.filter(|(k, _)| *k == key).map(|(_, v)| v).collect()
    };
    let first = |key: &str| all(key).first().copied().unwrap_or_default();
    let refuse = |is_wrong: bool, message: String, help: &str| match is_wrong {
        true => Err(Error::diagnosed(message, help)),
        false => Ok(()),
    };
    let table = site.distribution();
    let is_lacking = !run.succeeds(host, &is_new_enough(site, host))?;
    refuse(
        first("user") != "0",
        "the remote user is not root".into(),
        crate::host::ROOT_HELP,
    )?;
    require(first("systemd") == "yes", "the host does not run systemd")?;
    refuse(
        site.kind().has_services() && !table.is_release(first("release")),
        format!(
            "the host runs {}, but the site is for {}",
            first("release"),
            table.name
        ),
        "correct `distribution` in the site file; all hosts of a site run the same one",
    )?;
    refuse(
        is_lacking && first("machine") != std::env::consts::ARCH,
        format!("this executable cannot run on {}", first("machine")),
        "install Quorate's package on the host",
    )?;
    refuse(
        is_lacking && !first("packaged").is_empty(),
        format!("the installed Quorate is too old, or lacks its agents in {AGENT_DIRECTORY}"),
        "install the current package on the host",
    )?;
    refuse(
        !adopts && !first("manager").is_empty(),
        format!("{} is running or enabled", first("manager")),
        "disable it, or take its cluster over with `quorate import` and --adopt",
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
        let mut matching = known.filter(|i| network.contains(*i)).map(|it| it.address);
        let address = matching.find(|address| Some(*address) != site.address);
        address.ok_or_else(|| network.to_string())
    };
    let named = |link: &String| {
        let resolved = all(&format!("name:{link}"));
        let candidates = std::iter::once(link.as_str()).chain(resolved);
        let mut addresses = candidates.filter_map(|text| text.parse::<IpAddr>().ok());
        let address = addresses.find(|address| is_own(address) && !address.is_loopback());
        address.ok_or_else(|| link.clone())
    };
    let own_address = |address: IpAddr| named(&address.to_string());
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
        Error::diagnosed(message, "correct the site file, or configure the interface")
    })?;
    let updates = all("updates").into_iter().map(|_| format!("{host} installs updates automatically, but not those of the site's services; install those with `quorate up --upgrade`"));
    let firewalls = all("firewall").into_iter().map(|it| format!("{host} runs {it}, which must admit the ports that `quorate up --plan` lists, and TCP port 5407"));
    Ok(Facts {
        warnings: updates
            .chain(firewalls)
            .chain(super::overrides::warnings(run, host)?)
            .filter(|_| site.kind().has_services())
            .collect(),
        name: host.to_owned(),
        links,
        node: all("name").first().map(|name| (*name).to_owned()),
        cluster: all("cluster").first().map(|name| (*name).to_owned()),
    })
}

pub fn wanted_packages<'a>(site: &'a Site, host: &str) -> Vec<&'a str> {
    let services = services::on(site, host);
    let packages = services
        .iter()
        .flat_map(|it| it.packages(site, site.hosts[host].role));
    Vec::from_iter(BTreeSet::from_iter(packages))
}

/// The packages that [`packages`] would install.
pub fn missing_packages(run: &Run<'_>, host: &str) -> Result<Vec<String>> {
    let missing = run.sh(
        host,
        &sh!(missing_packages, wanted_packages(run.site, host)),
    )?;
    Ok(Vec::from_iter(missing.lines().map(str::to_owned)))
}

/// Gives a host its packages, users and Quorate.
pub fn install<'a>(run: &'a Run<'a>, host: &'a str, executable: &'a Path) -> Steps<'a> {
    let needs_packages = !wanted_packages(run.site, host).is_empty();
    in_turn([
        packages(run, host).only_if(needs_packages),
        steps::follow_up(move || super::packages::require_paths(run, host)),
        users(run, host),
        program(run, host, executable),
        autostart(run, host),
    ])
}

/// Runs a command of the package manager once no other process has its lock, as automatic updates do after a first boot.
pub fn manage_packages(run: &Run<'_>, host: &str, command: &Script) -> Result<()> {
    let is_free = || {
        let holder = run.sh(host, &cmd!["package_lock_holder"])?;
        require(holder.is_empty(), format!("{} has the lock", holder.trim()))
    };
    // It can take the lock again between two of the command's parts.
    let mut attempts = 0..5;
    loop {
        run.wait(
            &Step::new(host, "package manager")
                .hint("let that process finish")
                .patience_s(1800),
            is_free,
        )?;
        match run.execute(host, &command.clone().quietly()) {
            Err(_) if attempts.next().is_some() && is_free().is_err() => {}
            result => return result,
        }
    }
}

fn packages<'a>(run: &'a Run<'a>, host: &'a str) -> Steps<'a> {
    Step::new(host, "packages")
        .hint("check the host's package sources")
        .ensure(
            move || {
                let missing = missing_packages(run, host)?;
                let change = Change::unless(
                    missing.is_empty(),
                    &format!("install {}", missing.join(" ")),
                );
                Ok(change.map(|change| change.of_kind(ChangeKind::Packages(missing.len()))))
            },
            move || {
                manage_packages(
                    run,
                    host,
                    &cmd!["install_packages", missing_packages(run, host)?],
                )
            },
        )
}

fn users<'a>(run: &'a Run<'a>, host: &'a str) -> Steps<'a> {
    let mut all = Vec::new();
    let (site, services) = (run.site, services::on(run.site, host));
    let options = [
        "--system",
        "--user-group",
        "--no-create-home",
        "--shell",
        "/usr/sbin/nologin",
    ];
    for (user, home) in services
        .iter()
        .flat_map(|it| it.users(site, site.hosts[host].role))
    {
        all.push(run.ensure_that(
            &Step::new(host, format!("user {user}")),
            &cmd!["getent", "passwd", user],
            "create it",
            &cmd!["useradd", options, "--home-dir", home, user],
        ));
    }
    for group in services.iter().flat_map(|it| it.groups()) {
        all.push(run.ensure_that(
            &Step::new(host, format!("group {group}")),
            &cmd!["getent", "group", group],
            "create it",
            &cmd!["groupadd", "--system", "--", group],
        ));
    }
    in_turn(all)
}

pub fn files<'a>(run: &'a Run<'a>, host: &'a str) -> Steps<'a> {
    let files = render::files(run.site, run.secrets, host);
    let has_files = !files.is_empty();
    steps::files::write(run, &Step::new(host, "files"), files).only_if(has_files)
}

pub fn upload_program(run: &Run<'_>, host: &str, executable: &Path, path: &str) -> Result<()> {
    let bytes = std::fs::read(executable)
        .map_err(|error| Error::failed(format!("cannot read {}: {error}", executable.display())))?;
    run.hosts.upload(host, path, &bytes)
}

/// Copies the running executable to a host that has no Quorate, or an earlier copy that is too old for the site. A package is never replaced.
fn program<'a>(run: &'a Run<'a>, host: &'a str, executable: &'a Path) -> Steps<'a> {
    let step = Step::new(host, "quorate").hint("install Quorate's package on the host");
    let is_installed = move || run.succeeds(host, &is_new_enough(run.site, host));
    step.ensure(
        move || {
            Ok(Change::unless(
                is_installed()?,
                "copy this executable, its units and its agents",
            ))
        },
        move || {
            // A name for each run, so that the upload of an interrupted run cannot write into this one's file.
            let partial = format!("{PROGRAM}.part{}", std::process::id());
            upload_program(run, host, executable, &partial)?;
            let directory = run.site.distribution().unit_directory;
            let units = UNITS
                .map(|(name, text)| sh!(write_text, format!("{directory}/{name}"), "644", text));
            let agents = NATIVE_AGENTS.iter();
            let agents = agents.map(|name| {
                sh!(
                    write_text,
                    format!("{AGENT_DIRECTORY}/{name}"),
                    "755",
                    AGENT
                )
            });
            // The agents come last, because they are what the check looks for.
            let script = (daemon().request().then(units.into_iter().collect()))
                .then(
                    MONITORING
                        .into_iter()
                        .map(|(path, text)| sh!(write_text, path, "644", text))
                        .collect(),
                )
                .then(sh!(install_program, partial, PROGRAM))
                .then(agents.collect())
                .then(cmd!["sync", "-f", AGENT_DIRECTORY]);
            run.execute(host, &script)
        },
    )
}

/// The cluster starts the services, so systemd must not.
pub fn autostart<'a>(run: &'a Run<'a>, host: &'a str) -> Steps<'a> {
    let (site, services) = (run.site, services::on(run.site, host));
    let units = Vec::from_iter(
        services
            .iter()
            .flat_map(|it| it.units(site, site.hosts[host].role)),
    );
    if units.is_empty() {
        return Steps::default();
    }
    // The site writes some units itself.
    let files = Vec::from_iter(
        services
            .iter()
            .flat_map(|it| it.files(site, run.secrets, host)),
    );
    let is_packaged = |unit: &&String| {
        let path = format!("/etc/systemd/system/{unit}.service");
        files.iter().all(|file| file.path != path)
    };
    let (names, packaged) = (
        units.join("|"),
        Vec::from_iter(units.iter().filter(is_packaged)),
    );
    let dependencies = run.ensure_that(
        &Step::new(host, "unit dependencies"),
        &sh!(override_wants, "check", names, packaged),
        "keep systemd from starting the cluster's services",
        &sh!(override_wants, "write", names, packaged),
    );
    let find = move || -> Result<[Vec<String>; 2]> {
        let output = run.sh(host, &sh!(units_outside_the_cluster, units))?;
        let with = |state| {
            output
                .lines()
                .filter_map(move |line| line.strip_prefix(state))
        };
        Ok(["enabled ", "running "].map(|state| with(state).map(str::to_owned).collect()))
    };
    let find_again = find.clone();
    let disable = Step::new(host, "autostart")
        .usually("disable the units that the cluster runs")
        .ensure(
            move || {
                let [enabled, running] = find()?.map(|units| units.join(" "));
                let question = (!running.is_empty()).then(|| {
                format!(
                    "these services are running outside the cluster and will be stopped: {running}"
                )
            });
                let is_done = enabled.is_empty() && running.is_empty();
                let summary = format!(
                    "disable {}",
                    if enabled.is_empty() {
                        &running
                    } else {
                        &enabled
                    }
                );
                Ok(Change::unless(is_done, &summary).map(|change| change.asking(question)))
            },
            move || {
                let [enabled, running] = find_again()?;
                let disable = enabled
                    .iter()
                    .map(|unit| cmd!["systemctl", "-q", "disable", unit]);
                let stop = running.iter().map(|unit| cmd!["systemctl", "stop", unit]);
                run.execute(host, &disable.chain(stop).collect())
            },
        );
    in_turn([dependencies, disable])
}
