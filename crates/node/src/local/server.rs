//! Serves the local socket. A connection asks one request after the other; a watch has many responses.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use quorate_core::api::admin::{Request, Response};
use quorate_core::api::event::Event;
use quorate_core::base::ids::ClientId;
use rustix::fs::{Gid, chown};
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::watch;

use super::{frame, group};
use crate::files::FileError;

/// Most connections at once.
const CONNECTIONS_MAX: usize = 256;
/// A response that cannot be written in this time ends the connection.
const WRITE_LIMIT: Duration = Duration::from_secs(30);

type Waiting = BTreeMap<ClientId, watch::Sender<Option<Arc<Response>>>>;

/// Those who wait for responses.
#[derive(Debug)]
pub struct Clients {
    waiting: Mutex<Waiting>,
    next: AtomicU64,
    events: std::sync::mpsc::Sender<Event>,
}

/// What a client gets to hear. A newer response takes the place of one that was not fetched yet: who watches wants to know
/// how things stand, and one who reads slowly must not fill the memory.
#[derive(Debug)]
pub struct Responses(watch::Receiver<Option<Arc<Response>>>);

impl Responses {
    /// The newest one, once; `None`: there will be no more.
    pub async fn recv(&mut self) -> Option<Arc<Response>> {
        self.0.changed().await.ok()?;
        self.0.borrow_and_update().clone()
    }

    /// The same for a client on the other end of a connection; `None` also when it closed that, or speaks out of turn: a
    /// connection that nobody reads would be kept until there is something to say.
    pub async fn recv_for<R: AsyncRead + Unpin>(
        &mut self,
        client: &mut R,
    ) -> Option<Arc<Response>> {
        tokio::select! {
            response = self.recv() => response,
            _ = client.read_u8() => None,
        }
    }
}

impl Clients {
    /// None yet. Requests go to `events`.
    #[must_use]
    pub fn new(events: std::sync::mpsc::Sender<Event>) -> Self {
        Self {
            waiting: Mutex::default(),
            next: AtomicU64::new(1),
            events,
        }
    }

    /// Passes a request to the core; responses come through the receiver.
    #[must_use]
    pub fn ask(&self, request: Request) -> (ClientId, Responses) {
        let id = ClientId(self.next.fetch_add(1, Ordering::Relaxed));
        let (sender, receiver) = watch::channel(None);
        self.lock().insert(id, sender);
        // The core being gone, the process ends; the receiver sees nothing more.
        let _ = self.events.send(Event::Client { id, request });
        (id, Responses(receiver))
    }

    /// Nobody waits for this one any more.
    pub fn gone(&self, id: ClientId) {
        if self.lock().remove(&id).is_some() {
            let _ = self.events.send(Event::ClientGone(id));
        }
    }

    /// The core's answer.
    pub fn reply(&self, id: ClientId, response: Response) {
        if let Some(sender) = self.lock().get(&id) {
            sender.send_replace(Some(Arc::new(response)));
        }
    }

    /// After a response that is the last.
    fn done(&self, id: ClientId) {
        self.lock().remove(&id);
    }

    fn lock(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Opens the socket for root and the group, and serves it for ever.
pub fn serve(path: &Path, clients: Arc<Clients>) -> Result<(), FileError> {
    let failed = |e| FileError::new("cannot open the socket", path, e);
    // Ours alone by the store's lock: what is there is a leftover.
    let _ = std::fs::remove_file(path);
    let listener = UnixListener::bind(path).map_err(failed)?;
    let mode = match group::number() {
        Some(number) => {
            chown(path, None, Some(Gid::from_raw(number))).map_err(|e| failed(e.into()))?;
            0o660
        }
        None => 0o600,
    };
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode)).map_err(failed)?;
    let slots = Arc::new(tokio::sync::Semaphore::new(CONNECTIONS_MAX));
    tokio::spawn(async move {
        loop {
            let slot = slots
                .clone()
                .acquire_owned()
                .await
                .expect("the semaphore is never closed");
            let Ok((stream, _)) = listener.accept().await else {
                tokio::time::sleep(Duration::from_millis(100)).await;
                continue;
            };
            let clients = clients.clone();
            tokio::spawn(async move {
                // A client that went away is no event worth a message.
                let _ = connection(stream, &clients).await;
                drop(slot);
            });
        }
    });
    Ok(())
}

fn may_ask(stream: &UnixStream) -> Result<(), String> {
    let peer = stream.peer_cred().map_err(|e| e.to_string())?;
    let own = rustix::process::geteuid().as_raw();
    if group::may_ask(peer.uid(), peer.gid(), own) {
        return Ok(());
    }
    Err(format!(
        "user {} is neither root nor in the group `{}`",
        peer.uid(),
        group::GROUP
    ))
}

async fn connection(stream: UnixStream, clients: &Clients) -> std::io::Result<()> {
    let permission = may_ask(&stream);
    let (mut reader, mut writer) = stream.into_split();
    if let Err(reason) = permission {
        let help = "run the command as root, or add the user to that group".to_owned();
        return respond(
            &mut writer,
            &Response::Refused {
                reason,
                help,
                code: None,
            },
        )
        .await;
    }
    loop {
        let bytes = match frame::read(&mut reader, frame::REQUEST_BYTES_MAX).await {
            Ok(Some(bytes)) => bytes,
            Ok(None) => return Ok(()),
            Err(e) => {
                let help = "send a smaller request".to_owned();
                respond(
                    &mut writer,
                    &Response::Refused {
                        reason: e.to_string(),
                        help,
                        code: None,
                    },
                )
                .await?;
                return Err(e);
            }
        };
        let Ok(request) = Request::decode(&bytes) else {
            let reason = "the daemon cannot decode the request".to_owned();
            let help = "the client and daemon versions differ; restart the daemon with `systemctl \
                        reload quorate` (resources are not affected)"
                .to_owned();
            respond(
                &mut writer,
                &Response::Refused {
                    reason,
                    help,
                    code: None,
                },
            )
            .await?;
            continue;
        };
        converse(&mut reader, &mut writer, clients, request).await?;
    }
}

/// One request and its responses.
async fn converse(
    reader: &mut OwnedReadHalf,
    writer: &mut OwnedWriteHalf,
    clients: &Clients,
    request: Request,
) -> std::io::Result<()> {
    let is_watch = matches!(request, Request::Watch);
    let (id, mut responses) = clients.ask(request);
    loop {
        let Some(response) = responses.recv_for(reader).await else {
            clients.gone(id);
            return Err(std::io::ErrorKind::ConnectionAborted.into());
        };
        let is_refusal = matches!(*response, Response::Refused { .. });
        if let Err(e) = respond(writer, &response).await {
            clients.gone(id);
            return Err(e);
        }
        if !is_watch || is_refusal {
            clients.done(id);
            return Ok(());
        }
    }
}

async fn respond(writer: &mut OwnedWriteHalf, response: &Response) -> std::io::Result<()> {
    tokio::time::timeout(WRITE_LIMIT, frame::write(writer, &response.encode()))
        .await
        .map_err(|_| std::io::Error::from(std::io::ErrorKind::TimedOut))?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn who_reads_slowly_gets_the_newest_and_then_the_end() {
        let (events, _inbox) = std::sync::mpsc::channel();
        let clients = Clients::new(events);
        let (id, mut responses) = clients.ask(Request::Watch);
        for number in 0..100 {
            clients.reply(id, Response::Value(Some(number.to_string())));
        }
        clients.done(id);
        let newest = Response::Value(Some("99".to_owned()));
        assert_eq!(responses.recv().await.as_deref(), Some(&newest));
        assert_eq!(responses.recv().await, None);
    }
}
