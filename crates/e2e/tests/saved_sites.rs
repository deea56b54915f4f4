//! The sites that other tests restore. Each is built if need be, and `up` must find nothing to do after its restore.

use std::path::Path;

use quorate_e2e::Workstation;
use quorate_e2e::galera::{Services, Site};
use quorate_e2e::saved::bare_hosts;
use quorate_e2e::scenario::openstack;
use quorate_lab::{Lab, LabError};
use serde_json::Value;

use crate::common;

fn is_whole(restore: impl FnOnce(&Path) -> Result<Lab, LabError>) {
    let program = common::program().expect("`cargo xtask e2e` builds it");
    let Some(lab) = common::or_skip(restore(&program)) else {
        return;
    };
    let workstation = Workstation::open(&lab, &program).unwrap();
    assert_eq!(workstation.changes(&[]).unwrap(), Vec::<Value>::new());
}

#[test]
fn the_database_site_is_whole_after_a_restore() {
    is_whole(|it| Site::restore(&Site::hosts("test-database"), it, Services::Database, 1000));
}

#[test]
fn the_keystone_site_is_whole_after_a_restore() {
    is_whole(|it| Site::restore(&Site::hosts("test-keystone"), it, Services::Keystone, 3000));
}

#[test]
fn the_openstack_site_is_whole_after_a_restore() {
    is_whole(|it| openstack::restore(&bare_hosts("test-openstack", &openstack::HOSTS), it, 3000));
}
