//! What a site's owner has been told by mail or webhook. Since protocol version 4.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};

/// Of more, the oldest are forgotten.
const NOTICES_MAX: usize = 100;

/// The last message about one cause on one channel.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct Notice {
    /// It rises with each message, so no clock decides which of two is later.
    #[n(0)]
    pub number: u64,
    /// When it was sent.
    #[n(1)]
    pub sent_ms: i64,
    /// When the cause began.
    #[n(2)]
    pub began_ms: i64,
    /// The owner has not been told of its end.
    #[n(3)]
    pub is_open: bool,
    /// The owner has been told that clients are affected.
    #[n(4)]
    pub is_critical: bool,
    /// The problem's code.
    #[n(5)]
    pub code: String,
    /// What has the problem.
    #[n(6)]
    pub what: String,
    /// The host that alone can see the problem, and so its end.
    #[n(7)]
    pub seen_only_by: Option<String>,
    /// How often it has begun again soon after its end.
    #[n(8)]
    pub returns: u32,
}

/// By channel and cause.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct Notices(#[n(0)] pub BTreeMap<String, Notice>);

impl Notices {
    /// Takes the later message about each cause. The order of merges does not matter.
    pub fn merge(&mut self, other: &Self) {
        for (key, notice) in &other.0 {
            let own = self.0.entry(key.clone()).or_default();
            if (notice.number, notice.sent_ms) > (own.number, own.sent_ms) {
                own.clone_from(notice);
            }
        }
        while self.0.len() > NOTICES_MAX
            && let Some(oldest) = self
                .0
                .iter()
                .min_by_key(|(_, notice)| (notice.is_open, notice.sent_ms))
                .map(|(key, _)| key.clone())
        {
            self.0.remove(&oldest);
        }
    }
}
