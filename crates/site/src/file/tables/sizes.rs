//! `[sizes]`: what the site may use of each server, and the sizes that follow from that.

use std::num::NonZeroU32;

use serde::{Deserialize, Serialize};

use crate::file::{Kind, Site};

pub const GCACHE: &str = "gcache.size";
pub const SEND_WINDOW: &str = "evs.send_window";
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
    /// The longest round trip between two members of Galera, if they are not in one place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub round_trip_ms: Option<NonZeroU32>,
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
        ![GCACHE, SEND_WINDOW, WORKERS, MEMCACHED].contains(&self.name)
    }
}

impl Capacity {
    pub fn or(self, other: Self) -> Self {
        Self {
            cores: self.cores.or(other.cores),
            memory_gb: self.memory_gb.or(other.memory_gb),
            disk_gb: self.disk_gb.or(other.disk_gb),
            round_trip_ms: self.round_trip_ms.or(other.round_trip_ms),
            ..self
        }
    }

    /// This measurement, with the earlier values where they are close. A file system's size can change by itself, and a round trip always
    /// does; neither should restart the servers.
    pub fn or_earlier(self, earlier: Self) -> Self {
        let [now_gb, earlier_gb, now_ms, earlier_ms] = [
            self.disk_gb,
            earlier.disk_gb,
            self.round_trip_ms,
            earlier.round_trip_ms,
        ]
        .map(|value| value.map_or(0, NonZeroU32::get));
        let keeps_disk = now_gb.abs_diff(earlier_gb) <= earlier_gb / 5;
        let keeps_distance = now_ms.abs_diff(earlier_ms) <= (earlier_ms / 2).max(2);
        Self {
            disk_gb: if keeps_disk {
                earlier.disk_gb
            } else {
                self.disk_gb
            },
            round_trip_ms: if keeps_distance {
                earlier.round_trip_ms
            } else {
                self.round_trip_ms
            },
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
        if let Some(distance) = self.round_trip_ms.filter(|_| site.is_like_one_server()) {
            let window = (u64::from(distance.get()) * 32).next_power_of_two();
            add(
                SEND_WINDOW,
                window,
                [64, 512],
                "",
                format!("32 messages for each of {distance} ms of round trip, rounded up"),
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

    /// A lease is renewed five times in the detection time, and each renewal should have room for several round trips.
    pub(crate) fn least_detection_ms(&self) -> u64 {
        let distance = self
            .sizes
            .and_then(|sizes| sizes.round_trip_ms)
            .filter(|_| self.is_like_one_server());
        distance.map_or(0, |ms| {
            (20 * u64::from(ms.get())).next_multiple_of(500).min(60_000)
        })
    }

    pub(crate) fn size(&self, name: &str) -> Option<String> {
        self.derived_sizes()
            .into_iter()
            .find(|it| it.name == name)
            .map(|it| it.value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_measurement_replaces_the_earlier_one_only_if_it_is_far_off() {
        let of = |disk_gb, round_trip_ms| Capacity {
            disk_gb: NonZeroU32::new(disk_gb),
            round_trip_ms: NonZeroU32::new(round_trip_ms),
            ..Capacity::default()
        };
        assert_eq!(of(101, 23).or_earlier(of(100, 20)), of(100, 20));
        assert_eq!(of(130, 40).or_earlier(of(100, 20)), of(130, 40));
        assert_eq!(of(100, 2).or_earlier(of(100, 0)), of(100, 0));
        assert_eq!(of(100, 10).or_earlier(of(0, 0)), of(100, 10));
    }
}
