//! `crm resource trace` and `untrace`: the parameters `trace_ra` and `trace_dir` on a primitive's operations.

use quorate_client::error::{Error, ErrorCode, Result};
use quorate_model::cib::{Operation, SetKind};
use quorate_model::crm::{self, Document};
use quorate_model::times::milliseconds;

use super::Settings;
use super::resource::{edit, lineage};
use crate::rewrite::{self, Place};

/// Which operations are meant: all, those of a name, or the one of a name and interval.
#[derive(Clone, Copy, Default)]
struct Selection<'w> {
    name: Option<&'w str>,
    interval_ms: Option<u64>,
}

impl<'w> Selection<'w> {
    fn read(words: &[&'w str]) -> Option<Self> {
        let (name, interval_ms) = match *words {
            [] => return Some(Self::default()),
            ["probe"] => ("monitor", Some(0)),
            [name] => (name, None),
            [name, interval] => (name, Some(milliseconds(interval)?)),
            _ => return None,
        };
        Some(Self {
            name: Some(name),
            interval_ms,
        })
    }

    fn has(self, operation: &Operation) -> bool {
        let interval_ms = operation
            .interval
            .as_deref()
            .and_then(milliseconds)
            .unwrap_or(0);
        self.name.is_none_or(|name| name == operation.name)
            && self.interval_ms.is_none_or(|ms| ms == interval_ms)
    }
}

pub fn on(settings: &Settings, words: &[&str]) -> Option<Result> {
    let (directory, words) = match words.split_last()? {
        (last, rest) if last.starts_with('/') => (Some(*last), rest),
        _ => (None, words),
    };
    let (id, rest) = words.split_first()?;
    let selection = Selection::read(rest)?;
    let result = edit(settings, |document| {
        traced(&document, id, selection, Some(directory))
    });
    Some(result.inspect(|_| {
        let directory = directory.unwrap_or("/var/lib/heartbeat/trace_ra");
        println!("The agent writes its traces below {directory}, on the node where it runs.");
    }))
}

pub fn off(settings: &Settings, words: &[&str]) -> Option<Result> {
    let (id, rest) = words.split_first()?;
    let selection = Selection::read(rest)?;
    Some(edit(settings, |document| {
        traced(&document, id, selection, None)
    }))
}

/// `trace` is `None` to end tracing; otherwise it has the directory, if one was given.
fn traced(
    document: &Document,
    id: &str,
    selection: Selection<'_>,
    trace: Option<Option<&str>>,
) -> Result<Document> {
    let lineage = lineage(document.configuration(), id)?;
    let mut wanted = document.configuration().clone();
    let primitive = rewrite::primitive_mut(&mut wanted, id);
    let Some(primitive) =
        primitive.filter(|_| lineage.agent().is_some_and(|agent| agent.0 == "ocf"))
    else {
        return Err(Error::new(
            ErrorCode::WrongResourceKind,
            format!("{id} is not an OCF primitive"),
            "only OCF agents can be traced",
        ));
    };
    let operations = &mut primitive.operations.list;
    if trace.is_some() {
        // An operation of the primitive replaces that of its template, so it starts as a copy.
        let inherited = lineage
            .template()
            .into_iter()
            .flat_map(|template| &template.operations.list);
        let is_missing =
            |it: &&Operation| selection.has(it) && operations.iter().all(|own| own.name != it.name);
        let copies: Vec<Operation> = inherited.filter(is_missing).cloned().collect();
        operations.extend(copies.into_iter().map(|it| copy_for(id, it)));
        let implied = match selection.name {
            Some("monitor") if selection.interval_ms != Some(0) => vec![],
            Some(name) if selection.interval_ms.unwrap_or(0) == 0 => vec![name],
            Some(_) => vec![],
            None if lineage.is_promotable() => vec!["start", "stop", "promote", "demote"],
            None => vec!["start", "stop"],
        };
        for name in implied {
            if !operations
                .iter()
                .any(|it| it.name == name && selection.has(it))
            {
                operations.push(Operation {
                    id: format!("{id}-{name}-0"),
                    name: name.to_owned(),
                    interval: Some("0".to_owned()),
                    ..Operation::default()
                });
            }
        }
        if !operations.iter().any(|it| selection.has(it)) {
            return Err(Error::new(
                ErrorCode::UnknownName,
                format!("{id} has no such operation"),
                format!("see: crm configure show {id}"),
            ));
        }
    }
    operations.retain_mut(|operation| {
        if !selection.has(operation) || (trace.is_none() && operation.sets.is_empty()) {
            return true;
        }
        for (name, value) in [
            ("trace_ra", trace.map(|_| "1")),
            ("trace_dir", trace.flatten()),
        ] {
            rewrite::put(
                &mut operation.sets,
                (&operation.id, SetKind::Instance),
                Place::default(),
                name,
                value,
            );
        }
        // One that was added for tracing has nothing left.
        !(operation.sets.is_empty()
            && operation.extra.is_empty()
            && operation.interval.as_deref() == Some("0"))
    });
    let text = rewrite::restated(document, id, &wanted).ok_or_else(|| {
        Error::new(
            ErrorCode::Unsupported,
            format!("the operations of {id} cannot be changed from here"),
            "set trace_ra=1 with: quorate edit",
        )
    })?;
    Ok(crm::parse(&text).0)
}

/// A template's operation under IDs of the primitive's own.
fn copy_for(id: &str, mut operation: Operation) -> Operation {
    operation.id = format!(
        "{id}-{}-{}",
        operation.name,
        operation.interval.as_deref().unwrap_or("0")
    );
    for set in operation.sets.iter_mut().filter(|set| set.id_ref.is_none()) {
        set.id = format!("{id}-{}", set.id);
        for pair in &mut set.pairs {
            pair.id = pair.id.take().map(|own| format!("{id}-{own}"));
        }
    }
    operation
}
