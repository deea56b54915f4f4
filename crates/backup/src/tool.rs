//! Child processes that end with their owner, and whose last words explain a failure.

use std::collections::VecDeque;
use std::io::{BufRead, BufReader, Read};
use std::process::{Child, ChildStdin, ChildStdout, Command, ExitStatus, Stdio};
use std::thread::JoinHandle;

use crate::{Error, Result};

/// How much of standard error is kept.
const LINES_MAX: usize = 60;
const LINE_BYTES_MAX: u64 = 1000;

/// A running child. Dropping it kills the child.
pub struct Tool {
    name: String,
    child: Child,
    errors: Option<JoinHandle<VecDeque<String>>>,
}

/// A command without input, in the C locale.
pub fn command(words: &[impl AsRef<std::ffi::OsStr>]) -> Command {
    let mut command = Command::new(words.first().map_or("".as_ref(), AsRef::as_ref));
    command.args(words.iter().skip(1));
    command.stdin(Stdio::null()).stdout(Stdio::null());
    command.env("LC_ALL", "C.UTF-8");
    command
}

/// Runs a command to its end, and returns its output.
pub fn output(command: &mut Command) -> Result<Vec<u8>> {
    let mut tool = Tool::spawn(command.stdout(Stdio::piped()))?;
    let mut bytes = Vec::new();
    let read = tool.stdout().read_to_end(&mut bytes);
    tool.finish()?;
    read.map_err(Error::failed)?;
    Ok(bytes)
}

fn last_lines(input: impl Read, is_kept: fn(&str) -> bool) -> VecDeque<String> {
    let (mut input, mut lines, mut line) = (BufReader::new(input), VecDeque::new(), Vec::new());
    while let Ok(1..) = (&mut input)
        .take(LINE_BYTES_MAX)
        .read_until(b'\n', &mut line)
    {
        lines.push_back(String::from_utf8_lossy(&line).trim_end().to_owned());
        if lines.len() > LINES_MAX {
            lines.remove(is_kept(&lines[0]).into());
        }
        line.clear();
    }
    lines
}

/// The lines of a log that most likely name the cause of a failure.
pub fn cause(log: &str) -> String {
    let is_noise = |line: &&str| line.is_empty() || line.contains("report unexpected");
    let lines = Vec::from_iter(log.lines().filter(|line| !is_noise(line)));
    let is_error = |line: &&&str| {
        let line = line.to_lowercase();
        line.contains("error") || line.contains("failed")
    };
    match Vec::from_iter(lines.iter().filter(is_error).take(2).copied()) {
        errors if errors.is_empty() => lines.last().copied().unwrap_or_default().to_owned(),
        errors => errors.join("; "),
    }
}

impl Tool {
    /// The command must be dropped afterwards if it has another tool's pipe, which it keeps open.
    pub fn spawn(command: &mut Command) -> Result<Self> {
        Self::spawn_keeping(command, |_| false)
    }

    /// The same, and the first line of standard error that `is_kept` stays before its last ones.
    pub fn spawn_keeping(command: &mut Command, is_kept: fn(&str) -> bool) -> Result<Self> {
        let name = command.get_program().to_string_lossy().into_owned();
        let mut child = command.stderr(Stdio::piped()).spawn().map_err(|error| {
            Error::failed(format!("cannot run `{name}`: {error}"))
                .help("install the program's package")
        })?;
        let errors = child.stderr.take();
        let errors = errors.map(|it| std::thread::spawn(move || last_lines(it, is_kept)));
        Ok(Self {
            name,
            child,
            errors,
        })
    }

    /// A tool that reads `input`, and writes to a pipe.
    pub fn filter(words: &[impl AsRef<std::ffi::OsStr>], input: impl Into<Stdio>) -> Result<Self> {
        Self::spawn(command(words).stdin(input).stdout(Stdio::piped()))
    }

    /// Its input, which must be a pipe.
    pub fn stdin(&mut self) -> ChildStdin {
        self.child.stdin.take().expect("the input is a pipe")
    }

    /// Its output, which must be a pipe.
    pub fn stdout(&mut self) -> ChildStdout {
        let pipe = self.child.stdout.take().expect("the output is a pipe");
        // Fewer context switches. The default size works too.
        let _ = rustix::pipe::fcntl_setpipe_size(&pipe, 1 << 20);
        pipe
    }

    /// Waits for its end. Returns its status and the end of its standard error.
    pub fn wait(mut self) -> Result<(ExitStatus, String)> {
        let status = self.child.wait().map_err(Error::failed)?;
        let lines = self.errors.take().and_then(|it| it.join().ok());
        Ok((status, Vec::from(lines.unwrap_or_default()).join("\n")))
    }

    /// Waits for its success. Returns the end of its standard error.
    pub fn finish(self) -> Result<String> {
        let name = self.name.clone();
        match self.wait()? {
            (status, log) if status.success() => Ok(log),
            (status, log) => Err(Error::failed(format!(
                "{name} failed ({status}): {}",
                cause(&log)
            ))),
        }
    }
}

impl Drop for Tool {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
