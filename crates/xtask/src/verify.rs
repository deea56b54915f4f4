//! `cargo xtask test` and `cargo xtask verify`: what a change must pass.

use std::path::Path;
use std::process::{Command, ExitCode, Stdio};
use std::time::Instant;

use quorate_testing::Data;

use crate::runner::{self, Told};
use crate::{install, sim};

/// Seeds of the simulator that no change may break.
const SEEDS: &str = "0..400";

/// Seeded bugs, each for another checker. All of them take an hour: `cargo xtask sim --bugs`.
const QUICK_BUGS: [&str; 6] = [
    "runs-twice",
    "start-before-stop",
    "fencing-not-awaited",
    "failed-start-releases",
    "R2-always-eligible",
    "monitors-forgotten",
];

/// Tests whose names contain one of these run only with `--all`. A new slow test goes into a module named `slow`. One real failover of each
/// service stays among the default tests.
const SLOW: [&str; 23] = [
    "slow::",
    "a_daemon_that_dies_again_and_again_stops_what_it_runs_in_time",
    "crmsh_makes_the_same_of_every_construct",
    "the_authority_is_replaced_without_a_server_that_is_away",
    "who_cannot_sign_has_a_server_renew_its_certificate",
    "a_commit_takes_one_round_trip_and_remote_members_do_not_slow_it",
    "clusters_without_faults_start_everything_and_fence_nobody",
    "a_failover_much_slower_than_the_last_start_fails_the_drill",
    "a_takeover_by_hand_loses_no_row",
    "search::nor_has_it_two_when_one_of_them_dies",
    "shrink::tests::what_is_left_is_what_the_violation_needs",
    "a_machine_that_should_be_off_and_is_not_told_of",
    "the_installed_crm_simulate_says_the_same",
    "search::from_three_voters_to_a_survivor_that_leads_alone_nothing_is_lost",
    "search::the_witness_may_leave_while_a_daemon_is_restarted",
    "search::what_one_of_three_runs_has_one_owner",
    "search::without_the_librarys_rule_so_does_one_that_comes_back",
    "a_newcomer_gets_through_by_copying_the_lines",
    "a_real_watchdog_resets_who_dies_or_hangs_and_nobody_else",
    "drills_are_judged_on_real_hosts",
    "equal_brokers_survive_one",
    "galera_survives_a_host",
    "the_document_runs_as_it_stands",
];

/// Arguments of `cargo xtask test`.
#[derive(Debug, clap::Args)]
pub struct Test {
    /// A test that finds nothing to test with has failed, but for a few of which that is expected.
    #[arg(long)]
    strict: bool,
    /// Also run the slow tests and fresh simulator seeds.
    #[arg(long)]
    all: bool,
}

/// Checks format and lints and runs the tests, installing what they need first. Ends with what was not tested and why, and a last line
/// that counts: each step before the tests' own counts as one.
pub fn test(arguments: &Test) -> ExitCode {
    let started = Instant::now();
    let mut before = Told::default();
    let mut packages = [
        &install::PACKAGES[..],
        &install::GALERA_PACKAGES,
        &["mypy", "node-typescript", "shellcheck"],
    ]
    .concat();
    if arguments.all {
        packages.extend(install::OPENSTACK_PACKAGES);
        packages.extend(quorate_e2e::packages::BARE_PACKAGES);
        packages.extend(install::CONTRIB_PACKAGES);
        packages.extend(install::CONSOLE_PACKAGES);
        packages.extend(install::PEER_PACKAGES);
        packages.extend(install::POSTGRESQL_PACKAGES);
    }
    if let Err(problem) = install::ensure(&packages) {
        // Those tests say themselves that they were skipped, and why.
        eprintln!("SKIPPED: the tests that need these: {problem}");
    }
    install::ensure_token_client();
    if arguments.all {
        install::ensure_virtual_machines();
        install::ensure_salt();
    }
    install::ensure_lint_tools();
    before.count(step("format", cargo(&["fmt", "--all", "--check"])));
    let mut clippy = cargo(&["clippy", "--workspace", "--all-targets"]);
    clippy.args(["--", "-D", "warnings"]);
    before.count(step("clippy", clippy));
    let mut mypy = Command::new("/usr/bin/mypy");
    mypy.args([
        "--strict",
        "--ignore-missing-imports",
        "--no-site-packages",
        "--cache-dir=target/mypy",
    ]);
    mypy.args([
        "crates/e2e/assets/openstack_client.py",
        "crates/e2e/assets/redfish.py",
        "crates/e2e/assets/revoke.py",
        "contrib/salt/_states/quorate.py",
    ]);
    before.count(step("Python types", mypy));
    let mut tsc = Command::new("/usr/bin/tsc");
    tsc.args(["--project", "crates/console/src/web/assets"]);
    before.count(step("JavaScript types", tsc));
    let mut shellcheck = Command::new("find");
    shellcheck.args([
        "crates/site",
        "-name",
        "*.sh",
        "-exec",
        "shellcheck",
        "{}",
        "+",
    ]);
    before.count(step("scripts of `up`", shellcheck));
    // This also builds the program that the lab's tests put onto hosts.
    let is_built = step("build", cargo(&["test", "--workspace", "--no-run"]));
    before.count(is_built);
    if !is_built {
        runner::close(&before);
        return ExitCode::FAILURE;
    }
    before.count(step(
        "documentation tests",
        cargo(&["test", "--workspace", "--doc", "--quiet"]),
    ));
    // The same seeds every time: what breaks one of them is the change.
    let profile = if arguments.all { "sim" } else { "sim-quick" };
    let mut seeds = sim::command(profile);
    seeds.args(["--seeds", SEEDS]);
    before.count(step("simulator: seeds that must pass", seeds));
    // Checkers that find nothing prove nothing: each of these is found within a few seeds, or the checkers are blind.
    let mut bugs = sim::command(profile);
    bugs.args(["--seeds", "0..1", "--bugs", "--bug-seeds", "300"]);
    bugs.args(QUICK_BUGS.iter().flat_map(|bug| ["--bug", bug]));
    before.count(step("simulator: bugs that must be found", bugs));
    // Their result differs from run to run, so they are not part of the default tests. The seeds are printed for a replay. A service that
    // starts late does not fail the run; a resource that is active on two nodes or a lost change does.
    if arguments.all {
        let mut fresh = cargo(&["xtask", "sim", "--fresh", "1000"]);
        fresh.args(["--minutes", "2", "--grave"]);
        before.count(step(
            "simulator: fresh seeds, for two minutes at most",
            fresh,
        ));
    }
    if arguments.all {
        let storage = cargo(&[
            "xtask",
            "demo",
            "--storage",
            "--report",
            "target/storage.html",
        ]);
        before.count(step("shared disks in virtual machines", storage));
    }
    let has_cases = Data::Conformance.find().is_some();
    if has_cases {
        before.count(step("recorded decisions", cargo(&["xtask", "conformance"])));
    }
    println!("== tests");
    let begun = Instant::now();
    let mut told = runner::run(if arguments.all { &[] } else { &SLOW });
    took("tests", begun);
    told.passed += before.passed;
    told.failed += before.failed;
    if !has_cases {
        let tests = told.skipped.entry(Data::Conformance.absence()).or_default();
        tests.push("all recorded decisions".to_owned());
    }
    if arguments.strict {
        told.allow_expected_only();
    }
    took("everything", started);
    if !arguments.all {
        println!("The slow tests were not run: `cargo xtask test --all` includes them.");
    }
    runner::close(&told);
    exit(told.failed == 0)
}

/// Everything that a change must pass; reads the working tree only.
pub fn verify() -> ExitCode {
    let steps: [(&str, Command); 2] = [
        ("documentation", {
            let mut command = cargo(&["doc", "--workspace", "--no-deps", "--quiet"]);
            command.env("RUSTDOCFLAGS", "-D warnings");
            command
        }),
        // A workspace of its own; `cargo xtask fuzz` runs them.
        ("fuzz targets", {
            let mut command = cargo(&["check", "--quiet", "--manifest-path", "fuzz/Cargo.toml"]);
            command.env("CARGO_TARGET_DIR", "target/fuzz");
            // Nothing is linked: its library need not be built, which takes a C++ compiler.
            command.env("CUSTOM_LIBFUZZER_PATH", "/nowhere/libfuzzer.a");
            command
        }),
    ];
    let mut failed = Vec::new();
    for (name, command) in steps {
        if !step(name, command) {
            failed.push(name);
        }
    }
    if !dependencies() {
        failed.push("dependencies");
    }
    if test(&Test {
        strict: false,
        all: true,
    }) != ExitCode::SUCCESS
    {
        failed.push("tests");
    }
    if failed.is_empty() {
        println!("verified");
        return ExitCode::SUCCESS;
    }
    eprintln!("not verified: {} failed", failed.join(", "));
    ExitCode::FAILURE
}

/// Licences, sources and bans of all dependencies; advisories where their database can be reached.
fn dependencies() -> bool {
    if tool("deny").is_none() {
        eprintln!("SKIPPED: dependencies: cargo-deny is not there and could not be installed");
        return true;
    }
    let deny = |what: &[&str]| {
        let mut command = tool("deny").expect("it was there a moment ago");
        command.args([
            "--workspace",
            "--log-level",
            "error",
            "check",
            "--hide-inclusion-graph",
        ]);
        command.args(what);
        command
    };
    let sound = step("dependencies", deny(&["bans", "licenses", "sources"]));
    let mut advisories = deny(&["advisories"]);
    let output = advisories.stdin(Stdio::null()).output();
    match output {
        Ok(output) if output.status.success() => println!("advisories: none"),
        Ok(output) => {
            let text = String::from_utf8_lossy(&output.stderr).into_owned();
            if text.contains("failed to fetch advisory database") || text.contains("failed to load")
            {
                println!("SKIPPED: advisories: their database cannot be reached");
            } else {
                eprintln!("advisories:\n{text}");
                return false;
            }
        }
        Err(error) => println!("SKIPPED: advisories: {error}"),
    }
    sound
}

/// What cargo runs as `cargo NAME`, installed into `target/` when the machine has none.
pub fn tool(name: &str) -> Option<Command> {
    let is_there = cargo(&[name, "--version"])
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status()
        .is_ok_and(|status| status.success());
    if is_there {
        return Some(cargo(&[name]));
    }
    let root = Path::new("target/tools");
    let package = format!("cargo-{name}");
    let program = root.join("bin").join(&package);
    if !program.exists() {
        println!(
            "{package} is not installed: it is compiled into {}, once, which takes minutes",
            root.display()
        );
        let mut install = cargo(&["install", "--quiet", "--locked", &package, "--root"]);
        install.arg(root);
        step(&package, install);
    }
    program.exists().then(|| {
        let mut command = Command::new(program);
        command.arg(name);
        command
    })
}

/// Cargo, the one that runs this.
pub fn cargo(words: &[&str]) -> Command {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args(words);
    command
}

fn step(name: &str, mut command: Command) -> bool {
    println!("== {name}");
    let begun = Instant::now();
    let status = command.stdin(Stdio::null()).status();
    took(name, begun);
    match status {
        Ok(status) if status.success() => true,
        Ok(status) => {
            eprintln!("{name}: failed ({status})");
            false
        }
        Err(error) => {
            eprintln!("{name}: cannot be run: {error}");
            false
        }
    }
}

fn took(name: &str, begun: Instant) {
    println!("== {name}: {} s", begun.elapsed().as_secs());
}

fn exit(passed: bool) -> ExitCode {
    if passed {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}
