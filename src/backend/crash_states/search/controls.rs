//! Tests the test: a copy of sound files must pass, and a disk that ignores syncs should not.

use super::{Recorded, STATES_PER_REPLAY_MAX, Search};
use crate::backend::crash_states::snapshot::Snapshot;
use crate::backend::crash_states::story::Story;
use crate::backend::crash_states::trial::{Depth, Failure, Problem, Tried};
use crate::host::disk::{Conduct, Shape, States};

/// The files that the store has recovered from in the run itself.
pub struct Control {
    snapshot: Snapshot,
    story: Story,
}

impl Search<'_> {
    pub(super) fn keep_copy(&mut self, run: &Recorded<'_>) {
        if let Some(down) = run.down {
            let conduct = Conduct {
                are_kills: true,
                ..self.conduct()
            };
            let states = States {
                trace: run.trace,
                conduct,
            };
            let recipes = states.derive(down..down, &mut self.rng);
            self.control = states.make(&recipes).next().map(|(recipe, state)| Control {
                story: run.story.cut(run.victim.node, recipe, &state.losses),
                snapshot: run.victim.snapshot(&state.image, recipe.at),
            });
        }
    }

    /// Whether the store takes a copy of its files for the originals. If it does not, the failure
    /// may be due to what a copy lacks, and the search ends without a verdict.
    pub(super) async fn is_copy_sound(&mut self, failure: &Failure) -> Result<bool, String> {
        let Some(Control { snapshot, story }) = self.control.take() else {
            let may_be_tmpfs = !matches!(failure.problem, Problem::Violation);
            return if may_be_tmpfs {
                self.trials.check_scratch().await.map(|()| true)
            } else {
                Ok(true)
            };
        };
        if let Tried::Failed(other) = self.trials.examine(&snapshot, &story, Depth::Reads).await? {
            self.trials.doubt = Some(format!(
                "the store has recovered from its own files, but not from a copy of them, \
                 so crash states say nothing. It may rely on inode numbers, change times, FIFOs, \
                 or files outside its data directory; test it with `power`. With the copy: {}",
                other.summary
            ));
        }
        Ok(self.trials.doubt.is_none())
    }

    pub(super) async fn try_controls(&mut self, run: &Recorded<'_>) -> Result<(), String> {
        self.trials.retire();
        let of_real_states = self.trials.stray_failure.take();
        for class in run.trace.synced(&run.time) {
            let is_caught = self.is_caught(run, &class).await?;
            if self.tally.ran_out_of_time {
                break;
            }
            self.tally.controls.insert(class, is_caught);
        }
        self.trials.retire();
        self.trials.stray_failure = of_real_states;
        Ok(())
    }

    /// Whether the store fails on some state of a disk that ignores the syncs of these files.
    async fn is_caught(&mut self, run: &Recorded<'_>, class: &str) -> Result<bool, String> {
        let conduct = Conduct {
            ignored: Some(class.to_owned()),
            ..self.conduct()
        };
        let states = States {
            trace: run.trace,
            conduct,
        };
        let mut recipes = states.derive(run.time.clone(), &mut self.rng);
        recipes.retain(|it| it.shape != Shape::All);
        let mut budget = self.of.asked.states_max;
        for (recipe, state) in recipes
            .chunks(STATES_PER_REPLAY_MAX)
            .flat_map(|it| states.make(it))
        {
            if budget == 0 || self.is_time_up() {
                break;
            } else if !state.losses.has_ignored_sync() {
                continue;
            }
            budget -= 1;
            let story = run.story.cut(run.victim.node, recipe, &state.losses);
            let snapshot = run.victim.snapshot(&state.image, recipe.at);
            if let Tried::Failed(_) = self.trials.examine(&snapshot, &story, Depth::Plain).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
