//! PostgreSQL with streaming replication under Debian's `resource-agents-paf`.

use quorate_e2e::Fault;
use quorate_e2e::cluster::{Cluster, Quorate};
use quorate_lab::{Host, Lab, VIRTUAL_ADDRESS};

use super::{DETECTION_MS, NODES, fencing, lab, wait_for};

const AGENT: &str = "/usr/lib/ocf/resource.d/heartbeat/pgsqlms";

/// The configuration that the manual shows.
const EXAMPLE: &str = include_str!("../../../../../examples/postgresql/postgresql.crm");

/// Makes an instance named `ha`. Commits wait for one replica, so that none that was acknowledged may be lost.
const CREATE: &str = r#"
set -e
pg_createcluster --port 5432 --start-conf disabled "$version" ha -- --auth trust --no-sync
cat > /etc/postgresql/$version/ha/conf.d/ha.conf <<END
listen_addresses = '*'
shared_buffers = 16MB
wal_keep_size = 256MB
synchronous_standby_names = 'ANY 1 (*)'
recovery_target_timeline = 'latest'
primary_conninfo = 'host=$address application_name=$(uname -n)'
END
cat > /etc/postgresql/$version/ha/pg_hba.conf <<END
local all all trust
host replication postgres $address/32 reject
host replication postgres $(uname -n) reject
host replication postgres samenet trust
host all postgres samenet trust
END
"#;

const COPY: &str = r#"
set -e
data=/var/lib/postgresql/$version/ha
rm -r $data
runuser -u postgres -- pg_basebackup -h n1 -D $data --checkpoint fast --no-sync
runuser -u postgres -- touch $data/standby.signal
"#;

/// Prepares a primary on n1 and two replicas, all stopped; returns the configuration.
fn prepare(lab: &Lab) -> String {
    let first = &lab.hosts()[0];
    let version = first.shell("ls /usr/lib/postgresql | tail -n 1").unwrap();
    let version = version.trim();
    let run = |host: &Host, script: &str| {
        let script = format!("cd /; version={version} address={VIRTUAL_ADDRESS}\n{script}");
        host.shell(&script).unwrap();
    };
    let pg_ctl = "runuser -u postgres -- /usr/lib/postgresql/$version/bin/pg_ctl -D /etc/postgresql/$version/ha";
    for host in lab.hosts() {
        run(host, CREATE);
    }
    run(first, &format!("{pg_ctl} -l /tmp/postgresql.log start"));
    for host in &lab.hosts()[1..] {
        run(host, COPY);
    }
    run(first, &format!("{pg_ctl} stop"));
    let resources = EXAMPLE
        .replace("/15/main", &format!("/{version}/ha"))
        .replace("/15/bin", &format!("/{version}/bin"))
        .replace("192.0.2.50", VIRTUAL_ADDRESS);
    format!("{resources}{}", fencing(lab, ""))
}

struct Database<'a> {
    lab: &'a Lab,
    /// Rows whose commit was acknowledged.
    rows: usize,
}

impl<'a> Database<'a> {
    fn live(&self) -> impl Iterator<Item = &'a Host> + use<'a> {
        let hosts = self.lab.hosts().iter();
        hosts.filter(|host| host.init().is_some())
    }

    /// Through the virtual address.
    fn sql(&self, statement: &str) -> Result<String, String> {
        let client = self.live().next().expect("a host has power");
        let psql = [
            "timeout",
            "20",
            "psql",
            "-XAtq",
            "-U",
            "postgres",
            "-h",
            VIRTUAL_ADDRESS,
            "-c",
            statement,
        ];
        let answer = client.run(psql).map_err(|error| error.to_string())?;
        Ok(answer.trim().to_owned())
    }

    fn quorate(&self, arguments: &str) -> String {
        let host = self.live().next().expect("a host has power");
        let command = format!("quorate {arguments} 2>&1; true");
        host.shell(&command).unwrap()
    }

    /// Waits for a primary with so many streaming replicas, each of them scored by the agent; returns its host.
    #[track_caller]
    fn serving(&self, replicas: usize) -> &'a Host {
        let found = wait_for(|| {
            // A crashed primary runs for a moment during its demotion.
            for host in self.live() {
                host.shell("quorate tool crm_resource --wait --timeout=60s")
                    .map_err(|error| error.to_string())?;
            }
            let streaming =
                self.sql("select count(*) from pg_stat_replication where state = 'streaming'")?;
            let score = |host: &&Host| {
                let query = format!(
                    "tool crm_attribute -N {} -l forever -n master-pgsqld -G -q",
                    host.name()
                );
                self.quorate(&query).trim().parse::<i32>().unwrap_or(-1)
            };
            let scored = self.live().filter(|host| score(host) > 1).count();
            let primary = self.live().find(|host| host.has_address(VIRTUAL_ADDRESS));
            let is_whole = streaming == replicas.to_string() && scored == replicas + 1;
            primary
                .filter(|host| is_whole && score(host) == 1001)
                .ok_or(format!(
                    "{streaming} replicas stream, {scored} nodes have a score"
                ))
        });
        found.unwrap_or_else(|error| {
            panic!(
                "{error}\n{}\n{}",
                self.quorate("status"),
                self.quorate("history --operations -n 60")
            )
        })
    }

    /// All rows are still there, and more can be written.
    #[track_caller]
    fn check_and_write(&mut self) {
        assert_eq!(
            self.sql("select count(*) from t"),
            Ok(self.rows.to_string())
        );
        self.sql("insert into t select generate_series(1, 100)")
            .unwrap();
        self.rows += 100;
    }
}

#[test]
fn postgresql_starts_switches_over_recovers_and_fails_over() {
    let Some(lab) = lab("promotable-paf", &[AGENT, "/usr/bin/pg_createcluster"]) else {
        return;
    };
    let cluster = Quorate::form(&lab, &NODES, DETECTION_MS, &prepare(&lab)).unwrap();
    let mut database = Database { lab: &lab, rows: 0 };
    let first = database.serving(2);
    assert_eq!(first.name(), "n1", "the instance that was a primary");
    database.sql("create table t (n int)").unwrap();
    database.check_and_write();

    eprintln!("switchover");
    cluster.standby(first).unwrap();
    wait_for(|| {
        (!first.has_address(VIRTUAL_ADDRESS))
            .then_some(())
            .ok_or("n1 has the address".to_owned())
    })
    .unwrap();
    let second = database.serving(1);
    database.check_and_write();
    cluster.online(first).unwrap();
    assert_eq!(database.serving(2).name(), second.name());
    let status = second.output(["quorate", "status"]).unwrap();
    let text = String::from_utf8_lossy(&status.stdout);
    assert!(status.status.success(), "no operation has failed\n{text}");

    eprintln!("the primary's process is killed");
    let started = "select pg_postmaster_start_time()";
    let before = database.sql(started).unwrap();
    second
        .shell("kill -KILL $(head -n 1 /var/lib/postgresql/*/ha/postmaster.pid)")
        .unwrap();
    wait_for(|| {
        (database.sql(started)? != before)
            .then_some(())
            .ok_or("it runs on".to_owned())
    })
    .unwrap();
    assert_eq!(
        database.serving(2).name(),
        second.name(),
        "recovered in place"
    );
    database.check_and_write();

    eprintln!("the primary's host loses its power");
    Fault::PowerOff.inject(second).unwrap();
    assert_ne!(database.serving(1).name(), second.name());
    database.check_and_write();
}
