//! The database as its owner sees it: how to connect, what it does, and what can be restored.

use quorate_core::state::ClusterState;
use quorate_status::incidents::Incident;
use quorate_status::picture::Picture;
use quorate_status::second_site::Role as SiteRole;
use quorate_status::services::{Reports, Serving};
use serde::Serialize;

use super::Health;
use crate::panels::{self, Panel};

#[derive(Debug, Clone, Serialize)]
pub struct Database {
    /// The site has no other service, so the page opens with this.
    pub is_alone: bool,
    pub health: Health,
    pub is_served: bool,
    /// The same in words.
    pub headline: String,
    pub detail: String,
    /// The last day, in words.
    pub day: String,
    pub connect: Panel,
    /// The servers, their sessions and their statements.
    pub panels: Vec<Panel>,
    pub backups: Option<Timeline>,
    /// The changes of the writer, and the outages.
    pub marks: Vec<Mark>,
}

/// Unix milliseconds.
#[derive(Debug, Clone, Serialize)]
pub struct Timeline {
    pub panel: Panel,
    /// The beginning and the end of each time that can be restored.
    pub spans: Vec<[i64; 2]>,
    pub bases: Vec<i64>,
    pub tested_ms: Option<i64>,
}

#[derive(Debug, Clone, Serialize)]
pub struct Mark {
    pub at_ms: i64,
    pub is_failure: bool,
    pub text: String,
}

impl Mark {
    /// `None` if the incident neither changed one of these writers nor caused an outage.
    fn of(incident: &Incident, writers: &[String]) -> Option<Self> {
        let writer = (incident.services.iter()).find(|it| writers.contains(&it.resource));
        let effect = match writer {
            Some(writer) => format!("The writer {}", writer.what),
            None if incident.outages.is_empty() => return None,
            None => "An outage".to_owned(),
        };
        Some(Self {
            at_ms: incident.at_ms,
            is_failure: incident.is_failure,
            text: format!("{effect}; {}", incident.text),
        })
    }
}

impl Database {
    /// `None` without a probed database.
    pub fn of(
        state: &ClusterState,
        picture: &Picture,
        reports: &Reports<'_>,
        incidents: &[Incident],
        runs_jobs: bool,
    ) -> Option<Self> {
        let line = picture
            .services
            .iter()
            .find(|line| line.name == "database")?;
        let service = super::services::Service::of(line);
        let writer = line
            .writer
            .as_ref()
            .or(line.nodes.first())
            .map_or(String::new(), |writer| format!("The writer is {writer}. "));
        let (headline, detail) = match (line.state, line.spare_hosts) {
            (Serving::Served, Some(0)) => (
                "Clients are served now",
                format!("{writer}One more fault can stop the database."),
            ),
            (Serving::Served, _) => (
                "Clients are served now",
                format!("{writer}The site {}.", line.remark()),
            ),
            (Serving::NotServed, _) => ("Clients are NOT served", line.note.clone()),
            (Serving::Stopped, _) => ("The database is stopped", String::new()),
            (Serving::Unknown, _) => (
                "It is not known whether clients are served",
                line.note.clone(),
            ),
        };
        let (headline, detail) = match &picture.second_site {
            Some(pair) if pair.role != SiteRole::Primary && line.state == Serving::Served => (
                "Clients can only read here",
                format!("{} {detail}", pair.headline()),
            ),
            Some(pair) => (headline, format!("{detail} {}", pair.headline())),
            None => (headline, detail),
        };
        let writers = Vec::from_iter(
            quorate_status::galera::roster::Roster::all(state)
                .iter()
                .filter_map(|roster| roster.writer_resource(state).map(str::to_owned)),
        );
        let backups = panels::site::backups(picture, runs_jobs)
            .zip(picture.backups.as_ref())
            .map(|(panel, backups)| {
                let restorable = state
                    .services
                    .as_ref()
                    .and_then(|history| history.restorable.clone())
                    .unwrap_or_default();
                Timeline {
                    panel,
                    spans: restorable
                        .spans
                        .iter()
                        .map(|span| {
                            [
                                span.from_ms,
                                span.to_ms
                                    .or(backups.archive.complete_ms)
                                    .unwrap_or(span.from_ms)
                                    .max(span.from_ms),
                            ]
                        })
                        .collect(),
                    bases: restorable.bases_ms,
                    tested_ms: backups.contents.last_test.as_ref().map(|test| test.at_ms),
                }
            });
        let servers = picture
            .galera
            .iter()
            .map(|galera| panels::site::servers(galera, picture));
        Some(Self {
            is_alone: picture
                .services
                .iter()
                .all(|line| line.name.starts_with("database") || line.name == "backups"),
            health: service.health,
            is_served: line.state == Serving::Served,
            headline: headline.to_owned(),
            detail,
            day: service.day,
            connect: panels::database::connect(state),
            panels: servers.chain(panels::database::activity(reports)).collect(),
            backups,
            marks: incidents
                .iter()
                .filter_map(|incident| Mark::of(incident, &writers))
                .collect(),
        })
    }
}
