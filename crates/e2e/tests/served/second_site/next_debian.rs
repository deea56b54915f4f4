//! A standby as the way to the next Debian.

use quorate_e2e::applications::{self, Application, Endpoint};
use quorate_e2e::galera::pair::{self, WEST, WEST_FILE};
use quorate_e2e::galera::{Services, Site};
use quorate_e2e::releases::Release;
use quorate_e2e::saved::wait_healthy_on;
use quorate_e2e::{Fault, Judge};
use quorate_lab::{Lab, LabOptions, VIRTUAL_ADDRESS};

use super::super::Scene;
use super::super::upgrade::replace_program;
use super::{compare, copies, operate, paired, sql, switch, writer};
use crate::common;

#[test]
fn a_debian_12_site_of_the_last_release_becomes_a_debian_13_site_under_wordpress() {
    let program = common::program().expect("`cargo xtask e2e` builds it");
    let Some(released) = Release::FOURTH.program(env!("CARGO_TARGET_TMPDIR")) else {
        return;
    };
    let options = LabOptions {
        distribution: Some("debian-12".to_owned()),
        other_distributions: WEST
            .map(|host| (host.to_owned(), "debian-13".to_owned()))
            .into(),
        ..pair::neighbours("test-served")
    };
    let Some(lab) = common::or_skip(Lab::up(&options)) else {
        return;
    };
    let site = Site::open(&lab, &released).unwrap();
    site.write(Services::Database, 1000).unwrap();
    site.up().unwrap();
    let accounts = applications::declare(&site.workstation, &[Application::WordPress]).unwrap();
    wait_healthy_on(&lab.hosts()[..3]).unwrap();
    // WordPress and the judge keep this address, this CA and their passwords to the end.
    let endpoint = Endpoint::of_site(&site.workstation);
    let deployments = applications::install(&lab, &accounts, &endpoint).unwrap();
    let scene = Scene {
        lab: &lab,
        judge: Judge::start(&lab, &released).unwrap(),
    };
    scene.judge.watch(&deployments).unwrap();
    replace_program(&scene, &program);

    let site = Site::open(&lab, &program).unwrap();
    let workstation = &site.workstation;
    pair::write_west(&site, Services::Database, VIRTUAL_ADDRESS, "debian-13").unwrap();
    for file in ["site.toml", WEST_FILE] {
        workstation
            .edit(file, "\n[other_site]", "\n[entrances]\n\n[other_site]")
            .unwrap();
    }
    workstation.build().unwrap();
    pair::up_west(workstation, "debian-13").unwrap();
    let [old, new] = paired(&lab);
    scene.judge.approve("the new site follows");
    assert!(sql(writer(old), "SELECT @@version").starts_with("10.11."));
    assert!(sql(writer(new), "SELECT @@version").starts_with("11.8."));
    operate(
        writer(new),
        "quorate database promote --rehearse",
        0,
        "Nothing was changed",
    );

    for (round, (primary, standby)) in [(old, new), (new, old), (old, new)].into_iter().enumerate()
    {
        sql(
            writer(primary),
            &format!(
                "CREATE TABLE demo.round{round} (name VARCHAR(9) PRIMARY KEY) SELECT 'é' AS name; CREATE USER round{round} IDENTIFIED BY 'secret'"
            ),
        );
        compare(standby);
        switch(primary);
        paired(&lab);
        scene.judge.approve(&format!("switch {round}"));
        let holders = [primary, standby]
            .map(|side| side.0.iter().any(|host| host.has_address(VIRTUAL_ADDRESS)));
        assert_eq!(holders, [false, true]);
    }
    compare(old);
    assert_eq!([old, new].map(copies), [0, 0]);

    // The old hosts are switched off, and the new site's file takes the place of theirs.
    Fault::PullCord.inject_all(old.0).unwrap();
    let text = workstation.read(WEST_FILE).unwrap();
    let alone = text.split("\n[other_site]").next().unwrap();
    workstation.write(WEST_FILE, alone).unwrap();
    pair::up_west(workstation, "debian-13").unwrap();
    workstation.write("site.toml", alone).unwrap();
    wait_healthy_on(new.0).unwrap();
    scene.judge.approve("the old site is retired");
}
