//! Members come and go, leaders change: what those who asked for something hear, and what it must not do.

use super::attempts::fence;
use super::*;
use crate::api::admin::{Access, FenceAction, Lifetime};
use crate::api::reason::{Refusal, RefusalCode};
use crate::engine::Blocked;
use crate::manager::outbox::Outbox;
use crate::manager::requests::{Origin, Requests};

const DATABASE: &str = "\
primitive db ocf:heartbeat:mysql op monitor interval=10s
primitive st1 stonith:external/ipmi params hostname=n1
primitive st2 stonith:external/ipmi params hostname=n2
primitive st3 stonith:external/ipmi params hostname=n3
location db-on-n3 db 100: n3
";

fn remove(node: &str) -> Request {
    Request::remove(node.into(), "root".to_owned())
}

fn admit(name: &str, token_hash: &str) -> Request {
    let node = Founder {
        name: name.into(),
        raft_id: RaftId(0),
        addresses: Vec::new(),
        fingerprint: "a".to_owned(),
        is_witness: false,
        is_remote: false,
    };
    let token_hash = token_hash.to_owned();
    Request::Admit { node, token_hash }
}

/// The leader has proposed a start on the node, and sees nothing there yet when it is asked to remove it.
#[test]
fn a_node_is_not_removed_while_a_start_there_is_on_its_way_into_the_log() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], DATABASE);
    cluster.removals = Some(BTreeMap::new());
    cluster.holds_intents = true;
    cluster.run(1_000);
    assert!(cluster.held_from.is_some());
    assert_eq!(cluster.ask("n1", remove("n3")), None);
    cluster.held_from = None;
    cluster.commit();
    // The harness ends the test if the database is active twice.
    cluster.run(5_000);
    let reply = cluster.replies.pop_back();
    assert!(
        matches!(&reply, Some(Response::Refused { reason, .. }) if reason == "n3 may be running db"),
        "{reply:?}"
    );
    assert_eq!(cluster.active_on("n3"), ["db"]);
    assert!(cluster.state().members.contains_key("n3"));
}

#[test]
fn who_is_about_to_be_removed_takes_nothing_and_takes_it_again_if_it_stays() {
    let text = DATABASE.replace("db 100: n3", "db 100: n1");
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], &text);
    cluster.run(1_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
    // The engine has not answered yet.
    assert_eq!(cluster.ask("n1", remove("n3")), None);
    let request = applying(DATABASE.replace("db 100: n3", "db inf: n3"), "");
    cluster.ask("n1", request);
    cluster.run(2_000);
    assert!(cluster.active_on("n3").is_empty());
    // Another one leads: the removal is not in its log.
    cluster.elect_node("n2");
    cluster.run(3_000);
    assert_eq!(cluster.active_on("n3"), ["db"]);
}

/// Seed 1798138443336: an operator had ended its maintenance, but the configuration said so still, and that was in force again.
#[test]
fn who_is_removed_in_standby_or_maintenance_joins_as_new() {
    let rests = "node n3 attributes rack=2 maintenance=on standby=on\n";
    let others = "node n2 attributes standby=on\n";
    let text = format!("{DATABASE}{rests}{others}");
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], &text);
    cluster.removals = Some(BTreeMap::new());
    cluster.run(1_000);
    let reply = cluster.ask("n1", remove("n3"));
    assert!(matches!(reply, Some(Response::Refused { .. })), "{reply:?}");
    cluster.step("n3", Event::Shutdown);
    cluster.run(5_000);
    let reply = cluster.ask("n1", remove("n3"));
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
    cluster.run(1_000);
    assert!(!cluster.state().members.contains_key("n3"));
    let left = format!("{DATABASE}node n3 attributes rack=2\n{others}");
    assert_eq!(cluster.state().document.text, left);
}

#[test]
fn a_node_that_was_confirmed_off_is_removed_as_such() {
    for is_off in [true, false] {
        let mut cluster = Cluster::new(&["n1", "n2", "n3"], DATABASE);
        cluster.removals = Some(BTreeMap::new());
        cluster.run(1_000);
        if is_off {
            cluster.cut("n3");
            cluster.run(5_000);
        } else {
            cluster.step("n3", Event::Shutdown);
            cluster.run(5_000);
        }
        let reply = cluster.ask("n1", remove("n3"));
        assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
        assert!(!cluster.state().members.contains_key("n3"));
        let told =
            format!("n1 has the log change: Remove {{ name: NodeName(\"n3\"), is_off: {is_off} }}");
        let trace = cluster.trace.join("\n");
        assert!(trace.contains(&told), "{trace}");
    }
}

/// "It is the last voter; try again": that led nowhere.
#[test]
fn who_would_take_the_last_vote_along_is_told_how_a_cluster_ends() {
    let mut cluster = Cluster::new(&["n1", "r1"], "");
    cluster.run(1_000);
    let reply = cluster.ask("n1", remove("n1"));
    let is_told = matches!(&reply, Some(Response::Refused { help, .. }) if help.contains("quorate leave --wipe"));
    assert!(is_told, "{reply:?}");
}

/// One that left may have started anew since; of a boot that was fenced all is over.
#[test]
fn whose_vote_is_taken_back_has_ended_its_session_or_its_boot() {
    for is_fenced in [true, false] {
        let mut cluster = Cluster::new(&["n1", "n2", "n3"], DATABASE);
        cluster.run(1_000);
        if is_fenced {
            cluster.cut("n3");
        } else {
            cluster.step("n3", Event::Shutdown);
        }
        cluster.run(5_000);
        cluster.step("n2", Event::Shutdown);
        cluster.run(20_000);
        let session = (!is_fenced).then_some(Session(1));
        let told = format!(
            "n1 has the log change: Demote {{ name: NodeName(\"n3\"), boot: Boot(1), session: {session:?} }}"
        );
        let trace = cluster.trace.join("\n");
        assert!(trace.contains(&told), "{trace}");
        // Nobody has asked for it who would be told.
        let node = cluster.hosts["n1"].node.as_ref().expect("it runs");
        let tag = *node.member_tags.keys().next().expect("it is under way");
        let reason = Refusal::VoterRestarted { node: "n3".into() };
        let maybe_committed = false;
        let dropped = EngineOutput::ProposalDropped {
            tag,
            reason,
            maybe_committed,
        };
        cluster.inject("n1", dropped);
        assert!(
            cluster
                .logged()
                .any(|line| matches!(line, LogLine::MembersUnchanged { .. }))
        );
    }
}

/// Until its word or an operator's the last of the pair could not go on alone.
#[test]
fn a_removed_voter_that_says_nothing_can_be_vouched_for() {
    let mut cluster = Cluster::new(&["n1", "n2"], "primitive db ocf:heartbeat:mysql\n");
    cluster.run(1_000);
    let confirm = || Request::confirm_fenced("w".into(), "root".to_owned());
    let reply = cluster.ask("n2", confirm());
    assert!(
        reply.as_ref().and_then(Response::refusal) == Some(RefusalCode::UnknownNode),
        "{reply:?}"
    );
    let awaited = Blocked::Departing { peer: "w".into() };
    cluster.inject("n2", EngineOutput::Blocked(vec![awaited]));
    let view = cluster.hosts["n2"].node.as_ref().expect("n2").local_view();
    assert_eq!(view.removed, [NodeName::from("w")]);
    let (_, way_out) = &view.waits[0];

    assert!(way_out.contains("`quorate fence confirm w`"), "{way_out}");
    assert_eq!(view.wait_codes[0], "removal-unconfirmed");
    let reply = cluster.ask("n2", confirm());
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
    // The leader's engine is the one that writes it down.
    let told = "the engine of n1 hears that w is off";
    assert!(cluster.trace.iter().any(|line| line.ends_with(told)));
}

fn is_unknown(reply: Option<&Response>) -> bool {
    reply
        .and_then(Response::refusal)
        .is_some_and(RefusalCode::is_uncertain)
}

/// The answer died with the leader, and the client waited for it for ever.
#[test]
fn who_asked_a_leader_that_is_gone_hears_of_it() {
    for next in ["n2", "n3"] {
        let mut cluster = Cluster::new(&["n1", "n2", "n3"], DATABASE);
        cluster.slow.insert("st3 off".to_owned(), 30_000);
        cluster.run(1_000);
        assert_eq!(cluster.ask("n2", fence("n3", FenceAction::Off)), None);
        cluster.run(1_000);
        assert!(cluster.replies.is_empty());
        cluster.hosts.get_mut("n1").expect("n1").node = None;
        cluster.elect_node(next);
        let reply = cluster.replies.pop_back();
        assert!(is_unknown(reply.as_ref()), "{next} leads: {reply:?}");
    }
}

/// Seed 1797637808147: a late copy of a request that was passed on took the place of what was written since.
#[test]
fn what_was_passed_on_is_carried_out_once() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], DATABASE);
    cluster.run(1_000);
    for (id, value) in [(1, "2"), (2, "3"), (1, "2")] {
        let request = Request::Attribute {
            node: "n2".into(),
            name: "beat".to_owned(),
            access: Access::Set(value.to_owned()),
            lifetime: Lifetime::Forever,
            who: String::new(),
        };
        let bytes = Message::Request { id, request }.encode();
        let from = NodeName::from("n2");
        cluster.inject("n1", EngineOutput::Message { from, bytes });
        cluster.run(500);
    }
    let status = &cluster.state().nodes[&NodeName::from("n2")];
    assert_eq!(status.permanent["beat"], "3");
}

/// What n2 sends the leader when a client asks it for something.
fn passed_on(cluster: &Cluster, requests: &mut Requests, request: Request) -> Vec<u8> {
    let node = cluster.hosts["n2"].node.as_ref().expect("it runs");
    let mut out = Outbox::default();
    let client = Origin::Client(ClientId(1_000));
    requests.request(client, request, &node.world(), true, &mut out);
    let (_, message) = out.messages.pop().expect("a message for the leader");
    message.encode()
}

/// Seed 1798123427923: a removal was held up on its way to the leader. Asked for again it was carried out, another machine was admitted
/// under the name, and the first request arrived and had that one removed.
#[test]
fn a_late_removal_spares_the_machine_that_has_the_name_by_then() {
    let text = DATABASE.replace("db 100: n3", "db 100: n1");
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], &text);
    cluster.removals = Some(BTreeMap::new());
    cluster.run(1_000);
    let mut requests = Requests::of(Session(1_000_000));
    let meant_the_first = passed_on(&cluster, &mut requests, remove("n3"));
    let reply = cluster.ask("n1", remove("n3"));
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
    let meant_nobody = passed_on(&cluster, &mut requests, remove("n3"));
    let expires_wall_ms = cluster.clock("n1").wall_ms + 60_000;
    let token = Request::Token {
        hash: "known".to_owned(),
        expires_wall_ms,
        who: "root".to_owned(),
    };
    cluster.ask("n1", token);
    assert_eq!(cluster.ask("n1", admit("n3", "known")), None);
    for bytes in [meant_the_first, meant_nobody] {
        let from = NodeName::from("n2");
        cluster.inject("n1", EngineOutput::Message { from, bytes });
        let newcomer = &cluster.state().nodes[&NodeName::from("n3")];
        assert_eq!(newcomer.retired_at, None);
    }
    // Who asks for it now means this one.
    let reply = cluster.ask("n2", remove("n3"));
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
}

/// The leader was frozen when it was asked, and the operator had been told that nobody knew whether it was done: he had another one do it.
/// Awake, the one before still believed that it led, or asked the next leader for the same, under a number of its own.
#[test]
fn who_leads_no_more_carries_out_nothing_that_was_passed_on() {
    for believes in [true, false] {
        let mut cluster = Cluster::new(&["n1", "n2", "n3"], DATABASE);
        cluster.run(1_000);
        let mut requests = Requests::of(Session(1_000_000));
        let fencing = passed_on(&cluster, &mut requests, fence("n3", FenceAction::Off));
        let transfer = Request::Transfer { node: "n3".into() };
        let transfer = passed_on(&cluster, &mut requests, transfer);
        if believes {
            cluster.engine_of("n1").has_lease = false;
        } else {
            cluster.elect_node("n2");
        }
        let leader = cluster.leader.clone();
        for bytes in [fencing, transfer] {
            let from = NodeName::from("n2");
            cluster.inject("n1", EngineOutput::Message { from, bytes });
        }
        cluster.run(2_000);
        assert!(cluster.hosts["n3"].is_powered);
        assert_eq!(cluster.leader, leader);
    }
}

/// It was asked for twice: when the first asking arrived, n3 had been fenced for the second one, and was back.
#[test]
fn a_late_fencing_spares_the_next_boot() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], DATABASE);
    cluster.comes_back = true;
    cluster.run(1_000);
    let mut requests = Requests::of(Session(1_000_000));
    let bytes = passed_on(&cluster, &mut requests, fence("n3", FenceAction::Reboot));
    for asked in 1..=2 {
        cluster.ask("n2", fence("n3", FenceAction::Reboot));
        cluster.run(5_000);
        assert_eq!(cluster.count("power of n3 is gone"), asked);
        let (from, bytes) = (NodeName::from("n2"), bytes.clone());
        cluster.inject("n1", EngineOutput::Message { from, bytes });
        cluster.run(5_000);
        assert_eq!(cluster.count("power of n3 is gone"), asked);
    }
}

/// To ask for another leader ends with another leader: the one before has nothing more to say.
#[test]
fn who_asked_for_another_leader_has_one() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], DATABASE);
    cluster.run(1_000);
    let request = Request::Transfer { node: "n3".into() };
    cluster.hosts.get_mut("n1").expect("n1").node = None;
    assert_eq!(cluster.ask("n2", request), None);
    cluster.elect_node("n3");
    let reply = cluster.replies.pop_back();
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
}

#[test]
fn who_gets_no_answer_from_a_leader_is_told_after_a_time() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], DATABASE);
    cluster.run(1_000);
    // The message is lost, and nobody notices.
    cluster.hosts.get_mut("n1").expect("n1").node = None;
    assert_eq!(cluster.ask("n2", remove("n3")), None);
    cluster.run(20_000);
    assert!(cluster.replies.is_empty());
    cluster.run(20_000);
    let reply = cluster.replies.pop_back();
    assert!(is_unknown(reply.as_ref()), "{reply:?}");
}

/// Both stand in a node's statement, and an agent that sets one must not be told that it is so already.
#[test]
fn a_nodes_capacity_is_no_attribute() {
    let text = format!("{DATABASE}node n1 attributes rack=7 utilization cpu=4\n");
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], &text);
    cluster.run(1_000);
    for (name, value) in [("rack", Some("7")), ("cpu", None)] {
        let request = Request::Attribute {
            node: "n1".into(),
            name: name.to_owned(),
            access: Access::Get,
            lifetime: Lifetime::Forever,
            who: String::new(),
        };
        let expected = Response::Value(value.map(str::to_owned));
        assert_eq!(cluster.ask("n2", request), Some(expected), "{name}");
    }
}

/// Each stranger's attempt was an entry on every disk.
#[test]
fn who_shows_no_join_token_writes_nothing_into_the_log() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], DATABASE);
    cluster.run(1_000);
    let expires_wall_ms = cluster.clock("n1").wall_ms + 60_000;
    let token = |expires_wall_ms| Request::Token {
        hash: "known".to_owned(),
        expires_wall_ms,
        who: "root".to_owned(),
    };
    let reply = cluster.ask("n1", token(expires_wall_ms));
    assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
    let length = cluster.log.len();
    for member in ["n1", "n2"] {
        let reply = cluster.ask(member, admit("n4", "guessed"));
        assert_eq!(
            reply.as_ref().and_then(Response::refusal),
            Some(RefusalCode::TokenUnknown),
            "{reply:?}"
        );
    }
    assert_eq!(cluster.log.len(), length);
    cluster.ask("n1", admit("n4", "known"));
    assert!(cluster.state().members.contains_key("n4"));
    // The answer got lost: the same newcomer asks again, and its token is spent.
    let length = cluster.log.len();
    cluster.ask("n1", admit("n4", "known"));
    assert_eq!(cluster.log.len(), length + 1);
}

#[test]
fn a_join_token_has_an_end_within_days() {
    const DAY_MS: i64 = 86_400_000;
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], DATABASE);
    cluster.run(1_000);
    let now = cluster.clock("n1").wall_ms;
    for (expires_wall_ms, is_taken) in [(now + 7 * DAY_MS, true), (now + 8 * DAY_MS, false)] {
        let token = Request::Token {
            hash: format!("{expires_wall_ms}"),
            expires_wall_ms,
            who: "root".to_owned(),
        };
        let reply = cluster.ask("n2", token);
        assert_eq!(
            matches!(reply, Some(Response::Done { .. })),
            is_taken,
            "{reply:?}"
        );
    }
}

/// It was not stopped there any more, and its start elsewhere waited for that for ever.
#[test]
fn what_runs_on_a_witness_is_stopped_when_nothing_names_that_one_any_more() {
    const POWER: &str = "\
primitive st1 stonith:external/ipmi params hostname=n1
primitive st2 stonith:external/ipmi params hostname=n2
";
    let database = format!("primitive db ocf:heartbeat:mysql op monitor interval=10s\n{POWER}");
    for (text, left) in [(database.as_str(), vec!["db"]), (POWER, Vec::new())] {
        let tied = format!("{database}location db-on-w db inf: w\n");
        let mut cluster = Cluster::new(&["n1", "n2", "w"], &tied);
        cluster.run(1_000);
        assert_eq!(cluster.active_on("w"), ["db"]);
        let request = applying(text, "");
        let reply = cluster.ask("n1", request);
        assert!(matches!(reply, Some(Response::Done { .. })), "{reply:?}");
        cluster.run(5_000);
        assert!(cluster.active_on("w").is_empty());
        assert_eq!(cluster.active_on("n1"), left);
        assert!(!crate::state::facts::takes_part(
            cluster.state(),
            &"w".into()
        ));
    }
}

/// What the one before had told as blocked was shown for ever where the next one found nothing to do, and nothing blocked.
#[test]
fn a_new_leader_takes_back_what_is_blocked_no_more() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], DATABASE);
    cluster.run(5_000);
    let blocked = ("db", "no node may run it", "quorate explain db");
    let last = Entry::Transition(crate::state::TransitionRecord {
        number: cluster.state().next_transition,
        leader: "n1".into(),
        trigger: "the status changed".into(),
        wall_ms: 0,
        actions: Vec::new(),
        blocked: vec![(blocked.0.into(), blocked.1.into(), blocked.2.into())],
        end: "complete".into(),
        end_wall_ms: 0,
    });
    cluster.log.push((Term(cluster.term), last.encode(), None));
    cluster.commit();
    let told = |cluster: &Cluster| cluster.state().ledger.back().map(|last| last.blocked.len());
    assert_eq!(told(&cluster), Some(1));
    cluster.elect_node("n2");
    cluster.run(5_000);
    assert_eq!(told(&cluster), Some(0));
    let number = cluster.state().next_transition;
    cluster.elect_node("n3");
    cluster.run(5_000);
    assert_eq!(cluster.state().next_transition, number, "once");
}

/// Seed 1798248342536: the one that was removed had a slow board switch a third one off. Nobody who was left knew of that, nor had a quorum.
#[test]
fn nobody_is_removed_while_another_one_is_being_switched_off() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], DATABASE);
    cluster.run(1_000);
    cluster.slow.insert("st3 off".to_owned(), 5_000);
    cluster.ask(
        "n1",
        super::attempts::fence("n3", crate::api::admin::FenceAction::Reboot),
    );
    let reply = cluster.ask("n1", remove("n2"));
    assert_eq!(
        reply.as_ref().and_then(Response::refusal),
        Some(RefusalCode::RemovalDuringFencing),
        "{reply:?}"
    );
}

/// The scheduler waited for a connection to it, and had it offline for ever.
#[test]
fn a_member_that_was_a_remote_node_of_pacemaker_runs_resources() {
    let text = format!(
        "node n3:remote\nprimitive db ocf:sim:Database\nlocation l db 100: n3\n{NO_DEVICES}\n"
    );
    assert_eq!(super::handiwork::running(&text).active_on("n3"), ["db"]);
}
