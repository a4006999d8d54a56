//! The terminal output of `faultbench probe`.

use std::fmt::Write;

use serde_json::Value as Json;

use super::layout::field;
use super::style::{DIM, DOUBT};
use super::text::{problems, word};
use crate::series::probe::Probed;
use crate::verdict::{Exit, Verdict};

/// Longer answers are truncated, except with `--json`.
const ANSWER_CHARS_MAX: usize = 300;

/// The hint shown when a probe finds a violation.
const MORE_LIKELY_THE_CLIENT: &str = "the client first: these calls ran one at a time and without \
 faults, so a bug in the store is unlikely";

/// Formats one workload's calls and answers. If the probe failed, also shows the verdict.
pub fn text(probed: &Probed, verdict: &Verdict) -> String {
    let mut out = format!("{}\n", probed.workload);
    for call in &probed.calls {
        let answer = match &call.answer {
            Json::Null => "no answer".to_owned(),
            answer => answer.to_string().chars().take(ANSWER_CHARS_MAX).collect(),
        };
        let (node, question) = (&call.node, call.question.to_string());
        let _ = writeln!(out, "  {DIM}{node}{DIM:#}  {question:<50}  {answer}");
    }
    let exit = verdict.exit();
    if exit == Exit::Safety {
        let _ = writeln!(out, "  {DOUBT}contradiction{DOUBT:#}: {}", probed.sentence);
        field(&mut out, "look at", MORE_LIKELY_THE_CLIENT);
        field(&mut out, "run", &probed.dir);
    } else if exit != Exit::Valid {
        let _ = writeln!(out, "  {}: {}", word(exit), probed.sentence);
        problems(&mut out, verdict, Some(exit));
        field(&mut out, "run", &probed.dir);
    }
    out
}
