//! Galera, RabbitMQ and the OpenStack services: interruptions, and changes to a running site.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Stdio;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

use quorate_e2e::Fault;
use quorate_e2e::Workstation;
use quorate_lab::{Host, Lab, Link, VIRTUAL_ADDRESS};
use serde_json::Value;

use super::openstack_lab;

const NOVA: &str = "\"nova_cell0\"]\nrun = true";

/// Writes the site file for the lab's first three hosts. A host named `t1` is the tiebreaker.
pub fn blueprint(lab: &Lab) -> Workstation {
    blueprint_with(lab, &super::program())
}

/// The same with another release's program.
pub fn blueprint_with(lab: &Lab, program: &Path) -> Workstation {
    let workstation = Workstation::open(lab, program).unwrap();
    let (tiebreakers, controllers): (Vec<&Host>, _) = lab.hosts()[..3]
        .iter()
        .partition(|host| host.name() == "t1");
    workstation
        .blueprint("openstack", &controllers, tiebreakers.first().copied())
        .unwrap();
    workstation.set_detection(3000).unwrap();
    workstation
}

/// Runs `up`, which must succeed and leave nothing to do.
pub fn up(workstation: &Workstation, options: &[&str]) {
    assert!(workstation.up(options).status().unwrap().success());
    assert_eq!(workstation.changes(&[]).unwrap(), Vec::<Value>::new());
}

/// Runs `up` again and again, and kills it the first time that each step begins a change or a wait. Returns those steps.
fn up_with_interruptions(workstation: &Workstation, options: &[&str]) -> BTreeSet<String> {
    let mut interrupted = BTreeSet::new();
    loop {
        let mut command = workstation.up(options);
        let mut run = command
            .arg("--json")
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(run.stderr.take().unwrap())
            .lines()
            .map_while(Result::ok);
        let is_new_step = |line: String| {
            let event: Value = serde_json::from_str(&line).unwrap_or_default();
            let is_busy = event["state"] == "changing" || event["state"] == "waiting";
            is_busy && interrupted.insert(event["step"].as_str().unwrap().to_owned())
        };
        if !lines.any(is_new_step) {
            assert!(
                run.wait().unwrap().success(),
                "after interruptions in {interrupted:?}"
            );
            assert_eq!(workstation.changes(&[]).unwrap(), Vec::<Value>::new());
            eprintln!(
                "interrupted in {} steps: {interrupted:?}",
                interrupted.len()
            );
            return interrupted;
        }
        // So that the change is under way on the host.
        std::thread::sleep(Duration::from_millis(300));
        run.kill().unwrap();
        run.wait().unwrap();
    }
}

/// Runs a statement through the virtual address, on a new connection.
pub fn sql(
    workstation: &Workstation,
    user: &str,
    password: &str,
    statement: &str,
) -> Result<String, String> {
    let mut client = workstation.command([
        "mariadb",
        "--no-defaults",
        "--ssl",
        "-N",
        "-h",
        VIRTUAL_ADDRESS,
        "-u",
        user,
        user,
    ]);
    let output = client
        .args(["-e", statement])
        .env("MYSQL_PWD", password)
        .output()
        .unwrap();
    let text = |bytes| String::from_utf8_lossy(bytes).trim().to_owned();
    match output.status.success() {
        true => Ok(text(&output.stdout)),
        false => Err(text(&output.stderr)),
    }
}

/// Inserts rows while `work` runs, and returns their number. No insert may fail.
fn rows_written_during(workstation: &Workstation, work: impl FnOnce()) -> usize {
    let password = workstation.secret("mariadb.keystone").unwrap();
    let (running, end) = channel::<()>();
    let results = std::thread::scope(|scope| {
        let writer = scope.spawn(move || {
            let mut results = Vec::new();
            while end.recv_timeout(Duration::from_millis(200)) == Err(RecvTimeoutError::Timeout) {
                results.push(sql(
                    workstation,
                    "keystone",
                    &password,
                    "INSERT INTO test VALUES ()",
                ));
            }
            results
        });
        {
            let _running = running;
            work();
        }
        writer.join().unwrap()
    });
    let errors = Vec::from_iter(results.iter().filter_map(|result| result.as_ref().err()));
    assert!(errors.is_empty() && !results.is_empty(), "{errors:?}");
    eprintln!("{} rows were written, and no write failed", results.len());
    results.len()
}

fn host_line(host: &Host) -> String {
    let (name, address, bmc) = (host.name(), host.address(Link::Service), host.bmc_address());
    format!("{name} = {{ role = \"controller\", address = \"{address}\", bmc = \"{bmc}\" }}\n")
}

#[test]
fn a_set_up_that_is_interrupted_at_every_step_completes() {
    let Some(lab) = openstack_lab("debian-13", "test-steps", &["c1", "c2", "c3"]) else {
        return;
    };
    let workstation = blueprint(&lab);
    let planned = workstation.changes(&["--plan"]).unwrap();
    assert!(
        lab.hosts()[0]
            .shell("test -e /var/lib/quorate-site")
            .is_err()
    );
    let interrupted = up_with_interruptions(&workstation, &[]);
    let judge = super::judge(&lab);

    // A plan for bare hosts also lists the steps that it cannot check yet.
    let is_certain = |change: &&Value| change["diff"] != "";
    for step in planned
        .iter()
        .filter(is_certain)
        .filter_map(|change| change["step"].as_str())
    {
        assert!(interrupted.contains(step), "{step}");
    }
    let password = workstation.secret("mariadb.nova").unwrap();
    let conductors = sql(
        &workstation,
        "nova",
        &password,
        "SELECT COUNT(*) FROM services WHERE topic = 'conductor'",
    );
    assert_eq!(conductors.unwrap(), "3");
    judge.approve(lab.name());
}

#[test]
fn a_running_site_takes_new_settings_and_controllers_and_keeps_its_data() {
    let Some(lab) = openstack_lab("debian-13", "test-day2", &["c1", "c2", "t1", "c3", "c4"]) else {
        return;
    };
    let host = |name| lab.host(name).unwrap();
    let workstation = blueprint(&lab);
    let edit = |old: &str, new: &str| workstation.edit("site.toml", old, new).unwrap();
    edit(NOVA, "\"nova_cell0\"]");
    up(&workstation, &[]);
    let judge = super::judge(&lab);

    let secret = |name| workstation.secret(name).unwrap();
    let query = |statement| {
        sql(
            &workstation,
            "keystone",
            &secret("mariadb.keystone"),
            statement,
        )
        .unwrap()
    };
    query("CREATE TABLE test (id INT PRIMARY KEY AUTO_INCREMENT)");
    let publish = format!(
        "import pika, ssl; p = pika.URLParameters('amqps://openstack:{}@{}/openstack')
p.ssl_options = pika.SSLOptions(ssl.create_default_context(cafile='/etc/ssl/quorate/ca.pem'), p.host); c = pika.BlockingConnection(p).channel()
c.queue_declare('kept', durable=True, arguments={{'x-queue-type': 'quorum'}}); c.confirm_delivery(); c.basic_publish('', 'kept', 'x')",
        secret("rabbitmq.password"),
        host("c1").address(Link::Service)
    );
    host("c1")
        .run(["/usr/bin/python3", "-c", &publish])
        .unwrap();

    let (old, new) = (secret("mariadb.nova"), r#"a'b"c $x@/:,#\"#);
    workstation
        .edit(
            "site.secrets.toml",
            &format!("\"{old}\""),
            &format!("{new:?}"),
        )
        .unwrap();
    edit(
        "[mariadb]",
        "[services.glance]\n[mariadb]\nmax_allowed_packet = \"32M\"",
    );
    let planned = workstation.changes(&["--plan"]).unwrap();
    assert_eq!(
        planned
            .iter()
            .filter(|change| change["step"] == "restart galera")
            .count(),
        2
    );
    let mut rows = rows_written_during(&workstation, || up(&workstation, &[]));
    assert_eq!(query("SELECT @@max_allowed_packet >> 20"), "32");
    sql(
        &workstation,
        "glance",
        &secret("mariadb.glance"),
        "SELECT 1",
    )
    .unwrap();
    sql(&workstation, "nova", new, "SELECT 1").unwrap();
    sql(&workstation, "nova", &old, "SELECT 1").unwrap_err();

    let proxy = "/etc/haproxy/haproxy.cfg";
    host("c2")
        .shell(&format!("echo '# mine' >>{proxy}"))
        .unwrap();
    assert_eq!(workstation.up(&[]).status().unwrap().code(), Some(7));
    host("c2")
        .shell(&format!("grep -q mine {proxy} && sed -i '$d' {proxy}"))
        .unwrap();

    edit("[hosts]\n", &format!("[hosts]\n{}", host_line(host("c3"))));
    rows += rows_written_during(&workstation, || up(&workstation, &[]));

    // Fencing powers the lost host on again, and it must not return.
    host("c2")
        .shell("systemctl -q disable quorate; sync -f /etc")
        .unwrap();
    Fault::PowerOff.inject(host("c2")).unwrap();
    edit("c2 = {", &format!("{}# c2 = {{", host_line(host("c4"))));
    up_with_interruptions(&workstation, &["--yes"]);
    let newest = host("c4");
    let count = newest
        .run(["mariadb", "-Ne", "SELECT COUNT(*) FROM keystone.test"])
        .unwrap();
    assert_eq!(count.trim(), rows.to_string());
    let list = "rabbitmqctl -q --formatter json list_queues -p openstack name messages members";
    let queues: Value = serde_json::from_str(&newest.shell(list).unwrap()).unwrap();
    let kept = queues
        .as_array()
        .unwrap()
        .iter()
        .find(|it| it["name"] == "kept")
        .unwrap();
    let members = BTreeSet::from_iter(
        kept["members"]
            .as_array()
            .unwrap()
            .iter()
            .filter_map(Value::as_str),
    );
    assert_eq!(
        members,
        ["rabbit@c1", "rabbit@c3", "rabbit@c4", "rabbit@t1"].into()
    );
    assert_eq!(kept["messages"], 1);
    let keys = |host: &Host| {
        host.shell("quorate renew >/dev/null; sort -u /etc/keystone/fernet-keys/*")
            .unwrap()
    };
    assert_eq!(keys(newest), keys(host("c1")));
    judge.approve(lab.name());
}

#[test]
fn mirrored_queues_get_their_agent_and_policy() {
    let Some(lab) = openstack_lab("debian-12", "test-mirror", &["c1", "c2", "t1"]) else {
        return;
    };
    let workstation = blueprint(&lab);
    workstation
        .edit("site.toml", "\"quorum\"", "\"mirrored\"")
        .unwrap();
    workstation.remove_table("[security]").unwrap();
    up(&workstation, &[]);
    let judge = super::judge(&lab);

    let list = "rabbitmqctl -q --formatter json list_queues -p openstack name policy slave_pids";
    let queues: Value = serde_json::from_str(&lab.hosts()[0].shell(list).unwrap()).unwrap();
    let conductor = queues
        .as_array()
        .unwrap()
        .iter()
        .find(|queue| queue["name"] == "conductor")
        .unwrap();
    assert_eq!(conductor["policy"], "ha-queues");
    assert_eq!(
        conductor["slave_pids"].as_array().unwrap().len(),
        1,
        "{conductor}"
    );
    judge.approve(lab.name());
}
