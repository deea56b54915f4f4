//! The parts of `cargo xtask bench load` that need a cloud: planned work while servers are built, and a cold start.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use quorate_lab::{Host, Lab, LabError};
use serde_json::{Value, json};

use super::load::Load;
use super::{HOSTS, RECOVERY, compute, restore};
use crate::bench::load::{gather, memory};
use crate::saved::{bare_hosts, wait_healthy};
use crate::wait::{failure, until};
use crate::{Fault, Workstation};

/// With this filter, each call from a conductor to a scheduler takes five seconds.
const SLOW_SCHEDULER: &str = r"set -e
printf 'import time\nfrom nova.scheduler import filters\nclass Slow(filters.BaseHostFilter):\n def host_passes(*_): return not time.sleep(5)\n' >/usr/lib/python3/dist-packages/slow.py
printf '[filter_scheduler]\navailable_filters = slow.Slow\nenabled_filters = Slow\n' >/etc/nova/nova.conf.d/60-slow.conf";
const SETTLE: &str = "quorate tool crm_resource --wait --timeout 300s";

fn site(program: &Path) -> Result<(Lab, Workstation), LabError> {
    let lab = restore(&bare_hosts("test-cloud", &HOSTS), program, 3000)?;
    let workstation = Workstation::open(&lab, program)?;
    workstation.render_clients()?;
    Ok((lab, workstation))
}

fn wait_served(load: &Load) -> Result<(), LabError> {
    let since = Instant::now();
    until("the clients are served", RECOVERY, 200, || {
        Ok(load.served_since(since).is_ok())
    })
    .or_else(|_| load.served_since(since).map_err(failure))
}

/// Prints a line of JSON for each step. Returns how many requests, calls and servers have failed.
pub fn planned_work(program: &Path) -> Result<usize, LabError> {
    let (lab, workstation) = site(program)?;
    for host in &lab.hosts()[..2] {
        host.shell(SLOW_SCHEDULER)?;
    }
    let operator = &lab.hosts()[2];
    workstation.share_access(operator)?;
    operator.shell("quorate --yes restart cl-nova-scheduler")?;
    let _compute = compute::start(&workstation)?;
    let [first, second] = gather(&lab)?.map(Host::name);
    let load = Load::with_probes(
        &workstation,
        &lab.hosts()[0],
        vec!["tokens", "reads", "keypairs", "conductor", "builds"],
    )?;
    wait_served(&load)?;
    let spoiled = || {
        ["error", "stuck", "lost"]
            .iter()
            .filter_map(|it| load.servers().remove(*it))
            .sum::<usize>()
    };
    println!(
        "{}",
        json!({"mib": memory(&lab), "errors_before": load.setup_errors()})
    );
    let mut failed = 0;
    for (step, line) in [
        ("nothing", "sleep 10".to_owned()),
        (
            "standby",
            format!("quorate --yes standby {first}; {SETTLE}"),
        ),
        ("online", format!("quorate online {first}; {SETTLE}")),
        ("reboot", format!("quorate --yes reboot {second}")),
    ] {
        let (began, before, mut seen) = (Instant::now(), spoiled(), BTreeMap::new());
        operator.shell(&line)?;
        if step != "standby" {
            wait_healthy(&lab)?;
        }
        let took_s = began.elapsed().as_secs();
        wait_served(&load)?;
        load.add_seen(began, &mut seen);
        let errors = Vec::from_iter(seen.values().flat_map(|it| &it.errors));
        let waits = Value::from_iter(seen.iter().filter(|it| it.1.outage_s > 0.0).map(
            |(probe, it)| {
                (
                    *probe,
                    format!("{:.1} s, until {:.0} s", it.outage_s, it.serving_s),
                )
            },
        ));
        println!(
            "{}",
            json!({"step": step, "took_s": took_s, "longest_waits": waits, "errors": errors, "servers_so_far": load.servers()})
        );
        failed += errors.len() + spoiled() - before;
    }
    Ok(failed + load.missing()?)
}

/// The seconds from power on until each kind of client is served. Calls are tried each second, so no client's timeout counts.
pub fn cold_start(program: &Path, runs: u8) -> Result<Value, LabError> {
    let (lab, workstation) = site(program)?;
    let load = Load::with_probes(
        &workstation,
        &lab.hosts()[0],
        vec!["tokens", "keypairs", "daemons"],
    )?;
    (0..runs)
        .map(|_| {
            wait_healthy(&lab)?;
            wait_served(&load)?;
            Fault::PullCord.inject_all(lab.hosts())?;
            // Answers that were on their way arrive.
            std::thread::sleep(Duration::from_secs(1));
            let (began, mut seen) = (Instant::now(), BTreeMap::new());
            lab.hosts().iter().try_for_each(Host::plug_cord)?;
            wait_served(&load)?;
            load.add_seen(began, &mut seen);
            Ok(Value::from_iter(
                seen.iter()
                    .map(|(probe, it)| (*probe, it.serving_s.round())),
            ))
        })
        .collect()
}
