//! Compares the running Pacemaker cluster with what was imported from it.

use std::collections::BTreeSet;

use quorate_model::cib::Configuration;
use quorate_model::{crm, xml};

use crate::host::{Script, cmd};
use crate::steps::{Run, diff};
use crate::{Error, Result, import};

/// Cluster options that Pacemaker writes itself, or that the adoption changes.
const VOLATILE: [&str; 6] = [
    "cluster-infrastructure",
    "cluster-name",
    "dc-version",
    "have-watchdog",
    "last-lrm-refresh",
    "maintenance-mode",
];

/// The site's view of Pacemaker's configuration.
#[derive(Clone, Copy)]
pub struct Expected<'a> {
    /// What will be applied, with the operator's edits.
    pub wanted: &'a str,
    /// What `import` read. Without it, every edit counts as a difference.
    pub imported: Option<&'a str>,
}

/// `query` is the command that prints the CIB, or nothing if there is none.
pub fn compare(run: &Run<'_>, host: &str, query: &Script, expected: &Expected<'_>) -> Result<()> {
    let text = run.sh(host, query)?;
    if text.is_empty() {
        return Ok(());
    }
    let (cib, _) = xml::import(&text).map_err(|error| Error::failed(error.to_string()))?;
    unchanged(&cib.configuration, expected)?;
    let wanted = crm::parse(expected.wanted).0.into_configuration();
    let corosync = run.sh(host, &cmd!["read_if_present", import::COROSYNC_FILE])?;
    let mut unknown = import::member_names(&corosync, &cib.configuration)
        .unwrap_or_else(|_| wanted.nodes.iter().map(|node| node.uname.clone()).collect());
    unknown.retain(|name| {
        !run.site
            .hosts
            .keys()
            .any(|it| it.eq_ignore_ascii_case(name))
    });
    let services = cib
        .configuration
        .primitives()
        .filter(|it| it.class.as_deref() != Some("stonith"));
    let dropped = services.filter(|it| wanted.primitives().all(|known| known.id != it.id));
    unknown.extend(dropped.map(|it| it.id.clone()));
    if unknown.is_empty() {
        return Ok(());
    }
    // They would keep running unmanaged, and could then be started a second time.
    Err(Error::diagnosed(
        format!(
            "Pacemaker has nodes or resources that the site lacks: {}",
            unknown.join(", ")
        ),
        "remove them from Pacemaker, or repeat `quorate import`",
    ))
}

/// Fails with the difference if something has changed since the import, unless the operator has made the same change in the site.
fn unchanged(live: &Configuration, expected: &Expected<'_>) -> Result<()> {
    let live = crm::print(live);
    let imported = expected.imported.unwrap_or(expected.wanted);
    // `crm configure show` masks passwords.
    let imported = crm::unmask(imported, &live).unwrap_or_else(|_| imported.to_owned());
    let [live, imported, wanted] = [&live, &imported, expected.wanted].map(comparable);
    let differing = |other: &Configuration| {
        let found = crm::differences(other, &live);
        BTreeSet::from_iter([found.added, found.changed, found.removed].concat())
    };
    let changed = &differing(&imported) & &differing(&wanted);
    if changed.is_empty() {
        return Ok(());
    }
    let (before, after) = crm::mask_both(&crm::print(&imported), &crm::print(&live));
    Err(Error::diagnosed(
        format!(
            "it has changed since the import: {}\n{}",
            Vec::from_iter(changed.iter().map(|key| key.trim())).join(", "),
            diff("configuration", &before, &after).trim_end()
        ),
        "make the same change in the site's configuration file, or repeat `quorate import`",
    ))
}

/// A configuration without the parts that can differ between two readings of an unchanged cluster.
fn comparable(text: &str) -> Configuration {
    let mut configuration = crm::parse(text).0.into_configuration();
    for set in &mut configuration.options {
        set.pairs
            .retain(|pair| !VOLATILE.contains(&pair.name.as_str()));
    }
    let options = &mut configuration.options;
    options.retain(|set| !set.pairs.is_empty() || set.id_ref.is_some());
    for node in &mut configuration.nodes {
        node.id.clone_from(&node.uname);
        node.kind.take_if(|kind| kind != "remote");
        node.sets
            .retain(|set| !set.pairs.is_empty() || set.id_ref.is_some());
    }
    // The members are compared with the site's hosts.
    configuration.nodes.retain(|node| !node.sets.is_empty());
    configuration
}

#[cfg(test)]
mod tests {
    use super::*;

    const IMPORTED: &str = "node a\nnode b\nprimitive app Dummy params password=old\n\
                            primitive disk stonith:external/sbd\nproperty stonith-enabled=true\n";

    fn verdict(live: &str, wanted: &str) -> Result<()> {
        let imported = Some(IMPORTED);
        unchanged(
            crm::parse(live).0.configuration(),
            &Expected { wanted, imported },
        )
    }

    #[test]
    fn every_change_since_the_import_is_refused_unless_the_site_has_it_too() {
        for (old, new, name) in [
            (
                "property",
                "location ban app -inf: b\nproperty",
                "constraint ban",
            ),
            ("password=old", "password=new", "resource app"),
            ("primitive disk stonith:external/sbd\n", "", "resource disk"),
            ("node b", "node b attributes standby=on", "node b"),
            ("=true", "=false", "crm_config"),
            (
                "property",
                "rsc_defaults resource-stickiness=1\nproperty",
                "rsc_defaults",
            ),
        ] {
            let live = IMPORTED.replace(old, new);
            let message = verdict(&live, IMPORTED).unwrap_err().message;
            assert!(
                message.contains(name) && !message.contains("=new"),
                "{message}"
            );
            assert_eq!(verdict(&live, &live), Ok(()));
        }
    }

    #[test]
    fn the_operators_edits_and_pacemakers_own_records_are_no_change() {
        let live = IMPORTED.replace("node a", "node 1: a")
            + "property maintenance-mode=true last-lrm-refresh=7\n";
        assert_eq!(
            verdict(&live, &IMPORTED.replace("external/sbd", "fence_ipmilan")),
            Ok(())
        );
    }
}
