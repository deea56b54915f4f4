//! Keystone's token and credential keys. A token from one controller is valid on the others only if they have its key.

use quorate_mariadb::imports::KEYSTONE_KEYS as IMPORTED;

use super::SCRIPTS;
use crate::Result;
use crate::common::keystone::{KEY_DIRECTORIES, KEYS};
use crate::common::{galera, security};
use crate::host::{cmd, sh};
use crate::steps::{Change, Run, Step, Steps, in_turn, mark, on_each};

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

pub fn prepare<'a>(run: &'a Run<'a>) -> Steps<'a> {
    let keys = Step::new(run.lead(), "keystone keys").choose(|| {
        let mut controllers = run.controllers();
        // Existing data needs the keys that came with it.
        let signs = [
            cmd!["is_marked", KEYS],
            cmd!["test", "-d", IMPORTED],
            cmd!["is_marked", galera::BOOTSTRAPPING],
        ];
        let source = signs
            .iter()
            .find_map(|sign| run.first_where(&controllers, sign).transpose());
        let source = source.unwrap_or(Ok(run.lead()))?;
        let create = run.ensure_that(
            &Step::new(source, "keystone keys"),
            &cmd!["is_marked", KEYS],
            "create them, or take the existing ones",
            &sh!(take_imported_keys, IMPORTED)
                .then(sh!(create_keystone_keys))
                .then(mark(KEYS))
                .then(cmd!["rm", "-rf", IMPORTED]),
        );
        controllers.retain(|host| *host != source);
        Ok(in_turn([
            create,
            on_each(controllers, |host| copy(run, source, host)),
        ]))
    });
    // New keys must follow the schedule before Keystone starts.
    in_turn([keys, security::renew(run).unlisted_if(true)])
}

fn copy<'a>(run: &'a Run<'a>, source: &'a str, host: &'a str) -> Steps<'a> {
    let check = move || {
        let summary = format!("copy them from {source}");
        if !run.is_marked(host, KEYS)? {
            return Ok(Some(Change::to(summary)));
        }
        let question = format!(
            "Keystone's keys differ from those on {source}, and will be replaced, with a copy kept in /etc/keystone; \
             tokens and credentials that only they can read become invalid"
        );
        let change = Change::unless(are_alike(run, [source, host])?, &summary);
        Ok(change.map(|change| change.asking(question)))
    };
    Step::new(host, "keystone keys").ensure(check, move || {
        let archive = run.sh(source, &sh!(pack_keystone_keys))?;
        run.execute(host, &sh!(unpack_keystone_keys, archive).then(mark(KEYS)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::example;
    use crate::host::scripted::Scripted;
    use crate::services::tests::{inputs, without};

    fn prepared(run: &Run<'_>) -> Result<()> {
        run.perform(prepare(run))
    }

    #[test]
    fn a_new_lead_gets_the_existing_keys_and_creates_none() {
        let hosts = Scripted::default()
            .on("c2: holds is_marked keystone.keys", "yes")
            .on("c2: pack_keystone_keys", "ARCHIVE")
            .after("c1: unpack_keystone_keys ARCHIVE")
            .on("holds is_marked keystone.keys", "yes");
        let inputs = inputs(&without("[security]", &example()));
        prepared(&hosts.run(&inputs)).unwrap();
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
            prepared(&hosts.run(&inputs)).is_err()
        };
        // After one rotation the other controller has the new key as its staged one.
        assert!(!asks("a\nb\n", "c\nb\na\n"));
        assert!(asks("a\nb\n", "d\na\nc\n"));
    }
}
