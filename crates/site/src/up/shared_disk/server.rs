//! What each server needs: the database's account, AppArmor, multipath, LVM's settings and the initramfs.

use super::insist;
use crate::render::shared_disk::{lvm_file, lvm_settings};
use crate::render::{ERROR_LOG, names};
use crate::site::storage::{Storage, device};
use crate::up::files;
use crate::up::step::{Change, Run, STATE, Step, mark, quietly};
use crate::{Result, quote};

/// The mark of a server whose `mysql` account owns the shared data.
const OWNS_DATA: &str = "shared-disk";

pub fn prepare(run: &Run<'_>, storage: &Storage, host: &str) -> Result<()> {
    account(run, storage, host)?;
    apparmor(run, storage, host)?;
    multipath(run, storage, host)?;
    lvm(run, storage, host)?;
    initramfs(run, host)?;
    let (directory, logs) = (&storage.directory, format!("$(dirname {ERROR_LOG})"));
    let in_fstab = format!("findmnt --fstab -n -O nonoauto --mountpoint {directory}");
    let check = || {
        let message = format!("/etc/fstab mounts {directory} at boot");
        insist(!run.holds(host, &in_fstab)?, message, "remove that line")?;
        Ok(Change::unless(
            run.holds(host, &format!("[ -d {directory} ] && [ -d {logs} ]"))?,
            "create them",
        ))
    };
    let create =
        format!("mkdir -p {directory}; [ -d {logs} ] || install -d -o mysql -g mysql {logs}");
    run.ensure(&Step::new(host, "directories"), check, || {
        run.execute(host, &create)
    })
}

/// From now on the account's ID must not change.
pub fn record_id(run: &Run<'_>, host: &str) -> Result<()> {
    match run.is_plan {
        true => Ok(()),
        false => run.execute(host, &mark(OWNS_DATA)),
    }
}

fn account(run: &Run<'_>, storage: &Storage, host: &str) -> Result<()> {
    let id = storage.mysql_id;
    let check = || {
        let now = run.sh(host, "echo $(id -u mysql):$(id -g mysql)")?;
        if now.trim() == format!("{id}:{id}") {
            return Ok(None);
        }
        let message = format!(
            "the shared data belongs to the IDs {}, but `mysql_id` is {id}",
            now.trim()
        );
        insist(
            !run.is_marked(host, OWNS_DATA)?,
            message,
            "restore `mysql_id` in the site file",
        )?;
        let others = format!(
            "{{ getent passwd {id}; getent group {id}; }} | cut -d: -f1 | grep -vx mysql || true"
        );
        let others = run.sh(host, &others)?;
        let message = format!(
            "the ID {id} belongs to `{}`",
            others.lines().next().unwrap_or_default()
        );
        insist(
            others.is_empty(),
            message,
            "set `mysql_id` to a number that is free on every server",
        )?;
        Ok(Some(Change::to(format!(
            "change its IDs from {} to {id}",
            now.trim()
        ))))
    };
    // The files first: after an interruption the old IDs must still be known.
    let script = format!(
        r#"if pgrep -u mysql >/dev/null; then echo 'a process runs as mysql'; exit 1; fi
for path in /var/lib/mysql /var/log/mysql /run/mysqld /run/mysql /etc/mysql /usr/lib/mysql /usr/lib64/mysql; do
    [ ! -e $path ] || {{ chown -hR --from=mysql {id} $path/; chown -hR --from=:mysql :{id} $path/; }}
done
groupmod -g {id} mysql; usermod -u {id} -g {id} mysql"#
    );
    run.ensure(&Step::new(host, "user mysql"), check, || {
        run.execute(host, &script)
    })
}

/// Debian's own profile is empty. One that an operator has written must allow the shared directory.
fn apparmor(run: &Run<'_>, storage: &Storage, host: &str) -> Result<()> {
    let (directory, data) = (&storage.directory, storage.data_directory());
    // The first database is built beside the data directory.
    let rules = format!("{data}/ rw,\n{data}/** rwkl,\n{data}.new/ rw,\n{data}.new/** rwkl,");
    let lacking = format!(
        r#"[ -d /sys/kernel/security/apparmor ] || exit 0
for name in usr.sbin.mariadbd usr.sbin.mysqld; do
    if grep -qs '^[[:space:]]*[^#[:space:]]' /etc/apparmor.d/$name && [ ! -e /etc/apparmor.d/disable/$name ]; then
        grep -qsF -e '{data}.new/** rw' -e '{directory}/** rw' /etc/apparmor.d/$name /etc/apparmor.d/local/$name || echo $name
    fi
done"#
    );
    let check = || {
        let names = run.sh(host, &lacking)?.trim().replace('\n', " ");
        Ok(Change::unless(
            names.is_empty(),
            &format!("allow {data} in {names}"),
        ))
    };
    let script = format!(
        r#"for name in $({lacking}); do
    grep -q "include.*<local/$name>" /etc/apparmor.d/$name || {{ echo "/etc/apparmor.d/$name does not include <local/$name>"; exit 1; }}
    mkdir -p /etc/apparmor.d/local; printf '\n%s\n' '{rules}' >>/etc/apparmor.d/local/$name
    apparmor_parser -r /etc/apparmor.d/$name
done"#
    );
    let step =
        Step::new(host, "apparmor").hint("add `include if exists <local/NAME>` inside the profile");
    run.ensure(&step, check, || run.execute(host, &script))
}

fn multipath(run: &Run<'_>, storage: &Storage, host: &str) -> Result<()> {
    let (unit, outdated) = (
        names::MULTIPATH,
        format!("{STATE}/restart.{}", names::MULTIPATH),
    );
    let wwids = Vec::from_iter(storage.all_disks().map(String::as_str)).join(" ");
    let devices = Vec::from_iter(storage.all_disks().map(|wwid| device(wwid))).join(" ");
    run.ensure_that(
        &Step::new(host, "multipath").journal(unit).patience_s(60),
        &format!("ls {devices} && [ ! -e {outdated} ] && systemctl -q is-enabled {unit} && systemctl -q is-active {unit}"),
        "combine each disk's paths",
        &format!("systemctl -q enable --now {unit}\nfor wwid in {wwids}; do multipath -a $wwid; done\nmultipathd reconfigure; rm -f {outdated}"),
    )?;
    let read = format!(
        "for disk in {devices}; do dd if=$disk of=/dev/null bs=64k count=1 iflag=direct status=none; done"
    );
    let step = Step::new(host, "test: read the disks").log("multipath -ll");
    run.wait(&step, || run.execute(host, &read))
}

fn lvm(run: &Run<'_>, storage: &Storage, host: &str) -> Result<()> {
    let step = Step::new(host, "lvm.conf");
    let own = "grep -qs '^[[:space:]]*global_filter' /etc/lvm/lvm.conf || exit 0
directory=$(mktemp -d); cp /etc/lvm/lvm.conf $directory; LVM_SYSTEM_DIR=$directory lvmconfig devices/global_filter; rm -r $directory";
    let own = run
        .sh(host, own)
        .map_err(|problem| run.explain(&step, problem))?;
    let own = own
        .trim()
        .trim_start_matches("global_filter=")
        .trim_start_matches('[')
        .trim_end_matches(']');
    let own: Vec<String> = serde_json::from_str(&format!("[{own}]")).unwrap_or_default();
    let settings = lvm_settings(storage, &own);
    let file = lvm_file(&settings);
    let hidden = format!(
        r#"command -v pvs >/dev/null && ! printf %s {text} | cmp -s - {path} || exit 0
list() {{ pvs --noheadings -o pv_name -S 'vg_name != {group}' "$@"; }}
list | grep -vxF "$(list --config {settings})" || true"#,
        text = quote::shell(&file.text),
        path = file.path,
        group = storage.volume_group,
        settings = quote::shell(&settings),
    );
    let hidden = run.sh(host, &hidden).and_then(|hidden| {
        let hidden = Vec::from_iter(hidden.split_whitespace()).join(", ");
        let message = format!("the cluster's LVM settings would hide physical volumes of this host: {hidden}");
        insist(hidden.is_empty(), message, "put them under multipath, or give their volume group this host's name as its system ID")
    });
    hidden.map_err(|problem| run.explain(&step, problem))?;
    files::write_these(run, &step, &[file])
}

/// It has its own copy of LVM's settings.
fn initramfs(run: &Run<'_>, host: &str) -> Result<()> {
    let (image, rebuild) = run.site.distribution().initramfs;
    let step = Step::new(host, "initramfs");
    let is_current = format!("[ ! -e {image} ] || [ {image} -nt /etc/lvm/lvmlocal.conf ]");
    run.ensure_that(&step, &is_current, "rebuild it", &quietly(rebuild))
}
