//! Agents that blurt out their passwords. What they say goes into the log, the history and the daemon's journal.

use crate::common;

use std::fs;
use std::os::unix::fs::PermissionsExt;

use common::Bench;
use quorate_core::api::event::{AgentCall, AgentResult, Outcome};

fn pairs(all: &[(&str, &str)]) -> Vec<(String, String)> {
    let owned = all.iter().map(|&(name, value)| (name.into(), value.into()));
    owned.collect()
}

/// It has failed, and has said who it is but no secret.
fn assert_masked(result: &AgentResult) {
    assert_eq!(result.outcome, Outcome::Exited(1), "{result:?}");
    for said in [&result.exit_reason, &result.output] {
        assert!(said.contains("admin"), "{result:?}");
        assert!(
            !said.contains("tiger") && !said.contains("puma"),
            "{result:?}"
        );
    }
}

#[tokio::test]
async fn a_resource_agent_keeps_what_is_called_a_password_and_what_it_calls_private() {
    let bench = Bench::new("blurts");
    bench.agent(
        "blurts",
        r#"#!/bin/bash
test "$1" = meta-data && exec echo '<resource-agent name="blurts"><parameters>
<parameter name="magic" private="1"><content type="string"/></parameter></parameters></resource-agent>'
echo "ocf-exit-reason:$OCF_RESKEY_user may not with $OCF_RESKEY_passwd or $OCF_RESKEY_magic" >&2
exit 1
"#,
    );
    let call = AgentCall {
        parameters: pairs(&[("user", "admin"), ("passwd", "tiger"), ("magic", "puma")]),
        ..bench.call("blurts", "start", 60_000)
    };
    assert_masked(&bench.run_call(call).await);
}

#[tokio::test]
async fn so_does_a_fence_agent() {
    let bench = Bench::with("fence-blurts", |surroundings, directory| {
        surroundings.fence_agents.clone_from(directory);
    });
    let agent = bench.path("fence_blurts");
    fs::write(&agent, "#!/bin/sh\ntr '\\n' ' '\nexit 1\n").expect("write the agent");
    fs::set_permissions(&agent, fs::Permissions::from_mode(0o755)).expect("chmod");
    let call = AgentCall {
        class: "stonith".into(),
        provider: None,
        target: Some("n1".into()),
        parameters: pairs(&[("username", "admin"), ("password", "tiger")]),
        ..bench.call("fence_blurts", "off", 60_000)
    };
    assert_masked(&bench.run_call(call).await);
}
