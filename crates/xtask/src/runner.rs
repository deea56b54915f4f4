//! Builds the test executables, lists their tests, and runs each test in a process of its own.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use quorate_testing::cargo::{cargo, target, workspace};
use serde_json::Value;

use crate::tally::Tally;

/// A passed test gets a line only if it took this long.
const NOTABLE: Duration = Duration::from_secs(5);
/// How much of a failed test's output is printed.
const LAST_LINES: usize = 120;

#[derive(Debug)]
pub struct Test {
    /// `CRATE::PATH` for a unit test, and `CRATE/PATH` for an integration test.
    pub name: String,
    path: String,
    executable: PathBuf,
    directory: PathBuf,
}

/// Builds the programs and the tests of these Cargo targets. Selecting a package would change the dependencies' features, and build them again.
pub fn build(targets: &[&str]) -> io::Result<Vec<Test>> {
    let mut build = cargo(&[
        "test",
        "--workspace",
        "--no-run",
        "--message-format=json-render-diagnostics",
    ]);
    let output = build.args(targets).stderr(Stdio::inherit()).output()?;
    if !output.status.success() {
        return Err(io::Error::other("the tests do not build"));
    }
    let mut tests = Vec::new();
    for line in String::from_utf8_lossy(&output.stdout).lines() {
        let artifact: Value = serde_json::from_str(line).unwrap_or_default();
        let directory = artifact["manifest_path"]
            .as_str()
            .and_then(|it| Path::new(it).parent());
        if let (Some(executable), Some(directory)) = (artifact["executable"].as_str(), directory)
            && artifact["profile"]["test"] == true
        {
            let separator = if artifact["target"]["kind"][0] == "test" {
                "/"
            } else {
                "::"
            };
            tests.extend(list(Path::new(executable), directory, separator)?);
        }
    }
    tests.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(tests)
}

fn list(executable: &Path, directory: &Path, separator: &str) -> io::Result<Vec<Test>> {
    let output = Command::new(executable)
        .args(["--list", "--format=terse"])
        .output()?;
    if !output.status.success() {
        return Err(io::Error::other(format!(
            "{} does not list its tests",
            executable.display()
        )));
    }
    let test = |path: &str| Test {
        name: format!(
            "{}{separator}{path}",
            directory.file_name().unwrap_or_default().display()
        ),
        path: path.to_owned(),
        executable: executable.to_owned(),
        directory: directory.to_owned(),
    };
    let text = String::from_utf8_lossy(&output.stdout);
    Ok(text
        .lines()
        .filter_map(|it| it.strip_suffix(": test"))
        .map(test)
        .collect())
}

/// A command that is killed when it has run for so long that it must be hung.
pub fn guarded(program: &Path, minutes: u64) -> Command {
    let mut command = Command::new("timeout");
    command.args([
        "--foreground",
        "--verbose",
        "--kill-after=20",
        &format!("{minutes}m"),
    ]);
    command.arg(program).stdin(Stdio::null());
    command
}

/// Runs a command with its output in a file. A pipe would stay open for as long as any process that the command has left behind.
pub fn logged(command: &mut Command, log: &Path) -> (bool, String) {
    let mut run = || -> io::Result<_> {
        fs::create_dir_all(log.parent().unwrap_or(log))?;
        let file = File::create(log)?;
        let status = command.stdout(file.try_clone()?).stderr(file).status()?;
        Ok((
            status.success(),
            String::from_utf8_lossy(&fs::read(log)?).into_owned(),
        ))
    };
    run().unwrap_or_else(|error| (false, format!("cannot run it: {error}")))
}

/// Prints the end of the output. After a panic a lab describes its hosts at length, so the lines around the first panic take precedence.
pub fn print_end(output: &str, log: &Path) {
    let lines = Vec::from_iter(output.lines());
    let panic = lines.iter().position(|it| it.contains(" panicked at "));
    let end = panic.map_or(lines.len(), |at| lines.len().min(at + LAST_LINES * 3 / 4));
    println!("{}", lines[end.saturating_sub(LAST_LINES)..end].join("\n"));
    println!("The whole output is in {}", log.display());
}

/// How to run some tests.
#[derive(Debug)]
pub struct Runner {
    pub jobs: usize,
    pub hung_after_minutes: u64,
    /// Gets a file with each test's output.
    pub logs: PathBuf,
    /// For each test's environment.
    pub variable: Option<(&'static str, std::ffi::OsString)>,
}

impl Runner {
    /// For tests without a lab. Most of their time is spent waiting for daemons, so there are more jobs than cores.
    pub fn side_by_side() -> Self {
        Self {
            jobs: (std::thread::available_parallelism().map_or(1, usize::from) * 2).min(16),
            hung_after_minutes: 10,
            logs: target().join("test-logs"),
            variable: None,
        }
    }

    /// Runs all of them, whatever fails. No test is retried.
    pub fn run<'a>(&self, tests: impl Iterator<Item = &'a Test> + Send, tally: &mut Tally) {
        let (queue, tally) = (Mutex::new(tests), Mutex::new(tally));
        let next = || queue.lock().expect("no job panics").next();
        std::thread::scope(|scope| {
            for _ in 0..self.jobs {
                scope
                    .spawn(|| std::iter::from_fn(next).for_each(|test| self.run_one(test, &tally)));
            }
        });
    }

    fn run_one(&self, test: &Test, tally: &Mutex<&mut Tally>) {
        let log = self
            .logs
            .join(test.name.replace('/', "-").replace("::", ".") + ".log");
        let mut command = guarded(&test.executable, self.hung_after_minutes);
        command.args(["--exact", &test.path, "--nocapture", "--quiet"]);
        command
            .current_dir(&test.directory)
            .env("CARGO_MANIFEST_DIR", &test.directory);
        // Otherwise each snapshot test runs `cargo metadata`.
        command
            .env("INSTA_WORKSPACE_ROOT", workspace())
            .envs(self.variable.clone());
        let began = Instant::now();
        let (has_succeeded, output) = logged(&mut command, &log);
        let (took, mut tally) = (began.elapsed(), tally.lock().expect("no job panics"));
        let line = format!("{:4} s  {}", took.as_secs(), test.name);
        if !has_succeeded {
            tally.fail(&test.name);
            println!("FAIL {line}");
            print_end(&output, &log);
        } else if tally.succeed(&test.name, &output) && took >= NOTABLE {
            println!("ok   {line}");
        }
    }
}
