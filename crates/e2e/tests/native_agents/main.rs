//! Quorate's own database agents, on lab hosts with the real MariaDB, Galera and HAProxy.

mod slow {
    mod ordinary_days;

    use std::time::{Duration, Instant};

    use quorate_e2e::cluster::Quorate;
    use quorate_e2e::galera::{self, Agents, CONTROLLERS, Setup, TIEBREAKER};
    use quorate_e2e::scenario::galera::GaleraScenario;
    use quorate_e2e::{Fault, Scenario};
    use quorate_lab::{Host, Lab, LabOptions};
    use serde_json::Value;

    const PATIENCE: Duration = Duration::from_secs(120);
    const NATIVE: Setup = Setup {
        agents: Agents::Native,
        ..Setup::DEFAULT
    };

    fn lab(name: &str) -> Option<Lab> {
        let program = std::env::current_exe()
            .unwrap()
            .parent()
            .unwrap()
            .with_file_name("quorate");
        let mut options = LabOptions::new(name, &[CONTROLLERS[0], CONTROLLERS[1], TIEBREAKER]);
        options.install = vec![("/usr/sbin/quorate".into(), program)];
        match Lab::up(&options) {
            Err(error) if error.is_about_the_machine() => {
                eprintln!("SKIPPED: {error}");
                None
            }
            other => Some(other.unwrap()),
        }
    }

    fn form<'l>(lab: &'l Lab, change: impl Fn(String) -> String) -> Quorate<'l> {
        galera::prepare(lab.hosts(), NATIVE).unwrap();
        let configuration = change(galera::configuration(lab.hosts(), NATIVE));
        Quorate::form(lab, &CONTROLLERS, 1000, &configuration).unwrap()
    }

    fn report(host: &Host) -> Value {
        let output = host
            .output(["quorate", "--json", "galera", "report"])
            .unwrap();
        serde_json::from_slice(&output.stdout).unwrap_or_default()
    }

    fn until(host: &Host, what: &str, holds: impl Fn(&Value) -> bool) -> Value {
        let began = Instant::now();
        loop {
            let found = report(host);
            if holds(&found) {
                return found;
            }
            let log = || {
                host.shell("quorate status; tail -n 30 /var/log/mysql/mysqld.log; true")
                    .unwrap()
            };
            assert!(
                began.elapsed() < PATIENCE,
                "timed out waiting for {what}: {found}\n{}",
                log()
            );
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    fn is_whole(report: &Value) -> bool {
        report["writer"].is_string()
            && [0, 1]
                .iter()
                .all(|n| report["members"][n]["state"] == "synced")
    }

    fn sql(host: &Host, statement: &str) -> String {
        let answer = host.run([
            "mariadb",
            "--user=root",
            "--password=root",
            "-NBe",
            statement,
        ]);
        answer.unwrap().trim().to_owned()
    }

    fn log_lines(host: &Host, pattern: &str) -> usize {
        host.run(["cat", "/var/log/mysql/mysqld.log"])
            .unwrap()
            .matches(pattern)
            .count()
    }

    /// The servers that this host's HAProxy sends clients to.
    fn open_servers(host: &Host) -> Vec<String> {
        let answer = host
            .shell("echo 'show stat' | socat - /run/haproxy/admin.sock")
            .unwrap_or_default();
        let rows = answer.lines().map(|line| Vec::from_iter(line.split(',')));
        rows.filter(|row| {
            row.len() > 17 && row[1].starts_with("controller") && row[17].starts_with("UP")
        })
        .map(|row| row[1].to_owned())
        .collect()
    }

    #[test]
    fn both_agents_pass_ocf_tester() {
        let Some(lab) = lab("test-ocf-tester") else {
            return;
        };
        let _cluster = form(&lab, |text| {
            text.replace(
                "clone cl-galera galera meta",
                "clone cl-galera galera meta target-role=Stopped",
            )
        });
        let host = &lab.hosts()[0];
        for (agent, options) in [
            ("mariadb", "-o additional_parameters=--wsrep-on=OFF"),
            (
                "galera",
                "-o servers=controller01 -o client_file=/etc/quorate/galera/client.cnf",
            ),
        ] {
            host.shell(&format!(
                "ocf-tester -n tested {options} /usr/lib/ocf/resource.d/quorate/{agent}"
            ))
            .unwrap();
        }
        let wrong = "OCF_RESKEY_additional_parameters='--wsrep-on=OFF --no-such-option' /usr/lib/ocf/resource.d/quorate/mariadb start";
        let output = host.output(["sh", "-c", wrong]).unwrap();
        assert_eq!(output.status.code(), Some(1));
        assert!(
            String::from_utf8_lossy(&output.stderr).contains("--no-such-option"),
            "{output:?}"
        );
    }

    #[test]
    fn an_evicted_server_rejoins_by_ist_a_hundred_times() {
        let Some(lab) = lab("test-evictions") else {
            return;
        };
        let cluster = form(&lab, |text| text);
        let scenario = GaleraScenario::start(&lab, &cluster, Agents::Native).unwrap();
        scenario.settle().unwrap();
        let [survivor, victim, _] = lab.hosts() else {
            unreachable!()
        };
        let joins = || {
            quorate_model::services::joins(
                &victim.run(["cat", "/var/log/mysql/mysqld.log"]).unwrap(),
            )
        };
        let before = joins().len();
        for round in 1..=100 {
            victim.run(["pkill", "-KILL", "-x", "mariadbd"]).unwrap();
            until(survivor, "the eviction", |_| {
                log_lines(survivor, "Evicting node") >= round
            });
            until(survivor, "the rejoin", is_whole);
        }
        let joins = joins().split_off(before);
        assert_eq!(
            joins.iter().filter(|join| !join.is_whole).count(),
            100,
            "{joins:?}"
        );
        assert_eq!(scenario.audit().unwrap(), [""; 0]);
    }

    #[test]
    fn a_missing_server_blocks_the_bootstrap_until_its_loss_is_accepted() {
        let Some(lab) = lab("test-accept-loss") else {
            return;
        };
        let _cluster = form(&lab, |text| text);
        let [first, second, _] = lab.hosts() else {
            unreachable!()
        };
        until(first, "both servers", is_whole);
        // Only the second server gets this row.
        first.run(["quorate", "standby", first.name()]).unwrap();
        until(second, "the switchover", |it| {
            it["writer"] == second.name() && it["members"][0]["state"] == "stopped"
        });
        sql(second, "INSERT INTO demo.rows_written (n) VALUES (7)");
        second.run(["quorate", "standby", second.name()]).unwrap();
        until(second, "the stop", |it| {
            it["members"][1]["state"] == "stopped"
        });
        first.run(["quorate", "online", first.name()]).unwrap();
        until(first, "the wait", |it| {
            it["blocked"][0]["code"] == "galera-may-be-ahead"
        });
        assert_eq!(
            first.output(["quorate", "status"]).unwrap().status.code(),
            Some(6)
        );
        eprintln!(
            "{}",
            first
                .shell("quorate status; quorate galera report; true")
                .unwrap()
        );
        let bootstrap = [
            "quorate",
            "galera",
            "bootstrap",
            first.name(),
            "--accept-loss",
        ];
        assert_eq!(
            first.output(&bootstrap[..4]).unwrap().status.code(),
            Some(7)
        );
        assert_eq!(first.process("mariadbd"), None);

        first.run(bootstrap).unwrap();
        until(first, "the bootstrap", |it| it["writer"] == first.name());
        assert!(
            first
                .run(["quorate", "history"])
                .unwrap()
                .contains("galera-accept-loss")
        );
        // With these the first server passes the second's seqno, so Galera alone would let it join with its extra row.
        for n in 100..120 {
            sql(
                first,
                &format!("INSERT INTO demo.rows_written (n) VALUES ({n})"),
            );
        }
        first.run(["quorate", "online", second.name()]).unwrap();
        until(first, "the rejoin", is_whole);
        assert_eq!(
            sql(second, "SELECT count(*), min(n) FROM demo.rows_written"),
            "20\t100"
        );
    }

    #[test]
    fn without_an_arbitrator_the_survivor_continues_only_after_the_fencing() {
        let Some(lab) = lab("test-two-servers") else {
            return;
        };
        let without = |text: String| {
            let lines = text
                .lines()
                .filter(|line| !line.starts_with("location galera-on-tiebreaker"));
            Vec::from_iter(lines)
                .join("\n")
                .replace(" arbitrator=\"tiebreaker\"", "")
                .replace("clone-max=\"3\"", "clone-max=\"2\"")
                + "\n"
        };
        let _cluster = form(&lab, without);
        let [first, second, _] = lab.hosts() else {
            unreachable!()
        };
        until(first, "both servers", is_whole);
        second
            .set_bmc_mode(quorate_lab::BmcMode::Unreachable)
            .unwrap();
        second.power_off().unwrap();
        until(first, "the loss of Galera's quorum", |it| {
            it["members"][0]["state"] == "non-primary"
        });
        // Longer than the supervisor waits in any other case without a serving member.
        std::thread::sleep(Duration::from_secs(12));
        assert_eq!(
            sql(first, "SHOW STATUS LIKE 'wsrep_cluster_status'"),
            "wsrep_cluster_status\tnon-Primary"
        );
        let server = first.process("mariadbd");

        first
            .run(["quorate", "--yes", "fence", "confirm", second.name()])
            .unwrap();
        until(first, "the takeover", |it| {
            it["members"][0]["state"] == "synced"
        });
        sql(first, "INSERT INTO demo.rows_written (n) VALUES (1)");
        assert_eq!(first.process("mariadbd"), server);
    }

    #[test]
    fn every_haproxy_follows_the_writer() {
        let Some(lab) = lab("test-route") else { return };
        let cluster = form(&lab, |text| text);
        let mut scenario = GaleraScenario::start(&lab, &cluster, Agents::Native).unwrap();
        let [first, second, _] = lab.hosts() else {
            unreachable!()
        };
        let all_agree = |report: &Value| {
            [first, second].iter().all(|host| {
                report["writer"]
                    .as_str()
                    .is_some_and(|it| open_servers(host) == [it])
            })
        };
        for fault in [Fault::Switchover, Fault::ServerKilled, Fault::ProxyKilled] {
            let result = scenario.run(fault, &mut |_| ()).unwrap();
            assert_eq!(result.problems, [""; 0], "{fault:?}");
            assert!(all_agree(&report(first)), "{fault:?}");
        }
        let writer = lab.host(report(first)["writer"].as_str().unwrap()).unwrap();
        // From here on no daemon or monitor helps.
        first.run(["quorate", "maintenance", "on"]).unwrap();
        for host in lab.hosts() {
            host.run(["pkill", "-STOP", "-f", "^/usr/sbin/quorate run"])
                .unwrap();
        }
        for verb in ["reload", "restart"] {
            second.run(["systemctl", verb, "haproxy"]).unwrap();
            std::thread::sleep(Duration::from_secs(1));
            assert_eq!(open_servers(second), [writer.name()], "{verb}");
        }
        writer.run(["pkill", "-KILL", "-x", "mariadbd"]).unwrap();
        let began = Instant::now();
        while !open_servers(second).is_empty() {
            assert!(
                began.elapsed() < PATIENCE,
                "HAProxy's own check has not closed the dead writer"
            );
            std::thread::sleep(Duration::from_millis(200));
        }
    }
}
