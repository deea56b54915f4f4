//! The dependencies between the crates go in one direction: down the table on the architecture page.

use std::fs::read_to_string;

use quorate_testing::cargo::workspace;

const ONLY_FOR_TESTS: [&str; 3] = ["fixtures", "galera-model", "testing"];

struct Row {
    name: String,
    has_io: bool,
}

fn table() -> Vec<Row> {
    let page = read_to_string(workspace().join("docs/internals/architecture.md")).unwrap();
    let row = |line: &str| {
        Some(Row {
            name: line.strip_prefix("| `")?.split('`').next()?.to_owned(),
            has_io: line.ends_with("| yes |"),
        })
    };
    page.lines().filter_map(row).collect()
}

/// Without those that only its tests have.
fn dependencies(name: &str) -> Vec<String> {
    let manifest =
        read_to_string(workspace().join("crates").join(name).join("Cargo.toml")).unwrap();
    let section = manifest
        .lines()
        .skip_while(|line| *line != "[dependencies]")
        .skip(1);
    let own = section
        .take_while(|line| !line.starts_with('['))
        .filter_map(|line| line.strip_prefix("quorate-")?.split(['.', ' ']).next());
    own.map(str::to_owned).collect()
}

#[test]
fn each_crate_uses_only_those_below_it_and_a_pure_one_only_pure_ones() {
    let rows = table();
    let crates = workspace().join("crates").read_dir().unwrap().count();
    assert_eq!(
        rows.len() + ONLY_FOR_TESTS.len(),
        crates,
        "a crate is missing from the page"
    );
    for (position, row) in rows.iter().enumerate() {
        for used in dependencies(&row.name) {
            let is_below = rows[position + 1..]
                .iter()
                .any(|lower| lower.name == used && (row.has_io || !lower.has_io));
            let is_harness = used == "testing" && ["xtask", "e2e"].contains(&row.name.as_str());
            assert!(is_below || is_harness, "{} must not use {used}", row.name);
        }
    }
    assert!(dependencies("core").contains(&"model".to_owned()));
}
