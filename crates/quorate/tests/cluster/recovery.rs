//! A majority is lost for good; a removed machine comes back.

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::cluster::daemons::{
    Node, form, join_by, one_resource, state_of, three_with_resource, where_is,
};

#[test]
fn one_of_three_goes_on_after_two_are_lost_for_good() {
    let root = tempfile::tempdir().unwrap();
    let Some((mut nodes, home)) = three_with_resource(root.path()) else {
        return;
    };
    assert_eq!(
        nodes[0].error_code(&["recover", "--lost", "n2", "--yes-they-are-off-for-good"]),
        "has-quorum"
    );
    let refused = nodes[0].quorate(&["--json", "standby", "n9"]);
    let refused: Value = serde_json::from_slice(&refused.stdout).unwrap();
    assert_eq!(refused["error"]["code"], "unknown-node", "{refused}");

    // The service's node is among the lost.
    let kept = nodes.iter().position(|n| n.name != home).unwrap();
    let survivor = nodes.remove(kept);
    for node in &mut nodes {
        node.kill();
    }
    let [first, second] = [nodes[0].name.clone(), nodes[1].name.clone()];
    survivor.until("no quorum, and nobody", |s| {
        let is_silent = |n: &Value| n["name"] == *survivor.name || n["is_online"] == false;
        s["has_quorum"] == false && s["nodes"].as_array().unwrap().iter().all(is_silent)
    });
    let vouch = "--yes-they-are-off-for-good";
    assert_eq!(
        survivor.error_code(&["recover", "--lost", &first, vouch]),
        "recover-unconfirmed"
    );
    let refused = survivor.bad(&["recover", "--lost", &first, vouch]);
    assert!(
        refused.contains(&second) && refused.contains("quorate recover --lost"),
        "{refused}"
    );
    let both = ["recover", "--lost", &first, "--lost", &second];
    // `--yes` is not enough, and what is at stake is said.
    let asked = survivor.quorate(&[&both[..], &["--yes"]].concat());
    let said = String::from_utf8_lossy(&asked.stderr).into_owned();
    assert_eq!(asked.status.code(), Some(7), "{said}");
    assert!(
        said.contains("but not this node will be lost")
            && said.contains("d1 (on ")
            && said.contains("last log entry "),
        "{said}"
    );
    assert_eq!(
        survivor.error_code(&["recover", "--lost", "n9", vouch]),
        "unknown-node"
    );
    let said = survivor.good(&[&both[..], &[vouch]].concat());
    assert!(said.contains("are recorded as powered off"), "{said}");
    let alone_now = survivor.until("the service here, alone", |s| {
        s["has_quorum"] == true && where_is(s, "d1").as_deref() == Some(&survivor.name)
    });
    assert_eq!(
        alone_now["nodes"].as_array().unwrap().len(),
        1,
        "{alone_now}"
    );
    let history = survivor.good(&["history", "--json"]);
    assert!(
        history.contains("\"fencing-confirmed-operator\""),
        "{history}"
    );

    // One machine is replaced; the other comes back with its old disk and is refused.
    let (mut replaced, mut returned) = (nodes.remove(0), nodes.remove(0));
    replaced.good(&["leave", "--wipe", "--yes"]);
    join_by(&survivor, &replaced);
    replaced.start();
    survivor.sees_online(2);
    returned.start();
    let refused = returned.until("its refusal", |s| {
        let mut blocked = s["blocked"].as_array().into_iter().flatten();
        blocked.any(|it| {
            it["code"]
                .as_str()
                .is_some_and(|code| code.starts_with("rejected-") || code == "other-lineage")
        })
    });
    assert_eq!(refused["has_quorum"], false, "{refused}");
    assert_eq!(
        state_of(&survivor.status().unwrap(), &returned.name),
        "absent"
    );
}

#[test]
fn after_a_reboot_the_survivor_powers_off_the_machine_that_it_gave_up() {
    if !Path::new("/usr/sbin/fence_dummy").exists() {
        eprintln!("SKIPPED: this test needs the package fence-agents");
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let Some(file) = one_resource(root.path()) else {
        return;
    };
    let power = root.path().join("power");
    let device = format!(
        "primitive f stonith:fence_dummy params status_file={} pcmk_host_list=\"n1 n2\"",
        power.display()
    );
    let text = fs::read_to_string(&file).unwrap();
    fs::write(
        &file,
        text.replace("property stonith-enabled=false", &device),
    )
    .unwrap();
    let mut nodes = ["n1", "n2"].map(|name| Node::new(root.path(), name));
    form(&mut nodes, Node::start);
    nodes[0].good(&["apply", file.to_str().unwrap(), "--yes", "--force"]);
    nodes[0].until("d1 started", |s| where_is(s, "d1").is_some());
    let [survivor, lost] = &mut nodes;
    let resource = root.path().join("d1.state");
    let reboot = |node: &mut Node| {
        node.kill();
        fs::remove_dir_all(node.root.join("run")).unwrap();
        fs::remove_file(&resource).unwrap();
        node.start();
    };
    let is_blocked = |s: &Value, code: &str| {
        let mut blocked = s["blocked"].as_array().into_iter().flatten();
        blocked.any(|it| it["code"] == code)
    };
    let runs = |s: &Value| resource.exists() && where_is(s, "d1").is_some();
    lost.kill();
    reboot(survivor);
    fs::write(&power, "off").unwrap();
    survivor.until("its wait", |s| is_blocked(s, "waiting-for-peer"));
    survivor.good(&["recover", "--lost", "n2", "--yes-they-are-off-for-good"]);
    survivor.until("d1 started alone", runs);

    fs::write(&power, "on").unwrap();
    reboot(survivor);
    survivor.until("d1 started after a reboot", runs);
    assert_eq!(fs::read_to_string(&power).unwrap(), "off");

    fs::write(&power, "unreadable").unwrap();
    reboot(survivor);
    survivor.until("its wait for n2", |s| {
        is_blocked(s, "former-member-not-fenced")
    });
    assert!(!resource.exists());
    survivor.good(&["fence", "confirm", "n2", "--force", "--yes"]);
    survivor.until("d1 started after the confirmation", runs);
}
