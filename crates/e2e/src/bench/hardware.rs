//! The hardware faults of `cargo xtask bench galera`: the blueprint's database site, and keepalived on the same hosts.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use quorate_lab::{BmcMode, Host, Lab, LabError, Link, VIRTUAL_ADDRESS};

use super::galera::Sample;
use crate::client::Client;
use crate::galera::keepalived::{Timers, replace_quorate};
use crate::galera::{self, Services, Site};
use crate::scenario::galera::synced;
use crate::wait::{failure, until};
use crate::{Workstation, saved};

const PATIENCE: Duration = Duration::from_secs(120);
const STEADY: Duration = Duration::from_secs(2);
const GAP_MAX: Duration = Duration::from_millis(500);

/// A fault of the host that has the address and the writer.
pub(super) type Fault = (&'static str, fn(&Host) -> Result<(), LabError>);

pub(super) const FAULTS: [Fault; 3] = [
    ("power-cord", Host::pull_cord),
    ("frozen-slow-bmc", |host| {
        host.set_bmc_mode(BmcMode::Sluggish)
            .and_then(|()| host.freeze())
    }),
    ("service-cable", |host| host.cut(Link::Service)),
];

/// By fault and side.
pub(super) type Samples = BTreeMap<(&'static str, &'static str), Sample>;

/// Runs the faults on one side: Quorate, or keepalived with these timers.
pub(super) fn measure(
    (name, program, detection_ms): (&str, &Path, u64),
    (side, peer): (&'static str, Option<Timers>),
    faults: &[Fault],
    samples: &mut Samples,
) -> Result<(), LabError> {
    let lab = Site::restore(
        &Site::hosts(name),
        program,
        Services::Database,
        detection_ms,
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
    for (fault, inject) in faults {
        let holder = settle(&lab, peer.is_none())?;
        wait_served()?;
        lab.slow_boots()?;
        let began = Instant::now();
        inject(holder)?;
        std::thread::sleep(STEADY);
        wait_served()?;
        let outage_s = client
            .longest_outage(began)
            .map_or(0.0, |it| it.length().as_secs_f64());
        eprintln!("  {side}, {fault}: {outage_s:.2} s");
        let sample = samples.entry((fault, side)).or_default();
        sample.outages.push(outage_s);
        sample.lost_rows = client.lost_rows()?.len();
        match peer {
            None => until("the BMC has acted", PATIENCE, 200, || {
                Ok(holder.init().is_none() || !holder.frozen()?)
            })?,
            Some(_) if holder.powered()? && holder.frozen()? => holder.power_off()?,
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
