//! The main loop: reports what is on the board, and acts on it.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use quorate_core::api::admin::{Access, Lifetime, Request};
use quorate_core::api::network::Withdrawal;
use quorate_core::api::service::{Finding, Fitness, HostReport, Record, Redundancy, ServiceReport};
use quorate_core::base::level::Level;
use quorate_model::UNFIT_ATTRIBUTE;
use quorate_node::clock;
use quorate_probe::settings::{self, PROXY, Service};
use quorate_problem::Code;
use quorate_status::events::Event;
use quorate_status::services::{Reports, spare_copies};

use crate::board::{Board, Place};
use crate::cluster::{self, View};
use crate::decide::address::Candidacy;
use crate::decide::restart::{Activity, Fault, Patience};
use crate::decide::withdrawal::{Decider, Situation, is_site_changing};
use crate::host;

const TICK_MS: u64 = 250;
pub const TICK: Duration = Duration::from_millis(TICK_MS);
/// An unchanged report is repeated after this time, and counts for three times as long.
const REPEAT_MS: u32 = 10_000;

struct Reporter {
    board: &'static Board,
    started: SystemTime,
    candidacy: Candidacy,
    /// `None` before the first step.
    withdrawal: Option<Decider>,
    patience: BTreeMap<String, Patience>,
    /// The urgent part of the last report that the cluster has accepted, and when.
    sent: (HostReport, u64),
    /// The history has been told that this host gives up the address.
    has_announced: bool,
}

pub fn run(board: &'static Board) -> String {
    let mut reporter = Reporter {
        board,
        started: SystemTime::now(),
        candidacy: Candidacy::default(),
        withdrawal: None,
        patience: BTreeMap::new(),
        sent: Default::default(),
        has_announced: false,
    };
    loop {
        let _ = sd_notify::notify(&[sd_notify::NotifyState::Watchdog]);
        if let Some((name, _)) = board.notes().threads.iter().find(|it| it.1.is_finished()) {
            return format!("the thread `{name}` has ended");
        }
        if host::is_program_replaced() {
            return "the program has been replaced".to_owned();
        }
        // Each notification wakes systemd. Even if every request times out, these take less than the unit's `WatchdogSec`.
        for _ in 0..4 {
            std::thread::sleep(TICK);
            if let Some(view) = board.view().filter(|it| it.local.has_quorum) {
                reporter.step(&view, clock::mono().0);
            }
        }
    }
}

/// What must be reported at once. Figures and the texts of errors can change all the time.
fn urgent_part(report: &HostReport) -> HostReport {
    let mut part = HostReport {
        sent_wall_ms: 0,
        figures: Vec::new(),
        database: None,
        ..report.clone()
    };
    let findings = part.services.iter_mut().flat_map(|service| {
        let entrances = service
            .at_entrances
            .iter_mut()
            .flat_map(BTreeMap::values_mut);
        service
            .instance
            .iter_mut()
            .chain(&mut service.at_address)
            .chain(entrances)
    });
    findings.for_each(|it| it.error.clear());
    for path in part
        .network
        .iter_mut()
        .flat_map(|network| &mut network.paths)
    {
        (path.loss_percent, path.round_trip_us) = (0, 0);
    }
    if let Some(pair) = &mut part.pair {
        (pair.measured_ms, pair.heard_ms, pair.link_error) = (0, 0, None);
        pair.progress = pair.progress.map(|_| Default::default());
    }
    part.conditions.iter_mut().for_each(|it| it.detail.clear());
    part
}

fn report(board: &Board, view: &View) -> HostReport {
    let second_site = board.notes().second_site;
    let pair = second_site
        .and_then(quorate_standby::Site::status)
        .map(Box::new);
    let (settings, notes) = (&board.settings, board.notes());
    let service = |it: &Service| {
        let finding = |place| notes.findings.get(&(it.name.as_str(), place)).cloned();
        let entrances = notes
            .findings
            .iter()
            .filter_map(|((name, place), finding)| match place {
                Place::Entrance(host) if *name == it.name && notes.has_link() => {
                    Some(((*host).to_owned(), finding.clone()))
                }
                _ => None,
            });
        let entrances = BTreeMap::from_iter(entrances);
        let at_address = match it.at_address {
            Some(_) if !cluster::is_address_elsewhere(settings, &view.state) => {
                finding(Place::Address).filter(|_| notes.has_link())
            }
            _ => crate::decide::finding::of_any(entrances.values()),
        };
        ServiceReport {
            name: it.name.clone(),
            resource: it.resource.clone(),
            redundancy: match it.redundancy {
                settings::Redundancy::Copies => Redundancy::Copies,
                settings::Redundancy::Majority => Redundancy::Majority,
                settings::Redundancy::Failover => Redundancy::Failover,
            },
            needs: it.needs.clone(),
            members: notes.members.get(it.name.as_str()).cloned(),
            is_public: it.as_clients().next().is_some(),
            is_hosted: it.instance.is_some() || it.name == PROXY,
            restart_after_ms: settings.restart_after_ms(it),
            // A probe learns of these changes only when it runs again.
            instance: finding(Place::Instance)
                .filter(|_| view.started_wall_ms(&it.resource).is_some()),
            at_address,
            at_entrances: (!it.at_entrances.is_empty()).then_some(entrances),
        }
    };
    let address = settings.address.as_ref().filter(|it| it.is_candidate);
    HostReport {
        sent_wall_ms: clock::wall_ms(),
        valid_ms: 3 * REPEAT_MS,
        holds_address: address.is_some_and(|it| view.started_wall_ms(&it.resource).is_some()),
        fitness: match &settings.proxy {
            _ if !notes.has_link() => Fitness::NoLink,
            _ if !settings.takes_clients() => Fitness::NoProxy,
            Some(_)
                if !notes
                    .findings
                    .get(&(PROXY, Place::Instance))
                    .is_some_and(Finding::answers) =>
            {
                Fitness::NoProxy
            }
            Some(_) if !notes.reaches_writer => Fitness::NoWriter,
            _ => Fitness::Fit,
        },
        services: settings.services.iter().map(service).collect(),
        conditions: notes.conditions.values().flatten().cloned().collect(),
        figures: notes.figures.values().flatten().cloned().collect(),
        network: notes.network.clone(),
        withdrawal: None,
        database: notes.database.clone(),
        pair,
    }
}

impl Reporter {
    /// A request that fails is made again by a later step.
    fn step(&mut self, view: &View, now_ms: u64) {
        let (mut own, mut reports) = (report(self.board, view), view.reports());
        let last = reports.from(&view.local.name);
        let is_known = last.is_some();
        self.withdrawal
            .get_or_insert_with(|| Decider::new(last.and_then(|report| report.withdrawal)));
        reports.all.retain(|it| it.0 != view.local.name);
        let others = Vec::from_iter(reports.all.iter().map(|it| &it.1.report));
        own.withdrawal = self.decide_withdrawal(view, &own, &reports, now_ms);
        if own.withdrawal.is_some() {
            own.fitness = own.fitness.min(Fitness::Unreachable);
        }
        if self.board.settings.takes_clients() {
            self.mark_fitness(view, &own, &others, now_ms);
        }
        self.restart_instances(view, &own, &reports, now_ms);
        if view.state.level < Level::FOURTH {
            own.limit_to_third_level();
        }
        let (urgent_part, repeat_ms) = (
            urgent_part(&own),
            if is_known { REPEAT_MS.into() } else { 1000 },
        );
        if view.state.level >= Level::THIRD
            && (urgent_part != self.sent.0 || now_ms - self.sent.1 >= repeat_ms)
        {
            own.sent_wall_ms = clock::wall_ms();
            if cluster::ask(
                self.board,
                &Request::record(view.name(), Record::Report(own)),
            )
            .is_ok()
            {
                self.sent = (urgent_part, now_ms);
            }
        }
    }

    fn decide_withdrawal(
        &mut self,
        view: &View,
        own: &HostReport,
        others: &Reports<'_>,
        now_ms: u64,
    ) -> Option<Withdrawal> {
        let others = Vec::from_iter(
            others
                .all
                .iter()
                .map(|(host, received)| (*host, &received.report)),
        );
        let database = own.service(settings::DATABASE);
        // Reading the Galera cluster takes time, and it matters only in an outage.
        let is_failing = |report: &HostReport| {
            report
                .services
                .iter()
                .flat_map(|service| &service.at_address)
                .any(Finding::is_failure)
        };
        let has_failures = is_failing(own) || others.iter().any(|(_, report)| is_failing(report));
        let galera = database
            .filter(|_| has_failures)
            .and_then(|service| view.galera(&service.resource));
        let is_galera_attended = galera.as_ref().is_some_and(|cluster| {
            let mut problems = cluster.problems("").into_iter();
            !cluster.is_writer_managed
                || problems
                    .any(|problem| problem.is_critical() && problem.code != Code::GaleraRouteDown)
        });
        let is_changing = has_failures
            && std::fs::metadata(settings::FILE)
                .and_then(|file| file.modified())
                .is_ok_and(|written| is_site_changing(self.started, written, SystemTime::now()));
        let now = Situation {
            name: &view.local.name,
            own,
            others: &others,
            writer: galera
                .as_ref()
                .and_then(|cluster| cluster.writer.as_deref()),
            is_attended: is_galera_attended || is_changing,
            detection_ms: self.board.settings.detection_ms,
        };
        let decider = self.withdrawal.as_mut()?;
        let (before, next) = (decider.current, decider.decide(&now, now_ms));
        let reason = match next.filter(|_| next != before) {
            None => return next,
            Some(Withdrawal::Trial) => {
                "clients are not served, so another host is tried".to_owned()
            }
            Some(Withdrawal::BadNetwork) if own.fitness == Fitness::NoLink => {
                "its service link is down".to_owned()
            }
            Some(Withdrawal::BadNetwork) => now.network().describe(now.name),
        };
        cluster::announce(self.board, Event::HostWithdrawn, |host| {
            format!("{host} is left out: {reason}")
        });
        next
    }

    /// A location rule of the address reads the attribute.
    fn mark_fitness(&mut self, view: &View, own: &HostReport, others: &[&HostReport], now_ms: u64) {
        // Right after a start of this process, its probe has no result yet. A proxy that is stopped moves the address by itself.
        let is_unprobed = own.fitness == Fitness::NoProxy
            && own.service(PROXY).is_some_and(|it| it.instance.is_none());
        let others = if is_unprobed { &[] } else { others };
        let is_unfit = self.candidacy.is_unfit(
            own.fitness,
            own.withdrawal.is_some(),
            others,
            now_ms,
            self.board.settings.detection_ms,
        );
        if is_unfit
            == view
                .own()
                .is_some_and(|it| it.transient.contains_key(UNFIT_ATTRIBUTE))
        {
            self.has_announced = is_unfit;
            return;
        }
        if is_unfit && own.holds_address && !std::mem::replace(&mut self.has_announced, true) {
            let reason = match own.fitness {
                Fitness::NoLink => "its service link is down",
                Fitness::NoProxy => "its HAProxy does not answer",
                Fitness::Unreachable if own.is_reachable() => "clients get no answer",
                Fitness::Unreachable => "its service network is bad",
                Fitness::NoWriter | Fitness::Fit => {
                    "its HAProxy does not reach the database's writer"
                }
            };
            cluster::announce(self.board, Event::AddressGivenUp, |host| {
                format!("{host} gives up the virtual address: {reason}")
            });
        }
        let request = Request::Attribute {
            node: view.name(),
            name: UNFIT_ATTRIBUTE.to_owned(),
            access: if is_unfit {
                Access::Set("1".to_owned())
            } else {
                Access::Delete
            },
            lifetime: Lifetime::Reboot,
            who: format!("agent@{}", view.local.name),
        };
        let _ = cluster::ask(self.board, &request);
    }

    fn restart_instances(
        &mut self,
        view: &View,
        own: &HostReport,
        others: &Reports<'_>,
        now_ms: u64,
    ) {
        for (service, limit_ms) in own
            .services
            .iter()
            .filter_map(|it| Some((it, it.restart_after_ms?)))
        {
            let ServiceReport { name, resource, .. } = service;
            let is_spare = || {
                spare_copies(
                    &view.state,
                    name,
                    service.redundancy,
                    others.answering(name),
                )
                .is_some()
            };
            let is_split_off = view.reports().is_split_off(&view.local.name, name);
            let fault = Fault::of(own, service, is_split_off).filter(|_| is_spare());
            let activity =
                fault.map_or(Activity::Exempt, |it| it.activity(host::is_busy(resource)));
            let patience = self.patience.entry(name.clone()).or_default();
            // Steps are counted, not the clock: a host that delays this process delays the instance too.
            if patience.is_over(activity, TICK_MS, limit_ms, now_ms)
                && let Some(fault) = fault.map(Fault::description)
            {
                let who = format!("quorate watch, because it {fault}");
                match cluster::ask(
                    self.board,
                    &Request::Restart {
                        resource: resource.clone(),
                        node: Some(view.name()),
                        who,
                    },
                ) {
                    Ok(()) => eprintln!("Restarting {resource}, which {fault}."),
                    Err(reason) => eprintln!("Cannot restart {resource}: {reason}."),
                }
            }
        }
    }
}
