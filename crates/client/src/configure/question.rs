//! Asks the operator to agree to a change and its effect. The cluster keeps changing while the question is open.

use super::Current;
use crate::context::Context;
use crate::error::Result;

/// Shown with the new effect, in every interface that asks again.
pub const EFFECT_CHANGED: &str = "Nothing was done: the effect has changed since it was shown.";

/// Asks `question` about an effect that is already on the screen. If `effect` gives another one after the answer, shows that and asks again.
pub fn confirm_shown(
    context: &Context,
    mut shown: String,
    question: &str,
    effect: impl Fn(&Current) -> Result<String>,
) -> Result<()> {
    if context.yes {
        return Ok(());
    }
    loop {
        context.confirm(question)?;
        let now = effect(&Current::fetch(context)?)?;
        if now == shown {
            return Ok(());
        }
        eprint!("\n{EFFECT_CHANGED}\n{now}");
        shown = now;
    }
}

/// The same, but first shows the effect beside the question, on standard error.
pub fn confirm_effect(
    context: &Context,
    question: &str,
    effect: impl Fn(&Current) -> Result<String>,
) -> Result<()> {
    if context.yes && context.json {
        return Ok(());
    }
    let shown = effect(&Current::fetch(context)?)?;
    eprint!("{shown}");
    confirm_shown(context, shown, question, effect)
}
