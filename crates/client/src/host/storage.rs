//! This host's storage settings: `fstab`, LVM's configuration, and the paths of multipath devices. No shared disk is read, so a dead one cannot block this.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use quorate_model::lint::{StorageFacts, filter_accepts};
use serde_json::{Value, json};

/// More paths than this are not named in a finding.
const PATHS_MAX: usize = 8;

/// What the host with this root has.
pub fn gather(root: &Path) -> StorageFacts {
    let has_lvm = root == Path::new("/") && root.join("etc/lvm").exists();
    let mut lvmconfig = Command::new("/sbin/lvmconfig");
    let output = has_lvm.then(|| lvmconfig.stdin(Stdio::null()).output().ok());
    let output = output.flatten().filter(|output| output.status.success());
    let text = output.map(|output| String::from_utf8_lossy(&output.stdout).into_owned());
    with_settings(root, text.as_deref())
}

/// `settings` is the output of `lvmconfig`, which has one `NAME=VALUE` a line.
fn with_settings(root: &Path, settings: Option<&str>) -> StorageFacts {
    let mounts = mounts(&fs::read_to_string(root.join("etc/fstab")).unwrap_or_default());
    let Some(settings) = settings else {
        return StorageFacts {
            mounts,
            ..StorageFacts::default()
        };
    };
    let value = |name: &str| {
        let mut pairs = settings
            .lines()
            .filter_map(|line| line.trim().split_once('='));
        pairs.find(|pair| pair.0 == name).map(|pair| pair.1)
    };
    let list = |name: &str| match serde_json::from_str(value(name)?).ok()? {
        Value::String(one) => Some(vec![one]),
        several => serde_json::from_value::<Vec<String>>(several).ok(),
    };
    let lists = ["volume_list", "auto_activation_volume_list"].map(list);
    let filters = ["global_filter", "filter"].map(|name| list(name).unwrap_or_default());
    // With a devices file, LVM ignores the filters and uses only what the file lists.
    let has_devices_file = value("use_devicesfile") == Some("1")
        && root.join("etc/lvm/devices/system.devices").exists();
    let exposed = single_paths(root).into_iter().filter(|(_, names)| {
        !has_devices_file && filters.iter().all(|filter| filter_accepts(filter, names))
    });
    StorageFacts {
        mounts,
        boot_lists: (value("event_activation") != Some("0"))
            .then(|| lists.into_iter().flatten().collect()),
        groups: groups(root),
        exposed_paths: exposed
            .map(|(path, _)| format!("/dev/{path}"))
            .take(PATHS_MAX)
            .collect(),
    }
}

fn mounts(fstab: &str) -> BTreeMap<String, String> {
    let entry = |line: &str| {
        let mut fields = line
            .split_whitespace()
            .map(|field| field.replace(r"\040", " "));
        let (device, directory) = (fields.next()?, fields.next()?);
        let options = fields.nth(1).unwrap_or_default();
        let has = |name| options.split(',').any(|option| option == name);
        let is_automatic = !has("noauto") || has("x-systemd.automount");
        (is_automatic && !device.starts_with('#') && directory.starts_with('/'))
            .then_some((directory, device))
    };
    fstab.lines().filter_map(entry).collect()
}

fn entries(directory: PathBuf) -> impl Iterator<Item = (String, PathBuf)> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.map(|entry| {
        (
            entry.file_name().to_string_lossy().into_owned(),
            entry.path(),
        )
    })
}

fn groups(root: &Path) -> BTreeMap<String, (u64, bool)> {
    let read = |(name, path): (String, PathBuf)| {
        let text = fs::read_to_string(path).ok()?;
        // The volume group's own settings come before those of its volumes.
        let first = |key: &str| text.lines().find_map(|line| line.trim().strip_prefix(key));
        let permits = !first("flags = ")?.contains("\"NOAUTOACTIVATE\"");
        Some((name, (first("seqno = ")?.parse().ok()?, permits)))
    };
    entries(root.join("etc/lvm/backup"))
        .filter_map(read)
        .collect()
}

/// The kernel's name for each path of a multipath device, with all its names under /dev.
fn single_paths(root: &Path) -> BTreeMap<String, Vec<String>> {
    let mut paths = BTreeMap::new();
    for (_, device) in entries(root.join("sys/block")) {
        if fs::read_to_string(device.join("dm/uuid")).is_ok_and(|id| id.starts_with("mpath-")) {
            let slaves = entries(device.join("slaves"));
            paths.extend(slaves.map(|(name, _)| (name.clone(), vec![format!("/dev/{name}")])));
        }
    }
    for (kind, directory) in entries(root.join("dev/disk")) {
        for (name, link) in entries(directory) {
            let target = fs::read_link(link).unwrap_or_default();
            let target = target.file_name().unwrap_or_default().to_string_lossy();
            if let Some(names) = paths.get_mut(target.as_ref()) {
                names.push(format!("/dev/disk/{kind}/{name}"));
            }
        }
    }
    paths
}

/// For another host.
pub fn to_json(facts: &StorageFacts) -> Value {
    json!({
        "mounts": facts.mounts,
        "boot_lists": facts.boot_lists,
        "groups": facts.groups,
        "exposed_paths": facts.exposed_paths,
    })
}

/// From another host. What it did not send, or what cannot be read, is empty.
pub fn from_json(value: &Value) -> StorageFacts {
    let part = |key: &str| value[key].clone();
    StorageFacts {
        mounts: serde_json::from_value(part("mounts")).unwrap_or_default(),
        boot_lists: serde_json::from_value(part("boot_lists")).unwrap_or_default(),
        groups: serde_json::from_value(part("groups")).unwrap_or_default(),
        exposed_paths: serde_json::from_value(part("exposed_paths")).unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fstab_is_read_as_people_write_it() {
        let fstab = "# /dev/a /a ext4\r\n  /dev/b\t/b\\040c  ext4\r\n/dev/c /c ext4 ro,noauto 0 0\n\
                     /dev/d /d ext4 noauto,x-systemd.automount\n/dev/e none swap sw\n\nbroken\n";
        assert_eq!(Vec::from_iter(mounts(fstab).into_keys()), ["/b c", "/d"]);
    }

    #[test]
    fn a_path_is_exposed_unless_a_filter_rejects_one_of_its_names() {
        let root = tempfile::tempdir().unwrap();
        let root = root.path();
        for (path, text) in [
            ("sys/block/dm-0/dm/uuid", "mpath-36001\n"),
            ("sys/block/dm-0/slaves/sda", ""),
            ("sys/block/dm-0/slaves/sdb", ""),
            ("sys/block/dm-1/dm/uuid", "LVM-root\n"),
            ("sys/block/dm-1/slaves/sdc", ""),
            (
                "etc/lvm/backup/db",
                "db {\n\tseqno = 7\n\tflags = [\"NOAUTOACTIVATE\"]\n\tflags = []\n",
            ),
            ("dev/disk/by-path/other", ""),
        ] {
            fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
            fs::write(root.join(path), text).unwrap();
        }
        std::os::unix::fs::symlink("../../sda", root.join("dev/disk/by-path/a-fc-1")).unwrap();
        let open = with_settings(root, Some("devices {\n}\n"));
        assert_eq!(open.exposed_paths, ["/dev/sda", "/dev/sdb"]);
        assert_eq!(open.boot_lists, Some(Vec::new()));
        assert_eq!(open.groups["db"], (7, false));
        let settings = "devices {\n\tglobal_filter=\"r|-fc-|\"\n}\nactivation {\n\tvolume_list=[\"a\",\"b\"]\n}\n";
        let filtered = with_settings(root, Some(settings));
        assert_eq!(filtered.exposed_paths, ["/dev/sdb"]);
        assert_eq!(
            filtered.boot_lists,
            Some(vec![vec!["a".into(), "b".into()]])
        );
        assert_eq!(from_json(&to_json(&filtered)), filtered);
    }
}
