//! Third stage: which node and role each unit should have.

mod desired;
mod scores;

pub use desired::{Cause, Desired, Sheet, Sheets, Target, Term, Tie};
pub use scores::Scores;
