//! The brokers' own list of members, and the replicas of their queues.

use quorate_model::services::replicas::QUEUES_CAN_SPARE_BROKER;

use super::steps::{step, tool};
use super::{DATA_DIRECTORY, SCRIPTS, data, unit};
use crate::common::rabbitmq::{UNIT, port, prefix, short_name};
use crate::file::in_url;
use crate::host::{Script, sh};
use crate::plan::record::digest;
use crate::plan::{Names, Observed};
use crate::steps::{Change, Run, Steps, items, require, strings};
use crate::{Error, Result};

/// The mark of a broker that has got a replica of the queues that existed when the members last changed.
pub const REPLICATED: &str = "broker.replicas";
/// RabbitMQ gives a new queue this many replicas.
const REPLICAS_MIN: usize = 3;

pub fn node(host: &str) -> String {
    format!("rabbit@{}", short_name(host))
}

fn listens(run: &Run<'_>, host: &str) -> Script {
    sh!(
        broker_listens,
        format!("{}:{}", in_url(run.site.address_of(host)), port(run.site))
    )
}

/// The nodes in one list of `cluster_status`.
fn listed(run: &Run<'_>, host: &str, list: &str) -> Result<Names> {
    let status = run.json(
        host,
        &tool(
            run,
            &["rabbitmqctl", "-q", "--formatter", "json", "cluster_status"],
        ),
    )?;
    require(status[list].is_array(), "the broker does not answer")?;
    Ok(strings(&status[list]).collect())
}

/// The hosts that stay, and whose brokers have the site's data.
fn survivors<'a>(run: &Run<'a>, seen: &Observed) -> Vec<&'a str> {
    let mut all = run.brokers();
    all.retain(|it| {
        seen.serves(it) && seen.members.contains_key(*it) && !seen.empty_brokers.contains(*it)
    });
    all
}

pub fn observe(run: &Run<'_>, seen: &mut Observed) -> Result<()> {
    let brokers = run.brokers();
    let prepared = run.each(&brokers, |host| data::is_prepared(run, host))?;
    seen.empty_brokers = brokers
        .iter()
        .zip(prepared)
        .filter(|it| !it.1)
        .map(|it| (*it.0).to_owned())
        .collect();
    // A broker that waits for another does not answer, so this reads the disks. Khepri keeps no such file.
    let stored = run
        .each(&survivors(run, seen), |host| {
            run.sh(
                host,
                &sh!(stored_brokers, format!("{DATA_DIRECTORY}/{}", node(host))),
            )
        })?
        .concat();
    let host_of = |name: &str| {
        let known = run
            .site
            .hosts
            .keys()
            .chain(seen.members.keys())
            .find(|it| node(it) == name);
        known
            .map_or(name.trim_start_matches("rabbit@"), String::as_str)
            .to_owned()
    };
    let mut voters = Names::from_iter(stored.lines().map(host_of));
    if voters.len() < 2 || run.site.rabbitmq.installed_in.is_some() {
        let answer = survivors(run, seen)
            .iter()
            .find_map(|it| listed(run, it, "disk_nodes").ok());
        voters = answer.map_or(voters, |all| all.iter().map(|it| host_of(it)).collect());
    }
    seen.replicas.entry(UNIT.to_owned()).or_default().voters = voters;
    Ok(())
}

/// Takes a stopped broker out of the others' list and out of their queues.
pub fn forget(run: &Run<'_>, gone: &str) -> Result<()> {
    if run.seen.empty_brokers.contains(gone) {
        run.execute(gone, &data::stop_if_lost())?;
    }
    let all = survivors(run, &run.seen);
    run.wait(
        &step(
            all.first().copied().unwrap_or(&run.seen.lead),
            "brokers' members",
        )
        .patience_s(180),
        || {
            let answer = all
                .iter()
                .find_map(|it| Some((it, listed(run, it, "disk_nodes").ok()?)));
            match answer.ok_or_else(|| Error::failed("no broker answers"))? {
                (host, members) if members.contains(&node(gone)) => {
                    run.execute(host, &sh!(forget_broker, prefix(run), node(gone)).quietly())
                }
                _ => Ok(()),
            }
        },
    )
}

/// Makes one broker stop waiting for the tables of the missing ones. The others then get theirs from it.
pub fn force_boot(run: &Run<'_>) -> Result<()> {
    let load = "[mnesia:force_load_table(Table) || Table <- mnesia:system_info(tables)].";
    let all = survivors(run, &run.seen);
    for host in &all {
        run.wait(&step(host, "broker ready").patience_s(300), || {
            run.execute(host, &listens(run, host)).inspect_err(|_| {
                let _ = run.execute(all[0], &tool(run, &["rabbitmqctl", "-q", "eval", load]));
            })
        })?;
    }
    Ok(())
}

/// Waits until all brokers run in one cluster.
pub fn wait_for_all(run: &Run<'_>) -> Result<()> {
    let brokers = run.serving(run.brokers());
    run.each(&brokers, |host| {
        run.wait(&step(host, "broker ready").patience_s(600), || {
            run.execute(host, &listens(run, host))
        })
    })?;
    let first = survivors(run, &run.seen)
        .first()
        .copied()
        .unwrap_or(brokers[0]);
    let running = || listed(run, first, "running_nodes");
    let known = running().unwrap_or_default();
    brokers
        .iter()
        .filter(|it| !known.contains(&node(it)))
        .try_for_each(|host| {
            run.wait(&step(host, "brokers clustered").patience_s(600), || {
                require(
                    running()?.contains(&node(host)),
                    format!("it has not joined the broker of {first}"),
                )
            })
        })
}

/// Waits until each quorum queue can do without this host.
pub fn wait_until_spare(run: &Run<'_>, host: &str) -> Result<()> {
    let lead = &run.seen.lead;
    let is_listed = run.site.hosts.contains_key(host);
    let runs = if is_listed {
        run.succeeds(host, &unit().is_running)?
    } else {
        listed(run, lead, "running_nodes")?.contains(&node(host))
    };
    if !runs || is_listed && !run.succeeds(host, &listens(run, host))? {
        return Ok(());
    }
    let from = if is_listed { host } else { lead };
    let check = tool(
        run,
        &[&QUEUES_CAN_SPARE_BROKER[..], &["-n", &node(host)]].concat(),
    )
    .quietly();
    run.wait(&step(from, "queues' majority").patience_s(180), || {
        run.execute(from, &check)
    })
}

/// The members of each quorum queue of the site's vhost. There are none before the vhost exists.
fn queues(run: &Run<'_>, lead: &str) -> Vec<Names> {
    let list = tool(
        run,
        &[
            "rabbitmqctl",
            "-q",
            "--formatter",
            "json",
            "list_queues",
            "-p",
            &run.site.rabbitmq.vhost,
            "members",
        ],
    );
    let all = run.json(lead, &list).unwrap_or_default();
    items(&all)
        .iter()
        .map(|it| Names::from_iter(strings(&it["members"])))
        .filter(|it| !it.is_empty())
        .collect()
}

/// A quorum queue does not extend itself to a new broker.
pub fn replicate_queues<'a>(run: &'a Run<'a>) -> Steps<'a> {
    let (lead, version) = (run.lead(), move || digest(&run.site.brokers().join(" ")));
    let outdated = move || -> Result<Vec<&str>> {
        let (brokers, version) = (run.serving(run.brokers()), version());
        let marks = run.each(&brokers, |host| {
            run.is_marked(host, &format!("{REPLICATED}.{version}"))
        })?;
        let all = if run.is_new_site() || !marks.contains(&true) {
            Vec::new()
        } else {
            queues(run, lead)
        };
        let is_needed = |host: &str| {
            all.iter()
                .any(|it| it.len() < REPLICAS_MIN && !it.contains(&node(host)))
        };
        Ok(brokers
            .iter()
            .zip(marks)
            .filter(|(host, is_marked)| !is_marked || is_needed(host))
            .map(|it| *it.0)
            .collect())
    };
    let grow = move |hosts: &[&str]| {
        run.wait(&step(lead, "new replicas").patience_s(120), || {
            run.execute(
                lead,
                &hosts
                    .iter()
                    .map(|it| {
                        tool(run, &["rabbitmq-queues", "-q", "grow", &node(it), "all"]).quietly()
                    })
                    .collect(),
            )?;
            let all = queues(run, lead);
            let lacking = hosts
                .iter()
                .find(|host| all.iter().any(|it| !it.contains(&node(host))));
            require(
                lacking.is_none(),
                format!("some queues have no replica on {}", lacking.unwrap_or(&"")),
            )
        })
    };
    step(lead, "queue replicas").ensure(
        move || {
            Ok(Change::unless(
                outdated()?.is_empty(),
                "place them on all brokers",
            ))
        },
        move || {
            let has_queues = run
                .first_where(
                    &run.serving(run.brokers()),
                    &sh!(has_quorum_queues, DATA_DIRECTORY),
                )?
                .is_some();
            let hosts = outdated()?;
            if has_queues {
                grow(&hosts)?;
            }
            run.execute_on(&hosts, &sh!(mark_replicas, REPLICATED, version()))
        },
    )
}
