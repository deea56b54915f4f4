//! Starts a service: its store, its tables, its resources, and its restarts behind HAProxy.

use super::{OpenStack, existing};
use crate::Result;
use crate::file::in_url;
use crate::host::{Script, cmd, sh};
use crate::services::{Service, haproxy, keystone, rabbitmq};
use crate::steps::configuration::{self, Part};
use crate::steps::restart::Unit;
use crate::steps::{Change, Run, Step, guard, insist, mark};

const SCRIPTS: &str = include_str!("scripts.sh");

fn store_step<'a>(host: &'a str, service: &OpenStack<'_>, store: &str) -> Step<'a> {
    let name = service.name;
    Step::new(host, format!("{name} store")).hint(format!(
        "mount the same file system at {store} on all controllers, and give the user `{name}` the same ID on each"
    ))
}

pub fn inspect_store(run: &Run<'_>, service: &OpenStack<'_>, store: &str) -> Result<()> {
    run.each(&run.controllers(), |host| {
        let exists = run.holds(host, &cmd!["test", "-d", store])?;
        insist(exists, format!("{store} is not a directory"), "")
            .map_err(|problem| run.explain(&store_step(host, service, store), problem))
    })
    .map(drop)
}

/// A file that the service's user creates on one controller must be there, and be that user's, on all the others.
pub fn prepare_store(
    run: &Run<'_>,
    lead: &str,
    service: &OpenStack<'_>,
    store: &str,
) -> Result<()> {
    let (name, controllers) = (service.name, run.controllers());
    let file = format!("{store}/.quorate-shared");
    let is_seen = sh!(is_owned_by, name, file);
    let first = run.first_where(&controllers, &is_seen)?.unwrap_or(lead);
    run.ensure_that(
        &store_step(first, service, store),
        &is_seen,
        &format!("give {store} to the user `{name}`"),
        &sh!(claim_store, name, store, file),
    )?;
    run.each(&controllers, |host| {
        // A network file system may cache that a file does not exist.
        run.wait(&store_step(host, service, store).patience_s(70), || {
            let message = format!("{store} is not the directory that {first} has");
            insist(run.holds(host, &is_seen)?, message, "")
        })
    })
    .map(drop)
}

/// Lines of the site file as commands of the service's user.
fn commands(service: &OpenStack<'_>, lines: &[String]) -> Script {
    let user = (service.settings.openstack).then_some(["as_user", service.name]);
    let command = |line: &String| cmd![user, Vec::from_iter(line.split_whitespace())].quietly();
    lines.iter().map(command).collect()
}

/// Within a release, OpenStack's schema changes only add, so the controllers that have not been updated keep working.
pub fn upgrade_tables(
    run: &Run<'_>,
    lead: &str,
    service: &OpenStack<'_>,
    host: &str,
) -> Result<()> {
    let script = commands(service, &service.settings.upgrade);
    if !service.settings.run || script == Script::default() {
        return Ok(());
    }
    let step = Step::new(host, format!("{} tables", service.name));
    run.once(&step, || {
        service
            .component
            .map_or(Ok(()), |it| it.before_upgrade(run, lead))?;
        run.execute(host, &script)
    })
}

pub fn inspect_tables(run: &Run<'_>, lead: &str, service: &OpenStack<'_>) -> Result<()> {
    if service.settings.awaits_import {
        let is_new = configuration::recorded(run, service.name)?.is_empty();
        return insist(
            is_new,
            format!(
                "--before-import would stop {}, which this site already runs",
                service.name
            ),
            "use it on new hosts",
        );
    }
    // A problem without advice is a database that does not run yet.
    match (service.settings.run && !run.seen.members.is_empty())
        .then(|| existing::examine(run, lead, service))
    {
        Some(Err(problem)) if !problem.help.is_empty() => Err(problem),
        _ => Ok(()),
    }
}

pub fn set_up(run: &Run<'_>, lead: &str, service: &OpenStack<'_>) -> Result<()> {
    let name = service.name;
    let script = service.component.map(|it| it.setup(run.site));
    let script = (script.unwrap_or_default()).then(commands(service, &service.settings.setup));
    if script == Script::default() {
        return Ok(());
    }
    let tables = existing::done_mark(name);
    // Every controller has the mark, so that it outlasts the replacement of one.
    let marks = || run.each(&run.controllers(), |host| run.is_marked(host, &tables));
    let check = || {
        let marks = marks()?;
        if marks.contains(&true) {
            return Ok(Change::unless(
                !marks.contains(&false),
                "record them on all controllers",
            ));
        }
        Ok(Some(
            existing::examine(run, lead, service)?.map_or(Change::to("create them"), |it| {
                Change::to("save the existing ones, and take them over").asking(it.question)
            }),
        ))
    };
    run.ensure(&Step::new(lead, format!("{name} tables")), check, || {
        if !marks()?.contains(&true) {
            if let Some(adoption) = existing::examine(run, lead, service)? {
                adoption.apply(run, lead, name)?;
            }
            run.execute(
                lead,
                &mark(&existing::begun_mark(name))
                    .then(script)
                    .then(mark(&tables)),
            )?;
        }
        run.execute_on(&run.controllers(), &mark(&tables))
    })
}

pub fn start(run: &Run<'_>, lead: &str, service: &OpenStack<'_>) -> Result<()> {
    let name = service.name;
    if !service.has_early_tables() {
        set_up(run, lead, service)?;
    }
    // Before the start: a daemon exits if Keystone rejects its user.
    if service.keystone_user() == Some(name) {
        let _alone = (!run.is_plan).then(|| run.alone());
        keystone::register(run, lead, name)?;
    }
    let text = service.resources(run.site, run.secrets);
    configuration::apply(run, lead, &Part::new(name, text))
}

pub fn wait_for_units(run: &Run<'_>, lead: &str, service: &OpenStack<'_>) -> Result<()> {
    service
        .own_units()
        .into_iter()
        .filter(|it| !run.seen.stopped.contains(*it))
        .try_for_each(|unit| {
            let hosts = match service.settings.is_single(unit) {
                true => vec![lead],
                false => run.serving(run.controllers()),
            };
            (run.each(&hosts, |host| wait_ready(run, service, unit, host))).map(drop)
        })
}

fn restart_in_turn(run: &Run<'_>, lead: &str, service: &OpenStack<'_>) -> Result<()> {
    service.own_units().into_iter().try_for_each(|unit| {
        let own = Unit::systemd(unit);
        own.in_turn(run, "restart", |host| {
            if !service.settings.is_single(unit) {
                guard::wait_until_spare(run, lead, &[unit.to_owned()], host)?;
            }
            service.restart(run, lead, &own, host)
        })
    })
}

/// Changes the catalog to TLS once all services have the CA. Those that call others remember the endpoints, so they restart again.
pub fn move_endpoints(run: &Run<'_>, lead: &str) -> Result<()> {
    if !run.site.tls().is_offered() {
        return Ok(());
    }
    let mut callers = super::all(run.site);
    callers.retain(|it| it.keystone_user() == Some(it.name));
    let units = callers.iter().flat_map(OpenStack::own_units);
    let requests = Script::from_iter(units.map(|unit| Unit::systemd(unit).request()));
    keystone::move_endpoints(run, lead, &requests)?;
    // Restarts that wait for a host are still marked.
    match run.is_plan || run.serving(run.controllers()).len() < 2 {
        true => Ok(()),
        false => callers
            .iter()
            .try_for_each(|it| restart_in_turn(run, lead, it)),
    }
}

/// Waits until a unit works on a host, or on any controller if it runs on one at a time.
pub fn wait_ready(run: &Run<'_>, service: &OpenStack<'_>, unit: &str, host: &str) -> Result<()> {
    let step = Step::new(host, format!("{unit} ready")).journal(&[unit]);
    run.wait(&step.patience_s(300), || {
        let is_active = &Unit::systemd(unit).is_running;
        let running = match service.settings.is_single(unit) {
            true => run.first_where(&run.controllers(), is_active)?,
            false => None,
        };
        let host = running.unwrap_or(host);
        let Some(api) = service.settings.api_of(unit) else {
            // Of a unit that the site file declares, it is not known whether it uses a broker.
            let check = match service.settings.is_built_in(unit) {
                true => sh!(reaches_a_broker, unit, rabbitmq::port(run.site)),
                false => sh!(stays_active, unit),
            };
            return run.execute(host, &check);
        };
        let url = api.health_url(&in_url(run.site.address_of(host)));
        let options = ["-fsS", "--noproxy", "*", "-m", "30", "-o", "/dev/null"];
        run.execute(host, &cmd!["curl", options, url])?;
        haproxy::is_served(run, unit, host)
    })
}
