//! A directory on another host: the service there, and its client.
//!
//! Each request has a [`Channel`] connection of its own. An empty frame ends a file.

use std::io::{self, Read};
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::directory::Directory;
use super::{Listing, Store, Upload};
use crate::channel::{
    Channel, Incoming, Outgoing, receive, receive_json, send, send_json, set_limit,
};
use crate::config::StoreConfig;
use crate::{Error, Result, cannot};

/// The name in the certificate. It has the protocol's version.
const NAME: &str = "v1.quorate-backup";

const DATA_BYTES_MAX: usize = 1 << 20;
/// The service confirms an upload after this many frames, so that a failure ends it early.
const FRAMES_PER_ANSWER: u64 = 64;
const ANSWER_LIMIT: Duration = Duration::from_secs(30);
/// A backup can wait this long for a lock, and a restore for one statement.
const CLIENT_LIMIT: Duration = Duration::from_secs(6 * 3600);

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Request {
    List,
    Open(String),
    Create(String),
    Remove(Vec<String>),
}

type Answer<T> = std::result::Result<T, String>;

fn credentials(secret_file: &Path) -> Result<Channel> {
    let secret = std::fs::read(secret_file).map_err(cannot("read", secret_file))?;
    Channel::new(NAME, &secret)
}

/// Serves a directory. It returns only if it cannot start.
pub fn serve(config: &StoreConfig) -> Result {
    let listener = TcpListener::bind(config.address)
        .map_err(|error| Error::failed(format!("cannot listen on {}: {error}", config.address)))?;
    accept(&listener, &config.path, &config.secret_file)
}

fn accept(listener: &TcpListener, path: &Path, secret_file: &Path) -> Result {
    let directory = Directory(path.to_owned());
    credentials(secret_file)?.serve(listener, &|stream| attend(stream, &directory))
}

fn attend(stream: &mut Incoming, directory: &Directory) -> io::Result<()> {
    fn answer<T: Serialize>(stream: &mut Incoming, result: Result<T>) -> io::Result<()> {
        send_json(stream, &result.map_err(|error| error.message))
    }
    let request = receive_json(stream)?;
    set_limit(&stream.sock, CLIENT_LIMIT)?;
    match request {
        Request::List => answer(stream, directory.list()),
        Request::Remove(names) => answer(stream, directory.remove(&names)),
        Request::Open(name) => {
            let mut file = match directory.open(&name) {
                Ok(file) => file,
                Err(error) => return answer::<()>(stream, Err(error)),
            };
            answer(stream, Ok(()))?;
            let mut buffer = vec![0; DATA_BYTES_MAX];
            loop {
                let count = file.read(&mut buffer)?;
                send(stream, &buffer[..count])?;
                if count == 0 {
                    return Ok(());
                }
            }
        }
        Request::Create(name) => {
            let (mut upload, mut frame, mut count) = (directory.create(&name), Vec::new(), 0);
            loop {
                receive(stream, &mut frame)?;
                if frame.is_empty() {
                    return answer(stream, upload.and_then(Upload::commit));
                }
                upload = upload.and_then(|mut it| it.write(&frame).map(|()| it));
                count += 1;
                if count % FRAMES_PER_ANSWER == 0 {
                    answer(stream, upload.as_ref().map(drop).map_err(Error::clone))?;
                }
            }
        }
    }
}

#[derive(Clone)]
pub struct Client {
    host: String,
    address: SocketAddr,
    channel: Channel,
}

struct Call {
    client: Client,
    stream: Outgoing,
    /// An upload's frames so far.
    count: u64,
    /// A download's last frame, and whether it was the empty one.
    frame: io::Cursor<Vec<u8>>,
    has_ended: bool,
}

impl Client {
    pub fn new(host: String, address: SocketAddr, secret_file: &Path) -> Result<Self> {
        let channel = credentials(secret_file)?;
        Ok(Self {
            host,
            address,
            channel,
        })
    }

    fn unreachable(&self, error: &io::Error) -> Error {
        let Self { host, address, .. } = self;
        let cause = crate::channel::cause(error);
        Error::failed(format!(
            "cannot reach the destination on {host} ({address}): {cause}"
        ))
        .help(format!(
            "run `systemctl status quorate-backup-store` on {host}"
        ))
    }

    fn call(&self, request: &Request) -> Result<Call> {
        let connect = || {
            let mut stream = self.channel.connect(self.address, ANSWER_LIMIT)?;
            send_json(&mut stream, request).map(|()| stream)
        };
        Ok(Call {
            stream: connect().map_err(|error| self.unreachable(&error))?,
            client: self.clone(),
            count: 0,
            frame: io::Cursor::default(),
            has_ended: false,
        })
    }
}

impl Call {
    fn answer<T: DeserializeOwned>(&mut self) -> Result<T> {
        let answer: Answer<T> =
            receive_json(&mut self.stream).map_err(|error| self.client.unreachable(&error))?;
        answer.map_err(|message| Error::failed(format!("{}: {message}", self.client.host)))
    }

    fn send(&mut self, bytes: &[u8]) -> Result {
        send(&mut self.stream, bytes).map_err(|error| self.client.unreachable(&error))
    }
}

impl Store for Client {
    fn list(&self) -> Result<Listing> {
        self.call(&Request::List)?.answer()
    }

    fn open(&self, name: &str) -> Result<Box<dyn Read + Send>> {
        let mut call = self.call(&Request::Open(name.to_owned()))?;
        call.answer::<()>()?;
        Ok(Box::new(call))
    }

    fn create(&self, name: &str) -> Result<Box<dyn Upload>> {
        Ok(Box::new(self.call(&Request::Create(name.to_owned()))?))
    }

    fn remove(&self, names: &[String]) -> Result {
        self.call(&Request::Remove(names.to_vec()))?.answer()
    }
}

impl Read for Call {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if !self.has_ended && self.frame.position() >= self.frame.get_ref().len() as u64 {
            receive(&mut self.stream, self.frame.get_mut())
                .map_err(|error| io::Error::other(self.client.unreachable(&error).message))?;
            self.frame.set_position(0);
            self.has_ended = self.frame.get_ref().is_empty();
        }
        self.frame.read(buffer)
    }
}

impl Upload for Call {
    fn write(&mut self, bytes: &[u8]) -> Result {
        for part in bytes.chunks(DATA_BYTES_MAX) {
            self.send(part)?;
            self.count += 1;
            if self.count.is_multiple_of(FRAMES_PER_ANSWER) {
                self.answer::<()>()?;
            }
        }
        Ok(())
    }

    fn commit(mut self: Box<Self>) -> Result {
        self.send(&[])?;
        self.answer()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Clients with the right and a wrong secret. The directory `files` is served.
    fn clients(root: &Path) -> [Client; 2] {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (address, files) = (listener.local_addr().unwrap(), root.join("files"));
        std::fs::create_dir(&files).unwrap();
        let clients = ["right", "wrong"].map(|name| {
            std::fs::write(root.join(name), name).unwrap();
            Client::new("t1".into(), address, &root.join(name)).unwrap()
        });
        let secret = root.join("right");
        std::thread::spawn(move || accept(&listener, &files, &secret));
        clients
    }

    #[test]
    fn a_file_appears_only_at_its_commit() {
        let root = tempfile::tempdir().unwrap();
        let [client, _] = clients(root.path());
        let mut upload = client.create("a").unwrap();
        (0..200).for_each(|byte| upload.write(&[byte; 1000]).unwrap());
        assert!(!client.list().unwrap().contains_key("a"));
        upload.commit().unwrap();
        let mut abandoned = client.create("a").unwrap();
        abandoned.write(b"other").unwrap();
        drop(abandoned);
        let mut bytes = Vec::new();
        client.open("a").unwrap().read_to_end(&mut bytes).unwrap();
        assert!(bytes.into_iter().eq((0..200).flat_map(|it| [it; 1000])));
        client.remove(&["a".into(), "none".into()]).unwrap();
        assert!(client.open("a").is_err());
    }

    #[test]
    fn a_wrong_secret_and_a_path_are_refused() {
        let root = tempfile::tempdir().unwrap();
        let [client, stranger] = clients(root.path());
        assert!(stranger.list().is_err());
        assert!(client.open("../right").is_err());
        assert!(client.create("../new").unwrap().commit().is_err());
    }
}
