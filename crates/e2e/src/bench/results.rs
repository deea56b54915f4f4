//! What the benchmark of outages has found so far, as a table and as JSON.

use serde_json::{Value, json};

use super::footprint::Footprint;
use super::latency::Latency;
use super::{SCENARIOS, Who, median, name};
use crate::driver::FaultResult;

/// One measured outage with its parts, seconds.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Sample {
    pub outage: f64,
    pub detection: Option<f64>,
    pub fencing: Option<f64>,
    pub agents: Option<f64>,
    pub own: Option<f64>,
}

impl Sample {
    pub fn of(result: &FaultResult) -> Self {
        let phases = result.phases;
        Self {
            outage: result.outage_s,
            detection: phases.detected_s,
            fencing: phases
                .fenced_s
                .zip(phases.detected_s)
                .map(|(fenced, detected)| fenced - detected),
            agents: result.agents_s,
            own: result.own_s,
        }
    }

    pub fn line(self) -> String {
        let show = |name: &str, part: Option<f64>| {
            part.map(|part| format!(", {name} {part:.3}"))
                .unwrap_or_default()
        };
        format!(
            "{:.2} s{}{}{}{}",
            self.outage,
            show("detection", self.detection),
            show("fencing", self.fencing),
            show("agents", self.agents),
            show("own", self.own),
        )
    }

    /// What is neither detection, nor fencing, nor an agent's own time: the manager, and the client's attempts.
    fn rest(self) -> Option<f64> {
        let known = self.detection? + self.fencing.unwrap_or(0.0) + self.agents?;
        Some((self.outage - known).max(0.0))
    }
}

/// All that is known; complete or not.
#[derive(Debug, Default)]
pub(super) struct Results {
    /// By who and scenario.
    samples: [[Vec<Sample>; SCENARIOS.len()]; 2],
    footprints: [Option<Footprint>; 2],
    latency: Option<Latency>,
}

impl Results {
    pub fn add(&mut self, who: Who, scenario: usize, sample: Sample) {
        self.samples[who as usize][scenario].push(sample);
    }

    pub fn footprint(&self, who: Who) -> Option<Footprint> {
        self.footprints[who as usize]
    }

    pub fn set_footprint(&mut self, who: Who, footprint: Footprint) {
        self.footprints[who as usize] = Some(footprint);
    }

    pub fn set_latency(&mut self, latency: Option<Latency>) {
        self.latency = latency.or(self.latency);
    }

    fn has_peer(&self) -> bool {
        self.samples[Who::Peer as usize]
            .iter()
            .any(|list| !list.is_empty())
    }

    /// `{"scenarios": [{"name", "quorate": {"min_s", "median_s", "max_s"}, "peer", "ratio"}], "footprint"}`; what was not
    /// measured is not in it.
    pub fn json(&self) -> Value {
        let mut scenarios = Vec::new();
        for (n, scenario) in SCENARIOS.iter().enumerate() {
            let [ours, peers] = [Who::Quorate, Who::Peer].map(|who| &self.samples[who as usize][n]);
            let mut value = json!({ "name": scenario });
            for (who, list) in [(Who::Quorate, ours), (Who::Peer, peers)] {
                if let Some(spread) = spread(list) {
                    value[name(who)] = spread;
                }
            }
            if let Some(ratio) = ratio(ours, peers) {
                value["ratio"] = json!(ratio);
            }
            if !(ours.is_empty() && peers.is_empty()) {
                scenarios.push(value);
            }
        }
        let mut footprint = json!({});
        for who in [Who::Quorate, Who::Peer] {
            if let Some(known) = self.footprint(who) {
                footprint[name(who)] = known.json();
            }
        }
        if let Some(latency) = self.latency {
            footprint["quorate"]["log_commit"] = latency.json();
        }
        json!({ "scenarios": scenarios, "footprint": footprint })
    }

    /// The same, and where each outage went.
    pub fn json_with_parts(&self) -> Value {
        let mut json = self.json();
        for value in json["scenarios"].as_array_mut().into_iter().flatten() {
            let Some(n) = SCENARIOS
                .iter()
                .position(|scenario| value["name"] == *scenario)
            else {
                continue;
            };
            for who in [Who::Quorate, Who::Peer] {
                let list = &self.samples[who as usize][n];
                if !list.is_empty() {
                    value["parts"][name(who)] = parts(list);
                }
            }
        }
        json
    }

    pub fn text(&self) -> String {
        let mut text = format!(
            "{:<14} {:<8} {:>4} {:>7} {:>7} {:>7}   {:>9} {:>8} {:>7} {:>7} {:>7}\n",
            "scenario",
            "",
            "runs",
            "min s",
            "median",
            "max",
            "detection",
            "fencing",
            "agents",
            "rest",
            "own"
        );
        for (n, scenario) in SCENARIOS.iter().enumerate() {
            for who in [Who::Quorate, Who::Peer] {
                let list = &self.samples[who as usize][n];
                if !list.is_empty() {
                    text += &format!("{scenario:<14} {:<8} {}\n", name(who), columns(list));
                }
            }
            if self.has_peer() {
                let ratio = ratio(&self.samples[0][n], &self.samples[1][n]);
                let ratio = ratio.map_or_else(|| "-".to_owned(), |ratio| format!("{ratio:.2}"));
                text += &format!("{:<14} {:<8} {ratio:>20}\n", "", "ratio");
            }
        }
        for who in [Who::Quorate, Who::Peer] {
            if let Some(footprint) = self.footprint(who) {
                text += &format!(
                    "{}: {} processes, {:.1} MiB resident, {:.1} MiB proportional, {:.2} % of a core at rest\n",
                    name(who),
                    footprint.processes,
                    footprint.resident_mib,
                    footprint.proportional_mib,
                    footprint.cpu_percent
                );
            }
        }
        if let Some(latency) = self.latency {
            text += &latency.text();
            text.push('\n');
        }
        text
    }
}

fn outages(samples: &[Sample]) -> Vec<f64> {
    samples.iter().map(|sample| sample.outage).collect()
}

fn part(samples: &[Sample], of: impl Fn(&Sample) -> Option<f64>) -> Option<f64> {
    median(samples.iter().filter_map(of).collect())
}

/// Medians divided.
fn ratio(ours: &[Sample], peers: &[Sample]) -> Option<f64> {
    Some(median(outages(ours))? / median(outages(peers))?)
}

/// Least, median and greatest outage.
fn extent(samples: &[Sample]) -> Option<[f64; 3]> {
    let numbers = outages(samples);
    let least = numbers.iter().copied().reduce(f64::min)?;
    let most = numbers.iter().copied().reduce(f64::max)?;
    Some([least, median(numbers)?, most])
}

fn spread(samples: &[Sample]) -> Option<Value> {
    let [least, median, most] = extent(samples)?;
    Some(json!({ "min_s": least, "median_s": median, "max_s": most }))
}

fn parts(samples: &[Sample]) -> Value {
    json!({
        "detection_s": part(samples, |s| s.detection),
        "fencing_s": part(samples, |s| s.fencing),
        "agents_s": part(samples, |s| s.agents),
        "rest_s": part(samples, |s| s.rest()),
        "own_s": part(samples, |s| s.own),
        "outages_s": outages(samples),
    })
}

fn columns(samples: &[Sample]) -> String {
    let [least, median, most] = extent(samples).unwrap_or_default();
    let show = |value: Option<f64>| value.map_or_else(|| "-".to_owned(), |v| format!("{v:.2}"));
    format!(
        "{:>4} {least:>7.2} {median:>7.2} {most:>7.2}   {:>9} {:>8} {:>7} {:>7} {:>7}",
        samples.len(),
        show(part(samples, |s| s.detection)),
        show(part(samples, |s| s.fencing)),
        show(part(samples, |s| s.agents)),
        show(part(samples, |s| s.rest())),
        part(samples, |s| s.own).map_or_else(|| "-".to_owned(), |v| format!("{v:.3}")),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outage(outage: f64) -> Sample {
        Sample {
            outage,
            ..Sample::default()
        }
    }

    #[test]
    fn the_rest_is_what_nobody_else_used() {
        let sample = Sample {
            outage: 4.0,
            detection: Some(1.0),
            fencing: Some(0.5),
            agents: Some(2.4),
            own: None,
        };
        assert!((sample.rest().unwrap() - 0.1).abs() < 1e-9);
    }

    #[test]
    fn the_json_is_what_scripts_were_promised_however_much_is_known() {
        let mut results = Results::default();
        assert_eq!(results.json(), json!({ "scenarios": [], "footprint": {} }));
        results.add(Who::Quorate, 2, outage(1.0));
        results.add(Who::Quorate, 2, outage(2.0));
        results.add(Who::Quorate, 2, outage(6.0));
        let ours = json!({ "min_s": 1.0, "median_s": 2.0, "max_s": 6.0 });
        assert_eq!(
            results.json()["scenarios"],
            json!([{ "name": "process-death", "quorate": ours }])
        );
        results.add(Who::Peer, 2, outage(8.0));
        let peer = json!({ "min_s": 8.0, "median_s": 8.0, "max_s": 8.0 });
        assert_eq!(
            results.json()["scenarios"],
            json!([{ "name": "process-death", "quorate": ours, "peer": peer, "ratio": 0.25 }])
        );
        assert_eq!(
            results.json_with_parts()["scenarios"][0]["parts"]["peer"]["outages_s"],
            json!([8.0])
        );
        assert!(results.text().contains("0.25"), "{}", results.text());
    }
}
