//! `[storage]`.

use serde::Deserialize;

/// The shared disks and what is built on them.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Storage {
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

/// The least size of the volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub enum Size {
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
