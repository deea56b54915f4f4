//! DRBD's fence-peer handlers, unchanged, against three daemons. Only the kernel's side of DRBD is simulated.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use serde_json::Value;

use super::{Shell, is_installed};
use crate::cluster::daemons::{single, state_of, three};

const FENCE: &str = "/usr/lib/drbd/crm-fence-peer.9.sh";
const UNFENCE: &str = "/usr/lib/drbd/crm-unfence-peer.9.sh";

/// `drbdsetup events2` of a connected resource; `PEER_DISK` is the state of the peers' disks.
const DRBDSETUP: &str = r#"
echo "exists resource name:r0 role:Primary"
echo "exists device name:r0 volume:0 disk:UpToDate"
for id in 0 1 2; do
    [ "$id" = "$DRBD_MY_NODE_ID" ] && continue
    echo "exists connection name:r0 peer-node-id:$id role:Secondary"
    echo "exists peer-device name:r0 peer-node-id:$id volume:0 peer-disk:$PEER_DISK"
done
echo "exists -"
"#;

/// Gives a node the programs that the handlers expect of a DRBD host.
fn pretend_drbd(shell: &Shell<'_>) {
    let log = shell.node.root.join("handler.log");
    for (name, script) in [
        ("drbdsetup", DRBDSETUP.to_owned()),
        ("uname", format!("echo {}", shell.node.name)),
        ("logger", format!("exec cat >> '{}'", log.display())),
    ] {
        let path = shell.programs.join(name);
        fs::write(&path, format!("#!/bin/sh\n{script}\n")).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    }
}

/// Calls a handler as `drbdadm` does. Bit 0 of `up_to_date` is n1.
#[track_caller]
fn call(shell: &Shell<'_>, handler: &str, up_to_date: u8, expected: i32) {
    let id = shell.node.name[1..].parse::<u8>().unwrap() - 1;
    let peer_disk = if up_to_date == 0b111 {
        "UpToDate"
    } else {
        "DUnknown"
    };
    let ended = shell.run(&format!(
        "DRBD_RESOURCE=r0 DRBD_MY_NODE_ID={id} DRBD_NODE_ID_0=n1 DRBD_NODE_ID_1=n2 DRBD_NODE_ID_2=n3 \
         UP_TO_DATE_NODES={up_to_date:#x} PEER_DISK={peer_disk} {handler} --lock-dir \"$PWD/lock\""
    ));
    let log = fs::read_to_string(shell.node.root.join("handler.log"));
    assert_eq!(
        ended.code,
        expected,
        "{ended:?}\n{}",
        log.unwrap_or_default()
    );
}

fn promoted(status: &Value) -> Vec<&str> {
    let resources = status["resources"].as_array().into_iter().flatten();
    let active = resources.flat_map(|one| one["active"].as_array().into_iter().flatten());
    let promoted = active.filter(|one| one["role"] == "Promoted" && one["pending"].is_null());
    promoted.filter_map(|one| one["node"].as_str()).collect()
}

#[test]
fn drbds_handlers_keep_outdated_peers_from_being_promoted() {
    if !is_installed(&[FENCE, "/usr/lib/ocf/resource.d/heartbeat/Stateful"]) {
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let mut nodes = three(root.path());
    let state = |name| {
        format!(
            "params rule #uname eq {name} state={}/{name}/role",
            root.path().display()
        )
    };
    let text = format!(
        "# The replicated disk.\n\
         primitive disk ocf:heartbeat:Stateful params drbd_resource=r0 {}\n\
         clone disks disk meta promotable=true\n\
         location first disks role=Promoted 1000: n1\n\
         property stonith-enabled=false\n",
        ["n1", "n2", "n3"].map(state).join(" ")
    );
    let file = root.path().join("drbd.crm");
    fs::write(&file, &text).unwrap();
    nodes[0].good(&["apply", file.to_str().unwrap(), "--yes", "--no-host"]);
    let (survivors, leaving) = nodes.split_at_mut(2);
    let [n1, n2] = [&survivors[0], &survivors[1]].map(Shell::on);
    pretend_drbd(&n1);
    pretend_drbd(&n2);
    n1.node.until("n1 promoted", |s| promoted(s) == ["n1"]);
    let allowed =
        || n1.good("cibadmin -Q -A '//rsc_location//expression' | grep -o 'value=\"n.\"' | xargs");

    // 4: the peer is reachable and now counts as outdated. First n3, then n2 too, then the same again.
    call(&n1, FENCE, 0b011, 4);
    assert_eq!(allowed(), "value=n1 value=n2\n");
    call(&n1, FENCE, 0b001, 4);
    call(&n1, FENCE, 0b001, 4);
    assert_eq!(allowed(), "value=n1\n");

    // The file was written before the link broke.
    n1.good(&format!("quorate apply --yes --no-host {}", file.display()));
    assert_eq!(allowed(), "value=n1\n");

    // The other side of the broken link comes second and must fail.
    n2.node.until("the constraint", |s| {
        s["applied"].as_u64() >= n1.node.status().unwrap()["applied"].as_u64()
    });
    call(&n2, FENCE, 0b010, 1);
    assert_eq!(allowed(), "value=n1\n");

    // With the only good copy in standby, nothing is promoted until the peers have caught up.
    n1.good("quorate standby n1; crm_resource --wait");
    assert_eq!(promoted(&n1.node.status().unwrap()), [""; 0]);
    call(&n1, UNFENCE, 0b011, 0);
    n1.node.until("n2 promoted", |s| promoted(s) == ["n2"]);
    call(&n1, UNFENCE, 0b111, 0);
    assert_eq!(n1.configuration(), text);

    // 7: the peer is known to be down.
    leaving[0].signal("-TERM");
    leaving[0].end();
    n2.node.until("n3 gone", |s| state_of(s, "n3") == "OFFLINE");
    call(&n2, FENCE, 0b011, 7);
}

#[test]
fn a_handlers_constraint_survives_every_replacement_of_the_configuration() {
    if !is_installed(&["/usr/lib/ocf/resource.d/heartbeat/Stateful"]) {
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let node = single(root.path());
    let shell = Shell::on(&node);
    let text = "primitive disk ocf:heartbeat:Stateful meta target-role=Stopped\n\
                clone disks disk meta promotable=true\nproperty stonith-enabled=false\n";
    fs::write(node.root.join("old.crm"), text).unwrap();
    shell.good("quorate apply --yes --no-host old.crm; cibadmin -Q -o configuration >old.xml");
    // As the handler writes it with `--id-prefix stale --fencing-attribute site`.
    let place = r#"cibadmin -C -o constraints -X '<rsc_location rsc="disks" id="stale-r0-disks">
        <rule role="Master" score="-INFINITY" id="stale-r0-rule-disks">
        <expression attribute="site" operation="ne" value="east" id="stale-r0-expr-0-disks"/></rule></rsc_location>'"#;
    shell.good(place);
    let barrier = || shell.good("cibadmin -Q -o constraints");
    let placed = barrier();
    shell.good(
        "quorate show | sed s/east/west/ >other.crm; sed s/disks/mirror/ old.crm >renamed.crm",
    );
    for command in [
        "quorate apply --yes --no-host old.crm",
        "quorate apply --yes --no-host --force other.crm",
        "quorate apply --yes --no-host --update other.crm",
        "quorate restore --yes old.crm",
        "quorate configure --yes load replace old.crm",
        "quorate configure --yes load update other.crm",
        "{ echo erase; cat old.crm; } | quorate configure --yes",
        "cibadmin --replace -o configuration -x old.xml",
        "cibadmin --replace -o constraints -X '<constraints/>'",
    ] {
        shell.good(command);
        assert_eq!(barrier(), placed, "{command}");
    }
    assert!(
        shell
            .good("quorate plan --no-host old.crm")
            .contains("Keeping `stale-r0-disks`")
    );
    shell.fails(
        "quorate apply --yes --no-host renamed.crm",
        3,
        "stale replica",
    );
    shell.good("printf 'load update old.crm\\ndelete stale-r0-disks\\n' | quorate configure --yes");
    assert!(!barrier().contains("stale"));
}

/// The handler places its constraint only if `crm_mon` finds quorum in a copy of the CIB. That CIB does not list a witness.
#[test]
fn a_copy_of_the_cib_has_quorum_while_a_witness_leads() {
    let root = tempfile::tempdir().unwrap();
    let node = single(root.path());
    let leader = Shell::on(&node).good(
        r#"cibadmin -Q | sed 's/dc-uuid="n1"/dc-uuid="witness"/' >cib.xml
           CIB_file=cib.xml crm_mon --as-xml | grep current_dc"#,
    );
    for attribute in [r#"name="witness""#, r#"with_quorum="true""#] {
        assert!(leader.contains(attribute), "{leader}");
    }
}
