//! `quorate up`: makes the hosts match the site.
//!
//! Every step derives what to do from the hosts, never from an earlier step of the same run. An interrupted run therefore needs no recovery.

mod adopt;
mod broker;
mod configuration;
mod database;
mod files;
mod hosts;
mod identity;
mod members;
mod preflight;
mod remote;
mod restart;
mod self_fencing;
mod services;
mod shared_disk;
mod step;

use std::path::PathBuf;
use std::sync::Mutex;

pub(crate) use hosts::wanted_packages;
pub use remote::{Access, Remote};
pub use step::{Change, Operator, Progress};

use crate::render::{self, names};
use crate::secrets::Secrets;
use crate::site::Site;
use crate::site::storage::Storage;
use crate::{Problem, Result};
use step::{Run, Step};

/// How to run.
#[derive(Debug)]
pub struct Options {
    /// How to reach the hosts.
    pub access: Access,
    /// Change nothing.
    pub is_plan: bool,
    /// Take over from a running Pacemaker.
    pub adopts: bool,
    /// Pacemaker's configuration as `import` read it.
    pub imported: Option<String>,
    /// The WWIDs of shared disks that may be erased.
    pub format: Vec<String>,
    /// The executable to copy to hosts that do not have Quorate.
    pub program: PathBuf,
}

/// Runs all steps, and returns the changes. `own_configuration` is the text of the site's `configuration` file.
pub fn up(
    site: &Site,
    secrets: &Secrets,
    own_configuration: Option<&str>,
    options: &Options,
    operator: &dyn Operator,
) -> Result<Vec<Change>> {
    let disks = Vec::from_iter(site.storage.iter().flat_map(Storage::all_disks));
    if let Some(unknown) = options.format.iter().find(|wwid| !disks.contains(wwid)) {
        let message = format!("--format names `{unknown}`, which is not a disk of the site");
        return Err(Problem::input(
            message,
            "give a WWID from [storage] in the site file",
        ));
    }
    if options.adopts && (!site.controllers().is_empty() || site.storage.is_some()) {
        let help = "create the site file with `quorate import`";
        return Err(Problem::input(
            "--adopt needs a site of servers, without controllers or [storage]",
            help,
        ));
    }
    let run = Run {
        site,
        secrets,
        remote: Remote::new(options.access.clone())?,
        is_plan: options.is_plan,
        operator,
        changes: Mutex::default(),
        planned_restarts: Mutex::default(),
    };
    let all = site.all_hosts();
    let parts = render::parts(site, secrets, own_configuration);
    let facts = run.each(&all, |host| hosts::inspect(&run, host, options.adopts))?;
    let lead = members::lead(&run, &facts)?;
    let subject = preflight::Subject {
        parts: &parts,
        own: own_configuration,
        program: &options.program,
    };
    let expected = adopt::Expected {
        wanted: &parts[0].text,
        imported: options.imported.as_deref(),
    };
    let can_undo = options.adopts && !options.is_plan && adopt::is_under_way(&run)?;
    prepare(&run, lead, &facts, options, &subject, &expected)
        .and_then(|()| build(&run, lead, &facts, options, &parts))
        .map_err(|problem| match can_undo {
            true => adopt::put_back(&run, &expected, problem),
            false => problem,
        })?;
    // A service may not have synchronized what it was just told: RabbitMQ's file for a new vhost is empty after a power cut.
    run.each(&all, |host| {
        run.wait(&Step::new(host, "flush to disk"), || {
            run.execute(host, &format!("{}; sync -f /var/lib", adopt::forget()))
        })
    })?;
    Ok(run.changes.into_inner().unwrap_or_default())
}

/// Checks everything that can be checked, and only then makes the hosts ready for the cluster.
fn prepare(
    run: &Run<'_>,
    lead: &str,
    facts: &[hosts::Facts],
    options: &Options,
    subject: &preflight::Subject<'_>,
    expected: &adopt::Expected<'_>,
) -> Result<()> {
    hosts::distinct_bmcs(run, lead)?;
    if options.adopts {
        adopt::inspect(run, lead, facts, expected)?;
    }
    let is_checked = preflight::check(run, lead, facts, subject)?;
    if let Some(storage) = &run.site.storage {
        shared_disk::inspect(run, storage, &options.format)?;
    }
    run.each(&run.site.all_hosts(), |host| {
        hosts::packages(run, host)?;
        hosts::program(run, host, &options.program)?;
        hosts::autostart(run, host)?;
        files::write(run, host)
    })?;
    if !is_checked && !run.is_plan {
        preflight::check(run, lead, facts, subject)?;
    }
    match options.adopts {
        true => adopt::release_resources(run, expected),
        false => Ok(()),
    }
}

fn build(
    run: &Run<'_>,
    lead: &str,
    facts: &[hosts::Facts],
    options: &Options,
    parts: &[render::Part],
) -> Result<()> {
    let site = run.site;
    // Before a new host joins: the cluster starts services on it at once.
    if !site.controllers().is_empty() {
        database::prepare_data(run)?;
        broker::prepare_data(run)?;
        services::share_keys(run, lead)?;
    }
    if let Some(storage) = &site.storage {
        shared_disk::prepare(run, storage, &options.format)?;
    }
    members::form(run, lead, facts)?;
    if let Some(storage) = &site.storage {
        shared_disk::start(run, storage, lead, &parts[0])?;
    } else if site.controllers().is_empty() {
        configuration::apply(run, lead, &parts[0])?;
    } else {
        control_plane(run, lead, parts)?;
    }
    configuration::remove_unused(run, lead, parts)?;
    members::verify(run, lead)
}

fn control_plane(run: &Run<'_>, lead: &str, parts: &[render::Part]) -> Result<()> {
    configuration::apply(run, lead, &parts[0])?;
    for unit in [names::PROXY, names::HEALTH_CHECK, names::CACHE] {
        restart::in_turn(run, lead, unit, &|_| Ok(()))?;
    }
    // Before the waits: a changed file may be what a service needs in order to start.
    restart::retry_failed(run, lead)?;
    database::wait_for_all(run)?;
    database::accounts(run, lead, database::Passwords::AlsoOld)?;
    restart::in_turn(run, lead, names::GALERA, &|_| database::wait_for_all(run))?;
    database::wait_for_writer(run, lead)?;
    broker::wait_for_all(run)?;
    broker::definitions(run, lead)?;
    restart::in_turn(run, lead, names::BROKER, &|_| broker::wait_for_all(run))?;
    broker::replicate_queues(run, lead)?;
    for (recipe, part) in run.site.running_services().into_iter().zip(&parts[1..]) {
        services::set_up(run, lead, recipe, part)?;
    }
    database::accounts(run, lead, database::Passwords::OnlyCurrent)
}
