//! The rules by which the writer's host hands new connections straight to its MariaDB. `quorate up` writes them to a file.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::output;
use crate::call::{Failure, Outcome, cannot, remove_file, run_file, write_file};

/// Emptying this chain ends the shortcut. The table stays, because the kernel translates open connections only while it has one.
const CHAIN: &str = "inet quorate_shortcut direct";

/// It has the rules as they were loaded.
fn loaded_file(resource: &str) -> PathBuf {
    run_file(resource, "shortcut")
}

/// Loads the rules, unless the kernel has them. Loading them again would restart their count of connections.
pub fn open(resource: &str, file: &Path) -> Outcome {
    let rules = std::fs::read_to_string(file).map_err(cannot("read", file))?;
    let is_there = || {
        output(Command::new("nft").arg(format!("list chain {CHAIN}")))
            .is_ok_and(|text| text.contains(" dnat ") == rules.contains(" dnat "))
    };
    if std::fs::read_to_string(loaded_file(resource)).is_ok_and(|loaded| loaded == rules)
        && is_there()
    {
        return Ok(());
    }
    // First, so that a stop removes rules whose loading was interrupted.
    write_file(&loaded_file(resource), rules)?;
    output(Command::new("nft").arg("-f").arg(file))
        .map(drop)
        .map_err(Failure::error)
}

/// New connections reach HAProxy again.
pub fn close(resource: &str) -> Outcome {
    if !loaded_file(resource).exists() {
        return Ok(());
    }
    let (table, _) = CHAIN.rsplit_once(' ').unwrap_or_default();
    output(Command::new("nft").arg(format!("table {table}; chain {CHAIN}; flush chain {CHAIN}")))
        .map_err(Failure::error)?;
    remove_file(&loaded_file(resource))
}
