//! `quorate ticket grant|revoke|list`.

use std::collections::{BTreeMap, BTreeSet};

use quorate_client::configure::{Impact, confirm_effect};
use quorate_client::connection::{self, who};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_core::api::admin::{Request, Switch};
use quorate_core::state::ClusterState;
use quorate_model::cib::Constraint;
use quorate_model::diag::nearest;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, clap::Subcommand)]
enum Action {
    /// Grant a ticket, so that the resources that depend on it can run here.
    /// Revoke it at every other site first: Quorate does not check that.
    Grant {
        /// The ticket, as an `rsc_ticket` constraint names it.
        ticket: String,
        /// Grant the ticket even if no constraint names it.
        #[arg(long)]
        force: bool,
    },
    /// Revoke a ticket.
    /// The `loss-policy` of each constraint applies: stop, demote, freeze or fence.
    Revoke {
        /// The ticket.
        ticket: String,
    },
    /// Show each ticket, whether it is granted, and the resources that depend on it.
    List,
}

#[derive(Debug, Default, serde::Serialize)]
struct Ticket<'s> {
    name: &'s str,
    is_granted: bool,
    last_granted_ms: Option<i64>,
    resources: BTreeSet<Dependent<'s>>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
struct Dependent<'s> {
    id: &'s str,
    loss_policy: &'s str,
}

impl Ticket<'_> {
    fn dependents(&self) -> String {
        let each = self.resources.iter();
        let each = each.map(|it| format!("{} (loss-policy={})", it.id, it.loss_policy));
        each.collect::<Vec<_>>().join(", ")
    }
}

/// Runs it.
pub fn run(args: Args, context: &Context) -> Result {
    let state = connection::fetch(context)?.0;
    let tickets = tickets(&state);
    let (ticket, switch) = match args.action {
        Action::List => {
            list(&tickets, context);
            return Ok(Exit::Done);
        }
        Action::Grant { ticket, force } => {
            if !force {
                find(&tickets, &ticket)?;
            }
            (ticket, Switch::On)
        }
        Action::Revoke { ticket } => {
            let known = find(&tickets, &ticket)?;
            if known.is_granted && !known.resources.is_empty() {
                let dependents = known.dependents();
                let fences = known.resources.iter().any(|it| it.loss_policy == "fence");
                let warning = match fences {
                    true => " Nodes that run a resource with loss-policy=fence will be fenced.",
                    false => "",
                };
                let question = format!("Revoking ticket `{ticket}` affects {dependents}.{warning}");
                confirm_effect(context, &question, |now| {
                    let mut state = now.state.clone();
                    state.tickets.entry(ticket.clone()).or_default().granted = false;
                    Ok(Impact::after(now, state).text())
                })?;
            }
            (ticket, Switch::Off)
        }
    };
    let request = Request::Ticket {
        ticket,
        switch,
        who: who(),
    };
    connection::change(context, &request)
}

/// The tickets that a constraint names or that were granted before.
fn tickets(state: &ClusterState) -> BTreeMap<&str, Ticket<'_>> {
    let mut all: BTreeMap<&str, Ticket<'_>> = BTreeMap::new();
    for (name, record) in &state.tickets {
        let ticket = all.entry(name).or_default();
        ticket.is_granted = record.granted;
        ticket.last_granted_ms = record.last_granted.map(|seconds| seconds * 1_000);
    }
    for constraint in &state.configuration.constraints {
        let Constraint::Ticket(needs) = constraint else {
            continue;
        };
        let members = needs.sets.iter().flat_map(|set| &set.members);
        let loss_policy = needs.loss_policy.as_deref().unwrap_or("stop");
        let ids = needs.resource.iter().chain(members);
        let ticket = all.entry(&needs.ticket).or_default();
        ticket
            .resources
            .extend(ids.map(|id| Dependent { id, loss_policy }));
    }
    for (name, ticket) in &mut all {
        ticket.name = name;
    }
    all
}

fn find<'t, 's>(tickets: &'t BTreeMap<&str, Ticket<'s>>, name: &str) -> Result<&'t Ticket<'s>> {
    tickets.get(name).ok_or_else(|| {
        let help = match nearest(name, tickets.keys().copied()) {
            Some(near) => format!("did you mean `{near}`?"),
            None => "`quorate ticket list` shows the tickets that `rsc_ticket` constraints name"
                .to_owned(),
        };
        Error::new(
            ErrorCode::UnknownName,
            format!("unknown ticket `{name}`"),
            help,
        )
    })
}

fn list(tickets: &BTreeMap<&str, Ticket<'_>>, context: &Context) {
    if context.json {
        let tickets: Vec<_> = tickets.values().collect();
        println!("{}", serde_json::json!({ "tickets": tickets }));
        return;
    }
    if tickets.is_empty() {
        println!("No tickets. An `rsc_ticket` constraint defines one.");
    }
    let width = tickets.keys().map(|name| name.len()).max().unwrap_or(0);
    for (name, ticket) in tickets {
        let state = if ticket.is_granted {
            "granted"
        } else {
            "revoked"
        };
        let line = format!("{name:width$}  {state}  {}", ticket.dependents());
        println!("{}", line.trim_end());
    }
}
