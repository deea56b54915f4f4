//! What watchdogs promise, and when nobody may count on them.

use super::*;

/// Three nodes with watchdogs and without fence devices; n1 runs a database.
fn with(more: &str) -> Cluster {
    let text =
        format!("{NO_DEVICES}\nprimitive db ocf:sim:Database op monitor interval=10s\n{more}");
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], &text);
    cluster.run(3_000);
    assert_eq!(cluster.active_on("n1"), ["db"]);
    cluster
}

#[test]
fn no_fencing_is_attempted_while_a_watchdog_is_awaited() {
    let mut cluster = with("");
    cluster.elect_node("n2");
    cluster.cut("n1");
    let n1 = NodeName::from("n1");
    let mut has_waited = false;
    for _ in 0..120 {
        cluster.run(1_000);
        has_waited |= crate::state::cut_off::reset_after_ms(cluster.state(), &n1, 0).is_some();
    }
    assert!(has_waited);
    assert_eq!(
        cluster.active_on("n2").len() + cluster.active_on("n3").len(),
        1
    );
    assert!(
        cluster.state().fencing.is_empty(),
        "{:?}",
        cluster.state().fencing
    );
}

/// Until when n1 is fed, and the time, after so long without a lease.
fn fed_without_a_lease(cluster: &mut Cluster) -> (u64, u64) {
    cluster
        .scripted
        .insert("db stop n1".to_owned(), [1; 9].into());
    cluster.engine_of("n1").has_lease = false;
    for _ in 0..200 {
        cluster.run(20);
        cluster.step("n1", Event::Tick);
    }
    (cluster.fed_until["n1"], cluster.now)
}

/// An election takes a few detection times, and nobody has a lease meanwhile: all hosts were reset.
#[test]
fn a_watchdog_that_an_election_may_outlast_promises_nothing_and_is_fed() {
    let mut cluster = with("property stonith-enabled=false detection-time=2s\n");
    let promised = |cluster: &Cluster| cluster.state().nodes[&NodeName::from("n1")].watchdog_ms;
    assert_eq!(promised(&cluster), None);
    let said =
        |line: &&String| line.contains("[n1]") && line.contains("`detection-time` (2000 ms)");
    assert_eq!(cluster.trace.iter().filter(said).count(), 1);
    let (fed_until, now) = fed_without_a_lease(&mut cluster);
    assert!(fed_until > now);

    let mut cluster = with("property stonith-enabled=false detection-time=1s\n");
    assert_eq!(promised(&cluster), Some(10_000));
    let (fed_until, now) = fed_without_a_lease(&mut cluster);
    assert!(fed_until < now);
}

#[test]
fn no_detection_time_is_set_that_makes_watchdogs_reset_healthy_hosts() {
    let mut cluster = with("");
    let text = cluster.state().document.text.clone();
    let mut set = |value: &str| {
        let request = applying(format!("{text}property detection-time={value}\n"), "ann");
        let leader = cluster.leader.clone().expect("it has one");
        cluster.ask(&leader, request)
    };
    let refused = set("30s");
    assert_eq!(
        refused.as_ref().and_then(Response::refusal),
        Some(RefusalCode::WatchdogTooShort),
        "{refused:?}"
    );
    assert!(
        matches!(&refused, Some(Response::Refused { help, .. }) if help.contains(" 90 ")),
        "{refused:?}"
    );
    let done = set("500ms");
    assert!(matches!(done, Some(Response::Done { .. })), "{done:?}");
}

/// What was promised under a short `detection-time` is not kept under the usual one.
#[test]
fn nor_is_the_option_taken_out_that_kept_them_from_it() {
    let mut cluster = with("property detection-time=200ms\n");
    let text = cluster.state().document.text.clone();
    for (more, is_taken) in [("detection-time=2s", false), ("detection-time=300ms", true)] {
        let request = applying(text.replace("detection-time=200ms", more), "ann");
        let leader = cluster.leader.clone().expect("it has one");
        let reply = cluster.ask(&leader, request);
        let has_taken = matches!(reply, Some(Response::Done { .. }));
        assert_eq!(has_taken, is_taken, "{more}: {reply:?}");
    }
}

/// Its daemon was reloaded: until the log had its new session the next election reset the host, though nobody had ever counted on that.
#[test]
fn a_host_whose_boot_has_promised_nothing_is_fed_after_a_restart_too() {
    let mut cluster = with("property stonith-enabled=false detection-time=2s\n");
    cluster.leader = None;
    cluster.hosts.get_mut("n1").expect("n1").session += 1;
    cluster.start_daemon("n1");
    let (fed_until, now) = fed_without_a_lease(&mut cluster);
    assert!(fed_until > now);

    let mut cluster = with("property stonith-enabled=false detection-time=1s\n");
    cluster.leader = None;
    cluster.hosts.get_mut("n1").expect("n1").session += 1;
    cluster.start_daemon("n1");
    let (fed_until, now) = fed_without_a_lease(&mut cluster);
    assert!(
        fed_until < now,
        "others count on what the session before has promised"
    );
}

/// `watchdog_counts` was taken back, or the note in `/run` could not be written: the new session fed the watchdog without limit, and
/// the others went by what the log said.
#[test]
fn what_an_earlier_session_has_promised_holds_though_this_one_promises_nothing() {
    let mut cluster = with("property stonith-enabled=false detection-time=1s\n");
    cluster.leader = None;
    cluster.unpromised.insert("n1".to_owned());
    cluster.hosts.get_mut("n1").expect("n1").session += 1;
    cluster.start_daemon("n1");
    let (fed_until, now) = fed_without_a_lease(&mut cluster);
    assert!(fed_until < now);
}

/// It promised by the `detection-time` of its old log, and could be reset while a leader was elected.
#[test]
fn who_is_back_promises_nothing_before_it_knows_the_configuration_in_force() {
    let mut cluster = with("");
    let text = cluster.state().document.text.clone();
    let request = applying(format!("{text}property detection-time=500ms\n"), "ann");
    let leader = cluster.leader.clone().expect("it has one");
    cluster.ask(&leader, request);
    let revision = cluster.state().document.revision;
    cluster.cut_off.insert("n3".to_owned());
    cluster.restart_daemon("n3");
    let has_told = |cluster: &Cluster| {
        let node = cluster.hosts["n3"].node.as_ref().expect("it runs");
        node.executor.has_told()
    };
    for is_known in [false, true] {
        if is_known {
            cluster.cut_off.clear();
            cluster.catch_up("n3");
        }
        let term = Term(cluster.term);
        let bytes = Message::AskInventory { term, revision }.encode();
        let from = NodeName(leader.clone());
        cluster.inject("n3", EngineOutput::Message { from, bytes });
        assert_eq!(has_told(&cluster), is_known);
    }
}

/// The device was stopped when its node had just fallen silent: that one did not hear of it, and fed its watchdog for as long as it lived.
#[test]
fn whoever_does_not_know_that_its_device_is_gone_is_not_recovered_from() {
    let device = "primitive st1 stonith:external/ipmi params hostname=n1\n";
    let mut cluster = with(device);
    cluster.elect_node("n2");
    cluster.cut("n1");
    let text = cluster.state().document.text.replace(device, "");
    let request = applying(text, "ann");
    let done = cluster.ask("n2", request);
    assert!(matches!(done, Some(Response::Done { .. })), "{done:?}");
    cluster.run(120_000);
    assert!(cluster.active_on("n2").is_empty() && cluster.active_on("n3").is_empty());
}

#[test]
fn who_was_given_up_is_not_told_that_its_watchdog_is_too_short() {
    let mut cluster = with("property stonith-enabled=false\n");
    cluster.elect_node("n2");
    super::unfenced::is_lost(&mut cluster, "n1");
    cluster.run(400_000);
    assert_eq!(
        cluster.state().nodes[&NodeName::from("n1")].watchdog_ms,
        None
    );
    assert!(!cluster.trace.join("\n").contains("`watchdog_s`"));
}

/// Two servers and a witness. n1 runs the database, and is reset by its watchdog just after the fence devices were removed.
fn reset_after_the_devices_were_removed(leader: &str) -> Cluster {
    let devices = "primitive st1 stonith:external/ipmi params hostname=n1\n\
                   primitive st2 stonith:external/ipmi params hostname=n2\n";
    let text = format!(
        "{NO_DEVICES}\nprimitive db ocf:sim:Database op monitor interval=10s meta resource-stickiness=100\n"
    );
    let mut cluster = Cluster::new(&["n1", "n2", "w"], &text);
    cluster.run(3_000);
    cluster.elect_node(leader);
    for text in [format!("{text}{devices}"), text] {
        let done = cluster.ask(leader, applying(text, "ann"));
        assert!(matches!(done, Some(Response::Done { .. })), "{done:?}");
        cluster.run(1_000);
    }
    assert_eq!(cluster.active_on("n1"), ["db"]);
    cluster.cut("n1");
    cluster
}

#[test]
fn after_the_devices_were_removed_the_other_server_waits_for_the_watchdog_and_takes_over() {
    for leader in ["n1", "n2", "w"] {
        let mut cluster = reset_after_the_devices_were_removed(leader);
        cluster.run(12_000);
        assert!(cluster.active_on("n2").is_empty(), "{leader}");
        cluster.run(3_000);
        assert_eq!(cluster.active_on("n2"), ["db"], "{leader}");
    }
}

/// The new boot proves that the old one has ended. Nothing runs, so stickiness does not count, and the first server wins the tie.
#[test]
fn a_server_that_reboots_within_the_wait_for_its_watchdog_may_get_its_resources_back() {
    for leader in ["n1", "n2", "w"] {
        let mut cluster = reset_after_the_devices_were_removed(leader);
        cluster.run(8_000);
        cluster.power_on("n1");
        cluster.run(3_000);
        assert_eq!(cluster.active_on("n1"), ["db"], "{leader}");
        cluster.run(400_000);
        assert_eq!(cluster.count("db start n2"), 0, "{leader}");
    }
}
