//! The volume group, the volume, its file system and the first database.
//!
//! A new volume has a tag for each step that is still to come. Nothing is created on a volume without its tag, so a damaged file system is
//! never taken for a missing one.

use super::insist;
use crate::render::names;
use crate::site::storage::{Storage, partition};
use crate::up::step::{Change, Run, Step, quietly, require};
use crate::{Problem, Result};

const NEEDS_FILE_SYSTEM: &str = "quorate-needs-file-system";
const NEEDS_DATABASE: &str = "quorate-needs-database";
const NEEDS_RESIZE: &str = "quorate-needs-resize";

/// The server that may change the volume group: the one whose system ID it has.
fn owner<'a>(run: &Run<'a>, storage: &Storage) -> Result<&'a str> {
    let (servers, group) = (run.site.servers(), &storage.volume_group);
    let script = format!(
        "uname -n; vgs --foreign --noheadings -o vg_name,systemid {group} 2>/dev/null || true"
    );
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
    let script = format!(
        "vgs --foreign --noheadings --units b --nosuffix -o vg_extent_size,vg_extent_count {}
lvs --foreign --noheadings --units b --nosuffix -o lv_size,lv_tags {} 2>/dev/null || echo 0",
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

pub fn prepare(run: &Run<'_>, storage: &Storage) -> Result<()> {
    let host = owner(run, storage)?;
    let (group, volume, device) = (
        &storage.volume_group,
        storage.volume_name(),
        storage.volume_device(),
    );
    let step = |name| Step::new(host, name);
    for disk in storage.disks.iter().map(|wwid| partition(wwid)) {
        // Without --force or --yes, pvcreate refuses any signature.
        run.ensure_that(
            &step("physical volume"),
            &format!("pvs {disk}"),
            "create it",
            &format!("pvcreate -q {disk}"),
        )?;
        run.ensure_that(
            &step("volume group"),
            &format!("[ $(pvs --noheadings -o vg_name {disk}) = {group} ]"),
            &format!("add the disk to {group}"),
            &format!(
                "if vgs {group} >/dev/null 2>&1; then vgextend {group} {disk}; else vgcreate --setautoactivation n {group} {disk}; fi"
            ),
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
        let is_managed = format!("quorate show {}", names::VOLUME_GROUP);
        let managers = run.each(&run.site.servers(), |host| run.holds(host, &is_managed))?;
        let message = format!("the cluster manages {group}, but the volume {volume} does not exist");
        let help = "restore `volume` in the site file; to start again with an empty database, delete the group `db` and its resources";
        insist(!managers.contains(&true), message, help)?;
        let extents = inventory(run, storage, host)?.1;
        let tags = format!("--addtag {NEEDS_FILE_SYSTEM} --addtag {NEEDS_DATABASE}");
        run.execute(host, &format!("lvcreate -q --yes {tags} -l {extents} -n {} {group}", storage.volume))
    })?;
    let tagged = |step: &Step<'_>, tag: &str, summary: &str, script: &str| {
        let check = || {
            Ok(Change::unless(
                !inventory(run, storage, host)?.2.contains(tag),
                summary,
            ))
        };
        run.ensure(step, check, || {
            run.execute(
                host,
                &format!("lvchange -ay {volume}\n{script}\nlvchange --deltag {tag} {volume}"),
            )
        })
    };
    let make = quietly(&format!("mkfs.ext4 -q -F {device} && e2fsck -fn {device}"));
    tagged(
        &step("file system"),
        NEEDS_FILE_SYSTEM,
        "create and check ext4",
        &make,
    )?;
    let (directory, data) = (&storage.directory, storage.data_directory());
    let create = format!(
        r#"mountpoint -q {directory} || mount {device} {directory}
[ "$(findmnt -n -o MAJ:MIN {directory} | tr -d ' ')" = "$(lsblk -dno MAJ:MIN {device} | tr -d ' ')" ] || {{ echo 'something else is mounted on {directory}'; exit 1; }}
if [ ! -d {data} ]; then
    rm -rf {data}.new; install -d -o mysql -g mysql {data}.new
    {install}
    sync -f {directory}; mv {data}.new {data}
fi
umount {directory}; lvchange -an {volume}"#,
        install = quietly(&format!(
            "mysql_install_db --user=mysql --datadir={data}.new --skip-test-db"
        )),
    );
    tagged(
        &step("database files"),
        NEEDS_DATABASE,
        "create them",
        &create,
    )?;
    test(run, storage)
}

/// Every server sees the volume group and would not activate it at boot.
fn test(run: &Run<'_>, storage: &Storage) -> Result<()> {
    let group = &storage.volume_group;
    run.each(&run.site.servers(), |host| {
        run.wait(&Step::new(host, "test: inactive at boot"), || {
            let setting = run.sh(
                host,
                &format!("vgs --foreign --noheadings --binary -o autoactivation {group}"),
            )?;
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
        let extend = match extents < wanted {
            true => format!("lvextend -q -l {wanted} {volume}"),
            false => String::new(),
        };
        let resize = quietly(&format!("resize2fs {device}"));
        run.execute(host, &format!("lvchange --addtag {NEEDS_RESIZE} {volume}\n{extend}\n{resize}\nlvchange --deltag {NEEDS_RESIZE} {volume}"))
    })
}
