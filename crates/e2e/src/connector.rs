//! `quorate connect` as a child process.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use quorate_lab::{IoContext, LabError};

use crate::wait::{failure, until};
use crate::{WayIn, Workstation};

/// Dropping it ends the process.
#[derive(Debug)]
pub struct Connector {
    process: Child,
    directory: PathBuf,
}

impl Connector {
    /// `program` runs `quorate`, and `settings` lack only `listen`. It listens at a socket, and at `also`.
    pub fn start(mut program: Command, settings: &str, also: &[&str]) -> Result<Self, LabError> {
        static STARTED: AtomicU32 = AtomicU32::new(0);
        let directory = std::env::temp_dir().join(format!(
            "quorate-connector-{}-{}",
            std::process::id(),
            STARTED.fetch_add(1, Ordering::Relaxed)
        ));
        fs::create_dir_all(&directory)
            .and_then(|()| fs::set_permissions(&directory, fs::Permissions::from_mode(0o755)))
            .io("cannot create", &directory)?;
        let (file, socket) = (directory.join("connect.toml"), directory.join("socket"));
        let listen = [also, &[&socket.to_string_lossy()]].concat().join("', '");
        fs::write(&file, format!("listen = ['{listen}']\n{settings}")).io("cannot write", &file)?;
        let process = program
            .args(["connect", "--config"])
            .arg(&file)
            .spawn()
            .io("cannot run", "quorate connect")?;
        let mut connector = Self { process, directory };
        until(
            "the connector listens",
            Duration::from_secs(30),
            20,
            || match connector.process.try_wait() {
                Ok(None) => Ok(socket.exists()),
                _ => Err(failure("the connector has exited")),
            },
        )?;
        Ok(connector)
    }

    /// With the settings that `render --client` has written for the first account, and the logins of the others.
    pub fn of_site(
        workstation: &Workstation,
        program: Command,
        accounts: &[&str],
    ) -> Result<Self, LabError> {
        Self::start(program, &Self::rendered(workstation, accounts)?, &[])
    }

    /// The same in the lab's network, as the way in for the judge's clients.
    pub fn for_judge(workstation: &Workstation, accounts: &[&str]) -> Result<Self, LabError> {
        workstation.write(WayIn::CONNECTOR, "127.0.0.1")?;
        Self::start(
            workstation.quorate(&[]),
            &Self::rendered(workstation, accounts)?,
            &["127.0.0.1:3306"],
        )
    }

    fn rendered(workstation: &Workstation, accounts: &[&str]) -> Result<String, LabError> {
        let mut settings = String::new();
        for account in accounts {
            let text = workstation.read(&format!("client/{account}/connect.toml"))?;
            let wanted = text
                .lines()
                .skip_while(|line| !settings.is_empty() && *line != "[logins]")
                .filter(|line| !line.starts_with("listen = "));
            let own = String::from_iter(
                wanted
                    .skip(usize::from(!settings.is_empty()))
                    .map(|line| format!("{line}\n")),
            );
            settings += &own;
        }
        Ok(settings)
    }

    /// Where its clients connect.
    #[must_use]
    pub fn socket(&self) -> PathBuf {
        self.directory.join("socket")
    }

    /// Its private memory.
    pub fn memory_kib(&self) -> Result<u64, LabError> {
        let path = format!("/proc/{}/status", self.process.id());
        let text = fs::read_to_string(&path).io("cannot read", &path)?;
        text.lines()
            .find_map(|line| {
                line.strip_prefix("RssAnon:")?
                    .trim_end_matches("kB")
                    .trim()
                    .parse()
                    .ok()
            })
            .ok_or_else(|| failure("the kernel reports no memory"))
    }
}

impl Drop for Connector {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
        let _ = fs::remove_dir_all(&self.directory);
    }
}

/// A login through a Unix socket, to the database of the account's name.
#[must_use]
pub fn login(socket: &Path, user: &str, password: &str) -> mysql_async::OptsBuilder {
    mysql_async::OptsBuilder::default()
        .socket(Some(socket.to_string_lossy()))
        .user(Some(user))
        .pass(Some(password))
        .db_name(Some(user))
}
