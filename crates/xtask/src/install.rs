//! Installs what the lab, the agents and the tests need: Debian packages, without starting their daemons, and a client from PyPI.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use quorate_testing::cargo::target;
pub use quorate_testing::packages::*;

/// The token cache client of the tests and what speaks to Memcached for it, from PyPI.
const TOKEN_CLIENT: [&str; 2] = ["dogpile.cache==1.5.0", "pymemcache==4.0.0"];

/// The agents and programs that the default tests run without a lab.
pub const TESTS: &[&str] = &[
    "age",
    "bzip2",
    "xz-utils",
    "cluster-glue",
    "curl",
    "dbus",
    "drbd-utils",
    "e2fsprogs",
    "fence-agents",
    "galera-4",
    "haproxy",
    "ipmitool",
    "libfaketime",
    "libxml2-utils",
    "nftables",
    "rsync",
    "sbd",
    "mariadb-backup",
    "mariadb-server",
    "openipmi",
    "pacemaker-cli-utils",
    "pacemaker-common",
    "pacemaker-resource-agents",
    "procps",
    "prometheus-hacluster-exporter",
    "resource-agents",
    "zstd",
];

/// Salt is not in Debian 12.
const SALT: &str = "salt==3008.4";

/// Makes sure that the token cache client of the tests lies in `token-client` of the target directory. It is of no use to who may make no
/// hosts, and only one test needs it: without it that one is skipped.
pub fn ensure_token_client() {
    if is_root()
        && let Err(problem) = token_client()
    {
        eprintln!("WARNING: the test with a token cache client will be skipped: {problem}");
    }
}

fn token_client() -> Result<(), String> {
    let (directory, wanted) = (target().join("token-client"), TOKEN_CLIENT.join(" "));
    let note = directory.join("INSTALLED");
    if fs::read_to_string(&note).is_ok_and(|there| there == wanted) {
        return Ok(());
    }
    println!("installing {wanted}");
    // What is there of another version counts no more, whatever becomes of this one.
    let _ = fs::remove_file(&note);
    // The distribution's own Python: it is what the lab's hosts have.
    let status = Command::new("/usr/bin/python3")
        .args(["-m", "pip", "install", "--quiet", "--upgrade"])
        .args(["--retries", "1", "--target"])
        .arg(&directory)
        .args(TOKEN_CLIENT)
        .env("PIP_ROOT_USER_ACTION", "ignore")
        .stdin(Stdio::null())
        .status();
    if !status.is_ok_and(|status| status.success()) {
        return Err(format!(
            "`pip install --target {} {wanted}` failed",
            directory.display()
        ));
    }
    fs::write(&note, wanted).map_err(|error| format!("cannot write {}: {error}", note.display()))
}

/// Makes sure that the target directory has a Python environment with packages from PyPI, which provide `program`. Returns its `bin`.
pub fn python_environment(name: &str, packages: &[&str], program: &str) -> Result<PathBuf, String> {
    let directory = std::path::absolute(target().join(name)).map_err(|error| error.to_string())?;
    let script = r#"directory=$1; shift; /usr/bin/python3 -m venv "$directory" && "$directory/bin/pip" install --quiet "$@" >&2"#;
    let mut install = Command::new("sh");
    install
        .args(["-c", script, "sh"])
        .arg(&directory)
        .args(packages);
    let is_there = directory.join("bin").join(program).exists()
        || install.status().is_ok_and(|status| status.success());
    is_there
        .then(|| directory.join("bin"))
        .ok_or_else(|| format!("`pip install {}` failed", packages.join(" ")))
}

/// Installs what a lab of virtual machines needs. A conflict with an installed QEMU then costs only the tests that use one.
pub fn ensure_virtual_machines() {
    if let Err(problem) = ensure(VM) {
        eprintln!("WARNING: the tests in virtual machines will be skipped: {problem}");
    }
}

/// Whether a program is in its directory below `target`, after installing these packages if it was not.
fn from_conda_forge(name: &str, program: &str, packages: &[&str]) -> bool {
    let (directory, mut install) = (target().join(name), Command::new("micromamba"));
    install
        .args(["create", "-qy", "-c", "conda-forge", "-p"])
        .arg(&directory)
        .args(packages);
    directory.join("bin").join(program).exists() || install.status().is_ok_and(|it| it.success())
}

/// Installs an rclone that can serve S3, which Debian's cannot.
pub fn ensure_s3_server() {
    if !from_conda_forge("rclone", "rclone", &["rclone"]) {
        eprintln!("WARNING: the test of S3 needs micromamba, or rclone 1.65 in QUORATE_S3_RCLONE");
    }
}

/// Installs MySQL, which Debian does not have.
pub fn ensure_mysql() {
    if !from_conda_forge("mysql", "mysqld", &["mysql-server=8.0", "mysql-client=8.0"]) {
        eprintln!("WARNING: the import from MySQL needs micromamba, or MySQL 8.0 in QUORATE_MYSQL");
    }
}

/// Installs Debian's npm, unless the machine has one from elsewhere.
pub fn ensure_npm() {
    if Command::new("npm").arg("--version").output().is_err()
        && let Err(problem) = ensure(&["npm"])
    {
        eprintln!("WARNING: the tests of Node's mysql2 will fail: {problem}");
    }
}

/// Installs Salt for a test that is skipped without it.
pub fn ensure_salt() {
    if let Err(problem) = python_environment("salt", &[SALT], "salt-call") {
        eprintln!("WARNING: the test of the Salt state will be skipped: {problem}");
    }
}

/// Adds rustfmt and clippy to a toolchain that rustup installed without them. If that fails, the steps that need them fail.
pub fn ensure_lint_tools() {
    let succeeds =
        |command: &mut Command| command.output().is_ok_and(|output| output.status.success());
    for (subcommand, component) in [("fmt", "rustfmt"), ("clippy", "clippy")] {
        if !succeeds(&mut quorate_testing::cargo::cargo(&[
            subcommand,
            "--version",
        ])) && !succeeds(Command::new("rustup").args(["component", "add", component]))
        {
            eprintln!(
                "error: {component} is missing, and `rustup component add {component}` failed"
            );
        }
    }
}
