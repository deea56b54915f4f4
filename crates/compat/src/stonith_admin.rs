//! `stonith_admin`: the fencing history, the fence devices, and fencing on request.

use std::time::Duration;

use quorate_client::connection::{self, Client, who};
use quorate_client::context::Context;
use quorate_client::error::Exit;
use quorate_client::power::{self, Power};
use quorate_client::{clock, fence};
use quorate_core::api::admin::{FenceAction, Request, Response};
use quorate_core::base::ids::NodeName;
use quorate_core::state::devices::{self, Device};
use quorate_core::state::facts::member_named;
use quorate_core::state::{ClusterState, Presence};

use super::cluster::{Cluster, FAILED, NO_SUCH, Said, change, usage};
use super::crmadmin::TIMEOUT;
use super::options::{self, Given, Opt, flag, value};
use super::output::{self, Output};
use crate::fence_events::{self, FenceEvent, Status};
use crate::xml::Element;

const DEVICES: &str = "fence devices are stonith resources in the configuration";
const LEVELS: &str = "fencing levels are the fencing_topology of the configuration";
const VALIDATION: &str = "parameters are checked with the configuration";

pub(super) const OPTIONS: &[Opt] = &[
    value('H', &["history"])
        .named("NODE")
        .help("Show the last successful fencing of a node, or of any node with '*'"),
    value('h', &["last"])
        .named("NODE")
        .help("Show when a node was last fenced"),
    value('l', &["list"])
        .named("NODE")
        .help("List the devices that can fence a node"),
    flag('L', &["list-registered"]).help("List the devices that are not disabled"),
    flag('I', &["list-installed"]).unsupported("agents are listed by class", "crm ra list stonith"),
    value('s', &["list-targets"])
        .named("DEVICE")
        .help("List the members that a device can fence"),
    value('Q', &["query"])
        .named("DEVICE")
        .help("Exit 0 if the device reports the power state of a member"),
    flag('M', &["metadata"]).help("Print the metadata of the agent given with -a"),
    value('F', &["fence"])
        .named("NODE")
        .help("Power a node off"),
    value('B', &["reboot"])
        .named("NODE")
        .help("Power a node off, then on"),
    value('U', &["unfence"])
        .named("NODE")
        .help("Power a node on"),
    value('C', &["confirm"])
        .named("NODE")
        .help("Declare that a node is off; refused if a device reports it as on"),
    value('a', &["agent"])
        .named("AGENT")
        .help("The agent for -M"),
    value('t', &["timeout"])
        .named("SECONDS")
        .help("Stop waiting for -F, -B or -U after this time; the fencing continues"),
    value('y', &["delay"])
        .named("SECONDS")
        .help("Wait before -F, -B or -U"),
    value(' ', &["tolerance"]).named("SECONDS").help(
        "Do nothing if the same action succeeded this recently and the node has not returned",
    ),
    value('T', &["tag"])
        .named("TAG")
        .help("Record this name with the request"),
    flag('n', &["as-node-id"]).help("With -h: NODE is a node id"),
    flag('b', &["broadcast"]).help("Accepted; all nodes have the same history"),
    flag('V', &["verbose"]).help("With -H: show every event, including failed and pending ones"),
    flag('q', &["quiet"]).help("With -H: print only the Unix time; in lists: leave out the count"),
    output::FORMAT,
    output::DESTINATION,
    flag('c', &["cleanup"]).unsupported(
        "the fencing history is an audit record and drops only its oldest entries",
        "quorate history",
    ),
    value('R', &["register"])
        .named("DEVICE")
        .unsupported(DEVICES, "quorate edit"),
    value('D', &["deregister"])
        .named("DEVICE")
        .unsupported(DEVICES, "quorate edit"),
    value('r', &["register-level"])
        .named("NODE")
        .unsupported(LEVELS, "quorate edit"),
    value('d', &["deregister-level"])
        .named("NODE")
        .unsupported(LEVELS, "quorate edit"),
    value('i', &["index"])
        .named("LEVEL")
        .unsupported(LEVELS, "quorate edit"),
    value('v', &["device"])
        .named("DEVICE")
        .unsupported(LEVELS, "quorate edit"),
    flag('K', &["validate"]).unsupported(VALIDATION, "quorate check FILE"),
    value('o', &["option"]).unsupported(DEVICES, "quorate edit"),
    value('e', &["env-option"]).unsupported(DEVICES, "quorate edit"),
];

const COMMANDS: &[&str] = &[
    "history",
    "last",
    "list",
    "list-registered",
    "list-targets",
    "query",
    "metadata",
    "fence",
    "reboot",
    "unfence",
    "confirm",
];

/// The tool.
pub fn run(arguments: &[String], cluster: &mut dyn Cluster) -> Result<Said, Said> {
    let given = options::parse(arguments, OPTIONS).map_err(usage)?;
    let output = Output::of(&given)?;
    output.finish("stonith_admin", arguments, answer(&given, &output, cluster))
}

fn answer(given: &Given, output: &Output, cluster: &mut dyn Cluster) -> Result<Said, Said> {
    if let Some(word) = given.rest.first() {
        return Err(usage(format!("unexpected argument `{word}`")));
    }
    // Which of two commands was meant is not guessed: one of them may power a node off.
    let mut commands = given
        .options
        .iter()
        .filter(|(name, _)| COMMANDS.contains(name));
    let (Some((command, argument)), None) = (commands.next(), commands.next()) else {
        return Err(usage(
            "specify exactly one command, such as -H NODE, -L or -B NODE",
        ));
    };
    let device_list = |name, ids| list(given, output, name, ("device", "fence device"), ids);
    if *command == "metadata" {
        return metadata(given, output);
    }
    let (state, local) = cluster.state()?;
    match *command {
        "history" => Ok(history(&state, argument, given, output)),
        "last" => Ok(last(&state, argument, given, output)),
        "list" => {
            let node = member_named(&state, argument)
                .cloned()
                .unwrap_or_else(|| NodeName(argument.clone()));
            let ids = enabled(&state)
                .filter(|device| device.can_fence(&node))
                .map(|device| device.id);
            Ok(device_list("registered fence devices", ids.collect()))
        }
        "list-registered" => {
            let ids = enabled(&state).map(|device| device.id);
            Ok(device_list("registered fence devices", ids.collect()))
        }
        "list-targets" => {
            let names = targets(&state, argument)?
                .into_iter()
                .map(|name| name.0.clone());
            Ok(list(
                given,
                output,
                "fence targets",
                ("target", "fence target"),
                names.collect(),
            ))
        }
        "query" => query(&state, argument),
        "confirm" => confirm(&state, member(&state, argument)?, given, cluster),
        _ => {
            let order = Order::of(command, given)?;
            order.carry_out(
                &state,
                member(&state, argument)?,
                &local.name,
                local.wall_ms,
            )
        }
    }
}

fn member<'a>(state: &'a ClusterState, name: &str) -> Result<&'a NodeName, Said> {
    member_named(state, name).ok_or_else(|| {
        Said::failed(
            NO_SUCH,
            format!("unknown node `{name}`; see: quorate status"),
        )
    })
}

fn is_fenced(state: &ClusterState, node: &NodeName) -> bool {
    state
        .node(node)
        .is_some_and(|node| node.presence == Presence::Fenced)
}

fn enabled(state: &ClusterState) -> impl Iterator<Item = Device> {
    devices::of(state)
        .into_iter()
        .filter(|device| !device.is_stopped)
}

fn targets<'a>(state: &'a ClusterState, id: &str) -> Result<Vec<&'a NodeName>, Said> {
    let device = enabled(state).find(|device| device.id == id);
    let device = device
        .ok_or_else(|| Said::failed(NO_SUCH, format!("unknown or disabled fence device `{id}`")))?;
    Ok(state
        .members
        .keys()
        .filter(|name| device.can_fence(name))
        .collect())
}

/// One name a line, then their number.
fn list(
    given: &Given,
    output: &Output,
    name: &str,
    (item, noun): (&str, &str),
    names: Vec<String>,
) -> Said {
    let items = names
        .iter()
        .map(|name| Element::new("item").with("name", item).with_content(name));
    let element = Element::new("list")
        .with("name", name)
        .with("count", names.len())
        .containing(items);
    output.either(counted(given, names, noun), &element)
}

fn counted(given: &Given, mut lines: Vec<String>, noun: &str) -> String {
    if !given.has("quiet") {
        let plural = if lines.len() == 1 { "" } else { "s" };
        lines.push(format!("{} {noun}{plural} found", lines.len()));
    }
    lines.into_iter().map(|line| line + "\n").collect()
}

fn metadata(given: &Given, output: &Output) -> Result<Said, Said> {
    let agent = given
        .get("agent")
        .ok_or_else(|| usage("--metadata requires --agent"))?;
    // cluster-glue describes a compiled plugin of any name, installed or not.
    let is_compiled = !agent.starts_with("fence_") && !agent.starts_with("external/");
    let plugins = quorate_agents::Surroundings::default().stonith_plugins;
    if is_compiled && !plugins.join(format!("stonith2/{agent}.so")).exists() {
        return Err(Said::failed(
            NO_SUCH,
            format!("unknown fence agent `{agent}`"),
        ));
    }
    let text = quorate_agents::metadata("stonith", None, agent)
        .map_err(|e| Said::failed(NO_SUCH, e.to_string()))?;
    Ok(output.either(
        format!("{}\n", text.trim_end()),
        &Element::new("metadata").with_content(&*text),
    ))
}

/// The events of a node, or of all for `*`; newest first.
fn events(state: &ClusterState, node: &str) -> impl Iterator<Item = FenceEvent> {
    let events = fence_events::all(state).into_iter();
    events.filter(move |event| node == "*" || event.target.eq_ignore_ascii_case(node))
}

fn history(state: &ClusterState, node: &str, given: &Given, output: &Output) -> Said {
    let latest = events(state, node).find(|event| event.status == Status::Success);
    let (shown, label): (Vec<FenceEvent>, _) = match given.has("verbose") {
        true => (events(state, node).collect(), "completed"),
        false => {
            // The controld agent looks for pending events without --verbose.
            let pending = events(state, node).filter(|event| event.status == Status::Pending);
            (pending.chain(latest.clone()).collect(), "last-successful")
        }
    };
    let text = match given.has("quiet") {
        true => latest
            .map(|event| format!("{}\n", event.at_ms / 1000))
            .unwrap_or_default(),
        false => counted(
            given,
            shown.iter().map(|event| event.line(label)).collect(),
            "event",
        ),
    };
    let element = Element::new("list")
        .with("name", "fencing history")
        .with("count", shown.len())
        .containing(shown.iter().map(FenceEvent::element));
    output.either(text, &element)
}

fn last(state: &ClusterState, node: &str, given: &Given, output: &Output) -> Said {
    let mut members = state.members.iter();
    let by_id =
        members.find(|(_, member)| given.has("as-node-id") && member.raft_id.to_string() == node);
    let node = by_id.map_or(node, |(name, _)| &name.0);
    match events(state, node).find(FenceEvent::has_fenced) {
        Some(event) => output.either(
            format!(
                "Node {node} last fenced at: {}\n",
                clock::ctime(event.at_ms)
            ),
            &Element::new("last-fenced")
                .with("target", node)
                .with("when", clock::iso(event.at_ms)),
        ),
        None if output.is_xml() => Said::nothing(),
        None => Said::out(format!("Node {node} has never been fenced\n")),
    }
}

fn query(state: &ClusterState, device: &str) -> Result<Said, Said> {
    let mut why = "no fencing level of any member uses it".to_owned();
    for node in targets(state, device)? {
        let readings = power::read(&Context::of_tool(), state, node)?;
        match readings
            .into_iter()
            .find(|reading| reading.device == device)
            .map(|reading| reading.state)
        {
            Some(Power::On | Power::Off) => return Ok(Said::nothing()),
            Some(Power::Unknown(reason)) => {
                why = reason;
                break;
            }
            None => {}
        }
    }
    Err(Said::failed(
        FAILED,
        format!("{device} reports no power state: {why}\nsee: quorate fence check"),
    ))
}

/// Who asks, with the caller's tag.
fn requester(given: &Given) -> String {
    given
        .get("tag")
        .map_or_else(who, |tag| format!("{tag}:{}", who()))
}

fn confirm(
    state: &ClusterState,
    node: &NodeName,
    given: &Given,
    cluster: &mut dyn Cluster,
) -> Result<Said, Said> {
    let readings = power::read(&Context::of_tool(), state, node);
    let next_step = |_: &str| {
        format!(
            "power it off with `stonith_admin --fence {node}`; if the device is wrong, run `quorate fence confirm {node} --force`"
        )
    };
    power::heard(state, node, readings, &next_step)?;
    if is_fenced(state, node) {
        return Ok(Said::nothing());
    }
    let request = Request::ConfirmFenced {
        node: node.clone(),
        who: requester(given),
        boot: Some(state.boot(node)),
    };
    change(cluster, &request)
}

/// `--fence`, `--reboot` or `--unfence` with its options.
struct Order {
    action: FenceAction,
    /// The action in the history.
    recorded_as: &'static str,
    who: String,
    timeout: Option<Duration>,
    delay: Duration,
    tolerance: Duration,
}

impl Order {
    fn of(command: &str, given: &Given) -> Result<Self, Said> {
        let duration = |option: &str| {
            let parse = |text: &str| {
                let ms =
                    quorate_model::times::milliseconds(text).filter(|_| !text.starts_with('-'));
                ms.ok_or_else(|| {
                    usage(format!(
                        "--{option} must be a duration of 0 or more, found `{text}`"
                    ))
                })
            };
            let ms = given.get(option).map(parse).transpose();
            ms.map(|ms| Duration::from_millis(ms.unwrap_or(0)))
        };
        let (action, recorded_as) = match command {
            "fence" => (FenceAction::Off, "off"),
            "reboot" => (FenceAction::Reboot, "reboot"),
            _ => (FenceAction::On, "on"),
        };
        Ok(Self {
            action,
            recorded_as,
            who: requester(given),
            timeout: Some(duration("timeout")?).filter(|timeout| !timeout.is_zero()),
            delay: duration("delay")?,
            tolerance: duration("tolerance")?,
        })
    }

    /// Whether the same action succeeded within the tolerance, and nothing has undone it.
    fn is_done(&self, state: &ClusterState, node: &NodeName, now_ms: i64) -> bool {
        let last = events(state, &node.0).find(|event| event.status == Status::Success);
        last.is_some_and(|event| {
            let age = Duration::from_millis(now_ms.abs_diff(event.at_ms));
            event.action == self.recorded_as
                && age < self.tolerance
                && (is_fenced(state, node) || self.action == FenceAction::On)
        })
    }

    fn carry_out(
        self,
        state: &ClusterState,
        node: &NodeName,
        own: &str,
        now_ms: i64,
    ) -> Result<Said, Said> {
        let is_on = self.action == FenceAction::On;
        if self.is_done(state, node, now_ms) {
            return Ok(Said::nothing());
        }
        if devices::levels(state, node).is_empty() {
            let why = devices::why_none(state, node);
            return Err(Said::failed(
                NO_SUCH,
                format!("cannot fence {node}: {why}\nsee: quorate fence check {node}"),
            ));
        }
        let storage = format!(
            "{node} gets its storage back when its daemon joins the cluster; `quorate cleanup` retries that"
        );
        if is_on && devices::switches(state, node).is_empty() {
            return Err(Said::failed(
                FAILED,
                format!("no device can power {node} on\n{storage}"),
            ));
        }
        std::thread::sleep(self.delay);
        let context = Context::of_tool();
        if !is_on {
            fence::hand_over_lead(&context, &node.0, own, fence::HANDOVER)?;
        }
        let mut client = Client::connect(&context)?;
        if self.timeout.is_some() {
            client.timeout(self.timeout);
        }
        match client.ask(&Request::fence(node.clone(), self.action, self.who)) {
            Ok(Response::Done { .. }) if is_on && !devices::unfencing(state, node).is_empty() => {
                Ok(Said::failed(0, storage))
            }
            Ok(Response::Done { .. }) => Ok(Said::nothing()),
            Ok(other) => Err(connection::unexpected(&other).into()),
            Err(error) if error.exit == Exit::NoDaemon && self.timeout.is_some() => {
                Err(Said::failed(
                    TIMEOUT,
                    format!(
                        "no result for {node}: {error}\nthe request may still be carried out; see: quorate history {node}"
                    ),
                ))
            }
            Err(error) => Err(error.into()),
        }
    }
}
