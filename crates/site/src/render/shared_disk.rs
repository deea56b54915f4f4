//! MariaDB on shared disks: the servers' files, the resources, and fencing through the disks.

use std::fmt::Write as _;

use super::names::{DATABASE, DATABASE_GROUP, MULTIPATH, SBD, VOLUME_GROUP};
use super::{ERROR_LOG, File, cluster, database};
use crate::site::storage::{Storage, device, partition, reservation_key};
use crate::site::{Role, Site};

/// A server's files, without LVM's.
pub fn files(site: &Site, storage: &Storage, host: &str) -> Vec<File> {
    let table = site.distribution();
    let options = format!(
        "[mysqld]\nuser = mysql\ndatadir = {}\nbind_address = {}\n{}",
        storage.data_directory(),
        site.virtual_address(),
        database::own_options(
            site,
            &["innodb_flush_log_at_trx_commit", "skip_name_resolve"]
        ),
    );
    let partitions = storage.disks.iter().map(|wwid| partition(wwid));
    let mut files = vec![
        File::new(
            format!("{}/75-quorate.cnf", table.option_directory),
            &options,
        )
        .restarting(DATABASE),
        File::new(
            "/etc/multipath/conf.d/quorate.conf",
            &multipath(storage, host),
        )
        .restarting(MULTIPATH),
        // Quorate is ordered after this target. Without `blk-availability` there, the agent would reload systemd during a failover.
        waiting_for("resource-agents-deps.target", partitions),
    ];
    if let Some(wwid) = &storage.sbd {
        let settings = format!(
            "SBD_DEVICE={}\nSBD_WATCHDOG_DEV={}\nSBD_STARTMODE=always\nSBD_TIMEOUT_ACTION=noflush,reboot\n",
            device(wwid),
            site.watchdog.as_deref().unwrap_or_default()
        );
        files.push(File::new(table.sbd_file, &settings).restarting(SBD));
        files.push(waiting_for(
            &format!("{SBD}.service"),
            [device(wwid)].into_iter(),
        ));
    }
    files
}

/// Makes a unit start after the devices have appeared, and stop before what provides them.
fn waiting_for(unit: &str, devices: impl Iterator<Item = String>) -> File {
    let escaped = |path: String| path[1..].replace('-', r"\x2d").replace('/', "-") + ".device";
    let units = Vec::from_iter(devices.map(escaped)).join(" ");
    let text = format!(
        "[Unit]\nWants={units}\nAfter={units}\nAfter=multipathd.service iscsi.service blk-availability.service\n"
    );
    File::new(
        format!("/etc/systemd/system/{unit}.d/quorate-site.conf"),
        &text,
    )
}

fn multipath(storage: &Storage, host: &str) -> String {
    let mut text = String::new();
    if storage.reservations {
        // mpathpersist 0.9.4 does not find a key in a disk's own section: it could register, but not fence.
        let key = reservation_key(host);
        let _ = writeln!(text, "defaults {{\n    reservation_key 0x{key}\n}}");
    }
    text += "multipaths {\n";
    for wwid in &storage.disks {
        // Without a limit, I/O waits for a path forever, and nothing fails over. Four checks outlast the failover of an array's controller.
        let _ = writeln!(
            text,
            "    multipath {{\n        wwid {wwid}\n        no_path_retry 4"
        );
        text += "    }\n";
    }
    if let Some(wwid) = &storage.sbd {
        let _ = writeln!(
            text,
            "    multipath {{\n        wwid {wwid}\n        no_path_retry fail\n    }}"
        );
    }
    text + "}\n"
}

/// LVM's settings for a server whose own lvm.conf has the global filter `own_filter`.
pub fn lvm_settings(storage: &Storage, own_filter: &[String]) -> String {
    let mut rules = Vec::from_iter(
        storage
            .disks
            .iter()
            .map(|wwid| format!("a|^{}$|", partition(wwid))),
    );
    rules.push("r|^/dev/disk/by-path/.*-iscsi-|".into());
    rules.push("r|^/dev/disk/by-path/.*fc-|".into());
    rules.extend_from_slice(own_filter);
    let rules = Vec::from_iter(rules.iter().map(|rule| crate::quote::double(rule)));
    format!(
        "global {{\n    system_id_source = \"uname\"\n}}\ndevices {{\n    global_filter = [ {} ]\n}}\n",
        rules.join(", ")
    )
}

/// The file for [`lvm_settings`]. LVM reads it after lvm.conf, which stays the operator's.
pub fn lvm_file(settings: &str) -> File {
    File::new("/etc/lvm/lvmlocal.conf", settings)
}

/// The group of resources, and the fence devices on the disks.
pub fn configuration(site: &Site, storage: &Storage) -> String {
    let table = site.distribution();
    format!(
        r#"{fencing}primitive {VOLUME_GROUP} ocf:heartbeat:LVM-activate params vgname={group} vg_access_mode=system_id \
    op start timeout=90s op stop timeout=90s op monitor interval=30s timeout=90s \
    meta migration-threshold=1 failure-timeout=10min
primitive db-fs ocf:heartbeat:Filesystem params device={volume} directory={directory} fstype=ext4 \
    op start timeout=120s op stop timeout=120s op monitor interval=20s timeout=60s OCF_CHECK_LEVEL=20 \
    meta migration-threshold=1 failure-timeout=10min
primitive db-address ocf:heartbeat:IPaddr2 params ip={address} \
    op start timeout=60s op stop timeout=60s op monitor interval=10s timeout=60s \
    meta failure-timeout=10min
primitive {DATABASE} ocf:quorate:mariadb \
    params config={config} datadir={data} socket={socket} pid={pid} log={ERROR_LOG} \
    op start timeout=600s op stop timeout=120s op monitor interval=20s timeout=60s \
    meta migration-threshold=3 failure-timeout=10min
group {DATABASE_GROUP} {VOLUME_GROUP} db-fs db-address {DATABASE} meta resource-stickiness=100
"#,
        fencing = fencing(site, storage),
        group = storage.volume_group,
        volume = storage.volume_device(),
        directory = storage.directory,
        address = site.virtual_address(),
        config = table.option_file,
        data = storage.data_directory(),
        socket = table.database_socket,
        pid = table.database_socket.replace(".sock", ".pid"),
    )
}

/// The devices, and their order after the BMC.
fn fencing(site: &Site, storage: &Storage) -> String {
    let servers = site.servers();
    let mut devices = Vec::new();
    if storage.reservations {
        let keys = servers
            .iter()
            .map(|host| format!("{host}:{}", reservation_key(host)));
        let definition = format!(
            "fence_mpath \\\n    params devices=\"{}\" pcmk_host_map=\"{}\" \\\n    meta provides=unfencing",
            Vec::from_iter(storage.disks.iter().map(|wwid| device(wwid))).join(","),
            Vec::from_iter(keys).join(";"),
        );
        devices.push(("fence-disks", definition));
    }
    if let Some(wwid) = &storage.sbd {
        // The agent waits for twice the timeout.
        let definition = format!(
            "fence_sbd \\\n    params devices={} pcmk_host_list=\"{}\" pcmk_reboot_timeout={}s \\\n    meta",
            device(wwid),
            servers.join(" "),
            2 * storage.sbd_timeout_s + 60,
        );
        devices.push(("fence-sbd", definition));
    }
    let mut text = String::new();
    for (id, definition) in &devices {
        let _ = writeln!(
            text,
            "primitive {id} stonith:{definition} failure-timeout=5min \\\n    op start timeout=60s op stop timeout=60s op monitor interval=60s timeout=60s"
        );
        // A witness has no access to the disks.
        for host in site.names(Role::is_witness) {
            let _ = writeln!(text, "location {id}-not-on-{host} {id} -inf: {host}");
        }
    }
    let with_bmc = cluster::fenced_hosts(site);
    let levels = |host: &&str| {
        let bmc = with_bmc.contains(host).then(|| format!("fence-{host}"));
        let ids = Vec::from_iter(
            bmc.into_iter()
                .chain(devices.iter().map(|(id, _)| (*id).to_owned())),
        );
        (ids.len() > 1).then(|| format!(" \\\n    {host}: {}", ids.join(" ")))
    };
    let topology: String = servers.iter().filter_map(levels).collect();
    if !topology.is_empty() {
        let _ = writeln!(text, "fencing_topology{topology}");
    }
    text
}
