#![no_main]
//! A store whose checksums are right, and whose records and entries may be anything: another version's, or made by hand.

use libfuzzer_sys::fuzz_target;
use quorate_core::engine::consensus::saved;
use quorate_core::api::batch::Saved;

const KEYS: [&str; 5] = ["disk", "starts", "hard", "configuration", "snapshot"];

// The first entry's index, the records in the order of their keys, and the entries: each one item of CBOR.
fuzz_target!(|bytes: &[u8]| {
    let mut input = minicbor::Decoder::new(bytes);
    let Ok(first) = input.u32() else {
        return;
    };
    let mut items = std::iter::from_fn(|| {
        let from = input.position();
        input.skip().ok()?;
        Some(bytes.get(from..input.position())?.to_vec())
    });
    let keys = KEYS.into_iter().map(str::to_owned);
    let _ = saved::decode(&Saved {
        records: keys.zip(&mut items).collect(),
        first: first.into(),
        entries: items.collect(),
    });
});
