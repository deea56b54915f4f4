//! `crm_resource`: where resources run, their parameters, cleaning up, moving.

use quorate_core::admin::{Request, Response};
use quorate_core::document;
use quorate_core::facts::member_named;
use quorate_core::ids::{NodeName, base};
use quorate_core::requests::NOTHING_TO_CLEAR;
use quorate_core::running::known;
use quorate_core::state::ClusterState;
use quorate_model::cib::{CloneChild, Configuration, Resource, SetKind};
use quorate_model::crm::{self, Document};
use quorate_model::times;

use super::attribute::{elsewhere, without_instance};
use super::cluster::{Cluster, FAILED, NO_SUCH, Said, amount, change, configure, usage};
use super::lineage::Lineage;
use super::options::{self, Given, Opt, flag, value};
use crate::client::who;
use crate::view::picture::{Picture, ResourceLine};

pub(super) const OPTIONS: &[Opt] = &[
    flag('L', &["list"]),
    flag('l', &["list-raw"]),
    flag('c', &["list-cts"]),
    flag('O', &["list-operations"]),
    flag('o', &["list-all-operations"]),
    flag('W', &["locate"]),
    flag('q', &["query-xml"]),
    flag('Q', &["quiet"]),
    flag('V', &["verbose"]),
    value('r', &["resource"]),
    value('N', &["node"]),
    value('H', &["host-uname"]),
    flag('m', &["meta"]),
    flag('z', &["utilization"]),
    value('g', &["get-parameter"]),
    value('p', &["set-parameter"]),
    value('d', &["delete-parameter"]),
    value('v', &["parameter-value"]),
    flag('C', &["cleanup"]),
    flag('R', &["refresh"]),
    flag('P', &["reprobe"]),
    value('n', &["operation"]),
    value('I', &["interval"]),
    flag('M', &["move"]),
    flag('B', &["ban"]),
    flag('U', &["clear", "un-move"]),
    value('u', &["lifetime"]),
    flag(' ', &["wait"]),
    value('T', &["timeout"]),
    flag('f', &["force"]),
    value(' ', &["output-as"]),
];

const COMMANDS: &[&str] = &[
    "list",
    "list-raw",
    "list-operations",
    "list-all-operations",
    "locate",
    "get-parameter",
    "set-parameter",
    "delete-parameter",
    "cleanup",
    "refresh",
    "reprobe",
    "move",
    "ban",
    "clear",
    "wait",
];

/// The tool.
pub fn run(arguments: &[String], cluster: &mut dyn Cluster) -> Result<Said, Said> {
    let given = options::parse(arguments, OPTIONS).map_err(usage)?;
    let command = given
        .last_of(COMMANDS)
        .ok_or_else(|| usage("no command that is known here"))?;
    let resource = given.get("resource").map(str::to_owned);
    let node = given
        .get("node")
        .or(given.get("host-uname"))
        .map(|name| NodeName(name.to_owned()));
    let needed = || {
        resource
            .clone()
            .ok_or_else(|| usage("-r RESOURCE is missing"))
    };
    let expires_ms = given.get("lifetime").map(lifetime_ms).transpose()?;
    match command {
        // To refresh is to forget whatever is known, and not failures only: what is cleaned up by its name is forgotten whole.
        "refresh" | "reprobe" if resource.is_none() => {
            change(cluster, &Request::Reprobe { node, who: who() })
        }
        "cleanup" | "refresh" | "reprobe" => change(
            cluster,
            &Request::Cleanup {
                resource,
                node,
                who: who(),
            },
        ),
        "move" => change(
            cluster,
            &Request::Move {
                resource: needed()?,
                node,
                expires_ms,
                who: who(),
            },
        ),
        "ban" => change(
            cluster,
            &Request::Ban {
                resource: needed()?,
                node,
                expires_ms,
                who: who(),
            },
        ),
        "clear" => clear(cluster, &needed()?, node),
        "set-parameter" => {
            let value = given.get("parameter-value");
            let value = value.ok_or_else(|| usage("-v VALUE is missing"))?;
            set_parameter(cluster, &given, &needed()?, command, Some(value))
        }
        "delete-parameter" => set_parameter(cluster, &given, &needed()?, command, None),
        "wait" => super::wait::until_idle(
            cluster,
            given.get("timeout").and_then(document::milliseconds),
        ),
        _ => {
            let (state, local) = cluster.state()?;
            match command {
                "list" => Ok(Said::out(list(&Picture::new(&state, &local)))),
                "list-raw" => Ok(Said::out(raw(&state.configuration))),
                "list-operations" | "list-all-operations" => Ok(Said::out(operations(
                    &state,
                    resource.as_deref(),
                    node.as_ref(),
                ))),
                "locate" => locate(
                    &state,
                    &Picture::new(&state, &local),
                    &needed()?,
                    given.has("quiet"),
                ),
                "get-parameter" => parameter(
                    &state,
                    &needed()?,
                    given.get("get-parameter").unwrap_or_default(),
                    kind_of(&given),
                ),
                _ => Err(usage(format!("--{command} is not known here"))),
            }
        }
    }
}

/// In which of a resource's sets a parameter stands.
fn kind_of(given: &Given) -> SetKind {
    match (given.has("meta"), given.has("utilization")) {
        (true, _) => SetKind::Meta,
        (_, true) => SetKind::Utilization,
        _ => SetKind::Instance,
    }
}

/// Sets the parameter that `command` names, or takes it out (`None`).
fn set_parameter(
    cluster: &mut dyn Cluster,
    given: &Given,
    resource: &str,
    command: &str,
    value: Option<&str>,
) -> Result<Said, Said> {
    let (kind, name) = (kind_of(given), given.get(command).unwrap_or_default());
    configure(cluster, &|state, document| {
        let mut text = document.print().to_owned();
        for id in owners(&state.configuration, document, resource, kind, name)? {
            let is_meta = kind == SetKind::Instance
                && document.pair(&id, SetKind::Meta, name).is_some()
                && !given.has("force");
            if is_meta && value.is_some() {
                let help = "say --meta, or --force for a parameter of that name";
                return Err(usage(format!("{name} is a meta attribute of {id}: {help}")));
            }
            let value = match value {
                Some(value) if kind == SetKind::Utilization => {
                    Some(amount(name, value, document.pair(&id, kind, name))?)
                }
                value => value.map(str::to_owned),
            };
            text = crm::parse(&text)
                .0
                .set_pair(&id, kind, name, value.as_deref())
                .map_err(|why| Said::failed(FAILED, why.to_string()))?;
            // Whatever the grammar makes of it: it must mean this.
            if crm::parse(&text).0.pair(&id, kind, name) != value.as_deref() {
                return Err(elsewhere(name));
            }
        }
        Ok(text)
    })
}

/// Whose parameter it is. A meta attribute is the clone's rather than that of what is cloned, unless the latter has one
/// of its own; members of a group that have one of their own follow the group.
fn owners(
    configuration: &Configuration,
    document: &Document,
    resource: &str,
    kind: SetKind,
    name: &str,
) -> Result<Vec<String>, Said> {
    let id = without_instance(resource);
    known(configuration, id)
        .map_err(|(reason, help)| Said::failed(NO_SUCH, format!("{reason}; {help}")))?;
    if kind != SetKind::Meta {
        return Ok(vec![id.to_owned()]);
    }
    let has_own = |id: &str| document.pair(id, kind, name).is_some();
    let mut resources = configuration.resources.iter();
    let found = resources.find_map(|resource| match resource {
        Resource::Clone(clone) => {
            let child = match &clone.child {
                CloneChild::Primitive(primitive) => &primitive.id,
                CloneChild::Group(group) => &group.id,
            };
            let owner = if has_own(child) { child } else { &clone.id };
            (clone.id == id || child == id).then(|| vec![owner.clone()])
        }
        Resource::Group(group) if group.id == id => {
            let members = group.members.iter().map(|member| &member.id);
            let following = members.filter(|member| has_own(member));
            Some(following.chain([&group.id]).cloned().collect())
        }
        _ => None,
    });
    Ok(found.unwrap_or_else(|| vec![id.to_owned()]))
}

/// Milliseconds of a lifetime. What cannot be read must not become "for ever".
fn lifetime_ms(text: &str) -> Result<u64, Said> {
    let read = times::milliseconds(text).filter(|ms| *ms > 0);
    read.ok_or_else(|| {
        usage(format!(
            "`{text}` is no lifetime; write PT30M, PT1H30M or P7D (months and years differ in length)"
        ))
    })
}

/// Takes moves and bans back. Where there are none it is done, too: scripts clear beforehand.
fn clear(cluster: &mut dyn Cluster, resource: &str, node: Option<NodeName>) -> Result<Said, Said> {
    let (state, _) = cluster.state()?;
    let member = node.as_ref().map(|node| member_named(&state, &node.0));
    let node = member.flatten().cloned().or(node);
    let request = Request::Clear {
        resource: resource.to_owned(),
        node: node.clone(),
        who: who(),
    };
    // The leader knows of a ban that this node has not heard of yet.
    match cluster.ask(&request) {
        Err(error) if error.reason.ends_with(NOTHING_TO_CLEAR) => {}
        Ok(Response::Done { .. }) => return Ok(Said::nothing()),
        Ok(other) => return Err(crate::client::unexpected(&other).into()),
        Err(error) => return Err(error.into()),
    }
    // A name with a typing error says nothing of the ban that was meant.
    known(&state.configuration, without_instance(resource))
        .map_err(|(reason, help)| Said::failed(NO_SUCH, format!("{reason}; {help}")))?;
    match (member, node) {
        (Some(None), Some(node)) => Err(Said::failed(NO_SUCH, format!("{node} is no member"))),
        _ => Ok(Said::nothing()),
    }
}

fn list(picture: &Picture) -> String {
    let mut text = String::from("Full List of Resources:\n");
    for line in &picture.resources {
        let indent = "  ".repeat(line.depth + 1);
        if line.kind != "primitive" {
            text.push_str(&format!("{indent}* {}: {}:\n", heading(line), line.id));
            continue;
        }
        let place = match line.active.first() {
            Some(active) => format!("{} {}", active.role, active.node),
            None if line.is_disabled => "Stopped (disabled)".to_owned(),
            None => "Stopped".to_owned(),
        };
        text.push_str(&format!(
            "{indent}* {}\t({}):\t {place}\n",
            line.id, line.spec
        ));
    }
    text
}

fn heading(line: &ResourceLine) -> &'static str {
    match line.kind {
        "group" => "Resource Group",
        "clone" => "Clone Set",
        _ => "Container bundle",
    }
}

fn raw(configuration: &Configuration) -> String {
    configuration
        .primitives()
        .map(|primitive| format!("{}\n", primitive.id))
        .collect()
}

fn is_of(instance: &str, resource: &str) -> bool {
    let plain = base(instance);
    instance == resource || plain == resource
}

fn locate(
    state: &ClusterState,
    picture: &Picture,
    resource: &str,
    quiet: bool,
) -> Result<Said, Said> {
    let lines: Vec<&ResourceLine> = picture.resources.iter().collect();
    let at = lines.iter().position(|line| {
        is_of(resource, &line.id) || line.active.iter().any(|active| active.id == resource)
    });
    let Some(at) = at else {
        return Err(Said::failed(
            NO_SUCH,
            format!("there is no resource `{resource}`"),
        ));
    };
    // What stands inside a group or clone speaks for it.
    let inside = lines[at + 1..]
        .iter()
        .take_while(|line| line.depth > lines[at].depth);
    let mut text = String::new();
    let mut known = Vec::new();
    for active in std::iter::once(&lines[at])
        .chain(inside)
        .flat_map(|line| &line.active)
    {
        if known.contains(&&active.node) {
            continue;
        }
        known.push(&active.node);
        let promoted = if active.role == "Promoted" {
            " Promoted"
        } else {
            ""
        };
        text.push_str(&match quiet {
            true => format!("{}\n", active.node),
            false => format!(
                "resource {resource} is running on: {}{promoted}\n",
                active.node
            ),
        });
    }
    if text.is_empty() && !quiet {
        let _ = state;
        return Ok(Said {
            err: format!("resource {resource} is NOT running"),
            ..Said::default()
        });
    }
    Ok(Said::out(text))
}

fn parameter(
    state: &ClusterState,
    resource: &str,
    name: &str,
    kind: SetKind,
) -> Result<Said, Said> {
    let Some(lineage) = Lineage::of(&state.configuration, without_instance(resource)) else {
        return Err(Said::failed(
            NO_SUCH,
            format!("unknown resource `{resource}`"),
        ));
    };
    let found = lineage.value(kind, name, &|_| false);
    Ok(match found {
        Some(value) => Said::out(format!("{value}\n")),
        // The tool that it stands for ends with 0 here, and agents look at the output.
        None => Said {
            err: format!("`{name}` is not set for {resource}"),
            ..Said::default()
        },
    })
}

fn operations(state: &ClusterState, resource: Option<&str>, node: Option<&NodeName>) -> String {
    let mut text = String::new();
    for (name, status) in &state.nodes {
        if node.is_some_and(|node| !node.0.eq_ignore_ascii_case(&name.0)) {
            continue;
        }
        for (id, record) in &status.resources {
            if resource.is_some_and(|resource| !is_of(id, resource)) {
                continue;
            }
            let provider = record
                .provider
                .as_ref()
                .map(|provider| format!(":{provider}"))
                .unwrap_or_default();
            for op in record.operations.values() {
                let word = match op.status {
                    0 => "complete",
                    1 => "cancelled",
                    2 => "Timed Out",
                    -1 => "pending",
                    _ => "Error",
                };
                text.push_str(&format!(
                    "{id}\t({}{provider}:{}):\t {} (node={name}, call={}, rc={}, exec={}ms): {word}\n",
                    record.class, record.agent, op.key, op.call_id, op.rc, op.took_ms
                ));
            }
        }
    }
    text
}
