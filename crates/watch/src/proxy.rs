//! This host's HAProxy: whether it answers, what it reaches, and which instances it should spare.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::time::Duration;

use quorate_core::api::service::{Condition, ConditionKind};
use quorate_model::services::statistics::{self, Row};
use quorate_node::clock;
use quorate_probe::settings::{PROXY, Proxy, READ_SECTION, Request, Service};
use quorate_probe::{Failure, haproxy};

use quorate_status::galera::roster::Roster;

use crate::board::{Board, Place, condition};
use crate::decide::Lasting;
use crate::decide::balance::{self, Instance, Share};
use crate::probes::Series;

const EVERY: Duration = Duration::from_millis(500);
/// HAProxy's check and a host's probe may disagree for this long.
const DISAGREEMENT_MS: u64 = 20_000;

/// A queue that lasts this long is more than a burst.
const QUEUE_MS: u64 = 5_000;

fn service_of<'b>(board: &'b Board, section: &str) -> Option<&'b Service> {
    board
        .settings
        .services
        .iter()
        .find(|it| it.sections.iter().any(|it| it == section))
}

pub fn probe(board: &'static Board, proxy: &Proxy) {
    let Some(service) = board.settings.services.iter().find(|it| it.name == PROXY) else {
        return;
    };
    let limit = Duration::from_millis(board.settings.detection_ms + 1000);
    let (mut series, mut down) = (
        Series::new(board, service, Place::Instance),
        BTreeMap::new(),
    );
    let mut queues = BTreeMap::new();
    loop {
        let mut rows = Vec::new();
        series.attempt(limit, || {
            // The servers and their sums.
            let answer = haproxy::ask(&proxy.socket, "show stat -1 6 -1", limit)?;
            rows = statistics::rows(&answer)
                .ok_or_else(|| Failure::Fails(format!("unexpected answer {answer:?}")))?;
            Ok(())
        });
        let mut conditions = overloaded(proxy, &rows, &mut queues);
        rows.retain(Row::is_server);
        conditions.extend(held_down(board, &rows, &mut down));
        let mut notes = board.notes();
        notes.reaches_writer = rows
            .iter()
            .any(|it| it.section == proxy.writer_section && it.state == "UP");
        notes.conditions.insert(PROXY, conditions);
        drop(notes);
        std::thread::sleep(EVERY);
    }
}

fn overloaded(
    proxy: &Proxy,
    rows: &[Row],
    queues: &mut BTreeMap<String, Lasting>,
) -> Vec<Condition> {
    let full = rows.iter().filter(|it| {
        !it.is_server()
            && queues.entry(it.section.clone()).or_default().reaches(
                it.queued > 0,
                clock::mono().0,
                QUEUE_MS,
            )
    });
    let limit = |section: &str| {
        if [&*proxy.writer_section, READ_SECTION].contains(&section) {
            "max_connections"
        } else {
            "workers"
        }
    };
    full.map(|it| condition(ConditionKind::Overloaded, &it.section, limit(&it.section)))
        .collect()
}

/// The servers that fail HAProxy's check, although they answer on their own hosts.
fn held_down(board: &Board, rows: &[Row], down: &mut BTreeMap<String, Lasting>) -> Vec<Condition> {
    let view = board.view().filter(|_| board.notes().has_link());
    let reports = view.as_ref().map(|it| it.reports()).unwrap_or_default();
    let answers = |row: &Row| {
        service_of(board, &row.section)
            .is_some_and(|it| reports.answering(&it.name).contains(&row.name.as_str()))
    };
    let (mut before, mut conditions) = (std::mem::take(down), Vec::new());
    for row in rows.iter().filter(|it| it.state == "DOWN" && answers(it)) {
        let subject = format!("{} on {}", row.section, row.name);
        let mut lasting = before.remove(&subject).unwrap_or_default();
        if lasting.reaches(true, clock::mono().0, DISAGREEMENT_MS) {
            conditions.push(condition(ConditionKind::BackEndDown, &subject, &row.check));
        }
        down.insert(subject, lasting);
    }
    conditions
}

/// HAProxy sends `SECTION HOST`, and gets that instance's [`Share`].
pub fn answer_agent_checks(board: &Board, proxy: &Proxy) -> Result<(), String> {
    let failed = |error| format!("cannot listen at {}: {error}", proxy.agent);
    for stream in TcpListener::bind(proxy.agent).map_err(failed)?.incoming() {
        let _ = answer(board, &stream.map_err(failed)?);
    }
    Ok(())
}

fn answer(board: &Board, mut stream: &TcpStream) -> io::Result<()> {
    stream.set_read_timeout(Some(EVERY))?;
    let mut line = String::new();
    BufReader::new(stream.take(512)).read_line(&mut line)?;
    let share = || {
        let (section, host) = line.trim().split_once(' ')?;
        let (view, service) = (board.view()?, service_of(board, section)?);
        let is_api = service.as_clients().next().is_some_and(|(_, target)| {
            matches!(target.request, Request::Token | Request::Http { .. })
        });
        let instance = Instance {
            service: &service.name,
            host,
            is_api,
        };
        let share = balance::share(&view.state, &view.reports(), &view.local.name, instance);
        // The port for reads spares the writer.
        let is_spared = section == READ_SECTION
            && Roster::named(&view.state, &service.resource)
                .is_some_and(|roster| roster.writer(&view.state).as_deref() == Some(host));
        Some(if is_spared && share != Share::LeftOut {
            Share::Drained
        } else {
            share
        })
    };
    stream.write_all(share().unwrap_or(Share::Full).reply().as_bytes())
}
