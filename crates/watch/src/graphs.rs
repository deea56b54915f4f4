//! Keeps the graphs of the database. Every host does, from the servers' reports, so the loss of one loses none.

use std::time::Duration;

use quorate_client::readings::GRAPHS_FILE;
use quorate_node::clock;
use quorate_status::database::{Graphs, Point};

use crate::board::Board;

pub fn keep(board: &Board) {
    let mut graphs: Graphs =
        serde_json::from_slice(&std::fs::read(GRAPHS_FILE).unwrap_or_default()).unwrap_or_default();
    loop {
        std::thread::sleep(Duration::from_millis(Graphs::STEP_MS.unsigned_abs()));
        if let Some(point) = board
            .view()
            .filter(|view| view.local.has_quorum)
            .and_then(|view| Point::of(&view.reports(), clock::wall_ms()))
        {
            graphs.add(point);
            // A full disk is reported elsewhere.
            let _ = crate::host::replace_file(
                GRAPHS_FILE.as_ref(),
                &serde_json::to_vec(&graphs).unwrap_or_default(),
            );
        }
    }
}
