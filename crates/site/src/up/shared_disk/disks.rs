//! The shared disks themselves: what they hold, their partitions, and SBD's header. This is the only place that erases a disk.

use super::insist;
use crate::Result;
use crate::site::storage::{Storage, device, partition};
use crate::up::step::{Change, Run, Step, quietly};

/// Where the partition begins.
const OFFSET: u64 = 1 << 20;

/// What was found on a disk.
#[derive(Debug, Default, PartialEq, Eq)]
struct Survey {
    /// On the disk, and where the partition would begin.
    signatures: Vec<String>,
    /// The names of its partitions.
    partitions: Vec<String>,
    /// The volume group on its first partition, if LVM can tell yet.
    group: Option<String>,
    /// The watchdog timeout in its SBD header.
    sbd_timeout_s: Option<u32>,
}

/// What a disk is to the site.
#[derive(Debug, PartialEq, Eq)]
enum Content {
    Empty,
    /// An earlier run has prepared it.
    Own,
    /// Anything else, described.
    Other(String),
}

impl Survey {
    fn parse(output: &str) -> Self {
        let all = |key: &str| {
            let values = output.lines().filter_map(|line| line.strip_prefix(key));
            Vec::from_iter(values.map(|value| value.trim().to_owned()))
        };
        let mut signatures = all("signature ");
        signatures.dedup();
        Self {
            signatures,
            partitions: all("partition "),
            group: all("group ").pop().filter(|name| !name.is_empty()),
            sbd_timeout_s: all("sbd ").first().and_then(|seconds| seconds.parse().ok()),
        }
    }

    fn content(&self, storage: &Storage, label: &str, wwid: &str) -> Content {
        let only = |allowed: &[&str]| {
            self.signatures
                .iter()
                .all(|it| allowed.contains(&it.as_str()))
        };
        let is_own = match storage.sbd.as_deref() == Some(wwid) {
            true => only(&["SBD"]) && self.sbd_timeout_s == Some(storage.sbd_timeout_s),
            false => {
                only(&["gpt", "PMBR", "LVM2_member"])
                    && self.partitions == [label]
                    && self.group.iter().all(|name| *name == storage.volume_group)
            }
        };
        if is_own {
            return Content::Own;
        }
        if self.signatures.is_empty() && self.partitions.is_empty() {
            return Content::Empty;
        }
        let mut found = self.signatures.clone();
        found.extend(self.group.iter().map(|name| format!("volume group {name}")));
        found.extend(
            self.sbd_timeout_s
                .map(|seconds| format!("a timeout of {seconds} s")),
        );
        Content::Other(found.join(", "))
    }
}

/// The partition's name, by which a later run recognizes the disk.
fn label(run: &Run<'_>) -> String {
    format!("quorate-{}", run.site.name)
        .chars()
        .take(36)
        .collect()
}

/// Shell text that sets `$disk`. Before multipath is set up, that is one of the disk's paths.
fn find(wwid: &str) -> String {
    format!(
        r#"disk=$(ls /dev/disk/by-id/dm-uuid-mpath-{wwid} /dev/disk/by-id/scsi-{wwid} /dev/disk/by-id/nvme-{wwid} 2>/dev/null | head -n 1)
if [ -z "$disk" ]; then
    echo 'no disk has the WWID {wwid}. This host has:'
    for link in /dev/disk/by-id/scsi-[0-9]* /dev/disk/by-id/nvme-eui.*; do
        case $link in *-part*|*\*) ;; *) echo "  ${{link#/dev/disk/by-id/*-}} $(lsblk -dno SIZE $link)" ;; esac
    done
    exit 1
fi"#
    )
}

fn survey(run: &Run<'_>, storage: &Storage, host: &str, wwid: &str) -> Result<Content> {
    // The first read fails on a disk that cannot be read, which the others would take for an empty one.
    let script = format!(
        r#"{find}
blockdev --flushbufs $disk; dd if=$disk of=/dev/null bs=64k count=17 status=none
signatures=$(wipefs --no-act --noheadings -O TYPE $disk)
for name in $signatures $(blkid -p -O {OFFSET} -o value -s TYPE $disk || true); do echo signature $name; done
if [ "$(head -c 8 $disk | tr -d '\0')" = SBD_SBD_ ]; then
    echo signature SBD; sbd -d $disk dump 2>/dev/null | awk -F: '/watchdog/ {{ print "sbd", $2 }}'
fi
partx -gro NAME $disk 2>/dev/null | sed 's/^/partition /'
[ ! -e {partition} ] || echo group $(pvs --foreign --noheadings -o vg_name {partition} 2>/dev/null) ''"#,
        find = find(wwid),
        partition = partition(wwid),
    );
    Ok(Survey::parse(&run.sh(host, &script)?).content(storage, &label(run), wwid))
}

/// Fails if the disk holds something that the operator has not agreed to erase.
fn permit(content: &Content, wwid: &str, format: &[String]) -> Result<()> {
    let Content::Other(found) = content else {
        return Ok(());
    };
    let help = format!(
        "check the WWID in the site file; to erase everything on this disk, pass `--format {wwid}`"
    );
    let message = format!("the disk {wwid} is not empty: it has {found}");
    insist(format.iter().any(|named| named == wwid), message, &help)
}

/// Before anything is changed: every server sees the disks, and they may be used.
pub fn inspect(run: &Run<'_>, storage: &Storage, format: &[String]) -> Result<()> {
    let servers = run.site.servers();
    run.each(&servers, |host| {
        let step =
            Step::new(host, "inspect the disks").hint("correct the WWID, or connect the disk");
        let examine = |wwid: &String| match host == servers[0] && storage.disks.contains(wwid) {
            true => permit(&survey(run, storage, host, wwid)?, wwid, format),
            false => run.execute(host, &find(wwid)),
        };
        storage
            .all_disks()
            .try_for_each(examine)
            .map_err(|problem| run.explain(&step, problem))
    })
    .map(drop)
}

pub fn prepare(run: &Run<'_>, storage: &Storage, format: &[String]) -> Result<()> {
    let servers = run.site.servers();
    let host = servers[0];
    for wwid in storage.all_disks() {
        let (disk, timeout_s) = (device(wwid), storage.sbd_timeout_s);
        let (name, summary, script) = match storage.sbd.as_ref() == Some(wwid) {
            true => (
                "sbd disk",
                "initialize",
                format!("sbd -d {disk} -1 {timeout_s} -4 {} create", 2 * timeout_s),
            ),
            false => (
                "partition",
                "partition",
                format!(
                    "parted -s {disk} mklabel gpt mkpart {} {OFFSET}B 100%; udevadm settle",
                    label(run)
                ),
            ),
        };
        let content = || {
            let content = survey(run, storage, host, wwid)?;
            permit(&content, wwid, format).map(|()| content)
        };
        let check = || {
            Ok(match content()? {
                Content::Own => None,
                Content::Empty => Some(Change::to(format!("{summary} {wwid}"))),
                Content::Other(found) => Some(
                    Change::to(format!("erase and {summary} {wwid}"))
                        .asking(format!("the disk {wwid} will be erased; it has {found}")),
                ),
            })
        };
        run.ensure(&Step::new(host, name), check, || {
            if let Content::Other(_) = content()? {
                erase(run, storage, wwid)?;
            }
            run.execute(host, &quietly(&script))
        })?;
    }
    let partitions = Vec::from_iter(storage.disks.iter().map(|wwid| partition(wwid))).join(" ");
    let reread: String = storage.disks.iter().map(|wwid| reread(wwid)).collect();
    run.each(&servers, |host| {
        run.ensure_that(
            &Step::new(host, "partition devices"),
            &format!("ls {partitions}"),
            "create them",
            &reread,
        )
    })
    .map(drop)
}

/// Shell text that makes a host's partition devices match the disk.
fn reread(wwid: &str) -> String {
    let disk = device(wwid);
    format!("blockdev --flushbufs {disk}; kpartx -u -p -part {disk}; udevadm settle\n")
}

fn erase(run: &Run<'_>, storage: &Storage, wwid: &str) -> Result<()> {
    let (servers, disk) = (run.site.servers(), device(wwid));
    let is_used = format!(
        "lsblk -nro TYPE,MOUNTPOINT {disk} | grep -qvx -e 'mpath ' -e 'part '{}",
        if storage.sbd.as_deref() == Some(wwid) {
            " || pgrep -x sbd"
        } else {
            ""
        }
    );
    run.each(&servers, |host| {
        let message = format!("the disk {wwid} is in use on {host}");
        insist(!run.holds(host, &is_used)?, message, "stop what uses it")
    })?;
    run.each(&servers, |host| {
        run.execute(host, &format!("kpartx -d -p -part {disk}"))
    })?;
    // The zeros cover SBD's header, and whatever begins where the partition will.
    let script = format!(
        "wipefs -q --all {disk}; dd if=/dev/zero of={disk} bs=1M count=4 oflag=direct conv=fsync status=none"
    );
    run.execute(servers[0], &script)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_disk_without_any_signature_is_empty() {
        let storage = Storage {
            sbd: Some("s".into()),
            ..Storage::default()
        };
        let content = |wwid, output| Survey::parse(output).content(&storage, "quorate-db", wwid);
        let ours = "signature gpt\nsignature gpt\nsignature PMBR\npartition quorate-db\n";
        assert_eq!(content("d", ""), Content::Empty);
        assert_eq!(content("s", ""), Content::Empty);
        assert_eq!(content("d", ours), Content::Own);
        assert_eq!(content("s", "signature SBD\nsbd 30\n"), Content::Own);
        let with = |more: &str| format!("{ours}{more}");
        let prepared = with("signature LVM2_member\ngroup db-vg \n");
        assert_eq!(content("d", &prepared), Content::Own);
        let others = [
            ("d", "signature ext4\n".to_owned()),
            ("d", "signature LVM2_member\n".to_owned()),
            ("d", "signature gpt\n".to_owned()),
            ("d", "signature gpt\npartition \n".to_owned()),
            ("d", "signature SBD\nsbd 30\n".to_owned()),
            ("d", with("signature xfs\n")),
            ("d", with("partition second\n")),
            ("d", with("signature LVM2_member\ngroup other\n")),
            ("s", prepared.clone()),
            ("s", "signature SBD\nsbd 5\n".to_owned()),
        ];
        for (wwid, output) in &others {
            let found = content(wwid, output);
            assert!(
                permit(&found, wwid, &["another".into()]).is_err(),
                "{output}"
            );
            assert!(permit(&found, wwid, &[(*wwid).to_owned()]).is_ok());
        }
    }
}
