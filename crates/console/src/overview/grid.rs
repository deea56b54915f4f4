//! The grid of resources by node. A cell has the health of one instance; a row has that of the service as a whole.

use quorate_core::state::ClusterState;
use quorate_status::activity::Role;
use quorate_status::picture::{Active, Picture, ResourceLine};
use quorate_status::resources::{self, Kind};
use quorate_status::text;
use serde::Serialize;

use super::Health;

/// A primitive, group or clone.
#[derive(Debug, Clone, Serialize)]
pub struct Resource {
    pub id: String,
    pub health: Health,
    /// How deep it is in groups and clones. Its members follow it.
    pub depth: usize,
    /// Its agent, or `group`, `clone` or `bundle`.
    pub kind: String,
    /// Each instance with its node, or the summary of a group or clone.
    pub state: String,
    /// The state of the service in a few words.
    pub summary: String,
    pub remarks: String,
    /// A move or ban applies to it.
    pub is_moved: bool,
    /// The nodes on which something of it is active.
    pub cells: Vec<Cell>,
    #[serde(skip)]
    pub is_cloned: bool,
    #[serde(skip)]
    pub is_disabled: bool,
    /// It or one of its members has `target-role=Stopped`.
    #[serde(skip)]
    pub has_disabled_part: bool,
}

/// A resource on one node.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Cell {
    pub node: String,
    pub health: Health,
    /// `Started`, `Promoted`, `FAILED`, `2 of 3`.
    pub state: String,
}

pub fn rows(state: &ClusterState, picture: &Picture) -> Vec<Resource> {
    let mut rows = Vec::new();
    let mut is_cloned = false;
    for line in picture.resources.iter().chain(&picture.orphans) {
        is_cloned = line.kind == Kind::Clone || (is_cloned && line.depth > 0);
        rows.push(row(state, picture, line, is_cloned));
    }
    // From the end, so that a group is summed up before its clone.
    for index in (0..rows.len()).rev() {
        let (row, below) = rows[index..]
            .split_first_mut()
            .expect("the index is in range");
        let members = below.iter().take_while(|it| it.depth > row.depth);
        let members = Vec::from_iter(members.filter(|it| it.depth == row.depth + 1));
        if !members.is_empty() {
            sum_up(row, &members, picture);
        }
    }
    rows
}

fn cell(active: &Active) -> Cell {
    let (health, state) = match active {
        it if it.is_uncertain => (Health::Bad, "UNCLEAN".to_owned()),
        it if it.shows_as_failed() => (Health::Bad, "FAILED".to_owned()),
        it if it.pending.is_some() || !it.management.is_managed => (Health::Warning, it.doing()),
        it if it.is_stale => (Health::Idle, it.doing()),
        it => (Health::Good, it.doing()),
    };
    Cell {
        node: active.node.clone(),
        health,
        state,
    }
}

fn describe(active: &Active) -> String {
    let note = match (active.is_uncertain, active.shows_as_failed()) {
        (true, _) => " (UNCLEAN)",
        (false, true) => " (FAILED)",
        (false, false) if active.is_stale => " (last known state)",
        (false, false) => "",
    };
    format!("{} on {}{note}", active.doing(), active.node)
}

/// The online nodes with a committed start of this primitive and no result yet.
fn starting<'s>(state: &'s ClusterState, picture: &Picture, line: &ResourceLine) -> Vec<&'s str> {
    let instances = state
        .holders
        .range(line.id.clone()..)
        .take_while(|(id, _)| id.starts_with(&line.id));
    let holders = instances
        .filter(|(id, _)| resources::is_instance(id, &line.id))
        .flat_map(|(_, nodes)| nodes);
    let nodes = holders
        .filter(|(_, holder)| holder.is_open)
        .map(|(node, _)| node.0.as_str());
    let is_online = |node: &str| {
        picture
            .nodes
            .iter()
            .any(|it| it.name == node && it.is_online)
    };
    Vec::from_iter(
        nodes.filter(|node| is_online(node) && line.active.iter().all(|it| it.node != *node)),
    )
}

fn row(state: &ClusterState, picture: &Picture, line: &ResourceLine, is_cloned: bool) -> Resource {
    let management = line
        .active
        .first()
        .map_or(line.management, |it| it.management);
    let mut remarks = text::words(line, management);
    let moves = Vec::from_iter(
        picture
            .moves
            .iter()
            .filter(|it| resources::is_instance(&it.resource, &line.id)),
    );
    remarks.extend(moves.iter().map(|it| {
        format!(
            "{} {}",
            if it.is_ban { "banned from" } else { "moved to" },
            it.node
        )
    }));
    let starting = starting(state, picture, line);
    let mut states = Vec::from_iter(line.active.iter().map(describe));
    states.extend(starting.iter().map(|node| format!("Starting on {node}")));
    let mut cells: Vec<Cell> = Vec::new();
    let begun = starting.iter().map(|node| Cell {
        node: (*node).to_owned(),
        health: Health::Warning,
        state: "Starting".to_owned(),
    });
    // Several instances of a unique clone can share a node. The worst one shows.
    for cell in line.active.iter().map(cell).chain(begun) {
        match cells.iter_mut().find(|it| it.node == cell.node) {
            Some(known) if cell.health > known.health => *known = cell,
            Some(_) => {}
            None => cells.push(cell),
        }
    }
    let (health, summary) = summary(picture, line, &cells, is_cloned);
    Resource {
        id: line.id.clone(),
        health,
        depth: line.depth,
        kind: if line.kind == Kind::Primitive {
            line.spec.clone()
        } else {
            line.kind.to_string()
        },
        state: if states.is_empty() {
            "Stopped".to_owned()
        } else {
            states.join(", ")
        },
        summary,
        remarks: remarks.join(", "),
        is_moved: !moves.is_empty(),
        cells,
        is_cloned,
        is_disabled: line.is_disabled,
        has_disabled_part: line.is_disabled,
    }
}

fn summary(
    picture: &Picture,
    line: &ResourceLine,
    cells: &[Cell],
    is_cloned: bool,
) -> (Health, String) {
    let works =
        |it: &&Active| !it.is_uncertain && !it.shows_as_failed() && it.role != Role::Stopped;
    let working = Vec::from_iter(line.active.iter().filter(works));
    let worst = cells.iter().max_by_key(|it| it.health);
    if working.is_empty() {
        let is_blocked = picture
            .blocked
            .iter()
            .any(|it| it.resource() == Some(&line.id));
        return match worst {
            Some(cell) => (cell.health, cell.state.clone()),
            None if line.is_disabled || picture.controls.is_stopping_all => {
                (Health::Idle, "Stopped".to_owned())
            }
            None => (
                if is_blocked {
                    Health::Bad
                } else {
                    Health::Warning
                },
                "Stopped".to_owned(),
            ),
        };
    }
    if !is_cloned {
        return match worst {
            Some(cell) if cell.health > Health::Good && cell.state != "Started" => {
                (cell.health, cell.state.clone())
            }
            _ if working.len() > 1 => (Health::Bad, format!("Active on {} nodes", working.len())),
            cell => (
                cell.map_or(Health::Good, |it| it.health),
                "Running".to_owned(),
            ),
        };
    }
    let wanted = picture.standing.resources.get(&line.id).map_or(0, Vec::len);
    // Constraints can keep a clone below its `clone-max` for good, which is no reason for a warning.
    let has_cause = cells.iter().any(|it| it.health > Health::Good)
        || !line.restrictions.failed_out_of.is_empty()
        || picture
            .nodes
            .iter()
            .any(|it| !it.is_online || it.modes.is_standby);
    let is_promotion_due =
        line.is_promotable && line.restrictions.target_role != Some(Role::Unpromoted);
    if is_promotion_due && working.iter().all(|it| it.role != Role::Promoted) {
        (Health::Warning, "None promoted".to_owned())
    } else if working.len() < wanted && has_cause {
        (
            Health::Warning,
            format!("{} of {wanted} running", working.len()),
        )
    } else {
        (Health::Good, format!("{} running", working.len()))
    }
}

/// Gives a group or clone the state of its members.
fn sum_up(row: &mut Resource, members: &[&Resource], picture: &Picture) {
    let worst = members
        .iter()
        .rev()
        .max_by_key(|it| it.health)
        .unwrap_or(&members[0]);
    let active = members.iter().filter(|it| !it.cells.is_empty()).count();
    (row.health, row.summary) = match active {
        _ if active == 0 || active == members.len() || worst.health == Health::Bad => {
            (worst.health, worst.summary.clone())
        }
        _ => (
            Health::Warning,
            format!("{active} of {} members", members.len()),
        ),
    };
    row.state.clone_from(&row.summary);
    row.is_disabled = members.iter().all(|it| it.is_disabled);
    row.has_disabled_part = members.iter().any(|it| it.has_disabled_part);
    let cell = |node: &String| {
        let own = Vec::from_iter(
            members
                .iter()
                .flat_map(|it| &it.cells)
                .filter(|it| it.node == *node),
        );
        let worst = (*own.iter().max_by_key(|it| it.health)?).clone();
        Some(
            match own.len() < members.len() && worst.health <= Health::Good {
                true => Cell {
                    health: Health::Warning,
                    state: format!("{} of {}", own.len(), members.len()),
                    ..worst
                },
                false => worst,
            },
        )
    };
    row.cells = picture
        .nodes
        .iter()
        .filter_map(|node| cell(&node.name))
        .collect();
}
