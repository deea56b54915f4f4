//! For tests: a socket at which somebody answers as a daemon would.

use std::io::{Read, Write};
use std::os::unix::net::{UnixListener, UnixStream};

use quorate_core::api::admin::{LocalView, Request, Response};
use quorate_core::state::ClusterState;

use crate::cli::context::Context;

/// Answers for as long as it is there.
pub struct FakeDaemon {
    /// How to reach it.
    pub context: Context,
    _folder: tempfile::TempDir,
}

impl FakeDaemon {
    /// Gives these answers to each request, one connection after the other.
    pub fn start(mut answers: impl FnMut(&Request) -> Vec<Response> + Send + 'static) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let socket = folder.path().join("socket");
        let listener = UnixListener::bind(&socket).unwrap();
        std::thread::spawn(move || {
            for client in listener.incoming() {
                let mut client = client.unwrap();
                while let Some(request) = read(&mut client) {
                    for answer in answers(&request) {
                        let bytes = answer.encode();
                        let length = u32::try_from(bytes.len()).unwrap().to_be_bytes();
                        // Who has heard enough goes away.
                        let _ = client.write_all(&[&length, &bytes[..]].concat());
                    }
                }
            }
        });
        let context = Context {
            json: false,
            socket,
            yes: true,
            remote: None,
        };
        Self {
            context,
            _folder: folder,
        }
    }
}

fn read(client: &mut UnixStream) -> Option<Request> {
    let mut length = [0; 4];
    client.read_exact(&mut length).ok()?;
    let mut bytes = vec![0; u32::from_be_bytes(length) as usize];
    client.read_exact(&mut bytes).ok()?;
    Request::decode(&bytes).ok()
}

/// What it says when it is asked for the state.
pub fn shows(state: &ClusterState, local: &LocalView) -> Response {
    Response::State {
        state: state.encode(),
        local: local.clone(),
    }
}
