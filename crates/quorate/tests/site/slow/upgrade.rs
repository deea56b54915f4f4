//! A site that the second release has built, under this release's `up`.

use std::path::Path;

use quorate_e2e::Workstation;
use quorate_e2e::releases::Release;

use super::control_plane::{blueprint_with, sql, up};
use super::openstack_lab;
use crate::site::PROGRAM;

#[test]
fn a_site_of_the_second_release_keeps_its_data_and_its_site_file() {
    let Some(released) = Release::SECOND.program(env!("CARGO_TARGET_TMPDIR")) else {
        return;
    };
    let Some(lab) = openstack_lab("debian-12", "test-site-upgrade", &["c1", "c2", "t1"]) else {
        return;
    };
    let before = blueprint_with(&lab, &released);
    before.remove_table("[services.nova]").unwrap();
    assert!(before.up(&["--yes"]).status().unwrap().success());
    let password = before.secret("mariadb.keystone").unwrap();
    let query = |statement| sql(&before, "keystone", &password, statement).unwrap();
    query("CREATE TABLE test (n INT PRIMARY KEY); INSERT INTO test VALUES (7)");
    let users = query("SELECT id FROM user ORDER BY id");
    let site_file = before.read("site.toml").unwrap();

    let after = Workstation::open(&lab, Path::new(PROGRAM)).unwrap();
    up(&after, &["--yes"]);
    let judge = super::judge(&lab);

    assert_eq!(after.read("site.toml").unwrap(), site_file);
    let without_probe = "SELECT id FROM user WHERE id != (SELECT user_id FROM local_user WHERE name = 'quorate_probe') ORDER BY id";
    assert_eq!(query(without_probe), users);
    assert_eq!(
        query("INSERT INTO test VALUES (8); SELECT sum(n) FROM test"),
        "15"
    );
    for host in lab.hosts() {
        let version = host.run(["quorate", "version"]).unwrap();
        assert!(version.contains(env!("CARGO_PKG_VERSION")), "{version}");
        host.run(["quorate", "status"]).unwrap();
    }
    judge.approve(lab.name());
    drop(judge);
    move_to_tls(&after);
    super::judge(&lab).approve("with TLS");
}

/// With the operator's certificate for the APIs, which is then not replaced by one that clients would refuse.
fn move_to_tls(workstation: &Workstation) {
    let issue = |usage: &str| {
        let script = format!(
            "openssl req -x509 -newkey rsa:2048 -nodes -days 90 -subj /CN=cloud.test -addext subjectAltName=DNS:cloud.test \
            -addext basicConstraints=CA:FALSE -addext extendedKeyUsage={usage} -config /dev/null -keyout api.key -out api.pem"
        );
        quorate_lab::run::run(&mut workstation.command(["sh", "-c", &script])).unwrap();
    };
    let table = "\n[security]\ntls = true\nclient_networks = []\napi_name = 'cloud.test'\napi_certificate = 'api.pem'\napi_key = 'api.key'\n";
    workstation
        .write(
            "site.toml",
            &(workstation.read("site.toml").unwrap() + table),
        )
        .unwrap();
    workstation.admit_clients().unwrap();
    issue("serverAuth");
    up(workstation, &["--yes"]);
    workstation.render_clients().unwrap();
    issue("clientAuth");
    let refusal = workstation.up(&["--yes"]).output().unwrap();
    assert!(
        refusal.status.code() == Some(3)
            && String::from_utf8_lossy(&refusal.stderr).contains("would not work"),
        "{refusal:?}"
    );
}
