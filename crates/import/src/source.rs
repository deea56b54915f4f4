//! Where the data comes from.

use std::fmt;
use std::io::BufReader;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use quorate_backup::tool;
use quorate_mariadb::{Database, Login, SqlError};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use crate::finding::{Finding, Kind};
use crate::pipe::Pipe;
use crate::{Error, Names, Result, SHORT, column, is_among, value};

const SILENCE_MAX: Duration = Duration::from_secs(120);

/// A dump or a server.
pub enum Source {
    /// They are read twice.
    Files {
        /// Scripts, archives or directories, in their order.
        paths: Vec<PathBuf>,
        /// The scripts to run from an archive or a directory. If it is empty, they are found.
        chosen: Vec<String>,
    },
    /// MariaDB or MySQL.
    Server(Login),
}

impl fmt::Display for Source {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Files { paths, .. } => match &paths[..] {
                [first, _, ..] => write!(out, "{} and {} more", first.display(), paths.len() - 1),
                _ => paths.iter().try_for_each(|path| path.display().fmt(out)),
            },
            Self::Server(login) => login.fmt(out),
        }
    }
}

/// A place in the source's binary log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Position {
    pub file: String,
    pub offset: u64,
}

pub(crate) fn connect(login: &Login) -> Result<Database> {
    Database::remote(login, Duration::from_secs(10)).map_err(|error| {
        // The driver passes the errors of its TLS library on as text.
        let (text, is_tls) = (error.to_string(), !matches!(error, SqlError::Refused(_)));
        let (cause, help) = if is_tls && text.contains("UnsupportedCertVersion") {
            (
                "its certificate has the obsolete format X.509 version 1",
                "pass --no-tls on a network that you trust; or sign the certificate again with `openssl x509 -req ... -extfile <(echo subjectAltName=IP:ADDRESS)`, and run FLUSH SSL at the source",
            )
        } else if is_tls && ["certificate", "alert", "incompatible", "handshake"].iter().any(|word| text.contains(word)) {
            (
                &*text,
                "check the source's certificate and --ca; or, on a network that you trust, pass --no-tls",
            )
        } else {
            (
                &*text,
                "check the address, the password, and that the account admits all servers of the site",
            )
        };
        Error::failed(format!("{login}: {cause}")).help(help)
    })
}

/// The same login for each server of a Galera cluster, this one included. Empty without Galera.
pub(crate) fn members(database: &mut Database, login: &Login) -> Result<Vec<Login>> {
    let list = database.pairs("SHOW GLOBAL STATUS LIKE 'wsrep_incoming_addresses'", SHORT)?;
    let member = |address: &str| {
        let (host, port) = address
            .rsplit_once(':')
            .filter(|it| !it.1.ends_with(']'))
            .unwrap_or((address, ""));
        Login {
            host: host.trim_matches(['[', ']']).to_owned(),
            port: port
                .parse()
                .ok()
                .filter(|it| *it != 0)
                .unwrap_or(login.port),
            ..login.clone()
        }
    };
    Ok(list
        .values()
        .flat_map(|it| it.split(','))
        .filter(|it| !it.is_empty())
        .map(member)
        .collect())
}

pub(crate) struct Server {
    pub login: Login,
    pub database: Database,
    /// For the files that its tools need.
    pub directory: TempDir,
}

impl Server {
    pub fn connect(login: &Login) -> Result<Self> {
        Ok(Self {
            database: connect(login)?,
            login: login.clone(),
            directory: tempfile::tempdir().map_err(Error::failed)?,
        })
    }

    /// A proxy can lead to another server, whose log has other positions.
    pub fn identity(&mut self) -> Result<String> {
        value(
            &mut self.database,
            "SELECT CONCAT(@@hostname, ':', @@datadir)",
        )
    }

    pub fn tool(&self, name: &str) -> Result<Command> {
        let Login {
            host,
            port,
            user,
            password,
            trusted,
            is_plain,
        } = &self.login;
        let mut command = tool::command(&[
            name,
            "--no-defaults",
            "--protocol=tcp",
            &format!("--host={host}"),
            &format!("--port={port}"),
            &format!("--user={user}"),
        ]);
        command
            .env("MYSQL_PWD", password)
            .current_dir(&self.directory);
        match trusted {
            Some(text) => {
                std::fs::write(self.directory.path().join("ca.pem"), text)
                    .map_err(Error::failed)?;
                command.args(["--ssl-ca=ca.pem", "--ssl-verify-server-cert"])
            }
            None if *is_plain => command.arg("--skip-ssl"),
            None => command.arg("--skip-ssl-verify-server-cert"),
        };
        Ok(command)
    }

    fn tables_of_type(&mut self, names: &Names, kind: &str) -> Result<Vec<String>> {
        column(
            &mut self.database,
            &format!(
                "SELECT CONCAT(table_schema, '.', table_name) FROM information_schema.tables WHERE table_type = '{kind}' AND {}",
                is_among("table_schema", names.keys())
            ),
        )
    }

    pub fn dump(&mut self, names: &Names, options: &[&str]) -> Result<BufReader<Pipe>> {
        let mut command = self.tool("mariadb-dump")?;
        command.args("--single-transaction --routines --events --hex-blob --no-tablespaces --skip-add-drop-table --default-character-set=utf8mb4 --max-allowed-packet=1G".split(' '));
        command.args(
            self.tables_of_type(names, "SYSTEM VERSIONED")?
                .first()
                .map(|_| "--dump-history"),
        );
        Pipe::open(
            command
                .args(options)
                .args(["--databases", "--"])
                .args(names.keys()),
            SILENCE_MAX,
        )
    }

    /// The servers that a cutover must make read-only. In a site of Quorate, only the writer has clients.
    pub fn writers(&mut self) -> Result<Vec<Login>> {
        let all = members(&mut self.database, &self.login)?;
        let is_site = !value(
            &mut self.database,
            "SELECT 1 FROM mysql.global_priv WHERE User = 'quorate_admin' AND NOT @@read_only",
        )?
        .is_empty();
        Ok(if all.len() < 2 || is_site {
            vec![self.login.clone()]
        } else {
            all
        })
    }

    /// Without these, a dump silently leaves objects out.
    pub fn missing_privileges(&mut self, follows: bool) -> Result<Option<Finding>> {
        let grants = column(&mut self.database, "SHOW GRANTS")?;
        let held = Vec::from_iter(
            grants
                .iter()
                .filter_map(|it| it.strip_prefix("GRANT ")?.split_once(" ON *.* "))
                .flat_map(|it| it.0.split(", ")),
        );
        let needed: &[_] = if follows {
            &["ALL PRIVILEGES"]
        } else {
            &["SELECT", "SHOW VIEW", "TRIGGER", "EVENT"]
        };
        let account = value(&mut self.database, "SELECT CURRENT_USER()")?;
        Ok(
            (!held.contains(&"ALL PRIVILEGES") && !needed.iter().all(|it| held.contains(it))).then(
                || {
                    Kind::Obstacle.of(
                        format!("the account {account} lacks privileges"),
                        format!("grant it {} ON *.* at the source", needed.join(", ")),
                    )
                },
            ),
        )
    }

    pub fn obstacles_to_following(&mut self, names: &Names) -> Result<Vec<Finding>> {
        let settings = self.database.pairs("SHOW GLOBAL VARIABLES", SHORT)?;
        let setting = |name: &str| settings.get(name).map_or("", String::as_str);
        let without = |what: &str| {
            Kind::Obstacle.of(what, "stop the source's clients, and leave out --follow")
        };
        if !setting("version").contains("MariaDB") || !settings.contains_key("max_password_errors")
        {
            return Ok(vec![without("only MariaDB 10.4 or later can be followed")]);
        }
        let mut needed = vec![
            ("log_bin", "ON"),
            ("binlog_format", "ROW"),
            ("binlog_row_image", "FULL"),
            ("log_bin_compress", "OFF"),
            ("encrypt_binlog", "OFF"),
        ];
        needed.extend((setting("wsrep_on") == "ON").then_some(("log_slave_updates", "ON")));
        needed.retain(|(name, wanted)| setting(name) != *wanted);
        let lines = Vec::from_iter(needed.iter().map(|(name, it)| {
            format!(
                "{name} = {}",
                if *name == "log_bin" { "binlog" } else { it }
            )
        }));
        let mut all = Vec::from_iter(Kind::Obstacle.listing(
            "--follow needs these options at the source",
            &lines,
            "set them in its option file, and restart it",
        ));
        all.extend(
            names
                .iter()
                .any(|it| it.0 != it.1)
                .then(|| without("a renamed database cannot be followed")),
        );
        all.extend(
            self.tables_of_type(names, "SEQUENCE")?
                .iter()
                .map(|it| without(&format!("the sequence {it} cannot be followed"))),
        );
        if column(&mut self.database, "SHOW MASTER STATUS")
            .unwrap_or_default()
            .iter()
            .skip(2)
            .take(2)
            .any(|it| !it.is_empty())
        {
            all.push(Kind::Obstacle.of(
                "the source's binary log is filtered",
                "remove binlog_do_db and binlog_ignore_db, and restart it",
            ));
        }
        if !column(
            &mut self.database,
            "SHOW GLOBAL STATUS WHERE Variable_name = 'Slaves_running' AND Value > 0",
        )?
        .is_empty()
        {
            all.push(Kind::Obstacle.of(
                "the source is a replica, so a cutover could not stop its writes",
                "import from its primary",
            ));
        }
        let unreachable = self
            .writers()
            .unwrap_or_default()
            .into_iter()
            .filter_map(|it| connect(&it).err());
        all.extend(unreachable.map(|it| {
            Kind::Obstacle.of(
                format!("a cutover must reach each server of the source: {it}"),
                "check its wsrep_node_incoming_address and its firewall, or stop it",
            )
        }));
        Ok(all)
    }
}
