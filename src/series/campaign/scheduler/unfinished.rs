//! The runs that an interrupt or the time limit has cut off. The store may have hung in one, so the
//! journal lists them, and a campaign is no pass until each has been made again.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::resume::{Earlier, UNFINISHED, Worker};
use super::{Attempt, Search};
use crate::series::Ending;
use crate::series::campaign::{Combination, Strategy};
use crate::series::gate::file::Case;
use crate::series::record::Record;
use crate::series::spec::RunSpec;
use crate::text::json;

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Unfinished {
    combination: Combination,
    pub case: String,
    args: Vec<String>,
    seed: u64,
    /// The user's options.
    given: Vec<String>,
}

impl Unfinished {
    pub(super) fn is(&self, case: &str, seed: u64) -> bool {
        self.case == case && self.seed == seed
    }

    /// Those that a journal lists, and has no run of.
    fn all_in(journal: &[Record]) -> Vec<Unfinished> {
        let lists = journal
            .iter()
            .filter_map(|it| it.campaign.as_ref()?.get(UNFINISHED));
        let mut all = Vec::<Unfinished>::new();
        for run in lists
            .flat_map(json::from_value::<Vec<Unfinished>>)
            .flatten()
        {
            let is_made = journal.iter().any(|it| run.is(&it.case, it.seed));
            if !is_made && !all.iter().any(|it| run.is(&it.case, it.seed)) {
                all.push(run);
            }
        }
        all
    }
}

impl Search<'_> {
    /// The judge asks again for the runs that it needs, and a control decides nothing.
    pub(super) fn note_unfinished(&mut self, attempt: &Attempt) {
        let campaign = &mut *self.of.campaign;
        let combination = &campaign.combinations[attempt.at];
        let is_test = !attempt.is_repeat
            && ![Strategy::Contrast, Strategy::Replay, Strategy::Control]
                .contains(&combination.strategy);
        if is_test
            && !campaign
                .unfinished
                .iter()
                .any(|it| it.is(&attempt.case.name, attempt.seed))
        {
            campaign.unfinished.push(Unfinished {
                combination: Combination {
                    runs: Vec::new(),
                    ..combination.clone()
                },
                case: attempt.case.name.clone(),
                args: attempt.case.args.clone(),
                seed: attempt.seed,
                given: self.of.worker.given.clone(),
            });
        }
    }

    /// Takes in the earlier runs. If those with some options count, so do the unfinished ones, even
    /// if the options are now spelled differently.
    pub(super) fn go_on_from(&mut self, earlier: Earlier) {
        let mut unfinished = Unfinished::all_in(&earlier.journal);
        let options = |run: &Record| Some((run.key(), Worker::of(run)?.given));
        let given = BTreeMap::from_iter(earlier.journal.iter().filter_map(options));
        let is_final = earlier.is_final;
        self.resume(earlier);
        unfinished.retain(|it| {
            let mut runs = self.of.campaign.runs();
            it.given == self.of.worker.given
                || runs.any(|run| given.get(&run.key()) == Some(&it.given))
        });
        if !is_final {
            self.repeat(&unfinished);
        }
        self.of.campaign.unfinished = unfinished;
    }

    /// Puts these runs before all new ones.
    fn repeat(&mut self, unfinished: &[Unfinished]) {
        for run in unfinished {
            let all = &mut self.of.campaign.combinations;
            let at = all
                .iter()
                .position(|it| !it.is_drawn() && it.case.name == run.case)
                .or_else(|| {
                    let case = Case::new(
                        run.case.clone(),
                        RunSpec::parse(&run.args).ok()?,
                        &[run.seed],
                    );
                    all.push(Combination {
                        case,
                        ..run.combination.clone()
                    });
                    Some(all.len() - 1)
                });
            let attempt = at.map(|at| self.attempt(at, run.seed));
            self.due.extend(attempt);
        }
    }

    /// A search ends its journal by repeating the last line, with its unfinished runs or with a
    /// mark that it is complete.
    pub(in crate::series::campaign) fn last_line(&mut self, ending: Ending) -> Option<Record> {
        if ending != Ending::Finished {
            for attempt in std::mem::take(&mut self.running) {
                self.note_unfinished(&attempt);
            }
        }
        let mut last = self.last.take()?;
        match &self.of.campaign.unfinished[..] {
            [] if ending == Ending::Interrupted => None,
            [] => Worker::mark_end(last),
            runs => {
                let note = last.campaign.as_mut()?.as_object_mut()?;
                note.insert(UNFINISHED.to_owned(), serde_json::to_value(runs).ok()?);
                Some(last)
            }
        }
    }
}
