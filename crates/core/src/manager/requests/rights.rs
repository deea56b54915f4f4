//! Remote operators whose credentials count no more.

use crate::api::admin::{Response, Switch};
use crate::api::reason::Refusal;
use crate::manager::world::World;
use crate::state::entry::Entry;

/// Names that are remembered at most; an authority that is replaced makes all of them needless.
const REVOKED_MAX: usize = 1_000;

pub(super) fn rights(
    world: &World<'_>,
    operator: String,
    switch: Switch,
    who: String,
) -> Result<(String, Entry), Box<Response>> {
    let revoked = &world.state.revoked;
    let text = match switch {
        Switch::Off if revoked.len() >= REVOKED_MAX => {
            return Err(Refusal::TooManyRevoked { most: REVOKED_MAX }.into());
        }
        Switch::Off => format!(
            "revoked all access of `{operator}`, regardless of the configuration (to undo: quorate client allow {operator})"
        ),
        Switch::On if !revoked.contains(&operator) => {
            let names: Vec<&str> = revoked.iter().map(String::as_str).collect();
            let revoked = match names.as_slice() {
                [] => "none".to_owned(),
                names => names.join(", "),
            };
            return Err(Refusal::NotRevoked { operator, revoked }.into());
        }
        Switch::On => {
            format!("the credentials of `{operator}` are valid again until they expire")
        }
    };
    let entry = Entry::Rights {
        operator,
        is_revoked: switch == Switch::Off,
        who,
        wall_ms: world.now.wall_ms,
    };
    Ok((text, entry))
}
