//! What a start leaves running is watched; its death is noticed at once.

use crate::common;

use std::time::{Duration, Instant};

use common::Bench;
use quorate_core::api::event::Outcome;
use quorate_core::base::ids::RunId;

/// Leaves a process in a session of its own without the agent's environment, as `su -` does.
const SERVICE: &str = "#!/bin/sh\ncase $1 in\n\
    start) setsid env -i /bin/sh -c 'echo $$ > \"$0\"/pid; exec sleep 1000' $OCF_RESKEY_here \
           </dev/null >/dev/null 2>&1 &\n\
           while ! test -s $OCF_RESKEY_here/pid; do sleep 0.01; done;;\n\
    stop) kill $(cat $OCF_RESKEY_here/pid); rm $OCF_RESKEY_here/pid;;\n\
    monitor) grep -q '^State:.[RSD]' /proc/$(cat $OCF_RESKEY_here/pid)/status 2>/dev/null || exit 7;;\n\
    esac\n";

fn service_pid(bench: &Bench) -> i32 {
    let text = std::fs::read_to_string(bench.path("pid")).expect("the service's pid");
    text.trim().parse().expect("a number")
}

fn kill(pid: i32) {
    let pid = rustix::process::Pid::from_raw(pid).expect("a pid");
    rustix::process::kill_process(pid, rustix::process::Signal::KILL).expect("kill");
}

#[tokio::test]
async fn kill_9_is_noticed_within_milliseconds() {
    let bench = Bench::new("watch");
    bench.agent("service", SERVICE);
    let mut exits = bench.runner.exits().expect("the first to ask");
    assert_eq!(
        bench.run("service", "start", 60_000).await.outcome,
        Outcome::Exited(0)
    );
    let began = Instant::now();
    kill(service_pid(&bench));
    let resource = tokio::time::timeout(Duration::from_secs(30), exits.recv())
        .await
        .expect("noticed");
    let took = began.elapsed();
    assert_eq!(resource.as_deref(), Some("thing"));
    // Milliseconds; the bound leaves room for a busy machine.
    eprintln!("noticed after {took:?}");
    assert!(took < Duration::from_secs(20), "{took:?}");
    assert_eq!(
        bench.run("service", "monitor", 60_000).await.outcome,
        Outcome::Exited(7)
    );
}

/// It was not watched from then on, and a changed parameter restarted nothing: its digests were missing.
#[tokio::test]
async fn what_was_started_while_no_daemon_was_there_is_known_like_any_other() {
    let bench = Bench::new("watchended");
    let waits = SERVICE.replace(
        "while ! test -s",
        "while ! test -e $OCF_RESKEY_here/go -a -s",
    );
    bench.agent("service", &waits);
    let mut call = bench.call("service", "start", 60_000);
    call.name = "5.17.3".into();
    let runner = bench.runner.clone();
    let run = tokio::spawn(async move { runner.run(RunId(7), call).await });
    bench.wait_for_file("pid").await;
    run.abort();
    bench.touch("go");
    let runs = std::fs::read_dir(bench.path("runs")).expect("a journal");
    let names = runs.flatten().map(|run| run.file_name().into_string());
    let mut names = names.map(|name| name.expect("UTF-8"));
    let name = names.find(|name| name.ends_with("-0000000000000007"));
    let name = name.expect("the run");
    bench.wait_for_file(&format!("runs/{name}/finished")).await;

    let again = bench.second_session();
    let mut exits = again.exits().expect("the first to ask");
    let found = again.inventory().await.remove(0);
    let result = match found.result {
        Some(result) => result,
        None => again.finish_found(found.run).await,
    };
    assert_eq!(result.outcome, Outcome::Exited(0));
    assert!(result.digests.is_some(), "{result:?}");
    kill(service_pid(&bench));
    let died = tokio::time::timeout(Duration::from_secs(30), exits.recv()).await;
    assert_eq!(died.expect("noticed").as_deref(), Some("thing"));
}

#[tokio::test]
async fn a_stop_is_no_surprise() {
    let bench = Bench::new("watchstop");
    bench.agent("service", SERVICE);
    let mut exits = bench.runner.exits().expect("the first to ask");
    bench.run("service", "start", 60_000).await;
    bench.run("service", "stop", 60_000).await;
    let nothing = tokio::time::timeout(Duration::from_millis(200), exits.recv()).await;
    assert!(nothing.is_err(), "{nothing:?}");
}

/// A worker that ends is no death: the service that lives on was killed before its agent could stop it in good order.
#[tokio::test]
async fn who_loses_a_worker_is_stopped_by_its_agent() {
    let bench = Bench::new("watchworker");
    let script = SERVICE.replace("exec sleep 1000", "sleep 0.3; exec sleep 1000");
    bench.agent("service", &script);
    let mut exits = bench.runner.exits().expect("the first to ask");
    bench.run("service", "start", 60_000).await;
    let lost = tokio::time::timeout(Duration::from_secs(30), exits.recv()).await;
    assert_eq!(lost.expect("noticed").as_deref(), Some("thing"));
    let stop = bench.run("service", "stop", 60_000).await;
    assert_eq!(stop.outcome, Outcome::Exited(0), "{stop:?}");
    assert!(
        !stop.output.contains(quorate_agents::KILLED_RESPAWNERS),
        "{stop:?}"
    );
}

#[tokio::test]
async fn watched_on_by_the_next_session() {
    let bench = Bench::new("watchagain");
    bench.agent("service", SERVICE);
    bench.run("service", "start", 60_000).await;
    let again = bench.second_session();
    let mut exits = again.exits().expect("the first to ask");
    kill(service_pid(&bench));
    let resource = tokio::time::timeout(Duration::from_secs(30), exits.recv())
        .await
        .expect("noticed");
    assert_eq!(resource.as_deref(), Some("thing"));
}

/// What it began would go on beside the next action, and nobody would know.
#[tokio::test]
async fn an_agent_whose_supervisor_is_killed_is_ended_and_said_to_be_lost() {
    let bench = Bench::new("lost");
    let marker = format!("87{}", std::process::id());
    // In the agent's group, and in a session of its own.
    let script = format!(
        "#!/bin/sh\nsetsid sleep {marker} &\nsleep {marker} &\n\
         echo $PPID > $OCF_RESKEY_here/new; mv $OCF_RESKEY_here/new $OCF_RESKEY_here/pid\nsleep {marker}\n"
    );
    bench.agent("slow", &script);
    let call = bench.call("slow", "start", 60_000);
    let runner = bench.runner.clone();
    let run = tokio::spawn(async move { runner.run(RunId(7), call).await });
    bench.wait_for_file("pid").await;
    kill(service_pid(&bench));
    let result = run.await.expect("no panic");
    assert_eq!(result.outcome, Outcome::Lost);
    assert_eq!(common::processes_with_argument(&marker), 0);
}
