//! Sites that are built once, and then restored with the newest program.

use std::path::Path;
use std::time::{Duration, Instant};

use quorate_lab::run::{command, run};
use quorate_lab::{DISTRIBUTIONS, Host, Lab, LabError, LabOptions, Saved};
use quorate_testing::cargo::workspace;
use serde_json::Value;

use crate::galera::pair::WEST;
use crate::wait::{failure, until};

/// What decides the contents of a built site's disks, apart from the program.
const SOURCES: [&str; 10] = [
    "crates/e2e/src/galera/site.rs",
    "crates/e2e/src/scenario/openstack/site.rs",
    "crates/e2e/src/scenario/storage/site.rs",
    "crates/e2e/src/workstation.rs",
    "crates/lab/assets/vm",
    "crates/lab/src/disk.rs",
    "crates/probe/src/settings.rs",
    "crates/site/src",
    "packaging/ocf",
    "packaging/systemd",
];
const OF_RENTED: [&str; 2] = [
    "crates/e2e/assets/provider.sh",
    "crates/e2e/src/galera/rented.rs",
];
const DIGEST: &str = r#"find "$@" -type f ! -name '*.snap*' ! -name tests.rs -print0 | LC_ALL=C sort -z | xargs -0 sha256sum | sha256sum"#;

/// Hosts of the newest Debian that have only sshd. `QUORATE_LAB_DISTRIBUTION` selects another release.
#[must_use]
pub fn bare_hosts(name: &str, hosts: &[&str]) -> LabOptions {
    let mut options = LabOptions::new(name, hosts);
    options
        .distribution
        .get_or_insert_with(|| DISTRIBUTIONS[0].to_owned());
    options
}

/// The packages of the blueprint's OpenStack, and of the services and clients that the scenarios add.
pub(crate) fn openstack_packages(distribution: &str) -> Vec<String> {
    let more = [
        "e2fsprogs",
        "glance-api",
        "neutron-api",
        "python3-openstackclient",
        "python3-pika",
    ];
    let mut packages = quorate_site::blueprint::openstack_packages(distribution);
    packages.extend(more.map(str::to_owned));
    packages
}

/// The same hosts with OpenStack's packages, which each controller would take five minutes to install.
#[must_use]
pub fn with_openstack(options: &LabOptions) -> LabOptions {
    LabOptions {
        preinstalled: options
            .distribution
            .as_deref()
            .map(openstack_packages)
            .unwrap_or_default(),
        ..options.clone()
    }
}

/// Restores the site `name`, and waits until it is healthy. If it is missing or out of date, `build` first sets it up on new hosts.
pub(crate) fn restore(
    name: &str,
    options: &LabOptions,
    program: &Path,
    detection_ms: u64,
    build: impl FnOnce(&Lab) -> Result<(), LabError>,
) -> Result<Lab, LabError> {
    let digest = run(command(["sh", "-c", DIGEST, "sh"])
        .args(SOURCES)
        .args(OF_RENTED.iter().filter(|_| name.starts_with("rented")))
        .args(
            name.starts_with("pair")
                .then_some("crates/e2e/src/galera/pair.rs"),
        )
        .current_dir(workspace()))?;
    // A released program builds a site of its own, which never changes.
    let release = crate::releases::Release::of(program).map(|it| it.commit);
    let tag = format!("{detection_ms} {}", release.unwrap_or(&digest));
    let name = release.map_or(name.to_owned(), |it| format!("{name}-{it:.4}"));
    let name = format!(
        "{name}-{}",
        options.distribution.as_deref().unwrap_or("own")
    );
    // `wait_healthy` is about Galera.
    let wait = |lab: &Lab| {
        if options.is_vm {
            Ok(())
        } else {
            wait_healthy(lab)
        }
    };
    let saved = match Saved::open(&name) {
        Ok(saved) if saved.tag() == tag => saved,
        _ => {
            eprintln!("building the site {name}, to save it");
            let lab = Lab::up(options)?;
            build(&lab)?;
            wait(&lab)?;
            let began = Instant::now();
            let saved = Saved::create(&lab, &name, &tag)?;
            eprintln!("saved {name} in {} s", began.elapsed().as_secs());
            saved
        }
    };
    let began = Instant::now();
    let lab = saved.restore(&LabOptions {
        install: vec![("/usr/sbin/quorate".into(), program.to_owned())],
        ..options.clone()
    })?;
    wait(&lab)?;
    eprintln!("restored {name} in {} s", began.elapsed().as_secs());
    Ok(lab)
}

/// Waits until `status` reports no problem, all nodes are online, all resources and both database servers run, and a restore is proven.
pub fn wait_healthy(lab: &Lab) -> Result<(), LabError> {
    let is_built = |hosts: &&[Host]| {
        let program = hosts[0].path("/usr/sbin/quorate");
        program.map_or(true, |program| program.exists())
    };
    match lab.hosts().iter().position(|host| host.name() == WEST[0]) {
        Some(second_site) => lab
            .hosts()
            .chunks(second_site)
            .filter(is_built)
            .try_for_each(wait_healthy_on),
        None => wait_healthy_on(lab.hosts()),
    }
}

/// The same for the site of these hosts.
pub fn wait_healthy_on(hosts: &[Host]) -> Result<(), LabError> {
    let host = hosts
        .iter()
        .rfind(|it| it.init().is_some())
        .unwrap_or(&hosts[0]);
    let patience = Duration::from_secs(420);
    until("the site is healthy", patience, 500, || {
        Ok(host
            .run(["quorate", "--json", "status"])
            .is_ok_and(|it| is_healthy(&serde_json::from_str(&it).unwrap_or_default())))
    })
    .map_err(|error| {
        let status = host.shell("quorate status 2>&1; true").unwrap_or_default();
        failure(format!("{error}:\n{status}"))
    })
}

/// A standby does not run an address that it shares with its primary.
fn without_shared_address(status: &Value) -> Value {
    let mut status = status.clone();
    if status["second_site"]["role"] == "standby"
        && status["tickets"][0]["is_granted"] == false
        && let Some(resources) = status["resources"].as_array_mut()
    {
        resources
            .retain(|resource| resource["id"] != "address" && resource["id"] != "address-drain");
    }
    status
}

pub(crate) fn is_healthy(status: &Value) -> bool {
    let is_so = || {
        let members = status["galera"][0]["members"].as_array()?.iter();
        Some(
            status["blocked"].as_array()?.is_empty()
                && members.filter(|it| it["state"] == "synced").count() >= 2
                && status["nodes"]
                    .as_array()?
                    .iter()
                    .all(|it| it["is_online"] == true)
                && status["services"]
                    .as_array()
                    .into_iter()
                    .flatten()
                    .all(|it| it["state"] == "served" && it["spare_hosts"] != 0)
                && !status["backups"]["last_test"].is_null()
                && crate::cluster::unfinished(&without_shared_address(status)).is_none(),
        )
    };
    is_so() == Some(true)
}
