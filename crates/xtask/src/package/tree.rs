//! The files that every kind of package installs.

use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use super::output;

/// Where a distribution wants the files that have no standard place.
pub struct Places {
    pub units: &'static str,
    pub zsh: &'static str,
}

pub const DEBIAN: Places = Places {
    units: "lib/systemd/system",
    zsh: "usr/share/zsh/vendor-completions",
};
pub const OTHERS: Places = Places {
    units: "usr/lib/systemd/system",
    zsh: "usr/share/zsh/site-functions",
};

const DOCUMENTATION: [&str; 9] = [
    "README.md",
    "SECURITY.md",
    "CHANGELOG.md",
    "CONTRIBUTING.md",
    "docs",
    "examples",
    "LICENSE-MIT",
    "LICENSE-APACHE",
    "NOTICE",
];

pub fn lay_out(root: &Path, program: &Path, places: &Places) -> io::Result<()> {
    put(root, "usr/sbin/quorate", &fs::read(program)?, 0o755)?;
    copy(Path::new("packaging/systemd"), &root.join(places.units))?;
    put(
        root,
        "usr/lib/ocf/resource.d/quorate/clustercheck",
        &fs::read("packaging/ocf/clustercheck")?,
        0o755,
    )?;
    for agent in super::native_agents::NATIVE_AGENTS {
        let path = format!("usr/lib/ocf/resource.d/quorate/{agent}");
        put(root, &path, &fs::read("packaging/ocf/native")?, 0o755)?;
    }
    // Not among the documentation, which minimal systems leave out.
    copy(
        Path::new("contrib"),
        &root.join("usr/share/quorate/contrib"),
    )?;
    // Under the same relative paths, so that the links between pages work.
    for path in DOCUMENTATION {
        copy(
            Path::new(path),
            &root.join("usr/share/doc/quorate").join(path),
        )?;
    }
    copy(
        Path::new(super::licences::FILE),
        &root.join("usr/share/doc/quorate/THIRD-PARTY-LICENSES"),
    )?;
    let link = root.join("usr/share/doc/quorate/contrib");
    std::os::unix::fs::symlink("../../quorate/contrib", link)?;
    for (shell, path) in [
        ("bash", "usr/share/bash-completion/completions/quorate"),
        ("fish", "usr/share/fish/vendor_completions.d/quorate.fish"),
        ("zsh", &format!("{}/_quorate", places.zsh)),
    ] {
        let script = output(Command::new(program).args(["completions", shell]))? + "\n";
        put(root, path, script.as_bytes(), 0o644)?;
    }
    let pages = root.join("usr/share/man/man8");
    output(Command::new(program).arg("man-pages").arg(&pages))?;
    output(Command::new("gzip").arg("-9nr").arg(pages)).map(drop)
}

/// Copies a file or a directory tree.
pub fn copy(from: &Path, to: &Path) -> io::Result<()> {
    if from.ends_with("__pycache__") {
        return Ok(());
    }
    if from.is_dir() {
        return fs::read_dir(from)?.try_for_each(|entry| {
            let name = entry?.file_name();
            copy(&from.join(&name), &to.join(&name))
        });
    }
    let is_program = from.metadata()?.permissions().mode() & 0o100 != 0;
    put(
        Path::new(""),
        &to.to_string_lossy(),
        &fs::read(from)?,
        if is_program { 0o755 } else { 0o644 },
    )
}

pub fn put(root: &Path, path: &str, content: &[u8], mode: u32) -> io::Result<()> {
    let path = root.join(path);
    if let Some(directory) = path.parent() {
        fs::create_dir_all(directory)?;
    }
    fs::write(&path, content)?;
    fs::set_permissions(&path, fs::Permissions::from_mode(mode))
}
