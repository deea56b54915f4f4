//! The `[client]` group of a `my.cnf`: how to reach the database and as whom.
//!
//! The file is read as MariaDB's client reads it, so that a password that works there works here.

use quorate_model::services::option_file::{self, Entry, Setting};
use thiserror::Error;

/// Longest option file that is read, in bytes.
pub const FILE_BYTES_MAX: usize = 64 * 1024;

/// How to reach the database.
#[derive(Clone, PartialEq, Eq)]
pub struct Client {
    /// User; the database's default is the operating system's user, ours is `root`.
    pub user: String,
    /// Password, if any.
    pub password: Option<String>,
    /// Host for TCP; used where no socket is given.
    pub host: String,
    /// TCP port.
    pub port: u16,
    /// Unix socket.
    pub socket: Option<String>,
}

impl Default for Client {
    fn default() -> Self {
        Self {
            user: "root".to_owned(),
            password: None,
            host: "127.0.0.1".to_owned(),
            port: 3306,
            socket: None,
        }
    }
}

impl std::fmt::Debug for Client {
    // Passwords stay out of logs, also of those that print everything.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Client")
            .field("user", &self.user)
            .field("password", &self.password.as_ref().map(|_| "***"))
            .field("host", &self.host)
            .field("port", &self.port)
            .field("socket", &self.socket)
            .finish()
    }
}

/// What is wrong with an option file.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum MyCnfError {
    /// It is larger than an option file is.
    #[error("the option file is too large: {0} bytes, the limit is {FILE_BYTES_MAX}")]
    TooLong(usize),
    /// A group header without its bracket.
    #[error("line {0}: a group header must start with '[' and end with ']'")]
    Group(usize),
    /// A port that is none.
    #[error("line {line}: '{value}' is not a valid port (1 to 65535)")]
    Port {
        /// Line number from 1.
        line: usize,
        /// What was written.
        value: String,
    },
}

/// Reads one option file without its includes.
///
/// # Errors
/// Names the line and what is wrong with it.
pub fn parse(text: &str) -> Result<Client, MyCnfError> {
    parse_files(&[("", text)]).map_err(|(_, error)| error)
}

/// Reads the client groups of an option file and of the files that it includes, each given as path and text.
/// `[mysql]` is read too, but the client groups override it.
///
/// # Errors
/// The index of the file, and what is wrong with it.
pub fn parse_files(files: &[(&str, &str)]) -> Result<Client, (usize, MyCnfError)> {
    for (index, (_, text)) in files.iter().enumerate() {
        if text.len() > FILE_BYTES_MAX {
            return Err((index, MyCnfError::TooLong(text.len())));
        }
        for entry in option_file::entries(text) {
            if let Entry::UnclosedGroup(span) = entry {
                return Err((index, MyCnfError::Group(line_at(text, span.start))));
            }
        }
    }
    let settings = option_file::in_reading_order(files).concat();
    let mut client = Client::default();
    for groups in [
        &["mysql"][..],
        &["client", "client-server", "client-mariadb"],
    ] {
        for (index, setting) in &settings {
            if groups.contains(&setting.group.as_deref().unwrap_or("")) {
                set(&mut client, setting, files[*index].1).map_err(|error| (*index, error))?;
            }
        }
    }
    Ok(client)
}

fn line_at(text: &str, offset: usize) -> usize {
    1 + text[..offset].matches('\n').count()
}

fn set(client: &mut Client, setting: &Setting<'_>, text: &str) -> Result<(), MyCnfError> {
    let value = setting.value.as_str();
    match setting.name.as_str() {
        "user" => value.clone_into(&mut client.user),
        "password" => client.password = (!value.is_empty()).then(|| value.to_owned()),
        "host" => value.clone_into(&mut client.host),
        "socket" => client.socket = (!value.is_empty()).then(|| value.to_owned()),
        "port" => {
            client.port = value
                .parse()
                .ok()
                .filter(|port| *port != 0)
                .ok_or_else(|| MyCnfError::Port {
                    line: line_at(text, setting.span.start),
                    value: value.to_owned(),
                })?;
        }
        // Other options of the group (character sets, prompts ...) do not concern a check.
        _ => {}
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn the_client_group_is_read_with_quotes_and_comments() {
        let text = "# check\n[mysqld]\nport=9\n[client]\nuser = monitoring\npassword = \"a # b\" # why\nport=3307\nsocket = /run/x.sock # s\n";
        let client = parse(text).expect("valid");
        assert_eq!(client.user, "monitoring");
        assert_eq!(client.password.as_deref(), Some("a # b"));
        assert_eq!(client.port, 3307);
        assert_eq!(client.socket.as_deref(), Some("/run/x.sock"));
    }

    #[test]
    fn errors_name_the_line() {
        assert_eq!(
            parse("[client]\nport = x"),
            Err(MyCnfError::Port {
                line: 2,
                value: "x".into()
            })
        );
        assert_eq!(parse("[client"), Err(MyCnfError::Group(1)));
    }

    #[test]
    fn an_include_is_read_where_it_stands() {
        let main = "[CLIENT]\nuser=a\nport=1\n!includedir /d/\nport=3\n";
        let included = "[client-server]\nport=2\n[client]\nUser=b\npassword='x\\'#y' # it's\n";
        let client = parse_files(&[("/my.cnf", main), ("/d/1.cnf", included)]).expect("valid");
        assert_eq!((client.user.as_str(), client.port), ("b", 3));
        assert_eq!(client.password.as_deref(), Some("x'#y"));
    }

    #[test]
    fn a_password_is_not_printed() {
        let client = parse("[client]\npassword=hunter2").expect("valid");
        assert!(!format!("{client:?}").contains("hunter2"));
    }

    proptest! {
        #[test]
        fn no_text_panics(text in "(?s).{0,200}") {
            let _ = parse(&text);
        }
    }
}
