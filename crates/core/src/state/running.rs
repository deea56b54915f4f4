//! Stopping, starting and restarting a resource by hand: what that changes. Pure, so that a client can say beforehand
//! what would happen.

use quorate_model::cib::{AttributeSet, Configuration, Primitive, SetKind};
use quorate_model::crm::{self, Document, OnExisting};
use quorate_model::{diag, xml};

use crate::api::admin::Switch;
use crate::api::reason::Refusal;
use crate::base::ids::{NodeName, base};
use crate::state::document::{self, value};
use crate::state::view;
use crate::state::{ClusterState, Presence, ResourceRecord};

const ROLE: &str = "target-role";
const STOPPED: &str = "Stopped";

/// What it takes that a resource runs, or stays stopped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Switched {
    /// The configuration's new text; `None`: it says so already.
    pub text: Option<String>,
    /// What else changes with it, or stands in the way.
    pub notes: Vec<String>,
}

/// A configuration's text with the maintenance of the whole cluster begun or ended.
///
/// # Errors
/// It says in several places whether there is one, or cannot be changed at all.
pub fn in_maintenance(text: &str, switch: Switch) -> Result<String, Refusal> {
    const OPTION: &str = "maintenance-mode";
    let wanted = switch == Switch::On;

    let text = document::as_crm(text);
    let statement = format!("property {OPTION}={wanted}");
    let edited = crm::parse(&text)
        .0
        .define(&statement, OnExisting::Refuse)
        .map_err(|error| Refusal::CannotEdit {
            error: error.to_string(),
        })?;
    let after = document::derive(&edited.text);
    if document::option(&after, OPTION).is_some_and(document::is_true) != wanted {
        return Err(Refusal::OptionRepeated { option: OPTION });
    }
    Ok(edited.text)
}

/// A configuration's text in which the statements of these nodes keep them neither in standby nor in maintenance; `None`: it is so
/// already, or cannot be changed.
#[must_use]
pub fn without_rest(text: &str, nodes: &[&NodeName]) -> Option<String> {
    let text = document::as_crm(text);
    let mut document = crm::parse(&text).0;
    for node in nodes {
        for name in ["standby", "maintenance"] {
            let said = document.node_pair(&node.0, SetKind::Instance, name);
            if said.is_some_and(document::is_true) {
                let text = document.set_node_pair(&node.0, SetKind::Instance, name, None);
                document = crm::parse(&text.ok()?).0;
            }
        }
    }
    (document.print() != text).then(|| document.print().to_owned())
}

/// A resource with its own attributes, and what it is part of, the innermost first.
struct Part<'a> {
    id: &'a str,
    sets: &'a [AttributeSet],
    template: Option<&'a str>,
    wholes: Vec<&'a str>,
}

impl<'a> Part<'a> {
    fn whole(id: &'a str, sets: &'a [AttributeSet], wholes: &[&'a str]) -> Self {
        Self {
            id,
            sets,
            template: None,
            wholes: wholes.to_vec(),
        }
    }

    fn primitive(primitive: &'a Primitive, wholes: &[&'a str]) -> Self {
        Self {
            template: primitive.template.as_deref(),
            ..Self::whole(&primitive.id, &primitive.sets, wholes)
        }
    }

    fn role(&self) -> Option<&'a str> {
        role_in(self.sets)
    }

    /// That counts less than its own, and more than that of what it is part of.
    fn role_of_template(&self, configuration: &'a Configuration) -> Option<&'a str> {
        role_in(&view::template(configuration, self.template)?.sets)
    }
}

/// The role that these sets want, whatever the time.
pub(crate) fn role_in(sets: &[AttributeSet]) -> Option<&str> {
    let is_plain = |set: &&AttributeSet| set.rule.is_none() && set.kind == SetKind::Meta;
    let mut plain: Vec<&AttributeSet> = sets.iter().filter(is_plain).collect();
    quorate_model::sets::strongest_first(&mut plain);
    plain.into_iter().find_map(|set| value(set, ROLE))
}

pub(crate) fn is_stopped(role: Option<&str>) -> bool {
    role.is_some_and(|role| role.eq_ignore_ascii_case(STOPPED))
}

fn is_demoted(role: Option<&str>) -> bool {
    role.is_some_and(|role| {
        ["Unpromoted", "Slave"]
            .iter()
            .any(|it| role.eq_ignore_ascii_case(it))
    })
}

fn parts(configuration: &Configuration) -> Vec<Part<'_>> {
    let mut parts = Vec::new();
    for resource in &configuration.resources {
        let mut wholes = Vec::new();
        for (id, sets) in resource.containers() {
            parts.push(Part::whole(id, sets, &wholes));
            wholes.insert(0, id);
        }
        let members = resource.primitives().iter();
        parts.extend(members.map(|member| Part::primitive(member, &wholes)));
    }
    parts
}

/// Whether there is a resource of that name.
///
/// # Errors
/// There is none; what may have been meant.
pub fn known(configuration: &Configuration, resource: &str) -> Result<(), Refusal> {
    let ids = view::resource_ids(configuration);
    if ids.iter().any(|id| id == resource) {
        return Ok(());
    }
    let nearest = diag::nearest(resource, ids.iter().map(String::as_str));
    Err(unknown(resource, nearest))
}

fn unknown(resource: &str, nearest: Option<&str>) -> Refusal {
    let advice = match nearest {
        Some(id) => format!("did you mean `{id}`?"),
        None => "`quorate status` lists the resources".to_owned(),
    };
    Refusal::UnknownResource {
        resource: resource.to_owned(),
        advice,
    }
}

/// The configuration in which a resource is to run (on) or to stay stopped (off).
///
/// # Errors
/// There is no such resource, or what it is part of is stopped.
pub fn switched(text: &str, resource: &str, switch: Switch) -> Result<Switched, Refusal> {
    let mut document = read(text)?;
    known(document.configuration(), resource)?;
    let parts = parts(document.configuration());
    let Some(own) = parts.iter().find(|part| part.id == resource) else {
        return Err(unknown(resource, None));
    };
    let (words, notes) = match switch {
        Switch::Off => words_to_stop(document.configuration(), &parts, own),
        Switch::On => words_to_start(document.configuration(), &parts, own)?,
    };
    let words: Vec<(String, Option<&str>)> = words
        .into_iter()
        .map(|(id, role)| (id.to_owned(), role))
        .collect();
    for (id, role) in &words {
        let text = document
            .set_pair(id, SetKind::Meta, ROLE, *role)
            .map_err(|why| Refusal::CannotEdit {
                error: why.to_string(),
            })?;
        document = crm::parse(&text).0;
    }
    Ok(Switched {
        text: (!words.is_empty()).then(|| document.print().to_owned()),
        notes,
    })
}

fn read(text: &str) -> Result<Document, Refusal> {
    if !text.trim_start().starts_with('<') {
        return Ok(crm::parse(text).0);
    }
    let (cib, _) = xml::import(text).map_err(|why| Refusal::UnreadableConfiguration {
        error: why.to_string(),
    })?;
    Ok(crm::from_cib(&cib.configuration))
}

/// New words about roles (`None`: the old one is taken out), and remarks.
type Words<'a> = (Vec<(&'a str, Option<&'static str>)>, Vec<String>);

fn words_to_stop<'a>(
    configuration: &'a Configuration,
    parts: &[Part<'a>],
    own: &Part<'a>,
) -> Words<'a> {
    let (mut words, mut notes) = (Vec::new(), Vec::new());
    if !is_stopped(own.role()) {
        words.push((own.id, Some(STOPPED)));
    }
    // What a member says of itself counts more than what its group says.
    for part in parts.iter().filter(|part| part.wholes.contains(&own.id)) {
        let runs = |role: &&str| !is_stopped(Some(role));
        if is_stopped(part.role()) {
            continue;
        }
        if let Some(role) = part.role_of_template(configuration).filter(runs) {
            words.push((part.id, Some(STOPPED)));
            notes.push(format!(
                "{0} gets its own target-role=Stopped because its template sets target-role={role}; start it separately with `quorate \
                 start {0}`",
                part.id
            ));
        } else if let Some(role) = part.role() {
            words.push((part.id, None));
            notes.push(format!(
                "removed target-role={role} from {}, which would otherwise keep running",
                part.id
            ));
        }
    }
    (words, notes)
}

fn words_to_start<'a>(
    configuration: &'a Configuration,
    parts: &[Part<'a>],
    own: &Part<'a>,
) -> Result<Words<'a>, Refusal> {
    let role_of = |id: &str| parts.iter().find(|part| part.id == id)?.role();
    if let Some(whole) = own.wholes.iter().find(|whole| is_stopped(role_of(whole))) {
        return Err(Refusal::ParentStopped {
            resource: own.id.to_owned(),
            parent: (*whole).to_owned(),
        });
    }
    let elsewhere = own
        .role_of_template(configuration)
        .or_else(|| own.wholes.iter().find_map(|whole| role_of(whole)))
        .or_else(|| role_in(&configuration.resource_defaults));
    let is_held = is_stopped(own.role()) || is_demoted(own.role());
    let is_silent = own.role().is_none() || is_held;
    let mut words = Vec::new();
    if is_silent && is_stopped(elsewhere) {
        words.push((own.id, Some("Started")));
    } else if is_held {
        // No word is as good, and does not count more than that of a group.
        words.push((own.id, None));
    }
    let inside = parts.iter().filter(|part| part.wholes.contains(&own.id));
    // `crm resource demote` sets the role on a clone or on what it contains, whichever of the two is named.
    let clone = parts
        .iter()
        .filter(|part| own.wholes == [part.id] && !is_stopped(own.role()));
    for part in inside
        .clone()
        .chain(clone)
        .filter(|part| is_demoted(part.role()))
    {
        words.push((part.id, Some("Started")));
    }
    let stopped = inside
        .filter(|part| is_stopped(part.role().or_else(|| part.role_of_template(configuration))));
    let notes = stopped.map(|part| {
        format!(
            "{0} was stopped separately and stays stopped; start it with `quorate start {0}`",
            part.id
        )
    });
    Ok((words, notes.collect()))
}

/// What runs of a resource (on one node only): the instances that a restart stops and starts.
///
/// # Errors
/// There is no such resource, or it does not run.
pub fn to_restart(
    state: &ClusterState,
    resource: &str,
    node: Option<&NodeName>,
) -> Result<Vec<(NodeName, String)>, Refusal> {
    known(&state.configuration, resource)?;
    let leaves = view::leaves(&state.configuration, resource);
    let mut found = Vec::new();
    for (name, status) in &state.nodes {
        if status.presence != Presence::Online || node.is_some_and(|node| node != name) {
            continue;
        }
        let own = status.resources.iter().filter(|(id, record)| {
            let base = base(id);
            leaves.iter().any(|leaf| leaf == base) && runs(state, name, id, record)
        });
        found.extend(own.map(|(id, _)| (name.clone(), id.clone())));
    }
    if found.is_empty() {
        let place = node.map_or_else(String::new, |node| format!(" on {node}"));
        return Err(Refusal::NotRunning {
            resource: resource.to_owned(),
            place,
        });
    }
    Ok(found)
}

fn runs(state: &ClusterState, node: &NodeName, id: &str, record: &ResourceRecord) -> bool {
    if record.class != "stonith" {
        return state.holder(node, id).is_some();
    }
    // Nobody holds a fence device.
    let last = record.operations.get(&format!("{id}_last_0"));
    last.is_some_and(|last| ["start", "monitor"].contains(&last.operation.as_str()) && last.rc == 0)
}

/// Notes who asked for a restart. The policy stops and starts what bears such a note; its stop takes the note away. So
/// the cluster finishes what was begun, whatever becomes of who asked or of the leader.
pub fn ask_for_restart(state: &mut ClusterState, what: &[(NodeName, String)], who: &str) {
    for (node, id) in what {
        let status = state.nodes.get_mut(node);
        if let Some(record) = status.and_then(|status| status.resources.get_mut(id)) {
            record.restart_for = Some(who.to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "\
# the database's host is tuned for it
primitive fs Filesystem
primitive db mysql \\
	params datadir=/d
primitive web apache
group all fs db
clone w web
";

    fn off(text: &str, resource: &str) -> Switched {
        switched(text, resource, Switch::Off).unwrap()
    }

    fn on(text: &str, resource: &str) -> Switched {
        switched(text, resource, Switch::On).unwrap()
    }

    #[test]
    fn what_is_stopped_and_started_again_leaves_the_text_as_it_was() {
        for resource in ["fs", "db", "web", "all", "w"] {
            let stopped = off(TEXT, resource).text.unwrap();
            let configuration = crate::state::document::derive(&stopped);
            let parts = parts(&configuration);
            let own = parts.iter().find(|part| part.id == resource).unwrap();
            assert!(is_stopped(own.role()), "{stopped}");
            assert_eq!(off(&stopped, resource).text, None);
            assert_eq!(on(&stopped, resource).text.as_deref(), Some(TEXT));
            assert_eq!(on(TEXT, resource).text, None);
        }
    }

    #[test]
    fn a_members_own_word_does_not_keep_it_running_in_a_stopped_group() {
        let text = TEXT.replace(
            "datadir=/d",
            "datadir=/d meta target-role=Started priority=5",
        );
        let stopped = off(&text, "all");
        assert_eq!(stopped.notes.len(), 1, "{stopped:?}");
        let text = stopped.text.unwrap();
        assert!(text.contains("datadir=/d meta priority=5\n"), "{text}");
        assert!(
            text.contains("group all fs db \\\n\tmeta target-role=Stopped\n"),
            "{text}"
        );
    }

    #[test]
    fn nor_does_that_of_its_template() {
        let text = "rsc_template t Dummy meta target-role=Started\nprimitive db @t\ngroup all db\n";
        let stopped = off(text, "all").text.unwrap();
        let configuration = crate::state::document::derive(&stopped);
        assert!(
            parts(&configuration)
                .iter()
                .all(|part| is_stopped(part.role())),
            "{stopped}"
        );
        let started = on(&text.replace("Started", "Stopped"), "all");
        assert!(started.notes[0].contains("quorate start db"), "{started:?}");
    }

    #[test]
    fn a_member_is_not_started_in_a_stopped_group_and_says_which_it_is() {
        let stopped = off(TEXT, "all").text.unwrap();
        let refusal = switched(&stopped, "db", Switch::On).unwrap_err();
        let (resource, parent) = ("db".to_owned(), "all".to_owned());
        assert_eq!(refusal, Refusal::ParentStopped { resource, parent });
        let both = off(&stopped, "db").text.unwrap();
        let started = on(&both, "all");
        assert!(started.notes[0].contains("quorate start db"), "{started:?}");
    }

    #[test]
    fn a_start_ends_a_demotion_of_the_clone_or_of_its_primitive() {
        for statement in ["clone w web", "primitive web apache"] {
            for (role, resource) in [("Unpromoted", "w"), ("Slave", "web")] {
                let text = TEXT.replace(statement, &format!("{statement} meta target-role={role}"));
                assert_eq!(on(&text, "db").text, None);
                let started = on(&text, resource).text.unwrap();
                assert!(!started.contains(role), "{started}");
                assert_eq!(on(&started, resource).text, None);
            }
        }
    }

    #[test]
    fn a_default_is_overruled_by_a_word_of_its_own() {
        let text = format!("{TEXT}rsc_defaults target-role=Stopped\n");
        let started = on(&text, "db").text.unwrap();
        assert!(started.contains("meta target-role=Started\n"), "{started}");
    }

    #[test]
    fn a_name_that_nothing_has_is_refused_with_the_nearest() {
        let refusal = switched(TEXT, "dbb", Switch::Off).unwrap_err();
        assert_eq!(refusal, unknown("dbb", Some("db")));
    }
}
