//! Finds the flag that answers the calls of each function.
//!
//! A struct has the flags of all functions, and leaves those of the others at false. So a flag that
//! is always false for a function may be its answer, or may not be in use.

use rustc_hash::FxHashMap;

use super::calls::Calls;
use super::functions::Function;
use super::guesses::Guesses;
use super::habits::Habits;
use super::outcomes::has_data;
use super::roles::Roles;
use super::table::{Col, Table};
use crate::formats::lexicon::{self, Meaning, Role, Usage};
use crate::formats::map::{CREATED, Map, Rival, word_of};

/// What the successes of one function have had in one flag.
#[derive(Clone, Copy)]
struct Flag {
    column: Col,
    role: Role,
    /// The first call in which it is true.
    first_true: Option<usize>,
    trues: usize,
    is_ever_false: bool,
    is_false_beside_data: bool,
    is_in_result: bool,
}

struct File<'a> {
    table: &'a Table,
    functions: &'a [Function],
    /// The flags of each function. Those that are ever true come first.
    flags: Vec<Vec<Flag>>,
}

/// Gives each function its flag, and adds the other readings to `guesses`.
pub(super) fn assign(
    (table, roles): (&Table, &Roles),
    calls: &Calls,
    habits: &mut [Habits],
    guesses: &mut Guesses,
) {
    let file = File {
        table,
        functions: &calls.functions.all,
        flags: seen((table, roles), calls),
    };
    for ((function, flags), habits) in file.functions.iter().zip(&file.flags).zip(habits) {
        let of_role = |role: Role| Vec::from_iter(flags.iter().filter(|flag| flag.role == role));
        let is_set = |flag: &&Flag| flag.first_true.is_some();
        let flag = match function.usage {
            Usage::Reads => file.of_read(&of_role(Role::Found), guesses),
            Usage::Asks => (flags.iter()).find(|flag| is_set(flag) || flag.role == Role::Found),
            Usage::Swaps => file.of_conditional(function, &of_role(Role::Applied), guesses),
            Usage::Tries => (flags.iter().find(is_set))
                .or_else(|| file.of_conditional(function, &of_role(Role::Applied), guesses)),
            Usage::Writes => {
                let existed = file.of_presence(function, &of_role(Role::Found), guesses);
                habits.existed = existed.map(|flag| flag.column);
                file.of_update((function, habits), &of_role(Role::Applied), guesses)
            }
            Usage::Updates | Usage::Other => {
                // Beside a total, `found` only says that there is one.
                let has_totals = lexicon::may_count(&function.name)
                    && habits.may_answer_totals()
                    && !function.may_change_nothing(file.functions);
                let flags = flags
                    .iter()
                    .filter(|flag| !has_totals || flag.role != Role::Found);
                file.of_update((function, habits), &Vec::from_iter(flags), guesses)
            }
        };
        habits.flag = flag.map(|flag| flag.column);
    }
}

fn seen((table, roles): (&Table, &Roles), calls: &Calls) -> Vec<Vec<Flag>> {
    let mut seen = FxHashMap::<(u32, Col), Flag>::default();
    for (number, call) in calls.all.iter().enumerate() {
        let Some(row) = call.answered().filter(|_| call.outcome == Meaning::Ok) else {
            continue;
        };
        for role in [Role::Found, Role::Applied] {
            for column in roles.all(role).iter().copied() {
                let Some(truth) = table.cell(row, column).and_then(lexicon::truth) else {
                    continue;
                };
                let flag = seen.entry((call.f, column)).or_insert_with(|| Flag {
                    column,
                    role,
                    first_true: None,
                    trues: 0,
                    is_ever_false: false,
                    is_false_beside_data: false,
                    is_in_result: (table.lineage(column))
                        .any(|at| roles.of(at) == Some(Role::Result)),
                });
                flag.first_true = flag.first_true.or(truth.then_some(number));
                flag.trues += usize::from(truth);
                flag.is_ever_false |= !truth;
                flag.is_false_beside_data |= !truth && has_data((table, roles), row);
            }
        }
    }
    let mut all = vec![Vec::new(); calls.functions.all.len()];
    for ((f, _), flag) in seen {
        all[f as usize].push(flag);
    }
    for flags in &mut all {
        flags.sort_by_key(|flag| {
            (
                flag.first_true.unwrap_or(usize::MAX),
                flag.role,
                flag.column,
            )
        });
    }
    all
}

impl File<'_> {
    fn path(&self, flag: &Flag) -> &str {
        &self.table.columns[flag.column].path
    }

    /// The functions whose successes have this flag, each with its values.
    fn having(&self, flag: &Flag) -> impl Iterator<Item = (&Function, &Flag)> {
        let all = self.functions.iter().zip(&self.flags);
        all.filter_map(|(function, flags)| {
            Some((
                function,
                flags.iter().find(|own| own.column == flag.column)?,
            ))
        })
    }

    fn is_ever_true(&self, flag: &Flag) -> bool {
        self.having(flag).any(|(_, own)| own.first_true.is_some())
    }

    fn is_only_of(&self, flag: &Flag, usage: Usage) -> bool {
        self.having(flag)
            .all(|(function, _)| function.usage == usage)
    }

    fn names_removal(&self, flag: &Flag) -> bool {
        lexicon::names_removal(&self.table.columns[flag.column].name)
    }

    fn of_read<'f>(&self, flags: &[&'f Flag], guesses: &mut Guesses) -> Option<&'f Flag> {
        let is_unused = |flag: &Flag| flag.first_true.is_none() && flag.is_false_beside_data;
        let flag = flags.first()?;
        if is_unused(flag) && self.is_ever_true(flag) {
            return None;
        }
        let path = self.path(flag);
        let is_open = is_unused(flag) && !self.table.map.names(Role::Found);
        guesses.rivals.extend(is_open.then(|| Rival {
            question: format!("whether `{path}` says that the key exists"),
            this: Map::of_field(Role::Found, path),
            other: Map::of_field(Role::Ignore, path),
            is_stricter: false,
        }));
        Some(flag)
    }

    /// If no flag is ever true, all calls were refused, or the flags are those of other functions.
    fn of_conditional<'f>(
        &self,
        function: &Function,
        flags: &[&'f Flag],
        guesses: &mut Guesses,
    ) -> Option<&'f Flag> {
        let (f, map) = (&*function.name, &self.table.map);
        let mut possible = (flags.iter().copied())
            .filter(|flag| flag.first_true.is_some() || !self.names_removal(flag));
        let is_own = |flag: &&Flag| flag.first_true.is_some() || !self.is_ever_true(flag);
        // Another flag may only say that the store has accepted the call.
        let rarity = |flag: &&Flag| (flag.first_true.is_none(), flag.trues);
        if let Some(own) = possible.clone().filter(is_own).min_by_key(rarity) {
            return Some(own);
        }
        let shared = possible.next().filter(|_| !map.is_void(f))?;
        if !map.answers_flag(f) {
            let rival = Rival {
                question: format!("whether `{}` is the answer of `{f}`", self.path(shared)),
                this: Map::of_flag(f),
                other: Map::of_void(f),
                is_stricter: false,
            };
            guesses.rivals.extend(rival.both_ways());
        }
        Some(shared)
    }

    /// The flag by which a write says that its key existed. One that never varies may say nothing.
    fn of_presence<'f>(
        &self,
        function: &Function,
        flags: &[&'f Flag],
        guesses: &mut Guesses,
    ) -> Option<&'f Flag> {
        let (f, map) = (&*function.name, &self.table.map);
        let is_telling = |flag: &&Flag| {
            flag.first_true.is_some() && flag.is_ever_false || map.tells_creation(self.path(flag))
        };
        if let Some(flag) = flags.iter().copied().find(is_telling) {
            return Some(flag);
        }
        let may_be_used =
            |flag: &&&Flag| flag.first_true.is_some() || self.is_only_of(flag, Usage::Writes);
        let flag = flags.iter().find(may_be_used).filter(|_| !map.is_void(f))?;
        let mut words = self.table.columns[flag.column].words.iter();
        let no = words.find(|word| lexicon::truth(word) == Some(false));
        guesses.rivals.push(Rival {
            question: format!("whether `{f}` says that its key existed"),
            this: Map::of_void(f),
            other: Map::of_word(
                self.path(flag),
                &no.map_or("false".into(), word_of),
                CREATED,
            ),
            is_stricter: true,
        });
        None
    }

    /// The flag that says whether an update has changed anything. A removal and the updates of a
    /// set usually have one, so it may be any flag that is never true. Other updates seldom do, so
    /// it can only be one that no other function has.
    fn of_update<'f>(
        &self,
        (function, habits): (&Function, &Habits),
        flags: &[&'f Flag],
        guesses: &mut Guesses,
    ) -> Option<&'f Flag> {
        let (f, map) = (&*function.name, &self.table.map);
        let is_certain = |flag: &&Flag| {
            flag.first_true.is_some() || function.removes() && self.is_only_of(flag, Usage::Updates)
        };
        let may_be_void = |flag: &&Flag| flag.first_true.is_none() || !flag.is_ever_false;
        let mut used = flags
            .iter()
            .copied()
            .filter(|flag| !(map.is_void(f) && may_be_void(flag)));
        if let Some(flag) = used.find(is_certain) {
            return Some(flag);
        }
        // A result such as `{"added": false}` is no other answer than its flag.
        let has_other_answer = habits.has_results && !flags.iter().any(|flag| flag.is_in_result);
        if has_other_answer || habits.tells_absence || map.is_void(f) {
            return None;
        }
        if map.answers_flag(f) {
            return flags.first().copied();
        }
        let is_usual = function.may_change_nothing(self.functions);
        let is_possible = |flag: &&&Flag| {
            let names_swap = lexicon::plain(self.path(flag)).contains("swap");
            let has_no_other_use =
                function.adds() && flag.role == Role::Applied && !self.is_ever_true(flag);
            !names_swap && (is_usual || has_no_other_use || self.having(flag).count() == 1)
        };
        let flag = flags.iter().find(is_possible)?;
        let rival = Rival {
            question: format!("whether `{}` is the answer of `{f}`", self.path(flag)),
            this: Map::of_void(f),
            other: Map::of_flag(f),
            is_stricter: true,
        };
        guesses.rivals.extend(rival.both_ways());
        None
    }
}
