//! The output of a tool, as input that fails if the tool fails or hangs.

use std::io::{self, BufReader, Read};
use std::process::{ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use quorate_backup::tool::Tool;
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use crate::{Result, check_interrupt};

pub struct Pipe {
    tool: Option<Tool>,
    output: ChildStdout,
    silence_max: Duration,
}

impl Pipe {
    pub fn open(command: &mut Command, silence_max: Duration) -> Result<BufReader<Self>> {
        let mut tool = Tool::spawn(command.stdout(Stdio::piped()))?;
        Ok(BufReader::with_capacity(
            1 << 18,
            Self {
                output: tool.stdout(),
                tool: Some(tool),
                silence_max,
            },
        ))
    }
}

impl Read for Pipe {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let (began, pause) = (
            Instant::now(),
            Timespec {
                tv_sec: 0,
                tv_nsec: 200_000_000,
            },
        );
        loop {
            check_interrupt().map_err(|it| io::Error::other(it.message))?;
            if poll(
                &mut [PollFd::new(&self.output, PollFlags::IN)],
                Some(&pause),
            )? > 0
            {
                break;
            }
            if began.elapsed() > self.silence_max {
                return Err(io::Error::other(format!(
                    "the source has sent nothing for {} s",
                    began.elapsed().as_secs()
                )));
            }
        }
        let count = self.output.read(buffer)?;
        if let Some(tool) = self.tool.take_if(|_| count == 0) {
            tool.finish().map_err(|it| io::Error::other(it.message))?;
        }
        Ok(count)
    }
}
