//! Imports between the layers of the core go in one direction.

#![allow(clippy::disallowed_methods, reason = "the test reads the source files")]

use std::path::{Path, PathBuf};

/// Each layer, with those that it may use.
const LAYERS: [(&str, &[&str]); 6] = [
    ("base", &[]),
    ("api", &["base"]),
    ("engine", &["base", "api"]),
    ("state", &["base", "api"]),
    ("manager", &["base", "api", "state", "engine"]),
    ("node", &["base", "api", "state", "engine", "manager"]),
];

/// The source files under a path, without tests.
fn sources(path: &Path) -> Vec<PathBuf> {
    if path.file_stem().is_some_and(|name| name == "tests") {
        return Vec::new();
    }
    match std::fs::read_dir(path) {
        Ok(entries) => (entries.flatten().flat_map(|it| sources(&it.path()))).collect(),
        Err(_) => Vec::from_iter(
            path.extension()
                .filter(|it| *it == "rs")
                .map(|_| path.into()),
        ),
    }
}

/// The paths in a file's code that its layer may not use. `depth` is the number of modules from the crate's root to the file.
fn forbidden(layer: &str, depth: usize, text: &str) -> Vec<String> {
    let allowed = LAYERS.iter().find(|it| it.0 == layer).map(|it| it.1);
    let allowed = allowed.unwrap_or_else(|| panic!("`{layer}` is not a layer"));
    let code = text
        .split("#[cfg(test)]\nmod tests {")
        .next()
        .unwrap_or(text);
    let lines = code.lines().filter(|it| !it.trim_start().starts_with("//"));
    let mut found = Vec::new();
    for line in lines {
        let is_allowed = |path: &str| {
            let (target, rest) = path
                .split_once(|c: char| !c.is_alphanumeric())
                .unwrap_or((path, ""));
            let item = rest.trim_start_matches([':', '{']);
            let is_inside_engine = target == "engine" && !item.starts_with(char::is_uppercase);
            target == layer
                || allowed.contains(&target) && !(layer == "manager" && is_inside_engine)
        };
        let climbs_to_root = line.contains(&"super::".repeat(depth));
        if climbs_to_root || !line.split("crate::").skip(1).all(is_allowed) {
            found.push(line.trim().to_owned());
        }
    }
    found
}

#[test]
fn each_layer_uses_only_those_below_it() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let files = sources(&root);
    assert!(files.len() > 50, "{files:?}");
    let mut problems = Vec::new();
    for file in files.iter().filter(|it| !it.ends_with("lib.rs")) {
        let module = file.strip_prefix(&root).unwrap().with_extension("");
        let parts = Vec::from_iter(
            module
                .iter()
                .flat_map(|it| it.to_str())
                .filter(|it| *it != "mod"),
        );
        let text = std::fs::read_to_string(file).unwrap();
        let found = forbidden(parts[0], parts.len(), &text);
        problems.extend(
            found
                .iter()
                .map(|line| format!("{}: {line}", module.display())),
        );
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

#[test]
fn each_way_into_another_layer_is_noticed() {
    for (layer, line, is_forbidden) in [
        ("api", "use crate::base::ids::Term;", false),
        ("api", "use crate::state::ClusterState;", true),
        ("state", "let x = crate::engine::Blocked::None;", true),
        ("state", "use crate::{base, manager};", true),
        ("state", "use super::super::manager;", true),
        ("manager", "use crate::engine::Blocked;", false),
        ("manager", "use crate::engine::wire::Body;", true),
        ("manager", "use crate::engine;", true),
    ] {
        assert_eq!(
            !forbidden(layer, 2, line).is_empty(),
            is_forbidden,
            "{layer}: {line}"
        );
    }
}
