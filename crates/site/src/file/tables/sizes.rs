//! `[sizes]`: what the site may use of each server, and the sizes that follow from that.

use std::num::NonZeroU32;

use serde::{Deserialize, Serialize};

use crate::file::{Kind, Site};

pub const GCACHE: &str = "gcache.size";
pub const WORKERS: &str = "workers";
pub const MEMCACHED: &str = "memcached_mb";

/// `up` measures the keys that are absent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Capacity {
    pub cores: Option<NonZeroU32>,
    pub memory_gb: Option<NonZeroU32>,
    /// The size of the database's file system.
    pub disk_gb: Option<NonZeroU32>,
    pub memcached_mb: Option<NonZeroU32>,
}

#[derive(Debug, PartialEq, Eq)]
pub struct Size {
    /// One of the constants here, or else an option of MariaDB.
    pub name: &'static str,
    pub value: String,
    pub reason: String,
}

impl Size {
    pub fn is_server_option(&self) -> bool {
        ![GCACHE, WORKERS, MEMCACHED].contains(&self.name)
    }
}

impl Capacity {
    pub fn or(self, other: Self) -> Self {
        Self {
            cores: self.cores.or(other.cores),
            memory_gb: self.memory_gb.or(other.memory_gb),
            disk_gb: self.disk_gb.or(other.disk_gb),
            ..self
        }
    }

    /// What is not known gives the smallest sizes.
    pub fn sizes(self, site: &Site) -> Vec<Size> {
        let [cores, memory, disk] = [self.cores, self.memory_gb, self.disk_gb]
            .map(|it| it.map_or(1, |it| u64::from(it.get())));
        let mut all = Vec::new();
        let mut add = |name, wanted: u64, [least, most]: [u64; 2], unit: &str, rule: String| {
            let value = wanted.clamp(least, most);
            let limit = if value == wanted {
                String::new()
            } else {
                format!(
                    ", but at {} {value}{unit}",
                    if value > wanted { "least" } else { "most" }
                )
            };
            all.push(Size {
                name,
                value: format!("{value}{unit}"),
                reason: rule + &limit,
            });
            value
        };
        let (share, why) = if site.is_control_plane() {
            (8, "an eighth")
        } else {
            (2, "half")
        };
        let pool = add(
            "innodb_buffer_pool_size",
            memory * 1024 / share,
            [256, 1 << 22],
            "M",
            format!("{why} of {memory} GB of memory"),
        );
        add(
            "innodb_log_file_size",
            (pool / 4).min(disk * 20),
            [96, 4096],
            "M",
            format!("a quarter of the pool, up to 2 % of {disk} GB of disk"),
        );
        add(
            "max_connections",
            memory * 128,
            [2048, 16_384],
            "",
            "128 for each GB of memory".to_owned(),
        );
        add(
            "back_log",
            memory * 128,
            [2048, 4096],
            "",
            "all clients reconnect at once after a failover".to_owned(),
        );
        if matches!(site.kind(), Kind::Galera) {
            add(
                GCACHE,
                disk * 30,
                [128, 16_384],
                "M",
                format!("3 % of {disk} GB of disk"),
            );
        }
        if matches!(site.kind(), Kind::Galera) && !site.is_like_one_server() {
            add(
                super::defaults::APPLIERS,
                cores,
                [2, 16],
                "",
                format!("one for each of {cores} cores"),
            );
        }
        if site.is_control_plane() {
            add(
                WORKERS,
                (cores / 2).min(memory / 4),
                [2, 16],
                "",
                "one for each 2 cores and 4 GB of memory".to_owned(),
            );
            add(
                MEMCACHED,
                memory * 16,
                [64, 4096],
                "",
                "16 MB for each GB of memory".to_owned(),
            );
        }
        all
    }
}

impl Site {
    /// Empty without `[sizes]`. The site file's other settings override them.
    pub(crate) fn derived_sizes(&self) -> Vec<Size> {
        self.sizes.map(|it| it.sizes(self)).unwrap_or_default()
    }

    pub(crate) fn size(&self, name: &str) -> Option<String> {
        self.derived_sizes()
            .into_iter()
            .find(|it| it.name == name)
            .map(|it| it.value)
    }
}
