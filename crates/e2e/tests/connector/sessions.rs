//! Sends the same random sessions through a connector whose writer moves, and to a server that stays.

use std::time::Duration;

use mysql_async::prelude::Queryable;
use mysql_async::{Conn, Error, OptsBuilder, Row, Statement};
use quorate_e2e::dice::Dice;

const GROUPS_IN_SESSION: usize = 40;
const TABLE: &str = "DROP TABLE IF EXISTS demo.items; CREATE TABLE demo.items (id SERIAL PRIMARY KEY, amount INT UNIQUE, name VARCHAR(20)) CHARACTER SET utf8mb4";
/// It refuses a duplicate before that uses up an id. Galera does not replicate such a gap, so the next writer would fill it.
/// Crashes are tried without it, on one server, because a killed `DROP TABLE` can leave a trigger's name taken for good.
const TRIGGER: &str = "CREATE TRIGGER demo.once BEFORE INSERT ON demo.items FOR EACH ROW
    IF EXISTS (SELECT 1 FROM demo.items WHERE amount = NEW.amount) THEN SIGNAL SQLSTATE '23000' SET MYSQL_ERRNO = 1062; END IF";
const PROCEDURE: &str = "CREATE OR REPLACE PROCEDURE demo.both_ways() BEGIN SELECT COUNT(*) FROM demo.items; SET SESSION div_precision_increment = 9; SELECT 2 / 3; END";
const ROWS: &str = "SELECT * FROM demo.items ORDER BY id";

/// Each line is a group of commands. `#` is a random number, and a command with `?` is prepared at its first use.
const MOVABLE: &[&str] = &[
    "INSERT INTO demo.items (amount, name) VALUES (#, 'a@b é')",
    "INSERT INTO demo.items (amount) VALUES (?) | SELECT LAST_INSERT_ID()",
    "INSERT INTO demo.items (id, name) VALUES (1000 + #, 'stated')",
    "SELECT LAST_INSERT_ID()",
    "UPDATE demo.items SET name = CONCAT('n', #) WHERE amount < # | SELECT ROW_COUNT()",
    "DELETE FROM demo.items WHERE amount = ?",
    "SELECT SQL_CALC_FOUND_ROWS id FROM demo.items ORDER BY id LIMIT 2 | SELECT FOUND_ROWS()",
    "SELECT CAST('#x' AS INT) | SHOW WARNINGS",
    "SELECT id, HEX(name), amount / 7 FROM demo.items WHERE amount > ? ORDER BY id",
    "SELECT DATABASE(), 'a' || 'b', FROM_UNIXTIME(1 + ?), COLLATION('x')",
    "SELECT DATABASE(), 'a' || 'b', FROM_UNIXTIME(1 + #), COLLATION('x'), 1 / 3, @@autocommit, @@tx_isolation, @@group_concat_max_len",
    "SELECT 1; SELECT missing; SELECT 3",
    "SELECT REPEAT('x', 3000 * #)",
    "USE information_schema",
    "USE demo",
    "SET time_zone = '+0#:00'",
    "SET sql_mode = IF(# % 2, 'PIPES_AS_CONCAT', 'STRICT_ALL_TABLES'), group_concat_max_len = 100 + #",
    "SET NAMES latin1",
    "SET collation_connection = latin1_bin",
    "SET NAMES utf8mb4 COLLATE utf8mb4_unicode_ci",
    "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED",
    "BEGIN | INSERT INTO demo.items (amount) VALUES (?) | UPDATE demo.items SET name = 'kept' WHERE amount = # | COMMIT",
    "BEGIN | DELETE FROM demo.items | ROLLBACK",
    "SET autocommit = 0 | INSERT INTO demo.items (amount) VALUES (#) | COMMIT | SET autocommit = 1",
    "SET TRANSACTION READ ONLY | BEGIN | DELETE FROM demo.items | COMMIT",
    "SELECT GET_LOCK('a', 5) | SELECT IS_USED_LOCK('a') = CONNECTION_ID() | SELECT RELEASE_LOCK('a')",
    "CALL demo.both_ways()",
    "reset",
    "pause",
];
/// After these, a move may end the session.
const TYING: &[&str] = &[
    "SET @a = #",
    "SELECT # INTO @a",
    "SELECT @a",
    "CREATE TEMPORARY TABLE IF NOT EXISTS demo.scratch (a INT) | INSERT INTO demo.scratch VALUES (#)",
    "SELECT * FROM demo.scratch",
    "PREPARE named FROM 'SELECT #'",
    "EXECUTE named",
    "SELECT ROW_COUNT()",
];

#[derive(Debug, Default)]
pub struct Counts {
    pub commands: usize,
    /// How often a session went on with another server connection.
    pub carried: usize,
    /// Sessions that got the documented error, and whose statement was not run.
    pub ended: usize,
    pub ended_in_flight: usize,
}

struct Side {
    connection: Conn,
    prepared: Vec<(String, Statement)>,
}

impl Side {
    /// The driver reads settings after its login. If the writer `may_crash`, that statement can be in flight like any other.
    async fn open(options: &OptsBuilder, may_crash: bool) -> Self {
        let mut attempts = if may_crash { 10 } else { 1 };
        loop {
            attempts -= 1;
            match Conn::new(options.clone().stmt_cache_size(0)).await {
                Err(error) if attempts > 0 && is_cut_off(&error) => {}
                connection => {
                    return Self {
                        connection: connection.unwrap(),
                        prepared: Vec::new(),
                    };
                }
            }
        }
    }

    /// All that the client learns from a command, but for an error's text.
    async fn ask(&mut self, command: &str, parameter: usize) -> Result<String, Error> {
        let mut sets: Vec<Vec<Row>> = Vec::new();
        if command == "reset" {
            self.prepared.clear();
            self.connection.reset().await?;
        } else if command.contains('?') {
            if self.prepared.iter().all(|(text, _)| text != command) {
                self.prepared
                    .push((command.to_owned(), self.connection.prep(command).await?));
            }
            let (_, statement) = self
                .prepared
                .iter()
                .find(|(text, _)| text == command)
                .unwrap();
            sets.push(self.connection.exec(statement, (parameter,)).await?);
        } else {
            let mut result = self.connection.query_iter(command).await?;
            while !result.is_empty() {
                sets.push(result.collect().await?);
            }
            // The driver reports the error of a later statement only now.
            result.drop_result().await?;
        }
        let values =
            Vec::from_iter(sets.into_iter().map(|rows| {
                Vec::from_iter(rows.into_iter().map(|row| {
                    Vec::from_iter(row.unwrap().iter().map(|value| value.as_sql(false)))
                }))
            }));
        let connection = &self.connection;
        Ok(format!(
            "{values:?} {} {:?} {} {}",
            connection.affected_rows(),
            connection.last_insert_id(),
            connection.get_warnings(),
            connection.info()
        ))
    }
}

/// Whether a crash can cause this error. It can cut a packet in two. `KILL`, which stands for it here, can also interrupt a statement.
fn is_cut_off(error: &Error) -> bool {
    matches!(
        error,
        Error::Io(_)
            | Error::Server(mysql_async::ServerError {
                code: 1317 | 1927,
                ..
            })
    )
}

fn comparable(answer: Result<String, Error>) -> String {
    match answer {
        Ok(text) => text,
        Err(Error::Server(error)) => format!("error {}", error.code),
        Err(error) => format!("no answer: {error}"),
    }
}

/// Asks on a new connection, until no move is in the way.
async fn insist(options: &OptsBuilder, command: &str) -> String {
    let mut last = None;
    for _ in 0..100 {
        let ask = async {
            Side {
                connection: Conn::new(options.clone()).await?,
                prepared: Vec::new(),
            }
            .ask(command, 0)
            .await
        };
        match ask.await {
            Ok(answer) => return answer,
            Err(error) => last = Some(error),
        }
    }
    panic!("`{command}` fails: {last:?}");
}

/// `sides` are the connector and the reference. In planned moves, a session that never ties itself must see no error.
pub async fn compare(
    sides: &[OptsBuilder; 2],
    seeds: std::ops::Range<u64>,
    is_planned: bool,
) -> Counts {
    let mut counts = Counts::default();
    for side in sides {
        insist(side, PROCEDURE).await;
    }
    for seed in seeds {
        for side in sides {
            insist(side, TABLE).await;
            if is_planned {
                insist(side, TRIGGER).await;
            }
        }
        let mut dice = Dice::new(seed);
        let groups = if seed % 3 == 0 {
            [MOVABLE, TYING].concat()
        } else {
            MOVABLE.to_vec()
        };
        let commands =
            Vec::from_iter((0..GROUPS_IN_SESSION).flat_map(|_| dice.pick(&groups).split(" | ")));
        let mut through = Side::open(&sides[0], !is_planned).await;
        let mut direct = Side::open(&sides[1], false).await;
        let (mut done, mut in_doubt, mut server_id) = (Vec::new(), None, None);
        for command in commands {
            let number = dice.below(10);
            let command = command.replace('#', &number.to_string());
            let is_pause = command == "pause";
            if is_pause {
                tokio::time::sleep(Duration::from_millis(20 * number as u64)).await;
            }
            let command = if is_pause {
                "SELECT CONNECTION_ID()".to_owned()
            } else {
                command
            };
            done.push(command.clone());
            counts.commands += 1;
            match through.ask(&command, number).await {
                Err(Error::Server(error)) if error.code == 1927 => {
                    assert!(
                        !is_planned || seed % 3 == 0,
                        "seed {seed}: {error} after {done:#?}"
                    );
                    let is_not_run = error.message.starts_with("quorate connect: ")
                        && error.message.ends_with("not run");
                    assert!(
                        is_not_run || !is_planned,
                        "seed {seed}: {error} after {done:#?}"
                    );
                    *if is_not_run {
                        &mut counts.ended
                    } else {
                        &mut counts.ended_in_flight
                    } += 1;
                    in_doubt = (!is_not_run).then_some((command, number));
                    break;
                }
                Err(error) if !is_planned && is_cut_off(&error) => {
                    counts.ended_in_flight += 1;
                    in_doubt = Some((command, number));
                    break;
                }
                Ok(id) if is_pause => {
                    direct.ask(&command, 0).await.unwrap();
                    counts.carried += usize::from(
                        server_id
                            .replace(id.clone())
                            .is_some_and(|former| former != id),
                    );
                }
                answer => assert_eq!(
                    comparable(answer),
                    comparable(direct.ask(&command, number).await),
                    "seed {seed}: {done:#?}"
                ),
            }
        }
        drop(through.connection.disconnect().await);
        let rows = insist(&sides[0], ROWS).await;
        if let Some((command, number)) = in_doubt
            && rows != insist(&sides[1], ROWS).await
        {
            drop(direct.ask(&command, number).await);
        }
        direct.connection.disconnect().await.unwrap();
        assert_eq!(
            rows,
            insist(&sides[1], ROWS).await,
            "seed {seed}: {done:#?}"
        );
    }
    counts
}
