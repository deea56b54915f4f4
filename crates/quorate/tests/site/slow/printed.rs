//! The commands that `quorate lab up` prints, pasted into a shell.

use std::process::Command;

use super::lab;
use crate::site::PROGRAM;

#[test]
fn the_printed_commands_build_openstack_on_debian_13() {
    // `lab up` replaces this lab, and the drop then removes the replacement.
    let Some(lab) = lab("test-printed", &["n1"]) else {
        return;
    };
    let mut up = Command::new(PROGRAM);
    up.args([
        "lab",
        "--name",
        lab.name(),
        "up",
        "--distribution",
        "debian-13",
    ]);
    let output = up.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let text = String::from_utf8([output.stderr, output.stdout].concat()).unwrap();
    let lines = text
        .lines()
        .skip_while(|it| !it.starts_with("To build"))
        .skip(1);
    let script = Vec::from_iter(lines.take_while(|it| it.starts_with("  "))).join("\n");
    assert!(script.ends_with("quorate status"), "{text}");
    assert!(
        Command::new("bash")
            .args(["-exc", &script])
            .status()
            .unwrap()
            .success()
    );
    let built = quorate_lab::Lab::attach(lab.dir().parent().unwrap(), lab.name()).unwrap();
    let workstation = quorate_e2e::Workstation::open(&built, PROGRAM.as_ref()).unwrap();
    for file in ["site.toml", "site.secrets.toml"] {
        std::fs::copy(lab.dir().join(file), workstation.path(file)).unwrap();
    }
    // The judge's clients are outside the site.
    workstation.admit_clients().unwrap();
    workstation.build().unwrap();
    super::judge(&built).approve(lab.name());
}
