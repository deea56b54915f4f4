//! Injects the ten faults into lab hosts.

use crate::demo::cluster::Cluster;
pub use crate::drill::{Expectation, Fault};
use crate::error::LabError;
use crate::host::Host;
use crate::layout::Link;

impl Fault {
    /// Does it.
    pub(crate) fn inject(
        self,
        cluster: &dyn Cluster,
        active: &Host,
        passive: &Host,
    ) -> Result<(), LabError> {
        match self {
            Self::PowerLoss => active.power_off(),
            Self::ProcessDeath => active
                .run(["pkill", "-KILL", "-x", "mariadbd|mysqld"])
                .map(drop),
            Self::Standby => cluster.standby(active),
            Self::Reboot => active.run(["systemctl", "reboot", "--no-block"]).map(drop),
            Self::OneLinkLost => active.cut(Link::Link1),
            Self::AllLinksLost => {
                active.cut(Link::Link1)?;
                active.cut(Link::Link2)
            }
            Self::StandbyLoss => passive.power_off(),
            Self::BothReset => at_once(&[active, passive], Host::power_reset),
            Self::LeaderKilled => {
                let leader = cluster.leader().unwrap_or_else(|| active.name().to_owned());
                let host = cluster
                    .hosts()
                    .iter()
                    .find(|host| host.name() == leader)
                    .unwrap_or(active);
                cluster.kill_daemon(host)
            }
            Self::FrozenHost => active.freeze(),
        }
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
