//! Drivers' own test suites, directly and through the connector.

use std::collections::BTreeMap;

use quorate_lab::run::{command, output, run};
use quorate_testing::cargo::target;

use super::{PASSWORD, Server, USER, free_port};

/// Tests of what the connector does not offer, or shows differently. The manual's page on the connector lists those.
const KNOWN_DIFFERENCES: &[(&str, &str)] = &[
    (
        "test_bug17512527",
        "it expects that a connection is closed as soon as KILL returns",
    ),
    (
        "test_bug31669",
        "it logs in with an account that it has created",
    ),
    (
        "test_change_user",
        "it logs in with accounts that it has created",
    ),
    (
        "test_progress_reporting",
        "progress reports are not offered",
    ),
];

/// Runs a suite on two new servers, and compares whether each test has passed.
fn compare(suite: impl Fn(&Server, u16) -> BTreeMap<String, bool>) {
    let Some((direct, behind)) = Server::start().zip(Server::start()) else {
        return;
    };
    let port = free_port();
    let _connector = behind.connector(&[&format!("127.0.0.1:{port}")]);
    let (expected, found) = (suite(&direct, direct.port), suite(&behind, port));
    let passed = |results: &BTreeMap<String, bool>| {
        results.values().filter(|has_passed| **has_passed).count()
    };
    eprintln!(
        "of {} tests, {} pass directly and {} through the connector",
        expected.len(),
        passed(&expected),
        passed(&found)
    );
    assert!(
        2 * passed(&expected) > expected.len(),
        "the suite does not work: {expected:?}"
    );
    let differing = expected
        .iter()
        .filter(|(name, has_passed)| found.get(*name) != Some(has_passed))
        .map(|(name, _)| name.as_str());
    let unknown = Vec::from_iter(
        differing.filter(|name| KNOWN_DIFFERENCES.iter().all(|(known, _)| known != name)),
    );
    assert!(unknown.is_empty(), "{unknown:#?}");
}

/// Most of its tests prepare statements on the server. It stops at its first failure, so each test has a process.
#[test]
fn mariadbs_c_library_passes_the_same_tests() {
    let names = output(&mut command(["mariadb-client-test", "--no-defaults", "-T"]))
        .unwrap()
        .stdout;
    compare(|server, port| {
        server.sql("CREATE DATABASE test");
        let passes = |name: &str| {
            let mut test = command([
                "timeout",
                "120",
                "mariadb-client-test",
                "--no-defaults",
                "--silent",
                "--host=127.0.0.1",
                "--user",
                USER,
            ]);
            test.args([
                format!("--password={PASSWORD}"),
                format!("--port={port}"),
                format!("--vardir={}", server.directory.path().display()),
            ]);
            output(
                test.arg(name)
                    .env("MYSQL_TMP_DIR", server.directory.path())
                    .current_dir(&server.directory),
            )
            .unwrap()
            .status
            .success()
        };
        String::from_utf8_lossy(&names)
            .lines()
            .filter(|name| name.starts_with("test_"))
            .map(|name| (name.to_owned(), passes(name)))
            .collect()
    });
}

/// Its wheels up to this version contain its tests.
const PYMYSQL: &str = "PyMySQL==0.7.11";

#[test]
fn pymysql_passes_the_same_tests() {
    let directory = target().join("pymysql-tests");
    if !directory.join("pymysql").exists() {
        run(command([
            "/usr/bin/python3",
            "-m",
            "pip",
            "install",
            "--quiet",
            PYMYSQL,
            "--target",
        ])
        .arg(&directory))
        .unwrap();
        std::fs::write(directory.join("unittest2.py"), "from unittest import *\n").unwrap();
    }
    compare(|server, port| {
        server.sql("CREATE DATABASE test1 CHARACTER SET utf8mb4; CREATE DATABASE test2 CHARACTER SET utf8mb4");
        let login = |name| serde_json::json!({"host": "127.0.0.1", "port": port, "user": USER, "passwd": PASSWORD, "db": name, "use_unicode": true, "local_infile": true});
        std::fs::write(
            directory.join("pymysql/tests/databases.json"),
            serde_json::json!([login("test1"), login("test2")]).to_string(),
        )
        .unwrap();
        let text = output(
            command(["/usr/bin/python3", "-m", "unittest", "-v", "pymysql.tests"])
                .current_dir(&directory),
        )
        .unwrap()
        .stderr;
        let (mut results, mut name) = (BTreeMap::new(), String::new());
        // A test's description can stand between its name and its result.
        for line in String::from_utf8_lossy(&text)
            .lines()
            .take_while(|line| !line.starts_with("======"))
        {
            if let Some((_, rest)) = line.split_once(" (pymysql.tests.") {
                rest.split(')').next().unwrap().clone_into(&mut name);
            }
            results.insert(
                name.clone(),
                line.ends_with("ok") || results.get(&name) == Some(&true),
            );
        }
        results
    });
}
