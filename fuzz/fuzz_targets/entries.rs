#![no_main]
//! Log entries, messages between managers, snapshots.

use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    let _ = quorate_core::state::entry::Entry::decode(bytes);
    let _ = quorate_core::api::message::Message::decode(bytes);
    let _ = quorate_core::state::ClusterState::decode(bytes);
    // What it says of a snapshot's size is asked before anything is decoded.
    let _ = quorate_core::engine::wire::extent::refuses(1 << 20, bytes);
    let _ = minicbor::decode::<quorate_core::api::admin::Request>(bytes);
});
