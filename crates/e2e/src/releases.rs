//! The released versions, built from the repository's history.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A released commit.
#[derive(Debug, Clone, Copy)]
pub struct Release {
    /// Its ID.
    pub commit: &'static str,
    /// The highest protocol version that it supports.
    pub level: u64,
}

impl Release {
    /// It has no `quorate up`.
    pub const FIRST: Self = Self {
        commit: "eec151df",
        level: 1,
    };
    /// The first with site files.
    pub const SECOND: Self = Self {
        commit: "36486bcd",
        level: 2,
    };
    /// Version 1.0.0.
    pub const THIRD: Self = Self {
        commit: "aeb8d0ee",
        level: 2,
    };
    /// Version 1.1.0.
    pub const FOURTH: Self = Self {
        commit: "e45af8aa",
        level: 3,
    };

    /// The release whose [`Self::program`] this is.
    #[must_use]
    pub fn of(program: &Path) -> Option<Self> {
        [Self::FIRST, Self::SECOND, Self::THIRD, Self::FOURTH]
            .into_iter()
            .find(|it| program.iter().any(|part| part == it.commit))
    }

    /// Builds its program once, below `directory`. `None` if this checkout lacks the commit.
    #[must_use]
    pub fn program(self, directory: &str) -> Option<PathBuf> {
        let directory = Path::new(directory).join("releases");
        let source = directory.join(self.commit);
        fs::create_dir_all(&source).unwrap();
        // The releases share a target directory for their dependencies.
        let lock = fs::File::open(&directory).unwrap();
        lock.lock().unwrap();
        let program = source.join("quorate");
        if program.exists() {
            return Some(program);
        }
        let archive = source.join("source.tar");
        let mut export = Command::new("git");
        export.current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../.."));
        let exported = export.args(["archive", "--output"]).arg(&archive);
        if !(exported.arg(self.commit).status()).is_ok_and(|status| status.success()) {
            eprintln!(
                "SKIPPED: this test needs git and the commit {}",
                self.commit
            );
            return None;
        }
        // With the commit's own times, cargo would take the other release's crates for current.
        let script = "tar --touch -xf source.tar && cargo build --locked --package quorate --target-dir ../target &&
            cp ../target/debug/quorate new && mv new quorate";
        let mut build = Command::new("sh");
        build.env("CARGO_INCREMENTAL", "0");
        let built = build.args(["-c", script]).current_dir(&source).status();
        assert!(built.unwrap().success(), "{} does not build", self.commit);
        Some(program)
    }
}
