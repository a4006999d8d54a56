//! Decides how a call ended whose status neither the map nor the lexicon lists.

use super::{Clues, has_data};
use crate::formats::hints::ErrorText;
use crate::formats::layout::calls::Call;
use crate::formats::layout::omitted::changes_store;
use crate::formats::layout::refusal::{Refusal, Settled};
use crate::formats::layout::table::{Col, Column, Row, opened};
use crate::formats::lexicon::{self, Meaning, Role, Usage};
use crate::formats::map::{CREATED, Map, Rival, word_of};
use crate::history::Value;

/// Each rival reading costs another check of the history.
const RIVALS_MAX: usize = 8;

impl Clues<'_> {
    /// An unlisted status is an unknown outcome, if the function's word for success is another.
    pub(super) fn unlisted(
        &mut self,
        call: &Call,
        (row, at): (Row, Col),
        value: &Value,
        is_troubled: bool,
    ) -> Settled<Meaning> {
        let (path, word) = (&self.table.columns[at].path, word_of(value));
        let entry = |meaning| Map::of_word(path, &word, meaning);
        if is_troubled || self.roles.type_decides(self.table, row) && !lexicon::is_trouble(&word) {
            return Ok(Meaning::Ok);
        }
        let function = &self.functions[call.f as usize];
        let reads = function.usage == Usage::Reads;
        let may_miss = reads || function.removes();
        let has_data = has_data((self.table, self.roles), row);
        let needs_key = may_miss || function.usage == Usage::Swaps;
        let may_be_absent = needs_key && ErrorText::of(value).absence().is_some();
        let is_trouble = lexicon::is_trouble(&word) && !may_be_absent;
        let table = self.table;
        let refusal = || {
            let found = format!("the status `{word:.60}` in `{path}`");
            let creation = (function.usage == Usage::Writes).then_some(CREATED);
            let choices = ["ok", "fail", "info", "absent"]
                .into_iter()
                .chain(creation)
                .map(entry);
            let choices = as_answers(&table.columns[at])
                .map_or_else(|| Vec::from_iter(choices), |answers| vec![answers]);
            Refusal::of(table, row, [&found, "a known status"], choices)
        };
        if !is_trouble && (!self.successes.contains(&(at, call.f)) || reads && has_data) {
            return Err(refusal());
        }
        self.guesses.word(path, &word, "info");
        let may_refuse =
            changes_store(function) && ErrorText::of(value).possible_refusal().is_some();
        if is_trouble && (!may_refuse || self.guesses.rivals.len() >= RIVALS_MAX) {
            return Ok(Meaning::Info);
        }
        let may_miss = may_miss && !is_trouble;
        for other in ["fail", "absent"]
            .map(entry)
            .into_iter()
            .take(1 + usize::from(may_miss))
        {
            if self.guesses.rivals.iter().any(|rival| rival.other == other) {
                continue;
            }
            if self.guesses.rivals.len() >= RIVALS_MAX {
                return Err(refusal());
            }
            let third = entry(if other == entry("fail") { "absent" } else { "fail" }).option();
            let third =
                if may_miss { format!(" (it could also be {third})") } else { String::new() };
            self.guesses.rivals.push(Rival {
                question: format!("what the status `{word:.60}` means{third}"),
                this: entry("info"),
                other,
                is_stricter: true,
            });
        }
        Ok(Meaning::Info)
    }
}

/// The map that opens texts such as `Ok(Some(4))`, if the field has any with data.
fn as_answers(column: &Column) -> Option<Map> {
    let inside = |text: &Value| match opened(text.as_name()?)? {
        Value::Map(mut members) if members.len() == 1 => members.pop(),
        _ => None,
    };
    let answers = column.words.iter().filter_map(inside);
    let answers = answers.filter(|(name, _)| name.as_name() == Some("Ok"));
    let answers = Vec::from_iter(answers.map(|(_, answer)| answer));
    let is_flag = |answer: &Value| matches!(answer, Value::Bool(_));
    let ok = format!("{}.Ok", column.path);
    let Some((variant, _)) = answers.iter().find_map(inside) else {
        let has_data = |answer: &Value| !is_flag(answer) && answer.as_name() != Some("()");
        return (answers.iter().any(has_data)).then(|| Map::of_field(Role::Result, &ok));
    };
    let mut map = Map::of_field(Role::Result, &format!("{ok}.{}", word_of(&variant)));
    if answers.iter().any(is_flag) {
        map.add(&Map::of_field(Role::Applied, &ok));
    }
    Some(map)
}
