//! A standby for a cloud.

use quorate_e2e::Fault;
use quorate_e2e::galera::pair;
use quorate_e2e::galera::{Services, Site};
use quorate_e2e::saved::with_openstack;
use quorate_lab::{Lab, VIRTUAL_ADDRESS};

use super::super::cloud::User;
use super::{compare, operate, paired, until, writer};
use crate::common;

const WEST_ADDRESS: &str = "10.78.0.101";

#[test]
fn tokens_and_credentials_stay_valid_on_a_promoted_standby() {
    let program = common::program().expect("`cargo xtask e2e` builds it");
    let options = with_openstack(&pair::neighbours("test-served"));
    let Some(lab) = common::or_skip(Lab::up(&options)) else {
        return;
    };
    let site = Site::open(&lab, &program).unwrap();
    let workstation = &site.workstation;
    site.write(Services::Keystone, 3000).unwrap();
    pair::write_west(&site, Services::Keystone, WEST_ADDRESS, "debian-13").unwrap();
    site.up().unwrap();
    pair::up_west(workstation, "debian-13").unwrap();
    let [east, west] = paired(&lab);

    let mut user = User {
        workstation,
        origin: format!("https://{VIRTUAL_ADDRESS}"),
        token: String::new(),
    };
    user.log_in("admin", &workstation.secret("keystone.admin").unwrap());
    user.become_alice();
    compare(west);

    Fault::PullCord.inject_all(east.0).unwrap();
    super::wait_for_problem(west, "other-site-unreachable");
    operate(
        writer(west),
        "quorate --yes database promote",
        0,
        "west is the primary now",
    );
    pair::up_west(workstation, "debian-13").unwrap();

    user.origin = format!("https://{WEST_ADDRESS}");
    until("the first site's token reads the credential", || {
        user.get("5000/v3/credentials")["credentials"][0]["blob"] == "stored"
    });
    user.log_in("alice", "old");
}
