//! Faults of the services: MariaDB and Galera, HAProxy, RabbitMQ, LVM and DRBD.

use std::time::Duration;

use quorate_lab::{Host, LabError, Link, VIRTUAL_ADDRESS};

use super::{Done, Scene};
use crate::wait::{self, failure};

/// Names of the database's process.
pub(crate) const DATABASE: &str = "mariadbd mysqld";

/// How long all resources may take to stop.
const STOP_MAX: Duration = Duration::from_secs(180);
/// How long DRBD's handler may take, on emulated processors.
const HANDLER_MAX: Duration = Duration::from_secs(400);
/// Longer than the brokers need to notice a partition.
const BROKER_PARTITION: Duration = Duration::from_secs(25);

/// Stops the broker's application and leaves its process running. The tools are those next to the running broker.
const PAUSE_BROKER: &str = "setpriv --reuid rabbitmq --regid rabbitmq --init-groups sh -ec '\
    export HOME=/var/lib/rabbitmq $(tr \"\\0\" \"\\n\" </proc/$(pidof beam.smp)/environ | grep ^PATH=); cd; \
    rabbitmqctl -q -n rabbit@$(hostname -s) stop_app'";

/// Drops Galera's packets for longer than its suspect timeout.
const GALERA_SPLIT: &str = "set -e
    rules() { for side in --sport --dport; do iptables $1 INPUT -i service -p tcp $side 4567 -j DROP; done; }
    rules -I; sleep 9; rules -D";

/// Kills the server as soon as it has started a state transfer.
const KILL_DONOR: &str = "timeout 60 sh -c 'until pgrep -f \"wsrep_sst_.*--role.[d]onor\"; do sleep 0.02; done' && pkill -KILL -x mariadbd";

pub(super) fn kill(host: &Host, process: &str) -> Done {
    host.run(["pkill", "-KILL", "-x", process]).map(drop)
}

/// The server; the script that started it may start it again before anybody else does.
pub(super) fn kill_database(host: &Host) -> Done {
    kill(host, "mariadbd|mysqld")
}

pub(super) fn freeze_database(host: &Host) -> Done {
    host.run(["pkill", "-STOP", "-x", "mariadbd"]).map(drop)
}

pub(super) fn kill_both_databases(on: &Scene<'_>) -> Done {
    let pair = [on.active, on.other];
    pair.into_iter().try_for_each(freeze_database)?;
    pair.into_iter().try_for_each(kill_database)
}

/// The server that has the clients.
pub(super) fn kill_busiest_database(on: &Scene<'_>) -> Done {
    let clients = |host: &&Host| {
        let count = host.shell("ss -Htn state established 'sport = :3306' | wc -l");
        count.ok().and_then(|text| text.trim().parse::<u32>().ok())
    };
    let hosts = on.lab.hosts().iter();
    kill_database(hosts.max_by_key(clients).unwrap_or(on.active))
}

pub(super) fn kill_supervisor(on: &Scene<'_>) -> Done {
    on.active
        .run(["pkill", "-KILL", "-f", "ocf-agent galera supervise"])
        .map(drop)
}

pub(super) fn lose_files(on: &Scene<'_>) -> Done {
    let script = "pkill -KILL -x 'mysqld_safe|mariadbd-safe'; pkill -KILL -x 'mariadbd|mysqld'";
    on.other
        .shell(&format!("{script}; rm -rf /var/lib/mysql/*"))
        .map(drop)
}

pub(super) fn kill_donor(on: &Scene<'_>) -> Done {
    lose_files(on)?;
    on.active.shell(KILL_DONOR).map(drop)
}

pub(super) fn split_galera(on: &Scene<'_>) -> Done {
    on.active.shell(GALERA_SPLIT).map(drop)
}

pub(super) fn switch_over(by: &Host) -> Done {
    by.run(["quorate", "galera", "switchover"]).map(drop)
}

pub(super) fn reload_then_switch_over(on: &Scene<'_>) -> Done {
    for host in on.cluster.servers() {
        host.run(["systemctl", "reload", "haproxy"])?;
    }
    (on.wait_served)()?;
    switch_over(on.other)
}

pub(super) fn stop_and_start(on: &Scene<'_>) -> Done {
    on.cluster.stop_all()?;
    let runs = |host: &&Host| host.process(DATABASE).is_some() || host.has_address(VIRTUAL_ADDRESS);
    wait::until("all resources have stopped", STOP_MAX, 100, || {
        Ok(!on.cluster.servers().iter().any(runs))
    })?;
    on.cluster.start_all()
}

/// The broker cannot reach the others, while the cluster is unaffected.
pub(super) fn split_brokers(host: &Host) -> Done {
    let rules = |verb: &str| {
        host.shell(&format!(
            "set -e; for side in --sport --dport; do iptables {verb} INPUT -i service -p tcp $side 25672 -j DROP; done"
        ))
    };
    rules("-I")?;
    std::thread::sleep(BROKER_PARTITION);
    rules("-D").map(drop)
}

/// RabbitMQ 3.10 sometimes does this after a partition.
pub(super) fn pause_broker(host: &Host) -> Done {
    host.shell(PAUSE_BROKER).map(drop)
}

/// Raises the volume's size, which must be the only change. Later site files ask for less, which shrinks nothing.
pub(super) fn grow_volume(on: &Scene<'_>) -> Done {
    let workstation = on
        .workstation
        .ok_or_else(|| failure("the cluster has no site file"))?;
    workstation.edit("site.toml", "\"50%\"", "\"75%\"")?;
    match workstation.changes(&["--yes"])?.as_slice() {
        [_] => Ok(()),
        changes => Err(failure(format!(
            "`quorate up` should only grow the volume, but made these changes: {changes:?}"
        ))),
    }
}

/// The primary writes while replication is down, and then loses its power.
pub(super) fn lose_the_only_current_replica(on: &Scene<'_>) -> Done {
    on.active.cut(Link::Link2)?;
    let witness = on.cluster.witness().unwrap_or(on.other);
    wait::until(
        "DRBD's handler has added its constraint",
        HANDLER_MAX,
        1000,
        || has_drbd_constraint(witness),
    )?;
    (on.wait_served)()?;
    on.active.power_off()
}

/// Whether the configuration, read on that host, forbids the promotion of a stale replica.
pub(crate) fn has_drbd_constraint(host: &Host) -> Result<bool, LabError> {
    Ok(host
        .run(["quorate", "show"])?
        .contains("drbd-fence-by-handler"))
}
