//! How much memory a snapshot of a peer takes once it is decoded, told before anything is made of it.
//!
//! A table of one entry takes a few bytes of a snapshot and a kilobyte of memory: 64 MiB could become 20 GiB. Messages need no such
//! look: what may be in them is bounded by their length (`wire/tests.rs`). Nor does what this node has written itself.

use minicbor::Decoder;
use minicbor::data::Type;
use minicbor::decode::Error;

use crate::base::bounds::TEXT_BYTES_MAX;

/// A tree's node, with room for eleven entries of the largest kind that a snapshot has many tables of.
const TABLE: usize = 1_072;
/// Entries that a node has at least, the last one excepted.
const TABLE_ENTRIES: u64 = 5;
/// A structure, twice (lists grow by doubling), or a set's first node.
const STRUCTURE: usize = 512;
/// A string without its text, twice, and its least allocation.
const TEXT: usize = 112;
/// A number, a flag, nothing.
const SCALAR: usize = 16;

/// An upper bound of what these bytes take once they are decoded.
///
/// # Errors
/// They are no CBOR, or such as no version writes: with a text that is longer than any configuration, or with a table or list that does not say
/// how long it is.
fn of(bytes: &[u8]) -> Result<usize, Error> {
    let mut decoder = Decoder::new(bytes);
    let mut sum = 0_usize;
    // What a list or a table holds follows its head: no nesting has to be kept in mind.
    while decoder.position() < bytes.len() {
        let own = match decoder.datatype()? {
            Type::Map => {
                let nodes = decoder.map()?.unwrap_or(0).div_ceil(TABLE_ENTRIES);
                TABLE.saturating_mul(usize::try_from(nodes).unwrap_or(usize::MAX))
            }
            Type::Array => {
                decoder.array()?;
                STRUCTURE
            }
            Type::Tag => {
                decoder.tag()?;
                SCALAR
            }
            Type::Bytes => TEXT + decoder.bytes()?.len(),
            Type::String => {
                let text = decoder.str()?;
                if text.len() > TEXT_BYTES_MAX {
                    return Err(Error::message(
                        "a string exceeds the maximum configuration size",
                    ));
                }
                TEXT + text.len()
            }
            Type::MapIndef
            | Type::ArrayIndef
            | Type::BytesIndef
            | Type::StringIndef
            | Type::Break => {
                return Err(Error::message("an item has no definite length"));
            }
            _ => {
                decoder.skip()?;
                SCALAR
            }
        };
        sum = sum.saturating_add(own);
    }
    Ok(sum)
}

/// Why this content of a snapshot, or the manager's part of it, must not be decoded by whom can spare so many bytes; `None`: it may.
#[must_use]
pub fn refuses(most: usize, content: &[u8]) -> Option<String> {
    match of(content) {
        Ok(extent) if extent <= most => None,
        Ok(_) => Some(format!(
            "decoding it would need more than {} MiB of memory",
            most >> 20
        )),
        Err(error) => Some(format!("it is damaged or has an unknown format ({error})")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::bounds::DECODED_BYTES_MAX;
    use crate::base::ids::NodeName;
    use crate::engine::transfer::SNAPSHOT_BYTES_MAX;
    use crate::state::{
        ChangeRecord, ClusterState, FenceRecord, Holder, Incident, Member, MoveRecord, NodeStatus,
        OpRecord, OwedNotice, ResourceRecord, TicketRecord, TransitionRecord,
    };

    fn node<V>() -> usize {
        11 * (size_of::<String>() + size_of::<V>()) + 16
    }

    #[test]
    fn nothing_in_a_state_is_larger_than_it_counts() {
        // Tables in tables: there may be many of them.
        let nested = [
            node::<Holder>(),
            node::<String>(),
            node::<std::sync::Arc<()>>(),
        ];
        assert!(nested.iter().all(|node| *node <= TABLE), "{nested:?}");
        // Tables that are there once: their entries count.
        let once = [
            // At least so many of its fields are always written, and count themselves.
            node::<NodeStatus>() - 5 * 24 * SCALAR,
            node::<Member>(),
            node::<MoveRecord>(),
            node::<TicketRecord>(),
            node::<OwedNotice>(),
        ];
        assert!(
            once.iter().all(|node| node / 5 <= TABLE / 5 + STRUCTURE),
            "{once:?}"
        );
        let listed = [
            size_of::<FenceRecord>(),
            size_of::<TransitionRecord>(),
            size_of::<Incident>(),
            size_of::<ChangeRecord>(),
        ];
        assert!(listed.iter().all(|one| 2 * one <= STRUCTURE), "{listed:?}");
        // By themselves, each with its counters.
        let alone = [size_of::<ResourceRecord>(), size_of::<OpRecord>()];
        assert!(alone.iter().all(|one| one + 32 <= STRUCTURE), "{alone:?}");
    }

    /// A state with so many nodes, each with a look at so many resources, as the first plan has it made.
    fn state(nodes: usize, resources: usize) -> ClusterState {
        let mut state = ClusterState::default();
        for number in 0..nodes {
            let mut status = NodeStatus::default();
            for resource in 0..resources {
                let name = format!("resource-{resource}");
                let looked = OpRecord {
                    key: format!("{name}_monitor_0"),
                    operation: "monitor".to_owned(),
                    ..OpRecord::default()
                };
                let record = ResourceRecord {
                    class: "ocf".to_owned(),
                    provider: Some("heartbeat".to_owned()),
                    agent: "Dummy".to_owned(),
                    operations: [(format!("{name}_last_0"), looked.into())].into(),
                    ..ResourceRecord::default()
                };
                status.resources.insert(name, record.into());
            }
            let name = format!("node-{number}");
            state.nodes.insert(NodeName::from(name.as_str()), status);
        }
        state
    }

    #[test]
    fn an_honest_state_that_is_short_enough_is_spared_enough() {
        let honest = state(50, 100).encode();
        let longest =
            of(&honest[1..]).unwrap() as f64 / honest.len() as f64 * SNAPSHOT_BYTES_MAX as f64;
        assert!(longest < DECODED_BYTES_MAX as f64, "{longest}");
    }

    /// A list of so many tables of one entry each.
    fn tables(count: u32) -> Vec<u8> {
        let mut bytes = vec![0x9a];
        bytes.extend(count.to_be_bytes());
        bytes.extend([0xa1, 1, 2].repeat(count as usize));
        bytes
    }

    #[test]
    fn what_is_made_to_fill_the_memory_is_refused_before_it_is_decoded() {
        const MOST: usize = 3 << 20;
        let bomb = tables(3_000);
        let why = refuses(MOST, &bomb).expect("it is refused");
        assert!(why.contains("3 MiB"), "{why}");
        // Behind a tag, whose number looks like a text that goes to the end.
        let mut hidden = vec![0x82, 0xdb, 0x5a, 0, 0, 0xff, 0xff, 0, 0, 0, 0];
        hidden.extend(bomb);
        assert_eq!(refuses(MOST, &hidden), Some(why));
    }

    #[test]
    fn what_nobody_writes_is_refused() {
        let table = tables(1);
        assert_eq!(of(&table).unwrap(), STRUCTURE + TABLE + 2 * SCALAR);
        assert_eq!(refuses(DECODED_BYTES_MAX, &table), None);
        let long = minicbor::to_vec("a".repeat(TEXT_BYTES_MAX + 1)).unwrap();
        assert!(
            refuses(DECODED_BYTES_MAX, &long)
                .expect("refused")
                .contains("exceeds the maximum")
        );
        for bytes in [
            &[0x78, 0x20, b'a'][..],
            &[0x1c],
            &[0xff],
            &[0x9f, 0xff],
            &[0xbf, 0xff],
        ] {
            assert!(refuses(DECODED_BYTES_MAX, bytes).is_some(), "{bytes:?}");
        }
    }
}
