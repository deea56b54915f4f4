//! Notices a connection tracker that does not hear the holder of the address, as behind a second firewall.

use std::time::SystemTime;

use quorate_core::api::service::{Condition, ConditionKind};
use quorate_node::clock;
use quorate_probe::settings::Tracker;

use crate::board::{Board, condition};
use crate::decide::Lasting;

const SILENT_MS_MAX: u64 = 30_000;

#[derive(Default)]
pub struct Silence {
    heard: Option<SystemTime>,
    lasting: Lasting,
}

impl Silence {
    /// The probes open connections all the time, so a holder always has some to announce.
    pub fn check(&mut self, board: &Board, own: &Tracker) -> Vec<Condition> {
        let heard = own.heard_file.metadata().and_then(|it| it.modified()).ok();
        let is_silent = std::mem::replace(&mut self.heard, heard) == heard
            && heard.is_some()
            && board.notes().has_link();
        let holder = board.view().and_then(|view| {
            let holder = view
                .reports()
                .all
                .iter()
                .find(|it| it.1.report.holds_address)?
                .0;
            let tracks = |host: &str| {
                view.state
                    .holders_of(&own.resource)
                    .any(|it| it.0.0 == host)
            };
            (holder != view.local.name && tracks(holder) && tracks(&view.local.name))
                .then(|| holder.to_owned())
        });
        let is_deaf = self.lasting.reaches(
            is_silent && holder.is_some(),
            clock::mono().0,
            SILENT_MS_MAX,
        );
        Vec::from_iter(
            holder
                .filter(|_| is_deaf)
                .map(|it| condition(ConditionKind::TrackerDeaf, &it, "")),
        )
    }
}
