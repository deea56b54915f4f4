//! Where the backups are, and their move to another directory or host.

use std::collections::BTreeMap;

use super::{CONFIG_FILE, STORE, STORE_FILE};
use crate::Result;
use crate::file::Site;
use crate::host::{Connected, cmd, sh};
use crate::plan::Observed;
use crate::plan::record::Place;
use crate::steps::{Run, require};

const SCRIPTS: &str = include_str!("scripts.sh");
/// An interrupted copy keeps the batches that it has finished.
const BATCH_FILES: usize = 200;

/// Where the site file puts them.
pub fn wanted(site: &Site) -> Option<Place> {
    let settings = site.backup.as_ref()?;
    Some(Place {
        host: settings.host(site).map(str::to_owned),
        path: settings.destination.trim_end_matches('/').to_owned(),
    })
}

/// Where a site without a record has them, by the hosts' files.
fn configured(run: &Run<'_>, lead: &str) -> Option<Place> {
    let read = |host: &str, path: &str| {
        toml::from_str::<serde_json::Value>(&run.sh(host, &cmd!["read_if_present", path]).ok()?)
            .ok()
    };
    let text =
        |value: &serde_json::Value| value.as_str().map(|it| it.trim_end_matches('/').to_owned());
    let destination = &read(lead, CONFIG_FILE)?["destination"];
    let host = text(&destination["name"]);
    let path = match &host {
        Some(host) => read(host, STORE_FILE)
            .and_then(|it| text(&it["path"]))
            .or(wanted(run.site).map(|it| it.path)),
        None => text(&destination["remote"]),
    };
    Some(Place { host, path: path? })
}

/// Each file with the second of its last change, and its size.
fn list(run: &Run<'_>, place: &Place) -> Result<BTreeMap<String, (u64, u64)>> {
    let text = run.sh(
        place.host.as_deref().unwrap_or_default(),
        &sh!(list_backups, place.path),
    )?;
    let entry = |line: &str| {
        let mut words = line.splitn(3, ' ');
        let version = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
        Some((words.next()?.to_owned(), version))
    };
    Ok(text.lines().filter_map(entry).collect())
}

pub fn observe(run: &Run<'_>, seen: &mut Observed) {
    if seen.difference.is_none() && !seen.members.is_empty() {
        seen.backups = configured(run, &seen.lead);
    }
    if let Some(
        place @ Place {
            host: Some(host), ..
        },
    ) = &seen.backups
    {
        let is_reinstalled = seen.difference.is_some()
            && !seen.enrolled.contains(host)
            && seen.members.contains_key(host)
            && !seen.absent.contains(host);
        seen.lacks_backups = (is_reinstalled || seen.backups != wanted(run.site))
            && list(run, place).unwrap_or_default().is_empty();
    }
}

/// Copies the files that the target lacks, or has in an earlier version. The source keeps all of them.
pub fn copy(
    run: &Run<'_>,
    hosts: &Connected,
    from: &Place,
    to: &Place,
    is_last: bool,
) -> Result<()> {
    let [source, target] = [from, to].map(|it| it.host.as_deref().unwrap_or_default());
    if is_last {
        // The servers keep their binary logs until the new destination answers.
        run.execute(source, &cmd!["systemctl", "-q", "disable", "--now", STORE])?;
    }
    // Times count whole seconds, so a file of the last second may have changed since its copy.
    let lacking = |is_thorough: bool| -> Result<Vec<String>> {
        let (all, present) = (list(run, from)?, list(run, to)?);
        let newest = present.values().map(|it| it.0).max();
        let is_lacking = |name: &String, own: &(u64, u64)| {
            present.get(name).is_none_or(|it| {
                it.0 <= own.0 && (it != own || is_thorough && Some(it.0) == newest)
            })
        };
        Ok(all
            .into_iter()
            .filter(|it| is_lacking(&it.0, &it.1))
            .map(|it| it.0)
            .collect())
    };
    let incoming = format!("{}/.incoming", to.path);
    for names in lacking(is_last)?.chunks(BATCH_FILES) {
        run.execute(
            target,
            &cmd!["rm", "-rf", incoming]
                .then(cmd!["install", "-d", "-m", "700", to.path, incoming]),
        )?;
        // While the source is in use, a file can expire.
        let pack = cmd![
            "tar",
            "-c",
            (!is_last).then_some("--ignore-failed-read"),
            "-C",
            from.path,
            "--",
            names
        ];
        hosts.pipe(
            source,
            &pack.allowing(u16::from(!is_last)),
            target,
            &["tar", "-x", "-C", &incoming],
        )?;
        run.execute(target, &sh!(accept_backups, incoming, to.path))?;
    }
    require(
        !is_last || lacking(false)?.is_empty(),
        format!("the copy in {to} is not complete"),
    )
}
