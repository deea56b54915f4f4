//! A site on rented servers: each in a routed subnet of its own, as a provider ships them, without a virtual address or fence devices.

use std::path::Path;
use std::process::{Child, Stdio};

use quorate_lab::run::run;
use quorate_lab::{Host, IoContext, LAB_ADDRESS, Lab, LabError, LabOptions, Link, Zones};

use super::{CONTROLLERS, Services, Site, TIEBREAKER};
use crate::{Workstation, saved};

/// The time from one zone to another. A round trip takes twice as long.
pub const DELAY_MS: u16 = 10;

const PROVIDER_PACKAGES: [&str; 5] = [
    "netplan.io",
    "rust-coreutils",
    "sudo-rs",
    "ufw",
    "unattended-upgrades",
];

/// The database site has three servers. With Keystone, the third host is a tiebreaker.
#[must_use]
pub fn servers(services: Services) -> Vec<&'static str> {
    let third = (services == Services::Database).then_some("controller03");
    Vec::from_iter(CONTROLLERS.into_iter().chain(third))
}

/// Its hosts, before anything is installed.
#[must_use]
pub fn hosts(name: &str, services: Services, delay_ms: u16) -> LabOptions {
    let third = servers(services).get(2).copied().unwrap_or(TIEBREAKER);
    LabOptions {
        zones: Zones {
            of_hosts: vec![1, 2, 3],
            delay_ms,
        },
        ..saved::bare_hosts(name, &[CONTROLLERS[0], CONTROLLERS[1], third])
    }
}

/// Its hosts with the site running, from a saved copy.
pub fn restore(
    options: &LabOptions,
    program: &Path,
    services: Services,
    detection_ms: u64,
) -> Result<Lab, LabError> {
    let (name, options) = match services {
        Services::Database => ("rented", options.clone()),
        Services::Keystone => ("rented-cloud", saved::with_openstack(options)),
    };
    saved::restore(name, &options, program, detection_ms, |lab| {
        let site = Site::open(lab, program)?;
        lab.hosts()
            .iter()
            .try_for_each(|host| ship(&site.workstation, host))?;
        write(
            &site,
            services,
            detection_ms,
            &["--ssh-user", "admin", "--entrance-name", LAB_ADDRESS],
        )?;
        site.up()
    })
}

/// Makes a bare host what a provider ships.
pub fn ship(workstation: &Workstation, host: &Host) -> Result<(), LabError> {
    workstation.install(host, &PROVIDER_PACKAGES)?;
    let gateway = host
        .zone()
        .map_or(LAB_ADDRESS.to_owned(), quorate_lab::Zone::gateway);
    host.run([
        "sh",
        "-c",
        include_str!("../../assets/provider.sh"),
        "sh",
        &host.address(Link::Service),
        &gateway,
    ])
    .map(drop)
}

/// Writes the site file with these options of `quorate blueprint`, and its secrets.
pub fn write(
    site: &Site<'_>,
    services: Services,
    detection_ms: u64,
    options: &[&str],
) -> Result<(), LabError> {
    let named = |host: &Host| format!("{}={}", host.name(), host.address(Link::Service));
    let (servers, third) = site.lab.hosts().split_at(servers(services).len());
    let kind = match services {
        Services::Database => ["mariadb", "--servers"],
        Services::Keystone => ["openstack", "--controllers"],
    };
    let mut command = site.workstation.quorate(&["blueprint", kind[0], kind[1]]);
    command.arg(Vec::from_iter(servers.iter().map(named)).join(","));
    command.args(
        third
            .iter()
            .map(|host| format!("--tiebreaker={}", named(host))),
    );
    run(command.args(["--fence", "none"]).args(options))?;
    site.workstation.fit_to_lab()?;
    site.adapt(services, detection_ms)
}

/// HAProxy in the lab's own network, with the file of `quorate render --client`. It runs until this is dropped.
#[derive(Debug)]
pub struct Balancer(Child);

impl Balancer {
    /// `None` if the site has no entrances. The clients' settings must have been rendered.
    pub fn start(workstation: &Workstation) -> Result<Option<Self>, LabError> {
        let mut files = ["client/balancer.cfg", "client/entrances/balancer.cfg"].into_iter();
        let Some(file) = files.find(|file| workstation.path(file).exists()) else {
            return Ok(None);
        };
        let mut command = workstation.command([
            "setpriv",
            "--pdeathsig=KILL",
            "/usr/sbin/haproxy",
            "-db",
            "-f",
            file,
        ]);
        let balancer = Self(
            command
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()
                .io("cannot run", "haproxy")?,
        );
        crate::wait::until(
            "the load balancer listens",
            std::time::Duration::from_secs(20),
            50,
            || Ok(!run(&mut workstation.command(["ss", "-Hltn", "sport = :23306"]))?.is_empty()),
        )?;
        Ok(Some(balancer))
    }
}

impl Drop for Balancer {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
