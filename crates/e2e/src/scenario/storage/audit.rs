//! Evidence that is kept outside the cluster: who wrote to the disk, who was DRBD's primary, and whether the file system is clean.

use std::path::Path;

use quorate_lab::run::{command, output};
use quorate_lab::vm::Write;
use quorate_lab::{Host, LabError};

/// The first sector of the partition.
pub const PARTITION: u64 = 2048;
/// The first sector of the volume, after LVM's metadata.
pub const VOLUME: u64 = 4096;

/// Follows the array's record. If two hosts wrote at once, the writer would change back and forth; a takeover changes it once.
#[derive(Debug, Default, Clone, Copy)]
pub struct Turns {
    /// The host that wrote to the partition last.
    pub writer: Option<usize>,
    /// How often that has changed.
    pub changes: usize,
    /// Writes to the partition that were carried out.
    pub done: usize,
    /// Writes that a reservation refused.
    pub refused: usize,
}

impl Turns {
    pub fn follow(&mut self, write: Write) {
        self.refused += usize::from(write.is_fenced);
        if write.is_done && write.sector >= PARTITION {
            self.done += 1;
            let before = self.writer.replace(write.host);
            self.changes += usize::from(before.is_some_and(|host| host != write.host));
        }
    }
}

/// How often a host's kernel has reported that DRBD became primary, and whether it is primary now.
pub fn drbd_role(host: &Host) -> (usize, bool) {
    let console = std::fs::read(host.console()).unwrap_or_default();
    let (promotions, is_primary) = role_in(&String::from_utf8_lossy(&console));
    (promotions, is_primary && host.powered().unwrap_or(false))
}

fn role_in(console: &str) -> (usize, bool) {
    const PROMOTED: &str = "role( Secondary -> Primary )";
    let last = |text| console.rfind(text);
    // A host gets power only after its last kernel has ended, and may boot much later.
    let ended = last("role( Primary -> Secondary )")
        .max(last("lab: power on"))
        .max(last("lab: boot"));
    (console.matches(PROMOTED).count(), last(PROMOTED) > ended)
}

/// Runs `e2fsck -fn` on this machine while `host` holds the file system frozen. Returns its complaint, if any.
pub fn check_file_system(
    host: &Host,
    image: &Path,
    offset: u64,
) -> Result<Option<String>, LabError> {
    host.run(["fsfreeze", "--freeze", "/dbmnt"])?;
    let checked =
        output(command(["e2fsck", "-fn"]).arg(format!("{}?offset={offset}", image.display())));
    host.run(["fsfreeze", "--unfreeze", "/dbmnt"])?;
    let checked = checked?;
    let text = [checked.stdout, checked.stderr].concat();
    Ok((!checked.status.success()).then(|| String::from_utf8_lossy(&text).into_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_write_of_the_former_owner_changes_the_writer_unless_it_is_refused() {
        let changes = |is_done: bool| {
            let mut turns = Turns::default();
            for (host, is_done) in [(1, true), (1, true), (2, true), (1, is_done), (2, true)] {
                let (sector, is_fenced) = (VOLUME, !is_done);
                turns.follow(Write {
                    host,
                    sector,
                    is_done,
                    is_fenced,
                });
            }
            (turns.changes, turns.refused)
        };
        assert_eq!(changes(false), (1, 1));
        assert_eq!(changes(true), (3, 0));
    }

    #[test]
    fn a_primary_ends_with_its_demotion_or_its_boot() {
        let promoted = "lab: boot\nblock drbd0: role( Secondary -> Primary )\n";
        assert_eq!(
            role_in("block drbd0: peer( Secondary -> Primary )\n"),
            (0, false)
        );
        assert_eq!(role_in(promoted), (1, true));
        assert_eq!(role_in(&format!("{promoted}lab: boot\n")), (1, false));
        assert_eq!(
            role_in(&format!("{promoted}role( Primary -> Secondary )\n")),
            (1, false)
        );
    }

    #[test]
    fn a_former_primary_that_has_power_again_and_waits_to_boot_is_no_primary() {
        let console = "lab: boot\nblock drbd0: role( Secondary -> Primary )\nlab: power on\n";
        assert_eq!(role_in(console), (1, false));
    }
}
