//! A seeded administrator on a real server. A restore to a random point must equal the dump that was taken there.

use std::time::Duration;

use quorate_core::base::rng::Rng;
use quorate_lab::LabError;

use crate::wait::{failure, until};

const ACTIONS: &str = include_str!("../../assets/administrator.sql");
const START: &str = "SET foreign_key_checks = 0; DROP DATABASE IF EXISTS a; DROP DATABASE IF EXISTS b; CREATE DATABASE a; CREATE DATABASE b; USE a; \
    CREATE TABLE log (u CHAR(36) PRIMARY KEY) ENGINE=InnoDB; CREATE TABLE t1 (id INT PRIMARY KEY, c1 TEXT) %e SELECT seq AS id FROM seq_1_to_60; \
    CREATE TABLE t2 (id INT PRIMARY KEY, c1 %y, c2 INT) %e; CREATE TABLE b.t LIKE t1; CREATE USER IF NOT EXISTS u1";
const OPTIONS: &str = "SET GLOBAL default_storage_engine = {InnoDB|InnoDB|Aria}, innodb_default_row_format = {dynamic|compact}, innodb_file_per_table = {1|1|0}, \
    innodb_compression_default = {0|0|1}, old_mode = {DEFAULT|''}, character_set_server = {latin1|utf8mb4}, explicit_defaults_for_timestamp = {0|1}";
/// A logged statement that cannot fail. It also removes grants that a failed statement has left only in the server's memory.
const MARK: &str = "FLUSH PRIVILEGES//\n";
/// Rows have no order. A failed insert advances a table's counter without a log entry, and a restore keeps all tables in one directory.
/// A failed `RENAME` puts quotes around the table's name in its triggers, also without a log entry.
const DUMP: &str = r#"dump() {
    for part in --system=users '--routines --events --triggers --databases a b'; do
        mariadb-dump --no-defaults -S "$1" --force --compact --skip-lock-tables --hex-blob --skip-extended-insert $part 2>&1 || true
    done | LC_ALL=C sed -E "s/ AUTO_INCREMENT=[0-9]+//; s/ DATA DIRECTORY ?= ?'[^']*'//; s/ ON .* FOR EACH ROW//" >all.sql
    grep -aq 'CREATE DATABASE' all.sql; grep -aq 'CREATE USER' all.sql
    grep -av '^INSERT' all.sql; sed -n '/^INSERT/p' all.sql | LC_ALL=C sort
}"#;

/// Where the administrator works.
pub struct Administrator<'a> {
    /// Runs a Bash script in a work directory beside the writer. `$socket` is the server's, and `database` runs `quorate --json database`.
    pub shell: &'a dyn Fn(&str) -> Result<String, LabError>,
    /// Moves the writer of a Galera site.
    pub switchover: Option<&'a dyn Fn()>,
}

fn pick<'t>(rng: &mut Rng, choices: &[&'t str]) -> &'t str {
    choices[rng.below(choices.len() as u64) as usize]
}

impl Administrator<'_> {
    fn expand(&self, rng: &mut Rng, action: &str) -> String {
        let engines = if self.switchover.is_some() {
            "ENGINE=InnoDB"
        } else {
            "{||ENGINE=InnoDB|ENGINE=MyISAM|ENGINE=Aria}"
        };
        let mut text = [
            ("%t", "{t1|t1|t2|t2|`ü 3`|b.t}"), ("%c", "c{1|2|3}"), ("%u", "{u1|u1|u2|'ü'@'10.0.0.1'}"), ("%n", "{1|2|5|9}{|0|3|7}"), ("%e", engines), ("%l", "\n"),
            ("%y", "{INT|INT|BIGINT UNSIGNED|DOUBLE|DECIMAL(9,3)|VARCHAR(40)|CHAR(9) CHARSET utf8|MEDIUMTEXT|BLOB|JSON|TIMESTAMP(3)|ENUM('1','2')|BIT(9)}"),
        ].iter().fold(action.to_owned(), |text, (name, value)| text.replace(name, value));
        while let Some((before, rest)) = text.rsplit_once('{')
            && let Some((choices, after)) = rest.split_once('}')
        {
            text = [
                before,
                pick(rng, &Vec::from_iter(choices.split('|'))),
                after,
            ]
            .concat();
        }
        text + "\n//\n"
    }

    /// One session. It ends the transaction that a failure has left open.
    fn session(&self, statements: &str) -> Result<(), LabError> {
        (self.shell)(&format!(
            "seq 40 900 | sed 's/$/\\t1/' >rows.txt; install -d -o mysql elsewhere
            sed \"s|%d|$PWD/elsewhere|\" <<'END' | tee -a history.sql | mariadb --no-defaults -S $socket --force --comments --local-infile --delimiter=// --default-character-set=utf8mb4 >/dev/null 2>>errors.txt || true\nUSE a//\n{statements}COMMIT//\nEND")).map(drop)
    }

    fn work(&self, rng: &mut Rng, least: u64, most: u64) -> Result<(), LabError> {
        let actions = ACTIONS.lines().filter(|it| {
            !it.starts_with("--") && (self.switchover.is_none() || !it.starts_with('!'))
        });
        let actions = Vec::from_iter(actions.map(|it| it.trim_start_matches('!')));
        self.session(&String::from_iter(
            (0..least + rng.below(most - least)).map(|_| {
                let action = pick(rng, &actions);
                self.expand(rng, action)
            }),
        ))
    }

    fn json(&self, words: &str) -> Result<serde_json::Value, LabError> {
        (self.shell)(&format!("database {words} || true"))
            .map(|it| serde_json::from_str(&it).unwrap_or_default())
    }

    /// Commits a transaction, and returns its GTID when it is archived. Changes of accounts and settings that the server does not log are then archived too.
    fn pause(&self) -> Result<String, LabError> {
        self.session(MARK)?;
        let point = (self.shell)("mariadb --no-defaults -S $socket -Ne 'SELECT @@gtid_binlog_pos' | tr , '\\n' | grep ^0-")?.trim().to_owned();
        let number = |gtid: &str| gtid.rsplit('-').next()?.parse::<u64>().ok();
        until(
            "the point is archived",
            Duration::from_secs(120),
            400,
            || {
                Ok(self.json("list")?["spans"]
                    .as_array()
                    .and_then(|it| number(it.last()?["to_gtid"].as_str()?))
                    >= number(&point))
            },
        )?;
        Ok(point)
    }

    /// Only the statements of a seed, without a backup or a restore.
    pub fn change_things(&self, seed: u64) -> Result<(), LabError> {
        let rng = &mut Rng::new(seed);
        self.session(&self.expand(rng, START).replace("; ", "//\n"))?;
        self.work(rng, 40, 160)
    }

    /// Plays one seed on a server that has a backup, and returns how many transactions its restore has replayed.
    pub fn play(&self, seed: u64) -> Result<u64, LabError> {
        let (rng, shell) = (&mut Rng::new(seed), self.shell);
        shell(": >history.sql")?;
        if self.switchover.is_none() {
            self.session(&self.expand(rng, OPTIONS))?;
            self.pause()?;
        }
        self.session(&self.expand(rng, START).replace("; ", "//\n"))?;
        self.work(rng, 0, 40)?;
        shell("database backup >&2")?;
        self.work(rng, 20, 60)?;
        self.switchover.inspect(|it| it());
        self.work(rng, 0, 60)?;

        let point = self.pause()?;
        shell(&format!("{DUMP}\ndump $socket >live.sql"))?;
        self.session(MARK)?;
        self.work(rng, 1, 10)?;
        let result = self.json(&format!("restore --into restored --to {point}"))?;
        let count = result["replayed"]
            .as_u64()
            .ok_or_else(|| failure(format!("seed {seed}: {result}")))?;
        let difference = shell(&format!("{DUMP}\ndump restored/scratch.sock >restored.sql; kill -9 $(cat restored/scratch.pid); until rm -r restored; do sleep 0.1; done
            diff -a live.sql restored.sql | cut -c-400 | head -n 12 || true"))?;
        match difference.is_empty() {
            true => Ok(count),
            false => Err(failure(format!(
                "seed {seed}: the restore differs from the dump:\n{difference}"
            ))),
        }
    }
}
