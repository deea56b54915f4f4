//! Edits leave everything else as it was written.

use super::{Document, EditError, GroupChange, OnExisting, parse};
use crate::cib::SetKind;

const TEXT: &str = "\
# the nodes
node n1
node n2

# what runs
primitive d1 ocf:pacemaker:Dummy \\
    params state=\"/tmp/x y\"   \\
    op monitor interval=10s
primitive d2 ocf:pacemaker:Dummy
group g1 d1 d2   # not a comment here
";

fn document(text: &str) -> Document {
    parse(text).0
}

fn base() -> Document {
    document(&TEXT.replace("   # not a comment here", ""))
}

#[test]
fn removal_takes_members_and_constraints_along() {
    let text = format!("{}location l g1 100: n1\norder o d1 d2\n", base().print());
    let edited = document(&text).remove(&["d2"]).expect("it is there");
    assert!(
        edited.text.contains("group g1 d1\n") && !edited.text.contains("order o"),
        "{}",
        edited.text
    );
    assert!(edited.text.contains(
        "# what runs\nprimitive d1 ocf:pacemaker:Dummy \\\n    params state=\"/tmp/x y\"   \\\n"
    ));
    let edited = document(&edited.text).remove(&["g1"]).expect("it is there");
    assert!(
        edited.text.contains("location l d1 100: n1"),
        "{}",
        edited.text
    );
    let edited = document(&edited.text).remove(&["d1"]).expect("it is there");
    assert!(!edited.text.contains("location"), "{}", edited.text);
    assert_eq!(edited.notes, ["also removed location l"]);
}

#[test]
fn a_group_goes_with_its_last_member_and_a_clone_with_its_child() {
    let text = "primitive d ocf:pacemaker:Dummy\ngroup g d\nclone c g\nlocation l c 100: n1\n";
    let edited = document(text).remove(&["d"]).expect("it is there");
    assert_eq!(edited.text, "");
    let edited = document(text)
        .remove(&["d", "g", "c"])
        .expect("they are there");
    assert_eq!(edited.text, "");
}

#[test]
fn sets_shrink_to_pairs() {
    let primitives: String = (1..=4)
        .map(|n| format!("primitive d{n} ocf:pacemaker:Dummy\n"))
        .collect();
    let text = format!(
        "{primitives}colocation c2 inf: d1 d2 d3 d4\ncolocation c3 inf: ( d3 d4 ) ( d1 d2 )\norder o1 Serialize: d1 d2 ( d3 d4 )\n"
    );
    let edited = document(&text)
        .remove(&["d2", "d4"])
        .expect("they are there");
    let constraints: Vec<&str> = edited
        .text
        .lines()
        .filter(|line| !line.starts_with("primitive"))
        .collect();
    assert_eq!(
        constraints,
        [
            "colocation c2 inf: d3 d1",
            "colocation c3 inf: d3 d1",
            "order o1 Serialize: d1 d3"
        ]
    );
}

#[test]
fn renaming_reaches_every_reference() {
    let text = format!("{}colocation c inf: d1 d2\ntag t d1\n", base().print());
    let edited = document(&text).rename("d1", "p1").expect("it is there");
    assert!(!edited.text.contains("d1"), "{}", edited.text);
    assert!(matches!(
        document(&text).rename("d1", "d2"),
        Err(EditError::Exists(_))
    ));
    let error = document(&text)
        .rename("d9", "x")
        .expect_err("it is not there");
    assert!(error.to_string().contains("d9"));
}

#[test]
fn options_are_merged_in_place() {
    let text = "property stonith-enabled=false\n# end\n";
    let edited = document(text)
        .define(
            "property stonith-enabled=true no-quorum-policy=stop",
            OnExisting::Refuse,
        )
        .expect("good");
    assert_eq!(
        edited.text,
        "property stonith-enabled=true no-quorum-policy=stop\n# end\n"
    );
}

#[test]
fn definitions_go_to_the_end_or_replace_their_namesake() {
    let document = base();
    assert!(matches!(
        document.define("primitive d1 ocf:heartbeat:Dummy", OnExisting::Refuse),
        Err(EditError::Exists(_))
    ));
    let edited = document
        .define("primitive d1 ocf:heartbeat:Dummy", OnExisting::Replace)
        .expect("good");
    assert!(
        edited
            .text
            .contains("# what runs\nprimitive d1 ocf:heartbeat:Dummy\nprimitive d2"),
        "{}",
        edited.text
    );
    assert!(
        document
            .define("primtive d1 Dummy", OnExisting::Refuse)
            .is_err()
    );
}

#[test]
fn attributes_and_members_change_by_themselves() {
    let text = base()
        .set_pair("g1", SetKind::Meta, "target-role", Some("Stopped"))
        .expect("good");
    let again = document(&text)
        .set_pair("g1", SetKind::Meta, "target-role", Some("Started"))
        .expect("good");
    assert!(
        again.contains("group g1 d1 d2 \\\n\tmeta target-role=Started\n"),
        "{again}"
    );
    let text = format!("{}primitive d3 ocf:pacemaker:Dummy\n", base().print());
    let text = document(&text)
        .change_group("g1", GroupChange::Before("d3", "d2"))
        .expect("good");
    assert!(text.contains("group g1 d1 d3 d2"));
    let text = document(&text)
        .change_group("g1", GroupChange::Remove("d1"))
        .expect("good");
    assert!(text.contains("group g1 d3 d2"));
    assert!(
        document(&text)
            .change_group("g1", GroupChange::Append("nosuch"))
            .is_err()
    );
}

/// Also where a resource has the node's name, and where no statement names the node.
#[test]
fn a_nodes_capacities_change_by_themselves() {
    let text = format!("{}primitive n2 ocf:pacemaker:Dummy\n", base().print());
    let set = |text: &str, node: &str, value: Option<&str>| {
        document(text)
            .set_node_pair(node, SetKind::Utilization, "cpu", value)
            .expect("good")
    };
    let told = set(&text, "N2", Some("3"));
    assert_eq!(
        told,
        text.replacen("node n2\n", "node n2 \\\n\tutilization cpu=3\n", 1)
    );
    let more = set(&told, "n2", Some("4"));
    assert_eq!(more, told.replacen("cpu=3", "cpu=4", 1));
    assert_eq!(set(&more, "n2", None), text);
    let third = set(&text, "n3", Some("5"));
    assert_eq!(third, format!("{text}node n3 utilization cpu=5\n"));
    assert_eq!(set(&text, "n3", None), text);
}

/// The last of several statements of a set is the one that counts, and of several pairs the last.
#[test]
fn an_option_is_changed_where_it_counts() {
    let text = "property a=1 b=1\nproperty b=2 c=2\nproperty c=3 d=4 d=5\n";
    let set = |pair: &str| {
        let edited = document(text).define(&format!("property {pair}"), OnExisting::Refuse);
        let after = edited.expect("good").text;
        let changed = document(&after);
        let (name, value) = pair.split_once('=').expect("a pair");
        let mut pairs = changed.configuration().options[0].pairs.iter();
        let counts = pairs.rfind(|pair| pair.name == name);
        assert_eq!(
            counts.and_then(|pair| pair.value.as_deref()),
            Some(value),
            "{after}"
        );
        after
    };
    assert_eq!(set("a=9"), text.replace("a=1", "a=9"));
    assert_eq!(set("b=9"), text.replace("b=2", "b=9"));
    assert_eq!(set("c=9"), text.replace("c=3", "c=9"));
    assert_eq!(set("d=9"), text.replace("d=5", "d=9"));
    assert_eq!(set("e=9"), text.replace("a=1 b=1", "a=1 b=1 e=9"));
}

#[test]
fn an_option_that_another_set_decides_is_told() {
    let text = "property older: a=1 b=1\nproperty a=1 b=1 fencing-action=off\n";
    let edited = document(text)
        .define(
            "property older: a=2 b=1 c=2 stonith-action=reboot",
            OnExisting::Refuse,
        )
        .expect("good");
    assert_eq!(
        edited.notes,
        [
            "a has no effect: it is overridden by a different value of a elsewhere",
            "stonith-action has no effect: it is overridden by a different value of fencing-action elsewhere"
        ]
    );
    let edited = document(text).define("property a=2", OnExisting::Refuse);
    assert!(edited.expect("good").notes.is_empty());
}

/// Users, roles, alerts and nodes have names of their own.
#[test]
fn who_shares_a_resources_name_is_somebody_else() {
    let text = "\
primitive db ocf:pacemaker:Dummy
location l db 100: n1
role db read xpath:/cib
acl_target joe db
";
    for new in ["acl_target db db", "alert db /usr/bin/told"] {
        for existing in [OnExisting::Refuse, OnExisting::Replace] {
            let edited = document(text).define(new, existing).expect("a free name");
            assert_eq!(edited.text, format!("{text}{new}\n"));
        }
    }
    // Whatever stands first, the resource is meant, and what belongs to the others stays.
    let turned = "\
role db read xpath:/cib
acl_target joe db
acl_target db db
primitive db ocf:pacemaker:Dummy
location l db 100: n1
";
    let edited = document(turned).remove(&["db"]).expect("it is there");
    assert_eq!(
        edited.text,
        "role db read xpath:/cib\nacl_target joe db\nacl_target db db\n"
    );
    let edited = document(turned).rename("db", "sql").expect("it is there");
    assert_eq!(
        edited.text,
        turned
            .replace("primitive db", "primitive sql")
            .replace("l db", "l sql")
    );
    let stopped = document(turned)
        .set_path("db.target-role", "Stopped")
        .expect("it has attributes");
    assert!(
        stopped.contains("Dummy \\\n\tmeta target-role=Stopped\n"),
        "{stopped}"
    );
    // A user's references are to roles.
    let text = "acl_target joe admin\nprimitive d ocf:pacemaker:Dummy\ntag t joe d\n";
    let edited = document(text).remove(&["joe"]).expect("it is there");
    assert_eq!(edited.text, text.replace("acl_target joe admin\n", ""));
}

/// As a shell reads it, and so crmsh.
#[test]
fn a_pair_may_be_quoted_as_a_whole() {
    let text = "primitive vip IPaddr2 params \"ip=10.0.0.1\" 'nic=eth 0' \\\n\top monitor \"interval=10s\" timeout=20s\n";
    let (read, diagnostics) = parse(text);
    assert_eq!(diagnostics, []);
    let plain = "primitive vip IPaddr2 params ip=10.0.0.1 nic=\"eth 0\" op monitor interval=10s timeout=20s\n";
    assert_eq!(read.configuration(), document(plain).configuration());
    let edited = read.set_path("vip.ip", "10.0.0.2").expect("it is there");
    assert_eq!(edited, text.replace("\"ip=10.0.0.1\"", "ip=10.0.0.2"));
    let edited = read.set_path("vip.monitor.interval", "5 s");
    let edited = edited.expect("it is there");
    assert_eq!(edited, text.replace("\"interval=10s\"", "interval=\"5 s\""));
}
