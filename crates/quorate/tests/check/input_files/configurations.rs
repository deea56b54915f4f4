//! Findings about configurations that operators really have.

use quorate_model::cib::Cib;
use quorate_model::diag::{Code, Diagnostic};
use quorate_model::lint::{self, AgentFact, Facts};
use quorate_model::metadata::{Action, AgentMetadata, Parameter, ValueKind};
use quorate_model::{crm, xml};

use super::{CIB, HEAD, findings, fixed, run};

/// The findings with one code, where the agent `Dummy` has this metadata.
fn with_agent(text: &str, metadata: AgentMetadata, code: Code) -> Vec<Diagnostic> {
    let mut facts = Facts::default();
    let name = "ocf:heartbeat:Dummy".to_owned();
    facts
        .agents
        .insert(name, AgentFact::Known(Box::new(metadata)));
    let mut found = lint::check(text, &facts).1;
    found.retain(|d| d.code == code);
    found
}

#[test]
fn a_duplicate_id_in_xml_is_an_error_with_both_places() {
    let member = r#"<group id="g"><primitive id="job" class="lsb" type="x"/></group></resources>"#;
    let constraint =
        r#"<constraints><rsc_location id="job" rsc="job" node="ada" score="1"/></constraints>"#;
    for (text, places) in [
        (CIB.replace("</resources>", member), ["input:7", "input:8"]),
        (
            CIB.replace("<constraints/>", constraint),
            ["input:7", "input:9"],
        ),
        (
            CIB.replace("</nodes>", "\n<node id=\"2\" uname=\"ada\"/></nodes>"),
            ["input:5", "input:6"],
        ),
    ] {
        let mut errors = findings(&text);
        errors.retain(|finding| finding.contains("twice"));
        assert!(
            matches!(&errors[..], [one] if one.starts_with("error[duplicate-id-xml]")),
            "{errors:?}"
        );
        let simulated = run("simulate -x input", "input", &text);
        assert_eq!(simulated.exit, 1);
        assert!(
            places.iter().all(|place| simulated.stderr.contains(place)),
            "{simulated:?}"
        );
    }
    let tag = r#"<constraints/><tags><tag id="t"><obj_ref id="job"/></tag></tags>"#;
    let referring = CIB.replace("<constraints/>", tag);
    assert_eq!(run("simulate -x input", "input", referring).exit, 0);
}

#[test]
fn meta_attributes_under_params_are_moved() {
    let head = format!("{HEAD}primitive a Dummy op monitor interval=10s\n");
    for (before, after) in [
        (
            "ms m a params master-max=1 clone-max=2",
            "ms m a meta master-max=1 clone-max=2",
        ),
        ("clone c a clone_max=2", "clone c a meta clone-max=2"),
        (
            "clone c a params clone-max=2 fake=x",
            "clone c a params fake=x meta clone-max=2",
        ),
        (
            "clone c a \\\n  params clone-max=2 notify=false \\\n  meta notify=true",
            "clone c a \\\n  meta notify=true clone-max=2",
        ),
        ("group g a params priority=5", "group g a meta priority=5"),
    ] {
        let text = format!("{head}{before}\n");
        let found = findings(&text);
        assert!(
            found
                .iter()
                .any(|f| f.starts_with("warning[meta-under-params]")),
            "{found:?}"
        );
        let after = after.replace("master-max", "promoted-max");
        let result = fixed(&text).replace("master-max", "promoted-max");
        assert_eq!(result, format!("{head}{after}\n"));
    }
}

#[test]
fn a_value_in_the_form_of_the_agents_default_or_from_its_description_is_accepted() {
    for (kind, default, value, is_accepted) in [
        (ValueKind::Integer, "5s", "5s", true),
        (ValueKind::Integer, "5s", "2min", true),
        (ValueKind::Integer, "5s", "soon", false),
        (ValueKind::Integer, "5", "5s", false),
        (ValueKind::Integer, "5", "1.5", false),
        (ValueKind::Integer, "0.5", "1.25", true),
        (ValueKind::Integer, "64M", "1G", true),
        (ValueKind::Integer, "false", "true", true),
        (ValueKind::Boolean, "auto", "auto", true),
        (ValueKind::Boolean, "0", "7", false),
        (ValueKind::Boolean, "0", "safe", true),
        (ValueKind::Boolean, "0", "saf", false),
        (ValueKind::Integer, "5", "none", true),
    ] {
        let metadata = AgentMetadata {
            parameters: vec![Parameter {
                name: "p".to_owned(),
                kind,
                default: Some(default.to_owned()),
                long: "\"safe\": be careful. To turn it off, write none.".to_owned(),
                ..Parameter::default()
            }],
            ..AgentMetadata::default()
        };
        let text = format!("primitive a ocf:heartbeat:Dummy params p={value}\n");
        let found = with_agent(&text, metadata, Code::BadParameter);
        assert_eq!(found.is_empty(), is_accepted, "{default}, {value}");
    }
}

#[test]
fn the_consequence_of_a_timeout_follows_from_the_configuration() {
    let device = "primitive f stonith:fence_ipmilan\n";
    let off = format!("{device}property stonith-enabled=false\n");
    for (operation, extra, rest, expected) in [
        ("stop", "", device, "node to be fenced"),
        ("stop", "", &off, "blocks the resource"),
        ("stop", "", "", "blocks the resource"),
        ("stop", "on-fail=block", device, "blocks the resource"),
        ("demote", "", device, "is treated as a failure"),
        ("monitor", "", device, "restarts"),
        ("monitor", "on-fail=fence", device, "node to be fenced"),
        ("monitor", "", "op_defaults on-fail=ignore\n", "ignored"),
    ] {
        let metadata = AgentMetadata {
            actions: vec![Action {
                name: operation.to_owned(),
                timeout_ms: Some(60_000),
                ..Action::default()
            }],
            ..AgentMetadata::default()
        };
        let text =
            format!("primitive a ocf:heartbeat:Dummy op {operation} timeout=5s {extra}\n{rest}");
        let found = with_agent(&text, metadata, Code::ShortTimeout);
        let cause = found[0].cause.as_deref().unwrap();
        assert!(cause.contains(expected), "{text}{cause}");
    }
}

#[test]
fn a_repeated_finding_is_shown_once_and_is_complete_in_json() {
    let address = |n| format!("primitive a{n} IPaddr2 params ip=10.0.0.{n}\n");
    let text = format!("{HEAD}{}", (1..=12).map(address).collect::<String>());
    let shown = run("check --no-host input", "input", &text).stdout;
    for code in ["[address-without-link]", "[no-monitor]"] {
        assert_eq!(shown.matches(code).count(), 1, "{shown}");
        assert_eq!(
            findings(&text).iter().filter(|f| f.contains(code)).count(),
            12
        );
    }
    assert_eq!(shown.matches("(12 times; showing the first 3)").count(), 2);
    assert!(shown.contains("primitive a3 ") && !shown.contains("primitive a9 "));
}

#[test]
fn choices_take_effect_in_any_letter_case() {
    let crm = "property no-quorum-policy=\"Freeze\"\nprimitive a Dummy meta requires=QUORUM target-role=Started params requires=QUORUM\n";
    let mut folded = crm.to_owned();
    quorate_model::input::fold_choices(&mut folded);
    assert_eq!(
        folded,
        crm.replace("Freeze", "freeze")
            .replacen("QUORUM", "quorum", 1)
    );

    let without_quorum = CIB.replace("have-quorum=\"1\"", "have-quorum=\"0\"");
    for (value, starts) in [("IGNORE", true), ("ignore", true), ("Stop", false)] {
        let pair = format!("<nvpair id='q' name='no-quorum-policy' value='{value}'/><nvpair");
        let result = run(
            "simulate -x input -R",
            "input",
            without_quorum.replace("<nvpair", &pair),
        );
        let is_start = |line: &str| line.contains("* Start") && !line.contains("blocked");
        assert_eq!(
            result.stdout.lines().any(is_start),
            starts,
            "{}",
            result.stdout
        );
    }
}

#[test]
fn exported_xml_has_no_duplicate_ids() {
    let samples = concat!(env!("CARGO_MANIFEST_DIR"), "/../model/tests/crmsh");
    for entry in std::fs::read_dir(samples).unwrap() {
        let text = std::fs::read_to_string(entry.unwrap().path()).unwrap();
        assert_eq!(crm::paste_damage(&text), []);
        let cib = Cib {
            configuration: crm::parse(&text).0.into_configuration(),
            ..Cib::default()
        };
        assert_eq!(xml::duplicate_ids(&xml::write::cib(&cib)), [], "{text}");
    }
}
