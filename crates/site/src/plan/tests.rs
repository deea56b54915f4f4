//! Plans the change between random site files, and carries it out on a model of the site, with interruptions.

use std::collections::{BTreeMap, BTreeSet};

use super::*;
use crate::blueprint::tests::example;
use crate::render::{self, File};
use crate::secrets::Secrets;
use crate::services::tests::{inputs, without};
use crate::services::{self, backup::place};

const BROKER: &str = "rabbitmq-server";
const COPIES: [&str; 2] = ["galera", "keystone"];
const LONE: &str = "lone";

struct Dice(u64);

impl Dice {
    fn below(&mut self, count: usize) -> usize {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).unwrap() % count
    }
}

/// A site with each host's files.
struct Drawn {
    site: Site,
    files: BTreeMap<String, Vec<File>>,
    settings: record::Settings,
}

fn draw(dice: &mut Dice, secrets: &Secrets) -> Option<Drawn> {
    let mut hosts = Vec::from_iter(
        (1..=4)
            .filter(|_| dice.below(4) > 0)
            .map(|it| (format!("c{it}"), "controller", it)),
    );
    hosts.extend(
        [None, Some(5), Some(5), Some(6)][dice.below(4)]
            .map(|it| (format!("t{it}"), "tiebreaker", it)),
    );
    let lines = hosts.iter().map(|(name, role, it)| {
        format!(
            "{name} = {{ role = {role:?}, address = \"10.0.0.{it}\", bmc = \"10.0.9.{it}\" }}\n"
        )
    });
    let text = without(
        "[services.nova]",
        &without("[services.placement]", &example()),
    );
    let text = String::from_iter(
        text.split_inclusive('\n')
            .filter(|it| !it.contains("{ role =")),
    );
    let text =
        text.replace(
            "[hosts]\n",
            &format!("[hosts]\n{}", String::from_iter(lines)),
        )
        .replace("= 2048", ["= 2048", "= 999"][dice.below(2)])
        .replace(
            "detection_ms = 1000",
            ["detection_ms = 1000", "detection_ms = 4000"][dice.below(2)],
        )
        .replace(
            "[services.keystone]",
            &format!("[services.keystone]\nworkers = {}", 2 + dice.below(2)),
        ) + &format!(
            "\n[services.{LONE}]\nrun = true\nsingle_units = [{LONE:?}]\nsettings.a.b = {}\n",
            dice.below(2)
        );
    let site = Site::parse("site.toml", &text).ok()?;
    let files = site
        .hosts
        .keys()
        .map(|it| (it.clone(), render::files(&site, secrets, it)))
        .collect();
    Some(Drawn {
        settings: record::Record::default().settings_of(&site, secrets, None),
        site,
        files,
    })
}

/// The truth about the hosts. Its rules are written apart from the guard.
struct World<'a> {
    members: Names,
    enrolled: Names,
    dead: Names,
    standby: Names,
    /// The brokers' own list.
    voters: Names,
    has_broker_data: Names,
    /// The hosts whose services run.
    running: Names,
    files: BTreeMap<String, &'a [File]>,
    marks: BTreeSet<(String, String)>,
    backups: Place,
    has_backups: bool,
}

impl<'a> World<'a> {
    fn new(before: &'a Drawn, dice: &mut Dice) -> Self {
        let all = Names::from_iter(before.files.keys().cloned());
        let mut world = Self {
            members: all.clone(),
            enrolled: all.clone(),
            dead: Names::new(),
            standby: Names::new(),
            voters: all.clone(),
            has_broker_data: all.clone(),
            running: all.clone(),
            files: before
                .files
                .iter()
                .map(|(host, it)| (host.clone(), &it[..]))
                .collect(),
            marks: BTreeSet::new(),
            backups: place::wanted(&before.site).unwrap(),
            has_backups: true,
        };
        let host = all.iter().nth(dice.below(all.len())).unwrap();
        match dice.below(5) {
            0 => drop(world.dead.insert(host.clone())),
            1 => drop(world.standby.insert(host.clone())),
            2 => {
                world.enrolled.remove(host);
                world.has_broker_data.remove(host);
                world.has_backups = world.backups.host.as_ref() != Some(host);
            }
            _ => return world,
        }
        world.running.remove(host);
        world
    }

    fn runs(&self, unit: &str) -> Names {
        let all = self
            .running
            .iter()
            .filter(|it| unit == BROKER || it.starts_with('c'));
        all.take(if unit == LONE { 1 } else { usize::MAX })
            .cloned()
            .collect()
    }

    fn is_online(&self, host: &String) -> bool {
        self.enrolled.contains(host) && !self.dead.contains(host)
    }

    fn outdated(&self, after: &Drawn) -> BTreeSet<(String, String)> {
        let mut all = self.marks.clone();
        for (host, file) in after
            .files
            .iter()
            .flat_map(|(host, all)| all.iter().map(move |it| (host, it)))
        {
            let earlier = self
                .files
                .get(host)
                .and_then(|all| all.iter().find(|it| it.path == file.path));
            if earlier.is_some_and(|it| it.text != file.text && file.outdates(&it.text)) {
                let units = file
                    .restarts
                    .iter()
                    .map(|it| it.name.as_str())
                    .filter(|it| [BROKER, LONE].contains(it) || COPIES.contains(it));
                all.extend(
                    units
                        .filter(|it| self.runs(it).contains(host))
                        .map(|it| (it.to_owned(), host.clone())),
                );
            }
        }
        all
    }

    /// `None` if `up` would find no server to work from.
    fn observe(&self, record: &record::Record, after: &Drawn) -> Option<Observed> {
        let listed = |is_so: &dyn Fn(&String) -> bool| {
            Names::from_iter(after.files.keys().filter(|it| is_so(it)).cloned())
        };
        let replicas = |unit: &str| {
            (
                unit.to_owned(),
                Replicas {
                    voters: if unit == BROKER {
                        self.voters.clone()
                    } else {
                        Names::new()
                    },
                    working: self.runs(unit),
                    ..Replicas::default()
                },
            )
        };
        let is_unreachable = self.backups.host.iter().any(|it| self.dead.contains(it))
            && place::wanted(&after.site).unwrap() != self.backups;
        Some(Observed {
            lead: listed(&|it| it.starts_with('c') && self.running.contains(it)).pop_first()?,
            members: self
                .members
                .iter()
                .map(|it| {
                    (
                        it.clone(),
                        Member {
                            is_online: self.is_online(it),
                            is_witness: it.starts_with('t'),
                        },
                    )
                })
                .collect(),
            enrolled: listed(&|it| self.is_online(it)),
            absent: listed(&|it| self.dead.contains(it)),
            drained: listed(&|it| self.standby.contains(it))
                .into_iter()
                .map(|it| (it, Default::default()))
                .collect(),
            replicas: COPIES.into_iter().chain([BROKER]).map(replicas).collect(),
            empty_brokers: listed(&|it| !self.has_broker_data.contains(it)),
            due: self
                .outdated(after)
                .iter()
                .map(|(unit, host)| Instance::new(unit, host))
                .collect(),
            backups: Some(self.backups.clone()),
            lacks_backups: !self.has_backups || is_unreachable,
            difference: record.difference(&after.settings),
            ..Observed::default()
        })
    }

    /// Whether a unit is served while a host's instance is stopped.
    fn survives(&self, unit: &str, host: &str) -> bool {
        let left = self.runs(unit).iter().filter(|it| *it != host).count();
        2 * left > if unit == BROKER { self.voters.len() } else { 0 }
    }

    fn perform(
        &mut self,
        action: &Action,
        plan: &Plan,
        after: &'a Drawn,
    ) -> std::result::Result<(), &'static str> {
        let require = |holds: bool, breach| holds.then_some(()).ok_or(breach);
        let is_asked = |about: &str| plan.consequences.iter().any(|it| it.starts_with(about));
        let hosts = Names::from_iter(after.files.keys().cloned());
        match action {
            Action::Drain(host) | Action::Remove(host) => {
                require(is_asked(host), "a member is removed unasked")?;
                let ran = self.running.remove(host);
                self.standby.insert(host.clone());
                if matches!(action, Action::Remove(_)) {
                    require(
                        !ran && self.members.remove(host),
                        "a member is removed while it runs",
                    )?;
                    self.standby.remove(host);
                }
            }
            Action::Forget(host) => require(
                !self.running.contains(host) && self.voters.remove(host),
                "a running broker is forgotten",
            )?,
            Action::Join(host) => {
                require(
                    !self.voters.contains(host) && self.members.insert(host.clone()),
                    "a host joins under a name that is taken",
                )?;
                self.enrolled.insert(host.clone());
            }
            Action::CopyBackups {
                to, is_last: true, ..
            } => self.backups = to.clone(),
            Action::Task(Task::Files) => {
                require(
                    self.running.is_subset(&hosts),
                    "the firewall shuts a running host out",
                )?;
                let place = place::wanted(&after.site).unwrap();
                require(
                    self.has_backups && self.backups == place || is_asked("the backups"),
                    "backups are left behind unasked",
                )?;
                (self.marks, self.backups, self.has_backups) = (self.outdated(after), place, true);
                self.files
                    .extend(after.files.iter().map(|(host, it)| (host.clone(), &it[..])));
                self.has_broker_data.extend(hosts);
            }
            Action::Task(Task::Service(Phase::Settle, _)) => {
                self.running = self
                    .members
                    .iter()
                    .filter(|it| self.is_online(it) && !self.standby.contains(*it))
                    .cloned()
                    .collect();
                self.voters.extend(self.running.clone());
            }
            Action::Restart { unit, host, .. } => {
                require(
                    self.voters == hosts && self.members == hosts,
                    "a restart precedes a change of members",
                )?;
                require(
                    self.survives(unit, host) || unit == LONE && is_asked(LONE),
                    "a restart interrupts clients",
                )?;
                self.marks.remove(&(unit.clone(), host.clone()));
            }
            Action::ForceBoot | Action::Reset(_) => return Err("data is given up without need"),
            Action::Task(_) | Action::CopyBackups { .. } => {}
        }
        require(
            COPIES
                .into_iter()
                .chain([BROKER])
                .all(|it| self.survives(it, "")),
            "a service has lost its majority or its last copy",
        )?;
        require(
            2 * self.members.iter().filter(|it| self.is_online(it)).count() > self.members.len(),
            "the cluster has lost its quorum",
        )
    }
}

/// Whether the change was made, and not refused. `spoil` edits each plan.
fn change(sites: &[Drawn], seed: u64, spoil: fn(&mut Plan)) -> std::result::Result<bool, String> {
    let dice = &mut Dice(seed);
    let (before, after) = (
        &sites[dice.below(sites.len())],
        &sites[dice.below(sites.len())],
    );
    let (mut world, mut record) = (World::new(before, dice), record::Record::default());
    record.add(before.settings.clone(), "", 0);
    let interruptions = dice.below(4);
    for attempt in 0..=interruptions {
        let plan = |seen| {
            Plan::new(
                &after.site,
                &services::outlines(&after.site),
                place::wanted(&after.site).as_ref(),
                &seen,
            )
            .ok()
        };
        let Some(mut plan) = world.observe(&record, after).and_then(plan) else {
            return if attempt == 0 {
                Ok(false)
            } else {
                Err("an interrupted change is refused".to_owned())
            };
        };
        spoil(&mut plan);
        let ends = Vec::from_iter(
            (1..)
                .zip(plan.actions())
                .filter(|it| !matches!(it.1, Action::Task(Task::Service(_, 1..))))
                .map(|it| it.0),
        );
        let end = if attempt < interruptions {
            ends[dice.below(ends.len())]
        } else {
            usize::MAX
        };
        for action in plan.actions().take(end) {
            world
                .perform(action, &plan, after)
                .map_err(|breach| format!("{breach}: {action:?}"))?;
        }
        // `up` itself restarts a single instance that has moved since the plan.
        let is_done = world.members.iter().eq(after.files.keys())
            && world.voters == world.members
            && world
                .marks
                .iter()
                .all(|it| it.0 == LONE || plan.deferred.contains_key(&Instance::new(&it.0, &it.1)));
        if attempt == interruptions && !is_done {
            return Err("the change is not complete".to_owned());
        }
    }
    Ok(true)
}

#[test]
fn no_step_between_two_sites_breaks_a_majority_or_interrupts_unasked() {
    const SEEDS: u64 = 3000;
    let (secrets, mut dice) = (inputs(&example()).1, Dice(1));
    let sites = Vec::from_iter((0..40).filter_map(|_| draw(&mut dice, &secrets)));
    let made = (0..SEEDS)
        .filter(|seed| {
            change(&sites, *seed, |_| ()).unwrap_or_else(|breach| panic!("seed {seed}: {breach}"))
        })
        .count();
    eprintln!(
        "{made} of {SEEDS} changes between {} sites were made",
        sites.len()
    );
    assert!(made > 1500);

    let spoilers: [fn(&mut Plan); 4] = [
        |plan| {
            plan.stages
                .sort_by_key(|it| matches!(it[0], Action::Forget(_)));
        },
        |plan| {
            plan.stages
                .retain(|it| !matches!(it[0], Action::CopyBackups { .. }));
        },
        |plan| plan.consequences.clear(),
        |plan| {
            std::mem::take(&mut plan.deferred)
                .into_keys()
                .for_each(|Instance { unit, host }| {
                    plan.then(Action::Restart {
                        service: 0,
                        unit,
                        host,
                    });
                });
        },
    ];
    for (index, spoil) in spoilers.into_iter().enumerate() {
        assert!(
            (0..SEEDS).any(|seed| change(&sites, seed, spoil).is_err()),
            "the model misses mistake {index}"
        );
    }
}
