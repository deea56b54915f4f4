//! Commands that list agents, read their metadata, or run one on this host without the cluster.

use quorate_client::agent::{run_here, set};
use quorate_client::clock;
use quorate_core::api::event::{AgentCall, AgentResult, Outcome};
use quorate_core::manager::orders;
use quorate_model::cib::{Cib, Primitive, Resource};
use quorate_model::crm::mask_said;
use quorate_status::activity::Role;
use quorate_status::inputs;

use super::scene::Scene;
use crate::cluster::{FAILED, NO_SUCH, Said, usage};
use crate::installed::{self, Agent, CLASSES};
use crate::lineage::{Item, Lineage};
use crate::options::Given;
use crate::report::{Report, element};

/// `CRM_EX_UNIMPLEMENT_FEATURE`.
const UNIMPLEMENTED: u8 = 3;
/// `CRM_EX_UNSAFE`.
const UNSAFE: u8 = 107;

/// The queries that need no cluster.
pub fn query(command: &str, argument: &str) -> Result<Report, Said> {
    let list = |names: Vec<String>,
                list: &'static str,
                attributes: &[(&'static str, &str)],
                item: &'static str| {
        let items = names
            .iter()
            .map(|name| element(item, &[]).with_content(name));
        let text = names.iter().map(|name| format!("{name}\n")).collect();
        Ok(Report::new(
            text,
            element(list, attributes).containing(items),
        ))
    };
    match command {
        "list-standards" => {
            let attributes = [("name", "standards"), ("count", &CLASSES.len().to_string())];
            list(
                CLASSES.map(str::to_owned).into(),
                "list",
                &attributes,
                "item",
            )
        }
        "list-ocf-providers" => {
            let names = Vec::from_iter(installed::providers(None));
            list(names, "providers", &[("standard", "ocf")], "provider")
        }
        "list-ocf-alternatives" => match Vec::from_iter(installed::providers(Some(argument))) {
            names if names.is_empty() => Err(Said::failed(
                NO_SUCH,
                format!("no OCF provider has an agent `{argument}`"),
            )),
            names => list(names, "providers", &[("for", argument)], "provider"),
        },
        "list-agents" => {
            let (class, provider) = argument
                .split_once(':')
                .map_or((argument, None), |(c, p)| (c, Some(p)));
            let names = Vec::from_iter(installed::agents(class, provider));
            if names.is_empty() {
                let reason = format!(
                    "no agents of `{argument}` are installed; for the classes run: crm ra classes"
                );
                return Err(Said::failed(FAILED, reason));
            }
            let mut attributes = vec![("standard", class)];
            attributes.extend(provider.map(|provider| ("provider", provider)));
            list(names, "agents", &attributes, "agent")
        }
        _ => {
            let text = agent(argument)?
                .metadata()
                .map_err(|why| Said::failed(NO_SUCH, why))?;
            let xml = element("metadata", &[]).with_content(&text);
            Ok(Report::new(format!("{}\n", text.trim_end()), xml))
        }
    }
}

fn agent(spec: &str) -> Result<Agent, Said> {
    Agent::parse(spec).ok_or_else(|| {
        Said::failed(
            NO_SUCH,
            format!("`{spec}` is not an agent; write ocf:PROVIDER:TYPE or CLASS:TYPE"),
        )
    })
}

/// `--validate` for an agent and parameters that are given on the command line.
pub fn validate_unconfigured(given: &Given) -> Result<Report, Said> {
    let (Some(class), Some(name)) = (given.get("class"), given.get("agent")) else {
        return Err(usage(
            "--validate requires -r RESOURCE, or --class and --agent",
        ));
    };
    let parts = [Some(class), given.get("provider"), Some(name)];
    let agent = agent(&Vec::from_iter(parts.into_iter().flatten()).join(":"))?;
    let mut cib = Cib::default();
    cib.configuration
        .resources
        .push(Resource::Primitive(Primitive {
            id: "test".to_owned(),
            class: Some(agent.class),
            provider: agent.provider,
            agent: Some(agent.name),
            ..Primitive::default()
        }));
    let call = call_for(&cib, ("test", "validate-all"), None, given)?;
    execute("validate", call, given)
}

/// `--validate -r` and the `--force-*` commands. The exit code is the agent's.
pub fn run_action(scene: &Scene, command: &str, given: &Given) -> Result<Report, Said> {
    let lineage = scene.lineage()?;
    let id = match (lineage.item(), lineage.item().children().as_slice()) {
        (Item::Primitive(primitive), _) => &primitive.id,
        (Item::Multiple(Resource::Clone(_)), &[Item::Primitive(primitive)]) => &primitive.id,
        (other, _) => {
            let reason = format!(
                "--{command} runs one agent, but {} has several; name a primitive",
                other.id()
            );
            return Err(Said::failed(UNIMPLEMENTED, reason));
        }
    };
    let action = match command {
        "validate" => "validate-all",
        "force-check" => "monitor",
        other => other.trim_start_matches("force-"),
    };
    if quorate_client::cib_file::is_selected() && !matches!(action, "validate-all" | "monitor") {
        return Err(usage(format!(
            "--{command} acts on this host, not on a file; unset CIB_file and CIB_shadow"
        )));
    }
    if !given.has("force") {
        check_is_safe(scene, &lineage, action)?;
    }
    let call = call_for(&scene.cib(), (id, action), Some(&scene.local.name), given)?;
    execute(command, call, given)
}

fn check_is_safe(scene: &Scene, lineage: &Lineage<'_>, action: &str) -> Result<(), Said> {
    let (id, picture) = (lineage.item().id(), scene.picture());
    let is_cloned = lineage.clone_around().is_some();
    let conflict = scene.active(&picture, id).into_iter().find(|it| {
        let is_here = it.node == scene.local.name;
        match action {
            "start" => is_here == is_cloned,
            "promote" => (is_here && is_cloned) || (!is_here && it.role == Role::Promoted),
            "demote" => is_here && is_cloned,
            _ => false,
        }
    });
    conflict.map_or(Ok(()), |it| {
        let reason = format!(
            "it is not safe to {action} {id} here: the cluster has it {} on {}; stop it first (quorate stop {id}), or add --force",
            it.role, it.node
        );
        Err(Said::failed(UNSAFE, reason))
    })
}

/// The call that the cluster would make, with the overrides and the timeout of the command line.
fn call_for(
    cib: &Cib,
    (id, action): (&str, &str),
    node: Option<&str>,
    given: &Given,
) -> Result<AgentCall, Said> {
    let options = inputs::options(clock::now());
    let mut call = orders::call_by_hand(cib, &options, id, action, node).ok_or_else(|| {
        Said::failed(
            NO_SUCH,
            format!("{id} is not a valid primitive; run: quorate check"),
        )
    })?;
    let options = given.options.iter().filter(|(name, _)| *name == "option");
    for pair in options.map(|(_, pair)| pair).chain(&given.rest) {
        let (name, value) = pair
            .split_once('=')
            .ok_or_else(|| usage(format!("`{pair}` is not NAME=VALUE")))?;
        set(&mut call.parameters, name, value.to_owned());
    }
    if let Some(ms) = super::timeout_ms(given)? {
        call.timeout_ms = ms;
        set(&mut call.meta, "timeout", ms.to_string());
    }
    Ok(call)
}

fn execute(command: &str, mut call: AgentCall, given: &Given) -> Result<Report, Said> {
    if let Some(level) = given.get(command).filter(|level| !level.is_empty()) {
        level
            .parse::<u32>()
            .map_err(|_| usage(format!("the check level must be a number, found `{level}`")))?;
        set(&mut call.parameters, "OCF_CHECK_LEVEL", level.to_owned());
    }
    let verbosity = given
        .options
        .iter()
        .filter(|(name, _)| *name == "verbose")
        .count();
    let (result, trace) = run_here(call.clone(), verbosity > 1)?;
    let AgentResult {
        outcome,
        exit_reason,
        output,
        ..
    } = result;
    let (code, execution) = match outcome {
        Outcome::Exited(code) => (code, ("0", "complete")),
        Outcome::TimedOut => (1, ("2", "Timed Out")),
        Outcome::NotRun => (5, ("7", "Not installed")),
        Outcome::Lost => (1, ("4", "Error")),
    };
    let meaning = match outcome {
        Outcome::Exited(code) => quorate_agents::ocf::meaning(code).unwrap_or("unknown"),
        _ => execution.1,
    };
    let provider = call
        .provider
        .as_ref()
        .map(|it| format!(":{it}"))
        .unwrap_or_default();
    let reason = if exit_reason.is_empty() || code == 0 {
        String::new()
    } else {
        format!(": {exit_reason}")
    };
    let mut text = format!(
        "Operation {command} for {} ({}{provider}:{}) returned {code} ({meaning}{reason})\n",
        call.resource, call.class, call.agent
    );
    for more in [mask_said(&trace, &call.parameters), output] {
        text.extend(more.lines().map(|line| format!("{line}\n")));
    }
    let status = [
        ("code", &*code.to_string()),
        ("message", meaning),
        ("execution_code", execution.0),
        ("execution_message", execution.1),
    ];
    let mut attributes = vec![
        ("action", command),
        ("class", &call.class),
        ("type", &call.agent),
        ("rsc", &call.resource),
    ];
    attributes.extend(
        call.provider
            .as_deref()
            .map(|provider| ("provider", provider)),
    );
    let overrides = given.rest.iter().filter_map(|pair| pair.split_once('='));
    let overrides =
        overrides.map(|(name, value)| element("override", &[("name", name), ("value", value)]));
    let content = [
        element("overrides", &[]).containing(overrides),
        element("agent-status", &status),
    ];
    Ok(Report {
        code: u8::try_from(code).unwrap_or(FAILED),
        ..Report::new(
            text,
            element("resource-agent-action", &attributes).containing(content),
        )
    })
}

/// `--digests`: the hashes by which the cluster detects changed parameters.
pub fn digests(scene: &Scene, given: &Given) -> Result<Report, Said> {
    let id = scene.lineage()?.item().id();
    let node = scene
        .node
        .as_ref()
        .ok_or_else(|| usage("--digests requires -N NODE"))?;
    let call = call_for(&scene.cib(), (id, "start"), Some(&node.0), given)?;
    let host = quorate_agents::Surroundings::default();
    let agent = quorate_agents::metadata::describe(
        &host,
        &call.class,
        call.provider.as_deref(),
        &call.agent,
    )
    .map_err(|why| Said::failed(NO_SUCH, why.to_string()))?;
    let digests = quorate_agents::digest::of_call(&call, &agent);
    let mut report = Report::default();
    for (hash, kind, words) in [
        (Some(&digests.all), "all", "all"),
        (
            digests.secure.as_ref().or(Some(&digests.all)),
            "nonprivate",
            "non-private",
        ),
        (digests.restart.as_ref(), "nonreloadable", "non-reloadable"),
    ] {
        if let Some(hash) = hash {
            report.text += &format!("{hash} ({words} parameters)\n");
            report
                .xml
                .push(element("digest", &[("type", kind), ("hash", hash)]));
        }
    }
    let attributes = [
        ("resource", id),
        ("node", &node.0),
        ("task", "start"),
        ("interval", "0ms"),
    ];
    Ok(report.inside(element("digests", &attributes)))
}
