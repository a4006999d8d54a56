//! A key-value store of strings: `get`, `put`, `append`, `delete` and `cas [old new]`.
//!
//! A missing key is modelled as the empty string, as in Porcupine, because some stores return ""
//! for a missing key. Nil is also treated as the empty string. A `delete` may answer whether
//! the key existed, and an `overwrite` is a put that has found it. `get-and-set` and
//! `get-and-append` answer the previous value, and `append-and-get` the new one. As in Redis, a key
//! that is missing or holds an integer is also a counter, with `increment`, `decrement`,
//! `add-and-get` and `get-and-add`.
//!
//! To keep the search small, a value gets its own state only if it is a prefix of an observed
//! string. Appends cannot turn any other value into an observed string, so all other values share
//! one state, [`Held::Unseen`]. Without this rule, every order of concurrent appends would be a
//! separate state. In a history with counters, each integer has its own state too.

use std::sync::{Arc, OnceLock};

use rustc_hash::{FxHashMap, FxHashSet};

use crate::check::budget::{Exhausted, Meter};
use crate::check::{OpError, Params};
use crate::linearizable::model::{Decision, Interval, Model, replays};
use crate::linearizable::models::counter::total_after;
use crate::linearizable::models::number_or;
use crate::linearizable::register::zones::Zones;
use crate::linearizable::register::{Register, RegisterOp, has_compared, old_and_new};
use crate::linearizable::vocabulary::{Direct, Vocabulary};
use crate::{Op, Value};

pub type StringId = u32;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum KeyValueOp {
    Get(StringId),
    /// A delete is a put of the empty string.
    Put(StringId),
    Append(StringId),
    /// A put or a delete that answered that the key existed.
    Overwrite(StringId),
    /// A put that answered the previous value.
    Replace {
        old: StringId,
        new: StringId,
    },
    /// An append whose answer shows the whole new value.
    Extend {
        part: StringId,
        whole: StringId,
    },
    Cas {
        old: StringId,
        new: StringId,
    },
    /// A compare-and-set that failed because the key did not hold this value.
    Differs(StringId),
    /// An increment, with the new total if it answered that.
    Add(i64, Option<i64>),
}

/// The value of a key.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Held {
    /// A prefix of an observed string, or the whole string.
    Seen(Arc<str>),
    /// Any other string.
    Unseen,
}

#[derive(Debug, Clone)]
pub struct KeyValue {
    init: StringId,
    strings: Arc<Vec<Arc<str>>>,
    /// The strings observed by `get` and `cas` operations, in sorted order.
    found: Arc<[Arc<str>]>,
    has_counters: bool,
}

/// The total of a counter that holds this text.
fn total(text: &str) -> Option<i64> {
    if text.is_empty() { Some(0) } else { text.parse().ok() }
}

impl KeyValue {
    fn string(&self, id: StringId) -> &str {
        &self.strings[id as usize]
    }

    fn held(&self, text: &str) -> Held {
        let at = self.found.partition_point(|found| **found < *text);
        match self.found.get(at) {
            Some(found) if found.starts_with(text) => Held::Seen(text.into()),
            _ if self.has_counters && total(text).is_some() => Held::Seen(text.into()),
            _ => Held::Unseen,
        }
    }

    fn holds(&self, state: &Held, id: StringId) -> bool {
        matches!(state, Held::Seen(text) if **text == *self.string(id))
    }
}

impl Model for KeyValue {
    type State = Held;
    type Op = KeyValueOp;
    const HEAP: Option<fn(&Held) -> usize> = Some(|state| match state {
        Held::Seen(text) => text.len(),
        Held::Unseen => 0,
    });

    fn init(&self) -> Held {
        self.held(self.string(self.init))
    }

    fn step(&self, state: &Held, op: &KeyValueOp) -> Option<Held> {
        match *op {
            KeyValueOp::Get(value) => self.holds(state, value).then(|| state.clone()),
            KeyValueOp::Put(value) => Some(self.held(self.string(value))),
            KeyValueOp::Append(value) => Some(match state {
                Held::Seen(text) => self.held(&format!("{text}{}", self.string(value))),
                Held::Unseen => Held::Unseen,
            }),
            KeyValueOp::Overwrite(value) => {
                (!self.holds(state, EMPTY)).then(|| self.held(self.string(value)))
            }
            KeyValueOp::Extend { part, whole } => {
                let after = self.step(state, &KeyValueOp::Append(part));
                after.filter(|after| self.holds(after, whole))
            }
            KeyValueOp::Cas { old, new } | KeyValueOp::Replace { old, new } => {
                self.holds(state, old).then(|| self.held(self.string(new)))
            }
            KeyValueOp::Differs(value) => (!self.holds(state, value)).then(|| state.clone()),
            KeyValueOp::Add(amount, answer) => {
                let Held::Seen(text) = state else {
                    return None;
                };
                let after = total(text)?.checked_add(amount)?;
                let is_right = answer.is_none_or(|answer| answer == after);
                is_right.then(|| self.held(&after.to_string()))
            }
        }
    }

    fn reads_only(&self, op: &KeyValueOp) -> bool {
        matches!(op, KeyValueOp::Get(_) | KeyValueOp::Differs(_))
    }

    fn overwrites(&self, op: &KeyValueOp) -> bool {
        matches!(op, KeyValueOp::Put(_))
    }
}

pub(crate) struct KeyValues {
    ids: FxHashMap<Arc<str>, StringId>,
    strings: Arc<Vec<Arc<str>>>,
    init: StringId,
    /// The observed strings. `found` caches them in sorted order.
    finds: FxHashSet<StringId>,
    found: OnceLock<Arc<[Arc<str>]>>,
    has_counters: bool,
    failed_cas_informs: bool,
}

const EMPTY: StringId = 0;

impl KeyValues {
    pub fn new(params: &Params) -> KeyValues {
        let empty: Arc<str> = "".into();
        let mut this = KeyValues {
            ids: FxHashMap::from_iter([(empty.clone(), EMPTY)]),
            strings: Arc::new(vec![empty]),
            init: EMPTY,
            finds: FxHashSet::default(),
            found: OnceLock::new(),
            has_counters: false,
            failed_cas_informs: params.failed_cas_informs,
        };
        this.init = params.init.as_ref().map_or(EMPTY, |init| this.id(init));
        this
    }

    pub(super) fn id(&mut self, value: &Value) -> StringId {
        let text: Arc<str> = match value {
            Value::Nil => return EMPTY,
            Value::Str(text) => (**text).into(),
            other => other.identity().into(),
        };
        if let Some(id) = self.ids.get(&text) {
            return *id;
        }
        let id = self.strings.len() as StringId;
        self.ids.insert(text.clone(), id);
        Arc::make_mut(&mut self.strings).push(text);
        id
    }

    /// Records that an operation observed this string.
    pub(super) fn find(&mut self, id: StringId) -> StringId {
        if self.finds.insert(id) {
            self.found = OnceLock::new();
        }
        id
    }

    fn found(&self) -> &Arc<[Arc<str>]> {
        self.found.get_or_init(|| {
            let finds = self.finds.iter();
            let mut found: Vec<Arc<str>> =
                finds.map(|id| self.strings[*id as usize].clone()).collect();
            found.sort_unstable();
            found.into()
        })
    }

    fn text(&self, id: StringId) -> String {
        Value::str(&self.strings[id as usize]).to_string()
    }
}

/// Finds a linearization if the operations are those of a register with unique values.
fn order_as_register(ops: &[Interval<KeyValueOp>], init: StringId) -> Option<Vec<u32>> {
    let of_register = |op: &Interval<KeyValueOp>| {
        Some(op.with(match op.op {
            KeyValueOp::Get(value) => RegisterOp::Read(value),
            KeyValueOp::Put(value) => RegisterOp::Write(value),
            KeyValueOp::Cas { old, new } | KeyValueOp::Replace { old, new } => {
                RegisterOp::Cas { old, new }
            }
            KeyValueOp::Append(_) | KeyValueOp::Extend { .. } => return None,
            KeyValueOp::Overwrite(_) | KeyValueOp::Differs(_) | KeyValueOp::Add(..) => return None,
        }))
    };
    let ops: Vec<_> = ops.iter().map(of_register).collect::<Option<_>>()?;
    let mut zones = Zones::new(&ops, init)?;
    let order = (zones.decide() == Decision::Linearizable).then(|| zones.linearization());
    order.filter(|order| replays(&Register { init }, &ops, order))
}

impl Vocabulary for KeyValues {
    type Op = KeyValueOp;
    type Model = KeyValue;
    const OBJECT: &'static str = "key";

    fn model(&self) -> KeyValue {
        KeyValue {
            init: self.init,
            strings: self.strings.clone(),
            found: self.found().clone(),
            has_counters: self.has_counters,
        }
    }

    fn invoked(&mut self, op: &Op) -> Result<KeyValueOp, OpError> {
        Ok(match op.f.as_ref() {
            "get" => KeyValueOp::Get(EMPTY),
            "put" | "overwrite" | "get-and-set" => KeyValueOp::Put(self.id(&op.value)),
            "append" | "get-and-append" | "append-and-get" => {
                KeyValueOp::Append(self.id(&op.value))
            }
            "delete" => KeyValueOp::Put(EMPTY),
            "increment" | "decrement" | "add-and-get" | "get-and-add" => {
                let amount = number_or(op, 1)?;
                self.has_counters = true;
                let sign = if op.f == "decrement" { -1 } else { 1 };
                KeyValueOp::Add(amount.saturating_mul(sign), None)
            }
            _ => {
                let [old, new] = old_and_new(op)?;
                let (old, new) = (self.id(old), self.id(new));
                KeyValueOp::Cas {
                    old: self.find(old),
                    new,
                }
            }
        })
    }

    fn answered(&mut self, call: &KeyValueOp, op: &Op) -> Result<Option<KeyValueOp>, OpError> {
        Ok(Some(match call {
            KeyValueOp::Get(_) => {
                let id = self.id(&op.value);
                KeyValueOp::Get(self.find(id))
            }
            KeyValueOp::Put(EMPTY) if op.f == "delete" && matches!(op.value, Value::Bool(_)) => {
                let absent = KeyValueOp::Get(self.find(EMPTY));
                if op.value == Value::Bool(true) {
                    KeyValueOp::Overwrite(EMPTY)
                } else {
                    absent
                }
            }
            KeyValueOp::Put(new) if op.f == "overwrite" => {
                self.find(EMPTY);
                KeyValueOp::Overwrite(*new)
            }
            KeyValueOp::Put(new) if op.f == "get-and-set" => {
                let old = self.id(&op.value);
                KeyValueOp::Replace {
                    old: self.find(old),
                    new: *new,
                }
            }
            KeyValueOp::Append(part) if op.f != "append" => {
                let mut whole = self.id(&op.value);
                if op.f == "get-and-append" {
                    let text = [whole, *part]
                        .map(|id| &*self.strings[id as usize])
                        .concat();
                    whole = self.id(&Value::str(&text));
                }
                KeyValueOp::Extend {
                    part: *part,
                    whole: self.find(whole),
                }
            }
            KeyValueOp::Add(amount, _) => KeyValueOp::Add(*amount, total_after(*amount, op)?),
            other => *other,
        }))
    }

    fn refused(&mut self, call: &KeyValueOp, op: &Op) -> Option<KeyValueOp> {
        match *call {
            KeyValueOp::Cas { old, .. } if self.failed_cas_informs && has_compared(op) => {
                Some(KeyValueOp::Differs(old))
            }
            _ => None,
        }
    }

    fn unanswered(&self, call: &KeyValueOp) -> Option<KeyValueOp> {
        (!matches!(call, KeyValueOp::Get(_))).then_some(*call)
    }

    /// A key without appends is a register. Leaves it to the search to explain a violation.
    fn decide(
        &self,
        ops: &[Interval<KeyValueOp>],
        order: bool,
        meter: &mut Meter<'_>,
    ) -> Result<Option<Direct>, Exhausted> {
        meter.step(Zones::BYTES_PER_OP * ops.len() as u64)?;
        Ok(order_as_register(ops, self.init).map(|found| Direct {
            method: "zones",
            outcome: Ok(order.then_some(found)),
        }))
    }

    fn describe(&self, op: &KeyValueOp) -> String {
        let text = |id| self.text(id);
        match *op {
            KeyValueOp::Get(id) => format!("get of {}", text(id)),
            KeyValueOp::Put(EMPTY) => "delete".to_owned(),
            KeyValueOp::Overwrite(EMPTY) => "delete that found the key".to_owned(),
            KeyValueOp::Overwrite(id) => format!("put of {} that found the key", text(id)),
            KeyValueOp::Put(id) => format!("put of {}", text(id)),
            KeyValueOp::Append(id) => format!("append of {}", text(id)),
            KeyValueOp::Replace { old, new } => {
                format!("put of {} that replaced {}", text(new), text(old))
            }
            KeyValueOp::Extend { part, whole } => {
                format!("append of {} that made {}", text(part), text(whole))
            }
            KeyValueOp::Cas { old, new } => format!("cas from {} to {}", text(old), text(new)),
            KeyValueOp::Differs(id) => format!("failed cas from {}", text(id)),
            KeyValueOp::Add(amount, None) => format!("increment by {amount}"),
            KeyValueOp::Add(amount, Some(total)) => {
                format!("increment by {amount} to a total of {total}")
            }
        }
    }

    fn describe_state(&self, state: &Held) -> String {
        match state {
            Held::Seen(text) => Value::str(text).to_string(),
            Held::Unseen => "a different string".to_owned(),
        }
    }
}
