//! MariaDB on shared disks: the servers' files, the resources, and fencing through the disks.

mod disks;
mod server;
mod settings;
mod steps;
mod volume;

use quorate_probe::settings as probes;

pub use settings::Storage;

use super::{Endpoint, Event, Reach, Service};
use crate::Result;
use crate::common::mariadb::{self, ERROR_LOG};
use crate::common::shared_disk::DATABASE;
use crate::common::watchdog::{self, SBD_UNIT};
use crate::common::{address, fencing, security};
use crate::distribution::Family;
use crate::file::{Role, Site, Source};
use crate::plan::Phase;
use crate::secrets::Secrets;
use crate::steps::files::File;
use crate::steps::restart::Unit;
use crate::steps::{Run, Steps, in_turn, on_each};
use crate::template::template;
use settings::{device, reservation_key};

/// The resource of the volume group.
const VOLUME_GROUP: &str = "db-lvm";

const MULTIPATH_UNIT: &str = "multipathd";

/// LVM reads it after lvm.conf, which stays the operator's.
const LVM_FILE: &str = "/etc/lvm/lvmlocal.conf";

pub struct SharedDisk<'a>(pub &'a Storage);

impl Service for SharedDisk<'_> {
    fn name(&self) -> &str {
        "shared_disk"
    }

    fn is_on(&self, role: Role) -> bool {
        role == Role::Server
    }

    fn validate(&self, site: &Site, source: &Source<'_>) -> Result<()> {
        self.0.validate(site, source)?;
        mariadb::validate(site, source)
    }

    fn secrets(&self, site: &Site) -> Vec<String> {
        mariadb::secrets(site)
    }

    fn packages(&self, site: &Site, _: Role) -> Vec<&'static str> {
        let scsi_tools = match site.distribution().family {
            Family::Debian => "sg3-utils",
            Family::Suse => "sg3_utils",
        };
        let mut packages = site.distribution().base_packages.to_vec();
        packages.extend(mariadb::installation(site).packages);
        packages.extend(["lvm2", "multipath-tools", "kpartx", "parted"]);
        packages.extend([scsi_tools, "e2fsprogs", "procps"]);
        let agents = [
            self.0.reservations.then_some("fence_mpath"),
            self.0.sbd.as_ref().map(|_| "fence_sbd"),
        ];
        packages.extend((agents.into_iter().flatten()).flat_map(|it| fencing::packages(site, it)));
        packages.extend(self.0.sbd.as_ref().map(|_| "sbd"));
        packages
    }

    fn units(&self, _: &Site, _: Role) -> Vec<String> {
        vec![mariadb::UNIT.to_owned()]
    }

    fn endpoints(&self, _: &Site) -> Vec<Endpoint> {
        vec![Endpoint::new(mariadb::PORT, "MariaDB", Reach::Moving)]
    }

    fn certificate(&self, site: &Site, _: &str) -> Option<security::Certificate> {
        Some(mariadb::certificate(site))
    }

    /// LVM's file is not among them, because it contains the host's own filter.
    fn files(&self, site: &Site, secrets: &Secrets, host: &str) -> Vec<File> {
        let storage = self.0;
        let options = template!(Options, "server.cnf", {
            "data": storage.data_directory(),
            "address": site.virtual_address(),
            "options": mariadb::options(site, &mariadb::DEFAULTS),
        });
        let multipath = template!(Words, "multipath.conf", {
            "key": storage.reservations.then(|| reservation_key(host)),
            "disks": storage.disks,
            "sbd": storage.sbd,
        });
        let mut files = vec![
            mariadb::account_file(secrets),
            mariadb::option_file(site, &options).restarting(server::database_unit()),
            File::new("/etc/multipath/conf.d/quorate.conf", &multipath)
                .restarting(Unit::systemd(MULTIPATH_UNIT)),
            // Quorate is ordered after this target. Without `blk-availability` there, the agent would reload systemd during a failover.
            waiting_for("resource-agents-deps.target", &storage.partitions()),
        ];
        if let Some(wwid) = &storage.sbd {
            let path = match site.distribution().family {
                Family::Debian => "/etc/default/sbd",
                Family::Suse => "/etc/sysconfig/sbd",
            };
            let text = template!(Shell, "sbd", {"device": device(wwid), "watchdog": site.watchdog});
            files.push(File::new(path, &text).restarting(Unit::systemd(SBD_UNIT)));
            files.push(waiting_for(&format!("{SBD_UNIT}.service"), &[device(wwid)]));
        }
        files
    }

    fn watch(&self, site: &Site, host: &str, all: &mut probes::Settings) {
        let (ip, is_candidate) = (site.virtual_address(), self.is_on(site.hosts[host].role));
        all.database = is_candidate.then(|| mariadb::watched(site, DATABASE, Vec::new()));
        all.address = Some(probes::Address {
            ip,
            resource: "db-address".to_owned(),
            is_candidate,
            is_shared: false,
        });
        all.services.push(probes::Service {
            redundancy: probes::Redundancy::Failover,
            ..mariadb::probed(site, DATABASE, Some(ip))
        });
        all.disks
            .extend(is_candidate.then(|| self.0.data_directory().into()));
    }

    fn resources(&self, site: &Site, _: &Secrets) -> String {
        let (storage, paths) = (self.0, mariadb::installation(site));
        fence_devices(site, storage)
            + &template!(Crm, "resources.crm", {
                "lvm": VOLUME_GROUP,
                "database": DATABASE,
                "group": storage.volume_group,
                "volume": storage.volume_device(),
                "directory": storage.directory,
                "unfit": quorate_model::UNFIT_ATTRIBUTE,
                "address": address::primitive(site, "db-address", [60, 10]),
            "provider": crate::common::address::provider_primitive(site, "db-address-provider"),
                "config": paths.option_file,
                "data": storage.data_directory(),
                "socket": paths.socket,
                "pid": paths.socket.replace(".sock", ".pid"),
                "log": ERROR_LOG,
            })
    }

    fn inspect(&self, run: &Run<'_>, _: &str) -> Result<()> {
        mariadb::reachable::refuse_fixed_options(run, &run.names(|role| !role.is_witness()))?;
        disks::inspect(run, self.0)
    }

    fn steps<'a>(&'a self, run: &'a Run<'a>, phase: Phase) -> Steps<'a> {
        let storage = self.0;
        match phase {
            Phase::Prepare => in_turn([
                on_each(run.servers(), |host| server::prepare(run, storage, host)),
                security::renew(run),
                disks::prepare(run, storage),
                volume::prepare(run, storage),
                server::record_id(run),
            ]),
            Phase::Joined => watchdog::set_up(run, storage.sbd.is_some()),
            Phase::Refresh if !storage.reservations => disks::clear_reservations(run, storage),
            Phase::Start => steps::start(run, storage),
            _ => Steps::default(),
        }
    }

    fn on(&self, run: &Run<'_>, lead: &str, host: &str, event: Event<'_>) -> Result<()> {
        match event {
            Event::Restarting(_) => mariadb::reachable::note(run, host),
            Event::Restarted(_) => mariadb::reachable::compare(run, host),
            Event::Updated => server::remove_stray_database(run, self.0, host),
            Event::Returned => mariadb::upgrade_tables(run, steps::wait_for_database(run, lead)?),
            _ => Ok(()),
        }
    }
}

/// Makes a unit start after the devices have appeared, and stop before what provides them.
fn waiting_for(unit: &str, devices: &[String]) -> File {
    let text = template!(Systemd, "wait-for-devices.conf", {"devices": devices});
    File::new(
        format!("/etc/systemd/system/{unit}.d/quorate-site.conf"),
        &text,
    )
}

/// LVM's settings for a server whose own lvm.conf has the global filter `own_filter`.
fn lvm_settings(storage: &Storage, own_filter: &[String]) -> String {
    template!(Options, "lvmlocal.conf", {"partitions": storage.partitions(), "own_filter": own_filter})
}

/// The devices on the disks, and their order after the BMC.
fn fence_devices(site: &Site, storage: &Storage) -> String {
    let servers = site.servers();
    let mut devices = Vec::from_iter(storage.reservations.then(|| "fence-disks".to_owned()));
    devices.extend(storage.sbd.as_ref().map(|_| "fence-sbd".to_owned()));
    let levels = servers.iter().filter_map(|host| {
        let ids = [fencing::levels_of(site, host), devices.clone()].concat();
        (ids.len() > 1).then_some((host, ids))
    });
    let key = |host: &&str| format!("{host}:{}", reservation_key(host));
    template!(Crm, "fencing.crm", {
        "devices": devices,
        "disks": storage.devices(),
        "keys": Vec::from_iter(servers.iter().map(key)),
        "sbd": storage.sbd.as_deref().map(device),
        "sbd_timeout_s": storage.sbd_timeout_s,
        "servers": servers,
        "witnesses": site.names(Role::is_witness),
        "levels": Vec::from_iter(levels),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lvm_sees_only_the_partitions_and_keeps_the_hosts_own_filter() {
        let storage = Storage {
            disks: vec!["3600a".into(), "3600b".into()],
            ..Storage::default()
        };
        insta::assert_snapshot!("lvmlocal", lvm_settings(&storage, &[r#"r|"\d|"#.into()]));
    }
}
