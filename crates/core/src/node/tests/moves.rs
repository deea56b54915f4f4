//! Moves and bans of what is a part of something else.

use super::finds::GROUP;
use super::handiwork::running;
use super::*;

fn moves(resource: &str, node: Option<&str>) -> Request {
    Request::Move {
        resource: resource.to_owned(),
        node: node.map(NodeName::from),
        expires_ms: None,
        who: String::new(),
    }
}

fn clear(resource: &str) -> Request {
    Request::Clear {
        resource: resource.to_owned(),
        node: None,
        who: String::new(),
    }
}

/// What the operator reads.
pub(super) fn told(cluster: &mut Cluster, request: Request) -> String {
    let reply = cluster.ask("n2", request);
    cluster.run(5_000);
    match reply {
        Some(Response::Done { text, .. }) => text,
        Some(Response::Refused { reason, help, .. }) => format!("refused: {reason}; {help}"),
        other => panic!("{other:?}"),
    }
}

/// He was told that it is to run there, and that it runs where the configuration wants it; neither was so.
#[test]
fn a_ban_under_another_name_is_named() {
    let mut cluster = running(GROUP);
    told(&mut cluster, moves("fs", None));
    assert_eq!(
        told(&mut cluster, moves("db", Some("n1"))),
        "refused: fs is banned from n1, which also applies to db; run `quorate clear fs` first"
    );
    let stays =
        "fs is banned from n1, which also applies to db; to remove that, run `quorate clear fs`";
    assert!(told(&mut cluster, clear("db")).ends_with(stays));
    told(&mut cluster, moves("db", Some("n3")));
    assert_eq!(cluster.active_on("n3"), ["address", "db", "fs"]);
    let other = cluster.ask("n2", moves("address", Some("n2")));
    assert_eq!(
        other.and_then(|it| it.refusal()),
        Some(crate::api::reason::RefusalCode::ConflictingMove)
    );
    assert_eq!(
        told(&mut cluster, clear("db")),
        format!("cleared, but {stays}")
    );
}

#[test]
fn a_numbered_instance_is_moved_away_from_where_it_is() {
    let mut cluster = running(&format!(
        "primitive db ocf:sim:Database\nclone dbs db meta globally-unique=true clone-max=1\n{NO_DEVICES}\n"
    ));
    assert_eq!(cluster.active_on("n1"), ["db:0"]);
    told(&mut cluster, moves("dbs", None));
    assert_eq!(cluster.active_on("n2"), ["db:0"]);
}
