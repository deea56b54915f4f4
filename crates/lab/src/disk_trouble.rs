//! A host's own disk in trouble: full, broken, hung, or so slow that every write waits.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use crate::error::{IoContext, LabError};
use crate::host::Host;
use crate::run::{command, run};

/// What takes the room, in the host.
const FILLER: &str = "/var/tmp/filler";
/// How long the last pause of a slow disk may take to end.
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// For how long a disk stands still again and again, and for how long it then goes on, in seconds.
#[derive(Debug, Clone, Copy)]
pub struct Stalls {
    still: f32,
    between: f32,
}

impl Stalls {
    /// A write takes up to a quarter of a second.
    pub const SHORT: Self = Self {
        still: 0.25,
        between: 0.05,
    };
    /// A write takes up to four seconds.
    pub const LONG: Self = Self {
        still: 4.0,
        between: 3.0,
    };
}

impl Host {
    /// Leaves no room on its own disk, until [`Host::make_room`]. It stays full when the host boots again.
    pub fn fill_disk(&self) -> Result<(), LabError> {
        fs::write(self.full_mark(), "").io("cannot write", self.full_mark())?;
        // What is left after the large piece goes byte by byte, until the disk itself says no.
        self.shell(&format!(
            "fallocate -l \"$(df --output=avail -B1 / | tail -n1)\" {FILLER} 2>/dev/null\n\
             cat /dev/zero >{FILLER}.rest 2>/dev/null\n\
             sync; cat /dev/zero >>{FILLER}.rest 2>/dev/null\n\
             [ \"$(df --output=avail -B1 / | tail -n1)\" -lt 4096 ]"
        ))
        .map(drop)
    }

    /// Gives it its room back; the host must be up.
    pub fn make_room(&self) -> Result<(), LabError> {
        if !self.full_mark().exists() {
            return Ok(());
        }
        // A power cut would bring back what was removed a moment ago.
        self.shell(&format!("rm -f {FILLER} {FILLER}.rest && sync"))?;
        fs::remove_file(self.full_mark()).io("cannot remove", self.full_mark())
    }

    /// Its own disk takes no writes any more, as if it had died, until the next boot. The shared disk is as before.
    pub fn break_disk(&self) -> Result<(), LabError> {
        run(Command::new(self.layout().power_program()).args([self.name(), "break"])).map(drop)
    }

    /// Lets its own disk stand still again and again. The shared disk is as fast as before.
    pub fn slow_disk(&self, stalls: Stalls) -> Result<(), LabError> {
        for mark in self.slow_marks() {
            fs::write(&mark, "").io("cannot write", &mark)?;
        }
        command(["setsid", "--fork"])
            .arg(self.layout().power_program())
            .args([self.name(), "slow"])
            .args([stalls.still.to_string(), stalls.between.to_string()])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .status()
            .io("cannot run", "setsid")
            .map(drop)
    }

    /// Its own disk ends no write any more, until it loses its power. The shared disk is as before.
    pub fn hang_disk(&self) -> Result<(), LabError> {
        for mark in self.slow_marks() {
            fs::write(&mark, "").io("cannot write", &mark)?;
        }
        // Its output ends when the disk hangs; how it ends itself nobody hears.
        let said = run(command(["setsid", "--fork"])
            .arg(self.layout().power_program())
            .args([self.name(), "hang"]))?;
        if said.trim() == "hangs" {
            return Ok(());
        }
        Err(LabError::Command {
            command: format!("suspend the disk of {}", self.name()),
            status: "the disk is still responding".to_owned(),
            output: said,
        })
    }

    /// Ends either, and waits until nothing stands still any more.
    pub fn fast_disk(&self) -> Result<(), LabError> {
        let [wanted, there] = self.slow_marks();
        let _ = fs::remove_file(wanted);
        let deadline = Instant::now() + PAUSE_MAX;
        while there.exists() {
            if Instant::now() > deadline {
                return Err(LabError::Command {
                    command: format!("resume the disk of {}", self.name()),
                    status: "the disk is still suspended".to_owned(),
                    output: String::new(),
                });
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        Ok(())
    }

    fn full_mark(&self) -> PathBuf {
        self.dir().join("full")
    }

    /// Whether it is to be slow, and whether somebody still makes it so.
    fn slow_marks(&self) -> [PathBuf; 2] {
        [self.dir().join("slow"), self.dir().join("slow.there")]
    }
}
