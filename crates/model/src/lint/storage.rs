//! Shared storage that a host would use on its own, outside the cluster.

use std::collections::BTreeMap;

use super::view::View;
use super::{HostFacts, Linter};
use crate::diag::{Code, Diagnostic};
use crate::pattern::Pattern;

/// What is known of one host's storage settings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StorageFacts {
    /// What `fstab` mounts without being asked: the device for each directory.
    pub mounts: BTreeMap<String, String>,
    /// LVM activates a volume group at boot if each of these lists names it. `None` if it activates none.
    pub boot_lists: Option<Vec<Vec<String>>>,
    /// From LVM's backups, for each volume group: the sequence number of its metadata, and whether that permits autoactivation.
    pub groups: BTreeMap<String, (u64, bool)>,
    /// Single paths of multipath devices that LVM's filters accept.
    pub exposed_paths: Vec<String>,
}

/// Whether one of LVM's filters accepts a device with these names. For each name the first matching rule counts. One accepted name is
/// enough, and a device that no rule matches is accepted.
pub fn filter_accepts(filter: &[String], names: &[String]) -> bool {
    let rule = |text: &String| {
        let mut chars = text.chars();
        let (accepts, _delimiter) = (chars.next()? == 'a', chars.next()?);
        chars.next_back()?;
        Some((Pattern::parse(chars.as_str())?, accepts))
    };
    let rules: Vec<(Pattern, bool)> = filter.iter().filter_map(rule).collect();
    let verdict = |name: &String| rules.iter().find(|it| it.0.is_in(name)).map(|it| it.1);
    let verdicts: Vec<bool> = names.iter().filter_map(verdict).collect();
    verdicts.is_empty() || verdicts.contains(&true)
}

fn value<'a>(view: &View<'a>, name: &str) -> Option<&'a str> {
    view.parameter(name)?.value.as_deref()
}

/// The volume group that a resource activates.
fn volume_group<'a>(view: &View<'a>) -> Option<&'a str> {
    match (view.class(), view.agent_type()) {
        ("ocf", "LVM") => value(view, "volgrpname"),
        ("ocf", "LVM-activate") => value(view, "vgname"),
        _ => None,
    }
}

impl Linter<'_> {
    pub(super) fn storage(&self, found: &mut Vec<Diagnostic>) {
        // A clone is meant to be active on every node.
        let is_exclusive = |view: &&View<'_>| !view.is_template && view.clone.is_none();
        let views = || self.views.iter().filter(is_exclusive);
        found.extend(views().filter_map(|view| self.activated_at_boot(view)));
        found.extend(views().filter_map(|view| self.mounted_at_boot(view)));
        let first = views().find(|view| volume_group(view).is_some());
        found.extend(first.and_then(|view| self.exposed_paths(view)));
    }

    /// Whether a device exists only where another resource runs.
    pub(super) fn is_provided(&self, device: &str) -> bool {
        self.views.iter().any(|view| match volume_group(view) {
            Some(group) => {
                let mapped = format!("/dev/mapper/{}-", group.replace('-', "--"));
                device.starts_with(&format!("/dev/{group}/")) || device.starts_with(&mapped)
            }
            None => view.agent_type() == "drbd" && device.starts_with("/dev/drbd"),
        })
    }

    fn activated_at_boot(&self, view: &View<'_>) -> Option<Diagnostic> {
        let (id, group) = (&view.primitive.id, volume_group(view)?);
        let backups = self.facts.hosts.iter();
        let newest = backups
            .filter_map(|host| host.storage.groups.get(group))
            .max();
        if newest.is_some_and(|(_, permits)| !permits) {
            return None;
        }
        let names_it =
            |list: &Vec<String>| list.iter().any(|it| it.split('/').next() == Some(group));
        let activates = |host: &HostFacts| {
            let lists = host.storage.boot_lists.as_ref();
            lists.is_some_and(|lists| lists.iter().all(names_it))
        };
        let hosts = self.hosts_where(activates)?.join("`, `");
        let message = format!(
            "volume group `{group}` is activated at boot on `{hosts}`, but `{id}` manages it"
        );
        let diagnostic = Diagnostic::new(Code::VolumeGroupAtBoot, message)
            .at(self.spans.get(id, ""), "managed here")
            .because("after a reboot it would be active on two nodes")
            .help(format!("on the node where it is active: vgchange --setautoactivation n {group}"))
            .help("or leave it out of `auto_activation_volume_list` in lvm.conf on every node, and rebuild the initramfs");
        Some(diagnostic.about(id))
    }

    fn mounted_at_boot(&self, view: &View<'_>) -> Option<Diagnostic> {
        if (view.class(), view.agent_type()) != ("ocf", "Filesystem") {
            return None;
        }
        let (id, directory) = (&view.primitive.id, value(view, "directory")?);
        let is_it = |(at, device): (&String, &String)| {
            at.trim_end_matches('/') == directory.trim_end_matches('/')
                || device.starts_with("/dev/") && Some(device.as_str()) == value(view, "device")
        };
        let hosts = self.hosts_where(|host| host.storage.mounts.iter().any(is_it))?;
        let message = format!(
            "/etc/fstab on `{}` mounts the file system that `{id}` manages",
            hosts.join("`, `")
        );
        let diagnostic = Diagnostic::new(Code::MountedAtBoot, message)
            .at(self.spans.get(id, ""), "managed here")
            .because("after a reboot it could be mounted on two nodes, which corrupts it")
            .help("remove the line from /etc/fstab, or give it the option `noauto`");
        Some(diagnostic.about(id))
    }

    fn exposed_paths(&self, view: &View<'_>) -> Option<Diagnostic> {
        let hosts = self.facts.hosts.iter();
        let exposed: Vec<String> = hosts
            .filter(|host| !host.storage.exposed_paths.is_empty())
            .map(|host| {
                format!(
                    "{} on `{}`",
                    host.storage.exposed_paths.join(", "),
                    host.node
                )
            })
            .collect();
        if exposed.is_empty() {
            return None;
        }
        let id = &view.primitive.id;
        let message = format!(
            "LVM's filter accepts single paths of a multipath device: {}",
            exposed.join("; ")
        );
        let diagnostic = Diagnostic::new(Code::SinglePathsExposed, message)
            .at(self.spans.get(id, ""), "activates a volume group")
            .because("unless LVM recognizes them as paths, it can activate the volume group on one, and then the loss of that path stops it")
            .help("reject them in `global_filter` in lvm.conf, for example with \"r|^/dev/disk/by-path/.*-fc-|\", and rebuild the initramfs");
        Some(diagnostic.about(id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lint::{Facts, check};

    const CONFIGURATION: &str = "node n1\nnode n2\n\
        primitive lvm LVM-activate params vgname=db-vg vg_access_mode=system_id\n\
        primitive fs Filesystem params device=/dev/db-vg/db-vol directory=/dbmnt fstype=ext4\n";

    fn strings(texts: &[&str]) -> Vec<String> {
        texts.iter().map(|text| (*text).to_owned()).collect()
    }

    fn finds(code: Code, hosts: [StorageFacts; 2]) -> bool {
        let host = |(node, storage): (&str, StorageFacts)| HostFacts {
            node: node.to_owned(),
            missing_paths: ["/dev/db-vg/db-vol".to_owned()].into(),
            storage,
            ..HostFacts::default()
        };
        let facts = Facts {
            hosts: ["n1", "n2"].into_iter().zip(hosts).map(host).collect(),
            ..Facts::default()
        };
        let found = check(CONFIGURATION, &facts).1;
        found.iter().any(|diagnostic| diagnostic.code == code)
    }

    #[test]
    fn a_filter_is_read_as_lvm_reads_it() {
        let names = strings(&["/dev/sda", "/dev/disk/by-path/pci-1-fc-2-lun-0"]);
        for (filter, accepts) in [
            (&[][..], true),
            (&["r|/dev/sd*|"], false),
            (&["a/.*/"], true),
            (&["r|-fc-|"], false),
            (&["r|/dev/sda|", "a|.*|"], true),
            (&["a|^/dev/mapper/|", "r|.*|"], false),
            (&["r|/dev/vd|", "", "r"], true),
        ] {
            assert_eq!(
                filter_accepts(&strings(filter), &names),
                accepts,
                "{filter:?}"
            );
        }
    }

    #[test]
    fn a_volume_group_is_activated_at_boot_unless_a_list_or_its_newest_metadata_prevents_that() {
        let host = |lists: &[&[&str]], backup: Option<(u64, bool)>| StorageFacts {
            boot_lists: Some(lists.iter().map(|list| strings(list)).collect()),
            groups: BTreeMap::from_iter(backup.map(|backup| ("db-vg".to_owned(), backup))),
            ..StorageFacts::default()
        };
        for (hosts, expected) in [
            ([host(&[&[]], None), host(&[], None)], true),
            ([host(&[&["root"]], None), StorageFacts::default()], false),
            ([host(&[&["db-vg/db-vol"]], None), host(&[&[]], None)], true),
            (
                [host(&[], Some((4, false))), host(&[], Some((3, true)))],
                false,
            ),
            (
                [host(&[], Some((4, false))), host(&[], Some((5, true)))],
                true,
            ),
        ] {
            assert_eq!(
                finds(Code::VolumeGroupAtBoot, hosts.clone()),
                expected,
                "{hosts:?}"
            );
        }
    }

    #[test]
    fn fstab_is_matched_by_directory_or_device() {
        for (directory, device, expected) in [
            ("/dbmnt/", "UUID=1", true),
            ("/mnt", "/dev/db-vg/db-vol", true),
            ("/dbmnt2", "/dev/sda1", false),
        ] {
            let storage = StorageFacts {
                mounts: [(directory.to_owned(), device.to_owned())].into(),
                ..StorageFacts::default()
            };
            assert_eq!(
                finds(Code::MountedAtBoot, [StorageFacts::default(), storage]),
                expected
            );
        }
    }

    #[test]
    fn an_inactive_logical_volume_is_not_a_missing_file() {
        assert!(!finds(Code::MissingFile, Default::default()));
    }
}
