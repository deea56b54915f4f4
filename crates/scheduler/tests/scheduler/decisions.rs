//! Decisions of the whole pipeline on small clusters.

use quorate_model::cib::Cib;
use quorate_model::xml::read::read;
use quorate_scheduler::converge::all_up;
use quorate_scheduler::plan::{ActionKind, Code, Plan, Warning};
use quorate_scheduler::{Options, ToProbe, schedule};

fn plan(configuration: &str, status: &str) -> Plan {
    plan_with(true, configuration, status)
}

fn plan_with(quorum: bool, configuration: &str, status: &str) -> Plan {
    let text = format!(
        r#"<cib have-quorum="{quorum}" validate-with="pacemaker-3.7"><configuration>
        <nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes>
        {configuration}</configuration><status>{status}</status></cib>"#
    );
    let cib = read(&text).expect("a CIB");
    schedule(
        &cib,
        &Options {
            now: 1_000_000,
            ..Options::default()
        },
    )
}

fn member(id: u32, name: &str, history: &str) -> String {
    format!(
        r#"<node_state id="{id}" uname="{name}" in_ccm="true" crmd="online" join="member" expected="member">
        <lrm id="{id}"><lrm_resources>{history}</lrm_resources></lrm></node_state>"#
    )
}

const GROUP: &str = r#"<crm_config><cluster_property_set id="o"><nvpair id="s" name="fencing-enabled" value="false"/>
    </cluster_property_set></crm_config><resources><group id="g">
    <primitive id="p" class="ocf" provider="x" type="D"><operations><op id="pm" name="monitor" interval="10s"/></operations></primitive>
    <primitive id="q" class="ocf" provider="x" type="D"/></group></resources>"#;

fn position(plan: &Plan, key: &str) -> usize {
    plan.actions
        .iter()
        .position(|a| a.key == key)
        .unwrap_or_else(|| panic!("no {key}"))
}

/// Whether `first` comes before `then`, directly or not.
fn before(plan: &Plan, first: usize, then: usize) -> bool {
    let direct = &plan.actions[then].inputs;
    direct
        .iter()
        .any(|i| i.0 as usize == first || before(plan, first, i.0 as usize))
}

#[test]
fn a_group_is_probed_then_started_in_order() {
    let plan = plan(GROUP, &(member(1, "a", "") + &member(2, "b", "")));
    let probes = plan
        .actions
        .iter()
        .filter(|a| a.kind == ActionKind::Probe)
        .count();
    assert_eq!(probes, 4);
    let (p, q) = (position(&plan, "p_start_0"), position(&plan, "q_start_0"));
    assert!(before(&plan, p, q));
    assert!(before(&plan, p, position(&plan, "p_monitor_10000")));
    for (ix, action) in plan.actions.iter().enumerate() {
        if action.kind == ActionKind::Probe {
            let start = if action.key.starts_with('p') { p } else { q };
            assert!(
                before(&plan, ix, start),
                "{} comes before the start",
                action.key
            );
        }
        assert!(
            !before(&plan, ix, ix),
            "{} does not wait for itself",
            action.key
        );
    }
}

#[test]
fn a_lost_node_is_fenced_before_its_resource_starts_elsewhere() {
    let configuration = r#"<resources><primitive id="f" class="stonith" type="fence_x"/>
        <primitive id="p" class="ocf" provider="x" type="D"/></resources>"#;
    let run = |id: &str, class: &str, node: u32, rc: u32, op: &str| {
        format!(
            r#"<lrm_resource id="{id}" class="{class}" {} type="{}"><lrm_rsc_op op-digest="" id="{id}_last_0" operation="{op}" call-id="2"
            rc-code="{rc}" op-status="0" interval="0" transition-key="1:1:{rc}:x" on_node="{node}"/></lrm_resource>"#,
            if class == "ocf" {
                r#"provider="x""#
            } else {
                ""
            },
            if class == "ocf" { "D" } else { "fence_x" },
        )
    };
    let lost = format!(
        r#"<node_state id="1" uname="a" in_ccm="false" crmd="offline" join="down" expected="member">
        <lrm id="1"><lrm_resources>{}{}</lrm_resources></lrm></node_state>"#,
        run("p", "ocf", 1, 0, "start"),
        run("f", "stonith", 1, 7, "monitor"),
    );
    let well = member(
        2,
        "b",
        &(run("p", "ocf", 2, 7, "monitor") + &run("f", "stonith", 2, 0, "start")),
    );
    let plan = plan(configuration, &(lost + &well));
    let fence = plan
        .actions
        .iter()
        .position(|a| a.kind == ActionKind::Fence)
        .expect("a is fenced");
    assert_eq!(plan.actions[fence].node.as_deref(), Some("a"));
    assert_eq!(plan.actions[fence].reason.code, Code::NodeLost);
    let start = position(&plan, "p_start_0");
    assert_eq!(plan.actions[start].node.as_deref(), Some("b"));
    assert!(before(&plan, fence, start));
}

#[test]
fn without_a_device_nothing_starts_and_the_plan_says_why() {
    let configuration =
        r#"<resources><primitive id="p" class="ocf" provider="x" type="D"/></resources>"#;
    let lost = r#"<node_state id="1" uname="a" in_ccm="false" crmd="offline" join="down" expected="member"/>"#;
    let plan = plan(configuration, &(lost.to_owned() + &member(2, "b", "")));
    assert!(
        plan.actions
            .iter()
            .all(|a| a.kind != ActionKind::Start && a.kind != ActionKind::Fence)
    );
    assert!(
        plan.blocked
            .iter()
            .any(|b| b.what == "a" && !b.way_out.text.is_empty())
    );
}

#[test]
fn equal_input_gives_an_equal_plan() {
    let status = member(1, "a", "") + &member(2, "b", "");
    assert_eq!(plan(GROUP, &status), plan(GROUP, &status));
}

/// A constraint cannot mean one instance of a clone: the name of what is cloned stands for the clone.
#[test]
fn a_constraint_on_what_is_cloned_is_one_on_the_clone() {
    let status = member(1, "a", "") + &member(2, "b", "");
    let with = |named: &str| {
        let configuration = format!(
            r#"<resources><clone id="c"><meta_attributes id="m"><nvpair id="m1" name="clone-max" value="1"/>
            </meta_attributes><primitive id="p" class="ocf" provider="x" type="D"/></clone>
            <primitive id="q" class="ocf" provider="x" type="D"/></resources><constraints>
            <rsc_location id="l" rsc="{named}" node="b" score="100"/>
            <rsc_colocation id="w" rsc="q" with-rsc="{named}" score="INFINITY"/>
            <rsc_order id="o" first="{named}" then="q"/></constraints>
            <crm_config><cluster_property_set id="o1"><nvpair id="s" name="fencing-enabled" value="false"/>
            </cluster_property_set></crm_config>"#
        );
        plan(&configuration, &status)
    };
    assert_eq!(with("p"), with("c"));
    let plan = with("p");
    let start = position(&plan, "q_start_0");
    assert_eq!(plan.actions[start].node.as_deref(), Some("b"));
}

const WITHOUT_FENCING: &str = r#"<crm_config><cluster_property_set id="o"><nvpair id="s" name="fencing-enabled" value="false"/>
    </cluster_property_set></crm_config>"#;

/// What runs in a guest cannot be asked while the guest is down: that it is down is what the probes of its machine say.
#[test]
fn a_start_waits_until_a_guest_is_known_to_be_down() {
    let configuration = format!(
        r#"{WITHOUT_FENCING}<resources><primitive id="vm" class="ocf" provider="x" type="V"><meta_attributes id="m">
        <nvpair id="m1" name="remote-node" value="guest"/></meta_attributes></primitive>
        <group id="g"><primitive id="p" class="ocf" provider="x" type="D"/></group></resources>"#
    );
    let plan = plan(&configuration, &(member(1, "a", "") + &member(2, "b", "")));
    let start = position(&plan, "p_start_0");
    let probes = plan.actions.iter().enumerate();
    let probes = probes.filter(|(_, a)| a.key == "vm_monitor_0");
    assert_eq!(
        probes.filter(|(ix, _)| before(&plan, *ix, start)).count(),
        2
    );
}

#[test]
fn what_runs_in_a_bundle_starts_although_another_replica_has_no_place() {
    let configuration = format!(
        r#"{WITHOUT_FENCING}<resources><bundle id="w"><docker image="x" replicas="2"/><network control-port="9999"/>
        <primitive id="p" class="ocf" provider="x" type="D"/></bundle></resources><constraints>
        <rsc_location id="l" rsc="w" node="b" score="-INFINITY"/></constraints>"#
    );
    let plan = plan(&configuration, &(member(1, "a", "") + &member(2, "b", "")));
    let start = position(&plan, "p:0_start_0");
    assert!(before(
        &plan,
        position(&plan, "w-docker-0_monitor_0"),
        start
    ));
    // The other replica may still be active, with the same ports.
    assert!(before(
        &plan,
        position(&plan, "w-docker-1_monitor_0"),
        start
    ));
}

#[test]
fn what_is_frozen_is_neither_promoted_nor_stopped() {
    let configuration = r##"<crm_config><cluster_property_set id="o"><nvpair id="o1" name="fencing-enabled" value="false"/>
        <nvpair id="o2" name="no-quorum-policy" value="freeze"/></cluster_property_set></crm_config><resources>
        <clone id="c"><meta_attributes id="m"><nvpair id="m1" name="promotable" value="true"/></meta_attributes>
        <primitive id="p" class="ocf" provider="x" type="D"/></clone></resources><constraints><rsc_location id="l" rsc="c">
        <rule id="r" role="Promoted" score="5"><expression id="e" attribute="#uname" operation="eq" value="a"/></rule>
        </rsc_location></constraints>"##;
    let up = r#"<lrm_resource id="p" class="ocf" provider="x" type="D"><lrm_rsc_op op-digest="" id="p_last_0" operation="start" call-id="2"
        operation_key="p_start_0" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:x"/></lrm_resource>"#;
    let status = member(1, "a", up) + &member(2, "b", up);
    let done = |quorum| {
        let plan = plan_with(quorum, configuration, &status);
        let real = plan
            .actions
            .into_iter()
            .filter(|a| a.kind != ActionKind::Pseudo);
        real.map(|a| a.key).collect::<Vec<_>>()
    };
    assert_eq!(done(true), ["p_promote_0"]);
    assert_eq!(done(false), [""; 0]);
}

/// The probes of a plan, as `resource node`.
fn probes(more: &str, to_probe: &[(&str, &str, bool)]) -> Vec<String> {
    let text = format!(
        "node n1\nnode n2\nprimitive db ocf:x:D\nprimitive web ocf:x:D\nclone webs web\n\
         property stonith-enabled=false\n{more}\n"
    );
    let (document, _) = quorate_model::crm::parse(&text);
    let cib = all_up(Cib {
        configuration: document.into_configuration(),
        ..Cib::default()
    });
    let wanted = to_probe.iter().map(|&(resource, node, may_run)| ToProbe {
        node: node.to_owned(),
        resource: resource.to_owned(),
        may_run,
        is_outdated: false,
    });
    let options = Options {
        now: 1_000_000,
        to_probe: wanted.collect(),
        ..Options::default()
    };
    let actions = schedule(&cib, &options).actions;
    let probes = actions.into_iter().filter(|a| a.kind == ActionKind::Probe);
    let named = probes.map(|a| {
        let resource = a.resource.expect("a resource").instance;
        format!("{resource} {}", a.node.expect("a node"))
    });
    named.collect()
}

#[test]
fn what_the_caller_doubts_is_probed_whatever_the_configuration_says() {
    let none = "property enable-startup-probes=false";
    assert!(probes(none, &[]).is_empty());
    assert_eq!(probes(none, &[("db", "n1", false)]), ["db n1"]);
    // Whatever number the instance has.
    assert_eq!(probes(none, &[("web", "n2", false)]), ["web n2"]);
    // Where it may not be, it is looked for only if it may be there all the same.
    for (discovery, resource) in [
        ("location l db resource-discovery=never 0: n1", "db"),
        ("location l webs resource-discovery=never 0: n1", "web"),
        ("location l db resource-discovery=exclusive 0: n2", "db"),
        ("location l webs resource-discovery=exclusive 0: n2", "web"),
    ] {
        let place = format!("{resource} n1");
        for (may_run, is_probed) in [(false, false), (true, true)] {
            let found = probes(discovery, &[(resource, "n1", may_run)]);
            assert_eq!(found.contains(&place), is_probed, "{discovery}: {found:?}");
        }
    }
}

/// Nobody knows what it means, so that it means nothing: behind a `!` it forbade the node to every resource.
#[test]
fn a_constraint_whose_pattern_cannot_be_read_applies_to_nothing() {
    for (pattern, has_warned) in [("!^p(", true), ("!^q", false)] {
        let constraint = format!(
            r#"</resources><constraints><rsc_location id="only" rsc-pattern="{pattern}" node="a" score="-INFINITY"/></constraints>"#
        );
        let configuration = GROUP.replace("</resources>", &constraint);
        let plan = plan(&configuration, &(member(1, "a", "") + &member(2, "b", "")));
        let start = &plan.actions[position(&plan, "p_start_0")];
        let home = if has_warned { "a" } else { "b" };
        assert_eq!(start.node.as_deref(), Some(home), "{pattern}");
        let warning = Warning::InvalidPattern {
            constraint: "only".to_owned(),
            pattern: pattern.to_owned(),
        };
        assert_eq!(plan.warnings, Vec::from_iter(has_warned.then_some(warning)));
    }
}

/// A constraint element between two resources.
fn order(id: &str, first: &str, then: &str, kind: &str) -> String {
    format!(r#"<rsc_order id="{id}" first="{first}" then="{then}" kind="{kind}"/>"#)
}

const UNFENCED: &str = r#"<crm_config><cluster_property_set id="o"><nvpair id="s" name="stonith-enabled" value="false"/>
    </cluster_property_set></crm_config>"#;

const STOPPED: &str = r#"<meta_attributes id="m"><nvpair id="r" name="target-role" value="Stopped"/></meta_attributes>"#;

fn runs(id: &str) -> String {
    format!(
        r#"<lrm_resource id="{id}" class="ocf" provider="x" type="D"><lrm_rsc_op id="{id}_last_0" operation="start"
        call-id="1" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:x" transition-magic="0:0;1:1:0:x"/></lrm_resource>"#
    )
}

#[test]
fn a_weaker_order_does_not_hide_a_mandatory_one() {
    let lines = [
        order("weak", "p", "q", "Serialize"),
        order("strong", "p", "q", "Mandatory"),
    ];
    let plan_of = |lines: String| {
        let configuration = format!(
            r#"{UNFENCED}<resources><primitive id="p" class="ocf" provider="x" type="D">{STOPPED}</primitive>
            <primitive id="q" class="ocf" provider="x" type="D"/></resources><constraints>{lines}</constraints>"#
        );
        let status = member(1, "a", &(runs("p") + &runs("q"))) + &member(2, "b", "");
        plan(&configuration, &status)
    };
    let plan = plan_of(lines.concat());
    assert!(before(
        &plan,
        position(&plan, "q_stop_0"),
        position(&plan, "p_stop_0")
    ));
    assert_eq!(plan, plan_of(lines.iter().rev().cloned().collect()));
}
