//! This host's HAProxy: whether it answers, what it reaches, and which instances it should spare.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::time::Duration;

use quorate_core::api::network::Withdrawal;
use quorate_core::api::service::{Condition, ConditionKind, Verdict};
use quorate_model::services::statistics::{self, Row};
use quorate_node::clock;
use quorate_probe::settings::{PROXY, Proxy, READ_SECTION, Request, Service};
use quorate_probe::{Failure, haproxy};

use quorate_status::galera::roster::Roster;

use crate::board::{Board, Place, condition};
use crate::decide::Lasting;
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

/// HAProxy sends `SECTION HOST`, and gets a weight. A weight of 0 ends no session, and leaves an operator's own settings alone.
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
    let percent = || {
        let (section, host) = line.trim().split_once(' ')?;
        let (view, name) = (board.view()?, &service_of(board, section)?.name);
        if section == READ_SECTION {
            let roster = Roster::named(&view.state, &service_of(board, section)?.resource)?;
            if roster.writer(&view.state).as_deref() == Some(host) {
                return Some(0);
            }
        }
        let reports = view.reports();
        let (answering, instance) = (
            reports.answering(name),
            &reports.from(host)?.service(name)?.instance,
        );
        if instance
            .as_ref()
            .is_some_and(|it| it.verdict == Verdict::Fails)
            && !answering.is_empty()
        {
            return Some(0);
        }
        // A host that still loads other services answers slowly. With a weight of 1 it takes over at once if the others stop.
        let is_starting = |host: &str| {
            let is_started =
                |resource: &str| view.state.holders_of(resource).any(|it| it.0.0 == host);
            reports
                .from(host)
                .into_iter()
                .flat_map(|it| &it.services)
                .any(|it| {
                    it.is_hosted
                        && is_started(&it.resource)
                        && it
                            .instance
                            .as_ref()
                            .is_none_or(|it| it.verdict == Verdict::Starting)
                })
        };
        let is_api = matches!(
            service_of(board, section)?.as_clients().next()?.1.request,
            Request::Token | Request::Http { .. }
        );
        (is_api && is_starting(host) && answering.iter().any(|it| !is_starting(it))).then_some(1)
    };
    // A host with a bad network also loses the sessions that it has, if another one can take them.
    let is_left_out = || {
        let (section, host) = line.trim().split_once(' ')?;
        let (view, name) = (board.view()?, &service_of(board, section)?.name);
        let reports = view.reports();
        let is_bad = reports.from(host)?.withdrawal == Some(Withdrawal::BadNetwork);
        Some(is_bad && !reports.answering(name).is_empty() && host != view.local.name)
    };
    let state = if is_left_out() == Some(true) {
        "down"
    } else {
        "up"
    };
    stream.write_all(format!("{state} {}%\n", percent().unwrap_or(100)).as_bytes())
}
