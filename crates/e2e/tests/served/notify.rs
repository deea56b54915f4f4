//! What a site's owner is told by mail and webhook.

use std::time::Duration;

use quorate_e2e::Fault;
use quorate_e2e::galera::Services;
use quorate_e2e::inbox::Inbox;

use super::{Scene, on_site, until};

/// Longer than any host waits before it sends.
const QUIET: Duration = Duration::from_secs(80);

/// Runs a case, waits for the last message, and returns the events that the webhook has got meanwhile.
fn events(
    scene: &Scene<'_>,
    inbox: &Inbox,
    name: &str,
    case: impl FnOnce(&dyn Fn(&str)),
) -> Vec<String> {
    let before = inbox.messages("webhook").len();
    let new = || inbox.messages("webhook").split_off(before);
    scene.judged(name, |_| {
        case(&|event| {
            until(event, || {
                new().iter().any(|message| message.body["event"] == event)
            });
        });
    });
    until("each problem's end is told", || inbox.has_only_pairs());
    std::thread::sleep(Duration::from_secs(45));
    new()
        .iter()
        .for_each(|message| eprintln!("{:#}", message.body));
    new()
        .iter()
        .map(|message| message.body["event"].as_str().unwrap().to_owned())
        .collect()
}

#[test]
fn a_cause_gives_one_pair_of_messages_and_planned_work_none() {
    on_site(Services::Database, |scene| {
        let (workstation, hosts) = (scene.workstation(), scene.lab.hosts());
        let (inbox, closed) = (
            Inbox::open(&workstation).unwrap(),
            workstation.path("inbox-closed"),
        );
        eprintln!("{}", hosts[0].shell("quorate notify --test 2>&1").unwrap());
        std::fs::write(&closed, "").unwrap();
        assert_eq!(
            hosts[0]
                .output(["quorate", "notify", "--test"])
                .unwrap()
                .status
                .code(),
            Some(6)
        );
        std::fs::remove_file(&closed).unwrap();
        let planned = events(scene, &inbox, "planned work", |_| {
            scene.switch_over();
            scene.quorate(&format!("--yes standby {}", hosts[0].name()));
            std::thread::sleep(QUIET);
            scene.quorate(&format!("online {}", hosts[0].name()));
            quorate_e2e::saved::wait_healthy(scene.lab).unwrap();
            workstation.share_access(scene.tiebreaker()).unwrap();
            scene.wait_idle();
            scene
                .tiebreaker()
                .run(["quorate", "--yes", "reboot", hosts[1].name()])
                .unwrap();
        });
        assert_eq!(planned, [""; 0]);
        let lost = events(
            scene,
            &inbox,
            "the first sender is lost while the recipients refuse",
            |wait_for| {
                std::fs::write(&closed, "").unwrap();
                Fault::PullCord.inject(&hosts[0]).unwrap();
                std::thread::sleep(Duration::from_secs(45));
                std::fs::remove_file(&closed).unwrap();
                wait_for("began");
                Fault::PullCord.repair(&hosts[0]).unwrap();
                scene.lab.boot().unwrap();
            },
        );
        assert_eq!(lost, ["began", "ended"]);
        let without_quorum = events(scene, &inbox, "the quorum is lost", |wait_for| {
            Fault::PullCord.inject_all(&hosts[..2]).unwrap();
            wait_for("began");
            hosts[..2]
                .iter()
                .for_each(|host| Fault::PullCord.repair(host).unwrap());
            scene.lab.boot().unwrap();
        });
        assert_eq!(without_quorum, ["began", "ended"]);
        let [mails, chats] = ["mail", "chat"].map(|channel| inbox.messages(channel));
        mails.iter().for_each(|mail| {
            eprintln!(
                "Subject: {}\n{}",
                mail.body["subject"],
                mail.body["text"].as_str().unwrap()
            );
        });
        assert_eq!([mails.len(), chats.len()], [5; 2]);
        assert!(
            chats.iter().all(|chat| chat.body["text"].is_string())
                && inbox.messages("heartbeat").len() > 5
        );
    });
}
