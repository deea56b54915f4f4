//! Zones: service networks of their own, which the lab routes between.
//!
//! A zone has a bridge for its hosts, and an uplink from that bridge to the lab's namespace, which is the router.

use std::fs;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::cable::{Cable, Wear};
use crate::error::{IoContext, LabError};
use crate::layout::{LAB_ADDRESS, Layout};
use crate::net;
use crate::run::{command, run_with_input};

/// The most zones in a lab.
const ZONES_MAX: u8 = 6;
/// The longest delay between two zones.
const ZONE_DELAY_MS_MAX: u16 = 1000;
/// The file in a lab's directory with its [`Zones`].
pub(crate) const FILE: &str = "zones.json";
/// It begins the name of each zone's directory there. No host's name has a `+`.
pub(crate) const DIRECTORY_PREFIX: &str = "zone+";

/// How a lab's service network is divided. By default it is not.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Zones {
    /// Each host's zone, from 1, in the order of the hosts.
    pub of_hosts: Vec<u8>,
    /// How long a packet takes from one zone to another. To and from the lab's own address, it takes about half of that.
    pub delay_ms: u16,
}

impl Zones {
    pub(crate) fn read(layout: &Layout) -> Result<Self, LabError> {
        let file = layout.dir().join(FILE);
        if !file.exists() {
            return Ok(Self::default());
        }
        let text = fs::read_to_string(&file).io("cannot read", &file)?;
        (serde_json::from_str(&text).map_err(std::io::Error::from)).io("cannot read", &file)
    }

    pub(crate) fn check(&self, hosts: usize, is_vm: bool) -> Result<(), LabError> {
        let is_known = |number: &u8| (1..=ZONES_MAX).contains(number);
        let what = if *self == Self::default() {
            return Ok(());
        } else if is_vm {
            "a lab of virtual machines cannot have zones".to_owned()
        } else if self.of_hosts.len() != hosts {
            let given = self.of_hosts.len();
            format!("each of the {hosts} hosts needs a zone, but {given} are given")
        } else if !self.of_hosts.iter().all(is_known) {
            format!("a zone is a number from 1 to {ZONES_MAX}")
        } else if self.delay_ms > ZONE_DELAY_MS_MAX {
            format!("the delay between zones is at most {ZONE_DELAY_MS_MAX} ms")
        } else {
            return Ok(());
        };
        Err(LabError::BadZones { what })
    }

    /// Those that have a host, in the order of their numbers.
    pub(crate) fn all(&self, layout: &Layout) -> Vec<Zone> {
        let numbers = (1..=ZONES_MAX).filter(|number| self.of_hosts.contains(number));
        let zone = |number| Zone {
            layout: layout.clone(),
            number,
            delay_ms: self.delay_ms,
        };
        numbers.map(zone).collect()
    }

    /// Adds them to the lab's namespace.
    pub(crate) fn make(&self, layout: &Layout) -> Result<(), LabError> {
        const FORWARDING: &str = "/proc/sys/net/ipv4/ip_forward";
        if self.of_hosts.is_empty() {
            return Ok(());
        }
        let file = layout.dir().join(FILE);
        fs::write(&file, serde_json::json!(self).to_string()).io("cannot write", &file)?;
        net::inside(&layout.namespace_file(), || fs::write(FORWARDING, "1"))?
            .io("cannot write", FORWARDING)?;
        self.all(layout).iter().try_for_each(Zone::make)
    }
}

/// One zone of a running lab.
#[derive(Debug, Clone)]
pub struct Zone {
    layout: Layout,
    number: u8,
    delay_ms: u16,
}

impl Zone {
    /// Its number, from 1.
    #[must_use]
    pub fn number(&self) -> u8 {
        self.number
    }

    /// An address of its subnet. Host N has the number N, and 100 is free for a virtual address.
    #[must_use]
    pub fn address(&self, last: usize) -> String {
        format!("10.78.{}.{last}", 10 + self.number)
    }

    /// Its hosts' default route.
    #[must_use]
    pub fn gateway(&self) -> String {
        self.address(254)
    }

    /// Its hosts then reach only each other on the service network, until [`Self::reconnect`]. Their links stay up.
    pub fn isolate(&self) -> Result<(), LabError> {
        fs::write(self.isolated_mark(), "").io("cannot write", self.isolated_mark())?;
        self.uplink().wear(Wear::DEAD, Wear::DEAD)
    }

    /// Whether it is cut off.
    #[must_use]
    pub fn is_isolated(&self) -> bool {
        self.isolated_mark().exists()
    }

    /// Ends its isolation.
    pub fn reconnect(&self) -> Result<(), LabError> {
        match fs::remove_file(self.isolated_mark()) {
            Ok(()) => self.connect(),
            Err(_) => Ok(()),
        }
    }

    pub(crate) fn bridge(&self) -> String {
        format!("zone{}", self.number)
    }

    fn isolated_mark(&self) -> PathBuf {
        self.uplink().directory.join("isolated")
    }

    fn uplink(&self) -> Cable<'_> {
        Cable {
            layout: &self.layout,
            port: format!("z{}-uplink", self.number),
            bridge: self.bridge(),
            directory: (self.layout.dir()).join(format!("{DIRECTORY_PREFIX}{}", self.number)),
        }
    }

    /// A packet between two zones passes two uplinks, so each has half of the delay.
    fn connect(&self) -> Result<(), LabError> {
        let delayed = |delay_ms| Wear {
            delay_ms,
            ..Wear::default()
        };
        match self.delay_ms {
            0 => self.uplink().replace(),
            whole => (self.uplink()).wear(delayed(whole / 2), delayed(whole.div_ceil(2))),
        }
    }

    fn make(&self) -> Result<(), LabError> {
        let Cable {
            port,
            bridge,
            directory,
            ..
        } = self.uplink();
        fs::create_dir_all(&directory).io("cannot create", &directory)?;
        let (router, gateway) = (format!("z{}-router", self.number), self.gateway());
        // Clients in the lab's namespace have the same address for all zones.
        let batch = format!(
            "link add {bridge} type bridge mcast_snooping 0 forward_delay 0\n\
             link set {bridge} arp off up\n\
             link add {port} type veth peer name {router}\n\
             link set {port} arp off master {bridge} up\n\
             link set {router} up\n\
             address add {gateway}/24 dev {router} noprefixroute\n\
             route add {}/24 dev {router} src {LAB_ADDRESS}\n",
            self.address(0)
        );
        let mut ip = command(["ip", "-n", &self.layout.namespace(), "-batch", "-"]);
        run_with_input(&mut ip, &batch)?;
        self.connect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn zones_that_do_not_fit_the_lab_are_refused_with_the_reason() {
        let refusal = |of_hosts: &[u8], delay_ms, is_vm| {
            let of_hosts = of_hosts.to_vec();
            let checked = Zones { of_hosts, delay_ms }.check(3, is_vm);
            checked.err().map(|error| error.to_string())
        };
        assert_eq!(refusal(&[], 0, true), None);
        assert_eq!(refusal(&[1, 1, 6], 1000, false), None);
        for (refused, words) in [
            (refusal(&[1, 2, 3], 0, true), "virtual machines"),
            (refusal(&[1, 2], 0, false), "but 2 are given"),
            (refusal(&[], 10, false), "but 0 are given"),
            (refusal(&[0, 1, 2], 0, false), "from 1 to 6"),
            (refusal(&[1, 2, 255], 0, false), "from 1 to 6"),
            (refusal(&[1, 2, 3], 1001, false), "at most 1000 ms"),
        ] {
            assert!(refused.is_some_and(|text| text.contains(words)), "{words}");
        }
    }
}
