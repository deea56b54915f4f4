//! `quorate watch`: the process on each host of a site that probes the services, reports to the cluster, and runs the periodic tasks.
//!
//! Each probe and task has a thread, so one that hangs delays no other. They write to the `board`. The main loop in `reporter` turns
//! the board into a report, and acts on what `decide` says, which has no I/O.
#![forbid(unsafe_code)]

// Its `eprint!` and `eprintln!` replace the standard ones.
#[cfg(not(test))]
#[macro_use]
extern crate quorate_client;

mod activity;
mod address;
mod alter;
mod board;
mod broker;
mod cluster;
mod database;
mod decide;
mod disks;
mod engines;
mod files;
mod graphs;
mod host;
mod import;
mod logins;
pub mod notify;
mod paths;
mod probes;
mod proxy;
mod queues;
pub mod renewal;
mod reporter;

mod second_site;
mod tracker;

use std::time::Duration;

use quorate_client::context::Context;
use quorate_probe::settings::Settings;

use board::Board;
pub use cluster::is_address_elsewhere;
pub use probes::{Attempt, once};

/// Runs until the program is replaced or a thread fails, and returns the reason. systemd then starts it again.
pub fn run(settings: Settings, context: &Context) -> String {
    let board: &'static Board = Box::leak(Box::new(Board::new(settings, context.clone())));
    let (settings, seconds) = (&board.settings, Duration::from_secs);
    board.spawn("cluster", move || cluster::follow(board));
    probes::start(board);
    board.task("disks", seconds(15), move || Ok(disks::check(board)));
    board.service("service network", move || paths::measure(board));
    board.task("files", seconds(5), || {
        let mut all = files::missing_data(quorate_probe::settings::DATA_LINKS.as_ref());
        all.extend(files::changed(files::RECORDS.as_ref()));
        all.extend(files::invalid_settings(
            &quorate_node::files::Paths::default(),
        ));
        Ok(all)
    });
    if let Some(towards) = settings
        .address
        .as_ref()
        .map(|address| address.ip)
        .or(settings.peer)
    {
        let mut link = host::Link::new(towards);
        board.task("link", reporter::TICK, move || link.check());
    }
    if let Some(own) = settings
        .address
        .as_ref()
        .filter(|address| address.is_candidate)
    {
        let mut holder = address::Holder::default();
        board.task("address", reporter::TICK, move || {
            holder.check(board, own);
            Ok(Vec::new())
        });
    }
    if let Some(own) = &settings.proxy {
        board.spawn("proxy", move || proxy::probe(board, own));
        board.service("agent checks", move || {
            proxy::answer_agent_checks(board, own)
        });
    }
    if let Some(own) = &settings.broker {
        let mut alarms = broker::Alarms::default();
        board.task("broker", seconds(1), move || alarms.check(board, own));
        let mut queues = queues::Queues::default();
        board.task("queues", seconds(1), move || queues.check(board, own));
        let mut read_ms = 0;
        board.task("broker members", seconds(30), move || {
            broker::follow_members(board, own, &mut read_ms);
            Ok(Vec::new())
        });
    }
    if let Some(own) = &settings.tracker {
        let mut silence = tracker::Silence::default();
        board.task(
            "tracker",
            seconds(10),
            move || Ok(silence.check(board, own)),
        );
    }
    if let Some(own) = &settings.firewall {
        let mut loaded = None;
        board.task("firewall", seconds(10), move || {
            Ok(host::firewall(board, own, &mut loaded))
        });
    }
    board.task("units", seconds(10), move || {
        Ok(host::stopped_units(&settings.units))
    });
    if let Some(own) = &settings.notify {
        notify::start(board, own);
    }
    if settings
        .services
        .iter()
        .any(|service| service.name == quorate_probe::settings::DATABASE)
    {
        board.spawn("graphs", move || graphs::keep(board));
    }
    if let Some(own) = &settings.database {
        board.service("activity", move || activity::sample(board, own));
        board.service("alter", move || alter::run(board, own));
        board.service("import", move || import::run(board, &own.socket));
        if let Some(Err(error)) = settings
            .other_site
            .as_ref()
            .map(|other| second_site::start(board, other))
        {
            return error.message;
        }
        if own.keeps_servers_equal {
            board.spawn("engines", move || engines::run(board, own));
        }
        let mut refusals = logins::Refusals::new(board, own);
        board.task("logins", logins::EVERY, move || {
            refusals.check();
            Ok(Vec::new())
        });
        match database::Monitor::new(board, own) {
            Ok(mut monitor) => board.task("database", database::EVERY, move || monitor.check()),
            Err(error) => return error.to_string(),
        }
    }
    if let Some(path) = &settings.renewal {
        board.task("renewal", seconds(60), move || {
            renewal::periodically(path, &board.context)
        });
    }
    if let Some(path) = &settings.log_guard {
        let guard = || quorate_backup::guard::run(&quorate_backup::config::read(path)?);
        board.service("log guard", move || guard().map_err(|error| error.message));
    }
    reporter::run(board)
}
