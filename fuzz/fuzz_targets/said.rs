#![no_main]
//! What an agent prints, in whatever pieces it arrives.

use libfuzzer_sys::fuzz_target;
use quorate_agents::bounded::Bounded;
use quorate_agents::execute::ReasonFinder;
use quorate_agents::outcome;
use quorate_model::crm::mask_said;

const KEPT_BYTES: usize = 64;
const SECRET: &str = "tiger";

fn read<'a>(pieces: impl Iterator<Item = &'a [u8]>) -> (String, Option<String>) {
    let (mut kept, mut reason) = (Bounded::new(KEPT_BYTES), ReasonFinder::default());
    for piece in pieces {
        kept.push(piece);
        reason.push(piece);
    }
    (kept.text(), reason.finish())
}

fuzz_target!(|bytes: &[u8]| {
    let Some((length, said)) = bytes.split_first() else {
        return;
    };
    let whole = read([said].into_iter());
    assert_eq!(read(said.chunks(usize::from(*length) + 1)), whole);
    let parameters = [("passwd".to_owned(), SECRET.to_owned())];
    for text in [Some(whole.0), whole.1].into_iter().flatten() {
        let line = outcome::bounded(&mask_said(&text, &parameters));
        assert!(!line.contains(SECRET) && !line.contains('\n'), "{line}");
    }
});
