//! The two set-ups that no blueprint writes: the appendix of a 2011 OpenStack guide to MySQL under Pacemaker, and DRBD. Both keep the database's rows.

use std::fmt::Write as _;

use quorate_lab::vm::LOCAL_DISK;
use quorate_lab::{BMC_PASSWORD, BMC_USER, Host, LabError, Link, VIRTUAL_ADDRESS, bmc_address};
use serde_json::Value;

use super::failure;

pub const SETTLE: &str = "quorate tool crm_resource --wait --timeout 300s";
const GROUP: &str = "lvm-fs-ip-mysql-g";

/// Settings for the `LVM` agent, which requires a `volume_list` that does not name the shared volume group.
const LVM_SETTINGS: &str =
    "devices {\n filter = [ \"r|/dev/sd*|\" ]\n}\nactivation {\n volume_list = []\n}\n";

fn lifecycle(start: &str, stop: &str) -> String {
    format!("op start interval=0 timeout={start} op stop interval=0 timeout={stop}")
}

/// The database's group with the older agents `LVM` and `mysql`, filled in for the lab.
pub fn older_agents() -> String {
    format!(
        r#"node server1
node server2
primitive db-fs-p ocf:heartbeat:Filesystem params device=/dev/db-vg/db-vol directory=/dbmnt fstype=ext4 \
    op start interval=0 timeout=120 op monitor interval=60 timeout=60 OCF_CHECK_LEVEL=20 op stop interval=0 timeout=240
primitive db-lvm-p ocf:heartbeat:LVM params volgrpname=db-vg exclusive=true {lvm}
primitive db-mysql-p ocf:heartbeat:mysql params binary=/usr/sbin/mysqld config=/etc/mysql/my.cnf datadir=/dbmnt/mysql \
    pid=/var/run/mysqld/mysqld.pid socket=/var/run/mysqld/mysqld.sock additional_parameters="--bind-address={VIRTUAL_ADDRESS} " \
    {mysql} op monitor interval=20s timeout=30s
primitive nova-ip-p ocf:heartbeat:IPaddr2 params ip={VIRTUAL_ADDRESS} nic=service op monitor interval=5s
group {GROUP} db-lvm-p db-fs-p nova-ip-p db-mysql-p meta target-role=Started
"#,
        lvm = lifecycle("30", "30"),
        mysql = lifecycle("120s", "120s"),
    )
}

/// That group, with `external/ipmi`.
fn appendix() -> String {
    let mut text = older_agents();
    for index in 1..=2 {
        let _ = write!(
            text,
            "primitive ipmilan-server{index}-p stonith:external/ipmi params hostname=server{index} ipaddr={} userid={BMC_USER} passwd={BMC_PASSWORD} \\
    {} op monitor interval=60 timeout=60 start-delay=0
location loc-ipmilan-server{index} ipmilan-server{index}-p -inf: server{index}\n",
            bmc_address(index),
            lifecycle("60", "60"),
        );
    }
    text
}

/// Undoes what the `LVM-activate` agent needs.
pub fn release_volume_group(host: &Host) -> Result<(), LabError> {
    host.shell("vgchange --yes --systemid '' db-vg && vgchange --setautoactivation y db-vg")
        .map(drop)
}

/// The file is no longer the site's. With its record, `status` would report it as edited.
pub fn write_lvm_settings(host: &Host) -> Result<(), LabError> {
    host.write("/etc/lvm/lvmlocal.conf", LVM_SETTINGS)?;
    host.shell("rm /var/lib/quorate-site/files/*lvmlocal* && sync")
        .map(drop)
}

/// Which of the storage findings `quorate check` reports for the host itself.
fn findings(host: &Host) -> Result<usize, LabError> {
    let output = host.output([
        "quorate",
        "--json",
        "--socket",
        "/nonexistent",
        "check",
        "/root/db.crm",
    ])?;
    let report: Value = serde_json::from_slice(&output.stdout)
        .map_err(|error| failure(format!("`quorate check`: {error}")))?;
    let report = report.to_string();
    let codes = [
        "volume-group-at-boot",
        "single-paths-exposed",
        "mounted-at-boot",
    ];
    Ok(codes
        .iter()
        .filter(|code| report.contains(&format!("\"code\":\"{code}\"")))
        .count())
}

/// Replaces the site's configuration with the appendix, which uses the `LVM` agent. On the way, `check` must find three mistakes.
pub fn use_appendix(active: &Host, passive: &Host) -> Result<(), LabError> {
    active.shell(&format!("quorate --yes stop db && {SETTLE}"))?;
    active.write("/root/db.crm", &appendix())?;
    release_volume_group(active)?;
    active.shell(
        "set -e; rm /etc/lvm/lvmlocal.conf; echo '/dev/db-vg/db-vol /dbmnt ext4 defaults 0 2' >>/etc/fstab",
    )?;
    let before = findings(active)?;
    active.shell("sed -i /dbmnt/d /etc/fstab")?;
    [active, passive]
        .into_iter()
        .try_for_each(write_lvm_settings)?;
    let after = findings(active)?;
    if (before, after) != (3, 0) {
        return Err(failure(format!(
            "`quorate check` found {before} of 3 storage mistakes, and {after} after they were corrected"
        )));
    }
    active
        .shell(&format!(
            "quorate --yes apply --no-wait /root/db.crm && {SETTLE}"
        ))
        .map(drop)
}

/// Moves the database from the appendix's volume to DRBD on the servers' own disks, with the shipped examples.
pub fn use_drbd(active: &Host, passive: &Host) -> Result<(), LabError> {
    let resource = include_str!("../../../../../examples/drbd/r0.res")
        .replace("/dev/sdb", LOCAL_DISK)
        .replace("203.0.113", Link::Link2.network());
    let configuration = include_str!("../../../../../examples/drbd/db.crm")
        .replace("192.0.2.10", VIRTUAL_ADDRESS)
        .replace("198.51.100.1", &bmc_address(1))
        .replace("198.51.100.2", &bmc_address(2))
        .replace(
            "username=admin",
            &format!("username={BMC_USER} cipher=3 power_wait=0"),
        );
    for host in [active, passive] {
        // DRBD needs the node's name as the host name. A server that has not rebooted still has its long one.
        host.run(["hostname", host.name()])?;
        host.write("/etc/drbd.d/r0.res", &resource)?;
        // The links are what the package quorate-compat installs. The console is the lab's record of DRBD's roles.
        host.shell(
            "set -e; for name in $(quorate tool --list); do ln -sf quorate /usr/sbin/$name; done
             echo kernel.printk=7 >/etc/sysctl.d/lab.conf; sysctl -qp /etc/sysctl.d/lab.conf
             sed -i 's/usage-count yes/usage-count no/' /etc/drbd.d/global_common.conf
             drbdadm create-md r0; drbdadm up r0; sync",
        )?;
    }
    active.write("/root/db.crm", &configuration)?;
    active.shell(&format!(
        "set -e; drbdadm wait-connect r0; drbdadm new-current-uuid --clear-bitmap r0/0; drbdadm primary r0
         mkfs.ext4 -q /dev/drbd0; mount /dev/drbd0 /mnt
         quorate --yes stop db-mysql-p; {SETTLE}; cp -a /dbmnt/mysql /mnt; umount /mnt; drbdadm secondary r0
         quorate --yes stop {GROUP}; {SETTLE}
         quorate --yes apply --no-wait /root/db.crm; {SETTLE}"
    ))
    .map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The original is third-party text, so it is kept outside the source tree.
    #[test]
    fn the_appendix_equals_the_original_with_its_placeholders_filled_and_one_error_fixed() {
        let start = "\nnode SERVER1\n";
        let Some(text) = quorate_testing::document(start) else {
            return;
        };
        let mut original = text[text.find(start).unwrap()..].to_owned();
        for (old, new) in [
            ("SERVER1_IPMI_IP", bmc_address(1).as_str()),
            ("SERVER2_IPMI_IP", &bmc_address(2)),
            ("SERVER", "server"),
            ("MYSQL_VIP", VIRTUAL_ADDRESS),
            ("MYSQL_INTERFACE", "service"),
            ("ADD_PASSWORD_HERE", BMC_PASSWORD),
            (" glance-ip-p", ""),
        ] {
            original = original.replace(old, new);
        }
        let read = |text: &str| {
            let mut configuration = quorate_model::crm::parse(text).0.configuration().clone();
            configuration
                .resources
                .sort_by_key(|resource| format!("{resource:?}"));
            configuration
        };
        assert_eq!(read(&appendix()), read(&original));
    }
}
