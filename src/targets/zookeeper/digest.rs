//! Describes one server's own copy of the run's znodes, so that servers can be compared.
//!
//! The znodes are read, because a server's own figures cannot be compared: its `Zxid` moves with
//! every session, and its `hash` command lists a digest only for every 128th change.

use std::hash::{DefaultHasher, Hash, Hasher};

use super::tree::SET;
use super::wire::{Problem, Session};

/// Reads without `sync`, which a server answers from its own memory.
pub async fn digest(session: &mut Session, root: &str) -> Result<String, Problem> {
    let mut hasher = DefaultHasher::new();
    let mut elements = session.children(&format!("{root}/{SET}")).await?;
    elements.sort();
    elements.hash(&mut hasher);
    let mut names = session.children(root).await?;
    names.retain(|name| name != SET);
    names.sort();
    for name in &names {
        let znode = session.get(&format!("{root}/{name}")).await?;
        (name, znode.map(|znode| (znode.data, znode.version))).hash(&mut hasher);
    }
    let (znodes, hash) = (names.len() + elements.len(), hasher.finish());
    Ok(format!("{znodes} znodes, hash {hash:016x}"))
}
