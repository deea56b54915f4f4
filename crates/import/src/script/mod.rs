//! The files of SQL that an operator has given, and those that their `source` lines may read.

mod archive;
mod order;
mod text;

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use quorate_backup::cannot;
use quorate_shell::word;
use tempfile::TempDir;
pub use text::Text;

use crate::finding::Finding;
use crate::{Error, Result};

/// The most files in one archive or directory, and the most that one import reads.
pub const FILES_MAX: usize = 10_000;

/// A script can read the files of its own folder, and no others.
enum Folder {
    /// It includes the subdirectories. The path has no symbolic link.
    Directory(PathBuf),
    Archive {
        /// Each file's path in the archive, and that of its unpacked copy.
        members: BTreeMap<PathBuf, PathBuf>,
        _unpacked: TempDir,
    },
}

/// One file of SQL.
#[derive(Clone)]
pub struct Script {
    /// For messages.
    pub name: String,
    /// Its path in the folder.
    relative: PathBuf,
    file: PathBuf,
    folder: Arc<Folder>,
}

/// What to run, in order.
#[derive(Default)]
pub struct Scripts {
    pub all: Vec<Script>,
    pub findings: Vec<Finding>,
}

/// A relative path without `.` and `..`. `None` if it leads out of its directory.
fn normalized(path: &Path) -> Option<PathBuf> {
    let mut result = PathBuf::new();
    for component in path.components() {
        match component {
            Component::Normal(name) => result.push(name),
            Component::CurDir => {}
            Component::ParentDir if result.pop() => {}
            _ => return None,
        }
    }
    Some(result)
}

fn shown(path: &Path) -> String {
    path.to_string_lossy().replace(char::is_control, " ")
}

fn too_many_files(path: &Path) -> Error {
    Error::failed(format!("{} has more than {FILES_MAX} files", shown(path)))
        .help("join the scripts in their order, and import the result: cat FILE... >all.sql")
}

impl Folder {
    fn script(self: &Arc<Self>, path: &Path) -> Option<Script> {
        let (relative, file) = match &**self {
            Self::Directory(root) => {
                let file = root.join(path).canonicalize().ok()?;
                (file.strip_prefix(root).ok()?.to_owned(), file)
            }
            Self::Archive { members, .. } => {
                let relative = normalized(path)?;
                let file = members.get(&relative)?.clone();
                (relative, file)
            }
        };
        file.is_file().then(|| Script {
            name: shown(&relative),
            relative,
            file,
            folder: self.clone(),
        })
    }

    /// The paths of its regular files.
    fn files(&self) -> Result<Vec<PathBuf>> {
        let root = match self {
            Self::Archive { members, .. } => return Ok(members.keys().cloned().collect()),
            Self::Directory(root) => root,
        };
        let (mut files, mut directories, mut count) = (Vec::new(), vec![PathBuf::new()], 0);
        while let Some(directory) = directories.pop() {
            let path = root.join(&directory);
            for entry in path.read_dir().map_err(cannot("read", &path))? {
                let entry = entry.map_err(cannot("read", &path))?;
                let kind = entry.file_type().map_err(cannot("read", &path))?;
                count += 1;
                if count > FILES_MAX {
                    return Err(too_many_files(root));
                } else if kind.is_dir() {
                    directories.push(directory.join(entry.file_name()));
                } else if kind.is_file() {
                    files.push(directory.join(entry.file_name()));
                }
            }
        }
        files.sort();
        Ok(files)
    }

    /// The scripts that `--script` names. A name may leave out directories, if only one file fits.
    fn named(self: &Arc<Self>, names: &[String], given: &Path) -> Result<Vec<Script>> {
        let find = |name: &String| {
            if let Some(script) = self.script(name.as_ref()) {
                return Ok(script);
            }
            let files = self.files()?;
            match Vec::from_iter(files.iter().filter(|file| file.ends_with(name)))[..] {
                [only] => self.script(only),
                _ => None,
            }
            .ok_or_else(|| {
                Error::failed(format!("{} has no file {name}, or several", shown(given)))
                    .help(format!("its scripts are: {}", order::listing(&files)))
            })
        };
        names.iter().map(find).collect()
    }
}

impl Script {
    pub fn open(&self) -> Result<Text> {
        Text::open(&self.file, &self.name)
    }

    /// The file that a `source` line of this script names. `first` is the script that the operator has given.
    ///
    /// The client searches its working directory. Scripts are usually run from their own, so that is searched too.
    pub fn sourced(&self, name: &str, first: &Self) -> Option<Self> {
        let parent = |script: &Self| script.relative.parent().map(Path::to_owned);
        let working = std::env::current_dir()
            .ok()
            .filter(|_| matches!(*self.folder, Folder::Directory(_)));
        [working, parent(first), Some(PathBuf::new()), parent(self)]
            .into_iter()
            .flatten()
            .find_map(|directory| self.folder.script(&directory.join(name)))
    }

    /// Where [`Self::sourced`] searches.
    pub fn folder(&self) -> String {
        match &*self.folder {
            Folder::Directory(root) => shown(root),
            Folder::Archive { .. } => "the archive".to_owned(),
        }
    }
}

/// Advice to pass a script through a command.
pub fn conversion(filter: &str, name: &str) -> String {
    format!(
        "convert the uncompressed file, and import the result: {filter} <{} >converted.sql",
        word(name)
    )
}

impl Scripts {
    /// Unpacks the archives. `chosen` names the scripts of an archive or a directory; without it they are found.
    pub fn open(paths: &[PathBuf], chosen: &[String], statement_bytes_max: usize) -> Result<Self> {
        let (mut scripts, mut has_chosen) = (Self::default(), false);
        for path in paths {
            let metadata = path.metadata().map_err(cannot("read", path))?;
            let real = |path: &Path| path.canonicalize().map_err(cannot("read", path));
            let folder = Arc::new(if metadata.is_dir() {
                Folder::Directory(real(path)?)
            } else if !metadata.is_file() {
                return Err(
                    Error::failed(format!("{} is not a regular file", shown(path)))
                        .help("the input is read twice, so save it first: cat >dump.sql"),
                );
            } else if let Some(archive) = archive::unpack(path)? {
                archive
            } else {
                let absolute = std::path::absolute(path).map_err(cannot("read", path))?;
                let directory = real(absolute.parent().unwrap_or(&absolute))?;
                scripts.all.push(Script {
                    name: shown(path),
                    relative: path.file_name().unwrap_or_default().into(),
                    file: absolute,
                    folder: Arc::new(Folder::Directory(directory)),
                });
                continue;
            });
            if chosen.is_empty() {
                let found = order::find(&folder, path, statement_bytes_max)?;
                scripts.all.extend(found.all);
                scripts.findings.extend(found.findings);
            } else {
                scripts.all.extend(folder.named(chosen, path)?);
                has_chosen = true;
            }
        }
        if !chosen.is_empty() && !has_chosen {
            return Err(Error::failed("--script needs an archive or a directory")
                .help("leave it out, and name the files in their order"));
        }
        Ok(scripts)
    }
}
