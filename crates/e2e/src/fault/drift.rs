//! Clocks that drift: the active server's daemon counts its leases by a clock that runs fast while the others' run slow, and
//! the other way round, in turns.

use std::time::Duration;

use quorate_lab::{Host, LabError};

use crate::cluster::{Cluster, wait_settled};

/// The library that does it; see there.
const SOURCE: &str = include_str!("../../assets/drifting-clock.c");
/// As much as the simulator draws: the slowest and the fastest differ by just less than the 2 % that leases bear.
const DRIFT_PPM: i64 = 9_800;
/// Seconds of one turn. Both fit into the time for which a fault is looked at, and a clock is never further off (69 ms) than a
/// daemon's restart takes: it does not go back when it is exchanged.
const TURN_S: u32 = 7;
/// What the library has told the daemon. All of it is in `/run`: a boot forgets it.
const RECORD: &str = "/run/drifting-clock.record";

/// Builds the library from `$1` with the options that follow, and has the next daemon load it.
const PRELOAD: &str = "\
    library=/run/drifting-clock.so; dir=/run/systemd/system/quorate.service.d; source=$1; shift
    printf %s \"$source\" | cc -O2 -shared -fPIC \"$@\" -o $library -x c - -ldl && mkdir -p $dir || exit
    printf '[Service]\\nEnvironment=LD_PRELOAD=%s\\n' $library >$dir/drift.conf";
/// The next daemon has the true clock.
const UNLOAD: &str = "rm -f /run/systemd/system/quorate.service.d/drift.conf";
/// Ends when another daemon runs.
const RELOAD: &str = "\
    pid() { systemctl show --property MainPID --value quorate; }
    old=$(pid)
    systemctl daemon-reload && systemctl reload quorate || exit
    while [ \"$(pid)\" = \"$old\" ] || ! systemctl --quiet is-active quorate; do sleep 0.1; done";
/// Seconds for that.
const RELOAD_MAX_S: &str = "30";
/// Until a host takes part again.
const SETTLED_MAX: Duration = Duration::from_secs(30);

/// One daemon after the other gets a clock that drifts.
pub(super) fn begin(cluster: &dyn Cluster, active: &Host) -> Result<(), LabError> {
    cluster.hosts().iter().try_for_each(|host| {
        let sign = if host.name() == active.name() { 1 } else { -1 };
        let options = [
            format!("-DDRIFT_PPM={}", sign * DRIFT_PPM),
            format!("-DTURN_S={TURN_S}"),
            format!("-DRECORD=\"{RECORD}\""),
        ];
        let words = ["sh", "-c", PRELOAD, "preload", SOURCE].map(str::to_owned);
        host.run(words.iter().chain(&options))?;
        reload(cluster, host)
    })
}

/// All get the true clock again. A daemon that did not go by the other one has shown nothing, and that is an error.
pub(super) fn end(cluster: &dyn Cluster) -> Result<(), LabError> {
    cluster.hosts().iter().try_for_each(|host| {
        host.shell(UNLOAD)?;
        reload(cluster, host)?;
        let record = host.shell(&format!("cat {RECORD} && rm {RECORD}"))?;
        if has_drifted(&record) {
            return Ok(());
        }
        Err(LabError::Client {
            what: format!(
                "the daemon clock on {} did not drift in both directions: {record:?}",
                host.name()
            ),
        })
    })
}

fn reload(cluster: &dyn Cluster, host: &Host) -> Result<(), LabError> {
    host.run(["timeout", RELOAD_MAX_S, "sh", "-c", RELOAD])?;
    wait_settled(cluster, SETTLED_MAX)
}

/// Whether the clock of a record was fast by all of the drift between two of its lines, and as slow between two others.
fn has_drifted(record: &str) -> bool {
    let reading = |line: &str| {
        let (truth, told) = line.split_once(' ')?;
        Some((truth.parse().ok()?, told.parse().ok()?))
    };
    let readings: Vec<(i64, i64)> = record.lines().filter_map(reading).collect();
    let rates_ppm = readings.windows(2).filter_map(|pair| {
        let (passed, counted) = (pair[1].0 - pair[0].0, pair[1].1 - pair[0].1);
        ((counted - passed) * 1_000_000).checked_div(passed)
    });
    // Both divisions round.
    let was = |wanted: i64| rates_ppm.clone().any(|ppm| ppm.abs_diff(wanted) <= 1);
    was(DRIFT_PPM) && was(-DRIFT_PPM)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_has_drifted_when_it_was_fast_and_slow() {
        let fast = "0 0\n1000000000 1009800000\n";
        assert!(has_drifted(&format!("{fast}2000000000 2000000000\n")));
        assert!(!has_drifted(fast));
        assert!(!has_drifted("0 5\n1000000000 1000000005\n"));
        assert!(!has_drifted(""));
    }
}
