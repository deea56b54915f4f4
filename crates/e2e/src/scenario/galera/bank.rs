//! A second workload for Galera: transfers between accounts, each on a connection of its own.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_lab::{Host, LabError};

use crate::client::Workload;
use crate::history::History;

const ACCOUNTS: u64 = 10;

/// Its name among the judge's clients.
pub(super) const NAME: &str = "transfers";

/// Its limits are long enough for a connection that HAProxy holds during a switchover.
pub(super) const WORKLOAD: Workload = Workload {
    table: "transfers",
    statements: |table, number| {
        let (from, to, amount) = (number % ACCOUNTS, number / 3 % ACCOUNTS, number % 97 + 1);
        vec![
            "BEGIN".to_owned(),
            format!("UPDATE accounts SET balance = balance - {amount} WHERE id = {from}"),
            format!("UPDATE accounts SET balance = balance + {amount} WHERE id = {to}"),
            format!("INSERT INTO {table} VALUES ({number}, {from}, {to}, {amount})"),
            "COMMIT".to_owned(),
        ]
    },
    pause: Duration::from_millis(10),
    retry_pause: Duration::from_millis(10),
    connect_max: Duration::from_secs(2),
    write_max: Duration::from_secs(2),
    keeps_connection: false,
};

/// Creates the tables. All balances start at 0.
pub(crate) const SCHEMA: &str = "CREATE TABLE IF NOT EXISTS demo.accounts (id INT PRIMARY KEY, balance BIGINT NOT NULL); \
    INSERT IGNORE INTO demo.accounts SELECT seq, 0 FROM demo.seq_0_to_9; \
    CREATE TABLE IF NOT EXISTS demo.transfers (n BIGINT PRIMARY KEY, source INT, target INT, amount INT)";

/// The accounts whose balance differs from the sum of their transfers, then the numbers of all transfers.
const AUDIT: &str = "SELECT count(*) FROM demo.accounts WHERE balance <> \
    (SELECT coalesce(sum(amount * ((target = id) - (source = id))), 0) FROM demo.transfers); SELECT n FROM demo.transfers";

/// What is wrong with one server's copy.
pub(super) fn audit(transfers: &History, server: &Host) -> Result<Vec<String>, LabError> {
    let acknowledged = transfers.numbers();
    let answer = super::query(server, &format!("SET wsrep_sync_wait = 1; {AUDIT}"))?;
    let mut numbers = answer.lines().filter_map(|line| line.parse::<u64>().ok());
    let (unbalanced, name) = (numbers.next(), server.name());
    let lost = acknowledged
        .difference(&BTreeSet::from_iter(numbers))
        .count();
    let problems = [
        (unbalanced != Some(0))
            .then(|| format!("the balances on {name} differ from its transfers")),
        (lost > 0).then(|| format!("{name} lacks {lost} acknowledged transfers")),
    ];
    Ok(problems.into_iter().flatten().collect())
}
