//! The encoding of everything that is stored or sent.

/// Encodes a value.
pub(crate) fn encode(value: impl minicbor::Encode<()>) -> Vec<u8> {
    minicbor::to_vec(value).expect("encoding into memory cannot fail")
}
