use mysql_common::io::BufMutExt;

use super::*;

const IDLE: Status = Status::SERVER_STATUS_AUTOCOMMIT;

fn fresh() -> State {
    State::new(None, 45)
}

/// Gives the state an OK packet with these variables, as a `SET` has it.
fn report(state: &mut State, status: Status, variables: &[(&str, &str)]) {
    let mut changes = vec![2, 1, b'1'];
    for (name, value) in variables {
        let mut entry = Vec::new();
        entry.put_lenenc_str(name.as_bytes());
        entry.put_lenenc_str(value.as_bytes());
        changes.push(0);
        changes.put_lenenc_str(&entry);
    }
    let mut payload = [
        &[0, 0, 0][..],
        &(status | Status::SERVER_SESSION_STATE_CHANGED)
            .bits()
            .to_le_bytes(),
        &[0, 0, 0],
    ]
    .concat();
    payload.put_lenenc_str(&changes);
    state.observe(&End::parse(&payload).unwrap());
}

fn check(state: &mut State, values: [&str; 3]) {
    state.take_last_check(&values.map(Vec::from), IDLE);
}

#[test]
fn a_collation_is_repeated_after_the_character_set_of_the_same_report() {
    let mut state = fresh();
    report(
        &mut state,
        IDLE,
        &[
            ("collation_connection", "utf8mb4_bin"),
            ("character_set_connection", "utf8mb4"),
        ],
    );
    assert_eq!(
        state.settings.assignments().unwrap(),
        "SET SESSION character_set_connection = 'utf8mb4', collation_connection = 'utf8mb4_bin'"
    );
}

#[test]
fn variables_are_repeated_in_the_order_of_their_last_change() {
    let mut state = fresh();
    report(
        &mut state,
        IDLE,
        &[
            ("time_zone", "UTC"),
            ("wait_timeout", "10"),
            ("last_gtid", "0-1-2"),
        ],
    );
    report(
        &mut state,
        IDLE,
        &[("character_set_results", ""), ("time_zone", "+02:00")],
    );
    assert_eq!(
        state.settings.assignments().unwrap(),
        "SET SESSION wait_timeout = 10, character_set_results = NULL, time_zone = '+02:00'"
    );
    assert_eq!(state.tie(), None);
}

#[test]
fn a_value_never_becomes_sql() {
    for variable in [
        ("lc_messages", "x'; DROP TABLE t; --"),
        ("timestamp", "1700000000.5"),
        ("a = 1, b", "2"),
    ] {
        let mut state = fresh();
        report(&mut state, IDLE, &[variable]);
        assert_eq!(
            (state.tie(), state.settings.assignments()),
            (Some(Tie::Variable), None)
        );
    }
}

#[test]
fn a_change_that_nothing_explains_ties_the_session_until_the_server_is_asked() {
    let mut state = fresh();
    report(&mut state, IDLE, &[("last_gtid", "0-1-2")]);
    assert_eq!((state.tie(), state.is_busy()), (Some(Tie::Unknown), false));
    state.take_unknown(&[], &[]);
    assert_eq!(state.tie(), None);
    state.take_unknown(&[vec![b"COM_CREATE_TEMPORARY_TABLE".to_vec()]], &[]);
    assert_eq!(state.tie(), Some(Tie::TemporaryTables));
}

#[test]
fn only_the_server_can_say_that_a_lock_was_released() {
    let mut state = fresh();
    state.finish(Traits::TAKES_LOCK, Outcome::default());
    assert!(state.is_busy());
    state.finish(Traits::RELEASES_LOCK, Outcome::default());
    assert_eq!(
        (state.tie(), state.is_busy()),
        (Some(Tie::NamedLocks), false)
    );
    check(&mut state, ["0", "0", "0"]);
    assert_eq!(state.tie(), None);
    check(&mut state, ["0", "1", "0"]);
    assert_eq!(state.tie(), Some(Tie::NamedLocks));
}

#[test]
fn a_failed_statement_without_autocommit_may_have_begun_a_transaction() {
    let mut state = fresh();
    report(&mut state, Status::empty(), &[("autocommit", "OFF")]);
    state.finish(
        Traits::USES_TABLES,
        Outcome {
            has_failed: true,
            has_warnings: false,
        },
    );
    assert_eq!(state.tie(), Some(Tie::Transaction));
}

#[test]
fn the_insert_id_is_carried_only_if_the_server_has_told_it() {
    let mut state = fresh();
    state.finish(Traits::INSERTS, Outcome::default());
    check(&mut state, ["7", "0", "0"]);
    state.detach();
    assert_eq!(state.insert_id, InsertId::Known(7));
    state.finish(Traits::INSERTS, Outcome::default());
    state.detach();
    state.finish(Traits::INSERTS, Outcome::default());
    check(&mut state, ["0", "0", "0"]);
    assert_eq!(state.insert_id, InsertId::Lost);
}

#[test]
fn questions_about_a_former_server_are_refused_until_a_statement_renews_their_answer() {
    let mut state = fresh();
    state.finish(Traits::SELECTS, Outcome::default());
    state.detach();
    let stale = |state: &State| {
        [
            Traits::READS_ROW_COUNT,
            Traits::READS_FOUND_ROWS,
            Traits::READS_WARNINGS,
        ]
        .map(|question| state.is_stale(question))
    };
    assert_eq!(stale(&state), [true; 3]);
    state.finish(Traits::empty(), Outcome::default());
    assert_eq!(stale(&state), [false, true, true]);
    state.finish(Traits::SELECTS | Traits::USES_TABLES, Outcome::default());
    assert_eq!(stale(&state), [false; 3]);
}

#[test]
fn the_text_of_prepared_statements_is_bounded() {
    let mut state = fresh();
    let ids = [1, 2].map(|id| {
        state.add_prepared(
            Some(vec![0; PREPARED_BYTES_MAX / 2 + 1]),
            Traits::empty(),
            id,
            0,
        )
    });
    assert_eq!(state.tie(), Some(Tie::LongStatements));
    state.close_prepared(ids[1]);
    assert_eq!(state.tie(), None);
    state.reset(None, 45);
    assert!(!ids.contains(&state.add_prepared(None, Traits::empty(), 1, 0)));
}
