//! Hosts that differ from Debian 12: other directories, kernels without pidfd, init scripts.

use crate::common;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use common::Bench;
use common::reason;
use quorate_agents::processes;
use quorate_core::api::event::{AgentCall, Outcome};
use rustix::io::Errno;
use rustix::process::{Pid, PidfdFlags, Signal, getpid, kill_process, pidfd_open};

fn install(path: &Path, script: &str) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, format!("#!/bin/sh\n{script}\n")).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
}

#[tokio::test]
async fn agents_and_plugins_are_found_under_lib64_and_libexec() {
    for directory in ["usr/lib64", "usr/libexec"] {
        let bench = Bench::with("elsewhere", |surroundings, root| {
            surroundings.ocf_root = root.join("usr/lib/ocf");
            surroundings.stonith_plugins = root.join("usr/lib/stonith/plugins");
            surroundings.fence_agents = root.join("usr/sbin");
        });
        // Quorate's own package creates the usual directory on every distribution.
        fs::create_dir_all(bench.path("usr/lib/ocf/resource.d/test")).unwrap();
        let there = bench.path(directory);
        install(&there.join("ocf/lib/heartbeat/ocf-shellfuncs"), "code=8");
        install(
            &there.join("ocf/resource.d/test/service"),
            ". $OCF_ROOT/lib/heartbeat/ocf-shellfuncs\n\
             test $1 = meta-data && echo '<resource-agent name=\"x\"/>' && exit 0\nexit $code",
        );
        let result = bench.run("service", "monitor", 60_000).await;
        assert_eq!(result.outcome, Outcome::Exited(8), "{result:?}");

        for (agent, file) in [
            ("external/switch", "stonith/plugins/external/switch"),
            ("fence_switch", "fence_switch"),
        ] {
            install(&there.join(file), "echo '<resource-agent name=\"x\"/>'");
            let call = AgentCall {
                class: "stonith".into(),
                provider: None,
                ..bench.call(agent, "monitor", 60_000)
            };
            let result = bench.run_call(call).await;
            assert_eq!(result.outcome, Outcome::Exited(0), "{agent}: {result:?}");
        }
    }
}

/// A probe that returns OCF code 4 counts as "cannot run here", so the resource would start on a second node.
#[tokio::test]
async fn an_init_script_that_cannot_tell_its_status_has_failed() {
    let bench = Bench::with("lsb", |surroundings, root| {
        surroundings.init_scripts = root.join("init.d");
    });
    install(&bench.path("init.d/service"), "exit 4");
    let call = AgentCall {
        class: "lsb".into(),
        provider: None,
        ..bench.call("service", "monitor", 60_000)
    };
    let result = bench.run_call(call).await;
    assert_eq!(result.outcome, Outcome::Exited(1));
    assert_eq!(reason(&result), "init-script-failed", "{result:?}");
}

/// Makes `pidfd_open` fail as it does before Linux 5.3, for this thread and everything that it starts.
fn remove_pidfd() {
    #[repr(C)]
    struct Instruction(u16, u8, u8, u32);
    #[repr(C)]
    struct Program(u16, *const Instruction);
    unsafe extern "C" {
        fn prctl(option: std::ffi::c_int, ...) -> std::ffi::c_int;
    }
    const PR_SET_SECCOMP: std::ffi::c_int = 22;
    const MODE_FILTER: std::ffi::c_ulong = 2;
    const PIDFD_OPEN: u32 = 434;
    let no_such_call = 0x0005_0000 | Errno::NOSYS.raw_os_error().unsigned_abs();
    // Load the call's number; if it is `pidfd_open`, return the error; otherwise allow the call.
    let filter = [
        Instruction(0x20, 0, 0, 0),
        Instruction(0x15, 0, 1, PIDFD_OPEN),
        Instruction(0x06, 0, 0, no_such_call),
        Instruction(0x06, 0, 0, 0x7fff_0000),
    ];
    let program = Program(4, filter.as_ptr());
    rustix::thread::set_no_new_privs(true).unwrap();
    // SAFETY: `program` has the layout of `sock_fprog`, and it and the filter outlive the call.
    let result = unsafe { prctl(PR_SET_SECCOMP, MODE_FILTER, &raw const program) };
    assert_eq!(result, 0, "{}", std::io::Error::last_os_error());
    let opened = pidfd_open(getpid(), PidfdFlags::empty());
    assert_eq!(opened.err(), Some(Errno::NOSYS));
}

#[tokio::test]
async fn without_pidfd_agents_run_and_their_processes_are_watched() {
    remove_pidfd();
    let bench = Bench::new("nopidfd");
    bench.agent(
        "service",
        "#!/bin/sh\ncase $1 in\n\
         start) setsid sleep 600 </dev/null >/dev/null 2>&1 & echo $! >$OCF_RESKEY_here/pid;;\n\
         monitor) exit 7;;\n\
         hang) exec sleep 600;;\nesac\n",
    );
    let mut exits = bench.runner.exits().unwrap();
    for (action, timeout_ms, outcome) in [
        ("monitor", 60_000, Outcome::Exited(7)),
        ("hang", 300, Outcome::TimedOut),
        ("start", 60_000, Outcome::Exited(0)),
    ] {
        let result = bench.run("service", action, timeout_ms).await;
        assert_eq!(result.outcome, outcome, "{action}: {result:?}");
    }
    let pid = fs::read_to_string(bench.path("pid")).unwrap();
    let pid = Pid::from_raw(pid.trim().parse().unwrap()).unwrap();
    kill_process(pid, Signal::KILL).unwrap();
    let exited = tokio::time::timeout(Duration::from_secs(60), exits.recv()).await;
    assert_eq!(exited.unwrap().as_deref(), Some("thing"));

    let mut child = Command::new("sleep").arg("0.5").spawn().unwrap();
    let process = processes::stat(child.id().try_into().unwrap()).unwrap().id;
    assert!(process.exits_within(Duration::from_secs(60)));
    child.wait().unwrap();
}
