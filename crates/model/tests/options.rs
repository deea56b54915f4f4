//! What `check` and the manual say about each option in the table.
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the tests read the manual and run Pacemaker"
)]

use std::fmt::Write;
use std::path::Path;

use quorate_model::diag::{Code, Diagnostic, Severity};
use quorate_model::lint::{Facts, check, check_xml};
use quorate_model::options::{
    self, ALERT, CLUSTER, Effect, FENCING_PARAMETERS, KnownOption, META, OPERATION, OptionKind,
    Scope,
};

/// A table, its heading in the manual, and the places where its options are written (`@`).
struct Section(
    &'static [KnownOption],
    &'static str,
    &'static [&'static str],
);

const SECTIONS: [Section; 5] = [
    Section(
        CLUSTER,
        "Cluster options",
        &["property @", "property other: @"],
    ),
    Section(
        META,
        "Meta attributes of resources",
        &[
            "primitive a Dummy\nclone c a meta @",
            "primitive a Dummy meta @\nclone c a",
            "primitive a Dummy\ngroup g a meta @\nclone c g",
            "rsc_template t Dummy meta @",
            "rsc_defaults @",
        ],
    ),
    Section(
        OPERATION,
        "Attributes of operations",
        &[
            "primitive a Dummy op monitor @",
            "primitive a Dummy op monitor interval=5s op_meta @",
        ],
    ),
    Section(
        FENCING_PARAMETERS,
        "Parameters of fence devices",
        &["primitive f stonith:fence_apc params @"],
    ),
    Section(
        ALERT,
        "Meta attributes of alerts",
        &["alert mail /bin/true meta @"],
    ),
];

fn findings(text: &str) -> Vec<Diagnostic> {
    let mut found = check(text, &Facts::default()).1;
    found.retain(|it| it.code == Code::NoEffect);
    found
}

fn valid_value(option: &KnownOption) -> &'static str {
    match (option.effect, option.kind) {
        (Effect::Only(values, _), _) | (_, OptionKind::Choice(values)) => values[0],
        _ => "1",
    }
}

#[test]
fn check_reports_exactly_the_options_without_effect_and_says_what_to_use() {
    for Section(table, _, places) in SECTIONS {
        for (option, place) in table
            .iter()
            .flat_map(|it| places.iter().map(move |place| (it, place)))
        {
            let text = place.replace('@', &format!("{}={}", option.name, valid_value(option)));
            // It has an effect only on a device that cannot read the power state.
            let text = match option.name {
                "pcmk_trust_success" => text.replace("fence_apc", "fence_ovh"),
                _ => text,
            };
            let expected = match option.effect {
                Effect::Ignored(instead) => vec![(Severity::Warning, instead.to_owned())],
                Effect::Record(instead) => vec![(Severity::Note, instead.to_owned())],
                Effect::Applied | Effect::Only(..) | Effect::Label | Effect::Refused(_) => {
                    Vec::new()
                }
            };
            let found = findings(&text);
            let told: Vec<_> = found
                .iter()
                .map(|it| (it.severity, it.help.join("")))
                .collect();
            assert_eq!(told, expected, "{text}");
            for finding in found {
                assert!(
                    finding.message.contains(option.name) && finding.span.is_some(),
                    "{text}: {finding:?}"
                );
            }
        }
    }
}

#[test]
fn a_refused_option_is_an_error() {
    for option in META
        .iter()
        .filter(|it| matches!(it.effect, Effect::Refused(_)))
    {
        let text = format!("node n1\nprimitive a Dummy meta {}=guest", option.name);
        let found = check(&text, &Facts::default()).1;
        let is_refusal = |it: &Diagnostic| {
            it.severity == Severity::Error && it.help.join("").contains("--no-vote")
        };
        assert!(found.iter().any(is_refusal), "{found:?}");
    }
}

#[test]
fn values_and_places_without_effect_are_reported() {
    for (text, message) in [
        (
            "property no-quorum-policy=suicide",
            "`no-quorum-policy=suicide` has no effect",
        ),
        (
            "primitive f stonith:fence_apc params pcmk_reboot_action=cycle",
            "`pcmk_reboot_action=cycle` has no effect",
        ),
        (
            "primitive f stonith:fence_apc params pcmk_poweroff_action=x",
            "`pcmk_poweroff_action` has no effect",
        ),
        (
            "primitive a Dummy meta clone-max=2",
            "`clone-max` has no effect outside a clone",
        ),
        (
            "primitive a Dummy\ngroup g a meta notify=true",
            "`notify` has no effect outside a clone",
        ),
        (
            "op_defaults enabled=false",
            "`enabled` has no effect in `op_defaults`",
        ),
        (
            "op_defaults record-pending=false",
            "`record-pending` has no effect",
        ),
    ] {
        let messages: Vec<String> = findings(text).into_iter().map(|it| it.message).collect();
        assert_eq!(messages, [message]);
    }
    let misspelt = check(
        "primitive a Dummy op monitor interval=5s op_meta timeuot=5s",
        &Facts::default(),
    )
    .1;
    assert!(
        misspelt
            .iter()
            .any(|it| it.code == Code::UnknownOpAttribute),
        "{misspelt:?}"
    );
    for (name, is_reported) in [("tcp-port", true), ("tcp_port", false)] {
        let text = format!("primitive a systemd:a op monitor interval=5s {name}=80");
        let found = check(&text, &Facts::default()).1;
        let unknown = found.iter().any(|it| it.code == Code::UnknownOpAttribute);
        assert_eq!(unknown, is_reported, "{found:?}");
    }
    let xml = r#"<cib><configuration><crm_config><cluster_property_set id="o">
        <nvpair id="o1" name="enable-acl" value="true"/></cluster_property_set></crm_config></configuration></cib>"#;
    let found = check_xml(xml, &Facts::default()).unwrap().1;
    assert!(
        found
            .iter()
            .any(|it| it.code == Code::NoEffect && it.span.is_some()),
        "{found:?}"
    );
}

const INTRODUCTION: &str = "\
# Options

<!-- Generated from crates/model/src/options. To update: UPDATE_DOCS=1 cargo xtask test options -->

Every option either has the effect that is listed here, or `quorate check` reports that it has none (`no-effect`) and names
what to use instead. Options without effect are still stored and shown, and agents still receive meta attributes as
`OCF_RESKEY_CRM_meta_*`. A name that is not listed gets the warning `unknown-option`, `unknown-meta` or `unknown-op-attribute`.
";

fn manual() -> String {
    let mut page = INTRODUCTION.to_owned();
    for Section(table, heading, _) in SECTIONS {
        let (mut applied, mut ignored) = (String::new(), String::new());
        for option in table {
            let KnownOption {
                name,
                default,
                about,
                ..
            } = option;
            let scope = match option.scope {
                Scope::Anywhere => "",
                Scope::Clones => " (clones only)",
                Scope::OneOperation => " (not in `op_defaults`)",
            };
            let row = format!(
                "| `{name}` | {} | {default} | {about}{scope} |",
                option.kind.describe()
            );
            match option.effect {
                Effect::Applied | Effect::Label => writeln!(applied, "{row}"),
                Effect::Only(values, instead) => writeln!(applied, "{row}").and_then(|()| {
                    writeln!(
                        ignored,
                        "| `{name}` other than {} | {instead} |",
                        values.join(", ")
                    )
                }),
                Effect::Ignored(instead) | Effect::Record(instead) => {
                    writeln!(ignored, "| `{name}` | {instead} |")
                }
                Effect::Refused(instead) => {
                    writeln!(ignored, "| `{name}` (an error) | {instead} |")
                }
            }
            .unwrap();
        }
        page += &format!("\n## {heading}\n");
        if !applied.is_empty() {
            page += &format!("\n| name | value | default | effect |\n|---|---|---|---|\n{applied}");
        }
        page += &format!("\n| without effect | what to do |\n|---|---|\n{ignored}");
    }
    page
}

#[test]
fn the_reference_page_is_current() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/options.md");
    if std::env::var_os("UPDATE_DOCS").is_some() {
        std::fs::write(&path, manual()).unwrap();
    }
    let is_current = std::fs::read_to_string(&path).unwrap() == manual();
    assert!(
        is_current,
        "docs/reference/options.md is stale; run this test with UPDATE_DOCS=1"
    );
}

mod slow {
    use std::process::Command;

    use super::*;

    #[test]
    fn the_table_has_every_option_of_the_installed_pacemaker() {
        for (daemon, table) in [
            ("schedulerd", CLUSTER),
            ("controld", CLUSTER),
            ("based", CLUSTER),
            ("fenced", FENCING_PARAMETERS),
        ] {
            let program = format!("/usr/lib/pacemaker/pacemaker-{daemon}");
            let Ok(output) = Command::new(&program).arg("metadata").output() else {
                eprintln!("SKIPPED: the peer is not installed ({program})");
                return;
            };
            let metadata =
                quorate_model::metadata::parse(&String::from_utf8_lossy(&output.stdout)).unwrap();
            assert!(!metadata.parameters.is_empty(), "{daemon}");
            for parameter in &metadata.parameters {
                assert!(
                    options::find(table, &parameter.name).is_some(),
                    "{daemon}: {}",
                    parameter.name
                );
            }
        }
    }
}
