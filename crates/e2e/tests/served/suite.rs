//! MariaDB's own test suite, as an application's account.

use std::time::Instant;

use quorate_e2e::Judge;
use quorate_e2e::galera::{Services, Site};
use quorate_e2e::suite::{File, LIMITS, Outcome, Suite};
use quorate_lab::{Lab, LabOptions};

use super::Scene;
use crate::common;

/// The restore is tested after this many files.
const FILES_A_ROUND: usize = 250;

#[test]
fn on_debian_13() {
    whole("debian-13");
}

#[test]
fn on_debian_12() {
    whole("debian-12");
}

#[test]
fn the_limits_page_names_each_statement_that_is_excused() {
    let page = include_str!("../../../../docs/reference/limits.md");
    for limit in LIMITS {
        assert!(page.contains(limit.statement), "{}", limit.statement);
    }
}

/// `QUORATE_SUITE=FIRST..END` selects the files whose names sort from FIRST to before END, and `QUORATE_SUITE=FIRST..END+` all excused files too.
fn whole(distribution: &str) {
    let program = common::program().expect("`cargo xtask e2e` builds it");
    let hosts = LabOptions {
        distribution: Some(distribution.to_owned()),
        ..Site::hosts("test-suite")
    };
    let Some(lab) = common::or_skip(Site::restore(&hosts, &program, Services::Database, 1000))
    else {
        return;
    };
    let scene = scene(&lab);
    let suite = Suite::prepare(&lab, &scene.workstation()).unwrap();
    let range = std::env::var("QUORATE_SUITE").unwrap_or_else(|_| "..~".to_owned());
    let bounds = range.trim_end_matches('+').split_once("..");
    let (first, end) = bounds.expect("QUORATE_SUITE is FIRST..END");
    let selected = suite.files.iter().filter(|file| {
        (first..end).contains(&&*file.name) || range.ends_with('+') && file.limit().is_some()
    });
    let (excused, ordinary): (Vec<_>, Vec<_>) = selected.partition(|file| file.limit().is_some());
    let mut findings = Vec::new();
    for round in ordinary.chunks(FILES_A_ROUND) {
        findings.extend(scene.play_strictly(&suite, round));
        // Otherwise each round would restore all earlier ones again, and fill the host's disk.
        suite.drop_kept_tables().unwrap();
        scene.roles()[1].shell("quorate database backup").unwrap();
    }
    for file in excused {
        scene.play(&suite, file);
    }
    scene.heals(&suite);
    assert!(findings.is_empty(), "{findings:#?}");
}

/// Files that need seconds, on a running site.
pub(crate) fn sample(lab: &Lab) {
    const NAMES: &str = "innodb/foreign_key innodb/innodb main/auto_increment main/ctype_utf8 main/insert main/insert_select main/rownum main/update";
    let scene = scene(lab);
    let suite = Suite::prepare(lab, &scene.workstation()).unwrap();
    let is_named = |file: &&File| {
        NAMES
            .split(' ')
            .any(|name| file.name == format!("{name}.test"))
    };
    let files = Vec::from_iter(suite.files.iter().filter(is_named));
    assert_eq!(files.len(), NAMES.split(' ').count());
    assert_eq!(scene.play_strictly(&suite, &files), [""; 0]);
    scene.judge.approve("a sample of MariaDB's test suite");
}

fn scene(lab: &Lab) -> Scene<'_> {
    let judge = Judge::start(lab, &common::program().unwrap()).unwrap();
    Scene { lab, judge }
}

impl Scene<'_> {
    fn play(&self, suite: &Suite<'_>, file: &File) -> Outcome {
        let began = Instant::now();
        let outcome = suite.play(file).unwrap();
        let (took, pause) = (began.elapsed(), self.judge.take_gaps()["rows"]);
        let Outcome {
            accepted,
            sent,
            compared,
            ..
        } = outcome;
        eprintln!(
            "{}: {accepted} of {sent} accepted, {compared} compared, {took:.1?}, pause {pause:.1?}",
            file.name
        );
        for difference in &outcome.differences {
            eprintln!("  differs: {difference:.900}");
        }
        if let Some(errors) = &outcome.departure {
            eprintln!("  a server has left: {errors}");
        }
        outcome
    }

    /// Returns what must not happen: a server has left or differs, the backups have a gap, or a restore differs from the live data.
    fn play_strictly(&self, suite: &Suite<'_>, files: &[&File]) -> Vec<String> {
        let (before, mut findings, mut accepted) = (self.backups(), Vec::new(), 0);
        for file in files {
            let outcome = self.play(suite, file);
            accepted += outcome.accepted;
            if outcome.departure.is_some() || !outcome.differences.is_empty() {
                findings.push(format!("{}: a server has left, or differs", file.name));
            }
        }
        assert!(accepted > 0, "the server has refused every statement");
        let verified = self.roles()[1].shell("quorate database verify --restore");
        findings.extend(verified.err().map(|error| error.to_string()));
        let mut flaws = self.backups();
        flaws.retain(|flaw| !before.contains(flaw));
        findings.extend(flaws);
        eprintln!(
            "== {} files, {accepted} statements accepted: {findings:#?}",
            files.len()
        );
        findings
    }

    /// The lines of `database list` about ended timelines and failed replays.
    fn backups(&self) -> Vec<String> {
        let list = self.roles()[0].shell("quorate database list").unwrap();
        assert!(list.contains("  restorable "), "{list}");
        let is_flaw = |line: &&str| line.starts_with("  ended ") || line.starts_with("  failed ");
        list.lines().filter(is_flaw).map(str::to_owned).collect()
    }

    /// The site returns to a healthy `status` and a proven restore, and has lost none of the judge's rows.
    fn heals(&self, suite: &Suite<'_>) {
        suite.wait_until_healed().unwrap();
        // A test that fails makes the site take a new base backup.
        let verified = (self.test_restore())
            .or_else(|_| suite.wait_until_healed().and_then(|()| self.test_restore()));
        verified.unwrap();
        suite.wait_until_healed().unwrap();
        self.judge.approve("MariaDB's test suite");
    }
}
