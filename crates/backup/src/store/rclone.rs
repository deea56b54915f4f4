//! A remote of rclone.

use std::io::{self, Read, Write};
use std::path::PathBuf;
use std::process::{ChildStdin, ChildStdout, Command, Stdio};
use std::time::Duration;

use serde::Deserialize;

use super::{Listing, Store, Upload, partial_name};
use crate::tool::{self, Tool};
use crate::{Error, Result};

/// rclone's exit code for a directory that does not exist.
const NO_DIRECTORY: i32 = 3;

#[derive(Clone)]
pub struct Rclone {
    pub remote: String,
    pub config_file: Option<PathBuf>,
}

impl Rclone {
    /// The callers retry, and report a failure meanwhile.
    fn command(&self, words: &[&str]) -> Command {
        let mut command = tool::command(&["rclone", "--quiet", "--retries=1"]);
        command.args(["--low-level-retries=3", "--contimeout=10s", "--timeout=2m"]);
        if let Some(file) = &self.config_file {
            command.arg("--config").arg(file);
        }
        command.args(words);
        command
    }

    fn path(&self, name: &str) -> String {
        match self.remote.ends_with([':', '/']) {
            true => format!("{}{name}", self.remote),
            false => format!("{}/{name}", self.remote),
        }
    }
}

impl Store for Rclone {
    fn list(&self) -> Result<Listing> {
        #[derive(Deserialize)]
        #[serde(rename_all = "PascalCase")]
        struct Entry {
            name: String,
            size: i64,
        }
        let options = ["--files-only", "--no-modtime", "--no-mimetype"];
        let mut command = self.command(&["lsjson", &self.remote]);
        let mut tool = Tool::spawn(command.args(options).stdout(Stdio::piped()))?;
        let mut text = Vec::new();
        let read = tool.stdout().read_to_end(&mut text);
        let entries: Vec<Entry> = match tool.wait()? {
            (status, _) if status.code() == Some(NO_DIRECTORY) => Vec::new(),
            (status, _) if status.success() && read.is_ok() => {
                serde_json::from_slice(&text).map_err(Error::failed)?
            }
            (_, log) => {
                let (remote, cause) = (&self.remote, tool::cause(&log));
                return Err(Error::failed(format!("cannot list {remote}: {cause}")));
            }
        };
        let entry = |it: Entry| (it.name, it.size.try_into().unwrap_or(0));
        Ok(entries.into_iter().map(entry).collect())
    }

    fn open(&self, name: &str) -> Result<Box<dyn Read + Send>> {
        let mut command = self.command(&["cat", &self.path(name)]);
        let mut tool = Tool::spawn(command.stdout(Stdio::piped()))?;
        Ok(Box::new(Download(tool.stdout(), Some(tool))))
    }

    /// Some remotes show a file while it is written, so it gets its name afterwards.
    fn create(&self, name: &str) -> Result<Box<dyn Upload>> {
        let partial = self.path(&partial_name());
        let mut tool = Tool::spawn(self.command(&["rcat", &partial]).stdin(Stdio::piped()))?;
        // Without the option, a file of equal size and time would not be replaced.
        let mut rename = self.command(&["moveto", "--ignore-times", &partial, &self.path(name)]);
        // rclone deletes the old file first, and WebDAV refuses the move if another host has written the file since.
        rename.arg("--retries=3");
        Ok(Box::new(NewFile {
            rename,
            input: tool.stdin(),
            tool: Some(tool),
        }))
    }

    /// rclone does not keep the order. A description that outlasts its data is removed by the next call.
    fn remove(&self, names: &[String]) -> Result {
        let mut command = self.command(&["delete", "--files-from-raw=-", &self.remote]);
        let mut tool = Tool::spawn(command.stdin(Stdio::piped()))?;
        let written = tool.stdin().write_all(names.join("\n").as_bytes());
        tool.finish()?;
        written.map_err(Error::failed)
    }

    fn interval(&self) -> Duration {
        Duration::from_secs(10)
    }
}

struct Download(ChildStdout, Option<Tool>);

impl Read for Download {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.0.read(buffer)?;
        if let Some(tool) = self.1.take_if(|_| count == 0 && !buffer.is_empty()) {
            tool.finish().map_err(|it| io::Error::other(it.message))?;
        }
        Ok(count)
    }
}

/// The tool comes first: it must be killed before it sees the end of its input.
struct NewFile {
    tool: Option<Tool>,
    input: ChildStdin,
    rename: Command,
}

impl Upload for NewFile {
    fn write(&mut self, bytes: &[u8]) -> Result {
        self.input.write_all(bytes).or_else(|error| {
            self.tool.take().map(Tool::finish).transpose()?;
            Err(Error::failed(error))
        })
    }

    fn commit(mut self: Box<Self>) -> Result {
        let tool = self.tool.ok_or_else(|| Error::failed("rclone failed"))?;
        drop(self.input);
        tool.finish()?;
        tool::output(&mut self.rename).map(drop)
    }
}
