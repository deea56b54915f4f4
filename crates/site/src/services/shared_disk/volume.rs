//! The volume group, the volume, its file system and the first database.
//!
//! A new volume has a tag for each step that is still to come. Nothing is created on a volume without its tag, so a damaged file system is
//! never taken for a missing one.

use super::VOLUME_GROUP;
use super::settings::Storage;
use crate::Result;
use crate::common::backup;
use crate::common::shared_disk::{NEEDS_DATABASE, has_database, inventory, owner};
use crate::host::{Script, cmd, sh};
use crate::steps::{Change, Run, Step, Steps, follow_up, in_turn, on_each, refuse_unless, require};

const SCRIPTS: &str = include_str!("volume.sh");

const NEEDS_FILE_SYSTEM: &str = "quorate-needs-file-system";
const NEEDS_RESIZE: &str = "quorate-needs-resize";

pub fn prepare<'a>(run: &'a Run<'a>, storage: &'a Storage) -> Steps<'a> {
    let devices = on_each(run.servers(), |host| {
        run.ensure_that(
            &Step::new(host, "LVM's devices file"),
            &sh!(are_devices_known, storage.partitions()),
            "add the shared disks",
            &sh!(add_devices, storage.partitions()),
        )
    });
    let volume = Step::new(run.lead(), "shared volume")
        .usually("create it")
        .choose(|| {
            let host = owner(run, storage)?;
            Ok(in_turn([
                create(run, storage, host),
                fill(run, storage, host),
            ]))
        });
    in_turn([devices, volume, follow_up(|| test(run, storage))])
}

fn create<'a>(run: &'a Run<'a>, storage: &'a Storage, host: &'a str) -> Steps<'a> {
    let (group, step) = (&storage.volume_group, |name: &str| Step::new(host, name));
    let disks = in_turn(storage.partitions().iter().flat_map(|disk| {
        [
            // Without --force or --yes, pvcreate refuses any signature.
            run.ensure_that(
                &step("physical volume"),
                &cmd!["pvs", disk],
                "create it",
                &cmd!["pvcreate", "-q", disk],
            ),
            run.ensure_that(
                &step("volume group"),
                &sh!(is_in_volume_group, group, disk),
                &format!("add the disk to {group}"),
                &sh!(add_to_volume_group, group, disk),
            ),
        ]
    }));
    let (volume, summary) = (
        storage.volume_name(),
        format!("create {}", storage.volume_name()),
    );
    let volume = step("logical volume").usually(&summary).ensure(
        move || Ok(Change::unless(inventory(run, storage, host)?.extents > 0, &summary)),
        move || {
            // The cluster could activate it elsewhere while it is being prepared here.
            let manager = run.first_where(&run.servers(), &cmd!["quorate", "show", VOLUME_GROUP])?;
            let message = format!("the cluster manages {group}, but the volume {volume} does not exist");
            let help = "restore `volume` in the site file; to start again with an empty database, delete the group `db` and its resources";
            refuse_unless(manager.is_none(), message, help)?;
            let extents = inventory(run, storage, host)?.wanted_extents;
            let tags = ["--addtag", NEEDS_FILE_SYSTEM, "--addtag", NEEDS_DATABASE];
            run.execute(host, &cmd!["lvcreate", "-q", "--yes", tags, "-l", extents, "-n", storage.volume, group])
        },
    );
    in_turn([disks, volume])
}

/// The file system and the first database.
fn fill<'a>(run: &'a Run<'a>, storage: &'a Storage, host: &'a str) -> Steps<'a> {
    let (volume, device) = (storage.volume_name(), storage.volume_device());
    let tagged = |name: &str, tag: &'a str, summary: String, script: Script| {
        let script = cmd!["lvchange", "-ay", volume]
            .then(script)
            .then(cmd!["lvchange", "--deltag", tag, volume]);
        Step::new(host, name).usually(&summary).ensure(
            move || {
                Ok(Change::unless(
                    !inventory(run, storage, host)?.tags.contains(tag),
                    &summary,
                ))
            },
            move || run.execute(host, &script),
        )
    };
    let file_system = tagged(
        "file system",
        NEEDS_FILE_SYSTEM,
        "create and check ext4".to_owned(),
        sh!(make_file_system, device).quietly(),
    );
    let may_restore = follow_up(move || {
        refuse_unless(
            run.restores.is_none()
                || !has_database(run, storage)?
                || backup::is_rebuilding(run, host)?,
            "--restore is for empty disks, and the shared disks have a database",
            "run `quorate up` without it; `quorate database restore` on the active server restores a running site",
        )
    });
    let (directory, data) = (&storage.directory, storage.data_directory());
    let summary = run.restores.map_or("create them".to_owned(), |restore| {
        format!("restore them to {}", restore.to)
    });
    let script = sh!(mount_volume, device, directory)
        .then(
            backup::restore_script(run)
                .unwrap_or_else(|| sh!(create_first_database, directory, data)),
        )
        .then(cmd!["umount", directory])
        .then(cmd!["lvchange", "-an", volume]);
    in_turn([
        file_system,
        may_restore,
        tagged("database files", NEEDS_DATABASE, summary, script),
    ])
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
pub fn grow<'a>(run: &'a Run<'a>, storage: &'a Storage, host: &'a str) -> Steps<'a> {
    let (volume, device) = (storage.volume_name(), storage.volume_device());
    let check = move || {
        let found = inventory(run, storage, host)?;
        Ok(Change::unless(
            found.extents >= found.wanted_extents && !found.tags.contains(NEEDS_RESIZE),
            "grow it online",
        ))
    };
    Step::new(host, "volume size")
        .usually("grow it online")
        .ensure(check, move || {
            let found = inventory(run, storage, host)?;
            let extend = (found.extents < found.wanted_extents)
                .then(|| cmd!["lvextend", "-q", "-l", found.wanted_extents, volume]);
            let script = cmd!["lvchange", "--addtag", NEEDS_RESIZE, volume]
                .then(Script::from_iter(extend))
                .then(cmd!["resize2fs", device].quietly())
                .then(cmd!["lvchange", "--deltag", NEEDS_RESIZE, volume]);
            run.execute(host, &script)
        })
}
