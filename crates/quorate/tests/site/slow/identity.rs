//! Keystone's users and catalog when `up` runs again.

use std::path::Path;

use quorate_e2e::Workstation;
use quorate_e2e::saved::bare_hosts;
use quorate_e2e::scenario::openstack::{HOSTS, restore};
use serde_json::Value;

use super::control_plane::up;
use super::or_skip;
use crate::site::PROGRAM;

const OPENSTACK: &str = ". /etc/quorate/admin-openrc; openstack";

#[test]
fn new_passwords_keep_the_endpoints_and_nova_loses_its_system_role() {
    let (hosts, program) = (bare_hosts("test-identity", &HOSTS), Path::new(PROGRAM));
    let Some(lab) = or_skip(restore(&hosts, program, 3000)) else {
        return;
    };
    let workstation = Workstation::open(&lab, program).unwrap();
    let host = &lab.hosts()[0];

    // It ends when every API answers.
    workstation.build().unwrap();
    let judge = super::judge(&lab);

    let openstack = |words: &str| host.shell(&format!("{OPENSTACK} {words}")).unwrap();
    let system_roles = || openstack("role assignment list --user nova --system all -f value");
    assert_eq!(system_roles(), "");

    // How earlier versions created the user.
    let password = workstation.secret("keystone.nova").unwrap();
    host.shell(&format!(
        "setsid -w runuser -u keystone -- keystone-manage --log-file /dev/null bootstrap --bootstrap-username nova \
         --bootstrap-project-name service --bootstrap-password {password}"
    ))
    .unwrap();
    assert_ne!(system_roles(), "");
    let public = openstack("endpoint list --service identity --interface public -f value -c ID");
    openstack(&format!(
        "endpoint set --url https://cloud.invalid/v3 {}",
        public.trim()
    ));
    let openstack = |words: &str| openstack(&format!("--os-interface internal {words}"));
    let endpoints = || {
        let list = openstack("endpoint list -f json --sort-column ID");
        serde_json::from_str::<Vec<Value>>(&list).unwrap()
    };
    let before = endpoints();
    assert_eq!(before.len(), 15);

    for name in ["keystone.admin", "keystone.nova"] {
        let old = workstation.secret(name).unwrap();
        workstation
            .edit("site.secrets.toml", &old, &format!("new-{old}"))
            .unwrap();
    }
    up(&workstation, &[]);
    assert_eq!(endpoints(), before);
    assert_eq!(
        openstack("role assignment list --user nova --system all -f value"),
        ""
    );
    // Nova validates this request's token as its own user.
    assert!(openstack("compute service list -f value").contains("nova-conductor"));
    judge.approve(lab.name());
}
