//! Truth values, as configurations and agents write them.

/// `true yes on y 1` or `false no off n 0`, in any case. `None` for any other word.
#[must_use]
pub fn parse_bool(text: &str) -> Option<bool> {
    let is = |words: [&str; 5]| words.iter().any(|it| text.eq_ignore_ascii_case(it));
    if is(["true", "yes", "on", "y", "1"]) {
        Some(true)
    } else {
        is(["false", "no", "off", "n", "0"]).then_some(false)
    }
}

/// True only where the text says so.
#[must_use]
pub fn is_true(text: &str) -> bool {
    parse_bool(text) == Some(true)
}
