//! Repeats each probe, and keeps its finding on the board.

use std::time::{Duration, Instant};

use quorate_core::api::service::{Figure, FigureKind};
use quorate_node::clock;
use quorate_probe::settings::{Service, Settings, Target};
use quorate_probe::{Failure, Probe};

use crate::board::{Board, Place};
use crate::decide::finding;

/// The first pause after a failure. It grows to the probe's period, so the end of a short outage is known closely.
const RETRY_AFTER: Duration = Duration::from_millis(250);

/// The result of one request to the virtual address.
pub struct Attempt {
    /// The service.
    pub service: String,
    /// How long it took.
    pub took: Duration,
    /// Why it failed.
    pub error: Option<String>,
    /// The service answered, but rejected the probe's account.
    pub is_rejected: bool,
}

/// Makes one request to each service at the virtual address.
pub fn once(settings: Settings) -> Vec<Attempt> {
    let attempt = |service: Service| {
        let (mut target, began) = (service.at_address?, Instant::now());
        // The running probe would consume its message.
        if let quorate_probe::settings::Request::Message(own) = &mut target.request {
            own.queue += ".once";
        }
        let error = Probe::new(&target, &settings.password).run().err();
        Some(Attempt {
            service: service.name,
            took: began.elapsed(),
            is_rejected: matches!(error, Some(quorate_probe::Failure::Rejected(_))),
            error: error.map(|it| finding::one_line(it.text())),
        })
    };
    settings.services.into_iter().filter_map(attempt).collect()
}

pub fn start(board: &'static Board) {
    for service in &board.settings.services {
        for (place, target) in [
            (Place::Instance, &service.instance),
            (Place::Address, &service.at_address),
        ] {
            if let Some(target) = target {
                board.spawn(&service.name, move || {
                    repeat(Series::new(board, service, place), target);
                });
            }
        }
    }
}

fn repeat(mut series: Series, target: &Target) {
    let mut probe = Probe::new(target, &series.board.settings.password);
    let (period, mut retry) = (target.request.period(), RETRY_AFTER);
    loop {
        let pause = match series.attempt(target.request.wait_max(), || probe.run()) {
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

/// The attempts of one probe.
pub struct Series {
    board: &'static Board,
    service: &'static Service,
    place: Place,
    started_wall_ms: Option<i64>,
}

impl Series {
    pub fn new(board: &'static Board, service: &'static Service, place: Place) -> Self {
        Self {
            board,
            service,
            place,
            started_wall_ms: None,
        }
    }

    /// Whether a result would tell something. If it would not, or the instance is a new one, the finding is removed.
    fn is_due(&mut self) -> bool {
        let (view, resource) = (self.board.view(), &self.service.resource);
        let (is_due, started) = match self.place {
            Place::Address => (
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
        if self.place == Place::Address {
            let figure = Figure {
                kind: FigureKind::ProbeMs,
                subject: name.to_owned(),
                value: attempt.took_ms.unsigned_abs(),
            };
            notes.figures.insert(name.to_owned(), figure);
        }
        drop(notes);
        let place = if self.place == Place::Address {
            "at the virtual address"
        } else {
            "on this host"
        };
        match &attempt.result {
            _ if before.unwrap_or_default().verdict == next.verdict => {}
            Ok(()) => eprintln!("The probe of {name} {place} succeeds."),
            Err(_) => eprintln!("The probe of {name} {place} fails: {}.", next.error),
        }
        Some(attempt.result)
    }
}
