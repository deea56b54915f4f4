//! Operators on other machines: what ends their connections.

use crate::common;

use std::io::{Read, Write};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};

use quorate_core::api::admin::{LocalView, Request, Response};
use quorate_core::api::event::{Event, Link};
use quorate_core::base::ids::{ClientId, NodeName};
use quorate_core::state::ClusterState;
use quorate_node::clock;
use quorate_node::link::tls::{Identity, TlsConfigs};
use quorate_node::link::{Hub, LinkEvents};
use quorate_node::local::Clients;
use quorate_node::pki::authority::{Authority, NODE_DAYS};
use quorate_node::remote::client::RemoteStream;
use quorate_node::remote::role::{Operator, Role};
use quorate_node::remote::server::serve;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;

struct Door {
    clients: Arc<Clients>,
    hub: common::Slot,
}

impl LinkEvents for Door {
    fn frame(&self, _: &NodeName, _: Link, _: Vec<u8>) {}
    fn join(&self, _: TlsStream<TcpStream>) {}
    fn client(&self, stream: TlsStream<TcpStream>, operator: Operator) {
        let hub = self.hub.wait().clone();
        tokio::spawn(serve(stream, operator, self.clients.clone(), hub));
    }
    fn log_info(&self, _: String) {}
    fn log_warn(&self, _: String) {}
}

/// What the core hears of watches; it answers everything else with an empty state.
#[derive(Debug, PartialEq)]
enum Watch {
    Begins(ClientId),
    Ends(ClientId),
}

/// A node whose core is played by a thread.
struct Node {
    hub: Arc<Hub>,
    clients: Arc<Clients>,
    watches: Receiver<Watch>,
    address: String,
    credentials: String,
}

fn state() -> Response {
    Response::State {
        state: ClusterState::default().encode(),
        local: LocalView::default(),
    }
}

fn configs(authority: &Authority) -> TlsConfigs {
    let (certificate_pem, key_pem) = authority.issue("n1", clock::wall_s(), NODE_DAYS).unwrap();
    let identity = Identity {
        authority_pem: authority.certificate_pem().to_owned(),
        certificate_pem,
        lasting_pem: None,
        key_pem,
    };
    TlsConfigs::new(&identity).unwrap()
}

impl Node {
    async fn start() -> Self {
        let (events, inbox) = channel();
        let clients = Arc::new(Clients::new(events));
        let core = clients.clone();
        let (tell, watches) = channel();
        std::thread::spawn(move || {
            let mut watching = Vec::new();
            while let Ok(event) = inbox.recv() {
                match event {
                    Event::Client {
                        id,
                        request: Request::Watch,
                    } => {
                        watching.push(id);
                        let _ = tell.send(Watch::Begins(id));
                    }
                    Event::Client { id, .. } => core.reply(id, state()),
                    Event::ClientGone(id) if watching.contains(&id) => {
                        let _ = tell.send(Watch::Ends(id));
                    }
                    _ => {}
                }
            }
        });
        let authority = Authority::create("test", clock::wall_s()).unwrap();
        let issued = authority.issue_client("ann", Role::Read, clock::wall_s(), 90);
        let (certificate, key) = issued.unwrap();
        let door = |hub| Door {
            clients: clients.clone(),
            hub,
        };
        let (hub, address) = common::hub("n1", configs(&authority), door).await;
        Self {
            hub,
            clients,
            watches,
            address,
            credentials: format!("{certificate}{key}{}", authority.certificate_pem()),
        }
    }

    fn connect(&self) -> RemoteStream {
        RemoteStream::connect(&self.address, &self.credentials).unwrap()
    }
}

fn send(stream: &mut RemoteStream, request: &Request) {
    let bytes = request.encode();
    let length = u32::try_from(bytes.len()).unwrap();
    let message = [&length.to_be_bytes()[..], &bytes].concat();
    stream.write_all(&message).unwrap();
    stream.flush().unwrap();
}

fn receive(stream: &mut RemoteStream) -> Response {
    let mut length = [0; 4];
    stream.read_exact(&mut length).unwrap();
    let mut bytes = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut bytes).unwrap();
    Response::decode(&bytes).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_connection_ends_with_what_let_it_in() {
    let node = Node::start().await;
    let (mut asks, mut watches) = (node.connect(), node.connect());
    send(&mut asks, &Request::State);
    assert_eq!(receive(&mut asks), state());
    send(&mut watches, &Request::Watch);
    let Ok(Watch::Begins(id)) = node.watches.recv() else {
        panic!("no watch begins");
    };
    node.clients.reply(id, state());
    assert_eq!(receive(&mut watches), state());

    let own = CertificateDer::from_pem_slice(node.credentials.as_bytes()).unwrap();
    let present = node.hub.tls().get();
    assert!(present.admits(&own, clock::wall_s() + 89 * 86_400));
    assert!(!present.admits(&own, clock::wall_s() + 91 * 86_400));

    let another = Authority::create("test", clock::wall_s()).unwrap();
    node.hub.tls().replace(configs(&another));
    send(&mut asks, &Request::State);
    node.clients.reply(id, state());
    for stream in [&mut asks, &mut watches] {
        let said = receive(stream);
        assert!(
            said.refusal() == Some(quorate_core::api::reason::RefusalCode::OperatorExpired),
            "{said:?}"
        );
        assert_eq!(stream.read(&mut [0]).unwrap(), 0, "it is closed");
    }
}

/// It would keep its place until something changes in the cluster.
#[tokio::test(flavor = "multi_thread")]
async fn a_watch_ends_when_nobody_is_there_any_more() {
    let node = Node::start().await;
    let mut watches = node.connect();
    send(&mut watches, &Request::Watch);
    let Ok(Watch::Begins(id)) = node.watches.recv() else {
        panic!("no watch begins");
    };
    drop(watches);
    assert_eq!(node.watches.recv(), Ok(Watch::Ends(id)));
}
