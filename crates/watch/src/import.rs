//! Keeps an import of databases going, and reports it.

use std::time::Duration;

use quorate_core::base::level::Level;
use quorate_import::background::BackgroundTask;
use quorate_status::sections;

use crate::board::Board;
use crate::cluster;

pub fn run(board: &Board, socket: &str) -> Result<(), String> {
    let mut task = BackgroundTask::new(socket).map_err(|it| it.message)?;
    loop {
        // A server that does not answer is reported by its probe.
        let import = task.round().unwrap_or_default();
        let update = sections::IMPORT.set(import.as_ref());
        if let Some(view) = board
            .view()
            .filter(|it| it.state.level >= Level::THIRD && !update.is_on(it.own()))
        {
            let _ = cluster::ask(board, &update.request(&view.local.name, view.state.level));
        }
        let is_active = import.is_some_and(|it| it.error.is_none());
        std::thread::sleep(Duration::from_millis(if is_active { 500 } else { 2000 }));
    }
}
