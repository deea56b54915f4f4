//! Planned switches, and a disaster.

use std::collections::BTreeSet;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::Duration;

use quorate_core::base::rng::Rng;
use quorate_e2e::applications::{self, Account, Address, Application, Endpoint};
use quorate_e2e::connector::Connector;
use quorate_e2e::galera::pair::Side;
use quorate_e2e::galera::{self, pair};
use quorate_e2e::{Client, Fault, Judge};
use quorate_lab::Lab;

use super::super::PATIENCE;
use super::{
    administer, compare, copies, on_pair, operate, paired, sql, switch, until, wait_for_problem,
    writer,
};
use crate::common;

/// MariaDB does not synchronize a partitioned table's `.par` file, so a pulled cord can damage one server's copy of a new table.
/// Until the result is dropped, an operator runs the repair that `status` then advises.
fn repair_when_advised(lab: &Lab) -> Sender<()> {
    let (hosts, (sender, ended)) = (lab.hosts().to_vec(), channel());
    std::thread::spawn(move || {
        while ended.recv_timeout(Duration::from_secs(15)) == Err(RecvTimeoutError::Timeout) {
            for side in hosts.chunks(pair::WEST.len()).map(Side) {
                let status = side.status();
                let mut problems = status["blocked"].as_array().into_iter().flatten();
                if problems.any(|problem| problem["code"] == "galera-tables-unreadable") {
                    let result = writer(side).run(["quorate", "--yes", "database", "repair"]);
                    eprintln!("repaired a site's servers: {result:?}");
                }
            }
        }
    });
    sender
}

#[test]
fn ten_switches_there_and_back_lose_nothing_although_cords_are_pulled() {
    on_pair(|lab, workstation| {
        let accounts: Vec<Account> =
            applications::declare(workstation, &[Application::WordPress]).unwrap();
        pair::up_west(workstation, "debian-13").unwrap();
        let connector = Connector::for_judge(workstation, &["demo", "wordpress"]).unwrap();
        let endpoint = Endpoint {
            address: Address::Socket(connector.socket()),
            trusted: None,
        };
        let deployments = applications::install(lab, &accounts, &endpoint).unwrap();
        let judge = Judge::start(lab, &common::program().unwrap()).unwrap();
        judge.watch(&deployments).unwrap();

        let (rng, _operator) = (&mut Rng::new(1), repair_when_advised(lab));
        for round in 0..20 {
            let [primary, standby] = paired(lab);
            let host = writer(primary);
            administer(host, round);
            judge.take_counts();
            // Each direction gets a pulled cord in every other switch.
            let victim = (round % 4 >= 2).then(|| &lab.hosts()[rng.below(6) as usize]);
            let case = format!(
                "switch {round} from {}, cord of {}",
                host.name(),
                victim.map_or("none", |victim| victim.name())
            );
            eprintln!("== {case}");
            if let Some(victim) = victim {
                // The switch then begins at once, so that the cord is pulled within it.
                compare(standby);
                host.shell("systemd-run -q quorate --yes database switch")
                    .unwrap();
                std::thread::sleep(Duration::from_millis(rng.below(1200)));
                Fault::PullCord.inject(victim).unwrap();
                std::thread::sleep(Duration::from_secs(2));
                judge.wait_served(PATIENCE).unwrap();
                victim.plug_cord().unwrap();
                victim.wait_ready().unwrap();
                if paired(lab)[0].0[0].name() == primary.0[0].name() {
                    eprintln!("the switch was undone, or had not begun");
                    switch(primary);
                }
            } else {
                switch(primary);
            }
            assert_eq!(paired(lab)[0].0[0].name(), standby.0[0].name());
            let counts = judge.approve(&case);
            assert!(
                victim.is_some() || counts.values().all(|requests| requests.failed == 0),
                "{counts:?}"
            );
            compare(primary);
        }
        let [primary, standby] = paired(lab);
        assert_eq!([primary, standby].map(copies), [0, 0]);
        let repeated = "SELECT COUNT(*) - COUNT(DISTINCT post_title) FROM wordpress.wp_posts WHERE post_status = 'publish'";
        assert_eq!(sql(writer(primary), repeated), "0");
    });
}

#[test]
fn a_disasters_file_has_exactly_the_rows_that_the_standby_lacks() {
    on_pair(|lab, _| {
        let [east, west] = paired(lab);
        operate(
            writer(west),
            "quorate --yes database promote",
            1,
            "hears its primary",
        );
        operate(
            writer(west),
            "quorate database promote --rehearse",
            0,
            "Nothing was changed",
        );
        let mut client = Client::start(&lab.namespace_file(), galera::target(lab));
        let write = |count| {
            let before = client.acknowledged();
            until("rows are written", || {
                client.acknowledged() >= before + count
            });
        };
        write(50);
        lab.zones()[1].isolate().unwrap();
        write(50);
        wait_for_problem(east, "other-site-unreachable");
        client.stop();
        Fault::PullCord.inject_all(east.0).unwrap();
        lab.zones()[1].reconnect().unwrap();

        wait_for_problem(west, "other-site-unreachable");
        operate(
            writer(west),
            "quorate database promote",
            7,
            "may be missing here",
        );
        operate(
            writer(west),
            "quorate --yes database promote",
            0,
            "west is the primary now",
        );
        let numbers =
            |text: &str| BTreeSet::from_iter(text.lines().map(|line| line.parse::<u64>().unwrap()));
        let stored = numbers(&sql(writer(west), "SELECT n FROM demo.rows_written"));
        let acknowledged = BTreeSet::from_iter(
            client
                .acknowledgements()
                .into_iter()
                .map(|(number, _)| number),
        );
        let lacking = &acknowledged - &stored;
        assert!(lacking.len() >= 50 && stored.len() >= 25);
        sql(writer(west), "INSERT INTO demo.rows_written (n) VALUES (1)");

        east.0.iter().for_each(|host| host.plug_cord().unwrap());
        wait_for_problem(east, "transactions-saved");
        let take = "cat /var/lib/quorate-backup/unreplicated-* 2>/dev/null; rm -f /var/lib/quorate-backup/unreplicated-*";
        let file = String::from_iter(east.0.iter().map(|host| host.shell(take).unwrap()));
        eprintln!("{}", String::from_iter(file.split_inclusive('\n').take(50)));
        let saved = Vec::from_iter(
            file.lines()
                .filter_map(|line| line.strip_prefix("###   @1=")?.split(' ').next()),
        );
        assert_eq!(
            (saved.len(), numbers(&saved.join("\n"))),
            (lacking.len(), lacking)
        );

        assert_eq!(paired(lab)[0].0[0].name(), west.0[0].name());
        compare(east);
        assert_eq!(
            sql(
                writer(east),
                "SELECT MIN(n), COUNT(*) FROM demo.rows_written"
            ),
            format!("1\t{}", stored.len() + 1)
        );
        switch(west);
        compare(paired(lab)[1]);
    });
}

#[test]
fn a_switch_that_is_cut_off_is_undone_or_finished_when_the_link_returns() {
    on_pair(|lab, _| {
        let [east, west] = paired(lab);
        let (first, second) = (writer(east), writer(west));
        let is_open = |host| sql(host, "SELECT @@global.read_only + 0") == "0";
        // A lock on the standby keeps it from catching up.
        second.shell("systemd-run -q -u lock mariadb -e 'LOCK TABLES demo.rows_written WRITE; DO SLEEP(45)'").unwrap();
        sql(
            first,
            "DO SLEEP(1); INSERT INTO demo.rows_written (n) VALUES (1); DO SLEEP(3)",
        );
        operate(first, "quorate --yes database switch", 1, "undone");
        assert!(is_open(first) && !is_open(second));
        compare(west);
        paired(lab);
        for cancels in [true, false] {
            // A client's lock holds the closing up, and the link is cut meanwhile.
            first.shell("systemd-run -q mariadb -e 'LOCK TABLES demo.rows_written WRITE; DO SLEEP(4)'; sleep 0.5; systemd-run -q quorate --yes database switch").unwrap();
            until("the first site is closing", || east.role() == "switching");
            lab.zones()[1].isolate().unwrap();
            wait_for_problem(east, "no-primary-site");
            assert!(!is_open(first) && !is_open(second));
            if cancels {
                operate(
                    first,
                    "timeout -s INT 3 quorate database switch --cancel",
                    124,
                    "the site's writer finishes",
                );
            }
            lab.zones()[1].reconnect().unwrap();
            let [primary, standby] = paired(lab);
            assert_eq!((is_open(first), is_open(second)), (cancels, !cancels));
            compare(standby);
            assert_eq!([primary, standby].map(copies), [0, 0]);
        }
    });
}
