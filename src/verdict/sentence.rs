//! Builds the verdict line, which says whether the promise was kept and which models still hold.

use std::collections::BTreeSet;

use faultbench_checkers::check::assertions;
use faultbench_checkers::check::report::{Report, Validity};
use faultbench_checkers::check::suite;
use faultbench_checkers::consistency::{Model, ModelSet, weaker_or_equal};

use crate::faults::effects::Process;
use crate::plan::Setting;
use crate::runner::RunFacts;
use crate::runner::faults::FaultRecord;
use crate::targets;
use crate::targets::description::{Choices, Description};
use crate::text::names::counted;
use crate::verdict::explanation::Explanation;
use crate::verdict::results::Results;
use crate::verdict::{Cause, Exit, Part, Verdict, disks};

/// Describes the verdict of a run. For a violation, the caller appends [`evidence`].
pub fn of_run(results: &Results, facts: &RunFacts) -> String {
    let (setting, verdict, report) = (&results.setting, &results.verdict, results.report.as_ref());
    let reactions = match verdict.exit() {
        Exit::Valid => disks::reactions(facts, &setting.topology()),
        Exit::Safety => {
            let lost = report.and_then(Report::lost_writes);
            let lost = lost.map_or(String::new(), |it| format!(", and lost {it}"));
            let shown_ns = results.symptoms.first().and_then(|it| results.shown_ns(it));
            let shown_ns = shown_ns.or_else(|| report?.findings.first()?.time);
            lost + &disks::reactions(facts, &setting.topology())
                + disks::sequel(setting, facts, shown_ns)
        }
        Exit::Liveness => disks::last_loss(facts, &setting.topology()),
        _ => String::new(),
    };
    let told = outcome(setting, verdict, report, facts) + &reactions + &disks::crash_states(facts);
    match &verdict.overload {
        Some(why) if verdict.exit() == Exit::Safety => {
            format!("{told}. Whether it recovers is unknown: {why}")
        }
        _ => told,
    }
}

fn outcome(
    setting: &Setting,
    verdict: &Verdict,
    report: Option<&Report>,
    facts: &RunFacts,
) -> String {
    let target = subject(setting);
    let promise = report.map_or("consistency", |report| report.promise.as_str());
    let faults = faults_phrase(setting, facts, verdict.exit());
    let nodes = counted(setting.nodes, "node");
    let with = |validity| report.map_or_else(ModelSet::default, |report| claims(report, validity));
    let evidence = setting.evidence();
    if let (Exit::Valid, Some(shown)) = (verdict.exit(), evidence.shown) {
        let caveat = evidence
            .caveat
            .map_or(String::new(), |it| format!(". {it}"));
        return format!("{target} {shown} on {nodes} {faults}{caveat}");
    }
    match verdict.exit() {
        Exit::Valid
            if setting.promised.is_some() && report.is_some_and(|r| !r.claims.is_empty()) =>
        {
            match names(with(Validity::Valid).strongest()) {
                Some(kept) => format!("{target} kept {kept} in this run, on {nodes} {faults}"),
                None => format!(
                    "{target} kept no consistency model on {nodes} {faults}, and promises none"
                ),
            }
        }
        Exit::Valid if !unpromised(setting).is_empty() => format!(
            "{target} showed no violation of {promise} on {nodes} {faults}. {target} makes no such \
             promise, so other runs may fail"
        ),
        Exit::Valid => format!("{target} kept its promise of {promise} on {nodes} {faults}"),
        Exit::Safety => match report.and_then(what_failed) {
            Some(what) => format!("{target} failed {what} {faults}"),
            None => format!(
                "{target}{} {} {faults}",
                options(setting),
                violation(setting, facts, with(Validity::Invalid), promise)
            ),
        },
        Exit::Unknown => {
            let why = report.and_then(|report| report.unknown.as_deref());
            let why = verdict.overload.as_deref().or(why);
            let why = why.unwrap_or("there is no history to check");
            format!("cannot decide whether {target} kept its promise of {promise}: {why}")
        }
        Exit::Liveness if facts.first_op.is_none() => {
            let problem = first_problem(&verdict.liveness);
            format!("{target} did not start: {problem}")
        }
        Exit::Liveness if has_failed(verdict) => {
            format!("{target} failed: {}", first_problem(&verdict.liveness))
        }
        Exit::Liveness => format!(
            "{target} did not serve when it had to: {}",
            first_problem(&verdict.liveness)
        ),
        Exit::Coverage => format!(
            "too little happened to judge {target}: {}",
            first_problem(&verdict.coverage)
        ),
        Exit::Harness | Exit::Usage => format!(
            "{target} is not judged: {}",
            first_problem(&verdict.harness)
        ),
    }
}

fn has_failed(verdict: &Verdict) -> bool {
    matches!(
        verdict.cause(),
        Some(Cause::Crashed | Cause::Malformed | Cause::Erred)
    )
}

/// `None` if the first finding comes from a consistency model.
fn what_failed(report: &Report) -> Option<&'static str> {
    match report.findings.first()?.anomaly {
        assertions::FAILED => Some("an assertion"),
        suite::FAILED => Some("a test command"),
        _ => report.failed_a_command().then_some("a check"),
    }
}

fn subject(setting: &Setting) -> String {
    match &setting.bug {
        Some(bug) => format!("{} with the bug {bug}", setting.target_name()),
        None => setting.target_name().to_owned(),
    }
}

/// Formats the target options that the user chose, as in ` (isolation=read-committed)`.
fn options(setting: &Setting) -> String {
    let chosen = setting.options.iter();
    let chosen: Vec<String> = chosen
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    // Omit a Maelstrom run's options, because they include all defaults and the program's path.
    if chosen.is_empty() || setting.target == faultbench_workloads::maelstrom::TARGET {
        String::new()
    } else {
        format!(" ({})", chosen.join(", "))
    }
}

/// Whether the chosen options, if any, are all stress settings or drawn by a grammar.
fn keeps_promise(setting: &Setting) -> bool {
    let known = targets::describe(&setting.target).map(|target| target.options);
    let known = known.unwrap_or_default();
    let is_stress = |(name, value): (&String, &String)| {
        setting
            .grammar()
            .is_some_and(|it| it.options.contains_key(name))
            || known
                .get(name)
                .is_some_and(|it: &Choices| it.stress.contains(value))
    };
    options(setting).is_empty() || setting.options.iter().all(is_stress)
}

/// What the target's makers do not promise with the settings and the faults of this run.
pub fn caveats(setting: &Setting, facts: &RunFacts) -> Vec<String> {
    let begun = facts.faults.iter().filter(|fault| fault.begin_ns.is_some());
    let families: Vec<&str> = begun.map(|fault| fault.family).collect();
    targets::describe(&setting.target).map_or(Vec::new(), |target| {
        let mut all = target.weaknesses(setting);
        all.extend(target.caveats(&setting.options, &families));
        if target.in_memory && exceeds_memory(setting, facts) {
            all.push(Description::IN_MEMORY.to_owned());
        }
        all
    })
}

/// Whether a majority of the nodes has restarted, or some have in a run that took others away.
fn exceeds_memory(setting: &Setting, facts: &RunFacts) -> bool {
    let begun = facts.faults.iter().filter(|fault| fault.begin_ns.is_some());
    let restarts = begun.clone().filter(|fault| fault.effects().restarts());
    let restarted = Vec::from_iter(restarts.flat_map(|fault| fault.nodes.clone()));
    let mut others = begun.map(FaultRecord::effects);
    let mut groups = setting.topology().groups().into_iter();
    groups.any(|group| group.votes_of(&restarted) >= group.majority())
        || !restarted.is_empty()
            && others.any(|effects| effects.cuts_off() || effects.process == Process::Paused)
}

/// What a valid run says nothing about.
pub(crate) fn limits(setting: &Setting) -> Option<String> {
    let target = targets::describe(&setting.target).ok()?;
    if target.in_memory { Some(Description::IN_MEMORY.to_owned()) } else { None }
}

/// A note for a failed run in which most nodes lost their disks, which few stores can survive.
pub fn erased_majority(setting: &Setting, facts: &RunFacts) -> Option<String> {
    let begun = facts.faults.iter().filter(|fault| fault.begin_ns.is_some());
    let losses = begun.filter(|fault| fault.effects().loses_disk());
    let erased = Vec::from_iter(losses.flat_map(|fault| fault.nodes.clone()));
    let mut groups = setting.topology().groups().into_iter();
    let group = groups.find(|group| group.votes_of(&erased) >= group.majority());
    group.map(|group| {
        format!(
            "{} of {} lost their disks. Data survives that only if each node catches up before \
             the next loss; use --schedule to leave time for it",
            group.votes_of(&erased),
            counted(group.size(), "node")
        )
    })
}

/// Whether the target lists what it survives, and a fault of the run would have to be on that list.
fn has_unlisted_fault(setting: &Setting, facts: &RunFacts) -> bool {
    let Ok(target) = targets::describe(&setting.target) else {
        return false;
    };
    let chosen = |name: &str| {
        setting
            .options
            .get(name)
            .or(Some(&target.options.get(name)?.default))
    };
    let survives = target.promises_with(chosen);
    let mut begun = facts.faults.iter().filter(|it| it.was_injected());
    !target.survives.is_empty() && begun.any(|it| survives.leaves_out(&it.kind))
}

/// Names the violated models. Says "broke its promise" only for models that the target promises.
fn violation(setting: &Setting, facts: &RunFacts, mut broken: ModelSet, promise: &str) -> String {
    if broken.is_empty() {
        broken = models(&setting.consistency);
    }
    let promised = broken.without(unpromised(setting));
    // With an option such as `isolation=read-committed`, the usual promise may not apply.
    let broke = if keeps_promise(setting)
        && caveats(setting, facts).is_empty()
        && !has_unlisted_fault(setting, facts)
    {
        "broke its promise of"
    } else {
        "did not provide"
    };
    match (names(promised.iter()), names(broken.iter())) {
        (None, Some(broken)) => {
            format!("violated {broken} consistency, which it does not promise,")
        }
        (Some(some), _) if setting.consistency.len() > 1 => format!("{broke} {some}"),
        _ => format!("{broke} {promise}"),
    }
}

/// The end of a run's one-sentence summary: the models that still hold, then the first finding.
pub fn evidence(results: &Results) -> String {
    match &results.report {
        Some(report) if results.verdict.exit() == Exit::Safety => {
            still_holds(report) + &first_finding(report, &results.explanations)
        }
        _ => String::new(),
    }
}

/// A run's verdict line without the first finding, for reports that list findings separately.
pub(crate) fn headline(results: &Results) -> &str {
    let finding = results
        .report
        .as_ref()
        .map(|report| first_finding(report, &results.explanations));
    finding
        .and_then(|finding| results.sentence.strip_suffix(&finding))
        .unwrap_or(&results.sentence)
}

/// The verdict of a recorded history.
pub fn of_history(report: &Report) -> String {
    let promise = &report.promise;
    match (
        report.validity,
        names(claims(report, Validity::Invalid).iter()),
    ) {
        (Validity::Valid, _) => format!("keeps the promise of {promise}"),
        (Validity::Invalid, Some(broken)) if report.claims.len() > 1 => {
            format!("breaks {broken}{}", still_holds(report))
        }
        (Validity::Invalid, _) => format!("breaks the promise of {promise}{}", still_holds(report)),
        (Validity::Unknown, _) => report.unknown.clone().unwrap_or_default(),
    }
}

/// Formats the first finding of a violation, for appending to the verdict line.
pub(crate) fn first_finding(report: &Report, known: &[Explanation]) -> String {
    match Explanation::of_each(&report.findings, known).next() {
        Some((_, first)) if report.validity == Validity::Invalid => {
            format!(". {}: {}", first.title, first.text)
        }
        _ => String::new(),
    }
}

fn still_holds(report: &Report) -> String {
    let standing = report
        .figures
        .get("strongest_standing")
        .and_then(|names| names.as_array());
    let standing = models(
        standing
            .into_iter()
            .flatten()
            .filter_map(|name| name.as_str()),
    );
    let strongest = standing.or(claims(report, Validity::Valid)).strongest();
    let names: Vec<&str> = strongest.into_iter().map(Model::name).collect();
    let holds = match names.len() {
        0 => return String::new(),
        1 => "This guarantee still holds",
        _ => "These guarantees still hold",
    };
    format!(". {holds}: `--consistency {}`", names.join(","))
}

/// The checked models that go beyond the target's promises.
fn unpromised(setting: &Setting) -> ModelSet {
    let described = || {
        Some(models(
            targets::describe(&setting.target)
                .ok()?
                .promised(&setting.workload)?,
        ))
    };
    let promised = setting.promised.as_ref().map(models).or_else(described);
    let promised = promised
        .unwrap_or_else(ModelSet::all)
        .iter()
        .map(weaker_or_equal);
    promised.fold(models(&setting.consistency), ModelSet::without)
}

fn claims(report: &Report, validity: Validity) -> ModelSet {
    models(
        report
            .claims
            .iter()
            .filter(|claim| claim.validity == validity)
            .map(|claim| claim.model),
    )
}

fn models(names: impl IntoIterator<Item = impl AsRef<str>>) -> ModelSet {
    names
        .into_iter()
        .filter_map(|name| Model::from_name(name.as_ref()))
        .collect()
}

fn names(models: impl IntoIterator<Item = Model>) -> Option<String> {
    let names: Vec<&str> = models.into_iter().map(Model::name).collect();
    crate::text::names::joined(&names)
}

/// Formats the first line of the first problem, followed by the number of other problems.
fn first_problem(part: &Part) -> String {
    let first = part.problems.first().map_or("", String::as_str);
    let first = first.lines().next().unwrap_or_default();
    match part.problems.len() {
        0 | 1 => first.to_owned(),
        all => format!("{first} (and {} more)", all - 1),
    }
}

pub(super) fn faults_phrase(setting: &Setting, facts: &RunFacts, exit: Exit) -> String {
    let cut_short = if facts.steps.is_interrupted() {
        format!(", interrupted after {:.1} s", facts.load.as_secs_f64())
    } else {
        String::new()
    };
    let mut kinds: Vec<String> = setting.nemesis.iter().map(ToString::to_string).collect();
    if kinds.is_empty() {
        // A shrunk plan can have faults but no `--nemesis` setting.
        kinds.extend(facts.faults.iter().map(|fault| fault.family.to_owned()));
    }
    let mut named = BTreeSet::new();
    kinds.retain(|kind| named.insert(kind.clone()));
    if kinds.is_empty() {
        let run = if exit == Exit::Safety { "in a run " } else { "" };
        if setting.final_restart.is_some() && cut_short.is_empty() {
            return format!("{run}with no fault but the final restart");
        }
        return format!("{run}without faults{cut_short}");
    }
    let is_violation = exit == Exit::Safety;
    let counts = |it: &FaultRecord| if is_violation { it.was_injected() } else { it.observed() };
    let count = facts.faults.iter().filter(|it| counts(it)).count();
    kinds.retain(|kind| {
        let mut own = facts.faults.iter().filter(|it| it.is_of_kind(kind));
        count == 0 || own.clone().next().is_none() || own.any(counts)
    });
    // A violation may occur while no fault is active, so avoid "under". The finding has the timing.
    let count = if is_violation && count == 0 {
        "before the first of its planned faults".to_owned()
    } else if is_violation {
        format!("in a run with {}", counted(count, "fault"))
    } else {
        format!("under {}", counted(count, "observed fault"))
    };
    format!("{count} ({}){cut_short}", kinds.join(", "))
}
