//! The cluster's state in Prometheus' text format.

mod backup;
mod credentials;
mod own;
mod pacemaker;
mod second_site;
mod services;
mod site;

use std::fmt::{Display, Write as _};

use quorate_core::api::admin::LocalView;
use quorate_core::state::ClusterState;

use crate::report::{Report, Section, Selection};
use crate::services::Reports;
use crate::site::Readings;

/// All metrics. Without an answer from the daemon there is only `quorate_up`.
pub fn text(current: Option<(&ClusterState, &LocalView)>, readings: &Readings) -> String {
    let mut page = Page::default();
    page.gauge("quorate_up", "Whether the daemon answered.")
        .add(&[], u8::from(current.is_some()));
    if let Some((state, local)) = current {
        let selection = Selection {
            sections: [Section::Operations, Section::FailCounts].into(),
            ..Selection::default()
        };
        let report = Report::new(state, local, &selection);
        own::write(&mut page, &report, local);
        if let Some(backups) = &report.picture.backups {
            backup::write(&mut page, backups);
        }
        if let Some(pair) = &report.picture.second_site {
            second_site::write(&mut page, pair);
        }
        if let Some(credentials) = &report.picture.credentials {
            credentials::write(&mut page, credentials);
        }
        if !report.picture.services.is_empty() {
            services::write(
                &mut page,
                state,
                &Reports::of(state, local),
                &report.picture.services,
            );
        }
        site::write(&mut page, &report.picture.galera, readings);
        pacemaker::write(&mut page, &report);
    }
    page.text
}

#[derive(Default)]
struct Page {
    text: String,
    /// The metric that samples are added to.
    name: &'static str,
    /// Prometheus rejects a series that appears twice, such as two stopped instances of a clone.
    series: std::collections::BTreeSet<String>,
}

impl Page {
    fn begin(&mut self, name: &'static str, kind: &str, help: &str) -> &mut Self {
        self.name = name;
        let _ = writeln!(self.text, "# HELP {name} {help}\n# TYPE {name} {kind}");
        self
    }

    fn gauge(&mut self, name: &'static str, help: &str) -> &mut Self {
        self.begin(name, "gauge", help)
    }

    fn add(&mut self, labels: &[(&str, &str)], value: impl Display) {
        self.add_part("", labels, value);
    }

    fn add_part(&mut self, suffix: &str, labels: &[(&str, &str)], value: impl Display) {
        let label = |(name, value): &(&str, &str)| {
            let value = value
                .replace('\\', r"\\")
                .replace('"', "\\\"")
                .replace('\n', r"\n");
            format!("{name}=\"{value}\"")
        };
        let series = match Vec::from_iter(labels.iter().map(label)).join(",") {
            none if none.is_empty() => format!("{}{suffix}", self.name),
            labels => format!("{}{suffix}{{{labels}}}", self.name),
        };
        if self.series.insert(series.clone()) {
            let _ = writeln!(self.text, "{series} {value}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_stays_text_and_a_series_appears_once() {
        let mut page = Page::default();
        page.gauge("m", "").text.clear();
        page.add(&[("a", "x\"} 2\n\\")], 1);
        page.add(&[("a", "x\"} 2\n\\")], 1);
        assert_eq!(page.text, "m{a=\"x\\\"} 2\\n\\\\\"} 1\n");
    }
}
