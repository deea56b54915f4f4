//! The shared disks themselves: what they hold, their partitions, and SBD's header. This is the only place that erases a disk.

use super::settings::{Storage, device, partition, reservation_key};
use crate::Result;
use crate::host::{cmd, sh};
use crate::steps::{Change, Run, Step, Steps, in_turn, on_each, refuse_unless};

const SCRIPTS: &str = include_str!("disks.sh");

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

fn survey(run: &Run<'_>, storage: &Storage, host: &str, wwid: &str) -> Result<Content> {
    let script = sh!(survey_disk, wwid, OFFSET, partition(wwid));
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
    refuse_unless(format.iter().any(|named| named == wwid), message, &help)
}

/// Before anything is changed: every server sees the disks, and they may be used.
pub fn inspect(run: &Run<'_>, storage: &Storage) -> Result<()> {
    let servers = run.servers();
    run.each(&servers, |host| {
        let step =
            Step::new(host, "inspect the disks").hint("correct the WWID, or connect the disk");
        let examine = |wwid: &String| match host == servers[0] && storage.disks.contains(wwid) {
            true => permit(&survey(run, storage, host, wwid)?, wwid, run.erasable),
            false => run.execute(host, &sh!(find_disk, wwid)),
        };
        storage
            .all_disks()
            .try_for_each(examine)
            .map_err(|error| run.explain(&step, error))
    })
    .map(drop)
}

pub fn prepare<'a>(run: &'a Run<'a>, storage: &'a Storage) -> Steps<'a> {
    let servers = run.servers();
    let host = servers[0];
    let disks = in_turn(storage.all_disks().map(|wwid| {
        let (disk, timeout_s) = (device(wwid), storage.sbd_timeout_s);
        let (name, summary, script) = match storage.sbd.as_ref() == Some(wwid) {
            true => (
                "sbd disk",
                "initialize",
                cmd![
                    "sbd",
                    "-d",
                    disk,
                    "-1",
                    timeout_s,
                    "-4",
                    2 * timeout_s,
                    "create"
                ],
            ),
            false => (
                "partition",
                "partition",
                sh!(partition_disk, disk, label(run), OFFSET),
            ),
        };
        let content = move || {
            let content = survey(run, storage, host, wwid)?;
            permit(&content, wwid, run.erasable).map(|()| content)
        };
        let check = move || {
            Ok(match content()? {
                Content::Own => None,
                Content::Empty => Some(Change::to(format!("{summary} {wwid}"))),
                Content::Other(found) => Some(
                    Change::to(format!("erase and {summary} {wwid}"))
                        .asking(format!("the disk {wwid} will be erased; it has {found}")),
                ),
            })
        };
        Step::new(host, name)
            .usually(format!("{summary} {wwid}"))
            .ensure(check, move || {
                if let Content::Other(_) = content()? {
                    erase(run, storage, wwid)?;
                }
                run.execute(host, &script.quietly())
            })
    }));
    let devices = on_each(servers, |host| {
        run.ensure_that(
            &Step::new(host, "partition devices"),
            &cmd!["ls", storage.partitions()],
            "create them",
            &sh!(reread_partitions, storage.devices()),
        )
    });
    in_turn([disks, devices])
}

fn erase(run: &Run<'_>, storage: &Storage, wwid: &str) -> Result<()> {
    let (servers, disk) = (run.servers(), device(wwid));
    let is_used = sh!(is_disk_in_use, disk, storage.sbd.as_deref() == Some(wwid));
    run.each(&servers, |host| {
        let message = format!("the disk {wwid} is in use on {host}");
        refuse_unless(!run.succeeds(host, &is_used)?, message, "stop what uses it")
    })?;
    run.execute_on(&servers, &cmd!["kpartx", "-d", "-p", "-part", disk])?;
    run.execute(servers[0], &sh!(erase_disk, disk))
}

/// A reservation outlives its fence device, and would refuse the writes of a server that no longer registers its key.
pub fn clear_reservations<'a>(run: &'a Run<'a>, storage: &'a Storage) -> Steps<'a> {
    in_turn(run.servers().into_iter().map(|host| {
        let (key, disks) = (reservation_key(host), storage.devices());
        let (list, clear) = (
            sh!(reserved_disks, key, disks),
            sh!(clear_reservations, key, disks),
        );
        Step::new(host, "reservations")
            .usually("clear them")
            .ensure(
                move || {
                    Ok(Change::unless(
                        run.sh(host, &list)?.is_empty(),
                        "clear them",
                    ))
                },
                move || run.execute(host, &clear),
            )
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::shared_disk_example;
    use crate::host::scripted::Scripted;
    use crate::services::tests::inputs;

    #[test]
    fn a_disk_is_erased_only_if_it_is_named_and_no_server_uses_it() {
        let inputs = inputs(&shared_disk_example());
        let erasures = |erasable: &[String], is_in_use: &str| {
            let hosts = Scripted::default()
                .on("survey_disk", "signature ext4\n")
                .on("s2: holds is_disk_in_use", is_in_use)
                .after("partition_disk")
                .on("survey_disk", "signature gpt\npartition quorate-mysql\n")
                .on("holds ls", "yes");
            let mut run = hosts.run(&inputs);
            run.erasable = erasable;
            let result = run.perform(prepare(&run, inputs.0.storage.as_ref().unwrap()));
            (result.is_ok(), hosts.calls("erase_disk").len())
        };
        assert_eq!(erasures(&[], ""), (false, 0));
        assert_eq!(erasures(&["3600a".into()], "yes"), (false, 0));
        assert_eq!(erasures(&["3600a".into()], ""), (true, 1));
    }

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
