//! Faults of a host's power, links, processors and BMC.

use std::time::Duration;

use quorate_lab::{BmcMode, Host, Link, Wear};

use super::{Done, LASTING, Scene};

/// How long the power is away everywhere.
const DARK: Duration = Duration::from_secs(3);

/// Less than what makes a node lost: TCP repeats what was lost, on two links at a time.
pub(super) const WORN: Wear = Wear {
    loss_percent: 5,
    double_percent: 5,
    delay_ms: 0,
    jitter_ms: 40,
    mtu: None,
};

/// Does it to all of them in the same moment.
pub(super) fn at_once(hosts: &[&Host], what: fn(&Host) -> Done) -> Done {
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

pub(super) fn all_off(on: &Scene<'_>) -> Done {
    on.lab.hosts().iter().try_for_each(Host::power_off)
}

pub(super) fn blackout(on: &Scene<'_>) -> Done {
    at_once(&on.all(), Host::power_off)?;
    std::thread::sleep(DARK);
    at_once(&on.all(), Host::power_on)
}

/// The connection to a virtual machine may end before the command does.
pub(super) fn reboot(host: &Host) -> Done {
    host.output(["systemctl", "reboot"]).map(drop)
}

pub(super) fn reset_by_peer(on: &Scene<'_>) -> Done {
    let mut reset = on.active.ipmitool();
    reset.extend(["power".to_owned(), "reset".to_owned()]);
    on.other.run(reset).map(drop)
}

/// For less than the detection time.
pub(super) fn freeze_briefly(on: &Scene<'_>) -> Done {
    on.active.freeze()?;
    std::thread::sleep(on.cluster.detection() * 2 / 5);
    on.active.thaw()
}

/// It ends by itself when it has been observed for long enough.
pub(super) fn overload(on: &Scene<'_>) -> Done {
    let script = format!(
        "for n in $(seq $((4 * $(nproc)))); do \
         timeout {} sh -c 'while :; do :; done' >/dev/null 2>&1 & done",
        LASTING.as_secs()
    );
    on.active.shell(&script).map(drop)
}

/// Breaks the host's BMC, and then the host.
pub(super) fn bmc_then(host: &Host, mode: BmcMode, act: fn(&Host) -> Done) -> Done {
    host.set_bmc_mode(mode)?;
    act(host)
}

/// Adds or deletes a route that drops what the other server sends to the active one's BMC.
pub(super) fn blackhole_bmc(on: &Scene<'_>, verb: &str) -> Done {
    let route = format!("ip route {verb} blackhole {}/32", on.active.bmc_address());
    on.other.shell(&route).map(drop)
}

pub(super) fn cut(host: &Host, links: &[Link]) -> Done {
    links.iter().try_for_each(|link| host.cut(*link))
}

pub(crate) fn cut_heartbeats(host: &Host) -> Done {
    cut(host, &[Link::Link1, Link::Link2])
}

/// Two hosts do not hear each other on the heartbeat links. All others hear them.
pub(super) fn keep_apart(one: &Host, other: &Host) -> Done {
    [Link::Link1, Link::Link2].into_iter().try_for_each(|link| {
        one.keep_apart(link)?;
        other.keep_apart(link)
    })
}

pub(super) fn wear_links(host: &Host, sent: Wear, received: Wear) -> Done {
    host.wear(Link::Link1, sent, received)?;
    host.wear(Link::Link2, sent, received)
}

/// Makes a host's writes to the SBD disk fail (`--setro`) or work (`--setrw`).
pub(crate) fn protect_sbd_disk(host: &Host, option: &str) -> Done {
    host.shell(&format!(
        ". /etc/default/sbd && blockdev {option} $SBD_DEVICE"
    ))
    .map(drop)
}
