//! What the virtual address needs on the servers, and the proof that it reaches each of them. The service that uses it has its resources.

use super::{Endpoint, Reach, Service};
use crate::common::address::{self, Agent};
use crate::common::mariadb;
use crate::distribution::Family;
use crate::file::{Role, Site};
use crate::host::{Script, cmd, sh};
use crate::plan::Phase;
use crate::steps::{Change, Run, Step, Steps, mark, refuse_unless, require};
use crate::{Error, Result};

const SCRIPTS: &str = include_str!("scripts.sh");

/// What the clouds' agents run, in Debian's names.
const AGENT_PACKAGES: [(&str, &[&str]); 2] = [
    ("ocf:heartbeat:aws-vpc-move-ip", &["awscli", "curl"]),
    (
        "ocf:heartbeat:gcp-vpc-move-route",
        &[
            "python3-googleapi",
            "python3-google-auth",
            "python3-pyroute2",
        ],
    ),
];

/// How long another host tries to reach an address that follows ARP.
const ARRIVAL_S: u32 = 10;

pub struct Address;

impl Service for Address {
    fn name(&self) -> &str {
        "address"
    }

    fn is_on(&self, role: Role) -> bool {
        !role.is_witness()
    }

    fn packages<'a>(&self, site: &'a Site, _: Role) -> Vec<&'a str> {
        let (settings, table) = (&site.address_resource, site.distribution());
        let known = AGENT_PACKAGES
            .iter()
            .filter(|(agent, _)| *agent == settings.agent() && table.family == Family::Debian);
        // Ubuntu has the program `aws` only as a snap.
        let known = known
            .flat_map(|(_, packages)| *packages)
            .filter(|package| **package != "awscli" || !table.is_ubuntu());
        let own = settings.packages.iter().map(String::as_str);
        known
            .copied()
            .chain(own)
            .chain(settings.probe_port.map(|_| "socat"))
            .collect()
    }

    fn paths(&self, site: &Site, _: Role) -> Vec<String> {
        let agents = agents(site)
            .into_iter()
            .filter(|agent| agent.name.starts_with("ocf:heartbeat:"));
        agents.map(|agent| agent.path()).collect()
    }

    fn endpoints(&self, site: &Site) -> Vec<Endpoint> {
        let probe = |port: std::num::NonZeroU16| {
            Endpoint::new(
                port.get(),
                "The load balancer's probe of the address",
                Reach::Anyone,
            )
        };
        Vec::from_iter(site.address_resource.probe_port.map(probe))
    }

    fn inspect(&self, run: &Run<'_>, _: &str) -> Result<()> {
        run.each(&servers(run), |host| inspect_server(run, host))
            .map(drop)
    }

    fn steps<'a>(&'a self, run: &'a Run<'a>, phase: Phase) -> Steps<'a> {
        let (summary, proven) = (
            "move it to each server, and reach it from another host",
            proof_mark(run.site),
        );
        // The primary holds an address that the sites share.
        let is_due = phase == Phase::Prepare
            && is_new(run)
            && !(run.site.shares_address() && run.site.is_standby());
        let check = {
            let proven = proven.clone();
            move || {
                Ok(Change::unless(
                    run.marked(&servers(run), &proven)?.is_some(),
                    summary,
                ))
            }
        };
        let step = Step::new(run.lead(), "virtual address").usually(summary);
        let change =
            move || prove(run).and_then(|()| run.execute_on(&servers(run), &mark(&proven)));
        step.ensure(check, change).only_if(is_due)
    }
}

fn servers<'a>(run: &Run<'a>) -> Vec<&'a str> {
    run.names(|role| !role.is_witness())
}

fn agents(site: &Site) -> Vec<Agent> {
    Vec::from_iter(
        [address::agent(site)]
            .into_iter()
            .chain(address::provider_agent(site)),
    )
}

fn proof_mark(site: &Site) -> String {
    format!("address.{}.proven", site.virtual_address())
}

/// Whether the cluster does not have this address yet, so that no client depends on it.
fn is_new(run: &Run<'_>) -> bool {
    run.is_new_site() || run.seen.changed().any(|key| key == "address")
}

const ALTERNATIVES: &str = "remove `address` from the site file, so that each server is an entrance; or tell the provider with [address_resource], as docs/guides/rented-servers.md describes";

fn inspect_server(run: &Run<'_>, host: &str) -> Result<()> {
    let (settings, address) = (
        &run.site.address_resource,
        run.site.virtual_address().to_string(),
    );
    if let Some(hook) = &settings.hook {
        let is_there = run.succeeds(host, &cmd!["test", "-x", hook])?;
        refuse_unless(
            is_there,
            format!("{host} has no program {hook}"),
            "install the hook on each server, and make it executable",
        )?;
    }
    if !settings.follows_arp()
        || settings.parameters.contains_key("nic")
        || !run.succeeds(host, &sh!(is_off_link, address))?
    {
        return Ok(());
    }
    let message = format!(
        "the virtual address {address} cannot move to {host}, which has no interface on its network"
    );
    // A running site has worked without this server so far.
    if is_new(run) || !run.seen.members.contains_key(host) {
        return Err(Error::diagnosed(message, ALTERNATIVES));
    }
    run.warn(&format!("{message}; {ALTERNATIVES}"));
    Ok(())
}

/// Calls the agents as the cluster would: in order for a start, and in reverse for a stop.
fn call(site: &Site, host: &str, action: &str) -> Script {
    let mut agents = Vec::from_iter(agents(site).into_iter().enumerate());
    if action == "stop" {
        agents.reverse();
    }
    let call = |(number, agent): (usize, Agent)| {
        let variables = Vec::from_iter(
            agent
                .parameters
                .iter()
                .map(|(name, value)| format!("OCF_RESKEY_{name}={value}")),
        );
        sh!(
            call_agent,
            agent.path(),
            action,
            format!("address-proof-{number}"),
            host,
            address::timeout_s(site, 20),
            variables
        )
        .quietly()
    };
    agents.into_iter().map(call).collect()
}

fn prove(run: &Run<'_>) -> Result<()> {
    let (site, servers) = (run.site, servers(run));
    let address = site.virtual_address().to_string();
    let answers = |host: &str| run.succeeds(host, &sh!(answers, address, mariadb::PORT));
    // An interrupted run may have left it on a server.
    run.each(&servers, |host| {
        run.execute(host, &call(site, host, "stop"))
    })?;
    refuse_unless(
        run.is_forced || !answers(run.lead())?,
        format!("another machine already answers at {address}"),
        "choose an unused address, or remove it from that machine; if the answer is a firewall's, pass --force",
    )?;
    let others = servers.iter().cycle().skip(1);
    for (host, other) in servers.iter().zip(others) {
        let step = Step::new(host, "address reached")
            .hint(ALTERNATIVES)
            .patience_s(address::timeout_s(site, ARRIVAL_S).into());
        let failure = format!(
            "the virtual address cannot move: while {host} has {address}, {other} gets no answer there"
        );
        let reached = run
            .once(&step, || run.execute(host, &call(site, host, "start")))
            .and_then(|()| run.wait(&step, || require(answers(other)?, &failure)));
        reached.and(run.execute(host, &call(site, host, "stop")))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::database_example;
    use crate::services::tests::inputs;

    #[test]
    fn the_provider_is_told_after_the_address_is_there_and_before_it_leaves() {
        let (site, _) =
            inputs(&(database_example() + "[address_resource]\nhook = \"/usr/local/sbin/move\"\n"));
        let hook_comes = |action| {
            call(&site, "db1", action)
                .lines()
                .position(|line| line.contains("OCF_RESKEY_program=/usr/local/sbin/move"))
        };
        assert_eq!(["start", "stop"].map(hook_comes), [Some(1), Some(0)]);
        assert_eq!(address::agent(&site).parameters["nic"], "lo");
    }
}
