//! Measures the servers for `[sizes]`, and explains the result.

use std::num::NonZeroU32;

use super::SCRIPTS;
use crate::Result;
use crate::common::galera::DATA_DIRECTORY;
use crate::common::mariadb;
use crate::file::tables::sizes::{Capacity, GCACHE, MEMCACHED, Size, WORKERS};
use crate::file::{Kind, Role, Site};
use crate::host::{cmd, sh};
use crate::services::galera;
use crate::steps::{Run, side_by_side};

const STATE: &str = "capacity";

/// A shorter round trip is that of one place.
const NEAR_US: u32 = 1500;

/// The least that any server has, and a description of the round trips. While a server is down, the last measurement applies, so that
/// nothing changes because of that.
pub fn measure(run: &Run<'_>) -> Result<(Capacity, Option<String>)> {
    let servers = run.names(|role| !role.is_witness());
    let stored = run.each(&servers, |host| run.sh(host, &cmd!["read_state", STATE]))?;
    let earlier = stored
        .iter()
        .find_map(|text| serde_json::from_str::<Capacity>(text).ok());
    if let Some(capacity) = earlier.filter(|_| !run.seen.absent.is_empty()) {
        return Ok((capacity, None));
    }
    let round_trips = round_trips(run)?;
    let longest_us = round_trips.iter().map(|trip| trip.us).max();
    let lines = run.each(&servers, |host| {
        run.sh(host, &sh!(print_capacity, DATA_DIRECTORY))
    })?;
    let [cores, memory_gb, disk_gb] = [0, 1, 2].map(|at| {
        lines
            .iter()
            .map(|it| it.split_whitespace().nth(at)?.parse().ok())
            .min()
            .flatten()
    });
    // Shared disks have no file system yet.
    let capacity = Capacity {
        cores,
        memory_gb,
        disk_gb: disk_gb.filter(|_| matches!(run.site.kind(), Kind::Galera)),
        memcached_mb: None,
        round_trip_ms: match longest_us {
            Some(us) => NonZeroU32::new((us + 500) / 1000).filter(|_| us >= NEAR_US),
            None => earlier.and_then(|earlier| earlier.round_trip_ms),
        },
    };
    Ok((
        earlier.map_or(capacity, |earlier| capacity.or_earlier(earlier)),
        describe(&round_trips),
    ))
}

struct RoundTrip<'a> {
    hosts: [&'a str; 2],
    us: u32,
}

/// Between the members of Galera. A pair whose firewalls answer nothing is left out.
fn round_trips<'a>(run: &Run<'a>) -> Result<Vec<RoundTrip<'a>>> {
    let members = run.names(Role::is_in_galera);
    let pairs = members.iter().enumerate().flat_map(|(index, first)| {
        members[index + 1..]
            .iter()
            .map(move |second| [*first, *second])
    });
    let measure = |hosts: [&'a str; 2]| {
        let answer = run.sh(
            hosts[0],
            &sh!(round_trip_us, run.site.address_of(hosts[1]).to_string()),
        )?;
        Ok(answer.trim().parse().ok().map(|us| RoundTrip { hosts, us }))
    };
    side_by_side(pairs, measure)
        .into_iter()
        .filter_map(Result::transpose)
        .collect()
}

fn describe(all: &[RoundTrip<'_>]) -> Option<String> {
    let longest_us = all.iter().map(|trip| trip.us).max()?;
    let ms = |us: u32| f64::from(us) / 1000.0;
    let lines = all.iter().map(
        |RoundTrip {
             hosts: [first, second],
             us,
         }| format!("\n  {first} to {second}: {:.1} ms", ms(*us)),
    );
    // Measured by `cargo xtask bench zones`: a commit grows by one and a half times the round trip.
    let commit_us = longest_us.saturating_add(longest_us / 2);
    let cost = match longest_us {
        ..NEAR_US => {
            "The hosts are in one place, so the network adds little to a commit.".to_owned()
        }
        _ => format!(
            "Each commit waits for about {:.0} ms, so one client or one busy row gets at most {} commits a second. More clients commit side by side.",
            ms(commit_us),
            1_000_000 / commit_us
        ),
    };
    Some(format!(
        "Round trips:{}\n  {cost}",
        String::from_iter(lines)
    ))
}

pub fn store(run: &Run<'_>, measured: Capacity) -> Result<()> {
    run.execute_on(
        &run.names(|it| !it.is_witness()),
        &cmd!["save_state", STATE, serde_json::json!(measured).to_string()],
    )
}

/// The site file's own value.
fn stated(site: &Site, size: &Size) -> Option<String> {
    match size.name {
        WORKERS => site
            .services
            .iter()
            .filter_map(|(name, it)| Some(format!("{} for {name}", it.workers?)))
            .reduce(|a, b| format!("{a}, {b}")),
        MEMCACHED => site.sizes?.memcached_mb.map(|it| it.to_string()),
        GCACHE => galera::stated_gcache(site),
        name => site
            .mariadb
            .iter()
            .find(|it| mariadb::normalized(it.0) == name)
            .and_then(|it| crate::file::setting_text(it.1)),
    }
}

/// Each size with its reason. For a site without `[sizes]` they are advice.
pub fn table(site: &Site, measured: Capacity) -> String {
    let head = if site.sizes.is_some() {
        "Sizes:"
    } else {
        "The site keeps its sizes. With an empty [sizes] table in the site file, these would follow from its smallest server:"
    };
    let line = |it: &Size| {
        format!(
            "\n  {:23}  {:>7}  {}{}",
            it.name,
            it.value,
            it.reason,
            String::from_iter(
                stated(site, it).map(|it| format!("; the site file overrides it with {it}"))
            )
        )
    };
    let raised = (site.detection_ms == site.least_detection_ms()).then(|| {
        line(&Size {
            name: "detection_ms",
            value: site.detection_ms.to_string(),
            reason: "at least 20 round trips; Galera's timers follow it".to_owned(),
        })
    });
    head.to_owned()
        + &String::from_iter(
            site.sizes
                .unwrap_or(measured)
                .sizes(site)
                .iter()
                .map(line)
                .chain(raised),
        )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::example;
    use crate::host::scripted::Scripted;
    use crate::services::tests::inputs;

    #[test]
    fn a_commit_takes_one_and_a_half_of_the_longest_round_trip() {
        let trips = [(["a", "b"], 4_000), (["a", "c"], 20_000)];
        let text = describe(&trips.map(|(hosts, us)| RoundTrip { hosts, us })).unwrap();
        assert!(
            text.contains("about 30 ms, so one client or one busy row gets at most 33 commits"),
            "{text}"
        );
    }

    #[test]
    fn the_smallest_server_decides_unless_the_site_file_does() {
        let hosts = Scripted::default()
            .on("c1: print_capacity", "32 64 200")
            .on("c2: print_capacity", "16 256 900");
        let inputs = inputs(&example());
        let (measured, mut site) = (measure(&hosts.run(&inputs)).unwrap().0, inputs.0.clone());
        let files = |site: &Site| {
            String::from_iter(
                crate::render::files(site, &inputs.1, "c1")
                    .into_iter()
                    .map(|it| it.text),
            )
        };
        site.sizes = Some(measured);
        for line in [
            "innodb_buffer_pool_size = \"8192M\"",
            "gcache.size=6000M",
            "--processes 8",
            "max_connections = \"2048\"",
        ] {
            assert!(files(&site).contains(line), "{line}");
        }
        assert!(
            table(&site, measured)
                .contains("8192  128 for each GB of memory; the site file overrides it with 2048")
        );
        site.sizes = None;
        assert!(!files(&site).contains("gcache") && table(&site, measured).contains("6000M"));
    }
}
