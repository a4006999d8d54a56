//! Histories in randomly drawn layouts get the right verdict, or are refused with advice that leads
//! to it. `FAULTBENCH_LAYOUTS` sets the number of files, and `PROPTEST_RNG_SEED` their seed.

mod files;
pub mod history;
mod layout;
mod omissions;
mod properties;
mod ties;
mod zeros;

use std::io::Cursor;

use faultbench::verdict::analysis::{Analysis, Examples, Limits, Request, Source, analyse_source};
use faultbench_checkers::check::Params;
use faultbench_checkers::check::report::Validity;
use faultbench_checkers::formats::{Map, ReadOptions};
use faultbench_checkers::registry::{Asked, model_named};
use rand::SeedableRng;

use history::Random;
use layout::Layout;

/// A file has fewer fields and words than this.
const ROUNDS_MAX: usize = 30;

fn request(model: Option<&str>, map: &str) -> Result<Request, String> {
    // The drawn stores may refuse a compare-and-set whatever the value is.
    let mut known = Map::of_failed_cas(false);
    known.add(&map.parse()?);
    Ok(Request {
        asked: Asked {
            model: model.and_then(model_named),
            ..Asked::default()
        },
        map: known,
        is_recorded: model.is_some(),
        may_lose_writes: false,
        model_program: None,
        params: Params::default(),
        is_init_unknown: false,
        read: ReadOptions::default(),
        staleness: false,
        is_drawn: false,
        on_violation: Box::new(|| {}),
        threads_max: 1,
        budget: Limits {
            examples: Examples::Unseen,
            ..Limits::default()
        },
    })
}

/// The seeds of one test, which draws one file for every `share` of the main test.
pub fn seeds(share: u64) -> impl Iterator<Item = u64> {
    let number = |name| std::env::var(name).ok()?.parse::<u64>().ok();
    let count = number("FAULTBENCH_LAYOUTS").unwrap_or(200) / share;
    let first = number("PROPTEST_RNG_SEED").unwrap_or(0).wrapping_mul(count);
    (0..count).map(move |n| first.wrapping_add(n))
}

fn source<'a>(name: &'a str, text: &str) -> Source<'a> {
    Source::of_stream(name, Box::new(Cursor::new(text.to_owned())))
}

pub fn analysed(text: &str, model: Option<&str>, map: &str) -> Result<Analysis, String> {
    decided(&source("drawn", text), &request(model, map)?)
}

fn decided(source: &Source, request: &Request) -> Result<Analysis, String> {
    let analysis = analyse_source(source, request).map_err(|error| error.to_string())?;
    match &analysis.report.unknown {
        Some(reason) if analysis.report.validity == Validity::Unknown => Err(reason.clone()),
        _ => Ok(analysis),
    }
}

/// The entries that a user who knows the file takes from a refusal.
fn advised(refusal: &str, truth: &[String], taken: &[String]) -> Vec<String> {
    let is_new = |entry: &&String| !taken.contains(entry);
    if refusal.contains("--map 'f:OLD=NEW'") || refusal.contains("=NAME'") {
        let names = truth.iter().filter(|entry| entry.starts_with("f:"));
        return names.filter(is_new).cloned().collect();
    }
    let offered = refusal
        .split("--map '")
        .skip(1)
        .filter_map(|rest| rest.split('\'').next());
    let mut offered = offered.map(|map| Vec::from_iter(map.split(',').map(str::to_owned)));
    let is_right = |entries: &Vec<String>| {
        entries.iter().all(|entry| truth.contains(entry))
            && entries.iter().any(|entry| is_new(&entry))
    };
    offered.find(is_right).unwrap_or_default()
}

/// Returns the right verdict, and whether the file was refused at first.
fn try_one(seed: u64) -> Result<(Validity, bool), String> {
    let mut random = Random::seed_from_u64(seed);
    let mut layout = Layout::draw(&mut random);
    let history = history::draw(&mut random, layout.outcomes());
    let records = layout.records(&history, &mut random);
    let (text, truth) = (
        layout::written(&records, &mut random),
        layout.entries(&records),
    );
    let right = analysed(&history.standard(), Some(history.model), "")?
        .report
        .validity;
    let failure = |what: &str, map: &str| {
        format!(
            "seed {seed}, {right:?}: {what}\nwith --map '{map}'\ntruth {}\n{text:.3000}",
            truth.join(",")
        )
    };
    let confirm = |map: &str| match analysed(&text, None, map) {
        Ok(analysis) if analysis.report.validity == right => Ok(()),
        Ok(_) => Err(failure("a wrong verdict with a whole map", map)),
        Err(refusal) => Err(failure(&refusal, map)),
    };
    confirm(&truth.join(","))?;
    let mut taken: Vec<String> = Vec::new();
    while taken.len() < ROUNDS_MAX {
        let map = taken.join(",");
        match analysed(&text, None, &map) {
            Ok(analysis) if analysis.report.validity == right => {
                let printed = analysis.reading.layout.map(|map| map.to_string());
                printed.map_or(Ok(()), |printed| confirm(&printed))?;
                return Ok((right, !taken.is_empty()));
            }
            Ok(analysis) => {
                let printed = analysis.reading.layout.unwrap_or_default();
                return Err(failure(
                    &format!("a wrong verdict, read as {printed}"),
                    &map,
                ));
            }
            Err(refusal) => match advised(&refusal, &truth, &taken) {
                entries if entries.is_empty() => return Err(failure(&refusal, &map)),
                entries => taken.extend(entries),
            },
        }
    }
    Err(failure("the advice does not end", &taken.join(",")))
}

#[test]
fn a_log_whose_request_begins_with_a_key_is_no_report_of_etcd() {
    let text = r#"{"Request":{"Key":2,"Method":"put","Value":1},"End":2,"Start":1,"Worker":1}"#;
    let map = "f=Request.Method,key=Request.Key,value=Request.Value,start=Start,end=End";
    let read = analyse_source(&source("log", text), &request(None, map).unwrap());
    assert_eq!(read.err().map(|it| it.to_string()), None);
}

#[test]
fn a_cas_without_its_old_value_is_refused_with_advice() {
    let text = "type,f,process,arg,guard\ninvoke,write,0,1,\nok,write,0,1,\n\
                invoke,cas,0,2,1\nok,cas,0,2,\ninvoke,read,0,,\nok,read,0,2,\n";
    let refusal = analysed(text, None, "").err().unwrap();
    assert!(refusal.contains("--map 'old=guard'"), "{refusal}");
    let read = analysed(text, None, "old=guard").unwrap();
    assert_eq!(read.report.validity, Validity::Valid);
}

#[test]
fn an_error_counts_in_a_return_and_leaves_jepsens_ok_open() {
    for (end, right) in [("return", Some(Validity::Valid)), ("ok", None)] {
        let text = format!(
            "type,f,process,value,error\ninvoke,write,0,1,\n{end},write,0,1,\n\
             invoke,write,1,2,\n{end},write,1,2,broken pipe\ninvoke,read,0,,\n{end},read,0,1,\n"
        );
        let found = analysed(&text, None, "").map(|analysis| analysis.report.validity);
        assert_eq!(found.ok(), right);
    }
}

/// Only Jepsen's own types state an outcome, so the name of the field `f` changes no verdict here.
#[test]
fn other_types_than_jepsens_read_alike_under_any_field_names() {
    let types = ["return", "success", "failed", "error", "aborted", "unknown"];
    let errors = ["", "conflict", "broken pipe", "timeout", "disk on fire"];
    let statuses = [
        ["status", "", ""],
        ["status", "ok", "ok"],
        ["status", "ok", ""],
        ["status", "ok", "queued"],
        ["status", "ok", "failed"],
        ["success", "true", ""],
        ["success", "true", "false"],
        ["how", "fine", "nope"],
        ["problem", "", "broken pipe"],
    ];
    let updates = [("write", ""), ("cas", "1")];
    let mut seen = Vec::new();
    for (end, error) in types.into_iter().flat_map(|end| errors.map(|it| (end, it))) {
        for ([field, good, status], (update, old)) in
            statuses.into_iter().flat_map(|s| updates.map(|u| (s, u)))
        {
            for read in [1, 2] {
                let events = format!(
                    "invoke,write,0,1,,,\nreturn,write,0,1,,,{good}\n\
                     invoke,{update},1,2,{old},,\n{end},{update},1,,,{error},{status}\n\
                     invoke,read,0,,,,\nreturn,read,0,{read},,,{good}\n"
                );
                let [jepsens, other] = ["f", "op"].map(|f| {
                    let text = format!("type,{f},process,value,old,error,{field}\n{events}");
                    let request = request(None, "").unwrap();
                    let analysis = analyse_source(&source("drawn", &text), &request);
                    analysis.ok().map(|analysis| analysis.report.validity)
                });
                assert_eq!(jepsens, other, "with `{field}`:\n{events}");
                seen.extend(other);
            }
        }
    }
    for verdict in [Validity::Valid, Validity::Invalid, Validity::Unknown] {
        assert!(seen.contains(&verdict), "no file is {verdict:?}");
    }
}

/// The events of two clients, as JSON lines with Jepsen's names. Each has a type, a function and
/// further members.
fn jepsens_events(clients: [&[(&str, &str, &str)]; 2]) -> String {
    let of_client = |(process, events): (usize, &[(&str, &str, &str)])| {
        Vec::from_iter(events.iter().map(|(kind, f, rest)| {
            format!("{{\"type\":\"{kind}\",\"process\":{process},\"f\":\"{f}\"{rest}}}\n")
        }))
    };
    clients
        .into_iter()
        .enumerate()
        .flat_map(of_client)
        .collect()
}

#[test]
fn an_extra_field_that_could_be_the_time_decides_no_verdict() {
    // In the order of the file, the read is the first call. By `when`, it is the second.
    for (value, by_file, by_time) in [
        ("1", Validity::Invalid, Validity::Valid),
        ("null", Validity::Valid, Validity::Invalid),
    ] {
        let result = format!(r#","when":6,"value":{value}"#);
        let text = jepsens_events([
            &[("invoke", "read", r#","when":5"#), ("ok", "read", &result)],
            &[
                ("invoke", "write", r#","when":1,"value":1"#),
                ("ok", "write", r#","when":2,"value":1"#),
                ("invoke", "read", r#","when":7"#),
                ("ok", "read", r#","when":8,"value":1"#),
            ],
        ]);
        for streamed_or_whole in ["", "layout=whole"] {
            let doubt = analysed(&text, None, streamed_or_whole).err().unwrap();
            assert!(doubt.contains("--map 'time=when,order=time'"), "{doubt}");
        }
        let verdict = |text: &str, map| analysed(text, None, map).unwrap().report.validity;
        assert_eq!(verdict(&text, "ignore=when"), by_file);
        assert_eq!(verdict(&text, "time=when"), by_time);

        let (mut nested, mut apart) = (text.clone(), text.clone());
        for (time, name) in [1, 2, 5, 6, 7, 8]
            .into_iter()
            .zip(["sent", "got"].repeat(3))
        {
            let when = format!(r#""when":{time}"#);
            nested = nested.replace(&when, &format!(r#""meta":{{"wall":{time}}}"#));
            apart = apart.replace(&when, &format!(r#""{name}":{time}"#));
        }
        let doubt = analysed(&nested, None, "").err().unwrap();
        assert!(
            doubt.contains("--map 'time=meta.wall,order=time'"),
            "{doubt}"
        );
        assert_eq!(verdict(&nested, "time=meta.wall"), by_time);
        assert_eq!(verdict(&apart, "start=sent,end=got"), by_time);
    }
}

#[test]
fn an_extra_field_that_could_be_the_outcome_decides_no_verdict() {
    for end in ["return", "ok"] {
        let text = format!(
            "type,f,process,value,bounced\ninvoke,write,0,1,false\n{end},write,0,1,true\n\
             invoke,read,0,,false\n{end},read,0,1,false\n"
        );
        let doubt = analysed(&text, None, "").err().unwrap();
        assert!(doubt.contains("'status=bounced'"), "{doubt}");
    }
}

#[test]
fn an_extra_field_that_could_be_the_amount_is_refused_with_advice() {
    for f in ["add", "incr"] {
        let text = jepsens_events([
            &[("invoke", f, r#","step":5"#), ("ok", f, "")],
            &[("invoke", "read", ""), ("ok", "read", r#","value":5"#)],
        ]);
        let refusal = analysed(&text, None, "").err().unwrap();
        assert!(refusal.contains("--map 'value=step'"), "{refusal}");
        let read = analysed(&text, None, "value=value,value=step").unwrap();
        assert_eq!(read.report.validity, Validity::Valid);
    }
}

#[test]
fn extra_fields_and_maps_count_for_clients_that_have_names() {
    let write = [
        ("invoke", "write", r#","value":1"#),
        ("ok", "write", r#","value":1"#),
    ];
    for (f, answer, map) in [
        ("read", r#","output":1"#, ""),
        ("peruse", r#","value":1"#, "f:peruse=read"),
    ] {
        let text = jepsens_events([&write, &[("invoke", f, ""), ("ok", f, answer)]]);
        let text = text.replace(r#""process":1"#, r#""process":"alice""#);
        let read = analysed(&text, None, map).unwrap();
        assert_eq!(read.report.validity, Validity::Valid, "{text}");
    }
}

#[test]
#[ignore = "slow: run with `-- --ignored`"]
fn no_layout_gets_a_wrong_verdict() {
    let results: Vec<_> = seeds(1).map(try_one).collect();
    let count = results.len() as u64;
    let failures: Vec<&str> = results
        .iter()
        .filter_map(|result| result.as_ref().err())
        .map(String::as_str)
        .collect();
    let shown = failures[..failures.len().min(12)].join("\n\n");
    assert!(
        failures.is_empty(),
        "{} of {count} failed:\n{shown}",
        failures.len()
    );
    let counted = |is_so: fn(&(Validity, bool)) -> bool| {
        results.iter().flatten().filter(|it| is_so(it)).count() as u64
    };
    let (invalid, refused) = (counted(|it| it.0 == Validity::Invalid), counted(|it| it.1));
    println!("{count} files: {invalid} invalid, {refused} refused at first");
    for share in [invalid, refused] {
        assert!(
            (count / 5..count * 4 / 5).contains(&share),
            "{invalid} invalid, {refused} refused"
        );
    }
}
