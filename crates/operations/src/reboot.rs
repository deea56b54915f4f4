//! `quorate reboot NODE|--all`: drain a node, reboot it, and wait until every service is whole.

use std::time::{Duration, Instant};

use quorate_client::configure::Current;
use quorate_client::connection::{self, Client, who};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::readings::BROKER_TOOL_PREFIX;
use quorate_core::api::admin::{Lifetime, Request, Switch};
use quorate_core::base::ids::NodeName;
use quorate_core::state::ClusterState;
use quorate_galera::Phase;
use quorate_model::cib::SetKind;
use quorate_model::services::replicas::QUEUES_CAN_SPARE_BROKER;
use quorate_status::picture::Picture;

use crate::readiness;
use crate::remote::{Step, Via};

const POLL_EVERY: Duration = Duration::from_millis(500);
/// The meta attribute with the URL at which a started resource answers once it is ready.
const HEALTH_URL: &str = "health-url";

/// A server's reboot can take this long.
const REBOOT_MINUTES: u64 = 15;

/// Success, or the reason why not.
type Done = std::result::Result<(), String>;

struct Reboot<'a> {
    context: &'a Context,
    via: Via<'a>,
    patience: Duration,
    waits_for_transfer: bool,
}

/// Reboots one node, or all in turn, and returns their names. `via` is the remote shell.
pub fn run(
    context: &Context,
    node: Option<&str>,
    via: Option<&str>,
    timeout_s: Option<u32>,
) -> Result<Vec<NodeName>> {
    let current = Current::fetch(context)?;
    let via = Via::new(via, context, &current.local.name);
    let mut nodes = match node {
        Some(node) => vec![connection::must_be_member(context, node)?],
        None => Vec::from_iter(current.state.members.keys().cloned()),
    };
    if nodes.is_empty() {
        let (reason, help) = (
            "this node does not know the members yet",
            "try again in a moment",
        );
        return Err(Error::new(ErrorCode::NotCaughtUp, reason, help));
    }
    nodes.sort_by_key(|node| node.0 == via.own);

    let reboot = Reboot {
        context,
        via,
        patience: Duration::from_secs(timeout_s.unwrap_or(1800).into()),
        waits_for_transfer: timeout_s.is_none(),
    };
    for node in &nodes {
        refuse_if_needed(&current, node)?;
        reboot.via.try_out(&node.0)?;
    }
    let names = Vec::from_iter(nodes.iter().map(|node| node.0.as_str()));
    let reach = Picture::new(&current.state, &current.local)
        .galera
        .iter()
        .filter_map(|it| it.gcache_minutes)
        .min();
    if let Some(minutes @ ..REBOOT_MINUTES) = reach {
        context.note(&format!("The gcache covers {minutes} min of writes. A server that is away for longer needs a full copy."));
    }
    context.confirm(&format!(
        "{} will be drained and rebooted.",
        names.join(", then ")
    ))?;
    for (index, node) in nodes.iter().enumerate() {
        reboot.one(node).map_err(|mut error| {
            if let untouched @ [_, ..] = &names[index + 1..] {
                error.reason += &format!("; not rebooted: {}", untouched.join(", "));
            }
            error
        })?;
    }
    Ok(nodes)
}

fn refuse_if_needed(current: &Current, node: &NodeName) -> Result<()> {
    readiness::may_stop(current, node).map_err(|obstacle| {
        let reason = format!("refusing to reboot {node}: {obstacle}");
        Error::new(ErrorCode::CannotReboot, reason, obstacle.help()).exit(Exit::Attention)
    })
}

/// The health URLs of the resources that run on a node.
fn health_urls(state: &ClusterState, picture: &Picture, node: &NodeName) -> Vec<String> {
    let runs_there = |id: &str| {
        let mut lines = picture.resources.iter().filter(|line| line.id == id);
        lines.any(|line| line.active.iter().any(|it| it.node == node.0))
    };
    let primitives = state.configuration.primitives();
    let sets = primitives
        .filter(|it| runs_there(&it.id))
        .flat_map(|it| &it.sets);
    let pairs = sets
        .filter(|set| set.kind == SetKind::Meta)
        .flat_map(|set| &set.pairs);
    let urls = pairs.filter(|pair| pair.name == HEALTH_URL);
    let address = quorate_status::site::service_host(state, &node.0);
    let fill = |url: &String| {
        url.replace("{node}", &node.0)
            .replace("{address}", &address)
    };
    urls.filter_map(|pair| pair.value.as_ref().map(fill))
        .collect()
}

impl Reboot<'_> {
    fn one(&self, node: &NodeName) -> Result<()> {
        let script = format!(
            "! command -v rabbitmq-queues || {}",
            QUEUES_CAN_SPARE_BROKER.join(" ")
        );
        let check = [BROKER_TOOL_PREFIX, ["sh", "-c", &script]].concat();
        self.wait(
            node,
            "is still needed by a queue",
            &|current, _| match current
                .state
                .holders_of("rabbitmq-server")
                .any(|it| it.0 == node)
            {
                true => self.run_on(node, quorate_shell::join(&check)),
                false => Ok(()),
            },
        )?;
        let current = Current::fetch(self.context)?;
        refuse_if_needed(&current, node)?;
        let boot = |state: &ClusterState| state.nodes.get(node).map(|it| it.incarnation.boot);
        let (before, began) = (boot(&current.state), Instant::now());
        self.context.say(&format!("{node}: draining"));
        self.standby(node, Switch::On)?;
        let drained = self.wait(node, "has not drained", &|current, picture| {
            is_drained(current, picture, node)
        });
        if let Err(error) = drained.and_then(|()| self.restart_host(node)) {
            // The first error is the one to report.
            let _ = self.standby(node, Switch::Off);
            return Err(error);
        }
        if node.0 == self.via.own {
            let text =
                "this host ends standby by itself; check it afterwards with `quorate status`";
            self.context.say(&format!("{node}: {text}"));
            return Ok(());
        }
        self.wait(node, "has not returned", &|current, picture| {
            if boot(&current.state) == before {
                return Err("it has not booted again".to_owned());
            }
            readiness::has_all_services(current, picture)
                .map_err(|obstacle| obstacle.to_string())?;
            let urls = health_urls(&current.state, picture, node);
            urls.iter().try_for_each(|url| self.answers(node, url))
        })?;
        let seconds = began.elapsed().as_secs();
        (self.context).say(&format!("{node}: back with all services after {seconds} s"));
        Ok(())
    }

    fn standby(&self, node: &NodeName, switch: Switch) -> Result<()> {
        let request = Request::Standby {
            node: node.clone(),
            switch,
            lifetime: Lifetime::Reboot,
            who: who(),
        };
        Client::connect(self.context)?.ask(&request).map(drop)
    }

    fn run_on(&self, node: &NodeName, script: String) -> Done {
        let node = node.0.clone();
        self.via.run(&Step { node, script })
    }

    /// The timer lets the remote shell end first, so that its failure is not mistaken for the reboot.
    fn restart_host(&self, node: &NodeName) -> Result<()> {
        self.context.say(&format!("{node}: rebooting"));
        let script =
            "systemd-run -q --on-active=1 --timer-property=AccuracySec=100ms systemctl reboot";
        self.run_on(node, script.to_owned()).map_err(|error| {
            let help = "the remote user must be root; set the remote shell with --via";
            let reason = format!("cannot reboot {node}: {error}");
            Error::new(ErrorCode::ProgramFailed, reason, help)
        })
    }

    fn answers(&self, node: &NodeName, url: &str) -> Done {
        let curl = ["curl", "-fsS", "--noproxy", "*", "-m", "10", "--url", url];
        (self.run_on(node, quorate_shell::join(curl))).map_err(|_| format!("{url} does not answer"))
    }

    /// Waits until `is_done` no longer gives a reason why not.
    fn wait(
        &self,
        node: &NodeName,
        failure: &str,
        is_done: &dyn Fn(&Current, &Picture) -> Done,
    ) -> Result<()> {
        const REPORT_EVERY: Duration = Duration::from_secs(30);
        let (began, mut reported) = (Instant::now(), Instant::now());
        let mut joining = None::<Instant>;
        loop {
            let current = Current::fetch(self.context).map_err(|error| error.reason);
            // The agent ends a transfer that does not move. Only the first one counts, because it would try for ever.
            if current.as_ref().is_ok_and(|it| is_joining(&it.state, node))
                && self.waits_for_transfer
                && joining.is_none_or(|at| at.elapsed() < REPORT_EVERY)
            {
                joining = Some(Instant::now());
            }
            let Err(why) = current.and_then(|it| is_done(&it, &Picture::new(&it.state, &it.local)))
            else {
                return Ok(());
            };
            if joining.unwrap_or(began).elapsed() > self.patience {
                let seconds = self.patience.as_secs();
                let reason = format!("{node} {failure} after {seconds} s: {why}");
                let help = "follow the advice of `quorate status`";
                return Err(Error::new(ErrorCode::NotSettled, reason, help).exit(Exit::Attention));
            }
            if reported.elapsed() > REPORT_EVERY {
                reported = Instant::now();
                self.context.note(&format!("{node}: still waiting: {why}"));
            }
            std::thread::sleep(POLL_EVERY);
        }
    }
}

fn is_joining(state: &ClusterState, node: &NodeName) -> bool {
    state
        .node(node)
        .is_some_and(|it| it.presence == quorate_core::state::Presence::Online)
        && quorate_status::galera::roster::Roster::all(state)
            .iter()
            .any(|it| it.member(state, &node.0).phase() == Phase::Joining)
}

/// The node runs nothing, and the other nodes run everything.
fn is_drained(current: &Current, picture: &Picture, node: &NodeName) -> Done {
    let mut active = picture.resources.iter().flat_map(|line| &line.active);
    if let Some(one) = active.find(|it| it.node == node.0 || it.pending.is_some()) {
        return Err(format!("{} is active on {}", one.id, one.node));
    }
    if let Some(problem) = picture.main_problem().filter(|_| picture.has_outage()) {
        return Err(problem.to_string());
    }
    if !(picture.nodes.iter()).any(|it| it.name == node.0 && it.modes.is_standby) {
        return Err("it is not in standby".to_owned());
    }
    if let Some(other) = picture.nodes.iter().find(|it| !it.is_online) {
        return Err(format!("{} is {}", other.name, other.state));
    }
    match readiness::left_to_do(&current.state, &current.local) {
        Some(action) => Err(format!("an action is pending: {action}")),
        None => Ok(()),
    }
}
