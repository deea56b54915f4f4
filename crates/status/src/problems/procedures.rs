//! Repairs and restores that have not ended. Their constraints outlast an interrupted command, and keep servers stopped.

use quorate_core::state::ClusterState;
use quorate_model::cib::{Constraint, Location, RulePart};
use quorate_problem::{Code, Problem, Subject, fix};

use crate::galera::roster::Roster;

/// The beginning of the IDs of a repair's constraints.
pub const REPAIR_PREFIX: &str = "database-repair";
/// The same for a restore in place.
pub const RESTORE_PREFIX: &str = "database-restore";

/// Whether a rule of the constraint names this host.
fn names(location: &Location, host: &str) -> bool {
    let mut parts = location.rules.iter().flat_map(|rule| &rule.parts);
    parts.any(|part| matches!(part, RulePart::Expression { value: Some(name), .. } if name == host))
}

pub(crate) fn unfinished(state: &ClusterState) -> Option<Problem> {
    let constraints = state.configuration.constraints.iter();
    let locations = Vec::from_iter(constraints.filter_map(|constraint| match constraint {
        Constraint::Location(location) => Some(location),
        _ => None,
    }));
    let prefix = [RESTORE_PREFIX, REPAIR_PREFIX].into_iter().find(|prefix| {
        let beginning = format!("{prefix}-");
        (locations.iter()).any(|location| location.id.starts_with(&beginning))
    })?;
    let roster = Roster::all(state).into_iter().next()?;
    // The command has run on the one server that it does not stop.
    let others = format!("{prefix}-others");
    let host = (locations.iter())
        .find(|location| location.id == others)
        .and_then(|held| roster.servers.iter().find(|server| !names(held, server)));
    let name = if prefix == REPAIR_PREFIX {
        "repair"
    } else {
        "restore"
    };
    let fix = match host {
        Some(host) if prefix == REPAIR_PREFIX => {
            fix!("if its command was interrupted, run {}", Repair "quorate database repair" on host)
        }
        Some(host) => fix!("if its command was interrupted, run the same command again on {host}"),
        None => fix!("if its command was interrupted, run the same command again"),
    };
    let why =
        format!("a {name} has not ended, and its constraints `{prefix}-*` keep services stopped");
    Some(Problem::new(
        Code::GaleraProcedureUnfinished,
        Subject::Resource(roster.id),
        why,
        fix,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::picture::Picture;

    #[test]
    fn an_interrupted_repair_is_named_with_the_server_that_must_repeat_it() {
        let (mut state, local) = quorate_fixtures::cluster();
        let site = "primitive galera ocf:quorate:galera params servers=\"n1 n2\"\nclone cl-galera galera\n";
        let mut advice = |constraint: &str| {
            state.document.text = format!("{site}{constraint}");
            let state = ClusterState::decode(&state.encode()).unwrap();
            let mut problems = Picture::new(&state, &local).blocked.into_iter();
            let problem = problems.find(|problem| problem.code == Code::GaleraProcedureUnfinished);
            problem.map(|problem| problem.fix.text)
        };
        assert_eq!(advice(""), None);
        let text = advice("location database-repair-others cl-galera rule -inf: #uname eq n1\n");
        assert!(text.unwrap().ends_with("`quorate database repair` on n2"));
    }
}
