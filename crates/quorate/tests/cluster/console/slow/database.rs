//! The page of a database site, healthy and during a fault.

use std::path::Path;

use quorate_e2e::galera::{Services, Site};
use quorate_e2e::saved::{bare_hosts, wait_healthy};
use quorate_e2e::{Fault, Judge};
use quorate_lab::Lab;
use serde_json::{Value, json};

use super::browser::{Browser, CHROMIUM};
use super::page::FITS;
use super::site::{URL, serve_page};
use crate::cluster::console::{can_run, eventually};

fn pictures(browser: &mut Browser, name: &str) {
    browser.display(390, 2400, "light");
    eventually(|| browser.evaluate(FITS), |fits| *fits == true);
    browser.screenshot(&format!("phone-{name}"));
    for (height, name) in [(1700, &*format!("whole-{name}")), (860, name)] {
        browser.display(1180, height, "light");
        std::thread::sleep(std::time::Duration::from_millis(500));
        browser.screenshot(name);
    }
}

#[test]
fn a_database_site_opens_with_its_database() {
    if !can_run(&[CHROMIUM]) {
        return;
    }
    let program = Path::new(env!("CARGO_BIN_EXE_quorate"));
    // The manual's picture has its guides' host names, and no outage from the time that a saved site was off.
    let lab = match Lab::up(&bare_hosts("console-database", &["db1", "db2", "t1"])) {
        Err(error) if error.is_about_the_machine() => return eprintln!("SKIPPED: {error}"),
        other => other.unwrap(),
    };
    let (site, [first, second, own]) = (Site::open(&lab, program).unwrap(), lab.hosts()) else {
        unreachable!()
    };
    site.write(Services::Database, 1000).unwrap();
    site.up().unwrap();
    wait_healthy(&lab).unwrap();
    let judge = Judge::start(&lab, program).unwrap();
    site.workstation.install(own, &["curl"]).unwrap();
    serve_page(own);
    let profile = tempfile::tempdir().unwrap();
    let mut browser = Browser::start_in(own.init(), profile.path());
    browser.send("Page.navigate", &json!({ "url": URL }));
    browser.sees("#database-top", "Clients are served now");
    browser.sees(
        "#database-top",
        &format!("{}:3306", quorate_lab::VIRTUAL_ADDRESS),
    );
    site.sql("SELECT SLEEP(20), '<b>a secret</b>' FROM demo.seq_1_to_1")
        .unwrap();
    browser.sees("#database-panels", "SELECT SLEEP(?), ? FROM");
    own.run(["quorate", "galera", "switchover"]).unwrap();
    browser.sees("#graphs .marks", "The writer moved from");
    browser.sees("#database-backups", "You can restore any second from");
    site.sql("DO SLEEP(40)").unwrap();
    assert_eq!(
        browser.evaluate("document.querySelectorAll('#graphs canvas').length"),
        5
    );
    pictures(&mut browser, "database");
    browser.activate("#period-day");
    browser.activate("[href='#faults']");
    browser.sees("#matrix", "connections end");
    browser.screenshot("what-if");
    browser.activate("[href='#database']");
    browser.activate("#period-hour");
    Fault::PullCord.inject(first).unwrap();
    browser.sees("#database-top", "One more fault can stop the database");
    pictures(&mut browser, "database-fault");
    let hang = Fault::Hang("mariadbd".into());
    hang.inject(second).unwrap();
    browser.sees("#database-top", "Clients are NOT served");
    browser.sees("#database-panels", "serves no clients");
    browser.sees("#graphs", "not measured now");
    pictures(&mut browser, "database-outage");
    hang.repair(second).unwrap();
    Fault::PullCord.repair(first).unwrap();
    lab.boot().unwrap();
    judge.approve(lab.name());
    assert_eq!(browser.problems, Vec::<Value>::new());
}
