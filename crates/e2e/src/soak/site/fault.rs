//! Draws a fault of the catalogue, and something of a host that it can happen to.

use std::fmt;

use quorate_lab::{BmcMode, Host, Lab, LabError, Link};
use serde::{Deserialize, Serialize};

use crate::dice::Dice;
use crate::wait::failure;
use crate::{Fault, soak_script};

/// What a host has, and the faults of that. Most names are functions of `soak.sh`.
const KINDS: [(&str, &[&str]); 8] = [
    ("processes", &["kill", "hang", "starve"]),
    (
        "links",
        &["cut", "deaf", "mute", "lossy", "drop-large", "delay"],
    ),
    ("host", &["firewall"]),
    ("database", &["damage-page", "delete-logs"]),
    ("directories", &["fill", "read-only", "empty", "use-inodes"]),
    ("bmc", &["power-off", "freeze", "boot-late"]),
    ("files", &["edit", "delete"]),
    ("units", &["stop"]),
];

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drawn {
    host: String,
    /// As a case writes them.
    faults: Vec<String>,
    /// A host that is fenced stays silent until the repair.
    boots_late: bool,
    /// For how long the cause lasts at least.
    pub seconds: u64,
}

impl fmt::Display for Drawn {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let late = if self.boots_late {
            ", with a late boot"
        } else {
            ""
        };
        write!(
            out,
            "{}: {} for {} s{late}",
            self.host,
            self.faults.join(", "),
            self.seconds
        )
    }
}

impl Drawn {
    pub fn draw(dice: &mut Dice, lab: &Lab) -> Result<Self, LabError> {
        let all = Vec::from_iter(
            KINDS
                .iter()
                .flat_map(|(kind, ways)| ways.iter().map(move |how| (*kind, *how))),
        );
        let (kind, how) = *dice.pick(&all);
        let can_have = |host: &&Host| kind != "database" || host.process("mariadbd").is_some();
        let host = *dice.pick(&Vec::from_iter(lab.hosts().iter().filter(can_have)));
        let seconds = *dice.pick(&[3, 12, 25]);
        let faults = match kind {
            "host" | "database" => vec![how.to_owned()],
            // Half of these faults are on the link that clients use.
            "links" if dice.below(2) == 0 => vec![format!("{how} service")],
            "links" => vec![format!("{how} {}", dice.pick(&Link::ALL).name())],
            "bmc" => vec![
                format!("bmc {}", dice.pick(&BmcMode::ALL).name()),
                how.replace("boot-late", "power-off"),
            ],
            _ => vec![format!(
                "{how} {}",
                dice.pick(&Vec::from_iter(soak_script(host, kind)?.lines()))
            )],
        };
        Ok(Self {
            host: host.name().to_owned(),
            faults,
            boots_late: how == "boot-late",
            seconds,
        })
    }

    fn each(&self, act: impl Fn(&Fault) -> Result<(), LabError>) -> Result<(), LabError> {
        (self.faults.iter()).try_for_each(|text| act(&text.parse().map_err(failure)?))
    }

    pub fn apply(&self, lab: &Lab) -> Result<(), LabError> {
        if self.boots_late {
            lab.slow_boots()?;
        }
        self.each(|fault| fault.inject(lab.host(&self.host)?))
    }

    /// Ends its cause.
    pub fn repair(&self, lab: &Lab) -> Result<(), LabError> {
        lab.heal()?;
        self.each(|fault| fault.repair(lab.host(&self.host)?))?;
        lab.host(&self.host)?.power_on()
    }
}
