//! Real drivers on a site without a virtual address or a load balancer.

use std::collections::BTreeMap;

use quorate_e2e::galera::{Services, rented};
use quorate_e2e::saved::wait_healthy;
use quorate_e2e::{Fault, Workstation};
use quorate_lab::{Host, LAB_ADDRESS, Link};

use super::drivers::Drivers;
use super::{DEMO, FIRST_NAME, SITE};
use crate::common;
use crate::served::{until, wait_for_release};

/// The manual names these.
const WITH_ONE_HOST: [&str; 1] = ["WordPress"];
const WITH_ONE_ADDRESS: [&str; 4] = ["PDO", "mysqli", "WordPress", "Connector/J"];

#[test]
fn drivers_pass_over_an_entrance_that_is_cut_off() {
    let program = common::program().expect("`cargo xtask e2e` builds it");
    let options = rented::hosts("test-listed", Services::Database, rented::DELAY_MS);
    let restored = rented::restore(&options, &program, Services::Database, 1000);
    let Some(lab) = common::or_skip(restored) else {
        return;
    };
    let open = || Workstation::open(&lab, &program).unwrap();
    let record = |host: &Host| format!("{} {FIRST_NAME}\n", host.address(Link::Service));
    let hosts = String::from_iter(lab.hosts().iter().map(record));
    let (workstation, drivers) = (open(), Drivers::install(&lab, open(), &hosts));
    let with_balancer = workstation.read(SITE).unwrap();
    let balancer = format!("\nname = \"{LAB_ADDRESS}\"");
    assert!(with_balancer.contains(&balancer));
    let (first, others) = lab.hosts().split_first().unwrap();

    // Returns the drivers that fail while the first server is silent.
    let failing_with = |name: &str| {
        let text = with_balancer.replace(&balancer, name);
        workstation.write(SITE, &text).unwrap();
        workstation.build().unwrap();
        wait_healthy(&lab).unwrap();
        workstation.render_clients().unwrap();
        let shell = |line: &str| workstation.shell(line, &BTreeMap::new());
        shell("cp ca.pem client/").unwrap();
        drivers.all_connect("client", DEMO.account);

        Fault::Isolate.inject(first).unwrap();
        wait_for_release(&others[0], first);
        for host in others {
            let query = format!(
                "MYSQL_PWD=demo mariadb --no-defaults --connect-timeout 1 --ssl-ca ca.pem -h {} -u demo -e 'DO 1'",
                host.address(Link::Service)
            );
            until("another entrance serves", || shell(&query).is_ok());
        }
        let failing = drivers.failing("client", DEMO.account);
        Fault::Isolate.repair(first).unwrap();
        wait_healthy(&lab).unwrap();
        failing
    };
    let with_list = failing_with("");
    let with_name = failing_with(&format!("\nname = \"{FIRST_NAME}\""));
    assert_eq!(with_list, WITH_ONE_HOST);
    assert_eq!(with_name, WITH_ONE_ADDRESS);
}
