//! The database on shared disks: its resource, and what its volume holds.

use crate::file::tables::storage::Storage;
use crate::host::sh;
use crate::steps::{Run, refuse_unless};
use crate::{Error, Result};

const SCRIPTS: &str = include_str!("shared_disk.sh");

/// The resource of the database.
pub const DATABASE: &str = "db-mysql";
/// The mark of a server whose `mysql` account owns the shared data.
pub const OWNS_DATA: &str = "shared-disk";
/// The tag of a volume that has no database yet.
pub const NEEDS_DATABASE: &str = "quorate-needs-database";

/// The server that may change the volume group: the one whose system ID it has.
pub fn owner<'a>(run: &Run<'a>, storage: &Storage) -> Result<&'a str> {
    let (servers, group) = (run.servers(), &storage.volume_group);
    let script = sh!(system_ids, group);
    let answers = run.each(&servers, |host| run.sh(host, &script))?;
    let answers = Vec::from_iter(
        answers
            .iter()
            .map(|text| Vec::from_iter(text.split_whitespace())),
    );
    if answers.iter().all(|words| words.len() == 1) {
        return Ok(servers[0]);
    }
    let index = answers
        .iter()
        .position(|words| words.first() == words.get(2));
    index.map(|index| servers[index]).ok_or_else(|| {
        let id = answers.iter().find_map(|words| words.get(2)).unwrap_or(&"none");
        Error::diagnosed(
            format!("the volume group {group} exists, but its system ID ({id}) is not a server of this site"),
            "it may belong to another cluster: check the WWIDs and `volume_group` in the site file",
        )
    })
}

/// The database's volume.
pub struct Volume {
    /// Its size, which is 0 if it does not exist.
    pub extents: u64,
    /// The size that the site file gives it.
    pub wanted_extents: u64,
    pub tags: String,
}

pub fn inventory(run: &Run<'_>, storage: &Storage, host: &str) -> Result<Volume> {
    let script = sh!(
        volume_inventory,
        storage.volume_group,
        storage.volume_name()
    );
    let output = run.sh(host, &script)?;
    let words = Vec::from_iter(output.split_whitespace());
    let numbers = Vec::from_iter(words.iter().map_while(|word| word.parse::<u64>().ok()));
    let [extent_bytes @ 1..=u64::MAX, total, bytes, ..] = numbers[..] else {
        return Err(Error::failed(format!("unexpected output of LVM: {output}")));
    };
    let wanted = storage.size.extents(extent_bytes, total);
    let message = format!(
        "`size` is more than the {} MiB of the volume group",
        (total * extent_bytes) >> 20
    );
    refuse_unless(
        wanted <= total,
        message,
        "lower it, or add a disk to `disks`",
    )?;
    Ok(Volume {
        extents: bytes / extent_bytes,
        wanted_extents: wanted,
        tags: words[3..].concat(),
    })
}

/// Whether the disks have this site's database, as they do when only the servers are new.
pub fn has_database(run: &Run<'_>, storage: &Storage) -> Result<bool> {
    let found = inventory(run, storage, owner(run, storage)?);
    Ok(found.is_ok_and(|volume| volume.extents > 0 && !volume.tags.contains(NEEDS_DATABASE)))
}
