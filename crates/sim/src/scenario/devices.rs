//! What powers machines off: one device for each, or several that belong together; and how long they wait before.

use std::fmt::Write;

use crate::rng::{Rate, Rng};
use crate::truth::Host;

/// The disk of [`Devices::Sbd`].
pub const SBD_DISK: &str = "/dev/sbd";

/// Which devices each machine has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Devices {
    /// A BMC.
    #[default]
    Bmc,
    /// A BMC, and where that fails both outlets that feed the machine.
    BmcThenOutlets,
    /// The two outlets that feed it: it runs on either.
    Outlets,
    /// A BMC, and the gate to the shared disk: both must confirm, and the gate must let a machine in after each boot.
    BmcAndGate,
    /// Only SBD on a shared disk.
    Sbd,
}

/// How machines are fenced.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Fencing {
    /// By which devices.
    pub devices: Devices,
    /// Each first device waits so many seconds.
    pub fixed_s: u64,
    /// And up to so many more.
    pub random_s: u64,
    /// Of a pair, who runs less waits so many seconds longer.
    pub priority_s: u64,
    /// The topology names machines by patterns.
    pub by_pattern: bool,
}

impl Fencing {
    /// Most sites have one device a machine, and no delay.
    #[must_use]
    pub fn draw(mut rng: Rng) -> Self {
        let devices = match rng.below(100) {
            0..=9 => Devices::BmcThenOutlets,
            10..=19 => Devices::Outlets,
            20..=29 => Devices::BmcAndGate,
            _ => Devices::Bmc,
        };
        let by_pattern = devices != Devices::Bmc && rng.fork("patterns").chance(Rate::percent(30));
        let mut some = |choices: &[u64]| {
            let is_there = rng.chance(Rate::percent(10));
            let seconds = *rng.pick(choices);
            if is_there { seconds } else { 0 }
        };
        Self {
            devices,
            fixed_s: some(&[1, 2, 5]),
            random_s: some(&[2, 4]),
            priority_s: some(&[2, 6]),
            by_pattern,
        }
    }

    /// Its part of the configuration, for these machines.
    #[must_use]
    pub fn configuration(self, machines: &[Host]) -> String {
        let mut delay = String::new();
        if self.fixed_s > 0 {
            let _ = write!(delay, " pcmk_delay_base={}s", self.fixed_s);
        }
        if self.random_s > 0 {
            let most = self.fixed_s + self.random_s;
            let _ = write!(delay, " pcmk_delay_max={most}s");
        }
        let mut text = String::new();
        let mut add = |name: String, host: Option<Host>, agent: &str, parameters: String| {
            let _ = write!(
                text,
                "primitive {name} stonith:{agent} \\\n\tparams {parameters}{delay} \\\n\top monitor interval=60s timeout=20s\n"
            );
            if let Some(host) = host {
                let _ = writeln!(text, "location {name}-elsewhere {name} -inf: {host}");
            }
        };
        let has_bmc = !matches!(self.devices, Devices::Outlets | Devices::Sbd);
        let has_outlets = matches!(self.devices, Devices::Outlets | Devices::BmcThenOutlets);
        for host in machines {
            if has_bmc {
                let parameters = format!(
                    "hostname={host} ipaddr=bmc-{host} userid=admin passwd=secret interface=lanplus"
                );
                add(
                    format!("fence-{host}"),
                    Some(*host),
                    "external/ipmi",
                    parameters,
                );
            }
            if self.devices == Devices::Sbd {
                let parameters = format!("devices={SBD_DISK} pcmk_host_list={host}");
                add(
                    format!("fence-{host}"),
                    Some(*host),
                    "fence_sbd",
                    parameters,
                );
            }
            for side in ["a", "b"].into_iter().filter(|_| has_outlets) {
                let parameters = format!("ip=pdu-{side} port={} pcmk_host_list={host}", host.0 + 1);
                add(
                    format!("outlet-{side}-{host}"),
                    Some(*host),
                    "fence_apc",
                    parameters,
                );
            }
        }
        if self.devices == Devices::BmcAndGate {
            let names: Vec<String> = machines.iter().map(ToString::to_string).collect();
            let _ = write!(
                text,
                "primitive gate stonith:fence_scsi \\\n\tparams devices=/dev/shared pcmk_host_list=\"{}\" \\\n\tmeta provides=unfencing \\\n\top monitor interval=60s timeout=20s\n",
                names.join(" ")
            );
        }
        if !matches!(self.devices, Devices::Bmc | Devices::Sbd) {
            text += "fencing_topology";
            for host in machines {
                let levels = match self.devices {
                    Devices::Outlets => format!("outlet-a-{host},outlet-b-{host}"),
                    Devices::BmcThenOutlets => {
                        format!("fence-{host} outlet-a-{host},outlet-b-{host}")
                    }
                    _ => format!("fence-{host},gate"),
                };
                let _ = match self.by_pattern {
                    true => write!(text, " pattern:n[{}] {levels}", host.0 + 1),
                    false => write!(text, " {host}: {levels}"),
                };
            }
            text.push('\n');
        }
        text
    }

    /// A device without which this machine cannot be fenced in one of its ways.
    #[must_use]
    pub fn one_of(self, host: Host) -> String {
        match self.devices {
            Devices::Outlets => format!("outlet-a-{host}"),
            _ => format!("fence-{host}"),
        }
    }

    /// Its part of the cluster's options.
    #[must_use]
    pub fn options(self) -> String {
        match self.priority_s {
            0 => String::new(),
            seconds => format!(" \\\n\tpriority-fencing-delay={seconds}s"),
        }
    }
}

/// One device of a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Device {
    /// Its BMC.
    Bmc,
    /// One of its two outlets.
    Outlet(usize),
    /// Its way to the shared disk.
    Gate,
    /// Its slot on the SBD disk.
    Sbd,
}

impl Device {
    /// By the name that it has in the configuration.
    #[must_use]
    pub fn named(name: &str) -> Self {
        match name {
            "gate" => Self::Gate,
            _ if name.starts_with("outlet-a") => Self::Outlet(0),
            _ if name.starts_with("outlet-b") => Self::Outlet(1),
            _ => Self::Bmc,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A device that the configuration loses in silence would make its seeds test nothing.
    #[test]
    fn all_of_it_is_understood() {
        let machines = [Host(0), Host(1)];
        for (devices, by_pattern, count, levels) in [
            (Devices::Bmc, false, 2, 0),
            (Devices::BmcThenOutlets, false, 6, 4),
            (Devices::BmcThenOutlets, true, 6, 4),
            (Devices::Outlets, false, 4, 2),
            (Devices::Sbd, false, 2, 0),
            (Devices::BmcAndGate, true, 3, 2),
        ] {
            let fencing = Fencing {
                devices,
                fixed_s: 1,
                random_s: 2,
                priority_s: 3,
                by_pattern,
            };
            let (document, problems) = quorate_model::crm::parse(&fencing.configuration(&machines));
            assert!(problems.is_empty(), "{problems:?}");
            let configuration = quorate_model::crm::to_cib(&document);
            let all = quorate_core::state::devices::all(&configuration);
            assert_eq!(
                (all.len(), configuration.fencing_levels.len()),
                (count, levels)
            );
            let patterns = configuration.fencing_levels.iter();
            let patterns = patterns.filter_map(|level| level.target_pattern.as_deref());
            assert_eq!(patterns.count() > 0, by_pattern);
            // The gate comes after the BMC, which has waited.
            let waits = |device: &quorate_core::state::devices::Device| {
                device.delay(&"n1".into()) == (1_000, 2_000)
            };
            assert!(all.iter().all(|device| device.unfences || waits(device)));
        }
    }
}
