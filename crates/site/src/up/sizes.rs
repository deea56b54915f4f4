//! Measures the servers for `[sizes]`, and explains the result.

use super::SCRIPTS;
use crate::Result;
use crate::common::galera::DATA_DIRECTORY;
use crate::common::mariadb;
use crate::file::tables::sizes::{Capacity, GCACHE, MEMCACHED, Size, WORKERS};
use crate::file::{Kind, Site};
use crate::host::{cmd, sh};
use crate::services::galera;
use crate::steps::Run;

const STATE: &str = "capacity";

/// The least that any server has. While one is down, the last measurement applies, so that nothing changes because of that.
pub fn measure(run: &Run<'_>) -> Result<Capacity> {
    let servers = run.names(|it| !it.is_witness());
    if !run.seen.absent.is_empty() {
        let stored = run.each(&servers, |host| run.sh(host, &cmd!["read_state", STATE]))?;
        if let Some(capacity) = stored.iter().find_map(|it| serde_json::from_str(it).ok()) {
            return Ok(capacity);
        }
    }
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
    Ok(Capacity {
        cores,
        memory_gb,
        disk_gb: disk_gb.filter(|_| matches!(run.site.kind(), Kind::Galera)),
        memcached_mb: None,
    })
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
    head.to_owned()
        + &String::from_iter(site.sizes.unwrap_or(measured).sizes(site).iter().map(line))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::example;
    use crate::host::scripted::Scripted;
    use crate::services::tests::inputs;

    #[test]
    fn the_smallest_server_decides_unless_the_site_file_does() {
        let hosts = Scripted::default()
            .on("c1: print_capacity", "32 64 200")
            .on("c2: print_capacity", "16 256 900");
        let inputs = inputs(&example());
        let (measured, mut site) = (measure(&hosts.run(&inputs)).unwrap(), inputs.0.clone());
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
