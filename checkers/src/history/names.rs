//! Interns names as small integers.

use std::borrow::Cow;
use std::collections::HashMap;
use std::ptr;

pub(crate) type NameId = u32;

pub(crate) type Name = Cow<'static, str>;

/// Names, numbered in order of first appearance.
#[derive(Debug, Default)]
pub(crate) struct Names {
    names: Vec<Box<str>>,
    ids: HashMap<Box<str>, NameId>,
    /// Static names, which are compared by address, each in its [`slot`].
    fixed: [Option<Fixed>; SLOTS],
}

#[derive(Debug, Clone, Copy)]
struct Fixed {
    name: &'static str,
    id: NameId,
}

const SLOTS: usize = 32;

/// The usual functions of one model get different slots, and so do nodes.
#[inline(always)]
fn slot(name: &str) -> usize {
    let byte = |byte: Option<&u8>| usize::from(byte.copied().unwrap_or(0));
    (byte(name.as_bytes().first()) + byte(name.as_bytes().last()) + name.len()) % SLOTS
}

impl Names {
    #[inline(always)]
    pub fn id(&mut self, name: &Name) -> NameId {
        self.fixed_id(name).unwrap_or_else(|| self.add(name))
    }

    #[inline(always)]
    pub fn is(&self, id: NameId, name: &Name) -> bool {
        self.fixed_id(name) == Some(id) || *self.name(id) == **name
    }

    /// The number of a static name, if it is at hand.
    #[inline(always)]
    pub fn fixed_id(&self, name: &str) -> Option<NameId> {
        let known = self.fixed[slot(name)].filter(|known| ptr::eq(known.name, name));
        known.map(|known| known.id)
    }

    #[inline(never)]
    fn add(&mut self, name: &Name) -> NameId {
        /// Most histories have few names, so scanning the first few is cheaper than hashing.
        const NEAR: usize = 8;
        let mut near = self.names.iter().take(NEAR);
        let next = self.names.len() as NameId;
        let id = match near.position(|known| **known == **name) {
            Some(id) => id as NameId,
            None => *self.ids.entry((**name).into()).or_insert(next),
        };
        if id == next {
            self.names.push((**name).into());
        }
        if let Cow::Borrowed(name) = name {
            self.fixed[slot(name)] = Some(Fixed { name, id });
        }
        id
    }

    pub fn name(&self, id: NameId) -> &str {
        &self.names[id as usize]
    }

    pub fn iter(&self) -> impl Iterator<Item = &str> {
        self.names.iter().map(|name| &**name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_names_keep_their_numbers() {
        let mut names = Names::default();
        let mut all: Vec<Name> = vec!["read".into(), "write".into()];
        all.extend((0..20).map(|n| format!("n{n}").into()));
        for _ in 0..2 {
            for (id, name) in (0..).zip(&all) {
                assert_eq!(names.id(name), id);
                assert_eq!(names.name(id), name);
                assert!(names.is(id, name));
            }
        }
        assert!(!names.is(1, &all[0]) && !names.is(0, &all[2]));
        // The same text at a different address.
        assert_eq!(names.id(&"read".to_owned().into()), 0);
        assert!(names.iter().eq(&all));
    }
}
