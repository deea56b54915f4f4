//! Compares the problems that `status` has shown with the messages that the owner has got.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use quorate_lab::{Host, Lab};
use quorate_problem::{Code, Role, Severity};
use serde_json::{Value, json};

use crate::driver::Mark;
use crate::inbox::Message;

const LONG_S: f64 = 60.0;
/// A problem that was not seen for this long has ended.
const GAP_S: f64 = 12.0;

/// One problem, without those that follow from it.
#[derive(Debug, Clone, PartialEq)]
pub struct Shown {
    code: String,
    what: String,
    from_s: f64,
    to_s: f64,
}

/// Follows `status` until it is dropped.
pub struct Problems(Arc<Mutex<Vec<Shown>>>);

fn with_quorum(host: &Host) -> Option<Value> {
    let output = host
        .output(["timeout", "3", "quorate", "--json", "status"])
        .ok()?;
    serde_json::from_slice::<Value>(&output.stdout)
        .ok()
        .filter(|status| status["has_quorum"] == true)
}

/// Whether it is only the lost redundancy of an operator's standby. Planned work sends no message.
fn is_planned(problem: &Value, status: &Value) -> bool {
    let code = problem["code"].as_str().and_then(Code::named);
    let mut nodes = status["nodes"].as_array().into_iter().flatten();
    code.is_some_and(|code| code.role() == Role::Symptom)
        && problem["severity"] == json!(Severity::Warning)
        && nodes.any(|node| {
            node["name"] == problem["node"]
                && node["is_standby"] == true
                && node["is_standby_on_fail"] == false
        })
}

impl Problems {
    pub fn follow(lab: &Lab) -> Self {
        let all = Arc::<Mutex<Vec<Shown>>>::default();
        let (shared, hosts) = (Arc::downgrade(&all), lab.hosts().to_vec());
        std::thread::spawn(move || {
            while let Some(all) = shared.upgrade() {
                let status = hosts
                    .iter()
                    .filter(|host| host.frozen().is_ok_and(|is_frozen| !is_frozen))
                    .find_map(with_quorum)
                    .unwrap_or_default();
                let (mut all, now_s) = (
                    all.lock().unwrap_or_else(PoisonError::into_inner),
                    Mark::now().wall_s,
                );
                for problem in
                    status["blocked"]
                        .as_array()
                        .into_iter()
                        .flatten()
                        .filter(|problem| {
                            problem["caused_by"].is_null() && !is_planned(problem, &status)
                        })
                {
                    let [code, what] = ["code", "what"]
                        .map(|key| problem[key].as_str().unwrap_or_default().to_owned());
                    match all.iter_mut().find(|shown| {
                        shown.code == code && shown.what == what && now_s - shown.to_s < GAP_S
                    }) {
                        Some(shown) => shown.to_s = now_s,
                        None => all.push(Shown {
                            code,
                            what,
                            from_s: now_s,
                            to_s: now_s,
                        }),
                    }
                }
                drop(all);
                std::thread::sleep(Duration::from_secs(3));
            }
        });
        Self(all)
    }

    /// Those that have lasted a minute.
    pub fn long(&self) -> Vec<Shown> {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.iter()
            .filter(|shown| shown.to_s - shown.from_s >= LONG_S)
            .cloned()
            .collect()
    }
}

/// Each long problem needs exactly one pair. A pair can cover several, as when a lost host's problem changes its code.
pub fn violations(long: &[Shown], messages: &[Message]) -> Vec<String> {
    let mut pairs = BTreeMap::<_, Vec<&Message>>::new();
    for message in messages
        .iter()
        .filter(|message| message.body["event"] != "worsened")
    {
        pairs
            .entry(message.body["id"].to_string())
            .or_default()
            .push(message);
    }
    let events = |pair: &[&Message]| {
        Vec::from_iter(pair.iter().map(|message| {
            message.body["event"]
                .as_str()
                .unwrap_or_default()
                .to_owned()
        }))
    };
    let mut found = Vec::from_iter(
        pairs
            .iter()
            .filter(|(_, pair)| events(pair) != ["began", "ended"])
            .map(|(id, pair)| format!("the messages about {id} are {:?}", events(pair))),
    );
    for shown in long {
        let overlaps = |pair: &&Vec<&Message>| {
            pair[0].at_s <= shown.to_s + LONG_S
                && pair[pair.len() - 1].at_s >= shown.from_s + LONG_S
        };
        let open = Vec::from_iter(pairs.values().filter(overlaps));
        let own = open
            .iter()
            .filter(|pair| {
                pair[0].at_s <= shown.to_s
                    && pair[0].body["code"] == shown.code
                    && pair[0].body["what"] == shown.what
            })
            .count();
        found.extend(
            (open.is_empty() || own > 1)
                .then(|| format!("{own} pairs of messages tell of {shown:?}")),
        );
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_effect_of_a_standby_needs_no_message() {
        let node = |name, is_standby| json!({"name": name, "is_standby": is_standby, "is_standby_on_fail": false});
        let status = json!({"nodes": [node("a", true), node("b", false)]});
        for (code, node, severity, expected) in [
            (Code::GaleraServerMissing, "a", Severity::Warning, true),
            (Code::GaleraServerMissing, "b", Severity::Warning, false),
            (Code::GaleraServerMissing, "a", Severity::Critical, false),
            (Code::FileChanged, "a", Severity::Warning, false),
        ] {
            let problem = json!({"code": code.as_str(), "node": node, "severity": severity});
            assert_eq!(is_planned(&problem, &status), expected, "{problem}");
        }
    }

    #[test]
    fn a_missing_a_repeated_and_an_unfinished_pair_are_violations() {
        let long = [Shown {
            code: "c".into(),
            what: "w".into(),
            from_s: 0.0,
            to_s: 200.0,
        }];
        let count = |sent: &[(u8, &str, f64)]| {
            let message = |&(id, event, at_s): &(u8, &str, f64)| Message {
                channel: String::new(),
                at_s,
                body: json!({"id": id, "event": event, "code": "c", "what": "w"}),
            };
            violations(&long, &Vec::from_iter(sent.iter().map(message))).len()
        };
        let pair = [(1, "began", 30.0), (1, "ended", 220.0)];
        assert_eq!(
            [
                count(&pair),
                count(&[]),
                count(&[pair, [(2, "began", 50.0), (2, "ended", 240.0)]].concat())
            ],
            [0, 1, 1]
        );
        assert!(count(&pair[..1]) > 0);
    }
}
