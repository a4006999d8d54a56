//! Opens a history: unpacks it, strips what surrounds its lines, and picks the way to read it.

use std::io::{self, BufRead};

use super::mapped::Stage;
use super::voids::Voids;
use super::{OpReader, Skipped, advice_on, not_utf8};
use crate::formats::beginning::{self, Beginning};
use crate::formats::csv::{CSV, Header};
use crate::formats::error::{ReadError, excerpt};
use crate::formats::jepsen_log::JEPSEN_LOG;
use crate::formats::json_array::JSON_ARRAY;
use crate::formats::layout::Guesses;
use crate::formats::map::Map;
use crate::formats::options::ReadOptions;
use crate::formats::window::{Ending, Window};
use crate::formats::{
    FORMATS, Format, Grammar, carriage_returns, cobra, comments, compression, dbcop, edn,
    not_a_history, prefix, records, utf16, wrapped,
};

/// Opens a plain, gzip or zstd history. `source` is the file name to use in error messages.
///
/// Fails if the input is unreadable or matches no format. Empty input is an empty history.
pub fn open(
    input: Box<dyn BufRead>,
    source: &str,
    options: ReadOptions,
) -> Result<OpReader, ReadError> {
    open_mapped(input, source, options, &Map::default())
}

/// Like [`open`], for a file whose layout `map` describes.
pub fn open_mapped(
    input: Box<dyn BufRead>,
    source: &str,
    options: ReadOptions,
    map: &Map,
) -> Result<OpReader, ReadError> {
    let mut notes = Vec::new();
    let (window, format, beginning) = unwrapped(input, source, options, &mut notes)?;
    let (grammar, stage) = match records_of(format) {
        _ if format.name == CSV.name => {
            let header = Header::find(window.text());
            (
                (format.grammar)(),
                header.map_or(Stage::Events, Stage::Table),
            )
        }
        Some(grammar) if beginning == Beginning::Foreign || map.needs_layout() => {
            (grammar, Stage::Records)
        }
        None if map.needs_layout() => {
            return Err(ReadError::Malformed {
                file: source.to_owned(),
                line: 1,
                column: 1,
                found: format!("the format {}, whose fields have no names", format.name),
                expected: "JSON, EDN or CSV".to_owned(),
                advice: "keep only `order` and the entries f:, result: and error: in --map".into(),
            });
        }
        _ => ((format.grammar)(), Stage::Events),
    };
    Ok(OpReader {
        file: source.to_owned(),
        window,
        format,
        grammar,
        options,
        packs: false,
        is_direct: matches!(stage, Stage::Events)
            && map.words.is_empty()
            && map.flags.is_empty()
            && map.void.is_empty()
            && map.finals.is_none()
            && !map.needs_all_events(),
        stage,
        map: map.clone(),
        guesses: Guesses::default(),
        voids: Voids::default(),
        held: None,
        held_line: None,
        has_indices: beginning == Beginning::Indexed,
        needs_whole_file: false,
        position: 0,
        is_written: false,
        skipped: Skipped::default(),
        torn: None,
        is_end_doubtful: false,
        notes,
        finished: false,
    })
}

/// The grammar of the format's records, if their fields have names.
fn records_of(format: &Format) -> Option<Box<dyn Grammar>> {
    match format.name {
        "json-lines" | "json-array" | "calls" => Some(records::json()),
        "edn" | "porcupine-kv" => Some(edn::records()),
        _ => None,
    }
}

/// Opens a window on the text of the history itself.
fn unwrapped(
    input: Box<dyn BufRead>,
    source: &str,
    options: ReadOptions,
    notes: &mut Vec<String>,
) -> Result<(Window, &'static Format, Beginning), ReadError> {
    let start_error = |cause| ReadError::Io {
        file: source.to_owned(),
        line: 1,
        column: 1,
        advice: advice_on(&cause),
        cause,
    };
    let unpacked = compression::unpacked(input)
        .and_then(utf16::decoded)
        .and_then(cobra::decoded)
        .and_then(dbcop::decoded);
    let mut window = open_window(unpacked.map_err(start_error)?).map_err(start_error)?;
    let mut format = options
        .format
        .map_or_else(|| recognised(&window, source), Ok);
    let mut beginning = beginning_of(&format, &window, options);
    if matches!(beginning, Beginning::Unreadable | Beginning::Foreign)
        && let Some(known) = wrapped::find(window.text(), options.format)
    {
        format = Ok(known);
        notes.push("a JSON log in which each record wraps one line of the history".to_owned());
        window = open_window(wrapped::strip(window.into_input())).map_err(start_error)?;
        beginning = beginning_of(&format, &window, options);
    } else if beginning == Beginning::Unreadable
        && let Some((prefix, known)) = prefix::find(window.text(), options.format)
        // The later records of an array look like lines of another format.
        && !(prefix.is_empty() && format.as_ref().is_ok_and(|it| it.name == JSON_ARRAY.name))
    {
        format = Ok(known);
        if !prefix.is_empty() {
            let shown = prefix.shown(window.text());
            notes.push(format!("a log, ignoring line prefixes such as `{shown}`"));
            window = open_window(prefix.strip(window.into_input())).map_err(start_error)?;
        }
        beginning = beginning_of(&format, &window, options);
    }
    Ok((window, format?, beginning))
}

/// Opens a window at the first non-blank text of the input.
fn open_window(input: Box<dyn BufRead>) -> io::Result<Window> {
    let mut window = Window::new(input);
    window.grow()?;
    if carriage_returns::end_lines(window.text()) {
        window = Window::new(carriage_returns::replaced(window.into_input()));
        window.grow()?;
    }
    if window.text().starts_with('\u{feff}') {
        window.consume('\u{feff}'.len_utf8());
    }
    window.skip_blanks();
    // The header of a table may look like a comment, and so may the prefix of every line.
    let rest = comments::skipped(window.text());
    let length = window.text().len() - rest.len();
    if length > 0 && !rest.is_empty() && FORMATS.iter().any(|format| (format.detect)(rest)) {
        window.consume(length);
    }
    Ok(window)
}

/// Checks that the first operations can be parsed. Jepsen logs and tables are exempt, as they can
/// start with any text.
fn beginning_of(
    format: &Result<&Format, ReadError>,
    window: &Window,
    options: ReadOptions,
) -> Beginning {
    match format {
        Ok(format) if format.name == JEPSEN_LOG.name => Beginning::Readable,
        Ok(format) if format.name == CSV.name => Beginning::Readable,
        Ok(format) if format.name == records::CALLS.name => Beginning::Foreign,
        Ok(format) => beginning::of(format, window.text(), options.skip_bad_lines),
        Err(ReadError::UnknownFormat { .. }) => Beginning::Unreadable,
        Err(_) => Beginning::Readable,
    }
}

fn recognised(window: &Window, source: &str) -> Result<&'static Format, ReadError> {
    let text = window.text();
    if let Some(stranger) = not_a_history::recognised(text, window.ending()) {
        return Err(ReadError::Stranger {
            file: source.to_owned(),
            what: stranger.what,
            advice: stranger.advice,
        });
    }
    if let Some(format) = FORMATS.into_iter().find(|format| (format.detect)(text)) {
        return Ok(format);
    }
    let found = match window.ending() {
        Ending::NotUtf8(byte) if text.is_empty() => not_utf8(byte),
        _ if text.is_empty() => return Ok(&edn::EDN),
        _ => excerpt(text),
    };
    Err(ReadError::UnknownFormat {
        file: source.to_owned(),
        found,
        known: FORMATS.map(|format| format.name).join(", "),
        advice: not_a_history::advice(text),
    })
}
