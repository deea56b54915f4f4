//! `crm ra`: the agents that are installed on this host.

use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_model::metadata;
use quorate_model::options::CLUSTER;

use super::Settings;
use super::table::{Command, query};
use crate::installed::{self, Agent, CLASSES};

pub const COMMANDS: &[Command] = &[
    query(&["classes"], "", |_, words| words.is_empty().then(classes)),
    query(&["list"], "CLASS [PROVIDER]", |_, words| match *words {
        [class] => Some(list(class, None)),
        [class, provider] => Some(list(class, Some(provider))),
        _ => None,
    }),
    query(&["providers"], "TYPE [ocf]", |_, words| match *words {
        [agent] | [agent, "ocf"] => Some(providers(agent)),
        _ => None,
    }),
    query(
        &["info", "meta"],
        "[CLASS:[PROVIDER:]]TYPE",
        |_, words| match *words {
            ["cluster" | "pengine" | "crmd" | "pacemaker-schedulerd" | "pacemaker-controld"] => {
                Some(cluster_options())
            }
            [spec] => Some(info(spec)),
            [agent, class] => Some(info(&format!("{class}:{agent}"))),
            [agent, class, provider] => Some(info(&format!("{class}:{provider}:{agent}"))),
            _ => None,
        },
    ),
    query(&["validate"], "AGENT [NAME=VALUE...]", |s, words| {
        words
            .split_first()
            .map(|(spec, pairs)| validate(s, spec, pairs))
    }),
];

fn classes() -> Result {
    let mut classes = CLASSES;
    classes.sort_unstable();
    for class in classes {
        match class {
            "ocf" => println!(
                "ocf / {}",
                Vec::from_iter(installed::providers(None)).join(" ")
            ),
            _ => println!("{class}"),
        }
    }
    Ok(Exit::Done)
}

/// In columns on 80 characters.
fn list(class: &str, provider: Option<&str>) -> Result {
    let is_known = |provider: &str| class == "ocf" && installed::providers(None).contains(provider);
    let unknown = match provider {
        _ if !CLASSES.contains(&class) => Some(format!("unknown class `{class}`")),
        Some(provider) if !is_known(provider) => {
            Some(format!("the class {class} has no provider `{provider}`"))
        }
        _ => None,
    };
    if let Some(reason) = unknown {
        return Err(Error::new(
            ErrorCode::AgentUnavailable,
            reason,
            "`crm ra classes` lists the classes and providers",
        ));
    }
    let names = Vec::from_iter(installed::agents(class, provider));
    let width = names.iter().map(String::len).max().unwrap_or(0) + 2;
    for row in names.chunks((80 / width).max(1)) {
        let row: String = row.iter().map(|name| format!("{name:width$}")).collect();
        println!("{}", row.trim_end());
    }
    Ok(Exit::Done)
}

fn providers(agent: &str) -> Result {
    let names = Vec::from_iter(installed::providers(Some(agent)));
    if names.is_empty() {
        return Err(not_installed(agent));
    }
    println!("{}", names.join(" "));
    Ok(Exit::Done)
}

fn not_installed(spec: &str) -> Error {
    Error::new(
        ErrorCode::AgentUnavailable,
        format!("the agent `{spec}` is not installed on this host"),
        "`crm ra list CLASS` lists the agents",
    )
}

/// The class defaults to `ocf`; the provider to `heartbeat`, or else to one that has the agent.
fn resolve(spec: &str) -> Result<Agent> {
    let name = spec.strip_prefix("ocf:").unwrap_or(spec);
    if name.contains(':') {
        return Agent::parse(spec).ok_or_else(|| not_installed(spec));
    }
    let providers = installed::providers(Some(name)).into_iter();
    let provider = providers.min_by_key(|provider| provider != "heartbeat");
    Ok(Agent {
        class: "ocf".to_owned(),
        provider: Some(provider.ok_or_else(|| not_installed(spec))?),
        name: name.to_owned(),
    })
}

fn validate(settings: &Settings, spec: &str, pairs: &[&str]) -> Result {
    let agent = resolve(spec)?;
    let mut words = vec![
        "--validate",
        "--class",
        &agent.class,
        "--agent",
        &agent.name,
    ];
    words.extend(
        agent
            .provider
            .iter()
            .flat_map(|provider| ["--provider", provider]),
    );
    words.extend(pairs.iter().flat_map(|pair| ["--option", pair]));
    settings.tool("crm_resource", &words)
}

fn cluster_options() -> Result {
    println!("Cluster options ([]: default):\n");
    for option in CLUSTER {
        println!("{} [{}]: {}", option.name, option.default, option.about);
    }
    Ok(Exit::Done)
}

fn info(spec: &str) -> Result {
    let agent = resolve(spec)?;
    let xml = agent.metadata().map_err(|why| {
        Error::new(
            ErrorCode::AgentUnavailable,
            why,
            "`crm ra list CLASS` lists the agents",
        )
    })?;
    let text = describe(&agent, &xml)
        .map_err(|why| Error::new(ErrorCode::AgentUnavailable, format!("{agent}: {why}"), ""))?;
    print!("{text}");
    Ok(Exit::Done)
}

/// An agent's metadata as text.
fn describe(agent: &Agent, xml: &str) -> std::result::Result<String, metadata::MetadataError> {
    let (document, parsed) = (metadata::document(xml)?, metadata::parse(xml)?);
    let named = |tag: &'static str| {
        document
            .descendants()
            .filter(move |node| node.has_tag_name(tag))
    };
    // Fence agents have it as an attribute.
    let short = document
        .root_element()
        .attribute("shortdesc")
        .unwrap_or(&parsed.short);
    let mut text = format!("{} ({agent})\n", short.trim())
        .trim_start()
        .to_owned();
    let root = document.root_element();
    let long = root
        .children()
        .find(|node| node.has_tag_name("longdesc"))
        .and_then(|node| node.text())
        .filter(|long| long.trim() != short.trim());
    text += &format!("\n{}", indented(long.unwrap_or_default(), ""));
    if !parsed.parameters.is_empty() {
        text += "\nParameters (*: required, []: default):\n";
    }
    for parameter in &parsed.parameters {
        let element =
            named("parameter").find(|node| node.attribute("name") == Some(&parameter.name));
        let child = |tag: &str| {
            element.and_then(|node| node.children().find(|child| child.has_tag_name(tag)))
        };
        let kind = child("content")
            .and_then(|node| node.attribute("type"))
            .unwrap_or("string");
        let default = parameter
            .default
            .as_deref()
            .filter(|value| !value.is_empty());
        let default = default
            .map(|value| format!(", [{value}]"))
            .unwrap_or_default();
        let star = if parameter.is_required { "*" } else { "" };
        text += &format!(
            "\n{}{star} ({kind}{default}): {}\n",
            parameter.name,
            parameter.short.trim()
        );
        text += &indented(
            child("longdesc")
                .and_then(|node| node.text())
                .filter(|long| long.trim() != parameter.short.trim())
                .unwrap_or_default(),
            "    ",
        );
    }
    text += "\nOperations' defaults (advisory minimum):\n\n";
    for action in named("action") {
        let name = action.attribute("name").unwrap_or_default();
        if !matches!(name, "meta-data" | "metadata" | "validate-all") {
            let others = action.attributes().filter(|it| it.name() != "name");
            let others: Vec<String> = others
                .map(|it| format!("{}={}", it.name(), it.value()))
                .collect();
            text += format!("    {name:13} {}", others.join(" ")).trim_end();
            text.push('\n');
        }
    }
    Ok(text)
}

fn indented(text: &str, indent: &str) -> String {
    let line = |line: &str| format!("{indent}{}", line.trim()).trim_end().to_owned() + "\n";
    text.trim().lines().map(line).collect()
}
