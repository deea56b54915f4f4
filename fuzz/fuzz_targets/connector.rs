#![no_main]
//! What `quorate connect` reads from its clients and its servers: nothing panics, and SQL means the same wherever it is cut.

use libfuzzer_sys::fuzz_target;
use quorate_connect::protocol::command::{Types, classify, redirected_kill};
use quorate_connect::protocol::login::{Attempt, Greeting, Login, requested_nonce};
use quorate_connect::protocol::response::{End, Packet, Response, values};
use quorate_connect::protocol::state::State;
use quorate_connect::protocol::statement::Scanner;
use quorate_connect::protocol::Refusal;

fuzz_target!(|bytes: &[u8]| {
    let own = Login::of_connector("app");
    let greeting = Greeting::parse(bytes).ok();
    for attempt in [Attempt::parse(bytes), Attempt::parse_change(bytes, &own)].into_iter().flatten() {
        let _ = greeting.as_ref().map(|greeting| attempt.login.packets(greeting, "secret", attempt.database.as_deref(), true));
    }
    if let Some(greeting) = greeting {
        Greeting::parse(&greeting.for_client(&[b'x'; 20])).expect("our own greeting is read");
    }
    let _ = (requested_nonce(bytes), values(bytes), redirected_kill(bytes, |id| id), Refusal(bytes.to_vec()).to_string());
    if let Some(place) = Types::of(bytes, bytes.last().copied().unwrap_or(0).into()) {
        let _ = place.sent(bytes);
        place.insert(&mut bytes.to_vec(), &[3, 0]);
    }
    let scan = |parts: &[&[u8]]| {
        let mut scanner = Scanner::default();
        parts.iter().for_each(|part| scanner.read(part));
        scanner.finish();
        scanner.traits()
    };
    assert_eq!(scan(&[bytes]), scan(&Vec::from_iter(bytes.chunks(3))));

    // A command and its response, with `|` between the packets.
    let mut packets = bytes.split(|byte| *byte == b'|');
    let (mut response, mut state) = (Response::new(classify(packets.next().unwrap_or_default()).1, own.capabilities), State::new(None, 45));
    for payload in packets {
        if let Ok(Packet::End(end)) = response.take(payload, payload.len()) {
            state.observe(&end);
            assert_eq!(End::parse(&end.keeping(|_| false)).expect("our own packet is read").changes().count(), 0);
        }
    }
    assert!(state.settings.assignments().is_none_or(|statement| !statement.contains([';', '\\'])));
    let _ = str::from_utf8(bytes).map(quorate_connect::settings::Settings::parse);
});
