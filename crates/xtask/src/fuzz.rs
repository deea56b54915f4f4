//! `cargo xtask fuzz`: each decoder of what comes from outside gets inputs that reach ever more of its branches.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use clap::Args;

use quorate_testing::cargo::cargo;

/// Where the targets are.
const FUZZ: &str = "fuzz";
/// Apart from everything else: all dependencies are instrumented, too.
const BUILD: &str = "target/fuzz";
/// Has the compiler count branches and comparisons for libFuzzer. A stable one does so.
const INSTRUMENTATION: &str = "--cfg fuzzing -Ccodegen-units=1 -Cpasses=sancov-module \
     -Cllvm-args=-sanitizer-coverage-level=4 -Cllvm-args=-sanitizer-coverage-inline-8bit-counters \
     -Cllvm-args=-sanitizer-coverage-pc-table -Cllvm-args=-sanitizer-coverage-trace-compares";

/// What is fuzzed, and for how long.
#[derive(Debug, Args)]
pub struct Fuzz {
    /// Only these targets: names of files in `fuzz/fuzz_targets` [default: all].
    targets: Vec<String>,
    /// Minutes that all of them take together, the build not counted.
    #[arg(long, default_value_t = 5, value_name = "N")]
    minutes: u64,
}

impl Fuzz {
    /// Builds them, and runs one after the other; all of them, whatever one finds.
    pub fn run(&self) -> ExitCode {
        match self.search() {
            Ok(found) if found.is_empty() => ExitCode::SUCCESS,
            Ok(found) => {
                eprintln!("failed: {}", found.join(", "));
                ExitCode::FAILURE
            }
            Err(error) => {
                eprintln!("error: {error}");
                ExitCode::FAILURE
            }
        }
    }

    /// The targets that failed.
    fn search(&self) -> io::Result<Vec<String>> {
        let targets = self.chosen(&all()?)?;
        let programs = build()?;
        let seconds = (self.minutes * 60 / targets.len() as u64).max(1);
        let mut failed = Vec::new();
        for target in targets {
            println!("== {target}: {seconds} s");
            let program = programs.join(&target);
            if !fuzz(&program, &target, seconds)? {
                eprintln!(
                    "{target}: its input is in {FUZZ}/artifacts/{target}; once more: {} FILE",
                    program.display()
                );
                failed.push(target);
            }
        }
        Ok(failed)
    }

    fn chosen(&self, all: &[String]) -> io::Result<Vec<String>> {
        if self.targets.is_empty() {
            return Ok(all.to_vec());
        }
        match self.targets.iter().find(|name| !all.contains(name)) {
            None => Ok(self.targets.clone()),
            Some(unknown) => Err(io::Error::other(format!(
                "there is no target `{unknown}`; there are {}",
                all.join(", ")
            ))),
        }
    }
}

/// The names of all targets, sorted.
fn all() -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(Path::new(FUZZ).join("fuzz_targets"))? {
        let path = entry?.path();
        names.extend(
            path.file_stem()
                .map(|name| name.to_string_lossy().into_owned()),
        );
    }
    names.sort();
    Ok(names)
}

/// Builds all targets; gives where they are.
fn build() -> io::Result<PathBuf> {
    // Named, so that build scripts and macros are not instrumented: they would not link.
    let about = cargo(&["-vV"]).output()?;
    let about = String::from_utf8_lossy(&about.stdout).into_owned();
    let host = about.lines().find_map(|line| line.strip_prefix("host: "));
    let host = host.ok_or_else(|| io::Error::other("cargo does not say what it builds for"))?;
    println!("== build (minutes, the first time)");
    let manifest = format!("{FUZZ}/Cargo.toml");
    let words = ["build", "--quiet", "--release", "--manifest-path"];
    let built = cargo(&words)
        .args([&manifest, "--target", host])
        .env("CARGO_TARGET_DIR", BUILD)
        .env("RUSTFLAGS", INSTRUMENTATION)
        .status()?;
    match built.success() {
        true => Ok(Path::new(BUILD).join(host).join("release")),
        false => Err(io::Error::other(
            "the targets cannot be built; libFuzzer takes a C++ compiler (apt-get install g++)",
        )),
    }
}

/// Runs a target on what was found before and on its seeds; gives whether nothing broke it.
fn fuzz(program: &Path, target: &str, seconds: u64) -> io::Result<bool> {
    let place = |kind: &str| Path::new(FUZZ).join(kind).join(target);
    let (corpus, artifacts) = (place("corpus"), place("artifacts"));
    let seeds = match target {
        "services" => vec!["examples/galera".into(), "examples/rabbitmq".into()],
        _ => vec![place("seeds")],
    };
    // From nothing no fuzzer finds its way to a signature or a schema.
    if let Some(missing) = seeds.iter().find(|seeds| !seeds.is_dir()) {
        let place = missing.display();
        return Err(io::Error::other(format!(
            "{target} has no seeds: put a valid input into {place}"
        )));
    }
    fs::create_dir_all(&corpus)?;
    fs::create_dir_all(&artifacts)?;
    let status = Command::new(program)
        .arg(corpus)
        .args(&seeds)
        .arg(format!("-artifact_prefix={}/", artifacts.display()))
        .arg(format!("-max_total_time={seconds}"))
        .args(["-verbosity=0", "-print_final_stats=1"])
        .status()?;
    Ok(status.success())
}
