use std::collections::BTreeSet;

use super::*;
use crate::api::admin::Response;
use crate::base::level::Level;

/// `Response::Refused` as the first release has it.
#[derive(Debug, PartialEq, minicbor::Encode, minicbor::Decode)]
enum Released {
    #[n(0)]
    Refused(#[n(0)] String, #[n(1)] String),
}

#[test]
fn codes_are_unique() {
    let refusals: BTreeSet<_> = RefusalCode::ALL.iter().map(|it| it.as_str()).collect();
    assert_eq!(refusals.len(), RefusalCode::ALL.len());
    let waits: BTreeSet<_> = WaitCode::ALL.iter().map(|it| it.as_str()).collect();
    assert_eq!(waits.len(), WaitCode::ALL.len());
}

#[test]
fn each_wait_has_a_problem_code() {
    for wait in WaitCode::ALL {
        assert!(
            quorate_problem::Code::named(wait.as_str()).is_some(),
            "{wait:?}"
        );
    }
}

#[test]
fn refusals_pass_between_this_version_and_the_first_release() {
    let nothing = Refusal::NothingToClear {
        resource: "db".into(),
        advice: String::new(),
    };
    for (refusal, text) in [
        (
            Refusal::NoLeader,
            "no leader is known: this node has no quorum at the moment",
        ),
        (
            Refusal::QuorumSilent,
            "the quorum does not answer at the moment",
        ),
        (nothing, "db is neither moved nor banned"),
    ] {
        let released = Released::Refused(text.to_owned(), refusal.help());
        let bytes = minicbor::to_vec(&released).unwrap();
        assert_eq!(
            Response::decode(&bytes).unwrap().refusal(),
            Some(refusal.code())
        );
        let response = Response::from(refusal);
        assert_eq!(
            minicbor::decode::<Released>(&response.encode()).unwrap(),
            released
        );
        assert_eq!(response.clone().at_level(Level::SECOND), response);
        assert_eq!(response.at_level(Level::FIRST).encode(), bytes);
    }
}

#[test]
fn texts_of_the_first_release_are_read_and_written_unchanged() {
    macro_rules! check {
        ($kind:ident, $stored:literal, $code:literal, $shown:literal) => {
            let event = $kind::read($stored);
            assert_eq!((event.code(), event.to_string().as_str()), ($code, $shown));
            assert_eq!(event.stored(), $stored);
        };
    }
    check!(
        ChangeEvent,
        "taken back: db may not run on n1",
        "ban-cleared",
        "cleared the ban of db from n1"
    );
    check!(
        ChangeEvent,
        "note=db is to run on n2",
        "attribute-changed",
        "note=db is to run on n2"
    );
    check!(
        ChangeEvent,
        "clean up db on n1, all on n2",
        "cleaned-up",
        "cleaned up db on n1, all on n2"
    );
    check!(ChangeEvent, "cli-prefer-db", "other", "cli-prefer-db");
    check!(
        FenceCause,
        "it was lost: no answer for 512 ms; its disk had not ended a write for 3 s",
        "node-lost",
        "the node was lost: no response for 512 ms; a write to its disk had been pending for 3 s"
    );
    check!(
        FenceCause,
        "it failed to stop db",
        "other",
        "it failed to stop db"
    );
    check!(
        Trigger,
        "n1 root asked for it",
        "node-fenced",
        "n1 was fenced because root requested it"
    );
    check!(
        Trigger,
        "db_start_0 on n1 gave 1 (it ended)",
        "unexpected-result",
        "db_start_0 on n1 ended with 1 (it ended)"
    );
    check!(
        TransitionEnd,
        "replaced: n1 joined",
        "transition-replaced",
        "replaced: n1 joined"
    );
}

/// A change to an existing line of this snapshot breaks clusters of mixed versions, stored histories, or users' scripts.
#[test]
fn codes_and_stored_forms_stay() {
    let stored = [
        NodeEvent::FORMS,
        LossDetail::FORMS,
        FenceCause::FORMS,
        DeviceRefusal::FORMS,
        ChangeEvent::FORMS,
        IncidentEvent::FORMS,
        TransitionEnd::FORMS,
        Trigger::FORMS,
        ExitReason::FORMS,
    ];
    let stored = stored.concat().into_iter();
    let mut lines: Vec<String> = stored
        .map(|(code, form)| format!("{code} {form:?}"))
        .collect();
    lines.extend(
        RefusalCode::ALL
            .iter()
            .map(|it| format!("refusal {}", it.as_str())),
    );
    lines.extend(
        WaitCode::ALL
            .iter()
            .map(|it| format!("wait {}", it.as_str())),
    );
    insta::assert_snapshot!(lines.join("\n"));
}
