//! Parsed etcd requests and answers, with interned values.

use crate::check::OpError;
use crate::history::intern::{Interner, ValueId};
use crate::history::value::Text;
use crate::{Op, Value};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Change {
    pub key: Text,
    /// `None` if the key was deleted.
    pub value: Option<ValueId>,
}

impl Change {
    /// Parses `[:put key value …]` or `[:delete key]`.
    pub fn of(done: &Value, values: &mut Interner) -> Option<Change> {
        let (name, key, value) = match done.as_items()? {
            [name, key] => (name, key, None),
            [name, key, value, ..] => (name, key, Some(value)),
            _ => return None,
        };
        let is_put = name.as_name()? == "put";
        Some(Change {
            key: key.as_name()?.into(),
            value: value.filter(|_| is_put).map(|value| values.intern(value)),
        })
    }

    pub fn describe(&self, values: &Interner) -> String {
        match self.value {
            Some(value) => format!("a put of {} to {}", values.value(value), self.key),
            None => format!("a delete of {}", self.key),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Range {
    pub begin: Text,
    /// Empty for a single key, or a zero byte for an unbounded range.
    pub end: Text,
    /// The row limit, or 0 for none.
    pub limit: i64,
    /// In a keys-only request, the placeholder that replaces every row's value.
    pub hidden: Option<ValueId>,
}

#[derive(Debug)]
pub(super) enum Action {
    Change(Change, Lease),
    Range(Range),
}

impl Action {
    /// The lease to which a put attaches its key.
    pub fn lease(&self) -> Option<Lease> {
        match self {
            Action::Change(_, lease) if *lease != 0 => Some(*lease),
            _ => None,
        }
    }
}

/// The id of a lease, or 0 for no lease.
pub(super) type Lease = i64;

/// A comparison that must hold for a transaction to run its first branch.
#[derive(Debug)]
pub(super) struct Guard {
    pub key: Text,
    pub revision: i64,
    /// If nonzero, the guard compares the key's version instead of its revision.
    pub version: i64,
}

#[derive(Debug)]
pub(super) enum Request {
    Transaction {
        guards: Vec<Guard>,
        /// The first branch runs if all guards hold. Otherwise, the second branch runs.
        branches: [Vec<Action>; 2],
    },
    /// A read at a past revision. If `revision` is 0, the read uses the latest revision.
    Range {
        actions: [Action; 1],
        revision: i64,
    },
    Revoke(Lease),
    Grant(Lease),
    Compact(i64),
    Defragment,
}

/// A key with its value.
#[derive(Debug, Clone)]
pub(super) struct Row {
    pub key: Text,
    pub value: ValueId,
    /// The revision that wrote it.
    pub revision: i64,
    /// The number of puts since the key was created, or 0 if the report lacks it.
    pub version: i64,
}

impl Row {
    /// Whether both say the same, as far as both say it.
    pub fn agrees_with(&self, other: &Row) -> bool {
        (&self.key, self.value, self.revision) == (&other.key, other.value, other.revision)
            && (self.version == other.version || self.version == 0 || other.version == 0)
    }

    pub fn describe(&self, values: &Interner, with_version: bool) -> String {
        let version = with_version.then(|| format!("version {}, ", self.version));
        format!(
            "{} = {} ({}written at revision {})",
            self.key,
            values.value(self.value),
            version.unwrap_or_default(),
            self.revision
        )
    }
}

/// The result of one action.
#[derive(Debug, Clone)]
pub(super) struct ActionResult {
    /// The number of keys in the range, or the number deleted.
    pub count: i64,
    pub rows: Vec<Row>,
}

impl ActionResult {
    pub fn agrees_with(&self, other: &ActionResult) -> bool {
        let mut pairs = self.rows.iter().zip(&other.rows);
        (self.count, self.rows.len()) == (other.count, other.rows.len())
            && pairs.all(|(one, other)| one.agrees_with(other))
    }
}

#[derive(Debug)]
pub(super) struct Answer {
    pub revision: i64,
    /// Whether any guard failed.
    pub failed: bool,
    /// `None` if only the revision is known.
    pub shown: Option<Vec<ActionResult>>,
}

fn int(value: Option<&Value>) -> i64 {
    value.and_then(Value::as_int).unwrap_or(0)
}

fn text(value: Option<&Value>) -> Text {
    value.and_then(Value::as_name).unwrap_or_default().into()
}

fn action(value: &Value, values: &mut Interner) -> Option<Action> {
    match value.as_items()? {
        [name, arguments @ ..] if name.as_name() == Some("range") => Some(Action::Range(Range {
            begin: text(arguments.first()),
            end: text(arguments.get(1)),
            limit: int(arguments.get(2)),
            hidden: arguments.get(3).map(|_| values.intern(&Value::Nil)),
        })),
        items => Some(Action::Change(
            Change::of(value, values)?,
            int(items.get(3)),
        )),
    }
}

impl Request {
    pub fn of(op: &Op, values: &mut Interner) -> Result<Request, OpError> {
        let wrong = || OpError::wrong_value(op, "a request in the etcd-report format");
        let arguments = op.value.as_items();
        let mut actions = |list: &Value| -> Option<Vec<Action>> {
            let list = list.as_items()?.iter();
            list.map(|one| action(one, values)).collect()
        };
        let request = match (op.f.as_ref(), arguments) {
            ("etcd/txn", Some([guards, then, other])) => {
                let guards = guards.as_items().ok_or_else(wrong)?.iter();
                let guard = |guard: &Value| {
                    let items = guard.as_items().unwrap_or_default();
                    Guard {
                        key: text(items.first()),
                        revision: int(items.get(1)),
                        version: int(items.get(2)),
                    }
                };
                let branches = actions(then).zip(actions(other)).ok_or_else(wrong)?;
                Request::Transaction {
                    guards: guards.map(guard).collect(),
                    branches: branches.into(),
                }
            }
            ("etcd/range", Some([range, revision])) => Request::Range {
                actions: [action(range, values).ok_or_else(wrong)?],
                revision: int(Some(revision)),
            },
            ("etcd/txn" | "etcd/range", _) => return Err(wrong()),
            ("etcd/lease-revoke", _) => Request::Revoke(int(Some(&op.value))),
            ("etcd/lease-grant", _) => Request::Grant(int(Some(&op.value))),
            ("etcd/compact", _) => Request::Compact(int(Some(&op.value))),
            _ => Request::Defragment,
        };
        Ok(request)
    }

    pub fn name(&self) -> &'static str {
        match self {
            Request::Transaction { .. } => "transaction",
            Request::Range { .. } => "range",
            Request::Revoke(_) => "lease revocation",
            Request::Grant(_) => "lease grant",
            Request::Compact(_) => "compaction",
            Request::Defragment => "defragmentation",
        }
    }

    /// Whether the request reads or changes keys.
    pub fn has_keys(&self) -> bool {
        !matches!(
            self,
            Request::Grant(_) | Request::Compact(_) | Request::Defragment
        )
    }

    /// The revision whose keys `answer` shows.
    pub fn reads_at(&self, answer: &Answer) -> i64 {
        match self {
            Request::Range {
                revision: asked @ 1..,
                ..
            } => *asked,
            _ => answer.revision,
        }
    }

    /// Whether the answer must have the latest revision. Server-local requests such as
    /// defragmentation are exempt, and so is a read at a past revision whose answer names none.
    pub fn is_ordered(&self, answer: &Answer) -> bool {
        let is_past = matches!(self, Request::Range { revision: 1.., .. });
        self.has_keys() && (!is_past || answer.revision > 0)
    }

    /// Whether the request created `answer.revision`. Always false for a lease revocation, because
    /// the answer does not say whether any keys were deleted.
    pub fn changes(&self, answer: &Answer) -> bool {
        let Request::Transaction { branches, .. } = self else {
            return false;
        };
        let shown = answer.shown.as_deref().unwrap_or_default();
        let mut actions = branches[usize::from(answer.failed)].iter().zip(shown);
        actions.any(|(action, shown)| match action {
            Action::Change(change, _) => change.value.is_some() || shown.count > 0,
            Action::Range(_) => false,
        })
    }
}

impl Answer {
    pub fn of(op: &Op, values: &mut Interner) -> Result<Answer, OpError> {
        let mut shown = |value: &Value| match value.as_items() {
            None => ActionResult {
                count: int(Some(value)),
                rows: Vec::new(),
            },
            Some(items) => {
                let rows = items.iter().skip(1).filter_map(Value::as_items);
                let row = |row: &[Value]| Row {
                    key: text(row.first()),
                    value: values.intern(row.get(1).unwrap_or(&Value::Nil)),
                    revision: int(row.get(2)),
                    version: int(row.get(3)),
                };
                ActionResult {
                    count: int(items.first()),
                    rows: rows.map(row).collect(),
                }
            }
        };
        match op.value.as_items() {
            Some([Value::Int(revision), rest @ ..]) => Ok(Answer {
                revision: *revision,
                failed: rest.first() == Some(&Value::Bool(true)),
                shown: rest
                    .get(1)
                    .and_then(Value::as_items)
                    .map(|results| results.iter().map(&mut shown).collect()),
            }),
            _ => {
                let problem = format!("`{}` was answered with {}", op.f, op.value);
                Err(OpError::new(op, problem, "a revision and the results"))
            }
        }
    }
}
