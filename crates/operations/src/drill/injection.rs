//! What exactly a drill does, where, and to whom: found out before anybody is asked.

use quorate_client::connection::who;
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::power;
use quorate_core::api::admin::{Lifetime, Request, Switch};
use quorate_core::base::ids::NodeName;
use quorate_core::state::ClusterState;
use quorate_model::cib::{Primitive, SetKind};

use quorate_status::picture::Picture;

use super::fault::Drill;
use super::outlets;
use super::resource::{self, Place};
use crate::remote::Step;

/// A pulled link comes back after so many seconds, whatever happens to the drill.
const LINK_SECONDS: u64 = 20;
/// All links: long enough for a fencing; the fenced host forgets it anyway.
const LINKS_SECONDS: u64 = 120;

/// A drill as it will be done.
#[derive(Debug)]
pub(super) struct Injection {
    /// One sentence that names the victim.
    pub announcement: String,
    /// Scripts, in order.
    pub steps: Vec<Step>,
    /// Or a request to the cluster.
    pub request: Option<Request>,
    /// The verb that takes it back, with its arguments: afterwards, or when the drill is interrupted.
    pub undo: Option<Vec<String>>,
    /// Who must be fenced, where that is one certain host.
    pub victim: Option<String>,
}

/// The facts that an injection is planned from.
pub(super) struct Facts<'a> {
    pub context: &'a Context,
    pub state: &'a ClusterState,
    pub picture: &'a Picture,
    /// The node whose daemon answers here.
    pub own: &'a str,
    pub resource: &'a str,
    pub place: &'a Place,
}

/// Finds out what is to be done.
pub(super) fn plan(drill: Drill, facts: &Facts<'_>) -> Result<Injection> {
    let active = facts.place.node.as_str();
    match drill {
        Drill::PowerLoss => power_off(facts, active, "which runs"),
        Drill::StandbyLoss => {
            let passive = passive(facts)?;
            power_off(facts, &passive, "which does not run")
        }
        Drill::BothReset => both_reset(facts),
        Drill::Standby => Ok(standby(facts, active)),
        Drill::ProcessDeath => {
            let script = process_killer(facts)?;
            let announcement = format!(
                "The process of {} on `{active}` will be killed with SIGKILL.",
                facts.resource
            );
            Ok(scripted(announcement, active, script, None))
        }
        Drill::Reboot => {
            not_here(facts, active)?;
            let announcement = format!(
                "Host `{active}`, which runs {}, will be rebooted cleanly.",
                facts.resource
            );
            Ok(scripted(
                announcement,
                active,
                "systemctl --no-block reboot".into(),
                None,
            ))
        }
        Drill::FrozenHost => {
            not_here(facts, active)?;
            let announcement = format!(
                "Every process on host `{active}`, which runs {}, will be frozen (SIGSTOP) until the host is fenced.",
                facts.resource
            );
            let script = "setsid sh -c \"sleep 1; kill -STOP -1\" </dev/null >/dev/null 2>&1 &";
            Ok(scripted(announcement, active, script.into(), Some(active)))
        }
        Drill::LeaderKilled => {
            let leader =
                facts.picture.leader.clone().ok_or_else(|| {
                    Error::new(ErrorCode::NoQuorum, "the cluster has no leader", "")
                })?;
            let announcement = format!(
                "The daemon on the leader `{leader}` will be killed with SIGKILL. No resource should move or restart."
            );
            let script = "systemctl kill --kill-whom=main --signal=KILL quorate";
            Ok(scripted(announcement, &leader, script.into(), None))
        }
        Drill::OneLinkLost | Drill::AllLinksLost => links(drill, facts),
    }
}

fn scripted(announcement: String, node: &str, script: String, victim: Option<&str>) -> Injection {
    let steps = vec![Step {
        node: node.to_owned(),
        script,
    }];
    Injection {
        announcement,
        steps,
        request: None,
        undo: None,
        victim: victim.map(str::to_owned),
    }
}

/// Whoever watches must outlive the drill.
fn not_here(facts: &Facts<'_>, victim: &str) -> Result<()> {
    if facts.own != victim {
        return Ok(());
    }
    let others: Vec<&str> = facts
        .picture
        .nodes
        .iter()
        .filter(|n| n.is_online && n.name != victim)
        .map(|n| n.name.as_str())
        .collect();
    Err(Error::new(
        ErrorCode::DrillHitsObserver,
        format!("this drill takes down `{victim}`, the node that it is running on"),
        format!("run the drill on {}", others.join(" or ")),
    ))
}

fn passive(facts: &Facts<'_>) -> Result<String> {
    let mut others = facts
        .picture
        .nodes
        .iter()
        .filter(|n| n.is_online && !n.is_witness && n.name != facts.place.node);
    let other = others.next().ok_or_else(|| {
        Error::new(
            ErrorCode::DrillImpossible,
            "this drill requires a second online server",
            "`quorate status` shows the nodes",
        )
    })?;
    Ok(other.name.clone())
}

/// The devices through which the node loses its power.
fn outlets(facts: &Facts<'_>, node: &str) -> Result<Vec<String>> {
    let name = NodeName::from(node);
    let readings = power::read(facts.context, facts.state, &name)?;
    outlets::on(facts.state, &name, &readings).ok_or_else(|| {
        Error::new(ErrorCode::DrillImpossible,
            format!("no fencing level reports that `{node}` is powered on: the drill could not power it off, and the cluster could not fence it"),
            format!("`quorate fence check {node}` shows what the devices report"),
        )
        .exit(Exit::Attention)
    })
}

fn power_off(facts: &Facts<'_>, victim: &str, which: &str) -> Result<Injection> {
    not_here(facts, victim)?;
    let devices = outlets(facts, victim)?;
    let announcement = format!(
        "Host `{victim}`, {which} {}, will be powered off without warning (with {}, outside the \
         cluster's control). The cluster must detect this, fence the host and power it on again.",
        facts.resource,
        devices.join(" and ")
    );
    let script = outlets::switch_off(&devices, victim);
    Ok(Injection {
        victim: Some(victim.to_owned()),
        ..scripted(announcement, facts.own, script, None)
    })
}

fn both_reset(facts: &Facts<'_>) -> Result<Injection> {
    let servers: Vec<&str> = facts
        .picture
        .nodes
        .iter()
        .filter(|n| !n.is_witness)
        .map(|n| n.name.as_str())
        .collect();
    if servers.contains(&facts.own) {
        return Err(Error::new(
            ErrorCode::DrillHitsObserver,
            format!(
                "this drill resets every server, including `{}`, the node that it is running on",
                facts.own
            ),
            "run the drill on a node that is not a server, or on another host with --socket and --via\n\
             with only two nodes, reset both manually and check `quorate history` afterwards",
        ));
    }
    let (mut script, mut ends) = (String::new(), Vec::new());
    for (n, server) in servers.iter().enumerate() {
        let reset = outlets::reset(&outlets(facts, server)?, server);
        script += &format!("{reset} & p{n}=$!; ");
        ends.push(format!("wait $p{n}"));
    }
    script += &ends.join(" && ");
    let announcement = format!(
        "Hosts {} will be reset at the same time, without warning. {} will be down until the first of them has booted.",
        servers.join(" and "),
        facts.resource
    );
    Ok(scripted(announcement, facts.own, script, None))
}

fn standby(facts: &Facts<'_>, active: &str) -> Injection {
    Injection {
        announcement: format!(
            "Node `{active}` will be put in standby, which moves {} and all other resources off \
             it. The node is brought back online afterwards, even if the drill is interrupted.",
            facts.resource
        ),
        steps: Vec::new(),
        request: Some(Request::Standby {
            node: NodeName(active.to_owned()),
            switch: Switch::On,
            lifetime: Lifetime::Forever,
            who: who(),
        }),
        undo: Some(vec!["online".to_owned(), active.to_owned()]),
        victim: None,
    }
}

/// Heartbeat addresses of the peers become unreachable from the server, as if the cables were pulled.
fn links(drill: Drill, facts: &Facts<'_>) -> Result<Injection> {
    let active = facts.place.node.as_str();
    let members = &facts.state.members;
    let count = members
        .iter()
        .find(|(n, _)| n.0 == active)
        .map_or(0, |(_, m)| m.addresses.len());
    let is_pair = members.len() == 2;
    let (links, seconds) = match drill {
        Drill::OneLinkLost if count < 2 => {
            return Err(Error::new(
                ErrorCode::DrillImpossible,
                format!("this drill requires two heartbeat links, but `{active}` has only {count}"),
                "to cut the only link, run `quorate drill all-links-lost`",
            ));
        }
        Drill::OneLinkLost => (0..1, LINK_SECONDS),
        _ => (0..count, LINKS_SECONDS),
    };
    if drill == Drill::AllLinksLost && !is_pair {
        not_here(facts, active)?;
    } else if drill == Drill::AllLinksLost && facts.own != active {
        return Err(Error::new(
            ErrorCode::DrillHitsObserver,
            format!(
                "the server that runs {} wins this drill, so `{}`, the node that the drill is \
                 running on, would be fenced",
                facts.resource, facts.own
            ),
            format!("run the drill on {active}"),
        ));
    }
    let mut addresses = Vec::new();
    for (name, member) in members {
        if name.0 == active {
            continue;
        }
        for address in member.addresses.get(links.clone()).unwrap_or_default() {
            addresses.push(host_of(address));
        }
    }
    let each = |verb: &str| -> String {
        let one = |address: &String| format!("ip route {verb} blackhole {address}; ");
        addresses.iter().map(one).collect()
    };
    // The way back is armed before the way is closed.
    let script = format!(
        "(setsid sh -c \"sleep {seconds}; {}\" </dev/null >/dev/null 2>&1 &); {}",
        each("del"),
        each("add")
    );
    let which = if drill == Drill::OneLinkLost {
        "its first heartbeat link"
    } else {
        "all its heartbeat links"
    };
    let announcement = format!(
        "Host `{active}`, which runs {}, will lose {which}. For {seconds} s, or until it is fenced, it will have no route to {}.",
        facts.resource,
        addresses.join(", ")
    );
    let victim = (drill == Drill::AllLinksLost && !is_pair).then_some(active);
    Ok(scripted(announcement, active, script, victim))
}

fn host_of(address: &str) -> String {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    host.trim_matches(['[', ']']).to_owned()
}

/// Kills the resource's own process.
fn process_killer(facts: &Facts<'_>) -> Result<String> {
    let primitive =
        resource::primitive(&facts.state.configuration, facts.resource).ok_or_else(|| {
            Error::new(
                ErrorCode::WrongResourceKind,
                format!("`{}` is not a primitive", facts.resource),
                "`quorate show` lists the resources",
            )
        })?;
    if primitive.class.as_deref() == Some("systemd") {
        let unit = primitive.agent.as_deref().unwrap_or_default();
        return Ok(format!(
            "systemctl kill --kill-whom=main --signal=KILL {unit}"
        ));
    }
    match pid_file(primitive) {
        Some(file) => Ok(format!("kill -KILL $(cat {file})")),
        None => Err(Error::new(
            ErrorCode::DrillImpossible,
            format!(
                "cannot find the process of {}: it has no `pid` or `pidfile` parameter",
                facts.resource
            ),
            "choose another resource with --resource, or kill the process manually and follow `quorate status --watch`",
        )),
    }
}

fn pid_file(primitive: &Primitive) -> Option<&str> {
    let pairs = primitive
        .sets
        .iter()
        .filter(|set| set.kind == SetKind::Instance)
        .flat_map(|set| &set.pairs);
    let mut files = pairs.filter(|pair| ["pid", "pidfile"].contains(&pair.name.as_str()));
    files.find_map(|pair| pair.value.as_deref())
}
