//! Lists and closes the sessions of the local database server.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::process::Command;
use std::time::Duration;

use quorate_galera::Session;

use super::sql::{Database, SqlError};

/// The plugin that shows which session holds which lock.
pub const LOCKS_PLUGIN: &str = "metadata_lock_info";

/// All sessions but the caller's own, without their locks. Unlike `information_schema.processlist`, this needs no temporary file.
pub fn list(database: &mut Database, limit: Duration) -> Result<Vec<Session>, SqlError> {
    const PROCESSLIST: &str = "SHOW PROCESSLIST";
    let session = |row: Vec<String>| match &row[..] {
        [id, user, host, _, command, seconds, state, statement, ..] if statement != PROCESSLIST => {
            Some(Session {
                id: id.parse().ok()?,
                user: user.clone(),
                host: host.clone(),
                seconds: seconds.parse().unwrap_or(0),
                is_killed: command == "Killed",
                state: state.clone(),
                statement: quorate_mariadb::statement::redacted(statement),
                ..Session::default()
            })
        }
        _ => None,
    };
    let rows = database.query(PROCESSLIST, limit)?;
    Ok(rows.into_iter().filter_map(session).collect())
}

/// Adds their locks, if the server has [`LOCKS_PLUGIN`].
pub fn add_locks(database: &mut Database, sessions: &mut [Session], limit: Duration) {
    let query = "SELECT DISTINCT thread_id, lock_mode, \
        IF(lock_mode = 'MDL_SHARED_WRITE', CONCAT('`', table_schema, '`.`', table_name, '`'), '') FROM information_schema.metadata_lock_info";
    let mut by_id = BTreeMap::from_iter(sessions.iter_mut().map(|it| (it.id.to_string(), it)));
    for row in database.query(query, limit).unwrap_or_default() {
        if let Ok([id, mode, table]) = <[String; 3]>::try_from(row)
            && let Some(session) = by_id.get_mut(&id)
        {
            session.locks.push(mode);
            (session.written_tables).extend((!table.is_empty()).then_some(table));
        }
    }
}

/// Ends these sessions and their statements. One that has ended meanwhile is no error.
pub fn close(
    database: &mut Database,
    ids: impl IntoIterator<Item = u64>,
    limit: Duration,
) -> Result<(), SqlError> {
    let mut answers = (ids.into_iter()).map(|id| database.query(&format!("KILL {id}"), limit));
    let silence = answers.find(|it| matches!(it, Err(SqlError::NoAnswer(_) | SqlError::Closed(_))));
    silence.map_or(Ok(()), |answer| answer.map(drop))
}

/// The filter for `ss` that matches the server's end of its clients' connections, from its `bind_address` and `port`. HAProxy can use
/// the same port on another address, so a host name gives no filter.
pub fn socket_filter(bind_address: &str, port: u16) -> Option<String> {
    let source = |address: &str| match address.trim().parse() {
        Ok(IpAddr::V4(ip)) if !ip.is_unspecified() => Some(format!("src {ip}:{port}")),
        Ok(IpAddr::V6(ip)) if !ip.is_unspecified() => Some(format!("src [{ip}]:{port}")),
        Err(_) if !["", "*"].contains(&address.trim()) => None,
        _ => Some(format!("sport = :{port}")),
    };
    let sources: Option<Vec<String>> = bind_address.split(',').map(source).collect();
    sources.filter(|_| port != 0).map(|all| all.join(" or "))
}

/// Resets the connections in the kernel. That needs no login, and works while the server hangs.
pub fn reset_connections(filter: &str) {
    let mut ss = Command::new("ss");
    ss.args(["--kill", "--tcp", "--numeric", "state", "established"]);
    if let Err(failure) = super::server::run(ss.args(filter.split_whitespace())) {
        eprintln!("Cannot reset the clients' connections: {}", failure.reason);
    }
}

#[cfg(test)]
mod tests {
    use super::socket_filter;

    #[test]
    fn a_filter_never_matches_another_address_than_the_servers() {
        let filter = |address| socket_filter(address, 3306);
        assert_eq!(
            filter("192.0.2.1,fd00::1").unwrap(),
            "src 192.0.2.1:3306 or src [fd00::1]:3306"
        );
        for any in ["", "*", "0.0.0.0", "::"] {
            assert_eq!(filter(any).unwrap(), "sport = :3306");
        }
        assert_eq!(filter("db1.example"), None);
        assert_eq!(socket_filter("", 0), None);
    }
}
