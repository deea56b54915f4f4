//! Two sites in one lab. The first has `site.toml` and the usual hosts. The second has `west.toml`, and follows it at first.

use std::path::Path;
use std::time::Duration;

use quorate_lab::run::run;
use quorate_lab::{
    Distribution, Host, LAB_ADDRESS, Lab, LabError, LabOptions, Link, VIRTUAL_ADDRESS, Zones,
};
use serde_json::Value;

use super::{CONTROLLERS, Services, Site, TIEBREAKER};
use crate::wait::{failure, until};
use crate::{Workstation, saved};

/// The second site's hosts. The last one is its tiebreaker.
pub const WEST: [&str; 3] = ["west01", "west02", "west03"];
/// Its file.
pub const WEST_FILE: &str = "west.toml";
/// The time from one site to the other. A round trip takes twice as long.
const DELAY_MS: u16 = 15;

/// The hosts of both sites on one network, before anything is installed.
#[must_use]
pub fn neighbours(name: &str) -> LabOptions {
    saved::bare_hosts(name, &[&CONTROLLERS[..], &[TIEBREAKER], &WEST].concat())
}

/// Both sites in zones of their own, from a saved copy.
pub fn restore(name: &str, program: &Path) -> Result<Lab, LabError> {
    let options = LabOptions {
        zones: Zones {
            of_hosts: vec![1, 1, 1, 2, 2, 2],
            delay_ms: DELAY_MS,
        },
        ..neighbours(name)
    };
    saved::restore("pair", &options, program, 1000, |lab| {
        let site = Site::open(lab, program)?;
        site.write(Services::Database, 1000)?;
        site.workstation
            .edit("site.toml", VIRTUAL_ADDRESS, &lab.zones()[0].address(100))?;
        site.up()?;
        write_west(
            &site,
            Services::Database,
            &lab.zones()[1].address(100),
            "debian-13",
        )?;
        site.workstation.build()?;
        up_west(&site.workstation, "debian-13")?;
        site.workstation.render_clients()
    })
}

/// Writes the second site's file as the guide says, and adds `[other_site]` to the first's. The second has no fence devices.
pub fn write_west(
    site: &Site<'_>,
    services: Services,
    address: &str,
    distribution: &str,
) -> Result<(), LabError> {
    let workstation = &site.workstation;
    let named = |name: &str| {
        Ok::<_, LabError>(format!(
            "{name}={}",
            site.lab.host(name)?.address(Link::Service)
        ))
    };
    let kind = match services {
        Services::Database => ["mariadb", "--servers"],
        Services::Keystone => ["openstack", "--controllers"],
    };
    let mut blueprint = workstation.quorate(&[
        "blueprint",
        kind[0],
        kind[1],
        &format!("{},{}", named(WEST[0])?, named(WEST[1])?),
    ]);
    blueprint.args([
        "--tiebreaker",
        &named(WEST[2])?,
        "--vip",
        address,
        "--clients",
        LAB_ADDRESS,
        "--fence",
        "none",
    ]);
    run(blueprint.args([
        "--distribution",
        distribution,
        "--follow",
        "site.toml",
        "--output",
        WEST_FILE,
    ]))?;

    let (east, west) = (workstation.read("site.toml")?, workstation.read(WEST_FILE)?);
    let part = |text: &'_ str, from: &str| {
        text.find(from)
            .ok_or_else(|| failure(format!("a site file lacks {from}")))
    };
    let detection = east
        .lines()
        .find(|line| line.starts_with("detection_ms"))
        .unwrap_or_default();
    let west = [
        &west[..part(&west, "\n[services.")?],
        &east[part(&east, "\n[services.")?..],
        &west[part(&west, "\n[other_site]")?..],
    ]
    .concat();
    let west = west
        .replace("[sizes]", "[sizes]\ncores = 2\nmemory_gb = 1\ndisk_gb = 4")
        .replace("# max_connections", "max_connections");
    workstation.write(WEST_FILE, &west.replace("detection_ms = 1000", detection))?;
    workstation.write(
        "site.toml",
        &format!("{east}\n[other_site]\nfile = \"{WEST_FILE}\"\n"),
    )
}

/// Runs `quorate up` for the second site, with its progress on standard error.
pub fn up_west(workstation: &Workstation, distribution: &str) -> Result<(), LabError> {
    let site = quorate_site::file::Site::parse(WEST_FILE, &workstation.read(WEST_FILE)?)
        .map_err(|error| failure(error.message))?;
    Distribution::ensure(distribution)?.provide(&quorate_site::blueprint::packages(&site))?;
    let mut up = workstation.quorate(&[
        "up",
        WEST_FILE,
        "--yes",
        "--ssh-config",
        Workstation::SSH_CONFIG,
    ]);
    match up.stdout(std::io::stderr()).status() {
        Ok(status) if status.success() => Ok(()),
        _ => Err(failure("`quorate up` of the second site failed")),
    }
}

/// One of the two sites.
#[derive(Debug, Clone, Copy)]
pub struct Side<'l>(pub &'l [Host]);

impl<'l> Side<'l> {
    /// The first site, and the second.
    #[must_use]
    pub fn both(lab: &'l Lab) -> [Self; 2] {
        let (east, west) = lab.hosts().split_at(lab.hosts().len() - WEST.len());
        [Self(east), Self(west)]
    }

    /// The output of `quorate --json status` on a host that has quorum; `Null` if none has.
    #[must_use]
    pub fn status(self) -> Value {
        let answers = self
            .0
            .iter()
            .rev()
            .filter_map(|host| host.shell("timeout 5 quorate --json status; true").ok());
        answers
            .filter_map(|text| serde_json::from_str::<Value>(&text).ok())
            .find(|status| status["has_quorum"] == true)
            .unwrap_or_default()
    }

    /// Such as `primary`; empty if it has not reported one.
    #[must_use]
    pub fn role(self) -> String {
        self.status()["second_site"]["role"]
            .as_str()
            .unwrap_or_default()
            .to_owned()
    }

    /// Waits until it has a writer.
    pub fn writer(self) -> Result<&'l Host, LabError> {
        let mut found = None;
        until(
            "the site has a writer",
            Duration::from_secs(120),
            200,
            || {
                let status = self.status();
                found = self.0.iter().find(|host| {
                    status["galera"][0]["writer"] == host.name() && host.init().is_some()
                });
                Ok(found.is_some())
            },
        )?;
        found.ok_or_else(|| failure("the site has no writer"))
    }
}

/// Waits until both sites are healthy, and one follows the other. Returns the primary and the standby.
pub fn wait_paired(lab: &Lab) -> Result<[Side<'_>; 2], LabError> {
    let mut sides = Side::both(lab);
    let follows = |side: Side<'_>, role: &str, other_role: &str| {
        let pair = &side.status()["second_site"];
        pair["role"] == role && pair["other_role"] == other_role
    };
    until(
        "one site follows the other",
        Duration::from_secs(420),
        300,
        || {
            sides.swap(0, 1);
            Ok(follows(sides[0], "primary", "standby") && follows(sides[1], "standby", "primary"))
        },
    )?;
    saved::wait_healthy(lab).map(|()| sides)
}
