//! The soak's results, as JSON and as a page.

use std::collections::BTreeMap;

use quorate_model::xml::escape;
use serde::Serialize;
use serde_json::{Value, json};

use crate::demo::report::{SERVED, STYLE};

#[derive(Serialize)]
pub struct Played {
    pub name: String,
    /// Until the site was whole again.
    pub seconds: f64,
    /// By client: when each outage began and ended, in seconds from the event.
    pub outages: BTreeMap<&'static str, Vec<[f64; 2]>>,
    pub violations: Vec<String>,
}

#[derive(Default)]
pub struct Report {
    pub events: Vec<Played>,
    /// Acknowledged rows and messages.
    pub lost: usize,
    /// The first, the highest and the last value.
    sizes: BTreeMap<String, [u64; 3]>,
}

impl Report {
    pub fn measure(&mut self, sizes: BTreeMap<String, u64>) {
        for (name, value) in sizes {
            let [_, highest, last] = self.sizes.entry(name).or_insert([value; 3]);
            (*highest, *last) = (value.max(*highest), value);
        }
    }

    pub fn violations(&self) -> Vec<String> {
        self.events
            .iter()
            .flat_map(|event| {
                event
                    .violations
                    .iter()
                    .map(|it| format!("{}: {it}", event.name))
            })
            .collect()
    }

    pub fn json(&self, seed: u64) -> Value {
        json!({"seed": seed, "events": self.events, "violations": self.violations(), "lost": self.lost, "sizes": self.sizes})
    }

    pub fn summary(&self, seed: u64) -> String {
        format!(
            "seed {seed}: {} events, {} violations, {} acknowledged writes lost",
            self.events.len(),
            self.violations().len(),
            self.lost
        )
    }

    pub fn page(&self, seed: u64) -> String {
        let (mut rows, mut unserved) = (String::new(), BTreeMap::<_, f64>::new());
        for (index, event) in self.events.iter().enumerate() {
            let violations = String::from_iter(event.violations.iter().map(|it| {
                format!(
                    "<details><summary class=bad>{}</summary>{}</details>",
                    escape(it.split([':', '\n']).next().unwrap_or(it)),
                    escape(it).replace('\n', "<br>")
                )
            }));
            rows += &format!(
                "<tr><td>{}. {}{violations}<td>{:.0}&nbsp;s",
                index + 1,
                escape(&event.name),
                event.seconds
            );
            for (client, outages) in &event.outages {
                let total = outages.iter().fold(0.0, |sum, [from, to]| sum + to - from);
                *unserved.entry(*client).or_default() += total;
                let bars = String::from_iter(outages.iter().map(|[from, to]| {
                    format!(
                        "<rect x='{from:.1}' width='{:.1}' height='1' fill='#b3261e'/>",
                        to - from
                    )
                }));
                rows += &format!(
                    "<td><svg viewBox='0 0 {:.1} 1' preserveAspectRatio='none' role='img'><title>not served for {total:.1} s</title>{bars}</svg>",
                    event.seconds
                );
            }
        }
        let seconds: f64 = self.events.iter().map(|it| it.seconds).sum();
        let heads =
            String::from_iter(unserved.iter().map(|(client, it)| {
                format!("<th>{client}<br>{:.1} %", 100.0 - 100.0 * it / seconds)
            }));
        let grown = self
            .sizes
            .iter()
            .filter(|(_, [first, highest, _])| *highest > first + first / 2);
        let grown = String::from_iter(grown.map(|(name, [first, highest, last])| {
            format!("<tr><td>{}<td>{first}<td>{highest}<td>{last}", escape(name))
        }));
        format!(
            "<!doctype html><html lang=en><meta charset=utf-8><title>Soak {seed}</title>\
            <style>{STYLE}body{{max-width:1100px}}td,th{{padding:.2em .5em;text-align:left}}td svg{{width:8em;height:.9em;background:{SERVED}}}</style>\
            <h1>{}</h1><p>Each bar lasts from the event until the site is whole. Red is time without service.</p><table><tr><th>event<th>time{heads}{rows}</table>\
            <h2>What has grown by more than half</h2><table><tr><th><th>first<th>highest<th>last{grown}</table>\n",
            self.summary(seed)
        )
    }
}
