//! What a node shows without quorum, and where passwords must not appear.

use std::fs;

use serde_json::{Value, json};

use super::http::call;
use super::{REPLICAS, add, can_run, cluster, curl, web, with_login};
use crate::cluster::daemons::{Node, start_after};

fn roles_on_n3(status: &Value) -> Vec<&Value> {
    let resources = status["resources"].as_array().into_iter().flatten();
    let services = resources.filter(|it| it["id"] != "power");
    let active = services.flat_map(|it| it["active"].as_array().unwrap());
    active
        .filter(|it| it["node"] == "n3")
        .map(|it| &it["role"])
        .collect()
}

fn shows_nothing_on_itself(n3: &Node) {
    n3.until("its resources stopped", |status| {
        status["has_quorum"] == false && roles_on_n3(status).is_empty()
    });
    for command in [
        &["status"][..],
        &["metrics"],
        &["tool", "crm_mon", "-1"],
        &["tool", "crm_mon", "--output-as=xml"],
    ] {
        let text = String::from_utf8(n3.quorate(command).stdout).unwrap();
        assert!(text.contains("replica"), "{command:?}: {text}");
        for word in [
            "Promoted ",
            "Promoted:",
            "role=\"Promoted\"",
            "role=\"promoted\",status",
        ] {
            assert!(!text.contains(word), "{command:?}: {text}");
        }
    }
}

#[test]
fn a_node_without_quorum_shows_what_it_really_runs() {
    if !can_run(&[]) {
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let mut nodes = cluster(root.path(), &["n1", "n2", "n3"]);
    add(root.path(), &nodes[0], REPLICAS);
    nodes[2].until("the promotion", |status| {
        roles_on_n3(status).contains(&&json!("Promoted"))
    });
    nodes[0].kill();
    nodes[1].kill();
    let n3 = &mut nodes[2];
    shows_nothing_on_itself(n3);
    assert!(!root.path().join("replica.n3").exists());
    for is_reboot in [false, true] {
        n3.kill();
        if is_reboot {
            fs::remove_dir_all(n3.root.join("run")).unwrap();
        }
        start_after(n3, "mount --bind ../ocf/resource.d /usr/lib/ocf/resource.d");
        shows_nothing_on_itself(n3);
    }
}

#[test]
fn passwords_in_urls_and_options_are_shown_nowhere_and_survive_an_edit() {
    if !can_run(&["/usr/bin/curl", "/usr/bin/tar"]) {
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let node = cluster(root.path(), &["n1"]).remove(0);
    let options = "--broker amqp://app:madeUpOne@192.0.2.7/ -pmadeUpTwo";
    let app = format!("primitive app SERVICE options=\"{options}\" op monitor interval=1s\n");
    add(root.path(), &node, &app);
    let url = "ftp://backup:madeUpThree@192.0.2.8/";
    node.good(&[
        "tool",
        "crm_attribute",
        "-N",
        "n1",
        "-n",
        "target",
        "-v",
        url,
    ]);
    fs::write(root.path().join("app.fail"), "").unwrap();
    node.until("the failure", |status| status["failures"] != json!([]));

    let file = root.path().join("shown.crm");
    let path = file.to_str().unwrap();
    for (form, host) in [
        (&["show", "--xml"][..], "192.0.2.9"),
        (&["show"], "192.0.2.10"),
    ] {
        let shown = node
            .good(form)
            .replace("192.0.2.9", host)
            .replace("192.0.2.7", host);
        fs::write(&file, shown).unwrap();
        assert!(!node.good(&["plan", path, "--no-host"]).contains("madeUp"));
        node.good(&["apply", path, "--yes", "--no-host", "--wait"]);
        assert!(
            node.good(&["show", "--secrets"])
                .contains(&options.replace("192.0.2.7", host))
        );
    }

    let mut seen = vec![node.log()];
    for command in [
        "show",
        "show --xml",
        "status --json",
        "history --operations -n 1000",
        "metrics",
        "explain app",
        "tool cibadmin -Q",
        "tool crm_resource -r app --query-xml",
        "tool crm node show",
        "tool crm configure show",
    ] {
        let output = node.quorate(&Vec::from_iter(command.split(' ')));
        assert!(!output.stdout.is_empty(), "{command}: {output:?}");
        seen.push(String::from_utf8([output.stdout, output.stderr].concat()).unwrap());
    }
    let login = with_login(&node);
    let (_server, url) = web(&node, &login.each_ref().map(String::as_str));
    let reader = ["-u", "read:it's a password"];
    for body in [
        json!({"configuration": {}}),
        json!({"operations": "app"}),
        json!({"details": {"resource": "app"}}),
    ] {
        let (status, answer) = call(&url, &body, &reader);
        assert_eq!(status, 200);
        seen.push(answer.to_string());
    }
    seen.push(
        curl(
            &format!("{url}events"),
            &[&reader[..], &["-m", "3"]].concat(),
        )
        .1,
    );
    let archive = root.path().join("report.tar.gz");
    node.quorate(&["report", "--out", archive.to_str().unwrap()]);
    let mut tar = std::process::Command::new("tar");
    let files = tar.arg("-xzOf").arg(archive).output().unwrap().stdout;
    assert!(!files.is_empty());
    seen.push(String::from_utf8(files).unwrap());
    for text in seen {
        assert!(!text.contains("madeUp"), "{text}");
    }
}
