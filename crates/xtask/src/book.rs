//! `cargo xtask book`: the manual as a web site with search. Its contents are those of the README's table.

use std::fmt::Write as _;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::{fs, io};

use crate::package::copy;

const STAGE: &str = "target/book";
/// The pages, and what they link to.
const SOURCES: [&str; 9] = [
    "README.md",
    "CHANGELOG.md",
    "CONTRIBUTING.md",
    "SECURITY.md",
    "NOTICE",
    "docs",
    "contrib",
    "examples",
    "fuzz/README.md",
];
const SETTINGS: &str =
    "[book]\ntitle = \"Quorate\"\n[build]\nbuild-dir = \"html\"\ncreate-missing = false\n";

/// A part for each row of the table under "Manual", and a chapter for each link.
fn summary(readme: &str) -> String {
    let table = readme.split("## Manual").nth(1).unwrap_or_default();
    let mut summary = String::from("[Quorate](README.md)\n");
    for row in table
        .lines()
        .filter(|it| it.starts_with("| ") && it.contains("]("))
    {
        let _ = writeln!(
            summary,
            "\n# {}\n",
            row.split('|').nth(1).unwrap_or_default().trim()
        );
        for (link, _) in row.split('[').filter_map(|it| it.split_once(')')) {
            let (first, rest) = link.split_at(1);
            let _ = writeln!(summary, "- [{}{rest})", first.to_uppercase());
        }
    }
    summary
}

fn build() -> io::Result<bool> {
    let (stage, pages) = (Path::new(STAGE), Path::new(STAGE).join("src"));
    let _ = fs::remove_dir_all(stage);
    for path in SOURCES {
        copy(Path::new(path), &pages.join(path))?;
    }
    fs::write(
        pages.join("SUMMARY.md"),
        summary(&fs::read_to_string("README.md")?),
    )?;
    fs::write(stage.join("book.toml"), SETTINGS)?;
    let missing = |error| {
        io::Error::other(format!(
            "cannot run mdbook: {error}; run `cargo install mdbook`"
        ))
    };
    let status = Command::new("mdbook").args(["build", STAGE]).status();
    let is_built = status.map_err(missing)?.success();
    if is_built {
        // mdBook renames this page, but not the links to it.
        fs::copy(
            stage.join("html/index.html"),
            stage.join("html/README.html"),
        )?;
        println!("{STAGE}/html/index.html");
    }
    Ok(is_built)
}

pub fn run() -> ExitCode {
    match build().inspect_err(|error| eprintln!("error: {error}")) {
        Ok(true) => ExitCode::SUCCESS,
        _ => ExitCode::FAILURE,
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_page_is_a_chapter() {
        let summary = super::summary(include_str!("../../../README.md"));
        for part in ["guides", "reference", "internals"] {
            let directory = format!("{}/../../docs/{part}", env!("CARGO_MANIFEST_DIR"));
            for page in std::fs::read_dir(directory).unwrap() {
                let link = format!("](docs/{part}/{})\n", page.unwrap().file_name().display());
                assert_eq!(summary.matches(&link).count(), 1, "{link}");
            }
        }
    }
}
