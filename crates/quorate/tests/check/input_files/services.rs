//! `my.cnf` and `haproxy.cfg`, compared with the programs that read them.

use std::path::Path;
use std::process::Command;

use proptest::prelude::*;
use quorate_model::services::option_file;

use super::{findings, run};

pub const MY_CNF: &str = "[mysqld]\ninnodb_flush_log_at_trx_commit = 2\n";
pub const HAPROXY: &str = "\
defaults
  mode tcp
  default-server check inter 2s on-marked-down shutdown-sessions

listen sql
  bind 127.0.0.1:3306
  option httpchk
  default-server port 9200
  server one 127.0.0.2:3306
  server two 127.0.0.3:3306 backup
";

fn is_installed(program: &str) -> bool {
    let is_there = Path::new(program).exists();
    if !is_there {
        eprintln!("SKIPPED: {program} is not installed");
    }
    is_there
}

fn codes(text: &str) -> Vec<String> {
    let code = |finding: String| finding.split(['[', ']']).nth(1).unwrap().to_owned();
    findings(text).into_iter().map(code).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn values_are_those_that_mariadb_reads(values in prop::collection::vec("[ans#;=\"'\\\\ \t]{0,9}", 300)) {
        const PROGRAM: &str = "/usr/bin/my_print_defaults";
        if !is_installed(PROGRAM) {
            return Ok(());
        }
        let lines: String = values.iter().map(|value| format!(" key ={value}\r\n")).collect();
        let text = format!("# c\n[mysqld]\nkey=0\n[Client ] x\n;key=1\n{lines}[ client]\nkey=2\n");
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), &text).unwrap();
        let output = Command::new(PROGRAM)
            .args([&format!("--defaults-file={}", file.path().display()), "client"])
            .output()
            .unwrap();
        let printed = String::from_utf8(output.stdout).unwrap();
        let theirs: Vec<&str> = printed.split("--key=").skip(1).collect();
        let mut ours = option_file::settings(&text);
        ours.retain(|setting| setting.group.as_deref() == Some("client"));
        prop_assert_eq!(ours.len(), theirs.len());
        for (ours, theirs) in ours.iter().zip(theirs) {
            prop_assert_eq!(format!("{}\n", ours.value), theirs, "{:?}", ours.written);
        }
    }
}

#[test]
fn options_count_as_the_server_counts_them() {
    let flush = "innodb_flush_log_at_trx_commit";
    let cases: [(String, &[&str]); 10] = [
        (format!("[mysqld]\n{flush}=3\n"), &[]),
        (format!("[mysqld]\n{flush}='1'#durable\n"), &[]),
        (
            format!("[MySQLd]\nloose-{}=0\n", flush.to_uppercase()),
            &["durability-off"],
        ),
        (
            format!("[mysqld]\n{flush}=0\n[client]\n{flush}=1\n"),
            &["durability-off"],
        ),
        (format!("[mysqld]\n{flush}=0\n[galera]\n{flush}=1\n"), &[]),
        (
            format!("[ mysqld ]\n{flush}=1\n[client]\n"),
            &["option-group"],
        ),
        (
            "[mysqld]\nplugin_load_add=a\nplugin-load-add=b\n".into(),
            &[],
        ),
        ("[client]\npassword=a\\\n".into(), &["password-in-clear"]),
        (
            "[galera]\nwsrep_provider_options='evs.suspect_timeout=PT3S;gcs.fc_limit=5'\nx=\"y\"\n"
                .into(),
            &["flow-control"],
        ),
        (
            "[galera]\nwsrep_provider_options=x=1 ;evs.suspect_timeout=PT3S\n".into(),
            &[],
        ),
    ];
    for (text, expected) in cases {
        assert_eq!(codes(&text), expected, "{text}");
    }
}

#[test]
fn an_included_file_counts_where_it_is_included() {
    let root = tempfile::tempdir().unwrap();
    std::fs::write(root.path().join("a.cnf"), MY_CNF).unwrap();
    let include = format!("!includedir {}\n", root.path().display());
    let durable = MY_CNF.replace('2', "1");
    for (text, is_durable) in [
        (format!("{durable}{include}"), false),
        (format!("{include}{durable}"), true),
    ] {
        let result = run("check my.cnf", "my.cnf", text);
        assert_eq!(
            !result.stdout.contains("durability-off"),
            is_durable,
            "{result:?}"
        );
    }
}

#[test]
fn the_content_tells_the_kind_of_a_file() {
    for (name, text, expected) in [
        ("lb.cnf", HAPROXY.replace("check ", ""), "server-unchecked"),
        ("haproxy.cfg", MY_CNF.to_owned(), "durability-off"),
        (
            "haproxy.conf",
            "primitive a Dummy\n".to_owned(),
            "no-monitor",
        ),
    ] {
        let result = run(&format!("check --no-host {name}"), name, text);
        assert!(
            result.exit == 0 && result.stdout.contains(expected),
            "{result:?}"
        );
    }
    let marked = run("check my.cnf", "my.cnf", format!("\u{feff}{MY_CNF}"));
    assert!(
        marked.stderr.contains("MariaDB does not accept"),
        "{marked:?}"
    );
}

#[test]
fn settings_are_inherited_as_haproxy_inherits_them() {
    const PROGRAM: &str = "/usr/sbin/haproxy";
    let has_haproxy = is_installed(PROGRAM);
    let web = |servers: &str| format!("{HAPROXY}defaults\n mode http\nbackend web\n{servers}");
    let unbound = HAPROXY.replace("  bind 127.0.0.1:3306\n", "");
    let named = HAPROXY.replace("defaults", "defaults base");
    let cases: [(String, &[&str]); 15] = [
        (HAPROXY.to_owned(), &[]),
        (HAPROXY.replace('\n', "#c\n\n").replace(' ', "\t"), &[]),
        (HAPROXY.replace("check ", "\"check\" "), &[]),
        (
            HAPROXY.replace(" backup", " backup no-check"),
            &["server-unchecked"],
        ),
        (
            HAPROXY.replace("  default-server port 9200\n", "") + "  default-server port 9200\n",
            &["database-check"],
        ),
        (
            named.replace("listen sql", "defaults other\nlisten sql from base"),
            &[],
        ),
        (
            named.replace("listen sql", "defaults other from base\nlisten sql"),
            &[],
        ),
        (web(" server w 127.0.0.2:80\n"), &["server-unchecked"]),
        (web(" server w 127.0.0.2:80 track sql/one\n"), &[]),
        (
            web(" server w 127.0.0.2:80 track sql/three\n"),
            &["haproxy-track"],
        ),
        (
            web(" server w 127.0.0.2:80 check track sql/one\n"),
            &["haproxy-track"],
        ),
        (web(" server w 127.0.0.2:80 track w\n"), &["haproxy-track"]),
        (
            format!("{HAPROXY}ring logs\n server log 127.0.0.2:514\n"),
            &[],
        ),
        (
            format!("{unbound}frontend f\n bind 127.0.0.1:3306\n default_backend sql\n"),
            &[],
        ),
        (
            unbound + "listen other\n bind 127.0.0.1:80\n",
            &["haproxy-address"],
        ),
    ];
    for (text, expected) in cases {
        assert_eq!(codes(&text), expected, "{text}");
        if has_haproxy {
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(file.path(), &text).unwrap();
            let mut haproxy = Command::new(PROGRAM);
            let theirs = haproxy
                .args(["-c", "-f"])
                .arg(file.path())
                .output()
                .unwrap();
            let ours = run("check --no-host input", "input", &text);
            assert_eq!(ours.exit == 0, theirs.status.success(), "{text}{theirs:?}");
        }
    }
}
