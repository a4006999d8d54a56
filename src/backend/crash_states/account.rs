//! Says why a state has failed, by trying others at the same point.

use std::fmt::Write;

use super::story::Story;
use super::trial::{Trials, Tried};
use crate::faults::loss::{Discarded, Loss, Reason};
use crate::host::disk::{Recipe, Shape, State, States};
use crate::text::names::counted;
use crate::text::pattern::file_class;
use crate::topology::node::NodeId;
use crate::verdict::Symptom;

/// The most files that are tried as the cause, and the most surviving changes that are named.
const FILES_MAX: usize = 6;

pub struct Account {
    pub text: String,
    /// The class of the file that lacks a sync, if it is one.
    pub unsynced: Option<String>,
    /// The same symptoms show if no crash of the story loses anything.
    pub fails_without_loss: bool,
}

pub struct Crash<'a> {
    pub states: &'a States<'a>,
    pub recipe: &'a Recipe,
    pub before: &'a Story,
    /// Whether updates follow the recovery.
    pub goes_on: bool,
}

impl Crash<'_> {
    pub async fn try_on(&self, trials: &mut Trials<'_>, state: &State) -> Result<Tried, String> {
        let story = self.before.cut(self.recipe, &state.losses);
        match self.goes_on {
            true => trials.go_on(&state.image, &story).await,
            false => trials.read(&state.image, &story).await,
        }
    }

    async fn fails(&self, trials: &mut Trials<'_>, state: &State) -> Result<bool, String> {
        Ok(matches!(
            self.try_on(trials, state).await?,
            Tried::Failed(_)
        ))
    }

    fn shaped(&self, shape: Shape) -> State {
        let mut recipe = self.recipe.clone();
        recipe.shape = shape;
        self.states.make(&[recipe]).remove(0)
    }

    fn crashes_in_words(&self, state: &State) -> String {
        let mut text = String::new();
        let story = self.before.cut(self.recipe, &state.losses);
        for (lead, crash) in ["A", "The store recovered from that. A second"]
            .iter()
            .zip(&story.crashes)
        {
            let lost = crash
                .discarded
                .as_ref()
                .map_or("nothing".to_owned(), Discarded::to_string);
            let _ = write!(text, "{lead} {} discarded {lost}. ", crash.what);
        }
        text
    }

    pub async fn account(
        &self,
        trials: &mut Trials<'_>,
        state: &State,
        symptoms: &[Symptom],
    ) -> Result<Account, String> {
        let mut text = self.crashes_in_words(state);
        let clean = self.shaped(Shape::Nothing);
        let survivors = Vec::from_iter(
            clean
                .losses
                .iter()
                .filter_map(|it| survivor(it, &state.losses)),
        );
        if !survivors.is_empty() {
            let more = if survivors.len() > FILES_MAX { ", and more" } else { "" };
            let named = survivors[..survivors.len().min(FILES_MAX)].join(", ");
            let _ = write!(text, "Unsynced changes that survived: {named}{more}. ");
        }
        let whole = self.shaped(Shape::All);
        let of_whole = if state.losses.is_empty() {
            Some(symptoms.to_vec())
        } else if let Tried::Failed(failure) = self.try_on(trials, &whole).await? {
            Some(failure.symptoms)
        } else {
            None
        };
        if let Some(of_whole) = of_whole {
            text += "The store fails at this point even if every write survives.";
            return Ok(Account {
                text,
                unsynced: None,
                fails_without_loss: whole.losses.is_empty()
                    && self.before.has_lost_nothing()
                    && symptoms.iter().all(|it| of_whole.contains(it)),
            });
        }
        let file = self.needed_file(trials, state).await?;
        let has_lost_names = state.losses.iter().any(Loss::is_of_a_name);
        let what = match &file {
            Some(file) => format!("all of `{}`", file.escape_debug()),
            None if has_lost_names
                && !self
                    .fails(trials, &self.states.sparing(self.recipe, None))
                    .await? =>
            {
                "each directory".to_owned()
            }
            None => "what was discarded".to_owned(),
        };
        let lacks_sync = survivors.is_empty() || self.fails(trials, &clean).await?;
        let conclusion = match lacks_sync {
            true => "so a sync of it is missing before this point",
            false => {
                "or if nothing unsynced is. So it relies on whole writes, or on an order that \
                 only a sync between them would give"
            }
        };
        Ok(Account {
            text: format!("{text}The store recovers if {what} is kept, {conclusion}."),
            unsynced: file.filter(|_| lacks_sync).map(|it| file_class(&it)),
            fails_without_loss: false,
        })
    }

    /// The file without whose loss the state passes.
    async fn needed_file(
        &self,
        trials: &mut Trials<'_>,
        state: &State,
    ) -> Result<Option<String>, String> {
        let foremost = Discarded::new(NodeId(0), &state.losses)
            .map(|it| it.losses)
            .unwrap_or_default();
        for loss in foremost
            .iter()
            .filter(|it| !it.is_of_a_name())
            .take(FILES_MAX)
        {
            if !self
                .fails(trials, &self.states.sparing(self.recipe, Some(&loss.file)))
                .await?
            {
                return Ok(Some(loss.file.clone()));
            }
        }
        Ok(None)
    }
}

/// What remains of a change that a clean cut would have taken.
fn survivor(possible: &Loss, losses: &[Loss]) -> Option<String> {
    let file = possible.file.escape_debug();
    let of_file = losses.iter().filter(|it| it.file == possible.file);
    let kept = possible
        .bytes
        .saturating_sub(of_file.map(|it| it.bytes).sum());
    Some(match &possible.reason {
        _ if losses.contains(possible) => return None,
        Reason::Creation => format!("the creation of `{file}`"),
        Reason::Removal => format!("the removal of `{file}`"),
        Reason::Rename { to } => format!("the rename of `{file}` to `{}`", to.escape_debug()),
        Reason::Resize => format!("the new size of `{file}`"),
        Reason::Attribute => format!("an attribute of `{file}`"),
        _ if kept == 0 => return None,
        _ => format!("{} of `{file}`", counted(kept as usize, "byte")),
    })
}
