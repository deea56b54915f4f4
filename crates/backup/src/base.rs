//! Takes a base backup of the server on this host.

use std::path::Path;
use std::process::Stdio;
use std::time::Instant;

use quorate_mariadb::account;

use crate::archive::Archive;
use crate::catalog::{self, Base, Head, Log, Name, Seal};
use crate::config::Config;
use crate::pause::Pause;
use crate::server::{Logging, Server};
use crate::source::Source;
use crate::tool::Tool;
use crate::{Error, Progress, Result, cannot, disk, now_ms, settings, size};

const ATTEMPTS: u32 = 3;
/// How long the archive may take to get a transaction, in intervals of the destination.
const PATIENCE_INTERVALS: u32 = 120;

fn no_archiver(message: String) -> Error {
    Error::failed(message)
        .help("`quorate status` shows the state of the resource quorate-backup-archive")
}

/// The head of the newest timeline, if it has not ended and belongs to this database.
pub(crate) fn current_head(archive: &Archive, logging: &Logging) -> Result<(u32, Head)> {
    let files = archive.list()?;
    archive.check_format(&files)?;
    let timeline = catalog::names(&files)
        .filter_map(|name| name.timeline())
        .max();
    if let Some(timeline) = timeline.filter(|it| !files.contains_key(&Name::End(*it).to_string())) {
        let head: Head = archive.get_json(&Name::Head(timeline))?;
        if head.origin == logging.origin {
            return Ok((timeline, head));
        }
    }
    Err(no_archiver(
        "the binary log of this database is not being archived yet".into(),
    ))
}

/// Returns when a timeline has a transaction.
pub fn wait_for_archive(
    archive: &Archive,
    logging: &Logging,
    timeline: u32,
    number: u64,
) -> Result<Head> {
    let (began, interval) = (Instant::now(), archive.store.interval());
    loop {
        let (current, head) = current_head(archive, logging)?;
        if current != timeline {
            return Err(
                Error::failed(format!("timeline {timeline} has ended meanwhile")).help("try again"),
            );
        } else if head.last >= number {
            return Ok(head);
        } else if began.elapsed() > interval * PATIENCE_INTERVALS {
            return Err(no_archiver(format!(
                "the archive has not reached {}",
                head.gtid(number)
            )));
        }
        std::thread::sleep(interval / 4);
    }
}

/// Takes a backup. It exists only if this succeeds: its description is written last.
///
/// With Galera, the server leaves flow control by itself while `mariadb-backup` blocks its commits, so the others continue.
pub fn take(config: &Config, archive: &Archive, progress: Progress<'_>) -> Result<Base> {
    let _lock = disk::take_turn(&config.work_directory, "backup", progress)?;
    let mut flaw = "";
    for _ in 0..ATTEMPTS {
        match attempt(config, archive, progress)? {
            Ok(base) => return Ok(base),
            Err(found) => flaw = found,
        }
        crate::log(format!("Discarded the copy, because {flaw}."));
    }
    Err(Error::failed(format!("the backup would not restore: {flaw}")).help("try again"))
}

/// The backup, or why `mariadb-backup` has made one that would not restore.
fn attempt(
    config: &Config,
    archive: &Archive,
    progress: Progress<'_>,
) -> Result<std::result::Result<Base, &'static str>> {
    let mut server = Server::connect(&config.database.socket)?;
    let logging = server.logging()?;
    let pause = (!logging.origin.is_empty())
        .then(|| Pause::prepare(&mut server, progress))
        .transpose()?;
    let (timeline, _) = current_head(archive, &logging)?;
    server.catch_up()?;
    let [version, user] = server.row("SELECT @@version, CURRENT_USER()")?;
    let login = match user.starts_with(account::NAME) {
        true => [
            format!("--defaults-file={}", account::FILE),
            format!("--user={}", account::NAME),
        ],
        false => ["--no-defaults", "--user=root"].map(str::to_owned),
    };
    let options = settings::read(&mut server)?;
    crate::outside::remove_dead_links(&mut server, &config.database.directory)?;
    drop(server);
    let (began_ms, data_bytes) = (now_ms(), data_bytes(&config.database.directory));
    let name = Name::Data(timeline, began_ms);
    let (upload, file, log) = copy(config, archive, &login, &name, &|bytes| {
        progress(&format!(
            "copying about {} of data: {} stored",
            size(data_bytes),
            size(bytes)
        ));
    })?;
    if !pause.map_or(Ok(true), Pause::has_happened)? {
        return Ok(Err(
            "Galera kept committing, as it does in a state transfer or with wsrep_mode=BF_ABORT_MARIABACKUP",
        ));
    }
    if log.lines().any(crate::outside::is_tracked) {
        crate::outside::checkpoint(&mut Server::connect(&config.database.socket)?);
        return Ok(Err(
            "a table with a DATA DIRECTORY was just created, renamed or dropped",
        ));
    }
    upload.commit()?;
    let finished_ms = now_ms();
    progress("waiting for the archive to reach the backup");
    let last = place(config, archive, &logging, timeline, &log).inspect_err(|_| {
        let _ = archive.store.remove(&[name.to_string()]);
    })?;
    let base = Base {
        timeline,
        began_ms,
        finished_ms,
        last,
        domain: logging.domain,
        server: logging.server,
        host: rustix::system::uname()
            .nodename()
            .to_string_lossy()
            .into_owned(),
        version,
        options,
        data_bytes,
        file,
    };
    archive.put_json(&Name::Base(timeline, began_ms), &base)?;
    Ok(Ok(base))
}

/// Uploads the data, and returns the end of `mariadb-backup`'s log too.
fn copy(
    config: &Config,
    archive: &Archive,
    [defaults, user]: &[String; 2],
    name: &Name,
    count: crate::archive::Count<'_>,
) -> Result<(Box<dyn crate::store::Upload>, Seal, String)> {
    let work = config.work_directory.join("backup");
    disk::remove_directory(&work)?;
    std::fs::create_dir(&work).map_err(cannot("create", &work))?;
    let path = |option: &str, path: &Path| format!("--{option}={}", path.display());
    let words = [
        "mariadb-backup",
        defaults,
        "--backup",
        "--stream=mbstream",
        user,
        &settings::open_files_option(),
        &path("socket", &config.database.socket),
        &path("target-dir", &work),
        // Without it, the server's redo log is buffered in /tmp.
        &path("tmpdir", &work),
    ];
    let mut backup = Tool::spawn_keeping(
        crate::tool::command(&words).stdout(Stdio::piped()),
        crate::outside::is_tracked,
    )?;
    let mut compress = Tool::filter(&["zstd", "-1", "--quiet"], backup.stdout())?;
    let (upload, seal) = archive.put_output(name, compress.stdout(), count)?;
    compress.finish()?;
    let log = backup.finish()?;
    if !log.contains("completed OK!") {
        return Err(Error::failed(format!(
            "mariadb-backup did not complete: {}",
            crate::tool::cause(&log)
        )));
    }
    Ok((upload, seal, log))
}

/// The file and the offset in "MySQL binlog position: filename 'binlog.000002', position '763', …".
fn log_position(log: &str) -> Option<(&str, &str)> {
    let mut parts = log
        .rsplit_once("binlog position: filename '")?
        .1
        .split('\'');
    Some((parts.next()?, parts.nth(1)?))
}

/// The backup's last transaction. The archive may come from another server, so it must have the same one under that number.
fn place(
    config: &Config,
    archive: &Archive,
    logging: &Logging,
    timeline: u32,
    log: &str,
) -> Result<u64> {
    let (file, offset) = log_position(log)
        .ok_or_else(|| Error::failed("mariadb-backup reported no binary log position"))?;
    let mut server = Server::connect(&config.database.socket)?;
    let last = server.number_at(file, offset, logging.domain)?;
    let head = wait_for_archive(archive, logging, timeline, last)?;
    let mut fingerprint = None;
    if last >= head.first {
        archive.scan(
            timeline,
            Log {
                after: last - 1,
                last,
            },
            |it| {
                fingerprint = (it.gtid.number == last).then_some(it.fingerprint);
                false
            },
        )?;
    }
    let disagreement = match fingerprint {
        None => Some(format!(
            "the archive lacks the server's transaction {}",
            head.gtid(last)
        )),
        Some(fingerprint) => {
            let head = Head {
                last,
                fingerprint,
                ..head
            };
            Source::disagreement(&logging.directory, &server.log_files()?, &head)?
        }
    };
    let Some(reason) = disagreement else {
        return Ok(last);
    };
    archive.end_timeline(timeline, &reason)?;
    Err(
        Error::failed(format!("the backup does not fit the archive: {reason}"))
            .help("a new timeline begins; try again"),
    )
}

/// The size of the tables and of InnoDB's own files.
fn data_bytes(directory: &Path) -> u64 {
    let entries = |path: &Path| std::fs::read_dir(path).into_iter().flatten().flatten();
    let size = |entry: &std::fs::DirEntry| entry.metadata().map_or(0, |it| it.len());
    let each = entries(directory).map(|entry| match entry.file_name().to_string_lossy() {
        _ if entry.path().is_dir() => entries(&entry.path()).map(|it| size(&it)).sum(),
        name if name.starts_with("ibdata") || name.starts_with("undo") => size(&entry),
        _ => 0,
    });
    each.sum()
}
