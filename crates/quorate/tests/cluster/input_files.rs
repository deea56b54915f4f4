//! Saved and pasted files against a running cluster.

use crate::cluster::daemons::single;

#[test]
fn a_damaged_file_changes_nothing_and_a_windows_file_is_loaded() {
    let root = tempfile::tempdir().unwrap();
    let node = single(root.path());
    let path = root.path().join("input");
    let file = path.to_str().unwrap();
    let clean = "node n1 \\\n  attributes site=\"a b\"\nproperty stonith-enabled=false\n";
    let windows = format!("\u{feff}{}", clean.replace('\n', "\r\n"));
    let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    std::fs::write(&path, utf16).unwrap();
    node.good(&["apply", file, "--yes"]);
    assert_eq!(node.good(&["show"]), clean);

    let twice = r#"<cib><configuration><nodes><node id="1" uname="n1"/><node id="2" uname="n1"/></nodes></configuration></cib>"#;
    for (text, expected) in [
        ("", "is empty"),
        ("> node n1\n", "mail quoting"),
        ("node n1 attributes site=“c”\n", "typographic"),
        ("configure\nnode n1\ncommit\n", "script for the crm shell"),
        (twice, "defined twice"),
    ] {
        std::fs::write(&path, text).unwrap();
        for command in [
            &["plan", file][..],
            &["apply", file, "--yes"],
            &["apply", "-", "--update", "--yes"],
            &["restore", file, "--yes"],
            &["tool", "crm", "configure", "load", "replace", file],
        ] {
            let output = node.quorate_reads(command, text);
            let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            assert!(!output.status.success(), "{command:?}: {printed}");
            assert!(printed.contains(expected), "{command:?}: {printed}");
        }
    }
    assert_eq!(node.good(&["show"]), clean);

    let commands = "\u{feff}property \\\r\n\r\n  #stonith-enabled=true \\\r\n  batch-limit=7\r\n";
    let output = node.quorate_reads(&["--yes", "configure"], commands);
    assert!(output.status.success(), "{output:?}");
    let shown = node.good(&["show"]);
    assert!(
        shown.contains("batch-limit=7") && !shown.contains("=true"),
        "{shown}"
    );

    // A value that the cluster already has does not stand in the way of other changes.
    let quoted = clean.replace("\"a b\"", "“c”");
    std::fs::write(&path, &quoted).unwrap();
    node.good(&["apply", file, "--force", "--yes"]);
    std::fs::write(&path, quoted + "rsc_defaults resource-stickiness=1\n").unwrap();
    node.good(&["apply", file, "--yes"]);
}
