//! The steps of backups: the hosts' own services, rebuilding a lost site, and the first backup.

use quorate_problem::Code;

use super::{
    ARCHIVE, BROKER_EXPORT, CLUSTER_EXPORT, JOBS, KEY_FILE, KEY_SECRET, KEYSTONE_KEYS, STORE,
    Settings,
};
use crate::common::backup::{REBUILDING, restore_script, saved_files};
use crate::common::{galera, keystone, rabbitmq, shared_disk};
use crate::file::Kind;
use crate::host::{cmd, sh};
use crate::steps::restart::Unit;
use crate::steps::{
    Change, Run, Step, Steps, follow_up, in_turn, items, mark, on_each, refuse_unless, require,
};
use crate::{Error, Restore, Result};

const SCRIPTS: &str = include_str!("scripts.sh");

/// The mark of the controller on which `up --restore` has restored the database.
const RESTORED: &str = "backup.restored";

fn has_database(run: &Run<'_>) -> Result<bool> {
    let name = match run.site.kind() {
        Kind::SharedDisk(_) => shared_disk::OWNS_DATA,
        _ => galera::PREPARED,
    };
    Ok(run.marked(&servers(run), name)?.is_some())
}

fn servers<'a>(run: &Run<'a>) -> Vec<&'a str> {
    run.names(|role| !role.is_witness())
}

/// A deleted line in the secrets file gets a new value, with which the existing backups could not be read.
pub fn inspect(run: &Run<'_>) -> Result<()> {
    let keys = Vec::from_iter(run.secrets.get(KEY_SECRET).split(' '));
    run.each(&run.names(|role| !role.is_witness()), |host| {
        let present = run.sh(host, &cmd!["read_if_present", KEY_FILE])?;
        refuse_unless(
            present.is_empty() || present.lines().any(|key| keys.contains(&key)),
            format!(
                "{host}: `{KEY_SECRET}` lacks the key that the existing backups are encrypted to"
            ),
            &format!(
                "add the key from {KEY_FILE} on {host} to the secret, after the new key and a space"
            ),
        )
    })?;
    let is_own_rebuild = || Ok::<_, Error>(run.marked(&servers(run), REBUILDING)?.is_some());
    refuse_unless(
        run.restores.is_none() || !has_database(run)? || is_own_rebuild()?,
        "--restore is for new hosts, and this site has a database",
        "run `quorate up` without it; `quorate database restore` on a server restores a running site",
    )
}

/// Runs the guard and the store where `settings` need them, and nowhere else.
pub fn host_services<'a>(run: &'a Run<'a>, settings: Option<&Settings>) -> Steps<'a> {
    on_each(run.all_hosts(), |host| {
        match settings.filter(|it| it.host(run.site) == Some(host)) {
            Some(Settings { destination, .. }) => {
                let (exists, create) = (
                    cmd!["test", "-d", destination],
                    cmd!["install", "-d", "-m", "700", destination],
                );
                let directory = run.ensure_that(
                    &Step::new(host, "backup directory"),
                    &exists,
                    "create it",
                    &create,
                );
                in_turn([directory, Unit::systemd(STORE).keep_enabled(run, host)])
            }
            None => Unit::systemd(STORE).keep_disabled(run, host),
        }
    })
}

/// Before the first start: restores the database, or makes sure that nothing waits to be restored.
pub fn prepare_new_site<'a>(run: &'a Run<'a>, settings: &'a Settings) -> Steps<'a> {
    let host = servers(run)[0];
    let steps = in_turn([
        follow_up(move || test_destination(run, settings, host)),
        restore(run, settings, host),
    ]);
    Step::new(host, "backup destination").choose(|| Ok(steps.only_if(!has_database(run)?)))
}

fn test_destination(run: &Run<'_>, settings: &Settings, host: &str) -> Result<()> {
    let step = Step::new(host, "backup destination").hint("check [backup] in the site file");
    let list = || {
        run.json(
            host,
            &cmd!["quorate", "--json", "database", "list"]
                .allowing(6)
                .under(sh!(explain_backup_error)),
        )
    };
    run.wait(&step.patience_s(10), || list().map(drop))?;
    if run.restores.is_none_or(|it| it.from.is_some()) {
        // The new site would back itself up there, and the other site's backups would expire.
        let has_data = match run.site.kind() {
            Kind::SharedDisk(storage) => shared_disk::has_database(run, storage)?,
            _ => run.is_marked(host, RESTORED)?,
        };
        refuse_unless(
            has_data || items(&list()?["bases"]).is_empty(),
            format!(
                "{} has backups, and the hosts have no database",
                settings.destination
            ),
            "pass --restore alone to rebuild the site from them, or choose another destination for a new site",
        )?;
    }
    Ok(())
}

fn restore<'a>(run: &'a Run<'a>, settings: &Settings, host: &'a str) -> Steps<'a> {
    // Shared disks are filled when they have their file system.
    let (Some(Restore { to: target, .. }), Some(restore), Kind::Galera) =
        (run.restores, restore_script(run), run.site.kind())
    else {
        return Steps::default();
    };
    let files = saved_files(settings);
    let script = restore
        .then(sh!(
            install_saved_keys,
            files,
            keystone::KEYS,
            KEYSTONE_KEYS
        ))
        .then(mark(galera::BOOTSTRAPPING))
        .then(mark(RESTORED));
    let step = Step::new(host, "restore")
        .hint("`quorate database list` on this host shows what can be restored");
    run.ensure_that(
        &step,
        &cmd!["is_marked", RESTORED],
        &format!("restore the database and Keystone's keys to {target}"),
        &script,
    )
}

/// Gives the brokers their saved definitions. Users and permissions that exist have just been set from the secrets file, and stay.
pub fn finish_rebuild<'a>(run: &'a Run<'a>, settings: &'a Settings) -> Steps<'a> {
    Step::new(run.lead(), "rebuild").choose(|| {
        let host = run.marked(&servers(run), REBUILDING)?;
        Ok(host.map_or_else(Steps::default, |host| {
            finish_rebuild_on(run, settings, host)
        }))
    })
}

fn finish_rebuild_on<'a>(run: &'a Run<'a>, settings: &Settings, host: &'a str) -> Steps<'a> {
    let exports = format!("{}/exports", saved_files(settings));
    let (name, work) = match run.site.is_control_plane() {
        true => ("saved broker definitions", "import the saved ones"),
        false => ("rebuild", "finish it"),
    };
    let summary =
        format!("{work}; the former cluster configuration is in {exports}/{CLUSTER_EXPORT}");
    let check = move || Ok(Change::unless(!run.is_marked(host, REBUILDING)?, &summary));
    Step::new(host, name).ensure(check, move || {
        if !run.site.is_control_plane() {
            return run.execute(host, &cmd!["unmark", REBUILDING]);
        }
        let text = run.sh(
            host,
            &cmd!["read_if_present", format!("{exports}/{BROKER_EXPORT}")],
        )?;
        if let Ok(serde_json::Value::Object(mut saved)) = serde_json::from_str(&text) {
            saved.remove("global_parameters");
            if let Some(serde_json::Value::Array(users)) = saved.get_mut("users") {
                users.retain(|user| user["name"] != run.site.rabbitmq.user);
            }
            rabbitmq::import(run, host, &serde_json::Value::Object(saved).to_string())?;
        } else {
            require(
                text.is_empty(),
                format!("{exports}/{BROKER_EXPORT} is not valid JSON"),
            )?;
        }
        run.execute(host, &cmd!["unmark", REBUILDING])
    })
}

/// The cluster's report still describes the backups that are lost, so this asks the destination.
pub fn wait_for_new_base(run: &Run<'_>, lead: &str) -> Result<()> {
    run.wait(
        &Step::new(lead, "new base backup")
            .journal(&[ARCHIVE, JOBS])
            .patience_s(120)
            .longer_while(sh!(has_no_failed_backup)),
        || {
            let list = run.json(
                lead,
                &cmd!["quorate", "--json", "database", "list"].allowing(6),
            )?;
            require(
                !items(&list["bases"]).is_empty(),
                "the destination has none yet",
            )
        },
    )
}

/// Waits until the present could be restored.
pub fn wait_for_backup(run: &Run<'_>, lead: &str) -> Result<()> {
    let step = Step::new(lead, "first backup")
        .hint(format!(
            "`journalctl -u {ARCHIVE} -u {JOBS}` on the database servers has the cause"
        ))
        .patience_s(120)
        .longer_while(sh!(has_no_failed_backup));
    run.wait(&step, || {
        let status = run.status(lead)?;
        let fatal = [Code::BackupArchiveBehind, Code::BackupMissing];
        let causes = [Code::BackupDestination, Code::BackupFailed];
        let problems = status
            .blocked
            .iter()
            .filter(|it| it.is_one_of(&fatal) || it.is_one_of(&causes));
        let reasons = Vec::from_iter(problems.clone().map(|it| it.why.as_str()));
        require(
            status.backups.is_some() && !problems.into_iter().any(|it| it.is_one_of(&fatal)),
            reasons.join("; "),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::example;
    use crate::host::scripted::Scripted;
    use crate::services::backup::{key, remove};
    use crate::services::tests::{inputs, without};

    #[test]
    fn a_secret_that_has_none_of_the_keys_in_use_is_refused() {
        let (own, other) = (key::encode(&[0x42; 32]), key::encode(&[7; 32]));
        let inputs = inputs(&example());
        for (present, is_accepted) in [
            (String::new(), true),
            (format!("{own}\n{other}\n"), true),
            (other, false),
        ] {
            let hosts = Scripted::default().on("c2: read_if_present", &present);
            assert_eq!(
                inspect(&hosts.run(&inputs)).is_ok(),
                is_accepted,
                "{present}"
            );
        }
    }

    #[test]
    fn restore_is_refused_on_a_site_with_a_database_unless_it_continues_a_rebuild() {
        let inputs = inputs(&example());
        for is_rebuilding in ["", "yes"] {
            let hosts = Scripted::default()
                .on("c1: holds is_marked database", "yes")
                .on("c1: holds is_marked backup.rebuilding", is_rebuilding);
            let mut run = hosts.run(&inputs);
            let restore = Restore::default();
            run.restores = Some(&restore);
            assert_eq!(inspect(&run).is_ok(), is_rebuilding == "yes");
            run.perform(prepare_new_site(&run, inputs.0.backup.as_ref().unwrap()))
                .unwrap();
            assert!(hosts.calls("database restore").is_empty());
        }
    }

    #[test]
    fn a_site_that_never_had_backups_is_not_touched() {
        let (inputs, hosts) = (
            inputs(&without("[backup]", &example())),
            Scripted::default(),
        );
        let run = hosts.run(&inputs);
        run.perform(remove(&run)).unwrap();
        assert!(hosts.calls("systemctl").is_empty() && hosts.calls("quorate ").is_empty());
    }
}
