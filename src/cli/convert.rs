//! `faultbench convert`: writes a history in another format.

use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use clap::builder::PossibleValuesParser;
use faultbench_checkers::Op;
use faultbench_checkers::formats::{self, FORMATS, Format, OpReader, ReadOptions};
use faultbench_checkers::history::events::sessions_only;
use flate2::Compression;
use flate2::write::GzEncoder;

use super::input::open;
use super::map_args::MapArgs;
use super::{CommandResult, Failure};
use crate::text::file::Replacement;
use crate::text::names::counted;
use crate::verdict::Exit;

/// Convert a history to another format
///
/// Jepsen's events are streamed, so memory use stays low for any number of them. Records in other
/// layouts, and events that are merged by time, are held in memory. Conversion fails if the output
/// format cannot represent an operation.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench convert history.edn history.jsonl
  faultbench convert store/latest history.edn.gz
  faultbench convert cobra-logs/ --to plume > history.txt
  zcat history.edn.gz | faultbench convert - --to json-lines | jq -c 'select(.f == \"cas\")'")]
pub struct ConvertArgs {
    /// A history file, a run directory, a directory of Cobra logs, or - for standard input
    input: PathBuf,

    /// The output file, or - for standard output; a name ending in .gz is compressed
    #[arg(default_value = "-")]
    output: PathBuf,

    /// Output format [default: inferred from the extension of OUTPUT]
    #[arg(long, value_parser = PossibleValuesParser::new(written().map(|format| format.name)))]
    to: Option<String>,

    /// Input format [default: detected from the content]
    #[arg(long, value_parser = PossibleValuesParser::new(FORMATS.iter().map(|f| f.name)))]
    format: Option<String>,

    #[command(flatten)]
    map: MapArgs,

    /// Skip lines that cannot be parsed, and report how many were skipped
    #[arg(long)]
    skip_bad_lines: bool,

    /// Ignore the last line if it is truncated, which can happen when a run is killed
    #[arg(long)]
    drop_torn_line: bool,
}

const BUFFER_BYTES: usize = 256 << 10;

fn written() -> impl Iterator<Item = &'static Format> {
    FORMATS
        .into_iter()
        .filter(|format| format.writer().is_some())
}

pub fn main(args: &ConvertArgs) -> CommandResult {
    let format = args.target()?;
    let source = args.input.display().to_string();
    let input = open(&args.input, None).map_err(Failure::usage)?;
    let read = ReadOptions {
        format: args.format.as_deref().and_then(Format::from_name),
        skip_bad_lines: args.skip_bad_lines,
        drop_torn_tail: args.drop_torn_line,
        lenient: false,
    };
    let mut reader =
        formats::open_mapped(input, &source, read, &args.map.joined()).map_err(Failure::usage)?;
    if args.output == Path::new("-") {
        let mut out = BufWriter::with_capacity(BUFFER_BYTES, io::stdout().lock());
        match copy(&mut reader, format, &mut out) {
            // A closed pipe (`| head`) is not an error.
            Err(Stopped::Write(error)) if error.kind() == io::ErrorKind::BrokenPipe => {}
            copied => copied.map_err(|stopped| stopped.at(&args.output))?,
        }
    } else {
        args.copy_to_file(&mut reader, format)?;
    }
    warn_about_skipped_lines(&reader);
    if let Some(map) = reader.layout() {
        errln!("faultbench: read as {}", map.option());
    }
    if let Some(initial) = reader.initial() {
        errln!("faultbench: the output lacks the initial value; check it with --init {initial}");
    }
    if format.sessions_only && !reader.format().sessions_only {
        let name = format.name;
        errln!(
            "faultbench: {name} has no timestamps, so real-time violations cannot be detected in \
             the output"
        );
    }
    Ok(Exit::Valid)
}

impl ConvertArgs {
    fn target(&self) -> Result<&'static Format, Failure> {
        if let Some(name) = &self.to {
            return Ok(Format::from_name(name).expect("clap validated the name"));
        }
        let name = self.output.to_string_lossy();
        let name = name.strip_suffix(".gz").unwrap_or(&name);
        let known = match name.rsplit_once('.') {
            Some((_, "jsonl")) => Format::from_name("json-lines"),
            Some((_, ending)) => Format::from_name(ending).filter(|f| f.writer().is_some()),
            None => None,
        };
        known.ok_or_else(|| {
            let names: Vec<&str> = written().map(|format| format.name).collect();
            let names = names.join(", ");
            Failure::usage(format!("pass --to with the format to write: {names}"))
        })
    }

    /// A failed conversion leaves no partial history, and the output may be the input.
    fn copy_to_file(&self, reader: &mut OpReader, format: &'static Format) -> Result<(), Failure> {
        let packed = self.output.extension().is_some_and(|ending| ending == "gz");
        let mut write = || {
            let file = Replacement::of(&self.output).map_err(Stopped::Write)?;
            let mut out = BufWriter::with_capacity(BUFFER_BYTES, file);
            if packed {
                let mut gzip = GzEncoder::new(&mut out, Compression::default());
                copy(reader, format, &mut gzip)?;
                gzip.finish().map_err(Stopped::Write)?;
            } else {
                copy(reader, format, &mut out)?;
            }
            let written = out.into_inner().map_err(io::Error::from);
            written
                .and_then(Replacement::finish)
                .map_err(Stopped::Write)
        };
        write().map_err(|stopped| stopped.at(&self.output))
    }
}

enum Stopped {
    /// The input is invalid, or the output format cannot represent it.
    History(String),
    Write(io::Error),
}

impl Stopped {
    fn at(self, output: &Path) -> Failure {
        match self {
            Stopped::History(message) => Failure::usage(message),
            Stopped::Write(error) => {
                let output = output.display();
                Failure::usage(format!("{output}: cannot write: {error}"))
            }
        }
    }
}

fn copy(
    reader: &mut OpReader,
    format: &'static Format,
    out: &mut impl Write,
) -> Result<(), Stopped> {
    let history = |error: &dyn ToString| Stopped::History(error.to_string());
    let mut writer = format.writer().expect("only writable formats are offered");
    let mut op = Op::default();
    let mut text = Vec::new();
    let mut write = |op: &Op| {
        text.clear();
        let written = writer.write(op, &mut text);
        written.map_err(|error| history(&error))?;
        out.write_all(&text).map_err(Stopped::Write)
    };
    let needs_marker = reader.format().sessions_only && !format.sessions_only;
    if needs_marker {
        // Mark the output, so that readers do not treat file order as real-time order.
        write(&sessions_only())?;
    }
    while reader.next_into(&mut op).map_err(|error| history(&error))? {
        op.index += u64::from(needs_marker);
        write(&op)?;
    }
    out.flush().map_err(Stopped::Write)
}

fn warn_about_skipped_lines(reader: &OpReader) {
    if let Some(torn) = reader.torn_line() {
        errln!("faultbench: skipped the last line: {torn}");
    }
    if reader.is_end_doubtful() {
        errln!("faultbench: the last line does not end with a newline and may be truncated");
    }
    let skipped = reader.skipped();
    if skipped.count > 0 {
        let lines = counted(skipped.count as usize, "line");
        errln!("faultbench: skipped {lines} that could not be parsed");
        for error in &skipped.first {
            errln!("  {error}");
        }
    }
}
