//! What health attributes do to places, and the word for them.

use quorate_model::xml::read::read;
use quorate_scheduler::Options;
use quorate_scheduler::pacemaker::{Request, simulate};

/// The score of a resource on a node with that health, and the node's line of the status.
fn judged(strategy: &str, options: &[(&str, &str)], value: &str) -> (String, String) {
    let more = options.iter().enumerate().map(|(n, (name, value))| {
        format!(r#"<nvpair id="x{n}" name="node-health-{name}" value="{value}"/>"#)
    });
    let more: String = more.collect();
    let text = format!(
        r##"<cib have-quorum="1" dc-uuid="1" validate-with="pacemaker-3.7"><configuration><crm_config>
        <cluster_property_set id="o"><nvpair id="o1" name="fencing-enabled" value="false"/>
        <nvpair id="o2" name="node-health-strategy" value="{strategy}"/>{more}</cluster_property_set></crm_config>
        <nodes><node id="1" uname="a"><instance_attributes id="i"><nvpair id="i1" name="#health-disk" value="{value}"/>
        </instance_attributes></node></nodes><resources><primitive id="p" class="ocf" provider="x" type="D"/></resources>
        </configuration><status><node_state id="1" uname="a" in_ccm="true" crmd="online" join="member"
        expected="member"/></status></cib>"##
    );
    let cib = read(&text).expect("a CIB");
    let ask = |scores| {
        let request = Request {
            options: Options {
                now: 1_000_000,
                ..Options::default()
            },
            scores,
            plan_only: true,
            ..Request::default()
        };
        simulate(&cib, &request)
    };
    let (scores, status) = (ask(true).numbers, ask(false).text);
    let score = scores[0].rsplit(' ').next().unwrap_or_default().to_owned();
    let line = status.lines().nth(2).unwrap_or_default().trim().to_owned();
    (score, line)
}

#[test]
fn colours_and_numbers_count_by_the_strategy() {
    let score = |strategy, options: &[_], value| judged(strategy, options, value).0;
    assert_eq!(score("migrate-on-red", &[], "red"), "-INFINITY");
    assert_eq!(score("migrate-on-red", &[], "yellow"), "0");
    assert_eq!(score("only-green", &[], "yellow"), "-INFINITY");
    let own = [("base", "10"), ("yellow", "-3")];
    assert_eq!(score("progressive", &own, "yellow"), "7");
    // The base is for the progressive strategy alone.
    assert_eq!(score("custom", &own, "yellow"), "-3");
    assert_eq!(score("custom", &own, "red"), "-INFINITY");
}

#[test]
fn a_number_is_called_by_the_colour_it_reaches() {
    let line = |options: &[_], value| judged("progressive", options, value).1;
    assert_eq!(line(&[], "-5"), "* Online: [ a ]");
    assert_eq!(line(&[], "-INFINITY"), "* Node a: online (health is RED)");
    assert_eq!(
        line(&[("yellow", "-3")], "-5"),
        "* Node a: online (health is YELLOW)"
    );
    assert_eq!(
        line(&[("red", "-4")], "-5"),
        "* Node a: online (health is RED)"
    );
}
