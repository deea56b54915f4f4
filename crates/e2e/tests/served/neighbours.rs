//! What runs beside a cloud's own services: Cinder, restricted credentials, and Tempest.

use std::process::Stdio;

use quorate_e2e::saved::bare_hosts;
use quorate_e2e::scenario::openstack::{HOSTS, bench, restore};
use quorate_e2e::{Judge, Workstation};
use quorate_lab::VIRTUAL_ADDRESS;
use serde_json::json;

use super::cloud::User;
use super::{Scene, until};
use crate::common;

const GUIDE: &str = include_str!("../../../../docs/guides/services.md");
/// Prints the first queue name of a process that reads Nova's settings, as `nova-manage` does.
const QUEUE_NAME: &str = "OSLO_LOCK_PATH=/run setsid -w python3 -c \"import oslo_messaging as m; from oslo_config.cfg import CONF
CONF([], project='nova'); print(m.get_rpc_transport(CONF)._driver._get_reply_q())\"";
/// Neutron's own clients call Nova.
const NEUTRON_CALLS: &str = "setsid -w python3 -c \"from neutron.common import config; config.register_common_config_options(); config.init([])
from neutron.notifiers import nova; nova.Notifier()._get_nova_client().flavors.list()\"";

fn on_cloud(test: impl FnOnce(&Scene<'_>, &Workstation, User<'_>)) {
    let program = common::program().unwrap();
    let Some(lab) = common::or_skip(restore(&bare_hosts("test-cloud", &HOSTS), &program, 3000))
    else {
        return;
    };
    let scene = Scene {
        lab: &lab,
        judge: Judge::start(&lab, &program).unwrap(),
    };
    let workstation = &scene.workstation();
    let mut user = User {
        workstation,
        origin: format!("https://{VIRTUAL_ADDRESS}"),
        token: String::new(),
    };
    user.log_in("admin", &workstation.secret("keystone.admin").unwrap());
    scene.case("the cloud", |scene| test(scene, workstation, user));
}

#[test]
fn planned_work_loses_no_call() {
    match bench::planned_work(&common::program().unwrap()) {
        Err(error) if error.is_about_the_machine() => quorate_testing::skip(error),
        failed => assert_eq!(failed.unwrap(), 0),
    }
}

/// Whether a credential that may only list flavors can list flavors, and keypairs.
fn restricted(user: &User<'_>) -> [bool; 2] {
    let own = user.get("5000/v3/users?name=admin")["users"][0]["id"].take();
    let fields = json!({"name": "flavors", "access_rules": [{"service": "compute", "method": "GET", "path": "/v2.1/flavors"}]});
    let created = user.post(
        &format!(
            "5000/v3/users/{}/application_credentials",
            own.as_str().unwrap()
        ),
        &json!({"application_credential": fields}),
    )["application_credential"]
        .take();
    let mut other = User {
        workstation: user.workstation,
        origin: user.origin.clone(),
        token: String::new(),
    };
    other.authenticate(&json!({"auth": {"identity": {"methods": ["application_credential"], "application_credential": {"id": created["id"], "secret": created["secret"]}}}}));
    ["flavors", "os-keypairs"].map(|it| other.curl(&format!("8774/v2.1/{it}"), &[]).is_some())
}

#[test]
fn other_services_work_beside_the_built_in_ones() {
    on_cloud(|scene, workstation, user| {
        let (host, cinder) = (
            scene.servers()[0],
            GUIDE
                .split("```")
                .find_map(|it| it.strip_prefix("toml\n[services.cinder]"))
                .unwrap(),
        );
        workstation
            .write(
                "site.toml",
                &format!(
                    "{}\n[services.cinder]{cinder}",
                    workstation.read("site.toml").unwrap()
                ),
            )
            .unwrap();
        scene.up(&["--yes"], 0, "The site is up");
        until("Cinder's scheduler reports", || {
            user.get("8776/v3/os-services")
                .to_string()
                .contains(r#""state":"up""#)
        });
        let volume =
            user.post("8776/v3/volumes", &json!({"volume": {"size": 1}}))["volume"]["id"].take();
        until("the scheduler finds no storage for the volume", || {
            user.get("8776/v3/volumes/detail")["volumes"][0]["status"] == "error"
        });
        // The services must not depend on the public endpoints, whose certificate they may not trust.
        for endpoint in user.get("5000/v3/endpoints?interface=public")["endpoints"]
            .as_array()
            .unwrap()
        {
            user.curl(
                &format!("5000/v3/endpoints/{}", endpoint["id"].as_str().unwrap()),
                &[
                    "-XPATCH",
                    "--json",
                    r#"{"endpoint": {"url": "https://127.0.0.1:1"}}"#,
                ],
            )
            .unwrap();
        }
        let authorities =
            "grep -c BEGIN $(systemctl show -p Environment nova-api | grep -o '/etc/ssl/[^ ]*')";
        let found = [
            ("a silent client is dropped", host.shell(&format!("timeout 20 openssl s_client -quiet -connect {VIRTUAL_ADDRESS}:5000; [ $? != 124 ]")).is_ok()),
            ("access rules", restricted(&user) == [true, false]),
            (
                "Nova calls Cinder",
                user.curl(
                    "8774/v2.1/os-volumes",
                    &["-HOpenStack-API-Version: compute 2.1"],
                )
                .is_some_and(|it| it.contains(volume.as_str().unwrap())),
            ),
            (
                "Neutron calls Nova",
                host.shell(NEUTRON_CALLS)
                    .inspect_err(|it| eprintln!("{it}"))
                    .is_ok(),
            ),
            (
                "the system's CAs",
                host.shell(&format!("[ $({authorities}) -gt 50 ]")).is_ok(),
            ),
            (
                "own reply queues",
                host.shell(QUEUE_NAME).unwrap() != host.shell(QUEUE_NAME).unwrap(),
            ),
        ];
        assert!(found.iter().all(|it| it.1), "{found:?}");
    });
}

#[test]
fn tempest_passes_for_identity_images_flavors_and_keypairs() {
    let pattern = r"api\.(identity|image|compute\.(admin\.test_)?(flavors|keypairs))";
    on_cloud(|scene, workstation, user| {
        // Most of the time would go into hashing the passwords of Tempest's users.
        scene.edit(
            "site.toml",
            "[services.keystone]",
            "[services.keystone]\nsettings.identity.password_hash_rounds = 4",
        );
        scene.up(&["--yes"], 0, "The site is up");
        workstation
            .install(scene.tiebreaker(), &["tempest"])
            .unwrap();
        for id in ["1", "2"] {
            user.post(
                "8774/v2.1/flavors",
                &json!({"flavor": {"id": id, "name": id, "ram": 64, "vcpus": 1, "disk": 1}}),
            );
        }
        let password = workstation.secret("keystone.admin").unwrap();
        let mut run = scene
            .tiebreaker()
            .command([
                "bash",
                "-c",
                include_str!("../../assets/tempest.sh"),
                "bash",
                VIRTUAL_ADDRESS,
                &password,
                pattern,
            ])
            .unwrap();
        assert!(
            run.stdout(std::io::stderr())
                .stderr(Stdio::inherit())
                .status()
                .unwrap()
                .success()
        );
    });
}
