//! Follows a takeover from outside, while a case's steps run.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use quorate_lab::vm::Array;
use quorate_lab::{Host, Lab, LabError};

use super::audit::{Turns, drbd_role};
use crate::driver::{Mark, Round};
use crate::wait::{describe, failure};

const PERIOD: Duration = Duration::from_millis(100);

/// The array's record of writes. Its copies share their position in it.
#[derive(Clone)]
pub(super) struct Record(Arc<Mutex<(Array, Turns)>>);

impl Record {
    pub fn of(lab: &Lab) -> Result<Self, LabError> {
        let array = lab
            .array()
            .ok_or_else(|| failure("the lab has no virtual machines"))?;
        Ok(Self(Arc::new(Mutex::new((array, Turns::default())))))
    }

    /// What it has recorded until now.
    pub fn turns(&self) -> Result<Turns, LabError> {
        let (array, turns) = &mut *self.0.lock().expect("no reader panics");
        array
            .new_writes()?
            .into_iter()
            .for_each(|write| turns.follow(write));
        Ok(*turns)
    }

    pub fn data_image(&self) -> PathBuf {
        self.0.lock().expect("no reader panics").0.data_image()
    }
}

#[derive(Debug, Clone, Default)]
pub(super) struct Seen {
    /// When the active server was reset, if that was before the takeover.
    pub reset: Option<Instant>,
    /// When the other server first wrote to the volume, or became DRBD's primary.
    pub taken_over: Option<Instant>,
    pub has_two_primaries: bool,
    error: Option<String>,
}

/// It ends when it is dropped.
pub(super) struct Watch(Arc<Mutex<Seen>>);

impl Watch {
    pub fn start(round: &Round<'_>, record: &Record, is_drbd: bool) -> Self {
        let watch = Self(Arc::default());
        let (shared, record, mark) = (Arc::downgrade(&watch.0), record.clone(), Mark::now());
        let (active, other) = (round.active.clone(), round.other.clone());
        let is_primary = move |host: &Host| is_drbd && drbd_role(host).1;
        std::thread::spawn(move || {
            while let Some(shared) = shared.upgrade() {
                // In this order, so that a reset between the two looks does not count as an earlier one.
                let (has_ended, turns) = (mark.has_ended(&active), record.turns());
                let mut seen = shared.lock().expect("no reader panics");
                if has_ended && seen.taken_over.is_none() {
                    seen.reset.get_or_insert_with(Instant::now);
                }
                match turns {
                    Ok(turns)
                        if is_primary(&other)
                            || !is_drbd && turns.writer == Some(other.index()) =>
                    {
                        seen.taken_over.get_or_insert_with(Instant::now);
                    }
                    Ok(_) => {}
                    Err(error) => seen.error = Some(describe(error)),
                }
                // The first one twice: it may have been demoted while the second was read.
                seen.has_two_primaries |= [&active, &other, &active].into_iter().all(is_primary);
                drop(seen);
                std::thread::sleep(PERIOD);
            }
        });
        watch
    }

    /// Fails if the array's record has had a gap.
    pub fn seen(&self) -> Result<Seen, LabError> {
        let seen = self.0.lock().expect("no reader panics").clone();
        seen.error
            .clone()
            .map_or(Ok(seen), |error| Err(failure(error)))
    }
}
