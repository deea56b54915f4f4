//! Files as people save and paste them, through the command line.

mod configurations;
mod services;

use std::fs::Permissions;
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};

use serde_json::Value;

const HEAD: &str = "node n1\nnode n2\nnode n3\nproperty stonith-enabled=false\nrsc_defaults resource-stickiness=100\n";
const JOB: &str = "primitive job ocf:heartbeat:Dummy \\\n  params state=\"/run/a \\\nb\" \\\n  op monitor interval=10s\n";
const CIB: &str = r#"<?xml version="1.0"?>
<cib validate-with="pacemaker-3.9" have-quorum="1" dc-uuid="1">
 <configuration>
  <crm_config><cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
  <nodes><node id="1" uname="ada"/></nodes>
  <resources>
   <primitive id="job" class="ocf" provider="heartbeat" type="Dummy"/>
  </resources>
  <constraints/>
 </configuration>
 <status><node_state id="1" uname="ada" in_ccm="true" crmd="online" join="member" expected="member"/></status>
</cib>
"#;

/// The result of a command.
#[derive(Debug, PartialEq)]
struct Run {
    exit: i32,
    stdout: String,
    stderr: String,
    /// The file afterwards.
    file: Vec<u8>,
}

/// Runs `quorate` in a directory with one file. The content is on standard input too.
fn run(command: &str, name: &str, content: impl AsRef<[u8]>) -> Run {
    let root = tempfile::tempdir().unwrap();
    let path = root.path().join(name);
    std::fs::write(&path, content).unwrap();
    std::fs::set_permissions(&path, Permissions::from_mode(0o644)).unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_quorate"))
        .args(command.split(' '))
        .current_dir(root.path())
        .env("QUORATE_SOCKET", "/nonexistent/socket")
        .stdin(Stdio::from(std::fs::File::open(&path).unwrap()))
        .output()
        .unwrap();
    Run {
        exit: output.status.code().unwrap(),
        stdout: String::from_utf8(output.stdout).unwrap(),
        stderr: String::from_utf8(output.stderr).unwrap(),
        file: std::fs::read(path).unwrap(),
    }
}

/// The findings of `check --no-host` as `severity[code]: message`.
fn findings(content: impl AsRef<[u8]>) -> Vec<String> {
    let result = run("--json check --no-host input", "input", content);
    let json: Value = serde_json::from_str(&result.stdout).unwrap();
    let files = json["files"].as_array().expect(&result.stdout);
    let all = files
        .iter()
        .flat_map(|f| f["diagnostics"].as_array().unwrap());
    let line = |d: &Value| format!("{}[{}]: {}", d["severity"], d["code"], d["message"]);
    all.map(|d| line(d).replace('"', "")).collect()
}

fn fixed(text: &str) -> String {
    let result = run("check --no-host --fix --yes input", "input", text);
    String::from_utf8(result.file).unwrap()
}

fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(bytes).collect()
}

fn bzip2(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

/// The same text as editors and tools save it.
fn saved_forms(text: &str) -> Vec<Vec<u8>> {
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    vec![
        text.replace('\n', "\r").into(),
        utf16(&windows, u16::to_le_bytes),
        utf16(&windows, u16::to_be_bytes),
        utf16(text, u16::to_le_bytes),
        bzip2(text.as_bytes()),
        gzip(windows.as_bytes()),
        windows.into(),
    ]
}

#[test]
fn the_way_a_file_is_saved_does_not_change_the_result() {
    let crm = format!("{HEAD}{JOB}");
    for (command, text, expected) in [
        ("check --no-host input", crm.as_str(), "0 errors"),
        ("check --no-host -", &crm, "0 errors"),
        ("check --faults -", &crm, "job"),
        ("check --no-host input", CIB, "0 errors"),
        ("simulate -x input -R", CIB, "Start"),
        ("simulate --xml-pipe -R", CIB, "Start"),
        ("check --no-host input", services::MY_CNF, "durability-off"),
        ("check --no-host -", services::HAPROXY, "0 errors, 0 warn"),
    ] {
        let clean = run(command, "input", text);
        assert!(clean.stdout.contains(expected), "{command}: {clean:?}");
        for (number, form) in saved_forms(text).into_iter().enumerate() {
            let saved = run(command, "input", form);
            let what = format!("{command}, form {number}: {}", saved.stderr);
            assert_eq!(
                (saved.exit, &saved.stdout),
                (clean.exit, &clean.stdout),
                "{what}"
            );
        }
    }
}

#[test]
fn node_settings_are_checked_as_the_daemon_reads_them() {
    let text = "\u{feff}# own\r\n\tname\t= \"n1\"\r\n\r\ncluster = \"c\"\r\nlinks = [\"10.0.0.1:5407\"]\r\n[timing] # ms\r\n\tdetection_ms = 500\r\n";
    assert_eq!(run("check -", "input", text).exit, 0);
    let wrong = run("check node.toml", "node.toml", text.replace("500", "5"));
    assert!(
        wrong.stderr.contains("line 7: timing.detection_ms"),
        "{wrong:?}"
    );
    let wide = run("check input", "input", utf16(text, u16::to_le_bytes));
    assert!(wide.exit == 3 && wide.stderr.contains("UTF-8"), "{wide:?}");
}

#[test]
fn another_kind_of_file_gets_one_error_with_the_next_step() {
    let cut_off = bzip2(CIB.as_bytes());
    let cases: [(&[u8], &str); 12] = [
        (b"", "the export may have failed"),
        (
            b"\xef\xbb\xbf\r\n# nothing\r\n",
            "empty except for comments",
        ),
        (b"Could not connect to the CIB\n", "an error message"),
        (
            b"Cluster Name: shop\nResources:\n Resource: a (class=ocf)\n",
            "pcs cluster cib",
        ),
        (
            b"#!/bin/sh\nsudo pcs resource create a Dummy\n",
            "pcs cluster cib",
        ),
        (
            b"[root@n1 ~]# pcs resource create a Dummy\n",
            "pcs cluster cib",
        ),
        (b"Cluster Summary:\n  * Stack: corosync\n", "status report"),
        (b"# ours\ntotem {\n  version: 2\n}\n", "corosync.conf"),
        (
            b"node n1\nprimitive a Dummy params state=\xe4\n",
            "UTF-8 in line 2",
        ),
        (b"\x7fELF\x02\x01\x01\0\0", "NUL"),
        (b"\xfd7zXZ\0abc", "xz -d"),
        (&cut_off[..cut_off.len() / 2], "damaged or cut off"),
    ];
    for (content, expected) in cases {
        for (command, exit) in [("check input", 3), ("simulate -x input", 1)] {
            let result = run(command, "input", content);
            assert_eq!(result.exit, exit, "{result:?}");
            assert!(result.stderr.contains(expected), "{result:?}");
            assert_eq!(result.stderr.matches("error: ").count(), 1, "{result:?}");
        }
    }
    assert_eq!(
        run("check --no-host -", "input", b"# f\xfcr n1\nnode n1\n").exit,
        0
    );
}

#[test]
fn the_size_limit_holds_after_decompression() {
    // 4 GiB in all: reading has to stop at the limit.
    let mebibyte = vec![b'#'; 1 << 20];
    for compressed in [bzip2(&mebibyte), gzip(&mebibyte)] {
        let result = run("check -", "input", compressed.repeat(4096));
        let expected = "larger than 32 MiB after decompression";
        assert!(result.stderr.contains(expected), "{}", result.stderr);
    }
    let endless = run("check /dev/zero", "input", "");
    assert!(endless.stderr.contains("larger than 32 MiB"), "{endless:?}");
}

#[test]
fn blank_lines_comments_tabs_and_case_do_not_change_crm_text() {
    let clean = "primitive job ocf:heartbeat:Dummy \\\n  op \\\n  monitor interval=10s\nlocation l job \\\n  rule -inf: \\\n  #uname eq n9\n";
    let expected = findings(format!("{HEAD}{clean}"));
    assert!(expected.iter().any(|f| f.contains("`n9`")), "{expected:?}");
    for text in [
        clean.replace('\n', "\n\n"),
        clean.replace('\n', "\n# it's a comment\n"),
        clean.replace('\n', "\n\n  #op start timeout=1s \\\n\t\n"),
        clean.replace(' ', "\t"),
        clean
            .replace("primitive", "PRIMITIVE")
            .replace("op ", "Op ")
            .replace("rule", "RULE"),
        // The backslash is left over from a line that was deleted.
        clean.replace("10s\n", "10s \\\n\n"),
    ] {
        assert_eq!(findings(format!("{HEAD}{text}")), expected, "{text}");
    }
}

#[test]
fn pasted_text_gets_one_error_and_is_fixed() {
    let job = "primitive job Dummy \\\n  params state=\"/run/a b\" fake='it’s' \\\n  op monitor interval=10s\n";
    let clean = format!("{HEAD}{job}");
    assert!(!findings(&clean).iter().any(|f| f.starts_with("error")));
    let prefixed = |prefix: &str| -> String {
        let lines = clean.lines();
        lines.map(|line| format!("{prefix}{line}\n")).collect()
    };
    let numbered = clean
        .lines()
        .zip(1..)
        .map(|(line, n)| format!("{n:4}\t{line}\n"));
    for (text, code) in [
        (prefixed("> "), "pasted-prefix"),
        (prefixed("> > "), "pasted-prefix"),
        (prefixed("$ "), "pasted-prefix"),
        (prefixed("root@n1:~# "), "pasted-prefix"),
        (prefixed("[root@n1 ~]# "), "pasted-prefix"),
        (prefixed("crm(live/n1)configure# "), "pasted-prefix"),
        (numbered.collect(), "pasted-prefix"),
        (clean.replace("\\\n", "\\\n> "), "pasted-prefix"),
        (clean.replace(" \\\n", "\n"), "lost-continuation"),
        (clean.replace("\\\n", "\\"), "lost-continuation"),
        (
            clean.replace("\"/run/a b\"", "”/run/a b″"),
            "typographic-quote",
        ),
        (clean.replace("b\"", "b”"), "typographic-quote"),
        (clean.replace("'it’s'", "‘it’s’"), "typographic-quote"),
    ] {
        let found = findings(&text);
        assert_eq!(found.len(), 1, "{text}{found:?}");
        assert!(
            found[0].starts_with(&format!("error[{code}]")),
            "{text}{found:?}"
        );
        assert_eq!(fixed(&text), clean, "{text}");
        assert_eq!(run("check --faults input", "input", &text).exit, 3);
    }
    let transcript = format!("n1:~ # crm configure show\n{clean}");
    assert_eq!(fixed(&transcript), format!("\n{clean}"));
}

#[test]
fn a_script_is_not_taken_for_a_configuration() {
    for (text, expected) in [
        (
            format!("configure\n{HEAD}{JOB}verify\ncommit\n"),
            "crm -f FILE",
        ),
        (
            format!("#!/bin/sh\nset -e\ncrm configure {JOB}"),
            "with a shell",
        ),
        (
            format!("sudo /usr/sbin/crm configure <<EOF\n{JOB}EOF\n"),
            "with a shell",
        ),
        (
            "root@n1:~# crm configure property a=b\n".to_owned(),
            "with a shell",
        ),
    ] {
        let result = run("check --no-host --fix --yes input", "input", &text);
        assert!(result.stdout.contains(expected), "{}", result.stdout);
        assert!(result.stdout.contains("1 error, 0 warnings, 0 notes"));
        assert_eq!(result.file, text.as_bytes());
    }
}

#[test]
fn fix_keeps_line_ends_and_does_not_overwrite_a_compressed_file() {
    let text = "node n1\r\n> node n2\r\n";
    assert_eq!(fixed(text), "node n1\r\nnode n2\r\n");
    let compressed = gzip(text.as_bytes());
    let result = run("check --no-host --fix --yes input", "input", &compressed);
    assert_eq!((result.exit, result.file), (1, compressed));
}

#[test]
fn the_fix_of_a_pasted_text_shows_no_password() {
    for text in [
        "> primitive f stonith:x params passwd=tiger\n",
        "primitive f stonith:x\n params passwd=tiger\n",
    ] {
        let shown = run("check --no-host --fix input", "input", text).stdout;
        assert!(shown.contains("+++") && !shown.contains("tiger"), "{shown}");
    }
}
