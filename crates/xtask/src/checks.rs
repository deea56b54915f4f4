//! What a change must pass beside the tests: lints, simulator seeds, and the checks before a release.

use std::path::Path;
use std::process::{Command, Stdio};

use quorate_testing::Data;
use quorate_testing::cargo::cargo;

use crate::step::step;
use crate::tally::Tally;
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

/// The format, the lints and the type checkers.
pub fn lints(tally: &mut Tally) {
    if let Err(problem) = install::ensure(&["mypy", "shellcheck"]) {
        eprintln!("error: {problem}");
    }
    install::ensure_lint_tools();
    tally.count(step("format", cargo(&["fmt", "--all", "--check"])));
    let mut clippy = cargo(&["clippy", "--workspace", "--all-targets"]);
    clippy.args(["--", "-D", "warnings"]);
    tally.count(step("clippy", clippy));
    let mut mypy = Command::new("/usr/bin/mypy");
    mypy.args([
        "--strict",
        "--ignore-missing-imports",
        "--no-site-packages",
        "--cache-dir=target/mypy",
    ]);
    mypy.args([
        "crates/e2e/assets/applications/django/models.py",
        "crates/e2e/assets/applications/django/overrides.py",
        "crates/e2e/assets/applications/django/urls.py",
        "crates/e2e/assets/capture.py",
        "crates/e2e/assets/drivers/clear.py",
        "crates/e2e/assets/drivers/connect.py",
        "crates/e2e/assets/inbox.py",
        "crates/e2e/assets/judge.py",
        "crates/e2e/assets/provider.py",
        "crates/e2e/assets/openstack_client.py",
        "crates/e2e/assets/redfish.py",
        "crates/e2e/assets/revoke.py",
        "crates/e2e/assets/strain.py",
        "crates/site/src/services/openstack/keystone/templates/quorate_keystone.py",
        "crates/site/src/services/openstack/templates/quorate_api.py",
        "crates/site/src/services/openstack/templates/sitecustomize.py",
        "contrib/salt/_states/quorate.py",
    ]);
    tally.count(step("Python types", mypy));
    let mut tsc = Command::new("sh");
    tsc.args([
        "-c",
        "npm ci --engine-strict --no-audit --no-fund && npm run --silent check",
    ]);
    tally.count(step("JavaScript types", tsc));
    let mut shellcheck = Command::new("find");
    shellcheck.args([
        "crates/site",
        "crates/e2e/assets/applications",
        "crates/e2e/assets/drivers",
        "crates/e2e/assets/faults.sh",
        "crates/e2e/assets/host.sh",
        "crates/lab/assets/check-machine.sh",
        "-name",
        "*.sh",
        "-exec",
        "shellcheck",
        "{}",
        "+",
    ]);
    tally.count(step("scripts of `up`", shellcheck));
    tally.count(step(
        "documentation tests",
        cargo(&["test", "--workspace", "--doc", "--quiet"]),
    ));
}

/// The simulator's fixed seeds and seeded bugs, and Pacemaker's recorded decisions.
pub fn decisions(tally: &mut Tally) {
    // The same seeds every time: what breaks one of them is the change.
    let profile = "sim-quick";
    let mut seeds = sim::command(profile);
    seeds.args(["--seeds", SEEDS]);
    tally.count(step("simulator: seeds that must pass", seeds));
    // Checkers that find nothing prove nothing: each of these is found within a few seeds, or the checkers are blind.
    let mut bugs = sim::command(profile);
    bugs.args(["--seeds", "0..1", "--bugs", "--bug-seeds", "300"]);
    bugs.args(QUICK_BUGS.iter().flat_map(|bug| ["--bug", bug]));
    tally.count(step("simulator: bugs that must be found", bugs));
    match Data::Conformance.find() {
        Some(_) => tally.count(step("recorded decisions", cargo(&["xtask", "conformance"]))),
        None => tally.skip("all recorded decisions", &Data::Conformance.absence()),
    }
}

/// The API documentation, the fuzz targets and the dependencies.
pub fn release(tally: &mut Tally) {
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
    for (name, command) in steps {
        tally.count(step(name, command));
    }
    tally.count(dependencies());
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
fn tool(name: &str) -> Option<Command> {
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
