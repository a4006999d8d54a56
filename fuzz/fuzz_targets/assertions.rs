//! What a program writes to the SDKs' output. Nothing may hide a failed assertion that follows.
#![no_main]

use std::sync::Arc;

use faultbench::runner::recorder::Recorder;
use faultbench::runner::sdk::{Inbox, Stream};

const FAILED: &[u8] = br#"
{"antithesis_assert": {"assert_type": "always", "message": "the last", "condition": false}}
"#;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let recorder = Recorder::in_memory();
    let inbox = Arc::new(Inbox::default());
    inbox.open(recorder.events());
    let mut stream = Stream::new(&inbox, "n1");
    for piece in bytes.chunks(61).chain([FAILED]) {
        stream.push(piece);
        stream.flush();
    }
    let history = String::from_utf8(recorder.take()).expect("a history is text");
    assert!(history.contains("the last"), "{history}");
});
