//! Quorate's own database agents as `quorate up` sets them up, on lab hosts with the real MariaDB, Galera and HAProxy.

mod slow {
    mod ordinary_days;

    use std::path::PathBuf;
    use std::time::{Duration, Instant};

    use quorate_e2e::cluster::Quorate;
    use quorate_e2e::galera::{self, Agents, CONTROLLERS, Services, Site};
    use quorate_e2e::scenario::galera::GaleraScenario;
    use quorate_e2e::{Fault, Judge, Scenario, SiteKind};
    use quorate_lab::{Host, Lab};
    use serde_json::Value;

    const PATIENCE: Duration = Duration::from_secs(120);

    fn program() -> PathBuf {
        crate::common::program().expect("`cargo xtask e2e` builds it")
    }

    fn lab(name: &str) -> Option<Lab> {
        crate::common::or_skip(Site::restore(
            &Site::hosts(name),
            &program(),
            Services::Database,
            1000,
        ))
    }

    fn judge(lab: &Lab) -> Judge<'_> {
        Judge::start(lab, &program()).unwrap()
    }

    fn form(lab: &Lab) -> Quorate<'_> {
        Quorate::attach(lab, &CONTROLLERS).unwrap()
    }

    /// `tables` are added to the site file.
    fn form_with<'l>(lab: &'l Lab, tables: &str) -> Quorate<'l> {
        let site = Site::open(lab, &program()).unwrap();
        let text = site.workstation.read("site.toml").unwrap() + tables;
        site.workstation.write("site.toml", &text).unwrap();
        site.up().unwrap();
        form(lab)
    }

    /// Stops the servers and the arbitrator.
    fn stop_galera(lab: &Lab) {
        let first = &lab.hosts()[0];
        first
            .run(["quorate", "--yes", "stop", "cl-galera"])
            .unwrap();
        until(first, "the stop", |_| {
            let mut hosts = lab.hosts().iter();
            hosts.all(|host| host.process("mariadbd garbd").is_none())
        });
        (first.run(["quorate", "tool", "crm_resource", "--wait"])).unwrap();
    }

    fn server_log(host: &Host) -> String {
        galera::server_log(host, Agents::Native).unwrap()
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
                host.shell("quorate status; tail -n 30 /var/log/mysql/error.log; true")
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
        server_log(host).matches(pattern).count()
    }

    /// The servers that this host's HAProxy sends clients to.
    fn open_servers(host: &Host) -> Vec<String> {
        let answer = host
            .shell("echo 'show stat' | socat - /run/haproxy-admin.sock")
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
        let _cluster = form(&lab);
        stop_galera(&lab);
        let host = &lab.hosts()[0];
        let site = Site::open(&lab, &program()).unwrap();
        site.workstation.install(host, &["libxml2-utils"]).unwrap();
        for (agent, options) in [
            ("mariadb", "-o additional_parameters=--wsrep-on=OFF"),
            ("galera", "-o servers=controller01"),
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
        host.shell("quorate --yes start cl-galera || [ $? = 6 ]")
            .unwrap();
        until(host, "the start", is_whole);
        judge(&lab).approve(lab.name());
    }

    #[test]
    fn an_evicted_server_rejoins_by_ist_a_hundred_times() {
        let Some(lab) = lab("test-evictions") else {
            return;
        };
        let cluster = form(&lab);
        let mut scenario = GaleraScenario::on_site(&lab, &cluster, &program()).unwrap();
        scenario.settle().unwrap();
        let [survivor, victim, _] = lab.hosts() else {
            unreachable!()
        };
        let joins = || quorate_model::services::joins(&server_log(victim));
        let before = joins().len();
        for round in 1..=100 {
            Fault::Kill("mariadbd".into()).inject(victim).unwrap();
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
        scenario.judge().approve(lab.name());
        // Its checks cover the transfers and the writers of the whole test.
        scenario.pass(SiteKind::Database, "unchanged");
    }

    #[test]
    fn a_missing_server_blocks_the_bootstrap_until_its_loss_is_accepted() {
        let Some(lab) = lab("test-accept-loss") else {
            return;
        };
        let _cluster = form(&lab);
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
        let judge = judge(&lab);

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
        judge.approve(lab.name());
    }

    #[test]
    fn without_an_arbitrator_the_survivor_continues_only_after_the_fencing() {
        let Some(lab) = lab("test-two-servers") else {
            return;
        };
        let _cluster = form(&lab);
        let [first, second, _] = lab.hosts() else {
            unreachable!()
        };
        // A site file cannot describe this.
        stop_galera(&lab);
        let text = first.run(["quorate", "show", "--secrets"]).unwrap();
        let is_kept = |line: &&str| {
            !line.contains("galera-on-tiebreaker") && !line.contains("arbitrator_binary")
        };
        let without = Vec::from_iter(text.lines().filter(is_kept))
            .join("\n")
            .replace(" arbitrator=tiebreaker", "")
            // With a lease, its end would take the place of the fencing.
            .replace(" requires=lease", "")
            .replace("galera meta clone-max=3", "galera meta clone-max=2");
        assert!(!without.contains("arbitrator"), "{without}");
        first.write("/root/two.crm", &(without + "\n")).unwrap();
        first
            .shell("quorate --yes apply /root/two.crm && quorate --yes start cl-galera")
            .unwrap();
        until(first, "both servers", is_whole);
        let judge = judge(&lab);

        Fault::PullCord.inject(second).unwrap();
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
        second.plug_cord().unwrap();
        first.run(["quorate", "cleanup"]).unwrap();
        judge.approve(lab.name());
    }

    #[test]
    fn every_haproxy_follows_the_writer() {
        let Some(lab) = lab("test-route") else { return };
        let cluster = form(&lab);
        let mut scenario = GaleraScenario::on_site(&lab, &cluster, &program()).unwrap();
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
        for case in ["switchover", "server-killed", "proxy-killed"] {
            scenario.pass(SiteKind::Database, case);
            assert!(all_agree(&report(first)), "{case}");
        }
        let writer = lab.host(report(first)["writer"].as_str().unwrap()).unwrap();
        drop(scenario);
        // From here on no daemon or monitor helps.
        first.run(["quorate", "maintenance", "on"]).unwrap();
        Fault::Hang("daemon".into())
            .inject_all(lab.hosts())
            .unwrap();
        for verb in ["reload", "restart"] {
            second.run(["systemctl", verb, "haproxy"]).unwrap();
            std::thread::sleep(Duration::from_secs(1));
            assert_eq!(open_servers(second), [writer.name()], "{verb}");
        }
        Fault::Kill("mariadbd".into()).inject(writer).unwrap();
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
