//! Finds out what the members of an answer could mean, from their values in all calls.
//!
//! A member may be the value that the update replaced, say whether the key existed, or mark a
//! refusal. The order of the calls in the file only selects the readings; the checkers judge them.

mod member;
mod neighbors;
mod refusals;
mod values;
mod words;

use std::ops::Deref;

use rustc_hash::FxHashSet;

use super::calls::Calls;
use super::data::Data;
use crate::formats::lexicon::{self, Usage};
use crate::formats::map::Rival;
use crate::history::Value;
use member::Member;
use neighbors::Success;
use values::{ByPlace, Place, Values};

#[derive(Default)]
pub(super) struct Members {
    /// The readings that explain every word of a member.
    pub statuses: Vec<Rival>,
    pub rivals: Vec<Rival>,
    /// The members whose values show that they are no flags or counts.
    pub other_than_flags: FxHashSet<Place>,
    /// The flags of removals that the reading of a write's flag judges too.
    pub judged_flags: FxHashSet<Place>,
}

impl Members {
    /// `written` has the identities of the values that clients have sent.
    pub fn of(
        data: &Data,
        calls: &Calls,
        written: &impl Deref<Target = FxHashSet<String>>,
    ) -> Members {
        let Values { open, others } = Values::of(data, calls, written);
        if open.is_empty() && others.is_empty() {
            return Members::default();
        }
        let successes = neighbors::successes(data, calls);
        let [all, lesser] = [&open, &others].map(|values| members(data, calls, values, &successes));
        let mut found = Members::default();
        let (mut others, mut may_refuse) = (Vec::new(), Vec::from_iter(&lesser));
        may_refuse
            .retain(|member| !member.is_surely_previous() && !member.has_written_words(written));
        // Null alone suggests no reading of a field, but another function may fill it.
        for member in lesser
            .iter()
            .filter(|member| member.values().all(Value::is_nil))
        {
            let is_filled = |other: &Member| {
                other.path == member.path
                    && !other.values().all(Value::is_nil)
                    && other.as_previous_value(written).is_some()
            };
            if lesser.iter().any(is_filled) && !data.table.map.is_void(&member.function.name) {
                found.rivals.extend(member.as_previous_value(written));
            }
        }
        for member in &all {
            let previous = member.as_previous_value(written);
            if previous.is_some() || !member.is_mostly_flags() {
                found.other_than_flags.insert(member.place());
            }
            let is_void = data.table.map.is_void(&member.function.name);
            let has_data = member.has_written_words(written);
            if !has_data && (previous.is_none() || !member.is_surely_previous()) {
                may_refuse.push(member);
            }
            if let Some(rival) = previous {
                found.rivals.extend((!is_void).then_some(rival));
                continue;
            }
            let is_open = !is_void && data.habits[member.f as usize].existed.is_none();
            others.extend((!has_data).then_some(member));
            if is_open && let Some(flags) = member.flags_of_presence() {
                found.rivals.extend(member.as_presence(&flags));
                let is_shared = |other: &&Member| {
                    other.path == member.path && other.function.removes() && other.is_ever_true()
                };
                let shared = all.iter().filter(is_shared);
                if lexicon::truth(&flags[0]) == Some(false) {
                    found.judged_flags.extend(shared.map(Member::place));
                }
            }
            found
                .rivals
                .extend(member.as_unchanged().filter(|_| is_open));
        }
        let is_update = |success: &&Success| data.usage(&calls.all[success.call]) != Usage::Reads;
        let updates = successes.iter().filter(is_update).count();
        found.statuses = words::as_statuses(data, &others);
        (found.rivals).extend(refusals::rivals(data, &may_refuse, updates));
        found
    }
}

fn members<'a>(
    data: &'a Data,
    calls: &Calls,
    values: &'a ByPlace,
    successes: &'a [Success],
) -> Vec<Member<'a>> {
    let mut all = Vec::new();
    for ((f, path), values) in values {
        let own = (successes.iter()).filter(|success| calls.all[success.call].f == *f);
        let answers = own.map(|success| (success, values.get(&success.call)));
        let function = (*f, &data.functions[*f as usize]);
        all.push(Member::new(function, path, answers));
    }
    all.retain(|member| !member.only_repeats());
    all
}
