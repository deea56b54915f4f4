//! `quorate recover`: go on with this node alone after a majority was lost for good.

use std::io::IsTerminal;

use quorate_client::connection::{self, who};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::power;
use quorate_core::api::admin::{LocalView, Request};
use quorate_core::base::ids::NodeName;
use quorate_core::state::ClusterState;
use quorate_core::state::facts::member_named;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// A node that is permanently lost. Repeat this for every other member.
    #[arg(long = "lost", required = true, value_name = "NODE")]
    lost: Vec<String>,
    /// Confirm without a prompt that all lost nodes are powered off and will never return with
    /// their current disks.
    #[arg(long)]
    yes_they_are_off_for_good: bool,
}

/// Recovers.
pub fn run(args: Args, context: &Context) -> Result {
    let (state, local) = connection::fetch(context)?;
    if let Some(leader) = &local.leader {
        return Err(Error::new(
            ErrorCode::HasQuorum,
            format!("recovery is not needed: the cluster has quorum (leader {leader})"),
            "to remove a node that is permanently gone, run `quorate remove NODE`",
        ));
    }
    // Before anybody powers a server off for it.
    let own = state.members.get(&NodeName::from(local.name.as_str()));
    if own.is_some_and(|own| own.is_witness) {
        return Err(quorate_core::api::reason::Refusal::RecoverOnWitness.into());
    }
    let named = |name: &String| {
        let member = member_named(&state, name).cloned();
        member.unwrap_or_else(|| NodeName::from(name.as_str()))
    };
    let lost: Vec<NodeName> = args.lost.iter().map(named).collect();
    // What a fence device reads counts more than what anybody believes.
    eprintln!(
        "Asking the fence devices for the power state. A device that does not answer takes a while."
    );
    let all_readings = std::thread::scope(|scope| {
        let ask = |node| {
            let state = &state;
            scope.spawn(move || power::read(context, state, node))
        };
        let threads = Vec::from_iter(lost.iter().map(ask));
        Vec::from_iter(threads.into_iter().map(|thread| {
            thread
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        }))
    });
    for (node, readings) in lost.iter().zip(all_readings) {
        let on = |device: &str| power_off_help(device, node);
        eprintln!("{}", power::heard(&state, node, readings, &on)?);
    }
    let warning = warning(&state, &local, &lost);
    if args.yes_they_are_off_for_good {
        eprintln!("{warning}");
    } else {
        confirm(&warning, &lost)?;
    }
    let request = Request::Recover { lost, who: who() };
    let exit = connection::change(context, &request)?;
    context.note(
        "Next: check `quorate status`, then replace the lost nodes. On a site, run `quorate up`. \
         Otherwise run `quorate token create` here and `echo TOKEN | quorate join -` on each new \
         machine. Reinstall a lost node, or run `quorate leave --wipe` on it, before it reaches the network.",
    );
    Ok(exit)
}

fn power_off_help(device: &str, node: &NodeName) -> String {
    format!(
        "power it off from its management console or with `quorate agent {device} off --target \
         {node}`, then retry"
    )
}

/// What is at stake.
fn warning(state: &ClusterState, local: &LocalView, lost: &[NodeName]) -> String {
    let survivors: Vec<&str> = state
        .members
        .keys()
        .filter(|name| name.0 != local.name && !lost.contains(name))
        .map(|name| name.0.as_str())
        .collect();
    let others = if survivors.is_empty() {
        String::new()
    } else {
        format!(
            "\nThese members are missing from --lost, so the request will be refused: {}.",
            survivors.join(", ")
        )
    };
    let held: Vec<String> = lost
        .iter()
        .flat_map(|node| {
            state
                .held_by(node)
                .map(|id| format!("{id} (on {node})"))
                .collect::<Vec<_>>()
        })
        .collect();
    let running = if held.is_empty() {
        String::new()
    } else {
        format!(
            "\nThese resources may be running on the lost nodes and will be started here: {}. If \
             one of those machines is still running, they will be active on two nodes and data \
             on shared disks will be destroyed.",
            held.join(", ")
        )
    };
    format!(
        "Node `{}` will continue ALONE, with a new cluster identity, without: {}.\n\
         Changes that reached a majority but not this node will be lost.\n\
         The last log entry of this node has term {}, index {}. Compare it with \"last_entry\" \
         in `quorate status --json` on the other surviving servers. Recover on the server with \
         the highest term or, if the terms are equal, the highest index.{running}{others}\n\
         The lost nodes are removed permanently. They must be wiped before they can join again.",
        local.name,
        names(lost).join(", "),
        local.last_entry.0,
        local.last_entry.1,
    )
}

fn names(nodes: &[NodeName]) -> Vec<&str> {
    nodes.iter().map(|node| node.0.as_str()).collect()
}

/// `yes` is too easily said: the names are to be typed.
fn confirm(warning: &str, lost: &[NodeName]) -> Result<()> {
    let refused = |why: &str| {
        Error::new(
            ErrorCode::NotConfirmed,
            format!("not confirmed: {why}"),
            "type the node names, or pass --yes-they-are-off-for-good (--yes is not enough)",
        )
        .exit(Exit::NotConfirmed)
    };
    if !std::io::stdin().is_terminal() {
        eprintln!("{warning}");
        return Err(refused("standard input is not a terminal"));
    }
    eprint!(
        "{warning}\n\
         You are confirming that each of them is powered off, unplugged or destroyed, not just \
         unreachable.\n\
         Type the names of the lost nodes to continue: "
    );
    let mut answer = String::new();
    std::io::stdin()
        .read_line(&mut answer)
        .map_err(|e| refused(&e.to_string()))?;
    let typed: std::collections::BTreeSet<&str> = answer
        .split([' ', ',', '\n', '\t'])
        .filter(|word| !word.is_empty())
        .collect();
    let wanted: std::collections::BTreeSet<&str> = names(lost).into_iter().collect();
    if typed == wanted {
        Ok(())
    } else {
        Err(refused("the names do not match; nothing was done"))
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use quorate_core::base::ids::{LogIndex, Term};

    use super::*;

    #[derive(Parser)]
    struct Agent {
        #[command(flatten)]
        args: crate::commands::agent::Args,
    }

    /// What is applied says nothing of the last changes, nor does the present term: an election that failed raises it.
    #[test]
    fn the_survivors_are_compared_by_the_last_entries_of_their_logs() {
        let local = LocalView {
            name: "n1".to_owned(),
            term: Term(9),
            last_entry: (Term(4), LogIndex(120)),
            ..LocalView::default()
        };
        let said = warning(&ClusterState::default(), &local, &["n2".into()]);
        assert!(said.contains("term 4, index 120"), "{said}");
    }

    /// Without its target a fence device does nothing.
    #[test]
    fn the_command_that_is_told_is_one_that_works() {
        let help = power_off_help("ipmi-n2", &NodeName::from("n2"));
        let command = help.split('`').nth(1).unwrap();
        let words = command.strip_prefix("quorate ").unwrap().split(' ');
        let args = Agent::try_parse_from(words).unwrap().args;
        let (resource, action) = (args.resource.as_str(), args.action.as_str());
        assert_eq!((resource, action), ("ipmi-n2", "off"));
        assert_eq!(args.target.as_deref(), Some("n2"));
    }
}
