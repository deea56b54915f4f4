//! Why an agent call failed, where Quorate gives the reason instead of the agent.

stored_reasons! {
    /// An operation's exit reason. An agent's own words are `Other`. `output` is empty, or the agent's last line with an introduction.
    ExitReason;
    Missing { program: String } = "agent-missing", "the agent {program} does not exist";
    NotInstalled { agent: String, path: String } = "agent-not-installed", "{agent} is not installed on this host ({path} does not exist)";
    NoInterpreter { program: String } = "no-interpreter", "cannot run {program}: the interpreter on its `#!` line does not exist";
    NoPermission { program: String } = "agent-not-executable",
        "{program} is not executable; run `chmod +x` on it, and check that its file system is not mounted `noexec`";
    NotAProgram { program: String } = "agent-not-a-program", "{program} is not executable: it is not a binary and has no `#!` line";
    Signaled { what: String, signal: String, output: String } = "agent-killed",
        "{what}: the agent was killed by signal {signal}, which Quorate did not send{output}";
    Unkillable { what: String, after: String, count: String } = "agent-unkillable",
        "{what} timed out after {after}, and {count} of its processes cannot be killed (blocked in the kernel, often on a disk or a network \
         file system)";
    TimedOut { what: String, after: String, output: String } = "agent-timed-out",
        "{what} timed out after {after}; the agent and its child processes were killed{output}";
    Unreadable { what: String, after_ms: u64 } = "agent-unreadable",
        "{what} timed out after {after_ms} ms while reading the agent file (often an unresponsive disk or network file system)";
    Cancelled { what: String, after: String } = "agent-cancelled", "{what} was cancelled after {after}; the agent was killed";
    StartBlocked { resource: String } = "start-still-blocked",
        "the start of {resource} is still blocked in the kernel, often on a disk or a network file system, and may complete at any time";
    EarlierBlocked { what: String, who: String } = "earlier-call-blocked",
        "an earlier {what} is still running ({who} is blocked in the kernel, often on a disk or a network file system)";
    NoJournal { journal: String, error: String } = "journal-unwritable", "cannot write the agent journal {journal}: {error}; the agent was not run";
    NoSupervisor { error: String } = "supervisor-not-started", "cannot start the agent's supervisor: {error}";
    SupervisorKilled { what: String } = "supervisor-killed", "{what}: the agent's supervisor was killed, so the result is unknown";
    InitScript { code: String, meaning: String, output: String } = "init-script-failed",
        "the init script exited with code {code} ({meaning}){output}";
    NoSystemd { error: String } = "systemd-unreachable",
        "cannot connect to systemd over D-Bus: {error} (`systemd:` resources require systemd as PID 1 and the dbus package)";
    UnitMissing { unit: String } = "unit-missing", "unit {unit} does not exist on this host";
    UnitMasked { unit: String } = "unit-masked", "unit {unit} is masked; run `systemctl unmask` on it";
    UnitBroken { unit: String, state: String } = "unit-not-loaded", "unit {unit} cannot be loaded ({state}); run `systemd-analyze verify` on it";
    FenceFailed { what: String, device: String, code: String, output: String } = "fence-action-failed",
        "{what} using {device} failed (exit code {code}); {output}";
    FenceListFailed { device: String, code: String, output: String } = "fence-list-failed",
        "{device} could not list the nodes that it controls (exit code {code}); {output}";
    PowerUnknown { device: String, node: String, code: String, output: String } = "power-state-unknown",
        "{device} could not read the power state of {node} (exit code {code}); {output}";
    NoPowerControl = "no-power-control", "its fence devices do not control power; reboot it, and it will be unfenced when it rejoins";
    FenceUnlisted { device: String, node: String, listed: String } = "fence-target-not-listed",
        "{device} was not run for {node}: the plugin lists only these nodes: {listed}";
}
