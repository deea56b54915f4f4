//! Whatever changes how the cluster treats a resource or node is visible in the status.

use jiff::tz::TimeZone;
use quorate_core::api::admin::LocalView;
use quorate_core::state::{ClusterState, Presence};
use quorate_fixtures::eventful;

use super::zoneless;
use crate::picture::Picture;
use crate::text;

fn status((state, local): &(ClusterState, LocalView)) -> String {
    zoneless(&text::status(&Picture::new(state, local), &TimeZone::UTC))
}

#[test]
fn status_shows_every_treatment() {
    insta::assert_snapshot!(status(&eventful("")));
}

#[test]
fn a_setting_shows_wherever_it_is_inherited_from() {
    for (statement, expected) in [
        ("rsc_defaults is-managed=false", "n1 (unmanaged)"),
        (
            "rsc_defaults maintenance=true",
            "n1 (unmanaged, maintenance)",
        ),
        ("rsc_defaults target-role=stopped", "n1 (disabled)"),
        (
            "rsc_defaults rule date gt 2020-01-01 is-managed=false",
            "n1 (unmanaged)",
        ),
        (
            "rsc_defaults rule date lt 2020-01-01 is-managed=false",
            "n1",
        ),
        (
            "property maintenance-mode=yes",
            "n1 (unmanaged, maintenance)",
        ),
        (
            "node n1 attributes maintenance=on",
            "n1 (unmanaged, maintenance)",
        ),
        ("node n2 attributes maintenance=on", "n1"),
    ] {
        let view = eventful(&format!("{statement}\n"));
        let text = status(&view);
        let line = text
            .lines()
            .find(|line| line.trim_start().starts_with("x1 "));
        assert!(line.unwrap().ends_with(expected), "{statement}\n{text}");
        let json = serde_json::to_value(Picture::new(&view.0, &view.1)).unwrap();
        let mut resources = json["resources"].as_array().unwrap().iter();
        let instance = &resources.find(|line| line["id"] == "x1").unwrap()["active"][0];
        assert_eq!(
            instance["is_managed"],
            !expected.contains("unmanaged"),
            "{statement}"
        );
        assert_eq!(
            instance["is_maintenance"],
            expected.contains("maintenance"),
            "{statement}"
        );
    }
}

#[test]
fn what_an_offline_node_may_have_left_running_is_not_just_called_stopped() {
    let (mut state, local) = eventful("");
    let holder = [("n2".into(), quorate_core::state::Holder::default())];
    state.holders.insert("unmanaged".into(), holder.into());
    state.nodes.get_mut("n2").unwrap().presence = Presence::Left;
    let text = status(&(state, local));
    let line = text.lines().find(|line| line.starts_with("  unmanaged "));
    assert!(
        line.is_some_and(|line| line.ends_with("(unmanaged, may still be running on n2)")),
        "{text}"
    );
}
