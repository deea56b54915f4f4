//! Builds a data directory from a base backup and the logs after it, and puts it in the place of a stopped server's.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use crate::archive::Archive;
use crate::binlog::{Gtid, Transaction};
use crate::catalog::{self, Base, Catalog, Log, Name, stamp};
use crate::config::Config;
use crate::plan::{self, Target};
use crate::scratch::{self, Purpose, Scratch, USER};
use crate::state::State;
use crate::tool::{self, Tool};
use crate::{Error, Progress, Result, cannot, disk, now_ms, replay, settings, size};

/// How many of the transactions after the target are named.
const PREVIEW_COUNT: usize = 5;
/// What a scratch server needs beside the data: its redo log and its temporary tablespace.
const OVERHEAD_BYTES: u64 = 128 << 20;

/// A target as a transaction.
#[derive(Debug, Clone)]
pub struct Point {
    /// Where the restore begins.
    pub base: Base,
    /// The number of its last transaction.
    pub last: u64,
    /// How many transactions are replayed.
    pub count: u64,
    /// The last one of them.
    pub kept: Option<Transaction>,
    /// The first ones that are left out, as far as they can be read.
    pub following: Vec<Transaction>,
    /// Transactions before the target that the operator leaves out.
    pub skipped: Vec<Gtid>,
    pub(crate) is_of_galera: bool,
    /// The numbers of the copies of the accounts and settings on the way.
    pub(crate) states: Vec<u64>,
}

impl Point {
    /// Reads and authenticates the logs up to the target.
    pub fn find(
        archive: &Archive,
        catalog: &Catalog,
        target: Target,
        base: Option<&str>,
        progress: Progress<'_>,
    ) -> Result<Self> {
        let plan::Choice { base, limit } = plan::choose(catalog, target, base)?;
        Self::after(archive, catalog, base, limit, target, progress)
    }

    /// What was archived after this point, as a point that begins with this one's data.
    pub fn rest(&self, archive: &Archive, progress: Progress<'_>) -> Result<Self> {
        let (catalog, base) = (
            archive.catalog()?,
            Base {
                last: self.last,
                ..self.base.clone()
            },
        );
        let limit = catalog
            .timelines
            .get(&base.timeline)
            .map(plan::last_known)
            .ok_or_else(|| Error::damaged("the logs have changed during the restore"))?;
        let mut rest = Self::after(archive, &catalog, base, limit, Target::Latest, progress)?;
        // A copy of the accounts could bring back what was skipped.
        rest.states.retain(|_| self.skipped.is_empty());
        Ok(rest)
    }

    fn after(
        archive: &Archive,
        catalog: &Catalog,
        base: Base,
        limit: u64,
        target: Target,
        progress: Progress<'_>,
    ) -> Result<Self> {
        let (mut kept, mut count) = (None::<Transaction>, 0);
        let range = Log {
            after: base.last,
            last: limit,
        };
        archive.scan(base.timeline, range, |transaction| {
            let is_included = target.includes(&transaction);
            if is_included {
                if count % 1000 == 0 {
                    progress(&format!("checking the logs: at {}", transaction.gtid));
                }
                (kept, count) = (Some(transaction), count + 1);
            }
            is_included
        })?;
        let after = kept.as_ref().map_or(base.last, |it| it.gtid.number);
        let (last, mut following) = (
            plan::last_known(&catalog.timelines[&base.timeline]),
            Vec::new(),
        );
        // The restore does not need these.
        let _ = archive.scan(base.timeline, Log { after, last }, |transaction| {
            following.push(transaction);
            following.len() < PREVIEW_COUNT
        });
        let mut states = Vec::from_iter(catalog::names(&catalog.files).filter_map(
            |name| match name {
                Name::State(timeline, number)
                    if timeline == base.timeline && (base.last..=after).contains(&number) =>
                {
                    Some(number)
                }
                _ => None,
            },
        ));
        // A copy is taken between two transactions, so it can be older than the base backup, or newer than the target.
        let time = |number| {
            archive
                .get_json::<State>(&Name::State(base.timeline, number))
                .map(|it| it.at_ms)
        };
        if states.first() == Some(&base.last) && time(base.last)? < base.began_ms {
            states.remove(0);
        }
        if let Target::Time(wall_ms) = target
            && states.last() == Some(&after)
            && time(after)? >= wall_ms
        {
            states.pop();
        }
        Ok(Self {
            states,
            skipped: Vec::new(),
            is_of_galera: catalog.timelines[&base.timeline]
                .head
                .as_ref()
                .is_some_and(|it| !it.origin.is_empty()),
            base,
            last: after,
            count,
            kept,
            following,
        })
    }

    /// The last transaction.
    pub fn gtid(&self) -> Gtid {
        self.base.gtid(self.last)
    }
}

/// A directory that is removed unless it is kept.
pub struct Restored {
    directory: PathBuf,
    /// The directory existed before, so only its content is removed.
    existed: bool,
    is_kept: bool,
}

impl Drop for Restored {
    fn drop(&mut self) {
        if !self.is_kept {
            let depth = if self.existed { "1" } else { "0" };
            let mut find = tool::command(&["find"]);
            let _ = tool::output(find.arg(&self.directory).args([
                "-mindepth",
                depth,
                "!",
                "-name",
                "lost+found",
                "-delete",
            ]));
        }
    }
}

/// The entries of a directory, apart from the file system's own.
fn entries(directory: &Path) -> Result<Vec<PathBuf>> {
    let all = std::fs::read_dir(directory).and_then(Iterator::collect::<std::io::Result<Vec<_>>>);
    let paths = all
        .map_err(cannot("list", directory))?
        .into_iter()
        .map(|it| it.path());
    Ok(paths.filter(|path| !path.ends_with("lost+found")).collect())
}

/// A path with something appended to its last part.
fn beside(directory: &Path, suffix: &str) -> PathBuf {
    let mut path = directory.components().as_path().as_os_str().to_owned();
    path.push(suffix);
    path.into()
}

/// The series of a version, such as `10.11`.
pub fn series(version: &str) -> Option<String> {
    let is_version =
        |word: &&str| word.contains("MariaDB") && word.starts_with(|it: char| it.is_ascii_digit());
    let mut parts = version.split_whitespace().find(is_version)?.split('.');
    Some(format!("{}.{}", parts.next()?, parts.next()?))
}

/// Another series may fail to apply the redo log, or apply it wrongly.
fn check_version(base: &Base) -> Result {
    let installed = Tool::spawn(&mut tool::command(&[
        "mariadb-backup",
        "--no-defaults",
        "--version",
    ]))?
    .finish()?;
    match series(&installed).zip(series(&base.version)) {
        Some((installed, needed)) if installed != needed => Err(Error::failed(format!(
            "the backup is from MariaDB {needed}, and this host has {installed}"
        ))
        .help(format!("restore it on a host with MariaDB {needed}"))),
        _ => Ok(()),
    }
}

impl Restored {
    /// Restores into a directory that is new or empty, leaves a server running there, and returns its socket.
    pub fn serve(
        archive: &Archive,
        point: &Point,
        directory: &Path,
        progress: Progress<'_>,
    ) -> Result<PathBuf> {
        let mut restored = Self::unpack(archive, point, directory, progress)?;
        // The replay has a server of its own, so an interruption leaves none that has only a part of the data.
        if point.count > 0 {
            restored.replay(archive, point, progress)?.stop()?;
        }
        let mut scratch = Scratch::start(&restored.directory, &point.base, Purpose::Serve)?;
        if point.count == 0 {
            replay::run(archive, point, &mut scratch, progress)?;
        }
        if !scratch.admits_root() {
            scratch.stop()?;
            scratch = Scratch::start(&restored.directory, &point.base, Purpose::ServeAnyone)?;
        }
        let socket = scratch.detach()?;
        restored.is_kept = true;
        Ok(socket)
    }

    /// Starts a server on the base backup, and applies the logs.
    pub(crate) fn replay(
        &self,
        archive: &Archive,
        point: &Point,
        progress: Progress<'_>,
    ) -> Result<Scratch> {
        progress("starting a scratch server");
        let mut scratch = Scratch::start(&self.directory, &point.base, Purpose::Replay)?;
        replay::run(archive, point, &mut scratch, progress)?;
        Ok(scratch)
    }

    /// Extracts and prepares the base backup in a directory that is new or empty.
    pub(crate) fn unpack(
        archive: &Archive,
        point: &Point,
        directory: &Path,
        progress: Progress<'_>,
    ) -> Result<Self> {
        let (base, existed) = (&point.base, directory.exists());
        let directory = std::path::absolute(directory).map_err(cannot("find", directory))?;
        scratch::socket(&directory)?;
        if existed && !entries(&directory)?.is_empty() {
            return Err(
                Error::failed(format!("{} is not empty", directory.display()))
                    .help("name a new or empty directory"),
            );
        }
        check_version(base)?;
        std::fs::create_dir_all(&directory).map_err(cannot("create", &directory))?;
        let restored = Self {
            directory,
            existed,
            is_kept: false,
        };
        let directory = &restored.directory;
        std::fs::set_permissions(directory, PermissionsExt::from_mode(0o700))
            .map_err(cannot("change", directory))?;
        std::os::unix::fs::chown(directory, Some(0), None).map_err(cannot("change", directory))?;
        disk::require_room(directory, base.data_bytes + OVERHEAD_BYTES)?;
        extract(archive, base, directory, progress)?;
        // They lead to the live server's files. The backup has each table beside its link.
        for link in crate::outside::files(directory, "isl") {
            std::fs::remove_file(&link).map_err(cannot("remove", &link))?;
        }
        progress("preparing the base backup");
        let target = format!("--target-dir={}", directory.display());
        tool::output(&mut tool::command(&[
            // The redo log names those files too. Without its capabilities, root cannot change what belongs to the database's user.
            "setpriv",
            "--bounding-set=-all,+dac_read_search",
            "--inh-caps=-all",
            "mariadb-backup",
            "--no-defaults",
            "--prepare",
            &settings::open_files_option(),
            &target,
            &format!("--tmpdir={}", directory.display()),
        ]))
        .map_err(|it| Error::failed(it.message.replacen("setpriv", "mariadb-backup", 1)))?;
        tool::output(tool::command(&["chown", "-R", &format!("{USER}:")]).arg(directory))?;
        Ok(restored)
    }

    /// Applies the logs, and leaves the files of a cleanly stopped server.
    pub fn advance(&self, archive: &Archive, point: &Point, progress: Progress<'_>) -> Result {
        let mut scratch = self.replay(archive, point, progress)?;
        // The point may be from before the account, or before its present password.
        if let Some(account) = quorate_mariadb::account::Account::own() {
            account.repair(&mut scratch.server.0)?;
        }
        scratch.stop()
    }

    /// Builds the files of a cleanly stopped server beside the data directory. The lock must be held until they are installed.
    pub fn build_beside(
        config: &Config,
        archive: &Archive,
        point: &Point,
        progress: Progress<'_>,
    ) -> Result<(Self, std::fs::File)> {
        let lock = disk::lock(&config.work_directory, "restore")?;
        let directory = beside(&config.database.directory, ".restore");
        disk::remove_directory(&directory)?;
        let restored = Self::unpack(archive, point, &directory, progress)?;
        restored.advance(archive, point, progress)?;
        // On another file system, the files are copied when they are installed, and the present ones are copied here.
        let device = |path: &Path| {
            path.metadata()
                .ok()
                .map(|it| std::os::unix::fs::MetadataExt::dev(&it))
        };
        if device(&config.database.directory).is_some_and(|it| Some(it) != device(&directory)) {
            let (total, free) = disk::space(&config.database.directory)?;
            disk::require_room(&directory, total.saturating_sub(free))?;
        }
        Ok((restored, lock))
    }

    /// Replaces the content of the data directory of a stopped server, and returns where the former content is, if it had any.
    ///
    /// The system database leaves first and arrives last, so an interruption leaves nothing that a server would start on.
    pub fn install(&self, data: &Path) -> Result<Option<PathBuf>> {
        for path in entries(&self.directory)?.iter().filter(|it| it.is_file()) {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            let is_of_backup = ["backup-my.cnf", "xtrabackup_", "mariadb_backup_"]
                .iter()
                .any(|it| name.starts_with(it));
            if is_of_backup || scratch::is_own_file(&name) {
                std::fs::remove_file(path).map_err(cannot("remove", path))?;
            }
        }
        let flush = |path: &Path| tool::output(tool::command(&["sync", "-f"]).arg(path)).map(drop);
        let move_into = |paths: &[PathBuf], target: &Path| {
            for path in paths {
                tool::output(
                    tool::command(&["mv", "--backup=numbered", "-t"])
                        .arg(target)
                        .arg(path),
                )?;
            }
            flush(target)
        };
        let is_system = |path: &PathBuf| path.ends_with("mysql") || path.ends_with("grastate.dat");
        let create = |path: &Path, mode| {
            tool::output(
                tool::command(&["install", "-d", "-o", USER, "-g", USER, "-m", mode]).arg(path),
            )
        };
        if !data.exists() {
            create(data, "755")?;
        }
        let (first, rest): (Vec<_>, Vec<_>) = entries(data)?.into_iter().partition(is_system);
        let aside = beside(data, &format!(".before-restore.{}", stamp(now_ms())));
        // An interrupted move continues, so the former data stays together.
        let partial = beside(data, ".before-restore.partial");
        let aside = (first.len() + rest.len() > 0 || partial.exists()).then_some(aside);
        if let Some(aside) = &aside {
            create(&partial, "700")?;
            move_into(&first, &partial)?;
            move_into(&rest, &partial)?;
            std::fs::rename(&partial, aside).map_err(cannot("rename", &partial))?;
            flush(aside)?;
        }
        let (last, rest): (Vec<_>, Vec<_>) =
            entries(&self.directory)?.into_iter().partition(is_system);
        move_into(&rest, data)?;
        move_into(&last, data)?;
        Ok(aside)
    }
}

/// The data of one point, in a server that is removed with its files when this is dropped.
pub struct Snapshot {
    scratch: Scratch,
    restored: Restored,
}

impl Snapshot {
    const LOGIN: &str = "scratch-login.cnf";

    /// Restores into a new directory in `parent`.
    pub fn open(
        archive: &Archive,
        point: &Point,
        parent: &Path,
        progress: Progress<'_>,
    ) -> Result<Self> {
        let restored = Restored::unpack(
            archive,
            point,
            &parent.join(format!("copy-{}", std::process::id())),
            progress,
        )?;
        let (mut scratch, password) = (
            restored.replay(archive, point, progress)?,
            crate::random_word(),
        );
        scratch.server.query(&format!(
            "GRANT ALL ON *.* TO quorate_copy@localhost IDENTIFIED BY PASSWORD '{}'",
            quorate_mariadb::account::hash(&password)
        ))?;
        let (file, socket) = (
            restored.directory.join(Self::LOGIN),
            scratch::socket(&restored.directory)?,
        );
        let login = format!(
            "[client]\nuser = quorate_copy\npassword = {password}\nsocket = \"{}\"\nloose-skip-ssl\n",
            socket.display()
        );
        std::fs::write(&file, login).map_err(cannot("write", &file))?;
        Ok(Self { scratch, restored })
    }

    /// A session with all privileges.
    pub fn database(&mut self) -> &mut quorate_mariadb::Database {
        &mut self.scratch.server.0
    }

    /// Only root and the database's user can read it, and it is removed with the snapshot.
    pub fn directory(&self) -> &Path {
        &self.restored.directory
    }

    /// Starts `mariadb-dump` with these further arguments.
    pub fn dump(&self, arguments: &[&str]) -> Result<Tool> {
        let mut command = tool::command(&[
            "mariadb-dump",
            &format!(
                "--defaults-file={}",
                self.directory().join(Self::LOGIN).display()
            ),
        ]);
        command.args([
            "--default-character-set=utf8mb4",
            "--hex-blob",
            "--max-allowed-packet=1G",
            "--skip-lock-tables",
            "--skip-add-locks",
            "--skip-disable-keys",
        ]);
        Tool::spawn(command.args(arguments).stdout(std::process::Stdio::piped()))
    }
}

fn extract(archive: &Archive, base: &Base, directory: &Path, progress: Progress<'_>) -> Result {
    let count = |bytes| {
        progress(&format!(
            "unpacking the base backup: {} of {}",
            size(bytes),
            size(base.file.bytes)
        ));
    };
    archive.get_data(base, &count, |output| {
        let mut expand = Tool::filter(&["zstd", "--decompress", "--quiet"], output)?;
        let extract = Tool::spawn(
            tool::command(&["mbstream", "-x", "-C"])
                .arg(directory)
                .stdin(expand.stdout()),
        )?;
        check_extraction(&extract.finish()?)?;
        expand.finish().map(drop)
    })
}

/// `mbstream` exits with 0 also if it has stopped at an error.
fn check_extraction(log: &str) -> Result {
    let Some(line) = log.lines().find(|line| line.contains("mbstream: ")) else {
        return Ok(());
    };
    let message = format!("the base backup cannot be unpacked: {line}");
    // `mariadb-backup` can send a file twice if a MyISAM table is renamed or created again meanwhile.
    Err(match line.contains("(Errcode: 17 ") {
        true => Error::damaged(message),
        false => Error::failed(message),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ErrorKind;

    #[test]
    fn a_file_that_is_twice_in_a_base_backup_is_damage_and_a_full_disk_is_not() {
        let kind = |cause| {
            let log = format!("mbstream: Can't create/write to file './d/t.MYD' ({cause})");
            check_extraction(&log).unwrap_err().kind
        };
        assert_eq!(kind(r#"Errcode: 17 "File exists""#), ErrorKind::Damaged);
        assert_eq!(kind(r#"Errcode: 28 "No space left""#), ErrorKind::Failed);
        assert!(check_extraction("").is_ok());
    }
}
