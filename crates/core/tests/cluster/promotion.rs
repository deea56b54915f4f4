//! Replicating agents set promotion scores in the middle of their operations, and act on what notifications announce.

use super::*;
use quorate_core::api::admin::{Lifetime, Switch};

const FENCING: &str = "\
primitive st1 stonith:external/ipmi params hostname=n1
primitive st2 stonith:external/ipmi params hostname=n2
primitive st3 stonith:external/ipmi params hostname=n3
";

/// A resource that has nothing to do with the clone.
const UNRELATED: &str =
    "primitive web ocf:test:web op monitor interval=1s\nlocation w web inf: n2\n";

/// One call of an agent.
#[derive(Clone)]
pub struct Call {
    /// `mq start n1`, `mq probe n1`, `mq post-promote n2`, `mq monitor-promoted n1`.
    name: String,
    began: u64,
    ends: u64,
    meta: BTreeMap<String, String>,
}

impl Call {
    pub fn new(node: &str, call: &AgentCall, began: u64, takes: u64) -> Self {
        let meta: BTreeMap<String, String> = call.meta.iter().cloned().collect();
        let action = match call.action.as_str() {
            "notify" => format!("{}-{}", meta["notify_type"], meta["notify_operation"]),
            "monitor" if call.interval_ms == 0 => "probe".to_owned(),
            "monitor" if call.interval_ms == 11_000 => "monitor-promoted".to_owned(),
            other => other.to_owned(),
        };
        Self {
            name: format!("{} {action} {node}", call.resource),
            began,
            ends: began + takes,
            meta,
        }
    }
}

/// So long after the next call of that name has begun, the agent sets this node's score.
type Score = (&'static str, u64, &'static str, &'static str);

struct Scripted {
    cluster: Cluster,
    scores: Vec<Score>,
    /// Calls before this one belong to an earlier phase of the test.
    first_call: usize,
}

impl Scripted {
    fn new(meta: &str, more: &str, scores: &[Score]) -> Self {
        let configuration = format!(
            "primitive mq ocf:test:replica op start timeout=60s op promote timeout=60s \
             op monitor interval=10s op monitor interval=11s role=Promoted\n\
             clone c mq meta promotable=true {meta}\n{more}\n\
             rsc_defaults resource-stickiness=100\n{FENCING}"
        );
        Self {
            cluster: Cluster::new(&["n1", "n2", "n3"], &configuration),
            scores: scores.to_vec(),
            first_call: 0,
        }
    }

    /// `n1` is promoted, and `n2` is the next best.
    fn settled(meta: &str, more: &str) -> Self {
        let mut test = Self::new(meta, more, &PREFER_N1);
        test.run(15_000);
        assert_eq!(test.names("mq promote"), ["mq promote n1"]);
        test.first_call = test.cluster.calls.len();
        test
    }

    fn slow(&mut self, call: &'static str, ms: u64) {
        self.cluster.slow.insert(call, ms);
    }

    fn run(&mut self, ms: u64) {
        for _ in 0..ms / 5 {
            self.cluster.run(5);
            let (due, later) = self.scores.iter().partition(|(name, after, ..)| {
                let first = self.calls(name).next();
                first.is_some_and(|call| call.began + after <= self.cluster.now)
            });
            self.scores = later;
            let due: Vec<Score> = due;
            for (_, _, node, score) in due {
                notifications::set(&mut self.cluster, node, "master-mq", score);
            }
        }
    }

    fn run_until(&mut self, name: &str) {
        for _ in 0..6_000 {
            if self.calls(name).next().is_some() {
                return;
            }
            self.run(10);
        }
        panic!("no {name}\n{}", self.cluster.text());
    }

    fn calls<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = &'a Call> {
        let calls = self.cluster.calls[self.first_call..].iter();
        calls.filter(move |call| call.name.starts_with(prefix))
    }

    fn names<'a>(&'a self, prefix: &'a str) -> Vec<&'a str> {
        self.calls(prefix).map(|call| call.name.as_str()).collect()
    }

    #[track_caller]
    fn assert_calls(&self, prefix: &str, expected: &[&str]) {
        assert_eq!(self.names(prefix), expected, "{}", self.cluster.text());
    }

    /// All of the first have ended when the first of the second begins.
    #[track_caller]
    fn assert_order(&self, first: &str, then: &str) {
        let ended = self.calls(first).map(|call| call.ends).max();
        let began = self.calls(then).map(|call| call.began).min();
        assert!(
            ended
                .zip(began)
                .is_some_and(|(ended, began)| ended <= began),
            "{first} ends at {ended:?}, {then} begins at {began:?}\n{}",
            self.cluster.text()
        );
    }

    /// The unrelated resource dies now, and is running again long before the clone's operation ends.
    #[track_caller]
    fn assert_unrelated_recovers(&mut self) {
        let host = self.cluster.hosts.get_mut("n2").expect("known host");
        assert!(host.active.remove("web"), "{}", self.cluster.text());
        self.run(2_000);
        let active = self.cluster.active_on("n2");
        assert!(active.contains(&"web"), "{}", self.cluster.text());
    }

    fn standby(&mut self, node: &str, switch: Switch) {
        let request = Request::Standby {
            node: NodeName::from(node),
            switch,
            lifetime: Lifetime::Forever,
            who: "root".to_owned(),
        };
        self.cluster.ask("n2", request);
    }
}

const PREFER_N1: [Score; 3] = [
    ("mq start n1", 0, "n1", "100"),
    ("mq start n2", 0, "n2", "50"),
    ("mq start n3", 0, "n3", "5"),
];

/// The replicas report their scores at once, the node with the data at the end of a long start.
const LATE_SCORE: [Score; 3] = [
    ("mq start n1", 7_900, "n1", "100"),
    ("mq start n2", 0, "n2", "5"),
    ("mq start n3", 0, "n3", "5"),
];

#[test]
fn no_promotion_while_a_start_of_the_clone_runs() {
    for meta in ["", "notify=true", "interleave=true", "ordered=true"] {
        let mut test = Scripted::new(meta, UNRELATED, &LATE_SCORE);
        test.slow("mq start n1", 8_000);
        test.run_until("mq start n1");
        test.run(2_000);
        test.assert_unrelated_recovers();
        test.run(20_000);
        test.assert_calls("mq promote", &["mq promote n1"]);
        test.assert_calls("mq start n1", &["mq start n1"]);
        test.assert_order("mq start", "mq promote");
    }
}

/// The start has not even begun when the replicas are up: it waits for something else on its node.
#[test]
fn no_promotion_while_a_start_of_the_clone_waits() {
    let needs = "primitive disk ocf:test:disk\nlocation d disk inf: n1\norder o Mandatory: disk c";
    for (meta, more) in [("ordered=true", ""), ("", needs)] {
        let scores = [
            ("mq start n1", 0, "n1", "5"),
            ("mq start n2", 0, "n2", "5"),
            ("mq start n3", 2_900, "n3", "100"),
        ];
        let mut test = Scripted::new(meta, more, &scores);
        test.slow("disk start", 2_000);
        test.slow("mq start n3", 3_000);
        test.run(20_000);
        test.assert_calls("mq promote", &["mq promote n3"]);
    }
}

/// The primary's process dies. It still has the newest data, and says so when it has started again.
#[test]
fn no_promotion_before_a_failed_primary_has_restarted() {
    let mut test = Scripted::settled("", "");
    test.scores = vec![
        ("mq stop n1", 0, "n1", "-1"),
        ("mq start n1", 2_900, "n1", "100"),
    ];
    test.slow("mq start n1", 3_000);
    let host = test.cluster.hosts.get_mut("n1").expect("known host");
    host.active.remove("mq");
    host.promoted.remove("mq");
    test.run(30_000);
    test.assert_calls("mq promote", &["mq promote n1"]);
}

/// All instances are found running, and their probes set the scores.
#[test]
fn no_promotion_while_a_probe_of_the_clone_runs() {
    let scores = [
        ("mq probe n1", 7_900, "n1", "100"),
        ("mq probe n2", 0, "n2", "5"),
        ("mq probe n3", 0, "n3", "5"),
    ];
    let mut test = Scripted::new("", "", &scores);
    for host in test.cluster.hosts.values_mut() {
        host.active.insert("mq".to_owned());
    }
    test.slow("mq monitor n1", 8_000);
    test.run(30_000);
    test.assert_calls("mq promote", &["mq promote n1"]);
    test.assert_order("mq probe", "mq promote");
}

/// As the agent of PostgreSQL does it. What is colocated with the primary does not move on the incomplete scores either.
#[test]
fn no_decision_on_scores_that_an_operation_is_still_writing() {
    let address = "primitive ip ocf:test:ip\ncolocation with inf: ip c:Promoted\n";
    for (call, slow) in [
        ("mq monitor-promoted n1", "mq monitor n1"),
        ("mq promote n1", "mq promote n1"),
        ("mq post-promote n1", "mq notify n1"),
    ] {
        let scores = [
            ("mq start n1", 0, "n1", "1"),
            (call, 0, "n2", "1000"),
            (call, 0, "n3", "990"),
            (call, 5_900, "n1", "1001"),
        ];
        let mut test = Scripted::new("notify=true", &format!("{address}{UNRELATED}"), &scores);
        test.run_until("mq pre-promote n1");
        test.slow(slow, 6_000);
        test.run_until(call);
        test.run(500);
        test.assert_unrelated_recovers();
        test.run(30_000);
        test.assert_calls("mq promote", &["mq promote n1"]);
        test.assert_calls("mq demote", &[]);
        test.assert_calls("ip start", &["ip start n1"]);
        test.assert_calls("mq post-promote n2", &["mq post-promote n2"]);
    }
}

/// A score voids the transition in the middle of the operation. So does a failure, after which the notifications are owed.
#[test]
fn what_is_ordered_after_a_clone_waits_for_its_notifications() {
    for (operation, call, slow) in [
        ("promote", "mq promote n1", "mq promote"),
        ("start", "mq start n1", "mq start"),
    ] {
        for has_failure in [false, true] {
            let more = format!(
                "primitive app ocf:test:app\norder o Mandatory: c:{operation} app:start\n{UNRELATED}"
            );
            let mut test = Scripted::new("notify=true", &more, &PREFER_N1);
            test.scores.push((call, 100, "n1", "101"));
            test.slow(slow, 4_000);
            test.slow("mq notify n3", 2_000);
            test.run_until(call);
            test.run(500);
            if has_failure {
                test.assert_unrelated_recovers();
            }
            test.run(30_000);
            let post = format!("mq post-{operation}");
            assert_eq!(test.names(&post).len(), 3, "{}", test.cluster.text());
            test.assert_order(&post, "app start");
        }
    }
}

/// The notification describes the transition that it belongs to, as if no score had changed.
#[test]
fn a_score_does_not_change_the_notification_that_follows() {
    let mut test = Scripted::new("notify=true", "", &PREFER_N1);
    test.scores.push(("mq promote n1", 100, "n1", "101"));
    test.slow("mq promote", 1_000);
    test.run(20_000);
    let lists = |name| {
        let call = test.calls(name).next().expect("it is notified");
        ["notify_promote_uname", "notify_promoted_uname"].map(|list| call.meta[list].clone())
    };
    assert_eq!(lists("mq post-promote n2"), lists("mq pre-promote n2"));
}

/// The agent of PostgreSQL fails a promotion to elect another node, and clears its notes when it is notified.
#[test]
fn a_failed_promotion_is_followed_by_its_notification() {
    let app = "primitive app ocf:test:app\norder o Mandatory: c:promote app:start\n";
    let mut test = Scripted::new("notify=true", app, &PREFER_N1);
    test.scores.push(("mq promote n1", 100, "n2", "1000"));
    test.slow("mq promote", 1_000);
    test.cluster.failing.insert("mq promote n1");
    test.run(20_000);
    test.assert_calls("mq promote", &["mq promote n1", "mq promote n2"]);
    let announced = |call: &Call| call.meta["notify_promote_uname"].clone();
    let announced: Vec<String> = test.calls("mq post-promote n3").map(announced).collect();
    assert_eq!(announced, ["n1", "n2"], "{}", test.cluster.text());
    test.assert_order("mq post-promote", "app start");
}

#[test]
fn a_promotion_announces_only_starts_that_come_before_it() {
    // The primary's host comes back from its fencing at once; n3 may come online during that.
    for n3_comes_online in [true, false] {
        let mut test = Scripted::settled("notify=true", "");
        test.standby("n3", Switch::On);
        test.run(2_000);
        test.first_call = test.cluster.calls.len();
        test.slow("mq start", 3_000);
        test.slow("mq notify", 500);
        test.cluster.cut("n1");
        if n3_comes_online {
            test.run_until("st1 off");
            test.standby("n3", Switch::Off);
        }
        test.run(40_000);
        test.assert_calls("mq promote", &["mq promote n2"]);
        if n3_comes_online {
            test.assert_order("mq start n3", "mq promote");
        } else {
            test.assert_order("mq promote", "mq start n1");
        }
        for call in test.calls("mq pre-promote").chain(test.calls("mq promote")) {
            for node in call.meta["notify_start_uname"].split_whitespace() {
                test.assert_order(&format!("mq start {node}"), "mq promote");
            }
        }
    }
}
