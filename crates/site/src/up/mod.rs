//! `quorate up`: observes the hosts, plans, asks once, and acts.
//!
//! A plan follows from the hosts, never from an earlier run. An interrupted run therefore needs no recovery.

mod act;
mod adopt;
mod clients;

mod hosts;
mod members;
mod observe;
mod operated;
mod overrides;
mod packages;
mod preflight;
mod round;
mod sizes;
mod summary;
mod upgrade;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use quorate_model::cib::Primitive;
use quorate_model::crm;

pub use crate::plan::record::{Place, Record, Revision};
pub use crate::steps::{Change, Operator, Progress};
pub(crate) use hosts::wanted_packages;
pub use operated::Operated;
pub use summary::plan_text;

use crate::file::Site;
use crate::host::{Access, Connected, Lock, Remote, sh};
use crate::plan::Observed;
use crate::secrets::Secrets;
use crate::services::shared_disk::Storage;
use crate::services::{entrances, security};
use crate::steps::{Run, Step, side_by_side};
use crate::{Error, ErrorKind, Result, render};
use round::Round;

const SCRIPTS: &str = include_str!("scripts.sh");

/// Whether the hosts are changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Show the plan, and change nothing.
    Plan,
    /// Carry the plan out.
    Apply,
}

/// How to run.
#[derive(Debug)]
pub struct Options {
    /// How to reach the hosts.
    pub access: Access,
    /// Whether the hosts are changed.
    pub mode: Mode,
    /// Take over from a running Pacemaker.
    pub adopts: bool,
    /// Pacemaker's configuration as `import` read it.
    pub imported: Option<String>,
    /// The WWIDs of shared disks that may be erased.
    pub format: Vec<String>,
    /// Rebuild a lost site from its backups, up to this point.
    pub restore: Option<crate::Restore>,
    /// Afterwards, update the packages on one host after the other.
    pub upgrades: bool,
    /// Apply files that undo later changes, or that fail their verification.
    pub is_forced: bool,
    /// Install the services, and leave their databases empty.
    pub awaits_import: bool,
    /// The user, the machine and the path of the site file.
    pub by: String,
    /// The executable to copy to hosts that do not have Quorate.
    pub program: PathBuf,
}

/// What lasts for the whole command.
struct Job<'a> {
    options: &'a Options,
    /// The text of the site's `configuration` file.
    own: Option<&'a str>,
    connected: &'a Connected,
    /// The hosts that do not answer, each with the reason.
    unreachable: BTreeMap<String, Error>,
    locks: Vec<Lock>,
}

/// Runs all steps, and returns the changes. `own_configuration` is the text of the site's `configuration` file.
pub fn up(
    site: &Site,
    secrets: &Secrets,
    own_configuration: Option<&str>,
    options: &Options,
    operator: &dyn Operator,
) -> Result<Vec<Change>> {
    check_options(site, options)?;
    let destinations = site
        .hosts
        .iter()
        .filter_map(|(name, it)| Some((name.clone(), it.ssh.clone()?)));
    let mut connected = Connected {
        remote: Remote::new(options.access.clone())?,
        destinations: Mutex::new(destinations.collect()),
        scripts: "",
    };
    let (mut site, unreachable) = reach(&Run::new(site, secrets, &connected, operator))?;
    connected.scripts = site.distribution().scripts;
    let seen = Arc::new(Observed {
        absent: unreachable.keys().cloned().collect(),
        ..Observed::default()
    });
    let mut run = Run::new(&site, secrets, &connected, operator);
    run.seen = seen.clone();
    let measured = site
        .kind()
        .has_services()
        .then(|| sizes::measure(&run))
        .transpose()?;
    let (measured, round_trips) = measured.unzip();
    let is_standby = crate::common::other_site::is_standby(&run);
    site.other_site
        .iter_mut()
        .for_each(|settings| settings.is_standby = is_standby);
    // A standby's services could not write. They start with the first run after its promotion.
    for service in site
        .services
        .values_mut()
        .filter(|_| options.awaits_import || is_standby)
    {
        service.awaits_import = std::mem::take(&mut service.run);
    }
    site.sizes = site
        .sizes
        .zip(measured)
        .map(|(stated, measured)| stated.or(measured));
    site.detection_ms = site.detection_ms.max(site.least_detection_ms());
    let mut run = Run::new(&site, secrets, &connected, operator);
    (run.erasable, run.restores, run.is_forced) =
        (&options.format, options.restore.as_ref(), options.is_forced);
    run.seen = seen;
    if options.upgrades {
        run.command = "quorate up --upgrade";
    }
    let lock = |host| {
        Lock::take(&connected, host, &options.by, || {
            run.waiting(
                &Step::new(host, "lock"),
                "a command of an earlier run has not finished",
            );
        })
    };
    let locks = run
        .all_hosts()
        .into_iter()
        .filter(|_| options.mode == Mode::Apply)
        .map(lock)
        .collect::<Result<_>>()?;
    let job = Job {
        options,
        own: own_configuration,
        connected: &connected,
        unreachable,
        locks,
    };

    // The operator has agreed to the update that an interrupted run has left in standby.
    if options.upgrades && options.mode == Mode::Apply {
        upgrade::resume(&run)?;
    }
    upgrade::refuse_if_unfinished(&run, options.upgrades)?;
    let mut round = Round::plan(&job, &run)?;
    round.warnings().iter().for_each(|it| operator.warn(it));
    let mut planned = round.planned.clone();
    if options.upgrades {
        planned.extend(upgrade::plan(&round.run)?);
    }
    if options.mode == Mode::Plan {
        operator.show_plan(&planned);
        if let Some(measured) = measured {
            operator.inform(&sizes::table(&site, measured));
            round_trips
                .iter()
                .flatten()
                .for_each(|text| operator.inform(text));
        }
        return Ok(planned);
    }
    run.agreed = Arc::new(ask(planned, operator)?);
    round.run.agreed = run.agreed.clone();
    let mut changes = run.clone().into_changes();
    let with_both_protocols = security::first_round(&run)?;
    let with_both_ways = entrances::first_round(
        with_both_protocols.as_ref().unwrap_or(&site),
        &round.record.settings,
    );
    if let Some(first) = with_both_ways.or(with_both_protocols) {
        let mut with_both = run.clone();
        with_both.site = &first;
        changes.extend(Round::plan(&job, &with_both)?.act()?);
        round = Round::plan(&job, &run)?;
    }
    changes.extend(round.act()?);
    measured.map(|it| sizes::store(&run, it)).transpose()?;
    round.finish()?;
    if options.upgrades {
        run.perform(upgrade::steps(&run)?)?;
    }
    changes.extend(run.into_changes());
    Ok(changes)
}

fn check_options(site: &Site, options: &Options) -> Result<()> {
    let disks = Vec::from_iter(site.storage.iter().flat_map(Storage::all_disks));
    if let Some(unknown) = options.format.iter().find(|wwid| !disks.contains(wwid)) {
        let message = format!("--format names `{unknown}`, which is not a disk of the site");
        return Err(Error::input(
            message,
            "give a WWID from [storage] in the site file",
        ));
    }
    if options.adopts && site.kind().has_services() {
        let help = "create the site file with `quorate import`";
        return Err(Error::input(
            "--adopt needs a site of servers, without controllers or [storage]",
            help,
        ));
    }
    if options.restore.is_some() && site.backup.is_none() {
        return Err(Error::input(
            "--restore needs a site with [backup]",
            "use the site file of the lost site",
        ));
    }
    if options.upgrades && !site.kind().has_services() {
        return Err(Error::input(
            "--upgrade needs a site with controllers or [storage]",
            "put each server in standby, update its packages, and run `quorate online`",
        ));
    }
    Ok(())
}

/// The site on the distribution that its hosts run, and the hosts that do not answer.
fn reach(run: &Run<'_>) -> Result<(Site, BTreeMap<String, Error>)> {
    let (all, mut unreachable, mut detected) = (run.all_hosts(), BTreeMap::new(), None);
    for (host, answer) in all
        .iter()
        .zip(side_by_side(&all, |host| run.sh(host, &sh!(print_release))))
    {
        let explain = |error| {
            run.explain(
                &Step::new(host, "inspect").hint(crate::host::ROOT_HELP),
                error,
            )
        };
        match answer {
            Err(error) => drop(unreachable.insert((*host).to_owned(), explain(error))),
            Ok(release)
                if detected.is_none()
                    && run.site.assumed_distribution().is_some()
                    && !run.site.hosts[*host].role.is_witness() =>
            {
                detected = Some(
                    run.site
                        .on(hosts::distribution_of(&release).map_err(explain)?)?,
                );
            }
            Ok(_) => {}
        }
    }
    if let Some(warning) = detected.as_ref().and_then(Site::warning) {
        run.warn(&warning);
    }
    Ok((detected.unwrap_or_else(|| run.site.clone()), unreachable))
}

/// Asks about all that the plan would interrupt, remove or leave behind. Returns those changes.
fn ask(mut planned: Vec<Change>, operator: &dyn Operator) -> Result<Vec<Change>> {
    planned.retain(|it| it.question.is_some());
    let line = |it: &Change| {
        let place = if it.step == round::CONSEQUENCE {
            String::new()
        } else {
            format!("{}: ", it.host)
        };
        format!(
            "\n  - {place}{}",
            it.question.as_deref().unwrap_or_default()
        )
    };
    let list = String::from_iter(planned.iter().map(line));
    if planned.is_empty()
        || operator.agrees(&format!(
            "This run has consequences (--plan shows the differences):{list}\n"
        ))
    {
        return Ok(planned);
    }
    let help = "answer `yes`, or pass --yes; --plan shows the differences";
    Err(Error::new(
        ErrorKind::NotConfirmed,
        format!("not confirmed, so nothing was changed:{list}"),
        help,
    ))
}

/// The services' primitives, without fence devices.
fn generated_resources(run: &Run<'_>) -> Vec<Primitive> {
    let parts = render::parts(run.site, run.secrets, None).into_iter();
    let document = crm::parse(&String::from_iter(parts.map(|part| part.text))).0;
    let primitives = document.configuration().primitives();
    primitives
        .filter(|it| it.class.as_deref() != Some("stonith"))
        .cloned()
        .collect()
}
