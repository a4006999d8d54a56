//! Writes image archives from this machine's BusyBox, so that the tests need no engine.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::OnceLock;

use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tar::EntryType;

use crate::lab::Lab;
use crate::trials::{Skipped, skip};

/// The user `store`, who owns `/data`.
pub const STORE: u64 = 999;

const USERS: &str = "root:x:0:0::/root:/bin/sh\nstore:x:999:999::/data:/bin/sh\n";
const GROUPS: &str = "root:x:0:\nstore:x:999:\nkeys:x:77:store\n";

/// What a database's image does: as root, hand over the data and start again as its user.
const ENTRYPOINT: &str = r#"#!/bin/sh
set -e
[ -n "$SWITCHED" ] || chown 5:5 /tmp
export SWITCHED=yes
if [ "$(id -u)" = 0 ]; then
    chown -R store:store /data
    exec su store -c 'exec "$0" "$@"' -- "$0" "$@"
fi
echo "serving as $(id -u), process $$, data of $(stat -c %u /data)" >/dev/stdout
exec "$@"
"#;

/// A key-value store for BusyBox's `httpd`. It syncs a write only if `$SYNC` is `sync`.
const KEYS: &str = r#"#!/bin/sh
file=/data/key-$QUERY_STRING
if [ "$REQUEST_METHOD" = POST ]; then
    head -c "$CONTENT_LENGTH" >"$file.$$" && mv "$file.$$" "$file" && $SYNC "$file" || exit
elif [ ! -s "$file" ]; then
    exec printf 'Status: 404 Not Found\r\n\r\n'
fi
printf 'Content-Type: text/plain\r\n\r\n%s' "$(cat "$file")"
"#;

#[derive(Default)]
struct Layer(Vec<u8>);

impl Layer {
    /// For a link, `bytes` is its target.
    fn add(&mut self, path: &str, kind: EntryType, (owner, mode): (u64, u32), mut bytes: &[u8]) {
        let mut header = tar::Header::new_gnu();
        header.set_path(path.trim_start_matches('/')).unwrap();
        header.set_entry_type(kind);
        header.set_uid(owner);
        header.set_gid(owner);
        header.set_mode(mode);
        if kind.is_symlink() {
            header
                .set_link_name_literal(std::mem::take(&mut bytes))
                .unwrap();
        }
        header.set_size(bytes.len() as u64);
        header.set_cksum();
        self.0.extend([header.as_bytes(), bytes].concat());
        self.0.resize(self.0.len().next_multiple_of(512), 0);
    }

    fn file(&mut self, path: &str, bytes: &[u8]) {
        self.add(path, EntryType::Regular, (0, 0o755), bytes);
    }

    fn finish(mut self) -> Vec<u8> {
        self.0.extend([0; 1024]);
        self.0
    }

    fn with_digest(self) -> (Vec<u8>, String) {
        let bytes = self.finish();
        let digest = format!("sha256:{}", hex::encode(Sha256::digest(&bytes)));
        (bytes, digest)
    }
}

fn output(program: &str, argument: &str) -> String {
    let output = Command::new(program).arg(argument).output();
    output.map_or(String::new(), |it| String::from_utf8(it.stdout).unwrap())
}

/// The shared libraries of a program.
fn libraries(program: &str) -> BTreeSet<String> {
    let listed = output("ldd", program);
    let paths = listed.split_whitespace().filter(|it| it.starts_with('/'));
    paths.map(str::to_owned).collect()
}

fn base(busybox: &str) -> (Vec<u8>, String) {
    let mut layer = Layer::default();
    layer.file("bin/busybox", &fs::read(busybox).unwrap());
    for name in output(busybox, "--list")
        .lines()
        .filter(|it| *it != "busybox")
    {
        layer.add(
            &format!("bin/{name}"),
            EntryType::Symlink,
            (0, 0o777),
            b"busybox",
        );
    }
    for library in libraries(busybox) {
        layer.file(&library, &fs::read(&library).unwrap());
    }
    layer.add("tmp", EntryType::Directory, (0, 0o1777), b"");
    layer.add("data", EntryType::Directory, (STORE, 0o750), b"");
    layer.add(
        "data/seed",
        EntryType::Regular,
        (STORE, 0o600),
        b"from the image\n",
    );
    for (path, text) in [
        ("etc/passwd", USERS),
        ("etc/group", GROUPS),
        ("entrypoint", ENTRYPOINT),
        ("www/cgi-bin/keys", KEYS),
    ] {
        layer.file(path, text.as_bytes());
    }
    layer.with_digest()
}

/// Writes `NAME.tar` in the format of `docker save`. The image also has the libraries that
/// `programs` need. Skips the test if BusyBox is missing.
pub fn save(lab: &Lab, name: &str, config: &Value, programs: &[&str]) -> Result<(), Skipped> {
    static BASE: OnceLock<(Vec<u8>, String)> = OnceLock::new();
    let mut places = ["/usr/bin/busybox", "/bin/busybox"].into_iter();
    let Some(busybox) = places.find(|path| Path::new(path).is_file()) else {
        return skip("busybox is not installed");
    };
    let mut more = Layer::default();
    for library in programs.iter().flat_map(|program| libraries(program)) {
        more.file(&library, &fs::read(&library).unwrap());
    }
    let (base, more) = (BASE.get_or_init(|| base(busybox)), more.with_digest());
    let config = json!({ "config": config, "rootfs": { "diff_ids": [base.1, more.1] } });
    let manifest = json!([{ "Config": "config.json", "Layers": ["base.tar", "more.tar"] }]);
    let mut archive = Layer::default();
    archive.file("base.tar", &base.0);
    archive.file("more.tar", &more.0);
    archive.file("config.json", config.to_string().as_bytes());
    archive.file("manifest.json", manifest.to_string().as_bytes());
    fs::write(lab.path(&format!("{name}.tar")), archive.finish()).unwrap();
    Ok(())
}
