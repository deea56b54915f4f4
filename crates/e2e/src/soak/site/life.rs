//! The life of one restored site: events under the judge until the first violation, and the checks at its end.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use quorate_lab::{Lab, LabError};

use super::action::{Action, Operator};
use super::report::{Played, Report};
use super::{Event, advice, told};
use crate::inbox::Inbox;
use crate::wait::{describe, failure};
use crate::{Judge, Workstation, soak_script};

/// After a single fault, all clients must be served within this time, without an operator.
const SERVED_WITHIN: Duration = Duration::from_secs(30);
/// The hosts check their files every 5 s. Until then `status` has no advice for a fault that only an operator ends.
const NOTICED_WITHIN: Duration = Duration::from_secs(8);

/// Waits while a single fault lasts. Clients must be served within [`SERVED_WITHIN`] of its start, and again at the end of a longer fault.
fn serves_during(judge: &Judge<'_>, lasts: Duration) -> Result<(), LabError> {
    let (began, last_chance) = (Instant::now(), SERVED_WITHIN / 6);
    let first_check = lasts.min(SERVED_WITHIN.saturating_sub(last_chance));
    std::thread::sleep(first_check);
    let in_time = judge.wait_served(SERVED_WITHIN.saturating_sub(first_check));
    std::thread::sleep(lasts.saturating_sub(began.elapsed()));
    if lasts > first_check {
        return in_time.and_then(|()| judge.wait_served(last_chance));
    }
    in_time
}

/// Returns the violations.
fn play(event: &Event, operator: Operator<'_>, judge: &Judge<'_>) -> Vec<String> {
    let (lab, mut results) = (operator.lab, Vec::new());
    let performed = std::thread::scope(|scope| {
        let action = event
            .action
            .as_ref()
            .map(|it| scope.spawn(move || it.perform(operator)));
        if let Some(fault) = &event.fault {
            std::thread::sleep(Duration::from_millis(event.delay_ms));
            // The action may have taken its target away.
            let applied = fault.apply(lab);
            results.extend(action.is_none().then_some(applied));
            let lasts = Duration::from_secs(fault.seconds);
            if action.is_some() {
                std::thread::sleep(lasts);
            } else {
                results.push(serves_during(judge, lasts));
            }
            results.push(fault.repair(lab));
            std::thread::sleep(NOTICED_WITHIN.saturating_sub(lasts));
        }
        action.map_or(Ok(true), |it| it.join().expect("an action does not panic"))
    });
    // The cluster carries out a request that it has accepted, such as a fencing, also if the command was interrupted.
    if (event.action.as_ref()).is_some_and(|action| action.interrupt_ms.is_some())
        && !matches!(performed, Ok(true))
    {
        std::thread::sleep(NOTICED_WITHIN);
    }
    results.push(advice::recover(
        operator,
        event
            .action
            .as_ref()
            .and_then(|it| it.sequel(matches!(performed, Ok(true)))),
    ));
    let is_whole = results.last().is_some_and(Result::is_ok);
    // The clients use only their own tables. A repair has had its chance to spread a damaged one.
    if is_whole && let Ok(writer) = operator.writer() {
        results.push(soak_script(writer, "open_tables").map(drop));
    }
    let must_succeed =
        event.fault.is_none() && event.action.as_ref().is_some_and(Action::must_succeed);
    results.push(match performed {
        Ok(false) if must_succeed => Err(failure(
            "the command fails, although `status` showed no problem",
        )),
        other => other.map(drop),
    });
    let judged = if is_whole {
        judge.breaches()
    } else {
        judge.losses_and_silences()
    };
    results
        .into_iter()
        .filter_map(Result::err)
        .map(describe)
        .chain(judged)
        .collect()
}

fn conclude(operator: Operator<'_>) -> Result<(), LabError> {
    let difference = soak_script(operator.writer()?, "compare_restore")?;
    if !difference.is_empty() {
        return Err(failure(format!(
            "a restore differs from the live data:\n{difference}"
        )));
    }
    match &operator.workstation.changes(&["--yes"])?[..] {
        [] => Ok(()),
        changes => Err(failure(format!(
            "`status` shows no problem, but `up` changes {}",
            serde_json::json!(changes)
        ))),
    }
}

/// Waits for the last message.
fn check_messages(problems: &told::Problems, inbox: &Inbox) -> Vec<String> {
    let _ = crate::wait::until(
        "each problem's end is told",
        Duration::from_secs(300),
        1000,
        || Ok(inbox.has_only_pairs()),
    );
    let (long, messages) = (problems.long(), inbox.messages("webhook"));
    eprintln!(
        "       {} problems have lasted a minute; the owner has got {} messages",
        long.len(),
        messages.len()
    );
    messages
        .iter()
        .for_each(|message| eprintln!("       {:.0} {}", message.at_s, message.body["subject"]));
    told::violations(&long, &messages)
}

fn sizes(lab: &Lab) -> BTreeMap<String, u64> {
    let mut all = BTreeMap::new();
    for host in lab.hosts() {
        for (value, name) in soak_script(host, "sizes")
            .unwrap_or_default()
            .lines()
            .filter_map(|it| it.split_once(' '))
        {
            *all.entry(format!("{}: {name}", host.name())).or_default() +=
                value.parse().unwrap_or(0);
        }
    }
    all
}

/// Returns the events if they have led to a violation.
pub fn live(
    lab: &Lab,
    program: &Path,
    report: &mut Report,
    next: &mut dyn FnMut(Operator<'_>) -> Result<Option<Event>, LabError>,
) -> Result<Option<Vec<Event>>, LabError> {
    let workstation = &Workstation::open(lab, program)?;
    lab.hosts().iter().try_for_each(|it| {
        workstation
            .share_access(it)
            .and_then(|()| it.shell("sync -f /root").map(drop))
    })?;
    let (inbox, problems) = (Inbox::open(workstation)?, told::Problems::follow(lab));
    let (operator, judge, mut events) = (
        Operator { lab, workstation },
        Judge::start(lab, program)?.with_calls()?,
        Vec::new(),
    );
    report.measure(sizes(lab));
    loop {
        let (event, began) = (next(operator)?, Instant::now());
        let name = event
            .as_ref()
            .map_or("the final restore and `up`".to_owned(), Event::to_string);
        eprintln!("{:>4} {name}", report.events.len() + 1);
        let violations = event.as_ref().map_or_else(
            || {
                Vec::from_iter(
                    conclude(operator)
                        .err()
                        .map(describe)
                        .into_iter()
                        .chain(check_messages(&problems, &inbox)),
                )
            },
            |it| play(it, operator, &judge),
        );
        violations
            .iter()
            .for_each(|it| eprintln!("     VIOLATION: {it}"));
        let (is_last, has_failed) = (event.is_none(), !violations.is_empty());
        eprintln!(
            "       {:.0?}; longest gaps {:.1?}",
            began.elapsed(),
            judge.take_gaps()
        );
        report.events.push(Played {
            name,
            seconds: began.elapsed().as_secs_f64(),
            outages: judge.outages_since(began),
            violations,
        });
        report.measure(sizes(lab));
        events.extend(event);
        if is_last || has_failed {
            report.lost += judge.lost();
            return Ok(has_failed.then_some(events));
        }
    }
}
