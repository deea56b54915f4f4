//! Validation against Pacemaker's schemas, where they are installed.

use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

/// Panics unless the document is valid under the schema for its root element.
#[track_caller]
pub(crate) fn assert_valid(xml: &str) {
    let schema = match xml.contains("<crm_mon ") {
        true => "/usr/share/pacemaker/crm_mon.rng",
        false => "/usr/share/pacemaker/api/api-result.rng",
    };
    if !Path::new(schema).exists() || !Path::new("/usr/bin/xmllint").exists() {
        eprintln!("SKIPPED: schema validation needs pacemaker-common and libxml2-utils");
        return;
    }
    let mut xmllint = Command::new("xmllint")
        .args(["--noout", "--relaxng", schema, "-"])
        .stdin(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let written = xmllint.stdin.take().unwrap().write_all(xml.as_bytes());
    let checked = xmllint.wait_with_output().unwrap();
    let errors = String::from_utf8_lossy(&checked.stderr);
    assert!(checked.status.success(), "{errors}\n{xml}");
    written.unwrap();
}
