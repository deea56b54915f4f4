//! The licences of the crates that are linked into the program.

use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;
use std::{env, fs, io};

use serde_json::Value;

use super::output;

/// Where [`write()`] puts them.
pub const FILE: &str = "target/THIRD-PARTY-LICENSES";

fn cargo(line: &str) -> io::Result<String> {
    let program = env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    output(Command::new(program).args(line.split(' ')))
}

/// The licence files in a crate's top directory, sorted by name.
fn texts(directory: &Path) -> io::Result<Vec<String>> {
    let mut paths = Vec::from_iter(fs::read_dir(directory)?.flatten().map(|it| it.path()));
    paths.retain(|path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_it = |start| name.to_uppercase().starts_with(start);
        path.is_file() && ["LICEN", "COPYING", "NOTICE"].into_iter().any(is_it)
    });
    paths.sort();
    let read = |path| fs::read(path).map(|it| String::from_utf8_lossy(&it).into_owned());
    paths.iter().map(read).collect()
}

pub fn write() -> io::Result<()> {
    let linked = cargo("tree --locked --package quorate --edges normal --prefix none")?;
    let platform = format!("{}-unknown-linux-gnu", env::consts::ARCH);
    let metadata = cargo(&format!(
        "metadata --locked --format-version 1 --filter-platform {platform}"
    ))?;
    let metadata: Value = serde_json::from_str(&metadata)?;
    let mut all = String::from("Quorate's program contains these libraries.\n");
    for package in metadata["packages"].as_array().into_iter().flatten() {
        let field = |name| package[name].as_str().unwrap_or_default();
        let title = format!("{} v{}", field("name"), field("version"));
        let is_it = |line: &str| line.split(" (").next() == Some(&title);
        if package["source"].is_null() || !linked.lines().any(is_it) {
            continue;
        }
        let _ = writeln!(all, "\n==== {title}: {}", field("license"));
        for text in texts(&Path::new(field("manifest_path")).with_file_name(""))? {
            let _ = writeln!(all, "\n{}", text.trim_end());
        }
    }
    let _ = writeln!(
        all,
        "\n==== uPlot v1.6.32: MIT\n\n{}",
        fs::read_to_string("crates/console/src/web/assets/uplot/LICENSE")?
    );
    fs::write(FILE, all)
}
