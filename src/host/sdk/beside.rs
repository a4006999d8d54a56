//! Reads the `.jsonl` files that programs create beside an output. They are the programs' own, so
//! they are never changed.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use super::Output;
use crate::runner::sdk::Stream;

/// So many bytes at the start of a file are compared, to see whether it was rewritten.
const HEAD_BYTES: usize = 4096;

pub struct Beside {
    output: Output,
    files: BTreeMap<PathBuf, Followed>,
}

struct Followed {
    head: Vec<u8>,
    read: u64,
    stream: Stream,
}

impl Beside {
    pub fn new(output: Output) -> Beside {
        Beside {
            output,
            files: BTreeMap::new(),
        }
    }

    pub fn look(&mut self) {
        let entries = self
            .output
            .path
            .parent()
            .and_then(|it| fs::read_dir(it).ok());
        let entries = entries.into_iter().flatten().flatten();
        let files = entries.filter(|it| it.file_type().is_ok_and(|kind| kind.is_file()));
        for path in BTreeSet::from_iter(files.map(|it| it.path())) {
            if path == self.output.path || path.extension().is_none_or(|it| it != "jsonl") {
                continue;
            }
            let file = self.files.entry(path.clone()).or_insert_with(|| Followed {
                head: Vec::new(),
                read: 0,
                stream: (self.output.stream)().among_other_lines(),
            });
            if let Err(error) = file.look(&path)
                && error.kind() != io::ErrorKind::NotFound
            {
                let what = format!("wrote {}, which cannot be read: {error}", path.display());
                file.stream.lose("unreadable", &what);
            }
        }
    }
}

impl Followed {
    fn look(&mut self, path: &Path) -> io::Result<()> {
        let file = File::open(path)?;
        let size = file.metadata()?.len();
        let mut buffer = vec![0; 1 << 16];
        let length = file.read_at(&mut buffer[..HEAD_BYTES], 0)?;
        if size < self.read || !buffer[..length].starts_with(&self.head) {
            self.stream.end_line();
            self.read = 0;
        }
        self.head = buffer[..length].to_vec();
        while self.read < size
            && let length @ 1.. = file.read_at(&mut buffer, self.read)?
        {
            self.stream.push(&buffer[..length]);
            self.read += length as u64;
        }
        self.stream.flush();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::runner::sdk::tests::{line, recorded};

    #[test]
    fn assertions_count_in_any_jsonl_file_and_other_lines_do_not() {
        let dir = tempfile::tempdir().unwrap();
        let events = recorded(|stream| {
            let only = parking_lot::Mutex::new(Some(stream));
            let mut beside = Beside::new(Output {
                path: dir.path().join("sdk.jsonl"),
                stream: Box::new(move || only.lock().take().unwrap()),
            });
            for message in ["a", "a", "rewritten"] {
                for name in ["sdk.jsonl", "notes.txt", "events.jsonl"] {
                    fs::write(dir.path().join(name), line(message, false) + "[1]\n").unwrap();
                }
                beside.look();
            }
        });
        let messages = Vec::from_iter(events.iter().map(|it| &it["message"]));
        assert_eq!(messages, ["a", "rewritten"]);
    }
}
