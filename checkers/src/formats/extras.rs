//! Accounts for the fields beyond Jepsen's own while a history is streamed.
//!
//! Jepsen's tests add fields freely, so an unknown field is no reason to stop. But one whose name
//! suggests a key, a result or a status that the event lacks sends the file to the reader of
//! [layouts](super::layout). Any other is [unused](super::unused).

use rustc_hash::FxHashMap;

use super::error::{Foreign, ParseError, Parsed};
use super::lexicon::{self, Role};
use super::map::{Rival, result_of};
use super::names::may_be_client;
use super::routes::{Route, Streamed};
use super::times::Written;
use super::unused::{self, End, Event, Reading, Unused};
use crate::history::{Op, OpType, Process, Value};

/// The maximum number of different extra fields that are tracked one by one.
const TRACKED_MAX: usize = 64;
/// The members of objects are fields too, down to this level.
const LEVELS_MAX: usize = 2;

#[derive(Debug)]
struct Extra {
    name: String,
    /// The roles that the name suggests.
    roles: Vec<Role>,
    is_incidental: bool,
    /// Whether its first value could be a time.
    may_be_time: bool,
    names_lifetime: bool,
    /// Whether an invocation had it.
    is_asked: bool,
}

/// The extra fields of clients' events.
#[derive(Debug, Default)]
pub(super) struct Extras {
    all: Vec<Extra>,
    /// The fields, with the members of an object in place of the object.
    unused: Unused,
    paths: Vec<String>,
    /// The fields with routes, by their numbers.
    routes: FxHashMap<usize, Streamed>,
    has_keys: bool,
    /// The first field such as `prev` that a write has answered with nil, and that function.
    replaced: Option<(String, String)>,
    /// Whether invocations have such a field too, so that it is an unused argument.
    has_old_in_requests: bool,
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

    /// Notes an event without extra fields.
    #[inline(always)]
    pub fn pass(&mut self, op: &Op) {
        if !self.all.is_empty() {
            self.see_without(op);
        } else if op.kind == OpType::Ok {
            self.unused.count_success(&op.f);
        } else if op.kind == OpType::Invoke && may_be_client(&op.process) {
            self.unused.count_call();
        }
    }

    #[inline(never)]
    fn see_without(&mut self, op: &Op) {
        if let Some(event) = event(op) {
            self.unused.see(event, &[]);
        }
    }

    /// Returns the name of a current field that could change the event.
    fn doubt(&mut self, op: &Op) -> Option<String> {
        let event = event(op)?;
        self.has_keys |= op.key.is_some();
        self.see_unused(op, event);
        self.see_nils(op);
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
            if self.all[at].could_change(op, value) {
                return Some(name.to_owned());
            }
        }
        None
    }

    /// Shows the current fields to the rule for unused ones. A route counts by its parts.
    fn see_unused(&mut self, op: &Op, event: Event) {
        let mut values = Vec::new();
        let mut paths = Paths {
            known: &mut self.paths,
            unused: &mut self.unused,
        };
        paths.number(&self.current, "", 0, &mut values);
        let mut routes = Vec::new();
        values.retain(|(number, value)| {
            let is_tenant = |route: &Route| route.is_bare && paths.unused.is_of_tenants(*number);
            let route = value.as_name().and_then(Route::of);
            let Some(route) = route.filter(|route| !is_tenant(route)) else {
                return true;
            };
            let streamed = self.routes.entry(*number).or_default();
            let fields = streamed.see(op, event.holds_keys, route);
            routes.extend(fields.map(|fields| (*number, fields)));
            !streamed.is_in_invocations()
        });
        for (number, fields) in &routes {
            values.extend(fields.path.as_ref().map(|path| (*number, path)));
            let above = format!("{}.", paths.known[*number]);
            paths.number(&fields.members, &above, LEVELS_MAX, &mut values);
        }
        self.unused.see(event, &values);
    }

    /// The fields whose routes can only be judged with the whole file in memory.
    pub fn unclear_routes(&self) -> impl Iterator<Item = &str> {
        let unclear = self
            .routes
            .iter()
            .filter(|(_, routes)| routes.needs_whole_file());
        unclear.map(|(number, _)| &*self.paths[*number])
    }

    /// Notes a field such as `prev` in which a write may say that it has replaced nothing.
    fn see_nils(&mut self, op: &Op) {
        let nils = self.current.iter().filter(|(_, value)| value.is_nil());
        let Some(name) = nils
            .filter_map(|(name, _)| name.as_name())
            .find(|name| Role::Old.fits(name))
        else {
            return;
        };
        self.has_old_in_requests |= op.kind == OpType::Invoke;
        if op.kind == OpType::Ok && lexicon::Usage::of(&op.f) == Some(lexicon::Usage::Writes) {
            (self.replaced).get_or_insert_with(|| (name.to_owned(), op.f.to_string()));
        }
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

    /// The readings that use one of the fields.
    pub fn rivals(&self) -> impl Iterator<Item = Rival> {
        let keys: &[&str] = if self.has_keys { &["key"] } else { &[] };
        let paths = self.paths.iter().enumerate();
        let of_values = paths
            .flat_map(|(number, path)| Reading::offer(path, self.unused.readings(number, keys)));
        let replaced = self
            .replaced
            .iter()
            .filter(|_| !self.has_old_in_requests)
            .map(|(name, f)| Rival::of_previous_value(name, f));
        replaced.chain(of_values)
    }
}

/// `None` if the event is no part of a client's call.
fn event(op: &Op) -> Option<Event<'_>> {
    // A process with a name need not be a client. Other processes write only `info`.
    let client = match &op.process {
        Process::Client(client) => *client,
        _ if op.kind == OpType::Info || !may_be_client(&op.process) => return None,
        Process::Named(name) => lexicon::process(&Value::str(name))?,
    };
    let begins = op.kind == OpType::Invoke;
    let end = match op.kind {
        OpType::Invoke => End::NotYet,
        OpType::Fail | OpType::Info => End::NoSuccess,
        OpType::Ok => End::Success {
            is_stated: true,
            has_result: !lexicon::is_zero(result_of(&op.value, op.key.is_none())),
        },
    };
    Some(Event {
        client,
        f: &op.f,
        begins,
        end,
        time: op.time.map(i128::from),
        holds_keys: begins && unused::holds_keys(&op.f, &op.value),
        key: op.key.as_ref(),
        data: (op.kind == OpType::Ok).then_some(&op.value),
    })
}

/// Finds the number of each unused field by its path.
struct Paths<'a> {
    known: &'a mut Vec<String>,
    unused: &'a mut Unused,
}

impl Paths<'_> {
    /// Adds each member to `values`. `above` is the path of the object, with its dot.
    fn number<'v>(
        &mut self,
        members: &'v [(Value, Value)],
        above: &str,
        level: usize,
        values: &mut Vec<(usize, &'v Value)>,
    ) {
        for (name, value) in members.iter().filter(|(_, value)| !value.is_nil()) {
            let Some(name) = name.as_name() else {
                continue;
            };
            if let Value::Map(parts) = value
                && level < LEVELS_MAX
                && !Role::Error.fits(name)
                && Written::of(value).is_none()
            {
                self.number(parts, &format!("{above}{name}."), level + 1, values);
                continue;
            }
            let is_same = |path: &String| path.strip_prefix(above) == Some(name);
            let mut number = self.known.iter().position(is_same);
            if number.is_none() && self.known.len() < TRACKED_MAX {
                let path = format!("{above}{name}");
                number = Some(self.unused.add(&path, name));
                self.known.push(path);
            }
            values.extend(number.map(|number| (number, value)));
        }
    }
}

impl Extra {
    fn new(name: &str, first: &Value) -> Extra {
        Extra {
            name: name.to_owned(),
            roles: Role::all().filter(|role| role.fits(name)).collect(),
            is_incidental: unused::is_incidental(name),
            may_be_time: Written::of(first).is_some(),
            names_lifetime: lexicon::names_lifetime(name),
            is_asked: false,
        }
    }

    fn could_change(&mut self, op: &Op, value: &Value) -> bool {
        let is_scalar = value.as_name().is_some() || value.as_int().is_some();
        self.is_asked |= op.kind == OpType::Invoke && is_scalar;
        let is_ok = op.kind == OpType::Ok;
        let is_bare = op.value.is_nil();
        let lacks_data = is_bare
            && !self.is_incidental
            && match lexicon::Usage::of(&op.f) {
                Some(lexicon::Usage::Reads) => is_ok && !self.is_asked,
                Some(lexicon::Usage::Writes | lexicon::Usage::Swaps) => op.kind == OpType::Invoke,
                _ => op.kind == OpType::Invoke && lexicon::may_count(&op.f),
            };
        let gives_lifetime = self.names_lifetime
            && op.kind == OpType::Invoke
            && lexicon::Usage::of(&op.f) == Some(lexicon::Usage::Writes)
            && Written::of(value).is_some_and(|lifetime| lifetime.exact(1) > 0);
        lacks_data
            || gives_lifetime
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
