//! Pings the other hosts at their service addresses, and keeps the result on the board.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use quorate_core::api::network::NetworkReport;
use quorate_probe::echo::{Pinger, mtu_towards};

use crate::board::Board;
use crate::cluster::View;
use crate::decide::path::{Measurement, ROUND_MS, Size};

/// No link has a smaller one that IPv6 could use. It is the size towards a peer that has not reported its own.
const MTU_MIN: u32 = 1280;
/// An answer to an older round is ignored.
const ROUNDS_MAX: usize = 100;
/// The addresses and the MTUs are read again after this many rounds.
const REFRESH_ROUNDS: u64 = 10;

struct Peer {
    name: String,
    mtu: u32,
    measurement: Measurement,
}

fn address_of(view: &View, host: &str) -> Option<IpAddr> {
    let address = view.state.service_address(host)?;
    address.trim_matches(['[', ']']).parse().ok()
}

/// Returns when this host has no service address, or another one.
pub fn measure(board: &Board) -> Result<(), String> {
    let own_address = || {
        board
            .view()
            .and_then(|view| address_of(&view, &view.local.name))
    };
    let Some(own) = own_address() else {
        return Ok(());
    };
    let pinger = match Pinger::open(own) {
        // The interface has lost its address with its link.
        Err(error) if error.kind() == std::io::ErrorKind::AddrNotAvailable => return Ok(()),
        opened => {
            opened.map_err(|error| format!("cannot open an ICMP socket at {own}: {error}"))?
        }
    };
    let (detection_ms, mut mtu) = (board.settings.detection_ms, MTU_MIN);
    let (mut peers, mut sent_at) = (BTreeMap::new(), VecDeque::new());
    for round in 0_u64.. {
        if let Some(view) = board.view().filter(|_| round % REFRESH_ROUNDS == 0) {
            if own_address() != Some(own) {
                break;
            }
            mtu = refresh(&mut peers, &view, own).unwrap_or(mtu);
        }
        let began = Instant::now();
        sent_at.push_front(began);
        sent_at.truncate(ROUNDS_MAX);
        for (address, peer) in &mut peers {
            peer.measurement.advance(detection_ms);
            pinger.send(*address, 2 * round, 0);
            pinger.send(*address, 2 * round + 1, peer.mtu);
        }
        while let Some(left) = Duration::from_millis(ROUND_MS).checked_sub(began.elapsed()) {
            let Some((peer, echo)) = pinger
                .receive(left)
                .and_then(|echo| Some((peers.get_mut(&echo.source)?, echo)))
            else {
                continue;
            };
            let size = if echo.number % 2 == 0 {
                Size::Small
            } else {
                Size::Full
            };
            let rounds_ago =
                usize::try_from(round.wrapping_sub(echo.number / 2)).unwrap_or(usize::MAX);
            match (echo.is_reply, size, sent_at.get(rounds_ago)) {
                (true, _, Some(sent)) => {
                    let round_trip_us = sent.elapsed().as_micros().try_into().unwrap_or(u32::MAX);
                    peer.measurement.answered(rounds_ago, size, round_trip_us);
                }
                (false, Size::Full, _) => peer.measurement.heard(),
                _ => {}
            }
        }
        let paths = peers
            .values()
            .map(|peer| peer.measurement.path(&peer.name, detection_ms));
        board.notes().network = Some(NetworkReport {
            mtu,
            paths: paths.collect(),
        });
    }
    board.notes().network = None;
    Ok(())
}

/// Follows the members, and returns this host's MTU. TCP works between hosts with different MTUs, so the pings have the smaller one.
fn refresh(peers: &mut BTreeMap<IpAddr, Peer>, view: &View, own: IpAddr) -> Option<u32> {
    let (mut before, mut own_mtu) = (std::mem::take(peers), None);
    for (name, node) in view
        .state
        .nodes
        .iter()
        .filter(|(name, _)| name.0 != view.local.name)
    {
        let Some(address) = address_of(view, &name.0) else {
            continue;
        };
        let route_mtu = mtu_towards(own, address);
        own_mtu = own_mtu.max(route_mtu);
        let reported = node
            .received
            .as_ref()
            .and_then(|received| received.report.network.as_ref());
        let mtu = reported
            .map_or(MTU_MIN, |network| network.mtu)
            .min(route_mtu.unwrap_or(MTU_MIN));
        let known = before.remove(&address).filter(|peer| peer.name == name.0);
        let mut peer = known.unwrap_or_else(|| Peer {
            name: name.0.clone(),
            mtu,
            measurement: Measurement::default(),
        });
        if let Some(mtu) = route_mtu.map(|_| mtu).filter(|mtu| *mtu != peer.mtu) {
            peer.mtu = mtu;
            peer.measurement.forget_full_size();
        }
        peers.insert(address, peer);
    }
    own_mtu
}
