//! Galera's steps: data directories, the first bootstrap, waits and restarts.

use super::BETWEEN_MEMBERS;
use crate::common::galera::{BOOTSTRAPPING, DATA_DIRECTORY, PREPARED, RESOURCE, WRITER};
use crate::common::haproxy;
use crate::common::mariadb::{self, ERROR_LOG, sql};
use crate::host::{Script, cmd, sh};
use crate::services::Endpoint;
use crate::steps::{Change, Run, Step, Steps, follow_up, in_turn, mark, on_each, require};
use crate::{Error, Result};

const SCRIPTS: &str = include_str!("scripts.sh");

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
            let exists = run.succeeds(host, &cmd!["command", "-v", name])?;
            require(exists, format!("{name} is not installed"))
        })
    })
    .map(drop)
}

/// The new defaults make a table of another engine read-only, and convert it. The servers' rows of it must not differ by then.
pub fn require_replicated_tables<'a>(run: &'a Run<'a>) -> Steps<'a> {
    let test = move |host| {
        if !run.succeeds(host, &mariadb::is_running())? {
            return Ok(());
        }
        let tables = sql(run, host, &quorate_mariadb::engines::list_query())?.replace('\t', ".");
        quorate_galera::contents::some_of(tables.lines()).map_or(Ok(()), |tables| {
            Err(Error::diagnosed(
                format!("`defaults` cannot be changed while Galera does not replicate {tables}"),
                "run `quorate database repair` on the server that `quorate status` names",
            ))
        })
    };
    // The tables can change after the plan, so they are listed again.
    let steps = on_each(run.controllers(), |host| {
        in_turn([
            Step::new(host, "table engines").verify(move || test(host)),
            follow_up(move || test(host)),
        ])
    });
    steps.only_if(run.seen.changed().any(|key| key == "defaults") && run.site.is_like_one_server())
}

/// The databases in a data directory, apart from MariaDB's own.
fn own_databases(run: &Run<'_>, host: &str) -> Result<String> {
    let script = sh!(own_databases, DATA_DIRECTORY);
    Ok(run.sh(host, &script)?.trim().to_owned())
}

/// The controllers that have databases of their own.
fn with_data<'a>(run: &Run<'a>) -> Result<Vec<&'a str>> {
    let controllers = run.controllers();
    let contents = run.each(&controllers, |host| own_databases(run, host))?;
    let hosts = controllers
        .into_iter()
        .zip(contents)
        .filter(|(_, databases)| !databases.is_empty());
    Ok(hosts.map(|(host, _)| host).collect())
}

/// The controller that an earlier run has chosen to bootstrap from.
fn chosen<'a>(run: &Run<'a>) -> Result<Option<&'a str>> {
    let controllers = run.controllers();
    match run.marked(&controllers, PREPARED)? {
        None => run.marked(&controllers, BOOTSTRAPPING),
        prepared => Ok(prepared),
    }
}

/// The controller whose data includes that of all others.
fn newest<'a>(run: &Run<'a>) -> Result<&'a str> {
    let hosts = with_data(run)?;
    if hosts.len() < 2 {
        return Ok(hosts.first().copied().unwrap_or(run.controllers()[0]));
    }
    let texts = run.each(&hosts, |host| {
        run.sh(host, &sh!(saved_position, DATA_DIRECTORY))
    })?;
    let positions = Option::<Vec<_>>::from_iter(texts.iter().map(|text| {
        let (uuid, seqno) = text.trim().split_once(' ')?;
        Some((uuid, seqno.parse::<i64>().ok()?))
    }));
    let message = format!(
        "{} have databases without a common Galera history, so it is not known which are the newest",
        hosts.join(" and ")
    );
    let positions = positions.unwrap_or_default();
    // A plan has not recovered the positions of servers that have crashed.
    require(positions.iter().all(|(_, seqno)| *seqno >= 0), &message)?;
    let is_comparable = positions
        .windows(2)
        .all(|pair| matches!(pair, [(one, _), (other, _)] if one == other));
    let best = hosts
        .into_iter()
        .zip(positions)
        .rev()
        .max_by_key(|(_, (_, seqno))| *seqno);
    best.filter(|_| is_comparable)
        .map(|(host, _)| host)
        .ok_or_else(|| Error::diagnosed(message, keep_one()))
}

fn keep_one() -> String {
    format!("move the content of {DATA_DIRECTORY} away on all but the right host")
}

/// Bootstraps from one controller, once. The others get a directory that a state transfer can replace.
pub fn prepare_data<'a>(run: &'a Run<'a>) -> Steps<'a> {
    let recover_positions = follow_up(|| {
        let hosts = match chosen(run)? {
            None => with_data(run)?,
            Some(_) => Vec::new(),
        };
        match hosts.len() {
            0 | 1 => Ok(()),
            _ => run.execute_on(&hosts, &sh!(recover_position, DATA_DIRECTORY)),
        }
    });
    let step = Step::new(run.lead(), "database files").hint(keep_one());
    let prepare = step
        .usually("bootstrap Galera from the newest data")
        .choose(|| {
            let source = chosen(run)?.map_or_else(|| newest(run), Ok)?;
            let mut others = run.controllers();
            others.retain(|host| *host != source);
            Ok(in_turn([
                bootstrap(run, source),
                on_each(others, |host| prepare_joiner(run, host)),
            ]))
        });
    in_turn([recover_positions, prepare])
}

fn install_system_tables() -> Script {
    sh!(install_system_tables, DATA_DIRECTORY, ERROR_LOG)
}

/// Starts the server alone and without a network, and stops it cleanly. That gives it a state UUID, so the agent bootstraps from it.
fn bootstrap<'a>(run: &'a Run<'a>, host: &'a str) -> Steps<'a> {
    let check = move || {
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
    step(host, "database files").ensure(check, move || run.execute(host, &script))
}

fn prepare_joiner<'a>(run: &'a Run<'a>, host: &'a str) -> Steps<'a> {
    let has_history = || cmd!["test", "-e", format!("{DATA_DIRECTORY}/grastate.dat")];
    let has_data =
        move || Ok(!own_databases(run, host)?.is_empty() || run.succeeds(host, &has_history())?);
    let check = move || {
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
    step(host, "database files").ensure(check, move || {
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

/// Before the writer restarts, another server takes its role.
pub fn hand_over(run: &Run<'_>, lead: &str, host: &str) -> Result<()> {
    let report = cmd!["quorate", "--json", "galera", "report"].allowing(6);
    if run.json(lead, &report)?["writer"] == host {
        run.execute(lead, &cmd!["quorate", "galera", "switchover"])?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ErrorKind;
    use crate::blueprint::tests::example;
    use crate::host::scripted::Scripted;
    use crate::services::galera::{Galera, server_unit};
    use crate::services::tests::inputs;

    fn prepare_data(run: &Run<'_>) -> Result<()> {
        run.perform(super::prepare_data(run))
    }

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
        let error = prepare_data(&hosts.run(&inputs)).unwrap_err();
        assert_eq!(error.kind, ErrorKind::NotConfirmed);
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
            crate::services::restart(
                &hosts.run(&inputs(&example())),
                "c1",
                &Galera,
                &server_unit(),
                host,
            )
            .unwrap();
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
