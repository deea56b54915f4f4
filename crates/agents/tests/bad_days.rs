//! Agents that are missing, broken, hanging or talkative; and a daemon that dies in the middle.

use crate::common;

use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use common::Bench;
use common::reason;
use quorate_agents::execute::{Ended, Finished};
use quorate_agents::journal::{self, RunDirectory};
use quorate_agents::{Runner, Surroundings, outcome, processes};
use quorate_core::api::event::{AgentCall, Outcome};
use quorate_core::base::ids::RunId;

#[tokio::test]
async fn missing_agent() {
    let bench = Bench::new("missing");
    let result = bench.run("nosuch", "start", 60_000).await;
    assert_eq!(result.outcome, Outcome::NotRun);
    assert_eq!(reason(&result), "agent-missing", "{result:?}");
}

/// What a fence device is called with, against n1.
fn fence(agent: &str, action: &str) -> AgentCall {
    AgentCall {
        resource: "st1".into(),
        class: "stonith".into(),
        agent: agent.into(),
        action: action.into(),
        target: Some("n1".into()),
        timeout_ms: 60_000,
        ..AgentCall::default()
    }
}

/// A witness has no agents. That it could not ask was taken for a device that has no power state to read, and a machine that was on for
/// one that was off.
#[tokio::test]
async fn who_lacks_the_agent_does_not_say_that_there_is_no_power_state() {
    let bench = Bench::with("nofence", |surroundings, directory| {
        surroundings.fence_agents.clone_from(directory);
        surroundings.stonith_plugins.clone_from(directory);
    });
    let off = bench.run_call(fence("fence_dummy", "off")).await;
    assert_eq!(off.outcome, Outcome::NotRun, "{off:?}");
    let state = bench.run_call(fence("fence_dummy", "power-status")).await;
    assert_eq!(state.outcome, Outcome::Exited(1), "{state:?}");
    assert_eq!(reason(&state), "agent-missing", "{state:?}");
    // Its parameters are missing, which says nothing of others that have them.
    let board = bench.run_call(fence("external/ipmi", "power-status")).await;
    assert_eq!(board.outcome, Outcome::Exited(1), "{board:?}");
    let none = bench.run_call(fence("external/ssh", "power-status")).await;
    assert_eq!(none.outcome, Outcome::NotRun, "{none:?}");
}

#[tokio::test]
async fn not_executable() {
    let bench = Bench::new("noexec");
    bench.agent("plain", "#!/bin/sh\nexit 0\n");
    bench.set_mode("plain", 0o644);
    let result = bench.run("plain", "start", 60_000).await;
    assert_eq!(result.outcome, Outcome::NotRun);
    assert_eq!(reason(&result), "agent-not-executable", "{result:?}");
}

#[tokio::test]
async fn missing_interpreter() {
    let bench = Bench::new("nointerp");
    bench.agent("odd", "#!/nonexistent/interpreter\n");
    let result = bench.run("odd", "start", 60_000).await;
    assert_eq!(result.outcome, Outcome::NotRun);
    assert!(
        result.exit_reason.contains("interpreter"),
        "{}",
        result.exit_reason
    );
}

#[tokio::test]
async fn a_name_with_a_path_in_it() {
    let bench = Bench::new("path");
    let result = bench.run("../../../bin/true", "start", 60_000).await;
    assert_eq!(result.outcome, Outcome::NotRun);
}

#[tokio::test]
async fn a_hanging_agent_is_killed_with_all_it_started() {
    let bench = Bench::new("hang");
    let marker = format!("86{}", std::process::id());
    // One in the group, one in a session of its own, one that ignores TERM.
    bench.agent(
        "hang",
        &format!(
            "#!/bin/sh\ntrap '' TERM\nsetsid sleep {marker} &\nsleep {marker} &\nsleep {marker}\n"
        ),
    );
    let began = Instant::now();
    let result = bench.run("hang", "start", 300).await;
    assert_eq!(result.outcome, Outcome::TimedOut);
    assert!(began.elapsed() < Duration::from_secs(60));
    assert_eq!(reason(&result), "agent-timed-out", "{result:?}");
    assert_eq!(common::processes_with_argument(&marker), 0);
}

#[tokio::test]
async fn a_megabyte_on_stderr_and_a_reason() {
    let bench = Bench::new("talk");
    bench.agent(
        "talk",
        "#!/bin/sh\necho begin\nyes 'noise, noise, noise' | head -c 2000000 >&2\n\
         echo 'ocf-exit-reason:the table is full' >&2\nyes more | head -c 2000000 >&2\nexit 1\n",
    );
    let result = bench.run("talk", "start", 60_000).await;
    assert_eq!(result.outcome, Outcome::Exited(1));
    assert_eq!(result.exit_reason, "the table is full");
    assert!(result.output.len() < 70_000, "{}", result.output.len());
    assert!(result.output.starts_with("begin"));
    assert!(result.output.ends_with("more\n"));
}

#[tokio::test]
async fn undocumented_exit_code() {
    let bench = Bench::new("code");
    bench.agent("odd", "#!/bin/sh\necho strange things happen\nexit 42\n");
    let result = bench.run("odd", "monitor", 60_000).await;
    assert_eq!(result.outcome, Outcome::Exited(42));
    insta::assert_snapshot!(result.exit_reason, @"the agent exited with code 42, which is not an OCF exit code and counts as a failure; last output: strange things happen");
}

#[tokio::test]
async fn killed_by_somebody() {
    let bench = Bench::new("sig");
    bench.agent("suicide", "#!/bin/sh\nkill -9 $$\n");
    let result = bench.run("suicide", "monitor", 60_000).await;
    assert_eq!(result.outcome, Outcome::Exited(1));
    assert_eq!(reason(&result), "agent-killed", "{result:?}");
}

#[tokio::test]
async fn killed_on_request() {
    let bench = Bench::new("kill");
    bench.agent(
        "slow",
        "#!/bin/sh\ntouch $OCF_RESKEY_here/begun\nsleep 100\n",
    );
    let call = bench.call("slow", "start", 60_000);
    let runner = bench.runner.clone();
    let run = tokio::spawn(async move { runner.run(RunId(7), call).await });
    bench.wait_for_file("begun").await;
    bench.runner.kill(RunId(7));
    let result = run.await.expect("no panic");
    assert_eq!(result.outcome, Outcome::TimedOut);
    assert_eq!(reason(&result), "agent-cancelled", "{result:?}");
}

/// It ran to its end, and the stop that had ended it waited for that; a machine that answered again was switched off.
#[tokio::test]
async fn what_is_killed_before_it_begins_does_not_begin() {
    let bench = Bench::new("early");
    bench.agent("fine", "#!/bin/sh\ntouch $OCF_RESKEY_here/ran\n");
    let call = bench.call("fine", "monitor", 60_000);
    let run = bench.runner.run(RunId(7), call.clone());
    bench.runner.kill(RunId(7));
    let result = run.await;
    assert!(!bench.path("ran").exists(), "{result:?}");
    assert_eq!(result.outcome, Outcome::TimedOut);
    let result = bench.runner.run(RunId(8), call).await;
    assert_eq!(result.outcome, Outcome::Exited(0));
}

#[tokio::test]
async fn the_daemon_dies_and_the_exit_code_is_not_lost() {
    let bench = Bench::new("restart");
    bench.agent(
        "slow",
        "#!/bin/sh\ntouch $OCF_RESKEY_here/begun\n\
         while ! test -e $OCF_RESKEY_here/go; do sleep 0.02; done\necho ocf-exit-reason:as planned >&2; exit 6\n",
    );
    let mut call = bench.call("slow", "start", 60_000);
    call.name = "5.17.3".into();
    let runner = bench.runner.clone();
    let other = call.clone();
    let run = tokio::spawn(async move { runner.run(RunId(7), other).await });
    bench.wait_for_file("begun").await;
    run.abort();

    // A new session of the daemon.
    let again = bench.second_session();
    let found = again.inventory().await;
    assert_eq!(found.len(), 1);
    assert_eq!(found[0].call, call);
    assert_eq!(found[0].result, None);
    bench.touch("go");
    let result = again.finish_found(found[0].run).await;
    assert_eq!(result.outcome, Outcome::Exited(6));
    assert_eq!(result.exit_reason, "as planned");

    // And a third finds the kept result.
    let third = bench.second_session();
    let found = third.inventory().await;
    assert_eq!(found[0].result.as_ref(), Some(&result));
}

/// It has no lease yet, and others may have the service by now. A stop can do no harm.
#[tokio::test]
async fn a_restarted_daemon_begins_no_start_by_itself() {
    let bench = Bench::new("unbegun");
    bench.agent("fine", "#!/bin/sh\ntouch $OCF_RESKEY_here/$1\n");
    let begun = [
        ("start", Outcome::Lost),
        ("promote", Outcome::Lost),
        ("migrate_from", Outcome::Lost),
        ("migrate_to", Outcome::Lost),
        ("reload-agent", Outcome::Lost),
        ("stop", Outcome::Exited(0)),
    ];
    for (number, (action, _)) in begun.iter().enumerate() {
        let mut call = bench.call("fine", action, 60_000);
        call.name = format!("5.17.{number}");
        RunDirectory::begin(&bench.path("runs"), &number.to_string(), &call).expect("a journal");
    }
    let again = bench.second_session();
    for (found, (action, expected)) in again.inventory().await.iter().zip(begun) {
        let result = again.finish_found(found.run).await;
        assert_eq!(result.outcome, expected, "{action}");
        assert_eq!(bench.path(action).exists(), action == "stop", "{action}");
    }
}

/// A `mount` that waits in the kernel takes effect when its disk is back, whichever daemon has ordered the stop. No test can make a process that
/// does not die: the journal says so of one that nobody has signalled.
#[tokio::test]
async fn what_is_left_of_an_earlier_daemons_start_keeps_a_stop_from_succeeding() {
    for was_told in [true, false] {
        let bench = Bench::new("unended");
        bench.agent("fine", "#!/bin/sh\nexit 0\n");
        let mut call = bench.call("fine", "start", 60_000);
        call.name = "5.17.3".into();
        let mut mount = Command::new("sleep").arg("600").spawn().expect("a process");
        let stat = processes::stat(mount.id().cast_signed()).expect("it is there");
        let finished = Finished {
            ended: Ended::TimedOut,
            stdout: String::new(),
            output: String::new(),
            exit_reason: None,
            took_ms: 60_000,
            left: vec![stat.id],
            unkillable: 1,
        };
        let run = RunDirectory::begin(&bench.path("runs"), "1", &call).expect("a journal");
        let jobs = quorate_agents::programs(&bench.surroundings, &call).expect("an agent");
        run.put_job(&jobs[0]).expect("a journal");
        run.take_job().expect("its supervisor takes it");
        run.put_finished(&finished).expect("a journal");
        if was_told {
            run.put_result(&outcome::of(&call, &finished))
                .expect("a journal");
        }

        let again = bench.second_session();
        let found = again.inventory().await;
        if !was_told {
            again.finish_found(found[0].run).await;
        }
        let stop = again.run(RunId(1), bench.call("fine", "stop", 200)).await;
        let probe = again
            .run(RunId(3), bench.call("fine", "monitor", 200))
            .await;
        let is_kept = run.hangs();
        mount.kill().expect("it is ours");
        mount.wait().expect("it ends");
        for result in [stop, probe] {
            assert_eq!(reason(&result), "start-still-blocked", "{result:?}");
        }
        assert!(is_kept && !run.hangs());
        let stop = again
            .run(RunId(2), bench.call("fine", "stop", 60_000))
            .await;
        assert_eq!(stop.outcome, Outcome::Exited(0));
    }
}

/// The machine was busy, and the daemon was killed between asking for a supervisor and the supervisor's first step.
#[tokio::test]
async fn a_supervisor_that_comes_late_begins_nothing() {
    let bench = Bench::new("late");
    bench.agent("fine", "#!/bin/sh\ntouch $OCF_RESKEY_here/ran\n");
    let mut call = bench.call("fine", "start", 60_000);
    call.name = "5.17.3".into();
    let run = RunDirectory::begin(&bench.path("runs"), "1", &call).expect("a journal");
    let jobs = quorate_agents::programs(&bench.surroundings, &call).expect("an agent");
    let _control = run.put_job(&jobs[0]).expect("a journal");

    let again = bench.second_session();
    let found = again.inventory().await;
    assert_eq!(
        again.finish_found(found[0].run).await.outcome,
        Outcome::Lost
    );

    let (program, arguments) = bench.surroundings.supervisor.split_first().expect("one");
    let late = Command::new(program)
        .args(arguments)
        .arg(run.path())
        .status();
    late.expect("it runs");
    assert!(!bench.path("ran").exists());
}

/// Until its end the core begins nothing else for the resource, nor with the fence device.
#[tokio::test]
async fn a_monitor_of_the_dead_daemon_is_told_of_ended_and_forgotten() {
    let bench = Bench::new("forget");
    let marker = format!("89{}", std::process::id());
    let script = format!("#!/bin/sh\ntouch $OCF_RESKEY_here/begun\nsleep {marker}\n");
    bench.agent("slow", &script);
    let call = bench.call("slow", "monitor", 60_000);
    let (runner, other) = (bench.runner.clone(), call.clone());
    let run = tokio::spawn(async move { runner.run(RunId(7), other).await });
    bench.wait_for_file("begun").await;
    run.abort();
    let again = bench.second_session();
    let found = again.inventory().await;
    assert_eq!(found.len(), 1, "{found:?}");
    assert_eq!((&found[0].call, &found[0].result), (&call, &None));
    let result = again.finish_found(found[0].run).await;
    assert_eq!(result.outcome, Outcome::Lost);
    assert_eq!(common::processes_with_argument(&marker), 0);
    assert_eq!(bench.second_session().inventory().await, []);
}

/// The system does not come back from loading a program whose disk is dead, and the supervisor waits with it. A stopped one stands in for
/// that.
struct Stuck {
    bench: Bench,
    marker: String,
    /// Hangs until the service was started.
    monitor: AgentCall,
}

impl Stuck {
    async fn new(name: &str, number: u32) -> Self {
        let bench = Bench::with(name, |surroundings, directory| {
            surroundings.ocf_root = directory.join("ocf");
            surroundings.killed_within = Duration::ZERO;
        });
        let marker = format!("{number}{}", std::process::id());
        let script = format!(
            "#!/bin/sh\ncd $OCF_RESKEY_here\ntest $1 = start && touch started\ntest -e started && exit 0\n\
             echo $PPID >pid\nkill -STOP $PPID\nsleep {marker}\n"
        );
        bench.agent("stuck", &script);
        let monitor = AgentCall {
            interval_ms: 10_000,
            ..bench.call("stuck", "monitor", 5_000)
        };
        let result = bench.run_call(monitor.clone()).await;
        assert_eq!(result.outcome, Outcome::TimedOut, "{result:?}");
        assert_eq!(reason(&result), "agent-unkillable", "{result:?}");
        Self {
            bench,
            marker,
            monitor,
        }
    }

    /// The disk is back: a session of the daemon that has the time for it sees the end.
    async fn goes_on(self) {
        let patient = Runner::open(Surroundings {
            killed_within: Duration::from_secs(600),
            ..self.bench.surroundings.clone()
        });
        let patient = patient.expect("a runner");
        let found = patient.inventory().await;
        assert_eq!(found.len(), 1, "{found:?}");
        let supervisor = std::fs::read_to_string(self.bench.path("pid")).expect("a number");
        let goes_on = Command::new("kill")
            .args(["-CONT", supervisor.trim()])
            .status();
        assert!(goes_on.expect("it runs").success());
        patient.finish_found(found[0].run).await;
        assert_eq!(common::processes_with_argument(&self.marker), 0);
        assert_eq!(self.bench.second_session().inventory().await, []);
    }
}

#[tokio::test]
async fn a_supervisor_that_hangs_is_not_waited_for() {
    let stuck = Stuck::new("stuck", 87).await;
    // It is there, and the next session of the daemon is not told otherwise. The core begins nothing for the resource until its end is told.
    let again = stuck.bench.second_session();
    let found = again.inventory().await;
    assert_eq!(found.len(), 1, "{found:?}");
    let result = again.finish_found(found[0].run).await;
    assert_eq!(result.outcome, Outcome::Lost, "{result:?}");
    // Another one would hang beside it.
    for runner in [&stuck.bench.runner, &again] {
        let result = runner.run(RunId(7), stuck.monitor.clone()).await;
        assert_eq!(result.outcome, Outcome::TimedOut, "{result:?}");
        assert_eq!(reason(&result), "earlier-call-blocked", "{result:?}");
    }
    stuck.goes_on().await;
}

/// The stop found nothing mounted, and another host mounted it. This one's `mount` went on when the disk was back.
#[tokio::test]
async fn a_stop_does_not_succeed_while_the_start_hangs_in_the_kernel() {
    let bench = Bench::with("unended", |surroundings, directory| {
        surroundings.ocf_root = directory.join("ocf");
        surroundings.killed_within = Duration::ZERO;
    });
    let script = "#!/bin/sh\ntest $1 = start || exit 0\necho $PPID >$OCF_RESKEY_here/pid\nkill -STOP $PPID\n";
    bench.agent("mount", script);
    let start = bench.run("mount", "start", 5_000).await;
    assert_eq!(start.outcome, Outcome::TimedOut, "{start:?}");
    let early = bench.run("mount", "stop", 200).await;
    let supervisor = std::fs::read_to_string(bench.path("pid")).expect("a number");
    let goes_on = Command::new("kill")
        .args(["-CONT", supervisor.trim()])
        .status();
    assert!(goes_on.expect("it runs").success());
    assert_eq!(reason(&early), "start-still-blocked", "{early:?}");
    let late = bench.run("mount", "stop", 60_000).await;
    assert_eq!(late.outcome, Outcome::Exited(0), "{late:?}");
}

/// An agent on a dead network file system: whoever opens it does not come back. A named pipe that nobody writes to stands in for that. This
/// runtime has one thread, as the daemon's has.
#[tokio::test]
async fn an_agent_that_cannot_be_read_holds_up_no_other() {
    let bench = Bench::with("unread", |surroundings, directory| {
        surroundings.ocf_root = directory.join("ocf");
        surroundings.tools = Some(directory.join("tools"));
    });
    bench.agent("fine", "#!/bin/sh\nexit 0\n");
    let dead = bench.path("ocf/resource.d/test/dead");
    let made = Command::new("mkfifo").arg(&dead).status();
    assert!(made.expect("it runs").success());
    let monitor = AgentCall {
        interval_ms: 10_000,
        ..bench.call("dead", "monitor", 300)
    };
    let endless = bench.call("dead", "stop", 600_000);
    let stopping = tokio::spawn(bench.runner.run(RunId(1_000), endless));
    let (hung, fine) = tokio::join!(
        bench.run_call(monitor.clone()),
        bench.run("fine", "start", 60_000)
    );
    assert_eq!(fine.outcome, Outcome::Exited(0), "{fine:?}");
    assert_eq!(hung.outcome, Outcome::TimedOut, "{hung:?}");
    assert_eq!(reason(&hung), "agent-unreadable", "{hung:?}");
    // Each further one would leave another thread behind.
    let again = bench.run_call(monitor.clone()).await;
    assert_eq!(reason(&again), "earlier-call-blocked", "{again:?}");
    bench.runner.kill(RunId(1_000));
    let killed = stopping.await.expect("no panic");
    assert_eq!(killed.outcome, Outcome::TimedOut, "{killed:?}");
}

/// What hangs says nothing of a service that was started after it.
#[tokio::test]
async fn a_monitor_that_hung_is_begun_again_after_a_start() {
    let stuck = Stuck::new("restarted", 85).await;
    let start = stuck.bench.run("stuck", "start", 60_000).await;
    assert_eq!(start.outcome, Outcome::Exited(0), "{start:?}");
    let result = stuck.bench.run_call(stuck.monitor.clone()).await;
    assert_eq!(result.outcome, Outcome::Exited(0), "{result:?}");
    stuck.goes_on().await;
}

/// The host leaves its cluster: the next one has actions of the same names, and is told of none of these.
#[tokio::test]
async fn a_journal_is_cleared_with_all_that_is_at_work() {
    let bench = Bench::new("clear");
    let marker = format!("88{}", std::process::id());
    let script = format!("#!/bin/sh\ntouch $OCF_RESKEY_here/begun\nsetsid sleep {marker}\n");
    bench.agent("slow", &script);
    bench.agent("fine", "#!/bin/sh\nexit 0\n");
    let named = |agent, name: &str| AgentCall {
        name: name.into(),
        ..bench.call(agent, "start", 60_000)
    };
    bench.run_call(named("fine", "1.1.1")).await;
    let (runner, call) = (bench.runner.clone(), named("slow", "1.1.2"));
    let run = tokio::spawn(async move { runner.run(RunId(7), call).await });
    bench.wait_for_file("begun").await;
    run.abort();
    let runs = bench.path("runs");
    let clearing = tokio::task::spawn_blocking(move || journal::clear(&runs));
    clearing.await.expect("no panic").expect("cleared");
    assert_eq!(common::processes_with_argument(&marker), 0);
    assert_eq!(bench.second_session().inventory().await, []);
}

/// Says that the test has mounts of its own, which go with it.
const INSIDE: &str = "QUORATE_TEST_OWN_MOUNTS";

#[tokio::test]
async fn journal_on_a_full_or_read_only_disk() {
    if std::env::var_os(INSIDE).is_none() {
        return in_own_mounts("journal_on_a_full_or_read_only_disk");
    }
    let bench = Bench::new("journal");
    bench.agent("fine", "#!/bin/sh\ntouch $OCF_RESKEY_here/ran\n");
    let runs = bench.path("runs");
    let mount = |program: &str, words: &[&str]| {
        let status = Command::new(program).args(words).arg(&runs).status();
        assert!(status.expect("it runs").success(), "{program} {words:?}");
    };
    mount("mount", &["-t", "tmpfs", "-o", "size=256k", "tmpfs"]);
    let filler = runs.join("filler");
    let mut file = File::create(&filler).expect("there is room");
    while file.write_all(&[0; 4096]).is_ok() {}
    // What is open for writing keeps a file system from becoming read-only.
    drop(file);
    for why in ["No space left", "Read-only file system"] {
        // The service may be running: that it was not looked at does not say that it is not installed.
        for action in ["start", "monitor"] {
            let result = bench.run("fine", action, 60_000).await;
            assert_eq!(result.outcome, Outcome::Exited(1));
            assert_eq!(reason(&result), "journal-unwritable", "{result:?}");
            assert!(result.exit_reason.contains(why), "{result:?}");
        }
        // All services of the host would be taken for failed at once.
        let recurring = AgentCall {
            interval_ms: 10_000,
            ..bench.call("fine", "monitor", 60_000)
        };
        assert_eq!(bench.run_call(recurring).await.outcome, Outcome::Lost);
        // "Not run" would say that the device has no power state to read.
        let state = bench.run_call(fence("fence_dummy", "power-status")).await;
        assert_eq!(state.outcome, Outcome::Exited(1), "{state:?}");
        assert!(state.exit_reason.contains(why), "{state:?}");
        assert!(!bench.path("ran").exists());
        if why == "No space left" {
            let left = std::fs::read_dir(&runs).expect("it is there").flatten();
            let left: Vec<_> = left.map(|entry| entry.path()).collect();
            assert_eq!(left, [filler.as_path()]);
            std::fs::remove_file(&filler).expect("it is there");
            mount("mount", &["-o", "remount,ro"]);
        }
    }
    // It was for want of that alone.
    mount("mount", &["-o", "remount,rw"]);
    let result = bench.run("fine", "start", 60_000).await;
    assert_eq!(result.outcome, Outcome::Exited(0));
    assert!(bench.path("ran").exists());
    mount("umount", &["--lazy"]);
}

/// Runs one of these tests again where it may mount what it likes.
fn in_own_mounts(test: &str) {
    let unshare = |program: &Path| {
        let mut command = Command::new("unshare");
        command.arg("--mount").arg(program).env(INSIDE, "1");
        command
    };
    if !unshare(Path::new("true"))
        .status()
        .is_ok_and(|status| status.success())
    {
        eprintln!("SKIPPED: this test needs root and mount namespaces");
        return;
    }
    let own = std::env::current_exe().expect("this program");
    let output = unshare(&own)
        .args([&format!("bad_days::{test}"), "--exact", "--nocapture"])
        .output()
        .expect("it runs");
    let said = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success() && said.contains("1 passed"),
        "{said}"
    );
}

#[tokio::test]
async fn a_machine_that_can_start_no_process() {
    let bench = Bench::with("nofork", |surroundings, directory| {
        surroundings.ocf_root = directory.join("ocf");
        surroundings.supervisor = vec!["/nonexistent/supervisor".into()];
    });
    bench.agent("fine", "#!/bin/sh\ntouch $OCF_RESKEY_here/ran\n");
    let result = bench.run("fine", "monitor", 60_000).await;
    assert_eq!(result.outcome, Outcome::Exited(1));
    assert_eq!(reason(&result), "supervisor-not-started", "{result:?}");
    // A fence device that was not called has switched nothing.
    let off = bench.run_call(fence("fence_dummy", "off")).await;
    assert_eq!(off.outcome, Outcome::NotRun, "{off:?}");
    // Nor has it said that it has no power state to read.
    let state = bench.run_call(fence("fence_dummy", "power-status")).await;
    assert_eq!(state.outcome, Outcome::Exited(1), "{state:?}");
    let why = "cannot start the agent's supervisor";
    assert!(state.exit_reason.contains(why), "{state:?}");
}

/// Its supervisor could not look after it.
#[tokio::test]
async fn a_machine_that_can_start_no_thread() {
    let bench = Bench::with("nothread", |surroundings, directory| {
        surroundings.ocf_root = directory.join("ocf");
        // No address space has room for a stack like that.
        let without = ["/usr/bin/env", "RUST_MIN_STACK=1000000000000000"].map(Into::into);
        surroundings.supervisor.splice(..0, without);
    });
    bench.agent("fine", "#!/bin/sh\ntouch $OCF_RESKEY_here/ran\n");
    let result = bench.run("fine", "start", 60_000).await;
    assert_eq!(result.outcome, Outcome::Exited(1));
    assert!(
        result.exit_reason.contains("failed to create a thread"),
        "{}",
        result.exit_reason
    );
    assert!(!bench.path("ran").exists());
}
