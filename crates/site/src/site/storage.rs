//! The `[storage]` table: MariaDB on disks that the servers share.

use serde::Deserialize;

/// The shared disks and what is built on them.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Storage {
    /// WWIDs.
    pub disks: Vec<String>,
    pub volume_group: String,
    pub volume: String,
    pub size: Size,
    /// The mount point.
    pub directory: String,
    /// The UID and GID of `mysql` on every server.
    pub mysql_id: u32,
    /// Whether `fence_mpath` is a fencing level.
    pub reservations: bool,
    /// The WWID of the disk for SBD, which is then a fencing level.
    pub sbd: Option<String>,
    pub sbd_timeout_s: u32,
}

impl Default for Storage {
    fn default() -> Self {
        Self {
            disks: Vec::new(),
            volume_group: "db-vg".into(),
            volume: "db-vol".into(),
            size: Size::Percent(80),
            directory: "/dbmnt".into(),
            mysql_id: 306,
            reservations: false,
            sbd: None,
            sbd_timeout_s: 30,
        }
    }
}

impl Storage {
    /// The data disks, then the disk for SBD.
    pub fn all_disks(&self) -> impl Iterator<Item = &String> {
        self.disks.iter().chain(&self.sbd)
    }

    /// The volume as LVM's commands name it.
    pub fn volume_name(&self) -> String {
        format!("{}/{}", self.volume_group, self.volume)
    }

    pub fn volume_device(&self) -> String {
        format!("/dev/{}", self.volume_name())
    }

    pub fn data_directory(&self) -> String {
        format!("{}/mysql", self.directory)
    }
}

/// The multipath device of a disk, under a name that does not depend on multipath's settings.
pub(crate) fn device(wwid: &str) -> String {
    format!("/dev/disk/by-id/dm-uuid-mpath-{wwid}")
}

/// Its first partition.
pub(crate) fn partition(wwid: &str) -> String {
    format!("/dev/disk/by-id/dm-uuid-part1-mpath-{wwid}")
}

/// A server's reservation key, in hexadecimal. It depends on no other host, and has no leading zero, because `fence_mpath` compares keys as text.
pub(crate) fn reservation_key(host: &str) -> String {
    let digest = ring::digest::digest(&ring::digest::SHA256, host.as_bytes());
    format!("1{}", data_encoding::HEXLOWER.encode(&digest.as_ref()[..6]))
}

/// The least size of the volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub(crate) enum Size {
    /// Of the volume group.
    Percent(u64),
    Bytes(u64),
}

impl TryFrom<String> for Size {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let unit = text.trim_start_matches(|c: char| c.is_ascii_digit());
        let number = text[..text.len() - unit.len()].parse::<u64>().ok();
        let size = number.filter(|number| *number > 0).and_then(|number| {
            let shift = match unit.trim().to_ascii_uppercase().as_str() {
                "%" => return (number <= 100).then_some(Self::Percent(number)),
                "M" | "MB" | "MIB" => 20,
                "G" | "GB" | "GIB" => 30,
                "T" | "TB" | "TIB" => 40,
                _ => return None,
            };
            number.checked_mul(1 << shift).map(Self::Bytes)
        });
        size.ok_or_else(|| format!("`{text}` is not a size such as \"500G\" or \"80%\""))
    }
}

impl Size {
    /// In extents of a volume group that has `total` of them.
    pub fn extents(self, extent_bytes: u64, total: u64) -> u64 {
        match self {
            Self::Percent(percent) => total * percent / 100,
            Self::Bytes(bytes) => bytes.div_ceil(extent_bytes.max(1)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_size_is_a_share_or_has_a_unit() {
        let extents =
            |text: &str| Some(Size::try_from(text.to_owned()).ok()?.extents(4 << 20, 255));
        for (text, expected) in [
            ("100%", 255),
            ("80%", 204),
            ("5M", 2),
            ("1 GiB", 256),
            ("16TB", 4 << 20),
        ] {
            assert_eq!(extents(text), Some(expected), "{text}");
        }
        for text in ["", "500", "0G", "101%", "-1G", "1.5G", "99999999999T", "é"] {
            assert_eq!(extents(text), None, "{text}");
        }
    }
}
