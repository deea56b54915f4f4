//! The hardware faults of `cargo xtask bench galera`: the blueprint's database site, and keepalived on the same hosts.

use std::time::{Duration, Instant};

use quorate_lab::{Host, Lab, LabError, VIRTUAL_ADDRESS};

use super::galera::Samples;
use crate::client::Client;
use crate::driver::Request;
use crate::galera::keepalived::{Timers, replace_quorate};
use crate::galera::{self, Services, Site};
use crate::scenario::galera::synced;
use crate::wait::{failure, until};
use crate::{Case, Fault, Workstation, saved};

const PATIENCE: Duration = Duration::from_secs(120);
const STEADY: Duration = Duration::from_secs(2);
const GAP_MAX: Duration = Duration::from_millis(500);
/// For how long a bad link is watched. Clients may never be served steadily over it.
const BAD_LINK_WATCH: Duration = Duration::from_secs(15);

/// Injects the cases' faults into the host that has the address and the writer, on one side: Quorate, or keepalived with these timers.
pub(super) fn measure(
    Request {
        name,
        program,
        detection_ms,
        ..
    }: &Request,
    (side, peer): (&'static str, Option<Timers>),
    cases: &[&Case],
    samples: &mut Samples,
) -> Result<(), LabError> {
    let lab = Site::restore(
        &Site::hosts(name),
        program,
        Services::Database,
        *detection_ms,
    )?;
    if let Some(timers) = peer {
        replace_quorate(&lab, &Workstation::open(&lab, program)?, timers)?;
    }
    let client = Client::start(&lab.namespace_file(), galera::target(&lab));
    let wait_served = || match client.wait_success(Instant::now(), PATIENCE)
        && client.wait_steady(STEADY, GAP_MAX, PATIENCE)
    {
        true => Ok(()),
        false => Err(failure(client.last_error())),
    };
    for case in cases {
        let holder = settle(&lab, peer.is_none())?;
        wait_served()?;
        lab.slow_boots()?;
        let is_bad_link = case
            .faults()
            .any(|(_, fault)| matches!(fault, Fault::Lossy(..) | Fault::DropLarge(..)));
        // A TLS handshake needs full-sized packets, and one small row does not.
        client.use_short_sessions(is_bad_link);
        let began = Instant::now();
        case.faults()
            .try_for_each(|(_, fault)| fault.inject(holder))?;
        let outage = if is_bad_link {
            std::thread::sleep(BAD_LINK_WATCH);
            let gaps = client.gaps_since(began).into_iter();
            let last = gaps.rev().find(|gap| gap.length() > GAP_MAX);
            last.map_or(Duration::ZERO, |gap| gap.first_success - began)
        } else {
            std::thread::sleep(STEADY);
            wait_served()?;
            client.longest_outage(began).length()
        };
        let outage_s = outage.as_secs_f64();
        eprintln!("  {side}, {}: {outage_s:.2} s", case.name);
        let sample = samples.entry((case.name.clone(), side)).or_default();
        sample.outages.push(outage_s);
        if is_bad_link {
            lab.heal()?;
            wait_served()?;
        }
        sample.lost_rows = client.lost_rows()?.len();
        match peer {
            None => until("the BMC has acted", PATIENCE, 200, || {
                Ok(holder.init().is_none() || !holder.frozen()?)
            })?,
            Some(_) if holder.powered()? && holder.frozen()? => Fault::PowerOff.inject(holder)?,
            Some(_) => {}
        }
    }
    Ok(())
}

/// Repairs everything, and returns the host that has the address and the writer.
fn settle(lab: &Lab, has_quorate: bool) -> Result<&Host, LabError> {
    lab.heal()?;
    lab.boot()?;
    let servers = &lab.hosts()[..2];
    let holder = || servers.iter().find(|it| it.has_address(VIRTUAL_ADDRESS));
    until("both servers are synced", PATIENCE, 500, || {
        Ok(servers.iter().all(|it| synced(it).is_ok()) && holder().is_some())
    })?;
    if has_quorate {
        saved::wait_healthy(lab)?;
    } else {
        // HAProxy's checks must have seen the server return.
        std::thread::sleep(2 * STEADY);
    }
    let holder = holder().ok_or_else(|| failure("no server has the address"))?;
    if has_quorate {
        holder.run(["quorate", "galera", "switchover", holder.name()])?;
    }
    holder.run(["sync"]).map(|_| holder)
}
