//! Who lets nodes in, and who comes with what lets one in.

use crate::api::admin::Response;
use crate::api::reason::Refusal;
use crate::api::start::Founder;
use crate::manager::world::World;
use crate::state::apply::{is_repeated, token_problem};
use crate::state::entry::Entry;
use crate::state::facts;

/// Days for which a token can be used at most: who finds an old one shall not get in.
const TOKEN_DAYS_MAX: i64 = 7;

pub(super) fn token(
    world: &World<'_>,
    hash: String,
    expires_wall_ms: i64,
) -> Result<(String, Entry), Box<Response>> {
    let wall_ms = world.now.wall_ms;
    if expires_wall_ms > wall_ms + TOKEN_DAYS_MAX * 86_400_000 {
        return Err(Refusal::TokenLifetime {
            days: TOKEN_DAYS_MAX,
        }
        .into());
    }
    let entry = Entry::Token {
        hash,
        expires_wall_ms,
        wall_ms,
    };
    Ok(("the token is valid".to_owned(), entry))
}

/// Who shows no token is a stranger: he gets nothing into the log, not even something void.
pub(super) fn admit(
    world: &World<'_>,
    node: Founder,
    token_hash: String,
) -> Result<(String, Entry), Box<Response>> {
    let wall_ms = world.now.wall_ms;
    if !is_repeated(world.state, &node)
        && let Some(why) = token_problem(world.state, &token_hash, wall_ms)
    {
        return Err(why.into());
    }
    if let Some(known) = facts::member_named(world.state, &node.name.0)
        && *known != node.name
    {
        return Err(Refusal::NameDiffersInCase {
            member: known.clone(),
        }
        .into());
    }
    let text = format!("admitting {}", node.name);
    let entry = Entry::Admit {
        node,
        token_hash,
        wall_ms,
    };
    Ok((text, entry))
}
