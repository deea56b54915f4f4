//! The move to TLS, changes of the CA and of the token keys, the renewal and the firewall.

use quorate_credentials::certificate::split;

use super::{
    FIREWALL_UNIT, RENEWAL_FILE, RENEWAL_UNIT, Security, Tls, authorities, issuer_file,
    trusted_file,
};
use crate::Result;
use crate::common::keystone;
use crate::common::security::{TRUSTED_FILE, renew_on};
use crate::file::{Kind, Role, Site};
use crate::host::{cmd, sh};
use crate::steps::restart::Unit;
use crate::steps::{Change, Run, Step, Steps, files, in_turn, mark, on_each, refuse_unless};

const SCRIPTS: &str = include_str!("scripts.sh");

/// The mark of a site whose services have begun to use TLS.
const OFFERED: &str = "tls.offered";
/// The mark of a site whose own services all use TLS, so that its servers can refuse clear text.
const REQUIRED: &str = "tls.required";

fn hosts<'a>(run: &Run<'a>) -> Vec<&'a str> {
    run.names(|role| role != Role::Witness)
}

fn is_running_site(run: &Run<'_>) -> Result<bool> {
    let member = run.first_where(&run.all_hosts(), &cmd!["is_member"])?;
    Ok(member.is_some())
}

/// A running control plane moves to TLS in two rounds. Returns the site of the first, in which the servers accept both.
pub fn first_round(run: &Run<'_>) -> Result<Option<Site>> {
    let site = run.site;
    let is_needed = site.tls().is_required()
        && matches!(site.kind(), Kind::Galera)
        && is_running_site(run)?
        && run.marked(&hosts(run), REQUIRED)?.is_none();
    Ok(is_needed.then(|| {
        let mut first = site.clone();
        (first.security.iter_mut()).for_each(|it| it.tls = Tls::Optional);
        first
    }))
}

/// Refuses a site file that has lost its `[security]`: the hosts would keep half of it.
pub fn inspect_removal(run: &Run<'_>) -> Result<()> {
    if run.site.security.is_some() || !run.site.kind().has_services() {
        return Ok(());
    }
    let secured = run.first_where(&hosts(run), &cmd!["test", "-e", RENEWAL_FILE])?;
    refuse_unless(
        secured.is_none(),
        "the hosts were set up with [security], but the site file has no such table",
        "put it back; tls = \"optional\" and firewall = false open the site to clients",
    )
}

pub fn inspect(run: &Run<'_>) -> Result<()> {
    let (site, all) = (run.site, hosts(run));
    refuse_unless(
        site.tls().is_offered() || run.marked(&all, OFFERED)?.is_none(),
        "the site uses TLS, which cannot be turned off",
        "set tls = \"optional\" in [security] to admit clients without TLS",
    )?;
    let check_routes = |host: &str| {
        let own = site.address_of(host).to_string();
        all.iter().try_for_each(|peer| {
            let source = run.sh(host, &sh!(source_address, site.address_of(peer).to_string()))?;
            refuse_unless(
                ["", &own].contains(&source.trim()),
                format!("{host} connects to {peer} from {}, but [security] admits only its address {own}", source.trim()),
                "give the route that source address, or correct `address` in the site file",
            )
        })
    };
    run.each(&all, check_routes).map(drop)
}

/// Asks before a running site begins to use TLS, and again before it refuses clear text.
pub fn record_level<'a>(run: &'a Run<'a>) -> Steps<'a> {
    let tls = run.site.tls();
    let record = |name: &'a str, summary: &'a str, question: Option<&'a str>| {
        let check = move || {
            let marks = run.each(&hosts(run), |host| run.is_marked(host, name))?;
            let is_change = !marks.contains(&true) && is_running_site(run)?;
            let question = question.filter(|_| is_change).map(str::to_owned);
            let summary = if marks.contains(&true) {
                "record it on all hosts"
            } else {
                summary
            };
            Ok(Change::unless(!marks.contains(&false), summary).map(|it| it.asking(question)))
        };
        Step::new(run.lead(), "tls").ensure(check, move || run.execute_on(&hosts(run), &mark(name)))
    };
    let question = "all brokers will stop together once, and no message is delivered until they are back; \
            the other services restart in turn, and the catalog changes to https, for which clients need the CA from `quorate render --client`";
    let has_brokers = !run.brokers().is_empty();
    let offer = record(OFFERED, "begin to use it", has_brokers.then_some(question));
    let question = "clients without TLS will be refused, and the servers restart for that; \
        to move clients outside the site first, set tls = \"optional\"";
    let require = record(REQUIRED, "refuse clear text", Some(question));
    in_turn([
        offer.only_if(tls.is_offered()),
        require.only_if(tls.is_required()),
    ])
}

/// Before a CA is dropped, all hosts trust the new signing CA, and then all have a certificate from it.
pub fn change_authority<'a>(run: &'a Run<'a>) -> Steps<'a> {
    Step::new(run.lead(), "certificate authority").choose(move || {
        let (wanted, all) = (authorities::trusted(run.secrets), hosts(run));
        let found = all.iter().copied().zip(run.each(&all, |host| trusted_on(run, host))?);
        let found = Vec::from_iter(found.filter(|(_, trusted)| !trusted.is_empty()));
        let Some(signing) = wanted.first() else {
            return Ok(Steps::default());
        };
        let is_settled = |trusted: &[String]| trusted.contains(signing) && trusted.iter().all(|it| wanted.contains(it));
        if found.iter().all(|(_, trusted)| is_settled(trusted)) {
            return Ok(Steps::default());
        }
        let question = "the new CA is unknown to the site, so clients outside it will fail until they get the files of `quorate render --client`";
        let is_unknown = found.iter().all(|(_, trusted)| !trusted.contains(signing));
        let trust = found.iter().enumerate().map(|(index, (host, trusted))| {
            let (host, signing, step) = (*host, signing.clone(), Step::new(host, "trust the new CA"));
            let check = move || {
                let change = Change::unless(trusted_on(run, host)?.contains(&signing), "add it");
                Ok(change.map(|it| it.asking((is_unknown && index == 0).then(|| question.to_owned()))))
            };
            let write = files::write(run, &step, vec![trusted_file(&[trusted, &wanted[..1]].concat())]);
            in_turn([step.ensure(check, || run.perform(write)), renew_on(run, host)])
        });
        let sign = found.iter().map(|(host, _)| {
            let step = Step::new(host, "sign with the new CA");
            in_turn([files::write(run, &step, vec![issuer_file(run.secrets)]), renew_on(run, host)])
        });
        Ok(in_turn(trust.chain(sign)))
    })
}

/// The CAs that a host with certificates trusts.
fn trusted_on(run: &Run<'_>, host: &str) -> Result<Vec<String>> {
    Ok(
        match run.succeeds(host, &cmd!["test", "-e", super::ISSUER_FILE])? {
            true => split(&run.sh(host, &cmd!["read_if_present", TRUSTED_FILE])?),
            false => Vec::new(),
        },
    )
}

/// No controller may sign with a key of new settings before all accept it.
pub fn accept_token_keys<'a>(run: &'a Run<'a>, security: &Security<'_>) -> Steps<'a> {
    on_each(run.controllers(), |host| {
        let (step, settings) = (
            Step::new(host, "token keys"),
            security.renewal(run.site, run.secrets, host),
        );
        let command = |check: Option<&str>| {
            cmd!["quorate", "renew", "--accept", "--config", "-", check].with_input(&settings)
        };
        let accept = run.ensure_that(
            &step,
            &command(Some("--check")),
            "accept the new ones",
            &command(None),
        );
        step.choose(move || {
            let is_changed = run.is_marked(host, keystone::KEYS)?
                && run.sh(host, &cmd!["read_if_present", RENEWAL_FILE])? != settings;
            Ok(accept.only_if(is_changed))
        })
    })
}

pub fn schedule<'a>(run: &'a Run<'a>) -> Steps<'a> {
    on_each(hosts(run), |host| {
        run.ensure_that(
            &Step::new(host, "renewal at boot"),
            &cmd!["systemctl", "-q", "is-enabled", RENEWAL_UNIT],
            "enable it",
            &cmd!["systemctl", "-q", "enable", RENEWAL_UNIT],
        )
    })
}

/// The first renewal had no cluster to report to.
pub fn report(run: &Run<'_>) -> Result<()> {
    let report = |host: &str| {
        run.wait(&Step::new(host, "expiry in status"), || {
            run.execute(host, &cmd!["quorate", "renew"].quietly())
        })
    };
    run.each(&hosts(run), report).map(drop)
}

pub fn firewall<'a>(run: &'a Run<'a>, is_wanted: bool) -> Steps<'a> {
    let outdated = Unit::systemd(FIREWALL_UNIT).mark();
    let (is_done, summary, change) = match is_wanted {
        true => (
            sh!(is_firewall_current, FIREWALL_UNIT, outdated),
            "load its rules",
            sh!(load_firewall, FIREWALL_UNIT, outdated),
        ),
        false => (
            cmd!["is_unit_off", FIREWALL_UNIT],
            "remove its rules",
            cmd!["systemctl", "-q", "disable", "--now", FIREWALL_UNIT],
        ),
    };
    on_each(run.all_hosts(), |host| {
        let step = Step::new(host, "firewall").journal(&[FIREWALL_UNIT]);
        run.ensure_that(&step, &is_done, summary, &change)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ErrorKind;
    use crate::blueprint::tests::example;
    use crate::host::scripted::Scripted;
    use crate::services::tests::inputs;

    #[test]
    fn only_a_running_site_without_tls_needs_a_first_round() {
        let inputs = inputs(&example());
        let first = |hosts: Scripted| first_round(&hosts.run(&inputs)).unwrap().map(|it| it.tls());
        let running = || Scripted::default().on("c2: holds is_member", "yes");
        assert_eq!(first(Scripted::default()), None);
        assert_eq!(first(running()), Some(Tls::Optional));
        assert_eq!(
            first(running().on("t1: holds is_marked tls.required", "yes")),
            None
        );
    }

    #[test]
    fn a_running_site_is_not_moved_to_tls_without_consent() {
        let mut hosts = Scripted::default().on("holds is_member", "yes");
        hosts.refuses = true;
        let inputs = inputs(&example());
        let run = hosts.run(&inputs);
        let error = run.perform(record_level(&run)).unwrap_err();
        assert_eq!(error.kind, ErrorKind::NotConfirmed);
        assert!(error.message.contains("all brokers will stop together"));
        assert!(hosts.calls(": mark ").is_empty());
    }

    #[test]
    fn tls_cannot_be_turned_off_or_removed() {
        let hosts = Scripted::default().on("c2: holds", "yes");
        let off = inputs(&example().replace("tls = true", "tls = false"));
        assert!(
            inspect(&hosts.run(&off))
                .unwrap_err()
                .message
                .contains("cannot be turned off")
        );
        let removed = inputs(&crate::services::tests::without("[security]", &example()));
        assert!(inspect_removal(&hosts.run(&removed)).is_err());
    }
}
