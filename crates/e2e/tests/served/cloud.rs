//! A cloud with one controller, set up without Quorate, becomes a site.

use quorate_e2e::Fault;
use quorate_e2e::moving::PASSWORD;
use quorate_e2e::saved::{bare_hosts, wait_healthy, with_openstack};
use quorate_e2e::scenario::openstack::{add_services, compute};
use quorate_e2e::{Judge, Workstation};
use quorate_lab::run::run;
use quorate_lab::{Host, Lab, Link, SHARED_DIRECTORY, VIRTUAL_ADDRESS};
use serde_json::{Value, json};

use super::database::sql;
use super::import::{import, operate};
use super::plans::up;
use super::{Scene, until};
use crate::common;

const UNITS: &str = "placement-api glance-api neutron-api nova-api nova-conductor nova-scheduler";
const DATABASES: &str =
    "--database keystonedb=keystone,nova,nova_api,nova_cell0,placement,glance,neutron";
/// Like a real driver, it keeps the host's identity across a restart.
const DRIVER: &str = "\n[DEFAULT]\ncompute_driver = fake.FakeDriverWithoutFakeNodes\n";
const SERVERS: &str = "8774/v2.1/servers";

/// A user of the APIs. A place is a port with a path.
pub struct User<'a> {
    pub workstation: &'a Workstation,
    pub origin: String,
    pub token: String,
}

impl User<'_> {
    pub fn curl(&self, place: &str, options: &[&str]) -> Option<String> {
        let mut curl = self.workstation.command([
            "curl",
            "-sS",
            "--fail-with-body",
            "--noproxy",
            "*",
            "-m",
            "60",
            "--cacert",
            Workstation::TRUSTED,
            "-H",
            "X-OpenStack-Nova-API-Version: 2.60",
        ]);
        run(curl
            .args([
                "-H",
                &format!("X-Auth-Token: {}", self.token),
                &format!("{}:{place}", self.origin),
            ])
            .args(options))
        .inspect_err(|it| eprintln!("{it}"))
        .ok()
    }

    pub fn get(&self, place: &str) -> Value {
        serde_json::from_str(&self.curl(place, &[]).unwrap_or_default()).unwrap_or_default()
    }

    pub fn post(&self, place: &str, body: &Value) -> Value {
        serde_json::from_str(&self.curl(place, &["--json", &body.to_string()]).unwrap()).unwrap()
    }

    pub fn log_in(&mut self, name: &str, password: &str) {
        let domain = json!({"id": "default"});
        let body = json!({"auth": {"identity": {"methods": ["password"], "password": {"user": {"name": name, "domain": domain, "password": password}}}, "scope": {"project": {"name": "admin", "domain": domain}}}});
        self.authenticate(&body);
    }

    pub fn authenticate(&mut self, body: &Value) {
        self.token = self
            .curl(
                "5000/v3/auth/tokens",
                &[
                    "--json",
                    &body.to_string(),
                    "-o",
                    "/dev/null",
                    "-w",
                    "%header{x-subject-token}",
                ],
            )
            .unwrap();
    }

    pub fn create(&self, kind: &str, fields: Value) -> String {
        self.post(
            &format!("5000/v3/{kind}s"),
            &Value::from_iter([(kind, fields)]),
        )[kind]["id"]
            .as_str()
            .unwrap()
            .to_owned()
    }

    /// Another administrator, with a stored credential.
    pub fn become_alice(&mut self) {
        let alice = self.create(
            "user",
            json!({"name": "alice", "password": "old", "domain_id": "default"}),
        );
        self.create(
            "credential",
            json!({"user_id": alice, "type": "cert", "blob": "stored"}),
        );
        let [project, role] = ["projects", "roles"].map(|it| {
            self.get(&format!("5000/v3/{it}?name=admin"))[it][0]["id"]
                .as_str()
                .unwrap()
                .to_owned()
        });
        self.curl(
            &format!("5000/v3/projects/{project}/users/{alice}/roles/{role}"),
            &["-XPUT"],
        )
        .unwrap();
        self.log_in("alice", "old");
    }

    fn boot(&self, name: &str) {
        until("the compute host is up", || {
            self.get("8774/v2.1/os-hypervisors")["hypervisors"][0]["state"] == "up"
        });
        let image = self.get("9292/v2/images")["images"][0]["id"].take();
        self.post(SERVERS, &json!({"server": {"name": name, "imageRef": image, "flavorRef": "1", "networks": "none"}}));
        let server = || self.get(&format!("{SERVERS}/detail?name={name}"))["servers"][0].take();
        until("the server is built", || {
            server()["status"].as_str().is_some_and(|it| it != "BUILD")
        });
        assert_eq!(server()["status"], "ACTIVE", "{}", server());
    }
}

/// Returns a user with a stored credential, an image and a server.
fn old_cloud<'a>(workstation: &'a Workstation, old: &Host) -> User<'a> {
    let address = old.address(Link::Service);
    old.run([
        "bash",
        "-c",
        include_str!("../../assets/old-controller.sh"),
        "bash",
        &address,
        SHARED_DIRECTORY,
    ])
    .unwrap();
    let mut user = User {
        workstation,
        origin: format!("http://{address}"),
        token: String::new(),
    };
    until("Keystone answers", || user.get("5000/v3").is_object());
    user.log_in("admin", "old");
    for (name, kind, place) in [
        ("nova", "compute", "8774/v2.1"),
        ("placement", "placement", "8778"),
        ("glance", "image", "9292"),
        ("neutron", "network", "9696"),
    ] {
        user.create(
            "endpoint",
            json!({"service_id": user.create("service", json!({"name": name, "type": kind})), "interface": "public", "region_id": "regionOne", "url": format!("{}:{place}", user.origin)}),
        );
    }
    user.become_alice();
    old.shell(&format!(
        "for unit in {UNITS}; do systemctl start $unit; done"
    ))
    .unwrap();
    let _compute = compute::start_with(
        workstation,
        &(old.shell("cat /root/common.conf").unwrap() + DRIVER),
    )
    .unwrap();
    until("the APIs answer", || {
        [SERVERS, "9292/v2/images", "9696/v2.0/ports"]
            .iter()
            .all(|it| user.get(it).is_object())
    });
    let image = user.post(
        "9292/v2/images",
        &json!({"disk_format": "raw", "container_format": "bare"}),
    );
    user.curl(
        &format!("9292{}", image["file"].as_str().unwrap()),
        &[
            "-XPUT",
            "-HContent-Type: application/octet-stream",
            "-d",
            "disk",
        ],
    )
    .unwrap();
    user.post(
        "8774/v2.1/flavors",
        &json!({"flavor": {"id": "1", "name": "tiny", "ram": 1, "vcpus": 1, "disk": 1}}),
    );
    user.boot("before");
    old.shell(&format!(
        "systemctl kill -s KILL {UNITS}; systemctl stop keystone {UNITS} rabbitmq-server"
    ))
    .unwrap();
    user
}

fn move_databases(workstation: &Workstation, old: &Host, writer: &Host) {
    sql(
        old,
        &format!(
            "GRANT SELECT, SHOW VIEW, TRIGGER, EVENT ON *.* TO mover IDENTIFIED BY {PASSWORD:?}"
        ),
    );
    let line = import(&format!("mover@{}", old.address(Link::Service)), DATABASES);
    let version = sql(old, "SELECT * FROM nova.alembic_version");
    let set_version = |host, it: &str| {
        sql(
            host,
            &format!("UPDATE nova.alembic_version SET version_num = '{it}'"),
        )
    };
    // Nova's first revision.
    set_version(old, "8f2f1571d55b");
    assert!(operate(writer, &format!("{line} --plan"), 6, "older release").contains("--keystone"));
    set_version(old, &version);
    run(workstation.command(["cp", "-r"]).args([
        old.path("/etc/keystone").unwrap(),
        writer.path("/root/keystone").unwrap(),
    ]))
    .unwrap();
    operate(
        writer,
        &format!("{line} --keystone keystone --yes"),
        0,
        "The site serves",
    );

    up(workstation, &["--yes"], 1, "add region = \"regionOne\"");
    workstation
        .edit(
            "site.toml",
            "\naddress =",
            "\nregion = \"regionOne\"\naddress =",
        )
        .unwrap();
    set_version(writer, "0123456789ab");
    up(workstation, &["--yes"], 1, "does not know");
    set_version(writer, &version);
    up(
        workstation,
        &[],
        7,
        "nova has tables that this site did not create",
    );
}

#[test]
fn a_single_controller_becomes_a_site() {
    let (program, options) = (
        common::program().unwrap(),
        bare_hosts(
            "test-cloud",
            &["controller1", "controller2", "tiebreaker", "old"],
        ),
    );
    let Some(lab) = common::or_skip(Lab::up(&with_openstack(&options))) else {
        return;
    };
    let ([first, second, tiebreaker, old], workstation) =
        (lab.hosts(), Workstation::open(&lab, &program).unwrap())
    else {
        unreachable!()
    };
    let mut user = old_cloud(&workstation, old);
    workstation
        .blueprint("openstack", &[first, second], Some(tiebreaker))
        .unwrap();
    workstation.set_detection(3000).unwrap();
    add_services(&workstation).unwrap();
    up(
        &workstation,
        &["--before-import", "--yes"],
        0,
        "quorate database import",
    );
    move_databases(
        &workstation,
        old,
        [first, second]
            .into_iter()
            .find(|it| sql(it, "SELECT @@read_only") == "0")
            .unwrap(),
    );

    // With the mappings as they were imported, a migration reaches the old server.
    let visitors = || {
        sql(
            old,
            "SELECT user FROM information_schema.user_statistics WHERE user NOT IN ('root', ''); FLUSH USER_STATISTICS",
        )
    };
    sql(old, "SET GLOBAL userstat = 1");
    first
        .shell("cd /; setsid -w runuser -u nova -- nova-manage --log-file /dev/null db sync")
        .unwrap();
    assert_eq!(visitors(), "nova");
    up(&workstation, &["--yes"], 0, "The site is up");
    assert_eq!(visitors(), "", "the site has used the old server");
    let cells = "SELECT uuid FROM nova_api.cell_mappings ORDER BY 1";
    assert_eq!(sql(first, cells), sql(old, cells));
    first
        .shell("grep -q 'Dump completed' /var/backups/quorate-migrations/nova-*.sql")
        .unwrap();
    Fault::PowerOff.inject(old).unwrap();

    let _compute = compute::start_with(
        &workstation,
        &(compute::site_settings(&workstation).unwrap() + DRIVER),
    )
    .unwrap();
    user.origin = format!("https://{VIRTUAL_ADDRESS}");
    let scene = Scene {
        lab: &lab,
        judge: Judge::start(&lab, &program).unwrap(),
    };
    assert_eq!(user.get(SERVERS)["servers"][0]["name"], "before");
    assert_eq!(
        user.get("5000/v3/credentials")["credentials"][0]["blob"],
        "stored"
    );
    let image = user.get("9292/v2/images")["images"][0]["file"].take();
    assert_eq!(
        user.curl(&format!("9292{}", image.as_str().unwrap()), &[])
            .unwrap(),
        "disk"
    );
    user.boot("after");
    wait_healthy(&lab).unwrap();
    scene.judged("the pulled cord", |scene| {
        let [lost, other] = scene.gather();
        Fault::PullCord.inject(lost).unwrap();
        scene.wait_for_move(other);
        user.boot("alone");
        lost.plug_cord().unwrap();
    });
    eprintln!("{}", user.get(SERVERS));
}
