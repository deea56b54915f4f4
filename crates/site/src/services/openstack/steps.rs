//! Starts a service: its store, its tables, its resources, and its restarts behind HAProxy.

use super::{OpenStack, existing, keystone};
use crate::common::{haproxy, rabbitmq};
use crate::file::in_url;
use crate::host::{Script, cmd, sh};
use crate::services::{self, Service};
use crate::steps::configuration::{self, Part};
use crate::steps::restart::Unit;
use crate::steps::{
    Change, Run, Step, Steps, follow_up, guard, in_turn, mark, refuse_unless, require,
};
use crate::{ErrorKind, Result};

const SCRIPTS: &str = include_str!("scripts.sh");

fn store_step<'a>(host: &'a str, service: &OpenStack<'_>, store: &str) -> Step<'a> {
    let name = service.name;
    Step::new(host, format!("{name} store")).hint(format!(
        "mount the same file system at {store} on all controllers, and give the user `{name}` the same ID on each"
    ))
}

pub fn inspect_store(run: &Run<'_>, service: &OpenStack<'_>, store: &str) -> Result<()> {
    run.each(&run.controllers(), |host| {
        let exists = run.succeeds(host, &cmd!["test", "-d", store])?;
        require(exists, format!("{store} is not a directory"))
            .map_err(|error| run.explain(&store_step(host, service, store), error))
    })
    .map(drop)
}

/// A file that the service's user creates on one controller must be there, and be that user's, on all the others.
pub fn prepare_store<'a>(
    run: &'a Run<'a>,
    service: &'a OpenStack<'a>,
    store: &'a str,
) -> Steps<'a> {
    let (name, file) = (service.name, format!("{store}/.quorate-shared"));
    let is_seen = sh!(is_owned_by, name, file);
    store_step(run.lead(), service, store).choose(move || {
        let first = run
            .first_where(&run.controllers(), &is_seen)?
            .unwrap_or(run.lead());
        let claim = run.ensure_that(
            &store_step(first, service, store),
            &is_seen,
            &format!("give {store} to the user `{name}`"),
            &sh!(claim_store, name, store, file),
        );
        let wait = move |host: &str| {
            // A network file system may cache that a file does not exist.
            run.wait(&store_step(host, service, store).patience_s(70), || {
                let message = format!("{store} is not the directory that {first} has");
                require(run.succeeds(host, &is_seen)?, message)
            })
        };
        Ok(in_turn([
            claim,
            follow_up(|| run.each(&run.controllers(), wait).map(drop)),
        ]))
    })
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
        let is_new =
            run.site.is_standby() || configuration::recorded(run, service.name)?.is_empty();
        return refuse_unless(
            is_new,
            format!(
                "--before-import would stop {}, which this site already runs",
                service.name
            ),
            "use it on new hosts",
        );
    }
    // Any other error is a database that does not run yet.
    match (service.settings.run && !run.seen.members.is_empty())
        .then(|| existing::examine(run, lead, service))
    {
        Some(Err(error)) if error.kind != ErrorKind::Failed => Err(error),
        _ => Ok(()),
    }
}

pub fn set_up<'a>(run: &'a Run<'a>, service: &'a OpenStack<'a>) -> Steps<'a> {
    let (lead, name) = (run.lead(), service.name);
    let script = service.component.map(|it| it.setup(run.site));
    let script = (script.unwrap_or_default()).then(commands(service, &service.settings.setup));
    if script == Script::default() {
        return Steps::default();
    }
    let tables = move || existing::done_mark(name);
    // Every controller has the mark, so that it outlasts the replacement of one.
    let marks = move || run.each(&run.controllers(), |host| run.is_marked(host, &tables()));
    let check = move || {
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
    Step::new(lead, format!("{name} tables"))
        .usually("create them")
        .ensure(check, move || {
            if !marks()?.contains(&true) {
                if let Some(adoption) = existing::examine(run, lead, service)? {
                    adoption.apply(run, lead, name)?;
                }
                run.execute(
                    lead,
                    &mark(&existing::begun_mark(name))
                        .then(script)
                        .then(mark(&tables())),
                )?;
            }
            run.execute_on(&run.controllers(), &mark(&tables()))
        })
}

pub fn start<'a>(run: &'a Run<'a>, service: &'a OpenStack<'a>) -> Steps<'a> {
    let (name, text) = (service.name, service.resources(run.site, run.secrets));
    in_turn([
        set_up(run, service).only_if(!service.has_early_tables()),
        // Before the start: a daemon exits if Keystone rejects its user.
        keystone::register(run, name)
            .alone()
            .only_if(service.keystone_user() == Some(name)),
        configuration::apply(run, Part::new(name, text)),
    ])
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
        run.perform(own.in_turn(run, "restart", |host| {
            if !service.settings.is_single(unit) {
                guard::wait_until_spare(run, lead, &[unit.to_owned()], host)?;
            }
            services::restart(run, lead, service, &own, host)
        }))
    })
}

/// Changes the catalog to TLS or to another way in, once all services are ready for that. Those that call others remember the endpoints, so they restart again.
pub fn move_endpoints<'a>(run: &'a Run<'a>) -> Steps<'a> {
    let mut callers = super::all(run.site);
    callers.retain(|service| service.keystone_user() == Some(service.name));
    let units = callers.iter().flat_map(OpenStack::own_units);
    let requests = Script::from_iter(units.map(|unit| Unit::systemd(unit).request()));
    let restart = follow_up(move || {
        callers
            .iter()
            .try_for_each(|caller| restart_in_turn(run, run.lead(), caller))
    });
    in_turn([
        keystone::move_endpoints(run, requests).unlisted_if(run.is_new_site()),
        // Restarts that wait for a host are still marked.
        restart.only_if(run.serving(run.controllers()).len() >= 2),
    ])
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
