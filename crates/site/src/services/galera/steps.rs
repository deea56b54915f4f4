//! Galera's steps: data directories, the first bootstrap, waits and restarts.

use super::{BETWEEN_MEMBERS, DATA_DIRECTORY, RESOURCE, WRITER, server_unit};
use crate::host::{Script, cmd, sh};
use crate::services::mariadb::{self, ERROR_LOG, sql};
use crate::services::{Endpoint, haproxy};
use crate::steps::{Change, Run, Step, mark, require};
use crate::{Problem, Result};

const SCRIPTS: &str = include_str!("scripts.sh");

/// The mark of a controller whose data directory belongs to this site.
pub const PREPARED: &str = "database";
/// The mark of the controller from which the database is being bootstrapped.
pub const BOOTSTRAPPING: &str = "database.bootstrap";

fn step<'a>(host: &'a str, name: &str) -> Step<'a> {
    let ports = Endpoint::open_between_hosts(&BETWEEN_MEMBERS);
    let hint = format!("check [mariadb] in the site file, and that {ports}");
    Step::new(host, name).log(mariadb::log()).hint(hint)
}

/// Without it, a server would start and then fail to join.
pub fn require_transfer_script(run: &Run<'_>, method: &str) -> Result<()> {
    let name = format!("wsrep_sst_{method}");
    let hint = "install the package with Galera's scripts; from MariaDB 12.3 that is mariadb-server-galera";
    run.each(&run.controllers(), |host| {
        let step = Step::new(host, "state transfers").hint(hint).patience_s(0);
        run.wait(&step, || {
            let exists = run.holds(host, &cmd!["command", "-v", name])?;
            require(exists, format!("{name} is not installed"))
        })
    })
    .map(drop)
}

/// The new defaults make a table of another engine read-only, and convert it. The servers' rows of it must not differ by then.
pub fn require_replicated_tables(run: &Run<'_>) -> Result<()> {
    let is_changed = (run.seen.difference.iter()).any(|keys| keys.contains_key("defaults"));
    if !is_changed || !run.site.is_like_one_server() {
        return Ok(());
    }
    for host in run.controllers() {
        if !run.holds(host, &mariadb::is_running())? {
            continue;
        }
        let tables = sql(run, host, &quorate_mariadb::engines::list_query())?.replace('\t', ".");
        if let Some(tables) = quorate_galera::contents::some_of(tables.lines()) {
            return Err(Problem::failed(
                format!("`defaults` cannot be changed while Galera does not replicate {tables}"),
                "run `quorate database repair` on the server that `quorate status` names, and then `quorate up` again",
            ));
        }
    }
    Ok(())
}

/// The databases in a data directory, apart from MariaDB's own.
fn own_databases(run: &Run<'_>, host: &str) -> Result<String> {
    let script = sh!(own_databases, DATA_DIRECTORY);
    Ok(run.sh(host, &script)?.trim().to_owned())
}

/// The controller whose data includes that of all others.
fn newest<'h>(run: &Run<'_>, controllers: &[&'h str]) -> Result<&'h str> {
    let contents = run.each(controllers, |host| own_databases(run, host))?;
    let hosts = Vec::from_iter(
        controllers
            .iter()
            .zip(contents)
            .filter(|it| !it.1.is_empty())
            .map(|it| *it.0),
    );
    if hosts.len() < 2 {
        return Ok(hosts.first().unwrap_or(&controllers[0]));
    }
    let script = Script::from_iter((!run.is_plan).then(|| sh!(recover_position, DATA_DIRECTORY)))
        .then(sh!(saved_position, DATA_DIRECTORY));
    let texts = run.each(&hosts, |host| run.sh(host, &script))?;
    let positions = Option::<Vec<_>>::from_iter(texts.iter().map(|it| {
        let (uuid, seqno) = it.trim().split_once(' ')?;
        Some((uuid, seqno.parse::<u64>().ok()?))
    }));
    require(
        !run.is_plan || !texts.iter().any(|it| it.contains(" -1")),
        "the servers' positions must be recovered first",
    )?;
    let comparable = positions.filter(|all| all.iter().all(|it| it.0 == all[0].0));
    comparable.and_then(|all| hosts.iter().zip(all).rev().max_by_key(|it| it.1.1)).map(|it| *it.0).ok_or_else(|| Problem::failed(
format!("{} have databases without a common Galera history, so it is not known which are the newest", hosts.join(" and ")),
format!("move the content of {DATA_DIRECTORY} away on all but the right host"),
))
}

/// Bootstraps from one controller, once. The others get a directory that a state transfer can replace.
pub fn prepare_data(run: &Run<'_>) -> Result<()> {
    let controllers = run.controllers();
    let mut source = run.marked(&controllers, PREPARED)?;
    if source.is_none() {
        let host = run
            .marked(&controllers, BOOTSTRAPPING)?
            .map_or_else(|| newest(run, &controllers), Ok)?;
        bootstrap(run, host)?;
        source = Some(host);
    }
    let others = Vec::from_iter(controllers.into_iter().filter(|host| Some(*host) != source));
    run.each(&others, |host| prepare_joiner(run, host))
        .map(drop)
}

fn install_system_tables() -> Script {
    sh!(install_system_tables, DATA_DIRECTORY, ERROR_LOG)
}

/// Starts the server alone and without a network, and stops it cleanly. That gives it a state UUID, so the agent bootstraps from it.
fn bootstrap(run: &Run<'_>, host: &str) -> Result<()> {
    let check = || {
        if run.is_marked(host, PREPARED)? {
            return Ok(None);
        }
        let databases = own_databases(run, host)?;
        let question = (!databases.is_empty() && !run.is_marked(host, BOOTSTRAPPING)?)
            .then(|| format!("the existing databases ({databases}) will become the cluster's data, and root's password will be set"));
        Ok(Some(Change::to("bootstrap Galera").asking(question)))
    };
    let socket = mariadb::installation(run.site).socket;
    // Without it, HAProxy would take the first writer for dead during the first state transfer.
    let check_account = mariadb::accounts::create_check_account();
    let script = sh!(check_before_bootstrap, DATA_DIRECTORY)
        .then(mark(BOOTSTRAPPING))
        .then(install_system_tables())
        .then(sh!(
            bootstrap_galera,
            DATA_DIRECTORY,
            ERROR_LOG,
            socket,
            check_account
        ))
        .then(mark(PREPARED));
    run.ensure(&step(host, "database files"), check, || {
        run.execute(host, &script)
    })
}

fn prepare_joiner(run: &Run<'_>, host: &str) -> Result<()> {
    let has_history = cmd!["test", "-e", format!("{DATA_DIRECTORY}/grastate.dat")];
    let has_data = || Ok(!own_databases(run, host)?.is_empty() || run.holds(host, &has_history)?);
    let check = || {
        if run.is_marked(host, PREPARED)? {
            return Ok(None);
        }
        let question = has_data()?.then(|| {
            format!("{DATA_DIRECTORY} contains data that is not the cluster's; it will be moved to {DATA_DIRECTORY}.before-quorate.*")
        });
        Ok(Some(
            Change::to("prepare for a state transfer").asking(question),
        ))
    };
    run.ensure(&step(host, "database files"), check, || {
        let aside = Script::from_iter(has_data()?.then(|| cmd!["set_aside", DATA_DIRECTORY]));
        let script = aside.then(install_system_tables()).then(mark(PREPARED));
        run.execute(host, &script)
    })
}

/// The value of one of a server's status variables.
fn variable(run: &Run<'_>, host: &str, name: &str) -> Result<String> {
    let line = sql(run, host, &format!("SHOW STATUS LIKE '{name}'"))?;
    Ok(line
        .split_once('\t')
        .map_or("", |(_, value)| value.trim())
        .to_owned())
}

/// Waits until every server is synced, and the arbitrator is a member.
pub fn wait_for_all(run: &Run<'_>) -> Result<()> {
    let controllers = run.serving(run.controllers());
    let wait = |host: &str, may_donate: bool| {
        let is_donor = std::cell::Cell::new(false);
        let step = step(host, "database ready").patience_s(180);
        run.wait(
            &step.longer_while(
                mariadb::is_running()
                    .quietly()
                    .then(cmd!["du", "-sm", DATA_DIRECTORY].allowing(1)),
            ),
            || {
                let state = variable(run, host, "wsrep_local_state_comment")?;
                is_donor.set(may_donate && state.starts_with("Donor"));
                require(
                    state == "Synced" || is_donor.get(),
                    format!("the server's state is {state}"),
                )
            },
        )
        .map(|()| is_donor.get())
    };
    // Only the joiner's files show that a transfer moves, so its donor is waited for afterwards.
    let donors = run.each(&controllers, |host| wait(host, true))?;
    for (host, _) in controllers.iter().zip(donors).filter(|it| it.1) {
        wait(host, false)?;
    }
    // With all servers synced, the one that is missing is the arbitrator.
    let members = run.serving(run.site.galera_hosts());
    let suspect = run
        .serving(run.site.tiebreakers())
        .pop()
        .unwrap_or(controllers[0]);
    run.wait(
        &step(suspect, "database members")
            .log(cmd!["quorate", "status"])
            .patience_s(120),
        || {
            let found = variable(run, controllers[0], "wsrep_cluster_size")?;
            require(
                found.parse().is_ok_and(|it: usize| it >= members.len()),
                format!("Galera has {found} members, not {}", members.len()),
            )
        },
    )
}

/// Waits until every HAProxy sends clients to a server.
pub fn wait_for_writer(run: &Run<'_>, lead: &str) -> Result<()> {
    let step = Step::new(lead, "database writer")
        .log(cmd!["quorate", "explain", WRITER])
        .hint("`quorate galera report` shows each server's state");
    run.wait(&step.patience_s(60), || {
        haproxy::is_served(run, RESOURCE, "BACKEND")
    })
}

/// The writer hands its role over first.
pub fn restart(run: &Run<'_>, lead: &str, host: &str) -> Result<()> {
    let report = cmd!["quorate", "--json", "galera", "report"].allowing(6);
    if run.json(lead, &report)?["writer"] == host {
        run.execute(lead, &cmd!["quorate", "galera", "switchover"])?;
    }
    server_unit().restart_on(run, lead, host)?;
    wait_for_all(run)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ProblemKind;
    use crate::blueprint::tests::example;
    use crate::host::scripted::Scripted;
    use crate::services::tests::inputs;

    /// Only c2 has data.
    fn new_hosts() -> Scripted {
        Scripted::default()
            .on("c2: own_databases", "shop ")
            .after("c2: bootstrap_galera")
            .on("c2: holds is_marked database", "yes")
            .after("c1: mark database")
            .on("c1: holds is_marked database", "yes")
    }

    #[test]
    fn the_controller_with_data_is_the_source_if_the_operator_agrees() {
        let (inputs, hosts) = (inputs(&example()), new_hosts());
        prepare_data(&hosts.run(&inputs)).unwrap();
        hosts.assert_order(&["c2: bootstrap_galera", "c1: install_system_tables"]);
        assert_eq!(hosts.calls("bootstrap_galera").len(), 1);
        assert!(hosts.calls("set_aside").is_empty());
        assert!(hosts.questions.lock().unwrap().concat().contains("(shop)"));

        let mut hosts = new_hosts();
        hosts.refuses = true;
        let problem = prepare_data(&hosts.run(&inputs)).unwrap_err();
        assert_eq!(problem.kind, ProblemKind::NotConfirmed);
        assert!(hosts.calls("install_system_tables").is_empty());
    }

    #[test]
    fn of_several_controllers_with_data_only_the_newest_is_the_source() {
        for (first, source) in [
            ("u 9 ", Some("c2")),
            ("u 11 ", Some("c1")),
            ("u -1 ", None),
            ("other 9 ", None),
            ("", None),
        ] {
            let hosts = Scripted::default()
                .on("own_databases", "shop ")
                .on("c1: saved_position", first)
                .on("c2: saved_position", "u 10 ")
                .after("bootstrap_galera")
                .on("holds is_marked database", "yes");
            let result = prepare_data(&hosts.run(&inputs(&example())));
            let started = ["c1", "c2"]
                .into_iter()
                .find(|it| !hosts.calls(&format!("{it}: bootstrap_galera")).is_empty());
            assert_eq!(
                (started, result.is_ok()),
                (source, source.is_some()),
                "{first}"
            );
        }
    }

    #[test]
    fn a_new_controller_with_foreign_data_never_bootstraps_beside_a_prepared_one() {
        let hosts = Scripted::default()
            .on("c2: holds is_marked database", "yes")
            .on("c1: own_databases", "other ")
            .after("c1: mark database")
            .on("c1: holds is_marked database", "yes");
        prepare_data(&hosts.run(&inputs(&example()))).unwrap();
        hosts.assert_order(&["c1: set_aside /var/lib/mysql", "c1: install_system_tables"]);
        assert!(hosts.calls("bootstrap_galera").is_empty());
    }

    #[test]
    fn servers_restart_one_at_a_time_and_the_writer_hands_over_first() {
        let hosts = Scripted::default()
            .on("holds pidof", "yes")
            .on("galera report", r#"{"writer": "c2"}"#)
            .on("wsrep_local_state_comment", "state\tSynced\n")
            .on("wsrep_cluster_size", "size\t3\n");
        for host in ["c1", "c2"] {
            restart(&hosts.run(&inputs(&example())), "c1", host).unwrap();
        }
        hosts.assert_order(&[
            "restart galera --node c1",
            "wsrep_cluster_size",
            "galera switchover",
            "restart galera --node c2",
            "wsrep_cluster_size",
        ]);
        assert_eq!(hosts.calls("switchover").len(), 1);
    }
}
