//! Scores as configurations write them.

/// A preference.
pub type Score = i32;

/// Must.
pub const INF: Score = 1_000_000;

/// Reads a score as it is written (`INFINITY`, `-inf`, `red`-less numbers); nonsense counts as 0.
#[must_use]
pub fn parse(text: &str) -> Score {
    let t = text.trim();
    if t.eq_ignore_ascii_case("infinity")
        || t.eq_ignore_ascii_case("+infinity")
        || t.eq_ignore_ascii_case("inf")
    {
        return INF;
    }
    if t.eq_ignore_ascii_case("-infinity") || t.eq_ignore_ascii_case("-inf") {
        return -INF;
    }
    let (negative, digits) = match t.strip_prefix('-') {
        Some(d) => (true, d),
        None => (false, t.strip_prefix('+').unwrap_or(t)),
    };
    let mut value: i64 = 0;
    for c in digits.bytes() {
        if !c.is_ascii_digit() {
            break;
        }
        value = (value * 10 + i64::from(c - b'0')).min(i64::from(INF));
    }
    let value = i32::try_from(value).unwrap_or(INF);
    if negative { -value } else { value }
}
