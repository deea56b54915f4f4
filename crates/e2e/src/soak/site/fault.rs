//! A fault is a host, something that it has, and what happens to that.

use std::fmt;

use quorate_lab::{BmcMode, Host, Lab, LabError, Link};
use serde::{Deserialize, Serialize};

use crate::dice::Dice;
use crate::wait::failure;

/// What a host has, and what can happen to it. Most names are functions of `soak.sh`.
const KINDS: [(&str, &[&str]); 6] = [
    ("processes", &["killed", "hung", "starved"]),
    ("links", &["cut", "deaf", "mute", "lossy"]),
    ("directories", &["full", "read-only", "emptied"]),
    ("bmc", &["powered-off", "frozen", "boots-late"]),
    ("files", &["edited", "deleted"]),
    ("units", &["stopped"]),
];

/// Runs a function of `soak.sh`.
pub fn script(host: &Host, words: &[&str]) -> Result<String, LabError> {
    let output = host.output(
        [
            &[
                "timeout",
                "300",
                "bash",
                "-c",
                include_str!("../../../assets/soak.sh"),
                "soak",
            ],
            words,
        ]
        .concat(),
    )?;
    match output.status.success() {
        true => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
        false => Err(failure(format!(
            "`{}` failed on {}: {}",
            words.join(" "),
            host.name(),
            String::from_utf8_lossy(&output.stderr)
        ))),
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    pub host: String,
    pub how: String,
    pub target: String,
    /// For how long its cause lasts at least.
    pub seconds: u64,
}

impl fmt::Display for Fault {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "{} {} ({}) for {} s",
            self.host, self.how, self.target, self.seconds
        )
    }
}

fn bmc_name(mode: BmcMode) -> String {
    format!("BMC {}", mode.name())
}

impl Fault {
    pub fn draw(dice: &mut Dice, lab: &Lab) -> Result<Self, LabError> {
        let all = Vec::from_iter(
            KINDS
                .iter()
                .flat_map(|(kind, ways)| ways.iter().map(move |how| (*kind, *how))),
        );
        let (host, (kind, how)) = (dice.pick(lab.hosts()), *dice.pick(&all));
        let targets = match kind {
            "links" => Link::ALL.map(|it| it.name().to_owned()).into(),
            "bmc" => BmcMode::ALL.map(bmc_name).into(),
            _ => Vec::from_iter(script(host, &[kind])?.lines().map(str::to_owned)),
        };
        Ok(Self {
            host: host.name().to_owned(),
            how: how.to_owned(),
            seconds: *dice.pick(&[3, 12, 25]),
            target: dice.pick(&targets).clone(),
        })
    }

    fn bmc(&self) -> Option<BmcMode> {
        BmcMode::ALL
            .into_iter()
            .find(|it| bmc_name(*it) == self.target)
    }

    pub fn apply(&self, lab: &Lab) -> Result<(), LabError> {
        let host = lab.host(&self.host)?;
        match self.how.as_str() {
            "cut" => Link::ALL
                .into_iter()
                .filter(|it| it.name() == self.target)
                .try_for_each(|it| host.cut(it)),
            "frozen" => host.freeze(),
            "powered-off" => host.power_off(),
            "boots-late" => lab.slow_boots().and_then(|()| host.power_off()),
            how => script(host, &[how, &self.target]).map(drop),
        }?;
        self.bmc().map_or(Ok(()), |it| host.set_bmc_mode(it))
    }

    /// Ends its cause.
    pub fn repair(&self, lab: &Lab) -> Result<(), LabError> {
        let host = lab.host(&self.host)?;
        lab.heal()?;
        // A fencing may be under way.
        crate::wait::until(
            "the cause has ended",
            std::time::Duration::from_secs(90),
            1000,
            || {
                Ok((host.powered()? || host.power_on().is_ok())
                    && host.wait_init().is_ok()
                    && script(host, &["repair", &self.how, &self.target]).is_ok())
            },
        )
    }
}
