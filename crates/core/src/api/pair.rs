//! What the writer of a site with a second site reports about the two. It is only shown. Since protocol version 4.

use minicbor::{Decode, Encode};

/// Its times are Unix milliseconds on the writer's clock.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct PairReport {
    /// The other site's name.
    #[n(0)]
    pub other: String,
    /// This site's role.
    #[n(1)]
    pub role: PairRole,
    /// `None` while the other site's writer does not answer.
    #[n(2)]
    pub other_role: Option<PairRole>,
    /// The other site has a database that is no copy of this one.
    #[n(3)]
    pub is_other_database: bool,
    /// When this site got its role, or its writer.
    #[n(4)]
    pub since_ms: i64,
    /// When this report was made.
    #[n(5)]
    pub measured_ms: i64,
    /// When the other site's writer last answered. If it never has, this is `since_ms`.
    #[n(6)]
    pub heard_ms: i64,
    /// Why none of the other site's servers answers.
    #[n(7)]
    pub link_error: Option<String>,
    /// How far the standby is, if that is known.
    #[n(8)]
    pub progress: Option<PairProgress>,
    /// What keeps failing on either site.
    #[n(9)]
    pub trouble: Option<PairTrouble>,
    /// The latest comparison.
    #[n(10)]
    pub comparison: Option<PairComparison>,
    /// The period of comparisons; 0 for none.
    #[n(11)]
    pub compare_every_s: u32,
}

/// What a site does.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum PairRole {
    /// It takes writes.
    #[default]
    #[n(0)]
    Primary,
    /// It has stopped its writes for a switch.
    #[n(1)]
    Switching,
    /// It is becoming a standby, and may have no complete copy.
    #[n(2)]
    Seeding,
    /// It applies the primary's transactions.
    #[n(3)]
    Standby,
}

/// How far a standby is.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub struct PairProgress {
    /// It has applied all that the primary committed before this time.
    #[n(0)]
    pub applied_ms: i64,
    /// It has received all from before this time.
    #[n(1)]
    pub received_ms: i64,
    /// For how long it holds each transaction back.
    #[n(2)]
    pub delay_s: u32,
}

/// A lasting failure.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct PairTrouble {
    /// The site that has it.
    #[n(0)]
    pub site: String,
    /// What is wrong.
    #[n(1)]
    pub message: String,
    /// What to do. It may be empty.
    #[n(2)]
    pub help: String,
}

/// The result of a comparison of the sites.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct PairComparison {
    /// When it ended, on the standby's clock.
    #[n(0)]
    pub at_ms: i64,
    /// How many tables' rows were compared.
    #[n(1)]
    pub tables: u32,
    /// The first few objects that differ.
    #[n(2)]
    pub differences: Vec<String>,
}
