//! Imports archives that the tests write.

use std::collections::BTreeMap;
use std::io::Write;
use std::os::unix::fs::MetadataExt;

use serde_json::json;
use tar::EntryType::{self, Char, Directory, Link, Regular, Symlink};

use super::*;
use crate::host::processor::IMAGE_ARCHITECTURE;

/// An entry's name, type, and contents or link target. Directories belong to user 999.
type Entry<'a> = (&'a str, EntryType, &'a str);

fn tar<'a>(entries: impl IntoIterator<Item = (&'a str, EntryType, &'a [u8])>) -> Vec<u8> {
    let mut builder = tar::Builder::new(Vec::new());
    for (name, kind, mut bytes) in entries {
        let mut header = tar::Header::new_gnu();
        // The library would refuse to write names that leave the root.
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        header.set_entry_type(kind);
        header.set_mode(if name == "secret" { 0o4000 } else { 0o755 });
        header.set_uid(if kind == Directory { 999 } else { 0 });
        if matches!(kind, Link | Symlink) {
            header
                .set_link_name_literal(std::mem::take(&mut bytes))
                .unwrap();
        }
        header.set_size(bytes.len() as u64);
        header.set_cksum();
        builder.append(&header, bytes).unwrap();
    }
    builder.into_inner().unwrap()
}

fn layer(entries: &[Entry<'_>]) -> Vec<u8> {
    tar(entries
        .iter()
        .map(|(name, kind, text)| (*name, *kind, text.as_bytes())))
}

fn files(all: &[(String, Vec<u8>)]) -> Vec<u8> {
    tar(all.iter().map(|(name, bytes)| (&**name, Regular, &**bytes)))
}

fn digest(bytes: &[u8]) -> String {
    format!("sha256:{}", sha256(bytes))
}

fn config(layers: &[Vec<u8>]) -> Vec<u8> {
    let digests = Vec::from_iter(layers.iter().map(|layer| digest(layer)));
    let config = json!({ "Cmd": null, "Volumes": { "/data": {} } });
    (json!({ "config": config, "rootfs": { "diff_ids": digests } }).to_string()).into()
}

fn saved(layers: &[Vec<u8>]) -> Vec<u8> {
    let names = Vec::from_iter((0..layers.len()).map(|n| format!("{n}/layer.tar")));
    let manifest = json!([
        { "Config": "none.json", "RepoTags": ["other:1"], "Layers": [] },
        { "Config": "config.json", "RepoTags": ["app:latest"], "Layers": names },
    ]);
    let mut all = Vec::from_iter(names.into_iter().zip(layers.iter().cloned()));
    all.push(("config.json".into(), config(layers)));
    all.push(("./manifest.json".into(), manifest.to_string().into()));
    files(&all)
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

/// One Zstandard frame with one raw block.
fn zstd(bytes: &[u8]) -> Vec<u8> {
    let block = ((bytes.len() as u32) << 3 | 1).to_le_bytes();
    [&[0x28, 0xb5, 0x2f, 0xfd, 0, 0x38], &block[..3], bytes].concat()
}

/// An OCI archive with an index for two platforms. Its layers alternate between gzip and zstd.
fn oci(layers: &[Vec<u8>]) -> Vec<u8> {
    let mut all = Vec::new();
    let mut blob = |bytes: Vec<u8>| {
        let digest = digest(&bytes);
        all.push((format!("blobs/{}", digest.replace(':', "/")), bytes));
        json!({ "digest": digest })
    };
    let packed = layers.iter().zip([gzip, zstd].into_iter().cycle());
    let packed = Vec::from_iter(packed.map(|(layer, pack)| blob(pack(layer))));
    let manifest = json!({ "config": blob(config(layers)), "layers": packed });
    let mut ours = blob(manifest.to_string().into());
    ours["platform"] = json!({ "os": "linux", "architecture": IMAGE_ARCHITECTURE });
    let other = json!({ "digest": "sha256:0", "platform": { "os": "x", "architecture": "y" } });
    let index = blob(json!({ "manifests": [other, ours] }).to_string().into());
    all.push((
        "index.json".into(),
        json!({ "manifests": [index] }).to_string().into(),
    ));
    files(&all)
}

/// Imports into `dir/cache`.
fn import(dir: &Path, archive: &[u8]) -> Result<Image, String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, archive).unwrap();
    fs::create_dir_all(dir.join("cache")).unwrap();
    Store::at(dir.join("cache")).import(file.path(), "library/app")
}

/// Each file with its contents, and each link with its target.
fn tree(root: &Path, below: &Path) -> BTreeMap<String, String> {
    let mut all = BTreeMap::new();
    for entry in fs::read_dir(root.join(below)).unwrap().map(Result::unwrap) {
        let (path, kind) = (below.join(entry.file_name()), entry.file_type().unwrap());
        if kind.is_dir() {
            all.extend(tree(root, &path));
            continue;
        }
        let link = fs::read_link(entry.path()).map(|to| format!("-> {}", to.display()));
        let text = link.or_else(|_| fs::read_to_string(entry.path())).unwrap();
        all.insert(path.display().to_string(), text);
    }
    all
}

fn two_layers() -> [Vec<u8>; 2] {
    let lower = layer(&[
        ("./", Directory, ""),
        ("data/", Directory, ""),
        ("gone/", Directory, ""),
        ("gone/file", Regular, "old"),
        ("opaque/old", Regular, "old"),
        ("opaque/both/old", Regular, "old"),
        ("usr/bin/a", Regular, "one"),
        ("usr/bin/b", Link, "usr/bin/a"),
        ("usr/bin/c", Link, "/usr/bin/a"),
        ("bin", Symlink, "/usr/bin"),
        ("was-dir/", Directory, ""),
        ("secret", Regular, "s"),
        ("null", Char, ""),
    ]);
    let upper = layer(&[
        (".wh.gone", Regular, ""),
        ("opaque/both/new", Regular, "new"),
        ("opaque/.wh..wh..opq", Regular, ""),
        ("bin/a", Regular, "two"),
        ("was-dir", Regular, "file"),
    ]);
    [lower, upper]
}

#[test]
fn docker_and_oci_archives_give_the_same_tree() {
    let layers = two_layers();
    let expected = [
        ("bin", "-> /usr/bin"),
        ("opaque/both/new", "new"),
        ("secret", "s"),
        ("usr/bin/a", "two"),
        ("usr/bin/b", "one"),
        ("usr/bin/c", "one"),
        ("was-dir", "file"),
    ];
    let expected = BTreeMap::from(expected.map(|(path, text)| (path.to_owned(), text.to_owned())));
    for archive in [saved(&layers), gzip(&saved(&layers)), oci(&layers)] {
        let dir = tempfile::tempdir().unwrap();
        let image = import(dir.path(), &archive).unwrap();
        assert_eq!(image.digest, digest(&config(&layers)));
        assert_eq!(Vec::from_iter(image.config.volumes()), ["/data"]);
        assert_eq!(tree(&image.root(), Path::new("")), expected);
        let found = |name| fs::metadata(image.root().join(name)).unwrap();
        assert_eq!(found("usr/bin/b").ino(), found("usr/bin/c").ino());
        assert_eq!(found("secret").mode() & 0o7777, 0o400);
        let owners = image.owners().unwrap().to_bytes();
        assert_eq!(owners, b"999 0 755 data\x000 0 4000 secret\0");
    }
}

#[test]
fn nothing_outside_the_root_is_touched() {
    let dir = tempfile::tempdir().unwrap();
    let outside = dir.path().join("outside");
    fs::create_dir(&outside).unwrap();
    fs::write(outside.join("file"), "mine").unwrap();
    let (absolute, file) = (
        outside.to_str().unwrap(),
        format!("{}/file", outside.display()),
    );
    let import = |entries: &[Entry<'_>]| import(dir.path(), &saved(&[layer(entries)]));
    for entries in [
        &[("../../../outside/file", Regular, "x")][..],
        &[("link", Link, "../../../outside/file")],
        &[("link", Link, &file)],
        &[("a", Symlink, absolute), ("link", Link, "a/file")],
        &[(".wh...", Regular, "")],
        &[("a", Symlink, "a"), ("a/file", Regular, "x")],
    ] {
        let problem = import(entries).unwrap_err();
        assert!(problem.contains("layer 0/layer.tar"), "{problem}");
    }
    for link in [absolute, "../../../outside"] {
        for name in ["a/file", "a/.wh.file", "a/.wh..wh..opq"] {
            import(&[("a", Symlink, link), (name, Regular, "x")]).unwrap();
        }
    }
    import(&[("a", Symlink, &file), ("a", Regular, "x")]).unwrap();
    let untouched = BTreeMap::from([("file".to_owned(), "mine".to_owned())]);
    assert_eq!(tree(&outside, Path::new("")), untouched);
}

#[test]
fn damaged_archives_are_refused_and_leave_no_image() {
    let dir = tempfile::tempdir().unwrap();
    let layers = [layer(&[("file", Regular, "contents")])];
    let mut changed = saved(&layers);
    let at = changed.windows(8).position(|it| it == b"contents");
    changed[at.unwrap()] = b'C';
    for (archive, expected) in [
        (&changed[..], "the image expects sha256:"),
        (&changed[..1000], "cut short"),
        (&layers[0], "docker save"),
        (&[b'x'; 600], "docker save"),
        (&[], "docker save"),
    ] {
        let problem = import(dir.path(), archive).unwrap_err();
        assert!(problem.contains(expected), "{problem}");
    }
    let mut left = fs::read_dir(dir.path().join("cache")).unwrap();
    assert!(left.all(|entry| entry.unwrap().path().is_file()));
}

#[test]
fn limits_on_size_and_files_apply() {
    let layer = layer(&[("a/b", Regular, "one"), ("c", Regular, "two")]);
    for (bytes_left, files_left, expected) in [(2, 9, "GiB"), (2000, 9, "GiB"), (9999, 2, "files")]
    {
        let dir = tempfile::tempdir().unwrap();
        let mut flattener = Flattener::new(dir.path().to_owned()).unwrap();
        (flattener.bytes_left, flattener.files_left) = (bytes_left, files_left);
        let problem = flattener
            .apply(&gzip(&layer)[..], &digest(&layer))
            .unwrap_err();
        assert!(problem.to_string().contains(expected), "{problem}");
    }
}

#[test]
fn concurrent_imports_share_one_copy() {
    let (dir, archive) = (tempfile::tempdir().unwrap(), saved(&two_layers()));
    let inode = || {
        let image = import(dir.path(), &archive).unwrap();
        fs::metadata(image.root().join("was-dir")).unwrap().ino()
    };
    let inodes = std::thread::scope(|scope| {
        [(); 4]
            .map(|()| scope.spawn(inode))
            .map(|it| it.join().unwrap())
    });
    assert_eq!(inodes, [inodes[0]; 4]);
}

#[test]
fn an_archive_from_another_platform_is_read_by_its_index() {
    let manifest = json!([{ "Config": "other.json", "Layers": [] }]);
    let other = json!({ "architecture": "other", "rootfs": {} });
    let mut archive = files(&[
        ("manifest.json".into(), manifest.to_string().into()),
        ("other.json".into(), other.to_string().into()),
    ]);
    let dir = tempfile::tempdir().unwrap();
    assert!(
        import(dir.path(), &archive)
            .unwrap_err()
            .contains("linux/other")
    );
    // Two empty blocks end an archive.
    archive.truncate(archive.len() - 1024);
    archive.extend(oci(&two_layers()));
    assert_eq!(
        import(dir.path(), &archive).unwrap().digest,
        digest(&config(&two_layers()))
    );
}

#[test]
fn an_archive_without_its_layers_gets_advice() {
    let manifest = json!([{ "Config": "config.json", "Layers": ["a", "b"] }]);
    let archive = files(&[
        ("manifest.json".into(), manifest.to_string().into()),
        ("config.json".into(), config(&two_layers())),
    ]);
    let problem = import(tempfile::tempdir().unwrap().path(), &archive).unwrap_err();
    assert!(
        problem.contains("layer a: ") && problem.contains("save it again"),
        "{problem}"
    );
}
