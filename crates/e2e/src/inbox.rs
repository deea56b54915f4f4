//! The site's owner: a mail server and a webhook in the lab's own network.

use std::path::PathBuf;
use std::process::{Child, Stdio};
use std::time::Duration;

use quorate_lab::{IoContext, LAB_ADDRESS, LabError};
use serde_json::Value;

use crate::Workstation;
use crate::workstation::PYTHON;

/// What has arrived.
#[derive(Debug, Clone, serde::Deserialize)]
pub struct Message {
    /// `mail`, `webhook`, `chat` or `heartbeat`.
    pub channel: String,
    /// Unix seconds.
    pub at_s: f64,
    /// A mail has `subject`, `text` and `to`.
    pub body: Value,
}

/// It listens until it is dropped.
#[derive(Debug)]
pub struct Inbox {
    server: Child,
    file: PathBuf,
}

impl Inbox {
    /// Starts it, and runs `up` with all channels in the site file.
    pub fn open(workstation: &Workstation) -> Result<Self, LabError> {
        let file = workstation.path("inbox.jsonl");
        let _ = std::fs::remove_file(&file);
        let mut command = workstation.command([
            "setpriv",
            "--pdeathsig=KILL",
            PYTHON,
            "-c",
            include_str!("../assets/inbox.py"),
            LAB_ADDRESS,
        ]);
        let inbox = Self {
            server: command
                .stderr(Stdio::null())
                .spawn()
                .io("cannot run", "inbox.py")?,
            file,
        };
        crate::wait::until("the inbox listens", Duration::from_secs(30), 50, || {
            Ok(inbox.file.exists())
        })?;
        let urls = String::from_iter(
            ["webhook", "chat", "heartbeat"]
                .map(|key| format!("{key} = \"http://{LAB_ADDRESS}:8025/{key}\"\n")),
        );
        workstation.edit("site.toml", "\n[hosts]\n", &format!("\n[notify]\nmail = \"ops@example.org\"\nsmtp = \"smtp://{LAB_ADDRESS}:2525\"\n{urls}\n[hosts]\n"))?;
        workstation.build().map(|()| inbox)
    }

    /// All that have arrived on a channel.
    #[must_use]
    pub fn messages(&self, channel: &str) -> Vec<Message> {
        let text = std::fs::read_to_string(&self.file).unwrap_or_default();
        let all = text
            .lines()
            .filter_map(|line| serde_json::from_str::<Message>(line).ok());
        all.filter(|message| message.channel == channel).collect()
    }

    /// Whether each problem that was told has ended.
    #[must_use]
    pub fn has_only_pairs(&self) -> bool {
        let all = self.messages("webhook");
        let has_ended = |began: &Message| {
            all.iter()
                .any(|other| other.body["event"] == "ended" && other.body["id"] == began.body["id"])
        };
        all.iter()
            .filter(|message| message.body["event"] == "began")
            .all(has_ended)
    }
}

impl Drop for Inbox {
    fn drop(&mut self) {
        let _ = self.server.kill();
        let _ = self.server.wait();
    }
}
