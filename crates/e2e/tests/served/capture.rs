//! Records on the wire which hosts answer for the virtual address.

use std::collections::BTreeSet;
use std::process::{Child, Command, Stdio};

use quorate_lab::{Lab, Link, VIRTUAL_ADDRESS};

pub struct Capture(Child);

impl Capture {
    pub fn start(lab: &Lab) -> Self {
        let mut command = Command::new("nsenter");
        command.arg(format!("--net={}", lab.namespace_file().display()));
        command.args([
            "/usr/bin/python3",
            "-c",
            include_str!("../../assets/capture.py"),
            Link::Service.name(),
            VIRTUAL_ADDRESS,
        ]);
        Self(command.stdout(Stdio::piped()).spawn().unwrap())
    }

    /// Fails if two hosts have answered the same request. Returns how many hosts have answered in all, and how often that changed.
    pub fn finish(mut self) -> (usize, usize) {
        assert!(
            self.0.try_wait().unwrap().is_none(),
            "the capture ended early"
        );
        self.0.kill().unwrap();
        let text = std::io::read_to_string(self.0.stdout.take().unwrap()).unwrap();
        eprintln!("who answered for the address:\n{text}");
        assert!(
            text.lines().all(|it| it.split(' ').count() <= 2),
            "two hosts answered"
        );
        let hosts = BTreeSet::from_iter(text.lines().filter_map(|it| it.split(' ').nth(1)));
        (hosts.len(), text.lines().skip(1).count())
    }
}

impl Drop for Capture {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
