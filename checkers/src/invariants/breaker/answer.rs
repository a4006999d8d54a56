//! Parses a node's report on its circuit breaker.

use crate::history::op::OpError;
use crate::{Op, Value};

/// A closed breaker lets calls through, and an open breaker rejects them. A half-open breaker lets
/// one trial call through and rejects the rest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    Closed,
    Open,
    HalfOpen,
}

impl State {
    const NAMES: [(State, &'static str); 3] = [
        (State::Closed, "closed"),
        (State::Open, "open"),
        (State::HalfOpen, "half-open"),
    ];

    pub fn name(self) -> &'static str {
        State::NAMES[self as usize].1
    }

    pub fn may_become(self, next: State) -> bool {
        match self {
            State::Closed => next == State::Open,
            State::Open => next == State::HalfOpen,
            State::HalfOpen => next != State::HalfOpen,
        }
    }
}

/// A state and its start time on the node's clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Stage {
    pub state: State,
    pub since: i64,
}

/// The most recent states of a breaker.
pub(super) struct Answer {
    pub rest_ns: i64,
    /// Oldest first, including the current state.
    pub stages: Vec<Stage>,
    pub present: Stage,
}

impl Answer {
    pub fn read(op: &Op) -> Result<Answer, OpError> {
        Answer::of(&op.value).ok_or_else(|| {
            let problem = format!("a breaker returned {}", op.value);
            let expected = "{:rest_ms n :states [[state since] …]}, where each state is closed, \
             open or half-open and the current state comes last";
            OpError::new(op, problem, expected)
        })
    }

    fn of(value: &Value) -> Option<Answer> {
        let rest_ms = value.get("rest_ms")?.as_int()?;
        let stages = value.get("states")?.as_items()?.iter().map(stage);
        let stages = stages.collect::<Option<Vec<Stage>>>()?;
        Some(Answer {
            rest_ns: rest_ms.saturating_mul(1_000_000),
            present: *stages.last()?,
            stages,
        })
    }
}

fn stage(item: &Value) -> Option<Stage> {
    let [state, since] = item.as_items()? else {
        return None;
    };
    let mut names = State::NAMES.iter();
    let (state, _) = names.find(|(_, name)| state.as_name() == Some(name))?;
    Some(Stage {
        state: *state,
        since: since.as_int()?,
    })
}
