//! Imports from what other managers have built.

use quorate_e2e::Fault;
use quorate_e2e::cluster::Peer;
use quorate_e2e::moving::{PASSWORD, SHOP};
use quorate_e2e::saved::{bare_hosts, with_openstack};
use quorate_e2e::scenario::mysql::{Fencing, SERVERS, configuration};
use quorate_e2e::{Judge, Workstation, database};
use quorate_lab::run::run;
use quorate_lab::{Lab, LabOptions, Link, VIRTUAL_ADDRESS};
use serde_json::json;

use super::cloud::User;
use super::database::sql;
use super::import::{import, move_from, operate};
use super::plans::up;
use super::until;
use crate::common;

#[test]
fn an_adopted_pacemaker_cluster_moves_into_a_site() {
    let Some(lab) = common::or_skip(Lab::up(&LabOptions::new("test-former", &SERVERS))) else {
        return;
    };
    let servers = Vec::from_iter(lab.hosts());
    database::prepare(&servers).unwrap();
    for host in &servers {
        host.write(
            "/etc/mysql/mariadb.conf.d/98-log.cnf",
            "[mysqld]\nlog_bin = log\nbinlog_format = ROW\n",
        )
        .unwrap();
    }
    let _pacemaker = Peer::form(
        &lab,
        &SERVERS,
        5000,
        &configuration(&servers, Fencing::FenceIpmilan),
    )
    .unwrap();
    let active = || {
        servers
            .iter()
            .find(|it| it.shell("mariadb -e 'DO 1' && crm_resource --wait").is_ok())
    };
    until("Pacemaker runs the database", || active().is_some());
    sql(
        active().unwrap(),
        &format!(
            "SET NAMES utf8mb4; GRANT ALL ON *.* TO mover IDENTIFIED BY {PASSWORD:?};\n{SHOP}"
        ),
    );
    let workstation = Workstation::open(&lab, &common::program().unwrap()).unwrap();
    run(&mut workstation.import(SERVERS[0])).unwrap();
    up(&workstation, &["--adopt", "--yes"], 0, "");
    // The old agent starts the server without `read_only`.
    move_from(&lab, || {
        drop(
            servers[0]
                .shell("quorate --yes restart db-mysql-p && quorate tool crm_resource --wait")
                .unwrap(),
        );
    });
}

/// Kolla's containers cannot run in the lab. This Keystone has their database settings, and like them no credential keys.
const AS_KOLLA: &str = r#"set -e; cd /
printf '[mysqld]\nbind_address = %s\nskip_name_resolve\nlog_bin = mysql-bin\nbinlog_format = ROW\ninnodb_autoinc_lock_mode = 2
character_set_server = utf8\ncollation_server = utf8_general_ci\ninit_connect = "SET NAMES utf8"
wsrep_on = ON\nwsrep_provider = /usr/lib/galera/libgalera_smm.so\nwsrep_cluster_address = gcomm://\nwsrep_node_address = %s\n' $1 $1 >/etc/mysql/mariadb.conf.d/99-kolla.cnf
systemctl start mariadb
mariadb -e "CREATE DATABASE keystone; GRANT ALL ON keystone.* TO keystone IDENTIFIED BY 'old'"
printf '[database]\nconnection = mysql+pymysql://keystone:old@%s/keystone\n' $1 >>/etc/keystone/keystone.conf
sed -i 's/^processes.*/processes = 1/; s/^plugins.*/plugins = python3/; /^apparmor/d' /etc/keystone/*.ini
install -d -o keystone /var/log/keystone; rm -rf /etc/keystone/credential-keys
for words in db_sync 'fernet_setup --keystone-user keystone --keystone-group keystone' \
    "bootstrap --bootstrap-password old --bootstrap-region-id RegionOne --bootstrap-public-url http://$1:5000 --bootstrap-internal-url http://$1:5000"; do
    runuser -u keystone -- keystone-manage $words
done
systemctl start keystone"#;

#[test]
fn keystone_with_kollas_layout_keeps_its_tokens_and_credentials() {
    let program = common::program().unwrap();
    let Some(lab) = common::or_skip(Lab::up(&with_openstack(&bare_hosts(
        "test-kolla",
        &["c1", "c2", "t1", "old"],
    )))) else {
        return;
    };
    let ([first, second, tiebreaker, old], workstation) =
        (lab.hosts(), Workstation::open(&lab, &program).unwrap())
    else {
        unreachable!()
    };
    let address = old.address(Link::Service);
    old.run(["sh", "-c", AS_KOLLA, "sh", &address]).unwrap();
    let mut user = User {
        workstation: &workstation,
        origin: format!("http://{address}"),
        token: String::new(),
    };
    until("Keystone answers", || user.get("5000/v3").is_object());
    user.log_in("admin", "old");
    user.become_alice();
    sql(
        old,
        &format!("GRANT ALL ON *.* TO mover IDENTIFIED BY {PASSWORD:?}"),
    );

    workstation
        .blueprint("openstack", &[first, second], Some(tiebreaker))
        .unwrap();
    workstation.set_detection(3000).unwrap();
    workstation
        .write(
            "site.toml",
            workstation
                .read("site.toml")
                .unwrap()
                .split("[services.placement]")
                .next()
                .unwrap(),
        )
        .unwrap();
    up(
        &workstation,
        &["--before-import", "--yes"],
        0,
        "quorate database import",
    );
    let writer = [first, second]
        .into_iter()
        .find(|it| sql(it, "SELECT @@read_only") == "0")
        .unwrap();
    run(workstation.command(["cp", "-r"]).args([
        old.path("/etc/keystone").unwrap(),
        writer.path("/root/keystone").unwrap(),
    ]))
    .unwrap();
    let line = import(&format!("mover@{address}"), "--keystone keystone");
    operate(writer, &format!("{line} --plan"), 6, "empty directory");
    operate(
        writer,
        &format!("mkdir keystone/credential-keys; {line} --yes"),
        0,
        "The site serves",
    );
    Fault::PowerOff.inject(old).unwrap();
    up(&workstation, &["--yes"], 0, "The site is up");
    let judge = Judge::start(&lab, &program).unwrap();
    user.origin = format!("https://{VIRTUAL_ADDRESS}");
    assert_eq!(
        user.get("5000/v3/credentials")["credentials"][0]["blob"],
        json!("stored")
    );
    judge.approve("the imported Keystone");
}
