//! HAProxy's runtime socket.

use std::io::{self, Read, Write};
use std::path::Path;
use std::time::Duration;

use socket2::{Domain, SockAddr, Socket, Type};

/// The variable with the latest login that HAProxy has refused for lack of TLS. It exists only if the site has exceptions from TLS.
pub const TLS_REFUSAL: &str = "proc.tls_refusal";

const ANSWER_BYTES_MAX: u64 = 4 << 20;

/// Sends a command, and returns the answer. If HAProxy hangs, the error's kind is `TimedOut`.
pub fn ask(path: &Path, command: &str, limit: Duration) -> io::Result<String> {
    let ask = || {
        let mut socket = Socket::new(Domain::UNIX, Type::STREAM, None)?;
        // This also limits the connect, which blocks once the backlog is full.
        socket.set_write_timeout(Some(limit))?;
        socket.set_read_timeout(Some(limit))?;
        socket.connect(&SockAddr::unix(path)?)?;
        socket.write_all(format!("{command}\n").as_bytes())?;
        io::read_to_string(socket.take(ANSWER_BYTES_MAX))
    };
    ask().map_err(|error| match error.kind() {
        io::ErrorKind::WouldBlock => io::Error::new(
            io::ErrorKind::TimedOut,
            format!("no answer within {} s", limit.as_secs_f32()),
        ),
        _ => error,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_backlog_does_not_block_for_ever() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("socket");
        let listener = Socket::new(Domain::UNIX, Type::STREAM, None).unwrap();
        listener.bind(&SockAddr::unix(&path).unwrap()).unwrap();
        listener.listen(1).unwrap();
        for _ in 0..5 {
            let error = ask(&path, "show stat", Duration::from_millis(10)).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::TimedOut);
        }
    }
}
