//! What tests over real links share.

use std::sync::{Arc, OnceLock};

use quorate_core::api::event::Link;
use quorate_core::base::level::Level;
use quorate_node::link::tls::{TlsConfigs, TlsHolder};
use quorate_node::link::{Hub, HubOptions, LinkEvents};

/// The hub of a node, for those whom it calls: it is there a moment after they are.
pub type Slot = Arc<OnceLock<Arc<Hub>>>;

/// Starts a hub on loopback. Gives it with the address where it listens.
pub async fn hub<E: LinkEvents + 'static>(
    name: &str,
    tls: TlsConfigs,
    events: impl FnOnce(Slot) -> E,
) -> (Arc<Hub>, String) {
    let slot = Slot::default();
    let options = HubOptions {
        name: name.into(),
        cluster: "test".into(),
        addresses: vec!["127.0.0.1:0".parse().unwrap()],
        detection_ms: 1000,
        speaks: Level::CURRENT,
    };
    let hub = Hub::start(options, TlsHolder::new(tls), Arc::new(events(slot.clone())));
    let _ = slot.set(hub.clone());
    loop {
        match hub.bound(Link(0)) {
            Some(address) => return (hub, address.to_string()),
            None => tokio::task::yield_now().await,
        }
    }
}
