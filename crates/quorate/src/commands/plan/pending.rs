//! What this program's scheduler would do in the cluster as it is. A daemon of another version may have decided otherwise.

use quorate_client::configure::Current;
use quorate_client::context::Context;
use quorate_core::state::facts::{Histories, cib_for_plan, is_in_maintenance};
use quorate_scheduler::plan::{Action, ActionKind};
use quorate_status::inputs::options;
use quorate_status::pairing;
use serde::Serialize;
use serde_json::json;

/// One change to a resource or a node.
#[derive(Debug, Serialize)]
pub struct Pending {
    /// The resource, or the node that is fenced or unfenced.
    subject: String,
    code: &'static str,
    what: String,
}

/// All that a leader would change. Probes, monitors and notifications change nothing.
pub fn find(current: &Current) -> Vec<Pending> {
    let now_ms = current.local.wall_ms;
    let cib = cib_for_plan(&current.state, &[], now_ms, &mut Histories::default());
    let plan = quorate_scheduler::schedule(&cib, &options(now_ms / 1000));
    let of_kinds = |kinds: &[ActionKind]| {
        Vec::from_iter(plan.actions.iter().filter(|it| kinds.contains(&it.kind)))
    };
    let stops = of_kinds(&[ActionKind::Stop]);
    let starts = of_kinds(&[ActionKind::Start, ActionKind::MigrateFrom]);
    let fences = of_kinds(&[ActionKind::Fence, ActionKind::Unfence]);
    let mut found = Vec::from_iter(fences.into_iter().filter_map(single));
    let paired = pairing::pair(stops, starts, |it| (&it.resource, &it.node));
    let pairs = paired.restarts.into_iter().chain(paired.moves);
    found.extend(pairs.map(|(stop, start)| pair(stop, start)));
    let others = of_kinds(&[ActionKind::Demote, ActionKind::Promote, ActionKind::Reload]);
    let rest = paired.stops.into_iter().chain(paired.starts).chain(others);
    found.extend(rest.filter_map(single));
    found
}

fn node(action: &Action) -> &str {
    action.node.as_deref().unwrap_or_default()
}

fn entry(action: &Action, code: &'static str, effect: String) -> Pending {
    let resource = action.resource.as_ref();
    Pending {
        subject: resource.map_or(node(action), |it| &it.id).to_owned(),
        code,
        what: match action.reason.cause() {
            "" => effect,
            cause => format!("{effect} ({cause})"),
        },
    }
}

fn pair(stop: &Action, start: &Action) -> Pending {
    match (node(stop), node(start)) {
        (from, to) if from == to => entry(stop, "restart", format!("restarts on {to}")),
        (from, to) => entry(stop, "move", format!("moves from {from} to {to}")),
    }
}

fn single(action: &Action) -> Option<Pending> {
    let on = |verb: &str| format!("{verb} on {}", node(action));
    let (code, effect) = match action.kind {
        ActionKind::Fence => ("fence", "is fenced".to_owned()),
        ActionKind::Unfence => ("unfence", "is unfenced".to_owned()),
        ActionKind::Stop => ("stop", on("stops")),
        ActionKind::Start | ActionKind::MigrateFrom => ("start", on("starts")),
        ActionKind::Demote => ("demote", on("is demoted")),
        ActionKind::Promote => ("promote", on("is promoted")),
        ActionKind::Reload => ("reload", on("reloads")),
        _ => return None,
    };
    Some(entry(action, code, effect))
}

/// The changes under a heading; nothing if there are none.
pub fn text(heading: &str, pending: &[Pending]) -> String {
    let lines = pending.iter();
    let lines: String = lines
        .map(|it| format!("  {} {}\n", it.subject, it.what))
        .collect();
    match lines.is_empty() {
        true => lines,
        false => format!("{heading}:\n{lines}"),
    }
}

/// Why the pending changes may say little about an upgrade.
fn caveats(current: &Current) -> Vec<&'static str> {
    let cases = [
        (
            !current.local.has_quorum,
            "This node has no quorum, so its state may be outdated. Run `quorate plan` on a node that has.",
        ),
        (
            current.local.transition.is_some(),
            "The cluster is carrying out a plan. Run `quorate plan` again when it has settled.",
        ),
        (
            is_in_maintenance(&current.state),
            "The cluster is in maintenance, so nothing moves now. To see what happens afterwards, run this program as:\n  \
             echo 'property maintenance-mode=false' | quorate plan --update -",
        ),
    ];
    let found = cases.into_iter().filter(|(applies, _)| *applies);
    found.map(|(_, note)| note).collect()
}

/// `quorate plan` without a file.
pub fn show(current: &Current, context: &Context) {
    let (pending, notes) = (find(current), caveats(current));
    if context.json {
        println!("{:#}", json!({"pending": pending, "notes": notes}));
        return;
    }
    match pending.is_empty() {
        true => println!("This version would change nothing in the cluster."),
        false => print!("{}", text("With this version", &pending)),
    }
    notes.iter().for_each(|note| println!("{note}"));
}

#[cfg(test)]
mod tests {
    use quorate_core::base::ids::NodeName;
    use quorate_core::state::{ClusterState, Presence};
    use quorate_fixtures::{cluster, started};

    use super::*;

    /// A cluster whose daemons have left `app` on n1, whatever these statements say.
    fn left_on_n1(statements: &str) -> Current {
        let (mut state, local) = cluster();
        state.document.text = format!(
            "node n1\nnode n2\nproperty enable-startup-probes=false\n\
             primitive app ocf:heartbeat:Dummy\n{statements}\n"
        );
        for node in state.nodes.values_mut() {
            node.resources.clear();
        }
        let mut app = started("ocf");
        app.provider = Some("heartbeat".into());
        app.agent = "Dummy".into();
        app.operations.remove("monitor");
        let n1 = state.nodes.get_mut(&NodeName::from("n1")).unwrap();
        n1.resources.insert("app".into(), app.into());
        let text = state.document.text.clone();
        let state = ClusterState::decode(&state.encode()).unwrap();
        Current { state, local, text }
    }

    fn codes(current: &Current) -> Vec<String> {
        let pending = find(current).into_iter();
        Vec::from_iter(pending.map(|it| format!("{} {}", it.code, it.subject)))
    }

    #[test]
    fn what_this_scheduler_decides_differently_is_listed() {
        let there = "location there app inf: n2";
        let migrating = format!("{there}\nrsc_defaults allow-migrate=true");
        let cases: [(&str, &[&str]); 5] = [
            ("location here app inf: n1", &[]),
            (there, &["move app"]),
            (&migrating, &["move app"]),
            ("rsc_defaults target-role=Stopped", &["stop app"]),
            ("primitive new ocf:heartbeat:Dummy", &["start new"]),
        ];
        for (statements, expected) in cases {
            assert_eq!(codes(&left_on_n1(statements)), expected, "{statements}");
        }
        let text = text("Heading", &find(&left_on_n1(there)));
        assert!(text.contains("  app moves from n1 to n2"), "{text}");
    }

    #[test]
    fn fencing_is_listed() {
        let mut current = left_on_n1("primitive power stonith:external/ipmi params hostname=n1");
        let n1 = current.state.nodes.get_mut(&NodeName::from("n1")).unwrap();
        n1.presence = Presence::Lost;
        let codes = codes(&current);
        assert_eq!(codes[0], "fence n1", "{codes:?}");
    }

    #[test]
    fn maintenance_is_not_mistaken_for_agreement() {
        assert!(caveats(&left_on_n1("")).is_empty());
        let notes = caveats(&left_on_n1("property maintenance-mode=true"));
        assert!(notes[0].contains("maintenance"), "{notes:?}");
    }
}
