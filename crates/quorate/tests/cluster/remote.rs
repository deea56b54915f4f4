//! Members that run resources and never vote.

use crate::cluster::daemons::{Node, one_resource, single, where_is};

#[test]
fn a_remote_member_runs_what_it_is_told_to_and_never_votes() {
    let root = tempfile::tempdir().unwrap();
    let Some(file) = one_resource(root.path()) else {
        return;
    };
    let mut text = std::fs::read_to_string(&file).unwrap();
    text += "location there d1 inf: n2\n";
    std::fs::write(&file, text).unwrap();
    let mut voter = single(root.path());
    let mut remote = Node::new(root.path(), "n2");
    let token = voter.good(&["token", "create"]);
    let [first, second] = [remote.addresses[0].clone(), remote.addresses[1].clone()];
    remote.good(&[
        "join",
        token.trim(),
        "--name",
        "n2",
        "--address",
        &first,
        "--address",
        &second,
        "--no-vote",
    ]);
    assert!(!remote.root.join("var/ca.key").exists());
    remote.start();
    voter.sees_online(2);
    voter.good(&["apply", file.to_str().unwrap(), "--yes"]);
    for node in [&voter, &remote] {
        let status = node.until("d1 on the remote member", |s| {
            where_is(s, "d1").as_deref() == Some("n2")
        });
        let nodes = status["nodes"].as_array().unwrap();
        let n2 = nodes.iter().find(|n| n["name"] == "n2").unwrap();
        assert!(
            n2["is_remote"] == true && n2["is_learner"] == false && n2["is_online"] == true,
            "{n2}"
        );
    }
    assert!(voter.good(&["version"]).contains("uses protocol version 4"));
    // One voter of one: its restart needs nobody, and the remote member alone is nothing.
    voter.kill();
    remote.until("no quorum", |s| s["has_quorum"] == false);
    assert_eq!(
        remote.error_code(&["recover", "--lost", "n1", "--yes-they-are-off-for-good"]),
        "recover-on-remote"
    );
    remote.until("still none", |s| s["has_quorum"] == false);
    voter.start();
    voter.sees_online(2);
}
