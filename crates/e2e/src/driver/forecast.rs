//! Compares what `check --faults` predicts for a client of the database with what the judge's clients see.

use quorate_lab::LabError;
use serde_json::Value;

use super::{Round, SESSION, Scenario};
use crate::wait::failure;

impl Round<'_> {
    /// The prediction for the case's fault. `None` if the case names none, or the site has no probes.
    pub(super) fn predict(&mut self, scenario: &dyn Scenario) -> Result<Option<Value>, LabError> {
        let Some(fault) = self
            .case
            .predicted
            .as_ref()
            .filter(|_| scenario.workstation().is_ok())
        else {
            return Ok(None);
        };
        let fault = fault
            .split(' ')
            .map(|word| {
                word.strip_prefix('$')
                    .map_or(Ok(word.to_owned()), |role| self.name(scenario, role))
            })
            .collect::<Result<Vec<_>, _>>()?
            .join(" ");
        let output = self
            .active
            .output(["quorate", "--json", "check", "--faults", "live"])?;
        let all: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        let outcome = all["single"]
            .as_array()
            .into_iter()
            .flatten()
            .find(|outcome| outcome["faults"][0] == fault);
        let clients = outcome
            .map(|outcome| outcome["clients"].clone())
            .filter(|clients| !clients.is_null());
        clients.map(Some).ok_or_else(|| {
            failure(format!(
                "`check --faults` does not say what clients notice of `{fault}`"
            ))
        })
    }

    /// The times are only shown.
    pub(super) fn compare(&mut self, predicted: &Value) {
        let failed = |client: &str| self.result.errors.get(client).map(Vec::len);
        let (of_new, of_open) = (failed("rows"), failed(SESSION));
        let holds = match predicted["notice"].as_str() {
            Some("nothing") => of_new == Some(0),
            Some("reconnect" | "restart") => of_open != Some(0),
            notice => notice == Some("some-reconnect"),
        };
        let text = format!(
            "predicted: {}; seen: a gap of {:.1} s, {of_open:?} errors of an open and {of_new:?} of new connections",
            predicted["text"], self.result.outage_s
        );
        self.say(&text);
        self.require(holds, &text);
    }
}
