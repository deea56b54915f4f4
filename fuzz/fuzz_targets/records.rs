#![no_main]
//! What the log's plain entries hold, and the engine's part of a snapshot: both come from peers.

use libfuzzer_sys::fuzz_target;
use quorate_core::engine::consensus::saved::SnapshotContent;
use quorate_core::engine::wire::entry::Record;

fuzz_target!(|bytes: &[u8]| {
    if let Ok(record) = Record::decode(bytes) {
        assert_eq!(
            Record::decode(&record.encode()).expect("our own encoding is read"),
            record
        );
    }
    if let Ok(content) = minicbor::decode::<SnapshotContent>(bytes) {
        let again = minicbor::to_vec(&content).expect("encoding into memory");
        assert_eq!(
            minicbor::decode::<SnapshotContent>(&again).expect("our own encoding is read"),
            content
        );
    }
});
