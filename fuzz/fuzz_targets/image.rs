//! An image archive, and the same bytes as an image's only layer.
#![no_main]

use std::fs;

use faultbench::host::image::Store;
use sha2::{Digest, Sha256};

/// Without the right checksums, no changed header would get past the tar library.
fn with_checksums(bytes: &[u8]) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    for header in bytes
        .chunks_exact_mut(512)
        .filter(|it| it[257..].starts_with(b"ustar"))
    {
        header[148..156].fill(b' ');
        let sum: u32 = header.iter().copied().map(u32::from).sum();
        header[148..155].copy_from_slice(format!("{sum:06o}\0").as_bytes());
    }
    bytes
}

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let tar = with_checksums(bytes);
    let config = format!(
        r#"{{"rootfs": {{"diff_ids": ["sha256:{}"]}}}}"#,
        hex::encode(Sha256::digest(&tar))
    );
    let manifest = br#"[{"Config": "config", "Layers": ["tar"]}]"#;
    let files = [
        ("tar", &tar[..]),
        ("config", config.as_bytes()),
        ("manifest.json", manifest),
    ];
    for (name, bytes) in files {
        fs::write(dir.path().join(name), bytes).expect("room for a file");
    }
    let store = Store::at(dir.path().join("cache"));
    fs::create_dir(store.dir()).expect("room for a directory");
    for archive in [&dir.path().join("tar"), dir.path()] {
        if let Ok(image) = store.import(archive, "app") {
            image.owners().expect("what was written can be read");
        }
    }
    let entries = fs::read_dir(&dir).expect("the directory stays").count();
    assert_eq!(
        entries,
        files.len() + 1,
        "nothing is written beside the cache"
    );
});
