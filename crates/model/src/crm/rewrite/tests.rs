use crate::crm::parse;
use crate::xml::{self, Element};

const TEXT: &str = "\
# The database.
primitive db   ocf:heartbeat:Dummy params state=/run/db
monitor db 10s
# Its address.
primitive ip   ocf:heartbeat:Dummy params state=/run/ip
group g   db ip
primitive web   ocf:heartbeat:Dummy
# Close to the disks.
location near   g 100: n1
# A lab.
property   stonith-enabled=false
# Small hosts.
property   batch-limit=4
";

/// The text after replacing `from` by `to` in its XML. The result must mean exactly that XML.
#[track_caller]
fn after(text: &str, from: &str, to: &str) -> String {
    let document = parse(text).0;
    let before = xml::write::configuration(document.configuration());
    let before: String = before.lines().map(str::trim).collect();
    assert!(before.contains(from), "{before}");
    let wanted = xml::read::read(&before.replacen(from, to, 1)).unwrap();
    let result = document.rewritten(&wanted.configuration).unwrap();
    let tree = |configuration| Element::parse(&xml::write::configuration(configuration)).unwrap();
    let got = parse(&result).0;
    assert!(
        tree(got.configuration()).is_equivalent(&tree(&wanted.configuration)),
        "{result}"
    );
    result
}

#[test]
fn no_change_keeps_the_text() {
    assert_eq!(after(TEXT, "<cib>", "<cib>"), TEXT);
}

#[test]
fn a_changed_member_leaves_its_group_and_siblings() {
    let old = "primitive ip   ocf:heartbeat:Dummy params state=/run/ip";
    let new = "primitive ip ocf:heartbeat:Dummy \\\n\tparams state=/run/vip";
    assert_eq!(after(TEXT, "/run/ip", "/run/vip"), TEXT.replace(old, new));
}

#[test]
fn a_monitor_statement_moves_into_its_changed_primitive() {
    let text = after(TEXT, "/run/db", "/run/sql");
    assert!(
        text.starts_with("# The database.\nprimitive db ocf"),
        "{text}"
    );
    assert!(!text.contains("\nmonitor"), "{text}");
}

#[test]
fn options_stay_in_their_own_statements() {
    let text = after(TEXT, "value=\"4\"", "value=\"8\"");
    assert!(
        text.contains("# A lab.\nproperty   stonith-enabled=false\n# Small hosts.\nproperty "),
        "{text}"
    );
}

#[test]
fn only_ids_that_would_be_lost_are_printed() {
    let pair = "value=\"/run/ip\"/>";
    let added = format!("{pair}<nvpair id=\"mine\" name=\"fake\" value=\"1\"/>");
    let text = after(TEXT, pair, &added);
    assert!(
        text.contains("params state=/run/ip $mine:fake=1\n"),
        "{text}"
    );
}

#[test]
fn any_object_can_be_added_without_touching_the_others() {
    for (before, added) in [
        (
            "</constraints>",
            "<rsc_location id=\"l\" rsc=\"g\"><rule id=\"r\" score=\"-INFINITY\">\
             <expression id=\"e\" attribute=\"#uname\" operation=\"ne\" value=\"n1\"/></rule></rsc_location>",
        ),
        (
            "</constraints>",
            "<rsc_order id=\"o\"><resource_set id=\"s\"><resource_ref id=\"g\"/><resource_ref id=\"web\"/>\
             </resource_set></rsc_order>",
        ),
        (
            "</resources>",
            "<clone id=\"c\"><group id=\"h\" extra=\"1\"><primitive id=\"p\" class=\"lsb\" type=\"p\"/></group></clone>",
        ),
        (
            "</resources>",
            "<primitive id=\"p\" class=\"lsb\" type=\"p\" description=\"one&#10;primitive q lsb:q # two\"/>",
        ),
        (
            "</configuration>",
            "<fencing-topology><fencing-level id=\"f\" target=\"n1\" index=\"3\" devices=\"web\"/></fencing-topology>",
        ),
        (
            "</configuration>",
            "<op_defaults><meta_attributes id=\"d\"><nvpair id=\"t\" name=\"timeout\" value=\"9\"/></meta_attributes>\
             </op_defaults><tags><tag id=\"tag\"><obj_ref id=\"web\"/></tag></tags>",
        ),
        (
            "</configuration>",
            "<alerts><alert id=\"a\" path=\"/bin/true\"><recipient id=\"to\" value=\"x\"/></alert></alerts>\
             <acls><acl_role id=\"ro\"><acl_permission id=\"p\" kind=\"read\" xpath=\"/cib\"/></acl_role></acls>",
        ),
    ] {
        let text = after(TEXT, before, &format!("{added}{before}"));
        assert!(text.starts_with(TEXT), "{text}");
    }
}

#[test]
fn an_object_is_inserted_at_its_position() {
    let first = "<constraints><rsc_location id=\"l\" rsc=\"web\" node=\"n2\" score=\"1\"/>";
    assert_eq!(
        after(TEXT, "<constraints>", first),
        TEXT.replace("# Close", "location l web 1: n2\n# Close")
    );
}

#[test]
fn a_removed_object_loses_only_its_statement() {
    let web = "<primitive id=\"web\" class=\"ocf\" provider=\"heartbeat\" type=\"Dummy\"/>";
    assert_eq!(
        after(TEXT, web, ""),
        TEXT.replace("primitive web   ocf:heartbeat:Dummy\n", "")
    );
}

#[test]
fn an_xml_statement_is_rewritten_whole() {
    let text = "xml <group id=\"g\"><primitive id=\"a\" class=\"lsb\" type=\"a\"/>\
                <primitive id=\"b\" class=\"lsb\" type=\"b\"/></group>\n";
    assert_eq!(
        after(text, "type=\"b\"", "type=\"c\""),
        "primitive a lsb:a\nprimitive b lsb:c\ngroup g a b\n"
    );
}

#[test]
fn a_dangling_reference_is_refused() {
    let document = parse(TEXT).0;
    let mut wanted = document.configuration().clone();
    wanted.resources.remove(0);
    let error = document.rewritten(&wanted).unwrap_err().to_string();
    assert!(error.contains("`near`") && error.contains("`g`"), "{error}");
}

#[test]
fn an_emptied_set_is_dropped() {
    let document = parse("primitive a lsb:a meta target-role=Stopped\n").0;
    let mut wanted = document.configuration().clone();
    crate::crm::each_set(&mut wanted, &mut |set| set.pairs.clear());
    assert_eq!(document.rewritten(&wanted).unwrap(), "primitive a lsb:a\n");
}
