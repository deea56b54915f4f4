//! The view of a node: its links, its fence devices and what runs on it.

use quorate_client::configure::Current;
use quorate_core::api::admin::PeerView;
use quorate_core::api::event::Link;
use quorate_core::base::ids::NodeName;
use quorate_core::state::devices::{self, Device};
use quorate_status::{duration, links};

use super::{Panel, Subject, code, link, plain, state};
use crate::overview::{Health, Overview};

pub fn all(current: &Current, overview: &Overview, name: &str) -> Vec<Panel> {
    let resources = overview
        .resources
        .iter()
        .filter(|it| it.depth == 0)
        .filter_map(|row| {
            let cell = row.cells.iter().find(|it| it.node == name)?;
            Some(vec![
                link(Subject::Resource(row.id.clone())),
                plain(&row.kind),
                state(cell.health, &cell.state),
            ])
        });
    vec![
        heartbeats(current, name),
        fencing(current, overview, &name.into()),
        Panel::new("Resources", &["Resource", "Type", "State"], resources)
            .or("Nothing runs on this node."),
    ]
}

/// A node measures only its own links: all of them in its own view, and those to the other node in that node's view.
fn heartbeats(current: &Current, name: &str) -> Panel {
    let local = &current.local;
    let row = |peer: &PeerView, number: u8| {
        let index = usize::from(number);
        let timings = local
            .timings
            .round_trips
            .iter()
            .find(|(other, _)| *other == peer.name);
        let timing = timings
            .and_then(|(_, links)| links.get(index))
            .filter(|it| it.count > 0);
        let hundredths = timing.map(|it| it.sum_ms.saturating_mul(100) / it.count);
        let member = current.state.members.get(&peer.name);
        vec![
            plain(format!("{} to {}", local.name, peer.name)),
            plain(Link(number).to_string()),
            code(
                member
                    .and_then(|it| it.addresses.get(index))
                    .map_or("", String::as_str),
            ),
            match (
                links::is_connected(local, &peer.name, index),
                peer.links[index],
            ) {
                (true, _) => state(Health::Good, "up"),
                (false, Some(ms)) => {
                    state(Health::Bad, format!("down for {}", duration::brief(ms)))
                }
                (false, None) => state(Health::Bad, "never answered"),
            },
            plain(
                hundredths
                    .map_or_else(String::new, |it| format!("{}.{:02} ms", it / 100, it % 100)),
            ),
        ]
    };
    let peers = local
        .peers
        .iter()
        .filter(|peer| name == local.name || peer.name.0 == name);
    let rows = peers.flat_map(|peer| {
        (0u8..)
            .zip(&peer.links)
            .map(move |(number, _)| row(peer, number))
    });
    let panel = Panel {
        note: format!(
            "A round trip is the mean since the daemon on {} started.",
            local.name
        ),
        ..Panel::new(
            "Heartbeat links",
            &["Path", "Link", "Address", "State", "Round trip"],
            rows,
        )
    };
    panel.or(format!("{} has no link to show for this node.", local.name))
}

fn fencing(current: &Current, overview: &Overview, name: &NodeName) -> Panel {
    let row = |level: usize, device: &Device| {
        let row = overview.resources.iter().find(|it| it.id == device.id);
        vec![
            plain(level.to_string()),
            link(Subject::Resource(device.id.clone())),
            plain(&device.agent),
            row.map_or_else(|| plain(""), |it| state(it.health, &it.state)),
        ]
    };
    let levels = devices::levels(&current.state, name);
    let rows = (1..)
        .zip(&levels)
        .flat_map(|(number, level)| level.iter().map(move |it| row(number, it)));
    let mut notes = Vec::from_iter(levels.is_empty().then(|| {
        format!(
            "No device can fence this node: {}.",
            devices::why_none(&current.state, name)
        )
    }));
    let watchdog_ms = current.state.node(name).and_then(|it| it.watchdog_ms);
    notes.extend(watchdog_ms.map(|ms| {
        format!(
            "Its watchdog is armed, with a timeout of {}.",
            duration::brief(ms)
        )
    }));
    Panel {
        note: notes.join(" "),
        ..Panel::new(
            "Fence devices",
            &["Level", "Device", "Agent", "State"],
            rows,
        )
    }
}
