//! Accounts for the fields beyond Jepsen's own while a history is streamed.
//!
//! Jepsen's tests add fields freely, so an unknown field is no reason to stop. But one whose name
//! suggests a key, a result or a status that the event lacks sends the file to the reader of
//! [layouts](super::layout).

use super::error::{Foreign, ParseError, Parsed};
use super::lexicon::{self, Role};
use super::map::Rival;
use super::names::may_be_client;
use super::possible_time::PossibleTime;
use super::times::Written;
use crate::history::{Op, OpType, Value};

/// The maximum number of different extra fields that are tracked one by one.
const TRACKED_MAX: usize = 64;

#[derive(Debug)]
struct Extra {
    name: String,
    /// The roles that the name suggests.
    roles: Vec<Role>,
    is_incidental: bool,
    /// Whether its first value could be a time.
    may_be_time: bool,
    /// Its values in events without a time, unless its name says that it is something else.
    time: Option<PossibleTime>,
    /// The value in the first invocation, and whether another has differed from it.
    asked: Option<(Value, bool)>,
}

/// The extra fields of clients' events.
#[derive(Debug, Default)]
pub(super) struct Extras {
    all: Vec<Extra>,
    /// The extra fields of the event that is being parsed.
    pub current: Vec<(Value, Value)>,
}

impl Extras {
    /// Finishes an event at offset `at`, whose standard fields gave `parsed`. Fails if the record
    /// is in another layout. `is_complete` means that no standard field is missing.
    #[cold]
    pub fn account(
        &mut self,
        parsed: Parsed<()>,
        is_complete: bool,
        op: &Op,
        at: usize,
    ) -> Parsed<()> {
        let names = || self.current.iter().filter_map(|(name, _)| name.as_name());
        let stands_in = |name: &str| {
            [Role::Process, Role::F, Role::Id]
                .iter()
                .any(|role| role.fits(name))
        };
        let has_stand_in = !is_complete && names().any(stands_in);
        let foreign = if has_stand_in { Foreign::Surely } else { Foreign::Perhaps };
        let name = match parsed {
            Err(fault) if is_complete => return Err(fault),
            Err(fault) => return Err(fault.foreign(foreign)),
            Ok(()) if has_stand_in => names().find(|name| stands_in(name)).map(str::to_owned),
            Ok(()) => self.doubt(op),
        };
        name.map_or(Ok(()), |name| {
            let fault = ParseError::found(
                at,
                format!("the field {name:?}"),
                "only the standard fields",
            );
            Err(fault.foreign(Foreign::Surely))
        })
    }

    /// Returns the name of a current field that could change the event.
    fn doubt(&mut self, op: &Op) -> Option<String> {
        // A process with a name need not be a client. Other processes write only `info`.
        let is_note = op.process.client().is_none() && op.kind == OpType::Info;
        if is_note || !may_be_client(&op.process) {
            return None;
        }
        for (name, value) in self.current.iter().filter(|(_, value)| !value.is_nil()) {
            let Some(name) = name.as_name() else {
                continue;
            };
            let known = self.all.iter().position(|extra| extra.name == name);
            let at = known.unwrap_or_else(|| {
                self.all.truncate(TRACKED_MAX);
                self.all.push(Extra::new(name, value));
                self.all.len() - 1
            });
            if let Some(time) = self.all[at].time.as_mut().filter(|_| op.time.is_none()) {
                time.see(&op.process, op.kind != OpType::Invoke, value);
            }
            if self.all[at].could_change(op, value) {
                return Some(name.to_owned());
            }
        }
        None
    }

    /// The fields that were ignored although nothing is known about them.
    pub fn unknown(&self) -> impl Iterator<Item = &str> {
        let unknown = self.all.iter().filter(|extra| !extra.is_incidental);
        unknown.map(|extra| extra.name.as_str())
    }

    /// The fields that could hold times.
    pub fn times(&self) -> impl Iterator<Item = &str> {
        let times = self.all.iter().filter(|extra| extra.may_be_time);
        times.map(|extra| extra.name.as_str())
    }

    /// The readings in which a field that varies between invocations is their key, and in which
    /// one that behaves like a clock is their time.
    pub fn rivals(&self) -> impl Iterator<Item = Rival> {
        let varies =
            |extra: &&Extra| !extra.is_incidental && matches!(extra.asked, Some((_, true)));
        let reorders =
            |extra: &&Extra| extra.time.as_ref().is_some_and(PossibleTime::could_reorder);
        let (keys, times) = (
            self.all.iter().filter(varies),
            self.all.iter().filter(reorders),
        );
        let keys = keys.map(|extra| Rival::of_key(&extra.name));
        keys.chain(times.flat_map(|extra| Rival::of_time(&extra.name)))
    }
}

impl Extra {
    fn new(name: &str, first: &Value) -> Extra {
        let roles: Vec<Role> = Role::all().filter(|role| role.fits(name)).collect();
        let is_known = |role: &Role| role.is_time() || [Role::Process, Role::Node].contains(role);
        let is_incidental = lexicon::is_incidental(name) || roles.iter().any(is_known);
        Extra {
            name: name.to_owned(),
            is_incidental,
            time: (!is_incidental || lexicon::is_clock(name)).then(|| PossibleTime::named(name)),
            may_be_time: Written::of(first).is_some(),
            roles,
            asked: None,
        }
    }

    fn could_change(&mut self, op: &Op, value: &Value) -> bool {
        let is_scalar = value.as_name().is_some() || value.as_int().is_some();
        if op.kind == OpType::Invoke && op.key.is_none() && is_scalar {
            let (first, varies) = self.asked.get_or_insert_with(|| (value.clone(), false));
            *varies |= first != value;
        }
        let is_ok = op.kind == OpType::Ok;
        let is_bare = op.value.is_nil();
        let lacks_data = is_bare
            && !self.is_incidental
            && match lexicon::Usage::of(&op.f) {
                Some(lexicon::Usage::Reads) => is_ok && self.asked.is_none(),
                Some(lexicon::Usage::Writes | lexicon::Usage::Swaps) => op.kind == OpType::Invoke,
                _ => op.kind == OpType::Invoke && lexicon::may_count(&op.f),
            };
        lacks_data
            || op.time.is_none() && has_clock(value)
            || self.roles.iter().any(|role| match role {
                Role::Key => op.key.is_none(),
                Role::Final => lexicon::truth(value) == Some(true),
                Role::Time => op.time.is_none(),
                Role::Value | Role::Old | Role::New => {
                    is_bare && (is_ok || op.kind == OpType::Invoke)
                }
                Role::Result if op.kind == OpType::Fail => {
                    lexicon::Usage::of(&op.f) == Some(lexicon::Usage::Swaps)
                }
                Role::Result | Role::Found | Role::Applied => is_ok,
                Role::Status | Role::Error => op.kind != OpType::Invoke,
                _ => false,
            })
    }
}

/// Whether the value is an object with a member that could be the time of its event.
fn has_clock(value: &Value) -> bool {
    let is_clock = |(name, member): &(Value, Value)| {
        name.as_name().is_some_and(lexicon::is_clock) && Written::of(member).is_some()
    };
    matches!(value, Value::Map(members) if members.iter().any(is_clock))
}
