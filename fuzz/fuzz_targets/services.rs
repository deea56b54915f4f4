#![no_main]
//! The files of services.

use libfuzzer_sys::fuzz_target;

use quorate_model::cib::Configuration;
use quorate_model::services::{File, Kind, Readers, Surroundings, check, joins};

const KINDS: [Kind; 6] = [
    Kind::MyCnf,
    Kind::Haproxy,
    Kind::Rabbitmq,
    Kind::DatabaseLog,
    Kind::Memcached,
    Kind::OpenStack,
];

fuzz_target!(|text: &str| {
    let files = KINDS.map(|kind| File {
        name: "file",
        text,
        kind,
        readers: Readers::Everybody,
    });
    let surroundings = Surroundings::gather(&Configuration::default(), &files);
    for file in files {
        let _ = check(file, &surroundings);
    }
    let _ = joins(text);
    let _ = quorate_ocf::my_cnf::parse(text);
});
