//! `quorate up`: makes the hosts match the site.
//!
//! Every step derives what to do from the hosts, never from an earlier step of the same run. An interrupted run therefore needs no recovery.

mod adopt;
mod hosts;
mod members;
mod preflight;
mod upgrade;

use std::path::PathBuf;

use quorate_model::crm;

pub use crate::steps::{Change, Operator, Progress};
pub(crate) use hosts::wanted_packages;

use crate::file::Site;
use crate::host::{Access, Connected, Remote, cmd};
use crate::render::{self, Part};
use crate::secrets::Secrets;
use crate::services::shared_disk::Storage;
use crate::services::{self, Service, security};
use crate::steps::{Run, Step, configuration, restart};
use crate::{Problem, Result};

const SCRIPTS: &str = include_str!("scripts.sh");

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
    /// Rebuild a lost site from its backups, up to this point.
    pub restore: Option<String>,
    /// Afterwards, update the packages on one host after the other.
    pub upgrades: bool,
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
    if options.adopts && site.kind().has_services() {
        let help = "create the site file with `quorate import`";
        return Err(Problem::input(
            "--adopt needs a site of servers, without controllers or [storage]",
            help,
        ));
    }
    if options.restore.is_some() && (site.backup.is_none() || site.storage.is_some()) {
        return Err(Problem::input(
            "--restore needs a site with controllers and [backup]",
            "with [storage], run `quorate up` and then `quorate database restore` on the active server",
        ));
    }
    if options.upgrades && !site.kind().has_services() {
        return Err(Problem::input(
            "--upgrade needs a site with controllers or [storage]",
            "put each server in standby, update its packages, and run `quorate online`",
        ));
    }
    let detected = site.assumed_distribution().map(|_| {
        let remote = Remote::new(options.access.clone())?;
        hosts::detect(&Run::new(
            site,
            secrets,
            &Connected { site, remote },
            operator,
        ))
    });
    let detected = detected.transpose()?;
    if let Some(warning) = detected.as_ref().and_then(Site::warning) {
        operator.warn(&warning);
    }
    let site = detected.as_ref().unwrap_or(site);
    let on_hosts = |work: fn(&Run<'_>) -> Result<()>| {
        let remote = Remote::new(options.access.clone())?;
        let connected = Connected { site, remote };
        let mut run = Run::new(site, secrets, &connected, operator);
        run.is_plan = options.is_plan;
        work(&run).map(|()| run.into_changes())
    };
    // A host that an interrupted update has left in standby comes first: the other steps wait for its services.
    let mut changes = match options.upgrades {
        true => on_hosts(upgrade::resume)?,
        false => Vec::new(),
    };
    changes.extend(round(site, secrets, own_configuration, options, operator)?);
    if options.upgrades {
        changes.extend(on_hosts(upgrade::all)?);
    }
    Ok(changes)
}

/// Runs all steps once. The move of a running site to TLS takes a second round.
fn round(
    site: &Site,
    secrets: &Secrets,
    own_configuration: Option<&str>,
    options: &Options,
    operator: &dyn Operator,
) -> Result<Vec<Change>> {
    let remote = Remote::new(options.access.clone())?;
    let connected = Connected { site, remote };
    let mut run = Run::new(site, secrets, &connected, operator);
    (run.is_plan, run.erasable) = (options.is_plan, &options.format);
    run.restores = options.restore.as_deref();
    let all = site.all_hosts();
    let parts = render::parts(site, secrets, own_configuration);
    let inspect = || run.each(&all, |host| hosts::inspect(&run, host, options.adopts));
    let (mut facts, mut changes) = (inspect()?, Vec::new());
    if let Some(first) = security::first_round(&run)? {
        changes = round(&first, secrets, own_configuration, options, operator)?;
        facts = inspect()?;
    }
    upgrade::refuse_if_unfinished(&run, options.upgrades)?;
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
        .and_then(|()| build(&run, lead, &facts, &parts))
        .map_err(|problem| match can_undo {
            true => adopt::put_back(&run, &expected, problem),
            false => problem,
        })?;
    // A service may not have synchronized what it was just told: RabbitMQ's file for a new vhost is empty after a power cut.
    let flush = adopt::forget().then(cmd!["sync", "-f", "/var/lib"]);
    run.each(&all, |host| {
        run.wait(&Step::new(host, "flush to disk"), || {
            run.execute(host, &flush)
        })
    })?;
    changes.extend(run.into_changes());
    Ok(changes)
}

/// Runs one step of every service.
fn each_service(run: &Run<'_>, step: impl Fn(&dyn Service) -> Result<()>) -> Result<()> {
    services::of(run.site).iter().try_for_each(|it| step(&**it))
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
    security::inspect_removal(run)?;
    each_service(run, |service| service.inspect(run, lead))?;
    if options.adopts {
        adopt::inspect(run, lead, facts, expected)?;
    }
    let is_checked = preflight::check(run, lead, facts, subject)?;
    run.each(&run.site.all_hosts(), |host| {
        hosts::packages(run, host)?;
        hosts::users(run, host)?;
        hosts::program(run, host, &options.program)?;
        hosts::autostart(run, host)
    })?;
    each_service(run, |service| service.before_files(run, lead))?;
    run.each(&run.site.all_hosts(), |host| hosts::files(run, host))?;
    if !is_checked && !run.is_plan {
        preflight::check(run, lead, facts, subject)?;
    }
    match options.adopts {
        true => adopt::release_resources(run, expected),
        false => Ok(()),
    }
}

fn build(run: &Run<'_>, lead: &str, facts: &[hosts::Facts], parts: &[Part]) -> Result<()> {
    each_service(run, |service| service.prepare(run, lead))?;
    members::form(run, lead, facts)?;
    members::reload_daemons(run, lead)?;
    each_service(run, |service| service.joined(run, lead))?;
    services::backup::remove(run, lead)?;
    configuration::apply(run, lead, &parts[0])?;
    each_service(run, |service| service.refresh(run, lead))?;
    // Before the waits: a changed file may be what a service needs in order to start.
    if run.site.kind().has_services() {
        restart::retry_failed(run, lead, &generated_resources(run))?;
    }
    each_service(run, |service| service.start(run, lead))?;
    each_service(run, |service| service.finish(run, lead))?;
    configuration::remove_others(run, lead, parts)?;
    members::verify(run, lead)
}

/// The IDs of the services' primitives, without fence devices.
fn generated_resources(run: &Run<'_>) -> Vec<String> {
    let parts = render::parts(run.site, run.secrets, None).into_iter();
    let document = crm::parse(&String::from_iter(parts.map(|part| part.text))).0;
    let primitives = document.configuration().primitives();
    let services = primitives.filter(|it| it.class.as_deref() != Some("stonith"));
    Vec::from_iter(services.map(|it| it.id.clone()))
}
