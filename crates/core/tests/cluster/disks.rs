//! Disks that hang, and devices that guard disks alone.

use quorate_core::api::reason::WaitCode;

use super::*;

/// A pair whose only fence device keeps a node from the shared disk, and leaves it on.
fn gated() -> Cluster {
    let text = "\
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive san stonith:fence_scsi params pcmk_host_list=\"n1 n2\" meta provides=unfencing
location db-first db 100: n1
";
    let mut cluster = Cluster::new(&["n1", "n2"], text);
    cluster.run(5_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
    cluster
}

/// Its daemon ended after a minute for the sake of the other one, which may not go on alone by such a device's word.
#[test]
fn a_hung_disk_ends_no_service_that_the_other_one_cannot_take_over() {
    let mut cluster = gated();
    cluster.hung_disks.insert("n1".to_owned());
    let request = Request::Attribute {
        node: "n1".into(),
        name: "rack".to_owned(),
        access: quorate_core::api::admin::Access::Set("7".to_owned()),
        lifetime: quorate_core::api::admin::Lifetime::Forever,
        who: "ann".to_owned(),
    };
    cluster.ask("n1", request);
    cluster.run(200_000);
    let told = cluster.text();
    let view = cluster.hosts["n1"]
        .node
        .as_ref()
        .expect("n1 runs")
        .local_view();
    assert!(
        view.wait_codes
            .iter()
            .any(|code| code == WaitCode::DiskHung.as_str()),
        "{told}"
    );
    assert!(cluster.hosts["n1"].node.is_some(), "{told}");
    assert_eq!(cluster.count("san off"), 0, "{told}");
    assert_eq!(cluster.active_on("n1"), ["db"], "{told}");
}

/// Each cut the other one's storage, and neither could go on.
#[test]
fn a_lost_link_costs_neither_of_them_its_storage() {
    let mut cluster = gated();
    cluster.cut_off("n1");
    cluster.run(60_000);
    assert_eq!(cluster.count("san off"), 0);
}

/// The device that guards the disk stands first: it cut n1 off, and the board that could have powered it off was never asked.
#[test]
fn of_a_pair_the_device_that_switches_power_is_asked() {
    let text = "\
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive san stonith:fence_scsi params pcmk_host_list=\"n1 n2\" meta provides=unfencing
primitive st1 stonith:external/ipmi params hostname=n1
primitive st2 stonith:external/ipmi params hostname=n2
location db-first db 100: n1
";
    let mut cluster = Cluster::new(&["n1", "n2"], text);
    cluster.run(5_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
    cluster.cut("n1");
    cluster.run(30_000);
    let told = cluster.text();
    assert_eq!(cluster.count("san off"), 0, "{told}");
    assert_eq!(cluster.count("db start n2"), 1, "{told}");
}

#[test]
fn a_witness_without_access_to_the_disks_is_not_unfenced() {
    let text = "\
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive san stonith:fence_mpath params pcmk_host_map=\"n1:1;n2:2\" meta provides=unfencing
location san-not-on-witness san -inf: w
location db-first db 100: n1
";
    let mut cluster = Cluster::new(&["n1", "n2", "w"], text);
    cluster.run(20_000);
    let told = cluster.text();
    assert_eq!(cluster.active_on("n1"), ["db"], "{told}");
    let unfenced = cluster
        .state("n1")
        .fencing
        .iter()
        .map(|it| it.target.0.as_str());
    let unfenced = std::collections::BTreeSet::from_iter(unfenced);
    assert_eq!(Vec::from_iter(unfenced), ["n1", "n2"], "{told}");
}
