//! The volume group, the volume, its file system and the first database.
//!
//! A new volume has a tag for each step that is still to come. Nothing is created on a volume without its tag, so a damaged file system is
//! never taken for a missing one.

use super::VOLUME_GROUP;
use super::settings::Storage;
use crate::host::{Script, cmd, sh};
use crate::services::backup;
use crate::steps::{Change, Run, Step, insist, require};
use crate::{Problem, Result};

const SCRIPTS: &str = include_str!("volume.sh");

const NEEDS_FILE_SYSTEM: &str = "quorate-needs-file-system";
const NEEDS_DATABASE: &str = "quorate-needs-database";
const NEEDS_RESIZE: &str = "quorate-needs-resize";

/// The server that may change the volume group: the one whose system ID it has.
fn owner<'a>(run: &Run<'a>, storage: &Storage) -> Result<&'a str> {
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
        Problem::failed(
            format!("the volume group {group} exists, but its system ID ({id}) is not a server of this site"),
            "it may belong to another cluster: check the WWIDs and `volume_group` in the site file",
        )
    })
}

/// The volume's size and the wanted size in extents, and its tags. Its size is 0 if it does not exist.
fn inventory(run: &Run<'_>, storage: &Storage, host: &str) -> Result<(u64, u64, String)> {
    let script = sh!(
        volume_inventory,
        storage.volume_group,
        storage.volume_name()
    );
    let output = run.sh(host, &script)?;
    let words = Vec::from_iter(output.split_whitespace());
    let numbers = Vec::from_iter(words.iter().map_while(|word| word.parse::<u64>().ok()));
    let [extent_bytes @ 1..=u64::MAX, total, bytes, ..] = numbers[..] else {
        return Err(Problem::failed(
            format!("unexpected output of LVM: {output}"),
            "",
        ));
    };
    let wanted = storage.size.extents(extent_bytes, total);
    let message = format!(
        "`size` is more than the {} MiB of the volume group",
        (total * extent_bytes) >> 20
    );
    insist(
        wanted <= total,
        message,
        "lower it, or add a disk to `disks`",
    )?;
    Ok((bytes / extent_bytes, wanted, words[3..].concat()))
}

/// Whether the disks have this site's database, as they do when only the servers are new.
pub fn has_database(run: &Run<'_>, storage: &Storage) -> Result<bool> {
    let found = inventory(run, storage, owner(run, storage)?);
    Ok(found.is_ok_and(|(extents, _, tags)| extents > 0 && !tags.contains(NEEDS_DATABASE)))
}

pub fn prepare(run: &Run<'_>, storage: &Storage) -> Result<()> {
    run.each(&run.servers(), |host| {
        run.ensure_that(
            &Step::new(host, "LVM's devices file"),
            &sh!(are_devices_known, storage.partitions()),
            "add the shared disks",
            &sh!(add_devices, storage.partitions()),
        )
    })?;
    let host = owner(run, storage)?;
    let (group, volume, device) = (
        &storage.volume_group,
        storage.volume_name(),
        storage.volume_device(),
    );
    let step = |name| Step::new(host, name);
    for disk in storage.partitions() {
        // Without --force or --yes, pvcreate refuses any signature.
        run.ensure_that(
            &step("physical volume"),
            &cmd!["pvs", disk],
            "create it",
            &cmd!["pvcreate", "-q", disk],
        )?;
        run.ensure_that(
            &step("volume group"),
            &sh!(is_in_volume_group, group, disk),
            &format!("add the disk to {group}"),
            &sh!(add_to_volume_group, group, disk),
        )?;
    }
    let check = || {
        Ok(Change::unless(
            inventory(run, storage, host)?.0 > 0,
            &format!("create {volume}"),
        ))
    };
    run.ensure(&step("logical volume"), check, || {
        // The cluster could activate it elsewhere while it is being prepared here.
        let manager = run.first_where(&run.servers(), &cmd!["quorate", "show", VOLUME_GROUP])?;
        let message = format!("the cluster manages {group}, but the volume {volume} does not exist");
        let help = "restore `volume` in the site file; to start again with an empty database, delete the group `db` and its resources";
        insist(manager.is_none(), message, help)?;
        let extents = inventory(run, storage, host)?.1;
        let tags = ["--addtag", NEEDS_FILE_SYSTEM, "--addtag", NEEDS_DATABASE];
        run.execute(host, &cmd!["lvcreate", "-q", "--yes", tags, "-l", extents, "-n", storage.volume, group])
    })?;
    let tagged = |step: &Step<'_>, tag: &str, summary: &str, script: Script| {
        let check = || {
            Ok(Change::unless(
                !inventory(run, storage, host)?.2.contains(tag),
                summary,
            ))
        };
        let script = cmd!["lvchange", "-ay", volume]
            .then(script)
            .then(cmd!["lvchange", "--deltag", tag, volume]);
        run.ensure(step, check, || run.execute(host, &script))
    };
    tagged(
        &step("file system"),
        NEEDS_FILE_SYSTEM,
        "create and check ext4",
        sh!(make_file_system, device).quietly(),
    )?;
    let (directory, data) = (&storage.directory, storage.data_directory());
    insist(
        run.is_plan
            || run.restores.is_none()
            || !has_database(run, storage)?
            || backup::is_rebuilding(run, host)?,
        "--restore is for empty disks, and the shared disks have a database",
        "run `quorate up` without it; `quorate database restore` on the active server restores a running site",
    )?;
    let summary = run.restores.map_or("create them".to_owned(), |it| {
        format!("restore them to {}", it.to)
    });
    tagged(
        &step("database files"),
        NEEDS_DATABASE,
        &summary,
        sh!(mount_volume, device, directory)
            .then(
                backup::restore_script(run)
                    .unwrap_or_else(|| sh!(create_first_database, directory, data)),
            )
            .then(cmd!["umount", directory])
            .then(cmd!["lvchange", "-an", volume]),
    )?;
    test(run, storage)
}

/// Every server sees the volume group and would not activate it at boot.
fn test(run: &Run<'_>, storage: &Storage) -> Result<()> {
    let group = &storage.volume_group;
    run.each(&run.servers(), |host| {
        run.wait(&Step::new(host, "test: inactive at boot"), || {
            let options = ["--foreign", "--noheadings", "--binary"];
            let setting = run.sh(host, &cmd!["vgs", options, "-o", "autoactivation", group])?;
            require(
                setting.trim() == "0",
                format!("autoactivation is on; run `vgchange --setautoactivation n {group}`"),
            )
        })
    })
    .map(drop)
}

/// Extends the volume and its file system while the database runs on `host`. Nothing is ever shrunk.
pub fn grow(run: &Run<'_>, storage: &Storage, host: &str) -> Result<()> {
    let (volume, device) = (storage.volume_name(), storage.volume_device());
    let check = || {
        let (extents, wanted, tags) = inventory(run, storage, host)?;
        Ok(Change::unless(
            extents >= wanted && !tags.contains(NEEDS_RESIZE),
            "grow it online",
        ))
    };
    run.ensure(&Step::new(host, "volume size"), check, || {
        let (extents, wanted, _) = inventory(run, storage, host)?;
        let extend = (extents < wanted).then(|| cmd!["lvextend", "-q", "-l", wanted, volume]);
        let script = cmd!["lvchange", "--addtag", NEEDS_RESIZE, volume]
            .then(Script::from_iter(extend))
            .then(cmd!["resize2fs", device].quietly())
            .then(cmd!["lvchange", "--deltag", NEEDS_RESIZE, volume]);
        run.execute(host, &script)
    })
}
