//! Accounts and networks that may use the database without TLS.
//!
//! MariaDB's `require_secure_transport` knows no exceptions, so a filter in HAProxy takes its place. One of the two must refuse
//! clear text at every moment, also if `up` is interrupted. So the servers stop refusing it only after every HAProxy has the
//! filter, and they refuse it again before any HAProxy's file loses the filter. The option is dynamic, and no server restarts.

use super::Settings;
use crate::Result;
use crate::common::security::{exceptions, exceptions_path};
use crate::common::{haproxy, mariadb};
use crate::file::{Kind, Network, Role, Site, Source};
use crate::host::cmd;
use crate::steps::files::{self, File};
use crate::steps::{Change, Run, Step, Steps, follow_up, in_turn, on_each, refuse_unless};

const OPTION: &str = "require_secure_transport";
const ACCOUNTS: &str = "accounts_without_tls";
const NETWORKS: &str = "networks_without_tls";
/// HAProxy reads 64 words of a line.
const ACCOUNTS_MAX: usize = 50;

/// The file with which a host's server leaves the check to HAProxy.
pub fn option_file(site: &Site, host: &str) -> Option<File> {
    let text = format!(
        "# HAProxy requires TLS instead, because the site has exceptions.\n[mysqld]\n{OPTION} = OFF\n"
    );
    let is_needed = exceptions(site).is_some() && site.hosts[host].role == Role::Controller;
    is_needed.then(|| File::new(exceptions_path(site), &text))
}

pub fn validate(settings: &Settings, site: &Site, source: &Source<'_>) -> Result<()> {
    let (accounts, networks) = (
        &settings.accounts_without_tls,
        &settings.networks_without_tls,
    );
    let key = match (accounts.is_empty(), networks.is_empty()) {
        (true, true) => return Ok(()),
        (true, false) => NETWORKS,
        (false, _) => ACCOUNTS,
    };
    let require = |holds, key, message: &str, help: &str| {
        source.require(holds, &["security", key], message, help)
    };
    require(
        matches!(site.kind(), Kind::Galera),
        key,
        &format!("a site with [storage] does not support `{key}`"),
        "remove the line; tls = \"optional\" admits all clients without TLS",
    )?;
    require(
        settings.tls.is_required() && stated_option(site).is_none(),
        key,
        &format!("`{key}` needs tls = true, and no `{OPTION}` in [mariadb]"),
        "require TLS of the other clients, or remove the line",
    )?;
    require(
        settings.firewall,
        key,
        &format!("`{key}` needs the firewall, which keeps clients from the servers' own addresses"),
        "remove firewall = false",
    )?;
    require(
        accounts.len() <= ACCOUNTS_MAX,
        ACCOUNTS,
        &format!("there are more than {ACCOUNTS_MAX} accounts"),
        &format!("list their networks in `{NETWORKS}` instead"),
    )?;
    for account in accounts {
        source.check_name(&["security", ACCOUNTS], account, "_-.")?;
        require(
            !mariadb::INTERNAL_ACCOUNTS.contains(&account.as_str()),
            ACCOUNTS,
            &format!("`{account}` is an internal database account"),
            "give the application an account of its own",
        )?;
    }
    let hosts = site.hosts.values().filter_map(|host| host.address);
    let admitted = settings.client_networks.clone();
    let admitted = admitted.map(|clients| Vec::from_iter(hosts.map(Network::from).chain(clients)));
    for network in networks {
        let is_admitted = |all: &Vec<Network>| all.iter().any(|other| other.overlaps(*network));
        require(
            network.address.is_ipv6() == site.is_ipv6(),
            NETWORKS,
            &format!("{network} is of another IP version than the virtual address"),
            "list the networks from which the clients connect to the virtual address",
        )?;
        require(
            admitted.as_ref().is_none_or(is_admitted),
            NETWORKS,
            &format!("{network} cannot reach the database"),
            "add it to `client_networks` too",
        )?;
    }
    Ok(())
}

/// One line for each exception, for `quorate check`.
pub fn warnings(site: &Site) -> Vec<String> {
    let Some(settings) = exceptions(site) else {
        return Vec::new();
    };
    let declared = mariadb::access::declared(site);
    let accounts = settings.accounts_without_tls.iter().map(|account| {
        match declared.contains_key(account.as_str()) {
            true => format!("for the account {account}"),
            false => format!("for the account {account}, which the site file does not declare"),
        }
    });
    let networks = settings.networks_without_tls.iter();
    accounts
        .chain(networks.map(|network| format!("from {network}")))
        .map(|who| format!("clear text is accepted: SQL {who}"))
        .collect()
}

/// The option's value in `[mariadb]`.
fn stated_option(site: &Site) -> Option<String> {
    let mut options = site.mariadb.iter();
    let (_, value) = options
        .find(|(name, _)| mariadb::normalized(name).trim_start_matches("loose_") == OPTION)?;
    crate::file::setting_text(value)
}

fn has_option_file(run: &Run<'_>, host: &str) -> Result<bool> {
    run.succeeds(host, &cmd!["test", "-e", exceptions_path(run.site)])
}

/// Whether a host's server refuses clear text. `None` if it does not run.
fn running_value(run: &Run<'_>, host: &str) -> Result<Option<bool>> {
    if !run.succeeds(host, &mariadb::is_running())? {
        return Ok(None);
    }
    let value = mariadb::sql(run, host, &format!("SHOW GLOBAL VARIABLES LIKE '{OPTION}'"))?;
    Ok(Some(value.trim().ends_with("ON")))
}

/// A server that is starting or stopping is waited for, because it may have read the earlier files.
fn set_running_value(run: &Run<'_>, step: &Step<'_>, refuses: bool) -> Result<()> {
    run.wait(step, || {
        if running_value(run, step.host)? == Some(!refuses) {
            mariadb::sql(run, step.host, &format!("SET GLOBAL {OPTION} = {refuses}"))?;
        }
        Ok(())
    })
}

/// A controller that is down would return with the check in the other place, and a client could then pass both.
pub fn inspect(run: &Run<'_>) -> Result<()> {
    let controllers = run.site.controllers();
    let Some(absent) = controllers
        .iter()
        .find(|host| run.seen.absent.contains(**host))
    else {
        return Ok(());
    };
    let has_files = run.each(&run.controllers(), |host| has_option_file(run, host))?;
    refuse_unless(
        !has_files.contains(&exceptions(run.site).is_none()),
        format!("{absent} is down, and a change of the exceptions from TLS needs all servers"),
        "start it; if it will not return, replace it in the site file",
    )
}

/// The mark of a host whose running server may still accept clear text, although its option file is gone.
const WITHDRAWING: &str = "tls.withdrawing";

/// If the site has no exceptions, makes the servers refuse clear text themselves. HAProxy's files have not changed yet.
pub fn withdraw<'a>(run: &'a Run<'a>) -> Steps<'a> {
    let is_off = |value: String| ["off", "false", "0"].contains(&value.to_lowercase().as_str());
    let refuses = run.site.tls().is_required() && !stated_option(run.site).is_some_and(is_off);
    let withdraw_on = |host| {
        let step = Step::new(host, "exceptions from TLS").patience_s(180);
        let check = move || {
            let is_needed = has_option_file(run, host)? || run.is_marked(host, WITHDRAWING)?;
            Ok(Change::unless(!is_needed, "end them"))
        };
        step.clone().ensure(check, move || {
            let remove = files::remove(&exceptions_path(run.site));
            run.execute(host, &cmd!["mark", WITHDRAWING].then(remove))?;
            set_running_value(run, &step, refuses)?;
            run.execute(host, &cmd!["unmark", WITHDRAWING])
        })
    };
    on_each(run.controllers(), withdraw_on).only_if(exceptions(run.site).is_none())
}

/// If the site has exceptions, makes the servers leave the check to HAProxy, which has been reloaded.
pub fn grant<'a>(run: &'a Run<'a>) -> Steps<'a> {
    let has_filter = follow_up(|| {
        let step = Step::new(run.lead(), "TLS required by HAProxy").journal(&[haproxy::UNIT]);
        run.wait(&step, || haproxy::checks_tls(run))?;
        // No later failure may bring settings without the filter back.
        run.execute_on(
            &run.controllers(),
            &files::forget_previous_of(haproxy::SETTINGS_FILE),
        )
    });
    let grant_on = |host| {
        let step = Step::new(host, "exceptions from TLS").patience_s(180);
        let write = files::write(run, &step, Vec::from_iter(option_file(run.site, host)));
        let check = move || {
            let refuses = running_value(run, host)? == Some(true);
            Ok(Change::unless(!refuses, "let HAProxy decide who needs TLS"))
        };
        in_turn([
            write,
            step.clone()
                .ensure(check, move || set_running_value(run, &step, false)),
        ])
    };
    in_turn([has_filter, on_each(run.controllers(), grant_on)])
        .only_if(exceptions(run.site).is_some())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::blueprint::tests::database_example;
    use crate::host::scripted::Scripted;
    use crate::services::tests::{inputs, with_exceptions};

    #[test]
    fn the_exceptions_neither_begin_nor_end_while_a_server_is_down() {
        let is_refused = |text: &str, has_file: &str| {
            let (inputs, hosts) = (inputs(text), Scripted::default().on("holds test", has_file));
            let mut run = hosts.run(&inputs);
            Arc::make_mut(&mut run.seen).absent.insert("db2".into());
            inspect(&run).is_err()
        };
        let (with, without) = (with_exceptions(), database_example());
        assert!(is_refused(&with, "") && is_refused(&without, "yes"));
        assert!(!is_refused(&with, "yes") && !is_refused(&without, ""));
    }

    #[test]
    fn a_run_that_was_interrupted_after_the_file_still_changes_the_running_server() {
        let hosts = Scripted::default()
            .on("db1: holds is_marked tls.withdrawing", "yes")
            .on("holds pidof", "yes")
            .on("SHOW GLOBAL", "require_secure_transport\tOFF\n")
            .after("db1: unmark")
            .on("db1: holds is_marked tls.withdrawing", "");
        let inputs = inputs(&database_example());
        let run = hosts.run(&inputs);
        run.perform(withdraw(&run)).unwrap();
        hosts.assert_order(&["require_secure_transport = true", "db1: unmark"]);
    }

    #[test]
    fn an_account_that_may_be_mistyped_is_named() {
        let (site, _) = inputs(&with_exceptions().replace("tls = [\"app\"]", "tls = [\"ap\"]"));
        assert!(warnings(&site)[0].ends_with("ap, which the site file does not declare"));
    }
}
