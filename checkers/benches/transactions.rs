//! Benchmarks the transaction checkers, with separate times for reading and checking:
//! `cargo bench -p faultbench-checkers --bench transactions -- list-append HISTORY …`.
//!
//! Pass a number N instead of a file to generate a valid list-append history of N transactions.
//! The reported times are the thread's CPU time. The reported memory is the peak for the whole
//! process, so run the benchmark separately for each input.

use std::fmt::Write as _;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::time::Duration;

use faultbench_checkers::Op;
use faultbench_checkers::check::Params;
use faultbench_checkers::check::budget::Budget;
use faultbench_checkers::formats::{ReadOptions, open};
use faultbench_checkers::registry::model_named;
use faultbench_checkers::testing::synthetic::Random;

fn main() {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let args: Vec<&String> = args.iter().filter(|arg| !arg.starts_with("--")).collect();
    for pair in args.chunks(2) {
        match pair {
            [model, input] => measure(model, input).unwrap_or_else(|error| println!("{error}")),
            _ => println!("expected pairs of arguments: MODEL FILE or MODEL COUNT"),
        }
    }
}

fn measure(model: &str, input: &str) -> Result<(), String> {
    let kind = model_named(model).ok_or_else(|| format!("unknown model {model}"))?;
    let text: Box<dyn BufRead> = match input.parse() {
        Ok(count) => Box::new(BufReader::new(Lists::new(count))),
        Err(_) => {
            let file = File::open(input).map_err(|error| format!("{input}: {error}"))?;
            Box::new(BufReader::with_capacity(1 << 18, file))
        }
    };
    let begin = cpu_time();
    let mut reader =
        open(text, input, ReadOptions::default()).map_err(|error| error.to_string())?;
    let mut checker = kind.checker(&Params::default());
    if checker.takes_packed() {
        reader.pack_transactions();
    }
    let mut op = Op::default();
    while reader.next_into(&mut op).map_err(|e| e.to_string())? {
        checker.push(&op).map_err(|error| error.to_string())?;
    }
    let read = cpu_time() - begin;
    let report = checker.finish(&Budget::unlimited());
    let decided = cpu_time() - begin - read;
    println!(
        "{input}: {}; {:.3} s CPU to read and lower, {:.3} s to decide; {} dependencies, {} MB",
        report.validity.name(),
        read.as_secs_f64(),
        decided.as_secs_f64(),
        report.figures["dependencies"],
        peak_bytes() / 1_000_000,
    );
    Ok(())
}

/// CPU time of this thread, or zero on systems other than Linux.
fn cpu_time() -> Duration {
    let stat = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap_or_default();
    let nanos = stat.split_whitespace().next().and_then(|n| n.parse().ok());
    Duration::from_nanos(nanos.unwrap_or_default())
}

/// Peak resident memory of this process.
fn peak_bytes() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kib = line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok());
    kib.unwrap_or_default() << 10
}

const SEED: u64 = 0x9e37_79b9_7f4a_7c15;
const PROCESSES: u64 = 20;
/// Number of active keys. A key is retired after `APPENDS_PER_KEY` appends.
const KEYS: u64 = 10;
const APPENDS_PER_KEY: u64 = 100;
const MICRO_OPS_MAX: u64 = 6;

/// Generates list-append transactions as Jepsen EDN. Each takes effect at its invocation.
struct Lists {
    left: u64,
    random: Random,
    index: u64,
    next_key: u64,
    /// For each active key: its ID, its number of appends so far, and its list as text.
    keys: Vec<(u64, u64, String)>,
    /// The completion value of each process's pending transaction.
    running: Vec<Option<String>>,
    text: Vec<u8>,
    given: usize,
}

impl Lists {
    fn new(left: u64) -> Lists {
        Lists {
            left,
            random: Random(SEED),
            index: 0,
            next_key: KEYS,
            keys: (0..KEYS).map(|key| (key, 0, String::new())).collect(),
            running: vec![None; PROCESSES as usize],
            text: Vec::new(),
            given: 0,
        }
    }

    /// Writes at most one event. Returns false at the end of the history.
    fn event(&mut self) -> bool {
        if self.left == 0 && self.running.iter().all(Option::is_none) {
            return false;
        }
        let process = self.random.below(PROCESSES) as usize;
        let (kind, value) = match self.running[process].take() {
            Some(done) => ("ok", done),
            None if self.left == 0 => return true,
            None => {
                let (asked, done) = self.transaction();
                self.running[process] = Some(done);
                self.left -= 1;
                ("invoke", asked)
            }
        };
        let (index, time) = (self.index, self.index * 1000);
        let line = format!(
            "{{:index {index}, :time {time}, :type :{kind}, :process {process}, :f :txn, \
             :value [{value}]}}\n"
        );
        self.text.extend_from_slice(line.as_bytes());
        self.index += 1;
        true
    }

    /// Generates a transaction and returns its invocation and completion values.
    fn transaction(&mut self) -> (String, String) {
        let (mut asked, mut done) = (String::new(), String::new());
        for number in 0..=self.random.below(MICRO_OPS_MAX) {
            let blank = if number == 0 { "" } else { " " };
            let at = self.random.below(KEYS) as usize;
            let reads = self.random.below(2) == 0;
            let next_key = self.next_key;
            let (key, appends, list) = &mut self.keys[at];
            if reads {
                write!(asked, "{blank}[:r {key} nil]").expect("String writes cannot fail");
                write!(done, "{blank}[:r {key} [{list}]]").expect("String writes cannot fail");
                continue;
            }
            *appends += 1;
            let append = format!("{blank}[:append {key} {appends}]");
            asked.push_str(&append);
            done.push_str(&append);
            let blank = if list.is_empty() { "" } else { " " };
            write!(list, "{blank}{appends}").expect("String writes cannot fail");
            if *appends == APPENDS_PER_KEY {
                self.keys[at] = (next_key, 0, String::new());
                self.next_key += 1;
            }
        }
        (asked, done)
    }
}

impl Read for Lists {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.given == self.text.len() {
            self.text.clear();
            self.given = 0;
            while self.text.len() < buffer.len() && self.event() {}
        }
        let count = buffer.len().min(self.text.len() - self.given);
        buffer[..count].copy_from_slice(&self.text[self.given..self.given + count]);
        self.given += count;
        Ok(count)
    }
}
