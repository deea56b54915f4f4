//! Every installed fence agent and cluster-glue plugin against its own metadata. Only the metadata is requested: no device is contacted.

use std::process::Command;

use quorate_agents::{Surroundings, programs};
use quorate_core::api::event::AgentCall;
use quorate_core::state::devices::{self, Device};
use quorate_model::diag::Code;
use quorate_model::fence_agents::{Role, Traits};
use quorate_model::lint::{self, AgentFact, Facts};
use quorate_model::metadata::{self, AgentMetadata, Parameter};

fn described(agent: &str) -> AgentMetadata {
    let text = quorate_agents::metadata("stonith", None, agent).unwrap();
    metadata::parse(&text).unwrap()
}

fn device(agent: &str, parameters: &str) -> Device {
    let text = format!("primitive f stonith:{agent} params {parameters}\n");
    devices::all(&quorate_core::state::document::derive(&text)).remove(0)
}

/// The arguments and the standard input of each program of a call.
fn commands(call: &AgentCall) -> Vec<String> {
    let all = programs(&Surroundings::default(), call).unwrap();
    let words = |it: &quorate_agents::execute::Invocation| {
        format!("{} {}", it.arguments.join(" "), it.input.replace('\n', " "))
    };
    all.iter().map(words).collect()
}

/// The findings about parameter names when these are given.
fn findings(agent: &str, metadata: &AgentMetadata, given: &[&Parameter]) -> Vec<String> {
    let pairs = given.iter().map(|it| format!(" {}=1", it.name));
    let text = format!(
        "primitive f stonith:{agent} params pcmk_host_list=n1{}\n",
        pairs.collect::<String>()
    );
    let fact = AgentFact::Known(Box::new(metadata.clone()));
    let facts = Facts {
        agents: [(format!("stonith:{agent}"), fact)].into(),
        ..Facts::default()
    };
    let mut found = lint::check(&text, &facts).1;
    found.retain(|it| matches!(it.code, Code::MissingParameter | Code::UnknownParameter));
    found.into_iter().map(|it| it.message).collect()
}

fn required_parameters_pass_under_each_name(agent: &str, metadata: &AgentMetadata) {
    let required = |is_left_out: &dyn Fn(&Parameter) -> bool| -> Vec<&Parameter> {
        let all = metadata.parameters.iter();
        all.filter(|it| it.is_required && !is_left_out(it))
            .collect()
    };
    let current = required(&|it| it.is_deprecated);
    let deprecated = required(&|it| it.obsoletes.is_some());
    for given in [&current, &deprecated] {
        assert_eq!(findings(agent, metadata, given), [""; 0], "{agent}");
    }
    // Leaving one out is one finding, under its current name.
    for name in ["ip", "username", "ipaddr", "hostlist"] {
        let (missing, rest): (Vec<_>, Vec<_>) =
            current.iter().copied().partition(|it| it.name == name);
        if missing.iter().any(|it| it.default.is_none()) {
            let expected = format!("`f` is missing the required parameter `{name}`");
            assert_eq!(findings(agent, metadata, &rest), [expected], "{agent}");
        }
    }
}

#[test]
fn fence_agents_are_used_as_their_metadata_says() {
    let files = std::fs::read_dir("/usr/sbin").unwrap().flatten();
    let mut agents: Vec<String> = files
        .map(|file| file.file_name().to_string_lossy().into_owned())
        .collect();
    // An operator's command and Pacemaker's wrapper for plugins are no agents.
    agents
        .retain(|it| it.starts_with("fence_") && it != "fence_ack_manual" && it != "fence_legacy");
    if agents.is_empty() {
        eprintln!("SKIPPED: this test needs the package fence-agents");
        return;
    }
    let n2 = "n2".into();
    for agent in &agents {
        let metadata = described(agent);
        required_parameters_pass_under_each_name(agent, &metadata);
        let traits = Traits::of(agent, &metadata);
        assert_eq!(traits, Traits::assumed(agent), "{agent}");

        let device = device(agent, "pcmk_host_map=n2:7");
        let on = metadata.advice("on", None);
        let has_reboot = metadata.advice("reboot", None).is_some();
        let is_fabric = on.is_some_and(|on| on.is_automatic || !has_reboot);
        assert_eq!(device.unfences, is_fabric, "{agent}");
        let is_on_target = on.is_some_and(|on| on.is_on_target);
        assert_eq!(device.registers_its_runner(), is_on_target, "{agent}");
        assert!(!device.can_fence(&"n1".into()), "{agent}");

        if agent == "fence_sbd" {
            assert!(!device.can_fence(&n2));
            let off = commands(&device.call(&n2, "off", 1_000));
            assert!(
                off.len() == 1 && off[0].contains("action=reboot "),
                "{off:?}"
            );
            let status = device.call(&n2, "power-status", 1_000);
            assert!(programs(&Surroundings::default(), &status).is_err());
            continue;
        }
        let off = device.call(&n2, "off", 1_000);
        let program = &programs(&Surroundings::default(), &off).unwrap()[0];
        let service = ("PCMK_service".to_owned(), "pacemaker-fenced".to_owned());
        assert!(program.environment.contains(&service), "{agent}");
        let lines: Vec<&str> = program.input.lines().collect();
        assert_eq!(lines, ["action=off", "nodename=n2", "port=7"], "{agent}");

        let reboot = commands(&device.call(&n2, "reboot", 1_000));
        let expected = if has_reboot { "reboot" } else { "off" };
        assert_eq!(reboot.len(), 1, "{agent}");
        assert!(
            reboot[0].contains(&format!("action={expected} ")),
            "{agent}"
        );
        let power_on = commands(&device.power_on_call(&n2, 1_000));
        let powers_on = has_reboot && traits.role != Role::Fabric;
        assert_eq!(power_on.len(), usize::from(powers_on), "{agent}");
    }
}

#[test]
fn plugins_are_used_as_their_metadata_says() {
    let Ok(listed) = Command::new("/usr/sbin/stonith").arg("-L").output() else {
        eprintln!("SKIPPED: this test needs the package cluster-glue");
        return;
    };
    let listed = String::from_utf8(listed.stdout).unwrap();
    let (n1, n2) = ("n1".into(), "n2".into());
    let mut with_parameters = 0;
    // Some need an interpreter or a library that the package does not depend on.
    let is_described = |agent: &&str| quorate_agents::metadata("stonith", None, agent).is_ok();
    for agent in listed.lines().filter(is_described) {
        let metadata = described(agent);
        required_parameters_pass_under_each_name(agent, &metadata);
        with_parameters += usize::from(!metadata.parameters.is_empty());

        let naming = ["hostname", "hostlist", "HOSTLIST", "nodename"];
        let naming = naming.iter().find(|it| metadata.parameter(it).is_some());
        let mut parameters = format!("{}=n1", naming.unwrap_or(&"other"));
        if metadata.parameter("port").is_some() {
            parameters += " port=161";
        }
        let device = device(agent, &parameters);
        if agent == quorate_model::fence_agents::SBD_PLUGIN {
            assert!(!device.can_fence(&n1), "this plugin must never be used");
            continue;
        }
        assert!(device.can_fence(&n1) && !device.unfences, "{agent}");
        assert_eq!(device.can_fence(&n2), naming.is_none(), "{agent}");
        let [list, off] = commands(&device.call(&n1, "off", 1_000))
            .try_into()
            .unwrap();
        assert!(
            list == "gethosts " || list.ends_with(" -l "),
            "{agent}: {list}"
        );
        assert!(off.ends_with("off n1 "), "{agent}: {off}");
    }
    assert!(with_parameters >= 25, "only {with_parameters} of: {listed}");
}
