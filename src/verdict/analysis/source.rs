//! A history that can be read more than once, even if it comes from a pipe.

use std::cell::RefCell;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom, Write};
use std::rc::Rc;

use faultbench_checkers::formats::{self, Map, OpReader, Part, ReadOptions};

use super::AnalysisError;

pub type Input = Box<dyn BufRead>;

/// Opens a history from its start, as often as needed.
pub struct Source<'a> {
    /// The history's name in messages.
    pub name: &'a str,
    open: Box<dyn Fn() -> Result<Input, AnalysisError> + 'a>,
    /// The files of a history that has several.
    parts: Vec<Source<'a>>,
}

impl<'a> Source<'a> {
    pub fn new(name: &'a str, open: impl Fn() -> Result<Input, AnalysisError> + 'a) -> Source<'a> {
        Source {
            name,
            open: Box::new(open),
            parts: Vec::new(),
        }
    }

    /// One history in several files, whose times come from one clock.
    pub fn joined(name: &'a str, parts: Vec<Source<'a>>) -> Source<'a> {
        let open = move || {
            Err(AnalysisError::Open {
                path: name.to_owned(),
                error: io::Error::other("it is not a single file"),
            })
        };
        Source {
            parts,
            ..Source::new(name, open)
        }
    }

    pub(super) fn reader(
        &self,
        options: ReadOptions,
        map: &Map,
    ) -> Result<OpReader, AnalysisError> {
        if self.parts.is_empty() {
            return Ok(formats::open_mapped(self.open()?, self.name, options, map)?);
        }
        let part = |part: &Source| {
            Ok(Part {
                name: part.name.to_owned(),
                input: part.open()?,
            })
        };
        formats::open_joined(self.parts.iter().map(part), self.name, options, map)
    }

    /// Tells the user that files were joined.
    pub(super) fn note(&self) -> Option<String> {
        let count = self.parts.len();
        (count > 0).then(|| {
            format!(
                "one history in {count} files with one clock; use --join=false to check each alone"
            )
        })
    }

    /// A source for input that passes only once. It keeps a copy of what has passed.
    pub fn of_stream(name: &'a str, input: Input) -> Source<'a> {
        let spool = Rc::new(RefCell::new(Spool {
            input,
            passed: 0,
            head: Vec::new(),
            tail: Ok(None),
        }));
        Source::new(name, move || {
            let spool = Rc::clone(&spool);
            Ok(Box::new(BufReader::new(Replay { spool, at: 0 })))
        })
    }

    /// A source that is read only once, and so needs no copy.
    pub(super) fn once(name: &'a str, input: Input) -> Source<'a> {
        let input = RefCell::new(Some(input));
        Source::new(name, move || {
            input.take().ok_or_else(|| AnalysisError::Open {
                path: name.to_owned(),
                error: io::Error::other("it has been read already"),
            })
        })
    }

    pub(super) fn problem(&self, problem: String) -> AnalysisError {
        AnalysisError::Model {
            source_name: self.name.to_owned(),
            problem,
        }
    }

    pub fn open(&self) -> Result<Input, AnalysisError> {
        (self.open)()
    }
}

/// A stream's first bytes are kept in memory, and the rest in a temporary file without a name.
const HEAD_BYTES: usize = 1 << 20;

struct Spool {
    input: Input,
    /// The number of bytes read from the input.
    passed: u64,
    head: Vec<u8>,
    /// An error here matters only if the stream is read again.
    tail: io::Result<Option<File>>,
}

impl Spool {
    fn keep(&mut self, bytes: &[u8]) {
        self.passed += bytes.len() as u64;
        let Ok(tail) = &mut self.tail else {
            return;
        };
        let written = match tail {
            None if self.head.len() < HEAD_BYTES => return self.head.extend_from_slice(bytes),
            None => tempfile::tempfile().and_then(|file| tail.insert(file).write_all(bytes)),
            Some(file) => file.write_all(bytes),
        };
        if let Err(error) = written {
            self.tail = Err(error);
        }
    }

    fn read_again(&mut self, at: u64, into: &mut [u8]) -> io::Result<usize> {
        let Some(beyond) = at.checked_sub(self.head.len() as u64) else {
            return (&self.head[at as usize..]).read(into);
        };
        match &mut self.tail {
            Ok(Some(file)) => {
                file.seek(SeekFrom::Start(beyond))?;
                let count = file.read(into)?;
                file.seek(SeekFrom::End(0)).map(|_| count)
            }
            Ok(None) => Ok(0),
            Err(error) => Err(io::Error::other(format!(
                "the history must be read twice, but no temporary copy could be kept ({error}); \
                 save it to a file, or set TMPDIR"
            ))),
        }
    }
}

struct Replay {
    spool: Rc<RefCell<Spool>>,
    at: u64,
}

impl Read for Replay {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let mut spool = self.spool.borrow_mut();
        let count = if self.at < spool.passed {
            spool.read_again(self.at, into)?
        } else {
            let count = spool.input.read(into)?;
            spool.keep(&into[..count]);
            count
        };
        self.at += count as u64;
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_can_be_read_again_after_any_part_of_it() {
        let bytes: Vec<u8> = (0..3 * HEAD_BYTES).map(|n| (n % 251) as u8).collect();
        let source = Source::of_stream("", Box::new(io::Cursor::new(bytes.clone())));
        for length in [10, 2 * HEAD_BYTES, bytes.len(), bytes.len()] {
            let mut read = Vec::new();
            let mut input = source.open().unwrap().take(length as u64);
            input.read_to_end(&mut read).unwrap();
            assert!(read == bytes[..length], "{length}");
        }
    }
}
