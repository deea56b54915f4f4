//! What elements of one name have in common: nearly always the same attributes in the same order, many of them with
//! the value that they had in the element before. That is recognised at once, and needs to be read but once.

use super::pull::Attribute;

/// For how many names of elements this is remembered at a time.
const NAMES_MAX: usize = 32;

/// The attributes of the last elements, by name of the element.
#[derive(Default)]
pub(super) struct Habits<'a>([Habit<'a>; NAMES_MAX]);

/// The attributes of the last element of a name, and behind them what is left of a longer one before.
#[derive(Default)]
struct Habit<'a> {
    element: &'a str,
    attributes: Vec<Written<'a>>,
}

/// An attribute and how it was written.
struct Written<'a> {
    /// From the end of what stands before to the closing quote.
    whole: &'a str,
    attribute: Attribute<'a>,
    /// One bit that depends on the name, so that most names need not be compared with all others.
    mark: u64,
}

/// Which attributes an element has so far: the first so many of its habit.
#[derive(Default, Clone, Copy)]
pub(super) struct SoFar {
    place: usize,
    count: usize,
    marks: u64,
}

impl<'a> Habits<'a> {
    /// An element begins. Another name with the same place is forgotten.
    pub(super) fn begin(&mut self, element: &'a str) -> SoFar {
        let bytes = element.as_bytes();
        let middle = bytes.get(bytes.len() / 2).copied().unwrap_or(0);
        let place = (bytes.len() * 3 + usize::from(middle)) % NAMES_MAX;
        if self.0[place].element != element {
            self.0[place].element = element;
            self.0[place].attributes.clear();
        }
        SoFar {
            place,
            ..SoFar::default()
        }
    }

    /// Takes over the attributes that are written as they were in the element before; how many letters these are.
    pub(super) fn repeated(&self, so_far: &mut SoFar, text: &[u8]) -> usize {
        let mut at = 0;
        for before in &self.0[so_far.place].attributes[so_far.count..] {
            let whole = before.whole.as_bytes();
            if so_far.marks & before.mark != 0 || !text[at..].starts_with(whole) {
                break;
            }
            at += whole.len();
            so_far.count += 1;
            so_far.marks |= before.mark;
        }
        at
    }

    /// The name that the next attribute had in the element before.
    pub(super) fn next_name(&self, so_far: SoFar) -> Option<&'a str> {
        let attributes = &self.0[so_far.place].attributes;
        attributes.get(so_far.count).map(|at| at.attribute.name)
    }

    /// Takes over one more attribute. False where there is one of its name.
    pub(super) fn add(
        &mut self,
        so_far: &mut SoFar,
        whole: &'a str,
        attribute: Attribute<'a>,
    ) -> bool {
        let name = attribute.name.as_bytes();
        let letter = |at: usize| name.get(at).copied().map_or(0, usize::from);
        // Factors with which names that stand together hardly ever get the same bit.
        let sum =
            name.len() * 33 + letter(0) + letter(name.len() - 1) * 47 + letter(name.len() / 2) * 21;
        let mark = 1 << (sum & 63);
        let mut others = self.attributes(*so_far);
        if so_far.marks & mark != 0 && others.any(|other| other.name == attribute.name) {
            return false;
        }
        drop(others);
        let new = Written {
            whole,
            attribute,
            mark,
        };
        let attributes = &mut self.0[so_far.place].attributes;
        match attributes.get_mut(so_far.count) {
            Some(old) => *old = new,
            None => attributes.push(new),
        }
        so_far.count += 1;
        so_far.marks |= mark;
        true
    }

    /// The attributes of the element so far.
    pub(super) fn attributes(
        &self,
        so_far: SoFar,
    ) -> impl ExactSizeIterator<Item = &Attribute<'a>> {
        let attributes = &self.0[so_far.place].attributes[..so_far.count];
        attributes.iter().map(|written| &written.attribute)
    }
}

/// Eight times a byte.
const fn eight(byte: u8) -> u64 {
    u64::from_ne_bytes([byte; 8])
}

/// How many bytes of a value stand for themselves: those before its quote, `&`, `<` or a control character.
///
/// Eight at a time: taking one from a byte that is zero, and only from such a one, sets its highest bit anew; what
/// that borrows spoils bytes behind it at most, and the first one counts.
pub(super) fn plain(bytes: &[u8], quote: u8) -> usize {
    const AND: u64 = eight(b'&');
    const LESS: u64 = eight(b'<');
    let zeroes = |word: u64| word.wrapping_sub(eight(1)) & !word;
    let mut at = 0;
    while let Some(&next) = bytes[at..].first_chunk::<8>() {
        let word = u64::from_le_bytes(next);
        let below_blank = word.wrapping_sub(eight(b' ')) & !word;
        let ends = zeroes(word ^ eight(quote)) | zeroes(word ^ AND) | zeroes(word ^ LESS);
        let found = (below_blank | ends) & eight(0x80);
        if found != 0 {
            return at + found.trailing_zeros() as usize / 8;
        }
        at += 8;
    }
    let ends = |byte: &u8| *byte < b' ' || matches!(*byte, b'&' | b'<') || *byte == quote;
    let rest = &bytes[at..];
    at + rest.iter().position(ends).unwrap_or(rest.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #![proptest_config(proptest::prelude::ProptestConfig::with_cases(2000))]

        #[test]
        fn eight_at_a_time_are_counted_as_one_by_one(
            text in proptest::collection::vec(proptest::sample::select(
                vec![b'a', b'!', b' ', 0x7f, 0x80, 0xa0, 0xff, b'%', b'\'', b'"', b'&', b'<', b'=', 0, 9, 0x1f]), 0..40),
            ordinary in 0..40_usize,
        ) {
            let mut text = text;
            text.splice(0..0, std::iter::repeat_n(b'x', ordinary));
            for quote in *b"\"'" {
                let ends = |byte: &u8| *byte < b' ' || matches!(*byte, b'&' | b'<') || *byte == quote;
                let one_by_one = text.iter().position(ends).unwrap_or(text.len());
                proptest::prop_assert_eq!(plain(&text, quote), one_by_one);
            }
        }
    }
}
