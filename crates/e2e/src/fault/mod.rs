//! The catalogue of faults: everything that a case, a test, a benchmark or the soak can do to a host.
//!
//! `clippy.toml` keeps the lab's own switches out of all other files.

#![allow(clippy::disallowed_methods, reason = "this is the catalogue")]

pub(crate) mod data_disk;

use std::collections::BTreeMap;
use std::str::FromStr;
use std::time::Duration;

use quorate_lab::{BmcMode, Host, LabError, Link, Stalls, Wear};

use crate::script::{self, Library};
use crate::wait::until;

/// How long a script may take, and how long a host that is being fenced may keep it from running.
const SCRIPT_MAX: Duration = Duration::from_secs(300);

/// Less than what makes a node lost: TCP repeats what was lost.
const WORN: Wear = Wear {
    loss_percent: 5,
    double_percent: 5,
    delay_ms: 0,
    jitter_ms: 40,
    mtu: None,
};
const LOSSY: Wear = Wear {
    loss_percent: 25,
    ..Wear::DEAD
};
const NARROW: Wear = Wear {
    loss_percent: 0,
    mtu: Some(1400),
    ..Wear::DEAD
};
const SLOW: Wear = Wear {
    loss_percent: 0,
    delay_ms: 200,
    ..Wear::DEAD
};

/// What follows a fault's name.
trait Argument: Sized {
    fn parse(text: &str) -> Option<Self>;
}

impl Argument for String {
    fn parse(text: &str) -> Option<Self> {
        (!text.is_empty()).then(|| text.to_owned())
    }
}

impl Argument for BmcMode {
    fn parse(text: &str) -> Option<Self> {
        Self::parse(text)
    }
}

impl Argument for Vec<Link> {
    fn parse(text: &str) -> Option<Self> {
        match text {
            "all" => Some(Link::ALL.into()),
            "heartbeats" => Some(vec![Link::Link1, Link::Link2]),
            "paths" => Some(Link::PATHS.into()),
            name => Link::parse(name).map(|link| vec![link]),
        }
    }
}

/// A row is `Variant(Argument) "name ARGUMENT" "description";`.
macro_rules! catalogue {
    ($($variant:ident $(($argument:ty))? $usage:literal $about:literal;)*) => {
        /// Something that goes wrong with one host.
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum Fault {
            $(#[doc = $about] $variant $(($argument))?,)*
        }

        impl Fault {
            /// How each kind is written in a case, and what it does.
            pub const KINDS: &[(&str, &str)] = &[$(($usage, $about),)*];

            /// The name of its kind.
            #[must_use]
            pub fn name(&self) -> &'static str {
                match self {
                    $(Self::$variant { .. } => first_word($usage),)*
                }
            }
        }

        impl FromStr for Fault {
            type Err = String;

            fn from_str(text: &str) -> Result<Self, String> {
                let (name, rest) = text.split_once(' ').unwrap_or((text, ""));
                $(if name == first_word($usage) {
                    let misused = || format!("`{text}` must have the form `{}`", $usage);
                    if rest.is_empty() == $usage.contains(' ') {
                        return Err(misused());
                    }
                    return Ok(Self::$variant $((<$argument as Argument>::parse(rest).ok_or_else(misused)?))?);
                })*
                Err(format!("no fault is named `{name}`; `cargo xtask cases --faults` lists them"))
            }
        }
    };
}

pub(crate) fn first_word(text: &str) -> &str {
    text.split(' ').next().unwrap_or_default()
}

catalogue! {
    PowerOff "power-off" "The host crashes. Its BMC still answers";
    PullCord "pull-cord" "The host and its BMC lose power";
    Reset "reset" "The host crashes, and boots at once";
    Reboot "reboot" "The host is rebooted without notice to the cluster";
    Freeze "freeze" "All its processes stand still. Its kernel still answers";
    Destroy "destroy" "The host crashes, and has lost the cluster's state";
    RestoreState(String) "restore-state DIRECTORY" "The daemon restarts with this copy of a node's state";
    Bmc(BmcMode) "bmc MODE" "Its BMC misbehaves, in a mode of `quorate lab bmc`";
    LoseBmcs "lose-bmcs" "The host has no route to the BMCs";

    Cut(Vec<Link>) "cut LINKS" "Cables are pulled: one by its name, `heartbeats`, `paths` or `all`";
    Deaf(Vec<Link>) "deaf LINKS" "The host receives nothing";
    Mute(Vec<Link>) "mute LINKS" "Nothing that it sends arrives";
    Lossy(Vec<Link>) "lossy LINKS" "A quarter of the packets to it are lost";
    DropLarge(Vec<Link>) "drop-large LINKS" "Packets above 1,400 bytes are lost without notice";
    Delay(Vec<Link>) "delay LINKS" "Each packet takes a fifth of a second";
    Degrade(Vec<Link>) "degrade LINKS" "Some packets are lost, doubled or reordered";
    Separate(Vec<Link>) "separate LINKS" "Hosts with this fault do not reach each other, but all others";
    Isolate "isolate" "Its zone is cut off from the others and from the clients. Its link stays up";
    Block(String) "block PORT" "It drops the packets of a TCP port, or with `address` those for the virtual address";

    Firewall "firewall" "On its service link, only ssh, ping and existing connections come in";

    Kill(String) "kill PROCESS" "SIGKILL for a program, a unit, `daemon` or `supervisor`";
    Hang(String) "hang PROCESS" "SIGSTOP";
    Starve(String) "starve PROCESS" "It runs for a twentieth of the time";
    Stop(String) "stop UNIT" "The unit is stopped without notice to the cluster";
    CrashLoop "crash-loop" "The daemon is killed twelve times in eight seconds";
    Overload "overload" "Busy loops saturate all cores";
    PauseBroker "pause-broker" "RabbitMQ's application stops, and its process runs on";
    Trap(String) "trap AGENT ACTION COMMAND" "The agent's next call with that action runs the command first";
    HangAgents "hang-agents" "All calls of the database's agents wait";
    ClockAhead "clock-ahead" "The daemon's clock is an hour ahead";
    Drift(String) "drift PPM" "The daemon's clock runs so much too fast, and then too slowly, in turns";

    SlowDisk "slow-disk" "Writes to the system disk take up to a quarter of a second";
    StallingDisk "stalling-disk" "They take up to four seconds";
    HungDisk "hung-disk" "They never end";
    FullDisk "full-disk" "The system disk is full";
    BrokenDisk "broken-disk" "Writes to it fail until the next boot";
    ProtectSbd "protect-sbd" "Writes to the SBD disk fail";
    Fill(String) "fill DIRECTORY" "Its file system is full";
    UseInodes(String) "use-inodes DIRECTORY" "Its file system has no free inodes";
    DamagePage "damage-page" "A page of the database's largest table is overwritten, and the server crashes. The repair reads all tables";
    DeleteLogs "delete-logs" "The database's binary logs are removed, and the server crashes";
    Stall(String) "stall DIRECTORY" "Writes to the file system that is mounted there wait";
    ReadOnly(String) "read-only DIRECTORY" "Only the files that are open can be written";
    Empty(String) "empty DIRECTORY" "Its contents are deleted";
    Edit(String) "edit FILE" "A malformed line is appended";
    Delete(String) "delete FILE" "The file is deleted";
}

impl Fault {
    /// Makes it happen.
    pub fn inject(&self, host: &Host) -> Result<(), LabError> {
        let wear = |links: &[Link], sent, received| {
            (links.iter()).try_for_each(|link| host.wear(*link, sent, received))
        };
        match self {
            Self::PowerOff => host.power_off(),
            Self::PullCord => host.pull_cord(),
            Self::Reset => host.power_reset(),
            // The connection to a virtual machine may end before the command does.
            Self::Reboot => host.output(["systemctl", "reboot", "--no-block"]).map(drop),
            Self::Freeze => host.freeze(),
            Self::Destroy => (self.script(host, "fault")).and_then(|()| host.power_off()),
            Self::Bmc(mode) => host.set_bmc_mode(*mode),
            Self::Cut(links) => links.iter().try_for_each(|link| host.cut(*link)),
            Self::Deaf(links) => wear(links, Wear::default(), Wear::DEAD),
            Self::Mute(links) => wear(links, Wear::DEAD, Wear::default()),
            Self::Lossy(links) => wear(links, Wear::default(), LOSSY),
            Self::DropLarge(links) => wear(links, NARROW, NARROW),
            Self::Delay(links) => wear(links, SLOW, SLOW),
            Self::Degrade(links) => wear(links, WORN, WORN),
            Self::Separate(links) => links.iter().try_for_each(|link| host.keep_apart(*link)),
            Self::Isolate => zone_of(host)?.isolate(),
            Self::SlowDisk => host.slow_disk(Stalls::SHORT),
            Self::StallingDisk => host.slow_disk(Stalls::LONG),
            Self::HungDisk => host.hang_disk(),
            Self::FullDisk => host.fill_disk(),
            Self::BrokenDisk => host.break_disk(),
            Self::Stall(directory) => data_disk::stall(host, directory),
            _ => self.script(host, "fault"),
        }
    }

    /// Makes it happen to all of them in the same moment.
    pub fn inject_all<'h>(
        &self,
        hosts: impl IntoIterator<Item = &'h Host>,
    ) -> Result<(), LabError> {
        std::thread::scope(|scope| {
            let begin = |host| scope.spawn(move || self.inject(host));
            let threads = Vec::from_iter(hosts.into_iter().map(begin));
            (threads.into_iter()).try_for_each(|thread| thread.join().expect("no fault panics"))
        })
    }

    /// Ends its cause. It switches the host on if the repair needs that.
    pub fn repair(&self, host: &Host) -> Result<(), LabError> {
        match self {
            Self::PowerOff | Self::Destroy => host.power_on(),
            Self::PullCord => host.plug_cord(),
            Self::Freeze if host.powered()? => host.thaw(),
            Self::Bmc(_) => host.set_bmc_mode(BmcMode::Honest),
            Self::Cut(links)
            | Self::Deaf(links)
            | Self::Mute(links)
            | Self::Lossy(links)
            | Self::DropLarge(links)
            | Self::Delay(links)
            | Self::Degrade(links)
            | Self::Separate(links) => links.iter().try_for_each(|link| host.plug(*link)),
            Self::SlowDisk | Self::StallingDisk | Self::HungDisk => host.fast_disk(),
            Self::Isolate => zone_of(host)?.reconnect(),
            Self::Stall(_) => data_disk::resume(host),
            Self::Reset | Self::Reboot | Self::Freeze | Self::BrokenDisk => Ok(()),
            Self::FullDisk => when_up(host, || host.make_room()),
            _ => when_up(host, || self.script(host, "repair")),
        }
    }

    /// Runs its function of `faults.sh`. A repair may be absent, or find nothing to do.
    fn script(&self, host: &Host, verb: &str) -> Result<(), LabError> {
        let argument = match self {
            Self::RestoreState(text)
            | Self::Block(text)
            | Self::Kill(text)
            | Self::Hang(text)
            | Self::Starve(text)
            | Self::Stop(text)
            | Self::Trap(text)
            | Self::Drift(text)
            | Self::Fill(text)
            | Self::UseInodes(text)
            | Self::ReadOnly(text)
            | Self::Empty(text)
            | Self::Edit(text)
            | Self::Delete(text) => text,
            _ => "",
        };
        let clock_source = include_str!("../../assets/drifting-clock.c");
        let variables = [("argument", argument), ("clock_source", clock_source)];
        let variables = BTreeMap::from(variables.map(|(name, value)| (name.into(), value.into())));
        let ending = if verb == "repair" { "; true" } else { "" };
        let line = format!("{verb}_{} \"$argument\"{ending}", self.name());
        script::run(host, Library::Faults, &line, &variables, SCRIPT_MAX).map(drop)
    }
}

fn zone_of(host: &Host) -> Result<&quorate_lab::Zone, LabError> {
    host.zone()
        .ok_or_else(|| crate::wait::failure("this site has no zones"))
}

/// Repeats `work` if the host was fenced meanwhile.
fn when_up(host: &Host, work: impl Fn() -> Result<(), LabError>) -> Result<(), LabError> {
    let mut result = Ok(());
    until("the host is up", SCRIPT_MAX, 1000, || {
        let boots = host.power_log().len();
        result = (host.power_on().and_then(|()| host.wait_init())).and_then(|()| work());
        Ok(result.is_ok() || host.powered()? && host.power_log().len() == boots)
    })?;
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_is_read_with_its_argument_and_misuse_is_explained() {
        let heartbeats = vec![Link::Link1, Link::Link2];
        assert_eq!("cut heartbeats".parse(), Ok(Fault::Cut(heartbeats)));
        for (text, advice) in [
            ("cut", "`cut LINKS`"),
            ("cut link3", "`cut LINKS`"),
            ("freeze now", "`freeze`"),
            ("melt", "--faults"),
        ] {
            assert!(
                text.parse::<Fault>().unwrap_err().contains(advice),
                "{text}"
            );
        }
    }
}
