//! The `cobra` reader, on both binary logs and their decoded text.
#![no_main]

use faultbench_checkers::formats::Format;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    faultbench_fuzz::read(bytes, Format::from_name("cobra"));
});
