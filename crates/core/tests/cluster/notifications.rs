//! Clones whose instances are told of each other, as agents of message brokers need it.

use super::*;
use quorate_core::api::admin::{Access, Lifetime, Switch};
use quorate_core::state::facts::MISSED_AFTER_MS;

const BROKERS: &str = "\
primitive mq ocf:test:mq op monitor interval=10s op monitor interval=11s role=Master
ms ms-mq mq meta clone-max=3 notify=true interleave=false
primitive st1 stonith:external/ipmi params hostname=n1
primitive st2 stonith:external/ipmi params hostname=n2
primitive st3 stonith:external/ipmi params hostname=n3
";

/// What the broker's agent does beside starting and stopping: it writes down what it heard, and wants to be promoted.
pub fn perform(cluster: &mut Cluster, name: &str, call: &AgentCall) {
    let meta = |what: &str| {
        let found = call.meta.iter().find(|(key, _)| key == what);
        found.map_or("", |(_, value)| value.trim()).to_owned()
    };
    if call.action == "notify" {
        let (when, what) = (meta("notify_type"), meta("notify_operation"));
        let whom = meta(&format!("notify_{what}_uname"));
        cluster.say(&format!("{name} heard {when}-{what} of {whom}"));
    }
    if call.agent != "mq" {
        return;
    }
    match call.action.as_str() {
        "start" => set(cluster, name, "master-mq", "10"),
        "monitor" if call.interval_ms == 11_000 => cluster.say(&format!("{name} counts brokers")),
        _ => {}
    }
}

pub fn set(cluster: &mut Cluster, name: &str, attribute: &str, value: &str) {
    let request = Request::Attribute {
        node: NodeName::from(name),
        name: attribute.to_owned(),
        access: Access::Set(value.to_owned()),
        lifetime: Lifetime::Reboot,
        who: String::new(),
    };
    let id = ClientId(cluster.next_client);
    cluster.next_client += 1;
    cluster.step(name, Event::Client { id, request });
}

fn brokers() -> (Cluster, String) {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], BROKERS);
    cluster
        .slow
        .extend([("start", 800), ("notify", 150), ("promote", 150)]);
    cluster.run(20_000);
    let promoted: Vec<String> = promoted(&cluster);
    assert_eq!(promoted.len(), 1);
    let home = promoted[0].clone();
    (cluster, home)
}

fn promoted(cluster: &Cluster) -> Vec<String> {
    let hosts = cluster.hosts.iter();
    hosts
        .filter(|(_, host)| !host.promoted.is_empty())
        .map(|(name, _)| name.clone())
        .collect()
}

/// The time of the first such line after another.
fn after(cluster: &Cluster, since: u64, what: impl Fn(&str) -> bool) -> Option<u64> {
    cluster
        .trace
        .iter()
        .filter_map(|line| {
            let (at, text) = line.trim().split_once(' ')?;
            Some((at.parse::<u64>().ok()?, text))
        })
        .find(|(at, text)| *at >= since && what(text))
        .map(|(at, _)| at)
}

#[test]
fn everybody_hears_of_every_start_and_promotion() {
    let (cluster, home) = brokers();
    for name in ["n1", "n2", "n3"] {
        for node in ["n1", "n2", "n3"] {
            let heard = cluster.trace.iter().any(|line| {
                line.contains(&format!("{name} heard post-start of ")) && line.contains(node)
            });
            assert!(heard, "{name} of {node}");
        }
        let text = format!("{name} heard post-promote of {home}");
        assert!(cluster.count(&text) >= 1, "{text}");
    }
    assert!(cluster.state("n1").owed.is_empty());
}

/// The promoted broker's monitor sends away who has not joined it, and the others join when they hear of the promotion.
/// The new score that the agent gives itself meanwhile makes the transition void before anybody was told.
#[test]
fn the_promoted_instance_is_monitored_after_all_have_heard_of_it() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], BROKERS);
    // To join takes the others longer than the promoted one needs to hear of itself.
    cluster.slow.extend([
        ("mq promote", 1_000),
        ("mq notify n2", 3_000),
        ("mq notify n3", 3_000),
    ]);
    while cluster.count("heard pre-promote of n1") < 3 {
        cluster.run(100);
    }
    cluster.run(100);
    set(&mut cluster, "n1", "master-mq", "11");
    cluster.run(20_000);
    assert_eq!(promoted(&cluster), ["n1"]);
    let counted = after(&cluster, 0, |line| line == "n1 counts brokers");
    for name in ["n1", "n2", "n3"] {
        let text = format!("{name} heard post-promote of n1");
        let heard = after(&cluster, 0, |line| line == text);
        assert!(
            heard.expect("it hears") < counted.expect("it is monitored"),
            "{text}"
        );
    }
}

/// A host that returns while the others are still being told must not take the news away.
#[test]
fn a_fenced_instance_is_announced_to_all_survivors() {
    let (mut cluster, home) = brokers();
    let cut = cluster.now - 1_000_000;
    cluster.cut(&home);
    cluster.run(15_000);
    for name in ["n1", "n2", "n3"].iter().filter(|name| **name != home) {
        let text = format!("{name} heard post-stop of {home}");
        let heard = after(&cluster, cut, |line| line == text);
        assert!(heard.is_some(), "{text}");
    }
    assert_eq!(promoted(&cluster).len(), 1);
    assert!(cluster.state("n2").owed.is_empty());
}

/// A fresh seed's find: what was told while a host was lost was never told there, though it came back before its fencing.
#[test]
fn who_was_away_hears_of_it_when_back() {
    let configuration = BROKERS.replace("notify=true", "notify=true promoted-max=2");
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], &configuration);
    cluster
        .dead_bmcs
        .extend(["st1", "st2", "st3"].map(str::to_owned));
    cluster.slow.extend([("mq promote n1", 600)]);
    while cluster.count("mq promote n2") == 0 {
        cluster.run(10);
    }
    cluster.cut_off("n1");
    while cluster.count("n3 heard post-promote of n2") == 0 {
        cluster.run(10);
    }
    assert_eq!(cluster.state("n2").owed.len(), 1);
    cluster.hosts.get_mut("n1").expect("known host").is_cut_off = false;
    cluster.run(5_000);
    let heard = after(&cluster, 0, |line| {
        line.starts_with("n1 heard post-promote of") && line.contains("n2")
    });
    assert!(heard.is_some());
    assert!(cluster.state("n2").owed.is_empty());
}

/// Nobody looked who was promoted, and whoever had the best score then was promoted beside it.
#[test]
fn after_a_maintenance_one_is_promoted_also_where_nothing_is_probed() {
    let text = format!("{BROKERS}property enable-startup-probes=false\n");
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], &text);
    cluster.run(20_000);
    // An agent tells another score when it has started.
    let first = promoted(&cluster).concat();
    let home = if first == "n2" { "n3" } else { "n2" };
    set(&mut cluster, home, "master-mq", "1000");
    cluster.run(10_000);
    assert_eq!(promoted(&cluster), [home]);
    for switch in [Switch::On, Switch::Off] {
        let (node, who) = (None, "ann".to_owned());
        let reply = cluster.ask("n1", Request::Maintenance { node, switch, who });
        assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
    }
    for _ in 0..1_000 {
        cluster.run(10);
        assert!(promoted(&cluster).len() <= 1);
    }
    assert_eq!(promoted(&cluster).len(), 1);
}

/// Connections to a host that is confirmed dead end at once on each survivor, and never again for that fencing.
#[test]
fn survivors_hang_up_on_a_fenced_host() {
    let (mut cluster, home) = brokers();
    let cut = cluster.now - 1_000_000;
    cluster.cut(&home);
    cluster.run(10_000);
    for name in ["n1", "n2", "n3"].iter().filter(|name| **name != home) {
        let text = format!("{name} hangs up on {home}");
        let at = after(&cluster, cut, |line| line == text).expect("it hangs up");
        assert!(at - cut < 3_000);
        cluster.kill_daemon(name);
        cluster.start_daemon(name);
        cluster.run(10_000);
        let times = cluster
            .trace
            .iter()
            .filter(|line| line.ends_with(&text))
            .count();
        assert_eq!(times, 1);
    }
}

/// The same when the leader is the one that died, and again for each host in turn.
#[test]
fn each_host_in_turn() {
    let (mut cluster, _) = brokers();
    for victim in ["n1", "n2", "n3"] {
        let cut = cluster.now - 1_000_000;
        cluster.cut(victim);
        cluster.run(20_000);
        for name in ["n1", "n2", "n3"].iter().filter(|name| **name != victim) {
            let text = format!("{name} heard post-stop of {victim}");
            let heard = after(&cluster, cut, |line| line == text);
            assert!(heard.is_some(), "{text}");
        }
        assert_eq!(promoted(&cluster).len(), 1);
    }
}

/// The start of a returning host takes seconds; the survivors have a promoted instance long before.
#[test]
fn a_returning_host_does_not_hold_up_the_promotion() {
    let (mut cluster, home) = brokers();
    cluster.slow.insert("start", 8_000);
    let cut = cluster.now - 1_000_000;
    cluster.cut(&home);
    cluster.run(25_000);
    let promoted = after(&cluster, cut, |line| line.contains(" promote "));
    let started = after(&cluster, cut, |line| {
        line.contains("mq") && line.ends_with(&format!(" start {home}"))
    });
    let (promoted, started) = (promoted.expect("promoted"), started.expect("started"));
    assert!(promoted < started);
    assert!(
        promoted - cut < 4_000,
        "{}\n{}",
        promoted - cut,
        cluster.text()
    );
}

/// An agent's own note is no reason to decide anew, and no part of what the scheduler sees.
#[test]
fn notes_of_agents_void_no_transition() {
    let (mut cluster, _) = brokers();
    let before = cluster.state("n1").next_transition;
    set(&mut cluster, "n2", "rabbit-start-time", "1234");
    cluster.run(2_000);
    let request = Request::Attribute {
        node: NodeName::from("n3"),
        name: "rabbit-ordered-to-restart".to_owned(),
        access: Access::Set("99".to_owned()),
        lifetime: Lifetime::Private,
        who: String::new(),
    };
    cluster.ask("n1", request);
    cluster.run(2_000);
    let state = cluster.state("n1");
    assert_eq!(state.next_transition, before);
    let n3 = &state.nodes[&NodeName::from("n3")];
    assert_eq!(n3.private["rabbit-ordered-to-restart"], "99");
    assert!(!n3.transient.contains_key("rabbit-ordered-to-restart"));
    set(&mut cluster, "n2", "master-mq", "5");
    cluster.run(2_000);
    assert_eq!(
        cluster.state("n1").nodes[&NodeName::from("n2")].transient["master-mq"],
        "5"
    );
}

/// Another instance's higher score alone takes the role from nobody who is well.
#[test]
fn a_healthy_promoted_instance_is_not_demoted_for_a_few_points() {
    let configuration = BROKERS.replace(
        "primitive mq ocf:test:mq ",
        "primitive mq ocf:test:mq meta resource-stickiness=100 ",
    );
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], &configuration);
    cluster.run(10_000);
    let home = promoted(&cluster).concat();
    let other = if home == "n1" { "n2" } else { "n1" };
    set(&mut cluster, other, "master-mq", "20");
    cluster.run(3_000);
    assert_eq!(promoted(&cluster).concat(), home);
    assert_eq!(cluster.count(&format!("demote {home}")), 0);
    // A score that is higher by more than the stickiness is meant.
    set(&mut cluster, other, "master-mq", "200");
    cluster.run(3_000);
    assert_eq!(promoted(&cluster).concat(), other);
}

/// Databases that replicate among equals stand still until they have missed a dead one, and again if it comes before.
#[test]
fn an_equal_that_died_comes_back_when_the_others_have_missed_it() {
    let pause = |most: u32, arbitrator: &str, told: &[&str]| {
        let mut configuration = BROKERS.replace(
            "notify=true",
            &format!("notify=true promoted-max={most} promoted-node-max=1"),
        );
        configuration += arbitrator;
        let mut cluster = Cluster::new(&["n1", "n2", "n3"], &configuration);
        cluster.run(20_000);
        assert_eq!(promoted(&cluster).len(), most as usize);
        for (node, ms) in ["n1", "n2", "n3"].iter().zip(told) {
            set(&mut cluster, node, MISSED_AFTER_MS, ms);
        }
        let home = promoted(&cluster)[0].clone();
        let host = cluster.hosts.get_mut(&home).expect("known host");
        host.active.remove("mq");
        host.promoted.remove("mq");
        let died = cluster.now - 1_000_000;
        cluster.run(30_000);
        let at = |what: &str| {
            let text = format!("mq {what} {home}");
            let found = after(&cluster, died, |line| line == text);
            found.unwrap_or_else(|| panic!("no {text}"))
        };
        assert_eq!(promoted(&cluster).len(), most as usize);
        let said = cluster
            .logged()
            .filter(|line| matches!(line, LogLine::RestartHeld { .. }))
            .count();
        (at("start") - at("stop"), said)
    };
    let (held, said) = pause(2, "", &[]);
    assert!(held > 5_000, "{held}");
    assert_eq!(said, 1);
    // Lowered timers are the arbitrator's, too.
    let garbd =
        "primitive garbd ocf:heartbeat:garbd params options=\"'evs.suspect_timeout=PT1S'\"\n";
    let (held, said) = pause(2, garbd, &[]);
    assert!((1_500..3_000).contains(&held), "{held}");
    assert_eq!(said, 1);
    // Without one the hosts tell what their option files say; the most patient server is waited for.
    let (held, _) = pause(2, "", &["1000", "500", "nonsense"]);
    assert!((1_500..3_000).contains(&held), "{held}");
    let (held, _) = pause(2, garbd, &["1000", "3000"]);
    assert!((3_500..5_000).contains(&held), "{held}");
    let (single, said) = pause(1, "", &[]);
    assert!(single < 1_000, "{single}");
    assert_eq!(said, 0);
}

/// Seed 84 of those with several writers: after a cleanup or a reprobe everything is looked at before anything else is done, and what nobody
/// had been told yet was forgotten with the rest of that plan.
#[test]
fn a_look_at_everything_swallows_no_notification() {
    let configuration = format!("{BROKERS}primitive db ocf:heartbeat:mysql\n");
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], &configuration);
    cluster.slow.extend([("mq promote", 1_000)]);
    while cluster.count("heard pre-promote of n1") < 3 {
        cluster.run(50);
    }
    cluster.run(200);
    let request = Request::Reprobe {
        node: None,
        who: "root".to_owned(),
    };
    cluster.ask("n1", request);
    cluster.run(10_000);
    let home = promoted(&cluster).concat();
    for name in ["n1", "n2", "n3"] {
        let text = format!("{name} heard post-promote of {home}");
        assert!(cluster.count(&text) >= 1, "{text}");
    }
}
