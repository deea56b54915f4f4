//! Frames as the next version of the tests sends them: with more in them than this one knows. A frame has no level: whoever was away
//! while the cluster's rose must still understand why it is turned away. So fields and kinds are added only, and who does not know them
//! goes on without.

use minicbor::data::Type;
use minicbor::{Decoder, Encoder};

use super::Frame;
use crate::base::cbor;

/// The number of what is added: greater than any that has a meaning.
const NUMBER: u8 = 200;
/// What is added.
const CONTENT: &str = "of the next version";

/// A frame with a field more in each of its structures.
pub fn extended(frame: &[u8]) -> Vec<u8> {
    add_fields(frame).expect("our own encoding is read")
}

fn add_fields(frame: &[u8]) -> Result<Vec<u8>, minicbor::decode::Error> {
    const WRITTEN: &str = "writing into memory cannot fail";
    let mut decoder = Decoder::new(frame);
    let mut more = Vec::with_capacity(2 * frame.len());
    // What a list or a structure holds follows its head: no nesting has to be kept in mind.
    while decoder.position() < frame.len() {
        let from = decoder.position();
        match decoder.datatype()? {
            Type::Map => {
                let fields = decoder.map()?.unwrap_or(0);
                let mut encoder = Encoder::new(&mut more);
                encoder.map(fields + 1).expect(WRITTEN);
                encoder.u8(NUMBER).expect(WRITTEN);
                encoder.str(CONTENT).expect(WRITTEN);
                continue;
            }
            Type::Array => drop(decoder.array()?),
            _ => decoder.skip()?,
        }
        more.extend_from_slice(&frame[from..decoder.position()]);
    }
    Ok(more)
}

/// A frame of a kind that only the next version has.
pub fn of_a_new_kind(frame: &Frame) -> Vec<u8> {
    /// The frame's form, with other kinds.
    #[derive(minicbor::Encode)]
    #[cbor(map)]
    struct Next {
        #[n(0)]
        lineage: crate::base::ids::Lineage,
        #[n(1)]
        raft_id: u64,
        #[n(2)]
        incarnation: crate::base::ids::Incarnation,
        #[n(3)]
        start: u64,
        #[n(4)]
        body: (u8, (&'static str,)),
    }
    let next = Next {
        lineage: frame.lineage,
        raft_id: frame.raft_id,
        incarnation: frame.incarnation,
        start: frame.start,
        body: (NUMBER, (CONTENT,)),
    };
    cbor::encode(&next)
}
