//! Repeats each probe, and keeps its finding on the board.

use std::time::{Duration, Instant};

use quorate_core::api::service::{Figure, FigureKind};
use quorate_node::clock;
use quorate_probe::settings::{Request, Service, Settings, Target};
use quorate_probe::{Failure, Probe};
use quorate_problem::Code;

use crate::board::{Board, Place};
use crate::decide::finding;

/// The first pause after a failure. It grows to the probe's period, so the end of a short outage is known closely.
const RETRY_AFTER: Duration = Duration::from_millis(250);

/// The result of one request to the virtual address, or to an entrance.
pub struct Attempt {
    /// The service.
    pub service: String,
    /// The host of the entrance.
    pub entrance: Option<String>,
    /// How long it took.
    pub took: Duration,
    /// Why it failed.
    pub error: Option<String>,
    /// The service answered, but rejected the probe's account.
    pub is_rejected: bool,
}

/// Makes one request to each service at the virtual address, and at each entrance that `is_open` accepts.
pub fn once(settings: &Settings, is_open: impl Fn(&str) -> bool) -> Vec<Attempt> {
    let attempt = |service: &Service, entrance: Option<&str>, target: &Target| {
        let (mut target, began) = (target.clone(), Instant::now());
        // The running probe would consume its message.
        if let Request::Message(own) = &mut target.request {
            own.queue += ".once";
        }
        let error = Probe::new(&target, &settings.password).run().err();
        Attempt {
            service: service.name.clone(),
            entrance: entrance.map(str::to_owned),
            took: began.elapsed(),
            is_rejected: matches!(error, Some(Failure::Rejected(_))),
            error: error.map(|failure| finding::one_line(failure.text())),
        }
    };
    let mut all = Vec::new();
    for service in &settings.services {
        // With none open, their errors are the answer.
        let has_open = service.at_entrances.keys().any(|host| is_open(host));
        let ways = service
            .as_clients()
            .filter(|(entrance, _)| !has_open || entrance.is_none_or(&is_open));
        all.extend(ways.map(|(entrance, target)| attempt(service, entrance, target)));
    }
    all
}

pub fn start(board: &'static Board) {
    for service in &board.settings.services {
        let ways = service
            .as_clients()
            .map(|(entrance, target)| (entrance.map_or(Place::Address, Place::Entrance), target));
        for (place, target) in service
            .instance
            .iter()
            .map(|target| (Place::Instance, target))
            .chain(ways)
        {
            board.spawn(&service.name, move || {
                repeat(Series::new(board, service, place), target);
            });
        }
    }
}

fn repeat(mut series: Series, target: &Target) {
    let mut probe = Probe::new(target, &series.board.settings.password);
    let (board, service) = (series.board, series.service);
    let (period, mut retry) = (target.request.period(), RETRY_AFTER);
    loop {
        let pause = match series.attempt(target.request.wait_max(), || {
            probe.run().and_then(|()| commits(board, service, target))
        }) {
            None => 2 * RETRY_AFTER,
            Some(Err(Failure::Fails(_))) => {
                retry = period.min(retry + retry / 16);
                retry
            }
            Some(_) => {
                retry = RETRY_AFTER;
                period
            }
        };
        series.pause(pause);
    }
}

/// The probe rolls its row back. It therefore also fails while the writer's agent knows that a lock or the disk holds the commits.
fn commits(board: &Board, service: &Service, target: &Target) -> Result<(), Failure> {
    const HOLD_COMMITS: [Code; 3] = [
        Code::GaleraDiskHung,
        Code::GaleraGlobalLock,
        Code::GaleraStalled,
    ];
    let view = board
        .view()
        .filter(|view| view.local.has_quorum && matches!(target.request, Request::SqlWrite));
    let problems =
        view.and_then(|view| Some(view.galera(&service.resource)?.problems(&service.resource)));
    let mut obstacles = problems
        .into_iter()
        .flatten()
        .filter(|problem| problem.is_critical() && HOLD_COMMITS.contains(&problem.code));
    obstacles
        .next()
        .map_or(Ok(()), |problem| Err(Failure::Fails(problem.why)))
}

/// The attempts of one probe.
pub struct Series {
    board: &'static Board,
    service: &'static Service,
    place: Place,
    started_wall_ms: Option<i64>,
    /// Its results count. See [`Settings::is_outsider`].
    has_a_way: bool,
}

impl Series {
    pub fn new(board: &'static Board, service: &'static Service, place: Place) -> Self {
        Self {
            board,
            service,
            place,
            started_wall_ms: None,
            has_a_way: place == Place::Instance || !board.settings.is_outsider,
        }
    }

    /// Whether a result would tell something. If it would not, or the instance is a new one, the finding is removed.
    fn is_due(&mut self) -> bool {
        let (view, resource) = (self.board.view(), &self.service.resource);
        let (is_due, started) = match self.place {
            Place::Address
                if view.as_ref().is_some_and(|view| {
                    crate::is_address_elsewhere(&self.board.settings, &view.state)
                }) =>
            {
                (false, None)
            }
            Place::Address | Place::Entrance(_) => (
                view.is_some_and(|it| it.is_configured(resource)) && self.board.notes().has_link(),
                None,
            ),
            Place::Instance => view
                .and_then(|it| it.started_wall_ms(resource))
                .map_or((false, None), |it| (true, Some(it))),
        };
        if std::mem::replace(&mut self.started_wall_ms, started) != started || !is_due {
            self.board
                .notes()
                .findings
                .remove(&(&self.service.name, self.place));
        }
        is_due
    }

    /// Ends early if the finding is removed, so that a new instance is probed soon.
    fn pause(&self, mut left: Duration) {
        let key = (self.service.name.as_str(), self.place);
        loop {
            let step = left.min(Duration::from_secs(1));
            std::thread::sleep(step);
            left = left.saturating_sub(step);
            if left.is_zero() || !self.board.notes().findings.contains_key(&key) {
                return;
            }
        }
    }

    /// `None` if there is nothing to probe.
    pub fn attempt(
        &mut self,
        wait_max: Duration,
        request: impl FnOnce() -> Result<(), Failure>,
    ) -> Option<Result<(), Failure>> {
        let (began_wall_ms, began) = (clock::wall_ms(), Instant::now());
        let result = self.is_due().then(request).filter(|_| self.is_due())?;
        self.has_a_way |= !matches!(result, Err(Failure::Fails(_)));
        if !self.has_a_way {
            return Some(result);
        }
        let attempt = finding::Attempt {
            result,
            began_wall_ms,
            took_ms: began.elapsed().as_millis().try_into().unwrap_or(0),
            is_late: began.elapsed() > wait_max,
            started_wall_ms: self.started_wall_ms,
        };
        let (name, mut notes) = (self.service.name.as_str(), self.board.notes());
        let next = finding::after(notes.findings.get(&(name, self.place)), &attempt);
        let before = notes.findings.insert((name, self.place), next.clone());
        let is_only_way =
            self.service.at_address.is_none() && self.place != Place::Instance && next.answers();
        if self.place == Place::Address || is_only_way {
            let figure = Figure {
                kind: FigureKind::ProbeMs,
                subject: name.to_owned(),
                value: attempt.took_ms.unsigned_abs(),
                free_inodes: None,
            };
            notes.figures.insert(name, vec![figure]);
        }
        drop(notes);
        let place = match self.place {
            Place::Instance => "on this host".to_owned(),
            Place::Address => "at the virtual address".to_owned(),
            Place::Entrance(host) => format!("at the entrance of {host}"),
        };
        match &attempt.result {
            _ if before.unwrap_or_default().verdict == next.verdict => {}
            Ok(()) => eprintln!("The probe of {name} {place} succeeds."),
            Err(_) => eprintln!("The probe of {name} {place} fails: {}.", next.error),
        }
        Some(attempt.result)
    }
}
