//! The processor priority of agents.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use quorate_core::api::event::{AgentCall, Outcome};
use rustix::process::{getpriority_process, setpriority_process};

use crate::common::Bench;

/// It reads its parameters first, as every fence agent does.
const FENCE_AGENT: &str = r#"#!/bin/sh
cat > /dev/null
echo '<resource-agent name="fence_nice"/>'
nice > "$0.nice"
"#;

fn may_raise_priority() -> bool {
    // A thread of its own, because the priority belongs to the thread.
    let thread = std::thread::spawn(|| setpriority_process(None, -20).is_ok());
    thread.join().unwrap()
}

/// On a saturated server, a fence agent got 3 % of a processor and timed out.
#[tokio::test]
async fn fence_agents_run_before_services_and_resource_agents_do_not() {
    if !may_raise_priority() {
        return quorate_testing::skip("this test needs the capability to raise priorities");
    }
    let bench = Bench::with("priority", |surroundings, directory| {
        surroundings.ocf_root = directory.join("ocf");
        surroundings.fence_agents.clone_from(directory);
    });
    let recorded = |name: &str| -> i32 {
        let text = fs::read_to_string(bench.path(name)).unwrap();
        text.trim().parse().unwrap()
    };
    fs::write(bench.path("fence_nice"), FENCE_AGENT).unwrap();
    fs::set_permissions(bench.path("fence_nice"), fs::Permissions::from_mode(0o755)).unwrap();
    let monitor = AgentCall {
        resource: "device".into(),
        class: "stonith".into(),
        agent: "fence_nice".into(),
        action: "monitor".into(),
        timeout_ms: 60_000,
        ..AgentCall::default()
    };
    let result = bench.run_call(monitor).await;
    assert_eq!(result.outcome, Outcome::Exited(0), "{result:?}");
    assert_eq!(recorded("fence_nice.nice"), -10);

    // A service would inherit the priority of the agent that starts it.
    bench.agent(
        "service",
        "#!/bin/sh\nnice > $OCF_RESKEY_here/service.nice\n",
    );
    let result = bench.run("service", "start", 60_000).await;
    assert_eq!(result.outcome, Outcome::Exited(0), "{result:?}");
    assert_eq!(recorded("service.nice"), getpriority_process(None).unwrap());
}
