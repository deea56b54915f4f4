//! The file that says whose member this node is: CBOR, and behind that its CRC-32.

use quorate_core::api::start::Identity;

/// What is written.
pub(crate) fn encode(identity: &Identity) -> Vec<u8> {
    let mut bytes = minicbor::to_vec(identity).expect("writing to memory cannot fail");
    let sum = crc32fast::hash(&bytes);
    bytes.extend(sum.to_le_bytes());
    bytes
}

/// `None`: it is damaged. Earlier versions wrote no checksum, and read over one.
pub(crate) fn decode(bytes: &[u8]) -> Option<Identity> {
    let mut decoder = minicbor::Decoder::new(bytes);
    let identity = decoder.decode().ok()?;
    let (content, sum) = bytes.split_at_checked(decoder.position())?;
    (sum.is_empty() || sum == crc32fast::hash(content).to_le_bytes()).then_some(identity)
}

#[cfg(test)]
mod tests {
    use quorate_core::base::ids::{Lineage, RaftId};

    use super::*;

    #[test]
    fn a_flipped_bit_makes_no_other_member() {
        let identity = Identity {
            cluster: "cloud".to_owned(),
            lineage: Lineage(0x1234_5678_9abc),
            raft_id: RaftId(2),
            genesis: None,
            contacts: Vec::new(),
        };
        let bytes = encode(&identity);
        assert_eq!(decode(&bytes).as_ref(), Some(&identity));
        assert_eq!(decode(&bytes[..bytes.len() - 4]), Some(identity));
        for bit in 0..8 * bytes.len() {
            let mut worn = bytes.clone();
            worn[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(decode(&worn), None, "bit {bit}");
        }
    }
}
