//! Leaving out the fields that are false, as Go's `omitempty` does, never turns a violation into
//! `valid`, whatever the checker.
//!
//! The law needs a trace of the flag: one call of the same function has it, or, for a
//! compare-and-set or a lock, any call has a flag that says more than that a read found its key.
//! Without that, the file is byte for byte what a writer without such a flag records of a correct
//! store.

use std::collections::BTreeSet;

use faultbench_checkers::check::report::Validity;
use faultbench_checkers::formats::Map;
use rand::{RngExt, SeedableRng};

use super::history::Random;
use super::{analyse_source, request, seeds, source};

#[expect(dead_code, reason = "the checkers' own laws use the rest")]
#[path = "../../../checkers/src/registry/tests/laws/samples.rs"]
mod samples;

/// Stories in which calls are refused, besides the samples.
#[rustfmt::skip]
const STORIES: [(&str, &[&str]); 4] = [
    ("cas-register", &["write A", "cas [A B]", "read nil => B", "cas [B C]", "read nil => C"]),
    ("kv", &["put A", "delete nil", "put B", "cas [B C]", "get nil => C", "delete nil", "get nil"]),
    ("linearizable-set", &["add A", "add B", "contains A", "remove A", "contains B", "remove B"]),
    ("mutex", &["acquire nil", "release nil", "acquire nil", "release nil", "acquire nil"]),
];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Ending {
    Done,
    /// The call failed or answered false. The story goes on as if it had not.
    Denied,
    Unknown,
}

/// The ways in which writers say how a call of `f` ended.
const STYLES: [fn(&str, Ending) -> String; 7] = [
    |_, it| {
        format!(
            ":success {} :unknown {}",
            it == Ending::Done,
            it == Ending::Unknown
        )
    },
    |_, it| {
        format!(
            ":failed {} :timeout {}",
            it == Ending::Denied,
            it == Ending::Unknown
        )
    },
    |_, it| format!(":ok {} {}", it == Ending::Done, timeout(it)),
    |_, it| match it {
        Ending::Denied => r#":committed false :err "conflict""#.to_owned(),
        _ => format!(":committed {} {}", it == Ending::Done, timeout(it)),
    },
    |f, it| answered(f, ["applied", "found"], it),
    |f, it| answered(f, ["result", "result"], it),
    |f, it| answered(f, ["succeeded", "found"], it),
];

fn timeout(ending: Ending) -> &'static str {
    if ending == Ending::Unknown { r#":err "timeout""# } else { "" }
}

/// A flag of only those functions that may answer false.
fn answered(f: &str, [changed, found]: [&str; 2], ending: Ending) -> String {
    let flag = match f {
        "cas" | "acquire" | "delete" | "remove" => changed,
        "contains" => found,
        "read" | "get" if found == "found" && ending == Ending::Done => found,
        _ => return timeout(ending).to_owned(),
    };
    format!(":{flag} {} {}", ending == Ending::Done, timeout(ending))
}

fn function(call: &str) -> &str {
    call.split(' ').next().unwrap_or_default()
}

/// Each record is a whole call if `types` is empty, and otherwise an event.
fn written(calls: &[(&str, Ending)], style: usize, types: &[&str]) -> String {
    let record = |(at, (call, ending)): (usize, &(&str, Ending))| {
        let call = call
            .replace('A', "11")
            .replace('B', "12")
            .replace('C', "13");
        let (f, values) = call.split_once(' ').unwrap();
        let (argument, answer) = values.split_once(" => ").unwrap_or((values, "nil"));
        let flags = STYLES[style](f, *ending);
        let head = format!(":process {at} :f :{}", f.replace("get/1", "get :key 1"));
        let has_answer = *ending == Ending::Done && answer != "nil";
        let answer = if has_answer { format!(":result {answer}") } else { String::new() };
        let [start, end] = [10 * at + 1, 10 * at + 5];
        match types {
            [asked, answered] => format!(
                "{{{head} :type :{asked} :value {argument} :time {start}}}\n\
                 {{{head} :type :{answered} {answer} {flags} :time {end}}}\n"
            ),
            _ => {
                format!("{{{head} :value {argument} {answer} {flags} :start {start} :end {end}}}\n")
            }
        }
    };
    calls.iter().enumerate().map(record).collect()
}

fn without_false(text: &str) -> String {
    let mut parts = Vec::from_iter(text.split(" false "));
    let last = parts.pop().unwrap_or_default();
    let before_field = |part| str::rsplit_once(part, ':').map_or(part, |(before, _)| before);
    String::from_iter(parts.into_iter().map(before_field)) + last
}

/// `None` if the file is refused.
fn verdict(model: &str, text: &str) -> Option<Validity> {
    let mut request = request(Some(model), "").unwrap();
    (request.is_recorded, request.map) = (false, Map::default());
    let analysis = analyse_source(&source("drawn", text), &request);
    analysis.ok().map(|it| it.report.validity)
}

fn stories() -> Vec<(&'static str, Vec<&'static str>)> {
    let mut all = Vec::from_iter(STORIES.map(|(model, calls)| (model, calls.to_vec())));
    for sample in samples::SAMPLES {
        for model in sample.models {
            let first = [samples::opening(model).unwrap_or_default(), sample.write];
            let calls = first.iter().chain(sample.rest).filter(|it| !it.is_empty());
            all.push((model, calls.copied().collect()));
        }
    }
    all
}

#[test]
fn leaving_out_false_fields_hides_no_violation() {
    let (mut breaches, mut accused) = (Vec::new(), BTreeSet::new());
    for seed in seeds(1).step_by(200) {
        let mut random = Random::seed_from_u64(seed);
        for (model, story) in stories() {
            for (denied, style) in
                (0..story.len()).flat_map(|at| (0..STYLES.len()).map(move |it| (at, it)))
            {
                let ending = |(at, call): (usize, &&'static str)| match random.random_bool(0.05) {
                    _ if at == denied => (*call, Ending::Denied),
                    true => (*call, Ending::Unknown),
                    false => (*call, Ending::Done),
                };
                let calls = Vec::from_iter(story.iter().enumerate().map(ending));
                let types =
                    [&[][..], &["call", "return"], &["invoke", "ok"]][random.random_range(0..3)];
                let (f, full) = (function(story[denied]), written(&calls, style, types));
                let omitted = without_false(&full);
                let has_flag = omitted.replace(":found true", "").contains(" true ");
                let has_trace = calls
                    .iter()
                    .any(|it| function(it.0) == f && it.1 == Ending::Done)
                    || matches!(f, "cas" | "acquire") && has_flag;
                let is_void = STYLES[style](f, Ending::Denied).is_empty();
                if !has_trace || is_void || verdict(model, &full) != Some(Validity::Invalid) {
                    continue;
                }
                accused.insert(model);
                if verdict(model, &omitted) == Some(Validity::Valid) {
                    breaches.push(format!("seed {seed}, {model}:\n{full}passes as\n{omitted}"));
                }
            }
        }
    }
    let shown = breaches[..breaches.len().min(12)].join("\n");
    assert!(breaches.is_empty(), "{} breaches:\n{shown}", breaches.len());
    assert!(accused.len() >= 25, "violations only of {accused:?}");
}
