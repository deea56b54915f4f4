//! What can be restored, and from which files.

use serde::Serialize;

use super::{Stretch, last_known, missing, reach, stretches};
use crate::binlog::{Gtid, Transaction};
use crate::catalog::{Base, Catalog, Name, Timeline, stamp};
use crate::{Error, ErrorKind, Result, utc};

/// The point to restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// The last archived transaction.
    Latest,
    /// The beginning of this second: the first transaction with this time or a later one is left out, with all after it.
    Time(i64),
    /// This transaction is the last one.
    Gtid(Gtid),
}

impl Target {
    /// Reads `latest`, a GTID, or a time. A time without an offset is in `zone`.
    pub fn parse(text: &str, zone: &jiff::tz::TimeZone) -> std::result::Result<Self, String> {
        if text == "latest" {
            return Ok(Self::Latest);
        }
        // A date alone has the form of a GTID.
        let is_date = text.len() == 10 && text.parse::<jiff::civil::Date>().is_ok();
        if let (Ok(gtid), false) = (text.parse(), is_date) {
            return Ok(Self::Gtid(gtid));
        }
        let local = || {
            let time: jiff::civil::DateTime = text.parse().ok().filter(|_| text.contains(':'))?;
            Some(zone.to_ambiguous_timestamp(time).unambiguous())
        };
        match text.parse::<jiff::Timestamp>().ok().map(Ok).or_else(local) {
            Some(Ok(time)) => Ok(Self::Time(time.as_second() * 1000)),
            Some(Err(_)) => Err("the clocks were changed at this time; add the offset, such as +01:00".into()),
            None => Err("expected `latest`, a GTID such as 0-1-1000000042, or a time such as \"2026-03-01 14:05:00\" or 2026-03-01T13:05:00Z".into()),
        }
    }

    /// Whether the restore has this transaction, given that it has all before it.
    pub fn includes(self, transaction: &Transaction) -> bool {
        match self {
            Self::Latest => true,
            Self::Time(wall_ms) => transaction.time_ms < wall_ms,
            Self::Gtid(gtid) => transaction.gtid.number <= gtid.number,
        }
    }
}

/// A run of points that can all be restored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Span {
    /// Its timeline.
    pub timeline: u32,
    /// The first time.
    pub from_ms: i64,
    /// The last time; `None` if a missing file or a failed test ends the span.
    pub to_ms: Option<i64>,
    /// The first transaction.
    pub from_gtid: String,
    /// The last transaction.
    pub to_gtid: String,
}

/// The first whole second at which a base backup had all its transactions.
fn first_time(base: &Base) -> i64 {
    (base.finished_ms + 999) / 1000 * 1000
}

/// All that can be restored, oldest first. Points that have failed a test are left out.
pub fn spans(catalog: &Catalog) -> Vec<Span> {
    let (mut spans, mut continues) = (Vec::<Span>::new(), false);
    for Stretch {
        base,
        next,
        last,
        tested,
    } in stretches(catalog)
    {
        let is_sound = tested.failure.is_none();
        let last = if is_sound {
            last
        } else {
            last.min(tested.replayed)
        };
        let head = catalog.timelines[&base.timeline]
            .head
            .as_ref()
            .filter(|head| is_sound && last >= head.last);
        let (to_ms, to_gtid) = (
            head.map(|head| head.complete_ms.max(first_time(base)) / 1000 * 1000),
            base.gtid(last).to_string(),
        );
        match spans.last_mut().filter(|_| continues) {
            _ if last < base.last => {}
            Some(span) => (span.to_ms, span.to_gtid) = (to_ms, to_gtid),
            None => spans.push(Span {
                timeline: base.timeline,
                from_ms: first_time(base),
                to_ms,
                from_gtid: base.gtid(base.last).to_string(),
                to_gtid,
            }),
        }
        continues = is_sound && next.is_some_and(|it| it.last <= last);
    }
    spans
}

/// Where a restore begins.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Choice {
    /// The base backup.
    pub base: Base,
    /// The logs must be read up to this transaction, unless one before it is beyond the target.
    pub limit: u64,
}

fn not_covered(catalog: &Catalog, why: String) -> Error {
    let damage = String::from_iter(catalog.damage.iter().map(|it| format!("; {it}")));
    let help = match spans(catalog).last() {
        Some(span) => format!(
            "`quorate database list` shows what can be restored; the last such point is --to {}",
            span.to_gtid
        ),
        None => {
            "check that this is the site's destination, and that a copy of it is complete".into()
        }
    };
    let kind = match damage.is_empty() {
        true => ErrorKind::NotCovered,
        false => ErrorKind::Damaged,
    };
    Error::new(kind, why + &damage).help(help)
}

/// Chooses the newest base backup before the target, or the one with the ID `wanted`. It never settles for an earlier point.
pub fn choose(catalog: &Catalog, target: Target, wanted: Option<&str>) -> Result<Choice> {
    let refuse = |why: String| not_covered(catalog, why);
    let has_begun = |timeline: &Timeline| match (target, &timeline.head) {
        (Target::Time(wall_ms), Some(head)) => head.began_ms <= wall_ms,
        (Target::Time(wall_ms), None) => timeline
            .bases
            .first()
            .is_none_or(|it| it.began_ms <= wall_ms),
        (Target::Gtid(gtid), _) => timeline.bases.iter().any(|it| it.last <= gtid.number),
        (Target::Latest, _) => true,
    };
    let Some((number, timeline)) = catalog.timelines.iter().rfind(|(_, it)| has_begun(it)) else {
        return Err(refuse(match catalog.bases().next() {
            None => "the destination has no backup".into(),
            Some(_) => "the point is before the first backup".into(),
        }));
    };
    let is_before = |base: &&Base| match target {
        Target::Latest => true,
        Target::Time(wall_ms) => first_time(base) <= wall_ms,
        Target::Gtid(gtid) => base.last <= gtid.number,
    };
    let is_wanted = |base: &&Base| wanted.is_none_or(|id| id == stamp(base.began_ms));
    let Some(base) = timeline.bases.iter().filter(is_before).rfind(is_wanted) else {
        let id = wanted.map_or(String::new(), |id| format!(" `{id}`"));
        return Err(refuse(format!(
            "timeline {number} has no base backup{id} before this point"
        )));
    };
    let last = last_known(timeline);
    let limit = match (target, &timeline.head) {
        (Target::Gtid(gtid), _) if gtid != base.gtid(gtid.number) || gtid.number > last => {
            return Err(refuse(format!("the archive has no transaction {gtid}")));
        }
        (Target::Gtid(gtid), _) => gtid.number,
        (_, None) => {
            let head = Name::Head(*number);
            return Err(refuse(format!(
                "without {head}, the end of the logs is unknown"
            )));
        }
        (Target::Time(wall_ms), Some(head)) if wall_ms > head.complete_ms.max(first_time(base)) => {
            let end = utc(head.complete_ms);
            return Err(refuse(format!(
                "timeline {number} is archived only up to {end}"
            )));
        }
        _ => last,
    };
    let reach = reach(&timeline.logs, base.last);
    // A time may lie before the gap. Only the logs can tell.
    if reach < limit && !matches!(target, Target::Time(_)) {
        return Err(missing(*number, &timeline.logs, reach));
    }
    let base = base.clone();
    Ok(Choice { base, limit })
}
