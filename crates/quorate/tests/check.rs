//! `quorate check` as an operator runs it, on the appendix of the document that the project began with. That text is
//! not part of the source tree: the tests look for it beside the workspace and say so when it is absent.

mod fencing_files;
mod input_files;

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::Value;

/// The appendix' statements, in a file of their own.
fn appendix(root: &Path) -> Option<PathBuf> {
    let text = quorate_testing::document("Appendix - Sample Pacemaker Configuration File")?;
    let file = root.join("wiki.crm");
    let start = text.find("\nnode SERVER1\n").expect("the appendix has it") + 1;
    std::fs::write(&file, &text[start..]).unwrap();
    Some(file)
}

fn check(words: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_quorate"))
        .arg("check")
        .args(words)
        .env("QUORATE_SOCKET", "/nonexistent/socket")
        .output()
        .unwrap()
}

fn text(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[test]
fn a_byte_order_mark_is_no_part_of_the_first_word() {
    let root = tempfile::tempdir().unwrap();
    let file = root.path().join("marked.crm");
    std::fs::write(&file, "\u{feff}node n1\n").unwrap();
    let output = check(&["--no-host", file.to_str().unwrap()]);
    assert!(!text(&output).contains("unknown-statement"));
    assert_ne!(output.status.code(), Some(3));
}

#[test]
fn a_byte_order_mark_before_a_comment_or_before_xml_is_none_either() {
    let root = tempfile::tempdir().unwrap();
    let file = root.path().join("marked");
    let crm = "# the nodes\nnode n1\n";
    let xml =
        "<cib><configuration><nodes><node id=\"1\" uname=\"n1\"/></nodes></configuration></cib>\n";
    for content in [crm, xml] {
        std::fs::write(&file, format!("\u{feff}{content}")).unwrap();
        let output = check(&["--no-host", file.to_str().unwrap()]);
        assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    }
}

/// The corrected file has it, the terminal and whatever reads JSON do not.
#[test]
fn no_form_of_check_shows_a_password() {
    let root = tempfile::tempdir().unwrap();
    let file = root.path().join("c.crm");
    let name = file.to_str().unwrap();
    let configuration = "node n1\nnode n2\n\
        primitive f stonith:fence_ipmilan params ip=10.0.0.1 passwd=tiger op monitor intervall=60s\n\
        primitive g stonith:fence_ipmilan params ip=10.0.0.2 passwd=\"tiger \" op monitor interval=60s\n\
        property stonith-enabled=true\n";
    std::fs::write(&file, configuration).unwrap();
    let proposed = text(&check(&[name, "--no-host", "--fix"]));
    for line in [
        "-primitive f stonith:fence_ipmilan params ip=10.0.0.1 passwd=******** op monitor intervall=60s",
        "+primitive f stonith:fence_ipmilan params ip=10.0.0.1 passwd=******** op monitor interval=60s",
    ] {
        assert!(proposed.lines().any(|shown| shown == line), "{proposed}");
    }
    for options in [&["--fix"][..], &["--json"], &["--fix", "--json"]] {
        let said = text(&check(&[&[name, "--no-host"], options].concat()));
        assert!(!said.contains("tiger"), "{said}");
    }
    check(&[name, "--no-host", "--fix", "--yes"]);
    let written = std::fs::read_to_string(&file).unwrap();
    assert!(
        written.contains("passwd=tiger op monitor interval=60s\n"),
        "{written}"
    );

    let xml = root.path().join("cib.xml");
    let (document, _) = quorate_model::crm::parse(configuration);
    let written = quorate_model::xml::write::configuration(document.configuration());
    std::fs::write(&xml, written).unwrap();
    let said = text(&check(&[xml.to_str().unwrap(), "--no-host"]));
    assert!(
        said.contains("password-in-clear") && !said.contains("tiger"),
        "{said}"
    );

    for (service, line, shown) in [
        (
            "my.cnf",
            "[mysqld]\nwsrep_sst_auth=sst:tiger",
            "wsrep_sst_auth=*********",
        ),
        (
            "haproxy.cfg",
            "listen a\n stats auth root:ti=tiger",
            "stats auth root:********",
        ),
        (
            "rabbitmq.conf",
            "default_pass = ti=tiger",
            "default_pass = ********",
        ),
    ] {
        let service = root.path().join(service);
        std::fs::write(&service, format!("{line}\n")).unwrap();
        let everybody = std::fs::Permissions::from_mode(0o644);
        std::fs::set_permissions(&service, everybody).unwrap();
        let said = text(&check(&[name, service.to_str().unwrap(), "--no-host"]));
        assert!(said.contains("password-in-clear"), "{said}");
        assert!(said.contains(shown) && !said.contains("tiger"), "{said}");
    }
}

#[test]
fn every_defect_of_the_appendix_has_its_line_caret_reason_and_help() {
    let root = tempfile::tempdir().unwrap();
    let Some(file) = appendix(root.path()) else {
        return;
    };
    let name = file.to_str().unwrap();
    let output = check(&[name]);
    assert_eq!(output.status.code(), Some(3));
    let said = text(&output);
    // Severity, message, place in the file and what the carets mark.
    for (message, place, marked) in [
        (
            "error[undefined-member]: `glance-ip-p` is not defined",
            "30:42",
            11,
        ),
        (
            "warning[node-case]: node `server1` is spelled `SERVER1` elsewhere",
            "32:54",
            7,
        ),
        (
            "warning[node-case]: node `server2` is spelled `SERVER2` elsewhere",
            "33:54",
            7,
        ),
        (
            "error[placeholder]: `MYSQL_VIP` is a placeholder, not a value",
            "28:20",
            9,
        ),
        (
            "error[placeholder]: `MYSQL_INTERFACE` is a placeholder, not a value",
            "28:36",
            15,
        ),
        (
            "error[placeholder]: `SERVER1_IPMI_IP` is a placeholder, not a value",
            "18:43",
            15,
        ),
        (
            "error[placeholder]: the text in `passwd` is a placeholder, not a value",
            "18:82",
            17,
        ),
        (
            "warning[placeholder]: node name `SERVER1` looks like a placeholder",
            "1:6",
            7,
        ),
        (
            "warning[password-in-clear]: `passwd` of `ipmilan-server1-p` is a cleartext password",
            "18:74",
            26,
        ),
        (
            "warning[no-monitor]: `db-lvm-p` has no recurring monitor",
            "8:11",
            8,
        ),
    ] {
        let at = format!("--> {name}:{place}\n");
        let finding = said
            .split("\n\n")
            .find(|finding| finding.starts_with(message) && finding.contains(&at))
            .unwrap_or_else(|| panic!("{message} at {place}: {said}"));
        assert!(finding.contains(&"^".repeat(marked)), "{finding}");
        assert!(!finding.contains(&"^".repeat(marked + 1)), "{finding}");
        let is_explained = finding.contains("= note: ") || finding.contains("^ ");
        assert!(is_explained && finding.contains("= help: "), "{finding}");
    }
    for message in [
        "warning[fencing-undecided]: `stonith-enabled` is not set",
        "warning[quorum-undecided]: this two-node cluster does not specify how a surviving node gains quorum",
    ] {
        assert!(said.contains(message), "{said}");
    }
}

#[test]
fn force_says_what_it_leaves_out_and_lets_it_pass() {
    let root = tempfile::tempdir().unwrap();
    let Some(file) = appendix(root.path()) else {
        return;
    };
    let output = check(&[file.to_str().unwrap(), "--force", "--no-host"]);
    assert_eq!(output.status.code(), Some(0));
    let said = text(&output);
    let start = said.find("--force would load the configuration").unwrap();
    assert!(
        said[start..].contains("`glance-ip-p` is not defined"),
        "{said}"
    );
}

#[test]
fn fix_proposes_a_diff_that_patch_takes_and_writes_it_when_told() {
    let root = tempfile::tempdir().unwrap();
    let Some(file) = appendix(root.path()) else {
        return;
    };
    let name = file.to_str().unwrap();
    let before = std::fs::read_to_string(&file).unwrap();
    let json: Value =
        serde_json::from_slice(&check(&[name, "--fix", "--no-host", "--json"]).stdout).unwrap();
    let diff = json["files"][0]["diff"].as_str().unwrap();
    assert_eq!(json["files"][0]["written"], false);
    assert!(
        diff.contains(
            "\n-group lvm-fs-ip-mysql-g db-lvm-p db-fs-p glance-ip-p nova-ip-p db-mysql-p \\\n"
        ),
        "{diff}"
    );
    assert!(
        diff.contains("\n+group lvm-fs-ip-mysql-g db-lvm-p db-fs-p nova-ip-p db-mysql-p \\\n"),
        "{diff}"
    );
    assert_eq!(
        std::fs::read_to_string(&file).unwrap(),
        before,
        "proposing changes nothing"
    );

    let said = text(&check(&[name, "--fix", "--no-host", "--yes"]));
    assert!(said.contains("Wrote the fixes to"), "{said}");
    let written = std::fs::read_to_string(&file).unwrap();
    let added = diff.lines().filter_map(|line| line.strip_prefix('+'));
    let masked = quorate_model::crm::mask(&written);
    for line in added.filter(|line| !line.starts_with("++ ")) {
        assert!(masked.contains(line), "{line} is not in\n{masked}");
    }
    // The same for programs, with what was written and not what is shown.
    std::fs::write(&file, &before).unwrap();
    let json = check(&[name, "--fix", "--no-host", "--yes", "--json"]).stdout;
    let json: Value = serde_json::from_slice(&json).unwrap();
    assert_eq!(json["files"][0]["written"], true);
    assert_eq!(std::fs::read_to_string(&file).unwrap(), written);
    // What only the site knows is left.
    let json: Value =
        serde_json::from_slice(&check(&[name, "--no-host", "--json"]).stdout).unwrap();
    let left = json["files"][0]["diagnostics"].as_array().unwrap();
    let errors = left.iter().filter(|d| d["severity"] == "error");
    assert!(
        errors.clone().count() > 0 && errors.clone().all(|d| d["code"] == "placeholder"),
        "{left:#?}"
    );
}

/// Facts of other hosts come from files where no cluster runs yet.
#[test]
fn the_numbers_of_accounts_are_compared_between_hosts() {
    let root = tempfile::tempdir().unwrap();
    let file = root.path().join("db.crm");
    let configuration = "node alpha\nnode beta\n\
        primitive db ocf:heartbeat:mysql params datadir=/data op monitor interval=20s timeout=30s\n\
        property stonith-enabled=false\n";
    std::fs::write(&file, configuration).unwrap();
    let facts = |node: &str, uid: u32| {
        let path = root.path().join(node);
        let value =
            serde_json::json!({"node": node, "accounts": {"mysql": {"uid": uid, "gid": 112}}});
        std::fs::write(&path, value.to_string()).unwrap();
        path.display().to_string()
    };
    let (alpha, beta) = (facts("alpha", 107), facts("beta", 110));
    let name = file.to_str().unwrap();
    let said = text(&check(&[
        name,
        "--no-host",
        "--facts",
        &alpha,
        "--facts",
        &beta,
    ]));
    assert!(
        said.contains("error[uid-differs]: user `mysql` has different UIDs or GIDs: alpha 107:112, beta 110:112"),
        "{said}"
    );
    // What this host would tell can be read back by the same option.
    let own = check(&[name, "--host-facts"]);
    let path = root.path().join("own");
    std::fs::write(&path, &own.stdout).unwrap();
    let output = check(&[name, "--no-host", "--facts", path.to_str().unwrap()]);
    assert_ne!(
        output.status.code(),
        Some(2),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
}

/// What `check` says of an example's files.
fn check_example(folder: &str, files: &[&str]) -> String {
    let examples = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples");
    let output = Command::new(env!("CARGO_BIN_EXE_quorate"))
        .args(["check", "--no-host"])
        .args(files.iter().map(|name| examples.join(folder).join(name)))
        .output()
        .expect("the program runs");
    text(&output)
}

/// What is shipped for Galera stands as it is: no error, no warning, in any of its files.
#[test]
fn the_galera_example_is_clean() {
    let files = [
        "galera.crm",
        "74-galera-tuning.cnf",
        "75-galera-custom.cnf",
        "haproxy.cfg",
    ];
    let said = check_example("galera", &files);
    for word in ["error[", "warning["] {
        assert!(!said.contains(word), "{said}");
    }
}

/// The guide names what stays: the cookie, which is the site's to fill in, and the mirrored queues of the document.
#[test]
fn the_rabbitmq_example_has_what_the_guide_says() {
    let said = check_example(
        "rabbitmq",
        &["rabbitmq.crm", "ocf-promote", "memcached.conf"],
    );
    let codes = said.lines().filter_map(|line| {
        let (kind, rest) = line.split_once('[')?;
        let is_finding = kind == "error" || kind == "warning";
        is_finding.then_some(rest.split_once(']')?.0)
    });
    let codes: Vec<&str> = codes.collect();
    assert_eq!(
        codes,
        ["password-in-clear", "placeholder", "mirrored-queues"],
        "{said}"
    );
}

#[test]
fn a_reader_that_goes_away_is_no_panic() {
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let output = Command::new(env!("CARGO_BIN_EXE_quorate"))
        .args(["check", "--explain", "all"])
        .stdout(writer)
        .stderr(std::process::Stdio::piped())
        .spawn()
        .unwrap()
        .wait_with_output()
        .unwrap();
    assert_eq!(output.status.code(), Some(141));
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
}

#[test]
fn a_full_disk_is_told_in_a_sentence() {
    let full = || {
        std::fs::File::options()
            .write(true)
            .open("/dev/full")
            .unwrap()
    };
    let said = |words: &[&str]| {
        let output = Command::new(env!("CARGO_BIN_EXE_quorate"))
            .args(words)
            .env("QUORATE_SOCKET", "/nonexistent/socket")
            .stdout(full())
            .stderr(std::process::Stdio::piped())
            .spawn()
            .unwrap()
            .wait_with_output()
            .unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        (output.status.code(), stderr)
    };
    let (code, stderr) = said(&["check", "--explain", "all"]);
    assert_eq!(code, Some(1));
    assert!(
        stderr.starts_with("error: cannot write the output: No space left"),
        "{stderr}"
    );
    assert_eq!(stderr.lines().count(), 1, "{stderr}");
}
