//! Turns a change of the CIB into requests to the running cluster.
//!
//! The change is made to the CIB that `-Q` prints. What that CIB adds to the stored configuration (see
//! [`live_cib`]) is then taken out again, and the rest goes through the same checks as `quorate apply`.

use std::collections::{BTreeMap, BTreeSet};

use quorate_client::configure::{self, Change, Current, backups, barriers};
use quorate_client::connection::{unexpected, who};
use quorate_client::context::Context;
use quorate_client::live_cib;
use quorate_core::api::admin::{Access, Lifetime, Request, Response};
use quorate_core::base::ids::NodeName;
use quorate_core::state::document::as_crm;
use quorate_core::state::facts::member_named;
use quorate_core::state::running::known;
use quorate_core::state::{ClusterState, MoveRecord};
use quorate_model::cib::{AttributeSet, Configuration, Constraint, Node, Pair, SetKind};
use quorate_model::crm::{self, constraint_id};
use quorate_model::xml;

use super::super::cib_tree::{self, Element};
use super::super::cluster::{self, Cluster, FAILED, Said, TRIES_MAX};
use super::edit::{Command, Edit, Versions};
use super::{INVALID, UNSUPPORTED, validate};

/// Makes the change. If the configuration changes meanwhile, it is made again on the new one.
pub fn change(cluster: &mut dyn Cluster, edit: &Edit<'_>) -> Result<Said, Said> {
    let edit = without_status(edit);
    for _ in 0..TRIES_MAX {
        let (state, local) = cluster.state()?;
        let shown = live_cib::of(&state, &local);
        let edited = edited(&edit, &cib_tree::of(&shown), &state)?;
        let mut split = Split {
            state: &state,
            shown: &shown.configuration,
            wall_ms: local.wall_ms,
            requests: Vec::new(),
        };
        let wanted = split.stored(edited, &edit.command)?;
        let requests = split.requests;
        let text = as_crm(&state.document.text);
        if !configure(
            cluster,
            &Current { state, local, text },
            &wanted,
            &edit.command,
        )? {
            continue;
        }
        for request in &requests {
            cluster::change(cluster, request)?;
        }
        return Ok(Said::nothing());
    }
    let reason =
        format!("the configuration changed {TRIES_MAX} times during this command; try again");
    Err(Said::failed(FAILED, reason))
}

/// A patch between two dumps also has the status changes in between. They are dropped, unless it has nothing else.
fn without_status<'a>(edit: &Edit<'a>) -> Edit<'a> {
    let mut edit = edit.clone();
    if let Command::Patch(patch) = &mut edit.command {
        let is_in = |change: &Element, section| {
            let path = change.attribute("path");
            path.is_some_and(|path| path.starts_with(section))
        };
        let mut changes = patch.children.iter();
        if changes.any(|change| is_in(change, "/cib/configuration")) {
            patch
                .children
                .retain(|change| !is_in(change, "/cib/status"));
        }
    }
    edit
}

/// The configuration after the edit.
fn edited(edit: &Edit<'_>, before: &Element, state: &ClusterState) -> Result<Configuration, Said> {
    // `num_updates` counts all log entries. Only a later change by an operator makes an input outdated.
    let last_change = state.changes.back().map_or(0, |change| change.index.0);
    let versions = Versions {
        oldest: [0, state.document.revision, last_change],
        newest: [0, state.document.revision, u64::MAX],
    };
    let after = edit.applied(before, versions)?;
    let is_whole = match &edit.command {
        Command::Replace(input) => input.name == "cib" && after == *input,
        _ => false,
    };
    if !is_whole && after.child("status") != before.child("status") {
        let reason = "the status section cannot be written, because it records what the nodes report\n\
                      use `quorate cleanup`, `quorate fence`, `quorate ticket` or `attrd_updater`";
        return Err(Said::failed(UNSUPPORTED, reason));
    }
    let is_patch = matches!(edit.command, Command::Patch(_));
    if !is_whole && !is_patch && after.attributes != before.attributes {
        let reason = "the attributes of <cib> cannot be written, because the cluster maintains them\n\
                      `quorate history` lists the changes that they count";
        return Err(Said::failed(UNSUPPORTED, reason));
    }
    let [before, after] = [before, &after].map(|cib| {
        let parts = cib.children.iter().filter(|part| part.name != "status");
        Element::new(&cib.name).containing(parts.cloned())
    });
    validate::check(&before, &after)?;
    let text = crm::unmask(&after.text(), &before.text()).map_err(invalid)?;
    Ok(xml::read::read(&text).map_err(invalid)?.configuration)
}

/// Stores the configuration. Returns false if another change came first.
fn configure(
    cluster: &mut dyn Cluster,
    current: &Current,
    wanted: &Configuration,
    command: &Command,
) -> Result<bool, Said> {
    let text = current.document().rewritten(wanted).map_err(invalid)?;
    let mut change = Change::new(text, "configuration");
    // DRBD's handlers replace or delete their constraint by its name.
    if matches!(command, Command::Replace(input) if ["cib", "configuration", "constraints"].contains(&input.name.as_str()))
    {
        barriers::keep(&current.text, &mut change)?;
        for note in &change.notes {
            eprintln!("cibadmin: {note}");
        }
    }
    if change.text == current.text {
        return Ok(true);
    }
    configure::vet(&Context::of_tool(), current, &change).map_err(|error| Said {
        code: INVALID,
        ..error.into()
    })?;
    if let Err(reason) = backups::keep(current) {
        eprintln!("cibadmin: cannot back up the configuration: {reason}");
    }
    match cluster.ask(&configure::request(current, &change))? {
        Response::Done { .. } => Ok(true),
        Response::Conflict { .. } => Ok(false),
        other => Err(unexpected(&other).into()),
    }
}

fn invalid(why: impl std::fmt::Display) -> Said {
    Said::failed(INVALID, format!("{why}\nnothing was changed"))
}

/// Splits an edited CIB into the configuration to store and requests for what is kept outside of it.
struct Split<'a> {
    state: &'a ClusterState,
    /// The configuration before the edit, as `-Q` prints it.
    shown: &'a Configuration,
    wall_ms: i64,
    requests: Vec<Request>,
}

impl Split<'_> {
    fn stored(
        &mut self,
        mut edited: Configuration,
        command: &Command,
    ) -> Result<Configuration, Said> {
        let stored = &self.state.configuration;
        edited
            .options
            .retain(|set| stored.options.contains(set) || !self.shown.options.contains(set));
        self.constraints(&mut edited.constraints, command)?;
        let unknown = |id: &str| known(stored, id).is_err();
        edited.constraints.retain(|constraint| {
            // A ban of a new resource must be stored with it, or the resource could start there first.
            let request = live_cib::as_move(constraint)
                .filter(|(id, _)| {
                    !stored
                        .constraints
                        .iter()
                        .any(|own| constraint_id(own) == id)
                })
                .filter(|(_, record)| !unknown(&record.resource))
                .and_then(|(_, record)| self.placement(record));
            let is_kept = request.is_none();
            self.requests.extend(request);
            is_kept
        });
        for node in &self.shown.nodes {
            let is_gone = named(&edited.nodes, node).is_none();
            if is_gone && is_deletion(command) && member_named(self.state, &node.uname).is_some() {
                let name = &node.uname;
                let reason =
                    format!("{name} is a member of the cluster\nuse `quorate remove {name}`");
                return Err(Said::failed(UNSUPPORTED, reason));
            }
        }
        let nodes = std::mem::take(&mut edited.nodes).into_iter();
        edited.nodes = nodes.filter_map(|node| self.node(node)).collect();
        Ok(edited)
    }

    /// Takes out the constraints that the cluster added. A move or ban that was changed or deleted is cleared.
    fn constraints(&mut self, edited: &mut Vec<Constraint>, command: &Command) -> Result<(), Said> {
        for added in &self.shown.constraints[self.state.configuration.constraints.len()..] {
            let id = constraint_id(added);
            let count = edited.len();
            edited.retain(|constraint| constraint != added);
            if edited.len() < count {
                continue;
            }
            if let Some(record) = self.state.moves.get(id) {
                self.requests.push(Request::Clear {
                    resource: record.resource.clone(),
                    node: Some(record.node.clone()),
                    who: who(),
                });
            } else if is_deletion(command) || edited.iter().any(|one| constraint_id(one) == id) {
                let reason = format!(
                    "the cluster maintains `{id}` to keep a resource off a witness\n\
                     to allow it there, add a location constraint with `quorate edit`"
                );
                return Err(Said::failed(UNSUPPORTED, reason));
            }
        }
        Ok(())
    }

    /// The request for a new move or ban, so that `quorate clear` can remove it later.
    fn placement(&self, record: MoveRecord) -> Option<Request> {
        let node = Some(member_named(self.state, &record.node.0)?.clone());
        let expires_ms = match record.expires_wall_ms {
            Some(end) => Some(u64::try_from(end.saturating_sub(self.wall_ms)).ok()?),
            None => None,
        };
        let (resource, who) = (record.resource, who());
        Some(match record.score.starts_with('-') {
            true => Request::Ban {
                resource,
                node,
                expires_ms,
                who,
            },
            false => Request::Move {
                resource,
                node,
                expires_ms,
                who,
            },
        })
    }

    /// The statement that an edited node needs. Attributes that were set at run time stay outside of it.
    fn node(&mut self, mut node: Node) -> Option<Node> {
        let stored = named(&self.state.configuration.nodes, &node);
        let shown = named(&self.shown.nodes, &node);
        if shown == Some(&node) {
            return stored.cloned();
        }
        let (Some(shown), Some(name)) = (shown, member_named(self.state, &node.uname)) else {
            return Some(node);
        };
        let (before, after) = (attributes(shown), attributes(&node));
        let configured = stored.map(attributes).unwrap_or_default();
        let permanent = self.state.node(name).map(|status| &status.permanent);
        let is_run_time = |key: &&String| {
            permanent.is_some_and(|all| all.contains_key(*key))
                || before.get(*key) != configured.get(*key)
        };
        let run_time: BTreeSet<&String> = before.keys().filter(is_run_time).collect();
        for key in &run_time {
            let value =
                |side: &BTreeMap<String, Pair>| side.get(*key).and_then(|pair| pair.value.clone());
            if value(&before) != value(&after) {
                self.requests.push(attribute(name, key, value(&after)));
            }
        }
        for set in node.sets.iter_mut().filter(|set| is_plain(set)) {
            set.pairs
                .retain_mut(|pair| match configured.get(&pair.name) {
                    _ if !run_time.contains(&pair.name) => true,
                    Some(own) => {
                        pair.value.clone_from(&own.value);
                        true
                    }
                    None => false,
                });
        }
        let is_stored =
            |id: &str| stored.is_some_and(|own| own.sets.iter().any(|set| set.id == id));
        node.sets
            .retain(|set| !set.pairs.is_empty() || !is_plain(set) || is_stored(&set.id));
        // The CIB shows a remote node without its type.
        node.kind = node.kind.or(stored
            .and_then(|own| own.kind.clone())
            .filter(|_| shown.kind.is_none()));
        let is_bare = node.sets.is_empty() && node.extra.is_empty() && node.kind.is_none();
        (stored.is_some() || !is_bare || node.id != shown.id).then_some(node)
    }
}

fn is_deletion(command: &Command) -> bool {
    matches!(command, Command::Delete { .. })
}

fn named<'a>(nodes: &'a [Node], node: &Node) -> Option<&'a Node> {
    let mut nodes = nodes.iter();
    nodes.find(|other| other.uname.eq_ignore_ascii_case(&node.uname))
}

fn is_plain(set: &AttributeSet) -> bool {
    set.kind == SetKind::Instance && set.rule.is_none() && set.id_ref.is_none()
}

fn attributes(node: &Node) -> BTreeMap<String, Pair> {
    let sets = node.sets.iter().filter(|set| is_plain(set));
    let pairs = sets.flat_map(|set| &set.pairs);
    pairs
        .map(|pair| (pair.name.clone(), pair.clone()))
        .collect()
}

fn attribute(node: &NodeName, name: &str, value: Option<String>) -> Request {
    Request::Attribute {
        node: node.clone(),
        name: name.to_owned(),
        access: value.map_or(Access::Delete, Access::Set),
        lifetime: Lifetime::Forever,
        who: who(),
    }
}
