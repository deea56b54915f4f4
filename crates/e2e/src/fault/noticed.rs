//! Faults that the service need not feel, and of which the cluster must tell: each is done, and its word is awaited.

use std::process::Command;
use std::time::{Duration, Instant};

use quorate_core::api::reason::{NodeEvent, WaitCode};
use quorate_lab::run::run;
use quorate_lab::{BmcMode, Host, LabError};
use serde_json::Value;

use crate::cluster::Cluster;

/// How long the cluster may take to say it.
const WORD_MAX: Duration = Duration::from_secs(45);
/// Until the operator acts on it: time in which a machine that counts as off could do harm.
const OPERATOR_COMES: Duration = Duration::from_secs(5);

/// The daemon is started on the copy in `/root/foreign`, which is that of `$1`. It must say whose it is, and must not run.
const FOREIGN_DISK: &str = "\
    systemctl stop quorate && rm -rf /var/lib/quorate && mv /root/foreign /var/lib/quorate || exit
    cursor=$(journalctl --quiet --lines 1 --output cat --show-cursor | sed -n 's/^-- cursor: //p')
    if systemctl start quorate; then echo \"the daemon runs on the state of $1\" >&2; exit 1; fi
    until journalctl --quiet --unit quorate --after-cursor \"$cursor\" | grep -q \"belongs to .$1.\"; do sleep 0.1; done";

/// The active server's own disk ends no write any more, and there is something to write. The other one must name the disk.
pub(super) fn hang_disk(
    cluster: &dyn Cluster,
    active: &Host,
    passive: &Host,
) -> Result<(), LabError> {
    active.hang_disk()?;
    let disk = format!("the disk of {}", active.name());
    std::thread::scope(|scope| {
        // Of a pair the change is taken only when this is over. A command that waits for the disk itself could not be ended.
        let change = scope.spawn(|| cluster.reconfigure(passive));
        let named = await_status(passive, &format!("that {disk} hangs"), |status| {
            let mut blocked = status["blocked"].as_array().into_iter().flatten();
            blocked.any(|it| {
                it["code"] == WaitCode::DiskHung.as_str()
                    && it["why"].to_string().contains(active.name())
            })
        });
        let changed = change.join();
        named.and(changed.unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}

/// The passive server comes back with a copy of the active one's state, keys and all, as a cloned machine does; and is replaced.
pub(super) fn foreign_disk(
    cluster: &dyn Cluster,
    active: &Host,
    passive: &Host,
) -> Result<(), LabError> {
    let (from, to) = (
        active.path("/var/lib/quorate")?,
        passive.path("/root/foreign")?,
    );
    run(Command::new("cp").arg("-aT").arg(from).arg(to))?;
    let seconds = WORD_MAX.as_secs().to_string();
    let script = ["sh", "-c", FOREIGN_DISK, "foreign", active.name()];
    passive.run([&["timeout", &seconds], &script[..]].concat())?;
    cluster.replace(passive)
}

/// The passive server stands still, is taken for fenced by its BMC's word, and speaks again. The operator reboots it when the
/// cluster has told him, and no sooner.
pub(super) fn outlive_fencing(active: &Host, passive: &Host) -> Result<(), LabError> {
    let name = passive.name();
    let node = |status: &Value| {
        let mut nodes = status["nodes"].as_array().into_iter().flatten();
        nodes.find(|node| node["name"] == name).cloned()
    };
    passive.set_bmc_mode(BmcMode::Liar)?;
    passive.freeze()?;
    await_status(active, &format!("that {name} is offline"), |status| {
        node(status).is_some_and(|node| node["state"] == "OFFLINE")
    })?;
    passive.thaw()?;
    for server in [active, passive] {
        await_status(server, &format!("that {name} is still running"), |status| {
            let has_spoken = |node: Value| node["code"] == NodeEvent::Refuted.code();
            node(status).is_some_and(has_spoken) && status["blocked"].to_string().contains(name)
        })?;
    }
    std::thread::sleep(OPERATOR_COMES);
    passive.power_reset()
}

/// Waits until the status on that host says it.
fn await_status(host: &Host, what: &str, says: impl Fn(&Value) -> bool) -> Result<(), LabError> {
    let deadline = Instant::now() + WORD_MAX;
    loop {
        // The exit code says that something needs attention; the answer is there all the same.
        let output = host.output(["quorate", "--json", "status"])?;
        let status: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        if says(&status) {
            return Ok(());
        }
        if Instant::now() > deadline {
            return Err(LabError::Client {
                what: format!(
                    "timed out after {} s waiting for {} to report {what}: {} {}",
                    WORD_MAX.as_secs(),
                    host.name(),
                    status["nodes"],
                    status["blocked"]
                ),
            });
        }
        std::thread::sleep(Duration::from_millis(200));
    }
}
