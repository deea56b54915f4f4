//! MariaDB. Nothing is committed, because every commit would enter the binary log and the backups.

use mysql_async::prelude::Queryable;
use mysql_async::{Conn, DriverError, Error, OptsBuilder, SslOpts};

use crate::settings::{Request, Target};
use crate::{ACCOUNT, Failure, Result, stream};

/// The errors for a missing or locked account, grant, database or table.
const OF_THE_ACCOUNT: [u16; 7] = [1044, 1045, 1049, 1130, 1142, 1146, 4151];
/// The error for a write to a read-only server.
const READ_ONLY: u16 = 1290;
/// The server gives up before the probe does, so that no sessions pile up behind a lock.
const LIMITS: &str = "SET lock_wait_timeout = 3, innodb_lock_wait_timeout = 3, max_statement_time = 4, wait_timeout = 10";

/// A tenth of a second each, which stays within the deadline.
const FLOW_CONTROL_POLLS: u32 = 30;

pub async fn request(target: &Target, password: &str) -> Result {
    let tls = |pem: Vec<u8>| {
        SslOpts::default()
            .with_disable_built_in_roots(true)
            .with_root_certs(vec![pem.into()])
    };
    let options = OptsBuilder::default()
        .ip_or_hostname(target.address.ip().to_string())
        .tcp_port(target.address.port())
        .ssl_opts(stream::trusted(target)?.map(tls))
        .user(Some(ACCOUNT))
        .pass(Some(password))
        .db_name(Some(ACCOUNT))
        .prefer_socket(false)
        // With these two, the library asks the server nothing.
        .max_allowed_packet(Some(1 << 20))
        .wait_timeout(Some(10));
    let work: &[&str] = match target.request {
        Request::SqlWrite => &[
            "SET wsrep_sync_wait = 1",
            "BEGIN",
            "INSERT INTO probe VALUES (CONNECTION_ID())",
            "ROLLBACK",
        ],
        _ => &["SET wsrep_sync_wait = 0", "SELECT 1 FROM probe LIMIT 1"],
    };
    let mut connection = Conn::new(options).await.map_err(classify)?;
    let mut answer = Ok(());
    for statement in [LIMITS].iter().chain(work) {
        answer = connection.query_drop(*statement).await;
        if answer.is_err() {
            break;
        }
    }
    // A standby site is meant to refuse writes. Only such a site lets the account ask.
    if matches!(&answer, Err(Error::Server(error)) if error.code == READ_ONLY)
        && connection
            .query_first(quorate_mariadb::pair::IS_OPEN)
            .await
            .is_ok_and(|row| row == Some(false))
    {
        answer = Ok(());
    }
    let mut answer = answer.map_err(classify);
    if answer.is_ok() && matches!(target.request, Request::SqlWrite) {
        answer = wait_as_a_commit(&mut connection).await;
    }
    // Otherwise the server logs an aborted connection.
    let _ = connection.disconnect().await;
    answer
}

/// Flow control holds commits, and no rollback. So this waits until it has ended, or until some transaction has passed it.
async fn wait_as_a_commit(connection: &mut Conn) -> Result {
    const STATUS: &str = "SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_flow_control_active', 'wsrep_last_committed')";
    let mut first = None;
    for _ in 0..FLOW_CONTROL_POLLS {
        let now: Vec<(String, String)> = connection.query(STATUS).await.map_err(classify)?;
        let is_paused = now
            .iter()
            .any(|(_, value)| value == "true" || value == "ON");
        if !is_paused || *first.get_or_insert_with(|| now.clone()) != now {
            return Ok(());
        }
        tokio::time::sleep(std::time::Duration::from_millis(100)).await;
    }
    Err(Failure::Fails(
        "commits wait, because a server holds the others in flow control".to_owned(),
    ))
}

fn classify(error: Error) -> Failure {
    match error {
        Error::Server(error) if OF_THE_ACCOUNT.contains(&error.code) => {
            Failure::Rejected(error.message)
        }
        Error::Server(error) => Failure::Fails(error.message),
        Error::Driver(DriverError::NoClientSslFlagFromServer) => {
            Failure::Rejected("the server does not offer TLS".to_owned())
        }
        other => other.into(),
    }
}
