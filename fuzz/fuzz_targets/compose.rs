//! A compose file and, after a NUL byte, its `.env`, up to the nodes of a target.
#![no_main]

use faultbench::targets::description::Description;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let files = ["compose.yaml", ".env"].map(|name| dir.path().join(name));
    for (file, text) in files.iter().zip(bytes.splitn(2, |byte| *byte == 0)) {
        std::fs::write(file, text).expect("room for a file");
    }
    if let Ok(target) = Description::from_file(&files[0]) {
        assert!(!target.roles().is_empty());
    }
});
