//! Probes a target: runs a workload's example calls and reads the responses from the history.

pub(crate) mod correction;
pub(crate) mod learning;
mod missing;

use std::path::Path;

use faultbench_checkers::{Op, OpType, Process, Value};
use faultbench_workloads::Call;
use faultbench_workloads::grammar::{FailedRule, Trial};
use faultbench_workloads::key_value::{KEY_START, KeyValueCall, Payload};
use serde::Serialize;
use serde_json::{Value as Json, json};

use crate::plan::{Plan, PlanError, Setting};
use crate::runner::client::spare_keys::SpareKeys;
use crate::targets::{self, json};
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;
use crate::verdict::{Cause, Exit, Verdict, weaker};
use learning::Learned;
use missing::{Missing, Subject};

#[derive(Debug, Serialize)]
pub struct Probed {
    pub workload: String,
    pub exit_code: u8,
    /// The verdict in one sentence.
    pub sentence: String,
    pub problems: Vec<String>,
    pub calls: Vec<Exchange>,
    pub dir: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) missing: Vec<Missing>,
    /// `None` unless the rules of a grammar were tried.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) failed_rules: Option<Vec<FailedRule>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) warning: Option<String>,
    /// What the responses of all nodes have shown about the target file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) target_file: Option<Learned>,
    /// What `--update` has made of a draft.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) draft: Option<correction::Correction>,
    /// The line that would accept the probe's violation, with its condition.
    #[serde(skip)]
    pub(crate) weaker_promise: Option<String>,
    /// The sentence names what is missing, in place of a deadline or a busy machine.
    #[serde(skip)]
    pub(crate) is_explained: bool,
}

impl Probed {
    /// The result of a workload that was not tried, because the target file must change.
    pub(crate) fn untried(workload: &str, learned: Learned) -> Probed {
        Probed {
            workload: workload.to_owned(),
            exit_code: Exit::Coverage.code(),
            sentence: "the target file does not fit the store yet".to_owned(),
            problems: Vec::new(),
            calls: Vec::new(),
            dir: String::new(),
            missing: Vec::new(),
            failed_rules: None,
            warning: None,
            target_file: Some(learned),
            draft: None,
            weaker_promise: None,
            is_explained: false,
        }
    }
}

/// A request and its response, in the format of the client protocol.
#[derive(Debug, PartialEq, Serialize)]
pub struct Exchange {
    pub node: String,
    pub question: Json,
    /// Null if the run ended before the response arrived.
    pub answer: Json,
    #[serde(skip)]
    process: Process,
}

/// A plan with one call of each kind in the setting's workload.
pub fn plan(setting: Setting) -> Result<Plan, PlanError> {
    let mut calls = setting.examples()?;
    let target = targets::describe(&setting.target).ok();
    // With stale reads, other calls take the place of the workload's.
    if SpareKeys::of(&calls) == Some(SpareKeys::Strings)
        && !targets::is_built_in(&setting.target)
        && target.as_ref().is_some_and(|own| !own.stale_reads)
    {
        calls.extend(unusual_values());
    }
    // A target file that cannot tell a refusal from a success would accuse a correct store.
    if target.is_some_and(|it| it.client.has_ops()) {
        calls = calls
            .iter()
            .flat_map(|it| [Some(it.clone()), it.contrary()])
            .flatten()
            .collect();
    }
    calls.extend(trial(&setting)?.iter().flat_map(Trial::calls));
    Plan::of_calls(setting, calls)
}

/// Writes and reads the values of `key-value` that a client is most likely to get wrong.
fn unusual_values() -> Vec<Call> {
    let large = (1..).map(Payload).find(|own| own.text().len() > 1 << 16);
    let mut calls = Vec::new();
    for (value, ending) in [Payload::EMPTY].into_iter().chain(large).zip(["A", "aa"]) {
        let key = format!("{KEY_START}000-{ending}");
        let read = KeyValueCall::Read { key: key.clone() };
        calls.extend([KeyValueCall::Write { key, value }, read].map(Call::from));
    }
    calls
}

/// Only the grammar of a target file is tried rule by rule, because users cannot edit the others.
fn trial(setting: &Setting) -> Result<Option<Trial>, PlanError> {
    let generator = setting.grammar_generator()?;
    Ok(generator
        .filter(|_| !targets::is_built_in(&setting.target))
        .map(Trial::of))
}

/// Reads the requests and responses up to the end of the load phase.
pub fn read(results: &Results) -> Result<Probed, String> {
    let run = RunDir::open(Path::new(&results.dir));
    let mut calls = Vec::new();
    let spelling = results.setting.spelling();
    let history = run.read_history()?;
    let missing = missing(results, &history)?;
    let trial = trial(&results.setting).map_err(|it| it.to_string())?;
    let failed_rules = trial
        .as_ref()
        .filter(|_| !results.interrupted)
        .and_then(|it| it.failed_rules(&history));
    let is_example = |op: &Op| trial.as_ref().is_none_or(|it| it.group_of(op).is_none());
    for op in history.into_iter().filter(is_example) {
        if op.f == "phase" && op.value.get("phase").and_then(Value::as_name) == HEAL {
            break;
        }
        note(&mut calls, &spelling.op(op));
    }
    let verdict = &results.verdict;
    let parts = [&verdict.harness, &verdict.liveness, &verdict.coverage];
    let certain = Vec::from_iter(
        missing
            .iter()
            .filter(|it| it.is_certain)
            .map(Missing::problem),
    );
    let is_explained = !certain.is_empty() && may_come_from_a_refusal(verdict);
    Ok(Probed {
        workload: results.setting.workload.clone(),
        exit_code: verdict.exit_code,
        sentence: if is_explained { certain.join("; ") } else { results.sentence.clone() },
        problems: parts
            .into_iter()
            .flat_map(|part| part.problems.clone())
            .collect(),
        calls,
        dir: results.dir.clone(),
        missing,
        failed_rules,
        is_explained,
        target_file: None,
        draft: None,
        weaker_promise: weaker::advice(results),
        warning: results.steps.as_ref().and_then(|it| it.stop_warning()),
    })
}

fn missing(results: &Results, history: &[Op]) -> Result<Vec<Missing>, String> {
    let setting = &results.setting;
    if results.verdict.exit() == Exit::Valid
        || results.interrupted
        || results.times_ms.ready.is_none()
    {
        return Ok(Vec::new());
    }
    let subject = Subject {
        target: &targets::describe(&setting.target)?,
        workload: &setting.workload,
        examples: &setting.workload().map_err(|it| it.to_string())?.examples(),
        op_timeout: setting.op_timeout(),
    };
    Ok(subject.missing(history))
}

/// A wrong response or a crash matters more than a missing operation.
fn may_come_from_a_refusal(verdict: &Verdict) -> bool {
    verdict.exit() != Exit::Safety
        && !matches!(
            verdict.liveness.cause,
            Some(Cause::Crashed | Cause::Malformed)
        )
        && verdict
            .harness
            .cause
            .is_none_or(|it| it == Cause::ClientBroken)
}

/// An operation's error, without the word for its kind that the history puts first.
fn reason(op: &Op) -> Option<String> {
    let error = json::of(op.error.as_ref()?);
    error.get(1).unwrap_or(&error).as_str().map(str::to_owned)
}

/// The history is read only up to this phase, because later phases have no new kinds of calls.
const HEAL: Option<&str> = Some("heal");

/// Records an event. If a call was retried, only the last attempt is kept.
fn note(calls: &mut Vec<Exchange>, op: &Op) {
    if op.process.client().is_none() {
        return;
    }
    if op.kind != OpType::Invoke {
        let mut calls = calls.iter_mut();
        if let Some(call) = calls.find(|call| call.process == op.process && call.answer.is_null()) {
            call.answer = answer(op, &call.question["value"]);
        }
        return;
    }
    let mut question = json!({ "f": op.f, "value": json::of(&op.value) });
    if let Some(key) = &op.key {
        question["key"] = json::of(key);
    }
    let node = op.node.as_deref().unwrap_or_default().to_owned();
    calls.retain(|call| (&call.node, &call.question) != (&node, &question));
    calls.push(Exchange {
        node,
        question,
        answer: Json::Null,
        process: op.process.clone(),
    });
}

fn answer(op: &Op, asked: &Json) -> Json {
    let mut answer = json!({ "type": op.kind.name() });
    let value = json::of(&op.value);
    // A completion that has no result echoes the call's arguments. Omit the echo.
    if op.kind == OpType::Ok && (value != *asked || value.is_null()) {
        answer["value"] = value;
    }
    if let Some(error) = &op.error {
        answer["error"] = json::of(error);
    }
    answer
}

#[cfg(test)]
mod tests {
    use super::*;

    fn op(process: i64, kind: OpType, f: &'static str, value: Value) -> Op {
        Op {
            kind,
            process: Process::Client(process),
            f: f.into(),
            value,
            node: Some("n1".into()),
            ..Op::default()
        }
    }

    #[test]
    fn only_the_last_attempt_is_reported() {
        let mut calls = Vec::new();
        for (process, end) in [(0, OpType::Info), (1, OpType::Ok)] {
            note(
                &mut calls,
                &op(process, OpType::Invoke, "add", Value::Int(1)),
            );
            note(&mut calls, &op(process, end, "add", Value::Int(1)));
        }
        note(&mut calls, &op(1, OpType::Invoke, "read", Value::Nil));
        let answers: Vec<String> = calls.iter().map(|call| call.answer.to_string()).collect();
        assert_eq!(answers, [r#"{"type":"ok"}"#, "null"]);
    }
}
