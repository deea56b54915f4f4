//! Debian packages: `quorate`, and `quorate-compat` with Pacemaker's names for those who want them in /usr/sbin.

use std::fs;
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

const STAGE: &str = "target/package";
/// The beginning of the package's copyright file.
const LICENCE_NOTICE: &str = "Quorate is offered under MIT or Apache-2.0, whose texts follow.";

/// The program that is packaged unless another one is named.
const BUILT: &str = "target/release/quorate";

/// Builds both.
pub fn package(program: Option<PathBuf>, version: Option<String>) -> ExitCode {
    match build(program, version) {
        Ok(files) => {
            for file in files {
                println!("{}", file.display());
            }
            ExitCode::SUCCESS
        }
        Err(problem) => {
            eprintln!("error: {problem}");
            ExitCode::FAILURE
        }
    }
}

fn build(program: Option<PathBuf>, version: Option<String>) -> Result<Vec<PathBuf>, String> {
    let program = match program {
        Some(program) => program,
        None => {
            run(Command::new("cargo").args(["build", "--release", "--package", "quorate"]))?;
            BUILT.into()
        }
    };
    let _ = fs::remove_dir_all(STAGE);
    let architecture = output(Command::new("dpkg").arg("--print-architecture"))?;
    let version = version.unwrap_or_else(|| env!("CARGO_PKG_VERSION").to_owned());
    let failed = |e: io::Error| format!("cannot lay out the package: {e}");
    main_package(&program, &version, &architecture).map_err(failed)?;
    let names = output(Command::new(&program).args(["tool", "--list"]))?;
    compat_package(&version, &names).map_err(failed)?;
    let mut files = Vec::new();
    for (name, architecture) in [
        ("quorate", architecture.as_str()),
        ("quorate-compat", "all"),
    ] {
        let file = Path::new("target").join(format!("{name}_{version}_{architecture}.deb"));
        run(Command::new("dpkg-deb")
            .args(["--root-owner-group", "--build"])
            .arg(Path::new(STAGE).join(name))
            .arg(&file)
            // What this task prints are the packages.
            .stdout(Stdio::null()))?;
        files.push(file);
    }
    Ok(files)
}

fn main_package(program: &Path, version: &str, architecture: &str) -> io::Result<()> {
    let root = Path::new(STAGE).join("quorate");
    put(&root, "usr/sbin/quorate", &fs::read(program)?, 0o755)?;
    for unit in [
        "quorate.service",
        "quorate-sessions.target",
        "session-.scope.d/quorate.conf",
    ] {
        let text = fs::read(Path::new("packaging/systemd").join(unit))?;
        put(&root, &format!("lib/systemd/system/{unit}"), &text, 0o644)?;
    }
    for path in [
        "README.md",
        "CHANGELOG.md",
        "CONTRIBUTING.md",
        "docs",
        "examples",
    ] {
        put_documentation(&root, Path::new(path))?;
    }
    for (file, to, mode) in [
        (
            "packaging/systemd/galera-python-clustercheck.service",
            "lib/systemd/system/galera-python-clustercheck.service",
            0o644,
        ),
        (
            "packaging/ocf/clustercheck",
            "usr/lib/ocf/resource.d/quorate/clustercheck",
            0o755,
        ),
    ] {
        put(&root, to, &fs::read(file)?, mode)?;
    }
    let licences = [
        LICENCE_NOTICE.as_bytes().to_vec(),
        fs::read("LICENSE-MIT")?,
        fs::read("LICENSE-APACHE")?,
    ];
    put(
        &root,
        "usr/share/doc/quorate/copyright",
        &licences.join(&b"\n\n"[..]),
        0o644,
    )?;
    for script in ["postinst", "prerm", "postrm"] {
        put(
            &root,
            &format!("DEBIAN/{script}"),
            &fs::read(format!("packaging/deb/{script}"))?,
            0o755,
        )?;
    }
    let libc = libc_version(&fs::read(program)?).map_or_else(
        || "libc6".to_owned(),
        |version| format!("libc6 (>= {version})"),
    );
    let control = format!(
        "Package: quorate\nVersion: {version}\nArchitecture: {architecture}\nMaintainer: The Quorate project\n\
         Section: admin\nPriority: optional\nDepends: {libc}, passwd, kmod, iproute2, dbus\n\
         Recommends: resource-agents\nSuggests: fence-agents, cluster-glue, ipmitool\n\
         Description: high-availability cluster manager\n \
         One daemon for membership, fencing, resource management and the tools around them.\n \
         It runs OCF agents, systemd units and fence agents unchanged.\n"
    );
    put(&root, "DEBIAN/control", control.as_bytes(), 0o644)
}

/// Copies a file or a directory tree under the same relative path, so that the links between pages work.
fn put_documentation(root: &Path, path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return fs::read_dir(path)?.try_for_each(|entry| put_documentation(root, &entry?.path()));
    }
    let is_program = path.metadata()?.permissions().mode() & 0o100 != 0;
    let mode = if is_program { 0o755 } else { 0o644 };
    let to = Path::new("usr/share/doc/quorate").join(path);
    put(root, &to.to_string_lossy(), &fs::read(path)?, mode)
}

/// The oldest C library with which the program runs: the highest version among the symbols that it wants. An older one would take the
/// package, and could not load the program any more.
fn libc_version(program: &[u8]) -> Option<String> {
    const PREFIX: &[u8] = b"GLIBC_2.";
    let places = program.windows(PREFIX.len()).enumerate();
    let versions = places
        .filter(|(_, text)| *text == PREFIX)
        .filter_map(|(at, _)| {
            let rest = &program[at + PREFIX.len()..];
            let digits = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
            std::str::from_utf8(&rest[..digits])
                .ok()?
                .parse::<u32>()
                .ok()
        });
    versions.max().map(|minor| format!("2.{minor}"))
}

/// All of Pacemaker's names: agents that set PATH anew call them by it, too.
fn compat_package(version: &str, names: &str) -> io::Result<()> {
    let root = Path::new(STAGE).join("quorate-compat");
    fs::create_dir_all(root.join("usr/sbin"))?;
    for name in names.lines() {
        symlink("quorate", root.join("usr/sbin").join(name))?;
    }
    for script in ["preinst", "postrm"] {
        let text = fs::read(format!("packaging/deb-compat/{script}"))?;
        put(&root, &format!("DEBIAN/{script}"), &text, 0o755)?;
    }
    let control = format!(
        "Package: quorate-compat\nVersion: {version}\nArchitecture: all\nMaintainer: The Quorate project\n\
         Section: admin\nPriority: optional\nDepends: quorate (>= {version})\n\
         Conflicts: pacemaker, pacemaker-cli-utils, crmsh\n\
         Description: Pacemaker-compatible command-line tools for Quorate\n \
         Provides crm, crm_mon, crm_attribute and the other tools for operators, and for agents that\n \
         reset PATH and would not find them in the daemon's own directory.\n"
    );
    put(&root, "DEBIAN/control", control.as_bytes(), 0o644)
}

fn put(root: &Path, path: &str, content: &[u8], mode: u32) -> io::Result<()> {
    let path = root.join(path);
    if let Some(directory) = path.parent() {
        fs::create_dir_all(directory)?;
    }
    fs::write(&path, content)?;
    fs::set_permissions(&path, fs::Permissions::from_mode(mode))
}

fn run(command: &mut Command) -> Result<(), String> {
    match command.status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(format!("{command:?} failed: {status}")),
        Err(e) => Err(format!("{command:?} cannot be run: {e}")),
    }
}

fn output(command: &mut Command) -> Result<String, String> {
    let output = command
        .output()
        .map_err(|e| format!("{command:?} cannot be run: {e}"))?;
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::libc_version;

    #[test]
    fn the_newest_symbol_decides_which_c_library_is_needed() {
        let program = b"\0GLIBC_2.2.5\0GLIBC_2.34\0GLIBC_2.4\0GLIBC_PRIVATE\0";
        assert_eq!(libc_version(program).as_deref(), Some("2.34"));
        assert_eq!(libc_version(b"GLIBC_2"), None);
    }
}
