//! How a machine loses its power: through every outlet that it has.

use quorate_client::power::{Power, Reading};
use quorate_core::base::ids::NodeName;
use quorate_core::state::ClusterState;
use quorate_core::state::devices;

/// The devices of the node's first fencing level that all read its power as on. A machine with two power supplies lives on
/// one of them.
pub(super) fn on(
    state: &ClusterState,
    node: &NodeName,
    readings: &[Reading],
) -> Option<Vec<String>> {
    let reads_on = |id: &String| {
        readings
            .iter()
            .any(|reading| reading.device == *id && reading.state == Power::On)
    };
    devices::switches(state, node)
        .into_iter()
        .map(|level| level.into_iter().map(|device| device.id).collect())
        .find(|level: &Vec<String>| level.iter().all(reads_on))
}

fn each(devices: &[String], action: &str, node: &str, between: &str) -> String {
    let one = |device| format!("quorate --yes agent {device} {action} --target {node}");
    devices.iter().map(one).collect::<Vec<_>>().join(between)
}

/// The script that switches all of them off. Where one cannot be, none stays off.
pub(super) fn switch_off(devices: &[String], node: &str) -> String {
    let off = each(devices, "off", node, " && ");
    if devices.len() == 1 {
        return off;
    }
    format!("{off} || {{ {}; false; }}", each(devices, "on", node, "; "))
}

/// The script that resets the machine. Outlets that are reset one after the other do nothing to it.
pub(super) fn reset(devices: &[String], node: &str) -> String {
    if devices.len() == 1 {
        return each(devices, "reboot", node, "");
    }
    format!(
        "({}; ended=$?; {}; exit $ended)",
        each(devices, "off", node, " && "),
        each(devices, "on", node, "; ")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn readings(all: &[(&str, &str)]) -> Vec<Reading> {
        let reading = |(device, state): &(&str, &str)| Reading {
            device: (*device).to_owned(),
            state: (*state).into(),
            reader: quorate_core::api::admin::Reader::default(),
        };
        all.iter().map(reading).collect()
    }

    #[test]
    fn a_machine_with_two_power_supplies_loses_both() {
        let n1 = NodeName::from("n1");
        let mut state = ClusterState::default();
        state.document.text = "\
node n1
primitive board stonith:external/ipmi params hostname=n1
primitive left stonith:fence_apc params pcmk_host_list=n1
primitive right stonith:fence_apc params pcmk_host_list=n1
fencing_topology n1: board left,right
"
        .to_owned();
        let state = ClusterState::decode(&state.encode()).unwrap();
        let on = |all| on(&state, &n1, &readings(all));
        let both = vec!["left".to_owned(), "right".to_owned()];
        let board = vec!["board".to_owned()];
        let all_on = [("board", "on"), ("left", "on"), ("right", "on")];
        assert_eq!(on(&all_on), Some(board.clone()));
        let silent = [("board", "timed out"), ("left", "on"), ("right", "on")];
        assert_eq!(on(&silent), Some(both.clone()));
        let half = [("board", "timed out"), ("left", "on"), ("right", "off")];
        assert_eq!(on(&half), None, "it lives on one that is not known");

        insta::assert_snapshot!(
            [
                switch_off(&board, "n1"),
                reset(&board, "n1"),
                switch_off(&both, "n1"),
                reset(&both, "n1"),
            ]
            .join("\n"),
            @r"
        quorate --yes agent board off --target n1
        quorate --yes agent board reboot --target n1
        quorate --yes agent left off --target n1 && quorate --yes agent right off --target n1 || { quorate --yes agent left on --target n1; quorate --yes agent right on --target n1; false; }
        (quorate --yes agent left off --target n1 && quorate --yes agent right off --target n1; ended=$?; quorate --yes agent left on --target n1; quorate --yes agent right on --target n1; exit $ended)
        "
        );
    }
}
