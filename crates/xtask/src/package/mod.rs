//! `cargo xtask package`: Debian packages, an RPM and a tarball, with checksums.

mod deb;
mod licences;
#[path = "../../../model/src/native_agents.rs"]
mod native_agents;
mod tree;

use std::env::consts::ARCH;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

pub use tree::copy;

use crate::install;

const STAGE: &str = "target/package";
/// The minor version of the glibc of RHEL 8. SLES 15 has a newer one.
const OLDEST_GLIBC: u32 = 28;
/// Zig links against the symbols of any glibc version.
const ZIG: [&str; 2] = ["cargo-zigbuild==0.24.1", "ziglang==0.17.1"];

/// Arguments of `cargo xtask package`.
#[derive(Debug, clap::Args)]
pub struct Package {
    /// Package this program instead of building one.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// Version of the packages.
    #[arg(long, default_value = env!("CARGO_PKG_VERSION"))]
    version: String,
    /// Who publishes the packages. The default address receives no mail.
    #[arg(
        long,
        default_value = "The Quorate developers <packages@quorate.example>"
    )]
    maintainer: String,
    /// Make only the Debian packages.
    #[arg(long)]
    deb_only: bool,
}

/// What goes into the packages.
struct Release {
    program: PathBuf,
    version: String,
    maintainer: String,
    /// The minor version of the oldest glibc that runs the program.
    glibc: u32,
    needs_libgcc: bool,
}

impl Package {
    /// Builds the packages and prints their paths.
    pub fn run(self) -> ExitCode {
        match self.build() {
            Ok(()) => ExitCode::SUCCESS,
            Err(problem) => {
                eprintln!("error: {problem}");
                ExitCode::FAILURE
            }
        }
    }

    fn build(self) -> io::Result<()> {
        let mut tools = Vec::from_iter((!self.deb_only).then_some("rpm"));
        tools.extend(self.program.is_none().then_some("python3-venv"));
        install::ensure(&tools).map_err(io::Error::other)?;
        let is_own_build = self.program.is_none();
        let built = self.program.map_or_else(compile, Ok)?;
        let _ = fs::remove_dir_all(STAGE);
        fs::create_dir_all(STAGE)?;
        let program = Path::new(STAGE).join("program");
        output(
            Command::new("strip")
                .args(["--remove-section=.comment", "-o"])
                .arg(&program)
                .arg(built),
        )?;
        let bytes = fs::read(&program)?;
        let glibc = libc_version(&bytes).unwrap_or(OLDEST_GLIBC);
        if is_own_build && glibc > OLDEST_GLIBC {
            return Err(io::Error::other(format!(
                "the program needs glibc 2.{glibc}, not 2.{OLDEST_GLIBC}"
            )));
        }
        let needs_libgcc =
            output(Command::new("objdump").arg("-p").arg(&program))?.contains("libgcc_s");
        let release = Release {
            program,
            version: self.version,
            maintainer: self.maintainer,
            glibc,
            needs_libgcc,
        };
        licences::write()?;
        let mut checksums = Command::new("sha256sum");
        let kinds = [deb::main_package, deb::compat_package, tarball, rpm];
        for kind in kinds
            .into_iter()
            .take(if self.deb_only { 2 } else { kinds.len() })
        {
            let file = kind(&release)?;
            println!("{}", file.display());
            checksums.args(file.file_name());
        }
        fs::write(
            "target/SHA256SUMS",
            output(checksums.current_dir("target"))? + "\n",
        )
    }
}

/// Builds the program for the oldest glibc, and returns its path.
fn compile() -> io::Result<PathBuf> {
    let tools =
        install::python_environment("zig", &ZIG, "cargo-zigbuild").map_err(io::Error::other)?;
    let (target, path) = (
        format!("{ARCH}-unknown-linux-gnu"),
        std::env::var("PATH").unwrap_or_default(),
    );
    let mut build = Command::new(tools.join("cargo-zigbuild"));
    build.args([
        "zigbuild",
        "--profile=dist",
        "--locked",
        "--package",
        "quorate",
        "--target",
        &format!("{target}.2.{OLDEST_GLIBC}"),
    ]);
    build.env("PATH", format!("{}:{path}", tools.display()));
    // An unpacked source archive has no commit.
    let describe = [
        "describe",
        "--always",
        "--dirty",
        "--exclude=*",
        "--abbrev=12",
    ];
    let commit = output(Command::new("git").args(describe));
    build.envs(commit.map(|it| ("QUORATE_COMMIT", it)));
    output(build.stderr(Stdio::inherit()))?;
    Ok(format!("target/{target}/dist/quorate").into())
}

/// To be unpacked at `/`.
fn tarball(release: &Release) -> io::Result<PathBuf> {
    let root = Path::new(STAGE).join("tarball");
    tree::lay_out(&root, &release.program, &tree::OTHERS)?;
    let file = PathBuf::from(format!(
        "target/quorate-{}-{ARCH}-linux.tar.gz",
        release.version
    ));
    let mut tar = Command::new("tar");
    tar.args([
        "--owner=0",
        "--group=0",
        "--mode=u+rwX,go=rX",
        "--sort=name",
        "-czf",
    ])
    .arg(&file);
    output(tar.arg("-C").arg(root).arg("usr"))?;
    Ok(file)
}

fn rpm(release: &Release) -> io::Result<PathBuf> {
    let stage = Path::new(STAGE).canonicalize()?;
    tree::lay_out(&stage.join("rpm"), &release.program, &tree::OTHERS)?;
    // Debian's scripts, with their arguments derived from RPM's: the number of versions that are installed afterwards.
    for (script, debian, arguments) in [
        (
            "rpm.post",
            "postinst",
            r#"if [ "$1" -gt 1 ]; then set -- configure upgrade; else set -- configure; fi"#,
        ),
        ("rpm.preun", "prerm", r#"[ "$1" -gt 0 ] || set -- remove"#),
    ] {
        let text = fs::read_to_string(Path::new("packaging/deb").join(debian))?;
        fs::write(
            stage.join(script),
            format!("{arguments}\n{}", text.replace('%', "%%")),
        )?;
    }
    let mut build = Command::new("rpmbuild");
    for (name, value) in [
        ("package_version", release.version.clone()),
        ("glibc", format!("2.{}", release.glibc)),
        ("tree", format!("{}/rpm", stage.display())),
        ("_topdir", format!("{}/rpmbuild", stage.display())),
        ("_rpmdir", "target".to_owned()),
        (
            "_build_name_fmt",
            format!("quorate-{}-1.{ARCH}.rpm", release.version),
        ),
    ] {
        build.args(["--define", &format!("{name} {value}")]);
    }
    output(build.args(["--quiet", "-bb", "packaging/rpm/quorate.spec"]))?;
    Ok(format!("target/quorate-{}-1.{ARCH}.rpm", release.version).into())
}

/// The oldest C library with which the program runs: the highest version among the symbols that it wants. An older one would take the
/// package, and could not load the program any more.
fn libc_version(program: &[u8]) -> Option<u32> {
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
    versions.max()
}

/// What a command prints, if it succeeds.
fn output(command: &mut Command) -> io::Result<String> {
    let output = command.output();
    let output =
        output.map_err(|error| io::Error::other(format!("cannot run {command:?}: {error}")))?;
    let text = |bytes| String::from_utf8_lossy(bytes).trim().to_owned();
    match output.status.success() {
        true => Ok(text(&output.stdout)),
        false => Err(io::Error::other(format!(
            "{command:?} failed ({}): {}",
            output.status,
            text(&output.stderr)
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::libc_version;

    #[test]
    fn the_newest_symbol_decides_which_c_library_is_needed() {
        let program = b"\0GLIBC_2.2.5\0GLIBC_2.34\0GLIBC_2.4\0GLIBC_PRIVATE\0";
        assert_eq!(libc_version(program), Some(34));
        assert_eq!(libc_version(b"GLIBC_2"), None);
    }
}
