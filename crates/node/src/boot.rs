//! What lives in tmpfs: the number of this boot, and the core's small records.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;

use data_encoding::HEXLOWER;
use quorate_core::base::ids::{Boot, Incarnation, Session};

use crate::files::{self, FileError, Paths};
use crate::pki::random;
use crate::reserve::Reserve;

/// Most bytes of all records that are read back.
const RECORDS_MAX: usize = 65_536;

/// The longest name of a record's file, which gets a character added to it while it is written.
const NAME_BYTES_MAX: usize = 255 - 4;

/// What the names of files begin with that are named by a digest; no key begins like that.
const BY_DIGEST: char = '=';

/// The file of a record. Keys are made of ids, and these have no limit: one that is too long for a name gives way to its
/// digest, and stands in the file itself, before the value.
fn file_name(key: &str) -> String {
    let name = key.replace('/', "+");
    if name.len() <= NAME_BYTES_MAX {
        return name;
    }
    let digest = ring::digest::digest(&ring::digest::SHA256, key.as_bytes());
    format!("{BY_DIGEST}{}", HEXLOWER.encode(digest.as_ref()))
}

/// Key and value of a record's file.
fn record(name: &str, mut content: Vec<u8>) -> Option<(String, Vec<u8>)> {
    if !name.starts_with(BY_DIGEST) {
        return Some((name.replace('+', "/"), content));
    }
    let end = content.iter().position(|byte| *byte == 0)?;
    let value = content.split_off(end + 1);
    content.pop();
    Some((String::from_utf8(content).ok()?, value))
}

/// This life: the boot's number (drawn once a boot) and a new session.
pub fn incarnation(paths: &Paths) -> Result<Incarnation, FileError> {
    Ok(Incarnation {
        boot: boot(paths, first_process().as_deref())?,
        session: Session(u64::from_be_bytes(random())),
    })
}

/// The kernel's boot and the start of process 1: with that one all others end. `None`: the machine does not tell.
fn first_process() -> Option<String> {
    let kernel = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    let first = quorate_agents::processes::stat(1)?;
    Some(format!("{} {}", kernel.trim(), first.id.start_ticks))
}

/// The number of this boot. A container's `/run` may outlive its processes: what it says is of another boot then, which was fenced, maybe.
fn boot(paths: &Paths, first_process: Option<&str>) -> Result<Boot, FileError> {
    let path = paths.boot();
    let text = files::read(&path)?.unwrap_or_default();
    let number = text.lines().next().unwrap_or_default();
    let known = u64::from_str_radix(number.trim(), 16).ok();
    let began_with = files::read(&paths.first_process())?.filter(|process| !process.is_empty());
    let is_over = match (began_with.as_deref(), first_process) {
        (Some(then), Some(now)) => then != now,
        // Two numbers for one boot would have what runs here started elsewhere.
        _ => false,
    };
    let note = || {
        let process = first_process.unwrap_or_default();
        files::write(&paths.first_process(), process.as_bytes(), 0o600)
    };
    if let Some(boot) = known.filter(|_| !is_over) {
        if began_with.is_none() {
            // Where there is no room for it the next start tries again.
            let _ = note();
        }
        return Ok(Boot(boot));
    }
    if is_over {
        forget(paths)?;
    }
    let boot = u64::from_be_bytes(random());
    // The number first: the other way round an end between the two would have the old one go on.
    files::write(&path, format!("{boot:016x}\n").as_bytes(), 0o600)?;
    note()?;
    Ok(Boot(boot))
}

/// Forgets what the daemon was about in this boot, for a host that leaves its cluster or enters one: another cluster calls
/// its actions by the same names, and would take these results for its own. An agent at work is ended with all it started.
pub fn forget(paths: &Paths) -> Result<(), FileError> {
    let runs = paths.runs();
    quorate_agents::journal::clear(&runs).map_err(|e| {
        FileError::new(
            "cannot terminate the agent operations recorded in",
            &runs,
            e,
        )
    })?;
    // The next daemon makes another one, if there is to be one.
    let _ = std::fs::remove_file(paths.reserve());
    for directory in [paths.memory(), paths.watched()] {
        match std::fs::remove_dir_all(&directory) {
            Err(e) if e.kind() != std::io::ErrorKind::NotFound => {
                return Err(FileError::new("cannot remove", &directory, e));
            }
            _ => {}
        }
    }
    Ok(())
}

/// Ends the name of a record that is being written; no resource's id can have it.
const UNFINISHED: &str = "~";

/// The records of `Effect::Remember`, one file each.
#[derive(Debug)]
pub struct Memory {
    directory: PathBuf,
    reserve: Reserve,
    records: BTreeMap<String, Vec<u8>>,
    /// Those for which there was no room. No more than the core has.
    unwritten: BTreeMap<String, Vec<u8>>,
}

impl Memory {
    /// Opens them and reads all back.
    pub fn open(paths: &Paths) -> Result<(Self, BTreeMap<String, Vec<u8>>), FileError> {
        let directory = paths.memory();
        files::make_private_dir(&directory)?;
        let mut records = BTreeMap::new();
        let listing = std::fs::read_dir(&directory)
            .map_err(|e| FileError::new("cannot read", &directory, e))?;
        for entry in listing.flatten().take(RECORDS_MAX) {
            let name = entry.file_name().to_string_lossy().into_owned();
            // A half-written record was never acted upon.
            if name.ends_with(UNFINISHED) {
                let _ = std::fs::remove_file(entry.path());
            } else if let Ok(content) = std::fs::read(entry.path()) {
                records.extend(record(&name, content));
            }
        }
        let memory = Self {
            directory,
            reserve: Reserve::keep(paths.reserve()),
            unwritten: BTreeMap::new(),
            records: records.clone(),
        };
        Ok((memory, records))
    }

    /// Keeps or forgets a record. One for which there is no room waits: until `catch_up` has written it nothing may be begun that relies
    /// on it.
    pub fn remember(&mut self, key: &str, value: Option<&[u8]>) -> Result<(), FileError> {
        self.unwritten.remove(key);
        let Some(value) = value else {
            self.records.remove(key);
            return self.forget(key);
        };
        self.records.insert(key.to_owned(), value.to_vec());
        self.reserve.look();
        match self.write(key, value) {
            Err(e) if e.is_full() => {
                self.reserve.give_up();
                self.unwritten.insert(key.to_owned(), value.to_vec());
                self.catch_up().or_else(|e| match e.is_full() {
                    true => Ok(()),
                    false => Err(e),
                })
            }
            other => other,
        }
    }

    /// Writes all records again, after their files were deleted.
    pub fn restore(&self) -> Result<(), FileError> {
        files::make_private_dir(&self.directory)?;
        self.records
            .iter()
            .try_for_each(|(key, value)| self.write(key, value))
    }

    /// Gives the reserve up where the file system is nearly full.
    pub fn make_room(&mut self) {
        self.reserve.look();
    }

    /// Writes what there was no room for. `Err`: there is none still.
    pub fn catch_up(&mut self) -> Result<(), FileError> {
        while let Some((key, value)) = self.unwritten.first_key_value() {
            self.write(key, value)?;
            self.unwritten.pop_first();
        }
        Ok(())
    }

    fn write(&self, key: &str, value: &[u8]) -> Result<(), FileError> {
        let name = file_name(key);
        let path = self.directory.join(&name);
        let head = match name.starts_with(BY_DIGEST) {
            true => [key.as_bytes(), b"\0"].concat(),
            false => Vec::new(),
        };
        // No fsync: a tmpfs ends with the boot, and so does what the record is about.
        let mut temporary = path.clone().into_os_string();
        temporary.push(UNFINISHED);
        // Parameters are among it, and passwords among those.
        let mut options = std::fs::File::options();
        options.create(true).write(true).truncate(true).mode(0o600);
        options
            .open(&temporary)
            .and_then(|mut file| file.write_all(&[&head, value].concat()))
            .and_then(|()| std::fs::rename(&temporary, &path))
            .map_err(|e| {
                // Others need its room.
                let _ = std::fs::remove_file(&temporary);
                FileError::new("cannot write", &path, e)
            })
    }

    fn forget(&self, key: &str) -> Result<(), FileError> {
        let path = self.directory.join(file_name(key));
        match std::fs::remove_file(&path) {
            Err(e) if e.kind() != std::io::ErrorKind::NotFound => {
                Err(FileError::new("cannot remove", &path, e))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn a_boot_keeps_its_number_and_each_start_has_a_session_of_its_own() {
        let dir = tempfile::tempdir().unwrap();
        let paths = Paths {
            runtime: dir.path().into(),
            ..Paths::default()
        };
        let first = incarnation(&paths).unwrap();
        let second = incarnation(&paths).unwrap();
        assert_eq!(first.boot, second.boot);
        assert_ne!(first.session, second.session);
        // Without it a killed container goes on as the same boot.
        let process = first_process();
        assert!(process.is_some());
        assert_eq!(process, first_process());
    }

    /// A container that was fenced came back as the boot that should be off, and its device passed for a liar.
    #[test]
    fn a_boot_ends_with_its_first_process() {
        let dir = tempfile::tempdir().unwrap();
        let paths = Paths {
            runtime: dir.path().into(),
            ..Paths::default()
        };
        let boot = |process: Option<&str>| boot(&paths, process).unwrap();
        let first = boot(Some("kernel 1"));
        let (mut memory, _) = Memory::open(&paths).unwrap();
        memory.remember("run/1", Some(b"x")).unwrap();
        assert_eq!([boot(Some("kernel 1")), boot(None)], [first; 2]);
        assert_eq!(Memory::open(&paths).unwrap().1.len(), 1);
        let second = boot(Some("kernel 2"));
        assert_ne!(second, first);
        assert!(Memory::open(&paths).unwrap().1.is_empty());
        assert_eq!(boot(Some("kernel 2")), second);
        // Other versions of the daemon read the number, and all of the file as one.
        let text = std::fs::read_to_string(paths.boot()).unwrap();
        assert_eq!(u64::from_str_radix(text.trim(), 16), Ok(second.0));
        // Without a word of the process the number holds, until that one has ended.
        std::fs::remove_file(paths.first_process()).unwrap();
        std::fs::write(paths.boot(), "00000000000000ff\n").unwrap();
        assert_eq!(boot(Some("kernel 3")), Boot(255));
        assert_ne!(boot(Some("kernel 4")), Boot(255));
    }

    #[test]
    fn records_come_back_after_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let paths = Paths {
            runtime: dir.path().into(),
            ..Paths::default()
        };
        let (mut memory, found) = Memory::open(&paths).unwrap();
        assert!(found.is_empty());
        memory.remember("run/1.2:db", Some(b"x")).unwrap();
        let file = dir.path().join("memory/run+1.2:db").metadata().unwrap();
        assert_eq!(file.permissions().mode() & 0o777, 0o600);
        // Another resource may be called so.
        memory.remember("run/1.2:db.new", Some(b"z")).unwrap();
        memory.remember("run/1.2:db", Some(b"x")).unwrap();
        memory.remember("run/2", Some(b"y")).unwrap();
        memory.remember("run/2", None).unwrap();
        memory.remember("never", None).unwrap();
        let (_, found) = Memory::open(&paths).unwrap();
        assert_eq!(
            found,
            BTreeMap::from([
                ("run/1.2:db".to_owned(), b"x".to_vec()),
                ("run/1.2:db.new".to_owned(), b"z".to_vec()),
            ])
        );
    }

    /// Gives the calling thread a small file system of its own here, which ends with it.
    #[expect(
        deprecated,
        reason = "its warning is about shared file descriptors, which NEWNS does not touch; the other one is unsafe"
    )]
    fn mount_small(at: &std::path::Path) -> rustix::io::Result<()> {
        use rustix::mount::{MountFlags, MountPropagationFlags, mount, mount_change};
        rustix::thread::unshare(rustix::thread::UnshareFlags::NEWNS)?;
        let private = MountPropagationFlags::PRIVATE | MountPropagationFlags::REC;
        mount_change("/", private)?;
        mount("tmpfs", at, "tmpfs", MountFlags::empty(), c"size=64k")
    }

    /// The daemon ended for it, and again at the same order after each restart.
    #[test]
    fn a_record_without_room_waits_for_it() {
        let dir = tempfile::tempdir().unwrap();
        let paths = Paths {
            runtime: dir.path().into(),
            ..Paths::default()
        };
        let there = move || {
            if let Err(e) = mount_small(&paths.runtime) {
                eprintln!("SKIPPED: this test needs root and mount namespaces: {e}");
                return;
            }
            let (mut memory, _) = Memory::open(&paths).unwrap();
            let filler = paths.runtime.join("filler");
            let mut file = std::fs::File::create(&filler).unwrap();
            while file.write_all(&[0; 4096]).is_ok() {}
            memory.remember("order/1.1.1/1", Some(b"x")).unwrap();
            memory.remember("order/1.1.2/2", Some(b"y")).unwrap();
            memory.remember("order/1.1.2/2", None).unwrap();
            assert!(memory.catch_up().unwrap_err().is_full());
            assert!(Memory::open(&paths).unwrap().1.is_empty());
            std::fs::remove_file(&filler).unwrap();
            drop(file);
            memory.catch_up().unwrap();
            let known = BTreeMap::from([("order/1.1.1/1".to_owned(), b"x".to_vec())]);
            assert_eq!(Memory::open(&paths).unwrap().1, known);
        };
        std::thread::spawn(there).join().unwrap();
    }

    /// A monitor's key has its resource's id in it twice.
    #[test]
    fn a_record_may_be_about_a_resource_with_a_long_id() {
        let dir = tempfile::tempdir().unwrap();
        let paths = Paths {
            runtime: dir.path().into(),
            ..Paths::default()
        };
        let (mut memory, _) = Memory::open(&paths).unwrap();
        let key = |characters: usize| {
            let id = "d".repeat(characters);
            format!("monitor/{id}/{id}_monitor_10000")
        };
        let keys = [10, 114, 115, 116, 120, 400].map(key);
        for key in &keys {
            memory.remember(key, Some(b"\0order\0")).unwrap();
        }
        let (mut memory, found) = Memory::open(&paths).unwrap();
        let expected = keys.clone().map(|key| (key, b"\0order\0".to_vec()));
        assert_eq!(found, BTreeMap::from(expected));
        for key in &keys {
            memory.remember(key, None).unwrap();
        }
        assert_eq!(Memory::open(&paths).unwrap().1, BTreeMap::new());
    }
}
