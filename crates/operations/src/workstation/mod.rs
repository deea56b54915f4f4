//! `quorate --site FILE`: operates a site from the workstation, over the remote shell that has built it.
//!
//! Most verbs run here, and reach a daemon's socket through that shell. Those that work on a host's own files are [`forward`]ed.

mod forward;

use std::io::{self, Read, Write};
use std::net::Shutdown;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, PoisonError, mpsc};
use std::time::Duration;

use quorate_client::connection::{self, Client};
use quorate_client::context::{Relay, SOCKET};
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_core::api::admin::{LocalView, Request};
use quorate_core::state::ClusterState;
use quorate_site::up::Operated;

pub use forward::{Forwarded, forward};

/// It ends what a login prints.
const MARKER: &str = "::quorate-output::\n";
const LOGIN_BYTES_MAX: usize = 64 << 10;
/// It is above ssh's own limit for a connection.
const ANSWER_LIMIT: Duration = Duration::from_secs(15);
/// After this time, the host that answered last is given up for the others.
const KNOWN_HOST_LIMIT: Duration = Duration::from_secs(5);

/// A site, as its operator's machine reaches it.
pub struct Workstation {
    /// The site and its hosts.
    pub hosts: Operated,
    /// The site file.
    pub file: PathBuf,
    /// The only host to ask, if the operator has named one.
    on: Option<String>,
    /// A change is read back from the host that has made it.
    last: Mutex<Option<String>>,
}

impl std::fmt::Debug for Workstation {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "the site of {}", self.file.display())
    }
}

/// A daemon that has answered.
struct Answer {
    host: String,
    socket: UnixStream,
    state: ClusterState,
    local: LocalView,
}

fn command(words: &[String]) -> Command {
    let mut command = Command::new(&words[0]);
    command.args(&words[1..]);
    command
}

/// Reads no further than the marker.
fn skip_login(input: &mut impl Read) -> io::Result<()> {
    let (mut seen, mut byte) = (Vec::new(), [0]);
    while !seen.ends_with(MARKER.as_bytes()) {
        input.read_exact(&mut byte)?;
        seen.extend(byte);
        if seen.len() > LOGIN_BYTES_MAX {
            return Err(io::Error::other("the login prints too much"));
        }
    }
    Ok(())
}

/// Lets a remote shell end by itself, once its socket is closed.
fn reap(mut child: Child) {
    std::thread::spawn(move || {
        child
            .stderr
            .take()
            .map(|mut errors| io::copy(&mut errors, &mut io::sink()));
        child.wait()
    });
}

/// The last line that a remote shell has printed about its failure.
fn last_words(mut child: Child) -> Option<String> {
    let _ = child.kill();
    let errors = child.stderr.take()?;
    reap(child);
    // ssh's shared connection can keep the pipe open.
    let (sender, lines) = mpsc::channel();
    std::thread::spawn(move || {
        io::BufRead::lines(io::BufReader::new(errors))
            .map_while(io::Result::ok)
            .try_for_each(|line| sender.send(line))
    });
    std::iter::from_fn(|| lines.recv_timeout(Duration::from_millis(200)).ok()).last()
}

impl Workstation {
    /// `on` is the host to use, in the place of any server.
    pub fn new(hosts: Operated, file: &Path, on: Option<String>) -> Result<Self> {
        if let Some(unknown) = on
            .as_ref()
            .filter(|host| !hosts.site.hosts.contains_key(*host))
        {
            let help = format!(
                "the hosts are: {}",
                Vec::from_iter(hosts.site.hosts.keys().cloned()).join(", ")
            );
            return Err(Error::new(
                ErrorCode::UnknownNode,
                format!("the site has no host `{unknown}`"),
                help,
            )
            .exit(Exit::Usage));
        }
        Ok(Self {
            hosts,
            file: file.to_owned(),
            on,
            last: Mutex::default(),
        })
    }

    /// A release before 1.2 has no verb `relay`.
    fn open(&self, host: &str) -> io::Result<(UnixStream, Child)> {
        let script = format!(
            "echo {}; quorate relay 2>/dev/null || exec socat - UNIX-CONNECT:{SOCKET}",
            MARKER.trim()
        );
        let (own, other) = UnixStream::pair()?;
        let child = command(&self.words(host, &["sh", "-c", &script]))
            .stdin(OwnedFd::from(other.try_clone()?))
            .stdout(OwnedFd::from(other))
            .stderr(Stdio::piped())
            .spawn()?;
        Ok((own, child))
    }

    /// Asks the hosts side by side. Returns the first with quorum, or else the first that has answered.
    fn ask(&self, hosts: &[&str], limit: Duration) -> Result<Answer> {
        let (sender, answers) = mpsc::channel();
        let (mut asked, mut failures) = (Vec::new(), Vec::new());
        for host in hosts {
            let opened = self
                .open(host)
                .and_then(|(socket, child)| Ok((socket.try_clone()?, socket, child)));
            let (mut theirs, socket, child) = match opened {
                Ok(opened) => opened,
                Err(error) => {
                    failures.push(format!("{host}: cannot run the remote shell: {error}"));
                    continue;
                }
            };
            let (sender, name) = (sender.clone(), (*host).to_owned());
            std::thread::spawn(move || {
                theirs.set_read_timeout(Some(limit)).ok()?;
                skip_login(&mut theirs).ok()?;
                let response = Client::over(theirs.try_clone().ok()?)
                    .ask(&Request::State)
                    .ok()?;
                let (state, local) = connection::decode(response).ok()?;
                theirs.set_read_timeout(None).ok()?;
                sender
                    .send(Answer {
                        host: name,
                        socket: theirs,
                        state,
                        local,
                    })
                    .ok()
            });
            asked.push((*host, socket, child));
        }
        drop(sender);
        let mut best = None::<Answer>;
        for answer in answers {
            let has_quorum = answer.local.has_quorum;
            best = best.filter(|_| !has_quorum).or(Some(answer));
            if has_quorum {
                break;
            }
        }
        for (host, socket, child) in asked {
            if best.as_ref().is_none_or(|best| best.host != host) {
                let _ = socket.shutdown(Shutdown::Both);
            }
            match best {
                Some(_) => reap(child),
                None => failures.push(format!(
                    "{host}: {}",
                    last_words(child).unwrap_or_else(|| "no answer".to_owned())
                )),
            }
        }
        best.ok_or_else(|| {
            let reason = format!("no daemon of {} answers:\n  {}", self.file.display(), failures.join("\n  "));
            let help = "if ssh fails, give its options before the verb, as for `up`; if the site is new or its daemons are stopped, run `quorate up`";
            Error::new(ErrorCode::DaemonUnreachable, reason, help).exit(Exit::NoDaemon)
        })
    }

    fn answer(&self) -> Result<Answer> {
        let last = || self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let known = last().clone().filter(|_| self.on.is_none());
        let again = known.and_then(|host| self.ask(&[&host], KNOWN_HOST_LIMIT).ok());
        let hosts = self
            .on
            .as_deref()
            .map_or_else(|| self.hosts.servers(), |host| vec![host]);
        let answer = again
            .filter(|answer| answer.local.has_quorum)
            .map_or_else(|| self.ask(&hosts, ANSWER_LIMIT), Ok)?;
        *last() = Some(answer.host.clone());
        Ok(answer)
    }

    /// The host that the operator has named, or else the database's writer, or else any server.
    fn chosen_host(&self) -> Result<String> {
        if let Some(host) = &self.on {
            return Ok(host.clone());
        }
        let answer = self.answer()?;
        Ok(writer(&answer.state).unwrap_or(answer.host))
    }
}

/// The host that takes the database's writes.
pub(crate) fn writer(state: &ClusterState) -> Option<String> {
    let is_writer = |agent: &str| ["galera-writer", "mariadb"].contains(&agent);
    let mut primitives = state.configuration.primitives();
    let resource = primitives.find(|primitive| {
        primitive.provider.as_deref() == Some("quorate")
            && primitive.agent.as_deref().is_some_and(is_writer)
    })?;
    Some(state.holders_of(&resource.id).next()?.0.0.clone())
}

impl Relay for Workstation {
    fn connect(&self) -> Result<UnixStream> {
        self.answer().map(|answer| answer.socket)
    }

    fn words(&self, node: &str, command: &[&str]) -> Vec<String> {
        // The PATH of a login depends on sshd and sudo, and may lack /usr/sbin.
        let env = [
            "env",
            "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
        ];
        self.hosts.words(node, &[&env, command].concat())
    }

    fn options(&self) -> Vec<String> {
        vec![
            "--site".to_owned(),
            self.file.to_string_lossy().into_owned(),
        ]
    }
}

/// `quorate relay`: connects standard input and output to a daemon's socket, until either side ends.
pub fn relay(socket: &Path) -> io::Result<()> {
    let mut from_daemon = UnixStream::connect(socket)?;
    let mut to_daemon = from_daemon.try_clone()?;
    std::thread::spawn(move || {
        let _ = io::copy(&mut io::stdin(), &mut to_daemon);
        to_daemon.shutdown(Shutdown::Both)
    });
    let (mut output, mut buffer) = (io::stdout(), vec![0; 64 << 10]);
    while let Ok(length @ 1..) = from_daemon.read(&mut buffer) {
        if output
            .write_all(&buffer[..length])
            .and_then(|()| output.flush())
            .is_err()
        {
            break;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_login_prints_is_skipped_and_nothing_more() {
        let text = format!("Welcome\n{MARKER}\0\0answer");
        let mut input = text.as_bytes();
        skip_login(&mut input).unwrap();
        assert_eq!(input, b"\0\0answer");
        assert!(skip_login(&mut &b"Permission denied"[..]).is_err());
    }
}
