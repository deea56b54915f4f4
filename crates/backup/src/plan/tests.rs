use proptest::prelude::*;
use quorate_status::backup::Test;

use super::*;
use crate::ErrorKind;
use crate::binlog::{Gtid, Item, Transaction};
use crate::catalog::{End, Failure, Head, Name};

const HOUR: i64 = 3_600_000;
const DAILY: Schedule = Schedule {
    every_s: 86_400,
    offset_s: 7200,
    test_every_s: 86_400,
    retention_s: 0,
};

fn gtid(number: u64) -> Gtid {
    Gtid {
        domain: 0,
        server: 0,
        number,
    }
}

/// In these catalogs, the transaction with the number N is committed in hour N. Each timeline is its logs' bounds and its bases.
fn catalog(timelines: &[(&[u64], &[u64])]) -> Catalog {
    let mut catalog = Catalog::default();
    for (number, (bounds, bases)) in (1..).zip(timelines) {
        let (first, last) = (bounds[0] + 1, bounds[bounds.len() - 1]);
        let base = |last: &u64| Base {
            timeline: number,
            last: *last,
            began_ms: *last as i64 * HOUR + 1000,
            finished_ms: *last as i64 * HOUR + 1500,
            ..Base::default()
        };
        let timeline = Timeline {
            head: Some(Head {
                first,
                last,
                began_ms: first as i64 * HOUR,
                complete_ms: last as i64 * HOUR + 5000,
                ..Head::default()
            }),
            end: None,
            bases: bases.iter().map(base).collect(),
            logs: bounds
                .windows(2)
                .map(|it| Log {
                    after: it[0],
                    last: it[1],
                })
                .collect(),
        };
        let bases = timeline
            .bases
            .iter()
            .flat_map(|it| [Name::Base(number, it.began_ms), it.data()]);
        let logs = timeline.logs.iter().map(|it| Name::Log(number, *it));
        let names = bases.chain(logs).chain([Name::Head(number)]);
        catalog
            .files
            .extend(names.map(|name| (name.to_string(), 1)));
        catalog.timelines.insert(number, timeline);
    }
    catalog
}

fn without(catalog: &Catalog, names: &[String]) -> Catalog {
    let mut rest = catalog.clone();
    rest.files.retain(|name, _| !names.contains(name));
    let has = |name: Name| rest.files.contains_key(&name.to_string());
    rest.timelines.retain(|number, _| has(Name::Head(*number)));
    for (number, timeline) in &mut rest.timelines {
        timeline.bases.retain(|it| has(it.data()));
        timeline.logs.retain(|it| has(Name::Log(*number, *it)));
    }
    rest
}

fn log_name(timeline: u32, after: u64, last: u64) -> String {
    Name::Log(timeline, Log { after, last }).to_string()
}

fn chosen(catalog: &Catalog, target: Target) -> Result<(u64, u64), ErrorKind> {
    choose(catalog, target, None)
        .map(|it| (it.base.last, it.limit))
        .map_err(|it| it.kind)
}

#[test]
fn a_restore_begins_at_the_newest_base_before_its_target() {
    let catalog = catalog(&[(&[0, 10, 20, 30], &[5, 20]), (&[99, 110], &[105])]);
    assert_eq!(chosen(&catalog, Target::Latest), Ok((105, 110)));
    assert_eq!(chosen(&catalog, Target::Gtid(gtid(19))), Ok((5, 19)));
    assert_eq!(chosen(&catalog, Target::Gtid(gtid(20))), Ok((20, 20)));
    // The second base has a transaction of this very second.
    assert_eq!(chosen(&catalog, Target::Time(20 * HOUR)), Ok((5, 30)));
    assert_eq!(chosen(&catalog, Target::Time(21 * HOUR)), Ok((20, 30)));
    for hour in [4, 31, 102, 111] {
        assert_eq!(
            chosen(&catalog, Target::Time(hour * HOUR)),
            Err(ErrorKind::NotCovered)
        );
        assert_eq!(
            chosen(&catalog, Target::Gtid(gtid(hour as u64))),
            Err(ErrorKind::NotCovered)
        );
    }
    let other_domain = Gtid {
        domain: 7,
        ..gtid(19)
    };
    assert_eq!(
        chosen(&catalog, Target::Gtid(other_domain)),
        Err(ErrorKind::NotCovered)
    );
}

#[test]
fn latest_never_settles_for_an_earlier_point() {
    let whole = catalog(&[(&[0, 10, 20, 30], &[5])]);
    for lost in [log_name(1, 10, 20), log_name(1, 20, 30)] {
        let damaged = without(&whole, &[lost]);
        assert_eq!(chosen(&damaged, Target::Latest), Err(ErrorKind::Damaged));
        assert_eq!(chosen(&damaged, Target::Gtid(gtid(10))), Ok((5, 10)));
        assert_eq!(spans(&damaged)[0].to_ms, None);
        assert_eq!(
            backup_reason(&damaged, DAILY, 6 * HOUR),
            Some("a log is missing")
        );
    }
    let mut headless = whole.clone();
    headless.timelines.get_mut(&1).unwrap().head = None;
    assert!(chosen(&headless, Target::Latest).is_err());
    let no_base = catalog(&[(&[0, 10], &[5]), (&[99, 110], &[])]);
    assert_eq!(chosen(&no_base, Target::Latest), Err(ErrorKind::NotCovered));
}

#[test]
fn a_new_base_ends_a_gap_and_both_spans_are_listed() {
    let damaged = without(
        &catalog(&[(&[0, 10, 20, 30], &[5, 8, 25])]),
        &[log_name(1, 10, 20)],
    );
    let spans = Vec::from_iter(
        spans(&damaged)
            .into_iter()
            .map(|it| (it.from_gtid, it.to_gtid)),
    );
    assert_eq!(
        spans,
        [
            ("0-0-5".into(), "0-0-10".into()),
            ("0-0-25".into(), "0-0-30".into())
        ]
    );
    assert_eq!(backup_reason(&damaged, DAILY, 25 * HOUR + 2000), None);
}

#[test]
fn a_target_is_read_as_an_operator_writes_it() {
    let zone = jiff::tz::TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
    let parse = |text| Target::parse(text, &zone).ok();
    assert_eq!(parse("1970-01-01 02:00:00"), Some(Target::Time(HOUR)));
    assert_eq!(
        parse("1970-01-01T02:00:00.9Z"),
        Some(Target::Time(2 * HOUR))
    );
    assert_eq!(parse("0-0-42"), Some(Target::Gtid(gtid(42))));
    for wrong in [
        "",
        "yesterday",
        "2026-03-01",
        "1-1",
        "14:05",
        "2026-10-25 02:30:00",
    ] {
        assert_eq!(parse(wrong), None, "{wrong}");
    }
}

#[test]
fn jobs_follow_the_schedule_and_a_failed_test_gets_one_new_base() {
    let mut catalog = catalog(&[(&[0, 10], &[5])]);
    assert_eq!(backup_reason(&catalog, DAILY, 26 * HOUR - 1), None);
    assert!(backup_reason(&catalog, DAILY, 26 * HOUR).is_some());
    assert!(is_test_due(&catalog, DAILY, 6 * HOUR));
    catalog.jobs.proven = Some(Test {
        at_ms: 6 * HOUR,
        timeline: 1,
        ..Test::default()
    });
    assert!(!is_test_due(&catalog, DAILY, 25 * HOUR) && is_test_due(&catalog, DAILY, 26 * HOUR));
    assert!(!is_test_due(
        &catalog,
        Schedule {
            test_every_s: 0,
            ..DAILY
        },
        26 * HOUR
    ));

    let base_ms = Some(5 * HOUR + 1000);
    let failure = Some(Failure {
        at_ms: 7 * HOUR,
        reason: String::new(),
        base_ms,
    });
    catalog.jobs.failure = failure.clone();
    assert!(backup_reason(&catalog, DAILY, 7 * HOUR).is_some());
    let mut renewed = self::catalog(&[(&[0, 10], &[5, 8])]);
    renewed.jobs.failure = failure;
    assert_eq!(backup_reason(&renewed, DAILY, 9 * HOUR), None);
    assert!(is_test_due(&renewed, DAILY, 8 * HOUR + 2000));

    renewed.timelines.get_mut(&1).unwrap().end = Some(End {
        is_loss: false,
        at_ms: 0,
        reason: String::new(),
    });
    assert_eq!(backup_reason(&renewed, DAILY, 99 * HOUR), None);
}

#[test]
fn retention_keeps_the_proven_base_and_everything_while_the_present_has_none() {
    let mut whole = catalog(&[(&[0, 10], &[5]), (&[99, 110, 120, 130], &[105, 115, 125])]);
    let bases = |catalog: &Catalog| {
        let rest = without(catalog, &expired(catalog, 120 * HOUR, 130 * HOUR));
        (
            Vec::from_iter(rest.bases().map(|it| it.last)),
            rest.files.len(),
        )
    };
    assert_eq!(bases(&whole), (vec![115, 125], 7));
    whole.jobs.proven = Some(Test {
        base_ms: 5 * HOUR + 1000,
        ..Test::default()
    });
    assert_eq!(bases(&whole).0, [5, 115, 125]);
    let no_base = catalog(&[(&[0, 10, 20], &[5, 15]), (&[99, 110], &[])]);
    assert_eq!(expired(&no_base, 999 * HOUR, 999 * HOUR), [""; 0]);
}

#[test]
fn retention_removes_merged_logs_and_leftovers_and_no_foreign_file() {
    let mut catalog = catalog(&[(&[0, 10, 20, 30], &[5])]);
    let logs = &mut catalog.timelines.get_mut(&1).unwrap().logs;
    logs.push(Log { after: 0, last: 20 });
    logs.sort_unstable();
    let [old, new] = [0, 99 * HOUR].map(|at| Name::Partial(at, "x".into()).to_string());
    catalog
        .files
        .extend([old.clone(), new, "notes.txt".into()].map(|name| (name, 1)));
    assert_eq!(
        expired(&catalog, 0, 99 * HOUR),
        [log_name(1, 0, 10), log_name(1, 10, 20), old]
    );
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn retention_keeps_every_point_after_the_cutoff(
        steps in prop::collection::vec(prop::collection::vec((1..9u64, any::<bool>()), 1..7), 1..4),
        cutoff in 0..300i64,
    ) {
        let timelines = Vec::from_iter(steps.iter().zip(0..).map(|(steps, index)| {
            let (mut bounds, mut bases) = (vec![index * 100], Vec::new());
            for (step, has_base) in steps {
                let after = bounds[bounds.len() - 1];
                bounds.push(after + step);
                bases.extend(has_base.then_some(after + 1));
            }
            (bounds, bases)
        }));
        let before = catalog(&Vec::from_iter(timelines.iter().map(|(a, b)| (&a[..], &b[..]))));
        let after = without(&before, &expired(&before, cutoff * HOUR, 300 * HOUR));
        prop_assert_eq!(chosen(&after, Target::Latest), chosen(&before, Target::Latest));
        for hour in cutoff..300 {
            for target in [Target::Time(hour * HOUR), Target::Gtid(gtid(hour as u64))] {
                let choice = chosen(&before, target).ok();
                prop_assert_eq!(chosen(&after, target).ok(), choice);
                let reach = |catalog: &Catalog, (base, _)| catalog.timelines.values().map(|it| reach(&it.logs, base)).max();
                prop_assert_eq!(choice.map(|it| reach(&after, it)), choice.map(|it| reach(&before, it)));
            }
        }
    }
}

#[test]
fn a_server_keeps_logs_up_to_a_quarter_of_the_space_and_always_the_current_one() {
    assert_eq!(first_log_to_keep(&[10, 10, 5], 75), 0);
    assert_eq!(first_log_to_keep(&[10, 10, 5], 70), 1);
    assert_eq!(first_log_to_keep(&[10, 10, 5], 0), 2);
    assert_eq!(first_log_to_keep(&[], 0), 0);
}

/// The transactions that are taken from a log when the archive ends at 5, and whether there is a gap. A word is a transaction's
/// number, `5!` another transaction with that number, `|N` a file after N, and `^N` the same after a start.
fn follow(log: &str, running_since: Option<u64>) -> (Vec<u64>, bool) {
    let head = Head {
        origin: "uuid".into(),
        first: 1,
        last: 5,
        fingerprint: 5,
        ..Head::default()
    };
    let (mut continuity, mut taken) = (Continuity::new(&head, running_since), Vec::new());
    for word in log.split(' ') {
        let number: u64 = word
            .trim_matches(|it: char| !it.is_ascii_digit())
            .parse()
            .unwrap();
        let items = match word.starts_with(['|', '^']) {
            true => vec![
                Item::Format(word.starts_with('^')),
                Item::Before(vec![gtid(number)]),
            ],
            false => vec![Item::Transaction(Transaction {
                gtid: Gtid {
                    domain: word.ends_with('L').into(),
                    ..gtid(number)
                },
                fingerprint: number as u32 + u32::from(word.ends_with('!')),
                ..Transaction::default()
            })],
        };
        for item in items {
            match continuity.judge(&item) {
                Verdict::Skip | Verdict::Attach => {}
                Verdict::Take => taken.push(number),
                Verdict::Gap(..) => return (taken, true),
            }
        }
    }
    (taken, continuity.judge_end() != Verdict::Skip)
}

#[test]
fn a_standby_gets_a_local_change_of_a_routine_and_no_other_definition() {
    let verdict = |statement: &str| {
        let mut continuity = Continuity::after(gtid(5), None, None);
        continuity.judge(&Item::Before(vec![gtid(5)]));
        continuity.judge(&Item::Transaction(Transaction {
            gtid: Gtid {
                domain: 1,
                ..gtid(1)
            },
            statement: statement.to_owned(),
            is_ddl: true,
            ..Transaction::default()
        }))
    };
    assert_eq!(verdict("alter function f NO SQL"), Verdict::Attach);
    assert!(matches!(
        verdict("ALTER TABLE t ADD c INT"),
        Verdict::Gap(..)
    ));
}

#[test]
fn a_local_statement_ends_the_timeline_only_if_later_rows_can_depend_on_it() {
    for (statement, may_create_other_engine, is_gap) in [
        ("DROP TRIGGER IF EXISTS absent", false, false),
        ("DROP TRIGGER present", false, true),
        ("ALTER PROCEDURE p NO SQL", false, false),
        ("CREATE TABLE `t` (", true, false),
        ("CREATE TABLE `t` (", false, true),
    ] {
        let head = Head {
            origin: "uuid".into(),
            first: 1,
            last: 5,
            ..Head::default()
        };
        let mut continuity = Continuity::new(&head, None);
        continuity.judge(&Item::Before(vec![gtid(5)]));
        let verdict = continuity.judge(&Item::Transaction(Transaction {
            gtid: Gtid {
                domain: 1,
                ..gtid(1)
            },
            statement: statement.to_owned(),
            is_ddl: true,
            may_create_other_engine,
            ..Transaction::default()
        }));
        assert_eq!(verdict != Verdict::Skip, is_gap, "{statement}");
    }
}

#[test]
fn the_archive_continues_only_from_a_server_with_the_same_history() {
    for (case, log, taken, has_gap) in [
        (
            "another server's files",
            "^0 3 4 |4 5 6 |6 7",
            &[6, 7][..],
            false,
        ),
        ("a failed schema change", "|3 4 5 8 |8 10", &[8, 10], false),
        ("a local write", "|4 5 1L 6", &[6], false),
        ("a restart", "|4 5 6 ^6 7", &[6, 7], false),
        ("a state transfer at the archive's end", "^5 6", &[6], false),
        ("a state transfer after it", "^6 7", &[], true),
        ("purged logs", "|6 7", &[], true),
        ("a crash lost the log's end", "|4 5 6 ^6 8", &[6], true),
        ("a damaged file", "|4 5 6 |7 8", &[6], true),
        ("an accepted loss", "|3 4", &[], true),
        (
            "an accepted loss, and new writes",
            "|3 4 ^4 5! 6",
            &[],
            true,
        ),
        ("the archive's end is not logged", "|3 4 6", &[], true),
        ("the numbers begin again", "|4 5 6 ^6 1", &[6], true),
    ] {
        assert_eq!(follow(log, None), (taken.to_vec(), has_gap), "{case}");
    }
}

#[test]
fn a_hole_after_a_start_is_no_gap_if_the_running_server_made_it() {
    assert_eq!(follow("|4 5 6 ^6 9", Some(6)), (vec![6, 9], false));
    assert_eq!(follow("|4 5 6 ^6 9", Some(7)), (vec![6], true));
    assert_eq!(follow("|4 5 ^5 7 ^7 9", Some(7)), (vec![], true));
}

#[test]
fn any_removed_file_is_a_loss_until_it_returns_or_is_acknowledged() {
    use quorate_status::backup::memory::Memory;
    let whole = catalog(&[(&[0, 3, 6, 9], &[1, 5]), (&[19, 22, 25], &[20])]);
    let (now, known) = (30 * HOUR, super::remember(&Memory::default(), &whole, 0, 0));
    for name in [
        log_name(1, 3, 6),
        log_name(2, 22, 25),
        whole.bases().next().unwrap().data().to_string(),
        Name::Head(1).to_string(),
    ] {
        let rest = without(&whole, &[name]);
        let lost = super::remember(&super::remember(&known, &rest, 0, now), &rest, 0, now + 1);
        assert_eq!(Vec::from_iter(lost.losses.iter().map(|it| it.at_ms)), [now]);
        assert_eq!(super::remember(&lost, &whole, 0, now).losses, []);
        assert_eq!(
            super::remember(
                &Memory {
                    acknowledged_ms: now,
                    ..lost
                },
                &rest,
                0,
                now + 2
            )
            .losses,
            []
        );
    }
    for cutoff in (0..30).map(|it| it * HOUR) {
        let rest = without(&whole, &super::expired(&whole, cutoff, now));
        assert_eq!(
            super::remember(&known, &rest, cutoff, now).losses,
            [],
            "{cutoff}"
        );
    }
}
