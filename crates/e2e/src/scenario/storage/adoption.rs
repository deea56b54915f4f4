//! Gives the pair's database to a real Pacemaker with SBD, and has Quorate adopt that cluster.

use quorate_lab::vm::SBD_DISK;
use quorate_lab::{Host, LabError};
use quorate_model::{crm, xml};

use super::by_hand::{self, SETTLE};
use super::{DETECTION_MS, wait_until};
use crate::cluster::corosync_settings;

const REMOVE_QUORATE: &str = "set -e
    systemctl -q disable --now quorate
    systemctl -q disable --now quorate-sbd
    rm -rf /etc/quorate /var/lib/quorate /var/lib/quorate-site /run/quorate /usr/sbin/quorate /usr/lib/ocf/resource.d/quorate
    rm -rf /etc/systemd/system/quorate* /usr/lib/systemd/system/quorate*";

/// The image has the packages. SBD gets the integration that distributions turn on.
const INSTALL_PACEMAKER: &str = r"set -e
    printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d; chmod 755 /usr/sbin/policy-rc.d
    dpkg --force-unsafe-io --install /opt/pacemaker/*.deb
    rm /usr/sbin/policy-rc.d
    printf 'SBD_PACEMAKER=yes\nSBD_SYNC_RESOURCE_STARTUP=yes\n' >>/etc/default/sbd
    systemctl -q enable sbd";

/// Removes Quorate from both servers, and starts Pacemaker with the older agents and `external/sbd`.
pub fn start_pacemaker(active: &Host, passive: &Host) -> Result<(), LabError> {
    let servers = [active, passive];
    active.shell(&format!("quorate --yes stop db && {SETTLE}"))?;
    by_hand::release_volume_group(active)?;
    let set_up = |host: &Host| {
        by_hand::write_lvm_settings(host)?;
        host.shell(REMOVE_QUORATE)?;
        host.shell(INSTALL_PACEMAKER)?;
        let settings = corosync_settings(&servers, 2 * DETECTION_MS);
        host.write("/etc/corosync/corosync.conf", &settings)?;
        host.shell("sync; systemctl daemon-reload; systemctl start --no-block pacemaker")
    };
    std::thread::scope(|scope| {
        let other = scope.spawn(|| set_up(passive));
        set_up(active).and(other.join().expect("the set-up does not panic"))
    })?;
    let text = format!(
        "{}primitive sbd stonith:external/sbd params sbd_device=/dev/disk/by-id/dm-uuid-mpath-{SBD_DISK} op monitor interval=300 timeout=60
property stonith-timeout=90s load-threshold=10000%
rsc_defaults resource-stickiness=100
op_defaults timeout=60s\n",
        by_hand::older_agents()
    );
    let mut configuration = crm::parse(&text).0.into_configuration();
    configuration.nodes.clear();
    active.write("/root/db.xml", &xml::write::configuration(&configuration))?;
    wait_until("Pacemaker has both nodes", 5000, || {
        let nodes = active.shell("crm_mon -1 --output-as=xml || true")?;
        Ok(nodes.matches("online=\"true\"").count() == 2 && nodes.contains("present=\"true\""))
    })?;
    active
        .shell("cibadmin --modify --allow-create --scope configuration --xml-file /root/db.xml && crm_resource --wait --timeout 300s")
        .map(drop)
}
