//! What each server needs: the database's account, AppArmor, multipath, LVM's settings and the initramfs.

use super::settings::{Storage, device};
use super::{LVM_FILE, MULTIPATH_UNIT, lvm_settings};
use crate::Result;
use crate::common::mariadb::{self, ERROR_LOG, ROOT_SECRET};
use crate::common::shared_disk::{DATABASE, OWNS_DATA};
use crate::host::{cmd, sh};
use crate::steps::files::{self, File};
use crate::steps::restart::Unit;
use crate::steps::{Change, Run, Step, Steps, follow_up, in_turn, mark, refuse_unless};

const SCRIPTS: &str = include_str!("server.sh");

pub fn database_unit() -> Unit {
    Unit::new(DATABASE, sh!(runs_shared_database))
}

pub fn prepare<'a>(run: &'a Run<'a>, storage: &'a Storage, host: &'a str) -> Steps<'a> {
    in_turn([
        account(run, storage, host),
        apparmor(run, storage, host),
        multipath(run, storage, host),
        lvm(run, storage, host),
        initramfs(run, host),
        directories(run, storage, host),
    ])
}

fn directories<'a>(run: &'a Run<'a>, storage: &'a Storage, host: &'a str) -> Steps<'a> {
    let directory = &storage.directory;
    let in_fstab = cmd![
        "findmnt",
        "--fstab",
        "-n",
        "-O",
        "nonoauto",
        "--mountpoint",
        directory
    ];
    let check = move || {
        let message = format!("/etc/fstab mounts {directory} at boot");
        refuse_unless(!run.succeeds(host, &in_fstab)?, message, "remove that line")?;
        Ok(Change::unless(
            run.succeeds(host, &sh!(has_database_directories, directory, ERROR_LOG))?,
            "create them",
        ))
    };
    let create = sh!(create_database_directories, directory, ERROR_LOG);
    Step::new(host, "directories")
        .usually("create them")
        .ensure(check, move || run.execute(host, &create))
}

/// From now on the account's ID must not change.
pub fn record_id<'a>(run: &'a Run<'a>) -> Steps<'a> {
    follow_up(|| run.execute_on(&run.servers(), &mark(OWNS_DATA)))
}

pub fn test_log_in(run: &Run<'_>, host: &str) -> Result<()> {
    if !mariadb::accounts::sets_root(run) {
        return Ok(());
    }
    let socket = mariadb::installation(run.site).socket;
    let log_in = sh!(log_in_as_root, socket, run.secrets.get(ROOT_SECRET));
    run.wait(&Step::new(host, "test: log in as root"), || {
        run.execute(host, &log_in)
    })
}

fn account<'a>(run: &'a Run<'a>, storage: &'a Storage, host: &'a str) -> Steps<'a> {
    let id = storage.mysql_id;
    let check = move || {
        let now = run.sh(host, &sh!(mysql_ids))?;
        if now.trim() == format!("{id}:{id}") {
            return Ok(None);
        }
        let message = format!(
            "the shared data belongs to the IDs {}, but `mysql_id` is {id}",
            now.trim()
        );
        refuse_unless(
            !run.is_marked(host, OWNS_DATA)?,
            message,
            "restore `mysql_id` in the site file",
        )?;
        let others = run.sh(host, &sh!(other_holders_of_id, id))?;
        let message = format!(
            "the ID {id} belongs to `{}`",
            others.lines().next().unwrap_or_default()
        );
        refuse_unless(
            others.is_empty(),
            message,
            "set `mysql_id` to a number that is free on every server",
        )?;
        Ok(Some(Change::to(format!(
            "change its IDs from {} to {id}",
            now.trim()
        ))))
    };
    let script = sh!(change_mysql_ids, id);
    Step::new(host, "user mysql")
        .usually(format!("change its IDs to {id}"))
        .ensure(check, move || run.execute(host, &script))
}

/// Debian's own profile is empty. One that an operator has written must allow the shared directory.
fn apparmor<'a>(run: &'a Run<'a>, storage: &'a Storage, host: &'a str) -> Steps<'a> {
    let (directory, data) = (&storage.directory, storage.data_directory());
    let lacking = sh!(confining_profiles, directory, data);
    let script = sh!(extend_profiles, directory, data);
    let check = move || {
        let names = run.sh(host, &lacking)?.trim().replace('\n', " ");
        Ok(Change::unless(
            names.is_empty(),
            &format!("allow {data} in {names}"),
        ))
    };
    let step =
        Step::new(host, "apparmor").hint("add `include if exists <local/NAME>` inside the profile");
    step.ensure(check, move || run.execute(host, &script))
}

fn multipath<'a>(run: &'a Run<'a>, storage: &'a Storage, host: &'a str) -> Steps<'a> {
    let outdated = Unit::systemd(MULTIPATH_UNIT).mark();
    let wwids = Vec::from_iter(storage.all_disks());
    let devices = Vec::from_iter(storage.all_disks().map(|wwid| device(wwid)));
    let combine = run.ensure_that(
        &Step::new(host, "multipath")
            .journal(&[MULTIPATH_UNIT])
            .patience_s(60),
        &sh!(is_multipath_current, outdated, devices),
        "combine each disk's paths",
        &sh!(set_up_multipath, outdated, wwids),
    );
    let read = sh!(read_disks, devices);
    let step = Step::new(host, "test: read the disks").log(cmd!["multipath", "-ll"]);
    in_turn([
        combine,
        follow_up(move || run.wait(&step, || run.execute(host, &read))),
    ])
}

fn lvm<'a>(run: &'a Run<'a>, storage: &'a Storage, host: &'a str) -> Steps<'a> {
    let step = Step::new(host, "lvm.conf");
    step.clone().usually("write it").choose(move || {
        Ok(files::write(
            run,
            &step,
            vec![lvm_file(run, storage, host)?],
        ))
    })
}

/// Fails if it would hide one of the host's own volumes.
fn lvm_file(run: &Run<'_>, storage: &Storage, host: &str) -> Result<File> {
    let own = run.sh(host, &sh!(own_lvm_filter))?;
    let own = own
        .trim()
        .trim_start_matches("global_filter=")
        .trim_start_matches('[')
        .trim_end_matches(']');
    let own: Vec<String> = serde_json::from_str(&format!("[{own}]")).unwrap_or_default();
    let settings = lvm_settings(storage, &own);
    let file = File::new(LVM_FILE, &settings);
    let hidden = sh!(
        hidden_volumes,
        LVM_FILE,
        file.text,
        storage.volume_group,
        settings
    );
    let hidden = run.sh(host, &hidden)?;
    let hidden = Vec::from_iter(hidden.split_whitespace()).join(", ");
    let message =
        format!("the cluster's LVM settings would hide physical volumes of this host: {hidden}");
    refuse_unless(
        hidden.is_empty(),
        message,
        "put them under multipath, or give their volume group this host's name as its system ID",
    )?;
    Ok(file)
}

/// It has its own copy of LVM's settings.
fn initramfs<'a>(run: &'a Run<'a>, host: &'a str) -> Steps<'a> {
    run.ensure_that(
        &Step::new(host, "initramfs"),
        &sh!(is_initramfs_newer, LVM_FILE),
        "rebuild it",
        &cmd!["rebuild_initramfs"].quietly(),
    )
}

/// Debian's package creates a database wherever its data directory is empty. Below the mount point, that would hide a missing mount.
pub fn remove_stray_database(run: &Run<'_>, storage: &Storage, host: &str) -> Result<()> {
    run.execute(host, &sh!(clear_mount_point, storage.directory))
}
