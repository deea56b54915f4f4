//! `CIB_file` and `CIB_shadow`: a file in place of the cluster.
//!
//! A compatibility tool calls [`select`] before it runs. From then on [`Client`](crate::connection::Client) passes every
//! request of this process to the file and opens no socket, so no tool can reach the cluster by mistake.

mod requests;
mod state;

use std::ffi::OsString;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use quorate_model::xml::Element;

use crate::configure::replace;
use crate::error::{Error, ErrorCode, Exit, Result};
use crate::reader::Source;

/// Where Pacemaker keeps the shadow copies of root.
const SHADOW_DIRECTORY: &str = "/var/lib/pacemaker/cib";

/// What the environment selects: a file, or something that is refused with this reason.
type Selection = std::result::Result<CibFile, &'static str>;

static SELECTED: OnceLock<Option<Selection>> = OnceLock::new();

/// Reads the environment. Native commands do not call this and always use the cluster.
pub fn select() {
    SELECTED.get_or_init(|| selection(&|name| std::env::var_os(name)));
}

/// Whether this process works on something other than the local cluster.
pub fn is_selected() -> bool {
    SELECTED.get().is_some_and(Option::is_some)
}

/// The file that stands for the cluster, if there is one.
pub fn selected() -> Result<Option<&'static CibFile>> {
    match SELECTED.get() {
        Some(Some(Ok(file))) => Ok(Some(file)),
        Some(Some(Err(reason))) => {
            let help = "unset the variable to use the local cluster; `quorate --remote` manages another one";
            Err(Error::new(ErrorCode::InvalidFile, *reason, help).exit(Exit::NoDaemon))
        }
        _ => Ok(None),
    }
}

fn selection(variable: &dyn Fn(&str) -> Option<OsString>) -> Option<Selection> {
    if let Some(name) = variable("CIB_shadow") {
        let is_root = std::fs::metadata("/proc/self").is_ok_and(|own| own.uid() == 0);
        let home = variable("HOME").filter(|_| !is_root);
        let directory = variable("CIB_shadow_dir")
            .map(PathBuf::from)
            .or(home.map(|home| Path::new(&home).join(".cib")))
            .unwrap_or_else(|| SHADOW_DIRECTORY.into());
        let mut file = OsString::from("shadow.");
        file.push(name);
        return Some(Ok(CibFile::new("CIB_shadow", directory.join(file))));
    }
    match variable("CIB_file") {
        // Usually `CIB_file=$UNSET`: the caller did not mean the cluster.
        Some(path) if path.is_empty() => Some(Err("CIB_file is set but empty")),
        Some(path) => Some(Ok(CibFile::new("CIB_file", path.into()))),
        None => variable("CIB_port").map(|_| {
            Err("CIB_port is set, but Pacemaker's remote administration is not supported")
        }),
    }
}

/// A CIB in a file or a pipe.
#[derive(Debug)]
pub struct CibFile {
    /// The variable that names it.
    variable: &'static str,
    path: PathBuf,
    /// A pipe can be read only once.
    piped: OnceLock<String>,
}

impl CibFile {
    /// The file at this path, named by this variable.
    pub fn new(variable: &'static str, path: PathBuf) -> Self {
        Self {
            variable,
            path,
            piped: OnceLock::new(),
        }
    }

    /// Its content.
    pub fn text(&self) -> Result<String> {
        if let Some(text) = self.piped.get() {
            return Ok(text.clone());
        }
        let text = read_xml(&self.path).map_err(|reason| self.unusable(reason))?;
        if !self.path.is_file() {
            self.piped.get_or_init(|| text.clone());
        }
        Ok(text)
    }

    /// Its content as a tree.
    pub fn tree(&self) -> Result<Element> {
        let root = Element::parse(&self.text()?).map_err(|e| self.unreadable(&e))?;
        if root.name != "cib" {
            return Err(self.unreadable(&format!("the root element is <{}>, not <cib>", root.name)));
        }
        Ok(root)
    }

    /// Replaces `before` by `after`, and raises the version as Pacemaker does.
    pub fn write(&self, before: &Element, mut after: Element) -> Result<()> {
        if after == *before {
            return Ok(());
        }
        let [_, epoch, updates] = version(&after);
        if after.child("configuration") == before.child("configuration") {
            after.set("num_updates", updates.saturating_add(1).to_string());
        } else {
            after.set("epoch", epoch.saturating_add(1).to_string());
            after.set("num_updates", "0");
        }
        let failed = |why: &dyn std::fmt::Display| {
            let reason = format!("cannot write {}: {why}", self.path.display());
            Error::new(
                ErrorCode::InvalidFile,
                reason,
                format!("{} names that file", self.variable),
            )
        };
        if !self.path.is_file() {
            return Err(failed(&"it is not a regular file"));
        }
        if !Source::read(&self.path)?.is_plain_utf8() {
            return Err(failed(&"it is compressed or not in UTF-8"));
        }
        replace(&self.path, &after.text()).map_err(|e| failed(&e))
    }

    fn unreadable(&self, why: &dyn std::fmt::Display) -> Error {
        self.unusable(format!("cannot read {}: {why}", self.path.display()))
    }

    fn unusable(&self, reason: String) -> Error {
        let help = format!(
            "{} names that file: create it with `cibadmin -Q > FILE`, or unset the variable to use the cluster",
            self.variable
        );
        Error::new(ErrorCode::InvalidFile, reason, help).exit(Exit::NoDaemon)
    }
}

/// `admin_epoch`, `epoch` and `num_updates` of an element; a missing one counts as 0.
pub fn version(element: &Element) -> [u64; 3] {
    VERSION.map(|name| {
        let value = element.attribute(name);
        value.and_then(|value| value.parse().ok()).unwrap_or(0)
    })
}

/// The attributes that make up a CIB's version, most significant first.
pub const VERSION: [&str; 3] = ["admin_epoch", "epoch", "num_updates"];

/// Reads a file of XML, which may be compressed, or standard input for `-`. `Err` is the message.
pub fn read_xml(path: &Path) -> std::result::Result<String, String> {
    let text = Source::read(path).and_then(|source| source.exact_text().map(str::to_owned));
    text.map_err(|error| error.reason)
}
