//! One timed step of a task.

use std::process::{Command, ExitCode, Stdio};
use std::time::Instant;

pub fn step(name: &str, mut command: Command) -> bool {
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

pub fn took(name: &str, begun: Instant) {
    println!("== {name}: {} s", begun.elapsed().as_secs());
}

pub fn exit(passed: bool) -> ExitCode {
    if passed {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}
