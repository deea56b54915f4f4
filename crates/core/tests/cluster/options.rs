//! Verifies the table of options by running a cluster with and without each option and comparing the agents' calls.

mod cases;

use std::collections::{BTreeMap, BTreeSet};

use quorate_core::api::event::AgentCall;
use quorate_model::options::{
    self, ALERT, CLUSTER, Effect, FENCING_PARAMETERS, KnownOption, META, OPERATION, OptionKind,
    Scope,
};

use super::Cluster;
use cases::Case;

/// The agents' side of a test: the calls they received, and those that are to fail.
#[derive(Default)]
pub struct Agents {
    calls: Vec<String>,
    /// Resource and action, such as `db start`.
    failing: BTreeSet<String>,
}

impl Agents {
    /// Records a call and returns whether it fails. Options that are merely passed on to the agent are not recorded.
    pub fn fails(&mut self, at: u64, node: &str, call: &AgentCall) -> bool {
        let AgentCall {
            instance,
            action,
            target,
            timeout_ms,
            ..
        } = call;
        let mut parameters = call.parameters.clone();
        parameters.retain(|(name, _)| options::find(FENCING_PARAMETERS, name).is_none());
        self.calls.push(format!(
            "{at} {node}: {instance} {action} {target:?} {timeout_ms} {parameters:?}"
        ));
        self.failing
            .contains(&format!("{} {action}", call.resource))
    }
}

/// What a run adds to its case's configuration.
#[derive(Default)]
struct Added {
    statements: String,
    /// Replaces the `@` in the case's text.
    slot: String,
    device_parameters: String,
}

fn calls(case: &Case, added: &Added) -> Vec<String> {
    let mut text = format!(
        "primitive a Dummy op monitor interval=2s\nlocation a-home a 100: n2\n{}\n{}\n",
        case.text.replace('@', &added.slot),
        added.statements
    );
    for node in case.nodes.iter().filter(|_| case.has_devices) {
        text += &format!(
            "primitive st-{node} stonith:fence_ipmilan params ip={node} {}",
            added.device_parameters
        );
        if !added.device_parameters.contains("pcmk_host_list") {
            text += &format!(" pcmk_host_list={node}");
        }
        text += "\n";
    }
    let found = quorate_model::crm::parse(&text).1;
    assert!(
        !quorate_model::diag::has_errors(&found),
        "{text}\n{found:?}"
    );
    let mut cluster = Cluster::new(case.nodes, &text);
    (case.scenario.1)(&mut cluster, &text);
    std::mem::take(&mut cluster.agents.calls)
}

/// A value that differs from the default and that the table says is ignored.
fn ignored_value(option: &KnownOption) -> &'static str {
    match (option.effect, option.kind) {
        (Effect::Only(..), OptionKind::Text) => "cycle",
        (_, OptionKind::Choice(choices)) => choices[choices.len() - 1],
        (_, OptionKind::Boolean) if option.default == "true" => "false",
        (_, OptionKind::Boolean | OptionKind::Text) => "true",
        (_, OptionKind::Score) => "1000",
        (_, OptionKind::Integer | OptionKind::Percent) => "1",
        (_, OptionKind::Time | OptionKind::TimeOrMinusOne) => "3s",
    }
}

fn settings(table: &[KnownOption], wanted: impl Fn(&KnownOption) -> bool) -> String {
    let setting = |option: &KnownOption| format!("{}={} ", option.name, ignored_value(option));
    table
        .iter()
        .filter(|option| wanted(option))
        .map(setting)
        .collect()
}

/// Every option that is said to do nothing, all at once.
fn all_ignored() -> Added {
    let of = |table| {
        settings(table, |it| {
            !matches!(it.effect, Effect::Applied | Effect::Refused(_))
        })
    };
    Added {
        statements: format!(
            "property ignored: {}\nrsc_defaults {}\nop_defaults {} {}\nalert mail /bin/true meta {}",
            of(CLUSTER),
            of(META),
            of(OPERATION),
            settings(OPERATION, |it| it.scope == Scope::OneOperation),
            of(ALERT),
        ),
        slot: String::new(),
        device_parameters: of(FENCING_PARAMETERS),
    }
}

/// Each option with an effect has a case in which it changes the calls. In the same situations, the others change nothing.
fn verify(table: &[KnownOption], cases: &[Case], add: fn(&str) -> Added) {
    let has_effect = |it: &&KnownOption| matches!(it.effect, Effect::Applied | Effect::Only(..));
    let claimed: BTreeSet<&str> = table
        .iter()
        .filter(has_effect)
        .map(|it| it.name)
        .filter(|name| !cases::is_verified_elsewhere(name))
        .collect();
    let shown: BTreeSet<&str> = cases
        .iter()
        .filter_map(|case| case.setting.split('=').next())
        .collect();
    let unmatched: Vec<_> = claimed.symmetric_difference(&shown).collect();
    assert!(
        unmatched.is_empty(),
        "the table and the cases differ: {unmatched:?}"
    );

    let mut problems = Vec::new();
    let mut baselines = BTreeMap::new();
    for case in cases {
        let situation = (&case.text, case.scenario.0, case.nodes, case.has_devices);
        let without = baselines.entry(situation).or_insert_with(|| {
            let (without, with_ignored) =
                (calls(case, &Added::default()), calls(case, &all_ignored()));
            if without != with_ignored {
                let first = without
                    .iter()
                    .zip(&with_ignored)
                    .find(|(one, other)| one != other);
                problems.push(format!(
                    "an ignored option has an effect in the case of {}: {first:?}",
                    case.setting
                ));
            }
            without
        });
        if calls(case, &add(case.setting)) == *without {
            problems.push(format!(
                "{} has no effect on:\n  {}",
                case.setting,
                without.join("\n  ")
            ));
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

fn in_slot(slot: String) -> Added {
    Added {
        slot,
        ..Added::default()
    }
}

#[test]
fn cluster_options_do_what_the_table_says() {
    verify(CLUSTER, &cases::cluster(), |setting| Added {
        statements: format!("property tested: {setting}"),
        ..Added::default()
    });
}

#[test]
fn meta_attributes_do_what_the_table_says() {
    verify(META, &cases::meta(), |setting| {
        in_slot(format!("meta {setting}"))
    });
    verify(ALERT, &[], |setting| in_slot(setting.to_owned()));
}

#[test]
fn operation_attributes_do_what_the_table_says() {
    verify(OPERATION, &cases::operations(), |setting| {
        // The crm syntax writes an operation's name without `name=`.
        in_slot(setting.replace("name=", "op "))
    });
}

#[test]
fn device_parameters_do_what_the_table_says() {
    verify(FENCING_PARAMETERS, &cases::devices(), |setting| Added {
        device_parameters: setting.to_owned(),
        ..in_slot(setting.to_owned())
    });
}

#[test]
fn attributes_of_clones_do_nothing_on_a_primitive() {
    let case = cases::primitive();
    let of_clones = settings(META, |it| it.scope == Scope::Clones);
    assert_eq!(
        calls(&case, &in_slot(format!("meta {of_clones}"))),
        calls(&case, &Added::default())
    );
}
