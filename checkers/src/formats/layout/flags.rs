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
use crate::formats::map::{Map, Rival};

/// What the successes of one function have had in one flag.
#[derive(Clone, Copy)]
struct Flag {
    column: Col,
    role: Role,
    /// The first call in which it is true.
    first_true: Option<usize>,
    is_false_beside_data: bool,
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
            Usage::Swaps => {
                let flag = file.of_conditional(function, &of_role(Role::Applied), guesses);
                let has_only_zeros = flag.is_none() && habits.has_zeros && !habits.has_results;
                guesses
                    .rivals
                    .extend(file.as_count(function).filter(|_| has_only_zeros));
                flag
            }
            Usage::Tries => (flags.iter().find(is_set))
                .or_else(|| file.of_conditional(function, &of_role(Role::Applied), guesses)),
            Usage::Writes => {
                let existed = of_role(Role::Found).into_iter().find(is_set);
                habits.existed = existed.map(|flag| flag.column);
                of_role(Role::Applied).into_iter().find(is_set)
            }
            Usage::Updates | Usage::Other => (flags.iter().find(is_set))
                .or_else(|| file.of_removal((function, habits), flags, guesses)),
        };
        let is_always_false = habits.has_result_field && !habits.has_other_than_false;
        if function.usage == Usage::Updates && flag.is_none() && is_always_false {
            guesses.rivals.extend(file.as_unused(function, roles));
        }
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
                let flag = seen.entry((call.f, column)).or_insert(Flag {
                    column,
                    role,
                    first_true: None,
                    is_false_beside_data: false,
                });
                flag.first_true = flag.first_true.or(truth.then_some(number));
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
        if let Some(own) = possible.clone().find(is_own) {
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

    /// The reading in which a result that is always 0 says that each call was refused.
    fn as_count(&self, function: &Function) -> Option<Rival> {
        let (f, map) = (&*function.name, &self.table.map);
        (!map.is_void(f) && !map.answers_flag(f)).then(|| Rival {
            question: format!("whether the result 0 of `{f}` means false"),
            this: Map::of_void(f),
            other: Map::of_flag(f),
            is_stricter: false,
        })
    }

    /// The reading in which a result that is always false is unused, since a status has the answer.
    fn as_unused(&self, function: &Function, roles: &Roles) -> Option<Rival> {
        let (f, map) = (&*function.name, &self.table.map);
        let mut statuses = roles.all(Role::Status).iter();
        let has_flag = statuses.any(|at| lexicon::flag(&self.table.columns[*at].name).is_some());
        let is_asked = self.functions.iter().any(|own| own.usage == Usage::Asks);
        (has_flag && is_asked && !map.is_void(f) && !map.answers_flag(f)).then(|| Rival {
            question: format!("whether `{f}` uses its result, which is always false"),
            this: Map::of_flag(f),
            other: Map::of_void(f),
            is_stricter: false,
        })
    }

    /// The flag of a removal, if none is ever true.
    fn of_removal<'f>(
        &self,
        (function, habits): (&Function, &Habits),
        flags: &'f [Flag],
        guesses: &mut Guesses,
    ) -> Option<&'f Flag> {
        let (f, map) = (&*function.name, &self.table.map);
        let first = flags.first().filter(|_| function.removes())?;
        let is_of = |flag: &Flag, usages: &[Usage]| {
            (self.having(flag)).all(|(function, _)| usages.contains(&function.usage))
        };
        if let Some(own) = flags.iter().find(|flag| is_of(flag, &[Usage::Updates])) {
            return Some(own);
        }
        if habits.has_results || habits.tells_absence || map.is_void(f) {
            return None;
        }
        if map.answers_flag(f) {
            return Some(first);
        }
        let has_no_other_use = |flag: &&Flag| {
            flag.role == Role::Applied
                && !self.is_ever_true(flag)
                && (self.names_removal(flag)
                    || is_of(flag, &[Usage::Reads, Usage::Writes, Usage::Updates]))
        };
        if let Some(flag) = flags.iter().find(has_no_other_use) {
            guesses.rivals.push(Rival {
                question: format!("whether `{}` is the answer of `{f}`", self.path(flag)),
                this: Map::of_void(f),
                other: Map::of_flag(f),
                is_stricter: true,
            });
        } else {
            let (path, option) = (self.path(first), Map::of_flag(f).option());
            guesses.notes.push(format!(
                "`{f}` operations that leave `{path}` unused, since it is always false; use \
                 {option} if it is their answer"
            ));
        }
        None
    }
}
