//! A shell that stays open on a host. Most scripts take less time than a new ssh session with its login.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout};

/// It ends each part of an answer, on a line of its own.
const END: &str = "::quorate-end::";

#[derive(Debug)]
pub struct Session {
    child: Child,
    output: BufReader<ChildStdout>,
}

/// What a command has printed, and its exit code.
#[derive(Debug, PartialEq, Eq)]
pub struct Answer {
    pub output: String,
    pub errors: String,
    pub code: Option<i32>,
}

impl Session {
    /// `child` runs `sh`, with pipes.
    pub fn new(mut child: Child) -> Self {
        Self {
            output: BufReader::new(child.stdout.take().expect("it is piped")),
            child,
        }
    }

    pub fn is_open(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }

    /// Runs a command with this input. `None` if the connection has ended.
    pub fn run(&mut self, words: &[&str], input: &str) -> Option<Answer> {
        let (command, input) = (quorate_shell::join(words), quorate_shell::word(input));
        let call = format!(
            "{{ errors=$(printf %s {input} | {command} 2>&1 >&3 3>&-); printf '\\n{END}\\n%s' $? \"$errors\" ''; }} 3>&1\n"
        );
        self.child.stdin.as_mut()?.write_all(call.as_bytes()).ok()?;
        Some(Answer {
            output: self.part()?,
            code: self.part()?.parse().ok(),
            errors: self.part()?,
        })
    }

    fn part(&mut self) -> Option<String> {
        let (end, mut bytes) = (format!("\n{END}\n"), Vec::new());
        while !bytes.ends_with(end.as_bytes()) {
            self.output
                .read_until(b'\n', &mut bytes)
                .ok()
                .filter(|count| *count > 0)?;
        }
        Some(String::from_utf8_lossy(&bytes[..bytes.len() - end.len()]).into_owned())
    }

    /// The process, for the reason why it has ended.
    pub fn into_child(self) -> Child {
        self.child
    }
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn answers_stay_apart_and_text_stays_text() {
        let mut session = Session::new(
            Command::new("sh")
                .stdin(Stdio::piped())
                .stdout(Stdio::piped())
                .spawn()
                .unwrap(),
        );
        let answer = |output: &str, errors: &str, code| {
            Some(Answer {
                output: output.into(),
                errors: errors.into(),
                code: Some(code),
            })
        };
        let text = "it's $(exit 3) \\n \")\n".repeat(10_000);
        assert_eq!(session.run(&["cat"], &text), answer(&text, "", 0));
        assert_eq!(
            session.run(&["sh"], "echo why >&2; exit 6"),
            answer("", "why", 6)
        );
        session.child.kill().unwrap();
        session.child.wait().unwrap();
        assert_eq!(session.run(&["true"], ""), None);
    }
}
