//! The first part of `probe`: finds the lines that a target file lacks, and adds them if asked to.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::Path;

use super::{ProbeArgs, plans, update};
use crate::backend::{Options, survey};
use crate::cli::series::SeriesOptions;
use crate::cli::{Failure, print_json};
use crate::plan::Plan;
use crate::report;
use crate::runner::client::spare_keys::SpareKeys;
use crate::series::probe::Probed;
use crate::series::probe::learning::{self, Learned, Line};
use crate::series::{Ending, Series};
use crate::targets;
use crate::verdict::Exit;

/// Each round of lines lets the next cluster get further: its address, its responses, its files.
const ROUNDS_MAX: usize = 5;

/// The result for each workload that was surveyed, or else the exit code.
type Outcome = ControlFlow<Exit, BTreeMap<String, Learned>>;

/// A survey runs in this process, which must therefore enter the sandbox itself.
pub(super) fn start_series(
    output: &SeriesOptions,
    plans: &[Plan],
    options: Options,
) -> Result<Series, Failure> {
    if surveyed(plans)?.is_empty() && super::draft::drafts(plans).next().is_none() {
        return output.start(plans, options);
    }
    SeriesOptions::start_here(plans, options)
}

/// The first plan with each kind of plain write, if the target is the user's own.
fn surveyed(plans: &[Plan]) -> Result<Vec<(&Plan, SpareKeys)>, Failure> {
    let mut chosen: Vec<(&Plan, SpareKeys)> = Vec::new();
    for plan in plans
        .iter()
        .filter(|plan| survey::applies_to(&plan.setting))
    {
        let client = targets::describe(&plan.setting.target)
            .map_err(Failure::usage)?
            .client;
        let has_questions =
            client.has_ops() || client.can_follow_leader() && plan.setting.nodes > 1;
        if let Some(keys) = SpareKeys::of(&plan.setting.examples().map_err(Failure::usage)?)
            && has_questions
            && chosen.iter().all(|(_, other)| *other != keys)
        {
            chosen.push((plan, keys));
        }
    }
    Ok(chosen)
}

pub(super) fn until_complete(args: &ProbeArgs, series: &Series) -> Result<Outcome, Failure> {
    let mut all = BTreeMap::new();
    for nth in 0..surveyed(&plans(&args.run)?)?.len() {
        let mut added = Vec::new();
        for round in 1..=ROUNDS_MAX {
            let plans = plans(&args.run)?;
            let Some(&(plan, keys)) = surveyed(&plans)?.get(nth) else {
                break;
            };
            let mut learned = learn(plan, keys, series)?;
            let (file, workload) = (&plan.setting.target, &plan.setting.workload);
            let is_json = args.output.series.json;
            if series.interrupts().is_requested() {
                let so_far = Learned {
                    added,
                    ..Learned::default()
                };
                errln!(
                    "{}The probe was interrupted.",
                    report::probe::learned(&so_far, file)
                );
                return Ok(ControlFlow::Break(Ending::Interrupted.exit(Exit::Valid)));
            }
            if args.update && !learned.lines.is_empty() && round < ROUNDS_MAX {
                update::add(Path::new(file), &learned.lines).map_err(Failure::usage)?;
                added.append(&mut learned.lines);
                if learned.is_incomplete {
                    continue;
                }
            }
            learned.added = added;
            if !is_json {
                out!("{}", report::probe::learned(&learned, file));
            }
            if learned.is_unfit || learned.is_incomplete && !learned.lines.is_empty() {
                if is_json {
                    print_json(&[Probed::untried(workload, learned)]);
                }
                return Ok(ControlFlow::Break(Exit::Coverage));
            }
            all.insert(workload.clone(), learned);
            break;
        }
    }
    Ok(ControlFlow::Continue(all))
}

fn learn(plan: &Plan, keys: SpareKeys, series: &Series) -> Result<Learned, Failure> {
    let surveyed = survey::take(plan, keys, &series.options, series.interrupts());
    let surveyed = surveyed.map_err(Failure::harness)?;
    let mut target = targets::describe(&plan.setting.target).map_err(Failure::usage)?;
    target.client.choose(&plan.setting.workload);
    let mut learned = learning::learn(&target, &plan.setting.topology(), &surveyed.samples);
    learned.is_incomplete |= surveyed.samples.samples.is_empty();
    for advice in surveyed.advice {
        let line = Line::new(&advice.key, &advice.value, advice.reason);
        learned.lines.push(line);
    }
    Ok(learned)
}
