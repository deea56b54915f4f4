//! Injects the ten faults into lab hosts.

pub use quorate_lab::drill::{Expectation, Fault};
use quorate_lab::{Host, LabError, Link};

use crate::demo::cluster::Cluster;

/// Does it.
pub(crate) fn inject(
    fault: Fault,
    cluster: &dyn Cluster,
    active: &Host,
    passive: &Host,
) -> Result<(), LabError> {
    match fault {
        Fault::PowerLoss => active.power_off(),
        Fault::ProcessDeath => active
            .run(["pkill", "-KILL", "-x", "mariadbd|mysqld"])
            .map(drop),
        Fault::Standby => cluster.standby(active),
        Fault::Reboot => active.run(["systemctl", "reboot", "--no-block"]).map(drop),
        Fault::OneLinkLost => active.cut(Link::Link1),
        Fault::AllLinksLost => {
            active.cut(Link::Link1)?;
            active.cut(Link::Link2)
        }
        Fault::StandbyLoss => passive.power_off(),
        Fault::BothReset => at_once(&[active, passive], Host::power_reset),
        Fault::LeaderKilled => {
            let leader = cluster.leader().unwrap_or_else(|| active.name().to_owned());
            let host = cluster
                .hosts()
                .iter()
                .find(|host| host.name() == leader)
                .unwrap_or(active);
            cluster.kill_daemon(host)
        }
        Fault::FrozenHost => active.freeze(),
    }
}

/// Does it to all of them in the same moment.
pub(super) fn at_once(
    hosts: &[&Host],
    what: fn(&Host) -> Result<(), LabError>,
) -> Result<(), LabError> {
    std::thread::scope(|scope| {
        let begin = |host: &&Host| {
            let host = (*host).clone();
            scope.spawn(move || what(&host))
        };
        let hands: Vec<_> = hosts.iter().map(begin).collect();
        let done = hands.into_iter().map(|hand| {
            hand.join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        });
        done.collect()
    })
}
