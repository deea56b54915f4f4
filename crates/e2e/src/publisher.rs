//! A publisher with confirms in the lab's network, and the consumer that says what is still there.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread::JoinHandle;

use quorate_lab::{IoContext, LabError};

use crate::history::History;

/// python3-pika is a module of the distribution's own Python.
const PYTHON: &str = "/usr/bin/python3";
const PROGRAM: &str = include_str!("../assets/publisher.py");

/// A publisher that publishes until it is dropped.
#[derive(Debug)]
pub struct Publisher {
    child: Child,
    /// Its messages.
    pub history: History,
    reader: Option<JoinHandle<()>>,
    namespace: PathBuf,
    queue: String,
    hosts: Vec<String>,
    password: String,
}

fn program(namespace: &Path, password: &str, words: &[String]) -> Command {
    let mut command = Command::new("nsenter");
    command
        .arg(format!("--net={}", namespace.display()))
        .args([PYTHON, "-u", "-c", PROGRAM])
        .args(words)
        .env("AMQP_PASSWORD", password)
        .stdout(Stdio::piped())
        .stderr(Stdio::null());
    command
}

impl Publisher {
    /// Starts it with brokers' addresses to choose from.
    pub fn start(
        namespace: &Path,
        queue: &str,
        hosts: &[String],
        password: &str,
    ) -> Result<Self, LabError> {
        let mut words = vec!["publish".to_owned(), queue.to_owned()];
        words.extend(hosts.iter().cloned());
        let mut child = program(namespace, password, &words)
            .stdin(Stdio::piped())
            .spawn()
            .io("cannot start the publisher", PYTHON)?;
        let history = History::default();
        let output = child.stdout.take();
        let reader = {
            let history = history.clone();
            std::thread::spawn(move || {
                let lines = output.map(|output| BufReader::new(output).lines());
                for line in lines.into_iter().flatten().map_while(Result::ok) {
                    let number = line.strip_prefix("ack ").and_then(|it| it.parse().ok());
                    history.note(number.ok_or(line));
                }
            })
        };
        Ok(Self {
            child,
            history,
            reader: Some(reader),
            namespace: namespace.to_owned(),
            queue: queue.to_owned(),
            hosts: hosts.to_vec(),
            password: password.to_owned(),
        })
    }

    /// Consumes what is in the queue up to the message `last`; the numbers.
    pub fn drain(&self, last: u64) -> Result<BTreeSet<u64>, LabError> {
        let mut words = vec!["drain".to_owned(), self.queue.clone(), last.to_string()];
        words.extend(self.hosts.iter().cloned());
        let mut child = program(&self.namespace, &self.password, &words)
            .stdin(Stdio::null())
            .spawn()
            .io("cannot start the consumer", PYTHON)?;
        let mut text = String::new();
        if let Some(mut output) = child.stdout.take() {
            output
                .read_to_string(&mut text)
                .io("cannot read from the consumer", PYTHON)?;
        }
        let status = child.wait().io("cannot wait for the consumer", PYTHON)?;
        if !status.success() {
            return Err(LabError::Client {
                what: format!("the client could not consume messages: {status}"),
            });
        }
        let numbers = text.lines().filter_map(|line| line.strip_prefix("got "));
        Ok(numbers.filter_map(|number| number.parse().ok()).collect())
    }
}

impl Drop for Publisher {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.child.kill();
        let _ = self.child.wait();
        if let Some(reader) = self.reader.take() {
            let _ = reader.join();
        }
    }
}
