//! Remote nodes: what is behind a connection, and what becomes of it with that.

use quorate_model::xml::read::read;
use quorate_scheduler::plan::{ActionKind, Plan};
use quorate_scheduler::{Options, schedule};

fn result(id: &str, operation: &str, rc: u32) -> String {
    let agent = if id == "r" {
        r#"provider="pacemaker" type="remote""#
    } else {
        r#"provider="x" type="D""#
    };
    format!(
        r#"<lrm_resource id="{id}" class="ocf" {agent}><lrm_rsc_op id="{id}_last_0" operation="{operation}" call-id="2"
        operation_key="{id}_{operation}_0" rc-code="{rc}" op-status="0" interval="0" transition-key="1:1:{rc}:x"/>
        </lrm_resource>"#
    )
}

/// A service that can migrate runs on the remote node `r`, whose connection ends; `a` holds that.
fn plan(a_is_lost: bool) -> Plan {
    let (seen, joined) = match a_is_lost {
        true => (r#"in_ccm="false" crmd="offline""#, "down"),
        false => (r#"in_ccm="true" crmd="online""#, "member"),
    };
    let text = format!(
        r#"<cib have-quorum="1" dc-uuid="2" validate-with="pacemaker-3.7"><configuration><crm_config/>
        <nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes><resources>
        <primitive id="f" class="stonith" type="fence_x"/>
        <primitive id="r" class="ocf" provider="pacemaker" type="remote"><meta_attributes id="rm">
        <nvpair id="rm1" name="target-role" value="Stopped"/></meta_attributes></primitive>
        <primitive id="p" class="ocf" provider="x" type="D"><meta_attributes id="pm">
        <nvpair id="pm1" name="allow-migrate" value="true"/></meta_attributes></primitive></resources></configuration>
        <status><node_state id="1" uname="a" {seen} join="{joined}" expected="member"><lrm id="1"><lrm_resources>{}{}
        </lrm_resources></lrm></node_state><node_state id="2" uname="b" in_ccm="true" crmd="online" join="member"
        expected="member"><lrm id="2"><lrm_resources>{}{}</lrm_resources></lrm></node_state>
        <node_state id="r" uname="r" remote_node="true"><lrm id="r"><lrm_resources>{}</lrm_resources></lrm></node_state>
        </status></cib>"#,
        result("r", "start", 0),
        result("p", "monitor", 7),
        result("r", "monitor", 7),
        result("p", "monitor", 7),
        result("p", "start", 0),
    );
    let options = Options {
        now: 1_000_000,
        ..Options::default()
    };
    schedule(&read(&text).expect("a CIB"), &options)
}

fn kinds(plan: &Plan) -> Vec<(ActionKind, &str)> {
    let named = plan.actions.iter().filter(|a| a.node.is_some());
    named.map(|a| (a.kind, a.key.as_str())).collect()
}

#[test]
fn a_connection_ends_although_what_is_behind_it_cannot_migrate_over_it() {
    let plan = plan(false);
    assert!(kinds(&plan).contains(&(ActionKind::Stop, "r_stop_0")));
    assert!(plan.blocked.is_empty(), "{:?}", plan.blocked);
}

#[test]
fn nothing_migrates_away_from_a_node_that_has_to_be_fenced() {
    let plan = plan(true);
    let fence = plan
        .actions
        .iter()
        .position(|a| a.node.as_deref() == Some("r"));
    let fence = fence.expect("the remote node is fenced");
    let start = plan.actions.iter().find(|a| a.key == "p_start_0");
    let start = start.expect("the service starts elsewhere");
    assert_eq!(plan.actions[fence].kind, ActionKind::Fence);
    assert!(!kinds(&plan).iter().any(|(_, key)| key.contains("migrate")));
    assert!(start.inputs.iter().any(|i| i.0 as usize == fence));
}
