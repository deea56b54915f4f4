//! Changes to a running cluster.

use super::{Shell, configured};
use crate::cluster::daemons::{state_of, where_is};

#[test]
fn cibadmin_changes_only_the_statements_that_it_must() {
    let root = tempfile::tempdir().unwrap();
    let Some(node) = configured(root.path()) else {
        return;
    };
    let shell = Shell::on(&node);
    let before = shell.configuration();

    // A dump has masks, moves and attributes. None of them may end up in the text.
    shell.good("quorate ban f n1 --for 1h; crm_attribute -N n1 -n colour -v red");
    let dump = shell.good("cibadmin -Q | tee dump.xml");
    assert!(
        !dump.contains("tiger") && dump.contains("cli-ban-f-on-n1"),
        "{dump}"
    );
    shell.good("cibadmin -R -x dump.xml");
    assert_eq!(shell.configuration(), before);

    shell.good("sed 's/score=\"10\"/score=\"20\"/' dump.xml | cibadmin --replace --xml-pipe");
    let after = before.replace("colocation co   10:", "colocation co 20:");
    assert_eq!(shell.configuration(), after);
    shell.fails("cibadmin -R -x dump.xml", 103, "was changed");

    // What is kept outside of the text is changed there.
    shell.good("cibadmin -D -X '<rsc_location id=\"cli-ban-f-on-n1\"/>'");
    shell.good("cibadmin -M -X '<nvpair id=\"nodes-n1-colour\" value=\"blue\"/>'");
    assert_eq!(node.status().unwrap()["moves"], serde_json::json!([]));
    assert_eq!(shell.good("crm_attribute -N n1 -n colour -G -q"), "blue\n");
    assert_eq!(shell.configuration(), after);

    // A dump from before a change of that kind is outdated too.
    shell.good("cibadmin -Q > dump.xml; quorate ban f n1");
    shell.fails("cibadmin -R -x dump.xml", 103, "was changed");

    shell.good("cibadmin -M -X '<nvpair id=\"a-meta_attributes-target-role\" value=\"Stopped\"/>'");
    node.until("a stopped", |s| where_is(s, "a").is_none());
    shell.good("cibadmin -D -A \"//primitive[@id='a']//nvpair[@name='target-role']\"");
    node.until("a started", |s| where_is(s, "a").is_some());
    assert!(
        shell
            .configuration()
            .contains("# The application.\nprimitive a ocf")
    );
}

#[test]
fn cibadmin_refuses_what_apply_refuses() {
    let root = tempfile::tempdir().unwrap();
    let Some(node) = configured(root.path()) else {
        return;
    };
    let shell = Shell::on(&node);
    let before = shell.configuration();
    let misspelt = r#"<primitive id="x" class="ocf" provider="heartbeat" type="Dummy"><instance_attributes id="i">
        <nvpair id="p" name="stat" value="/run/x"/></instance_attributes></primitive>"#;
    for (arguments, code, what) in [
        (
            format!("-C -f -o resources -X '{misspelt}'").as_str(),
            78,
            "unknown-parameter",
        ),
        ("-D -X '<primitive id=\"a\"/>'", 78, "refers to `a`"),
        ("-C -o resources -X '<primitive'", 78, "not well-formed"),
        ("-D -X '<node uname=\"n1\"/>'", 3, "quorate remove n1"),
        ("-D -X '<lrm_resource id=\"a\"/>'", 3, "quorate cleanup"),
        ("-M -X '<cib admin_epoch=\"admin_epoch++\"/>'", 3, "<cib>"),
        (
            "-R -o constraint -X '<constraints/>'",
            64,
            "unknown section",
        ),
        ("--upgrade", 64, "quorate check"),
    ] {
        shell.fails(&format!("cibadmin {arguments}"), code, what);
    }
    assert_eq!(shell.configuration(), before);
}

#[test]
fn changes_made_on_a_copy_reach_the_cluster_as_a_patch() {
    let root = tempfile::tempdir().unwrap();
    let Some(node) = configured(root.path()) else {
        return;
    };
    let shell = Shell::on(&node);
    let before = shell.configuration();
    shell.good(
        "cibadmin -Q | tee old.xml > new.xml
         CIB_file=new.xml crm configure location near g 5: n1
         CIB_file=new.xml crm_resource -r f --ban -N n1 --lifetime PT1H
         CIB_file=new.xml crm_standby -N n1 -v on",
    );
    assert_eq!(
        shell.run("crm_diff -o old.xml -n new.xml > patch.xml").code,
        1
    );
    shell.good("cibadmin --patch -x patch.xml");
    node.until("standby", |s| state_of(s, "n1") == "standby");
    let after = shell.configuration();
    assert!(after.contains("location near g 5: n1\n"), "{after}");
    for line in before.lines().skip(1) {
        assert!(after.contains(line), "{line} is not in {after}");
    }
    shell.fails("cibadmin --patch -x patch.xml", 103, "was changed");
    assert!(!after.contains("cli-ban"), "{after}");
    shell.good("quorate clear f; quorate online n1");
    node.until("online", |s| state_of(s, "n1") == "online");
}

#[test]
fn crm_ticket_stops_and_starts_what_needs_the_ticket() {
    let root = tempfile::tempdir().unwrap();
    let Some(node) = configured(root.path()) else {
        return;
    };
    let shell = Shell::on(&node);
    shell.fails("crm_ticket -t site -r", 4, "--force");
    shell.fails("crm_ticket -t site --standby", 64, "quorate ticket");
    assert_eq!(shell.good("crm_ticket -t site -G granted"), "true\n");
    shell.good("crm_ticket -t site -r -f");
    node.until("c stopped", |s| where_is(s, "c").is_none());
    assert!(shell.good("crm_ticket -l").starts_with("site\trevoked "));
    shell.good("crm_ticket -t site -S granted -v true -f");
    node.until("c started", |s| where_is(s, "c").is_some());
    shell.good("crm_verify -L");
}
