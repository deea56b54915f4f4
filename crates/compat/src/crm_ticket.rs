//! `crm_ticket`: shows, grants and revokes tickets.

use std::collections::BTreeMap;

use quorate_client::clock;
use quorate_client::connection::who;
use quorate_core::api::admin::{Request, Switch};
use quorate_core::state::document::is_true;
use quorate_core::state::{ClusterState, TicketRecord};
use quorate_model::cib::{Constraint, TicketConstraint};
use quorate_model::xml;

use super::cib_tree::Element;
use super::cluster::{Cluster, NO_SUCH, Said, change, usage};
use super::options::{self, Given, Opt, Unsupported, flag, value};

/// `CRM_EX_INSUFFICIENT_PRIV`: what the real tool returns without `--force`.
const NOT_FORCED: u8 = 4;

const ONLY_GRANTED: Unsupported = Unsupported {
    reason: "a ticket is granted or revoked, and has no other state",
    native: "quorate ticket grant|revoke TICKET",
};

const fn stateless(option: Opt) -> Opt {
    option.unsupported(ONLY_GRANTED.reason, ONLY_GRANTED.native)
}

pub(super) const OPTIONS: &[Opt] = &[
    flag('l', &["info"]).help("List the tickets and their state"),
    flag('L', &["details"]).help("The same, with every attribute"),
    flag('w', &["raw"]).help("List the names of the tickets"),
    flag('q', &["query-xml"]).help("Print the state of the tickets as XML"),
    flag('c', &["constraints"]).help("Print the ticket constraints as XML"),
    flag('g', &["grant"]).help("Grant the ticket to this cluster (requires --force)"),
    flag('r', &["revoke"]).help("Revoke the ticket (requires --force)"),
    value('G', &["get-attr"])
        .named("NAME")
        .help("Print `granted` or `last-granted`"),
    value('S', &["set-attr"])
        .named("granted")
        .help("With -v true or false: grant or revoke"),
    value('D', &["delete-attr"]).named("granted").help("Revoke"),
    value('t', &["ticket"])
        .named("TICKET")
        .help("The ticket; without it, queries show all"),
    value('v', &["attr-value"]).help("The value for -S"),
    value('d', &["default"]).help("What -G prints if the attribute is not set"),
    flag('f', &["force"]).help("Confirm a grant or revocation"),
    flag('Q', &["quiet"]).help("Accepted; has no effect"),
    flag('V', &["verbose"]).help("Accepted; has no effect"),
    flag('h', &["help"]).help("Print this help"),
    stateless(flag('s', &["standby"])),
    stateless(flag('a', &["activate"])),
    stateless(flag('C', &["cleanup"])),
    stateless(value('n', &["set-name"])),
    stateless(value('i', &["nvpair"])),
];

const QUERIES: &[&str] = &[
    "info",
    "details",
    "raw",
    "query-xml",
    "constraints",
    "get-attr",
];

/// The tool.
pub fn run(arguments: &[String], cluster: &mut dyn Cluster) -> Result<Said, Said> {
    let given = options::parse(arguments, OPTIONS).map_err(usage)?;
    given.no_operands().map_err(usage)?;
    if let Some(switch) = wanted(&given)? {
        return set(&given, switch, cluster);
    }
    let query = given
        .last_of(QUERIES)
        .ok_or_else(|| usage("a command is required: -l, -L, -w, -q, -c, -G NAME, -g or -r"))?;
    let (state, _) = cluster.state()?;
    let is_meant = |id: &str| given.get("ticket").is_none_or(|wanted| wanted == id);
    let mut tickets: BTreeMap<&str, Option<&TicketRecord>> = constraints(&state)
        .map(|one| (one.ticket.as_str(), None))
        .collect();
    tickets.extend(
        state
            .tickets
            .iter()
            .map(|(id, record)| (id.as_str(), Some(record))),
    );
    tickets.retain(|id, _| is_meant(id));
    let states = tickets
        .iter()
        .filter_map(|(id, record)| Some(element(id, (*record)?)));
    let mut states: Vec<Element> = states.collect();
    match (query, given.get("ticket")) {
        ("get-attr", _) => {
            ticket(&given)?;
            let name = given.get("get-attr").unwrap_or_default();
            let found = states.first().and_then(|state| state.attribute(name));
            let found = found.or(given.get("default"));
            let value = found.ok_or_else(|| Said::failed(NO_SUCH, ""))?;
            Ok(Said::out(format!("{value}\n")))
        }
        ("constraints", _) => {
            let found = constraints(&state).filter(|one| is_meant(&one.ticket));
            let text =
                |one: &TicketConstraint| xml::write::constraint(&Constraint::Ticket(one.clone()));
            let mut found: Vec<Element> = found
                .filter_map(|one| Element::parse(&text(one)).ok())
                .collect();
            if found.len() > 1 {
                found = vec![Element::new("xpath-query").containing(found)];
            }
            titled(
                "Constraints XML",
                found.first(),
                "no ticket constraint matches",
            )
        }
        ("query-xml", named) => {
            if named.is_none() && !states.is_empty() {
                states = vec![Element::new("tickets").containing(states)];
            }
            titled(
                "State XML",
                states.first(),
                "no such ticket was granted or revoked yet",
            )
        }
        (_, Some(id)) if tickets.is_empty() => {
            Err(Said::failed(NO_SUCH, format!("unknown ticket `{id}`")))
        }
        _ => {
            let lines = tickets.iter().map(|(id, record)| line(query, id, *record));
            Ok(Said::out(lines.collect::<String>()))
        }
    }
}

/// Whether the command line grants or revokes.
fn wanted(given: &Given) -> Result<Option<Switch>, Said> {
    for (option, name) in &given.options {
        if matches!(*option, "set-attr" | "delete-attr") && name != "granted" {
            return Err(usage(
                ONLY_GRANTED.message(&format!("the attribute `{name}`")),
            ));
        }
    }
    Ok(
        match given.last_of(&["grant", "revoke", "set-attr", "delete-attr"]) {
            None => None,
            Some("grant") => Some(Switch::On),
            Some("set-attr") => {
                let value = given
                    .get("attr-value")
                    .ok_or_else(|| usage("-S requires -v VALUE"))?;
                Some(if is_true(value) {
                    Switch::On
                } else {
                    Switch::Off
                })
            }
            Some(_) => Some(Switch::Off),
        },
    )
}

fn set(given: &Given, switch: Switch, cluster: &mut dyn Cluster) -> Result<Said, Said> {
    let ticket = ticket(given)?.to_owned();
    if !given.has("force") {
        let risk = match switch {
            Switch::On => {
                format!("if another site still holds `{ticket}`, its resources would run on both")
            }
            Switch::Off => format!(
                "revoking `{ticket}` applies the loss-policy of its constraints (see --constraints)"
            ),
        };
        return Err(Said::failed(
            NOT_FORCED,
            format!("{risk}\nadd --force to confirm"),
        ));
    }
    let who = who();
    change(
        cluster,
        &Request::Ticket {
            ticket,
            switch,
            who,
        },
    )
}

fn ticket(given: &Given) -> Result<&str, Said> {
    let named = given.get("ticket").filter(|id| !id.is_empty());
    named.ok_or_else(|| usage("-t TICKET is required"))
}

fn constraints(state: &ClusterState) -> impl Iterator<Item = &TicketConstraint> {
    let all = state.configuration.constraints.iter();
    all.filter_map(|constraint| match constraint {
        Constraint::Ticket(ticket) => Some(ticket),
        _ => None,
    })
}

fn element(id: &str, record: &TicketRecord) -> Element {
    let state = Element::new("ticket_state").with("id", id);
    let state = state.with("granted", record.granted.to_string());
    match record.last_granted {
        Some(seconds) => state.with("last-granted", seconds.to_string()),
        None => state,
    }
}

fn titled(title: &str, found: Option<&Element>, missing: &str) -> Result<Said, Said> {
    let found = found.ok_or_else(|| Said::failed(NO_SUCH, missing))?;
    Ok(Said::out(format!("{title}:\n\n{}", found.text())))
}

/// A ticket's line, in the columns that scripts cut.
fn line(query: &str, id: &str, record: Option<&TicketRecord>) -> String {
    if query == "raw" {
        return format!("{id}\n");
    }
    let is_granted = record.is_some_and(|record| record.granted);
    let last = record.and_then(|record| record.last_granted);
    let last = last.map(|seconds| {
        format!(
            "last-granted='{}'",
            clock::ctime(seconds.saturating_mul(1_000))
        )
    });
    let rest = match (query, record, last) {
        ("details", Some(_), Some(last)) => format!(" (granted={is_granted}, {last})"),
        ("details", Some(_), None) => format!(" (granted={is_granted})"),
        (_, _, last) => last.map(|last| format!(" {last}")).unwrap_or_default(),
    };
    let word = if is_granted { "granted" } else { "revoked" };
    format!("{id}\t{word:17}{rest}\n")
}
