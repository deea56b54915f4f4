//! The files of this host's services; a database server's option files in the order in which the server reads them.

use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use quorate_client::reader::Source;
use quorate_model::cib::Configuration;
use quorate_model::services::option_file::{Entry, entries};
use quorate_model::services::{self, FILE_BYTES_MAX, Kind, Readers};

/// Where Debian's servers begin to read.
const FIRST: &str = "/etc/mysql/my.cnf";
/// Files that are read at most: an `!include` may name the file that it stands in.
const FILES_MAX: usize = 100;
/// A log's line is read in pieces of so many bytes at most.
const PIECE_BYTES_MAX: u64 = 64 << 10;

/// The files with their texts, from the one that the server is told or from Debian's. What cannot be read is left out.
pub fn read(root: &Path, first: Option<&str>) -> Vec<(PathBuf, String)> {
    let mut texts = Vec::new();
    follow(root, Path::new(first.unwrap_or(FIRST)), &mut texts);
    texts
}

/// The files on this host that the text of an option file includes, directly or through others.
pub fn included_by(text: &str) -> Vec<(PathBuf, String)> {
    let mut texts = Vec::new();
    follow_includes(Path::new("/"), text, &mut texts);
    texts
}

/// The files of the services that the configuration runs, as far as the host with this root has them.
pub fn of_services(root: &Path, configuration: &Configuration) -> Vec<(Kind, PathBuf, String)> {
    let mut found = Vec::new();
    for (kind, path) in services::files_on_hosts(configuration) {
        let texts = match kind {
            Kind::MyCnf => read(root, Some(&path)),
            Kind::DatabaseLog => {
                let file = below(root, Path::new(&path));
                let text = file.is_file().then(|| log(&file).ok()).flatten();
                Vec::from_iter(text.map(|text| (path.into(), text)))
            }
            _ => Vec::from_iter(text_of(root, Path::new(&path)).map(|text| (path.into(), text))),
        };
        found.extend(texts.into_iter().map(|(path, text)| (kind, path, text)));
    }
    found
}

/// What a database's log tells of joins, whatever its length; its other lines are empty, so that each keeps its number.
pub fn log(path: &Path) -> std::io::Result<String> {
    let mut log = BufReader::new(File::open(path)?);
    let (mut text, mut piece) = (String::new(), Vec::new());
    while log
        .by_ref()
        .take(PIECE_BYTES_MAX)
        .read_until(b'\n', &mut piece)?
        > 0
    {
        let line = String::from_utf8_lossy(&piece);
        if services::tells_of_a_join(&line) {
            text.push_str(&line);
        } else if line.ends_with('\n') {
            text.push('\n');
        }
        piece.clear();
    }
    Ok(text)
}

/// Who may read a file of this host.
pub fn readers(path: &Path) -> Readers {
    match path.metadata() {
        Ok(file) if file.mode() & 0o004 != 0 => Readers::Everybody,
        _ => Readers::Owner,
    }
}

fn below(root: &Path, path: &Path) -> PathBuf {
    // As in MariaDB, a relative path starts at the working directory.
    path.strip_prefix("/")
        .map_or_else(|_| path.to_owned(), |inside| root.join(inside))
}

fn text_of(root: &Path, path: &Path) -> Option<String> {
    let path = below(root, path);
    let file = path.metadata().ok()?;
    let is_small = file.is_file() && file.len() <= FILE_BYTES_MAX as u64;
    is_small.then(|| Source::read(&path).ok().map(|source| source.text))?
}

fn follow(root: &Path, path: &Path, texts: &mut Vec<(PathBuf, String)>) {
    if texts.len() >= FILES_MAX {
        return;
    }
    let Some(text) = text_of(root, path) else {
        return;
    };
    texts.push((path.to_owned(), text.clone()));
    follow_includes(root, &text, texts);
}

fn follow_includes(root: &Path, text: &str, texts: &mut Vec<(PathBuf, String)>) {
    for entry in entries(text) {
        match entry {
            Entry::Include(file) => follow(root, Path::new(file), texts),
            Entry::IncludeDirectory(folder) => {
                for file in options_in(root, Path::new(folder)) {
                    follow(root, &file, texts);
                }
            }
            _ => {}
        }
    }
}

/// The `*.cnf` of a directory by name, as seen from the host's root.
fn options_in(root: &Path, folder: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(below(root, folder))
        .into_iter()
        .flatten()
        .flatten();
    let names = entries.map(|entry| folder.join(entry.file_name()));
    let mut files: Vec<PathBuf> = names
        .filter(|file| file.extension().is_some_and(|end| end == "cnf"))
        .collect();
    files.sort();
    files
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn included_files_come_in_the_servers_order() {
        let root = tempfile::tempdir().expect("a directory");
        let write = |path: &str, text: &str| {
            let path = root.path().join(path);
            std::fs::create_dir_all(path.parent().expect("a parent")).expect("made");
            std::fs::write(path, text).expect("written");
        };
        write(
            "etc/mysql/my.cnf",
            "!includedir /etc/mysql/conf.d/\n!include /etc/last.cnf\n!include /etc/missing.cnf\n",
        );
        write("etc/mysql/conf.d/20-b.cnf", "b");
        write("etc/mysql/conf.d/10-a.cnf", "a");
        write("etc/mysql/conf.d/30-c.cnf.old", "c");
        write("etc/last.cnf", "last\n!include /etc/last.cnf\n");
        let read = |first| -> Vec<String> {
            let files = read(root.path(), first).into_iter();
            files.map(|(_, text)| text).collect()
        };
        let texts = read(None);
        assert_eq!(texts[1..4], ["a", "b", "last\n!include /etc/last.cnf\n"]);
        assert_eq!(texts.len(), FILES_MAX, "a file that includes itself ends");
        assert_eq!(read(Some("/etc/mysql/conf.d/20-b.cnf")), ["b"]);
    }

    #[test]
    fn a_host_has_the_files_of_what_the_configuration_runs() {
        let root = tempfile::tempdir().expect("a directory");
        for (path, text) in [
            (
                "etc/mysql/my.cnf",
                "[mysqld]\n!include /etc/mysql/galera.cnf\n",
            ),
            ("etc/mysql/galera.cnf", "[mysqld]\n"),
            ("etc/haproxy/haproxy.cfg", "listen a\n"),
            ("etc/rabbitmq/rabbitmq.conf", "a = b\n"),
            ("etc/promote", "ha-mode\n"),
            ("var/log/db.log", "ready\n"),
            ("etc/galera-python-clustercheck/my.cnf", "[client]\n"),
        ] {
            let path = root.path().join(path);
            std::fs::create_dir_all(path.parent().expect("a parent")).expect("made");
            std::fs::write(path, text).expect("written");
        }
        let found = |text: &str| -> Vec<String> {
            let (document, _) = quorate_model::crm::parse(text);
            let files = of_services(root.path(), document.configuration()).into_iter();
            files
                .map(|(_, path, _)| path.display().to_string())
                .collect()
        };
        assert_eq!(
            found(
                "primitive db galera params log=/var/log/db.log\nprimitive lb systemd:haproxy\nprimitive db2 mysql\n\
                 primitive hc systemd:galera-python-clustercheck\nprimitive mq rabbitmq-server-ha params policy_file=/etc/promote\n"
            ),
            [
                "/etc/mysql/my.cnf",
                "/etc/mysql/galera.cnf",
                "/var/log/db.log",
                "/etc/haproxy/haproxy.cfg",
                "/etc/galera-python-clustercheck/my.cnf",
                "/etc/rabbitmq/rabbitmq.conf",
                "/etc/promote",
            ]
        );
        assert!(found("primitive ip IPaddr2 params ip=10.0.0.1\n").is_empty());
    }

    /// The newest transfer stands at the end, behind whatever the server had to say before.
    #[test]
    fn a_log_is_read_to_its_end() {
        let root = tempfile::tempdir().expect("a directory");
        let path = root.path().join("mysqld.log");
        let mut bytes = b"noise \xff\n".repeat(200_000);
        // One line that is longer than a piece.
        bytes.extend(b"x".repeat(100_000));
        bytes.extend(
            b"\n2026-11-22  5:48:10 2 [Note] WSREP: ####### IST uuid:0-0 f: 0, l: 2836, STRv: 3\nmore\n\
              2026-11-22  5:53:14 2 [Note] WSREP: Installed new state from SST: b-1:3447\n",
        );
        std::fs::write(&path, bytes).expect("written");
        let text = log(&path).expect("read");
        assert_eq!(services::joins(&text).len(), 1);
        let (before, _) = text.split_once("2026").expect("the line of the request");
        assert_eq!(before, "\n".repeat(200_001), "each line keeps its number");
    }
}
