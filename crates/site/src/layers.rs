//! Imports between the parts of this crate go in one direction.

use std::path::{Path, PathBuf};

/// Any part may use these, and they use none of the others.
const BASE: [&str; 6] = [
    "distribution",
    "error",
    "line_number",
    "merge",
    "quote",
    "template",
];

/// Each part, with those that it may use. The settings know no service's code, `host` knows no site, and `plan` no host.
const LAYERS: [(&str, &str); 13] = [
    ("file", ""),
    ("secrets", ""),
    ("host", ""),
    ("import", ""),
    ("plan", "file secrets"),
    ("steps", "file secrets host plan"),
    ("common", "file secrets host plan steps"),
    ("services", "file secrets host plan steps common"),
    ("read", "file secrets common services"),
    ("render", "file secrets steps services"),
    ("client", "file secrets steps common services"),
    (
        "up",
        "file secrets host plan steps common services render import",
    ),
    ("blueprint", "file secrets common services up"),
];

fn sources(path: &Path) -> Vec<PathBuf> {
    match path.read_dir() {
        Ok(entries) => entries
            .flat_map(|it| sources(&it.unwrap().path()))
            .collect(),
        Err(_) => Vec::from_iter(
            path.extension()
                .filter(|it| *it == "rs")
                .map(|_| path.into()),
        ),
    }
}

/// The parts that a file's code uses and may not. `depth` is the number of modules from the crate's root to the file.
fn forbidden<'t>(part: &str, depth: usize, text: &'t str) -> Vec<&'t str> {
    let allowed = LAYERS.iter().find(|it| it.0 == part).map_or("", |it| it.1);
    let code = text.split("mod tests {").next().unwrap();
    let paths = code
        .split("crate::")
        .skip(1)
        .flat_map(|rest| match rest.strip_prefix('{') {
            Some(list) => Vec::from_iter(list.split('}').next().unwrap().split(',')),
            None => vec![rest],
        });
    let names = paths.filter_map(|it| {
        it.trim_start()
            .split(|c: char| !c.is_alphanumeric() && c != '_')
            .next()
    });
    let is_allowed = |name: &&str| {
        !name.starts_with(char::is_lowercase)
            || *name == part
            || BASE.contains(name)
            || allowed.split(' ').any(|it| it == *name)
    };
    names
        .filter(|it| !is_allowed(it))
        .chain(code.contains(&"super::".repeat(depth)).then_some("super"))
        .collect()
}

#[test]
fn each_part_uses_only_those_below_it() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut files = sources(&root);
    files.retain(|path| {
        !["lib.rs", "layers.rs", "scripted.rs", "tests.rs"]
            .iter()
            .any(|it| path.ends_with(it))
    });
    assert!(files.len() > 50);
    for file in files {
        let module = file.strip_prefix(&root).unwrap().with_extension("");
        let parts = Vec::from_iter(
            module
                .to_str()
                .unwrap()
                .split('/')
                .filter(|it| *it != "mod"),
        );
        let text = std::fs::read_to_string(&file).unwrap();
        assert_eq!(
            forbidden(parts[0], parts.len(), &text),
            [""; 0],
            "{}",
            module.display()
        );
    }
}

#[test]
fn each_way_into_a_higher_part_is_noticed() {
    let text = "use crate::file::Site; use crate::{Result, quote, up}; crate::host::cmd(); super::super::steps";
    assert_eq!(forbidden("plan", 2, text), ["up", "host", "super"]);
}

/// The services that a file names in a path from `crate::services` or `super`, apart from its own.
fn other_services<'t>(own: &str, all: &[String], text: &'t str) -> Vec<&'t str> {
    let code = text.split("mod tests {").next().unwrap();
    let paths = ["services::", "super::"]
        .iter()
        .flat_map(|start| code.split(start).skip(1));
    let names = paths.flat_map(|rest| match rest.strip_prefix('{') {
        Some(list) => Vec::from_iter(list.split('}').next().unwrap().split(',')),
        None => vec![rest],
    });
    let names = names.filter_map(|name| {
        name.trim_start()
            .split(|c: char| !c.is_alphanumeric() && c != '_')
            .next()
    });
    names
        .filter(|name| *name != own && all.iter().any(|service| service == name))
        .collect()
}

#[test]
fn no_service_imports_another() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/services");
    let service_of = |file: &PathBuf| {
        let first = file.strip_prefix(&root).unwrap().iter().next().unwrap();
        first.to_str().unwrap().trim_end_matches(".rs").to_owned()
    };
    let mut files = sources(&root);
    files.retain(|file| !["mod", "tests", "endpoint"].contains(&service_of(file).as_str()));
    let all = Vec::from_iter(files.iter().map(service_of));
    for (file, own) in files.iter().zip(&all) {
        let text = std::fs::read_to_string(file).unwrap();
        assert_eq!(
            other_services(own, &all, &text),
            [""; 0],
            "{}",
            file.display()
        );
    }
    let text = "use super::{Service, galera}; crate::services::haproxy::UNIT; super::backup::PART";
    assert_eq!(other_services("backup", &all, text), ["haproxy", "galera"]);
}
