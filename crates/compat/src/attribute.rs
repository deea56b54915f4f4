//! `crm_attribute`, `crm_master` and `crm_standby`: attributes of nodes and options of the cluster.

use std::collections::BTreeMap;

use quorate_client::connection::who;
use quorate_core::api::admin::{Access, Lifetime, Request, Response, Switch};
use quorate_core::base::ids::NodeName;
use quorate_core::state::ClusterState;
use quorate_core::state::facts;
use quorate_model::cib::SetKind;
use quorate_model::crm;
use quorate_model::pattern::Pattern;

use super::cluster::{Cluster, FAILED, NO_SUCH, Said, amount, change, configure, instance, usage};
use super::options::{self, Given, Opt, flag, maybe, value};
use super::report::{self, Report, element};
use super::{output, properties};

/// Whose value it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// A node's, until it leaves.
    Status,
    /// A node's, for ever.
    Nodes,
    /// What a node can carry, for ever.
    Capacity,
    /// An option of the cluster.
    Cluster,
    /// A default of resources.
    ResourceDefaults,
    /// A default of operations.
    OperationDefaults,
}

/// What is to be done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    /// Read it.
    Query,
    /// Set it.
    Update(String),
    /// Delete it.
    Delete,
}

/// A call, understood.
#[derive(Debug, Clone)]
pub struct Ask {
    /// Which node; this one if none is named.
    pub node: Option<String>,
    /// The name; empty if a query selects by pattern, by ID, or everything.
    pub name: String,
    /// Selects names in place of `name`.
    pub pattern: Option<Pattern>,
    /// The ID of the attribute set.
    pub set: Option<String>,
    /// The ID of the pair.
    pub id: Option<String>,
    /// Whose it is.
    pub scope: Scope,
    /// What to do.
    pub command: Command,
    /// What to print where there is none.
    pub default: Option<String>,
    /// Print the bare value.
    pub quiet: bool,
}

impl Ask {
    /// Whether the call applies to the attribute of this name.
    pub fn selects(&self, name: &str) -> bool {
        match &self.pattern {
            Some(pattern) => pattern.is_in(name),
            None => self.name.is_empty() || self.name == name,
        }
    }
}

const QUERY: Opt = flag('G', &["query", "get-value"]).help("Print the value (default)");
const UPDATE: Opt = value('v', &["update", "attr-value"]).help("Set the value");
const DELETE: Opt = flag('D', &["delete", "delete-attr"]).help("Delete the value");
const NODE: Opt = value('N', &["node"]).named("NODE").help("The node");
const UNAME: Opt = value('U', &["uname"])
    .named("NODE")
    .help("Older name of --node");
const LIFETIME: Opt = value('l', &["lifetime"])
    .named("reboot|forever")
    .help("How long a node attribute lasts");
const TYPE: Opt = value('t', &["type"])
    .named("SECTION")
    .help("crm_config, rsc_defaults, op_defaults, nodes or status");
const DEFAULT: Opt = value('d', &["default"]).help("Print this if the value is not set");
const ID: Opt = value('i', &["id", "attr-id"])
    .named("ID")
    .help("The ID of an existing option or default");
const QUIET: Opt = flag('q', &["quiet"]).help("Print only the value");
const QUIET_TOO: Opt = flag('Q', &["quiet-too"]).help("Older name of --quiet");
const VERBOSE: Opt = flag('V', &["verbose"]).help("Accepted; there is no debug output");

pub(super) const OPTIONS: &[Opt] = &[
    QUERY,
    UPDATE,
    DELETE,
    value('n', &["name", "attr-name"])
        .named("NAME")
        .help("The attribute or option; a query without it prints all"),
    value('P', &["pattern"])
        .named("REGEX")
        .help("All matching names; to change them requires -l reboot"),
    maybe('p', &["promotion"])
        .named("RESOURCE")
        .help("The promotion score of a resource (default: the agent's own)"),
    NODE,
    UNAME,
    LIFETIME,
    TYPE,
    flag('z', &["utilization"]).help("A utilization attribute of the node"),
    DEFAULT,
    value('s', &["set-name"])
        .named("ID")
        .help("The set of an option or default"),
    ID,
    QUIET,
    QUIET_TOO,
    VERBOSE,
    flag('!', &["inhibit-policy-engine"]).help("Obsolete; prints a warning"),
    output::FORMAT,
    output::DESTINATION,
    report::FANCY,
];

/// What `--help` shows for `crm_master`, which passes its options on to `crm_attribute`.
pub(super) const MASTER_OPTIONS: &[Opt] = &[
    QUERY,
    UPDATE,
    DELETE,
    value('r', &["resource"])
        .named("ID")
        .help("The resource (default: OCF_RESOURCE_INSTANCE)"),
    NODE,
    UNAME,
    LIFETIME,
    DEFAULT,
    QUIET,
    QUIET_TOO,
    VERBOSE,
];

/// The same for `crm_standby`.
pub(super) const STANDBY_OPTIONS: &[Opt] = &[
    QUERY, UPDATE, DELETE, NODE, UNAME, LIFETIME, QUIET, QUIET_TOO, VERBOSE,
];

/// Understands the arguments. `instance` is the resource that an agent was called for.
pub fn parse(arguments: &[String], instance: Option<&str>) -> Result<Ask, Said> {
    let given = options::parse(arguments, OPTIONS).map_err(usage)?;
    if let Some(extra) = given.rest.first() {
        return Err(usage(format!("unexpected argument `{extra}`")));
    }
    let promotion = match given.get("promotion") {
        None => None,
        Some("") => Some(
            instance
                .ok_or_else(|| usage("-p requires a resource when it is not called by an agent"))?,
        ),
        Some(resource) => Some(resource),
    };
    let name = match (promotion, given.get("name")) {
        (Some(resource), _) => format!("master-{}", without_instance(resource)),
        (None, Some(name)) => name.to_owned(),
        (None, None) => String::new(),
    };
    let node = given.get("node").or(given.get("uname")).map(str::to_owned);
    let scope = match (given.get("type"), given.get("lifetime")) {
        (Some("status" | "reboot"), _) | (None, Some("reboot" | "status")) => Scope::Status,
        (Some("nodes" | "forever"), _) | (None, Some("forever" | "nodes")) => Scope::Nodes,
        (Some("crm_config"), _) | (None, Some("crm_config")) => Scope::Cluster,
        (Some("rsc_defaults"), _) => Scope::ResourceDefaults,
        (Some("op_defaults"), _) => Scope::OperationDefaults,
        (Some("tickets"), _) => {
            return Err(usage(
                "-t tickets is not supported: tickets have no attributes; use `quorate ticket`",
            ));
        }
        (Some(other), _) | (None, Some(other)) => {
            return Err(usage(format!(
                "`{other}` is neither a lifetime (reboot, forever) nor a section"
            )));
        }
        (None, None) if promotion.is_some() => Scope::Status,
        (None, None) if given.has("utilization") => Scope::Nodes,
        (None, None) if node.is_some() => Scope::Nodes,
        (None, None) => Scope::Cluster,
    };
    let scope = match (given.has("utilization"), scope) {
        (false, scope) => scope,
        (true, Scope::Nodes) => Scope::Capacity,
        (true, _) => {
            return Err(usage(
                "-z cannot be combined with this section or lifetime: utilization is permanent; \
                 use -t nodes, or omit -t and -l",
            ));
        }
    };
    let command = match given.last_of(&["query", "delete", "update"]) {
        Some("delete") => Command::Delete,
        Some("update") => Command::Update(given.get("update").unwrap_or_default().to_owned()),
        _ => Command::Query,
    };
    let read = |text| {
        Pattern::parse(text).ok_or_else(|| usage(format!("`{text}` is not a regular expression")))
    };
    let pattern = given.get("pattern").map(read).transpose()?;
    let is_of_node = matches!(scope, Scope::Status | Scope::Nodes | Scope::Capacity);
    let is_change = command != Command::Query;
    match (&pattern, name.is_empty()) {
        (Some(_), false) => return Err(usage("give either a name or --pattern")),
        (Some(_), true) if is_change && scope != Scope::Status => {
            return Err(usage(
                "to change attributes by --pattern requires -l reboot",
            ));
        }
        (None, true) if is_of_node && given.has("id") => {
            return Err(usage(
                "node attributes have no IDs here; select one with -n NAME",
            ));
        }
        (None, true) if is_change && !given.has("id") => return Err(usage("-n NAME is required")),
        _ => {}
    }
    Ok(Ask {
        node,
        name,
        pattern,
        set: given.get("set-name").map(str::to_owned),
        id: given.get("id").map(str::to_owned),
        scope,
        command,
        default: given.get("default").map(str::to_owned),
        quiet: given.has("quiet") || given.has("quiet-too"),
    })
}

/// Scores belong to the resource, not to one of its instances.
pub(super) fn without_instance(resource: &str) -> &str {
    match resource.rsplit_once(':') {
        Some((name, number)) if number.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => resource,
    }
}

/// `crm_attribute`.
pub fn crm_attribute(arguments: &[String], cluster: &mut dyn Cluster) -> Result<Said, Said> {
    let given = options::parse(arguments, OPTIONS).map_err(usage)?;
    report::deliver("crm_attribute", arguments, &given, || {
        let ask = parse(arguments, instance().as_deref())?;
        let mut report = answer(&ask, cluster)?;
        report.warning += &without_effect(&ask, &given);
        Ok(report)
    })
}

/// Warnings for options that scripts may pass, and that change nothing here.
fn without_effect(ask: &Ask, given: &Given) -> String {
    let mut warning = String::new();
    if given.has("inhibit-policy-engine") {
        warning += "--inhibit-policy-engine is obsolete and has no effect\n";
    }
    let is_of_node = matches!(ask.scope, Scope::Status | Scope::Nodes | Scope::Capacity);
    if let Some(option) = given.last_of(&["set-name", "id"]).filter(|_| is_of_node) {
        warning +=
            &format!("--{option} has no effect: node attributes are identified by name only\n");
    }
    warning
}

/// `crm_master`: the promotion score of the resource that it is called for; for ever if nothing else is said.
pub fn crm_master(arguments: &[String], cluster: &mut dyn Cluster) -> Result<Said, Said> {
    crm_attribute(
        &master_arguments(arguments, instance().as_deref())?,
        cluster,
    )
}

/// The arguments of `crm_attribute` that do the same as these of `crm_master`.
pub fn master_arguments(arguments: &[String], instance: Option<&str>) -> Result<Vec<String>, Said> {
    let mut inner = vec!["--lifetime".to_owned(), "forever".to_owned()];
    let mut resource = instance.map(str::to_owned);
    let mut left = arguments.iter();
    while let Some(argument) = left.next() {
        match argument.as_str() {
            "-r" | "--resource" => resource = left.next().cloned(),
            long if long.starts_with("--resource=") => {
                resource = Some(long["--resource=".len()..].to_owned());
            }
            _ => inner.push(argument.clone()),
        }
    }
    let resource = resource.ok_or_else(|| {
        usage("a resource is required: use -r RESOURCE or set OCF_RESOURCE_INSTANCE")
    })?;
    let resource = without_instance(&resource).to_owned();
    inner.extend(["-n".to_owned(), format!("master-{resource}")]);
    Ok(inner)
}

/// `crm_standby`.
pub fn crm_standby(arguments: &[String], cluster: &mut dyn Cluster) -> Result<Said, Said> {
    let given = options::parse(arguments, OPTIONS).map_err(usage)?;
    let has_lifetime = given.has("lifetime") || given.has("type");
    let mut inner = ["-n", "standby", "-l", "forever"]
        .map(str::to_owned)
        .to_vec();
    inner.extend_from_slice(arguments);
    let mut ask = parse(&inner, None)?;
    let node = node_of(&ask, cluster)?;
    let lifetime = lifetime_of(ask.scope);
    let switch = match &ask.command {
        Command::Update(value) => match quorate_scheduler::score::parse_bool(value) {
            Some(true) => Some(Switch::On),
            Some(false) => Some(Switch::Off),
            None => return Err(usage(format!("standby must be on or off, found `{value}`"))),
        },
        Command::Delete if !has_lifetime => Some(Switch::Off),
        Command::Query if !has_lifetime => {
            // The transient value is the one that counts.
            let is_transient = read(cluster, &node, "standby", Lifetime::Reboot)?.is_some();
            if is_transient || read(cluster, &node, "standby", lifetime)?.is_none() {
                ask.scope = Scope::Status;
                ask.default.get_or_insert_with(|| "off".to_owned());
            }
            None
        }
        Command::Delete | Command::Query => None,
    };
    report::deliver("crm_standby", arguments, &given, || {
        let mut report = match switch {
            Some(switch) => change(
                cluster,
                &Request::Standby {
                    node,
                    switch,
                    lifetime,
                    who: who(),
                },
            )?
            .into(),
            None => answer(&ask, cluster)?,
        };
        report.warning += &without_effect(&ask, &given);
        Ok(report)
    })
}

/// The cluster's spelling of a node name.
pub fn member(state: &ClusterState, name: &str) -> Result<NodeName, Said> {
    facts::member_named(state, name).cloned().ok_or_else(|| {
        let names: Vec<&str> = state.members.keys().map(|name| name.0.as_str()).collect();
        Said::failed(
            NO_SUCH,
            format!("unknown node `{name}`; the nodes are: {}", names.join(", ")),
        )
    })
}

fn lifetime_of(scope: Scope) -> Lifetime {
    if scope == Scope::Nodes {
        Lifetime::Forever
    } else {
        Lifetime::Reboot
    }
}

/// The node that is meant.
pub fn node_of(ask: &Ask, cluster: &mut dyn Cluster) -> Result<NodeName, Said> {
    match &ask.node {
        Some(node) => Ok(NodeName(node.clone())),
        None => Ok(NodeName(cluster.state()?.1.name)),
    }
}

fn read(
    cluster: &mut dyn Cluster,
    node: &NodeName,
    name: &str,
    lifetime: Lifetime,
) -> Result<Option<String>, Said> {
    let request = Request::Attribute {
        node: node.clone(),
        name: name.to_owned(),
        access: Access::Get,
        lifetime,
        who: who(),
    };
    match cluster.ask(&request)? {
        Response::Value(value) => Ok(value),
        other => Err(quorate_client::connection::unexpected(&other).into()),
    }
}

/// A value as the tools take it: `++` and `+=` count on.
pub fn access(name: &str, value: &str) -> Access {
    if value == "value++" || value == format!("{name}++") {
        return Access::Add(1);
    }
    let added = value
        .strip_prefix("value+=")
        .or_else(|| value.strip_prefix(name)?.strip_prefix("+="));
    match added.and_then(|number| number.parse().ok()) {
        Some(number) => Access::Add(number),
        None => Access::Set(value.to_owned()),
    }
}

fn answer(ask: &Ask, cluster: &mut dyn Cluster) -> Result<Report, Said> {
    if ask.command == Command::Query {
        return query(ask, cluster);
    }
    let said = match ask.scope {
        Scope::Status | Scope::Nodes => of_node(ask, cluster),
        Scope::Capacity => of_capacity(ask, cluster),
        _ => properties::change(cluster, ask),
    };
    said.map(Report::from)
}

fn query(ask: &Ask, cluster: &mut dyn Cluster) -> Result<Report, Said> {
    let scope = match ask.scope {
        Scope::Status => "status",
        Scope::Nodes | Scope::Capacity => "nodes",
        Scope::Cluster => "crm_config",
        Scope::ResourceDefaults => "rsc_defaults",
        Scope::OperationDefaults => "op_defaults",
    };
    let mut found = match ask.scope {
        // Agents ask for one value all the time; that does not need the whole state.
        Scope::Status | Scope::Nodes if !ask.name.is_empty() => {
            let node = node_of(ask, cluster)?;
            let value = read(cluster, &node, &ask.name, lifetime_of(ask.scope))?;
            if value.is_none() && ask.default.is_some() && ask.node.is_some() {
                member(&cluster.state()?.0, &node.0)?;
            }
            Vec::from_iter(value.map(|value| (ask.name.clone(), value)))
        }
        Scope::Status | Scope::Nodes | Scope::Capacity => selected(ask, cluster)?,
        _ => properties::query(&cluster.state()?.0.configuration, ask),
    };
    if found.is_empty() {
        let missing = match ask.name.as_str() {
            "" => "no attribute matches".to_owned(),
            name => format!("{name} is not set"),
        };
        let default = ask
            .default
            .clone()
            .ok_or_else(|| Said::failed(NO_SUCH, missing))?;
        found.push((ask.name.clone(), default));
    }
    let mut report = Report::default();
    for (name, value) in &found {
        // A password is printed only when it is requested by name.
        let value = &match ask.name.is_empty() {
            true => crm::mask_attribute(name, value),
            false => value.clone(),
        };
        report.text += &match ask.quiet {
            true => format!("{value}\n"),
            false => format!("scope={scope}  name={name} value={value}\n"),
        };
        report.xml.push(element(
            "attribute",
            &[("name", name), ("value", value), ("scope", scope)],
        ));
    }
    Ok(report)
}

/// The attributes of the node that the call selects.
fn selected(ask: &Ask, cluster: &mut dyn Cluster) -> Result<Vec<(String, String)>, Said> {
    let (state, local) = cluster.state()?;
    let node = member(&state, ask.node.as_deref().unwrap_or(&local.name))?;
    let all = node_attributes(&state, &node, ask.scope).into_iter();
    // Names that start with `#` are the daemon's own.
    Ok(all
        .filter(|(name, _)| ask.selects(name) && (!name.starts_with('#') || *name == ask.name))
        .collect())
}

/// The transient, permanent or utilization attributes of a node.
pub fn node_attributes(
    state: &ClusterState,
    node: &NodeName,
    scope: Scope,
) -> BTreeMap<String, String> {
    let configuration = &state.configuration;
    let kind = if scope == Scope::Capacity {
        SetKind::Utilization
    } else {
        SetKind::Instance
    };
    let statements = configuration
        .nodes
        .iter()
        .filter(|it| it.uname.eq_ignore_ascii_case(&node.0));
    let weakest_first = configuration
        .in_order(statements.flat_map(|it| &it.sets), kind)
        .into_iter()
        .rev();
    let configured = weakest_first
        .filter(|set| set.rule.is_none() && scope != Scope::Status)
        .flat_map(|set| configuration.settings(set))
        .map(|setting| (setting.name.to_owned(), setting.value.to_owned()));
    let set_later = state.node(node).and_then(|status| match scope {
        Scope::Status => Some(&status.transient),
        Scope::Nodes => Some(&status.permanent),
        _ => None,
    });
    let set_later = set_later
        .into_iter()
        .flatten()
        .map(|(name, value)| (name.clone(), value.clone()));
    configured.chain(set_later).collect()
}

fn of_node(ask: &Ask, cluster: &mut dyn Cluster) -> Result<Said, Said> {
    let node = node_of(ask, cluster)?;
    let lifetime = lifetime_of(ask.scope);
    let names = match ask.pattern {
        Some(_) => selected(ask, cluster)?
            .into_iter()
            .map(|(name, _)| name)
            .collect(),
        None => vec![ask.name.clone()],
    };
    for name in names {
        if ask.command == Command::Delete && lifetime == Lifetime::Forever {
            // The node's statement may have a value too, which would take effect again.
            configure(cluster, &|_, document| match document.node_pair(
                &node.0,
                SetKind::Instance,
                &name,
            ) {
                Some(_) => document
                    .set_node_pair(&node.0, SetKind::Instance, &name, None)
                    .map_err(|_| elsewhere(&name)),
                None => Ok(document.print().to_owned()),
            })?;
        }
        let access = match &ask.command {
            Command::Update(value) => access(&name, value),
            _ => Access::Delete,
        };
        let request = Request::Attribute {
            node: node.clone(),
            name,
            access,
            lifetime,
            who: who(),
        };
        change(cluster, &request).map_err(|refused| match cluster.state() {
            Ok((state, _)) => member(&state, &node.0).err().unwrap_or(refused),
            Err(_) => refused,
        })?;
    }
    Ok(Said::nothing())
}

/// It stands in the configuration, where the scheduler counts with it.
fn of_capacity(ask: &Ask, cluster: &mut dyn Cluster) -> Result<Said, Said> {
    const KIND: SetKind = SetKind::Utilization;
    let (node, name) = (node_of(ask, cluster)?, &ask.name);
    configure(cluster, &|state, document| {
        let Some(node) = facts::member_named(state, &node.0) else {
            return Err(Said::failed(NO_SUCH, format!("unknown node `{node}`")));
        };
        let value = match &ask.command {
            Command::Update(value) => {
                let before = document.node_pair(&node.0, KIND, name);
                Some(amount(name, value, before)?)
            }
            _ => None,
        };
        let text = document
            .set_node_pair(&node.0, KIND, name, value.as_deref())
            .map_err(|why| Said::failed(FAILED, why.to_string()))?;
        // Whatever the grammar makes of it: it must mean this.
        if crm::parse(&text).0.node_pair(&node.0, KIND, name) != value.as_deref() {
            return Err(elsewhere(name));
        }
        Ok(text)
    })
}

/// What cannot be changed by itself.
pub(super) fn elsewhere(name: &str) -> Said {
    Said::failed(
        FAILED,
        format!("this tool cannot change {name}; use `quorate edit`"),
    )
}
