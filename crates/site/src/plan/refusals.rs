//! Changes that must not begin.

use super::record::SECRET;
use super::{Action, Drained, Observed, Plan, membership};
use crate::file::Site;
use crate::{Error, ErrorKind, Result};

/// Whether clients must change too, and are not served in between.
pub fn interrupts(site: &Site, key: &str, seen: &Observed) -> bool {
    let existed = seen
        .difference
        .iter()
        .any(|it| it.get(key).is_some_and(Option::is_some));
    match key {
        // The clients of a site without one had its entrances.
        "address" => existed || site.entrances.is_none(),
        "entrances" | "entrances.name" | "entrances.health_port" => existed,
        "rabbitmq.user" | "rabbitmq.vhost" | "rabbitmq.queues" => true,
        _ => existed && key.starts_with("services.") && key.ends_with(".apis"),
    }
}

/// Whether an instance with the earlier value works beside those with the new one.
fn may_differ(key: &str, before: Option<&String>) -> bool {
    match Vec::from_iter(key.splitn(4, '.'))[..] {
        [
            "mariadb" | "defaults" | "sizes" | "galera" | "watch" | "fencing" | "boot_timeout_s"
            | "configuration",
            ..,
        ]
        | ["backup", "schedule" | "test_schedule" | "retention"]
        | ["security", "client_networks"]
        | ["services"]
        | ["services", _]
        | [
            "services",
            _,
            "databases" | "read_write" | "read_only" | "workers" | "settings",
            ..,
        ] => true,
        ["hosts", ..] => [".ssh", ".bmc"].iter().any(|it| key.ends_with(it)),
        _ => key.starts_with(SECRET) && before.is_none(),
    }
}

/// Refuses files that would undo a change of which they know nothing.
pub fn stale_files(seen: &Observed) -> Result<()> {
    let lines = Vec::from_iter(
        seen.undone
            .iter()
            .filter(|it| !it.is_known)
            .map(|it| it.line.as_str()),
    );
    if lines.is_empty() {
        return Ok(());
    }
    Err(Error {
        kind: ErrorKind::NotConfirmed,
        rerun: None,
        message: format!(
            "these files would undo later changes:\n  {}",
            lines.join("\n  ")
        ),
        help: "get the current site file and secrets file; to undo the changes, pass --force"
            .to_owned(),
    })
}

pub fn check(site: &Site, seen: &Observed, plan: &Plan) -> Result<()> {
    let (leaving, joining) = (
        membership::leaving(site, seen),
        membership::joining(site, seen),
    );
    for (name, host) in site
        .hosts
        .iter()
        .filter(|it| !leaving.contains(&it.0) && site.kind().has_services())
    {
        if seen
            .members
            .get(name)
            .is_some_and(|it| it.is_witness != host.role.is_witness())
        {
            return Err(Error::diagnosed(
                format!("{name} is a member with another role"),
                "remove it in one run, and add it with the new role in the next",
            ));
        }
    }
    if let Some(what) = &seen.unmanaged
        && plan
            .actions()
            .any(|it| matches!(it, Action::Drain(_) | Action::Restart { .. }))
    {
        return Err(Error::diagnosed(
            format!("{what} is in maintenance, and this change needs restarts"),
            "end it with `quorate maintenance off`",
        ));
    }
    let down = seen.absent.first().map(|host| Drained {
        reason: format!("{host} is down"),
        fix: "start it; if it will not return, replace it in the site file".to_owned(),
    });
    let Some(Drained { reason, fix }) = down.or_else(|| seen.drained.values().next().cloned())
    else {
        return Ok(());
    };
    let what = match &seen.difference {
        _ if !leaving.is_empty() || !joining.is_empty() => Some("a change of the hosts".to_owned()),
        // A drained host gets the files, and starts with them.
        _ if seen.absent.is_empty() && plan.deferred.is_empty() => None,
        None => Some("the first run of this version".to_owned()),
        Some(all) => all
            .iter()
            .find(|it| !may_differ(it.0, it.1.as_ref()))
            .map(|it| format!("the change of `{}`", it.0)),
    };
    what.map_or(Ok(()), |what| {
        Err(Error::diagnosed(
            format!("{reason}, and {what} needs all hosts"),
            fix,
        ))
    })
}
