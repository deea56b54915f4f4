//! The connection to a daemon, or to a CIB file in its place: blocking, one request, one or more responses.

use std::collections::VecDeque;
use std::io::{Read, Write};
use std::net::ToSocketAddrs;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::{Duration, Instant};

use quorate_core::api::admin::{LocalView, Request, Response};
use quorate_core::api::reason::RefusalCode;
use quorate_core::base::ids::{LogIndex, NodeName};
use quorate_core::state::ClusterState;
use quorate_node::config::{PORT, complete_address};
use quorate_node::remote::client::RemoteStream;
use quorate_status::unrecorded;

use crate::cib_file::{self, CibFile};
use crate::context::{Context, Remote};
use crate::error::{Error, ErrorCode, Exit, Result};

/// Longest response that a client accepts.
const RESPONSE_BYTES_MAX: usize = 64 << 20;

/// How long a request waits for a leader: a young cluster, or one that lost its leader, has one within this time or not
/// at all.
const ELECTION_MAX: Duration = Duration::from_secs(5);

/// An open connection to a daemon: the one of this host, or one over the network.
#[derive(Debug)]
pub struct Client {
    stream: Stream,
}

#[derive(Debug)]
enum Stream {
    Local(UnixStream),
    Remote(Box<RemoteStream>),
    /// No daemon: a file answers, and its responses wait here.
    File(&'static CibFile, VecDeque<u8>),
}

impl Read for Stream {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        match self {
            Self::Local(stream) => stream.read(buffer),
            Self::Remote(stream) => stream.read(buffer),
            Self::File(_, responses) => responses.read(buffer),
        }
    }
}

impl Write for Stream {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        match self {
            Self::Local(stream) => stream.write(bytes),
            Self::Remote(stream) => stream.write(bytes),
            Self::File(_, responses) => responses.write(bytes),
        }
    }
    fn flush(&mut self) -> std::io::Result<()> {
        match self {
            Self::Local(stream) => stream.flush(),
            Self::Remote(stream) => stream.flush(),
            Self::File(..) => Ok(()),
        }
    }
}

impl Client {
    /// Connects to the daemon of this host, or to the node that was named.
    pub fn connect(context: &Context) -> Result<Self> {
        if let Some(file) = cib_file::selected()? {
            let stream = Stream::File(file, VecDeque::new());
            return Ok(Self { stream });
        }
        match &context.remote {
            Some(Remote::Network {
                address,
                credentials,
            }) => return Self::connect_remote(address, credentials),
            Some(Remote::Site(relay)) => return relay.connect().map(Self::over),
            None => {}
        }
        let stream = UnixStream::connect(&context.socket).map_err(|e| {
            let socket = context.socket.display();
            let is_node = context.socket != Path::new(crate::context::SOCKET) || Path::new("/etc/quorate/node.toml").exists();
            let site_file = site_file_here().filter(|_| !is_node);
            let help = match e.kind() {
                std::io::ErrorKind::PermissionDenied => {
                    "run the command as root or as a member of the group `quorate`".to_owned()
                }
                _ if site_file.is_some() => {
                    format!("this machine is no node; to operate the site from here, add `--site {}`, or set QUORATE_SITE", quorate_shell::word(&site_file.unwrap_or_default()))
                }
                _ => "start the daemon with `systemctl start quorate`; `journalctl -u quorate` shows why it exited"
                    .to_owned(),
            };
            Error::new(ErrorCode::DaemonUnreachable, format!("cannot connect to the local daemon at {socket}: {e}"), help)
                .exit(Exit::NoDaemon)
        })?;
        Ok(Self {
            stream: Stream::Local(stream),
        })
    }

    /// Uses a connection to a daemon's socket.
    #[must_use]
    pub fn over(stream: UnixStream) -> Self {
        Self {
            stream: Stream::Local(stream),
        }
    }

    fn connect_remote(address: &str, file: &std::path::Path) -> Result<Self> {
        let credentials = std::fs::read_to_string(file).map_err(|e| {
            Error::new(
                ErrorCode::Io,
                format!("cannot read {}: {e}", file.display()),
                "give --credentials the file that `quorate client add` created",
            )
            .exit(Exit::Usage)
        })?;
        let mut refusals = Vec::new();
        for found in addresses(address)? {
            match RemoteStream::connect(&found, &credentials) {
                Ok(stream) => {
                    return Ok(Self {
                        stream: Stream::Remote(Box::new(stream)),
                    });
                }
                Err(why) => refusals.push(format!("cannot connect to the node at {found}: {why}")),
            }
        }
        Err(Error::new(ErrorCode::DaemonUnreachable,
            refusals.join("; "),
            "try another node of the cluster; to create new credentials, run `quorate client add` on a server",
        )
        .exit(Exit::NoDaemon))
    }

    /// Limits how long a read may take; `None` waits for ever.
    pub fn timeout(&self, limit: Option<Duration>) {
        // Only a zero duration is refused.
        match &self.stream {
            Stream::Local(stream) => {
                let _ = stream.set_read_timeout(limit);
            }
            Stream::Remote(stream) => stream.timeout(limit),
            Stream::File(..) => {}
        }
    }

    /// Asks, and gives the first response; a refusal becomes an error. A cluster that elects is given time for it.
    pub fn ask(&mut self, request: &Request) -> Result<Response> {
        let begun = Instant::now();
        loop {
            self.send(request)?;
            match self.next()? {
                response
                    if response.refusal().is_some_and(RefusalCode::is_transient)
                        && begun.elapsed() < ELECTION_MAX =>
                {
                    std::thread::sleep(Duration::from_millis(100));
                }
                response => {
                    // A token that nobody reads was made for nothing.
                    if let Response::Done { text, .. } = &response
                        && !matches!(request, Request::Token { .. })
                    {
                        crate::output::done(text);
                    }
                    return accepted(response);
                }
            }
        }
    }

    /// Sends a request.
    pub fn send(&mut self, request: &Request) -> Result<()> {
        let bytes = match &self.stream {
            Stream::File(file, _) => file.answer(request)?.encode(),
            _ => minicbor::to_vec(request).expect("writing to memory cannot fail"),
        };
        let length = u32::try_from(bytes.len())
            .map_err(|_| Error::new(ErrorCode::Protocol, "the request is larger than 4 GiB", ""))?;
        let mut frame = length.to_be_bytes().to_vec();
        frame.extend_from_slice(&bytes);
        let sent = self.stream.write_all(&frame);
        match sent.and_then(|()| self.stream.flush()) {
            // Who may not ask is told so at once, and the connection is closed.
            Err(e) if e.kind() == std::io::ErrorKind::BrokenPipe => match self.next() {
                Ok(refusal @ Response::Refused { .. }) => accepted(refusal).map(drop),
                _ => Err(gone(e)),
            },
            sent => sent.map_err(gone),
        }
    }

    /// Waits for the next response; a refusal becomes an error.
    pub fn receive(&mut self) -> Result<Response> {
        self.next().and_then(accepted)
    }

    fn next(&mut self) -> Result<Response> {
        // A file does not change while a client waits.
        if let Stream::File(file, responses) = &self.stream
            && responses.is_empty()
        {
            return Err(file.needs_cluster());
        }
        let mut length = [0; 4];
        self.stream.read_exact(&mut length).map_err(gone)?;
        let length = u32::from_be_bytes(length) as usize;
        if length > RESPONSE_BYTES_MAX {
            return Err(Error::new(
                ErrorCode::Protocol,
                format!("the daemon's response is too large ({length} bytes)"),
                "",
            ));
        }
        let mut bytes = vec![0; length];
        self.stream.read_exact(&mut bytes).map_err(gone)?;
        minicbor::decode(&bytes).map_err(|e| {
            Error::new(
                ErrorCode::Protocol,
                format!("cannot decode the daemon's response: {e}"),
                "check with `quorate version` whether the daemon runs another version; \
                 `systemctl reload quorate` restarts it without affecting resources",
            )
        })
    }
}

/// The name of a site file in the working directory. `blueprint` writes its secrets beside it.
fn site_file_here() -> Option<String> {
    let names = std::fs::read_dir(".")
        .ok()?
        .take(1000)
        .filter_map(|entry| entry.ok()?.file_name().into_string().ok());
    let of_secrets =
        names.filter_map(|name| Some(format!("{}.toml", name.strip_suffix(".secrets.toml")?)));
    ["site.toml".to_owned()]
        .into_iter()
        .chain(of_secrets)
        .find(|name| Path::new(name).is_file())
}

/// Asks the daemon of this host for the state.
pub fn fetch(context: &Context) -> Result<(ClusterState, LocalView)> {
    decode(Client::connect(context)?.ask(&Request::State)?)
}

/// How long a node may take to apply what is in the log.
const APPLIED_WITHIN: Duration = Duration::from_secs(30);

/// A socket's clock may be early by so much.
const SOCKET_CLOCK: Duration = Duration::from_millis(20);

/// The state as soon as the daemon of this host has applied that entry: it may lag behind the node that has answered.
pub fn fetch_applied(context: &Context, index: LogIndex) -> Result<(ClusterState, LocalView)> {
    let has_it = |state: &ClusterState, _: &LocalView| state.applied >= index;
    wait_for(context, APPLIED_WITHIN, &has_it)?.ok_or_else(|| {
        Error::new(
            ErrorCode::NotCaughtUp,
            format!(
                "this node did not catch up with the cluster within {} s",
                APPLIED_WITHIN.as_secs()
            ),
            "check `quorate status`, then retry",
        )
    })
}

/// The first state of which that is true; none where the time is over before.
pub fn wait_for(
    context: &Context,
    limit: Duration,
    is_it: &dyn Fn(&ClusterState, &LocalView) -> bool,
) -> Result<Option<(ClusterState, LocalView)>> {
    let end = Instant::now() + limit;
    let mut client = Client::connect(context)?;
    client.send(&Request::Watch)?;
    loop {
        let left = end.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return Ok(None);
        }
        client.timeout(Some(left + SOCKET_CLOCK));
        match client.receive() {
            Ok(response) => {
                let (state, local) = decode(response)?;
                if is_it(&state, &local) {
                    return Ok(Some((state, local)));
                }
            }
            // Nothing has changed meanwhile.
            Err(_) if Instant::now() >= end => return Ok(None),
            Err(error) => return Err(error),
        }
    }
}

/// Unpacks a `State` response. Without quorum, the state is completed with what the answering node knows about itself.
pub fn decode(response: Response) -> Result<(ClusterState, LocalView)> {
    match response {
        Response::State { state, local } => ClusterState::decode(&state)
            .map(|state| (unrecorded::added(state, &local), local))
            .map_err(|e| Error::new(ErrorCode::Protocol, e.to_string(), "").exit(Exit::Failed)),
        other => Err(unexpected(&other)),
    }
}

/// Turns a refusal into an error.
pub(crate) fn accepted(response: Response) -> Result<Response> {
    let known = response.refusal().map(|code| code.as_str().to_owned());
    match response {
        Response::Refused { reason, help, code } => Err(Error {
            code: code
                .or(known)
                .unwrap_or_else(|| ErrorCode::Refused.as_str().to_owned()),
            ..Error::new(ErrorCode::Refused, reason, help)
        }),
        response => Ok(response),
    }
}

/// The numeric addresses of the node that an operator names. Heartbeat links have to be numeric; his name may resolve
/// differently tomorrow, and he will notice.
fn addresses(text: &str) -> Result<Vec<String>> {
    if let Ok(address) = complete_address(text) {
        return Ok(vec![address]);
    }
    let (name, port) = match text.rsplit_once(':') {
        Some((name, port)) => (name, port.parse::<u16>().ok()),
        None => (text, Some(PORT)),
    };
    let help = "use NAME:PORT or ADDRESS:PORT of any node of the cluster";
    let Some(port) = port else {
        return Err(
            Error::new(ErrorCode::Usage, format!("invalid port in `{text}`"), help)
                .exit(Exit::Usage),
        );
    };
    let found = (name, port).to_socket_addrs().map_err(|why| {
        Error::new(
            ErrorCode::UnknownHost,
            format!("cannot resolve the host name `{name}`: {why}"),
            help,
        )
        .exit(Exit::NoDaemon)
    })?;
    Ok(found.map(|address| address.to_string()).collect())
}

/// Who asks, for the ledger: the user (also behind sudo) and the host.
pub fn who() -> String {
    let user = std::env::var("SUDO_USER")
        .or_else(|_| std::env::var("USER"))
        .unwrap_or_else(|_| "root".to_owned());
    format!("{user}@{}", crate::host::host_name())
}

/// The node that was named, or the one that the daemon of this host is.
pub fn node_or_own(context: &Context, named: Option<String>) -> Result<NodeName> {
    if let Some(name) = named {
        return Ok(NodeName(name));
    }
    match Client::connect(context)?.ask(&Request::State)? {
        Response::State { local, .. } => Ok(NodeName(local.name)),
        other => Err(unexpected(&other)),
    }
}

/// A response that does not belong to the request.
pub fn unexpected(response: &Response) -> Error {
    let text: String = format!("{response:?}").chars().take(200).collect();
    Error::new(
        ErrorCode::Protocol,
        format!("unexpected response from the daemon: {text}"),
        "check with `quorate version` whether the daemon runs another version; `systemctl reload \
         quorate` restarts it without affecting resources",
    )
}

/// Nobody is asked to confirm what cannot be done.
pub fn must_be_member(context: &Context, node: &str) -> Result<NodeName> {
    let (state, _) = fetch(context)?;
    if let Some(member) = quorate_core::state::facts::member_named(&state, node) {
        return Ok(member.clone());
    }
    let names: Vec<&str> = state.members.keys().map(|name| name.0.as_str()).collect();
    Err(Error::new(
        ErrorCode::UnknownNode,
        format!("unknown node `{node}`"),
        format!("the nodes are: {}", names.join(", ")),
    ))
}

/// Asks for a change and tells what was done.
pub fn change(context: &Context, request: &Request) -> Result {
    match Client::connect(context)?.ask(request)? {
        Response::Done { text, index } => {
            if context.json {
                println!("{}", serde_json::json!({"done": text, "index": index.0}));
            } else {
                println!("{text}");
            }
            Ok(Exit::Done)
        }
        other => Err(unexpected(&other)),
    }
}

#[allow(clippy::needless_pass_by_value, reason = "for `map_err`")]
fn gone(e: std::io::Error) -> Error {
    if matches!(
        e.kind(),
        std::io::ErrorKind::WouldBlock | std::io::ErrorKind::TimedOut
    ) {
        return Error::new(
            ErrorCode::OutcomeUnknown,
            "timed out waiting for the daemon",
            "A change may still have been applied. Check `quorate status` and `journalctl -u \
             quorate` before you retry.",
        )
        .exit(Exit::NoDaemon);
    }
    Error::new(
        ErrorCode::OutcomeUnknown,
        format!("lost the connection to the daemon: {e}"),
        "A change may still have been applied. Check `quorate status` and `journalctl -u \
         quorate` before you retry.",
    )
    .exit(Exit::NoDaemon)
}
