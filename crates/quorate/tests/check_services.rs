//! `quorate check` on the 2021 document: its configuration together with the files of the services, as they are printed
//! there. That text is not part of the source tree: the test looks for it beside the workspace and says so when absent.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

/// The document, if it is there.
fn document() -> Option<String> {
    quorate_testing::document("ms ms-galera galera")
}

/// Writes what stands between two marks into a file.
fn part(root: &Path, text: &str, name: &str, from: &str, to: &str) -> PathBuf {
    let (_, rest) = text.split_once(from).expect("the document has it");
    let (body, _) = rest.split_once(to).expect("and its end");
    let file = root.join(name);
    std::fs::create_dir_all(file.parent().expect("it is in a folder")).unwrap();
    // Commands stand behind a prompt there.
    let body = body.trim_end().replace("controller01:~ # ", "");
    std::fs::write(&file, format!("{body}\n")).unwrap();
    file
}

fn files(root: &Path, text: &str) -> Vec<PathBuf> {
    let cat = |name: &str| format!("cat {name}\n");
    let galera = part(
        root,
        text,
        "galera.crm",
        "# Galera (MariaDB cluster)\n",
        "\nTo success",
    );
    let rabbitmq = part(
        root,
        text,
        "rabbitmq.crm",
        "# RabbitMQ\n",
        "\nIf the rabbit",
    );
    let whole = root.join("train.crm");
    let statements = ["node controller01\nnode controller02\n".to_owned()]
        .into_iter()
        .chain([galera, rabbitmq].map(|file| std::fs::read_to_string(file).unwrap()));
    std::fs::write(&whole, statements.collect::<String>()).unwrap();
    vec![
        whole,
        part(
            root,
            text,
            "mysql/74-galera-tuning.cnf",
            "cat /etc/my.cnf.d/74-galera-tuning.cnf \n",
            "\n# Regular",
        ),
        part(
            root,
            text,
            "mysql/75-galera-custom.cnf",
            "cat /etc/my.cnf.d/75-galera-custom.cnf \n",
            "\nTo allow",
        ),
        part(
            root,
            text,
            "haproxy.cfg",
            &cat("/etc/haproxy/haproxy.cfg"),
            "\nThese settings",
        ),
        part(
            root,
            text,
            "rabbitmq/setup",
            "our openstack environment:\n\n",
            "\n# Check status",
        ),
        part(
            root,
            text,
            "nova/nova.conf",
            "so we tried this as documented:\n",
            "\nBut in case",
        ),
    ]
}

#[test]
fn every_defect_of_the_2021_document_has_its_line_reason_and_help() {
    let Some(text) = document() else { return };
    let root = tempfile::tempdir().unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_quorate"))
        .args(["--json", "check", "--no-host"])
        .args(files(root.path(), &text))
        .env("QUORATE_SOCKET", "/nonexistent/socket")
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(3));
    let said: Value = serde_json::from_slice(&output.stdout).unwrap();
    // The file, the rule, a part of the message, the line.
    let expected = [
        (
            "train.crm",
            "clone-beyond-nodes",
            "`ms-galera` requests 3",
            16,
        ),
        (
            "train.crm",
            "clone-beyond-nodes",
            "`ms-rabbitmq` requests 3",
            39,
        ),
        (
            "train.crm",
            "bad-parameter",
            "`cluster_host_map` of `galera`",
            6,
        ),
        ("train.crm", "password-in-clear", "`check_passwd`", 4),
        ("train.crm", "password-in-clear", "`erlang_cookie`", 22),
        ("train.crm", "masked-value", "`check_passwd`", 4),
        (
            "train.crm",
            "should-be-clone",
            "`galera-python-clustercheck`",
            19,
        ),
        ("train.crm", "two-brokers", "`rabbitmq`", 21),
        ("train.crm", "brokers-emptied", "`rabbitmq`", 21),
        ("train.crm", "promotion-wanders", "`rabbitmq`", 21),
        (
            "train.crm",
            "agent-elsewhere",
            "ocf:heartbeat:rabbitmq-server-ha",
            21,
        ),
        (
            "74-galera-tuning.cnf",
            "option-file",
            "before the first group header",
            1,
        ),
        (
            "74-galera-tuning.cnf",
            "setting-twice",
            "innodb_log_file_size",
            4,
        ),
        (
            "75-galera-custom.cnf",
            "option-file",
            "do not support line continuation",
            5,
        ),
        (
            "75-galera-custom.cnf",
            "flow-control",
            "gcs.fc_limit = 5",
            6,
        ),
        (
            "75-galera-custom.cnf",
            "flow-control",
            "gcs.fc_factor = 0.8",
            6,
        ),
        ("75-galera-custom.cnf", "suspect-timeout", "5 s", 5),
        (
            "75-galera-custom.cnf",
            "masked-value",
            "gmcast.listen_addr",
            5,
        ),
        ("75-galera-custom.cnf", "masked-value", "bind-address", 22),
        (
            "75-galera-custom.cnf",
            "galera-setting",
            "wsrep_provider",
            2,
        ),
        ("haproxy.cfg", "all-servers-backup", "all 2 servers", 13),
        ("haproxy.cfg", "haproxy-address", "'controller01'", 13),
        ("haproxy.cfg", "haproxy-address", "'galera' has no bind", 3),
        ("setup", "mirrored-queues", "ha-mode", 3),
        ("setup", "password-in-clear", "cleartext password", 4),
        ("nova.conf", "memcached-list", "2 caches", 2),
    ];
    let mut missing = Vec::new();
    for (file, code, message, line) in expected {
        let files = said["files"].as_array().unwrap();
        let is_it = |found: &&Value| {
            found["code"] == code && found["message"].as_str().unwrap().contains(message)
        };
        let found = files
            .iter()
            .filter(|report| report["file"].as_str().unwrap().ends_with(file))
            .flat_map(|report| report["diagnostics"].as_array().unwrap())
            .find(is_it);
        let Some(found) = found else {
            missing.push(format!("{file}: {code}: {message}"));
            continue;
        };
        if found["place"]["line"] != line {
            missing.push(format!(
                "{file}: {code}: {message}: {line}, not {}",
                found["place"]["line"]
            ));
        }
        let is_said = |part: &str| found[part].as_str().is_some_and(|text| !text.is_empty());
        let has_help = found["help"]
            .as_array()
            .is_some_and(|help| !help.is_empty());
        if !has_help || !(is_said("cause") || is_said("label")) {
            missing.push(format!("{code}: no help or no reason: {found}"));
        }
    }
    assert!(missing.is_empty(), "{missing:#?}\n{said:#}");
}
