//! What a failed operation leads to, by its policy and by what else is known.

use quorate_model::xml::read::read;
use quorate_scheduler::Options;
use quorate_scheduler::pacemaker::{Request, simulate};

/// A result on a node: operation, call, exit code, expected exit code, and more attributes.
fn result(operation: &str, call: u32, rc: u32, more: &str) -> String {
    let interval = if operation == "monitor" { 10_000 } else { 0 };
    format!(
        r#"<lrm_rsc_op id="p_{operation}_{interval}" operation="{operation}" operation_key="p_{operation}_{interval}"
        call-id="{call}" rc-code="{rc}" op-status="0" interval="{interval}" transition-key="1:1:0:x"
        last-rc-change="{call}" {more}/>"#
    )
}

/// The plan for `p` on `a` and `b`, given its operations' configuration and both histories.
fn planned(resource: &str, fencing: bool, on_a: &str, on_b: &str) -> String {
    let state = |id: u32, name: &str, results: &str| {
        format!(
            r#"<node_state id="{id}" uname="{name}" in_ccm="true" crmd="online" join="member" expected="member">
            <lrm id="{id}"><lrm_resources><lrm_resource id="p" class="ocf" provider="x" type="D">{results}
            </lrm_resource></lrm_resources></lrm></node_state>"#
        )
    };
    let text = format!(
        r#"<cib have-quorum="1" dc-uuid="1" validate-with="pacemaker-3.7"><configuration><crm_config>
        <cluster_property_set id="o"><nvpair id="o1" name="fencing-enabled" value="{fencing}"/></cluster_property_set>
        </crm_config><nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes><resources>
        <primitive id="f" class="stonith" type="fence_x"/>{resource}</resources></configuration>
        <status>{}{}</status></cib>"#,
        state(1, "a", on_a),
        state(2, "b", on_b)
    );
    let options = Options {
        now: 1_000_000,
        ..Options::default()
    };
    let request = Request {
        options,
        plan_only: true,
        ..Request::default()
    };
    let text = simulate(&read(&text).expect("a CIB"), &request).text;
    let (_, plan) = text.split_once("Transition Summary:\n").expect("a plan");
    let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
    let lines = plan.lines().map(words).filter(|line| !line.contains(" f "));
    lines.collect::<Vec<_>>().join("\n")
}

fn primitive(operation: &str, policy: &str) -> String {
    let interval = if operation == "monitor" { "10s" } else { "0" };
    format!(
        r#"<primitive id="p" class="ocf" provider="x" type="D"><operations>
        <op id="po" name="{operation}" interval="{interval}" on-fail="{policy}"/></operations></primitive>"#
    )
}

const NOT_HERE: &str = r#"<lrm_rsc_op id="p_last_0" operation="monitor" operation_key="p_monitor_0" call-id="1"
    rc-code="7" op-status="0" interval="0" transition-key="1:1:7:x"/>"#;

#[test]
fn what_should_be_fenced_for_stays_stopped_where_nothing_can_be_fenced() {
    let failed = result("start", 2, 0, "") + &result("monitor", 3, 1, "");
    let plan = |fencing| planned(&primitive("monitor", "fence"), fencing, &failed, NOT_HERE);
    assert_eq!(plan(false), "* Stop p ( a ) due to node availability");
    assert!(plan(true).starts_with("* Fence (reboot) a 'p failed there'"));
}

#[test]
fn a_failed_stop_is_not_answered_by_another() {
    let failed = result("stop", 3, 1, "");
    for policy in ["stop", "standby"] {
        let plan = planned(&primitive("stop", policy), true, &failed, NOT_HERE);
        assert!(plan.starts_with("* Fence (reboot) a"), "{policy}: {plan}");
    }
}

#[test]
fn another_instance_is_promoted_where_one_failed_to_be() {
    let clone = r##"<clone id="c"><meta_attributes id="m"><nvpair id="m1" name="promotable" value="true"/></meta_attributes>
        <primitive id="p" class="ocf" provider="x" type="D"><instance_attributes id="i"/></primitive></clone>
        </resources><constraints><rsc_location id="l" rsc="c"><rule id="r" role="Promoted" score="5">
        <expression id="e" attribute="#uname" operation="defined"/></rule></rsc_location></constraints><resources>"##;
    let failed = result("start", 2, 0, "") + &result("promote", 3, 1, "");
    let plan = planned(clone, false, &failed, &result("start", 2, 0, ""));
    assert!(plan.contains("Promoted -> Unpromoted a"), "{plan}");
    assert!(plan.contains("Unpromoted -> Promoted b"), "{plan}");
}

#[test]
fn what_was_stopped_after_a_failed_migration_is_not_there_any_more() {
    let way = r#"migrate_source="a" migrate_target="b""#;
    let source = result("migrate_to", 3, 1, way) + &result("stop", 9, 0, "");
    let target = NOT_HERE.to_owned() + &result("migrate_from", 5, 1, way);
    let plan = planned(&primitive("monitor", "restart"), false, &source, &target);
    assert_eq!(plan, "* Recover p ( b )");
}

#[test]
fn a_failure_is_told_of_until_the_monitor_that_saw_it_is_gone() {
    let status = result("start", 2, 0, "") + &result("monitor", 3, 1, "");
    let text = format!(
        r#"<cib have-quorum="1" dc-uuid="1" validate-with="pacemaker-3.7"><configuration><crm_config><cluster_property_set id="o">
        <nvpair id="o1" name="fencing-enabled" value="false"/><nvpair id="o2" name="maintenance-mode" value="true"/>
        </cluster_property_set></crm_config><nodes><node id="1" uname="a"/></nodes><resources>{}</resources>
        </configuration><status><node_state id="1" uname="a" in_ccm="true" crmd="online" join="member"
        expected="member"><lrm id="1"><lrm_resources><lrm_resource id="p" class="ocf" provider="x" type="D">{status}
        </lrm_resource></lrm_resources></lrm></node_state></status></cib>"#,
        primitive("monitor", "restart")
    );
    let request = Request {
        options: Options {
            now: 1_000,
            ..Options::default()
        },
        ..Request::default()
    };
    let out = simulate(&read(&text).expect("a CIB"), &request);
    assert!(out.text.contains("cancel=10000 on a"), "{}", out.text);
    let failed = out.text.matches("FAILED a").count();
    assert_eq!(failed, 2, "before and after:\n{}", out.text);
    let after = out.after.expect("the plan was carried out");
    let left = &after.status.nodes[0].resources[0].operations;
    assert!(
        left.iter()
            .all(|o| o.operation != "monitor" || o.is_cancelled()),
        "{left:?}"
    );
}
