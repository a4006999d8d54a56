//! One run gets the same verdict from each file that its tool writes, or a message that names what
//! the file lacks.

mod runs;

use std::collections::BTreeSet;

use faultbench::verdict::analysis::{Request, analyse_source};
use faultbench_checkers::Op;
use faultbench_checkers::check::report::Validity;
use faultbench_checkers::formats::Format;
use faultbench_checkers::registry::MODELS;
use rand::SeedableRng;

use super::history::Random;
use super::{request, seeds, source};

/// The models for which no runs are drawn, and why.
const EXCEPTIONS: [(&str, &str); 7] = [
    ("expiring-kv", "only faultbench records it, in one file"),
    ("breaker", "judges times, which Jepsen's text files lack"),
    ("storage", "only faultbench records it, in one file"),
    (
        "buffered-storage",
        "only faultbench records it, in one file",
    ),
    ("payments", "only faultbench records it, in one file"),
    ("etcd", "etcd's tests write one report"),
    ("watch", "etcd's tests write one report"),
];

#[derive(Debug, Clone, Copy, PartialEq)]
enum File {
    Edn,
    Json,
    Text,
    Log,
    /// A log of which only the operations were kept.
    FilteredLog,
}

impl File {
    fn written(self, ops: &[Op]) -> String {
        let fields = |op: &Op| {
            format!(
                "{}\t:{}\t:{}\t{}\n",
                op.process,
                op.kind.name(),
                op.f,
                op.value
            )
        };
        let logged = |logger, text: &str| {
            format!("2031-01-02 03:04:05,006{{GMT}}\tINFO\t[jepsen worker 0] {logger}: {text}")
        };
        let format = match self {
            File::Edn => "edn",
            File::Json => "json-lines",
            File::Text => return ops.iter().map(fields).collect(),
            File::Log | File::FilteredLog => {
                let mut lines =
                    Vec::from_iter(ops.iter().map(|op| logged("jepsen.util", &fields(op))));
                let first_final = ops.iter().position(|op| op.is_final);
                if let Some(at) = first_final.filter(|_| self == File::Log) {
                    let wait = logged("jepsen.generator.interpreter", "Waiting for recovery...\n");
                    lines.insert(at, wait);
                }
                return lines.concat();
            }
        };
        let mut writer = Format::from_name(format).unwrap().writer().unwrap();
        let mut text = Vec::new();
        for op in ops {
            writer.write(op, &mut text).unwrap();
        }
        String::from_utf8(text).unwrap()
    }

    fn lacks_finals(self) -> bool {
        matches!(self, File::Text | File::FilteredLog)
    }
}

struct Verdict {
    /// `None` if the file was refused.
    validity: Option<Validity>,
    message: String,
}

fn verdict(file: File, ops: &[Op], model: Option<&str>, map: &str) -> Verdict {
    let request = Request {
        is_recorded: false,
        may_lose_writes: false,
        ..request(model, map).unwrap()
    };
    match analyse_source(&source("run", &file.written(ops)), &request) {
        Ok(analysis) => Verdict {
            validity: Some(analysis.report.validity),
            message: analysis.report.unknown.unwrap_or(analysis.notes.join("\n")),
        },
        Err(error) => Verdict {
            validity: None,
            message: error.to_string(),
        },
    }
}

/// Checks the law for one run, and returns the verdict of its `history.edn`.
fn agreed(ops: &[Op], model: Option<&str>) -> Option<Validity> {
    let right = verdict(File::Edn, ops, model, "").validity;
    let finals = if ops.iter().any(|op| op.is_final) { "finals=last" } else { "finals=none" };
    for file in [File::Json, File::Text, File::Log, File::FilteredLog] {
        let Verdict { validity, message } = verdict(file, ops, model, "");
        if validity == right {
            continue;
        }
        // A log without the wait may be that of any tool.
        let may_lack = file.lacks_finals() || file == File::Log && finals == "finals=none";
        let is_withheld = [validity, right].contains(&Some(Validity::Unknown));
        let advised = verdict(file, ops, model, finals).validity;
        assert!(
            may_lack && is_withheld && message.contains("history.edn") && advised == right,
            "{model:?} in {file:?}: {validity:?}, then {advised:?}, not {right:?}: {message}\n{}",
            File::Edn.written(ops)
        );
    }
    right
}

#[test]
#[ignore = "slow: run with `-- --ignored`"]
fn every_model_gives_the_files_of_a_run_one_verdict() {
    let is_drawn = |name: &&str| EXCEPTIONS.iter().all(|(other, _)| other != name);
    let mut untested = Vec::new();
    for name in MODELS.iter().map(|kind| kind.name).filter(is_drawn) {
        let mut verdicts = BTreeSet::new();
        for seed in seeds(20) {
            let ops = runs::of_model(name, &mut Random::seed_from_u64(seed));
            let model = (seed % 2 == 0).then_some(name);
            verdicts.extend(
                agreed(&ops, model)
                    .filter(|_| model.is_some())
                    .map(Validity::name),
            );
        }
        untested.extend(verdicts.iter().all(|it| *it == "unknown").then_some(name));
    }
    assert_eq!(untested, [""; 0], "draw runs for these in `runs`");
}

#[test]
fn final_reads_count_in_every_file_of_a_maelstrom_run() {
    for workload in runs::CONVERGING {
        for seed in seeds(20) {
            let is_lossy = seed % 2 == 1;
            let ops = runs::converging(workload, is_lossy, &mut Random::seed_from_u64(seed));
            let right = if is_lossy { Validity::Invalid } else { Validity::Valid };
            assert_eq!(agreed(&ops, None), Some(right), "{workload:?}, seed {seed}");
        }
    }
}

#[test]
fn a_set_whose_reads_lag_until_a_pause_is_not_accused() {
    let mut verdicts = BTreeSet::new();
    for seed in seeds(20) {
        let mut ops =
            runs::converging(runs::Workload::Set, false, &mut Random::seed_from_u64(seed));
        // Maelstrom marks no read of this workload.
        ops.iter_mut().for_each(|op| op.is_final = false);
        let paused = verdict(File::Edn, &ops, None, "");
        assert_ne!(paused.validity, Some(Validity::Invalid), "seed {seed}");
        ops.iter_mut()
            .for_each(|op| op.time = Some(op.index.cast_signed() * 1_000_000));
        verdicts.extend(
            verdict(File::Edn, &ops, None, "")
                .validity
                .map(Validity::name),
        );
    }
    assert!(verdicts.contains(Validity::Invalid.name()));
}
