//! `faultbench logs`: a run's log lines, faults and operations on one clock.

use std::collections::BTreeSet;
use std::io::{self, BufWriter, Write};
use std::path::PathBuf;

use clap::{Args, ValueEnum, value_parser};
use faultbench_checkers::history::events::Timeline;

use super::store_dir::StoreDir;
use super::{CommandResult, Failure};
use crate::plan::{Plan, Setting};
use crate::report::logs::{Entry, Events, Kind, seconds, why_untimed};
use crate::text::duration::parse_signed;
use crate::text::names;
use crate::text::pattern::occurs_in;
use crate::verdict::Exit;
use crate::verdict::logs::baseline::Baseline;
use crate::verdict::logs::line::Line;
use crate::verdict::logs::{Logs, Span, WHOLE_RUN, window};
use crate::verdict::results::{ReadError, Results};
use crate::verdict::run_dir::{RunDir, listing};

/// Show a run's log lines, faults and operations on one clock
///
/// Each line has the time at which it arrived, on the clock that findings use. Addresses are
/// replaced with the names of their nodes. `!` marks a rare line, `>` an operation, `<` its
/// response, and `=` a fault, a phase or a change of leader.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench logs --finding 1
  faultbench logs --around 25.7s --within 50ms
  faultbench logs --rare --node n2,n3
  faultbench logs store/etcd-set/20260101T120000Z-7 --grep 'became * at term'

Exit codes: 0 on success, even if no line matches; 254 if the run cannot be read, or has no such
finding or node.")]
pub struct LogsArgs {
    /// A run's directory
    #[arg(value_name = "RUN", default_value = "latest")]
    run: PathBuf,

    /// Show the time in which this finding's cause may lie. A liveness failure counts as finding 1
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..),
          conflicts_with_all = ["around", "from", "to"])]
    finding: Option<u32>,

    /// Show the time around this moment
    #[arg(long, value_name = "TIME", value_parser = time, conflicts_with_all = ["from", "to"])]
    around: Option<i64>,

    /// How far --around reaches in each direction
    #[arg(long, value_name = "TIME", value_parser = time, default_value = "500ms",
          requires = "around")]
    within: i64,

    /// Begin at this time
    #[arg(long, value_name = "TIME", value_parser = time)]
    from: Option<i64>,

    /// End at this time
    #[arg(long, value_name = "TIME", value_parser = time)]
    to: Option<i64>,

    /// Show only the lines and operations of these nodes or roles
    #[arg(long, value_name = "NODE", value_delimiter = ',')]
    node: Vec<String>,

    /// Show only the lines and operations that contain this text. Case is ignored, and * stands for
    /// any text
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    grep: Option<String>,

    /// Leave out the log lines whose message also occurs without faults or in passing runs
    #[arg(long)]
    rare: bool,

    /// Which operations to show [default: all with --around, otherwise findings]
    #[arg(long = "operations", alias = "calls", value_enum, value_name = "WHICH")]
    calls: Option<Calls>,

    /// Print each row as a line of JSON
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    store: StoreDir,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Calls {
    All,
    /// Those that are part of a finding
    Findings,
    None,
}

fn time(text: &str) -> Result<i64, String> {
    let ns = parse_signed(text.trim()).unwrap_or(-1);
    (ns >= 0).then_some(ns).ok_or_else(|| {
        "expected a time since the start of the run, such as 25.7s or 250ms".to_owned()
    })
}

/// What is left of the listing after `--node` and `--grep`. Faults and phases always are.
struct Filter {
    nodes: BTreeSet<String>,
    pattern: Option<String>,
}

impl Filter {
    fn passes(&self, entry: &Entry) -> bool {
        matches!(entry.kind, Kind::Fault | Kind::Event)
            || self.passes_text(entry.node.as_ref(), &entry.text)
    }

    fn passes_text(&self, node: Option<&String>, text: &str) -> bool {
        let matches = |pattern: &String| occurs_in(pattern, &text.to_lowercase());
        (self.nodes.is_empty() || node.is_some_and(|node| self.nodes.contains(node)))
            && self.pattern.as_ref().is_none_or(matches)
    }
}

pub fn main(args: &LogsArgs) -> CommandResult {
    let run = RunDir::named(&args.run, &args.store);
    let (setting, results) = read(&run).map_err(Failure::usage)?;
    let span = args.span(results.as_ref()).map_err(Failure::usage)?;
    let logs = Logs::open(&run);
    let filter = Filter {
        nodes: args.nodes(&setting, &logs).map_err(Failure::usage)?,
        pattern: args.grep.as_ref().map(|it| logs.named(it).to_lowercase()),
    };
    let baseline = match &results {
        Some(results) => Baseline::of(&run, &logs, results),
        None => Baseline::of_quiet_periods(&logs, &faults(&run)),
    };
    let of_line = |line: Line| {
        if !filter.passes_text(Some(&line.source.node), &line.text) {
            return None;
        }
        let is_rare = baseline.is_rare(&line);
        (is_rare || !args.rare).then(|| Entry::of_line(line, is_rare))
    };
    let lines = logs.lines(span.clone()).filter_map(of_line);
    // Lines without a time cannot be placed in a span, or told from those of quiet periods.
    let is_whole = span == WHOLE_RUN && !args.rare;
    let untimed = is_whole.then(|| logs.untimed()).into_iter().flatten();
    let untimed = untimed.map(|(source, number, text)| {
        let line = Line {
            time_ns: 0,
            source,
            number,
            text,
        };
        Entry {
            time_ns: None,
            ..Entry::of_line(line, false)
        }
    });
    let mut damage = None;
    let events = args.events(&run, results.as_ref(), &span, &mut damage);
    let entries = merged(events.map_err(Failure::usage)?, lines).chain(untimed);
    let labels = logs.sources().map(|source| source.label().chars().count());
    let width = labels.fold("fault".len(), usize::max);
    match print(entries.filter(|it| filter.passes(it)), width, args.json) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(Exit::Valid),
        Err(error) => return Err(Failure::harness(format!("cannot print the logs: {error}"))),
        Ok(()) => {}
    }
    let only_whole = if is_whole { "" } else { " Only a listing of the whole run has them." };
    let untimed = why_untimed(&logs).map(|why| why + only_whole);
    let notes = why_no_logs(&run, &setting, &logs)
        .into_iter()
        .chain(untimed);
    for note in notes.chain(logs.problems.clone()).chain(damage) {
        errln!("note: {note}");
    }
    Ok(Exit::Valid)
}

/// The run's setting, and its results unless it is in progress or was killed.
fn read(run: &RunDir) -> Result<(Setting, Option<Results>), String> {
    match Results::read(&run.results()) {
        Ok(results) => Ok((results.setting.clone(), Some(results))),
        Err(ReadError::Open { .. }) if run.plan().is_file() => match listing::setting(run) {
            Some(setting) => Ok((setting, None)),
            None => Ok((Plan::load(&run.plan())?.setting, None)),
        },
        Err(ReadError::Open { .. }) => Err(format!(
            "there is no run at {}; give a run's directory, or pass --results-dir",
            run.path().display()
        )),
        Err(error) => Err(error.to_string()),
    }
}

fn faults(run: &RunDir) -> Vec<Span> {
    let mut timeline = Timeline::default();
    let history = run.history_reader().into_iter().flatten();
    history
        .map_while(Result::ok)
        .for_each(|op| timeline.push(&op));
    let windows = timeline.windows().iter();
    Vec::from_iter(windows.map(|it| window::disturbed(it.begin, it.end)))
}

fn why_no_logs(run: &RunDir, setting: &Setting, logs: &Logs) -> Option<String> {
    let why = if setting.simulated {
        "Simulated nodes have no logs."
    } else if crate::targets::has_hosts(setting) {
        "The logs of existing hosts stay on those hosts; `time_zero` in results.json places them."
    } else if !run.nodes().is_dir() {
        "The run has no directory `nodes`, where the logs would be."
    } else if logs.sources().next().is_none() {
        "The nodes printed nothing. Only their standard output and standard error are collected."
    } else {
        return None;
    };
    Some(why.to_owned())
}

impl LogsArgs {
    fn span(&self, results: Option<&Results>) -> Result<Span, String> {
        if let Some(number) = self.finding {
            let results = results.ok_or("the run has not been checked, so it has no findings")?;
            let windows = window::of_failures(results);
            let window = windows.get(number as usize - 1).ok_or_else(|| {
                let findings = names::counted(windows.len(), "finding");
                format!("there is no finding {number}; the run has {findings}")
            })?;
            return Ok(window.span.clone());
        }
        match (self.around, self.from, self.to) {
            (Some(at), ..) => Ok(at - self.within..=at.saturating_add(self.within)),
            (_, Some(from), Some(to)) if from > to => Err(format!(
                "--from {} is after --to {}",
                seconds(from),
                seconds(to)
            )),
            (_, from, to) => Ok(from.unwrap_or(i64::MIN)..=to.unwrap_or(i64::MAX)),
        }
    }

    fn nodes(&self, setting: &Setting, logs: &Logs) -> Result<BTreeSet<String>, String> {
        let topology = setting.topology();
        let mut known = BTreeSet::from_iter(topology.nodes().map(|node| topology.name(node)));
        known.extend(logs.sources().map(|source| source.node.clone()));
        let known = || known.iter().map(String::as_str);
        let mut chosen = BTreeSet::new();
        for typed in &self.node {
            let mut roles = topology.roles().iter();
            match roles.find(|role| names::same(typed, &role.name)) {
                Some(role) => chosen.extend(role.nodes.clone()),
                None => {
                    let found = names::find(typed, known());
                    let missing = || names::missing("node", typed, known());
                    chosen.insert(found.ok_or_else(missing)?.to_owned());
                }
            }
        }
        Ok(chosen)
    }

    /// The faults, phases and calls within `span`. Sets `damage` if the history ends in an error.
    fn events(
        &self,
        run: &RunDir,
        results: Option<&Results>,
        span: &Span,
        damage: &mut Option<String>,
    ) -> Result<impl Iterator<Item = Entry>, String> {
        let usual = if self.around.is_some() { Calls::All } else { Calls::Findings };
        let calls = self.calls.unwrap_or(usual);
        let mut events = Events::default();
        for (explanation, number) in results.iter().flat_map(|it| &it.explanations).zip(1..) {
            let is_shown = self.finding.is_none_or(|only| only as usize == number);
            for operation in explanation.operations.iter().filter(|_| is_shown) {
                events.cited.entry(operation.indices[0]).or_insert(number);
            }
        }
        // The history of a run that did not start is empty, and has no format to detect.
        let is_empty = run.history().metadata().is_ok_and(|file| file.len() == 0);
        let history = (!is_empty).then(|| run.history_reader()).transpose()?;
        let history = history.into_iter().flatten();
        let history = history.map_while(|op| op.map_err(|it| *damage = Some(it.to_string())).ok());
        let history = history.take_while(|op| op.time.is_none_or(|time| time <= *span.end()));
        // The findings leave out the nodes if the clients choose theirs without reporting them.
        let explanations = results.iter().flat_map(|it| &it.explanations);
        let cited = explanations.flat_map(|it| &it.operations);
        let lacks_nodes = cited.map(|it| it.node.is_some()).max() == Some(false);
        Ok(history.filter_map(move |mut op| {
            op.node.take_if(|_| lacks_nodes);
            let is_in = op.time.is_some_and(|time| span.contains(&time));
            let is_wanted = |events: &Events, number| match calls {
                Calls::All => is_in,
                Calls::Findings => is_in && events.cited.contains_key(&number),
                Calls::None => false,
            };
            events.entry(op, is_wanted).filter(|_| is_in)
        }))
    }
}

/// Merges two streams that are in the order of time.
fn merged(
    events: impl Iterator<Item = Entry>,
    lines: impl Iterator<Item = Entry>,
) -> impl Iterator<Item = Entry> {
    let (mut events, mut lines) = (events.fuse().peekable(), lines.peekable());
    std::iter::from_fn(move || {
        let next = lines.peek().map(|line| line.time_ns);
        // In virtual time, a call, the lines that it causes and its answer may have the same time.
        let is_first = |event: &Entry| {
            next.is_none_or(|next| (event.time_ns, event.kind == Kind::Answer) <= (next, false))
        };
        events.next_if(is_first).or_else(|| lines.next())
    })
}

fn print(entries: impl Iterator<Item = Entry>, width: usize, json: bool) -> io::Result<()> {
    let has_colours = anstream::AutoStream::choice(&io::stdout()) != anstream::ColorChoice::Never;
    let mut out = BufWriter::new(io::stdout().lock());
    for entry in entries {
        match json {
            true => writeln!(out, "{}", serde_json::to_string(&entry)?)?,
            false => writeln!(out, "{}", entry.row(width, has_colours))?,
        }
    }
    out.flush()
}
