//! For each option with an effect: a setting, and a situation in which it matters.
//!
//! Every configuration also has the resource `a`, which prefers `n2`, and a fence device `st-NODE` for each node.

use quorate_core::api::admin::{Lifetime, Request, Switch};
use quorate_core::api::event::Event;

use crate::Cluster;
use crate::applying;

/// A name, and what happens to a new cluster with the given configuration.
type Scenario = (&'static str, fn(&mut Cluster, &str));

pub struct Case {
    pub setting: &'static str,
    /// Further statements; `@` marks the place of a meta or operation attribute.
    pub text: String,
    pub scenario: Scenario,
    pub nodes: &'static [&'static str],
    pub has_devices: bool,
}

fn case(setting: &'static str, scenario: Scenario, text: &str) -> Case {
    Case {
        setting,
        text: text.to_owned(),
        scenario,
        nodes: &["n1", "n2", "n3"],
        has_devices: true,
    }
}

/// The runner of fence agents applies these, and the tests of `quorate-agents` verify them.
/// `quorate reboot` applies `health-url`, and `e2e/tests/clients.rs` verifies it. `quorate/tests/site/slow/todays_systems.rs` verifies `service-addresses`.
/// `cluster/leases.rs` verifies `lease-address`, `lease-listeners` and `watchdog-fallback`.
pub fn is_verified_elsewhere(name: &str) -> bool {
    name.starts_with("pcmk_monitor_")
        || [
            "health-url",
            "service-addresses",
            "lease-address",
            "lease-listeners",
            "watchdog-fallback",
        ]
        .contains(&name)
}

/// Time for a cluster to form and start its resources.
const STARTUP_MS: u64 = 1_500;

fn after_startup(cluster: &mut Cluster, ms: u64, fault: impl FnOnce(&mut Cluster)) {
    cluster.run(STARTUP_MS);
    fault(cluster);
    cluster.run(ms);
}

fn lose_n2_with_failing(cluster: &mut Cluster, action: &str) {
    after_startup(cluster, 4_500, |cluster| {
        cluster.agents.failing.insert(format!("st-n2 {action}"));
        cluster.cut_off("n2");
    });
}

fn edit(cluster: &mut Cluster, text: String) {
    after_startup(cluster, 3_000, |cluster| {
        let who = String::new();
        cluster.ask("n1", applying(text, &who));
    });
}

const START: Scenario = ("start", |cluster, _| cluster.run(STARTUP_MS));
const RUN: Scenario = ("run", |cluster, _| cluster.run(3 * STARTUP_MS));
const LOADED: Scenario = ("loaded", |cluster, _| {
    cluster.step("n2", Event::Load(5_000));
    cluster.run(STARTUP_MS);
});
const START_FAILS: Scenario = ("start fails", |cluster, _| {
    cluster.agents.failing.insert("a start".to_owned());
    cluster.run(STARTUP_MS);
});
const B_RUNS_TWICE: Scenario = ("b runs twice", |cluster, _| {
    for host in cluster.hosts.values_mut() {
        host.active.insert("b".to_owned());
    }
    cluster.run(STARTUP_MS);
});
const B_DIES: Scenario = ("b dies", |cluster, _| {
    after_startup(cluster, 4_500, |cluster| {
        for host in cluster.hosts.values_mut() {
            host.active.remove("b");
        }
    });
});
const N3_ABSENT: Scenario = ("n3 absent", |cluster, _| {
    cluster.cut("n3");
    cluster.run(4_000);
});
const N2_LOST: Scenario = ("n2 lost", |cluster, _| {
    after_startup(cluster, 3_000, |it| it.cut("n2"));
});
const TWO_LOST: Scenario = ("two lost", |cluster, _| {
    after_startup(cluster, 7_000, |cluster| {
        cluster.cut("n1");
        cluster.cut("n3");
    });
});
const OFF_FAILS: Scenario = ("off fails", |cluster, _| {
    lose_n2_with_failing(cluster, "off");
});
const ON_FAILS: Scenario = ("on fails", |cluster, _| lose_n2_with_failing(cluster, "on"));
const STATUS_FAILS: Scenario = ("status fails", |cluster, _| {
    lose_n2_with_failing(cluster, "power-status");
});
const N2_SHUTS_DOWN: Scenario = ("n2 shuts down", |cluster, _| {
    after_startup(cluster, 6_000, |it| it.step("n2", Event::Shutdown));
});
const N2_STANDBY: Scenario = ("n2 standby", |cluster, _| {
    after_startup(cluster, 1_000, |cluster| {
        let request = Request::Standby {
            node: "n2".into(),
            switch: Switch::On,
            lifetime: Lifetime::Forever,
            who: String::new(),
        };
        cluster.ask("n1", request);
    });
});
const B_DELETED: Scenario = ("b deleted", |cluster, text| {
    edit(cluster, text.replace("primitive b Dummy", ""));
});
const MONITOR_DELETED: Scenario = ("monitor deleted", |cluster, text| {
    edit(cluster, text.replace("op monitor interval=2s", ""));
});

/// A second resource on `n2`.
const B: &str = "primitive b Dummy @ op monitor interval=1s\nlocation b-home b 100: n2";

pub fn primitive() -> Case {
    case("", N2_LOST, B)
}

#[rustfmt::skip]
pub fn cluster() -> Vec<Case> {
    let pair = |setting| Case { nodes: &["n1", "n2"], ..case(setting, N2_LOST, "primitive b Dummy meta priority=10\nlocation b-home b 100: n2") };
    let health = |setting, colour| case(setting, START, &format!("node n2 attributes \"#health-disk={colour}\"\nproperty node-health-strategy=progressive"));
    vec![
        case("detection-time=2s", N2_LOST, ""),
        case("dc-deadtime=2s", N3_ABSENT, ""),
        case("no-quorum-policy=ignore", TWO_LOST, ""),
        case("cluster-name=east", START, "location l a rule 200: #cluster-name eq east and #uname eq n3"),
        case("stonith-enabled=false", N2_LOST, ""),
        case("fencing-enabled=false", N2_LOST, ""),
        case("stonith-action=off", N2_LOST, ""),
        case("fencing-action=off", N2_LOST, ""),
        case("stonith-timeout=9s", N2_LOST, ""),
        case("fencing-timeout=9s", N2_LOST, ""),
        case("stonith-max-attempts=1", OFF_FAILS, ""),
        case("fencing-max-attempts=1", OFF_FAILS, ""),
        pair("fence-delay=3s"),
        pair("priority-fencing-delay=3s"),
        case("startup-fencing=false", N3_ABSENT, "property dc-deadtime=2s"),
        Case { has_devices: false, ..case("have-watchdog=true", START, "") },
        case("symmetric-cluster=false", START, ""),
        case("maintenance-mode=true", START, ""),
        case("stop-all-resources=true", START, ""),
        case("start-failure-is-fatal=false", START_FAILS, "primitive b Dummy\ngroup g a b meta migration-threshold=2"),
        case("enable-startup-probes=false", START, ""),
        case("shutdown-lock=true", N2_SHUTS_DOWN, ""),
        case("shutdown-lock-limit=2s", N2_SHUTS_DOWN, "property shutdown-lock=true"),
        case("stop-orphan-resources=false", B_DELETED, "primitive b Dummy"),
        case("stop-removed-resources=false", B_DELETED, "primitive b Dummy"),
        case("stop-orphan-actions=false", MONITOR_DELETED, ""),
        case("cancel-removed-actions=false", MONITOR_DELETED, ""),
        case("remove-after-stop=true", N2_STANDBY, ""),
        case("cluster-recheck-interval=2s", OFF_FAILS, "property stonith-max-attempts=1"),
        case("placement-strategy=utilization", START, "primitive b Dummy utilization cpu=1"),
        case("node-health-strategy=migrate-on-red", START, "node n2 attributes \"#health-disk=red\""),
        health("node-health-base=-1000", "green"),
        health("node-health-green=-1000", "green"),
        health("node-health-yellow=-1000", "yellow"),
        health("node-health-red=0", "red"),
        case("batch-limit=1", START, ""),
        case("node-action-limit=1", START, "primitive b Dummy\nprimitive c Dummy"),
        case("load-threshold=0%", LOADED, "primitive b Dummy\nprimitive c Dummy"),
    ]
}

#[rustfmt::skip]
pub fn meta() -> Vec<Case> {
    let clone = |setting, scenario, meta, more| case(setting, scenario, &format!("primitive mq Dummy\nclone c mq @ meta description=x {meta}\n{more}"));
    let promoted = "location p c rule $role=Promoted 100: defined #uname";
    let promoted_on_n1 = "location p c rule $role=Promoted 100: #uname eq n1";
    let doubled = "promotable=true globally-unique=true clone-max=6 clone-node-max=2 promoted-max=2";
    let fragile = "primitive b Dummy @ meta migration-threshold=1 op monitor interval=1s";
    vec![
        case("target-role=Stopped", START, B),
        case("is-managed=false", START, B),
        case("maintenance=true", START, B),
        case("resource-stickiness=1000", N2_LOST, B),
        case("priority=10", START, "node n1 utilization cpu=1\nprimitive b Dummy utilization cpu=1\nprimitive c Dummy @ utilization cpu=1\nproperty placement-strategy=utilization"),
        case("critical=false", B_DIES, &format!("{fragile}\ncolocation with-a inf: b a")),
        case("requires=nothing", TWO_LOST, B),
        case("migration-threshold=1", B_DIES, B),
        case("failure-timeout=2s", B_DIES, &format!("{fragile}\nlocation b-home b 100: n2")),
        case("multiple-active=block", B_RUNS_TWICE, B),
        case("allow-migrate=true", N2_STANDBY, B),
        case("allow-unhealthy-nodes=true", START, &format!("{B}\nnode n2 attributes \"#health-disk=red\"\nproperty node-health-strategy=migrate-on-red")),
        case("container=a", START, B),
        case("provides=unfencing", START, "primitive gate stonith:fence_apc params pcmk_host_list=\"n1 n2 n3\" @"),
        case("collocated=false", START, "primitive b Dummy\ngroup g a b @\nlocation b-home b 50: n3"),
        clone("ordered=true", START, "", ""),
        clone("clone-max=1", START, "", ""),
        clone("clone-node-max=2", START, "globally-unique=true clone-max=6", ""),
        clone("clone-min=4", START, "", "order o Mandatory: c a"),
        clone("notify=true", START, "", ""),
        clone("globally-unique=true", START, "", ""),
        case("interleave=true", N2_LOST, "primitive mq Dummy\nclone c mq\nprimitive b Dummy\nclone d b @ meta clone-max=1\nlocation l d 100: n1\norder o Mandatory: c d"),
        clone("promotable=true", START, "", promoted),
        clone("promoted-max=2", START, "promotable=true", promoted),
        clone("master-max=2", START, "promotable=true", promoted),
        clone("promoted-node-max=2", START, doubled, promoted_on_n1),
        clone("master-node-max=2", START, doubled, promoted_on_n1),
    ]
}

#[rustfmt::skip]
pub fn operations() -> Vec<Case> {
    let monitored = "primitive b Dummy op monitor interval=2s @";
    vec![
        case("name=status interval=1s", RUN, monitored),
        case("interval=1s", RUN, "primitive b Dummy op monitor @"),
        case("timeout=9s", RUN, monitored),
        case("on-fail=stop", B_DIES, monitored),
        case("enabled=false", RUN, monitored),
        case("role=Stopped", RUN, monitored),
        case("start-delay=1s", RUN, monitored),
        case("interval-origin=2020-01-01T00:00:07Z", RUN, "primitive b Dummy op monitor interval=1h @"),
    ]
}

pub fn devices() -> Vec<Case> {
    vec![
        case("pcmk_host_list=n1", N2_LOST, ""),
        case("pcmk_host_map=n2:7", N2_LOST, ""),
        Case {
            has_devices: false,
            ..case(
                "pcmk_host_argument=outlet",
                N2_LOST,
                "primitive st stonith:fence_apc params pcmk_host_map=n2:7 @",
            )
        },
        Case {
            has_devices: false,
            ..case(
                "pcmk_trust_success=true",
                N2_LOST,
                "primitive st stonith:fence_ovh params pcmk_host_list=n2 @",
            )
        },
        case("pcmk_delay_base=1s", N2_LOST, ""),
        case("pcmk_delay_max=3s", N2_LOST, ""),
        case("pcmk_reboot_action=off", N2_LOST, ""),
        case("pcmk_reboot_timeout=9s", N2_LOST, ""),
        case("pcmk_reboot_retries=5", OFF_FAILS, ""),
        case("pcmk_off_action=halt", N2_LOST, ""),
        case("pcmk_off_timeout=9s", N2_LOST, ""),
        case("pcmk_off_retries=5", OFF_FAILS, ""),
        case("pcmk_on_action=boot", N2_LOST, ""),
        case("pcmk_on_timeout=9s", ON_FAILS, ""),
        case("pcmk_status_timeout=9s", STATUS_FAILS, ""),
    ]
}
