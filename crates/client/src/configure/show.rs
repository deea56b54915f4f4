//! Shows the configuration, some of its objects, or its cluster options.

use quorate_model::cib::{CloneChild, Configuration, Resource};
use quorate_model::crm::{self, Document};
use quorate_model::diag::nearest;
use quorate_model::options::{self, CLUSTER};
use quorate_model::xml::write;
use serde_json::{Map, Value, json};

use crate::context::Context;
use crate::error::{Error, ErrorCode, Exit, Result};

/// The text, or the statements of some objects, in either form.
pub fn shown(document: &Document, ids: &[String], as_xml: bool) -> Result<String> {
    if ids.is_empty() {
        let text = document.print();
        let newline = if text.is_empty() || text.ends_with('\n') {
            ""
        } else {
            "\n"
        };
        return Ok(if as_xml {
            write::configuration(document.configuration())
        } else {
            format!("{text}{newline}")
        });
    }
    let mut text = String::new();
    for id in ids {
        let of_id: Vec<_> = document
            .statements()
            .iter()
            .filter(|statement| statement.id == *id)
            .collect();
        if of_id.is_empty() {
            let near = nearest(
                id,
                document
                    .statements()
                    .iter()
                    .map(|statement| statement.id.as_str()),
            );
            let help = near.map_or_else(
                || "`quorate show` lists all objects".to_owned(),
                |near| format!("did you mean `{near}`?"),
            );
            return Err(Error::new(
                ErrorCode::UnknownName,
                format!("unknown object `{id}`"),
                help,
            ));
        }
        if as_xml {
            text.push_str(&object_xml(document.configuration(), id));
            continue;
        }
        for statement in of_id {
            let start = statement
                .comment
                .map_or(statement.span.start, |comment| comment.start);
            text.push_str(
                document
                    .print()
                    .get(start..statement.span.end)
                    .unwrap_or(""),
            );
            text.push('\n');
        }
    }
    Ok(text)
}

/// One object's XML, wherever it is.
fn object_xml(configuration: &Configuration, id: &str) -> String {
    for resource in &configuration.resources {
        if let Some(found) = find(resource, id) {
            return write::resource(&found);
        }
    }
    let mut text = String::new();
    for node in configuration.nodes.iter().filter(|node| node.uname == id) {
        text.push_str(&write::node(node));
    }
    let constraint_id =
        |constraint: &quorate_model::cib::Constraint| crm::constraint_id(constraint) == id;
    for constraint in configuration
        .constraints
        .iter()
        .filter(|constraint| constraint_id(constraint))
    {
        text.push_str(&write::constraint(constraint));
    }
    for (section, sets) in [
        ("crm_config", &configuration.options),
        ("rsc_defaults", &configuration.resource_defaults),
        ("op_defaults", &configuration.operation_defaults),
    ] {
        for set in sets.iter().filter(|set| set.id == id) {
            text.push_str(&write::set_in(section, set));
        }
    }
    for alert in configuration.alerts.iter().filter(|alert| alert.id == id) {
        text.push_str(&write::alert(alert));
    }
    text
}

fn find(resource: &Resource, id: &str) -> Option<Resource> {
    let primitives = |members: &[quorate_model::cib::Primitive]| {
        members
            .iter()
            .find(|member| member.id == id)
            .map(|member| Resource::Primitive(member.clone()))
    };
    match resource {
        Resource::Primitive(primitive) | Resource::Template(primitive) => {
            (primitive.id == id).then(|| resource.clone())
        }
        Resource::Group(group) if group.id == id => Some(resource.clone()),
        Resource::Group(group) => primitives(&group.members),
        Resource::Clone(clone) if clone.id == id => Some(resource.clone()),
        Resource::Clone(clone) => match &clone.child {
            CloneChild::Primitive(primitive) => primitives(std::slice::from_ref(primitive)),
            CloneChild::Group(group) => find(&Resource::Group(group.clone()), id),
        },
        Resource::Bundle(bundle) if bundle.id == id => Some(resource.clone()),
        Resource::Bundle(bundle) => primitives(bundle.primitive.as_slice()),
    }
}

/// Prints the cluster options that were asked for, with the defaults of what is not set; without names all that are set.
pub fn properties<S: AsRef<str>>(document: &Document, asked: &[S], context: &Context) -> Result {
    let asked: Vec<&str> = asked.iter().map(AsRef::as_ref).collect();
    let pairs: Vec<(&str, &str)> = document
        .configuration()
        .options
        .iter()
        .flat_map(|set| &set.pairs)
        .map(|pair| (pair.name.as_str(), pair.value.as_deref().unwrap_or("")))
        .filter(|(name, _)| asked.is_empty() || asked.iter().any(|asked| asked == name))
        .collect();
    let mut json_out: Map<String, Value> = pairs
        .iter()
        .map(|(name, value)| ((*name).to_owned(), json!(value)))
        .collect();
    let mut lines: Vec<String> = pairs
        .iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    for name in asked
        .iter()
        .filter(|name| !pairs.iter().any(|(known, _)| known == *name))
    {
        let Some(option) = options::find(CLUSTER, name) else {
            let near = quorate_model::diag::nearest(name, CLUSTER.iter().map(|option| option.name));
            let help = near
                .map(|near| format!("did you mean `{near}`?"))
                .unwrap_or_default();
            return Err(Error::new(
                ErrorCode::UnknownName,
                format!("unknown cluster option `{name}`"),
                help,
            )
            .exit(Exit::Usage));
        };
        json_out.insert((*name).to_owned(), json!(option.default));
        lines.push(format!(
            "{name}={} (default; {})",
            option.default, option.about
        ));
    }
    if context.json {
        println!("{}", Value::Object(json_out));
    } else {
        lines.iter().for_each(|line| println!("{line}"));
    }
    Ok(Exit::Done)
}
