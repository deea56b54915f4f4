//! Files as people save and paste them: their encoding, their format, and damage to crm text.
//!
//! This applies to text that comes from a file or a pipe. Text that a cluster has stored is parsed as it is.

mod continuation;
mod encoding;
mod format;
mod letter_case;

pub use continuation::bridge_gaps;
pub use encoding::{BinaryFile, Decoded, Encoding, LineEnds, decode};
pub use format::Format;
pub use letter_case::fold_choices;
pub(crate) use letter_case::lower_case_choice;
