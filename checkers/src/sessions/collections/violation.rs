//! Violations of session guarantees on collections.

use super::history::{AddId, Read};
use crate::graph::cycles::Edge;

#[derive(Debug, Clone)]
pub(super) enum Violation {
    /// A read misses a required add.
    Missing { read: Read, add: AddId, why: Why },
    /// A list has `early` before `late`, but the guarantee requires the opposite order.
    Order {
        read: Read,
        early: AddId,
        late: AddId,
    },
    /// A list contradicts an earlier read of the same session.
    Rewritten { read: Read, before: Read },
    /// Neither list is a prefix of the other. The reads may be from different sessions.
    Forked { read: Read, before: Read },
    /// The ordering constraints are cyclic.
    Cycle(Vec<Edge>),
}

/// Why a read must include an element.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Why {
    /// The reader's session added the element.
    Own,
    /// The reader's session read the element earlier.
    Seen,
    /// The read includes a later add from the session that added the element.
    SameSession,
    /// The read includes an add from a session that had read the element.
    ReadBefore,
    /// The element is in the reader's past.
    Known,
    /// The element appears in another read whose result is no larger than this read's result.
    Shorter,
}
