//! Reads several files, such as one for each client, as one history. Their records go into one
//! table, so they share one layout and one clock.

use std::io::{self, BufRead};
use std::mem;

use super::mapped::Stage;
use super::{OpReader, open_mapped};
use crate::formats::error::ReadError;
use crate::formats::layout::Records;
use crate::formats::map::Map;
use crate::formats::options::ReadOptions;

/// A file that holds part of a history.
pub struct Part {
    /// The file's name in messages.
    pub name: String,
    pub input: Box<dyn BufRead>,
}

/// Like [`open_mapped`], for files with times from one clock. Reads them all, one at a time.
pub fn open_joined<E: From<ReadError>>(
    parts: impl Iterator<Item = Result<Part, E>>,
    source: &str,
    options: ReadOptions,
    map: &Map,
) -> Result<OpReader, E> {
    let mut map = map.clone();
    map.add(&Map::whole());
    let open = |input, name: &str| {
        let mut opened = open_mapped(input, name, options, &map);
        if let Err(ReadError::Malformed { advice, .. }) = &mut opened {
            *advice = "only those can be joined, so use `faultbench convert` first".to_owned();
        }
        opened
    };
    let mut records = Records::new(&map);
    let mut joined = open(Box::new(io::empty()), source)?;
    for part in parts {
        let part = part?;
        let mut reader = open(part.input, &part.name)?;
        reader.guesses = mem::take(&mut joined.guesses);
        reader.skipped = mem::take(&mut joined.skipped);
        reader.torn = joined.torn.take();
        records.begin_part(&part.name);
        reader.collect_records(&mut records)?;
        joined = reader;
    }
    source.clone_into(&mut joined.file);
    joined.interpret(records)?;
    if matches!(&joined.stage, Stage::Layout(Some(layout)) if layout.are_events()) {
        joined.map.by_time.get_or_insert(true);
    }
    Ok(joined)
}
