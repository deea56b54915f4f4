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

#[test]
fn one_command_builds_a_database_site_to_play_with() {
    let Some(lab) = lab("test-play", &["n1"]) else {
        return;
    };
    let output = Command::new(PROGRAM)
        .args(["lab", "--name", lab.name(), "database"])
        .stderr(std::process::Stdio::inherit())
        .output()
        .unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    eprintln!("{text}");
    let [connect, page, unplug, status, plug, up, _] =
        Vec::from_iter(text.lines().filter(|it| it.starts_with("  ")))[..]
    else {
        panic!()
    };
    let address = std::net::TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap();
    let script = format!(
        "{connect} -e 'CREATE TABLE t (n INT PRIMARY KEY) SELECT 7 AS n'
        {page} --listen {address} & trap \"kill $!\" EXIT
        {unplug}
        until {connect} --connect-timeout 2 -Ne 'SELECT n FROM t' | grep -x 7; do sleep 1; done
        until curl -sf --noproxy '*' http://{address}/metrics | grep db2; do sleep 1; done
        {status} | grep db1; {plug}
        until {status}; do sleep 5; done; {up}"
    );
    assert!(
        Command::new("timeout")
            .args(["300", "bash", "-exc", &script])
            .status()
            .unwrap()
            .success()
    );
}
