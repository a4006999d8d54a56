//! Says why a state has failed, by trying others at the same point.

use std::cmp::Reverse;
use std::fmt::Write;

use faultbench_checkers::history::sorting::sort_few;
use serde::{Deserialize, Serialize};

use super::snapshot::{Snapshot, Victim};
use super::story::Story;
use super::trial::{Depth, Failure, Problem, Trials, Tried};
use crate::faults::crash_states::Flaw;
use crate::faults::loss::{Loss, Reason};
use crate::faults::trigger::Operation;
use crate::host::disk::{Recipe, Shape, State, States};
use crate::text::names::counted;
use crate::text::pattern::file_class;
use crate::verdict::Symptom;

/// The most classes of file that are tried as the cause, and of surviving changes that are named.
const FILES_MAX: usize = 6;
/// The most points before a failure at which a kill is tried.
const EARLIER_KILLS_MAX: usize = 4;

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Account {
    pub text: String,
    pub flaw: Option<Flaw>,
    /// The classes of the names that the flawed file had while it was written.
    #[serde(skip)]
    pub classes: Vec<String>,
}

#[derive(Clone, Copy)]
pub struct Crash<'a> {
    pub victim: Victim<'a>,
    pub states: &'a States<'a>,
    pub recipe: &'a Recipe,
    /// The earlier states in which every write survives, in the order of their times.
    pub kills: &'a [Recipe],
    pub before: &'a Story,
    pub depth: Depth,
}

pub struct Kill<'a> {
    pub crash: Crash<'a>,
    pub state: State,
    pub failure: Failure,
}

/// The writes through a memory map that a state lacks, although a kill may keep them.
pub struct Mapped {
    pub lost: Vec<Loss>,
    /// Whether the state passes with them. If it fails in another way, that proves nothing, because
    /// the node may have made some of them only later.
    pub cures: bool,
}

impl Account {
    fn blame(&mut self, loss: &Loss, flaw: fn(String) -> Flaw) {
        self.classes.push(file_class(&loss.file));
        if let Reason::RenamedFirst { from } = &loss.reason {
            self.classes.push(file_class(from));
        }
        self.flaw = Some(flaw(file_class(&loss.file)));
    }
}

pub fn are_alike(own: &[Symptom], other: &[Symptom]) -> bool {
    own.iter()
        .any(|it| other.iter().any(|other| it.has_same_cause(other)))
}

/// A value that is too new can have the same symptom as one that is too old.
fn is_repeat(other: &Failure, failure: &Failure) -> bool {
    are_alike(&other.symptoms, &failure.symptoms)
        && (!matches!(other.problem, Problem::Violation)
            || other.story.has_responses_of(&failure.story))
}

impl<'a> Crash<'a> {
    pub fn story(&self, state: &State) -> Story {
        self.before
            .cut(self.victim.node, self.recipe, &state.losses)
    }

    pub fn snapshot(&self, state: &State) -> Snapshot {
        self.victim.snapshot(&state.image, self.recipe.at)
    }

    pub async fn try_on(&self, trials: &mut Trials<'_>, state: &State) -> Result<Tried, String> {
        trials
            .examine(&self.snapshot(state), &self.story(state), self.depth)
            .await
    }

    async fn failure(
        &self,
        trials: &mut Trials<'_>,
        state: &State,
    ) -> Result<Option<Box<Failure>>, String> {
        Ok(match self.try_on(trials, state).await? {
            Tried::Failed(failure) => Some(failure),
            _ => None,
        })
    }

    /// Empty if the state passes.
    async fn symptoms(
        &self,
        trials: &mut Trials<'_>,
        state: &State,
    ) -> Result<Vec<Symptom>, String> {
        let failure = self.failure(trials, state).await?;
        Ok(failure.map(|it| it.symptoms).unwrap_or_default())
    }

    /// Is `None` unless the failure may need the loss of writes through a memory map.
    pub async fn lacks_mapped(
        &self,
        trials: &mut Trials<'_>,
        failure: &Failure,
    ) -> Result<Option<Mapped>, String> {
        let answered = self.before.last_answer_before(self.recipe.at);
        let Some(unseen) = self.states.unseen_writes(self.recipe, answered) else {
            return Ok(None);
        };
        if self.fails_at_flush(trials, &failure.symptoms).await? {
            return Ok(None);
        }
        Ok(match self.try_on(trials, &unseen.kept).await? {
            Tried::Failed(other) if is_repeat(&other, failure) => None,
            tried => Some(Mapped {
                lost: unseen.lost,
                cures: matches!(tried, Tried::Passed(_)),
            }),
        })
    }

    /// The victim's peers were only killed, so they keep their writes through memory maps. If the
    /// failure may need the loss of those, returns whether the state passes with them.
    pub async fn peers_lack_mapped(
        &self,
        trials: &mut Trials<'_>,
        state: &State,
        failure: &Failure,
    ) -> Result<Option<bool>, String> {
        if self.victim.among.is_none() {
            return Ok(None);
        }
        let (at, answered) = (
            self.recipe.at,
            self.before.last_answer_before(self.recipe.at),
        );
        let own = match state.losses.all.is_empty() {
            true => self.states.unseen_writes(self.recipe, answered),
            false => None,
        };
        let mut snapshot = self.snapshot(own.as_ref().map_or(state, |it| &it.kept));
        if !(self.victim).add_unseen_writes_of_peers(&mut snapshot, at, answered) {
            return Ok(None);
        }
        Ok(
            match trials
                .examine(&snapshot, &self.story(state), self.depth)
                .await?
            {
                Tried::Failed(other) if is_repeat(&other, failure) => None,
                tried => Some(matches!(tried, Tried::Passed(_))),
            },
        )
    }

    /// Whether a kill at the sync just before has these symptoms. No write is unseen then,
    /// unless the store has gone on serving during the flush.
    async fn fails_at_flush(
        &self,
        trials: &mut Trials<'_>,
        symptoms: &[Symptom],
    ) -> Result<bool, String> {
        let flush = self.states.flush_before(self.recipe);
        let idle = flush.filter(|it| self.before.last_answer_before(it.end) < Some(it.start));
        let Some(flush) = idle else {
            return Ok(false);
        };
        let mut recipe = self.recipe.clone();
        recipe.at = flush.end;
        let kill = Crash {
            recipe: &recipe,
            ..*self
        };
        let state = self.states.shaped(&recipe, Shape::All);
        Ok(are_alike(&kill.symptoms(trials, &state).await?, symptoms))
    }

    /// A loss can merely take the files back to a moment at which a kill does the same harm. No
    /// sync is missing then.
    pub async fn earlier_kill(
        &self,
        trials: &mut Trials<'_>,
        state: &State,
        symptoms: &[Symptom],
    ) -> Result<Option<Kill<'a>>, String> {
        let most = if state.losses.all.is_empty() { 0 } else { EARLIER_KILLS_MAX };
        for recipe in self.kills.iter().rev().take(most) {
            let crash = Crash { recipe, ..*self };
            let state = self.states.shaped(recipe, Shape::All);
            if state.losses.all.is_empty()
                && let Tried::Failed(failure) = crash.try_on(trials, &state).await?
                && are_alike(&failure.symptoms, symptoms)
                && crash
                    .peers_lack_mapped(trials, &state, &failure)
                    .await?
                    .is_none()
                && crash.lacks_mapped(trials, &failure).await?.is_none()
            {
                return Ok(Some(Kill {
                    crash,
                    state,
                    failure: *failure,
                }));
            }
        }
        Ok(None)
    }

    fn crashes_in_words(&self, state: &State) -> String {
        let mut text = String::new();
        let leads = ["A", "The store recovered from that. A second"];
        for (lead, crash) in leads.iter().zip(&self.story(state).crashes) {
            let effect = match &crash.discarded {
                Some(lost) => format!("discarded {lost}.{}", lost.where_in_words()),
                None => "kept every write.".to_owned(),
            };
            let _ = write!(text, "{lead} {} {effect} ", crash.what);
        }
        if self.victim.among.is_some() {
            text += match state.losses.all.is_empty() {
                true => "The damage may be on any node, and may be older than this kill. ",
                false => "The other nodes were killed at the same instant. ",
            };
        }
        text
    }

    pub async fn account(
        &self,
        trials: &mut Trials<'_>,
        state: &State,
        failure: &Failure,
    ) -> Result<Account, String> {
        let mut account = Account {
            text: self.crashes_in_words(state),
            ..Account::default()
        };
        let (losses, symptoms) = (&state.losses.all, &failure.symptoms);
        let unsynced = self.states.shaped(self.recipe, Shape::Nothing).losses.all;
        let survivors = Vec::from_iter(unsynced.iter().filter_map(|it| survivor(it, losses)));
        if !survivors.is_empty() {
            let more = if survivors.len() > FILES_MAX { ", and more" } else { "" };
            let named = survivors[..survivors.len().min(FILES_MAX)].join(", ");
            let _ = write!(
                account.text,
                "Unsynced changes that survived: {named}{more}. "
            );
        }
        // In a cluster, the next try may take another course, which would pass for a cure.
        if self.victim.among.is_some()
            && !losses.is_empty()
            && !are_alike(&self.symptoms(trials, state).await?, symptoms)
        {
            account.text += "A second try did not fail in this way, so the flaw is not known.";
            return Ok(account);
        }
        let whole = self.states.shaped(self.recipe, Shape::All);
        let again = if losses.is_empty() { None } else { self.failure(trials, &whole).await? };
        let of_whole = again.as_deref().or(losses.is_empty().then_some(failure));
        if let Some(it) = of_whole.filter(|it| are_alike(&it.symptoms, symptoms)) {
            let mapped = self.lacks_mapped(trials, it).await?;
            self.without_a_cut(&whole, mapped, &mut account);
            return Ok(account);
        }
        let mut lacks_sync = true;
        let what = match self.needed(trials, state, symptoms).await? {
            Needed::File(loss) => {
                let class = file_class(&loss.file);
                let alone = self.states.losing_only(self.recipe, &class);
                lacks_sync = !self.symptoms(trials, &alone).await?.is_empty();
                account.blame(&loss, if lacks_sync { Flaw::Unsynced } else { Flaw::Torn });
                let has_more = |it: &Loss| it.file != loss.file && file_class(&it.file) == class;
                let files = if losses.iter().any(has_more) { &class } else { &loss.file };
                format!("all of `{}`", files.escape_debug())
            }
            Needed::Names => {
                account.flaw = Some(Flaw::Names);
                "each directory".to_owned()
            }
            Needed::Unknown => "what was discarded".to_owned(),
        };
        let conclusion = match lacks_sync {
            true => "so a sync of it is missing before this point",
            false => {
                "or if none of its unsynced data is. So it relies on whole writes, or on an order \
                 that only a sync between them would give"
            }
        };
        let _ = write!(
            account.text,
            "The store recovers if {what} is kept, {conclusion}."
        );
        Ok(account)
    }

    /// `whole` has lost as little as it can, and fails too, perhaps since it lacks `mapped`.
    fn without_a_cut(&self, whole: &State, mapped: Option<Mapped>, account: &mut Account) {
        if let Some(loss) = mapped.as_ref().and_then(|it| it.lost.first()) {
            account.text += &format!(
                "This failure needs the loss of writes through a memory map, so a sync of `{}` \
                 is missing before this point.",
                loss.file.escape_debug()
            );
            return account.blame(loss, Flaw::Unsynced);
        }
        if let Some(dropped) = whole.losses.all.first() {
            account.text += "The store fails even if nothing else is lost, so it relies on data \
                             that a failed sync has dropped.";
            return account.blame(dropped, Flaw::Unsynced);
        }
        account.text += "The store fails at this point even if every write survives.";
        if self
            .recipe
            .after
            .iter()
            .any(|it| it.operation == Operation::Write)
        {
            account.text += " A kill can end a `write` at any page boundary.";
        }
        account.flaw = self.before.has_lost_nothing().then_some(Flaw::Kill);
    }

    /// Keeps more and more of what the state has lost, until it no longer fails in this way. The
    /// last of these is needed, even if another bug needs one of the others.
    async fn needed(
        &self,
        trials: &mut Trials<'_>,
        state: &State,
        symptoms: &[Symptom],
    ) -> Result<Needed, String> {
        let mut losses = Vec::from_iter(state.losses.all.iter().filter(|it| !it.is_of_a_name()));
        sort_few(&mut losses, |it| Reverse(it.bytes));
        let mut spared = Vec::new();
        for loss in losses {
            let class = file_class(&loss.file);
            if spared.len() == FILES_MAX || spared.contains(&class) {
                continue;
            }
            spared.push(class);
            let other = self.states.sparing(self.recipe, &spared, false);
            if !are_alike(&self.symptoms(trials, &other).await?, symptoms) {
                return Ok(Needed::File(loss.clone()));
            }
        }
        if !state.losses.all.iter().any(Loss::is_of_a_name) {
            return Ok(Needed::Unknown);
        }
        let other = self.states.sparing(self.recipe, &spared, true);
        let still_fails = are_alike(&self.symptoms(trials, &other).await?, symptoms);
        Ok(if still_fails { Needed::Unknown } else { Needed::Names })
    }
}

enum Needed {
    File(Loss),
    Names,
    Unknown,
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
