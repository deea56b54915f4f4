#![no_main]
//! CIB XML, as it is recorded and as it is imported, and the decision on whatever it says.

use libfuzzer_sys::fuzz_target;

fuzz_target!(|text: &str| {
    if let Ok(cib) = quorate_model::xml::read::read(text) {
        let _ = quorate_scheduler::schedule(&cib, &quorate_scheduler::Options::default());
        quorate_model::xml::import(text).expect("what is read can be imported");
    }
});
