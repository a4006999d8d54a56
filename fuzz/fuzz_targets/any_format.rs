//! Decompression, format detection and the detected reader.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    faultbench_fuzz::read(bytes, None);
});
