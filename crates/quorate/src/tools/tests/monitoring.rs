//! The tools that monitoring and fencing scripts call. The expected output is that of Pacemaker 2.1.5 and Corosync 3.1.7.

use super::super::crmadmin;
use super::{call, check, played};
use crate::view::tests::schema;

#[test]
fn crmadmin_reports_the_leader_and_the_members() {
    let idle = "Controller on n1 in state S_IDLE: ok\n";
    check(crmadmin::run, "-t 1800ms -S n1", idle, 0);
    check(crmadmin::run, "-qS N2", "S_NOT_DC\n", 0);
    check(crmadmin::run, "-D", "Designated Controller is: n1\n", 0);
    check(crmadmin::run, "-Dq", "n1\n", 0);
    check(crmadmin::run, "-N -q", "n1\nn2\nn3\n", 0);
    let exports = "export n1=1\nexport n2=2\nexport n3=3\n";
    check(crmadmin::run, "-N -B", exports, 0);
    check(crmadmin::run, "--nodes=remote", "No nodes configured\n", 0);
    check(crmadmin::run, "-P -q", "running\n", 0);
    check(crmadmin::run, "", "", 64);
    check(crmadmin::run, "-D -t soon", "", 64);
}

/// DRBD's fence handler takes `ok` as proof that the peer is alive.
#[test]
fn crmadmin_fails_for_a_node_that_does_not_respond() {
    check(crmadmin::run, "-S n3", "", 124);
    check(crmadmin::run, "-S nobody", "", 124);
}

#[test]
fn crmadmin_xml_is_valid() {
    for (line, expected) in [
        (
            "-S n1",
            r#"<crmd node_name="n1" state="S_IDLE" result="ok"/>"#,
        ),
        ("-D", r#"<dc node_name="n1"/>"#),
        ("-N", r#"<node type="member" name="n3" id="3"/>"#),
        ("-P", r#"state="running""#),
        (
            "-S <\u{1b}>",
            r#"<status code="124" message="Timeout occurred">"#,
        ),
    ] {
        let line = format!("{line} --output-as=xml");
        let said = call(&mut played(), crmadmin::run, &line);
        assert!(said.out.contains(expected), "{line}: {}", said.out);
        schema::assert_valid(&said.out);
    }
}
