//! What the fence devices of a node read of its power.

use std::fmt;
use std::time::Duration;

use quorate_core::api::admin::{Reader, Request, Response};
use quorate_core::base::ids::NodeName;
use quorate_core::state::ClusterState;
use quorate_core::state::devices;

use crate::connection::{self, Client};
use crate::context::Context;
use crate::error::{Error, ErrorCode, Exit, Result};

/// For what comes on top of the devices' own time: their queue, the way to another node.
const MARGIN: Duration = Duration::from_secs(60);

/// The power of a node, as a fence device reads it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Power {
    /// It is on.
    On,
    /// It is off.
    Off,
    /// It is not known, for this reason.
    Unknown(String),
}

impl From<&str> for Power {
    /// Reads the daemon's answer.
    fn from(answer: &str) -> Self {
        match answer {
            "on" => Self::On,
            "off" => Self::Off,
            why => Self::Unknown(why.to_owned()),
        }
    }
}

impl fmt::Display for Power {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(match self {
            Self::On => "on",
            Self::Off => "off",
            Self::Unknown(why) => why,
        })
    }
}

/// What one device reads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reading {
    /// The device's id.
    pub device: String,
    /// What it reads.
    pub state: Power,
    /// Where it was asked; a daemon of an earlier version does not say.
    pub reader: Reader,
}

/// Asks each device that could fence the node, from where that would be done.
pub fn read(context: &Context, state: &ClusterState, node: &NodeName) -> Result<Vec<Reading>> {
    let mut client = Client::connect(context)?;
    // The answer comes when the slowest device has had its time.
    let usual_ms = devices::timeout_ms(state);
    let own_ms = devices::all(&state.configuration)
        .into_iter()
        .map(|device| device.call(node, "power-status", usual_ms).timeout_ms);
    let slowest = Duration::from_millis(own_ms.max().unwrap_or(usual_ms));
    client.timeout(Some(slowest.saturating_add(MARGIN)));
    let (states, readers) = match client.ask(&Request::FenceCheck { node: node.clone() })? {
        Response::Power(states, readers) => (states, readers),
        other => return Err(connection::unexpected(&other)),
    };
    let readers = readers
        .into_iter()
        .chain(std::iter::repeat(Reader::default()));
    let reading = |((device, state), reader): ((String, String), Reader)| Reading {
        device,
        state: state.as_str().into(),
        reader,
    };
    Ok(states.into_iter().zip(readers).map(reading).collect())
}

/// The first device that reads the power as on. What only guards a disk knows nothing of the power.
pub(crate) fn says_on<'a>(state: &ClusterState, readings: &'a [Reading]) -> Option<&'a str> {
    let devices = devices::of(state);
    let guards_disk = |id: &str| {
        devices
            .iter()
            .any(|device| device.id == id && device.unfences)
    };
    let mut on = readings.iter().filter(|reading| reading.state == Power::On);
    on.find(|reading| !guards_disk(&reading.device))
        .map(|reading| reading.device.as_str())
}

/// What the node's fence devices say of it; an error where that contradicts the operator.
pub fn heard(
    state: &ClusterState,
    node: &NodeName,
    readings: Result<Vec<Reading>>,
    way_out: &dyn Fn(&str) -> String,
) -> Result<String> {
    let readings = match readings {
        Ok(readings) => readings,
        // A device may have been about to say that it is on.
        Err(error) if error.exit == Exit::NoDaemon => return Err(error),
        Err(error) => {
            return Ok(format!(
                "Cannot read the power state of {node} ({error}). The cluster will rely on your \
                 confirmation alone."
            ));
        }
    };
    if let Some(device) = says_on(state, &readings) {
        return Err(Error::new(
            ErrorCode::NotFenced,
            format!("{node} is not off: fence device {device} reports its power as on"),
            way_out(device),
        ));
    }
    let off = readings.iter().find(|reading| reading.state == Power::Off);
    if let Some(Reading { device, .. }) = off {
        return Ok(format!(
            "Fence device {device} also reports that {node} is off."
        ));
    }
    let silent = readings.iter().filter(|reading| reading.state != Power::On);
    let why = silent.map(|reading| format!("{}: {}", reading.device, reading.state));
    let why = match why.collect::<Vec<_>>().join("; ") {
        why if why.is_empty() => why,
        why => format!(" ({why})"),
    };
    Ok(format!(
        "No fence device can read the power state of {node}{why}. The cluster will rely on your \
         confirmation alone."
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// His word started a database beside the one that ran on.
    #[test]
    fn a_device_that_reads_on_contradicts_the_operator() {
        let n1 = NodeName::from("n1");
        let mut state = ClusterState::default();
        state.document.text = "\
primitive ipmi stonith:external/ipmi params hostname=n1
primitive disk stonith:fence_scsi params pcmk_host_list=n1 meta provides=unfencing
"
        .to_owned();
        let state = ClusterState::decode(&state.encode()).unwrap();
        let reading = |device: &str, state: &str| Reading {
            device: device.to_owned(),
            state: state.into(),
            reader: quorate_core::api::admin::Reader::default(),
        };
        let said = |readings| match heard(&state, &n1, readings, &|_| String::new()) {
            Ok(said) => said,
            Err(error) => format!("REFUSED: {error}"),
        };
        let gone = Error::new(ErrorCode::DaemonUnreachable, "the daemon went away", "")
            .exit(Exit::NoDaemon);
        assert!(
            said(Err(gone)).starts_with("REFUSED"),
            "a device may read on"
        );
        let all = [
            said(Ok(vec![reading("ipmi", "on")])),
            said(Ok(vec![reading("ipmi", "off")])),
            said(Ok(vec![reading("ipmi", "Connection timed out")])),
            // It lets the node write still; of the power it knows nothing.
            said(Ok(vec![reading("disk", "on")])),
            said(Err(Error::new(
                ErrorCode::Refused,
                "n1 cannot be fenced: no device",
                "add one",
            ))),
        ];
        insta::assert_snapshot!(all.join("\n"), @r"
        REFUSED: n1 is not off: fence device ipmi reports its power as on
        Fence device ipmi also reports that n1 is off.
        No fence device can read the power state of n1 (ipmi: Connection timed out). The cluster will rely on your confirmation alone.
        No fence device can read the power state of n1. The cluster will rely on your confirmation alone.
        Cannot read the power state of n1 (n1 cannot be fenced: no device). The cluster will rely on your confirmation alone.
        ");
    }
}
