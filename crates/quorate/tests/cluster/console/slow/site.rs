//! A site that `quorate up` has built, operated from the web page alone. The manual's pictures come from here.

use std::path::Path;

use quorate_e2e::Fault;
use quorate_e2e::galera::{CONTROLLERS, Services, Site};
use quorate_lab::{BmcMode, Host};
use serde_json::Value;

use super::browser::{Browser, CHROMIUM};
use super::page::FITS;
use super::prometheus::site_queries;
use crate::cluster::console::{can_run, eventually};

const UNIT: &str = include_str!("../../../../../../packaging/systemd/quorate-web.service");
pub const URL: &str = "http://127.0.0.1:5408/";
const WIDTH: u32 = 1180;

#[test]
fn a_site_goes_through_a_switchover_and_a_failover_from_the_page() {
    if !can_run(&[CHROMIUM]) {
        return;
    }
    let program = Path::new(env!("CARGO_BIN_EXE_quorate"));
    let lab = match Site::restore(
        &Site::hosts("console-test"),
        program,
        Services::Keystone,
        3000,
    ) {
        Err(error) if error.is_about_the_machine() => return eprintln!("SKIPPED: {error}"),
        other => other.unwrap(),
    };
    let site = Site::open(&lab, program).unwrap();
    let judge = quorate_e2e::Judge::start(&lab, program).unwrap();

    let writer = || {
        site.sql("SELECT @@wsrep_node_name")
            .unwrap_or_default()
            .trim()
            .to_owned()
    };
    let own = lab.host(&writer()).unwrap();
    let other = CONTROLLERS.into_iter().find(|name| *name != own.name());
    let other = lab.host(other.unwrap()).unwrap();

    serve_page(own);
    let profile = tempfile::tempdir().unwrap();
    let mut browser = Browser::start_in(own.init(), profile.path());
    browser.display(WIDTH, 720, "light");
    browser.send("Page.navigate", &serde_json::json!({ "url": URL }));
    browser.sees("#attention", "Nothing needs attention");
    browser.screenshot("overview");

    browser.activate("[href='#site']");
    browser.activate(&format!(
        "#view-site [data-key='switchover {}']",
        other.name()
    ));
    browser.sees(
        "#dialog-body",
        &format!(
            "galera-writer moves from {} to {}",
            own.name(),
            other.name()
        ),
    );
    browser.screenshot("switchover");
    browser.activate("#confirm");
    browser.sees("#toast", &format!("{} is the writer", other.name()));
    eventually(writer, |name| name == other.name());

    browser.activate("#view-site [data-key=backup]");
    browser.activate("#confirm");
    browser.sees("#toast", "Stored the base backup");

    shows_the_services_own_figures(&mut browser, own);
    recovers_when_fencing_fails(&mut browser, other);
    eventually(writer, |name| name == own.name());
    site.sql("INSERT INTO rows_written (n) VALUES (7)").unwrap();
    Fault::Bmc(BmcMode::Honest).inject(other).unwrap();
    browser.activate(&format!(
        "#attention [data-key='power-on {}']",
        other.name()
    ));
    browser.activate("#confirm");
    browser.sees("#toast", other.name());
    // The device's monitor may have failed meanwhile.
    browser.activate(&format!("[data-key='resource fence-{}']", other.name()));
    browser.activate("#details-actions [data-key=cleanup]");
    browser.activate("#confirm");
    browser.activate("[href='#overview']");
    browser.sees("#attention", "Nothing needs attention");

    browser.activate(&format!("#nodes [data-key='node {}']", other.name()));
    browser.sees("#details-panels", "fence_ipmilan");
    browser.sees("#details-panels", " ms");
    browser.screenshot("node");
    every_view_fits_a_phone(&mut browser);
    site.workstation.share_access(own).unwrap();
    // A reboot is refused until all services answer their probes.
    judge.approve("the lost host has returned");
    reboots(&mut browser, other);
    assert_eq!(browser.problems, Vec::<Value>::new());
    judge.approve(lab.name());

    // On the page's own host, the commands run with the restrictions of its unit.
    let boot = own.init();
    request_reboot(&mut browser, own.name());
    eventually(|| own.runs("mariadbd"), |runs| !runs);
    // It would keep the host's network namespace.
    drop(browser);
    eventually(|| own.init(), |now| now.is_some() && *now != boot);
    judge.approve("the page's own host is rebooted");
}

/// As the package runs it, with the unit's restrictions.
pub fn serve_page(host: &Host) {
    host.write("/etc/systemd/system/quorate-web.service", UNIT)
        .unwrap();
    host.shell("systemctl daemon-reload && systemctl start quorate-web")
        .unwrap();
    eventually(|| metrics(host), |text| text.contains("quorate_up 1"));
}

fn metrics(host: &Host) -> String {
    let curl = ["curl", "-s", "--noproxy", "*", &format!("{URL}metrics")];
    host.run(curl).unwrap_or_default()
}

fn shows_the_services_own_figures(browser: &mut Browser, host: &Host) {
    browser.sees("#view-site", "3 of 3 services served");
    browser.sees("#view-site", "3 of 3 running");
    browser.evaluate("toast.replaceChildren()");
    browser.screenshot("site");
    host.run(["rabbitmqctl", "set_disk_free_limit", "100000GB"])
        .unwrap();
    browser.sees("#view-site", "publishers are blocked");
    let text = metrics(host);
    let alarm = format!(
        "quorate_rabbitmq_alarm{{kind=\"disk\",node=\"{}\"}} 1",
        host.name()
    );
    assert!(text.contains(&alarm), "{text}");
    for query in site_queries() {
        let mut names = query.split(|it: char| !it.is_alphanumeric() && it != '_');
        let name = names.find(|it| it.starts_with("quorate_")).unwrap();
        assert!(
            text.lines().any(|line| line.starts_with(name)),
            "{name}: {text}"
        );
    }
    host.run(["rabbitmqctl", "set_disk_free_limit", "50MB"])
        .unwrap();
    browser.sees("#view-site", "3 of 3 running");
}

/// The writer's host loses its power together with its BMC, so only an operator can tell that it is off.
fn recovers_when_fencing_fails(browser: &mut Browser, victim: &Host) {
    let name = victim.name();
    Fault::Bmc(BmcMode::WrongPassword).inject(victim).unwrap();
    Fault::PowerOff.inject(victim).unwrap();
    browser.activate("[href='#overview']");
    browser.sees("#attention", "fencing failed");
    browser.sees("#resources .chip.bad", "UNCLEAN");
    browser.display(WIDTH, 860, "light");
    browser.screenshot("failover");
    browser.display(390, 844, "light");
    browser.screenshot("phone-failover");
    browser.display(WIDTH, 720, "dark");
    browser.activate(&format!("#attention [data-key='confirm {name}']"));
    // The writer does not wait for this: it moves when the host's lease ends.
    browser.sees("#dialog-body", &format!("({name} is fenced)"));
    browser.screenshot("confirm");
    browser.activate("#confirm");
    browser.activate("[href='#history']");
    for text in [
        &format!("{name} was lost"),
        "was declared off",
        "down for",
        "Recovered after",
    ] {
        browser.sees("#incidents", text);
    }
    browser.evaluate("toast.replaceChildren()");
    browser.screenshot("history");
    browser.activate("[href='#overview']");
}

fn request_reboot(browser: &mut Browser, name: &str) {
    browser.display(WIDTH, 720, "light");
    browser.evaluate(&format!("location.hash = 'node/{name}'"));
    browser.activate(&format!("#details-actions [data-key='reboot {name}']"));
    browser.activate("#confirm");
}

fn reboots(browser: &mut Browser, host: &Host) {
    let (name, boot) = (host.name(), host.init());
    let settle = [
        "quorate",
        "tool",
        "crm_resource",
        "--wait",
        "--timeout",
        "300s",
    ];
    host.run(settle).unwrap();
    request_reboot(browser, name);
    // A refusal appears in the dialog.
    eventually(
        || {
            (
                host.init(),
                browser.evaluate("document.querySelector('dialog[open]')?.innerText"),
            )
        },
        |(now, _)| now.is_some() && *now != boot,
    );
    eventually(|| host.run(settle).is_ok(), |has_settled| *has_settled);
    browser.sees("#toast", "back with all services");
}

fn every_view_fits_a_phone(browser: &mut Browser) {
    for (view, selector, text) in [
        ("resource/galera-writer", "#explanation", "runs on"),
        ("faults", "#matrix table", "galera"),
        ("configuration", "#numbers", "20"),
        ("history", "#incidents", "was lost"),
        ("site", "#view-site", "writer"),
        ("overview", "#resources", "galera-writer"),
    ] {
        let name = view.split('/').next().unwrap();
        browser.evaluate(&format!("location.hash = '{view}'"));
        browser.display(WIDTH, 860, "dark");
        browser.sees(selector, text);
        browser.screenshot(&format!("dark-{name}"));
        browser.display(390, 844, "dark");
        assert_eq!(browser.evaluate(FITS), true, "{view}");
        browser.screenshot(&format!("phone-{name}"));
    }
}
