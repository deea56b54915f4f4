//! `quorate fence check [NODE] [--reset]`: what the devices say of a node, and whether they do what they say.

use std::net::ToSocketAddrs;
use std::time::{Duration, Instant};

use quorate_client::configure::confirm_effect;
use quorate_client::connection::{self, Client, who};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::fence::{effect, hand_over_lead};
use quorate_client::power::{self, Power, Reading};
use quorate_core::api::admin::{FenceAction, Request};
use quorate_core::base::ids::NodeName;
use quorate_core::state::facts::member_named;
use quorate_core::state::{ClusterState, devices};
use quorate_model::fence_agents::{KDUMP_AGENT, SBD_AGENT};
use quorate_status::picture::Picture;

use crate::drill::wait_until_recovered;
use crate::readiness::{self, Obstacle};

/// What the devices say about one node.
pub struct Checked {
    node: String,
    /// It answered the cluster after that.
    is_online: bool,
    /// Why there is no device for it.
    without: Option<String>,
    readings: Vec<Reading>,
    /// How long its reset took.
    back_after_s: Option<f64>,
}

/// What is wrong with the fencing of a node.
enum Finding<'a> {
    NoDevice {
        node: &'a str,
        why: &'a str,
    },
    /// A device reports a running node as off.
    WrongPowerState {
        node: &'a str,
        reading: &'a Reading,
    },
    PowerStateUnknown {
        node: &'a str,
        reading: &'a Reading,
    },
}

impl Finding<'_> {
    /// Its name in JSON.
    fn code(&self) -> &'static str {
        match self {
            Self::NoDevice { .. } => "no-fence-device",
            Self::WrongPowerState { .. } => "wrong-power-state",
            Self::PowerStateUnknown { .. } => "power-state-unknown",
        }
    }

    fn message(&self) -> String {
        match self {
            Self::NoDevice { node, why } => format!(
                "{node} cannot be fenced, so its resources could not be recovered if it failed: {why}"
            ),
            Self::WrongPowerState { node, reading } => format!(
                "{} reports that {node} is off{}, but {node} is online. The device controls another machine or reports \
                 a wrong state. It would confirm fencing that did not happen, and services could be active on two nodes",
                reading.device,
                asked(reading)
            ),
            Self::PowerStateUnknown { node, reading } => format!(
                "{} cannot read the power state of {node}{}: {}",
                reading.device,
                asked(reading),
                reading.state
            ),
        }
    }

    fn next_step(&self) -> String {
        match self {
            Self::NoDevice { .. } => {
                "add or fix its stonith resource with `quorate edit`".to_owned()
            }
            Self::WrongPowerState { node, reading } => format!(
                "fix the device's address, outlet or host map with `quorate edit`, then run `quorate fence check {node}`; \
                 until then, disable it with `quorate stop {}`",
                reading.device
            ),
            Self::PowerStateUnknown { node, reading } => {
                let device = &reading.device;
                match &reading.reader.node {
                    Some(reader) => format!(
                        "trace the agent on {reader}: quorate agent {device} power-status --target {node} --trace"
                    ),
                    None => format!("check where the device may run: quorate explain {device}"),
                }
            }
        }
    }
}

impl Checked {
    /// Whether nothing is wrong.
    pub fn is_good(&self) -> bool {
        self.finding().is_none()
    }

    /// The first thing that is wrong.
    fn finding(&self) -> Option<Finding<'_>> {
        if let Some(why) = &self.without {
            let node = &self.node;
            return Some(Finding::NoDevice { node, why });
        }
        self.readings.iter().find_map(|reading| self.judge(reading))
    }

    fn judge<'a>(&'a self, reading: &'a Reading) -> Option<Finding<'a>> {
        let node = &self.node;
        match reading.state {
            Power::Off if self.is_online => Some(Finding::WrongPowerState { node, reading }),
            Power::On | Power::Off => None,
            Power::Unknown(_) => Some(Finding::PowerStateUnknown { node, reading }),
        }
    }

    /// As `--json` prints it.
    pub fn json(&self) -> serde_json::Value {
        let device = |reading: &Reading| {
            let others = reading.reader.others.iter();
            let mut json = serde_json::json!({
                "device": reading.device, "state": reading.state.to_string(),
                "read_by": reading.reader.node.as_ref().map(|node| &node.0),
                "not_asked": others.map(|node| &node.0).collect::<Vec<_>>(),
            });
            if let Some(finding) = self.judge(reading) {
                json["code"] = serde_json::json!(finding.code());
                json["problem"] = serde_json::json!(finding.message());
                json["way_out"] = serde_json::json!(finding.next_step());
            }
            json
        };
        let devices: Vec<_> = self.readings.iter().map(device).collect();
        let mut json =
            serde_json::json!({"node": self.node, "devices": devices, "good": self.is_good()});
        if let (Some(_), Some(finding)) = (&self.without, self.finding()) {
            json["code"] = serde_json::json!(finding.code());
            json["problem"] = serde_json::json!(finding.message());
        }
        if let Some(seconds) = self.back_after_s {
            json["back_after_s"] = serde_json::json!(seconds);
        }
        json
    }

    fn text(&self) -> String {
        let told = |finding: Finding<'_>| {
            format!(
                "PROBLEM: {}\n  -> {}\n",
                finding.message(),
                finding.next_step()
            )
        };
        if let (Some(_), Some(finding)) = (&self.without, self.finding()) {
            return told(finding);
        }
        let line = |reading: &Reading| match self.judge(reading) {
            Some(finding) => told(finding),
            None => {
                let (device, state) = (&reading.device, &reading.state);
                format!("{device}: {} is {state}{}\n", self.node, asked(reading))
            }
        };
        self.readings.iter().map(line).collect()
    }
}

/// Who read it. Who else may use the device matters where the first one gets nothing from it.
fn asked(reading: &Reading) -> String {
    let Some(reader) = &reading.reader.node else {
        return String::new();
    };
    let others: Vec<&str> = reading
        .reader
        .others
        .iter()
        .map(|node| node.0.as_str())
        .collect();
    let is_known = matches!(reading.state, Power::On | Power::Off);
    match others.as_slice() {
        [] => format!(" (read by {reader})"),
        _ if is_known => format!(" (read by {reader})"),
        others => format!(
            " (queried from {reader}; not tried from {})",
            others.join(", ")
        ),
    }
}

/// Reads the power state of a node, or of all; with `reset` also resets them.
pub fn run(
    context: &Context,
    node: Option<String>,
    reset: bool,
    patience: Duration,
) -> Result<Vec<Checked>> {
    let (state, local) = connection::fetch(context)?;
    if reset {
        // Before the devices take their time.
        readiness::is_healthy(&state, &local, &Picture::new(&state, &local))
            .map_err(Obstacle::against_fault)?;
    }

    let mut nodes: Vec<String> = match node {
        Some(node) => vec![node],
        // A witness holds nothing: nobody needs to fence it.
        None => state
            .members
            .iter()
            .filter(|(_, m)| !m.is_witness)
            .map(|(name, _)| name.0.clone())
            .collect(),
    };
    // Its own reset ends this command.
    nodes.sort_by_key(|name| *name == local.name);
    let mut all = Vec::new();
    for node in nodes {
        let name = NodeName::from(node.as_str());
        let target = member_named(&state, &node).unwrap_or(&name);
        let without = devices::levels(&state, target)
            .is_empty()
            .then(|| devices::why_none(&state, target));
        let mut readings = match without {
            Some(_) => Vec::new(),
            None => power::read(context, &state, target)?,
        };
        // These have no power state. SBD is among the node's levels only while the node reports a daemon that obeys it.
        for device in devices::of(&state)
            .iter()
            .filter(|it| it.is_success_proof())
        {
            if let Some(index) = readings.iter().position(|it| it.device == device.id) {
                readings.remove(index);
                let (id, what) = (
                    &device.id,
                    match device.agent.as_str() {
                        SBD_AGENT => {
                            format!("{node} watches the SBD disks; only --reset tests that")
                        }
                        KDUMP_AGENT => {
                            let member = state.members.get(target);
                            kdump_sender(&node, member.map_or(&[], |it| &it.addresses))
                        }
                        _ => "it cannot read the power state, so it was not tested".to_owned(),
                    },
                );
                context.note(&format!("{id}: {what}"));
            }
        }
        let one = Checked {
            // It may have gone, or come, while the devices took their time.
            is_online: is_online(context, &node)?,
            without,
            readings,
            node,
            back_after_s: None,
        };
        one.text().lines().for_each(|line| context.note(line));
        all.push(one);
    }
    if reset {
        reset_all(context, &mut all, &local.name, patience)?;
    }
    Ok(all)
}

/// Says from which address `fence_kdump` accepts a node's message: the first one of its name.
fn kdump_sender(node: &str, heartbeats: &[String]) -> String {
    let first = (node, 0).to_socket_addrs().into_iter().flatten().next();
    let Some(sender) = first.map(|it| it.ip()) else {
        return format!(
            "the name {node} does not resolve here, so no crash kernel's message would count; add it to /etc/hosts"
        );
    };
    let mut heartbeats = heartbeats
        .iter()
        .flat_map(ToSocketAddrs::to_socket_addrs)
        .flatten();
    let warning = match heartbeats.any(|it| it.ip() == sender) {
        true => "",
        false => ", which is not a heartbeat address; check its route and the firewall",
    };
    format!("it was not tested; the crash kernel of {node} must send from {sender}{warning}")
}

fn is_online(context: &Context, node: &str) -> Result<bool> {
    let (state, local) = connection::fetch(context)?;
    let nodes = Picture::new(&state, &local).nodes;
    let found = nodes
        .iter()
        .find(|known| known.name.eq_ignore_ascii_case(node));
    Ok(found.is_some_and(|known| known.is_online))
}

/// Refuses to reset a node while anything is not well, or where the others could not go on without it.
fn must_be_ready(context: &Context, node: &str) -> Result<()> {
    let (state, local) = connection::fetch(context)?;
    let picture = Picture::new(&state, &local);
    readiness::is_healthy(&state, &local, &picture)
        .and_then(|()| readiness::keeps_quorum(&state, &picture, node))
        .map_err(Obstacle::against_fault)
}

/// One after the other, each only while all is well.
fn reset_all(context: &Context, all: &mut [Checked], own: &str, patience: Duration) -> Result<()> {
    if let Some(finding) = all.iter().find_map(Checked::finding) {
        let what = format!("{}; nothing was reset", finding.message());
        return Err(
            Error::new(ErrorCode::FenceCheckFailed, what, finding.next_step())
                .exit(Exit::Attention),
        );
    }
    let names: Vec<&str> = all.iter().map(|one| one.node.as_str()).collect();
    for node in &names {
        must_be_ready(context, node)?;
    }
    let mut text = format!(
        "These nodes will be reset without warning, one at a time, each by another node: {}. \
         Each reset waits until the cluster has recovered from the previous one.",
        names.join(", ")
    );
    if names.contains(&own) {
        text += &format!("\nThis node, `{own}`, is reset last, which ends this command.");
    }
    confirm_effect(context, &text, |now| {
        let each = names.iter().map(|node| {
            let effect = effect(now, &NodeName::from(*node));
            format!("If {node} were reset now:\n{effect}\n")
        });
        Ok(each.collect())
    })?;
    for one in all.iter_mut() {
        must_be_ready(context, &one.node)?;
        hand_over_lead(context, &one.node, own, patience)?;
        let begun = Instant::now();
        let node = NodeName(one.node.clone());
        let boot = |state: &ClusterState| state.node(&node).map(|it| it.incarnation.boot);
        let before = boot(&connection::fetch(context)?.0);
        let request = Request::fence(node.clone(), FenceAction::Reboot, who());
        let mut client = Client::connect(context)?;
        client.timeout(Some(patience));
        client.ask(&request)?;
        if let Err(problem) = wait_until_recovered(context, patience, |state| boot(state) != before)
        {
            let reason = format!("{node}: the cluster did not recover after the reset: {problem}");
            let help = "`quorate status` shows the details";
            return Err(Error::new(ErrorCode::FenceCheckFailed, reason, help).exit(Exit::Attention));
        }
        let seconds = begun.elapsed().as_secs_f64();
        one.back_after_s = Some(seconds);
        context.note(&format!(
            "{node} was reset and returned after {seconds:.0} s"
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use quorate_core::api::admin::Reader;

    use super::*;

    fn reading(device: &str, state: &str, readers: &[&str]) -> Reading {
        let mut readers = readers.iter().map(|name| NodeName::from(*name));
        Reading {
            device: device.to_owned(),
            state: state.into(),
            reader: Reader {
                node: readers.next(),
                others: readers.collect(),
            },
        }
    }

    fn checked(is_online: bool, readings: Vec<Reading>) -> Checked {
        Checked {
            node: "n1".to_owned(),
            is_online,
            without: None,
            readings,
            back_after_s: None,
        }
    }

    /// Such a device confirms the fencing of a machine that goes on writing.
    #[test]
    fn a_machine_that_answers_is_not_off() {
        let off = || vec![reading("st-n1", "off", &["n2", "n3"])];
        assert!(!checked(true, off()).is_good());
        assert!(checked(false, off()).is_good());
        let json = checked(true, off()).json();
        assert_eq!(json["devices"][0]["code"], "wrong-power-state");
        insta::assert_snapshot!(checked(true, off()).text(), @r"
        PROBLEM: st-n1 reports that n1 is off (read by n2), but n1 is online. The device controls another machine or reports a wrong state. It would confirm fencing that did not happen, and services could be active on two nodes
          -> fix the device's address, outlet or host map with `quorate edit`, then run `quorate fence check n1`; until then, disable it with `quorate stop st-n1`
        ");
    }

    #[test]
    fn each_device_says_from_where_it_was_asked() {
        let all = vec![
            reading("ipmi", "on", &["n2", "n3"]),
            reading("outlet", "Connection timed out", &["n2", "n3"]),
            reading("other", "no node that may run it is there", &[]),
        ];
        let one = checked(true, all);
        assert!(!one.is_good());
        insta::assert_snapshot!(one.text(), @r"
        ipmi: n1 is on (read by n2)
        PROBLEM: outlet cannot read the power state of n1 (queried from n2; not tried from n3): Connection timed out
          -> trace the agent on n2: quorate agent outlet power-status --target n1 --trace
        PROBLEM: other cannot read the power state of n1: no node that may run it is there
          -> check where the device may run: quorate explain other
        ");
    }

    #[test]
    fn a_crash_kernel_outside_the_heartbeat_networks_is_pointed_out() {
        let heartbeats = ["192.0.2.1:5410".to_owned()];
        assert!(kdump_sender("192.0.2.1", &heartbeats).ends_with("must send from 192.0.2.1"));
        assert!(kdump_sender("192.0.2.2", &heartbeats).contains("not a heartbeat address"));
    }

    #[test]
    fn a_node_without_a_device_is_a_finding() {
        let one = Checked {
            without: Some("st-n1, which could fence it, is stopped (quorate start st-n1)".into()),
            ..checked(true, Vec::new())
        };
        assert!(!one.is_good());
        insta::assert_snapshot!(one.text(), @r"
        PROBLEM: n1 cannot be fenced, so its resources could not be recovered if it failed: st-n1, which could fence it, is stopped (quorate start st-n1)
          -> add or fix its stonith resource with `quorate edit`
        ");
    }
}
