//! Registers accessed by atomic transactions, such as `txn [[:read x 1] [:write y 2]]`. The short
//! names `r` and `w` also work. Nil is handled as in a single
//! [register](crate::linearizable::register).

use crate::check::{OpError, Params};
use crate::history::intern::{Interner, NIL, ValueId};
use crate::linearizable::model::Model;
use crate::linearizable::models::heap_of;
use crate::linearizable::vocabulary::Vocabulary;
use crate::{Op, Value};

/// One read or write within a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Micro {
    Read { register: ValueId, value: ValueId },
    Write { register: ValueId, value: ValueId },
}

/// A transaction with its results.
pub type MultiRegisterOp = Box<[Micro]>;

/// The `(register, value)` pairs of all written registers, sorted by register.
type State = Vec<(ValueId, ValueId)>;

#[derive(Debug, Clone, Default)]
pub struct MultiRegister {
    init: State,
    /// The initial value of registers that are not in `init`.
    unwritten: ValueId,
}

impl MultiRegister {
    fn held(&self, state: &State, register: ValueId) -> ValueId {
        let at = state.binary_search_by_key(&register, |entry| entry.0);
        at.map_or(self.unwritten, |at| state[at].1)
    }
}

impl Model for MultiRegister {
    type State = State;
    type Op = MultiRegisterOp;
    const HEAP: Option<fn(&State) -> usize> = Some(heap_of);

    fn init(&self) -> State {
        self.init.clone()
    }

    fn step(&self, state: &State, op: &MultiRegisterOp) -> Option<State> {
        let mut after = state.clone();
        for micro in op {
            match *micro {
                Micro::Read { register, value } => {
                    if self.held(&after, register) != value {
                        return None;
                    }
                }
                Micro::Write { register, value } => {
                    match after.binary_search_by_key(&register, |entry| entry.0) {
                        Ok(at) => after[at].1 = value,
                        Err(at) => after.insert(at, (register, value)),
                    }
                }
            }
        }
        Some(after)
    }

    fn reads_only(&self, op: &MultiRegisterOp) -> bool {
        op.iter().all(|micro| matches!(micro, Micro::Read { .. }))
    }
}

pub(crate) struct MultiRegisters {
    values: Interner,
    object: MultiRegister,
    nil_read_is_unknown: bool,
    /// Reading one of these values counts as reading the initial value. A value is removed from
    /// `blank` as soon as a client tries to write that value.
    blank: Vec<ValueId>,
}

impl MultiRegisters {
    /// [`Params::init`] is either a map from register to initial value, or a single shared value.
    pub fn new(params: &Params) -> MultiRegisters {
        let mut values = Interner::default();
        let mut object = MultiRegister::default();
        match &params.init {
            Some(Value::Map(entries)) => {
                let mut entry = |(register, value)| (values.intern(register), values.intern(value));
                object.init = entries.iter().map(|(r, v)| entry((r, v))).collect();
                object.init.sort_unstable();
            }
            Some(value) => object.unwritten = values.intern(value),
            None => {}
        }
        let blank = match params.init {
            Some(_) => vec![NIL],
            None => vec![NIL, values.intern(&Value::Int(0))],
        };
        MultiRegisters {
            values,
            object,
            nil_read_is_unknown: params.nil_read_is_unknown,
            blank,
        }
    }

    fn lower(&mut self, op: &Op) -> Result<MultiRegisterOp, OpError> {
        let mut micros = Vec::new();
        for micro in op.value.as_items().unwrap_or_default() {
            let wrong = || OpError::in_transaction(op, micro, "[:read x v] or [:write x v]");
            let Some([f, register, value]) = micro.as_items() else {
                return Err(wrong());
            };
            let f = f.as_name().ok_or_else(wrong)?;
            let (register, value) = (self.values.intern(register), self.values.intern(value));
            micros.push(match f {
                "r" | "read" => Micro::Read { register, value },
                "w" | "write" => Micro::Write { register, value },
                _ => return Err(wrong()),
            });
        }
        Ok(micros.into())
    }
}

impl Vocabulary for MultiRegisters {
    type Op = MultiRegisterOp;
    type Model = MultiRegister;
    const OBJECT: &'static str = "multi-register";
    const COMBINES_UPDATES: bool = true;

    fn model(&self) -> MultiRegister {
        self.object.clone()
    }

    fn invoked(&mut self, op: &Op) -> Result<MultiRegisterOp, OpError> {
        let call = self.lower(op)?;
        for micro in &call {
            if let Micro::Write { value, .. } = micro {
                self.blank.retain(|blank| blank != value);
            }
        }
        Ok(call)
    }

    fn answered(
        &mut self,
        call: &MultiRegisterOp,
        op: &Op,
    ) -> Result<Option<MultiRegisterOp>, OpError> {
        let returned = self.lower(op)?;
        if returned.len() != call.len() {
            let problem = format!(
                "a transaction of length {} returned {}",
                call.len(),
                op.value
            );
            return Err(OpError::new(op, problem, "one result per micro-operation"));
        }
        // Take the writes from the invocation, not from the result.
        let micros = call.iter().zip(&returned).map(|parts| match parts {
            (Micro::Read { register, .. }, Micro::Read { value, .. }) => Micro::Read {
                register: *register,
                value: *value,
            },
            (invoked, _) => *invoked,
        });
        let is_known = |micro: &Micro| match micro {
            Micro::Read { value: NIL, .. } => !self.nil_read_is_unknown,
            _ => true,
        };
        Ok(Some(micros.filter(is_known).collect()))
    }

    fn settled(&self, call: &MultiRegisterOp) -> MultiRegisterOp {
        let settled = |micro: &Micro| match *micro {
            Micro::Read { register, value } if self.blank.contains(&value) => Micro::Read {
                register,
                value: self.object.held(&self.object.init, register),
            },
            other => other,
        };
        call.iter().map(settled).collect()
    }

    fn unanswered(&self, call: &MultiRegisterOp) -> Option<MultiRegisterOp> {
        let writes = |micro: &&Micro| matches!(micro, Micro::Write { .. });
        let micros: MultiRegisterOp = call.iter().filter(writes).copied().collect();
        (!micros.is_empty()).then_some(micros)
    }

    fn describe(&self, op: &MultiRegisterOp) -> String {
        let parts = op.iter().map(|micro| match micro {
            Micro::Read { register, value } => format!(
                "read of {} as {}",
                self.values.value(*register),
                self.values.value(*value)
            ),
            Micro::Write { register, value } => format!(
                "write of {} to {}",
                self.values.value(*value),
                self.values.value(*register)
            ),
        });
        let parts: Vec<String> = parts.collect();
        format!("transaction ({})", parts.join(", "))
    }

    fn describe_state(&self, state: &State) -> String {
        let parts = state.iter().map(|(register, value)| {
            let (register, value) = (self.values.value(*register), self.values.value(*value));
            format!("{register} {value}")
        });
        format!("{{{}}}", parts.collect::<Vec<_>>().join(", "))
    }
}
