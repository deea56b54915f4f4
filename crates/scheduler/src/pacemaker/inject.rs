//! Changes to a CIB before the decision, under the names of `crm_simulate`'s options.

use quorate_model::cib::{Cib, Node};
use quorate_model::status::TicketState;
use quorate_model::xml::Element;

use crate::Options;
use crate::call::{Call, exit_code_for};
use crate::decision::Situation;
use crate::event::{EventError, known_node, missing, set_property, set_root, state_of};
use crate::plan::{Action, ActionKind};
use crate::play::{Recorder, failure_attributes, is_failure, operation_of, set_down};
use crate::resolve::{Role, resolve};

/// Something that happens before the decision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Injection {
    /// `have-quorum` gets this value.
    Quorum(String),
    /// `have-watchdog` gets this value.
    Watchdog(String),
    /// A node comes online. An unknown one is added.
    NodeUp(String),
    /// A node leaves in good order.
    NodeDown(String),
    /// A node is lost.
    NodeFail(String),
    /// A ticket is granted.
    TicketGrant(String),
    /// A ticket is revoked.
    TicketRevoke(String),
    /// A ticket is put in standby.
    TicketStandby(String),
    /// A ticket leaves standby.
    TicketActivate(String),
    /// An operation returns.
    Operation(Outcome),
}

/// The result of an operation on a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outcome {
    /// The resource or instance.
    pub resource: String,
    /// `start`, `monitor` ...
    pub task: String,
    /// 0 unless it recurs.
    pub interval_ms: u64,
    /// The node.
    pub node: String,
    /// The exit code.
    pub rc: i32,
}

impl Outcome {
    /// Reads `RESOURCE_TASK_MILLISECONDS@NODE=RC`.
    ///
    /// # Errors
    /// The text has another form.
    pub fn parse(text: &str) -> Result<Outcome, EventError> {
        let read = || {
            let (key, rest) = text.rsplit_once('@')?;
            let (node, rc) = rest.split_once('=')?;
            let (head, interval) = key.rsplit_once('_')?;
            let mut migrations = ["migrate_to", "migrate_from"].into_iter();
            let migration = migrations
                .find_map(|task| Some((head.strip_suffix(task)?.strip_suffix('_')?, task)));
            let (resource, task) = migration.or(head.rsplit_once('_'))?;
            let outcome = Outcome {
                resource: resource.to_owned(),
                task: task.to_owned(),
                interval_ms: interval.parse().ok()?,
                node: node.to_owned(),
                rc: rc.parse().ok()?,
            };
            [resource, task, node]
                .iter()
                .all(|it| !it.is_empty())
                .then_some(outcome)
        };
        read().ok_or_else(|| EventError {
            what: format!("`{text}` is not the result of an operation"),
            help: "write RESOURCE_TASK_MILLISECONDS@NODE=RC, such as db_monitor_10000@n1=7"
                .to_owned(),
        })
    }

    /// Whether it is a result of this action.
    pub(super) fn is_of(&self, action: &Action) -> bool {
        let is_named =
            |it: &crate::plan::ResourceRef| it.id == self.resource || it.instance == self.resource;
        action.resource.as_ref().is_some_and(is_named)
            && action.kind != ActionKind::Cancel
            && (operation_of(action), action.interval_ms) == (&self.task, self.interval_ms)
            && action
                .node
                .as_ref()
                .is_some_and(|it| it.eq_ignore_ascii_case(&self.node))
    }
}

/// A CIB after injections, with the report of them.
#[derive(Debug, Clone)]
pub struct Changed {
    /// The CIB.
    pub cib: Cib,
    pub(super) lines: Vec<String>,
    pub(super) element: Element,
}

/// Applies injections to a copy of a CIB.
///
/// # Errors
/// One of them names an unknown node or resource.
pub fn inject(cib: &Cib, injections: &[Injection], now: i64) -> Result<Changed, EventError> {
    let mut changed = Changed {
        cib: cib.clone(),
        lines: Vec::new(),
        element: Element::new("modifications"),
    };
    for injection in injections {
        changed.apply(injection, now)?;
    }
    Ok(changed)
}

impl Changed {
    fn apply(&mut self, injection: &Injection, now: i64) -> Result<(), EventError> {
        let owned = |text: &str| Some(text.to_owned());
        match injection {
            Injection::Quorum(value) => {
                set_root(&mut self.cib, "have-quorum", value);
                self.report_setting("quorum", value);
            }
            Injection::Watchdog(value) => {
                set_property(&mut self.cib, "have-watchdog", value);
                self.report_setting("watchdog", value);
            }
            Injection::NodeUp(name) => {
                if known_node(&self.cib, name).is_err() {
                    let (id, uname) = (name.clone(), name.clone());
                    self.cib.configuration.nodes.push(Node {
                        id,
                        uname,
                        ..Node::default()
                    });
                }
                let state = self.node(name, "Online", format!("Bringing node {name} online"))?;
                (state.in_cluster, state.crmd) = (owned("true"), owned("online"));
                (state.join, state.expected) = (owned("member"), owned("member"));
            }
            Injection::NodeDown(name) => {
                set_down(self.node(name, "Offline", format!("Taking node {name} offline"))?);
            }
            Injection::NodeFail(name) => {
                let state = self.node(name, "Failing", format!("Failing node {name}"))?;
                (state.in_cluster, state.crmd) = (owned("false"), owned("offline"));
                (state.join, state.expected) = (owned("down"), owned("member"));
            }
            Injection::TicketGrant(id) => {
                self.ticket(id, "Granting", format!("Granting ticket {id}"))
                    .granted = owned("true");
            }
            Injection::TicketRevoke(id) => {
                self.ticket(id, "Revoking", format!("Revoking ticket {id}"))
                    .granted = owned("false");
            }
            Injection::TicketStandby(id) => {
                self.ticket(id, "Standby", format!("Making ticket {id} standby"))
                    .standby = owned("true");
            }
            Injection::TicketActivate(id) => {
                self.ticket(id, "Activating", format!("Activating ticket {id}"))
                    .standby = owned("false");
            }
            Injection::Operation(outcome) => self.operation(outcome, now)?,
        }
        Ok(())
    }

    fn report_setting(&mut self, name: &str, value: &str) {
        self.lines.push(format!("Setting {name}: {value}"));
        self.element.set(name, value);
    }

    fn report(&mut self, (line, element): (String, Element)) {
        self.lines.push(line);
        self.element.children.push(element);
    }

    fn node(
        &mut self,
        name: &str,
        action: &str,
        line: String,
    ) -> Result<&mut quorate_model::status::NodeState, EventError> {
        let (id, uname) = known_node(&self.cib, name)?;
        self.report((
            line,
            Element::new("modify_node")
                .with("action", action)
                .with("node", name),
        ));
        Ok(state_of(&mut self.cib, &id, &uname))
    }

    fn ticket(&mut self, id: &str, action: &str, line: String) -> &mut TicketState {
        self.report((
            line,
            Element::new("modify_ticket")
                .with("action", action)
                .with("ticket", id),
        ));
        let tickets = &mut self.cib.status.tickets;
        let at = tickets
            .iter()
            .position(|it| it.id == id)
            .unwrap_or(tickets.len());
        if at == tickets.len() {
            tickets.push(TicketState {
                id: id.to_owned(),
                ..TicketState::default()
            });
        }
        &mut tickets[at]
    }

    fn operation(&mut self, outcome: &Outcome, now: i64) -> Result<(), EventError> {
        let action = action_for(&self.cib, outcome, now)?;
        let Outcome {
            resource,
            task,
            interval_ms,
            node,
            rc,
        } = outcome;
        let spec = format!("{resource}_{task}_{interval_ms}@{node}={rc}");
        let line = format!("Injecting {spec} into the configuration");
        self.report((line, Element::new("inject_spec").with("spec", spec)));
        if let Ok((id, name)) = known_node(&self.cib, node) {
            state_of(&mut self.cib, &id, &name);
        }
        Recorder::new(&mut self.cib, now).report(&action, *rc, Some("Simulated action result"));
        for entry in counted(&action, *rc, now) {
            self.report(entry);
        }
        Ok(())
    }
}

/// The action that an outcome would be the result of.
fn action_for(cib: &Cib, outcome: &Outcome, now: i64) -> Result<Action, EventError> {
    let options = Options {
        now,
        ..Options::default()
    };
    let catalog = resolve(&cib.configuration, now);
    let situation = Situation::new(&catalog, cib, &options);
    let (catalog, observed) = (&*situation.catalog, &situation.observed);
    let node = catalog
        .node_ids()
        .find(|it| catalog.node(*it).name.eq_ignore_ascii_case(&outcome.node));
    let node = node.ok_or_else(|| {
        missing(
            "node",
            &outcome.node,
            catalog.nodes.iter().map(|it| it.name.as_str()),
        )
    })?;
    let instances = catalog
        .instances_named(&outcome.resource)
        .unwrap_or_default();
    let there = instances
        .iter()
        .find(|it| observed.unit(**it).role_on(node) != Role::Stopped);
    let unit = catalog
        .unit_named(&outcome.resource)
        .or(there.or(instances.first()).copied());
    let names = catalog.units.iter().map(|it| it.name.as_str());
    let unit = unit.ok_or_else(|| missing("primitive", &outcome.resource, names))?;
    let (operation, interval_ms) = (outcome.task.as_str(), outcome.interval_ms);
    let role = catalog.operation(unit, operation, interval_ms).role;
    let (kind, role) = match (operation, interval_ms) {
        ("monitor", 0) => (ActionKind::Probe, Role::Stopped),
        (_, 1..) => (ActionKind::Monitor, role.unwrap_or(Role::Started)),
        ("stop", _) => (ActionKind::Stop, Role::Started),
        ("start", _) => (ActionKind::Start, Role::Started),
        // Any other operation is recorded alike.
        _ => (ActionKind::Promote, Role::Started),
    };
    let call = Call {
        unit,
        node: Some(node),
        operation,
        interval_ms,
    };
    Ok(Action {
        expected_rc: exit_code_for(role),
        ..call.action(kind, &situation)
    })
}

/// The report of the attributes that a result changes, if it is a failure.
pub(super) fn counted(action: &Action, rc: i32, now: i64) -> Vec<(String, Element)> {
    let id = action
        .meta
        .iter()
        .find(|it| it.0 == "on_node_uuid")
        .map_or("", |it| &it.1);
    let values = ["value++".to_owned(), now.to_string()];
    let attributes = failure_attributes(action).into_iter().zip(values);
    let entries = attributes
        .filter(|_| is_failure(action, rc))
        .map(|(name, value)| {
            let line = format!("Injecting attribute {name}={value} into /node_state '{id}'");
            let element = Element::new("inject_attr")
                .with("name", name)
                .with("value", value);
            (
                line,
                element
                    .with("node_path", "/node_state")
                    .with("cib_node", id),
            )
        });
    entries.collect()
}
