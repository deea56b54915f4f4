//! Galera's files in the data directory.

use std::os::unix::fs::DirBuilderExt;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

use quorate_galera::{Grastate, Position, with_safe_to_bootstrap};

use rustix::process::Signal;

use crate::call::{Call, Failure, Outcome, cannot, remove_file};
use crate::server;

const GRASTATE: &str = "grastate.dat";
/// Has a checksum of the options with which the server last served.
const OPTIONS: &str = ".quorate-options";

fn grastate_file(call: &Call) -> PathBuf {
    call.path("datadir").join(GRASTATE)
}

/// The text of `grastate.dat`, if there is one.
fn read(path: &Path) -> Outcome<Option<String>> {
    match std::fs::read(path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        read => Ok(Some(
            String::from_utf8_lossy(&read.map_err(cannot("read", path))?).into_owned(),
        )),
    }
}

/// In place, and shortened only afterwards, so that the file keeps its owner and survives a power cut.
fn rewrite(path: &Path, text: &str) -> Outcome {
    let write = || {
        let mut file = std::fs::OpenOptions::new().write(true).open(path)?;
        std::io::Write::write_all(&mut file, text.as_bytes())?;
        file.set_len(text.len() as u64)?;
        file.sync_all()
    };
    write().map_err(cannot("write", path))
}

/// The position, if the server has shut down cleanly or its files are unusable.
pub fn saved_position(call: &Call) -> Option<Position> {
    match Grastate::parse(read(&grastate_file(call)).ok()?.as_deref()) {
        Grastate::Saved(position) => Some(position),
        Grastate::Unusable => Some(Position::zero()),
        Grastate::Crashed(_) | Grastate::Damaged => None,
    }
}

/// The files of a stopped server.
pub struct DataDirectory {
    path: PathBuf,
    recovery: Command,
    options: Option<String>,
}

impl DataDirectory {
    pub fn of(call: &Call) -> Self {
        let mut recovery = server::command(call, &[]);
        recovery.args(["--wsrep-recover", "--skip-log-error"]);
        Self {
            path: call.path("datadir"),
            recovery,
            options: options_checksum(call),
        }
    }

    /// Their position. After a crash this runs the storage engine's recovery.
    pub fn position(&mut self) -> Outcome<Position> {
        let file = self.path.join(GRASTATE);
        match Grastate::parse(read(&file)?.as_deref()) {
            Grastate::Saved(position) => Ok(position),
            Grastate::Unusable => Ok(Position::zero()),
            Grastate::Damaged if !self.is_complete() => Ok(Position::zero()),
            grastate => {
                let position = grastate.position(self.recover()?);
                if grastate == Grastate::Damaged && !position.is_zero() {
                    rewrite(&file, &position.grastate_after_crash())?;
                }
                Ok(position)
            }
        }
    }

    /// The position that InnoDB holds, whatever `grastate.dat` says.
    pub fn salvage(&mut self) -> Option<Position> {
        let recovered = self.is_complete().then(|| self.recover().ok());
        recovered.flatten().filter(|it| !it.is_zero())
    }

    /// Whether the server fails on them, although its options are those with which it last served.
    pub fn is_unusable(&mut self) -> bool {
        let served_with = read(&self.path.join(OPTIONS)).ok().flatten();
        let has_other_options = served_with.is_some() && served_with != self.options;
        if has_other_options || !self.is_complete() {
            return false;
        }
        // A server that is killed, as for lack of memory, says nothing about its files.
        self.recovery.output().is_ok_and(|output| {
            let log = String::from_utf8_lossy(&output.stderr);
            output.status.signal() != Some(Signal::KILL.as_raw())
                && Position::recovered(&log).is_none()
        })
    }

    /// Moves them into a new directory beside theirs. `grastate.dat` goes first, so what an interruption leaves is replaced too.
    pub fn set_aside(&mut self) -> Outcome<PathBuf> {
        let stamp = jiff::Timestamp::now().strftime("%Y%m%dT%H%M%SZ");
        let aside = PathBuf::from(format!(
            "{}.damaged.{stamp}",
            self.path.components().as_path().display()
        ));
        std::fs::DirBuilder::new()
            .mode(0o700)
            .create(&aside)
            .map_err(cannot("create", &aside))?;
        let entries = std::fs::read_dir(&self.path).map_err(cannot("read", &self.path))?;
        let mut paths = Vec::from_iter(
            entries
                .flatten()
                .map(|entry| entry.path())
                .filter(|path| !path.ends_with("lost+found")),
        );
        paths.sort_by_key(|path| !path.ends_with(GRASTATE));
        for path in paths {
            // The data directory can be a file system of its own.
            let moved = Command::new("mv").arg("-t").args([&aside, &path]).output();
            let moved = moved.map_err(cannot("move", &path))?;
            if !moved.status.success() {
                return Err(Failure::error(
                    String::from_utf8_lossy(&moved.stderr).trim(),
                ));
            }
        }
        Ok(aside)
    }

    /// They hold a database, and not part of an interrupted state transfer.
    fn is_complete(&self) -> bool {
        let has = |name: &str| self.path.join(name).exists();
        has("mysql") && !has("sst_in_progress") && !has(".sst")
    }

    fn recover(&mut self) -> Outcome<Position> {
        let program = PathBuf::from(self.recovery.get_program());
        let output = self.recovery.output().map_err(cannot("run", &program))?;
        let log = String::from_utf8_lossy(&output.stderr);
        Position::recovered(&log).ok_or_else(|| {
            let error = log.lines().find_map(|line| line.split_once("[ERROR]"));
            Failure::error(format!(
                "--wsrep-recover found no position ({}):{}",
                output.status,
                error.unwrap_or_default().1
            ))
        })
    }
}

/// The server's options in its option files, one on each line.
pub fn configured_options(call: &Call) -> Option<String> {
    let file = format!("--defaults-file={}", call.get("config"));
    let output = Command::new("my_print_defaults")
        .args([&file, "--mysqld"])
        .output()
        .ok();
    String::from_utf8(output.filter(|output| output.status.success())?.stdout).ok()
}

fn options_checksum(call: &Call) -> Option<String> {
    let all = configured_options(call)? + &call.get("additional_parameters");
    Some(crc32c::crc32c(all.as_bytes()).to_string())
}

/// Records that the server works with its present options.
pub fn note_options(call: &Call) {
    let path = call.path("datadir").join(OPTIONS);
    // The directory belongs to the server's user, so an existing file or link is not opened.
    let _ = std::fs::remove_file(&path);
    if let (Some(checksum), Ok(mut file)) =
        (options_checksum(call), std::fs::File::create_new(path))
    {
        let _ = std::io::Write::write_all(&mut file, checksum.as_bytes());
    }
}

/// Whether there is room beside the data directory for its files, with a tenth to spare.
pub fn can_keep(directory: &Path) -> bool {
    let space = directory
        .parent()
        .and_then(|parent| rustix::fs::statvfs(parent).ok());
    let (bytes, _) = fingerprint(directory);
    space.is_some_and(|space| space.f_bavail * space.f_frsize > bytes + bytes / 10)
}

/// Galera refuses to bootstrap a server that was not the last one to stop.
pub fn permit_bootstrap(call: &Call) -> Outcome {
    let path = grastate_file(call);
    let text = read(&path)?.filter(|it| !it.is_empty());
    text.map_or(Ok(()), |it| rewrite(&path, &with_safe_to_bootstrap(&it)))
}

/// Makes the next start a full state transfer.
pub fn discard(call: &Call) -> Outcome {
    remove_file(&grastate_file(call))
}

/// Makes the next process a new member. The others reject an evicted member's UUID, and a saved view could restore a primary component
/// beside the elected one.
pub fn forget_membership(call: &Call) -> Outcome {
    remove_file(&call.path("datadir").join("gvwstate.dat"))
}

/// A state transfer does not flush the files that it writes.
pub fn flush(call: &Call) -> Outcome {
    let path = call.path("datadir");
    let sync = || Ok(rustix::fs::syncfs(std::fs::File::open(&path)?)?);
    sync().map_err(cannot("flush", &path))
}

/// The total size and the latest change of the files in a directory. It differs as long as data arrives.
pub fn fingerprint(directory: &Path) -> (u64, Option<SystemTime>) {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let each = entries.filter_map(|entry| {
        let metadata = entry.metadata().ok()?;
        Some(if metadata.is_dir() {
            fingerprint(&entry.path())
        } else {
            (metadata.len(), metadata.modified().ok())
        })
    });
    each.fold((0, None), |(size, latest), (more, changed)| {
        (size + more, latest.max(changed))
    })
}
