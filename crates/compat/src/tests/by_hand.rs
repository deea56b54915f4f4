//! What operators and their scripts ask of `crm_resource`.

use quorate_core::api::admin::Request;
use quorate_core::base::ids::NodeName;
use quorate_core::state::MoveRecord;

use super::{Said, call, changes, check, played};
use crate::crm_resource;

/// A ban that was to end with the night must not be there in a month.
#[test]
fn a_lifetime_is_kept_or_refused() {
    let tool = crm_resource::run;
    let expires_ms = |line: &str| match changes(tool, line) {
        Request::Move { expires_ms, .. } | Request::Ban { expires_ms, .. } => expires_ms,
        other => panic!("{line}: {other:?}"),
    };
    for (line, expected) in [
        ("-M -r db -N n2", None),
        ("-M -r db -N n2 --lifetime=PT1H30M", Some(5_400_000)),
        ("-B -r db -N n1 -u PT5M", Some(300_000)),
        ("-B -r db -N n1 -u P1D", Some(86_400_000)),
    ] {
        assert_eq!(expires_ms(line), expected, "{line}");
    }
    for lifetime in ["P1M", "PT5", "PT0S", "soon", "P"] {
        for command in ["-M -r db -N n2", "-B -r db -N n1"] {
            check(tool, &format!("{command} -u {lifetime}"), "", 64);
        }
    }
}

/// It is probed anew, whether it failed or not; without a name that is so for all.
#[test]
fn refresh_forgets_what_is_known_of_a_resource() {
    for command in ["--refresh", "--reprobe"] {
        match changes(crm_resource::run, &format!("{command} -r db -N n1")) {
            Request::Cleanup { resource, node, .. } => {
                assert_eq!(resource.as_deref(), Some("g"), "its whole group");
                assert_eq!(node, Some(NodeName::from("n1")));
            }
            other => panic!("{command}: {other:?}"),
        }
        match changes(crm_resource::run, &format!("{command} -N n1")) {
            Request::Reprobe { node, .. } => assert_eq!(node, Some(NodeName::from("n1"))),
            other => panic!("{command}: {other:?}"),
        }
    }
}

#[test]
fn to_clear_what_is_not_banned_is_no_failure() {
    let tool = crm_resource::run;
    let mut cluster = played();
    let ban = MoveRecord {
        resource: "db".into(),
        node: "n1".into(),
        score: "-INFINITY".into(),
        expires_wall_ms: None,
        who: String::new(),
    };
    cluster.state.moves.insert("cli-ban-db-on-n1".into(), ban);
    for line in ["--clear -r g", "--clear -r db -N n2"] {
        assert_eq!(call(&mut cluster, tool, line), Said::nothing(), "{line}");
    }
    assert!(cluster.changes.is_empty());
    for (line, expected) in [("--clear -r db", None), ("--clear -r db -N N1", Some("n1"))] {
        assert_eq!(call(&mut cluster, tool, line), Said::nothing(), "{line}");
        match cluster.changes.pop() {
            Some(Request::Clear { node, .. }) => {
                assert_eq!(node, expected.map(NodeName::from), "{line}");
            }
            other => panic!("{line}: {other:?}"),
        }
    }
    // The ban that was meant stays: that must not look like success.
    for line in ["--clear -r nosuch", "--clear -r db -N n9"] {
        assert_eq!(call(&mut cluster, tool, line).code, 105, "{line}");
    }
}

/// PAF's `pgsqlms` refuses to start unless it finds its clone's `notify` under the primitive's name.
#[test]
fn get_parameter_sees_inherited_values() {
    let mut cluster = played();
    cluster.configure(
        "rsc_template t Dummy params fake=template meta priority=3\n\
         primitive db @t meta migration-threshold=1\nprimitive ip Dummy\n\
         group g db ip params fake=group meta priority=4 migration-threshold=2\n\
         clone c g meta promotable=true notify=true priority=5\n\
         rsc_defaults resource-stickiness=100 priority=6\n"
            .into(),
    );
    for (line, value) in [
        ("--resource db --meta --get-parameter notify", "true\n"),
        ("-r db:1 -m -g notify", "true\n"),
        ("-r c -m -g notify", "true\n"),
        ("-r db -m -g migration-threshold", "1\n"),
        ("-r ip -m -g migration-threshold", "2\n"),
        ("-r db -m -g priority", "3\n"),
        ("-r ip -m -g priority", "4\n"),
        ("-r c -m -g priority", "5\n"),
        ("-r g -m -g resource-stickiness", "100\n"),
        ("-r db -g fake", "template\n"),
        ("-r ip -g fake", "group\n"),
        ("-r db -g notify", ""),
        ("-r c -m -g migration-threshold", ""),
    ] {
        let said = call(&mut cluster, crm_resource::run, line);
        assert_eq!((said.out.as_str(), said.code), (value, 0), "{line}");
    }
}
