//! The `[storage]` table: MariaDB on disks that the servers share.

pub use crate::file::tables::storage::{Size, Storage};
use crate::file::{Site, Source};

impl Storage {
    pub fn validate(&self, site: &Site, source: &Source<'_>) -> crate::Result<()> {
        let at = |key| ["storage", key];
        let disks: Vec<&String> = self.all_disks().collect();
        for (index, wwid) in disks.iter().enumerate() {
            let key = if index < self.disks.len() {
                "disks"
            } else {
                "sbd"
            };
            source.require(
                !wwid.contains('/') && !disks[..index].contains(wwid),
                &at(key),
                &format!("`{wwid}` is a path, or is listed twice"),
                "name each disk once by its WWID, which `/lib/udev/scsi_id -g /dev/sdX` prints",
            )?;
            source.check_name(&at(key), wwid, "-_.")?;
        }
        source.require(
            !self.disks.is_empty(),
            &at("disks"),
            "the site has no shared disk",
            "add disks = [\"WWID\"]",
        )?;
        source.check_name(&at("volume_group"), &self.volume_group, "-_")?;
        source.check_name(&at("volume"), &self.volume, "-_")?;
        let paths = [
            (&at("directory")[..], Some(&self.directory)),
            (&["watchdog"], site.watchdog.as_ref()),
        ];
        for (key, path) in paths
            .into_iter()
            .filter_map(|(key, path)| Some((key, path?)))
        {
            source.check_name(key, path, "-_./")?;
            let is_plain = path.starts_with('/')
                && path[1..]
                    .split('/')
                    .all(|part| !part.is_empty() && !part.starts_with('.'));
            source.require(
                is_plain,
                key,
                &format!("`{path}` is not a plain absolute path"),
                "begin it with a slash, and end it without one",
            )?;
        }
        source.require(
            (1..60_000).contains(&self.mysql_id),
            &at("mysql_id"),
            "`mysql_id` must be between 1 and 59999",
            "use a number that is free on every server",
        )?;
        source.require(
            (5..=120).contains(&self.sbd_timeout_s),
            &at("sbd_timeout_s"),
            "`sbd_timeout_s` must be between 5 and 120",
            "use more than multipath needs to change paths",
        )?;
        source.require(
            self.sbd.is_none() || site.watchdog.is_some(),
            &at("sbd"),
            "SBD needs a watchdog",
            "add watchdog = \"/dev/watchdog\" above the first table",
        )?;
        let has_bmcs = site.fencing.is_some() || site.configuration.is_some();
        source.require(
            has_bmcs || self.reservations || site.watchdog.is_some(),
            &["storage"],
            "the site has no fencing, so two servers could write to the disks at once",
            "add a [fencing] table, `reservations`, `sbd` or `watchdog`",
        )?;
        source.require(
            has_bmcs || self.sbd.is_some() || site.hosts.len() > 2,
            &["hosts"],
            "one of two hosts continues alone only after it has powered its peer off or reset it, which reservations and watchdogs cannot do",
            "add a [fencing] table, `sbd`, or a host with role = \"witness\"",
        )?;
        for (name, _) in site.services.iter().filter(|(_, service)| service.run) {
            source.require(
                false,
                &["services", name, "run"],
                "`up` runs OpenStack services only on controllers",
                "remove `run`; the service still gets its databases and its account",
            )?;
        }
        Ok(())
    }

    /// Whether the disks are a fencing level.
    pub fn can_fence(&self) -> bool {
        self.reservations || self.sbd.is_some()
    }

    /// The devices of the data disks.
    pub fn devices(&self) -> Vec<String> {
        Vec::from_iter(self.disks.iter().map(|wwid| device(wwid)))
    }

    /// Their partitions.
    pub fn partitions(&self) -> Vec<String> {
        Vec::from_iter(self.disks.iter().map(|wwid| partition(wwid)))
    }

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
pub fn device(wwid: &str) -> String {
    format!("/dev/disk/by-id/dm-uuid-mpath-{wwid}")
}

/// Its first partition.
pub fn partition(wwid: &str) -> String {
    format!("/dev/disk/by-id/dm-uuid-part1-mpath-{wwid}")
}

/// A server's reservation key, in hexadecimal. It depends on no other host, and has no leading zero, because `fence_mpath` compares keys as text.
pub fn reservation_key(host: &str) -> String {
    let digest = ring::digest::digest(&ring::digest::SHA256, host.as_bytes());
    format!("1{}", data_encoding::HEXLOWER.encode(&digest.as_ref()[..6]))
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
