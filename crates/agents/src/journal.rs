//! The journal of runs in tmpfs: what was begun in this boot, and what became of it.
//!
//! One directory a run. It is written before the agent starts (design section 5: at most once), and the
//! supervisor writes the result there, so that neither is lost with the daemon.
//!
//! | file | by | what |
//! |---|---|---|
//! | `call` | daemon | the call as the core ordered it |
//! | `job` | daemon | the program, its environment and input; removed once read, since it holds passwords |
//! | `control` | daemon | a named pipe; a byte in it kills the run |
//! | `pid` | supervisor | who the supervisor is |
//! | `finished` | supervisor | how the program ended |
//! | `result` | daemon | what it made of that |

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_core::api::event::{AgentCall, AgentResult, KILLED_WITHIN_MS};
use rustix::fs::{CWD, FileType, Mode};

use crate::execute::{Finished, Invocation};
use crate::processes::{self, ProcessId};

/// Results of named runs that are kept at most; the oldest go first.
pub const RESULTS_KEPT_MAX: usize = 128;

/// In the environment of an agent and of all that it starts: the name of the run's directory, which no other run of this
/// boot has.
const RUN: &str = "QUORATE_AGENT_RUN";

/// How long what a dead supervisor left may take to end once it is killed.
const ORPHANS_END_WITHIN: Duration = Duration::from_secs(1);

/// How long a supervisor may take to kill an agent with all that it started. It needs a few seconds at most.
pub const KILLED_WITHIN: Duration = Duration::from_millis(KILLED_WITHIN_MS);

/// The directory of one run.
#[derive(Debug, Clone)]
pub struct RunDirectory(PathBuf);

/// What a journal directory tells of a run.
#[derive(Debug, Clone)]
pub struct Entry {
    /// Where it stands.
    pub directory: RunDirectory,
    /// What was called.
    pub call: AgentCall,
    /// What the daemon made of the result, if it got that far.
    pub result: Option<AgentResult>,
    /// How the program ended, if it did.
    pub finished: Option<Finished>,
}

/// Writes a file as a whole or not at all.
fn write_whole(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let temporary = path.with_extension("new");
    let mut file = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(&temporary)?;
    file.write_all(bytes)?;
    fs::rename(temporary, path)
}

fn encoded<T: minicbor::Encode<()>>(value: &T) -> Vec<u8> {
    minicbor::to_vec(value).expect("writing to a Vec cannot fail")
}

fn read<T: for<'b> minicbor::Decode<'b, ()>>(path: &Path) -> Option<T> {
    minicbor::decode(&fs::read(path).ok()?).ok()
}

/// Makes the directory, for root's eyes only: the calls hold passwords.
pub fn prepare(runs: &Path) -> io::Result<()> {
    fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(runs)
}

impl RunDirectory {
    /// Of an existing path (the supervisor's argument).
    #[must_use]
    pub fn at(path: PathBuf) -> Self {
        Self(path)
    }

    /// Its path.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Begins a run: after this it is known to have been begun.
    pub fn begin(runs: &Path, name: &str, call: &AgentCall) -> io::Result<Self> {
        let path = runs.join(name);
        fs::DirBuilder::new().mode(0o700).create(&path)?;
        let directory = Self(path);
        match write_whole(&directory.0.join("call"), &encoded(call)) {
            Ok(()) => Ok(directory),
            Err(error) => {
                // Monitors come again and again: what they leave in a full /run would use up its inodes, too.
                directory.remove();
                Err(error)
            }
        }
    }

    /// Puts what the supervisor shall run, and opens the pipe that cancels it.
    pub fn put_job(&self, job: &Invocation) -> io::Result<File> {
        write_whole(&self.0.join("job"), &encoded(job))?;
        let control = self.0.join("control");
        match rustix::fs::mknodat(CWD, &control, FileType::Fifo, Mode::from_raw_mode(0o600), 0) {
            Ok(()) | Err(rustix::io::Errno::EXIST) => {}
            Err(error) => return Err(error.into()),
        }
        self.open_control()
    }

    /// The pipe that cancels the run; open for both directions, so that neither side waits for the other.
    pub fn open_control(&self) -> io::Result<File> {
        OpenOptions::new()
            .read(true)
            .write(true)
            .custom_flags(rustix::fs::OFlags::NONBLOCK.bits().cast_signed())
            .open(self.0.join("control"))
    }

    /// Takes the job: reads and removes it. `None` where it was withdrawn meanwhile.
    #[must_use]
    pub fn take_job(&self) -> Option<Invocation> {
        let taken = self.0.join("taken");
        fs::rename(self.0.join("job"), &taken).ok()?;
        let mut job: Option<Invocation> = read(&taken);
        if let Some(job) = &mut job {
            let (name, value) = self.mark();
            job.environment.push((name.to_owned(), value));
        }
        // A job that stays behind is only untidy: the directory is for root alone.
        let _ = fs::remove_file(taken);
        job
    }

    /// Has its supervisor, if one is at work, kill the agent with all that this one started; who is to be waited for.
    #[must_use]
    pub fn cancel(&self) -> Option<ProcessId> {
        if self.withdraw_job() {
            return None;
        }
        // Who took the job has the pipe open, so that the byte waits for it there.
        let supervisor = self.supervisor().filter(|id| id.is_alive())?;
        // Full or not, one byte is enough, and an earlier one does the same.
        let _ = self.open_control().ok()?.write(b"k");
        Some(supervisor)
    }

    /// Takes the job back from a supervisor that has not taken it yet, however late that one comes. `false` where there is
    /// none to take back; who took it has said before who it is.
    #[must_use]
    pub fn withdraw_job(&self) -> bool {
        fs::remove_file(self.0.join("job")).is_ok()
    }

    /// Says who the supervisor is.
    pub fn put_supervisor(&self, id: ProcessId) -> io::Result<()> {
        write_whole(&self.0.join("pid"), &encoded(&id))
    }

    /// Who the supervisor is.
    #[must_use]
    pub fn supervisor(&self) -> Option<ProcessId> {
        read(&self.0.join("pid"))
    }

    /// Whether a supervisor is there still, as far as can be seen.
    #[must_use]
    pub fn is_supervised(&self) -> bool {
        self.supervisor().is_some_and(|id| !id.is_gone())
    }

    /// Keeps how the program ended.
    pub fn put_finished(&self, finished: &Finished) -> io::Result<()> {
        write_whole(&self.0.join("finished"), &encoded(finished)).inspect_err(|_| {
            // The agent has ended: what it left running is a service, and not to be taken for an orphan (`end_orphans`).
            let _ = fs::remove_file(self.0.join("pid"));
        })
    }

    /// Ends what a supervisor that was killed has left to itself: its agent and all that this one started. They would go on
    /// beside the next action.
    pub fn end_orphans(&self) {
        // What cannot be read, for want of a descriptor or in another version's form, says nothing: a healthy service would die of it.
        // The file is looked for last, since a supervisor writes it before it exits.
        let is_killed = self.supervisor().is_some_and(ProcessId::is_gone);
        if is_killed && matches!(self.0.join("finished").try_exists(), Ok(false)) {
            let (name, value) = self.mark();
            // What does not die now waits in the kernel, and dies when it returns from there.
            processes::kill_with_environment(&format!("{name}={value}"), ORPHANS_END_WITHIN);
        }
    }

    /// By which the run's processes are known.
    fn mark(&self) -> (&'static str, String) {
        let name = self.0.file_name().unwrap_or_default();
        (RUN, name.to_string_lossy().into_owned())
    }

    /// How the program ended.
    #[must_use]
    pub fn finished(&self) -> Option<Finished> {
        read(&self.0.join("finished"))
    }

    /// Whether something of it is there still that no signal could end.
    #[must_use]
    pub fn hangs(&self) -> bool {
        match self.finished() {
            Some(end) => end.unkillable > 0 && end.left.iter().any(|left| !left.is_gone()),
            None => self.is_supervised(),
        }
    }

    /// Makes room for another program of the same run.
    pub fn clear_finished(&self) {
        // Neither is there before the first program.
        // The supervisor's name goes first: alone it would be that of one that was killed (`end_orphans`).
        let _ = fs::remove_file(self.0.join("pid"));
        let _ = fs::remove_file(self.0.join("finished"));
    }

    /// Keeps what the daemon made of it.
    pub fn put_result(&self, result: &AgentResult) -> io::Result<()> {
        write_whole(&self.0.join("result"), &encoded(result))?;
        // What it was made of is not needed twice; a supervisor that hangs is to be found by who clears the journal, and what
        // would not die by the next daemon.
        if !self.is_supervised() && !self.hangs() {
            self.clear_finished();
        }
        Ok(())
    }

    /// Forgets the run.
    pub fn remove(&self) {
        // First: alone it would be that of a supervisor that was killed (`end_orphans`).
        let _ = fs::remove_file(self.0.join("pid"));
        // Whatever stays is found by the next inventory and removed then.
        let _ = fs::remove_dir_all(&self.0);
    }

    fn entry(self) -> Option<Entry> {
        Some(Entry {
            call: read(&self.0.join("call"))?,
            result: read(&self.0.join("result")),
            finished: self.finished(),
            directory: self,
        })
    }
}

/// Ends what of the journal's runs is at work still, and forgets all of them. Returns when that is done.
pub fn clear(runs: &Path) -> io::Result<()> {
    let entries = entries(runs);
    // All at once: each takes its time.
    let ending: Vec<ProcessId> = entries
        .iter()
        .filter_map(|e| e.directory.cancel())
        .collect();
    for supervisor in ending {
        if !supervisor.exits_within(KILLED_WITHIN) {
            let why = format!("supervisor process {} did not exit", supervisor.pid);
            return Err(io::Error::new(io::ErrorKind::TimedOut, why));
        }
    }
    for entry in entries {
        entry.directory.end_orphans();
    }
    match fs::remove_dir_all(runs) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// All runs that the journal knows, oldest first; what cannot be read is removed (it was never begun).
#[must_use]
pub fn entries(runs: &Path) -> Vec<Entry> {
    let Ok(listing) = fs::read_dir(runs) else {
        return Vec::new();
    };
    let mut paths: Vec<PathBuf> = listing.flatten().map(|entry| entry.path()).collect();
    paths.sort();
    let mut found = Vec::new();
    for path in paths {
        let directory = RunDirectory(path);
        match directory.clone().entry() {
            Some(entry) => found.push(entry),
            None => directory.remove(),
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use std::process::{Child, Command};

    use super::*;

    /// A run, and what its agent has started. It ends by itself only after the test.
    fn run_with_service(runs: &Path, name: &str) -> (RunDirectory, Child) {
        let run = RunDirectory::begin(runs, name, &AgentCall::default()).unwrap();
        let (variable, value) = run.mark();
        let mut service = Command::new("sleep");
        let service = service.arg("1000").env(variable, value).spawn().unwrap();
        (run, service)
    }

    fn id(pid: u32) -> ProcessId {
        processes::stat(pid.try_into().unwrap()).unwrap().id
    }

    #[test]
    fn only_what_a_killed_supervisor_left_is_an_orphan() {
        let runs = tempfile::tempdir().unwrap();
        let gone = ProcessId {
            start_ticks: 0,
            ..id(std::process::id())
        };
        let name = |number: u32| format!("{}-{number}", std::process::id());
        let (at_work, mut first) = run_with_service(runs.path(), &name(1));
        at_work.put_supervisor(id(std::process::id())).unwrap();
        let (unreadable, mut second) = run_with_service(runs.path(), &name(2));
        unreadable.put_supervisor(gone).unwrap();
        fs::write(unreadable.path().join("finished"), "of another version").unwrap();
        let (killed, mut third) = run_with_service(runs.path(), &name(3));
        killed.put_supervisor(gone).unwrap();
        for run in [at_work, unreadable, killed] {
            run.end_orphans();
        }
        assert!(third.wait().unwrap().code().is_none());
        for service in [&mut first, &mut second] {
            let is_alive = id(service.id()).is_alive();
            service.kill().unwrap();
            service.wait().unwrap();
            assert!(is_alive);
        }
    }
}
