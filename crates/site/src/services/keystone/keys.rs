//! Keystone's token and credential keys. A token from one controller is valid on the others only if they have its key.

use quorate_mariadb::imports::KEYSTONE_KEYS as IMPORTED;

use super::{NAME, SCRIPTS};
use crate::Result;
use crate::file::{Site, setting_text};
use crate::host::{cmd, sh};
use crate::services::{galera, security};
use crate::steps::{Change, Run, Step, mark};

/// The mark of a controller that has the site's token and credential keys.
pub const KEYS: &str = "keystone.keys";
pub const TOKEN_KEYS: &str = "/etc/keystone/fernet-keys";
pub const KEY_DIRECTORIES: [&str; 2] = [TOKEN_KEYS, "/etc/keystone/credential-keys"];

/// How long a token key is needed after it has signed: a token's life, the time for which services accept it afterwards, and a margin.
pub fn key_retention_s(site: &Site) -> u32 {
    let seconds = |option: &str, default: u32| {
        let value = site.services[NAME].settings.get("token")?.get(option)?;
        Some(setting_text(value)?.parse().unwrap_or(default))
    };
    let parts = [("expiration", 3600), ("allow_expired_window", 172_800)];
    let parts = parts.map(|(option, default)| seconds(option, default).unwrap_or(default));
    parts.into_iter().fold(86_400, u32::saturating_add)
}

/// Whether each of two controllers has the keys with which the other signs and encrypts.
fn are_alike(run: &Run<'_>, hosts: [&str; 2]) -> Result<bool> {
    for directory in KEY_DIRECTORIES {
        let sums = run.each(&hosts, |host| run.sh(host, &sh!(key_checksums, directory)))?;
        let accepts =
            |own: &str, other: &str| other.lines().last().is_none_or(|it| own.contains(it));
        if !accepts(&sums[0], &sums[1]) || !accepts(&sums[1], &sums[0]) {
            return Ok(false);
        }
    }
    Ok(true)
}

pub fn prepare(run: &Run<'_>, lead: &str) -> Result<()> {
    let mut controllers = run.controllers();
    // Existing data needs the keys that came with it.
    let signs = [
        cmd!["is_marked", KEYS],
        cmd!["test", "-d", IMPORTED],
        cmd!["is_marked", galera::BOOTSTRAPPING],
    ];
    let source = signs
        .iter()
        .find_map(|it| run.first_where(&controllers, it).transpose())
        .unwrap_or(Ok(lead))?;
    run.ensure_that(
        &Step::new(source, "keystone keys"),
        &cmd!["is_marked", KEYS],
        "create them, or take the existing ones",
        &sh!(take_imported_keys, IMPORTED)
            .then(sh!(create_keystone_keys))
            .then(mark(KEYS))
            .then(cmd!["rm", "-rf", IMPORTED]),
    )?;
    let summary = format!("copy them from {source}");
    let copy = |host: &str| {
        let check = || {
            if !run.is_marked(host, KEYS)? {
                return Ok(Some(Change::to(&summary)));
            }
            let question = format!(
                "Keystone's keys differ from those on {source}, and will be replaced, with a copy kept in /etc/keystone; \
                 tokens and credentials that only they can read become invalid"
            );
            let change = Change::unless(are_alike(run, [source, host])?, &summary);
            Ok(change.map(|it| it.asking(question)))
        };
        run.ensure(&Step::new(host, "keystone keys"), check, || {
            let archive = run.sh(source, &sh!(pack_keystone_keys))?;
            run.execute(host, &sh!(unpack_keystone_keys, archive).then(mark(KEYS)))
        })
    };
    controllers.retain(|host| *host != source);
    run.each(&controllers, copy)?;
    // New keys must follow the schedule before Keystone starts.
    match run.is_plan {
        true => Ok(()),
        false => security::renew(run),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::example;
    use crate::host::scripted::Scripted;
    use crate::services::tests::{inputs, without};

    #[test]
    fn a_new_lead_gets_the_existing_keys_and_creates_none() {
        let hosts = Scripted::default()
            .on("c2: holds is_marked keystone.keys", "yes")
            .on("c2: pack_keystone_keys", "ARCHIVE")
            .after("c1: unpack_keystone_keys ARCHIVE")
            .on("holds is_marked keystone.keys", "yes");
        let inputs = inputs(&without("[security]", &example()));
        prepare(&hosts.run(&inputs), "c1").unwrap();
        assert_eq!(hosts.calls("unpack_keystone_keys").len(), 1);
        assert!(hosts.calls("create_keystone_keys").is_empty());
    }

    #[test]
    fn keys_that_were_rotated_on_one_controller_are_noticed() {
        let inputs = inputs(&without("[security]", &example()));
        let asks = |first: &str, second: &str| {
            let mut hosts = Scripted::default()
                .on("holds is_marked keystone.keys", "yes")
                .on("c1: key_checksums", first)
                .on("c2: key_checksums", second);
            hosts.refuses = true;
            prepare(&hosts.run(&inputs), "c1").is_err()
        };
        // After one rotation the other controller has the new key as its staged one.
        assert!(!asks("a\nb\n", "c\nb\na\n"));
        assert!(asks("a\nb\n", "d\na\nc\n"));
    }
}
