//! `crm resource`.

use quorate_client::configure::{Change, Current, apply};
use quorate_client::connection;
use quorate_client::error::{Error, ErrorCode, Result};
use quorate_core::state::document::{is_true, milliseconds};
use quorate_model::cib::{Configuration, Resource, SetKind};
use quorate_model::crm::{self, Document};

use super::table::{Command, change, query, refused};
use super::{Settings, each, trace};
use crate::attribute::member;
use crate::crm_resource::{Filter, fail_counts, owners};
use crate::lineage::{Item, Lineage};

const PAIR: &str = "RESOURCE set NAME VALUE | RESOURCE delete NAME | RESOURCE show NAME";
const PLACE: &str = "RESOURCE [NODE] [LIFETIME] [force]";
const HISTORY: &str = "[RESOURCE] [NODE] [force]";

pub const COMMANDS: &[Command] = &[
    query(&["status", "show", "list"], "[RESOURCE...]", |s, ids| {
        locate(s, ids).or_else(|| Some(s.tool("crm_resource", &["--list"])))
    }),
    query(&["locate"], "RESOURCE...", locate),
    query(&["constraints"], "RESOURCE", |s, ids| {
        (ids.len() == 1).then(|| s.tool("crm_resource", &["--constraints", "-r", ids[0]]))
    }),
    query(&["operations"], "[RESOURCE] [NODE]", |s, words| {
        Some(s.tool("crm_resource", &selecting("--list-operations", words)?))
    }),
    query(&["scores"], "", |s, words| {
        words.is_empty().then(|| scores(s))
    }),
    change(&["start"], "RESOURCE...", |s, ids| switch(s, "start", ids)),
    change(&["stop"], "RESOURCE...", |s, ids| switch(s, "stop", ids)),
    change(&["restart"], "RESOURCE...", |s, ids| {
        switch(s, "restart", ids)
    }),
    change(&["promote"], "RESOURCE", |s, ids| role(s, "Promoted", ids)),
    change(&["demote"], "RESOURCE", |s, ids| role(s, "Unpromoted", ids)),
    change(&["manage"], "RESOURCE", |s, ids| {
        (ids.len() == 1).then(|| control(s, ids[0], MANAGED, true))
    }),
    change(&["unmanage"], "RESOURCE", |s, ids| {
        (ids.len() == 1).then(|| control(s, ids[0], MANAGED, false))
    }),
    change(&["maintenance"], "RESOURCE [on|off]", maintenance),
    change(&["move", "migrate"], PLACE, |s, words| {
        Some(s.tool("crm_resource", &placing("--move", words, s.is_forced)?))
    }),
    change(&["ban"], PLACE, |s, words| {
        Some(s.tool("crm_resource", &placing("--ban", words, s.is_forced)?))
    }),
    change(
        &["clear", "unmove", "unmigrate", "unban"],
        "RESOURCE [NODE]",
        |s, words| {
            let call = selecting("--clear", words).filter(|_| !words.is_empty())?;
            Some(s.tool("crm_resource", &call))
        },
    ),
    change(&["cleanup"], HISTORY, |s, words| {
        Some(s.tool("crm_resource", &selecting("--cleanup", words)?))
    }),
    change(&["refresh", "reprobe"], HISTORY, |s, words| {
        Some(s.tool("crm_resource", &selecting("--refresh", words)?))
    }),
    change(&["param"], PAIR, |s, words| {
        pair(s, SetKind::Instance, words)
    }),
    change(&["meta"], PAIR, |s, words| pair(s, SetKind::Meta, words)),
    change(&["utilization"], PAIR, |s, words| {
        pair(s, SetKind::Utilization, words)
    }),
    change(
        &["failcount"],
        "RESOURCE show|delete NODE | RESOURCE set NODE COUNT [OPERATION] [INTERVAL]",
        failcount,
    ),
    change(
        &["trace"],
        "RESOURCE [OPERATION [INTERVAL]] [/DIRECTORY]",
        trace::on,
    ),
    change(&["untrace"], "RESOURCE [OPERATION [INTERVAL]]", trace::off),
    refused(
        &["secret"],
        "parameters are not kept in local files; passwords are stored in the configuration and masked in output",
        "quorate configure set RESOURCE.NAME VALUE",
    ),
];

pub fn scores(settings: &Settings) -> Result {
    settings.tool("crm_simulate", &["-sL"])
}

fn locate(settings: &Settings, ids: &[&str]) -> Option<Result> {
    for_each(settings, ids, |id| {
        settings.tool("crm_resource", &["--locate", "-r", id])
    })
}

fn switch(settings: &Settings, verb: &str, ids: &[&str]) -> Option<Result> {
    // As in crmsh, start and stop return at once unless `--wait` is given.
    let returns = verb != "restart" && !settings.waits;
    for_each(settings, ids, |id| {
        settings.verb(&[verb, id, "--no-wait"][..2 + usize::from(returns)])
    })
}

/// Runs `one` for each resource, once all names are known to be valid.
fn for_each(
    settings: &Settings,
    names: &[&str],
    one: impl FnMut(&str) -> Result,
) -> Option<Result> {
    (!names.is_empty()).then(|| {
        let (state, _) = connection::fetch(&settings.context)?;
        each(&expanded(&state.configuration, names)?, one)
    })
}

/// The resources that these names stand for: a tag stands for its members.
fn expanded(configuration: &Configuration, names: &[&str]) -> Result<Vec<String>> {
    let mut ids = Vec::new();
    for &name in names {
        match configuration.tags.iter().find(|tag| tag.id == name) {
            Some(tag) => {
                let members = tag.references.iter();
                ids.extend(
                    members
                        .filter(|id| Lineage::of(configuration, id).is_some())
                        .cloned(),
                );
            }
            None => {
                lineage(configuration, quorate_core::base::ids::base(name))?;
                ids.push(name.to_owned());
            }
        }
    }
    Ok(ids)
}

pub fn lineage<'c>(configuration: &'c Configuration, id: &str) -> Result<Lineage<'c>> {
    Lineage::of(configuration, id).ok_or_else(|| {
        let help = quorate_core::state::running::known(configuration, id)
            .err()
            .map(|refusal| refusal.help())
            .unwrap_or_default();
        Error::new(
            ErrorCode::UnknownResource,
            format!("unknown resource `{id}`"),
            help,
        )
    })
}

/// The arguments of `crm_resource` for `[RESOURCE] [NODE] [force]`. Options are passed on.
fn selecting<'w>(command: &'w str, words: &[&'w str]) -> Option<Vec<&'w str>> {
    let mut call = vec![command];
    let mut options = ["-r", "-N"].into_iter();
    for (at, &word) in words.iter().enumerate() {
        match word {
            "force" => call.push("--force"),
            _ if word.starts_with('-') => return Some([&call, &words[at..]].concat()),
            _ => call.extend([options.next()?, word]),
        }
    }
    Some(call)
}

/// The same for `RESOURCE [NODE] [LIFETIME] [force]`.
fn placing<'w>(command: &'w str, words: &[&'w str], is_forced: bool) -> Option<Vec<&'w str>> {
    let (id, others) = words.split_first()?;
    let (lifetimes, mut others): (Vec<&str>, Vec<&str>) =
        others.iter().partition(|word| is_lifetime(word));
    others.insert(0, id);
    let mut call = selecting(command, &others)?;
    match lifetimes[..] {
        [] | ["forever"] => {}
        [lifetime] => call.extend(["--lifetime", lifetime]),
        _ => return None,
    }
    call.extend(is_forced.then_some("--force"));
    Some(call)
}

/// A lifetime is `forever`, `reboot`, or begins like an ISO 8601 duration.
fn is_lifetime(word: &str) -> bool {
    let duration = word.strip_prefix('P');
    let number = duration.map(|rest| rest.strip_prefix('T').unwrap_or(rest));
    matches!(word, "forever" | "reboot")
        || number.is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
}

/// Changes the configuration with the checks of `quorate apply`.
pub fn edit(settings: &Settings, change: impl FnOnce(Document) -> Result<Document>) -> Result {
    let current = Current::fetch(&settings.context)?;
    let text = change(current.document())?.print().to_owned();
    let change = Change {
        no_host: true,
        force: settings.is_forced,
        ..Change::new(text, "configuration")
    };
    apply(&settings.context, &current, &change)
}

fn with_pair(
    document: &Document,
    id: &str,
    kind: SetKind,
    name: &str,
    value: Option<&str>,
) -> Result<Document> {
    let text = document.set_pair(id, kind, name, value);
    Ok(crm::parse(
        &text.map_err(|e| Error::new(ErrorCode::InvalidConfiguration, e.to_string(), ""))?,
    )
    .0)
}

/// Sets or deletes an attribute on the resources on which `crm_resource` does.
fn on_owners(
    mut document: Document,
    id: &str,
    kind: SetKind,
    name: &str,
    value: Option<&str>,
) -> Result<Document> {
    for owner in owners(&document, id, kind, name) {
        document = with_pair(&document, &owner, kind, name, value)?;
    }
    Ok(document)
}

fn pair(settings: &Settings, kind: SetKind, words: &[&str]) -> Option<Result> {
    let (id, name, value) = match *words {
        [id, "set", name, value] => (id, name, Some(value)),
        [id, "delete", name] => (id, name, None),
        [id, "show", name] => {
            let mut call = vec!["-r", id, "--get-parameter", name];
            call.extend((kind == SetKind::Meta).then_some("--meta"));
            call.extend((kind == SetKind::Utilization).then_some("--utilization"));
            return Some(settings.tool("crm_resource", &call));
        }
        _ => return None,
    };
    Some(edit(settings, |document| {
        on_owners(document, id, kind, name, value)
    }))
}

fn role(settings: &Settings, role: &str, words: &[&str]) -> Option<Result> {
    let &[id] = words else { return None };
    Some(edit(settings, |document| {
        if !lineage(document.configuration(), id)?.is_promotable() {
            let help = "only a clone with `meta promotable=true` has roles";
            return Err(Error::new(
                ErrorCode::WrongResourceKind,
                format!("{id} is not promotable"),
                help,
            ));
        }
        on_owners(document, id, SetKind::Meta, "target-role", Some(role))
    }))
}

/// A meta attribute that decides whether the cluster manages a resource, and the value with which it does.
type Control = (&'static str, bool);
const MANAGED: Control = ("is-managed", true);
const MAINTENANCE: Control = ("maintenance", false);

pub fn maintenance(settings: &Settings, words: &[&str]) -> Option<Result> {
    let (id, is_on) = match *words {
        [id] => (id, true),
        [id, switch] => (id, quorate_scheduler::score::parse_bool(switch)?),
        _ => return None,
    };
    Some(control(settings, id, MAINTENANCE, is_on))
}

/// Sets `is-managed` or `maintenance`; for a cloned resource, on its clone. Values inside that would override it are
/// removed. But a resource that was taken out of management separately is only handed back with `--force`.
fn control(settings: &Settings, name: &str, (attribute, managing): Control, value: bool) -> Result {
    const META: SetKind = SetKind::Meta;
    edit(settings, |original| {
        let (configuration, mut document) = (original.configuration(), original.clone());
        for id in expanded(configuration, &[name])? {
            let lineage = lineage(configuration, &id)?;
            let item = match lineage.parent() {
                Some(clone @ Item::Multiple(Resource::Clone(_))) => clone,
                _ => lineage.item(),
            };
            document = with_pair(
                &document,
                item.id(),
                META,
                attribute,
                Some(&value.to_string()),
            )?;
            let is_cloned = matches!(item, Item::Multiple(_));
            for inner in [item].into_iter().chain(item.descendants()).map(Item::id) {
                for (other, other_managing) in [MANAGED, MAINTENANCE] {
                    let own = original.pair(inner, META, other).map(is_true);
                    let is_same = other == attribute;
                    if own.is_none() || (is_same && inner == item.id()) {
                        continue;
                    }
                    let keeps_unmanaged = value == managing && own != Some(other_managing);
                    if (is_same && (is_cloned || value != managing))
                        || (keeps_unmanaged && settings.is_forced)
                    {
                        document = with_pair(&document, inner, META, other, None)?;
                    } else if keeps_unmanaged {
                        eprintln!(
                            "warning: {inner} stays unmanaged because it has {other}={}; `crm --force` removes that too",
                            !other_managing
                        );
                    }
                }
            }
        }
        Ok(document)
    })
}

fn failcount(settings: &Settings, words: &[&str]) -> Option<Result> {
    let (id, node, command, rest) = match *words {
        [id, "show", node] => (id, node, "-G", &[][..]),
        [id, "delete", node] => (id, node, "-D", &[][..]),
        [id, "set", node, count, ref rest @ ..] if rest.len() <= 2 => match count {
            "0" => (id, node, "-D", rest),
            _ => return Some(set_failcount(settings, id, node, count, rest)),
        },
        _ => return None,
    };
    let mut call = vec![command, "-r", id, "-N", node];
    call.extend(
        ["-n", "-I"]
            .into_iter()
            .zip(rest)
            .flat_map(|(option, word)| [option, word]),
    );
    for_each(settings, &[id], |_| settings.tool("crm_failcount", &call))
}

/// `operation` is its name and interval, as far as they are given.
fn set_failcount(
    settings: &Settings,
    id: &str,
    node: &str,
    count: &str,
    operation: &[&str],
) -> Result {
    let (state, _) = connection::fetch(&settings.context)?;
    if lineage(&state.configuration, id)?.agent().is_none() {
        return Err(Error::new(
            ErrorCode::WrongResourceKind,
            format!("{id} is not a primitive"),
            "only primitives have fail counts",
        ));
    }
    if count.parse::<u32>().is_err() && count != "INFINITY" {
        return Err(Error::new(
            ErrorCode::Usage,
            format!("`{count}` is not a fail count"),
            "write a number or INFINITY",
        ));
    }
    let filter = Filter {
        resource: Some(id.to_owned()),
        node: Some(
            member(&state, node).map_err(|said| Error::new(ErrorCode::Usage, said.err, ""))?,
        ),
        ..Filter::default()
    };
    let mut existing = fail_counts(&state, &filter);
    existing.retain(|it| {
        operation
            .first()
            .is_none_or(|name| it.operation.starts_with(&format!("{name}_")))
    });
    let name = match (operation, &existing[..]) {
        ([name, interval], _) => {
            let ms = milliseconds(interval).ok_or_else(|| {
                Error::new(
                    ErrorCode::Usage,
                    format!("`{interval}` is not an interval"),
                    "write 10s or 0",
                )
            })?;
            format!("fail-count-{id}#{name}_{ms}")
        }
        (_, [only]) => format!("fail-count-{}#{}", only.instance, only.operation),
        ([name], []) => format!("fail-count-{id}#{name}_0"),
        _ => {
            let reason = format!("{id} has {} fail counts on {node}", existing.len());
            return Err(Error::new(
                ErrorCode::Usage,
                reason,
                "name the operation and its interval after the count",
            ));
        }
    };
    settings.tool(
        "crm_attribute",
        &["-t", "status", "-N", node, "-n", &name, "-v", count],
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_become_options_of_crm_resource() {
        let call = |line: &str| {
            let words: Vec<&str> = line.split_whitespace().collect();
            placing("-M", &words, false).map(|call| call.join(" "))
        };
        for (line, expected) in [
            ("db", Some("-M -r db")),
            ("db n2 force", Some("-M -r db -N n2 --force")),
            ("db n2 PT5M", Some("-M -r db -N n2 --lifetime PT5M")),
            ("db PT1H30M", Some("-M -r db --lifetime PT1H30M")),
            (
                "db n1 P1D force",
                Some("-M -r db -N n1 --force --lifetime P1D"),
            ),
            ("db n1 forever", Some("-M -r db -N n1")),
            // `crm_resource` refuses this lifetime.
            ("db n2 reboot", Some("-M -r db -N n2 --lifetime reboot")),
            ("db n2 5min", None),
            ("", None),
        ] {
            assert_eq!(call(line).as_deref(), expected, "{line}");
        }
        assert_eq!(
            selecting("-C", &["db", "--node", "n1"]).unwrap(),
            ["-C", "-r", "db", "--node", "n1"]
        );
        assert_eq!(selecting("-C", &["db", "n1", "n2"]), None);
    }
}
