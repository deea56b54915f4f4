//! The disk array: a virtual machine that exports the shared disks, and records who writes to the data disk.

use std::fs;
use std::io::{Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::machine::Machine;
use crate::error::{IoContext, LabError};
use crate::host::Host;
use crate::layout::{Layout, Link, address};

/// The WWID of the shared disk for data.
pub const DATA_DISK: &str = "360014050000000000000000000000001";
/// The WWID of the small shared disk for SBD.
pub const SBD_DISK: &str = "360014050000000000000000000000002";
/// What the kernel's target puts before a serial number to form a WWID.
const VENDOR: &str = "36001405";

pub(super) const TARGET: &str = "iqn.2026-01.invalid.lab:array";
pub(super) const INITIATOR_PREFIX: &str = "iqn.2026-01.invalid.lab:";
/// Its directory in the lab. No host's name can begin with "+".
pub(crate) const ARRAY: &str = "+array";
/// The files there that hold the shared disks.
pub(crate) const SHARED_IMAGES: [&str; 2] = ["data.img", "sbd.img"];
const INDEX: usize = 9;
const SBD_DISK_MIB: u64 = 8;
const BOOT_MAX: Duration = Duration::from_secs(300);
const READY: &str = "ready\n";

pub(super) fn portals() -> String {
    Link::PATHS.map(|link| address(INDEX, link)).join(" ")
}

/// The array of a lab of virtual machines.
#[derive(Debug)]
pub struct Array {
    machine: Host,
    /// How many bytes of its record were read.
    read: u64,
}

/// One write command, as the array answered it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Write {
    /// The number of the host that sent it, from 1.
    pub host: usize,
    /// Its first sector, of 512 bytes.
    pub sector: u64,
    /// The array carried it out.
    pub is_done: bool,
    /// The array refused it because of a reservation.
    pub is_fenced: bool,
}

impl Array {
    pub(crate) fn of(layout: &Layout) -> Self {
        let machine = Host::new(layout, ARRAY, INDEX, None);
        let read = READY.len() as u64;
        Self { machine, read }
    }

    pub(super) fn make(&self, image: &Path, data_mib: u64) -> Result<(), LabError> {
        let serials = [DATA_DISK, SBD_DISK].map(|wwid| &wwid[VENDOR.len()..]);
        let machine = Machine {
            host: &self.machine,
            links: &Link::PATHS,
            memory_mib: 384,
            script: include_str!("../../assets/vm/array.sh"),
            settings: vec![
                ("TARGET", TARGET.to_owned()),
                ("PORTALS", portals()),
                ("SERIALS", serials.join(" ")),
            ],
            disks: vec![("data", data_mib), ("sbd", SBD_DISK_MIB)],
            kernel_arguments: "init=/usr/local/sbin/lab panic=0",
            devices: "-chardev file,id=record,path=record -device virtio-serial-pci -device virtserialport,chardev=record,nr=1",
        };
        machine.make(image)?;
        self.machine.power_on()?;
        // A server that finds no target at boot does not try again.
        let deadline = Instant::now() + BOOT_MAX;
        while !fs::read_to_string(self.record()).is_ok_and(|text| text.starts_with(READY)) {
            if Instant::now() > deadline || !self.machine.powered()? {
                return Err(LabError::Command {
                    command: "boot the disk array".to_owned(),
                    status: "not ready".to_owned(),
                    output: fs::read_to_string(self.machine.console()).unwrap_or_default(),
                });
            }
            std::thread::sleep(Duration::from_millis(100));
        }
        Ok(())
    }

    /// The file that holds the data disk.
    #[must_use]
    pub fn data_image(&self) -> PathBuf {
        self.machine.dir().join(SHARED_IMAGES[0])
    }

    fn record(&self) -> PathBuf {
        self.machine.dir().join("record")
    }

    /// The writes to the data disk since the last call, in the order of their completion. Fails if the record has a gap.
    pub fn new_writes(&mut self) -> Result<Vec<Write>, LabError> {
        let mut text = String::new();
        let rest = fs::File::open(self.record()).and_then(|mut file| {
            file.seek(SeekFrom::Start(self.read))?;
            file.read_to_string(&mut text)
        });
        rest.io("cannot read", self.record())?;
        text.truncate(text.rfind('\n').map_or(0, |end| end + 1));
        self.read += text.len() as u64;
        let read = |line| {
            parse(line).ok_or_else(|| LabError::Client {
                what: format!("unexpected line in the array's record: {line}"),
            })
        };
        text.lines().map(read).collect()
    }
}

/// A line of the kernel's trace event `target_cmd_complete`.
fn parse(line: &str) -> Option<Write> {
    let (_, initiator) = line.split_once(INITIATOR_PREFIX)?;
    let host = initiator.strip_prefix('h')?.split(' ').next()?;
    let (_, status) = line.split_once(" status ")?;
    let (_, command) = line.split_once(" CDB ")?;
    let bytes = command.split(' ').map(|byte| u8::from_str_radix(byte, 16));
    let bytes: Vec<u8> = bytes.map_while(Result::ok).collect();
    // The operation code's first three bits give the length of the command, and so of its address.
    let address = bytes.get(if bytes.first()? >> 5 == 4 {
        2..10
    } else {
        2..6
    })?;
    Some(Write {
        host: host.parse().ok()?,
        sector: address.iter().fold(0, |sum, b| sum << 8 | u64::from(*b)),
        is_done: status.starts_with("GOOD"),
        is_fenced: status.starts_with("RESERVATION"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kernels_lines_are_read() {
        let line = |status: &str, command: &str| {
            parse(&format!(
                "kworker/0:1-17 [000] ..... 585.802809: target_cmd_complete: {INITIATOR_PREFIX}h2 <- LUN 000 tag 0x2d \
                 status {status} (sense len 0)  WRITE_10 data_length   5120  CDB {command}  (TA:SIMPLE C:00)"
            ))
        };
        let done = line("GOOD", "2a 00 00 04 50 a8 00 00 0a 00 00 00 00 00 00 00").unwrap();
        assert_eq!(
            (done.host, done.sector, done.is_done, done.is_fenced),
            (2, 0x450a8, true, false)
        );
        let refused = line(
            "RESERVATION CONFLICT",
            "8a 00 00 00 00 01 00 00 00 02 00 00 00 08 00 00",
        )
        .unwrap();
        assert_eq!(
            (refused.sector, refused.is_done, refused.is_fenced),
            (0x1_0000_0002, false, true)
        );
        assert_eq!(parse("CPU:0 [LOST 12 EVENTS]"), None);
    }
}
