//! What the host and the agent in the guest say to each other. The agent speaks first.

use serde::{Deserialize, Serialize};

use crate::backend::guest::Fallible;
use crate::topology::node::NodeId;

/// The directory of the replay into which the agent puts core dumps.
pub const CORES: &str = "cores";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Look {
    pub node: NodeId,
    pub action: Action,
    /// See [`Exec::outside`](crate::backend::cluster::exec::Exec::outside).
    pub outside: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    /// A command line for `sh`.
    Exec(String),
    /// `terminal` is the value of `TERM`, and the rows and columns, if the user has a terminal.
    Shell {
        terminal: Option<(String, u16, u16)>,
    },
    Signal(i32),
    Core,
}

pub enum FromGuest<'a> {
    /// Has the exit code of the last look. The host answers with the next, as an `Option<Look>`.
    Ready(Result<i32, String>),
    Output(&'a [u8]),
    Errors(&'a [u8]),
    /// The host answers with one byte that means nothing, followed by what the user has typed.
    WantsKeys {
        is_idle: bool,
    },
}

impl FromGuest<'_> {
    pub fn to_bytes(&self) -> Vec<u8> {
        match self {
            FromGuest::Ready(last) => {
                let last = serde_json::to_vec(last).expect("a result is plain data");
                [&[0][..], &last].concat()
            }
            FromGuest::Output(bytes) => [&[1], *bytes].concat(),
            FromGuest::Errors(bytes) => [&[2], *bytes].concat(),
            FromGuest::WantsKeys { is_idle } => vec![3, (*is_idle).into()],
        }
    }

    pub fn read(message: &[u8]) -> Fallible<FromGuest<'_>> {
        Ok(match message {
            [0, last @ ..] => FromGuest::Ready(serde_json::from_slice(last)?),
            [1, bytes @ ..] => FromGuest::Output(bytes),
            [2, bytes @ ..] => FromGuest::Errors(bytes),
            [3, is_idle] => FromGuest::WantsKeys {
                is_idle: *is_idle != 0,
            },
            _ => return Err("the guest sent an unknown message".into()),
        })
    }
}
