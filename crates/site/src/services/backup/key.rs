//! The text of an age identity: 32 bytes in Bech32 (BIP 173).

const PREFIX: &str = "AGE-SECRET-KEY-";
const ALPHABET: &str = "QPZRY9X8GF2TVDW0S3JN54KHCE6MUA7L";
const GENERATOR: [u32; 5] = [
    0x3b6a_57b2,
    0x2650_8e6d,
    0x1ea1_19fa,
    0x3d42_33dd,
    0x2a14_62b3,
];

/// The checksum's remainder for the prefix and these 5-bit values.
fn remainder(values: &[u8]) -> u32 {
    let prefix = PREFIX.to_lowercase().into_bytes();
    let high = prefix.iter().map(|it| it >> 5);
    let low = prefix.iter().map(|it| it & 31);
    let all = high.chain([0]).chain(low).chain(values.iter().copied());
    all.fold(1, |sum, value| {
        let terms = (0..5).filter(|bit| sum >> (25 + bit) & 1 == 1);
        terms.fold((sum & 0x1ff_ffff) << 5 ^ u32::from(value), |sum, bit| {
            sum ^ GENERATOR[bit]
        })
    })
}

/// The identity with these bytes.
pub fn encode(bytes: &[u8; 32]) -> String {
    let bit = |index: usize| {
        bytes
            .get(index / 8)
            .map_or(0, |byte| byte >> (7 - index % 8) & 1)
    };
    let value = |index: usize| (0..5).fold(0, |sum, offset| sum << 1 | bit(5 * index + offset));
    let mut values = Vec::from_iter((0..52).map(value));
    let checksum = remainder(&[&values[..], &[0; 6]].concat()) ^ 1;
    values.extend(
        (0..6)
            .rev()
            .map(|index| (checksum >> (5 * index) & 31) as u8),
    );
    let text = values
        .iter()
        .map(|it| char::from(ALPHABET.as_bytes()[usize::from(*it)]));
    format!("{PREFIX}1{}", String::from_iter(text))
}

/// Whether a text is one or more identities, separated by spaces.
pub fn is_valid(text: &str) -> bool {
    let is_identity = |word: &str| {
        let data = word
            .strip_prefix(PREFIX)
            .and_then(|it| it.strip_prefix('1'));
        let values = data
            .unwrap_or_default()
            .chars()
            .map(|it| Some(ALPHABET.find(it)? as u8));
        Option::<Vec<u8>>::from_iter(values).is_some_and(|it| it.len() == 58 && remainder(&it) == 1)
    };
    text.split(' ').all(is_identity)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected value is the example in age's specification.
    #[test]
    fn a_key_is_written_as_age_does_and_a_typing_error_is_found() {
        let key = "AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX";
        assert_eq!(encode(&[0x42; 32]), key);
        assert!(is_valid(&format!("{} {key}", encode(&[7; 32]))));
        assert!(!is_valid(&key.replace("GAEX", "GAXE")) && !is_valid("secret"));
    }
}
