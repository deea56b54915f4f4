//! Parameters whose value is kept in a file on each node, as Pacemaker's `cibsecret` stores it.

/// The value that stands for the file's content.
pub const PLACEHOLDER: &str = "lrm://";

/// Where the files are.
pub const DIRECTORY: &str = "/var/lib/pacemaker/lrm/secrets";

/// The file of a parameter, relative to [`DIRECTORY`]. `None` if a name would lead out of that directory.
#[must_use]
pub fn file(resource: &str, parameter: &str) -> Option<String> {
    let is_plain = |name: &str| !name.is_empty() && !name.starts_with('.') && !name.contains('/');
    (is_plain(resource) && is_plain(parameter)).then(|| format!("{resource}/{parameter}"))
}
