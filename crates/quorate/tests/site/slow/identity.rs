//! Keystone's users and catalog when `up` runs again.

use serde_json::Value;

use super::control_plane::{NEEDED, blueprint, up};
use super::{has, lab};

const OPENSTACK: &str = ". /etc/quorate/admin-openrc; openstack";

#[test]
fn new_passwords_keep_the_endpoints_and_nova_loses_its_system_role() {
    let Some(lab) = has(&NEEDED)
        .then(|| lab("test-identity", &["c1", "c2", "t1"]))
        .flatten()
    else {
        return;
    };
    let workstation = blueprint(&lab);
    up(&workstation, &[]);
    let host = &lab.hosts()[0];
    let openstack = |words: &str| host.shell(&format!("{OPENSTACK} {words}")).unwrap();
    let system_roles = || openstack("role assignment list --user nova --system all -f value");
    assert_eq!(system_roles(), "");

    // How earlier versions created the user.
    let password = workstation.secret("keystone.nova").unwrap();
    host.shell(&format!(
        "runuser -u keystone -- keystone-manage --log-file /dev/null bootstrap --bootstrap-username nova \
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
    assert_eq!(before.len(), 9);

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
}
