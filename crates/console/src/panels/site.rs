//! The view of a site: the database, the brokers, the back ends of each API, the backups and the certificate.

use quorate_client::action::Action;
use quorate_core::api::admin::LocalView;
use quorate_core::state::ClusterState;
use quorate_galera::Phase;
use quorate_status::galera::{FlowControl, Galera, MemberLine};
use quorate_status::picture::{Active, Picture};
use quorate_status::services::Serving;
use quorate_status::site::{self, BackEnd, BackEndState, Readings};
use quorate_status::{duration, when};

use super::{Panel, Subject, Value, link, plain, state};
use crate::offers::Offer;
use crate::overview::Health;

/// As in the alert rule.
const CERTIFICATE_WARNING_DAYS: i64 = 30;

pub fn all(
    cluster: &ClusterState,
    picture: &Picture,
    local: &LocalView,
    readings: &Readings,
    runs_jobs: bool,
) -> Vec<Panel> {
    let mut all = Vec::from_iter(picture.galera.iter().map(|it| database(it, picture)));
    all.extend(brokers(cluster, picture, readings));
    all.extend(back_ends(cluster, picture, readings));
    all.extend(backups(picture, runs_jobs));
    all.extend(certificates(local, picture));
    for panel in &mut all {
        panel.offers.retain(|it| it.is_possible(picture.has_quorum));
    }
    all
}

fn node(name: &str) -> Value {
    link(Subject::Node(name.to_owned()))
}

/// To each synchronized server but the writer. A writer that is lost cannot hand over.
pub fn switchovers(galera: &Galera, picture: &Picture) -> Vec<Offer> {
    let is_online = |name: &String| {
        picture
            .nodes
            .iter()
            .any(|it| it.name == *name && it.is_online)
    };
    let Some(writer) = galera.writer.as_ref().filter(|it| is_online(it)) else {
        return Vec::new();
    };
    let others = (galera.members.iter()).filter(|it| it.node != *writer && is_online(&it.node));
    others
        .filter(|it| it.state == Phase::Synced)
        .map(|it| {
            let action = Action::Switchover {
                resource: galera.resource.clone(),
                node: it.node.clone(),
            };
            Offer::new("Switch over", action).at(format!("to {}", it.node))
        })
        .collect()
}

/// The same without the resource's name.
pub fn servers(galera: &Galera, picture: &Picture) -> Panel {
    let mut panel = Panel {
        title: "Servers".to_owned(),
        note: "Each server reports at its own time, so the seqnos differ while clients write."
            .to_owned(),
        ..database(galera, picture)
    };
    panel
        .offers
        .retain(|offer| offer.is_possible(picture.has_quorum));
    panel
}

fn database(galera: &Galera, picture: &Picture) -> Panel {
    let is_unserved = (picture.services.iter())
        .any(|line| line.name == "database" && line.state == Serving::NotServed);
    let row = |member: &MemberLine| {
        let is_online = picture
            .nodes
            .iter()
            .any(|it| it.name == member.node && it.is_online);
        let is_writer = galera.writer.as_ref() == Some(&member.node);
        let shown = match member.state {
            _ if !is_online => state(Health::Bad, "offline"),
            // A server that hangs keeps the state that it last reported.
            Phase::Synced if is_writer && is_unserved => state(Health::Bad, "serves no clients"),
            Phase::Synced | Phase::Arbitrating => state(Health::Good, member.state_name()),
            Phase::NonPrimary => state(Health::Bad, member.state_name()),
            Phase::Stopped => state(Health::Idle, member.state_name()),
            _ => state(Health::Warning, member.state_name()),
        };
        let paused_ms = member.load.map_or(0, |it| it.paused_ms);
        let flow = member
            .flow_control
            .filter(|_| is_online)
            .map(|flow| match flow {
                FlowControl::Off if paused_ms == 0 => plain("off"),
                FlowControl::Off => plain(format!("off; {} in all", duration::brief(paused_ms))),
                FlowControl::Requested => state(Health::Bad, "pauses the cluster"),
                FlowControl::Paused => state(Health::Warning, "paused"),
            });
        let role = match member.state {
            _ if !is_online => "",
            _ if is_writer => "writer",
            Phase::Arbitrating => "arbitrator",
            phase if phase.is_serving() => "replica",
            _ => "",
        };
        let number = |text: Option<String>| plain(text.filter(|_| is_online).unwrap_or_default());
        let (seqno, queue) = (
            member.seqno.map(|it| it.to_string()),
            member.load.map(|it| it.queue.to_string()),
        );
        vec![
            node(&member.node),
            plain(role),
            shown,
            number(seqno),
            number(queue),
            flow.unwrap_or_default(),
        ]
    };
    let health = match &galera.blocked {
        problems if problems.iter().any(quorate_problem::Problem::is_critical) => Health::Bad,
        problems if problems.is_empty() => Health::Good,
        _ => Health::Warning,
    };
    let columns = ["Node", "Role", "State", "Seqno", "Queue", "Flow control"];
    Panel {
        summary: Some(match &galera.writer {
            Some(writer) => state(health, format!("writer {writer}")),
            None => state(health.max(Health::Warning), "no writer"),
        }),
        offers: switchovers(galera, picture),
        ..Panel::new(
            format!("Database ({})", galera.resource),
            &columns,
            galera.members.iter().map(row),
        )
    }
}

fn brokers(cluster: &ClusterState, picture: &Picture, readings: &Readings) -> Option<Panel> {
    let ids = Vec::from_iter(site::brokers(cluster).map(|it| &it.id));
    let lines = picture
        .resources
        .iter()
        .filter(|line| ids.contains(&&line.id));
    let active = Vec::from_iter(lines.flat_map(|line| &line.active));
    let alarms = readings.alarms.as_ref().and_then(|it| it.as_ref().ok());
    let works = |it: &Active| !it.is_uncertain && !it.shows_as_failed();
    let row = |broker: &&Active| {
        let own = alarms.map(|all| {
            Vec::from_iter(
                all.iter()
                    .filter(|it| it.node == broker.node)
                    .map(|it| &*it.kind),
            )
        });
        let alarms = match own.filter(|_| works(broker)) {
            None => state(Health::Idle, "unknown"),
            Some(kinds) if kinds.is_empty() => plain("none"),
            Some(kinds) => state(Health::Bad, kinds.join(", ")),
        };
        let shown = match works(broker) {
            true => state(Health::Good, broker.doing().to_lowercase()),
            false => state(
                Health::Bad,
                if broker.is_uncertain {
                    "unclean"
                } else {
                    "failed"
                },
            ),
        };
        vec![node(&broker.node), shown, alarms]
    };
    let running = active.iter().filter(|it| works(it)).count();
    let wanted: usize = ids
        .iter()
        .filter_map(|id| picture.standing.resources.get(*id))
        .map(Vec::len)
        .sum();
    let health = match running {
        0 => Health::Bad,
        _ if running < wanted => Health::Warning,
        _ => Health::Good,
    };
    let panel = Panel {
        summary: Some(match alarms.is_some_and(|it| !it.is_empty()) {
            true => state(Health::Bad, "publishers are blocked"),
            false => state(health, format!("{running} of {wanted} running")),
        }),
        note: unread(readings.alarms.as_ref(), "the alarms", picture),
        ..Panel::new(
            "Message brokers",
            &["Node", "State", "Alarms"],
            active.iter().map(row),
        )
    };
    (!ids.is_empty()).then(|| panel.or("No broker is running."))
}

/// Why a figure is missing; empty if it is not.
fn unread<T>(reading: Option<&Result<T, String>>, what: &str, picture: &Picture) -> String {
    match reading {
        Some(Ok(_)) => String::new(),
        Some(Err(error)) => format!("Cannot read {what} on {}: {error}.", picture.seen_from),
        None => format!("To see {what}, open this view on a node that runs the service."),
    }
}

fn back_ends(cluster: &ClusterState, picture: &Picture, readings: &Readings) -> Option<Panel> {
    if readings.back_ends.is_none() && site::routes(cluster).is_empty() {
        return None;
    }
    let all = Vec::from_iter(readings.back_ends.iter().flatten().flatten());
    let services = Vec::from_iter(all.chunk_by(|one, other| one.service == other.service));
    let is_replica = |back_end: &BackEnd| {
        let mut members = picture
            .galera
            .iter()
            .filter(|galera| galera.resource == back_end.service)
            .flat_map(|galera| &galera.members);
        members.any(|member| member.node == back_end.server && member.state.is_serving())
    };
    let health = |it: &BackEnd| match it.state {
        BackEndState::Disabled if is_replica(it) => Health::Good,
        BackEndState::Up => Health::Good,
        BackEndState::Down => Health::Bad,
        BackEndState::Draining => Health::Warning,
        BackEndState::Disabled => Health::Idle,
    };
    let row = |it: &&BackEnd| {
        vec![
            plain(&it.service),
            plain(&it.server),
            state(
                health(it),
                if it.state == BackEndState::Disabled && is_replica(it) {
                    "replica".to_owned()
                } else {
                    it.state.to_string()
                },
            ),
            plain(it.sessions.to_string()),
            plain(&it.check),
        ]
    };
    let served = services
        .iter()
        .filter(|servers| servers.iter().any(|it| it.state == BackEndState::Up))
        .count();
    let overall = match all.iter().any(|it| health(it) > Health::Good) {
        _ if served < services.len() => Health::Bad,
        true => Health::Warning,
        false => Health::Good,
    };
    let columns = ["Service", "Server", "State", "Sessions", "Last check"];
    Some(Panel {
        summary: (!all.is_empty()).then(|| {
            state(
                overall,
                format!("{served} of {} services served", services.len()),
            )
        }),
        note: match all.is_empty() {
            true => unread(readings.back_ends.as_ref(), "HAProxy's back ends", picture),
            false => format!(
                "As the HAProxy on {} reports them. Of the database servers only the writer gets clients.",
                picture.seen_from
            ),
        },
        ..Panel::new("Back ends", &columns, all.iter().map(row))
    })
}

pub fn backups(picture: &Picture, runs_jobs: bool) -> Option<Panel> {
    let backups = picture.backups.as_ref()?;
    let rows = backups
        .lines(picture.at_ms)
        .map(|(label, text)| vec![plain(label), plain(text)]);
    let mut members = picture.galera.iter().flat_map(|it| &it.members);
    let has_server = members.any(|it| it.node == picture.seen_from && it.state.is_serving());
    Some(Panel {
        summary: Some(match backups.blocked.is_empty() {
            true => state(Health::Good, "up to date"),
            false => state(Health::Warning, "need attention"),
        }),
        offers: Vec::from_iter(
            (runs_jobs && has_server).then(|| Offer::new("Back up now", Action::Backup {})),
        ),
        ..Panel::new("Backups", &[], rows)
    })
}

/// How long this node's certificate lasts.
pub fn certificate(local: &LocalView) -> Option<(Health, String)> {
    let left_s = local.certificate_ends_s? - local.wall_ms / 1000;
    Some(match left_s / 86_400 {
        _ if left_s <= 0 => (Health::Bad, "has expired".to_owned()),
        days @ ..CERTIFICATE_WARNING_DAYS => (Health::Warning, format!("expires in {days} days")),
        days => (Health::Good, format!("valid for {days} days")),
    })
}

fn certificates(local: &LocalView, picture: &Picture) -> Option<Panel> {
    let zone = quorate_client::clock::zone();
    let row = |name: &str, purpose: &str, ends_s: i64, (health, text): (Health, String)| {
        let end = when::formatted(ends_s.saturating_mul(1000), &zone, "%Y-%m-%d");
        vec![node(name), plain(purpose), plain(end), state(health, text)]
    };
    let (ends_s, own) = (local.certificate_ends_s?, certificate(local)?);
    let mut rows = vec![row(&local.name, "cluster links", ends_s, own)];
    for (purpose, (name, expiry)) in picture.credentials.iter().flat_map(|it| it.earliest()) {
        let health = match expiry.is_overdue(picture.at_ms) {
            true => Health::Warning,
            false => Health::Good,
        };
        rows.push(row(
            name,
            purpose,
            expiry.ends_s,
            (health, expiry.text(picture.at_ms)),
        ));
    }
    let note = match picture.credentials {
        None => "Each node reports only its own certificate.",
        Some(_) => {
            "For the cluster links, this node's certificate; for each service, the one that expires first."
        }
    };
    Some(Panel {
        note: note.to_owned(),
        ..Panel::new(
            "Certificates",
            &["Node", "Used for", "Expires", "State"],
            rows,
        )
    })
}
